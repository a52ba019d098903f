/* transport/kafka/key.h: a record's key as the text that names its channel, and the reverse.
 * Why: Kafka Connect writes keys as JSON, and Java's serializers write numbers as bytes. */
#ifndef DUN_TRANSPORT_KAFKA_KEY_H
#define DUN_TRANSPORT_KAFKA_KEY_H

#include "base/limits.h"
#include "transport/kafka/kafka.h"

/* The text for @key, which is present. *out borrows from @key or @room. false: @key is not of this
 * format, or the field is neither a string nor an integer. */
bool key_to_text(const struct kafka_key *format, struct dun_slice key,
                 uint8_t room[DUN_CHANNEL_MAX], struct dun_slice *out) DUN_MUST_USE;

/* The key for @text; *out borrows from @text or @room. Many JSON keys have the same text, so the
 * result is a guess there: the compact object with only that field.
 * false: key_to_text() never gives @text. */
bool key_from_text(const struct kafka_key *format, struct dun_slice text,
                   uint8_t room[DUN_CHANNEL_MAX], struct dun_slice *out) DUN_MUST_USE;

#endif
