/* store/pattern/tree_rules.h: the rules that the guarantees of trees and patterns rest on, one function each.
 * Why: as in rules.h. The model test of trees (tests/sim/hub/tree) breaks each one, and must find what follows.
 * The simulator cannot, because it has no hubs and no subscribers. */
#ifndef DUN_STORE_PATTERN_TREE_RULES_H
#define DUN_STORE_PATTERN_TREE_RULES_H

#include "store/rules.h"

/* X(constant, name, what it breaks) */
#define TREE_MUTATION_MAP(X)                                                                     \
    X(ONE_FLOOR_PER_TREE, one_floor_per_tree, "a dropped channel is a loss for all patterns")    \
    X(DROP_LEAVES_NO_MARK, drop_leaves_no_mark, "a tree forgets a dropped channel")              \
    X(DROP_UNSEEN_BY_WALK, drop_unseen_by_walk, "a walk misses a drop while it is under way")    \
    X(GAP_WHEN_REACHED, gap_when_reached, "a pattern's gap is told only when it is reached")     \
    X(VALUES_FROM_THE_FUTURE, values_from_the_future, "a round has values beyond its cursor")    \
    X(POSITION_BEFORE_VALUES, position_before_values, "a position is given before the values")   \
    X(POSITION_BEFORE_CHANGES, position_before_changes, "a round ends without a replaced value") \
    X(ROUND_BEGINS_AGAIN, round_begins_again, "a round that outlasts the history starts anew")   \
    X(DELETION_KEEPS_VALUE, deletion_keeps_value, "a deleted value stays in rounds")             \
    X(EXPIRY_DELETES_NEWER, expiry_deletes_newer, "a late expiry deletes the next value")        \
    X(ROUND_WITHOUT_BARRIER, round_without_barrier, "a round reads a log that may lag")          \
    X(PATTERN_MATCHED_AS_NAME, pattern_matched_as_name, "a grant with + opens #")                \
    X(PATTERN_LOG_SURVIVES_SNAPSHOT, pattern_log_survives_snapshot, "a pattern skips commits")

#define X(constant, name, text) MUTATION_##constant,
enum tree_mutation { TREE_MUTATION_BASE = 2000, TREE_MUTATION_MAP(X) TREE_MUTATION_END };
#undef X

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

/* T2. A round goes on until it has sent the messages that replaced values before their turn. */
static inline bool rules_round_owes_replaced(bool replaced)
{
    return replaced && !DUN_MUTATE(MUTATION_POSITION_BEFORE_CHANGES);
}

/* T1. If the history moves on during a round, the round goes on with the channels that have changed. */
static inline bool rules_round_outlasts_history(void)
{
    return !DUN_MUTATE(MUTATION_ROUND_BEGINS_AGAIN);
}

/* T6. A deletion ends the value, although other messages of a tree that are not kept leave it. */
static inline bool rules_deletion_ends_value(bool deletes)
{
    return deletes && !DUN_MUTATE(MUTATION_DELETION_KEEPS_VALUE);
}

/* T6. A publish may have replaced the value since the primary found it expired. */
static inline bool rules_expiry_takes_effect(bool is_due)
{
    return is_due || DUN_MUTATE(MUTATION_EXPIRY_DELETES_NEWER);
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

#endif
