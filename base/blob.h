/* base/blob.h: immutable, reference-counted bytes; the only shared object.
 * Why: one message sits in the replication log, the channel log and many
 * write queues at once, on several threads, and is stored once.
 * (1) Bytes do not change after the creator has shared the blob.
 * (2) The count is atomic; the last unref frees, on whatever thread.
 * (3) The memory of large blobs returns to the system after a burst. */
#ifndef DUN_BASE_BLOB_H
#define DUN_BASE_BLOB_H

#include "base/buf.h"

#include <stdatomic.h>

struct dun_blob {
    atomic_uint refs;
    uint32_t len;
    uint8_t data[];
};

struct dun_blob *dun_blob_create(size_t len);                 /* one reference, bytes unset */
struct dun_blob *dun_blob_create_movable(size_t len);         /* see dun_malloc_movable() */
struct dun_blob *dun_blob_copy(const void *data, size_t len); /* one reference */
struct dun_blob *dun_blob_ref(struct dun_blob *b);            /* returns @b */
void dun_blob_unref(struct dun_blob *b);                      /* NULL is fine */

/* To encode into a blob without a copy: begin with an empty @b, append to it, and take the blob.
 * @expected: its size, roughly. */
void dun_blob_begin(struct dun_buf *b, size_t expected);
struct dun_blob *dun_blob_take(struct dun_buf *b); /* one reference; @b is empty again */

static inline struct dun_slice dun_blob_slice(const struct dun_blob *b)
{
    return (struct dun_slice){b->data, b->len};
}

/* For a text that is often empty, and NULL then. */

static inline struct dun_slice dun_blob_text(const struct dun_blob *b)
{
    return b == NULL ? dun_slice("", 0) : dun_blob_slice(b);
}

/* Replaces *b by a copy of @text. */
static inline void dun_blob_set(struct dun_blob **b, struct dun_slice text)
{
    struct dun_blob *old = *b;
    *b = text.len == 0 ? NULL : dun_blob_copy(text.data, text.len);
    dun_blob_unref(old);
}

#endif
