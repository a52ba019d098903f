/* store/deletion.h: the message that deletes a channel's last value, and leaves its history.
 * A deletion is a publish with the tags below. So logs, copies, files and edges carry it like any other
 * message. No publisher can give those tags, because an object that was parsed ends with its brace.
 * (1) If the channel has a value, the deletion ends it and gets an offset. Otherwise nothing happens,
 *     and the result is that of a duplicate without a position. But one with an envelope is a client's
 *     message, and always gets an offset.
 * (2) A value with STORE_TTL_ANNOUNCED does not expire by itself. The group's primary proposes a deletion
 *     for it, which has no request, and takes effect only if the channel's value is due by then.
 *     In a tree, each peer gives that message an envelope with QoS 0 and STORE_ENVELOPE_LAPSED, because
 *     MQTT announces no expiry. The operation lacks it, so that (1) applies, and it is no logical state.
 * (3) A tree's channel remembers that a deletion has left its history, so a round can still tell of it.
 * (4) The hub decides who sees deletions. */
#ifndef DUN_STORE_DELETION_H
#define DUN_STORE_DELETION_H

#include "store/envelope.h"

#define STORE_DELETION_TAGS "{\"deleted\":\"true\"} "
/* In a deletion that goes to a feed, this tag has the number of the partition that holds the value. */
#define STORE_DELETION_PARTITION_TAG "dunlin-partition"
#define STORE_DELETION_DATA "null"

/* This bit is added to a value's lifetime, unless that is endless. */
#define STORE_TTL_ANNOUNCED ((uint64_t)1 << 62)

static inline bool store_tags_delete(struct dun_slice tags)
{
    return dun_slice_starts(tags, STORE_DELETION_TAGS) &&
           store_tags_text(tags).len == sizeof STORE_DELETION_TAGS - 1;
}

static inline bool store_msg_deletes(const struct store_msg *m)
{
    return m->tags_len != 0 && store_tags_delete(store_msg_tags(m));
}

static inline bool store_msg_is_lapse(const struct store_msg *m)
{
    return store_msg_deletes(m) &&
           (store_envelope_read(store_msg_tags(m)).flags & STORE_ENVELOPE_LAPSED) != 0;
}

/* Returns true if clients take @m for a deletion. That includes a Kafka tombstone, which has this tag
 * first, and then those of its headers (transport/kafka/value.h). */
static inline bool store_msg_reads_as_deletion(const struct store_msg *m)
{
    return dun_slice_is(m->data, STORE_DELETION_DATA) &&
           dun_slice_starts(store_msg_tags(m), "{\"deleted\":\"true\"");
}

#endif
