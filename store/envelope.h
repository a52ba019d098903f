/* store/envelope.h: bytes that a client protocol keeps with a message, and that other protocols do not show.
 * They follow the message's tags, after a NUL. So logs, copies, files and edges carry them unchanged, and
 * no publisher can forge them, because JSON has no NUL.
 * Disks keep this format, whose numbers are little-endian:
 *   flags, 1 byte; the publisher's hash, 8; if flagged, the expiry in seconds, 4;
 *   if flagged, the user and the client id, each after its length, 2; the forwarded properties of MQTT */
#ifndef DUN_STORE_ENVELOPE_H
#define DUN_STORE_ENVELOPE_H

#include "base/buf.h"
#include "store/msg.h"

enum store_envelope_flag {
    STORE_ENVELOPE_QOS = 3,
    STORE_ENVELOPE_RETAIN = 1 << 2,
    STORE_ENVELOPE_EXPIRY = 1 << 3,
    STORE_ENVELOPE_WILL = 1 << 4,
    STORE_ENVELOPE_SENDER = 1 << 5,
    STORE_ENVELOPE_IMPORTED = 1 << 6,
    STORE_ENVELOPE_LAPSED = 1 << 7 /* the deletion of a value that has expired; see deletion.h */
};

enum { STORE_ENVELOPE_HEAD = 9, STORE_ENVELOPE_NAME_MAX = 1024 /* a longer name is cut */ };

struct store_envelope {
    uint8_t flags;
    uint32_t expiry_s;
    uint64_t publisher; /* 0: it is no MQTT client */
    struct dun_slice user, client, properties;
};

/* Appends a NUL and @e to a message's tags. */
void store_envelope_write(struct dun_buf *tags, const struct store_envelope *e);
/* A message without an envelope has QoS 2, so that the QoS of a subscription applies. */
struct store_envelope store_envelope_read(struct dun_slice tags);

/* Returns the lifetime of a value with this expiry. Each lifetime costs the store a list, so there are
 * only a few. Readers go by the exact expiry. */
static inline uint64_t store_envelope_value_ttl_ms(uint32_t expiry_s)
{
    uint64_t seconds = 1;
    while (seconds < expiry_s)
        seconds *= 2;
    return seconds * 1000;
}

/* Returns the JSON part of @tags, which may be empty. */
static inline struct dun_slice store_tags_text(struct dun_slice tags)
{
    return tags.len == 0 ? tags : dun_slice_take(&tags, '\0');
}

static inline struct dun_slice store_tags_envelope(struct dun_slice tags)
{
    if (tags.len != 0) (void)dun_slice_take(&tags, '\0');
    return tags;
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

/* The time after which @m reaches no reader. */
static inline uint64_t store_msg_lifetime_ms(const struct store_msg *m)
{
    struct store_envelope e = store_envelope_read(store_msg_tags(m));
    if ((e.flags & STORE_ENVELOPE_EXPIRY) == 0) return UINT64_MAX;
    return (e.expiry_s != 0 ? e.expiry_s : 1) * 1000ULL;
}

#endif
