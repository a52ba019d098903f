/* store/envelope.h: bytes that a client protocol keeps with a message, and that other protocols do not show.
 * They follow the message's tags, after a NUL. So logs, copies, files and edges carry them unchanged, and
 * no publisher can forge them, because JSON has no NUL. They need FORMAT_SESSIONS (cluster/format.h). */
#ifndef DUN_STORE_ENVELOPE_H
#define DUN_STORE_ENVELOPE_H

#include "store/msg.h"

/* Returns the JSON part of @tags, which may be empty. */
static inline struct dun_slice store_tags_text(struct dun_slice tags)
{
    return tags.len == 0 ? tags : dun_slice_take(&tags, '\0');
}

/* An envelope begins with these flags and its QoS, and then has a hash of its publisher. */
enum { STORE_ENVELOPE_QOS = 3, STORE_ENVELOPE_WILL = 16, STORE_ENVELOPE_HEAD = 9 };

static inline struct dun_slice store_tags_envelope(struct dun_slice tags)
{
    if (tags.len != 0) (void)dun_slice_take(&tags, '\0');
    return tags;
}

static inline struct dun_slice store_msg_envelope(const struct store_msg *m)
{
    return store_tags_envelope(store_msg_tags(m));
}

/* Returns false for a message with QoS 0, which is owed to nobody. */
static inline bool store_tags_are_reliable(struct dun_slice tags)
{
    struct dun_slice envelope = store_tags_envelope(tags);
    return envelope.len == 0 || (envelope.data[0] & STORE_ENVELOPE_QOS) != 0;
}

static inline bool store_tags_are_will(struct dun_slice tags)
{
    struct dun_slice envelope = store_tags_envelope(tags);
    return envelope.len != 0 && (envelope.data[0] & STORE_ENVELOPE_WILL) != 0;
}

static inline bool store_tags_share_publisher(struct dun_slice tags, struct dun_slice other_tags)
{
    struct dun_slice a = store_tags_envelope(tags), b = store_tags_envelope(other_tags);
    return a.len >= STORE_ENVELOPE_HEAD && b.len >= STORE_ENVELOPE_HEAD &&
           memcmp(a.data + 1, b.data + 1, STORE_ENVELOPE_HEAD - 1) == 0;
}

/* The time after which MQTT no longer delivers @m. transport/protocol/mqtt/message.h has the format. */
static inline uint64_t store_msg_lifetime_ms(const struct store_msg *m)
{
    enum { HAS_EXPIRY = 8, EXPIRY_AT = 9, EXPIRY_END = 13 };
    struct dun_slice envelope = store_msg_envelope(m);
    uint64_t seconds = 0;
    if (envelope.len < EXPIRY_END || (envelope.data[0] & HAS_EXPIRY) == 0) return UINT64_MAX;
    for (size_t i = EXPIRY_END; i-- > EXPIRY_AT;)
        seconds = seconds << 8 | envelope.data[i];
    return (seconds != 0 ? seconds : 1) * 1000;
}

#endif
