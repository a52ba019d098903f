/* store/backlog/rules.h: the rules of backlogs that the guarantees rest on; see store/rules.h. */
#ifndef DUN_STORE_BACKLOG_RULES_H
#define DUN_STORE_BACKLOG_RULES_H

#include "store/rules.h"

/* X(rule, the mutation that breaks it, what then happens) */
/* clang-format off */
#define BACKLOG_MUTATION_MAP(X)                                                                    \
    /* history_size is for readers without a session. What a session is owed goes only by age or   \
     * for memory. */                                                                              \
    X(BACKLOG_OUTLASTS_HISTORY, size_cuts_backlog, "history_size drops owed messages")             \
    X(HISTORY_GOES_FIRST, owed_goes_first, "owed messages are evicted before the history")         \
    X(HISTORY_KEEPS_QUARTER, history_goes_whole, "a backlog leaves its tree no history")           \
    X(LARGEST_IS_LOWEST, smallest_loses, "an abandoned session evicts the others' messages")       \
    X(STREAM_HAS_OWED, stream_drops_owed, "a snapshot has only the history")                       \
    X(REFILL_HAS_OWED, refill_drops_owed, "a refill has only the history")                         \
    X(LOSS_IS_NOTED, silent_backlog, "a backlog hides that it has lost messages")
/* clang-format on */

#define X(rule, name, text) BREAK_##rule,
enum backlog_mutation {
    BACKLOG_MUTATION_BASE = 4000,
    BACKLOG_MUTATION_MAP(X) BACKLOG_MUTATION_END
};
#undef X

/* A tree evicts its history first, down to a quarter, which clean sessions and workers' notices need. */
static inline bool rules_backlogs_lose(uint64_t owed_bytes, uint64_t history_bytes)
{
    if (!RULE(HISTORY_GOES_FIRST)) return owed_bytes != 0;
    return owed_bytes > (RULE(HISTORY_KEEPS_QUARTER) ? 3 : 100) * history_bytes;
}

/* Whoever fills the memory loses first. This is the key of a backlog in a heap with the lowest on top. */
static inline uint64_t rules_largest_is_lowest(uint64_t bytes)
{
    return RULE(LARGEST_IS_LOWEST) ? UINT64_MAX - bytes : bytes;
}

#endif
