/* store/backlog/internal.h: the inside of a group's backlogs. Only the files of this folder may include it.
 * (1) A backlog has every owed message after its lowest claim and after `lost`. It may have earlier ones.
 * (2) A backlog lives while it has a claim or a message, and has a queue while it has a message.
 * (3) A tree's set has each message of its queues once, with the number of those queues. It takes a
 *     reference only when the message leaves the history, which spares each publish an atomic operation.
 * (4) A message that only backlogs have is in a list of its topic, by the node that the history no longer uses.
 * backlogs_check() asserts (2) to (4). */
#ifndef DUN_STORE_BACKLOG_INTERNAL_H
#define DUN_STORE_BACKLOG_INTERNAL_H

#include "store/backlog/backlog.h"
#include "store/backlog/claim.h"
#include "store/pattern.h"
#include "store/state/store_state.h"

struct backlog {
    struct dun_map_node node;
    struct dun_min_heap claims;
    struct backlog_queue *queue;
    uint64_t lost;    /* the highest offset of an owed message that it may lack */
    uint32_t lost_in; /* backlogs.refills, when it last came to lack one */
    bool is_export;   /* it takes QoS 0 too, so sessions have another with the same filter */
    uint8_t len;
    uint8_t name[]; /* its filter, with the tree's root */
};

/* See ranks.c. */
struct backlog_owner {
    struct dun_map_node node;
    struct dun_min_heap queues;
    struct dun_min_node rank;
};

struct backlog_queue {
    struct backlog *backlog;
    struct backlog_owner *owner;
    struct msg_set msgs;
    uint64_t bytes, alone_bytes; /* of its messages; of those that only backlogs have */
    struct dun_min_node in_tree, in_owner;
    struct dun_list_node in_releasing;
    uint8_t ns;
};

struct backlog_topic {
    struct dun_map_node node; /* by the keyed hash of the channel's name */
    struct dun_list msgs;
};

struct backlog_tree {
    struct msg_set msgs;
    struct dun_map owners;
    struct dun_min_heap queues, owner_ranks; /* the largest is on top */
    uint64_t bytes;                          /* of its messages and sets */
};

enum { BACKLOG_CACHED_CHANNELS = 1024, BACKLOG_CACHED_MATCHES = 2 };

/* The backlogs of a busy channel, while no filter has come or gone. */
struct backlog_cached {
    uint64_t hash, filter_changes;
    struct backlog *matches[BACKLOG_CACHED_MATCHES]; /* the unused ones are NULL */
};

struct backlogs {
    struct store *store;
    struct store_group *group;
    struct dun_map filters, pluses; /* see filters.c */
    uint32_t pattern_count, export_count;
    uint32_t plus_at[PATTERN_LEVELS_MAX], hash_at[PATTERN_LEVELS_MAX]; /* patterns, by level */
    uint64_t index_bytes;
    struct backlog **matches; /* of the last backlog_match() */
    uint32_t match_cap;
    uint64_t filter_changes;
    struct dun_map topics;
    struct dun_list releasing;      /* queues whose oldest message may be owed no more */
    uint64_t searched, searched_in; /* messages that new claims have read in that operation */
    uint32_t refills;               /* how many have begun */
    bool is_loading;                /* see backlogs_set_loading() */
    bool knows_losses;              /* its stream has said what each backlog lacks */
    struct backlog_tree trees[STORE_SHARES];
    struct backlog_cached cache[BACKLOG_CACHED_CHANNELS];
};

enum {
    BACKLOG_QUEUE_COST = sizeof(struct backlog_queue) + sizeof(struct backlog_owner) + 64,
    BACKLOG_TOPIC_COST = sizeof(struct backlog_topic) + 24
};

static inline struct dun_slice backlog_name(const struct backlog *b)
{
    return dun_slice(b->name, b->len);
}

static inline bool backlog_takes(const struct backlog *b, bool is_reliable)
{
    return is_reliable || b->is_export;
}

/* The lowest position of its claims. */
static inline uint64_t backlog_low(const struct backlog *b)
{
    return b->claims.count == 0 ? UINT64_MAX : dun_min_heap_at(&b->claims, 0)->key;
}

static inline bool backlog_has(const struct backlog *b, uint64_t seq)
{
    return b->queue != NULL && msg_set_find(&b->queue->msgs, seq) != NULL;
}

static inline struct store_msg *backlog_oldest(const struct backlog_queue *q)
{
    return msg_set_after(&q->msgs, 0)->msg;
}

/* As dun_min_heap_at(), for the queues by all their bytes. */
static inline struct backlog_queue *backlog_ranked(const struct backlog_tree *t, uint32_t index)
{
    return DUN_ITEM(dun_min_heap_at(&t->queues, index), struct backlog_queue, in_tree);
}

/* @b may lack owed messages up to @seq. */
static inline void backlog_lacks(const struct backlogs *all, struct backlog *b, uint64_t seq)
{
    if (b->lost < seq) b->lost = seq;
    b->lost_in = all->refills;
}

/* ---- filters.c ---- */

struct backlog *backlog_find(const struct backlogs *all, struct dun_slice name, bool is_export);
struct backlog *backlog_create(struct backlogs *all, struct dun_slice name, bool is_export);
void backlog_destroy_if_unused(struct backlogs *all, struct backlog *b);
/* Fills all->matches with the backlogs whose filters match @channel, and returns their number. */
uint32_t backlog_match(struct backlogs *all, struct dun_slice channel);
uint32_t backlog_match_cached(struct backlogs *all, const struct store_channel *c); /* likewise */

/* ---- ranks.c ---- */

void backlog_rank(struct backlogs *all,
                  struct backlog_queue *q); /* its bytes or claims have changed */
/* Returns NULL if no backlog has a message. */
struct backlog_queue *backlog_next_to_lose(const struct backlog_tree *tree);

/* ---- queue.c ---- */

/* Adds @m, unless @b has it already. */
void backlog_add(struct backlogs *all, struct backlog *b, uint8_t ns, struct store_msg *m);

#endif
