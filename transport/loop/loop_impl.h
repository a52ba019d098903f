/* transport/loop/loop_impl.h: what the core and the workers of a peer share. */
#ifndef DUN_TRANSPORT_LOOP_IMPL_H
#define DUN_TRANSPORT_LOOP_IMPL_H

#include "base/alloc.h"
#include "base/assert.h"
#include "transport/loop/core_edge.h"
#include "transport/loop/drainer.h"
#include "transport/loop/feed_health.h"
#include "transport/loop/feed_relay.h"
#include "transport/loop/hasher.h"
#include "transport/loop/loop.h"
#include "transport/loop/mail.h"
#include "transport/loop/members.h"
#include "transport/loop/report/cpu_watch.h"
#include "transport/loop/report/page_log.h"
#include "transport/loop/report/process.h"
#include "transport/loop/report/reports.h"
#include "transport/loop/report/sampler.h"

#include <stdatomic.h>

struct worker;
struct core;
struct disk;
struct admin_loop;

struct loop {
    struct loop_config config;
    struct link_ops link; /* from loop_start() on */
    struct store *store;
    pthread_rwlock_t locks[DUN_GROUPS_MAX];
    pthread_rwlock_t
        namespaces_lock; /* routes read those of the store; it is taken before a group's */
    struct mail mail;
    struct core *core;
    struct disk *disk; /* the core's; NULL: there is no data directory */
    struct worker *workers[LOOP_WORKERS_MAX];
    /* The hub of each worker. Other threads may read its client_max and its counters, and nothing else. */
    const struct hub *hubs[LOOP_WORKERS_MAX];
    struct admin_loop *admin; /* NULL: no such listener */
    /* Of all threads, the admin listener included; see worker_ops_count_bad(). */
    atomic_ullong bad_keys, bad_tokens;
    struct page_log page_log;
    atomic_ullong bus_dropped; /* messages that the core could not pass on */
    char listener_addrs[LOOP_LISTENERS_MAX][DUN_ADDR_MAX + 1], admin_addr[DUN_ADDR_MAX + 1];
    uint64_t clients_max; /* of all workers */
    atomic_uint clients;  /* likewise; counted only for config.connection_limit */
    struct hub_bulk bulk[DUN_GROUPS_MAX];
    _Atomic uint64_t ping_load; /* see protocol/ping.h */
    struct process process;
    struct cpu_watch cpu;
    bool started;
    /* While the data directory is being read: when that last made progress. 0 at other times. */
    _Atomic uint64_t loading_ms;
    atomic_bool readable; /* the logs may be shown; changed before anything makes them unfit */
    _Atomic enum node_service service;   /* as the workers were told last */
    atomic_bool joined;                  /* another peer was seen */
    atomic_bool lagging[DUN_GROUPS_MAX]; /* as node_status.lagging, a moment ago */
    /* Each group's clock minus the monotonic clock. 0: it is not known. */
    _Atomic uint64_t clock_bases_ms[DUN_GROUPS_MAX];
    atomic_uint shut; /* workers that clients cannot connect to */
    /* A bit for each worker that has a subscriber in the group, or in any. It is set before the
     * worker reads the log for a cursor, so a message that it is not sent is one that it finds. */
    _Atomic uint64_t listeners[DUN_GROUPS_MAX], any_listeners;
    atomic_bool seeds_wanted;
    atomic_bool reload_refused, renewal_failed, restart_needed;
    _Atomic uint64_t stop_reserved_ms; /* until when hub_status.stop_reserved_s is set */
    struct core_edge edge;             /* the core's */
    _Atomic uint64_t edge_turn;        /* as edge_status.turn; WORKER_TURN follows a change */
    struct feed_relay relay;
    struct feed_health feed_health;
    struct reports reports; /* of the other peers */
    struct sampler sampler;
    struct drainer drainer;
    struct hasher *hasher;
    struct addr_quota addrs, users;
    uint32_t addr_conns_auto;    /* connections of one address, unless configured */
    struct quota_ledger *ledger; /* see hub/log/quota.h */
    pthread_mutex_t status_lock;
    struct hub_status status;       /* under status_lock, and so are the next three */
    struct loop_members *members;   /* only the core replaces it; NULL: none yet */
    struct voter_names file_voters; /* under status_lock, as is: */
    bool reloaded;
    uint64_t status_ms;     /* when the core told it */
    struct dun_ip bad_from; /* who sent the last wrong key or token */
};

uint64_t loop_random(void);
/* Sets the present time in @ev, and steps @node with it. */
dun_err loop_step(struct node *node, struct node_event *ev);
/* The body of a thread that only runs @uv, a uv_loop_t. */
void loop_run(void *uv);
/* An idle callback that does nothing. While its handle is active, the poll does not wait, and the
 * turn that follows does the work. */
void loop_spin(uv_idle_t *idle);

#endif
