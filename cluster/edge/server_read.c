/* cluster/edge/server_read.c: the pages that a voter sends to an edge. */
#include "cluster/edge/server_internal.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "cluster/edge/server_log.h"
#include "cluster/rules.h"

dun_err edge_read_begin(struct edge_server *s, struct edge_session *e, const struct edge_frame *f)
{
    DUN_ASSERT(f->type == EDGE_F_READ);
    DUN_ASSERT(f->channel.len != 0 && f->channel.len <= DUN_CHANNEL_MAX);
    if (e->read_count == EDGE_READS_MAX || f->count > EDGE_PAGE_COUNT_MAX ||
        f->bytes > EDGE_PAGE_BYTES_MAX)
        return DUN_E_MALFORMED;
    struct edge_read *r = dun_calloc(1, sizeof *r + f->channel.len);
    r->job = (struct edge_job){.session = e,
                               .group = store_group_of(f->channel, s->host->group_count),
                               .type = EDGE_JOB_READ};
    r->request = f->request;
    r->cursor = f->id;
    r->range = (struct log_range){.epoch = f->epoch,
                                  .after = f->after,
                                  .last = f->last,
                                  .count_max = (uint32_t)f->count,
                                  .bytes_max = (uint32_t)f->bytes,
                                  .newest = (f->flags & EDGE_FLAG_NEWEST) != 0,
                                  .from_source = (f->flags & EDGE_FLAG_SOURCE) != 0};
    r->name_len = (uint8_t)f->channel.len;
    memcpy(r->name, f->channel.data, f->channel.len);
    dun_list_append(&e->reads, &r->in_session);
    e->read_count++;
    struct edge_log l = edge_log_of(s->host, r->job.group, f->channel, f->epoch);
    uint64_t named = f->last != UINT64_MAX ? f->last : f->after;
    bool known = (f->epoch == 0 || f->epoch == l.pos.epoch) && named <= l.pos.seq;
    if (!rules_edge_needs_barrier(known && (l.fed || (f->flags & EDGE_FLAG_CURRENT) == 0)))
        edge_session_queue(s, &r->job);
    else
        edge_barrier_wait(s, &r->job);
    return DUN_OK;
}

void edge_read_destroy(struct edge_server *s, struct edge_read *r)
{
    DUN_ASSERT(r->job.session->read_count != 0);
    if (r->refilling) dun_map_remove(&s->refills, &r->in_refills);
    for (uint32_t i = 0; r->refilled != NULL && i < r->refilled->count; i++)
        store_msg_unref(r->refilled->msgs[i]);
    if (r->refilled != NULL) dun_free(r->refilled->msgs);
    dun_free(r->refilled);
    r->job.session->read_count--;
    dun_list_remove(&r->job.link);
    dun_list_remove(&r->in_session);
    dun_free(r);
}

/* Where the newest messages up to @last begin that fit into @range. */
static uint64_t newest_begin(const struct edge_log *l, const struct log_range *range, uint64_t last)
{
    struct store_msg *msgs[EDGE_LOG_BATCH];
    uint32_t taken = 0, count = EDGE_LOG_BATCH;
    size_t bytes = 0;
    bool more = true;
    while (more && count == EDGE_LOG_BATCH) {
        count = edge_log_until(l, last, msgs, EDGE_LOG_BATCH);
        for (uint32_t i = count; i-- > 0; store_msg_unref(msgs[i])) {
            more = more && msgs[i]->seq > range->after && taken < range->count_max &&
                   bytes <= range->bytes_max;
            if (!more) continue;
            last = msgs[i]->prev_seq;
            bytes += store_msg_payload_bytes(msgs[i]);
            taken++;
        }
    }
    return last;
}

/* Returns the seq up to which the items are complete. */
static uint64_t send_items(struct edge_server *s, const struct edge_read *r,
                           const struct edge_log *l, uint64_t last)
{
    struct store_msg *msgs[EDGE_LOG_BATCH];
    uint64_t at = r->range.newest ? newest_begin(l, &r->range, last) : r->range.after;
    uint32_t taken = 0, count = EDGE_LOG_BATCH;
    size_t bytes = 0;
    bool more = true, cut = false;
    if (at < edge_log_floor(l)) at = edge_log_floor(l);
    while (more && count == EDGE_LOG_BATCH) {
        count = edge_log_after(l, at, msgs, EDGE_LOG_BATCH);
        for (uint32_t i = 0; i < count; store_msg_unref(msgs[i++])) {
            more = more && msgs[i]->seq <= last && taken < r->range.count_max &&
                   (r->range.newest || bytes <= r->range.bytes_max);
            cut |= !more && msgs[i]->seq <= last;
            if (!more) continue;
            struct edge_frame f = edge_frame_of(EDGE_F_ITEM, msgs[i]);
            f.request = r->request;
            f.epoch = l->pos.epoch;
            edge_session_write(s, r->job.session, &f);
            at = msgs[i]->seq;
            bytes += store_msg_payload_bytes(msgs[i]);
            taken++;
        }
    }
    /* A feed's log may lose messages between two looks at it. */
    bool trimmed =
        l->fed && edge_log_of(s->host, l->group, l->name, l->pos.epoch).pos.first_seq > at + 1;
    return cut || trimmed ? at : last;
}

/* ---- pages from a feed's source ---- */

/* false: the log has all that there is. */
static bool ask_source(struct edge_server *s, struct edge_read *r, const struct edge_log *l)
{
    struct log_source *feeds = s->host->feeds;
    struct log_range range = r->range;
    if (!l->fed || !range.from_source || range.epoch != l->pos.epoch ||
        range.after >= edge_log_floor(l) || range.after >= range.last)
        return false;
    struct log_query q = edge_log_query(l, range.epoch);
    struct log_span span;
    q.has_position = true;
    q.seq = range.after;
    if (edge_log_locate(l, &q, &span) != LOG_FETCH_FIRST) return false;
    if (range.last > edge_log_floor(l)) range.last = edge_log_floor(l);
    uint64_t id = (uint64_t)EDGE_FETCH_OWNER << 56 | dun_prng_next(s->host->prng) >> 8;
    dun_err e = feeds->ops->fetch(feeds, l->name, &range, id);
    dun_list_remove(&r->job.link);
    dun_map_insert(&s->refills, &r->in_refills, id);
    r->refilling = true;
    if (e != DUN_OK) edge_server_refilled(s, &(struct log_page){.cookie = id, .err = e});
    return true;
}

void edge_server_refilled(struct edge_server *s, const struct log_page *reply)
{
    struct dun_map_node *node = dun_map_get(&s->refills, reply->cookie);
    if (node == NULL) return; /* its session has ended */
    struct edge_read *r = DUN_CONTAINER(node, struct edge_read, in_refills);
    DUN_ASSERT(r->refilling && r->refilled == NULL);
    struct log_page *page = r->refilled = dun_calloc(1, sizeof *page);
    dun_map_remove(&s->refills, node);
    r->refilling = false;
    edge_session_queue(s, &r->job);
    if (reply->err != DUN_OK) return;
    page->position = reply->position;
    if (page->position.first_seq <= r->range.after) page->position.first_seq = r->range.after + 1;
    page->msgs = dun_calloc((size_t)reply->count + 1, sizeof(struct store_msg *));
    for (; page->count < reply->count && page->count < r->range.count_max; page->count++)
        page->msgs[page->count] = store_msg_ref(reply->msgs[page->count]);
    if (page->count < reply->count) page->position.seq = reply->msgs[page->count]->seq - 1;
}

static void send_refilled(struct edge_server *s, const struct edge_read *r)
{
    const struct log_page *page = r->refilled;
    for (uint32_t i = 0; i < page->count; i++) {
        struct edge_frame f = edge_frame_of(EDGE_F_ITEM, page->msgs[i]);
        f.request = r->request;
        f.epoch = page->position.epoch;
        f.after = i == 0 ? r->range.after : page->msgs[i - 1]->seq;
        edge_session_write(s, r->job.session, &f);
    }
    /* It names no cursor, so it does not enter the cache, which shows what the voter's log has. */
    struct edge_frame f = {.type = EDGE_F_PAGE,
                           .request = r->request,
                           .epoch = page->position.epoch,
                           .seq = page->position.seq,
                           .floor = page->position.epoch == 0 ? 0 : page->position.first_seq - 1};
    edge_session_write(s, r->job.session, &f);
}

bool edge_read_send(struct edge_server *s, struct edge_read *r)
{
    DUN_ASSERT(!r->refilling);
    if (r->refilled != NULL) {
        send_refilled(s, r);
        return true;
    }
    struct edge_log l =
        edge_log_of(s->host, r->job.group, dun_slice(r->name, r->name_len), r->range.epoch);
    if (ask_source(s, r, &l)) return false;
    const struct edge_cursor *c = edge_cursor_find(r->job.session, r->cursor);
    /* What has come since the round began is for the cursor to bring. A feed's position also moves
     * without a message, and no cursor brings that. */
    bool has_cursor = !l.fed && c != NULL && c->epoch == l.pos.epoch && c->seq < l.pos.seq;
    uint64_t end = has_cursor ? c->seq : l.pos.seq;
    if (r->range.epoch == 0 || r->range.epoch == l.pos.epoch) {
        uint64_t reached = send_items(s, r, &l, r->range.last < end ? r->range.last : end);
        if (r->range.from_source) end = reached;
    }
    struct edge_frame f = {.type = EDGE_F_PAGE,
                           .request = r->request,
                           .id = r->cursor,
                           .epoch = l.pos.epoch,
                           .seq = end,
                           .floor = edge_log_floor(&l) < end ? edge_log_floor(&l) : end,
                           .flags = edge_log_flags(&l)};
    if (r->range.epoch == l.pos.epoch && r->range.after < l.pos.moved_seq)
        f.flags |= EDGE_FLAG_MOVED;
    edge_session_write(s, r->job.session, &f);
    return true;
}
