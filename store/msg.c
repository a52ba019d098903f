/* store/msg.c: see the header. */
#include "store/msg.h"

#include "base/alloc.h"
#include "base/arena.h"
#include "base/assert.h"

enum {
    /* From this size on, a second allocation matters less than a copy. */
    SHARED_MIN = DUN_ARENA_BODY_MIN,
    GAP_MAX = 3,
    UNUSED_MAX = 32, /* malloc cannot give back less */
};

_Static_assert(sizeof(struct dun_blob) % _Alignof(struct store_msg) == 0, "a blob can hold one");

static size_t size_of(size_t channel_len)
{
    size_t size = offsetof(struct store_msg, channel) + channel_len + 1;
    return size > sizeof(struct store_msg) ? size : sizeof(struct store_msg);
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

/* A message that shares a body has the pointer to it just in front. */
static struct dun_blob **body_pointer(const struct store_msg *m)
{
    return (struct dun_blob **)(uintptr_t)m - 1;
}

struct dun_blob *store_msg_body(const struct store_msg *m)
{
    return m->shares_body ? *body_pointer(m) : (struct dun_blob *)(uintptr_t)m - 1;
}

static struct store_msg *create_sharing(struct dun_slice channel, size_t more,
                                        struct dun_blob *body)
{
    struct dun_blob **memory = dun_malloc(sizeof(void *) + size_of(channel.len) + more);
    *memory = dun_blob_ref(body);
    struct store_msg *m = init(memory + 1, channel);
    m->shares_body = true;
    return m;
}

void store_msg_divide(struct store_msg *m, size_t data_len, size_t tags_len, size_t info_len)
{
    DUN_ASSERT(tags_len <= UINT16_MAX && info_len <= UINT16_MAX);
    m->data.len = data_len;
    m->tags_len = (uint16_t)tags_len;
    m->info_len = (uint16_t)info_len;
}

static size_t gap_between(struct dun_slice first, struct dun_slice second)
{
    return (uintptr_t)second.data - (uintptr_t)first.data - first.len;
}

static uint8_t *copy_part(uint8_t *to, struct dun_slice part)
{
    if (part.len != 0) memcpy(to, part.data, part.len);
    return to + part.len;
}

struct store_msg *store_msg_create(struct dun_slice channel, struct store_payload p,
                                   struct dun_blob *body)
{
    size_t bytes = p.data.len + p.tags.len + p.info.len;
    size_t tags_gap = gap_between(p.data, p.tags), info_gap = gap_between(p.tags, p.info);
    struct store_msg *m;
    if (body != NULL && bytes >= SHARED_MIN && tags_gap <= GAP_MAX && info_gap <= GAP_MAX) {
        m = create_sharing(channel, 0, body);
        dun_arena_swap_holder(body, NULL, m);
        m->data = p.data;
        m->tags_gap = tags_gap & GAP_MAX;
        m->info_gap = info_gap & GAP_MAX;
    } else {
        body = dun_blob_create_movable(size_of(channel.len) + bytes);
        m = init(body->data, channel);
        uint8_t *data = body->data + size_of(channel.len);
        (void)copy_part(copy_part(copy_part(data, p.data), p.tags), p.info);
        m->data.data = data;
    }
    store_msg_divide(m, p.data.len, p.tags.len, p.info.len);
    return m;
}

struct store_msg *store_msg_alias(const struct store_msg *m, struct dun_slice name)
{
    struct dun_slice origin = store_msg_origin(m);
    DUN_ASSERT(origin.len <= UINT8_MAX);
    struct store_msg *alias = create_sharing(name, 1 + origin.len, store_msg_body(m));
    alias->is_alias = !dun_slice_eq(origin, name);
    alias->channel[name.len + 1] = (char)origin.len;
    memcpy(alias->channel + name.len + 2, origin.data, origin.len);
    alias->seq = m->seq;
    alias->prev_seq = m->prev_seq;
    alias->epoch = m->epoch;
    alias->time_ms = m->time_ms;
    alias->data = m->data;
    alias->tags_len = m->tags_len;
    alias->info_len = m->info_len;
    alias->tags_gap = m->tags_gap;
    alias->info_gap = m->info_gap;
    return alias;
}

struct store_msg *store_msg_clone(const struct store_msg *m)
{
    DUN_ASSERT(!m->is_alias);
    const struct dun_blob *old = store_msg_body(m);
    struct dun_blob *body =
        m->shares_body ? dun_blob_create(old->len) : dun_blob_create_movable(old->len);
    struct store_msg *clone = memcpy(body->data, old->data, old->len);
    if (m->shares_body) {
        clone = create_sharing(dun_slice(m->channel, m->channel_len), 0, body);
        memcpy(clone, m, size_of(m->channel_len));
        dun_arena_swap_holder(body, NULL, clone);
        dun_blob_unref(body);
    }
    atomic_init(&clone->refs, 1);
    clone->data.data = body->data + (m->data.data - old->data);
    clone->fifo = (struct dun_list_node){0};
    clone->owner = NULL;
    return clone;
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
    m->data = dun_slice(body->data + size, body->len - size);
    return m;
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
    unsigned before = atomic_load_explicit(&m->refs, memory_order_acquire);
    if (before == 1) /* as in dun_blob_unref() */
        atomic_store_explicit(&m->refs, 0, memory_order_relaxed);
    else
        before = atomic_fetch_sub_explicit(&m->refs, 1, memory_order_acq_rel);
    DUN_ASSERT(before != 0);
    if (before != 1) return;
    struct dun_blob *body = store_msg_body(m);
    if (m->shares_body) {
        if (body->len >= SHARED_MIN) dun_arena_swap_holder(body, m, NULL);
        dun_free(body_pointer(m));
    }
    dun_blob_unref(body);
}

size_t store_msg_cost(const struct store_msg *m)
{
    size_t body = store_heap_cost(sizeof(struct dun_blob) + store_msg_body(m)->len);
    if (!m->shares_body) return body;
    size_t origin = m->is_alias ? 1 + store_msg_origin(m).len : 0;
    return body + store_heap_cost(sizeof(void *) + size_of(m->channel_len) + origin);
}
