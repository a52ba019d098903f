/* transport/kafka/advice.h: notices channels that do not work as their users expect.
 * Why: such a subscription is valid, and so it is accepted. The client then waits for ever, and only
 * the operator's log and metrics can say why.
 * (1) Each kind is logged once for a topic. */
#ifndef DUN_TRANSPORT_KAFKA_ADVICE_H
#define DUN_TRANSPORT_KAFKA_ADVICE_H

#include "base/log.h"
#include "base/slice.h"

#include <stdatomic.h>

/* What has been seen of a topic's records. */
enum advice_seen {
    ADVICE_KEYED = 1,
    ADVICE_KEYLESS = 2,
    ADVICE_PATTERN_LIKE = 4, /* a key has a '*', or a level "+" or "#" */
    ADVICE_HASH = 8          /* in a key, where nobody has said what it means */
};

/* Subscriptions of a kind. */
enum advice_kind {
    ADVICE_WHOLE_TOPIC, /* to the channel of the records without a key */
    ADVICE_WILDCARD,
    ADVICE_NO_POSITIONS, /* with force_recovery, to a channel in which partitions mix */
    ADVICE_KINDS
};

/* Part of a topic. Any thread may use it without a lock. */
struct advice {
    atomic_uint seen;
    _Atomic uint64_t pending[ADVICE_KINDS]; /* not judged yet: the topic has had no record */
    _Atomic uint64_t count[ADVICE_KINDS];
    bool logged[ADVICE_KINDS], hash_logged; /* only for advice_log() */
};

/* The reader calls this for some keys, and for every record without one. */
void advice_see_key(struct advice *a, struct dun_slice key, bool warn_private);

/* A client has subscribed.
 * @key     of its channel; without data: the channel is that of the records without a key
 * @by_key  the template of the channel has {key}
 * @misses_recovery  its namespace has force_recovery, and the channel has no positions */
void advice_subscribed(struct advice *a, struct dun_slice key, bool by_key, bool misses_recovery);

/* Judges the subscriptions since the last call. One thread only. */
void advice_log(struct advice *a, const char *topic, const struct dun_log *log);

#endif
