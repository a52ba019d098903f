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
#define STORE_MUTATION_MAP(X)                                                              \
    X(FORGET_IDEMPOTENCY, forget_idempotency, "a known idempotency key publishes again")   \
    X(EDGE_INVENTS_GAP, edge_invents_gap, "what a cache lacks is taken for lost")          \
    X(FORGET_REQUESTS, forget_requests, "an internal retry is applied again")              \
    X(SNAPSHOT_DROPS_KEYS, snapshot_drops_keys, "a snapshot forgets idempotency keys")     \
    X(STREAM_DROPS_VALUES, stream_drops_values, "a snapshot forgets last values")          \
    X(STREAM_DROPS_SKIPS, stream_drops_skips, "a snapshot hides what had skip_history")    \
    X(NO_HOLDS, no_holds, "a channel with subscribers loses its position")                 \
    X(VALUE_EVICTED, value_evicted, "a last value goes with the history")                  \
    X(VALUE_DROPPED, value_dropped, "an idle channel is dropped with its last value")      \
    X(REFUSED_IS_DONE, refused_is_done, "the repeat of a refused request is acknowledged") \
    X(CHAIN_SKIPS, chain_skips, "a publish overtakes a failed one that it follows")        \
    X(ORIGIN_BY_SLOT, origin_by_slot, "origins share the slots of the request table")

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

/* A publish in a chain takes effect only after the earlier one, which its client may yet retry. */
static inline bool rules_chain_halts(bool lacks_earlier)
{
    return lacks_earlier && !DUN_MUTATE(MUTATION_CHAIN_SKIPS);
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

/* A snapshot says which channels had messages with skip_history, or their loss would not be told. */
static inline bool rules_snapshot_has_skips(void)
{
    return !DUN_MUTATE(MUTATION_STREAM_DROPS_SKIPS);
}

/* A peer asks for a hold on each channel that it serves, so other channels cannot change its epoch. */
static inline bool rules_channel_is_held(bool wanted)
{
    return wanted && !DUN_MUTATE(MUTATION_NO_HOLDS);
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

/* What an edge's cache lacks is a miss, unless its voter has said that it is gone. */
static inline bool rules_cache_is_partial(bool lacks_some)
{
    return lacks_some && !DUN_MUTATE(MUTATION_EDGE_INVENTS_GAP);
}

#endif
