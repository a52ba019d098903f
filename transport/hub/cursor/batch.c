/* transport/hub/cursor/batch.c: see the header. */
#include "transport/hub/cursor/batch.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "transport/hub/hub.h"

struct encoding {
    struct dun_slist_node link;
    const struct hub_encoding *by;
    struct dun_blob *blobs[]; /* one for each message */
};

static void empty_batch(struct hub *h, struct batch *b)
{
    for (struct encoding *e;
         (e = DUN_ITEM(dun_slist_pop(&b->encodings), struct encoding, link)) != NULL; dun_free(e))
        for (uint32_t i = 0; i < b->count; i++)
            dun_blob_unref(e->blobs[i]);
    while (b->count != 0)
        store_msg_unref(b->msgs[--b->count]);
    dun_free(b->msgs);
    b->msgs = NULL;
    h->batches.bytes -= b->bytes;
    b->bytes = 0;
    b->emptied = true;
    dun_list_remove(&b->in_hub);
}

/* Takes over @msgs, and their references. */
static struct batch *batch_of(struct hub *h, struct store_msg **msgs, uint32_t count)
{
    struct batch *b = dun_malloc(sizeof *b);
    *b = (struct batch){.refs = 1, .count = count, .msgs = msgs};
    for (uint32_t i = 0; i < count; i++)
        b->bytes += store_msg_cost(msgs[i]);
    while (h->batches.bytes > BATCHES_BYTES_MAX)
        empty_batch(h, DUN_ITEM(dun_list_first(&h->batches.by_age), struct batch, in_hub));
    h->batches.bytes += b->bytes;
    dun_list_append(&h->batches.by_age, &b->in_hub);
    return b;
}

struct batch *batch_create(struct hub *h, struct store_msg *const *msgs, uint32_t count)
{
    struct store_msg **held = dun_malloc((count + 1) * sizeof(struct store_msg *));
    for (uint32_t i = 0; i < count; i++)
        held[i] = store_msg_ref(msgs[i]);
    return batch_of(h, held, count);
}

void batch_unref(struct hub *h, struct batch *b)
{
    if (b == NULL || --b->refs != 0) return;
    empty_batch(h, b);
    dun_free(b);
}

struct dun_blob **batch_encoded(struct batch *b, const struct hub_encoding *by, uint32_t index)
{
    DUN_ASSERT(index < b->count);
    DUN_SLIST_EACH (e, &b->encodings, struct encoding, link)
        if (e->by == by) return &e->blobs[index];
    struct encoding *e = dun_calloc(1, sizeof *e + b->count * sizeof(struct dun_blob *));
    e->by = by;
    dun_slist_append(&b->encodings, &e->link);
    return &e->blobs[index];
}

/* ---- collectors ---- */

struct newest {
    struct dun_map_node node; /* by the hash of its channel */
    struct dun_list_node by_seq;
    struct store_msg *msg;
};

struct collector {
    struct dun_map channels;
    struct dun_list by_seq;
    uint64_t epoch, from, to;
};

static size_t cost_of(const struct store_msg *m)
{
    return sizeof(struct newest) + store_msg_cost(m);
}

static bool is_of_channel(const struct dun_map_node *node, const void *channel)
{
    return dun_slice_eq(store_msg_origin(DUN_CONTAINER(node, const struct newest, node)->msg),
                        *(const struct dun_slice *)channel);
}

/* Returns the message with its reference. */
static struct store_msg *remove_newest(struct hub *h, struct collector *c, struct newest *n)
{
    struct store_msg *m = n->msg;
    h->batches.collected_bytes -= cost_of(m);
    dun_map_remove(&c->channels, &n->node);
    dun_list_remove(&n->by_seq);
    dun_free(n);
    return m;
}

static struct newest *oldest_in(const struct collector *c)
{
    return DUN_ITEM(dun_list_first(&c->by_seq), struct newest, by_seq);
}

/* The batch then reaches less far back, and the cursors before it read for themselves. */
static void drop_oldest(struct hub *h, struct collector *c)
{
    struct store_msg *m = remove_newest(h, c, oldest_in(c));
    c->from = m->seq;
    store_msg_unref(m);
}

void collector_add(struct hub *h, struct collector **collector, struct store_msg *m)
{
    struct dun_slice channel = store_msg_origin(m);
    if (*collector == NULL) *collector = dun_calloc(1, sizeof **collector);
    struct collector *c = *collector;
    if (m->epoch == c->epoch && m->seq <= c->to) return;
    if (m->epoch != c->epoch || m->prev_seq > c->to) {
        while (oldest_in(c) != NULL)
            drop_oldest(h, c);
        c->epoch = m->epoch;
        c->from = m->prev_seq;
    }
    uint64_t hash = hub_hash(h, channel);
    struct newest *n =
        DUN_ITEM(dun_map_find(&c->channels, hash, is_of_channel, &channel), struct newest, node);
    if (n != NULL) store_msg_unref(remove_newest(h, c, n));
    n = dun_malloc(sizeof *n);
    *n = (struct newest){.msg = store_msg_ref(m)};
    dun_map_insert(&c->channels, &n->node, hash);
    dun_list_append(&c->by_seq, &n->by_seq);
    c->to = m->seq;
    h->batches.collected_bytes += cost_of(m);
    while (h->batches.collected_bytes > BATCHES_BYTES_MAX && oldest_in(c) != NULL)
        drop_oldest(h, c);
}

struct batch *collector_finish(struct hub *h, struct collector **collector)
{
    struct collector *c = collector != NULL ? *collector : NULL;
    if (c == NULL) return NULL;
    uint32_t count = 0;
    struct store_msg **msgs = dun_malloc((c->channels.count + 1) * sizeof(struct store_msg *));
    while (oldest_in(c) != NULL)
        msgs[count++] = remove_newest(h, c, oldest_in(c));
    struct batch *b = batch_of(h, msgs, count);
    b->epoch = c->epoch;
    b->from = c->from;
    b->to = c->to;
    dun_map_deinit(&c->channels);
    dun_free(c);
    *collector = NULL;
    return b;
}
