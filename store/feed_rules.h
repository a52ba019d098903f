/* store/feed_rules.h: the seeded faults of the rule "a client gets every record that the source
 * still has, once and in order".
 * Why: as in rules.h. The model test of feeds (tests/sim/hub/feed) switches each one on, and must find it.
 * They are here because the store, the hub, an edge's voter and Kafka's backfill all keep that
 * rule. */
#ifndef DUN_STORE_FEED_RULES_H
#define DUN_STORE_FEED_RULES_H

#include "store/rules.h"

/* X(rule, the mutation that breaks it, what then happens) */
#define FEED_MUTATION_MAP(X)                                                                       \
    X(OVERTAKEN_CURSOR_BACKFILLS, no_live_backfill,                                                \
      "a cursor that the log has overtaken gets a gap")                                            \
    X(BUSY_BACKFILL_RETRIES, busy_is_lost, "a backfill that is refused is a gap")                  \
    X(BACKFILL_GOES_IN_STEPS, step_is_all, "one step of a backfill counts as all of it")           \
    X(TAIL_HAS_NO_HOLE, tail_skips,                                                                \
      "a backfill holds a live message that does not follow its last")                             \
    X(GAP_ENDS_AT_OLDEST, gap_to_end, "after expired records, a client goes on at the end")        \
    X(CURSOR_BEGINS_AT_END, history_is_live, "a new cursor begins where the peer has read to")     \
    X(IDLE_POSITION_WAITS, idle_skips, "an idle position moves past a message that is on its way") \
    X(FIRST_IS_NO_MOVE, first_is_move, "a key's first record in another partition is a move")      \
    X(MOVE_IS_NOT_FIRST, move_is_first, "a move counts as a key's first record")                   \
    X(EPOCH_NAMES_PARTITION, ignore_epoch,                                                         \
      "the partitioner overrules the partition that a client names")                               \
    X(PLACING_AWAITS_HISTORY, place_early,                                                         \
      "a client is placed before all partitions' history is read")                                 \
    X(NEWEST_RUN_PLACES_KEY, read_order, "a key is in the partition whose history was read last")  \
    X(JOIN_PRECEDES_READ, late_join, "a backfill joins a read that has passed its position")       \
    X(SHARED_READ_SKIPS_KNOWN, shared_repeats, "a shared read gives a client what it has already")

/* The model needs patterns to find this. */
#define FEED_PATTERN_MUTATION_MAP(X)   \
    X(SUM_IS_CHECKED, sum_not_checked, \
      "a pattern resumes at an epoch that its client kept too long")

/* The model needs patterns over a topic with one partition to find these. */
#define FEED_ONE_PART_MUTATION_MAP(X)                                                \
    X(PATTERN_HAS_OWN_EPOCH, plain_epoch, "a pattern's position looks like a key's") \
    X(PATTERN_IS_NO_KEY, pattern_as_key,                                             \
      "a peer without allow_wildcards resumes a pattern as a key")

/* The model needs an edge to find these. */
#define FEED_EDGE_MUTATION_MAP(X)                                                               \
    X(RELAY_FOLLOWS_KEY, relay_old_log, "an edge is sent to a partition that the key has left") \
    X(RETURN_IS_JUMP, return_ignored, "a cursor ignores a jump that skips no offset")           \
    X(EDGE_HEARS_OF_RETURN, return_untold,                                                      \
      "an edge is not told that a key was in another partition")

#define X(rule, name, text) BREAK_##rule,
enum feed_mutation {
    FEED_MUTATION_BASE = 1000,
    FEED_MUTATION_MAP(X) FEED_PATTERN_MUTATION_MAP(X) FEED_ONE_PART_MUTATION_MAP(X)
        FEED_EDGE_MUTATION_MAP(X) FEED_MUTATION_END
};
#undef X

#endif
