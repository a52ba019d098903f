/* tests/sim/identity/world.h: hosts that run peers of several clusters, and an operator who errs.
 * Why beside sim.h: its checkers know one history, and peers that forget only under a new id. Here a
 * story says what must hold. It runs with many seeds, which draw its variant and all delays.
 * In every story, no peer ends for its name, and none takes a packet for malformed. */
#ifndef DUN_TESTS_SIM_IDENTITY_WORLD_H
#define DUN_TESTS_SIM_IDENTITY_WORLD_H

#include "cluster/node.h"
#include "tests/lib/memory_disk.h"

enum { HOSTS = 10, WORLD_GROUPS = 4, WORLD_CHANNELS = 8, WORLD_TTL_MS = 3600 * 1000 };

/* A host's file. Hosts are named by their index, and so are their addresses. */
struct host_file {
    const char *name;
    const char *voters; /* "123" for n1, n2 and n3; NULL: none */
    const char *join;   /* the indexes of hosts, a digit each */
    uint32_t voters_wanted;
    const char *cluster_name;
    bool existing, directory, together;
    bool background; /* its store.sync */
    const char *zone;
    uint64_t replace_after_ms;                /* 0: two seconds */
    const struct store_namespace *namespaces; /* NULL: one that keeps all for WORLD_TTL_MS */
    uint32_t namespace_count;
    uint32_t max_inflight;  /* as in node_config */
    uint64_t max_memory;    /* 0: plenty */
    uint64_t segment_bytes; /* of its log; 0: too large for any compaction */
};

struct host {
    struct world *world;
    struct host_file file;
    struct node *node; /* NULL: down */
    struct store *store;
    struct journal *journal;
    struct memory_disk disk;
    struct dun_log log;
    char gossip[24], replication[24];
    uint64_t boot, wall_ahead_ms;
    bool frozen; /* it takes no step, and its packets wait */
    /* These four apply from the next start on. */
    uint32_t level_max;     /* unless 0, it runs the release with this format level */
    bool serves_old_levels; /* it gossips as a release up to 0.5.0 does */
    uint32_t files_level;   /* unless 0, it reads its files as if they were founded at this level */
    bool files_lack_id;     /* it reads its files as if they had disk format 1 */
    bool restored, from_backup, copied; /* as in struct journal_config, for the next start only */
    uint32_t restarts;                  /* that the node asked for */
    uint64_t slower_ms;                 /* that its disk adds to each batch */
    uint32_t unnumbered; /* messages with skip_history that it has handed to its clients */
    uint32_t misses;     /* times that it has told them of missed ones */
    const struct journal_batch *batches[JOURNAL_LANES];
    uint64_t synced_ms[JOURNAL_LANES]; /* when they are done */
};

struct world_packet {
    uint64_t at_ms, from_boot;
    uint32_t from, to;
    enum node_plane plane;
    char from_name[8], to_name[8];
    struct dun_blob *bytes;
};

struct world {
    uint64_t seed, now_ms, delay_ms_max;
    struct dun_prng prng;
    bool trace, failed;
    struct host hosts[HOSTS];
    bool cut[HOSTS][HOSTS][2]; /* from, to, plane */
    uint64_t last_ms[HOSTS][HOSTS][2];
    struct world_packet *packets;
    uint32_t packet_count, packet_cap;
    uint64_t cookie;
    struct node_reply reply; /* to the last publish; cookie 0: none yet */
    /* Unless NULL, this sees the effects of each host's steps. It must not step a host itself. */
    void (*observe)(void *ctx, uint32_t host, const struct node_out *out);
    void *observe_ctx;
};

/* Tells @story with the seeds 1 to @seeds, or a multiple by DUN_SIM_STORIES. true: all held. */
bool world_tell(void (*story)(struct world *w), uint32_t seeds, bool trace);
#define EXPECT(w, ...) world_expect((w), (__VA_ARGS__), #__VA_ARGS__, __FILE__, __LINE__)
void world_expect(struct world *w, bool holds, const char *text, const char *file, int line);
uint32_t world_draw(struct world *w, uint32_t count); /* 0 to @count - 1 */

/* Sets of hosts are strings of their indexes. */
void world_start(struct world *w, uint32_t host, struct host_file file);
void world_start_voters(struct world *w, const char *hosts,
                        struct host_file file); /* n1, n2, ... */
void world_restart(struct world *w, const char *hosts);
void world_crash(struct world *w, const char *hosts); /* those that run */
void world_kill(struct world *w, const char *hosts);  /* a crash that breaks their connections */
void world_stop(struct world *w, uint32_t host);      /* as SIGTERM does */
void world_reserve_stop(struct world *w, uint32_t host);
void world_cut(struct world *w, const char *these, const char *those, bool on);
void world_run(struct world *w, uint64_t ms);

struct node_status world_status(const struct world *w, uint32_t host);
struct node_status world_report(struct world *w, uint32_t host); /* as the process publishes it */
bool world_until_ready(struct world *w, const char *hosts, uint64_t ms);
bool world_same_cluster(const struct world *w, const char *hosts);
/* Waits until @host has @voters, as in struct host_file, and no change is under way. */
bool world_until_voters(struct world *w, uint32_t host, const char *voters, uint64_t ms);
/* Closes or opens the replication port of @host. */
void world_close_port(struct world *w, uint32_t host, bool closed);
uint32_t world_restarts(const struct world *w);
struct voter_names world_names(const char *voters); /* as in struct host_file */
/* Time passes only if @host is an edge, which has to ask its voter. */
struct change_verdict world_ask(struct world *w, uint32_t host, struct change c);
/* @voters as in struct host_file. The verdict of the last try. */
struct change_verdict world_force(struct world *w, uint32_t host, const char *voters);
/* As `dunlin cluster init`, but it does not wait for the founding. true: @host has accepted it. */
bool world_init(struct world *w, uint32_t host);
struct change_verdict world_forget(struct world *w, uint32_t host, const char *name);

void world_reload(struct world *w, uint32_t host); /* the namespaces and `together` of its file */
/* Steps @host with @ev, and flushes. false: the node has refused it. */
bool world_event(struct world *w, uint32_t host, struct node_event ev);
/* Submits @ev. true: it was acknowledged, with w->reply. */
bool world_submit(struct world *w, uint32_t host, struct node_event ev);
/* With @text as data and key. true: it was acknowledged, with w->reply. */
bool world_publish(struct world *w, uint32_t host, uint32_t channel, const char *text);
bool world_publish_all(struct world *w, uint32_t host, const char *text);     /* to each channel */
uint32_t world_count(const struct world *w, uint32_t host, const char *text); /* retained */
/* How old the newest message of @channel looks to a client of @host, by that host's wall clock.
 * INT64_MAX: it has none. */
int64_t world_age_ms(const struct world *w, uint32_t host, uint32_t channel);
void world_open_at_edge(struct world *w, uint32_t host, uint32_t channel);
uint64_t world_epoch(const struct world *w, uint32_t host, uint32_t channel);
bool world_set_aside(const struct world *w, uint32_t host, const char *text); /* in those files */

#endif
