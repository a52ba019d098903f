/* store/state/store_state.h: the inside of the store: groups, their tables, and their share of the memory.
 * All parts of the store work on this state, so it knows none of them. Only the files of store/ may include it. */
#ifndef DUN_STORE_STATE_STORE_STATE_H
#define DUN_STORE_STATE_STORE_STATE_H

#include "store/channel.h"
#include "store/idempotency.h"
#include "store/origins.h"
#include "store/request.h"
#include "store/state/forgotten.h"
#include "store/state/losses.h"
#include "store/state/parked.h"
#include "store/state/share.h"
#include "store/store.h"
#include "store/tombstones.h"
#include "store/values.h"
#include "store/version.h"

/* The highest seq taken from a snapshot or a feed. No channel gets there by publishes, and a parked
 * position has room for as many again. */
#define STORE_SEQ_MAX ((uint64_t)INT64_MAX / 2)

struct store_use {
    uint64_t bytes; /* all, including those below */
    uint64_t messages, channels, keys, key_bytes, values, value_bytes, parked_bytes;
    uint64_t user_bytes, exempt_bytes; /* parts of value_bytes; see (1) and (5) of state_memory.h */
};

/* The pass over a group's channels after the namespaces have changed; see store_trim(). */
struct store_sweep {
    uint64_t begun, done;       /* store.shrinks when the last pass began; when one was completed */
    struct store_channel *next; /* NULL: none is left */
};

/* See retention/holds.h. */
struct store_holds {
    struct store_hold_slot
        *slots;         /* as those of the parked positions; NULL until the first request */
    uint64_t parked_ms; /* no channel with a later publish has been parked since */
    uint64_t bytes;
    uint64_t end_ms;   /* while there are holds, none ends before this */
    uint64_t since_ms; /* local: when this peer began to ask for holds; 0: it does not */
    uint64_t now_ms;   /* local: the time of the last trim, for readers */
};

struct tree_index { /* see pattern/tree_index.h */
    struct tree_entry *root;
};

struct tree_blocks { /* see pattern/tree_blocks.h */
    struct dun_map map;
};

struct store_group {
    uint64_t epoch;       /* the highest given to anything in the group */
    uint64_t epoch_floor; /* of the last EPOCH; holds for all channels without touching them */
    uint64_t clock_ms;    /* highest time of an applied operation */
    /* The group's clock at the last store_trim(), which sets it without the lock, or at a later
     * operation if that is lower; local to this peer. */
    _Atomic uint64_t trimmed_ms;
    struct dun_map channels;
    struct dun_list order; /* channels by last publish, longest idle first */
    struct store_sweep sweep;
    struct store_parked parked; /* dropped channels */
    struct store_holds holds;
    struct store_forgotten forgotten; /* what had no more room in parked; for feeds */
    struct store_parked *moves; /* of a feed: where channels last moved to; NULL: none has moved */
    struct store_idempotency keys;
    struct store_versions versions;
    struct store_values values;
    struct session_table *sessions; /* NULL until the first command for it */
    struct backlogs *backlogs;      /* likewise */
    struct tree_index tree;         /* the channels of trees, which are in `channels` too */
    struct tree_blocks blocks;      /* their messages */
    uint32_t marks;                 /* the part of `channels` that are marks (tree.h) */
    uint64_t generation;            /* how often another group has taken this place */
    struct dun_buf intent;          /* of the last INTENT */
    struct store_request *requests[DUN_VOTERS_MAX]; /* by voter index; NULL until heard of */
    struct store_origins *origins;                  /* requests by id */
    struct store_share *shares;                     /* [STORE_SHARES], by namespace */
    struct store_share_use *totals;                 /* see store_share_count_in() */
    uint64_t op;                                    /* the number of the last operation applied */
    uint64_t replaced_op;                           /* that of the group whose place it took */
    uint64_t *skips;                                /* see skips.h; NULL: there were none */
    uint64_t purge_op;                              /* no later one has removed a history */
    uint64_t
        lost_deletion; /* above this seq, each deletion in a tree is retained or noted in its channel */
    uint64_t refills;         /* how often old messages have come back; see refill.h */
    uint64_t bytes, messages; /* of channels and messages; the other tables count their own */
    struct dun_list walks;    /* struct store_walk; see retention.h */
    bool aside;               /* being built from a stream, and not yet in the store */
    struct dun_list_node in_asides;
};

struct store {
    uint32_t group_count, replicated_count; /* all groups; the first ones are replicated */
    uint32_t namespace_count;
    struct store_namespace *namespaces; /* each keeps its index */
    bool adds_namespaces;               /* see store_config */
    bool is_current;                    /* see store_set_current() */
    uint64_t shrinks;                   /* times that one was added, or its history shortened */
    uint64_t max_memory, state_memory;
    bool state_is_hard;                           /* see state_memory.h */
    uint32_t keys_max, channels_max, origins_max; /* of a group */
    uint8_t hash_key[16];
    struct store_guard guard;
    struct store_group *groups;
    struct store_share_use uses[STORE_SHARES];       /* of all groups, by namespace */
    struct store_share_use aside_uses[STORE_SHARES]; /* the same of `asides` */
    struct {
        uint64_t count, limited, newest_ms; /* see struct store_namespace_usage */
    } evictions[STORE_NAMESPACES_MAX];
    uint32_t limited_count; /* no namespace from this index on has its own max_memory */
    bool evicting;          /* the last eviction has left work for the next one */
    bool handing_over;      /* likewise, because backlogs kept what it took from the history */
    uint64_t bytes_after_eviction;
    struct store_tombstones tombstones;
    struct store_use total;
    uint64_t evicted, evicted_last, expired;
    struct store_losses owed_losses;
    uint64_t key_window_ms;     /* a primary drops older keys; see store_fit_keys() */
    struct store_msg *last;     /* keeps the last result's message alive */
    struct store_msg **derived; /* likewise; see store_result */
    uint32_t derived_count, derived_cap;
    struct dun_list asides;     /* the groups that are being built from streams */
    struct dun_slist discarded; /* groups that are being freed; see store_group_discard() */
    struct store_cache *cache;  /* see cache.h */
    /* What readers see in place of each group, under its guard; NULL: the group. */
    const struct store_cache *shown[DUN_GROUPS_MAX];
    _Atomic int64_t lags_ms[DUN_GROUPS_MAX]; /* see store_lag_ms() */
    uint64_t lent_bytes;                     /* see store_lend() */
};

/* Part of max_memory that keys may take from the messages. */
static inline uint64_t store_key_share(const struct store *s)
{
    return s->max_memory / DUN_KEYS_SHARE;
}

/* Each kind of thing that no setting asks to keep may take this much from the messages. */
enum { STORE_ALLOWANCE_SHARE = 32 };
static inline uint64_t store_allowance(const struct store *s)
{
    return s->max_memory / STORE_ALLOWANCE_SHARE;
}

/* The table of parked positions has a fixed limit, with which it would fill a small store. */
static inline uint64_t store_bytes(const struct store *s)
{
    uint64_t parked = s->total.parked_bytes, allowed = store_allowance(s);
    return s->total.bytes - (parked > allowed ? parked - allowed : 0);
}

/* Bytes that count towards max_memory. Keys beyond their share do not: they evict no messages. */
static inline uint64_t store_counted(const struct store *s)
{
    uint64_t keys = s->total.key_bytes, share = store_key_share(s);
    return store_bytes(s) + s->lent_bytes + s->tombstones.own_bytes -
           (keys > share ? keys - share : 0);
}

/* A group with more channels than this drops those that have been idle for longest. */
static inline uint32_t store_crowded(uint32_t channels_max)
{
    return channels_max - channels_max / 8;
}

/* The latest time of the group's clock that this peer knows. */
static inline uint64_t store_group_now(const struct store_group *g)
{
    return g->trimmed_ms > g->clock_ms ? g->trimmed_ms : g->clock_ms;
}

/* The current epoch of something that got @epoch, maybe before the last EPOCH operation. */
static inline uint64_t store_group_epoch_now(const struct store_group *g, uint64_t epoch)
{
    return epoch > g->epoch_floor ? epoch : g->epoch_floor;
}

static inline uint64_t store_group_channel_epoch(const struct store_group *g,
                                                 const struct store_channel *c)
{
    return store_group_epoch_now(g, c->epoch);
}

/* Where a feed's channel last moved to. seq 0: it has not moved, or that was forgotten. */
static inline struct store_place store_group_last_move(const struct store_group *g,
                                                       struct dun_slice name)
{
    return g->moves == NULL ? (struct store_place){0}
                            : store_parked_place(g->moves, store_place_key(name));
}

/* May @g retain more than the namespaces allow, because they have changed? */
static inline bool store_group_shrinks(const struct store *s, const struct store_group *g)
{
    return g->sweep.done != s->shrinks;
}

/* In a tree, history_size spares the messages of this age. A pattern's reader that lags for a moment, as
 * after a burst or while its edge changes voters, would otherwise lose those of the busiest channel. */
enum { STORE_YOUNG_MS = 10000 };

static inline bool store_is_young(uint64_t time_ms, uint64_t now_ms)
{
    return time_ms + STORE_YOUNG_MS > now_ms;
}

static inline bool store_is_expired(uint64_t time_ms, uint64_t ttl_ms, uint64_t now_ms)
{
    return now_ms >= time_ms && now_ms - time_ms >= ttl_ms;
}

/* How many messages of @c this peer keeps. */
static inline uint32_t store_history_size(const struct store *s, const struct store_channel *c)
{
    if (c->ns == STORE_NS_NONE) return 0;
    const struct store_namespace *ns = &s->namespaces[c->ns];
    return store_namespace_has_history(ns) ? ns->history_size : 0;
}

#endif
