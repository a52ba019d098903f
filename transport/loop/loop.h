/* transport/loop/loop.h: the threads of one peer.
 * Why: one core owns the node and writes the store (core.c says which thread
 * that is); each worker owns its connections. They share immutable messages, the store under one
 * lock per group, and nothing else; all else goes through bounded inboxes.
 *
 * Life: loop_create (binds), loop_start (threads), loop_stop (graceful), loop_destroy.
 * (1) Commits of a group reach each worker with a subscriber there in the order of its log; a worker
 *     that cannot take a batch compares all its cursors with the logs instead.
 * (2) A worker's publish gets exactly one answer. */
#ifndef DUN_TRANSPORT_LOOP_H
#define DUN_TRANSPORT_LOOP_H

#include "cluster/credentials.h"
#include "transport/hub/options.h"
#include "transport/hub/session.h"
#include "transport/link/link_ops.h"
#include "transport/net/addr_quota.h"
#include "transport/net/listen.h"
#include "transport/net/stream.h"
#include "transport/routes/holder.h"

enum {
    LOOP_WORKERS_MAX = 64,
    LOOP_FEED_MAX = 250, /* bytes in the name of a feed */
    LOOP_STOP_MS = 4500  /* the whole of loop_stop() */
};

struct tls_server;

struct loop_config {
    struct loop_listener listeners[LOOP_LISTENERS_MAX];
    uint32_t listener_count;       /* 1..LOOP_LISTENERS_MAX */
    struct loop_listener admin;    /* see admin_loop.h; addr NULL: none */
    bool admin_optional;           /* if its port is taken, warn and run without it */
    uint32_t workers;              /* 1..LOOP_WORKERS_MAX */
    bool assign_by_ip;             /* all connections of one address go to the same worker */
    struct hub_options session;    /* what it points to must outlive the loop */
    uint32_t max_per_address;      /* connections; 0: half of the peer's, but no more than
                                    * ADDR_CONNS_AUTO_MAX */
    uint32_t connects_per_address; /* a second; 0: ADDR_RATE_DEFAULT */
    uint32_t connection_limit;     /* clients of this peer; 0: as many as open files allow */
    uint32_t max_per_user, connects_per_user; /* likewise for a user; 0: any number */
    const struct addr_net *trusted;           /* addresses without limits; must outlive the loop */
    uint32_t trusted_count;
    uint64_t drain_ms;              /* client.drain_time; see loop_drain_begin() */
    uint64_t namespaces_hash;       /* of all options of session.namespaces; 0: not known */
    struct credentials credentials; /* fingerprints of the secrets in session */
    bool wants_together;            /* see node_config */
    uint32_t group_count;
    uint64_t store_memory, state_memory; /* see store_config */
    const char *store_dir; /* must outlive the loop; NULL: history is in memory only */
    bool store_sync_always, store_restored;
    uint64_t worker_inbox_bytes; /* commits one worker has yet to deliver; beyond it its cursors are
                                  * compared with the logs instead. 0 = 64 MiB */
    const struct hub_feeds *feeds;   /* must outlive the loop; NULL: there are none */
    const struct hub_routes *routes; /* likewise */
    struct tls_server *tls; /* of the listeners that have it; must outlive the loop; NULL: none */
    const struct dun_log *log;
    void *ctx;
    /* The core's own thread. A live peer at @addr has our name: end this process. */
    void (*name_taken)(void *ctx, const char *addr);
};

/* Where to look for the other peers, and the addresses under which they find this one. */
struct loop_seeds {
    char gossip[DUN_ADDR_MAX + 1], replication[DUN_ADDR_MAX + 1], client[DUN_ADDR_MAX + 1];
    uint32_t count;
    struct {
        char addr[DUN_ADDR_MAX + 1], join[DUN_ADDR_MAX + 1]; /* as in struct swim_seed_addr */
    } at[DUN_SEEDS_MAX];
};

struct loop;

/* What the threads of feeds (transport/source/feeds.h) need of the peer. Any thread, between loop_create() and
 * loop_destroy(). A void *loop is a struct loop, so that the function fits into a table. */

/* These two take and release the write lock of @group, as a struct store_guard needs. */
void loop_guard_begin(void *loop, uint32_t group);
void loop_guard_end(void *loop, uint32_t group);
/* Hands messages to all workers, in order for each channel. Takes over a reference to each,
 * but not the array. @bytes: the sum of their store_msg_cost(). */
void loop_feed(void *loop, struct store_msg *const *msgs, uint32_t count, size_t bytes);
/* Epochs have changed: compares the cursors of all feeds with their logs. */
void loop_feed_changed(void *loop);
/* The answer to hub_feeds.publish. */
void loop_replied(struct loop *l, struct node_reply r);
/* The response to hub_feeds.refill. @page is copied. */
void loop_completed(void *loop, const struct log_page *page);
/* The generation of a feed, which all peers agree on, so that each can tell the others that its
 * source is not the one they knew. It never returns to an earlier value; 0 until it is raised.
 * Errors: DUN_E_UNREADY. */
dun_err loop_generation(void *loop, struct dun_slice feed, uint64_t *out) DUN_MUST_USE;
/* Raises it if it is still @known. It may fail without a word, so look and ask again. @feed: at
 * most LOOP_FEED_MAX bytes. */
void loop_generation_raise(void *loop, struct dun_slice feed, uint64_t known);

/* Fills in the functions and the limits of @host, for a loop that has routes. */
void loop_host_routes(struct loop *l, struct route_host *host);

/* How many connections each of @workers may have under the limit on open files.
 * Errors: DUN_E_CONFIG too few. */
dun_err loop_conn_max(uint32_t workers, const struct backend_options *backend, uint32_t *out,
                      char *why, size_t why_size) DUN_MUST_USE;

/* Errors: DUN_E_IN_USE, DUN_E_IO, DUN_E_CONFIG; @why says what is wrong and what to do. */
dun_err loop_create(struct loop **out, const struct loop_config *c, char *why,
                    size_t why_size) DUN_MUST_USE;
/* Any thread. From now on the status compares the running voters with those of @node. */
void loop_set_file_voters(struct loop *l, const struct node_config *node);
/* The first listener's address as bound, with the real port. */
const char *loop_client_addr(const struct loop *l);
/* Likewise for the listener with this loop_listener.key; NULL: there is none. */
const char *loop_listener_addr(const struct loop *l, const char *key);
const char *loop_admin_addr(const struct loop *l); /* likewise; "none" */

/* Starts all threads. @node: store, log, boot and group_count are filled in here; its strings
 * must outlive the loop. @link is copied; it runs on the core's loop until loop_stop().
 * Errors: DUN_E_CONFIG. */
dun_err loop_start(struct loop *l, const struct node_config *node, const struct link_ops *link,
                   uint64_t boot, char *why, size_t why_size) DUN_MUST_USE;
/* For the link. Gossip may come before loop_start(); what does not fit in is dropped. */
struct link_events loop_link_events(struct loop *l);
/* Any thread. For a node with seeds_later. */
void loop_seeds(struct loop *l, const struct loop_seeds *seeds);
bool loop_seeds_wanted(const struct loop *l); /* the peer is not ready, or a voter misses another */
/* Any thread. Copies the state that the core published last, and returns how many ms ago that was.
 * It is ready only once clients can connect. The counters of the workers are not filled in. */
uint64_t loop_status(struct loop *l, struct hub_status *out);
/* Any thread, between loop_start() and loop_stop(). Applies what may change in a running peer: of
 * @c the secrets, origins, new_channels and namespaces in session, namespaces_hash, drain_ms, max_per_address,
 * connects_per_address and wants_together. The namespaces must begin with those in use, in the same order, and
 * those of feeds must keep their history. All is copied. */
void loop_reload(struct loop *l, const struct loop_config *c);
/* Any thread. The peer's report says so until the next call. */
void loop_set_reload_refused(struct loop *l, bool refused);
void loop_set_restart_needed(struct loop *l, bool needed);
void loop_set_renewal_failed(struct loop *l, bool failed); /* likewise */
/* Begins to move the clients away, while the peer goes on working. Returns the longest time that this
 * takes. Unless that is 0, wait for loop_drain_is_over() before loop_stop(). */
uint64_t loop_drain_begin(struct loop *l);
bool loop_drain_is_over(struct loop *l);
/* Hands primaries over, spreads the clients, leaves, ends the threads. Blocks. */
void loop_stop(struct loop *l);
void loop_destroy(struct loop *l); /* not started, or stopped */

#endif
