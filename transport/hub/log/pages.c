/* transport/hub/log/pages.c: see the header. */
#include "transport/hub/log/pages.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "transport/hub/log/log.h"

struct encoding {
    struct dun_slist_node link;
    const struct hub_encoding *by;
    struct dun_blob *blobs[]; /* one for each message */
};

void pages_init(struct hub *h)
{
    h->pages.backfills.bytes_max = BACKFILL_BYTES_MAX;
    h->pages.rounds.bytes_max = ROUND_BYTES_MAX;
}

struct pages *pages_create(struct pages_budget *budget)
{
    struct pages *p = dun_malloc(sizeof *p);
    *p = (struct pages){.budget = budget, .refs = 1};
    return p;
}

static void reserve(struct pages *p, uint32_t more)
{
    size_t each = sizeof(struct store_msg *);
    DUN_ASSERT(dun_slist_empty(&p->encodings));
    if (p->count + more <= p->cap) return;
    if (p->at > 0) memmove(p->msgs, p->msgs + p->at, (p->count - p->at) * each);
    p->count -= p->at;
    p->at = 0;
    p->cap = 2 * p->count + more;
    p->msgs = dun_realloc(p->msgs, p->cap * each);
}

static struct store_msg *hold(struct pages *p, struct store_msg *m)
{
    p->bytes += store_msg_cost(m);
    p->budget->bytes += store_msg_cost(m);
    if (!dun_list_linked(&p->in_budget)) dun_list_append(&p->budget->holders, &p->in_budget);
    return store_msg_ref(m);
}

void pages_append(struct pages *p, struct store_msg *m)
{
    reserve(p, 1);
    p->msgs[p->count++] = hold(p, m);
}

void pages_prepend(struct pages *p, struct store_msg *const *msgs, uint32_t count)
{
    if (count == 0) return;
    reserve(p, count);
    struct store_msg **first = p->msgs + p->at;
    memmove(first + count, first, (p->count - p->at) * sizeof(struct store_msg *));
    for (uint32_t i = 0; i < count; i++)
        first[i] = hold(p, msgs[i]);
    p->count += count;
}

void pages_pop(struct pages *p)
{
    DUN_ASSERT(p->at < p->count);
    struct store_msg *m = p->msgs[p->at++];
    p->bytes -= store_msg_cost(m);
    p->budget->bytes -= store_msg_cost(m);
    store_msg_unref(m);
    if (p->at == p->count) dun_list_remove(&p->in_budget);
}

void pages_empty(struct pages *p)
{
    for (struct encoding *e;
         (e = DUN_ITEM(dun_slist_pop(&p->encodings), struct encoding, link)) != NULL; dun_free(e))
        for (uint32_t i = 0; i < p->count; i++)
            dun_blob_unref(e->blobs[i]);
    while (p->at < p->count)
        pages_pop(p);
    DUN_ASSERT(p->bytes == 0);
    dun_free(p->msgs);
    *p = (struct pages){.budget = p->budget, .refs = p->refs, .emptied = true};
}

void pages_make_room(struct pages_budget *budget)
{
    while (budget->bytes > budget->bytes_max)
        pages_empty(DUN_CONTAINER(dun_list_first(&budget->holders), struct pages, in_budget));
}

void pages_unref(struct pages *p)
{
    if (p == NULL || --p->refs != 0) return;
    pages_empty(p);
    dun_free(p);
}

struct dun_blob **pages_encoded(struct pages *p, const struct hub_encoding *by, uint32_t index)
{
    DUN_ASSERT(index < p->count);
    DUN_SLIST_EACH (e, &p->encodings, struct encoding, link)
        if (e->by == by) return &e->blobs[index];
    struct encoding *e = dun_calloc(1, sizeof *e + p->count * sizeof(struct dun_blob *));
    e->by = by;
    dun_slist_append(&p->encodings, &e->link);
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
    h->pages.collected_bytes -= cost_of(m);
    dun_map_remove(&c->channels, &n->node);
    dun_list_remove(&n->by_seq);
    dun_free(n);
    return m;
}

static struct newest *oldest_in(const struct collector *c)
{
    return DUN_ITEM(dun_list_first(&c->by_seq), struct newest, by_seq);
}

/* The pages then reach less far back, and the cursors before them read for themselves. */
static void drop_oldest(struct hub *h, struct collector *c)
{
    struct store_msg *m = remove_newest(h, c, oldest_in(c));
    c->from = m->seq;
    store_msg_unref(m);
}

static void put_newest(struct hub *h, struct collector *c, struct store_msg *m)
{
    struct dun_slice channel = store_msg_origin(m);
    uint64_t hash = hub_hash(h, channel);
    struct newest *n =
        DUN_ITEM(dun_map_find(&c->channels, hash, is_of_channel, &channel), struct newest, node);
    if (n != NULL) store_msg_unref(remove_newest(h, c, n));
    n = dun_malloc(sizeof *n);
    *n = (struct newest){.msg = store_msg_ref(m)};
    dun_map_insert(&c->channels, &n->node, hash);
    dun_list_append(&c->by_seq, &n->by_seq);
    h->pages.collected_bytes += cost_of(m);
}

void collector_add(struct hub *h, struct collector **collector, struct store_msg *m)
{
    if (*collector == NULL) *collector = dun_calloc(1, sizeof **collector);
    struct collector *c = *collector;
    if (m->epoch == c->epoch && m->seq <= c->to) return;
    if (m->epoch != c->epoch || m->prev_seq > c->to) {
        while (oldest_in(c) != NULL)
            drop_oldest(h, c);
        c->epoch = m->epoch;
        c->from = m->prev_seq;
    }
    put_newest(h, c, m);
    c->to = m->seq;
    while (h->pages.collected_bytes > ROUND_BYTES_MAX && oldest_in(c) != NULL)
        drop_oldest(h, c);
}

void collector_leave_out(struct hub *h, struct collector *c, const struct store_msg *m)
{
    struct newest *n = DUN_ITEM(dun_list_last(&c->by_seq), struct newest, by_seq);
    if (n != NULL && n->msg == m) store_msg_unref(remove_newest(h, c, n));
}

static void move_newest(struct hub *h, struct collector *c, struct pages *to)
{
    reserve(to, (uint32_t)c->channels.count);
    while (oldest_in(c) != NULL) {
        struct store_msg *m = remove_newest(h, c, oldest_in(c));
        pages_append(to, m);
        store_msg_unref(m);
    }
    dun_map_deinit(&c->channels);
}

struct pages *collector_finish(struct hub *h, struct collector **collector)
{
    struct collector *c = *collector;
    if (c == NULL) return NULL;
    pages_make_room(&h->pages.rounds);
    struct pages *p = pages_create(&h->pages.rounds);
    move_newest(h, c, p);
    p->epoch = c->epoch;
    p->from = c->from;
    p->to = c->to;
    dun_free(c);
    *collector = NULL;
    return p;
}

/* Each message leaves the front of the queue, and those that stay return at its end. */
void pages_keep_newest(struct hub *h, struct pages *p)
{
    struct collector c = {0};
    uint32_t count = p->count - p->at;
    for (uint32_t i = 0; i < count; i++) {
        struct store_msg *m = p->msgs[p->at];
        if (log_is_hole(m)) {
            move_newest(h, &c, p);
            pages_append(p, m);
        } else {
            put_newest(h, &c, m);
        }
        pages_pop(p);
    }
    move_newest(h, &c, p);
    if (p->count - p->at < count) counter_add(&h->counters, COUNTER_CONFLATED, 1);
}

/* ---- pagers ---- */

struct pager *pager_create(struct session *owner, struct pages_budget *budget, size_t size)
{
    DUN_ASSERT(size >= sizeof(struct pager));
    struct pager *p = dun_calloc(1, size);
    p->owner = owner;
    p->budget = budget;
    budget->pagers++;
    return p;
}

void pager_destroy(struct pager *p)
{
    wait_leave(&p->waiter);
    dun_list_remove(&p->in_retries);
    pages_unref(p->pages);
    store_msg_unref(p->visited);
    store_msg_unref(p->held);
    p->budget->pagers--;
    dun_free(p);
}

uint32_t pager_share(const struct pager *p, uint32_t divisor, uint32_t min, uint32_t max)
{
    size_t share = p->budget->bytes_max / divisor / p->budget->pagers;
    return share < min ? min : share > max ? max : (uint32_t)share;
}

void pager_retry_later(struct pager *p)
{
    DUN_ASSERT(!pager_waits(p));
    dun_list_append(&p->owner->hub->pages.retries, &p->in_retries);
}

bool pager_fetch(struct pager *p, const struct hub_channel *c, const struct log_range *range)
{
    DUN_ASSERT(!pager_waits(p));
    return hub_log_fetch(p->owner->hub, NULL, &p->waiter, &c->log, hub_channel_name(c), range) ==
           DUN_OK;
}

void pages_tick(struct hub *h)
{
    for (struct pager *p;
         (p = DUN_ITEM(dun_list_pop(&h->pages.retries), struct pager, in_retries)) != NULL;)
        p->retry(p);
}
