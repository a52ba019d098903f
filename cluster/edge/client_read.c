/* cluster/edge/client_read.c: the pages that an edge asks of its voter.
 * When a peer dies, thousands of its clients come with the same position. So equal questions share
 * one request; one for a current log only until that has been sent.
 * Clients at different positions of one channel share too. While one reads older messages, the
 * others follow it. The cache is then filled backwards as far as they need, and serves them. */
#include "cluster/edge/client_internal.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "store/pattern/part.h"

enum {
    PAGE_SLACK = 2 * DUN_OP_MAX,
    LONG_QUEUE_MS = 1000,   /* for which the oldest unsent read has waited */
    PAGES_BEGUN_MAX = 2,    /* a large one, and a small one that passes it */
    FILL_BYTES = 512 << 10, /* of one page that extends the cache */
    FILL_SHARE = 4,         /* a channel is not filled beyond this part of the cache */
};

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
           a->from_source == b->from_source && a->round == b->round &&
           a->survivors == b->survivors && a->owed == b->owed &&
           dun_slice_eq(a->after_name, b->after_name);
}

static uint64_t hash_of(const struct edge_client *c, const struct key *k)
{
    const uint64_t parts[] = {store_name_hash(c->host->store, k->name),
                              k->range->epoch,
                              k->range->after,
                              k->range->last,
                              k->range->count_max,
                              store_name_hash(c->host->store, k->range->after_name)};
    return store_name_hash(c->host->store, dun_slice(parts, sizeof parts));
}

/* A read without messages is a sync. Syncs and pages queue apart, so neither starves the other. */
static bool is_sync(const struct edge_question *q)
{
    return q->range.count_max == 0 && q->range.round == LOG_NO_ROUND;
}

/* A round over a feed asks partition by partition. If it queued anew each time, all rounds would end together. */
static bool begins_later_part(const struct edge_question *q)
{
    struct part part;
    return q->range.round == LOG_ROUND_VALUES && q->range.after_name.len == 0 &&
           part_parse(edge_question_name(q), &part) && part.index != 0;
}

static struct edge_question *create_question(struct edge_client *c, struct dun_slice channel,
                                             const struct log_range *range)
{
    struct edge_question *q = dun_calloc(1, sizeof *q + channel.len + range->after_name.len);
    q->request = ++c->last_id;
    q->since_ms = c->host->now_ms;
    q->fill_after = UINT64_MAX;
    q->range = *range;
    q->name_len = (uint8_t)channel.len;
    memcpy(q->name, channel.data, channel.len);
    q->range.after_name.data = (const uint8_t *)q->name + channel.len;
    if (range->after_name.len != 0)
        memcpy(q->name + channel.len, range->after_name.data, range->after_name.len);
    return q;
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
        q = create_question(c, channel, &bounded);
        q->joinable = true;
        dun_list_append(&c->questions_by_age, &q->by_age);
        dun_map_insert(&c->questions, &q->node, hash);
        if (begins_later_part(q))
            dun_list_prepend(&c->unasked, &q->link);
        else
            dun_list_append(is_sync(q) ? &c->unasked_syncs : &c->unasked, &q->link);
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

/* Takes @q out of the session. Its followers decide again what they need. */
static void withdraw(struct edge_client *c, struct edge_question *q)
{
    uint64_t fill_after = UINT64_MAX;
    DUN_LIST_EACH (follower, &q->followers, const struct edge_question, link)
        if (follower->range.after < fill_after) fill_after = follower->range.after;
    DUN_LIST_EACH (follower, &q->followers, struct edge_question, link)
        follower->fill_after = fill_after;
    dun_list_splice(&c->unasked, &q->followers);
    if (q->asked) dun_map_remove(&c->requests, &q->by_request);
    c->syncs_asked -= q->asked && is_sync(q);
    q->asked = false;
    c->pages_begun -= q->page.count != 0;
    for (uint32_t i = 0; i < q->page.count; i++)
        store_msg_unref(q->page.msgs[i]);
    dun_free(q->page.msgs);
    q->page = (struct log_page){0};
    q->page_bytes = 0;
}

static void destroy(struct edge_client *c, struct edge_question *q)
{
    DUN_ASSERT(c->waiter_count >= q->waiters.count);
    close_to_others(c, q);
    withdraw(c, q);
    dun_list_remove(&q->by_age);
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
    dun_list_remove(&q->by_age);
    close_to_others(c, q);
}

static struct edge_question *find_asked(const struct edge_client *c, uint64_t request)
{
    return DUN_ITEM(dun_map_get(&c->requests, request), struct edge_question, by_request);
}

static void ask_voter(struct edge_client *c, struct edge_question *q, struct edge_channel *ch)
{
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
                                    (q->range.from_source ? EDGE_FLAG_SOURCE : 0U) |
                                    (q->range.survivors ? EDGE_FLAG_SURVIVORS : 0U) |
                                    (q->range.owed ? EDGE_FLAG_OWED : 0U) |
                                    (uint64_t)q->range.round * EDGE_FLAG_ROUND_VALUES,
                           .channel = edge_question_name(q),
                           .data = q->range.after_name};
    if (q->range.current) close_to_others(c, q);
    dun_list_append(&c->asked, &q->link);
    dun_map_insert(&c->requests, &q->by_request, q->request);
    q->asked = true;
    c->syncs_asked += is_sync(q);
    c->reads++;
    edge_channel_send(c, ch);
    edge_client_write(c, &f);
}

/* ---- sharing a channel's older messages ---- */

/* A feed's pages also carry facts about the reader's own position, so they are not shared. */
static bool may_share(const struct edge_question *q, const struct edge_channel *ch)
{
    const struct log_range *r = &q->range;
    if (ch == NULL || q->direct || r->newest || r->current || r->sparse || r->from_source ||
        r->count_max == 0)
        return false;
    return r->epoch != 0 && r->epoch == ch->cached->log->epoch && r->after < r->last &&
           r->last <= ch->cached->log->seq;
}

static void answer_from_cache(struct edge_client *c, struct edge_question *q,
                              const struct store_cached *cached)
{
    const struct store_channel *log = cached->log;
    const struct log_range *r = &q->range;
    struct log_page page = {.position = {.epoch = log->epoch,
                                         .seq = log->seq,
                                         .first_seq = cached->gone + 1,
                                         .evicted = log->evicted}};
    uint32_t first = store_channel_after(log, r->after),
             count = store_channel_after(log, r->last) - first;
    if (count > r->count_max) count = r->count_max;
    if (count > EDGE_STEP_WORK) count = EDGE_STEP_WORK;
    page.msgs = dun_calloc((size_t)count + 1, sizeof(struct store_msg *));
    for (size_t bytes = 0; page.count < count && bytes <= r->bytes_max; page.count++) {
        page.msgs[page.count] = store_channel_at(log, first + page.count);
        bytes += store_msg_payload_bytes(page.msgs[page.count]);
    }
    c->host->work += page.count;
    answer(c, q, page);
    dun_free(page.msgs);
    destroy(c, q);
}

static void share_or_ask(struct edge_client *c, struct edge_question *q, struct edge_channel *ch)
{
    uint64_t floor = store_channel_floor(ch->cached->log), after = q->range.after;
    if (after >= floor || floor == ch->cached->gone) {
        answer_from_cache(c, q, ch->cached);
        return;
    }
    uint64_t lacking = floor - (after > ch->cached->gone ? after : ch->cached->gone);
    if (lacking * ch->fetched_cost > store_cache_bytes_max(c->host->store) / FILL_SHARE) {
        ask_voter(c, q, ch);
        return;
    }
    struct edge_question *leader = find_asked(c, ch->fetch);
    /* A reader that is alone only moves forwards. It should not wait for all that it lacks. */
    bool alone = q->fill_after == UINT64_MAX && after >= ch->fetched_after;
    if (leader == NULL && alone) {
        leader = q;
        ch->fetched_after = after;
    } else if (leader == NULL) {
        struct log_range fill = {.epoch = q->range.epoch,
                                 .after = after < q->fill_after ? after : q->fill_after,
                                 .last = floor,
                                 .count_max = EDGE_PAGE_COUNT_MAX,
                                 .bytes_max = FILL_BYTES,
                                 .newest = true};
        leader = create_question(c, edge_question_name(q), &fill);
        leader->fills = true;
    }
    if (leader != q) dun_list_append(&leader->followers, &q->link);
    if (!leader->asked) ask_voter(c, leader, ch);
    ch->fetch = leader->request;
}

/* @q's page has been offered to the cache. */
static void note_fetched(const struct edge_client *c, struct edge_question *q)
{
    struct edge_channel *ch = edge_channel_named(c, edge_question_name(q));
    const struct log_page *page = &q->page;
    if (ch == NULL || ch->fetch != q->request) return;
    uint64_t cost = 0, floor = store_channel_floor(ch->cached->log);
    for (uint32_t i = 0; i < page->count; i++)
        cost += store_msg_cost(page->msgs[i]);
    if (page->count != 0) ch->fetched_cost = (uint32_t)(cost / page->count);
    /* A cache that drops what is fetched would have it fetched for ever. */
    if (!q->fills || (page->count != 0 && floor <= page->msgs[0]->prev_seq)) return;
    DUN_LIST_EACH (follower, &q->followers, struct edge_question, link)
        follower->direct = follower->range.after < floor && floor != ch->cached->gone;
}

/* ---- steps ---- */

/* Returns NULL if no read can be sent now. In a long queue, the clients of the oldest reads may have
 * given up and asked again, and no page would find its reader. So every other read is then the newest. */
static struct edge_question *next_unasked(const struct edge_client *c)
{
    if (c->requests.count == EDGE_READS_MAX) return NULL;
    if (c->syncs_asked < EDGE_READS_MAX / 2 && !dun_list_empty(&c->unasked_syncs))
        return DUN_ITEM(dun_list_first(&c->unasked_syncs), struct edge_question, link);
    if (c->requests.count - c->syncs_asked == EDGE_READS_MAX / 2) return NULL;
    struct edge_question *oldest =
        DUN_ITEM(dun_list_first(&c->unasked), struct edge_question, link);
    if (oldest == NULL || !c->newest_is_next || c->host->now_ms - oldest->since_ms < LONG_QUEUE_MS)
        return oldest;
    return DUN_ITEM(dun_list_last(&c->unasked), struct edge_question, link);
}

bool edge_reads_are_due(const struct edge_client *c)
{
    return next_unasked(c) != NULL;
}

void edge_reads_send(struct edge_client *c)
{
    struct edge_question *q = next_unasked(c);
    DUN_ASSERT(c->connected && q != NULL);
    if (!is_sync(q)) c->newest_is_next = !c->newest_is_next;
    dun_list_remove(&q->link);
    struct edge_channel *ch = edge_channel_named(c, edge_question_name(q));
    if (may_share(q, ch))
        share_or_ask(c, q, ch);
    else
        ask_voter(c, q, ch);
}

void edge_reads_rewind(struct edge_client *c)
{
    DUN_LIST_EACH_SAFE (q, &c->asked, struct edge_question, link) {
        withdraw(c, q);
        if (q->waiters.count == 0) {
            destroy(c, q);
        } else if (is_sync(q)) {
            dun_list_remove(&q->link);
            dun_list_prepend(&c->unasked_syncs, &q->link);
        }
    }
    dun_list_splice(&c->asked, &c->unasked);
    dun_list_splice(&c->unasked, &c->asked);
}

/* While pages arrive, a read only waits for its turn: the voter fails those that are stuck.
 * A read that was sent counts towards the limit until the voter has replied. */
void edge_reads_tick(struct edge_client *c)
{
    uint64_t now_ms = c->host->now_ms, wait_ms = EDGE_READ_MS + 2 * c->trip_ms;
    uint64_t work_max = c->host->work + EDGE_STEP_WORK;
    if (now_ms - c->paged_ms < wait_ms) return;
    DUN_LIST_EACH_SAFE (q, &c->questions_by_age, struct edge_question, by_age) {
        if (now_ms - q->since_ms < wait_ms || c->host->work++ >= work_max) return;
        answer(c, q, (struct log_page){.err = DUN_E_TIMEOUT});
        if (!q->asked) destroy(c, q);
    }
}

void edge_reads_destroy(struct edge_client *c)
{
    edge_reads_rewind(c);
    dun_list_splice(&c->unasked, &c->unasked_syncs);
    DUN_LIST_EACH_SAFE (q, &c->unasked, struct edge_question, link)
        destroy(c, q);
    DUN_ASSERT(c->questions.count == 0 && c->waiter_count == 0);
    dun_map_deinit(&c->questions);
    dun_map_deinit(&c->requests);
}

static dun_err take_item(struct edge_client *c, struct edge_question *q, const struct edge_frame *f)
{
    DUN_ASSERT(q->page.count <= q->range.count_max);
    struct log_page *p = &q->page;
    bool chained = p->count != 0 && q->range.round == LOG_NO_ROUND;
    q->page_bytes += f->data.len + f->tags.len + f->info.len;
    if (p->count == q->range.count_max || q->page_bytes > q->range.bytes_max + PAGE_SLACK ||
        f->after >= f->seq || (chained && f->after != p->msgs[p->count - 1]->seq))
        return DUN_E_MALFORMED;
    if (p->count == 0 && c->pages_begun == PAGES_BEGUN_MAX) return DUN_E_MALFORMED;
    c->pages_begun += p->count == 0;
    c->paged_ms = c->host->now_ms;
    if ((p->count & (p->count - 1)) == 0)
        p->msgs = dun_realloc(p->msgs, (2 * (size_t)p->count + 1) * sizeof(struct store_msg *));
    p->msgs[p->count++] = edge_frame_message(edge_question_name(q), f);
    return DUN_OK;
}

static void take_page(struct edge_client *c, struct edge_question *q, const struct edge_frame *f)
{
    const struct edge_channel *ch =
        q->range.round == LOG_NO_ROUND ? edge_channel_find(c, f->id) : NULL;
    bool evicted = (f->flags & EDGE_FLAG_EVICTED) != 0;
    if (!is_sync(q)) c->paged_ms = c->host->now_ms; /* a long walk may find nothing */
    q->page.position = edge_page_position(f);
    if ((f->flags & EDGE_FLAG_MOVED) != 0) q->page.position.moved_seq = q->range.after + 1;
    if (ch != NULL && ch->cached->log->epoch == f->epoch) {
        store_cache_moved(c->host->store, ch->cached, q->page.position.moved_seq);
        store_cache_gone(c->host->store, ch->cached, f->floor, evicted);
        if (q->page.count != 0) edge_note_stamp(c, ch->cached->group, q->page.msgs[0]);
        store_cache_extend(c->host->store, ch->cached, q->page.msgs, q->page.count);
    } else if (ch != NULL && f->epoch != 0 && f->epoch == q->range.epoch) {
        store_cache_other_log(c->host->store, ch->cached, f->epoch, f->seq);
    }
    note_fetched(c, q);
    answer(c, q, q->page);
}

dun_err edge_reads_take(struct edge_client *c, const struct edge_frame *f)
{
    DUN_ASSERT(f->type == EDGE_F_ITEM || f->type == EDGE_F_PAGE);
    struct edge_question *q = find_asked(c, f->request);
    if (q == NULL) return DUN_E_MALFORMED;
    if (f->type == EDGE_F_ITEM) return take_item(c, q, f);
    if ((f->flags & EDGE_FLAG_FAILED) != 0)
        answer(c, q, (struct log_page){.err = DUN_E_TIMEOUT});
    else
        take_page(c, q, f);
    destroy(c, q);
    return DUN_OK;
}
