/* cluster/node.h: one peer: membership, replication of all groups, the store.
 * Why: the process and the simulator drive the very same object. Sans-I/O:
 * events with time come in through node_step(), effects are read from
 * node_out() and performed by the caller in the order of the arrays below.
 *
 * Use: any number of node_step() for what arrived, then one NODE_EV_FLUSH (it
 * turns what gathered into packets, so a loop iteration costs one packet per
 * peer), then perform node_out(), then node_out_clear(). Call NODE_EV_TICK
 * (which flushes too) at node_deadline_ms() at the latest.
 *
 * (1) A commit is reported once, in order within its group.
 * (2) A submit gets exactly one reply, unless node_step refused it.
 * (3) Nothing is applied to the store that is not committed.
 * (4) After a restart a peer counts in no quorum of a group until it has that group's state and is
 *     a member of it. */
#ifndef DUN_CLUSTER_NODE_H
#define DUN_CLUSTER_NODE_H

#include "base/err.h"
#include "base/id.h"
#include "base/log.h"
#include "base/quantity.h"
#include "cluster/change.h"
#include "cluster/edge/edge.h"
#include "cluster/identity/status.h"
#include "cluster/swim/swim.h"
#include "cluster/view.h"
#include "store/journal/journal.h"
#include "store/skips.h"
#include "store/store.h"

struct credentials; /* cluster/credentials.h */
struct journal;     /* store/journal/journal.h */
struct vsr_applied; /* cluster/vsr/vsr.h */

enum node_plane { NODE_GOSSIP, NODE_REPLICATION };

/* Its strings are borrowed for the life of the node, except the seeds. */
struct node_config {
    const char *name;
    const char *voters[DUN_VOTERS_MAX]; /* who founds a cluster, in any order */
    uint32_t voter_count;               /* 0: no list */
    /* Not 0: without a list, this peer is a candidate for a cluster of so many voters. */
    uint32_t voters_wanted;
    uint32_t bootstrap_expect; /* candidates that must agree to found one; 0: see quorum.h */
    uint64_t replace_after_ms; /* a candidate replaces a voter that is dead for so long; 0: never */
    const char *cluster_name;  /* a valid name; NULL: none */
    bool existing;             /* it founds no cluster */
    bool wants_together;       /* one voter should lead all groups */
    const char *zone;          /* at most DUN_ZONE_MAX bytes; NULL: none */
    struct dun_id id;          /* random; none: drawn from prng_seed and boot */
    const char *gossip_addr;   /* advertised "host:port" */
    const char *replication_addr;
    const char *client_addr;
    const char *version; /* "VERSION+COMMIT", at most DUN_NAME_MAX bytes; peers only log it */
    const char *seeds[DUN_SEEDS_MAX];
    uint32_t seed_count;
    bool seeds_later; /* seeds are still being resolved and come with NODE_EV_SEEDS */
    uint64_t boot;    /* node_boot_next() */
    uint64_t prng_seed;
    uint64_t namespaces_hash; /* gossiped, so that operators see a difference; 0: not known */
    const struct credentials *credentials; /* borrowed; NULL: they are not compared */
    uint32_t group_count;
    struct store *store; /* borrowed; this node is its only writer */
    /* NULL, or just opened on that store, and @id is its id. Borrowed. The caller performs its first
     * batches between node_create() and the first step. */
    struct journal *journal;
    /* If a group cannot continue without a silent voter: how long to wait before that voter's
     * memory is declared lost, as by CHANGE_FORGET. 0: the operator decides. */
    uint64_t loss_timeout_ms;
    /* How long an unready peer keeps its clients if it cannot tell whether another one is ready. */
    uint64_t unready_grace_ms;
    uint32_t max_inflight;      /* per group; 0 = DUN_INFLIGHT_MAX */
    uint64_t log_bytes_max;     /* each group's share; 0 = DUN_LOG_BYTES_MAX */
    uint64_t submit_timeout_ms; /* 0 = 5000 */
    const struct dun_log *log;
    uint64_t cache_bytes; /* of messages at an edge; 0 = the store's max_memory */
    /* Borrowed; the source from which this peer serves the feeds' channels to edges, or NULL. Its host
     * reports as `lags` that edges should prefer another voter. */
    struct log_source *feeds;
    bool feeds_from_voter; /* as an edge, this peer gets the feeds' channels from its voter */
    /* For the simulator, or NULL: sees each operation that a group applies. node_out() lacks those
     * while the readers see the cache. */
    void (*observe)(void *ctx, const struct vsr_applied *a);
    void *observe_ctx;
};

enum node_event_type {
    NODE_EV_TICK,
    NODE_EV_FLUSH,
    NODE_EV_PACKET,     /* an opened packet arrived */
    NODE_EV_SUBMIT,     /* a local client publishes */
    NODE_EV_LINK_LOST,  /* a connection of ours to addr broke */
    NODE_EV_CAST,       /* send an opaque message to other peers (presence and the like) */
    NODE_EV_CHANGE,     /* the operator changes the voters, or upgrades the cluster */
    NODE_EV_SEEDS,      /* new addresses to join by */
    NODE_EV_NAMESPACES, /* a reload: the store keeps these from now on */
    NODE_EV_PRIMARIES,  /* a reload: node_config.wants_together */
    NODE_EV_EDGE,       /* a local client needs a channel that an edge may not have */
    NODE_EV_SYNCED,     /* the batch of a lane in node_out.batches was performed */
    NODE_EV_REPORT,     /* node_status() is about to be published, so a first "ready" counts */
    NODE_EV_RESERVED,   /* a reservation of this peer's stop has begun or ended */
    NODE_EV_DRAINED,    /* this peer gives up its clients, or no longer does; only gossip changes */
    NODE_EV_DRAIN,      /* hand primaries over and lead no more; submits go on until LEAVE */
    NODE_EV_LEAVE,      /* tell the other peers that we leave; after DRAIN */
    NODE_EV_CPU_SHORT   /* this peer has just had more work than processor time */
};

#define NODE_COOKIE_NONE UINT64_MAX /* of a submit that wants no reply */

struct node_event {
    uint64_t now_ms;  /* monotonic, never goes back */
    uint64_t wall_ms; /* wall clock; may jump */
    enum node_event_type type;
    union {
        bool stop_reserved, wants_together;
        bool starved; /* with NODE_EV_CPU_SHORT: it has waited for a processor more than it ran */
        enum journal_lane synced;
        struct {
            bool by_order, for_stop;
        } drained;
        struct {
            enum node_plane plane;
            const char *from_name; /* authenticated sender */
            uint64_t from_boot;
            struct dun_slice bytes; /* borrowed */
        } packet;
        struct {
            uint64_t cookie;                                 /* comes back in the reply */
            struct dun_slice channel, key, data, tags, info; /* as in store_op publish; borrowed */
            struct store_publish_options options;
        } submit;
        struct {
            enum node_plane plane;
            const char *addr;
        } link;
        struct {
            const char *to_name;    /* NULL: all other voters and learners */
            struct dun_slice bytes; /* <= DUN_PACKET_SOFT_MAX */
            /* Over an edge's session instead: to our voter if to_name is NULL, else to that edge of
             * ours. Up to EDGE_CAST_MAX bytes. Errors: DUN_E_UNREADY, DUN_E_OVERLOADED. */
            bool by_session;
        } cast;
        const struct edge_request *edge; /* borrowed */
        struct {
            const struct change *asked;     /* borrowed */
            struct change_verdict *verdict; /* written */
        } change;
        struct {
            const struct swim_seed_addr *at; /* borrowed */
            uint32_t count;                  /* <= DUN_SEEDS_MAX */
            /* What we advertise from now on, since it depends on where the others are. Borrowed for
             * the life of the node. */
            const char *gossip_addr, *replication_addr, *client_addr;
        } seeds;
        struct {
            const struct store_namespace *at; /* borrowed; see store_set_namespaces() */
            uint32_t count;
            uint64_t hash;                         /* as in node_config */
            const struct credentials *credentials; /* likewise */
        } namespaces;
    };
};

struct node_packet {
    enum node_plane plane;
    const char *addr;    /* valid until node_out_clear() */
    const char *to_name; /* "" when not known */
    struct dun_slice bytes;
};

struct node_commit {
    uint32_t group;
    uint64_t op;
    struct store_msg *msg; /* a reference that node_out_clear() drops; ref it to keep it */
};

struct node_reply {
    uint64_t cookie;
    /* DUN_OK: committed, and applied by this very peer before the reply. DUN_E_TIMEOUT: outcome
     * unknown, it may be committed or yet be; retry with the same idempotency key. All others:
     * refused, it is not published and never will be: DUN_E_OVERLOADED, DUN_E_UNREADY (temporary),
     * DUN_E_FULL (a table is at its limit). */
    dun_err err;
    bool
        duplicate; /* a known idempotency key: position of the first publish; an outdated version: the newest one */
    bool created;        /* it is the first message of its channel */
    uint64_t seq, epoch; /* seq 0: committed, position unknown or none */
    uint64_t tree_head;  /* as in struct store_result; 0: unknown */
};

struct node_cast {
    const char *from_name;
    struct dun_slice bytes;
    enum edge_hop hop;
};

struct node_out {
    struct node_packet *packets;
    uint32_t packet_count;
    struct store_missed *missed; /* what a snapshot has skipped; NULL: nothing */
    struct node_commit *commits; /* at an edge also notices; see enum store_msg_kind */
    uint32_t commit_count;
    struct node_reply *replies;
    uint32_t reply_count;
    struct node_cast *casts;
    uint32_t cast_count;
    struct log_page *pages;
    uint32_t page_count;
    const char *
        *forgotten; /* addresses whose connections are to be closed; the next packet dials */
    uint32_t forgotten_count;
    /* Replication addresses that do not answer. Close the connection unless it is new or moves. */
    const char **unanswered;
    uint32_t unanswered_count;
    /* Groups whose log moved other than by the commits above (snapshot, new
     * epoch): every subscriber of theirs must compare its cursor with the log. */
    bool resync[DUN_GROUPS_MAX];
    bool resync_any;
    /* By lane: to perform on any thread, or NULL; valid until SYNCED. */
    const struct journal_batch *batches[JOURNAL_LANES];
    /* != 0: what this node holds must not count any more. Create it anew, with an empty store, a new
     * id and a boot above this one. */
    uint64_t outlived_boot;
    /* != 0: others knew a newer boot of our name, so this is ours from now on, also for the packets
     * above. The node keeps its memory. */
    uint64_t new_boot;
    /* != "": a live peer at this address has our name, so we must stop. It may have replaced us
     * while we were suspended or cut off. */
    char conflict[DUN_ADDR_MAX + 1];
};

struct node;

/* The boot id of a run that starts at @wall_ms. @known is the highest id of earlier runs (0: none).
 * No two runs may share an id, or the second would get answers meant for the first. The clock
 * alone cannot ensure that, because it can be set back, and an earlier run that nobody
 * remembers may have an id just above @known. So the id also contains @chance, a random number. */
uint64_t node_boot_next(uint64_t known, uint64_t wall_ms, uint64_t chance);

/* Errors: DUN_E_CONFIG. A peer that is not among the voters starts as an edge, or as a learner if it
 * has a data directory. */
dun_err node_create(struct node **out, const struct node_config *c, char *why,
                    size_t why_size) DUN_MUST_USE;
void node_destroy(struct node *n);

/* Errors, all without effect:
 * SUBMIT: DUN_E_UNREADY (no majority in contact, recovering, after LEAVE), DUN_E_OVERLOADED (too many
 * waiting), DUN_E_TOO_BIG / DUN_E_MALFORMED (operation does not encode within limits).
 * PACKET: DUN_E_MALFORMED, DUN_E_STALE (also of another cluster), DUN_E_VERSION, DUN_E_CONFLICT
 * (other voters list).
 * NAMESPACES: as store_set_namespaces().
 * SEEDS: DUN_E_CONFIG (an address does not parse).
 * CHANGE: DUN_E_MORE (an edge has asked its voter: flush, and ask again in a moment). */
dun_err node_step(struct node *n, const struct node_event *ev) DUN_MUST_USE;
/* What the steps since the last clear ask for; valid until the next step. */
const struct node_out *node_out(struct node *n);
void node_out_clear(struct node *n);
uint64_t node_deadline_ms(const struct node *n);
void node_journal_update(struct node *n); /* after the last step, before journal_stop() */

/* A voter that is not in contact, or that a group waits for. */
struct node_missing {
    char name[DUN_NAME_MAX + 1];
    /* Why, a static string: "not_found": no peer of this name is known; "dead"; "left": it was
     * stopped; "no_replication": it is alive, but does not answer on the replication plane;
     * "other_voters"; "other_version"; "starting": it answers, but does not have its state yet. */
    const char *cause;
};

/* What a peer does for clients. In all but the last it refuses new ones, and publishes. */
enum node_service {
    NODE_STARTS,       /* it has not been ready in this life, so nobody may read its logs */
    NODE_SHEDS,        /* it sends its clients away, because another peer is ready */
    NODE_SHEDS_SLOWLY, /* likewise, because another one may be */
    NODE_KEEPS,        /* it keeps them: what its logs hold is committed, but may be old */
    NODE_SERVES
};

/* How the live peers' tokens and keys compare, as far as they gossip them. */
struct credentials_status {
    /* A static string: a key of the configuration in which @peer differs from @other. NULL: none. */
    const char *setting;
    char peer[DUN_NAME_MAX + 1], other[DUN_NAME_MAX + 1];
    char rotating[DUN_NAME_MAX + 1]; /* a peer with more than one cluster key; "": none */
    bool unfit; /* this peer refuses what the voters accept, even if it is ready */
};

/* How the history of this replica compares with that of the voters. */
struct retention_status {
    /* A static string: a setting with which most voters keep more. NULL: none. It is "namespaces" if
     * this peer lacks one. */
    const char *setting;
    bool compared;     /* the settings of all voters are known, as far as they send them */
    bool in_namespace; /* the setting is an option of the namespace @ns */
    char ns[DUN_NAME_MAX + 1];
    char own[DUN_QUANTITY_SIZE], usual[DUN_QUANTITY_SIZE]; /* its value here, and at most voters */
    uint64_t larger_memory; /* the highest store.max_memory of a voter; 0: none is above ours */
    uint32_t refilling;     /* groups of which it has yet to fetch old messages */
    uint64_t refilled;      /* such messages so far */
};

struct node_status {
    uint64_t now_ms; /* of the node's last event */
    bool ready; /* takes clients and publishes: a majority hears us, most groups are up to date */
    enum node_service service;
    /* Why not, for programs: "recovering", "waiting_for_voters", "no_majority", "behind",
     * "draining", "cluster_mismatch", "wire_version", "not_a_voter", "no_voters", "two_clusters",
     * "files_at_non_voter", "not_restored", "other_cluster", "later_era", "loss_found", "wrong_key",
     * "seat_open", "credentials_differ", "disk_hung"; "" when ready. A static string. */
    const char *code;
    char reason[160]; /* the same for people */
    struct node_missing missing[DUN_VOTERS_MAX];
    uint32_t missing_count;
    /* The voter whose wall clock differs most from ours, and by how much (it is ahead: > 0). */
    int64_t skew_ms;
    char skew_peer[DUN_NAME_MAX + 1];
    bool voter; /* its name is among the voters */
    struct change_status change;
    struct identity_status identity;
    struct credentials_status credentials;
    struct retention_status retention;
    bool contact;        /* we hear a majority and it hears us */
    bool wants_together; /* as in node_config */
    bool disk_lags;      /* publishes would wait for our disk, but a majority has quick ones */
    uint64_t boot;
    uint32_t voters, voters_heard;
    uint32_t groups, groups_normal, groups_primary;
    uint32_t groups_behind;
    bool lagging[DUN_GROUPS_MAX]; /* these: the log may lack what was committed a moment ago */
    uint32_t pending;             /* submits waiting */
    uint64_t view_changes, transfers, snapshots_in, snapshots_out;
    uint64_t reforms; /* groups we started again after a majority had lost its memory */
    uint64_t era_ms;  /* when the present history began, since 1970; 0: not known yet */
    uint64_t ops_committed;
    uint64_t casts_dropped;  /* for replicas that were slow or absent */
    uint64_t snapshot_bytes; /* of streams, encoded or read */
    bool drained;            /* DRAIN was asked for and no group has us as primary */
    struct edge_status edge;
};
void node_status(const struct node *n, struct node_status *out);
/* The time of a replicated group's clock at the node's last event. 0: it is not known. */
uint64_t node_clock(const struct node *n, uint32_t group);
/* Membership as SWIM sees it (read only). */
const struct swim *node_swim(const struct node *n);
/* One member's client address from its metadata; "" when unknown. Borrowed. */
struct dun_slice node_meta_client_addr(struct dun_slice meta);
/* Its node_config.namespaces_hash; 0 when unknown. */
uint64_t node_meta_namespaces(struct dun_slice meta);
/* Its node_config.zone; "" when it has none. Borrowed. */
struct dun_slice node_meta_zone(struct dun_slice meta);
/* Its release, such as "0.6.0", or "unknown". Borrowed. */
struct dun_slice node_meta_version(struct dun_slice meta);
/* The newest format level that it knows; FORMAT_LEVEL_NONE if it does not say. */
uint32_t node_meta_level_max(struct dun_slice meta);

bool node_meta_replicates(struct dun_slice meta); /* it holds the groups of a cluster */
bool node_meta_is_edge(struct dun_slice meta);    /* as its edge_status.cached */
bool node_meta_is_ready(struct dun_slice meta);   /* as its node_status.ready */
bool node_meta_is_drained(struct dun_slice meta);
bool node_meta_is_stopping(struct dun_slice meta);
/* The edges of this voter; if @channel is not empty, those that have it open, and those that
 * may because they are resuming. Returns their number, at most @max. */
uint32_t node_edges(const struct node *n, struct dun_slice channel, struct edge_attached *out,
                    uint32_t max);

struct roster;

/* For tests and the simulator: where one group stands. */
struct node_group {
    enum vsr_status status;
    uint64_t era, view, op, commit;
    bool primary;
    uint64_t log_era, log_view;
    const struct roster *roster; /* borrowed; empty if not known */
    bool member;                 /* by its id */
    bool sealing;                /* the log ends in a SEAL that is not applied */
};
void node_group(const struct node *n, uint32_t group, struct node_group *out);
/* Returns true if this peer is a replica and @name is none, so that the packets of replicas go first. */
bool node_packet_can_wait(const struct node *n, const char *name);
struct dun_id node_id(const struct node *n); /* it changes when the node drops its groups */
/* Asserts every internal invariant; slow, for tests. */
void node_check(const struct node *n);

#endif
