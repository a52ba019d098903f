/* transport/loop/mail.h: the inboxes of all threads of a peer, and the items that go into them.
 * Why: threads send to each other only through these functions, so no thread has to know another.
 * Any thread may call these functions. A function that takes an item always consumes it, even if
 * the item cannot be delivered. */
#ifndef DUN_TRANSPORT_LOOP_MAIL_H
#define DUN_TRANSPORT_LOOP_MAIL_H

#include "cluster/credentials.h"
#include "transport/loop/inbox.h"
#include "transport/loop/loop.h"

#include <stdatomic.h>

/* The top byte of a cookie is the index of the thread that waits for the response. If it is
 * CORE_NOBODY, no worker waits: a reply is dropped, and a page (struct loop_page) goes to the
 * core. */
enum { CORE_NOBODY = EDGE_FETCH_OWNER };
_Static_assert((int)LOOP_WORKERS_MAX < (int)CORE_NOBODY, "no worker has this number");

/* ---- to the core ---- */

enum core_item {
    CORE_SUBMIT, /* ptr: struct loop_submit */
    /* A bus message to send. ptr: struct loop_heard, one reference; arg: the sending worker. */
    CORE_CAST,
    CORE_PACKET,     /* ptr: struct loop_packet */
    CORE_LOST,       /* a link has broken; ptr: struct loop_packet, with the address in from_name */
    CORE_SEEDS,      /* ptr: struct loop_seeds */
    CORE_NAMESPACES, /* ptr: struct loop_namespaces */
    CORE_PRIMARIES,  /* arg: loop_config.wants_together */
    CORE_EDGE,       /* ptr: struct loop_edge */
    CORE_COMPLETED,  /* a page fetched from a feed for an edge; ptr: struct loop_page */
    /* New messages of a feed, for edges (feed_relay.h). ptr: struct loop_batch, one reference; NULL
     * means that the feeds' logs have changed. */
    CORE_FED,
    CORE_SYNCED, /* the disk thread has done a journal batch, or files were lost or moved */
    CORE_DRAIN,
    CORE_DRAINED /* after WORKER_DRAIN, a worker has no clients or requests left */
};

struct loop_submit {
    uint64_t cookie;
    /* The lengths of the publish's five parts, which follow in this order in `bytes`. */
    uint32_t channel, key, data, tags, info;
    struct store_publish_options options;
    uint8_t bytes[];
};

/* The item holds a copy of @p. */
struct inbox_item mail_submit_item(uint64_t cookie, const struct hub_publish *p);

/* The namespaces for the store and the fingerprints for the gossip, after a reload. */
struct loop_namespaces {
    uint64_t hash; /* loop_config.namespaces_hash */
    struct credentials credentials;
    uint32_t count;
    struct store_namespace at[STORE_NAMESPACES_MAX];
};

struct loop_packet {
    enum node_plane plane;
    /* The sender's name; in CORE_LOST, the other peer's address. */
    char from_name[DUN_ADDR_MAX + 1];
    uint64_t from_boot;
    size_t len;
    uint8_t bytes[];
};

struct loop_edge {
    struct edge_request request; /* its channel and range.after_name lie in `channel` below */
    bool own;                    /* keep an internal channel open; see loop_keep_open() */
    char channel[];
};

/* ---- to a worker, or the admin listener ---- */

enum worker_item {
    WORKER_COMMITS, /* ptr: struct loop_batch, one reference */
    WORKER_REPLIES, /* ptr: struct loop_replies */
    /* Compare the cursors with the logs. ptr: struct loop_groups, or NULL for all groups. */
    WORKER_RESYNC,
    WORKER_MISSED, /* see mail_take_missed() */
    WORKER_FEEDS_CHANGED,
    WORKER_SERVICE,      /* arg: enum node_service */
    WORKER_FAIL_PENDING, /* fail all publishes in flight; arg: the negated dun_err */
    WORKER_HEARD,        /* ptr: struct loop_heard, one reference */
    WORKER_SETTINGS,     /* ptr: struct loop_settings, one reference */
    WORKER_COMPLETED,    /* ptr: struct loop_page */
    WORKER_TURN,         /* this peer has begun or stopped using its edge cache (loop.edge_turn) */
    WORKER_READS_FEEDS,  /* this peer now reads the feeds itself, not through a voter */
    WORKER_HANDOVER,     /* ptr: struct loop_handover */
    WORKER_HASHED,       /* see hasher_take_done() */
    WORKER_MOVE,         /* the peer's drain has a new order; see drainer.h */
    WORKER_DRAIN,
    WORKER_STOP
};

/* A list of messages that several threads share by reference. */
struct loop_batch {
    atomic_uint refs;
    uint32_t count;
    size_t bytes; /* the memory that its messages take */
    struct store_msg *msgs[];
};

struct loop_groups {
    bool at[DUN_GROUPS_MAX];
};

struct loop_replies {
    uint32_t count, cap;
    struct node_reply at[];
};

/* The response to a fetch. */
struct loop_page {
    struct log_page page;
    struct loop_batch *msgs; /* one reference; readers that wait for the same page share it */
};

/* A bus message (transport/hub/bus/bus.h), shared by reference. */
struct loop_heard {
    atomic_uint refs;
    /* The sending peer. In CORE_CAST, the receiving peer instead, or "" for all peers. */
    char name[DUN_NAME_MAX + 1];
    size_t len;
    uint8_t bytes[];
};
struct loop_heard *loop_heard_create(const char *name, struct dun_slice bytes);
void loop_heard_unref(struct loop_heard *m);

/* A connection that the admin listener hands to a worker, with the request already read from it. */
struct loop_handover {
    int fd; /* the socket; -1 once the worker has taken it */
    struct dun_ip ip;
    size_t len;
    uint8_t request[];
};

/* The inboxes of all threads. Each is registered here when its thread is set up. */
struct mail {
    struct inbox *core;
    /* For the core's CORE_PACKET and CORE_LOST items, so that publishes cannot delay gossip. */
    struct inbox *urgent;
    /* The inboxes of the workers, followed by that of the admin listener, if there is one. */
    struct inbox *threads[LOOP_WORKERS_MAX + 1];
    uint32_t workers, groups;
    atomic_bool overflow[LOOP_WORKERS_MAX]; /* the worker missed a batch; WORKER_RESYNC is queued */
    struct store_missed
        *missed[LOOP_WORKERS_MAX]; /* under the lock; if set, WORKER_MISSED is queued */
    pthread_mutex_t overflow_lock;
};

void mail_drop_for_core(struct inbox_item *item); /* frees what the item owns */
void mail_drop_for_worker(struct inbox_item *item);
/* Frees the items left in @b with @drop, one of the two functions above, and deinitialises @b. */
void mail_deinit_inbox(struct inbox *b, void (*drop)(struct inbox_item *item));

/* Returns an item with a new struct loop_packet. */
struct inbox_item mail_packet(enum core_item type, enum node_plane plane, const char *name,
                              uint64_t boot, struct dun_slice bytes);

/* These two return false if the inbox is full or closed. */
bool mail_push_core(struct mail *m, struct inbox_item item);
bool mail_push_worker(struct mail *m, uint32_t worker, struct inbox_item item);
/* These three queue an item even if the inbox is full, so the sender must limit how much it sends.
 * The item is dropped only if the receiving thread is stopping. */
void mail_force_core(struct mail *m, struct inbox_item item);
void mail_force_worker(struct mail *m, uint32_t worker, struct inbox_item item);
void mail_force_workers(struct mail *m, enum worker_item type, uint32_t arg);

/* Tells all workers of messages with skip_history that they will not get. */
void mail_missed(struct mail *m, const struct store_missed *missed);
/* What @worker has been told so, or has missed in a batch. The caller frees it. */
struct store_missed *mail_take_missed(struct mail *m, uint32_t worker);

/* Publishes a message on behalf of this peer; there is no reply. @key is an idempotency key: if
 * several peers use the same key, only one message is published. */
void mail_publish(struct mail *m, struct dun_slice channel, struct dun_slice key,
                  struct dun_slice data);
/* These two send a copy of each reply or page to the thread that its cookie names. */
void mail_reply(struct mail *m, const struct node_reply *r);
void mail_pages(struct mail *m, const struct log_page *pages, uint32_t count);

struct loop_batch *loop_batch_create(uint32_t max);             /* has room for @max messages */
void loop_batch_add(struct loop_batch *b, struct store_msg *m); /* takes a reference of its own */
void loop_batch_unref(struct loop_batch *b);                    /* NULL is fine */
/* Sends @b to each worker whose bit is set in @workers, and consumes the caller's reference. A
 * worker whose inbox is full compares all its cursors with the logs instead. All batches with
 * messages of the same channel must come from one thread. */
void mail_batch(struct mail *m, struct loop_batch *b, uint64_t workers);

#endif
