/* store/rules.h: the rules of the store that the guarantees rest on, and the macros that mark them.
 * Why: a checker that never fails proves nothing. So the simulator can break each rule below, and
 * must find what follows. Only the simulator compiles store/ and cluster/ with DUN_SIM_MUTATIONS;
 * in all other builds RULE() is the constant true. A rule that computes something is a function.
 * A coverage build measures the code that ships, so there the faults are off as well. */
#ifndef DUN_STORE_RULES_H
#define DUN_STORE_RULES_H

#include "base/limits.h"

#include <stdbool.h>
#include <stdint.h>

/* X(rule, the mutation that breaks it, what then happens) */
/* clang-format off */
#define STORE_MUTATION_MAP(X)                                                                      \
    /* A publish with a known idempotency key publishes nothing. */                                \
    X(KEY_REPEATS, forget_idempotency, "a known idempotency key publishes again")                  \
    /* What an edge's cache lacks is a miss, unless its voter has said that it is gone. */         \
    X(CACHE_IS_PARTIAL, edge_invents_gap, "what a cache lacks is taken for lost")                  \
    /* A request that was applied is not applied again. */                                         \
    X(REQUESTS_COUNT_ONCE, forget_requests, "an internal retry is applied again")                  \
    /* A snapshot holds the idempotency keys, or its receiver would publish a repeat. */           \
    X(SNAPSHOT_HAS_KEYS, snapshot_drops_keys, "a snapshot forgets idempotency keys")               \
    /* A snapshot holds the last values, or they would be lost with the voters that have them. */  \
    X(SNAPSHOT_HAS_VALUES, stream_drops_values, "a snapshot forgets last values")                  \
    /* A snapshot says which channels had messages with skip_history, or their loss would not be   \
     * told. */                                                                                    \
    X(SNAPSHOT_HAS_SKIPS, stream_drops_skips, "a snapshot hides what had skip_history")            \
    /* A peer asks for a hold on each channel that it serves, so other channels cannot change its  \
     * epoch. */                                                                                   \
    X(CHANNEL_IS_HELD, no_holds, "a channel with subscribers loses its position")                  \
    X(HOLD_OUTLASTS_READER, hold_ends_early, "a hold ends while its client may still return")      \
    /* A reader at offset 0 may follow its channel into a later epoch, unless a message may have   \
     * been forgotten. */                                                                          \
    X(EMPTY_POSITION_MOVES, empty_position_lost, "other channels cause a gap in an empty one")     \
    X(FORGOTTEN_IS_NOTED, forgotten_unnoted, "a forgotten message causes no gap")                  \
    X(EPOCH_ENDS_POSITIONS, empty_survives_epoch, "an empty position outlasts a loss")             \
    /* A last value can be read after the history has let that message go. */                      \
    X(VALUE_OUTLIVES_HISTORY, value_evicted, "a last value goes with the history")                 \
    /* A channel with a last value is not dropped, however long it is idle. */                     \
    X(VALUE_KEEPS_CHANNEL, value_dropped, "an idle channel is dropped with its last value")        \
    /* The repeat of a request that was refused is refused, too: nothing was published. */         \
    X(REFUSAL_LASTS, refused_is_done, "the repeat of a refused request is acknowledged")           \
    /* A publish in a chain takes effect only after the earlier one, which its client may yet      \
     * retry. */                                                                                   \
    X(CHAIN_HALTS, chain_skips, "a publish overtakes a failed one that it follows")                \
    /* A step of the wall clocks reaches the files, or a start would take it for downtime. */      \
    X(LAG_IS_REWRITTEN, step_is_downtime, "an idle group's files miss a step of the wall clocks")  \
    /* A trim's time may be of a clock that the next operation has set back. */                    \
    X(OP_LOWERS_TRIM, trim_outlives_clock, "the time of the last trim ages a later message")       \
    X(ORIGIN_KEY, origin_by_slot, "origins share the slots of the request table")
/* clang-format on */

#define X(rule, name, text) BREAK_##rule,
enum store_mutation { MUTATION_NONE, STORE_MUTATION_MAP(X) STORE_MUTATION_COUNT };
#undef X

#if defined(DUN_SIM_MUTATIONS) && !defined(DUN_COVERAGE)
extern int dun_mutation; /* the fault that is on; the simulator sets it before the first step */
#define DUN_MUTATION dun_mutation
#else
#define DUN_MUTATION 0
#endif

/* True, unless a test has broken the rule. */
#define RULE(rule) (DUN_MUTATION != BREAK_##rule)
#define RULE_IF(rule, condition) ((condition) && RULE(rule))

/* An origin is known by its id. A slot changes hands, and the next origin's requests would be taken
 * for repeats. */
static inline uint64_t rules_origin_key(uint64_t id)
{
    return RULE(ORIGIN_KEY) ? id : id % DUN_VOTERS_MAX;
}

#endif
