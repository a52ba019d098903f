/* transport/loop/core.h: the core, which owns the node and writes the store, and what others ask of
 * it.
 * Threads: unless a function says otherwise, the one that runs struct loop; any for the inboxes. */
#ifndef DUN_TRANSPORT_LOOP_CORE_H
#define DUN_TRANSPORT_LOOP_CORE_H

#include "transport/loop/inbox.h"
#include "transport/loop/loop.h"

enum core_item {
    CORE_SUBMIT,     /* ptr: struct loop_submit */
    CORE_CAST,       /* ptr: struct loop_heard, one reference; arg: the worker that sent it */
    CORE_PACKET,     /* ptr: struct loop_packet */
    CORE_LOST,       /* ptr: struct loop_packet, from_name holds the address */
    CORE_FORGET,     /* ptr: struct loop_forget */
    CORE_SEEDS,      /* ptr: struct loop_seeds */
    CORE_NAMESPACES, /* ptr: struct loop_namespaces */
    CORE_EDGE,       /* ptr: struct loop_edge */
    CORE_REFILLED,   /* ptr: struct loop_refilled, for an edge; see feed_relay.h */
    CORE_FED,        /* ptr: struct loop_batch, one reference; or NULL. See feed_relay.h */
    CORE_SYNCED,     /* the disk's thread has performed a batch */
    CORE_DRAIN,
    CORE_DRAINED /* a worker has no clients any more */
};

struct loop_submit {
    uint64_t cookie;
    uint32_t channel, key, data, tags, info; /* lengths, in this order in bytes */
    struct store_publish_options options;
    uint8_t bytes[];
};

struct loop_forget {
    uint64_t cookie;
    char name[DUN_NAME_MAX + 1]; /* a voter's */
};

/* What the store keeps. */
struct loop_namespaces {
    uint64_t hash; /* loop_config.namespaces_hash */
    uint32_t count;
    struct store_namespace at[DUN_NAMESPACES_MAX + 1];
};

struct loop_packet {
    enum node_plane plane;
    char from_name[DUN_ADDR_MAX + 1]; /* a name, or the address of a lost link */
    uint64_t from_boot;
    size_t len;
    uint8_t bytes[];
};

struct core;

/* In the upper byte of a cookie: nobody waits for the answer. */
enum { CORE_NOBODY = 0xff };
_Static_assert((int)LOOP_WORKERS_MAX < (int)CORE_NOBODY, "no worker has this number");

struct core *core_create(struct loop *l);
dun_err core_start(struct core *c, const struct node_config *node, uint64_t boot, char *why,
                   size_t why_size) DUN_MUST_USE;
struct inbox *core_inbox(struct core *c);
struct inbox *core_gossip(struct core *c); /* for gossip and lost links: nothing else delays them */
/* The core's own thread: a packet of the replication plane. */
void core_packet(struct core *c, const char *from_name, uint64_t from_boot, struct dun_slice bytes);
/* Any thread. If the core is idle, takes the items, all CORE_SUBMIT, and does their work at once.
 * false: nothing done, use the inbox. */
bool core_submits(struct core *c, struct inbox_item *items, uint32_t count);
/* Any thread. Publishes for the peer itself; nobody learns whether it worked. @key: so that peers
 * that do the same do it once. */
void core_publish(struct core *c, struct dun_slice channel, struct dun_slice key,
                  struct dun_slice data);
/* Any thread; waits for the core, a second at most. As hub_ops.change_voters. */
dun_err core_change(struct core *c, struct hub_change *change) DUN_MUST_USE;
void core_join(struct core *c); /* waits for the thread's end */
void core_destroy(struct core *c);

#endif
