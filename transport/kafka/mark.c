/* transport/kafka/mark.c: see the header. */
#include "transport/kafka/mark.h"

#include <sodium.h>

static uint64_t hash(const void *data, size_t len)
{
    static const uint8_t key[crypto_shorthash_KEYBYTES]; /* chance alone has to be kept out */
    uint64_t h;
    _Static_assert(sizeof h == crypto_shorthash_BYTES, "64 bits");
    crypto_shorthash((uint8_t *)&h, data, len, key);
    return h;
}

struct mark mark_of(const rd_kafka_message_t *record)
{
    return (struct mark){.offset = record->offset,
                         .time_ms = rd_kafka_message_timestamp(record, NULL),
                         .len = record->len,
                         .hash = hash(record->payload, record->len) +
                                 3 * hash(record->key, record->key_len),
                         .set = true};
}

enum mark_verdict mark_compare(const struct mark *known, const struct mark *found)
{
    if (found->offset != known->offset) return MARK_UNKNOWN;
    bool same =
        found->time_ms == known->time_ms && found->len == known->len && found->hash == known->hash;
    return same ? MARK_SAME : MARK_OTHER;
}
