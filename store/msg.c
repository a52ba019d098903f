/* store/msg.c: see the header. */
#include "store/msg.h"

#include "base/alloc.h"
#include "base/assert.h"

enum {
    HEAP_OVERHEAD = 16, /* what malloc adds to an allocation */
    UNUSED_MAX = 32,    /* malloc cannot give back less */
};

_Static_assert(sizeof(struct dun_blob) % _Alignof(struct store_msg) == 0, "a blob can hold one");

static size_t size_of(size_t channel_len)
{
    return sizeof(struct store_msg) + channel_len + 1;
}

static struct store_msg *init(void *memory, struct dun_slice channel)
{
    DUN_ASSERT(channel.len != 0);
    DUN_ASSERT(channel.len <= UINT16_MAX);
    struct store_msg *m = memory;
    *m = (struct store_msg){.channel_len = (uint16_t)channel.len};
    atomic_init(&m->refs, 1);
    memcpy(m->channel, channel.data, channel.len);
    m->channel[channel.len] = '\0';
    return m;
}

struct store_msg *store_msg_create(struct dun_slice channel, struct dun_blob *body)
{
    struct store_msg *m = init(dun_malloc(size_of(channel.len)), channel);
    m->body = dun_blob_ref(body);
    return m;
}

struct store_msg *store_msg_alias(const struct store_msg *m, struct dun_slice name)
{
    struct dun_slice origin = store_msg_origin(m);
    DUN_ASSERT(origin.len <= UINT8_MAX);
    struct store_msg *alias = init(dun_malloc(size_of(name.len) + 1 + origin.len), name);
    alias->is_alias = !dun_slice_eq(origin, name);
    alias->channel[name.len + 1] = (char)origin.len;
    memcpy(alias->channel + name.len + 2, origin.data, origin.len);
    alias->seq = m->seq;
    alias->prev_seq = m->prev_seq;
    alias->epoch = m->epoch;
    alias->time_ms = m->time_ms;
    alias->data = m->data;
    alias->tags = m->tags;
    alias->info = m->info;
    alias->body = dun_blob_ref(m->body);
    return alias;
}

void store_msg_begin(struct dun_buf *b, struct dun_slice channel, size_t expected)
{
    dun_blob_begin(b, size_of(channel.len) + expected);
    init(b->data + b->len, channel);
    b->len += size_of(channel.len);
}

struct store_msg *store_msg_take(struct dun_buf *b)
{
    /* Nobody would be charged for room that stayed empty, as that of a record that is dropped. */
    if (b->cap - b->len > UNUSED_MAX) b->data = dun_realloc(b->data, b->len);
    struct dun_blob *body = dun_blob_take(b);
    struct store_msg *m = (void *)body->data;
    size_t size = size_of(m->channel_len);
    m->body = body;
    m->data = dun_slice(body->data + size, body->len - size);
    return m;
}

static bool is_in_body(const struct store_msg *m)
{
    return (const void *)m == m->body->data;
}

struct store_msg *store_msg_ref(struct store_msg *m)
{
    unsigned before = atomic_fetch_add_explicit(&m->refs, 1, memory_order_relaxed);
    DUN_ASSERT(before != 0);
    return m;
}

void store_msg_unref(struct store_msg *m)
{
    if (m == NULL) return;
    unsigned before = atomic_fetch_sub_explicit(&m->refs, 1, memory_order_acq_rel);
    DUN_ASSERT(before != 0);
    if (before != 1) return;
    struct dun_blob *body = m->body;
    if (!is_in_body(m)) dun_free(m);
    dun_blob_unref(body);
}

size_t store_msg_cost(const struct store_msg *m)
{
    size_t body = sizeof *m->body + m->body->len + HEAP_OVERHEAD;
    size_t origin = m->is_alias ? store_msg_origin(m).len : 0;
    return is_in_body(m) ? body : body + size_of(m->channel_len) + origin + HEAP_OVERHEAD;
}
