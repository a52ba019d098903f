/* transport/hub/conn/session_out.c: the output queue of one connection, and the hub's lists of connections with work. */
#include "transport/hub/conn/session_io.h"

#include "base/alloc.h"
#include "base/assert.h"

enum {
    CHUNK_BLOBS = 14,
    CHUNKS_FREE_MAX = 4096,
    SHARED_MIN = 2 * DUN_PAYLOAD_DEFAULT, /* bytes of a piece; see session_own_bytes() */
};

struct session_chunk { /* a piece of the output queue */
    struct dun_slist_node node;
    uint16_t first, end;
    uint32_t skip; /* bytes of at[first] that are written */
    struct dun_blob *at[CHUNK_BLOBS];
};

static struct session_chunk *chunk_of(struct dun_slist_node *n)
{
    return DUN_ITEM(n, struct session_chunk, node);
}

static struct session_chunk *chunk_take(struct hub *h)
{
    struct session_chunk *c = chunk_of(dun_slist_pop(&h->sessions.chunks));
    if (c != NULL) {
        h->sessions.chunk_count--;
    } else {
        c = dun_malloc(sizeof *c);
        c->node = (struct dun_slist_node){0};
    }
    c->first = c->end = 0;
    c->skip = 0;
    return c;
}

static void chunk_give(struct hub *h, struct session_chunk *c)
{
    if (h->sessions.chunk_count >= CHUNKS_FREE_MAX) {
        dun_free(c);
        return;
    }
    dun_slist_prepend(&h->sessions.chunks, &c->node);
    h->sessions.chunk_count++;
}

void session_free_chunks(struct hub *h)
{
    while (!dun_slist_empty(&h->sessions.chunks))
        dun_free(chunk_of(dun_slist_pop(&h->sessions.chunks)));
    h->sessions.chunk_count = 0;
}

void session_mark_dirty(struct session *s)
{
    if (!dun_slist_linked(&s->in_dirty)) dun_slist_prepend(&s->hub->sessions.dirty, &s->in_dirty);
}

void hub_lag(struct session *s)
{
    if (dun_slist_linked(&s->in_lagging) || s->blocked || s->quiet || s->phase != SESSION_OPEN)
        return;
    dun_slist_append(&s->hub->sessions.lagging, &s->in_lagging);
}

void hub_unlag(struct session *s)
{
    if (dun_slist_linked(&s->in_lagging))
        dun_slist_remove(&s->hub->sessions.lagging, &s->in_lagging);
}

void session_out_add(struct session *s, struct dun_blob *blob)
{
    if (s->phase != SESSION_OPEN || blob->len == 0) {
        dun_blob_unref(blob);
        return;
    }
    struct session_chunk *c = chunk_of(dun_slist_last(&s->out));
    if (c == NULL || c->end == CHUNK_BLOBS) {
        c = chunk_take(s->hub);
        dun_slist_append(&s->out, &c->node);
    }
    c->at[c->end++] = blob;
    s->out_bytes += blob->len;
    s->out_count++;
    if (s->out_recent < INT32_MAX) s->out_recent += blob->len;
    if (s->blocked) s->hub->sessions.unread_bytes += blob->len;
    if (!s->hub->coalesce.holding) session_mark_dirty(s);
}

/* A fan-out counts each blob up and down once for every subscriber. No other thread has an output
 * blob, so that needs no atomic instruction, which would wait for all earlier stores. */
void session_out_share(struct session *s, struct dun_blob *blob)
{
    unsigned refs = atomic_load_explicit(&blob->refs, memory_order_relaxed);
    atomic_store_explicit(&blob->refs, refs + 1, memory_order_relaxed);
    session_out_add(s, blob);
}

static void unref_output(struct dun_blob *blob)
{
    unsigned refs = atomic_load_explicit(&blob->refs, memory_order_relaxed);
    if (refs > 1) {
        atomic_store_explicit(&blob->refs, refs - 1, memory_order_relaxed);
    } else {
        dun_blob_unref(blob);
    }
}

void session_out_copy(struct session *s, struct dun_slice bytes)
{
    if (bytes.len > 0) session_out_add(s, dun_blob_copy(bytes.data, bytes.len));
}

void session_out_move(struct session *s, struct dun_buf *b)
{
    session_out_copy(s, dun_buf_view(b));
    dun_buf_deinit(b);
}

uint32_t session_out_peek(const struct session *s, struct dun_slice *iov, uint32_t max)
{
    uint32_t n = 0;
    DUN_SLIST_EACH (c, &s->out, const struct session_chunk, node) {
        size_t skip = c->skip;
        for (uint16_t i = c->first; i < c->end; i++) {
            if (n == max) return n;
            iov[n++] = dun_slice(c->at[i]->data + skip, c->at[i]->len - skip);
            skip = 0;
        }
    }
    return n;
}

void session_out_consume(struct session *s, size_t bytes)
{
    DUN_ASSERT(bytes <= s->out_bytes);
    s->out_bytes -= (uint32_t)bytes;
    if (s->blocked) s->hub->sessions.unread_bytes -= bytes;
    while (bytes > 0) {
        struct session_chunk *c = chunk_of(dun_slist_first(&s->out));
        struct dun_blob *b = c->at[c->first];
        size_t left = b->len - c->skip;
        if (bytes < left) {
            c->skip += (uint32_t)bytes;
            return;
        }
        bytes -= left;
        c->skip = 0;
        s->out_count--;
        unref_output(b);
        if (++c->first < c->end) continue;
        chunk_give(s->hub, chunk_of(dun_slist_pop(&s->out)));
    }
}

uint64_t session_own_bytes(const struct session *s)
{
    uint64_t bytes = s->out_bytes;
    DUN_SLIST_EACH (c, &s->out, const struct session_chunk, node) {
        for (uint16_t i = c->first; i < c->end; i++) {
            uint32_t len = c->at[i]->len - (i == c->first ? c->skip : 0);
            if (c->at[i]->len > SHARED_MIN) bytes -= len - len / atomic_load(&c->at[i]->refs);
        }
    }
    return bytes;
}

void session_out_check(const struct session *s)
{
    uint32_t bytes = 0, count = 0;
    DUN_SLIST_EACH (c, &s->out, const struct session_chunk, node) {
        DUN_ASSERT(c->first < c->end && c->end <= CHUNK_BLOBS);
        count += (uint32_t)(c->end - c->first);
        for (uint16_t i = c->first; i < c->end; i++)
            bytes += c->at[i]->len;
        bytes -= c->skip;
    }
    DUN_ASSERT(s->out_count == count && s->out_bytes == bytes);
    DUN_ASSERT(s->hub->sessions.chunk_count <= CHUNKS_FREE_MAX);
}

struct dun_buf *session_buffer_empty(struct dun_buf *b)
{
    b->len = 0;
    if (b->cap > HUB_BUFFER_KEEP) dun_buf_deinit(b);
    return b;
}
