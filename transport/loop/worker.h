/* transport/loop/worker.h: one loop thread with its own clients, and what others tell it.
 * Threads: worker_inbox() and worker_overflow() are for any thread, the rest for the one that runs
 * struct loop. */
#ifndef DUN_TRANSPORT_LOOP_WORKER_H
#define DUN_TRANSPORT_LOOP_WORKER_H

#include "transport/loop/inbox.h"
#include "transport/loop/loop.h"

#include <stdatomic.h>

enum worker_item {
    WORKER_COMMITS, /* ptr: struct loop_batch, one reference */
    WORKER_REPLIES, /* ptr: struct loop_replies */
    WORKER_RESYNC,  /* ptr: struct loop_groups; NULL: all */
    WORKER_FEEDS_CHANGED,
    WORKER_SERVICE,      /* arg: enum node_service */
    WORKER_FAIL_PENDING, /* arg: -dun_err */
    WORKER_HEARD,        /* ptr: struct loop_heard, one reference */
    WORKER_SETTINGS,     /* ptr: struct loop_settings, one reference */
    WORKER_REFILLED,     /* ptr: struct loop_refilled */
    WORKER_PAGE,         /* ptr: struct loop_page */
    WORKER_TURN,         /* loop.edge_turn has changed */
    WORKER_READS_FEEDS,  /* see hub_read_feeds() */
    WORKER_HANDOVER,     /* ptr: struct loop_handover */
    WORKER_DRAIN,
    WORKER_STOP
};

/* Commits, shared by all workers. */
struct loop_batch {
    atomic_uint refs;
    uint32_t count;
    size_t bytes; /* that its messages take */
    struct store_msg *msgs[];
};
void loop_batch_unref(struct loop_batch *b);

struct loop_groups {
    bool at[DUN_GROUPS_MAX];
};

struct loop_replies {
    uint32_t count;
    struct node_reply at[];
};

/* The answer to hub_feeds.refill. */
struct loop_refilled {
    uint64_t id, reached;
    dun_err err;
    uint32_t count;
    struct store_msg *msgs[]; /* one reference each */
};
void loop_refilled_free(struct loop_refilled *r);

struct loop_heard {
    atomic_uint refs;
    char name[DUN_NAME_MAX + 1]; /* who sent it; in CORE_CAST whom it is for, "" = all */
    size_t len;
    uint8_t bytes[];
};
void loop_heard_unref(struct loop_heard *m);

/* A connection of the admin listener, with the request that it has read. */
struct loop_handover {
    int fd; /* -1: the worker has taken it */
    struct dun_ip ip;
    size_t len;
    uint8_t request[];
};

struct worker;

enum { WORKER_GUESTS_MIN = 32 /* connections that clients cannot take, see conn.h */ };

/* Takes @fds, one for each of the configuration's listeners. */
struct worker *worker_create(struct loop *l, uint32_t index, const int *fds, uint32_t conn_max);
void worker_start(struct worker *w);
struct inbox *worker_inbox(struct worker *w);
void worker_overflow(struct worker *w); /* a batch did not fit in */
/* Any thread may read client_max and the counters, and nothing else. */
const struct hub *worker_hub(const struct worker *w);
void worker_join(struct worker *w);
void worker_destroy(struct worker *w);

#endif
