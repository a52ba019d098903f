/* transport/status/status.h: what a peer tells about itself. */
#ifndef DUN_TRANSPORT_STATUS_STATUS_H
#define DUN_TRANSPORT_STATUS_STATUS_H

#include "cluster/node.h"
#include "store/backlog/report.h"
#include "store/state_memory.h"
#include "transport/status/counters.h"
#include "transport/status/drain.h"
#include "transport/status/member.h"

enum { HUB_WORKERS_MAX = 64, HUB_CERTIFICATE_PROBLEM_MAX = 304 };

/* Traffic with other peers since the start, gossip and replication together. */
struct hub_links {
    uint64_t sent_packets, sent_bytes, received_packets, received_bytes;
    uint64_t sent_aes, sent_chacha; /* only replication packets, by their cipher */
    uint64_t dropped;               /* because a queue was full */
    uint64_t refused; /* not sealed by our key, replayed, malformed or under a wrong name */
};

/* TLS of clients since the start; all 0 without it. */
struct hub_tls {
    uint64_t handshakes, resumed, failed; /* resumed ones are handshakes too */
    uint64_t expires_s;                   /* when the first chain ends, since 1970 */
    uint64_t handed_over;                 /* to the kernel */
    /* The worst certificate in use. Its state is static: "valid", "expiring", "expired" or
     * "not_yet_valid". Unless it is valid, its file has the configuration key `setting`. */
    const char *state, *setting;
    char problem[HUB_CERTIFICATE_PROBLEM_MAX];
};

/* The data directory; all 0 without one. A sync is a batch of writes with its syncs. */
struct hub_disk {
    const char *sync;   /* the value of store.sync; both texts are static */
    const char *unused; /* why it is not in use yet, or NULL */
    bool in_use;
    uint64_t bytes, free_bytes, backlog_bytes, written_bytes;
    uint64_t aside_count, aside_bytes; /* sets of files that wait for the operator */
    uint64_t spare_count;              /* sets with history that lower settings have discarded */
    char spare[64];                    /* the name of the oldest one */
    uint64_t snapshots, syncs, sync_us;
    uint64_t recent_us; /* of one sync */
    uint64_t hung_s;    /* for which the present one has hung; 0: it has not */
};

/* Another voter, as this peer sees it. Planes by enum node_plane. */
struct hub_peer {
    char name[DUN_NAME_MAX + 1];
    const char *missing; /* as node_missing.cause; NULL: it is in contact */
    struct {
        uint64_t sent_bytes, received_bytes; /* payload, before sealing */
        uint64_t silent_ms;                  /* since the last packet, or the start */
    } plane[2];
};

/* What the numbers below cannot exceed, for all workers together. */
struct hub_limits {
    uint64_t clients, unread_bytes, store_bytes;
    uint64_t pending, pending_group; /* publishes in all groups, and in each */
};

/* The process, as the system sees it; a few seconds old. */
struct hub_process {
    uint64_t cpu_ms, resident_bytes, open_fds, max_fds;
    uint64_t started_ms; /* since 1970 */
};

/* A shortage of processor time; see transport/loop/report/cpu_watch.h. */
struct hub_cpu {
    const char *thread;       /* "core" or "worker"; NULL: there is no shortage */
    uint32_t waiting_percent; /* of its time, that thread waits for a processor */
};

/* Where the other peers and the clients find this one. */
struct hub_addrs {
    char client[DUN_ADDR_MAX + 1], gossip[DUN_ADDR_MAX + 1], replication[DUN_ADDR_MAX + 1];
    char admin[DUN_ADDR_MAX + 1]; /* "": none, or only this host can reach it */
};

struct hub_worker {
    uint64_t clients, subscriptions;
};

/* The namespaces that lose history because the store is full. Indexes are those of the usage. */
struct hub_shortage {
    bool of[STORE_NAMESPACES_MAX];
    uint32_t count;
    uint32_t worst;   /* the one with the shortest history, if there is any */
    uint64_t kept_ms; /* how far back that history reached; it stays when the shortage is over */
};

#define HUB_STOP_UNDECIDED UINT64_MAX /* the end of a reservation whose poll still waits */

/* The state of the whole peer, as the core published it last. */
struct hub_status {
    bool ready;
    bool serves_cluster, serves_feeds; /* their channels; if it is not ready, one of the two */
    bool serves_own_clients; /* one of the three above holds, or would but for a stop's drain */
    char reason[160];
    bool loading;      /* the peer is still reading its data directory, and knows no other peer */
    uint64_t stall_ms; /* since the core last reported; 0 while the peer is loading */
    struct node_status node;
    bool leads[DUN_GROUPS_MAX]; /* this peer is the group's primary */
    struct store_stats store;
    struct store_usage usage;
    /* Filters and users are named only to callers with an API key, as channels and clients are. */
    struct store_backlogs backlogs;
    struct store_state_users state_users;
    uint64_t owed_lost[STORE_LOSS_CAUSES]; /* lately; see loop/report/core_owed.h */
    struct hub_shortage shortage;
    struct hub_cpu cpu_short;
    struct hub_links links;
    struct hub_tls tls;
    struct hub_disk disk;
    struct hub_addrs addrs;
    /* All that gossip knows, sorted by name. Borrowed until the end of the worker's turn. */
    const struct hub_member *members;
    uint32_t member_count;
    struct hub_member_totals totals;
    bool history_short;  /* lack of memory shortens the history */
    bool reload_refused; /* the last reload changed nothing, because the configuration has faults */
    bool restart_needed; /* a reload has met changes that only a start applies */
    bool renewal_failed; /* changed files of certificates or keys cannot be used */
    uint32_t stop_reserved_s;  /* what is left of a reservation; see admin/stop_poll.h */
    struct drain_status drain; /* a peer that is drained by an order stays `ready` */
    uint64_t uptime_s;
    struct hub_peer peers[DUN_VOTERS_MAX];
    uint32_t peer_count;
    struct hub_limits limits;
    struct hub_process process;
    uint64_t counters[COUNTER_SIZE]; /* the sums of all workers */
    struct hub_worker workers[HUB_WORKERS_MAX];
    uint32_t worker_count;
};

/* Returns the setting that has made the store give up an owed message. */
static inline const char *hub_loss_cause(enum store_loss_cause cause)
{
    static const char *const settings[STORE_LOSS_CAUSES] = {[STORE_LOSS_MEMORY] = "max_memory",
                                                            [STORE_LOSS_TTL] = "history_ttl"};
    return settings[cause];
}

/* Is any user's state refused room to grow? The largest user is refused first. */
static inline bool hub_state_refuses(const struct hub_status *st)
{
    return st->state_users.count != 0 && st->state_users.at[0].is_refused;
}

/* Does the peer @name reach the others through a voter? While it changes roles, it is its own. */
static inline bool hub_uses_voter(const struct edge_status *edge, const char *name)
{
    return edge->cached && !dun_slice_is(dun_slice_str(edge->voter), name);
}

/* NULL: no live peer that serves clients has this name. */
static inline const struct hub_member *hub_live_member(const struct hub_status *st,
                                                       struct dun_slice name)
{
    const struct hub_member *m = hub_member_find(st->members, st->member_count, name);
    return m != NULL && hub_member_live(m) ? m : NULL;
}

#endif
