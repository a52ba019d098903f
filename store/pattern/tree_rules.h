/* store/pattern/tree_rules.h: the rules that the guarantees of trees and patterns rest on.
 * Why: as in rules.h. The model test of trees (tests/sim/hub/tree) breaks each one, and must find what follows.
 * The simulator cannot, because it has no hubs and no subscribers. */
#ifndef DUN_STORE_PATTERN_TREE_RULES_H
#define DUN_STORE_PATTERN_TREE_RULES_H

#include "store/rules.h"

/* X(rule, the mutation that breaks it, what then happens) */
/* clang-format off */
#define TREE_MUTATION_MAP(X)                                                                       \
    /* A mark lies just above what it hides, or patterns that missed nothing would be told of a    \
     * gap. */                                                                                     \
    X(MARKS_ARE_LOCAL, one_floor_per_tree, "a dropped channel is a loss for all patterns")         \
    /* Every dropped channel of a tree leaves a mark, not only the one that holds the tree's       \
     * counter. */                                                                                 \
    X(DROP_LEAVES_MARK, drop_leaves_no_mark, "a tree forgets a dropped channel")                   \
    /* A mark counts for a walk even if it was made after the walk began. */                       \
    X(WALK_SEES_DROP, drop_unseen_by_walk, "a walk misses a drop while it is under way")           \
    /* Any loss after a pattern's cursor is told before the next message, not only one within the  \
     * page. */                                                                                    \
    X(GAP_COMES_FIRST, gap_when_reached, "a pattern's gap is told only when it is reached")        \
    /* A value beyond the cursor of a round is left to that cursor, or an older message could      \
     * follow it. */                                                                               \
    X(VALUE_IS_TOO_NEW, values_from_the_future, "a round has values beyond its cursor")            \
    /* A client gets its position with the last value. With an earlier one, it would resume        \
     * without them. */                                                                            \
    X(VALUES_PRECEDE_POSITION, position_before_values, "a position is given before the values")    \
    /* T2. A round goes on until it has sent the messages that replaced values before their        \
     * turn. */                                                                                    \
    X(ROUND_OWES_REPLACED, position_before_changes, "a round ends without a replaced value")       \
    /* T1. If the history moves on during a round, the round goes on with the channels that have   \
     * changed. */                                                                                 \
    X(ROUND_OUTLASTS_HISTORY, round_begins_again, "a round that outlasts the history starts anew") \
    /* T6. A deletion ends the value, although other messages of a tree that are not kept leave    \
     * it. */                                                                                      \
    X(DELETION_ENDS_VALUE, deletion_keeps_value, "a deleted value stays in rounds")                \
    /* T6. A publish may have replaced the value since the primary found it expired. */            \
    X(EXPIRY_SPARES_NEWER, expiry_deletes_newer, "a late expiry deletes the next value")           \
    /* A subscription to a tree waits until this peer has all that any peer has acknowledged. */   \
    X(ROUND_NEEDS_BARRIER, round_without_barrier, "a round reads a log that may lag")              \
    /* A reply has the present offset only if the client is owed nothing before it. */             \
    X(ONLY_IDLE_READERS_MOVE, owed_reader_moves, "a recovery skips what the client has missed")    \
    /* Only "#" contains "#". If a request were matched like a name, a/+ would grant a/#. */       \
    X(ONLY_HASH_CONTAINS_HASH, pattern_matched_as_name, "a grant with + opens #")                  \
    /* The logs of patterns begin anew when commits were skipped, as by a snapshot. */             \
    X(PATTERNS_BEGIN_ANEW, pattern_log_survives_snapshot, "a pattern skips commits")
/* clang-format on */

#define X(rule, name, text) BREAK_##rule,
enum tree_mutation { TREE_MUTATION_BASE = 2000, TREE_MUTATION_MAP(X) TREE_MUTATION_END };
#undef X

#endif
