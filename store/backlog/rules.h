/* store/backlog/rules.h: the rules of backlogs that the guarantees rest on; see store/rules.h. */
#ifndef DUN_STORE_BACKLOG_RULES_H
#define DUN_STORE_BACKLOG_RULES_H

#include "store/rules.h"

/* X(constant, name, what it breaks) */
#define BACKLOG_MUTATION_MAP(X)                                                           \
    X(SIZE_CUTS_BACKLOG, size_cuts_backlog, "history_size drops owed messages")           \
    X(OWED_GOES_FIRST, owed_goes_first, "owed messages are evicted before the history")   \
    X(HISTORY_GOES_WHOLE, history_goes_whole, "a backlog leaves its tree no history")     \
    X(SMALLEST_LOSES, smallest_loses, "an abandoned session evicts the others' messages") \
    X(STREAM_DROPS_OWED, stream_drops_owed, "a snapshot has only the history")            \
    X(REFILL_DROPS_OWED, refill_drops_owed, "a refill has only the history")              \
    X(SILENT_BACKLOG, silent_backlog, "a backlog hides that it has lost messages")

#define X(constant, name, text) MUTATION_##constant,
enum backlog_mutation {
    BACKLOG_MUTATION_BASE = 4000,
    BACKLOG_MUTATION_MAP(X) BACKLOG_MUTATION_END
};
#undef X

/* history_size is for readers without a session. What a session is owed goes only by age or for memory. */
static inline bool rules_backlog_outlasts_history(void)
{
    return !DUN_MUTATE(MUTATION_SIZE_CUTS_BACKLOG);
}

/* A tree evicts its history first, down to a quarter, which clean sessions and workers' notices need. */
static inline bool rules_backlogs_lose(uint64_t owed_bytes, uint64_t history_bytes)
{
    if (DUN_MUTATE(MUTATION_OWED_GOES_FIRST)) return owed_bytes != 0;
    return owed_bytes > (DUN_MUTATE(MUTATION_HISTORY_GOES_WHOLE) ? 100 : 3) * history_bytes;
}

/* Whoever fills the memory loses first. This is the key of a backlog in a heap with the lowest on top. */
static inline uint64_t rules_largest_is_lowest(uint64_t bytes)
{
    return DUN_MUTATE(MUTATION_SMALLEST_LOSES) ? bytes : UINT64_MAX - bytes;
}

static inline bool rules_stream_has_owed(void)
{
    return !DUN_MUTATE(MUTATION_STREAM_DROPS_OWED);
}

static inline bool rules_refill_has_owed(void)
{
    return !DUN_MUTATE(MUTATION_REFILL_DROPS_OWED);
}

static inline bool rules_loss_is_noted(bool was_owed)
{
    return was_owed && !DUN_MUTATE(MUTATION_SILENT_BACKLOG);
}

#endif
