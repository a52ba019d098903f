/* transport/kafka/advice.c: see the header. */
#include "transport/kafka/advice.h"

#include "store/pattern.h"

static const struct {
    const char *why, *remedy;
} lines[ADVICE_KINDS] = {
    [ADVICE_WHOLE_TOPIC] = {"a client subscribed to the channel of the records without a key, but "
                            "the records have keys",
                            "subscribe to TOPIC/KEY; or for one channel with all records, read the "
                            "topic in a namespace whose kafka_channel has no {key}"},
    [ADVICE_WILDCARD] =
        {"a client subscribed to a channel with *, + or #, which is no wildcard at this peer",
         "subscribe to the channel of each key, or set allow_wildcards at all peers and write + or "
         "#"},
    [ADVICE_NO_POSITIONS] = {
        "force_recovery has no effect on a channel in which partitions mix, so its clients lose "
        "records when they reconnect",
        "give the records keys and the channels {key}, or the topic one partition"}};

static bool looks_like_pattern(struct dun_slice key)
{
    if (dun_slice_has(key, '*')) return true;
    while (key.len != 0)
        if (pattern_level_is_wildcard(dun_slice_take(&key, '/'))) return true;
    return false;
}

void advice_see_key(struct advice *a, struct dun_slice key, bool warn_private)
{
    unsigned seen = key.data != NULL ? ADVICE_KEYED : ADVICE_KEYLESS;
    if (looks_like_pattern(key)) seen |= ADVICE_PATTERN_LIKE;
    if (warn_private && dun_slice_has(key, '#')) seen |= ADVICE_HASH;
    if ((seen & ~atomic_load_explicit(&a->seen, memory_order_relaxed)) != 0)
        atomic_fetch_or(&a->seen, seen);
}

void advice_subscribed(struct advice *a, struct dun_slice key, bool by_key, bool misses_recovery)
{
    if (by_key && key.data == NULL) atomic_fetch_add(&a->pending[ADVICE_WHOLE_TOPIC], 1);
    if (looks_like_pattern(key)) atomic_fetch_add(&a->pending[ADVICE_WILDCARD], 1);
    if (misses_recovery) atomic_fetch_add(&a->pending[ADVICE_NO_POSITIONS], 1);
}

static bool is_mistake(enum advice_kind kind, unsigned seen)
{
    if (kind == ADVICE_WHOLE_TOPIC) return (seen & ADVICE_KEYLESS) == 0;
    return kind != ADVICE_WILDCARD || (seen & ADVICE_PATTERN_LIKE) == 0;
}

void advice_log(struct advice *a, const char *topic, const struct dun_log *log)
{
    unsigned seen = atomic_load(&a->seen);
    if ((seen & ADVICE_HASH) != 0 && !a->hash_logged) {
        a->hash_logged = true;
        dun_log(log, DUN_LOG_WARN,
                "kafka_key_private topic=%s why=\"a key has a #, which makes its channel private: "
                "subscribers need a token for it\" remedy=\"set kafka_private_keys in the "
                "namespace: false to open such channels like the others, true if this is meant\"",
                topic);
    }
    for (enum advice_kind kind = 0; kind < ADVICE_KINDS; kind++) {
        if (seen == 0 && kind == ADVICE_WHOLE_TOPIC) continue;
        uint64_t count = atomic_exchange(&a->pending[kind], 0);
        if (count == 0 || !is_mistake(kind, seen)) continue;
        atomic_fetch_add(&a->count[kind], count);
        if (a->logged[kind]) continue;
        a->logged[kind] = true;
        if (kind == ADVICE_NO_POSITIONS)
            dun_log(log, DUN_LOG_WARN, "kafka_no_positions topic=%s why=\"%s\" remedy=\"%s\"",
                    topic, lines[kind].why, lines[kind].remedy);
        else
            dun_log(log, DUN_LOG_WARN,
                    "kafka_subscription_silent topic=%s why=\"%s\" remedy=\"%s\"", topic,
                    lines[kind].why, lines[kind].remedy);
    }
}
