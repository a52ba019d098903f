/* cluster/edge/server_wait.c: what a voter's jobs for an edge wait for, and what ends each wait.
 * A cursor waits for a turn in a lane. A reply first waits for the cursor of its own channel. */
#include "cluster/edge/server_internal.h"

#include "base/assert.h"
#include "cluster/rules.h"
#include "store/skips.h"

enum { WORST_LAG_KEEP_MS = 1000 };

void edge_session_activate(struct edge_session *e)
{
    if (!e->ended && !dun_list_linked(&e->active)) dun_list_append(&e->server->active, &e->active);
}

void edge_session_write(struct edge_session *e, const struct edge_frame *f)
{
    DUN_ASSERT(f->type >= EDGE_F_CAST);
    DUN_ASSERT(!e->ended);
    edge_stream_write(&e->stream, f);
    edge_session_activate(e);
}

static void move_job(struct edge_job *job, struct dun_list *to)
{
    dun_list_remove(&job->link);
    dun_list_append(to, &job->link);
}

void edge_job_queue(struct edge_job *job, enum edge_lane lane)
{
    DUN_ASSERT(job->type != EDGE_JOB_RESULT && lane != EDGE_LANE_CASTS);
    move_job(job, &job->session->lanes[lane]);
    edge_session_activate(job->session);
}

/* Clients without the right to publish must not keep the cluster writing at full speed. */
static const struct dun_rate_limit barrier_limit = {.interval_us = 250, .burst_us = 100000};

bool edge_barrier_allowed(struct edge_server *s)
{
    return dun_rate_take(&s->barrier_rate, barrier_limit, s->host->now_ms * 1000);
}

void edge_barrier_wait(struct edge_job *job)
{
    struct edge_server *s = job->session->server;
    DUN_ASSERT(job->type != EDGE_JOB_RESULT);
    DUN_ASSERT(job->group < s->host->group_count);
    move_job(job, &s->barriers[job->group].later);
    s->barrier_wanted = true;
}

static void release_reply(struct edge_reply *r)
{
    struct edge_session *e = r->job.session;
    if (r->job.type == EDGE_JOB_RESULT) {
        move_job(&r->job, &e->results_due);
        edge_session_activate(e);
        return;
    }
    dun_list_remove(&r->by_age);
    dun_list_append(&e->reads, &r->by_age);
    edge_job_queue(&r->job, EDGE_LANE_READS);
}

/* ---- fences ---- */

static void advance_fence(struct edge_session *e, struct edge_fence *f)
{
    while (f->left == 0) {
        if (!dun_list_empty(&f->covered)) edge_session_activate(e);
        dun_list_splice(&e->results_due, &f->covered);
        if (f->head_covered.epoch != 0) f->head_passed = f->head_covered;
        f->head_covered.epoch = 0;
        if (dun_list_empty(&f->later) && f->head_later.epoch == 0) return;
        /* A cursor that is yet to be opened, or to hear of a resync, is not counted as busy. */
        if (!e->resumed || !dun_list_empty(&e->server->resyncing)) {
            e->fences_wait = true;
            return;
        }
        dun_list_splice(&f->covered, &f->later);
        f->head_covered = f->head_later;
        f->head_later.epoch = 0;
        f->number++;
        f->goal = e->server->recent_number;
        f->left = f->busy;
    }
}

void edge_session_write_progress(struct edge_session *e)
{
    const struct edge_host *host = e->server->host;
    for (uint32_t g = 0; g < host->group_count; g++) {
        struct edge_fence *f = &e->fences[g];
        if (!f->has_tree) continue;
        if (f->head_seq != store_tree_head(host->store, g)) {
            f->head_seq = store_tree_head(host->store, g);
            f->head_later =
                (struct edge_progress){store_group_first_epoch(host->store, g), f->head_seq};
            advance_fence(e, f);
        }
        struct edge_frame all = {.type = EDGE_F_POSITION,
                                 .id = EDGE_ALL_CURSORS,
                                 .epoch = f->head_passed.epoch,
                                 .seq = f->head_passed.seq,
                                 .last = g};
        if (all.epoch != 0) edge_session_write(e, &all);
        f->head_passed.epoch = 0;
    }
}

void edge_fences_retry(struct edge_session *e)
{
    if (!e->fences_wait) return;
    e->fences_wait = false;
    for (uint32_t g = 0; g < e->server->host->group_count; g++)
        advance_fence(e, &e->fences[g]);
}

/* ---- cursors ---- */

void edge_cursor_set_busy(struct edge_cursor *c)
{
    struct edge_session *e = c->job.session;
    if (c->busy) return;
    c->busy = true;
    c->due_ms = e->server->host->now_ms;
    c->fence = e->fences[c->job.group].number;
    e->fences[c->job.group].busy++;
    e->fences[c->job.group].busy_in_trees += c->in_tree;
    e->busy_count++;
    if (edge_cursor_has_watermarks(c))
        dun_min_heap_set(&e->watermarks.heap, &c->covered, e->watermarks.idle_seq);
}

void edge_cursor_wake(struct edge_cursor *c)
{
    if (c->busy) return;
    edge_cursor_set_busy(c);
    edge_job_queue(&c->job, EDGE_LANE_FRESH);
}

void edge_cursor_note_lag(struct edge_cursor *c)
{
    struct edge_session *e = c->job.session;
    uint64_t now_ms = e->server->host->now_ms, lag_ms = c->busy ? now_ms - c->due_ms : 0;
    /* A cursor that jumps from one expired message to the next is just under the limit each time. */
    bool lags = lag_ms >= (c->lags ? EDGE_RECENT_MS / 2 : EDGE_RECENT_MS);
    e->lag_count = e->lag_count - c->lags + lags;
    c->lags = lags;
    if (lag_ms < e->worst_lag_ms && now_ms - e->worst_ms < WORST_LAG_KEEP_MS) return;
    e->worst_lag_ms = lag_ms;
    e->worst_ms = now_ms;
}

void edge_cursor_reached(struct edge_cursor *c, uint64_t number)
{
    DUN_ASSERT(c->busy);
    struct edge_session *e = c->job.session;
    struct edge_fence *f = &e->fences[c->job.group];
    DUN_LIST_EACH_SAFE (r, &c->replies, struct edge_reply, job.link) {
        if (r->goal > number) break;
        release_reply(r);
    }
    if (number == UINT64_MAX) {
        DUN_ASSERT(f->busy != 0 && e->busy_count != 0);
        c->busy = false;
        f->busy--;
        f->busy_in_trees -= c->in_tree;
        dun_min_heap_remove(&e->watermarks.heap, &c->covered);
        e->busy_count--;
        dun_list_remove(&c->job.link);
        edge_cursor_note_lag(c);
    }
    if (c->fence == f->number || number < f->goal) return;
    DUN_ASSERT(f->left != 0);
    c->fence = f->number;
    f->left--;
    advance_fence(e, f);
}

void edge_cursor_find_skipped(const struct edge_server *s, struct edge_cursor *c)
{
    if (s->skipped == NULL || c->epoch == 0 || c->parked || c->seeking) return;
    uint64_t op = s->skipped[store_skip_slot(c->topic->group, edge_topic_name(c->topic))];
    /* A new era may have gone back to an earlier operation. */
    if (op <= c->op || op > s->host->ops->applied(s->host, c->topic->group)) return;
    c->op = op;
    c->tell_missed = RULE(EDGE_TELLS_MISSED);
}

void edge_topic_resync(struct edge_server *s, struct edge_topic *t)
{
    if (t->resyncs == s->resyncs[t->group]) return;
    t->resyncs = s->resyncs[t->group];
    DUN_LIST_EACH (c, &t->cursors, struct edge_cursor, in_topic) {
        s->host->work++;
        c->compare = c->tell_gone = true;
        edge_cursor_find_skipped(s, c);
        edge_cursor_wake(c);
    }
}

/* ---- replies ---- */

void edge_reply_after_cursor(struct edge_reply *r, struct edge_cursor *c)
{
    struct edge_server *s = r->job.session->server;
    if (c != NULL) edge_topic_resync(s, c->topic);
    r->goal = s->recent_number;
    if (c != NULL && c->busy && RULE(EDGE_ANSWERS_LAST))
        move_job(&r->job, &c->replies);
    else
        release_reply(r);
}

void edge_reply_after_group(struct edge_reply *r)
{
    DUN_ASSERT(r->job.type == EDGE_JOB_RESULT);
    struct edge_fence *f = &r->job.session->fences[r->job.group];
    if (!RULE(EDGE_BARRIER_WAITS)) {
        release_reply(r);
        return;
    }
    move_job(&r->job, &f->later);
    advance_fence(r->job.session, f);
}
