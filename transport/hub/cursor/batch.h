/* transport/hub/cursor/batch.h: messages that cursors of trees are about to send; see round.h.
 * A batch is one page of a round, or the newest message of each channel in a stretch of a log.
 * (1) The batches of a worker hold at most BATCHES_BYTES_MAX and one batch. Beyond that the oldest are
 *     emptied, and their cursors read again. So a client that stops reading costs no memory for long.
 * (2) Its collectors together hold at most as much. */
#ifndef DUN_TRANSPORT_HUB_CURSOR_BATCH_H
#define DUN_TRANSPORT_HUB_CURSOR_BATCH_H

#include "base/list.h"
#include "store/msg.h"

enum { BATCHES_BYTES_MAX = 32 << 20 };

struct hub;
struct hub_encoding;

/* Zero-initialise to start. */
struct batches {
    struct dun_list by_age; /* those that are not emptied */
    size_t bytes, collected_bytes;
};

struct batch {
    struct dun_list_node in_hub;
    uint32_t refs;
    bool emptied;
    /* Of a collector's batch: it makes up for every message with from < seq <= to. */
    uint64_t epoch, from, to;
    size_t bytes;
    struct dun_slist encodings;
    uint32_t count;
    struct store_msg **msgs;
};

/* It has one reference, and takes its own to each message. */
struct batch *batch_create(struct hub *h, struct store_msg *const *msgs, uint32_t count);
void batch_unref(struct hub *h, struct batch *b); /* NULL is fine */
/* Where the bytes of message @index in the encoding @by are kept for other cursors. NULL is there until
 * the caller has made them. */
struct dun_blob **batch_encoded(struct batch *b, const struct hub_encoding *by, uint32_t index);

/* Keeps the newest message of each channel among those that a log hands on, one after the other. */
struct collector;

/* Creates *@c if it is NULL. */
void collector_add(struct hub *h, struct collector **c, struct store_msg *m);
/* Frees *@c, and sets it to NULL. Returns its messages in the order of their seqs, or NULL if @c or
 * *@c is NULL. */
struct batch *collector_finish(struct hub *h, struct collector **c);

#endif
