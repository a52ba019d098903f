/* store/feed_rules.h: the seeded faults of the rule "a client gets every record that the source
 * still has, once and in order".
 * Why: as in rules.h. The model test of feeds (tests/sim/hub/feed) switches each one on, and must find it.
 * They are here because the store, the hub, an edge's voter and Kafka's backfill all keep that
 * rule. */
#ifndef DUN_STORE_FEED_RULES_H
#define DUN_STORE_FEED_RULES_H

#include "store/rules.h"

/* X(constant, name, what it breaks) */
#define FEED_MUTATION_MAP(X)                                                                     \
    X(NO_LIVE_BACKFILL, no_live_backfill, "a cursor that the log has overtaken gets a gap")      \
    X(BUSY_IS_LOST, busy_is_lost, "a backfill that is refused is a gap")                         \
    X(STEP_IS_ALL, step_is_all, "one step of a backfill counts as all of it")                    \
    X(TAIL_SKIPS, tail_skips, "a backfill holds a live message that does not follow its last")   \
    X(GAP_TO_END, gap_to_end, "after expired records, a client goes on at the end")              \
    X(HISTORY_IS_LIVE, history_is_live, "a new cursor begins where the peer has read to")        \
    X(IDLE_SKIPS, idle_skips, "an idle position moves past a message that is on its way")        \
    X(FIRST_IS_MOVE, first_is_move, "a key's first record in another partition is a move")       \
    X(MOVE_IS_FIRST, move_is_first, "a move counts as a key's first record")                     \
    X(IGNORE_EPOCH, ignore_epoch, "the partitioner overrules the partition that a client names") \
    X(PLACE_EARLY, place_early, "a client is placed before all partitions' history is read")     \
    X(READ_ORDER, read_order, "a key is in the partition whose history was read last")           \
    X(LATE_JOIN, late_join, "a backfill joins a read that has passed its position")              \
    X(SHARED_REPEATS, shared_repeats, "a shared read gives a client what it has already")

/* The model needs patterns to find this. */
#define FEED_PATTERN_MUTATION_MAP(X)    \
    X(SUM_NOT_CHECKED, sum_not_checked, \
      "a pattern resumes at an epoch that its client kept too long")

/* The model needs patterns over a topic with one partition to find these. */
#define FEED_ONE_PART_MUTATION_MAP(X)                                      \
    X(PLAIN_EPOCH, plain_epoch, "a pattern's position looks like a key's") \
    X(PATTERN_AS_KEY, pattern_as_key, "a peer without allow_wildcards resumes a pattern as a key")

/* The model needs an edge to find these. */
#define FEED_EDGE_MUTATION_MAP(X)                                                           \
    X(RELAY_OLD_LOG, relay_old_log, "an edge is sent to a partition that the key has left") \
    X(RETURN_IGNORED, return_ignored, "a cursor ignores a jump that skips no offset")       \
    X(RETURN_UNTOLD, return_untold, "an edge is not told that a key was in another partition")

#define X(constant, name, text) MUTATION_##constant,
enum feed_mutation {
    FEED_MUTATION_BASE = 1000,
    FEED_MUTATION_MAP(X) FEED_PATTERN_MUTATION_MAP(X) FEED_ONE_PART_MUTATION_MAP(X)
        FEED_EDGE_MUTATION_MAP(X) FEED_MUTATION_END
};
#undef X

#endif
