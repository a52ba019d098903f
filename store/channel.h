/* store/channel.h: one channel: its position and the ring of its last messages.
 * Why: there are far more idle channels than busy ones. So a channel without retained messages is
 * one small block, and a ring grows and shrinks with the number of its messages.
 * (1) The ring holds the channel's newest messages in ascending order of seq, oldest first. Each
 *     one's prev_seq is the seq of the one before it, and the last one has the channel's seq.
 *     There may be holes between them, so find a message by its seq, not by subtraction.
 * (2) ring_cap is 0 (and ring NULL) or a power of two >= count.
 * store_check() asserts both. */
#ifndef DUN_STORE_CHANNEL_H
#define DUN_STORE_CHANNEL_H

#include "base/err.h"
#include "base/list.h"
#include "base/map.h"
#include "store/msg.h"
#include "store/namespace.h"

enum { STORE_TREE_ENTRY_SIZE = 72 }; /* see tree_index.h */

struct store_channel {
    struct dun_map_node node;   /* in the group's table */
    struct dun_list_node order; /* in the group's order of last publish */
    struct dun_list_node idle;  /* in a queue of its namespace; see share.h */
    uint64_t epoch;             /* see store_group_channel_epoch() */
    uint64_t seq;               /* of the newest message */
    uint64_t active_ms;         /* group clock at the last publish */
    union {
        struct store_msg **ring;
        struct store_msg *only; /* with a ring_cap of 1, since many channels get one message */
    };
    uint32_t ring_cap, ring_start, count;
    uint32_t weight; /* the cost of its messages, in steps of STORE_HEAP_STEP */
    uint8_t kind;    /* enum store_kind, under which it is counted */
    uint8_t ns;      /* index of the namespace, or STORE_NS_NONE */
    uint8_t name_len;
    bool surplus : 1;   /* it is counted as longer than history_size */
    bool purged : 1;    /* an operation may have removed its history; see refill.h */
    bool evicted : 1;   /* the newest missing message went by memory pressure */
    bool deleted : 1;   /* a deletion has left its history at this peer; see deletion.h */
    bool versioned : 1; /* see version.h */
    bool valued : 1;    /* see values.h */
    bool indexed : 1;   /* it has an entry in the index; see tree_index.h */
    bool in_tree : 1;   /* see tree.h; then it is indexed too */
    char name[];        /* NUL-terminated */
};

static inline struct store_channel *store_channel_of(struct dun_list_node *order)
{
    return DUN_ITEM(order, struct store_channel, order);
}

struct store_channel *store_channel_create(struct dun_slice name, uint8_t ns, bool indexed);
void store_channel_destroy(struct store_channel *c); /* must hold no message */
size_t store_channel_cost(const struct store_channel *c);

/* Appends; takes over the caller's reference. */
void store_channel_push(struct store_channel *c, struct store_msg *m);
/* The same for a message that is older than all others. */
void store_channel_push_oldest(struct store_channel *c, struct store_msg *m);
/* Removes the oldest (there must be one) and gives its reference to the caller. */
struct store_msg *store_channel_pop(struct store_channel *c);
/* Puts @m in the place of the message with its seq. The caller exchanges the references. */
void store_channel_replace(struct store_channel *c, struct store_msg *m);
/* Frees unused memory after pops. Pop does not do it, because a publish to a full ring pops too. */
void store_channel_fit(struct store_channel *c);

static inline struct dun_slice store_channel_name(const struct store_channel *c)
{
    return dun_slice(c->name, c->name_len);
}

/* The @i-th retained message, oldest first. */
static inline struct store_msg *store_channel_at(const struct store_channel *c, uint32_t i)
{
    return c->ring_cap == 1 ? c->only : c->ring[(c->ring_start + i) & (c->ring_cap - 1)];
}

/* Index of the oldest retained message with a seq above @seq; count when there is none. */
uint32_t store_channel_after(const struct store_channel *c, uint64_t seq);

/* As store_read() and store_read_until(). */
dun_err store_channel_read(const struct store_channel *c, uint64_t after_seq,
                           struct store_msg **out, uint32_t max, uint32_t *count) DUN_MUST_USE;
uint32_t store_channel_read_until(const struct store_channel *c, uint64_t last_seq,
                                  struct store_msg **out, uint32_t max);

/* The lowest cursor that has missed nothing: whoever saw this seq can read all that followed. */
static inline uint64_t store_channel_floor(const struct store_channel *c)
{
    return c->count == 0 ? c->seq : store_channel_at(c, 0)->prev_seq;
}

#endif
