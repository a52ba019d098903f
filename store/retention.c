/* store/retention.c: see the header.
 * Eviction takes from the list whose head is oldest. A heap finds it, with keys that are lower
 * bounds: removal at a list's head leaves its key as it is, and eviction corrects the top when it
 * gets there. So publishing and trimming do not touch the heap.
 * (1) A list with messages is in the heap.
 * (2) Its key is not above the time of its head (time never goes back within a group).
 * store_retention_check() asserts both. */
#include "store/retention.h"

#include "base/alloc.h"
#include "base/assert.h"

enum {
    EVICT_BATCH = 16,            /* messages from one list per hold of a guard */
    TRIM_BATCH = 1000,           /* likewise, so a reader waits for microseconds only */
    SWEEP_MAX = 8192,            /* channels and messages that one store_trim() spends on a sweep */
    AGE_BATCHES_MAX = 256,       /* in one store_trim(); more than a second of publishes */
    EVICT_SLACK_SHARE = 1024,    /* evict this part of the budget more than needed, ... */
    EVICT_SLACK_MAX = 64 * 1024, /* ... at most this, so not every publish evicts */
};

void store_retention_add(struct store_group *g, struct store_channel *c, struct store_msg *m)
{
    DUN_ASSERT(c->ns != STORE_NS_NONE);
    DUN_ASSERT(m->owner == NULL);
    g->bytes -= store_channel_cost(c);
    store_channel_push(c, m);
    g->bytes += store_channel_cost(c) + store_msg_cost(m);
    g->messages++;
    m->owner = c;
    dun_list_append(&g->fifos[c->ns].msgs, &m->fifo);
    if (c->in_tree) tree_blocks_add(&g->blocks, m);
}

bool store_retention_fits_before(const struct store_group *g, const struct store_channel *c,
                                 uint64_t seq, uint64_t time_ms)
{
    const struct store_msg *head = store_fifo_head(&g->fifos[c->ns]);
    return head == NULL || (time_ms <= head->time_ms && (!c->in_tree || seq < head->seq));
}

void store_retention_add_oldest(struct store_group *g, struct store_channel *c, struct store_msg *m)
{
    DUN_ASSERT(g->aside);
    DUN_ASSERT(m->owner == NULL);
    g->bytes -= store_channel_cost(c);
    store_channel_push_oldest(c, m);
    g->bytes += store_channel_cost(c) + store_msg_cost(m);
    g->messages++;
    m->owner = c;
    dun_list_prepend(&g->fifos[c->ns].msgs, &m->fifo);
    if (c->in_tree) tree_blocks_add(&g->blocks, m);
    tree_index_update(c);
}

static struct store_msg *older(const struct store_group *g, uint32_t ns, const struct store_msg *m)
{
    return DUN_ITEM(dun_list_prev(&g->fifos[ns].msgs, &m->fifo), struct store_msg, fifo);
}

void store_walk_begin(struct store_walk *w, struct store_group *g, uint32_t namespace_count)
{
    DUN_ASSERT(namespace_count <= DUN_COUNT(w->next));
    *w = (struct store_walk){.group = g};
    for (uint32_t ns = 0; ns < namespace_count; ns++)
        w->next[ns] = DUN_ITEM(dun_list_last(&g->fifos[ns].msgs), struct store_msg, fifo);
    dun_list_append(&g->walks, &w->link);
}

const struct store_msg *store_walk_next(struct store_walk *w)
{
    while (w->ns < DUN_COUNT(w->next) && w->next[w->ns] == NULL)
        w->ns++;
    if (w->ns == DUN_COUNT(w->next)) return NULL;
    const struct store_msg *m = w->next[w->ns];
    w->next[w->ns] = older(w->group, w->ns, m);
    return m;
}

void store_walk_end(struct store_walk *w)
{
    dun_list_remove(&w->link);
}

void store_retention_pop(struct store_group *g, struct store_channel *c)
{
    struct store_msg *m = store_channel_pop(c);
    DUN_ASSERT(m->owner == c);
    DUN_LIST_EACH (w, &g->walks, struct store_walk, link)
        if (w->next[c->ns] == m) w->next[c->ns] = older(g, c->ns, m);
    if (c->in_tree) tree_blocks_remove(&g->blocks, &g->fifos[c->ns].msgs, m);
    tree_index_set(c, TREE_LOST, m->seq);
    dun_list_remove(&m->fifo);
    m->owner = NULL;
    g->bytes -= store_msg_cost(m);
    g->messages--;
    c->evicted = false;
    store_msg_unref(m);
}

static void fit(struct store_group *g, struct store_channel *c)
{
    g->bytes -= store_channel_cost(c);
    store_channel_fit(c);
    g->bytes += store_channel_cost(c);
}

void store_retention_clear(struct store_group *g, struct store_channel *c)
{
    while (c->count != 0)
        store_retention_pop(g, c);
    fit(g, c);
}

/* Removes the oldest of a list, which is the oldest of its channel too. */
static void pop_head(struct store_group *g, struct store_fifo *f, bool evicted)
{
    struct store_channel *c = store_fifo_head(f)->owner;
    DUN_ASSERT(store_channel_at(c, 0) == store_fifo_head(f));
    store_retention_pop(g, c);
    c->evicted = evicted;
    fit(g, c);
}

bool store_retention_evict_aside(const struct store *s, struct store_group *g)
{
    DUN_ASSERT(g->aside);
    struct store_fifo *oldest = NULL;
    for (uint32_t ns = 0; ns < s->namespace_count; ns++) {
        const struct store_msg *head = store_fifo_head(&g->fifos[ns]);
        if (head != NULL && (oldest == NULL || head->time_ms < store_fifo_head(oldest)->time_ms))
            oldest = &g->fifos[ns];
    }
    if (oldest != NULL) pop_head(g, oldest, true);
    return oldest != NULL;
}

void store_retention_init(struct store *s)
{
    size_t lists = (size_t)s->group_count * STORE_NAMESPACES_MAX;
    s->heap.ids = dun_calloc(lists, sizeof *s->heap.ids);
    s->heap.pos = dun_calloc(lists, sizeof *s->heap.pos);
    s->heap.keys = dun_calloc(lists, sizeof *s->heap.keys);
}

void store_retention_deinit(struct store *s)
{
    dun_free(s->heap.ids);
    dun_free(s->heap.pos);
    dun_free(s->heap.keys);
    s->heap = (struct store_heap){0};
}

static struct store_fifo *list_of(const struct store *s, uint32_t id)
{
    return &s->groups[id / STORE_NAMESPACES_MAX].fifos[id % STORE_NAMESPACES_MAX];
}

/* Orders the lists for eviction. The list must have a message. */
static uint64_t key_of(const struct store *s, uint32_t id)
{
    uint64_t rank = s->namespaces[id % STORE_NAMESPACES_MAX].evicted_last ? 1ull << 62 : 0;
    return rank + store_fifo_head(list_of(s, id))->time_ms;
}

static void heap_put(struct store_heap *h, uint32_t i, uint32_t id)
{
    h->ids[i] = id;
    h->pos[id] = i + 1;
}

static void heap_up(struct store_heap *h, uint32_t i)
{
    uint32_t id = h->ids[i];
    while (i != 0) {
        uint32_t parent = (i - 1) / 2;
        if (h->keys[h->ids[parent]] <= h->keys[id]) break;
        heap_put(h, i, h->ids[parent]);
        i = parent;
    }
    heap_put(h, i, id);
}

static void heap_down(struct store_heap *h, uint32_t i)
{
    uint32_t id = h->ids[i];
    for (;;) {
        uint32_t child = 2 * i + 1;
        if (child >= h->count) break;
        if (child + 1 < h->count && h->keys[h->ids[child + 1]] < h->keys[h->ids[child]]) child++;
        if (h->keys[h->ids[child]] >= h->keys[id]) break;
        heap_put(h, i, h->ids[child]);
        i = child;
    }
    heap_put(h, i, id);
}

static void heap_add(struct store_heap *h, uint32_t id, uint64_t key)
{
    DUN_ASSERT(h->pos[id] == 0);
    h->keys[id] = key;
    heap_put(h, h->count, id);
    h->count++;
    heap_up(h, h->count - 1);
}

static void heap_remove(struct store_heap *h, uint32_t id)
{
    DUN_ASSERT(h->pos[id] != 0);
    uint32_t i = h->pos[id] - 1;
    h->pos[id] = 0;
    h->count--;
    if (i == h->count) return;
    uint32_t moved = h->ids[h->count];
    heap_put(h, i, moved);
    heap_up(h, i);
    heap_down(h, h->pos[moved] - 1);
}

void store_retention_note(struct store *s, uint32_t group, uint8_t ns)
{
    DUN_ASSERT(ns < s->namespace_count);
    uint32_t id = group * STORE_NAMESPACES_MAX + ns;
    DUN_ASSERT(store_fifo_head(list_of(s, id)) != NULL);
    if (s->heap.pos[id] == 0) heap_add(&s->heap, id, key_of(s, id));
}

void store_retention_replaced(struct store *s, uint32_t group)
{
    DUN_ASSERT(group < s->group_count);
    for (uint32_t ns = 0; ns < s->namespace_count; ns++) {
        uint32_t id = group * STORE_NAMESPACES_MAX + ns;
        if (s->heap.pos[id] != 0) heap_remove(&s->heap, id);
        const struct store_msg *head = store_fifo_head(list_of(s, id));
        if (head != NULL) heap_add(&s->heap, id, key_of(s, id));
    }
}

/* The list with the oldest head. There must be a message. */
static uint32_t oldest(struct store *s)
{
    struct store_heap *h = &s->heap;
    for (;;) {
        DUN_ASSERT(h->count != 0);
        uint32_t id = h->ids[0];
        const struct store_msg *head = store_fifo_head(list_of(s, id));
        if (head == NULL) {
            heap_remove(h, id);
        } else if (key_of(s, id) != h->keys[id]) {
            DUN_ASSERT(key_of(s, id) > h->keys[id]);
            h->keys[id] = key_of(s, id);
            heap_down(h, 0);
        } else {
            return id;
        }
    }
}

static bool ends_with(const struct dun_map_node *node, const void *tombstone)
{
    const struct store_channel *c = DUN_CONTAINER(node, struct store_channel, node);
    const struct store_tombstone *e = tombstone;
    return c->epoch == e->epoch && c->seq == e->seq;
}

/* Forgets the oldest tombstone, and its channel unless that has got another message. Returns false if
 * there is none. */
static bool forget_tombstone(struct store *s)
{
    const struct store_tombstone *e = store_tombstones_first(&s->tombstones);
    if (e == NULL) return false;
    struct store_group *g = &s->groups[e->group];
    struct store_channel *c =
        DUN_ITEM(dun_map_find(&g->channels, e->hash, ends_with, e), struct store_channel, node);
    if (c != NULL) {
        struct store_use before = store_group_enter(s, e->group);
        store_forgotten_add(&g->forgotten, c->epoch, c->seq);
        if (g->moves != NULL) store_parked_take(g->moves, store_channel_name(c));
        store_group_remove(g, c);
        store_group_leave(s, e->group, before);
    }
    store_tombstones_pop(&s->tombstones);
    return true;
}

static void expire_tombstones(struct store *s, uint64_t now_ms)
{
    enum { EXPIRED_MAX = 1024 }; /* in one call */
    s->tombstones.trimmed_ms = now_ms;
    for (uint32_t n = 0; n < EXPIRED_MAX; n++) {
        const struct store_tombstone *e = store_tombstones_first(&s->tombstones);
        if (e == NULL || now_ms < e->added_ms + STORE_TOMBSTONE_MS) return;
        forget_tombstone(s);
    }
}

void store_retention_evict(struct store *s)
{
    while (s->tombstones.bytes > s->max_memory / STORE_TOMBSTONES_SHARE ||
           s->tombstones.count > STORE_TOMBSTONES_MAX)
        forget_tombstone(s);
    if (store_counted(s) <= s->max_memory) return;
    uint64_t slack = s->max_memory / EVICT_SLACK_SHARE;
    if (slack > EVICT_SLACK_MAX) slack = EVICT_SLACK_MAX;
    while (store_counted(s) > s->max_memory - slack && s->total.messages != 0) {
        uint32_t id = oldest(s), group = id / STORE_NAMESPACES_MAX;
        if (s->namespaces[id % STORE_NAMESPACES_MAX].evicted_last && forget_tombstone(s)) continue;
        struct store_group *g = &s->groups[group];
        struct store_fifo *f = list_of(s, id);
        struct store_use before = store_group_enter(s, group);
        uint64_t over = store_counted(s) - (s->max_memory - slack), freed = 0;
        s->evicted_age_ms = store_group_now(g) - store_fifo_head(f)->time_ms;
        for (int n = 0; n < EVICT_BATCH && store_fifo_head(f) != NULL && freed < over; n++) {
            pop_head(g, f, true);
            s->evicted++;
            s->evicted_last += s->namespaces[id % STORE_NAMESPACES_MAX].evicted_last;
            freed = before.bytes - store_group_use(g).bytes;
        }
        store_group_leave(s, group, before);
    }
}

static bool too_old(const struct store_msg *m, uint64_t ttl_ms, uint64_t now_ms)
{
    return m != NULL && now_ms >= m->time_ms && now_ms - m->time_ms >= ttl_ms;
}

static bool has_surplus(const struct store *s, const struct store_group *g,
                        const struct store_channel *c)
{
    if (c->count == 0) return false;
    const struct store_msg *first = store_channel_at(c, 0);
    uint32_t size = store_history_size(s, c);
    bool spared = c->in_tree && size != 0 && store_is_young(first->time_ms, store_group_now(g));
    return (c->count > size && !spared) ||
           too_old(first, s->namespaces[c->ns].history_ttl_ms, store_group_now(g));
}

uint32_t store_retention_shrink(const struct store *s, struct store_group *g,
                                struct store_channel *c, uint32_t max)
{
    uint32_t n = 0;
    for (; n < max && has_surplus(s, g, c); n++)
        store_retention_pop(g, c);
    if (n != 0) fit(g, c);
    return n;
}

/* Takes the next step of the pass that fits the channels to shortened histories. A channel that is
 * published to moves to the end of the order, so the pass misses none. */
static void sweep(struct store *s, uint32_t group)
{
    struct store_group *g = &s->groups[group];
    struct store_sweep *w = &g->sweep;
    if (w->begun != s->shrinks) w->next = store_channel_of(dun_list_first(&g->order));
    w->begun = s->shrinks;
    for (uint32_t work = 0; w->next != NULL && work < SWEEP_MAX; work++) {
        if (has_surplus(s, g, w->next)) {
            struct store_use before = store_group_enter(s, group);
            work += store_retention_shrink(s, g, w->next, TRIM_BATCH);
            store_group_leave(s, group, before);
        } else {
            w->next = store_channel_of(dun_list_next(&g->order, &w->next->order));
        }
    }
    if (w->next == NULL) w->done = w->begun;
}

/* Drops the messages of one list that are past their age, until about @max are gone. */
static void expire(struct store *s, uint32_t group, uint32_t ns, uint64_t max)
{
    struct store_group *g = &s->groups[group];
    struct store_fifo *f = &g->fifos[ns];
    uint64_t ttl_ms = s->namespaces[ns].history_ttl_ms, first = s->expired;
    while (s->expired - first < max && too_old(store_fifo_head(f), ttl_ms, g->trimmed_ms)) {
        struct store_use before = store_group_enter(s, group);
        for (int n = 0; n < TRIM_BATCH && too_old(store_fifo_head(f), ttl_ms, g->trimmed_ms); n++) {
            pop_head(g, f, false);
            s->expired++;
        }
        store_group_leave(s, group, before);
    }
}

/* Applies history_size to some messages of the tree @ns that are no longer young. Returns true if more
 * may be left. */
static bool age_some(const struct store *s, struct store_group *g, uint8_t ns)
{
    struct store_fifo *f = &g->fifos[ns];
    struct store_msg *m = NULL;
    for (int n = 0; n < TRIM_BATCH; n++) {
        const struct store_msg *last = DUN_ITEM(dun_list_last(&f->msgs), struct store_msg, fifo);
        if (last == NULL || f->aged_seq >= last->seq) return false;
        if (f->aged_seq < store_fifo_head(f)->seq) f->aged_seq = store_fifo_head(f)->seq - 1;
        if (m == NULL) m = tree_blocks_find(&g->blocks, ns, &f->aged_seq);
        if (m == NULL) continue;
        if (store_is_young(m->time_ms, store_group_now(g))) return false;
        struct store_msg *next =
            DUN_ITEM(dun_list_next(&f->msgs, &m->fifo), struct store_msg, fifo);
        if (m->seq > f->aged_seq) {
            f->aged_seq = m->seq;
            store_retention_shrink(s, g, m->owner, 1);
        }
        m = next;
    }
    return true;
}

static void age_tree(struct store *s, uint32_t group, uint8_t ns)
{
    bool more = store_fifo_head(&s->groups[group].fifos[ns]) != NULL;
    for (int n = 0; more && n < AGE_BATCHES_MAX; n++) {
        struct store_use before = store_group_enter(s, group);
        more = age_some(s, &s->groups[group], ns);
        store_group_leave(s, group, before);
    }
}

void store_trim(struct store *s, uint32_t group, uint64_t now_ms)
{
    DUN_ASSERT(group < s->group_count);
    struct store_group *g = &s->groups[group];
    g->trimmed_ms = now_ms;
    store_group_free_discarded(s);
    /* With a shorter history_ttl, most of the store may expire at once. */
    bool shrinks = store_group_shrinks(s, g);
    for (uint32_t ns = 0; ns < s->namespace_count; ns++)
        expire(s, group, ns, shrinks ? SWEEP_MAX : UINT64_MAX);
    if (shrinks) sweep(s, group);
    for (uint32_t ns = 0; ns < s->namespace_count && group < s->replicated_count; ns++)
        if (s->namespaces[ns].name[0] == '@') age_tree(s, group, (uint8_t)ns);
    if (group < s->replicated_count) return;
    store_idle_drop(s, group, now_ms);
    expire_tombstones(s, now_ms);
}

void store_retention_check(const struct store *s, uint32_t group)
{
    DUN_ASSERT(group < s->group_count);
    const struct store_group *g = &s->groups[group];
    uint64_t messages = 0;
    for (uint32_t ns = 0; ns < s->namespace_count; ns++) {
        const struct store_fifo *f = &g->fifos[ns];
        uint32_t id = group * STORE_NAMESPACES_MAX + ns;
        const struct store_msg *prev = NULL;
        DUN_LIST_EACH (m, &f->msgs, const struct store_msg, fifo) {
            DUN_ASSERT(DUN_ITEM(dun_list_prev(&f->msgs, &m->fifo), struct store_msg, fifo) == prev);
            DUN_ASSERT(m->owner->ns == ns);
            DUN_ASSERT(prev == NULL || prev->time_ms <= m->time_ms);
            uint64_t at = m->seq - 1;
            if (m->owner->in_tree) {
                DUN_ASSERT(prev == NULL || prev->seq < m->seq);
                DUN_ASSERT((tree_blocks_find(&g->blocks, (uint8_t)ns, &at) == m) ==
                           (prev == NULL ||
                            prev->seq / TREE_BLOCK_OFFSETS != m->seq / TREE_BLOCK_OFFSETS));
            }
            messages++;
            prev = m;
        }
        DUN_ASSERT(DUN_ITEM(dun_list_last(&f->msgs), struct store_msg, fifo) == prev);
        if (store_fifo_head(f) == NULL) continue;
        DUN_ASSERT(s->heap.pos[id] != 0);
        uint32_t i = s->heap.pos[id] - 1;
        DUN_ASSERT(i < s->heap.count);
        DUN_ASSERT(s->heap.ids[i] == id);
        DUN_ASSERT(i == 0 || s->heap.keys[s->heap.ids[(i - 1) / 2]] <= s->heap.keys[id]);
        DUN_ASSERT(s->heap.keys[id] <= key_of(s, id));
    }
    DUN_ASSERT(messages == g->messages);
}
