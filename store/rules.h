/* store/rules.h: the rules of the store that the guarantees rest on, one function each.
 * Why: a checker that never fails proves nothing. So the simulator can break each rule below, and
 * must find what follows. Only the simulator compiles store/ and cluster/ with DUN_SIM_MUTATIONS;
 * in all other builds DUN_MUTATE() is the constant 0, and the functions shrink to the rule alone.
 * A coverage build measures the code that ships, so there the faults are off as well. */
#ifndef DUN_STORE_RULES_H
#define DUN_STORE_RULES_H

#include "base/limits.h"

#include <stdbool.h>
#include <stdint.h>

/* X(constant, name, what it breaks) */
#define STORE_MUTATION_MAP(X)                                                                  \
    X(FORGET_IDEMPOTENCY, forget_idempotency, "a known idempotency key publishes again")       \
    X(EDGE_INVENTS_GAP, edge_invents_gap, "what a cache lacks is taken for lost")              \
    X(FORGET_REQUESTS, forget_requests, "an internal retry is applied again")                  \
    X(SNAPSHOT_DROPS_KEYS, snapshot_drops_keys, "a snapshot forgets idempotency keys")         \
    X(STREAM_DROPS_VALUES, stream_drops_values, "a snapshot forgets last values")              \
    X(VALUE_EVICTED, value_evicted, "a last value goes with the history")                      \
    X(VALUE_DROPPED, value_dropped, "an idle channel is dropped with its last value")          \
    X(REFUSED_IS_DONE, refused_is_done, "the repeat of a refused request is acknowledged")     \
    X(ORIGIN_BY_SLOT, origin_by_slot, "origins share the slots of the request table")          \
    X(ONE_FLOOR_PER_TREE, one_floor_per_tree, "a dropped channel is a loss for all patterns")  \
    X(DROP_LEAVES_NO_MARK, drop_leaves_no_mark, "a tree forgets a dropped channel")            \
    X(DROP_UNSEEN_BY_WALK, drop_unseen_by_walk, "a walk misses a drop while it is under way")  \
    X(GAP_WHEN_REACHED, gap_when_reached, "a pattern's gap is told only when it is reached")   \
    X(VALUES_FROM_THE_FUTURE, values_from_the_future, "a round has values beyond its cursor")  \
    X(POSITION_BEFORE_VALUES, position_before_values, "a position is given before the values") \
    X(ROUND_WITHOUT_BARRIER, round_without_barrier, "a round reads a log that may lag")        \
    X(PATTERN_MATCHED_AS_NAME, pattern_matched_as_name, "a grant with + opens #")              \
    X(PATTERN_LOG_SURVIVES_SNAPSHOT, pattern_log_survives_snapshot, "a pattern skips commits")

#define X(constant, name, text) MUTATION_##constant,
enum store_mutation { MUTATION_NONE, STORE_MUTATION_MAP(X) STORE_MUTATION_COUNT };
#undef X

#if defined(DUN_SIM_MUTATIONS) && !defined(DUN_COVERAGE)
extern int dun_mutation; /* the fault that is on; the simulator sets it before the first step */
#define DUN_MUTATE(m) (dun_mutation == (int)(m))
#else
#define DUN_MUTATE(m) 0
#endif

/* A publish with a known idempotency key publishes nothing. */
static inline bool rules_key_repeats(bool known)
{
    return known && !DUN_MUTATE(MUTATION_FORGET_IDEMPOTENCY);
}

/* A request that was applied is not applied again. */
static inline bool rules_requests_count_once(void)
{
    return !DUN_MUTATE(MUTATION_FORGET_REQUESTS);
}

/* An origin is known by its id. A slot changes hands, and the next origin's requests would be taken
 * for repeats. */
static inline uint64_t rules_origin_key(uint64_t id)
{
    return DUN_MUTATE(MUTATION_ORIGIN_BY_SLOT) ? id % DUN_VOTERS_MAX : id;
}

/* The repeat of a request that was refused is refused, too: nothing was published. */
static inline bool rules_refusal_lasts(bool refused)
{
    return refused && !DUN_MUTATE(MUTATION_REFUSED_IS_DONE);
}

/* A snapshot holds the idempotency keys, or its receiver would publish a repeat. */
static inline bool rules_snapshot_has_keys(void)
{
    return !DUN_MUTATE(MUTATION_SNAPSHOT_DROPS_KEYS);
}

/* A snapshot holds the last values, or they would be lost with the voters that have them. */
static inline bool rules_snapshot_has_values(void)
{
    return !DUN_MUTATE(MUTATION_STREAM_DROPS_VALUES);
}

/* A last value can be read after the history has let that message go. */
static inline bool rules_value_outlives_history(void)
{
    return !DUN_MUTATE(MUTATION_VALUE_EVICTED);
}

/* A channel with a last value is not dropped, however long it is idle. */
static inline bool rules_value_keeps_channel(bool valued)
{
    return valued && !DUN_MUTATE(MUTATION_VALUE_DROPPED);
}

/* A mark lies just above what it hides, or patterns that missed nothing would be told of a gap. */
static inline bool rules_marks_are_local(void)
{
    return !DUN_MUTATE(MUTATION_ONE_FLOOR_PER_TREE);
}

/* Every dropped channel of a tree leaves a mark, not only the one that holds the tree's counter. */
static inline bool rules_drop_leaves_mark(bool holds_counter)
{
    return holds_counter || !DUN_MUTATE(MUTATION_DROP_LEAVES_NO_MARK);
}

/* A mark counts for a walk even if it was made after the walk began. */
static inline bool rules_walk_sees_drop(bool during_walk)
{
    return !during_walk || !DUN_MUTATE(MUTATION_DROP_UNSEEN_BY_WALK);
}

/* Any loss after a pattern's cursor is told before the next message, not only one within the page. */
static inline bool rules_gap_comes_first(bool within_page)
{
    return within_page || !DUN_MUTATE(MUTATION_GAP_WHEN_REACHED);
}

/* A value beyond the cursor of a round is left to that cursor, or an older message could follow it. */
static inline bool rules_value_is_too_new(bool beyond_cursor)
{
    return beyond_cursor && !DUN_MUTATE(MUTATION_VALUES_FROM_THE_FUTURE);
}

/* A client gets its position with the last value. With an earlier one, it would resume without them. */
static inline bool rules_values_precede_position(void)
{
    return !DUN_MUTATE(MUTATION_POSITION_BEFORE_VALUES);
}

/* A subscription to a tree waits until this peer has all that any peer has acknowledged. */
static inline bool rules_round_needs_barrier(void)
{
    return !DUN_MUTATE(MUTATION_ROUND_WITHOUT_BARRIER);
}

/* Only "#" contains "#". If a request were matched like a name, a/+ would grant a/#. */
static inline bool rules_only_hash_contains_hash(bool is_hash)
{
    return is_hash && !DUN_MUTATE(MUTATION_PATTERN_MATCHED_AS_NAME);
}

/* The logs of patterns begin anew when commits were skipped, as by a snapshot. */
static inline bool rules_patterns_begin_anew(bool skipped)
{
    return skipped && !DUN_MUTATE(MUTATION_PATTERN_LOG_SURVIVES_SNAPSHOT);
}

/* What an edge's cache lacks is a miss, unless its voter has said that it is gone. */
static inline bool rules_cache_is_partial(bool lacks_some)
{
    return lacks_some && !DUN_MUTATE(MUTATION_EDGE_INVENTS_GAP);
}

#endif
