/* cluster/edge/client_read.c: the pages that an edge asks of its voter.
 * When a peer dies, thousands of its clients come with the same position. So equal questions share
 * one request; one for a current log only until that has been sent. */
#include "cluster/edge/client_internal.h"

#include "base/alloc.h"
#include "base/assert.h"

enum { PAGE_SLACK = 2 * DUN_OP_MAX };

struct key {
    struct dun_slice name;
    const struct log_range *range;
};

static bool is_same(const struct dun_map_node *node, const void *key)
{
    const struct edge_question *q = DUN_CONTAINER(node, struct edge_question, node);
    const struct key *k = key;
    const struct log_range *a = &q->range, *b = k->range;
    return dun_slice_eq(edge_question_name(q), k->name) && a->epoch == b->epoch &&
           a->after == b->after && a->last == b->last && a->count_max == b->count_max &&
           a->bytes_max == b->bytes_max && a->newest == b->newest && a->current == b->current &&
           a->from_source == b->from_source;
}

static uint64_t hash_of(const struct edge_client *c, const struct key *k)
{
    const uint64_t parts[] = {store_name_hash(c->host->store, k->name), k->range->epoch,
                              k->range->after, k->range->last, k->range->count_max};
    return store_name_hash(c->host->store, dun_slice(parts, sizeof parts));
}

dun_err edge_client_read(struct edge_client *c, struct dun_slice channel,
                         const struct log_range *range, uint64_t cookie)
{
    DUN_ASSERT(channel.len != 0 && channel.len <= DUN_CHANNEL_MAX);
    struct log_range bounded = *range;
    struct key key = {channel, &bounded};
    if (c->waiter_count >= DUN_PENDING_MAX) return DUN_E_OVERLOADED;
    if (bounded.count_max > EDGE_PAGE_COUNT_MAX) bounded.count_max = EDGE_PAGE_COUNT_MAX;
    if (bounded.bytes_max > EDGE_PAGE_BYTES_MAX) bounded.bytes_max = EDGE_PAGE_BYTES_MAX;
    uint64_t hash = hash_of(c, &key);
    struct edge_question *q =
        DUN_ITEM(dun_map_find(&c->questions, hash, is_same, &key), struct edge_question, node);
    if (q == NULL) {
        q = dun_calloc(1, sizeof *q + channel.len);
        q->request = ++c->last_id;
        q->deadline_ms = c->host->now_ms + EDGE_READ_MS;
        q->range = bounded;
        q->joinable = true;
        q->name_len = (uint8_t)channel.len;
        memcpy(q->name, channel.data, channel.len);
        dun_map_insert(&c->questions, &q->node, hash);
        dun_list_append(&c->unasked, &q->link);
    }
    edge_cookies_add(&q->waiters, cookie);
    c->waiter_count++;
    return DUN_OK;
}

static void close_to_others(struct edge_client *c, struct edge_question *q)
{
    if (q->joinable) dun_map_remove(&c->questions, &q->node);
    q->joinable = false;
}

static void destroy(struct edge_client *c, struct edge_question *q)
{
    DUN_ASSERT(c->waiter_count >= q->waiters.count);
    close_to_others(c, q);
    dun_list_remove(&q->link);
    c->waiter_count -= q->waiters.count;
    dun_free(q->waiters.at);
    dun_free(q);
}

static void answer(struct edge_client *c, struct edge_question *q, struct log_page page)
{
    DUN_ASSERT(c->waiter_count >= q->waiters.count);
    for (uint32_t i = 0; i < q->waiters.count; i++) {
        page.cookie = q->waiters.at[i];
        c->host->ops->page(c->host, &page);
    }
    c->waiter_count -= q->waiters.count;
    q->waiters.count = 0;
    close_to_others(c, q);
}

void edge_reads_send(struct edge_client *c)
{
    DUN_ASSERT(c->connected && c->resumed);
    while (!dun_list_empty(&c->unasked) && c->asked_count < EDGE_READS_MAX &&
           edge_stream_room(&c->stream)) {
        struct edge_question *q = DUN_ITEM(dun_list_pop(&c->unasked), struct edge_question, link);
        const struct store_cached *open = store_cache_find(c->host->store, edge_question_name(q));
        const struct edge_channel *ch = open != NULL ? open->user : NULL;
        struct edge_frame f = {.type = EDGE_F_READ,
                               .request = q->request,
                               .id = ch != NULL ? ch->node.hash : 0,
                               .epoch = q->range.epoch,
                               .after = q->range.after,
                               .last = q->range.last,
                               .count = q->range.count_max,
                               .bytes = q->range.bytes_max,
                               .flags = (q->range.newest ? EDGE_FLAG_NEWEST : 0U) |
                                        (q->range.current ? EDGE_FLAG_CURRENT : 0U) |
                                        (q->range.from_source ? EDGE_FLAG_SOURCE : 0U),
                               .channel = edge_question_name(q)};
        if (q->range.current) close_to_others(c, q);
        dun_list_append(&c->asked, &q->link);
        c->asked_count++;
        c->reads++;
        edge_client_write(c, &f);
    }
}

static void clear_page(struct edge_client *c)
{
    for (uint32_t i = 0; i < c->page.count; i++)
        store_msg_unref(c->page.msgs[i]);
    dun_free(c->page.msgs);
    c->page = (struct log_page){0};
    c->page_bytes = 0;
}

void edge_reads_rewind(struct edge_client *c)
{
    clear_page(c);
    dun_list_splice(&c->asked, &c->unasked);
    dun_list_splice(&c->unasked, &c->asked);
    c->asked_count = 0;
}

/* One that was asked keeps its place until the voter has answered, which counts it too. */
void edge_reads_tick(struct edge_client *c)
{
    const struct log_page late = {.err = DUN_E_TIMEOUT};
    DUN_LIST_EACH (q, &c->asked, struct edge_question, link)
        if (q->deadline_ms <= c->host->now_ms) answer(c, q, late);
    DUN_LIST_EACH_SAFE (q, &c->unasked, struct edge_question, link) {
        if (q->deadline_ms > c->host->now_ms) break;
        answer(c, q, late);
        destroy(c, q);
    }
}

void edge_reads_destroy(struct edge_client *c)
{
    edge_reads_rewind(c);
    DUN_LIST_EACH_SAFE (q, &c->unasked, struct edge_question, link)
        destroy(c, q);
    DUN_ASSERT(c->questions.count == 0 && c->waiter_count == 0);
    dun_map_deinit(&c->questions);
}

static dun_err take_item(struct edge_client *c, const struct edge_question *q,
                         const struct edge_frame *f)
{
    DUN_ASSERT(c->page.count <= q->range.count_max);
    struct log_page *p = &c->page;
    c->page_bytes += f->data.len + f->tags.len + f->info.len;
    if (p->count == q->range.count_max || c->page_bytes > q->range.bytes_max + PAGE_SLACK ||
        f->after >= f->seq || (p->count != 0 && f->after != p->msgs[p->count - 1]->seq))
        return DUN_E_MALFORMED;
    if ((p->count & (p->count - 1)) == 0)
        p->msgs = dun_realloc(p->msgs, (2 * (size_t)p->count + 1) * sizeof(struct store_msg *));
    p->msgs[p->count++] = edge_frame_message(edge_question_name(q), f);
    return DUN_OK;
}

static void take_page(struct edge_client *c, struct edge_question *q, const struct edge_frame *f)
{
    DUN_ASSERT(c->asked_count != 0);
    const struct edge_channel *ch = edge_channel_find(c, f->id);
    bool evicted = (f->flags & EDGE_FLAG_EVICTED) != 0;
    c->page.position = (struct store_position){
        .epoch = f->epoch, .seq = f->seq, .first_seq = f->floor + 1, .evicted = evicted};
    if ((f->flags & EDGE_FLAG_MOVED) != 0) c->page.position.moved_seq = q->range.after + 1;
    if (ch != NULL && ch->cached->log->epoch == f->epoch) {
        store_cache_moved(c->host->store, ch->cached, c->page.position.moved_seq);
        store_cache_gone(c->host->store, ch->cached, f->floor, evicted);
        store_cache_extend(c->host->store, ch->cached, c->page.msgs, c->page.count);
    } else if (ch != NULL && f->epoch != 0 && f->epoch == q->range.epoch) {
        store_cache_other_log(c->host->store, ch->cached, f->epoch, f->seq);
    }
    answer(c, q, c->page);
    clear_page(c);
    destroy(c, q);
    c->asked_count--;
}

dun_err edge_reads_take(struct edge_client *c, const struct edge_frame *f)
{
    DUN_ASSERT(f->type == EDGE_F_ITEM || f->type == EDGE_F_PAGE);
    /* The page in progress keeps its request as cookie, so that no other can mix with it. */
    if (c->page.count != 0 && c->page.cookie != f->request) return DUN_E_MALFORMED;
    c->page.cookie = f->request;
    DUN_LIST_EACH (q, &c->asked, struct edge_question, link) {
        if (q->request != f->request) continue;
        if (f->type == EDGE_F_ITEM) return take_item(c, q, f);
        take_page(c, q, f);
        return DUN_OK;
    }
    return DUN_E_MALFORMED;
}
