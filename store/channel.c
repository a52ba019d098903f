/* store/channel.c: see the header. */
#include "store/channel.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "base/limits.h"
#include "store/pattern.h"

enum {
    RING_CAP_MIN = 4,
    BUCKET_BYTES = 8 /* in the table */
};

_Static_assert(DUN_CHANNEL_MAX <= UINT8_MAX, "name_len is a byte");
_Static_assert(sizeof(struct store_channel) <= 104, "idle channels are many");

static size_t size_of(size_t name_len)
{
    size_t size = offsetof(struct store_channel, name) + name_len + 1;
    return size > sizeof(struct store_channel) ? size : sizeof(struct store_channel);
}

struct store_channel *store_channel_create(struct dun_slice name, uint8_t ns, bool indexed)
{
    DUN_ASSERT(name.len != 0);
    DUN_ASSERT(name.len <= DUN_CHANNEL_MAX);
    size_t before = indexed ? STORE_TREE_ENTRY_SIZE : 0;
    struct store_channel *c = (void *)((char *)dun_calloc(1, before + size_of(name.len)) + before);
    c->indexed = indexed;
    c->in_tree = indexed && pattern_in_tree(name);
    c->ns = ns;
    c->name_len = (uint8_t)name.len;
    memcpy(c->name, name.data, name.len);
    return c;
}

void store_channel_destroy(struct store_channel *c)
{
    DUN_ASSERT(c->count == 0);
    if (c->ring_cap > 1) dun_free(c->ring);
    dun_free((char *)c - (c->indexed ? STORE_TREE_ENTRY_SIZE : 0));
}

size_t store_channel_cost(const struct store_channel *c)
{
    size_t cost = store_heap_cost((c->indexed ? STORE_TREE_ENTRY_SIZE : 0) + size_of(c->name_len));
    if (c->ring_cap > 1) cost += store_heap_cost(c->ring_cap * sizeof(struct store_msg *));
    return cost + BUCKET_BYTES;
}

static struct store_msg **ring_of(struct store_channel *c)
{
    return c->ring_cap == 1 ? &c->only : c->ring;
}

static void resize(struct store_channel *c, uint32_t cap)
{
    DUN_ASSERT(cap >= c->count);
    DUN_ASSERT((cap & (cap - 1)) == 0);
    struct store_msg *only = NULL;
    struct store_msg **ring = cap > 1 ? dun_malloc(cap * sizeof(struct store_msg *)) : &only;
    for (uint32_t i = 0; i < c->count; i++)
        ring[i] = store_channel_at(c, i);
    if (c->ring_cap > 1) dun_free(c->ring);
    if (cap > 1)
        c->ring = ring;
    else
        c->only = only;
    c->ring_cap = cap;
    c->ring_start = 0;
}

static void make_room(struct store_channel *c)
{
    if (c->count < c->ring_cap) return;
    resize(c, c->count == 0 ? 1 : c->count == 1 ? RING_CAP_MIN : 2 * c->count);
}

void store_channel_push(struct store_channel *c, struct store_msg *m)
{
    DUN_ASSERT(c->count < DUN_HISTORY_SIZE_MAX);
    DUN_ASSERT(m->prev_seq < m->seq);
    make_room(c);
    ring_of(c)[(c->ring_start + c->count) & (c->ring_cap - 1)] = m;
    c->count++;
}

void store_channel_push_oldest(struct store_channel *c, struct store_msg *m)
{
    DUN_ASSERT(c->count < DUN_HISTORY_SIZE_MAX);
    DUN_ASSERT(m->seq == store_channel_floor(c));
    make_room(c);
    c->ring_start = (c->ring_start - 1) & (c->ring_cap - 1);
    ring_of(c)[c->ring_start] = m;
    c->count++;
}

struct store_msg *store_channel_pop(struct store_channel *c)
{
    DUN_ASSERT(c->count != 0);
    struct store_msg *m = ring_of(c)[c->ring_start];
    c->ring_start = (c->ring_start + 1) & (c->ring_cap - 1);
    c->count--;
    return m;
}

uint32_t store_channel_after(const struct store_channel *c, uint64_t seq)
{
    if (seq >= c->seq) return c->count;
    /* At most c->seq - seq messages follow @seq. Without holes it is exactly so many, and the first
     * look finds the place. */
    uint64_t follow = c->seq - seq;
    uint32_t low = follow < c->count ? c->count - (uint32_t)follow : 0, high = c->count;
    if (low < high && store_channel_at(c, low)->seq > seq) return low;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (store_channel_at(c, middle)->seq > seq)
            high = middle;
        else
            low = middle + 1;
    }
    return low;
}

void store_channel_replace(struct store_channel *c, struct store_msg *m)
{
    uint32_t i = store_channel_after(c, m->seq - 1);
    DUN_ASSERT(i < c->count && store_channel_at(c, i)->seq == m->seq);
    ring_of(c)[(c->ring_start + i) & (c->ring_cap - 1)] = m;
}

void store_channel_fit(struct store_channel *c)
{
    if (c->count <= 1) {
        resize(c, c->count);
    } else if (c->ring_cap > RING_CAP_MIN && c->count <= c->ring_cap / 4) {
        resize(c, c->ring_cap / 2);
    }
}

dun_err store_channel_read(const struct store_channel *c, uint64_t after_seq,
                           struct store_msg **out, uint32_t max, uint32_t *count)
{
    *count = 0;
    if (after_seq >= c->seq) return DUN_OK;
    uint32_t next = store_channel_after(c, after_seq);
    if (next == c->count || store_channel_at(c, next)->prev_seq > after_seq) return DUN_E_GONE;
    for (uint32_t i = next; i < c->count && *count < max; i++)
        out[(*count)++] = store_msg_ref(store_channel_at(c, i));
    return DUN_OK;
}

uint32_t store_channel_read_until(const struct store_channel *c, uint64_t last_seq,
                                  struct store_msg **out, uint32_t max)
{
    uint32_t end = store_channel_after(c, last_seq), count = end < max ? end : max;
    for (uint32_t i = 0; i < count; i++)
        out[i] = store_msg_ref(store_channel_at(c, end - count + i));
    return count;
}
