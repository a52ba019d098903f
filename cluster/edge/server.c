/* cluster/edge/server.c: see the header. Sessions, their events, and the read barriers. */
#include "cluster/edge/server_internal.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "cluster/format.h"
#include "cluster/rules.h"
#include "store/cache.h"

#include <stdio.h>

enum {
    SILENT_MS = 10000, /* then an edge's cursors go; it can open them again */
    BARRIER_AGAIN_MS = 1000,
    REFUSALS_SLACK = 1 << 20, /* refusals cannot wait, so they get this much beyond the window */
    /* When the queues of bus messages hold CASTS_BYTES_MAX together, only short ones may grow. */
    CASTS_BYTES_MAX = 64 << 20,
    CASTS_SHORT_BYTES = 1 << 20,
    PLACES_MAX = 1024 /* in one tick */
};

struct edge_server *edge_server_create(struct edge_host *host)
{
    struct edge_server *s = dun_calloc(1, sizeof *s);
    s->host = host;
    edge_trees_init(s);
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

static struct edge_session *find_session(const struct edge_server *s, const char *name)
{
    return DUN_ITEM(dun_map_find(&s->by_name, hash_of(s, name), has_name, name),
                    struct edge_session, by_name);
}

static struct edge_session *of_origin(const struct edge_server *s, uint64_t origin)
{
    return DUN_ITEM(dun_map_get(&s->by_origin, origin), struct edge_session, by_origin);
}

static struct edge_session *begin(struct edge_server *s, const struct edge_peer *peer,
                                  uint64_t boot, const struct edge_header *h)
{
    DUN_ASSERT(s->open && s->by_name.count < DUN_PEERS_MAX);
    struct edge_session *e = dun_calloc(1, sizeof *e + s->host->group_count * sizeof *e->fences);
    e->server = s;
    e->heard_ms = s->host->now_ms;
    e->stream.send = edge_session_send_packet;
    e->peer = *peer;
    e->self = edge_host_is_self(s->host, peer);
    e->boot = boot;
    e->origin = h->origin;
    e->number = h->session;
    e->serial = dun_prng_next(s->host->prng) | 1;
    dun_map_insert(&s->by_name, &e->by_name, hash_of(s, peer->name));
    dun_map_insert(&s->by_origin, &e->by_origin, h->origin);
    dun_list_append(&s->sessions, &e->link);
    edge_session_write_state(e);
    return e;
}

/* A session may have a million cursors, so free_ended() frees them over the next steps. */
static void end(struct edge_server *s, struct edge_session *e)
{
    DUN_ASSERT(!e->ended);
    e->ended = true;
    dun_list_splice(&e->reads, &e->held_reads);
    DUN_LIST_EACH_SAFE (r, &e->reads, struct edge_read, reply.by_age)
        edge_read_destroy(r);
    DUN_ASSERT(e->read_count == 0);
    s->cursor_count -= e->cursors.count;
    s->cursor_bytes -= e->cursor_bytes;
    s->cast_bytes -= e->stream.cast_bytes;
    s->casts_dropped += edge_stream_cast_count(&e->stream);
    edge_stream_deinit(&e->stream);
    dun_map_remove(&s->by_name, &e->by_name);
    dun_map_remove(&s->by_origin, &e->by_origin);
    dun_list_remove(&e->active);
    dun_list_remove(&e->link);
    dun_list_append(&s->ended, &e->link);
    e->next_freed = dun_map_next(&e->cursors, NULL);
}

static void free_ended(struct edge_server *s)
{
    uint64_t work_max = s->host->work + EDGE_STEP_WORK;
    DUN_LIST_EACH_SAFE (e, &s->ended, struct edge_session, link) {
        edge_results_expire(e);
        while (e->next_freed != NULL && s->host->work++ < work_max) {
            struct edge_cursor *c = DUN_CONTAINER(e->next_freed, struct edge_cursor, node);
            e->next_freed = dun_map_next(&e->cursors, &c->node);
            edge_cursor_close(c);
        }
        if (e->results.count != 0 || e->cursors.count != 0) return;
        DUN_ASSERT(e->cursor_bytes == 0 && e->busy_count == 0 && e->lag_count == 0);
        dun_map_deinit(&e->cursors);
        dun_map_deinit(&e->results);
        dun_list_remove(&e->link);
        dun_free(e);
    }
}

/* What edges cost is taken from the store's history. Cursors exceed their pool while the edges of
 * a dead voter are here, and that must not evict all history. */
static void charge_store(struct edge_server *s)
{
    uint64_t bytes = s->cursor_bytes < edge_cursor_pool(s) ? s->cursor_bytes : edge_cursor_pool(s);
    bytes += s->recent_bytes + edge_tombstone_bytes(s);
    if (bytes != s->lent_bytes) store_lend(s->host->store, bytes);
    s->lent_bytes = bytes;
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
    while (!dun_list_empty(&s->ended))
        free_ended(s);
    edge_recent_trim(s, true);
    charge_store(s);
    DUN_ASSERT(s->cursor_count == 0 && s->topics.count == 0 && s->refills.count == 0);
    tree_reader_deinit(&s->trees);
    dun_map_deinit(&s->by_name);
    dun_map_deinit(&s->by_origin);
    dun_map_deinit(&s->topics);
    dun_map_deinit(&s->refills);
    dun_map_deinit(&s->tombstones);
    for (uint32_t g = 0; g < s->host->group_count; g++)
        dun_buf_deinit(&s->holds[g].requests);
    dun_buf_deinit(&s->names);
    dun_buf_deinit(&s->clocks);
    dun_free(s->skipped);
    dun_free(s);
}

void edge_server_set(struct edge_server *s, bool open, bool ready, bool edges_exist,
                     const struct edge_state *state)
{
    bool news =
        ready != s->ready || memcmp(state->lagging, s->state.lagging, sizeof state->lagging) != 0;
    s->open = open;
    s->ready = ready;
    s->edges_exist = edges_exist;
    s->had_edges |= edges_exist;
    s->state = *state;
    s->names.len = 0;
    voter_names_write(&s->names, &state->names);
    if (open && !news) return;
    DUN_LIST_EACH_SAFE (e, &s->sessions, struct edge_session, link) {
        if (open) {
            edge_session_write_state(e);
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

static void prove(struct edge_server *s, struct edge_barrier *b)
{
    DUN_ASSERT(b->request != 0);
    b->request = 0;
    s->barrier_wanted = true;
    dun_list_splice(&s->proven, &b->covered);
}

static void continue_proven(struct edge_server *s)
{
    for (uint32_t n = 0; n < EDGE_STEP_WORK && !dun_list_empty(&s->proven); n++) {
        struct edge_job *job = DUN_ITEM(dun_list_pop(&s->proven), struct edge_job, link);
        s->host->work++;
        if (job->type == EDGE_JOB_CURSOR)
            edge_cursor_place(DUN_CONTAINER(job, struct edge_cursor, job));
        else
            edge_read_proven(DUN_CONTAINER(job, struct edge_read, reply.job));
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
        if (!edge_barrier_allowed(s)) {
            s->barrier_wanted = true;
            break;
        }
        if (b->request == 0) {
            b->request = s->host->ops->next_request(s->host, g);
            dun_list_splice(&b->covered, &b->later);
        }
        b->again_ms =
            now_ms + (s->host->ops->barrier(s->host, g, dun_slice("", 0)) ? BARRIER_AGAIN_MS : 1);
    }
    wanted |= s->holds_wanted;
    edge_holds_send(s);
    return wanted;
}

/* ---- steps ---- */

static void retry_waiting(struct edge_session *e)
{
    edge_fences_retry(e);
    if (edge_watermarks_are_due(e)) edge_session_activate(e);
}

static void continue_resync(struct edge_server *s)
{
    uint64_t work_max = s->host->work + EDGE_STEP_WORK;
    if (dun_list_empty(&s->resyncing)) return;
    while (!dun_list_empty(&s->resyncing)) {
        if (s->host->work++ >= work_max) return;
        struct edge_topic *t = DUN_ITEM(dun_list_pop(&s->resyncing), struct edge_topic, in_group);
        dun_list_append(&s->watched[t->group], &t->in_group);
        edge_topic_resync(s, t);
    }
    DUN_LIST_EACH (e, &s->sessions, struct edge_session, link)
        retry_waiting(e);
}

void edge_server_flush(struct edge_server *s)
{
    continue_resync(s);
    edge_holds_continue(s);
    free_ended(s);
    continue_proven(s);
    s->host->work += tree_reader_work(&s->trees, EDGE_STEP_WORK);
    edge_sessions_serve(s);
    edge_recent_trim(s, false);
    charge_store(s);
}

bool edge_server_has_work(const struct edge_server *s)
{
    return !dun_list_empty(&s->active) || !dun_list_empty(&s->ended) ||
           !dun_list_empty(&s->resyncing) || !dun_list_empty(&s->proven) ||
           edge_recent_has_expired(s) || tree_reader_has_work(&s->trees) || s->lapping ||
           s->holds_wanted;
}

void edge_server_tick(struct edge_server *s)
{
    s->barrier_wanted |= !dun_list_empty(&s->sessions);
    if (s->cursor_count != 0) edge_holds_tick(s);
    tree_reader_tick(&s->trees, s->host->now_ms);
    /* Nothing says when a feed has been read far enough to place a cursor. */
    for (uint32_t n = 0; n < PLACES_MAX && !dun_list_empty(&s->unplaced); n++)
        edge_cursor_place(DUN_ITEM(dun_list_pop(&s->unplaced), struct edge_cursor, job.link));
    DUN_LIST_EACH_SAFE (e, &s->sessions, struct edge_session, link) {
        retry_waiting(e);
        edge_reads_expire(e);
        edge_results_expire(e);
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
    if (!edge_server_in_use(s)) {
        /* An edge that has long been taken for dead may only be frozen, and still have clients. */
        if (r->msg != NULL && r->msg->seq == 0) edge_recent_skip(s, group, op, r->msg);
        return;
    }
    if (r->msg != NULL) {
        edge_recent_add(s, op, r->msg);
        edge_trees_applied(s, op, r->msg);
    }
    if (r->request == 0 || r->origin != STORE_ORIGIN_BY_ID) return;
    struct edge_barrier *b = &s->barriers[group];
    if (r->origin_boot == s->host->origin && b->request != 0 && r->request >= b->request)
        prove(s, b);
    struct edge_session *e = of_origin(s, r->origin_boot);
    if (e != NULL) edge_result_applied(e, group, r);
}

void edge_server_fed(struct edge_server *s, struct store_msg *m)
{
    if (edge_server_in_use(s)) edge_recent_add(s, 0, m);
}

void edge_server_resync(struct edge_server *s, uint32_t group)
{
    DUN_ASSERT(group < s->host->group_count);
    tree_reader_resync(&s->trees, group);
    s->resyncs[group]++;
    dun_list_splice(&s->resyncing, &s->watched[group]);
}

void edge_server_view(struct edge_server *s, uint32_t group)
{
    DUN_ASSERT(group < s->host->group_count);
    struct edge_frame f = {.type = EDGE_F_VIEW, .group = group};
    DUN_LIST_EACH (e, &s->sessions, struct edge_session, link) {
        if (e->publishes[group]) edge_session_write(e, &f);
        e->publishes[group] = false;
    }
}

void edge_server_refused(struct edge_server *s, uint64_t origin, uint32_t group, uint64_t request,
                         dun_err err)
{
    struct edge_session *e = of_origin(s, origin);
    struct edge_frame f = {
        .type = EDGE_F_REFUSE, .group = group, .request = request, .err = (uint64_t)-err};
    if (e != NULL && edge_stream_room(&e->stream, REFUSALS_SLACK)) edge_session_write(e, &f);
}

dun_err edge_server_cast(struct edge_server *s, const char *to_name, struct dun_slice bytes)
{
    DUN_ASSERT(bytes.len <= EDGE_CAST_MAX);
    struct edge_session *e = find_session(s, to_name);
    if (e == NULL || e->self) return DUN_E_UNREADY;
    uint64_t queued = e->stream.cast_bytes;
    bool full = s->cast_bytes >= CASTS_BYTES_MAX && queued >= CASTS_SHORT_BYTES;
    dun_err err = full ? DUN_E_OVERLOADED : edge_stream_cast(&e->stream, bytes);
    s->cast_bytes += e->stream.cast_bytes - queued;
    s->casts_dropped += err != DUN_OK;
    s->work_credit++;
    edge_session_activate(e);
    return err;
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
    dun_err refusal = DUN_OK;
    /* Such a publish would end with an unknown outcome, and until then hold up its group's queue. */
    if (edge_result_would_lag(e, (uint32_t)f->group, &op))
        refusal = DUN_E_OVERLOADED;
    else if (edge_result_expect(e, (uint32_t)f->group, &op))
        refusal = s->host->ops->forward(s->host, &op, f);
    if (refusal != DUN_OK)
        edge_server_refused(s, e->origin, (uint32_t)f->group, op.request, refusal);
    return DUN_OK;
}

static dun_err take_change(struct edge_server *s, struct edge_session *e,
                           const struct edge_frame *f)
{
    struct change c;
    struct change_verdict verdict;
    struct dun_buf b = {0};
    if (!change_read(f->info, &c)) return DUN_E_MALFORMED;
    /* The host brings this server up to date, which ends every session if it may no longer serve. */
    s->host->ops->change(s->host, &c, &verdict);
    if (e->ended) return DUN_OK;
    edge_session_write_state(e);
    change_verdict_write(&b, &verdict);
    struct edge_frame answer = {.type = EDGE_F_VERDICT,
                                .request = f->request,
                                .flags = EDGE_FLAG_WHOLE,
                                .tags = dun_buf_view(&b)};
    edge_session_write(e, &answer);
    dun_buf_deinit(&b);
    return DUN_OK;
}

static dun_err take_frame(struct edge_server *s, struct edge_session *e, const struct edge_frame *f)
{
    s->host->work++;
    if (f->type == EDGE_F_PART) return DUN_OK;
    if (f->type == EDGE_F_OPEN) return edge_cursor_open(e, f);
    if (f->type == EDGE_F_READ) return edge_read_begin(e, f);
    if (f->type == EDGE_F_PUBLISH) return take_publish(s, e, f);
    if (f->type == EDGE_F_CHANGE) return take_change(s, e, f);
    if (f->type == EDGE_F_CLOSE) {
        struct edge_cursor *c = edge_cursor_find(e, f->id);
        if (c == NULL) return DUN_E_MALFORMED;
        edge_cursor_close(c);
    } else if (f->type == EDGE_F_RESUMED) {
        e->resumed = true;
        edge_fences_retry(e);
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
    if (e->heard_ms - e->state_ms >= EDGE_BEAT_MS / 2) edge_session_write_state(e);
    edge_session_activate(e);
    while (err == DUN_OK && !e->ended && (err = edge_stream_read(&e->stream, r, &f)) == DUN_OK)
        err = take_frame(s, e, &f);
    return err == DUN_E_MORE ? DUN_OK : err;
}

static bool may_begin(const struct edge_server *s, const struct edge_header *h)
{
    return s->open && h->offset == 0 && h->groups == s->host->group_count &&
           s->by_name.count < DUN_PEERS_MAX && of_origin(s, h->origin) == NULL;
}

static void reply_to_probe(struct edge_server *s, const struct edge_peer *peer,
                           const struct edge_header *probe)
{
    bool ready = s->open && s->ready && probe->groups == s->host->group_count;
    struct edge_header h = {.kind = ready ? EDGE_DOWN : EDGE_DOWN_UNREADY,
                            .origin = probe->origin,
                            .session = EDGE_PROBE};
    s->host->ops->send(s->host, peer, &h, dun_slice("", 0));
}

dun_err edge_server_packet(struct edge_server *s, const char *from_name, uint64_t from_boot,
                           const struct edge_header *h, struct mp_reader *frames)
{
    DUN_ASSERT(h->kind < EDGE_DOWN);
    DUN_ASSERT(h->addr.len <= DUN_ADDR_MAX);
    struct edge_peer peer = {0};
    (void)snprintf(peer.name, sizeof peer.name, "%s", from_name);
    memcpy(peer.addr, h->addr.data, h->addr.len);
    if (h->session == EDGE_PROBE) {
        reply_to_probe(s, &peer, h);
        return DUN_OK;
    }
    struct edge_session *e = find_session(s, peer.name);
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
    const struct edge_session *e = find_session(s, s->host->name);
    for (enum edge_lane lane = EDGE_LANE_LARGE; e != NULL && lane < EDGE_LANES; lane++)
        if (edge_lane_has_work(e, lane)) return false;
    return e != NULL && e->resumed && e->busy_count == 0 && e->stream.frames.len == 0 &&
           !e->fences_wait && dun_list_empty(&e->results_due) && dun_list_empty(&s->resyncing) &&
           !edge_watermarks_are_due(e);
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
        if (count < max && !e->self && e->resumed && !e->ended)
            out[count++] = (struct edge_attached){e->peer.name, false};
    }
    return count;
}

void edge_server_status(const struct edge_server *s, struct edge_status *out)
{
    out->edges = (uint32_t)s->by_name.count;
    if (out->edges != 0 && find_session(s, s->host->name) != NULL) out->edges--;
    out->cursors = s->cursor_count;
    out->cursor_bytes = s->cursor_bytes;
    out->recent_bytes = s->recent_bytes;
    out->casts_dropped += s->casts_dropped;
    out->work = s->host->work;
}
