/* cluster/edge/server_read.c: the pages that a voter sends to an edge.
 * A page is read from the log in one step, so it is consistent. A small one is sent in one turn.
 * Large ones queue in a lane of their own, where only the first holds messages of the log. Pages
 * from a feed's source or a tree's walk hold theirs while they queue, up to SOURCE_BYTES_MAX. */
#include "cluster/edge/server_internal.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "cluster/edge/server_log.h"
#include "cluster/rules.h"
#include "store/pattern/value_list.h"

enum {
    SOURCE_BYTES_MAX = 128 << 20,
    /* All pages that an edge may have asked for fit into half of that, if they are this small. */
    SMALL_PAGE_BYTES = SOURCE_BYTES_MAX / EDGE_READS_MAX,
    ITEMS_MAX = 4096 /* of one page from the log; the edge asks for the rest */,
    ITEM_BYTES = 32 /* of an item, beside its payload */
};

static struct edge_log log_of_read(const struct edge_read *r)
{
    const struct edge_job *job = &r->reply.job;
    return edge_log_of(job->session->server->host, job->group, dun_slice(r->name, r->name_len),
                       r->range.epoch);
}

static struct edge_cursor *cursor_of_read(const struct edge_read *r)
{
    return edge_cursor_find(r->reply.job.session, r->cursor);
}

static bool is_list(const struct edge_read *r, struct value_list *out)
{
    return value_list_from_range(dun_slice(r->name, r->name_len), &r->range, out);
}

/* A list has nothing to do with the channel that happens to have its text as a name. */
static dun_err begin_list(struct edge_read *r, const struct value_list *list)
{
    r->cursor = 0;
    if (list->fed) {
        edge_reply_after_cursor(&r->reply, NULL);
        return DUN_OK;
    }
    if (list->group >= r->reply.job.session->server->host->group_count) {
        edge_read_destroy(r);
        return DUN_E_MALFORMED;
    }
    r->reply.job.group = list->group;
    edge_barrier_wait(&r->reply.job);
    return DUN_OK;
}

static struct edge_read *create_read(struct edge_session *e, const struct edge_frame *f)
{
    const struct edge_host *host = e->server->host;
    struct edge_read *r = dun_calloc(1, sizeof *r + f->channel.len + f->data.len);
    r->reply.job = (struct edge_job){.session = e,
                                     .group = store_group_of(f->channel, host->group_count),
                                     .type = EDGE_JOB_READ};
    r->reply.request = f->request;
    r->reply.since_ms = host->now_ms;
    r->cursor = f->id;
    r->range = (struct log_range){
        .epoch = f->epoch,
        .after = f->after,
        .last = f->last,
        .count_max = f->count < ITEMS_MAX ? (uint32_t)f->count : ITEMS_MAX,
        .bytes_max = (uint32_t)f->bytes,
        .newest = (f->flags & EDGE_FLAG_NEWEST) != 0,
        .from_source = (f->flags & EDGE_FLAG_SOURCE) != 0,
        .survivors = (f->flags & EDGE_FLAG_SURVIVORS) != 0,
        .owed = (f->flags & EDGE_FLAG_OWED) != 0,
        .round = (enum log_round)(f->flags / EDGE_FLAG_ROUND_VALUES & LOG_ROUND_CHANGES),
        .after_name = dun_slice(r->name + f->channel.len, f->data.len)};
    if (f->data.len != 0) memcpy(r->name + f->channel.len, f->data.data, f->data.len);
    r->name_len = (uint8_t)f->channel.len;
    memcpy(r->name, f->channel.data, f->channel.len);
    dun_list_append(&e->held_reads, &r->reply.by_age);
    e->read_count++;
    return r;
}

dun_err edge_read_begin(struct edge_session *e, const struct edge_frame *f)
{
    DUN_ASSERT(f->type == EDGE_F_READ);
    DUN_ASSERT(f->channel.len != 0 && f->channel.len <= DUN_CHANNEL_MAX);
    if (e->read_count == EDGE_READS_MAX || f->count > EDGE_PAGE_COUNT_MAX ||
        f->bytes > EDGE_PAGE_BYTES_MAX)
        return DUN_E_MALFORMED;
    struct edge_read *r = create_read(e, f);
    struct value_list list;
    if (is_list(r, &list)) return begin_list(r, &list);
    struct edge_cursor *c = cursor_of_read(r);
    struct edge_log l = log_of_read(r);
    uint64_t named = f->last != UINT64_MAX ? f->last : f->after;
    bool known = (f->epoch == 0 || f->epoch == l.pos.epoch) && named <= l.pos.seq;
    /* Messages that the cursor has passed need not wait for its backlog. */
    bool passed = c != NULL && !l.fed && c->epoch == f->epoch && f->last <= c->seq;
    if (RULE_IF(EDGE_NEEDS_BARRIER, !known || (!l.fed && (f->flags & EDGE_FLAG_CURRENT) != 0)))
        edge_barrier_wait(&r->reply.job);
    else
        edge_reply_after_cursor(&r->reply, passed ? NULL : c);
    return DUN_OK;
}

void edge_read_proven(struct edge_read *r)
{
    edge_reply_after_cursor(&r->reply, cursor_of_read(r));
}

static void unload_page(struct edge_read *r)
{
    while (r->count != 0)
        store_msg_unref(r->msgs[--r->count]);
    dun_free(r->msgs);
    r->msgs = NULL;
    r->loaded = false;
}

void edge_read_destroy(struct edge_read *r)
{
    struct edge_session *e = r->reply.job.session;
    DUN_ASSERT(e->read_count != 0);
    if (r->refilling) {
        e->server->trees.log.ops->cancel(&e->server->trees.log, r->in_refills.hash);
        dun_map_remove(&e->server->refills, &r->in_refills);
    }
    unload_page(r);
    if (r->refilling || r->from_source) e->source_bytes -= r->range.bytes_max;
    e->read_count--;
    dun_list_remove(&r->reply.job.link);
    dun_list_remove(&r->reply.by_age);
    dun_free(r);
}

/* Otherwise the reads of one lagging channel or group would use up EDGE_READS_MAX. */
void edge_reads_expire(struct edge_session *e)
{
    DUN_LIST_EACH_SAFE (r, &e->held_reads, struct edge_read, reply.by_age) {
        if (e->server->host->now_ms - r->reply.since_ms < EDGE_READ_MS) return;
        struct edge_frame f = {
            .type = EDGE_F_PAGE, .request = r->reply.request, .flags = EDGE_FLAG_FAILED};
        edge_session_write(e, &f);
        edge_read_destroy(r);
    }
}

void edge_reads_outdate(const struct edge_cursor *c)
{
    struct dun_list_node *first = dun_list_first(&c->job.session->lanes[EDGE_LANE_PAGES]);
    struct edge_read *r = DUN_ITEM(first, struct edge_read, reply.job.link);
    if (r != NULL && r->loaded && r->end.id == c->node.hash) r->end.id = 0;
}

/* ---- pages from the log ---- */

static void add_item(struct edge_read *r, struct store_msg *m)
{
    if ((r->count & (r->count - 1)) == 0)
        r->msgs = dun_realloc(r->msgs, (2 * (size_t)r->count + 1) * sizeof(struct store_msg *));
    r->msgs[r->count++] = store_msg_ref(m);
    r->reply.job.session->server->host->work++;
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
static uint64_t load_items(struct edge_read *r, const struct edge_log *l, uint64_t last)
{
    struct store_msg *msgs[EDGE_LOG_BATCH];
    uint64_t at = r->range.newest ? newest_begin(l, &r->range, last) : r->range.after;
    uint32_t count = EDGE_LOG_BATCH;
    size_t bytes = 0;
    bool more = true, cut = false;
    if (at < edge_log_floor(l)) at = edge_log_floor(l);
    while (more && count == EDGE_LOG_BATCH) {
        count = edge_log_after(l, at, msgs, EDGE_LOG_BATCH);
        for (uint32_t i = 0; i < count; store_msg_unref(msgs[i++])) {
            more = more && msgs[i]->seq <= last && r->count < r->range.count_max &&
                   (r->range.newest || bytes <= r->range.bytes_max);
            cut |= !more && msgs[i]->seq <= last;
            if (!more) continue;
            add_item(r, msgs[i]);
            at = msgs[i]->seq;
            bytes += store_msg_payload_bytes(msgs[i]);
        }
    }
    /* A feed's log may lose messages between two looks at it. */
    bool trimmed =
        l->fed && edge_log_of(l->host, l->group, l->name, l->pos.epoch).pos.first_seq > at + 1;
    return cut || trimmed ? at : last;
}

/* What the cursor has not brought yet is for the cursor to bring. A sparse log's position also
 * moves without a message, and no cursor brings that. */
static uint64_t end_of_page(const struct edge_read *r, const struct edge_log *l)
{
    const struct edge_session *e = r->reply.job.session;
    const struct edge_cursor *c = cursor_of_read(r);
    if (l->source != NULL || c == NULL || c->epoch != l->pos.epoch) return l->pos.seq;
    bool in_parts =
        e->split_cursor == r->cursor && edge_stream_is_splitting(&e->stream, EDGE_LANE_LARGE);
    uint64_t seq = in_parts ? e->split_seq : c->seq;
    return seq < l->pos.seq ? seq : l->pos.seq;
}

/* An idle cursor has sent everything, unless a resync has yet to reach it. */
static bool cursor_is_complete(const struct edge_read *r, const struct edge_log *l)
{
    const struct edge_session *e = r->reply.job.session;
    const struct edge_cursor *c = cursor_of_read(r);
    return c != nullptr && c->in_tree && !c->busy && c->epoch == l->pos.epoch &&
           dun_list_empty(&e->server->resyncing) &&
           !edge_stream_is_splitting(&e->stream, EDGE_LANE_LARGE);
}

static void load_page(struct edge_read *r, const struct edge_log *l)
{
    uint64_t end = end_of_page(r, l);
    if (r->range.epoch == 0 || r->range.epoch == l->pos.epoch) {
        uint64_t reached = load_items(r, l, r->range.last < end ? r->range.last : end);
        if (r->range.from_source) end = reached;
    }
    r->loaded = true;
    r->end = (struct edge_frame){.type = EDGE_F_PAGE,
                                 .request = r->reply.request,
                                 .id = r->cursor,
                                 .epoch = l->pos.epoch,
                                 .seq = end,
                                 .floor = edge_log_floor(l) < end ? edge_log_floor(l) : end,
                                 .flags = edge_log_flags(l)};
    if (r->range.epoch == l->pos.epoch && r->range.after < l->pos.moved_seq)
        r->end.flags |= EDGE_FLAG_MOVED;
    if (l->source == nullptr && r->range.epoch != l->pos.epoch &&
        store_epoch_continues(l->host->store, l->group, l->name, r->range.epoch))
        r->end.flags |= EDGE_FLAG_CONTINUES;
    if (r->count == 0 && !r->range.from_source && cursor_is_complete(r, l))
        r->end.flags |= EDGE_FLAG_COMPLETE;
}

static void load_list(struct edge_read *r, const struct value_list *list)
{
    struct edge_host *host = r->reply.job.session->server->host;
    uint32_t visits = 0;
    struct log_page page = list->fed ? value_list_read_feed(host->feeds, list, &visits)
                                     : value_list_read(host->store, list, &visits);
    host->work += visits;
    r->msgs = page.msgs;
    r->count = page.count;
    r->loaded = true;
    r->end = (struct edge_frame){.type = EDGE_F_PAGE,
                                 .request = r->reply.request,
                                 .seq = page.position.seq,
                                 .flags = page.err != DUN_OK ? EDGE_FLAG_FAILED
                                                             : edge_position_flags(&page.position)};
}

/* ---- pages from a feed's source, or from a walk through a tree ---- */

static bool log_lacks(const struct edge_log *l, const struct log_range *range)
{
    if (range->after >= edge_log_floor(l) || range->after >= range->last) return false;
    struct log_query q = edge_log_query(l, range->epoch);
    struct log_span span;
    q.has_position = true;
    q.seq = range->after;
    return edge_log_locate(l, &q, &span) == LOG_FETCH_FIRST;
}

/* false: the log has all that there is. */
static bool ask_source(struct edge_server *s, struct edge_read *r, const struct edge_log *l)
{
    struct log_range range = r->range;
    if (l->source == NULL || !range.from_source || range.epoch != l->pos.epoch) return false;
    if (range.round == LOG_NO_ROUND) {
        if (!log_lacks(l, &range)) return false;
        if (range.last > edge_log_floor(l)) range.last = edge_log_floor(l);
    }
    uint64_t id = (uint64_t)EDGE_FETCH_OWNER << 56 | dun_prng_next(s->host->prng) >> 8;
    struct edge_session *session = r->reply.job.session;
    /* Most reads find far less than they may, so a crowd gets small pages instead of a refusal. */
    if (range.bytes_max > SMALL_PAGE_BYTES &&
        session->source_bytes + range.bytes_max > SOURCE_BYTES_MAX / 2)
        r->range.bytes_max = range.bytes_max = SMALL_PAGE_BYTES;
    session->source_bytes += range.bytes_max;
    dun_err e = DUN_E_OVERLOADED;
    if (session->source_bytes <= SOURCE_BYTES_MAX)
        e = l->fed && range.round != LOG_NO_ROUND
                ? walk_queue_add_part(&s->trees.queue, l->source, l->name, &range, id)
                : l->source->ops->fetch(l->source, l->name, &range, id);
    dun_list_remove(&r->reply.job.link);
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
    DUN_ASSERT(r->refilling && !r->loaded);
    dun_map_remove(&s->refills, node);
    r->refilling = false;
    r->loaded = r->from_source = true;
    /* It names no cursor, so it does not enter the cache, which shows what the voter's log has. */
    r->end = (struct edge_frame){.type = EDGE_F_PAGE, .request = r->reply.request};
    edge_job_queue(&r->reply.job, EDGE_LANE_READS);
    const struct store_position *pos = &reply->position;
    if (reply->err != DUN_OK || pos->epoch == 0) return;
    while (r->count < reply->count && r->count < r->range.count_max)
        add_item(r, reply->msgs[r->count]);
    r->end.epoch = pos->epoch;
    r->end.flags = edge_position_flags(pos);
    r->end.seq = r->count < reply->count ? reply->msgs[r->count]->seq - 1 : pos->seq;
    r->end.floor = pos->first_seq > r->range.after ? pos->first_seq - 1 : r->range.after;
}

/* ---- sending ---- */

static bool goes_at_once(const struct edge_read *r)
{
    const struct edge_session *e = r->reply.job.session;
    uint64_t bytes = 0, quantum = edge_stream_quantum(&e->stream);
    for (uint32_t i = 0; i < r->count && bytes <= quantum; i++)
        bytes += ITEM_BYTES + store_msg_payload_bytes(r->msgs[i]);
    return bytes <= quantum;
}

static void send_item(struct edge_read *r, enum edge_lane lane)
{
    struct edge_frame f = edge_frame_of(EDGE_F_ITEM, r->msgs[r->sent]);
    f.request = r->reply.request;
    if (r->end.seq != VALUE_LIST_SEQ) f.epoch = r->end.epoch;
    /* The value of a single channel keeps its link, by which `history` knows whether it follows a hole. */
    if (r->range.round != LOG_NO_ROUND && r->msgs[r->sent]->is_alias)
        f.after = f.seq - 1;
    else if (r->range.round == LOG_NO_ROUND && r->from_source)
        f.after = r->sent == 0 ? r->range.after : r->msgs[r->sent - 1]->seq;
    r->sent++;
    edge_stream_write_in(&r->reply.job.session->stream, lane, &f);
}

void edge_read_turn(struct edge_read *r, enum edge_lane lane)
{
    struct edge_session *e = r->reply.job.session;
    struct value_list list;
    DUN_ASSERT(!r->refilling);
    if (!r->loaded && is_list(r, &list)) load_list(r, &list);
    if (!r->loaded) {
        struct edge_log l = log_of_read(r);
        if (ask_source(e->server, r, &l)) return;
        load_page(r, &l);
    }
    if (lane == EDGE_LANE_READS && !goes_at_once(r)) {
        if (!r->from_source) unload_page(r);
        edge_job_queue(&r->reply.job, EDGE_LANE_PAGES);
        return;
    }
    while (r->sent < r->count) {
        send_item(r, lane);
        if (lane == EDGE_LANE_PAGES) return; /* a large page sends one item in a turn */
    }
    edge_session_write(e, &r->end);
    edge_watermarks_request(e, r->reply.job.group);
    edge_read_destroy(r);
}
