/* transport/kafka/parts.h: the parts of patterns (store/pattern/part.h) that have readers at this peer.
 * The thread that reads Kafka matches each record against them, and adds an alias to the store for each
 * match. So a record is matched once, however many workers and edges use a pattern.
 * (1) The log of an open part has every matching record that was read after it was opened.
 * (2) A record's own message is in the store before its aliases. So a round that ends at a part's
 *     position finds all values up to there.
 * Locks: topics.parts_lock comes before the lock of a group, and that before topics.lock. The set of open
 * parts changes only under both locks of struct topics. */
#ifndef DUN_TRANSPORT_KAFKA_PARTS_H
#define DUN_TRANSPORT_KAFKA_PARTS_H

#include "transport/kafka/topics.h"

/* As hub_feeds.layout, .open and .close; and kafka_find() for the name of a part or a layout. */
dun_err parts_layout(struct topics *t, struct dun_slice pattern, struct part_layout *out);
void parts_open(struct topics *t, struct dun_slice name);
void parts_close(struct topics *t, struct dun_slice name);
bool parts_find(struct topics *t, struct dun_slice name, struct feed_state *out);
/* As topics_source(). */
dun_err parts_source(struct topics *t, struct dun_slice name, uint64_t epoch,
                     struct topics_source *out) DUN_MUST_USE;

/* The aliases of the reader's present batch, each with a reference. Zero-initialise to start. */
struct parts_batch {
    struct store_msg **msgs;
    uint32_t count, cap;
    size_t bytes;
};

/* For the reader, which holds parts_lock. @m is the message of the record @seq of @p. Adds its aliases to
 * @store, whose groups begin at @first_group, and to @batch. */
void parts_match(struct topics *t, const struct partition *p, uint64_t seq,
                 const struct store_msg *m, struct store *store, uint32_t first_group,
                 struct parts_batch *batch);

#endif
