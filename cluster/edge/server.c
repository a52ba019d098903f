/* cluster/edge/server.c: see the header. Sessions, their rounds, and the read barriers. */
#include "cluster/edge/server_internal.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "cluster/rules.h"

#include <stdio.h>

enum {
    SILENT_MS = 10000, /* then an edge's cursors go; it can open them again */
    BARRIER_AGAIN_MS = 1000,
    CLOCKS_APART_MS = 500, /* a smaller difference is not worth a number for each group */
    PLACES_MAX = 1024      /* in one tick */
};

/* Clients without the right to publish must not keep the cluster writing at full speed. */
static const struct dun_rate_limit barrier_limit = {.interval_us = 250, .burst_us = 100000};

struct edge_server *edge_server_create(struct edge_host *host)
{
    struct edge_server *s = dun_calloc(1, sizeof *s);
    s->host = host;
    return s;
}

/* ---- sessions ---- */

static bool has_name(const struct dun_map_node *node, const void *key)
{
    return strcmp(DUN_CONTAINER(node, struct edge_session, by_name)->peer.name, key) == 0;
}

static uint64_t hash_of(const struct edge_server *s, const char *name)
{
    return store_name_hash(s->host->store, dun_slice_str(name));
}

struct edge_session *edge_session_find(const struct edge_server *s, const char *name)
{
    return DUN_ITEM(dun_map_find(&s->by_name, hash_of(s, name), has_name, name),
                    struct edge_session, by_name);
}

static struct edge_session *of_origin(const struct edge_server *s, uint64_t origin)
{
    return DUN_ITEM(dun_map_get(&s->by_origin, origin), struct edge_session, by_origin);
}

static void activate(struct edge_server *s, struct edge_session *e)
{
    if (!dun_list_linked(&e->active)) dun_list_append(&s->active, &e->active);
}

static void send_packet(struct edge_server *s, struct edge_session *e)
{
    const struct log_source *feeds = s->host->feeds;
    bool starved = e->fed && feeds->host->health(feeds->host->ctx, 0).unreachable;
    struct edge_header h = {.kind = s->ready && !starved ? EDGE_DOWN : EDGE_DOWN_UNREADY,
                            .origin = e->origin,
                            .session = e->number,
                            .serial = e->serial,
                            .time_ms = e->time_ms,
                            .lag_ms =
                                dun_list_empty(&e->round) ? 0 : s->host->now_ms - e->round_ms};
    edge_stream_stamp(&e->stream, &h);
    s->host->ops->send(s->host, &e->peer, &h, dun_buf_view(&e->stream.frames));
    edge_stream_sent(&e->stream);
}

void edge_session_write(struct edge_server *s, struct edge_session *e, const struct edge_frame *f)
{
    DUN_ASSERT(f->type >= EDGE_F_CAST);
    edge_write_frame(&e->stream.frames, f);
    if (e->stream.frames.len >= DUN_PACKET_SOFT_MAX) send_packet(s, e);
    activate(s, e);
}

static void write_state(struct edge_server *s, struct edge_session *e)
{
    size_t len = sizeof s->state.lagging;
    while (len > 0 && s->state.lagging[len - 1] == 0)
        len--;
    struct edge_frame f = {.type = EDGE_F_STATE,
                           .time_ms = s->state.clock_ms + (s->host->now_ms - s->state_ms),
                           .era = s->state.era_ms,
                           .count = s->state.groups_done,
                           .heard = s->state.heard,
                           .spare = (uint64_t)(s->state.spare + DUN_VOTERS_MAX),
                           .info = dun_buf_view(&s->names),
                           .flags = (s->state.keys_full ? EDGE_FLAG_KEYS_FULL : 0U) |
                                    (s->state.changing ? EDGE_FLAG_CHANGING : 0U),
                           .data = dun_slice(s->state.lagging, len)};
    e->state_ms = s->host->now_ms;
    if (e->reads_clocks && s->clocks.len != 0) {
        edge_write_frame(&e->stream.frames, &f); /* no packet may end between the two */
        f = (struct edge_frame){.type = EDGE_F_CLOCKS, .data = dun_buf_view(&s->clocks)};
    }
    edge_session_write(s, e, &f);
}

static struct edge_session *begin(struct edge_server *s, const struct edge_peer *peer,
                                  uint64_t boot, const struct edge_header *h)
{
    DUN_ASSERT(s->open && s->by_name.count < DUN_PEERS_MAX);
    struct edge_session *e = dun_calloc(1, sizeof *e);
    e->peer = *peer;
    e->self = edge_host_is_self(s->host, peer);
    e->boot = boot;
    e->origin = h->origin;
    e->number = h->session;
    e->reads_clocks = (h->features & EDGE_READS_CLOCKS) != 0;
    e->serial = dun_prng_next(s->host->prng) | 1;
    dun_map_insert(&s->by_name, &e->by_name, hash_of(s, peer->name));
    dun_map_insert(&s->by_origin, &e->by_origin, h->origin);
    dun_list_append(&s->sessions, &e->link);
    write_state(s, e);
    return e;
}

static void free_results(struct dun_list *jobs)
{
    DUN_LIST_EACH_SAFE (job, jobs, struct edge_job, link) {
        DUN_ASSERT(job->type == EDGE_JOB_RESULT);
        dun_free(job);
    }
}

static void end(struct edge_server *s, struct edge_session *e)
{
    DUN_MAP_EACH (c, &e->cursors, struct edge_cursor, node)
        edge_cursor_close(s, c);
    DUN_LIST_EACH_SAFE (r, &e->reads, struct edge_read, in_session)
        edge_read_destroy(s, r);
    DUN_ASSERT(e->cursor_bytes == 0 && e->parked_count == 0 && e->read_count == 0);
    DUN_ASSERT(dun_list_empty(&e->news));
    free_results(&e->round);
    free_results(&e->answers);
    dun_map_deinit(&e->cursors);
    dun_map_remove(&s->by_name, &e->by_name);
    dun_map_remove(&s->by_origin, &e->by_origin);
    dun_list_remove(&e->link);
    dun_list_remove(&e->active);
    dun_buf_deinit(&e->stream.frames);
    dun_free(e);
}

static void tell_ended(struct edge_server *s, const struct edge_peer *peer, uint64_t origin,
                       uint64_t session)
{
    struct edge_header h = {.kind = EDGE_DOWN_ENDED, .origin = origin, .session = session};
    s->host->ops->send(s->host, peer, &h, dun_slice("", 0));
}

void edge_server_destroy(struct edge_server *s)
{
    DUN_LIST_EACH_SAFE (e, &s->sessions, struct edge_session, link)
        end(s, e);
    edge_recent_trim(s, true);
    DUN_ASSERT(s->cursor_count == 0 && s->topics.count == 0 && s->refills.count == 0);
    dun_map_deinit(&s->by_name);
    dun_map_deinit(&s->by_origin);
    dun_map_deinit(&s->topics);
    dun_map_deinit(&s->refills);
    dun_buf_deinit(&s->names);
    dun_buf_deinit(&s->clocks);
    dun_free(s);
}

/* Groups follow the wall clocks of their primaries, so they differ as much as those do. */
static void encode_clocks(struct edge_server *s)
{
    bool apart = false;
    s->clocks.len = 0;
    for (uint32_t g = 0; g < s->host->group_count; g++) {
        uint64_t clock_ms = s->host->ops->clock(s->host, g);
        DUN_ASSERT(clock_ms <= s->state.clock_ms);
        uint64_t behind_ms = clock_ms == 0 ? 0 : s->state.clock_ms - clock_ms;
        apart |= behind_ms >= CLOCKS_APART_MS;
        mp_write_uint(&s->clocks, behind_ms);
    }
    if (!rules_edge_knows_clocks(apart)) s->clocks.len = 0;
}

void edge_server_set(struct edge_server *s, bool open, bool ready, bool edges_exist,
                     const struct edge_state *state)
{
    bool news =
        ready != s->ready || memcmp(state->lagging, s->state.lagging, sizeof state->lagging) != 0;
    s->open = open;
    s->ready = ready;
    s->edges_exist = edges_exist;
    s->state = *state;
    s->state_ms = s->host->now_ms;
    s->names.len = 0;
    edge_write_names(&s->names, &state->names);
    if (open) encode_clocks(s);
    if (open && !news) return;
    DUN_LIST_EACH_SAFE (e, &s->sessions, struct edge_session, link) {
        if (open) {
            write_state(s, e);
        } else {
            tell_ended(s, &e->peer, e->origin, e->number);
            end(s, e);
        }
    }
    if (!open) edge_recent_trim(s, true);
}

void edge_server_link_lost(struct edge_server *s, const char *addr)
{
    DUN_LIST_EACH_SAFE (e, &s->sessions, struct edge_session, link)
        if (!e->self && strcmp(e->peer.addr, addr) == 0) end(s, e);
}

/* ---- barriers ---- */

void edge_barrier_wait(struct edge_server *s, struct edge_job *job)
{
    DUN_ASSERT(job->type != EDGE_JOB_RESULT);
    DUN_ASSERT(job->group < s->host->group_count);
    dun_list_append(&s->barriers[job->group].later, &job->link);
    s->barrier_wanted = true;
}

static void prove(struct edge_server *s, struct edge_barrier *b)
{
    DUN_ASSERT(b->request != 0);
    b->request = 0;
    s->barrier_wanted = true;
    while (!dun_list_empty(&b->covered)) {
        struct edge_job *job = DUN_ITEM(dun_list_pop(&b->covered), struct edge_job, link);
        if (job->type == EDGE_JOB_CURSOR)
            edge_cursor_place(s, DUN_CONTAINER(job, struct edge_cursor, job));
        else
            edge_session_queue(s, job);
    }
}

/* Any request of ours from b->request on proves what the barrier would. */
bool edge_server_send_barriers(struct edge_server *s)
{
    uint64_t now_ms = s->host->now_ms;
    bool wanted = s->barrier_wanted;
    s->barrier_wanted = false;
    for (uint32_t g = 0; wanted && g < s->host->group_count; g++) {
        struct edge_barrier *b = &s->barriers[g];
        bool waited = !dun_list_empty(&b->later) || !dun_list_empty(&b->covered);
        if (!waited || (b->request != 0 && now_ms < b->again_ms)) continue;
        if (!dun_rate_take(&s->barrier_rate, barrier_limit, now_ms * 1000)) {
            s->barrier_wanted = true;
            break;
        }
        if (b->request == 0) {
            b->request = s->host->ops->next_request(s->host, g);
            dun_list_splice(&b->covered, &b->later);
        }
        b->again_ms = now_ms + (s->host->ops->barrier(s->host, g) ? BARRIER_AGAIN_MS : 1);
    }
    return wanted;
}

/* ---- rounds ---- */

void edge_session_queue(struct edge_server *s, struct edge_job *job)
{
    struct edge_session *e = job->session;
    if (dun_list_empty(&e->news) && dun_list_empty(&e->answers)) e->news_ms = s->host->now_ms;
    dun_list_append(job->type == EDGE_JOB_CURSOR ? &e->news : &e->answers, &job->link);
    activate(s, e);
}

/* An answer waits while a cursor of its group is parked, or may be yet to come. */
static void begin_round(struct edge_server *s, struct edge_session *e)
{
    DUN_ASSERT(dun_list_empty(&e->round));
    e->goal = s->recent_number;
    e->round_ms = e->news_ms;
    if (!rules_edge_answers_last()) dun_list_splice(&e->round, &e->answers);
    dun_list_splice(&e->round, &e->news);
    if (!e->resumed) return;
    if (e->parked_count == 0) dun_list_splice(&e->round, &e->answers);
    DUN_LIST_EACH_SAFE (job, &e->answers, struct edge_job, link) {
        if (e->parked[job->group] != 0) continue;
        dun_list_remove(&job->link);
        dun_list_append(&e->round, &job->link);
    }
}

static void send_result(struct edge_server *s, const struct edge_result *r)
{
    DUN_ASSERT(r->job.session->result_count != 0);
    struct edge_frame f = {.type = EDGE_F_RESULT,
                           .group = r->job.group,
                           .request = r->request,
                           .err = (uint64_t)-r->err,
                           .epoch = r->epoch,
                           .seq = r->seq,
                           .flags = r->duplicate ? EDGE_FLAG_DUPLICATE : 0};
    edge_session_write(s, r->job.session, &f);
}

/* false: it has to wait for room. */
static bool do_job(struct edge_server *s, struct edge_job *job)
{
    if (job->type == EDGE_JOB_CURSOR) {
        struct edge_cursor *c = DUN_CONTAINER(job, struct edge_cursor, job);
        if (!edge_cursor_send(s, c)) return false;
        dun_list_remove(&job->link);
        if (c->next != NULL)
            edge_cursor_wake(s, c);
        else if (c->epoch == 0)
            dun_list_append(&s->unplaced, &job->link);
    } else if (job->type == EDGE_JOB_READ) {
        if (!edge_stream_room(&job->session->stream)) return false;
        struct edge_read *r = DUN_CONTAINER(job, struct edge_read, job);
        if (edge_read_send(s, r)) edge_read_destroy(s, r);
    } else {
        send_result(s, DUN_CONTAINER(job, struct edge_result, job));
        job->session->result_count--;
        dun_list_remove(&job->link);
        dun_free(job);
    }
    return true;
}

static void serve(struct edge_server *s, struct edge_session *e)
{
    struct edge_job *job;
    do {
        if (dun_list_empty(&e->round)) begin_round(s, e);
        job = DUN_ITEM(dun_list_first(&e->round), struct edge_job, link);
    } while (job != NULL && do_job(s, job));
    if (e->stream.frames.len != 0 || flow_owes(&e->stream.flow)) send_packet(s, e);
    dun_list_remove(&e->active);
}

void edge_server_flush(struct edge_server *s)
{
    while (!dun_list_empty(&s->active))
        serve(s, DUN_ITEM(dun_list_first(&s->active), struct edge_session, active));
    edge_recent_trim(s, false);
}

void edge_server_tick(struct edge_server *s)
{
    s->barrier_wanted |= !dun_list_empty(&s->sessions);
    /* Nothing says when a feed has been read far enough to place a cursor. */
    for (uint32_t n = 0; n < PLACES_MAX && !dun_list_empty(&s->unplaced); n++)
        edge_cursor_place(s, DUN_ITEM(dun_list_pop(&s->unplaced), struct edge_cursor, job.link));
    DUN_LIST_EACH_SAFE (e, &s->sessions, struct edge_session, link) {
        if (e->self || !edge_host_waited(s->host, e->heard_ms, SILENT_MS)) continue;
        s->host->ops->hang_up(s->host, &e->peer);
        end(s, e);
    }
}

/* ---- from the groups ---- */

void edge_server_applied(struct edge_server *s, uint32_t group, uint64_t op,
                         const struct store_result *r)
{
    DUN_ASSERT(group < s->host->group_count);
    if (r->msg != NULL) edge_recent_add(s, op, r->msg);
    if (r->request == 0 || r->origin != STORE_ORIGIN_BY_ID) return;
    struct edge_barrier *b = &s->barriers[group];
    if (r->origin_boot == s->host->origin && b->request != 0 && r->request >= b->request)
        prove(s, b);
    struct edge_session *e = of_origin(s, r->origin_boot);
    if (e == NULL || e->result_count == EDGE_RESULTS_MAX) return;
    struct edge_result *result = dun_malloc(sizeof *result);
    *result = (struct edge_result){.job = {.session = e, .group = group, .type = EDGE_JOB_RESULT},
                                   .request = r->request,
                                   .epoch = r->epoch,
                                   .seq = r->seq,
                                   .err = r->err,
                                   .duplicate = r->duplicate};
    e->result_count++;
    edge_session_queue(s, &result->job);
}

void edge_server_fed(struct edge_server *s, struct store_msg *m)
{
    edge_recent_add(s, 0, m);
}

void edge_server_resync(struct edge_server *s, uint32_t group)
{
    DUN_ASSERT(group < s->host->group_count);
    DUN_LIST_EACH (t, &s->watched[group], struct edge_topic, in_group) {
        DUN_LIST_EACH (c, &t->cursors, struct edge_cursor, in_topic) {
            c->compare = c->tell_gone = true;
            edge_cursor_wake(s, c);
        }
    }
}

void edge_server_view(struct edge_server *s, uint32_t group)
{
    DUN_ASSERT(group < s->host->group_count);
    struct edge_frame f = {.type = EDGE_F_VIEW, .group = group};
    DUN_LIST_EACH (e, &s->sessions, struct edge_session, link) {
        if (e->publishes[group]) edge_session_write(s, e, &f);
        e->publishes[group] = false;
    }
}

void edge_server_refused(struct edge_server *s, uint64_t origin, uint32_t group, uint64_t request,
                         dun_err err)
{
    struct edge_session *e = of_origin(s, origin);
    struct edge_frame f = {
        .type = EDGE_F_REFUSE, .group = group, .request = request, .err = (uint64_t)-err};
    if (e != NULL && edge_stream_cast_room(&e->stream)) edge_session_write(s, e, &f);
}

dun_err edge_server_cast(struct edge_server *s, const char *to_name, struct dun_slice bytes)
{
    DUN_ASSERT(bytes.len <= EDGE_CAST_MAX);
    struct edge_session *e = edge_session_find(s, to_name);
    if (e == NULL || e->self) return DUN_E_UNREADY;
    if (!edge_stream_cast_room(&e->stream)) {
        s->casts_dropped++;
        return DUN_E_OVERLOADED;
    }
    edge_session_write(s, e, &(struct edge_frame){.type = EDGE_F_CAST, .data = bytes});
    return DUN_OK;
}

/* ---- from the edges ---- */

static dun_err take_publish(struct edge_server *s, struct edge_session *e,
                            const struct edge_frame *f)
{
    struct store_op op;
    if (store_op_decode(f->data, &op) != DUN_OK || op.type != STORE_OP_PUBLISH ||
        op.origin != STORE_ORIGIN_BY_ID || op.origin_boot != e->origin || op.request == 0 ||
        store_group_of(op.publish.channel, s->host->group_count) != f->group)
        return DUN_E_MALFORMED;
    e->publishes[f->group] = true;
    dun_err refusal = s->host->ops->forward(s->host, &op, f);
    if (refusal != DUN_OK)
        edge_server_refused(s, e->origin, (uint32_t)f->group, op.request, refusal);
    return DUN_OK;
}

static dun_err take_change(struct edge_server *s, struct edge_session *e,
                           const struct edge_frame *f)
{
    bool upgrade = (f->flags & EDGE_FLAG_UPGRADE) != 0;
    struct change c = {.type = upgrade ? CHANGE_UPGRADE : CHANGE_VOTERS,
                       .force = (f->flags & EDGE_FLAG_FORCE) != 0,
                       .dry_run = (f->flags & EDGE_FLAG_DRY_RUN) != 0};
    struct change_verdict verdict;
    if (!edge_read_names(f->info, &c.names) || (!upgrade && c.names.count == 0))
        return DUN_E_MALFORMED;
    s->host->ops->change(s->host, &c, &verdict);
    write_state(s, e);
    struct edge_frame answer = {.type = EDGE_F_VERDICT,
                                .request = f->request,
                                .flags = verdict.done ? EDGE_FLAG_DONE : 0,
                                .data = dun_slice_str(verdict.code),
                                .tags = dun_slice_str(verdict.reason)};
    edge_session_write(s, e, &answer);
    return DUN_OK;
}

static dun_err take_frame(struct edge_server *s, struct edge_session *e, const struct edge_frame *f)
{
    if (f->type == EDGE_F_OPEN) return edge_cursor_open(s, e, f);
    if (f->type == EDGE_F_READ) return edge_read_begin(s, e, f);
    if (f->type == EDGE_F_PUBLISH) return take_publish(s, e, f);
    if (f->type == EDGE_F_CHANGE) return take_change(s, e, f);
    if (f->type == EDGE_F_CLOSE) {
        struct edge_cursor *c = edge_cursor_find(e, f->id);
        if (c == NULL) return DUN_E_MALFORMED;
        edge_cursor_close(s, c);
    } else if (f->type == EDGE_F_RESUMED) {
        e->resumed = true;
    } else if (f->type == EDGE_F_CAST) {
        s->host->ops->cast(s->host, e->peer.name, EDGE_HOP_FROM_EDGE, f->data);
    } else {
        return DUN_E_MALFORMED;
    }
    return DUN_OK;
}

static dun_err take_frames(struct edge_server *s, struct edge_session *e,
                           const struct edge_header *h, struct mp_reader *r)
{
    struct edge_frame f;
    dun_err err = edge_stream_take(&e->stream, h, (size_t)(r->end - r->p), s->host->now_ms);
    if (err != DUN_OK) return err;
    e->heard_ms = s->host->now_ms;
    if (h->time_ms > e->time_ms) e->time_ms = h->time_ms;
    if (e->heard_ms - e->state_ms >= EDGE_BEAT_MS / 2) write_state(s, e);
    activate(s, e);
    while ((err = edge_read_frame(r, &f)) == DUN_OK && (err = take_frame(s, e, &f)) == DUN_OK) {
    }
    return err == DUN_E_MORE ? DUN_OK : err;
}

static bool may_begin(const struct edge_server *s, const struct edge_header *h)
{
    return s->open && h->offset == 0 && h->groups == s->host->group_count &&
           s->by_name.count < DUN_PEERS_MAX && of_origin(s, h->origin) == NULL;
}

dun_err edge_server_packet(struct edge_server *s, const char *from_name, uint64_t from_boot,
                           const struct edge_header *h, struct mp_reader *frames)
{
    DUN_ASSERT(h->kind < EDGE_DOWN);
    DUN_ASSERT(h->addr.len <= DUN_ADDR_MAX);
    struct edge_peer peer = {0};
    (void)snprintf(peer.name, sizeof peer.name, "%s", from_name);
    memcpy(peer.addr, h->addr.data, h->addr.len);
    struct edge_session *e = edge_session_find(s, peer.name);
    if (e != NULL && (from_boot != e->boot || h->origin != e->origin || h->session != e->number)) {
        bool same_run = from_boot == e->boot && h->origin == e->origin;
        if (from_boot < e->boot || (same_run && h->session < e->number)) return DUN_E_STALE;
        end(s, e);
        e = NULL;
    }
    if (h->kind == EDGE_UP_BYE) {
        if (e != NULL) end(s, e);
        s->host->ops->hang_up(s->host, &peer);
        return DUN_OK;
    }
    if (e == NULL && may_begin(s, h)) e = begin(s, &peer, from_boot, h);
    dun_err err = e == NULL ? DUN_E_GONE : take_frames(s, e, h, frames);
    if (err == DUN_OK || err == DUN_E_STALE) return err;
    if (e != NULL) end(s, e);
    tell_ended(s, &peer, h->origin, h->session);
    return err == DUN_E_GONE ? DUN_OK : err;
}

/* ---- looking in ---- */

bool edge_server_in_use(const struct edge_server *s)
{
    return s->edges_exist || !dun_list_empty(&s->sessions);
}

bool edge_server_self_is_current(const struct edge_server *s)
{
    const struct edge_session *e = edge_session_find(s, s->host->name);
    return e != NULL && e->resumed && e->parked_count == 0 && e->stream.frames.len == 0 &&
           dun_list_empty(&e->round) && dun_list_empty(&e->news) && dun_list_empty(&e->answers);
}

uint32_t edge_server_edges(const struct edge_server *s, struct dun_slice channel,
                           struct edge_attached *out, uint32_t max)
{
    uint32_t count = 0;
    DUN_LIST_EACH (e, &s->sessions, const struct edge_session, link)
        if (count < max && !e->self && (channel.len == 0 || !e->resumed))
            out[count++] = (struct edge_attached){e->peer.name, !e->resumed};
    const struct edge_topic *t = channel.len == 0 ? NULL : edge_topic_find(s, channel);
    if (t == NULL) return count;
    DUN_LIST_EACH (c, &t->cursors, const struct edge_cursor, in_topic) {
        const struct edge_session *e = c->job.session;
        if (count < max && !e->self && e->resumed)
            out[count++] = (struct edge_attached){e->peer.name, false};
    }
    return count;
}

void edge_server_status(const struct edge_server *s, struct edge_status *out)
{
    out->edges = (uint32_t)s->by_name.count;
    if (out->edges != 0 && edge_session_find(s, s->host->name) != NULL) out->edges--;
    out->cursors = s->cursor_count;
    out->cursor_bytes = s->cursor_bytes;
    out->recent_bytes = s->recent_bytes;
    out->casts_dropped = s->casts_dropped;
}
