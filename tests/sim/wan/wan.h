/* tests/sim/wan/wan.h: an edge on a narrow or far link to three voters, and its clients.
 * Why beside sim.h: under its random faults, no delay is wrong. Here a story has one kind of trouble,
 * and bounds the delays. Its seed picks the link, and draws the timing. In every story:
 * (1) The edge reports each message once and in order, or a notice in its place. A notice is wrong
 *     unless the story expects that channel to lose messages.
 * (2) Every publish succeeds. At the edge, its result follows its message.
 * (3) No step does more than WAN_WORK_MAX units of edge_status.work, and each unit takes time.
 * (4) Until the story disturbs a voter, all are ready, and none suspects another.
 * (5) No message comes after a watermark that has reached it, unless its channel lags. */
#ifndef DUN_TESTS_SIM_WAN_WAN_H
#define DUN_TESTS_SIM_WAN_WAN_H

#include "base/prng.h"
#include "tests/sim/wan/net.h"

#define WAN_TREE "@t"

enum { WAN_GROUPS = 4, WAN_CHANNELS_MAX = 128, WAN_READERS_MAX = 128, WAN_WORK_MAX = 20000 };

struct wan_host {
    struct wan *wan;
    struct node *node; /* NULL: it is down */
    struct store *store;
    struct dun_log log;
    uint64_t boot, work;
    uint64_t busy_until_us;
    bool unflushed;
};

/* A channel has one publisher, which numbers its messages. */
struct wan_channel {
    /* A story sets these. */
    uint32_t host;     /* of the publisher */
    uint32_t every_ms; /* 0: only wan_publish() publishes */
    uint32_t bytes;
    bool no_history, skip_history;
    bool unopened; /* it has no subscriber at the edge */
    bool may_lose;
    bool in_tree;   /* that decides its group */
    uint32_t group; /* mostly 0, since channels disturb each other most within a group */

    char name[16];
    uint64_t due_ms;
    uint64_t sent, answered, received; /* the numbers of the last such messages */
    uint64_t acked_seq;
    uint64_t epoch, seq; /* what the edge has reported last; epoch 0: it is not open */
    bool jumped, missed; /* such a notice has come since the last message */
    uint64_t notices;
    uint64_t delay_ms; /* the longest from a publish to its result, or its arrival at the edge */
    bool lags;
    /* The first message that waits for a watermark, or 0; when it arrived; the longest such wait. */
    uint64_t uncovered_seq, uncovered_since_ms, uncovered_ms;
};

/* A client that resumes at the edge, as transport/hub does. */
struct wan_reader {
    const struct wan_channel *channel;
    uint64_t seq;
    bool waits;
};

struct wan {
    uint64_t seed, now_ms;
    struct dun_prng prng;
    bool trace, failed;
    bool voters_disturbed;
    bool edge_stays_ready; /* a story sets it while that must hold */
    bool has_tree;         /* a story sets it before wan_begin() */
    uint64_t watermark;    /* the last that the edge has reported */
    struct wan_net net;
    struct wan_host hosts[WAN_HOSTS];
    struct wan_channel channels[WAN_CHANNELS_MAX];
    struct wan_reader readers[WAN_READERS_MAX];
    uint32_t channel_count, reader_count;
    uint32_t idle_opening; /* opens of wan_open_idle() that have no reply yet */
    uint32_t barriers;     /* requests of wan_barrier() that have no reply yet */
    uint64_t barrier_seq;  /* what they must prove */
};

/* ---- wan.c ---- */

/* Tells @story with the seeds 1 to @seeds, or a multiple by DUN_SIM_STORIES. true: all held.
 * @trace prints each bounded figure, and the peers' logs. */
bool wan_tell(void (*story)(struct wan *w), uint32_t seeds, bool trace);
void wan_fail(struct wan *w, const char *format, ...) __attribute__((format(printf, 2, 3)));
void wan_bound(struct wan *w, const char *what, uint64_t value, uint64_t max);
uint32_t wan_draw(struct wan *w, uint32_t count); /* 0 to @count - 1 */
/* Successive seeds take the entries of @array in turn. */
#define WAN_PICK(w, array) ((array)[((w)->seed - 1) % DUN_COUNT(array)])

/* Starts the voters, and then the edge behind @link. All must get ready. */
void wan_begin(struct wan *w, struct wan_link link);
void wan_run(struct wan *w, uint64_t ms);
/* Runs until @holds, which must take at most @ms_max. */
void wan_until(struct wan *w, const char *what, bool (*holds)(const struct wan *w),
               uint64_t ms_max);
bool wan_is_whole(const struct wan *w); /* all are ready, and the voters can spare one */

void wan_start(struct wan *w, uint32_t host);
void wan_kill(struct wan *w, uint32_t host);
void wan_stop(struct wan *w, uint32_t host); /* as on SIGTERM */
void wan_freeze(struct wan *w, uint32_t host, bool on);
void wan_cut(struct wan *w, uint32_t host, bool on); /* from all voters */

dun_err wan_step(struct wan *w, uint32_t host, struct node_event ev);
struct node_status wan_status(const struct wan *w, uint32_t host);
uint32_t wan_voter(struct wan *w); /* of the edge, which must have one */

/* ---- clients.c ---- */

/* Its publisher begins when the edge has opened it. */
struct wan_channel *wan_channel(struct wan *w, struct wan_channel c);
void wan_publish(struct wan *w, struct wan_channel *c, uint32_t count);
void wan_open_idle(struct wan *w, uint32_t first, uint32_t count);
void wan_open_session_channel(struct wan *w); /* the edge then gets watermarks */
void wan_resume(struct wan *w, struct wan_channel *c, uint64_t seq);
/* Sends a read barrier, and a read of the current log. Before each reply, the edge must have all of
 * @c that is acknowledged now. */
void wan_barrier(struct wan *w, const struct wan_channel *c);
bool wan_has_resumed(const struct wan *w);
/* Stops the publishers. Within @ms_max, all must be answered, and delivered or told as lost. */
void wan_settle(struct wan *w, uint64_t ms_max);

/* For wan.c. */
void wan_clients_act(struct wan *w);
void wan_clients_take(struct wan *w, uint32_t host, const struct node_out *out);

#endif
