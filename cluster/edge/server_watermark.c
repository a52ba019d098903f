/* cluster/edge/server_watermark.c: the watermarks that a voter sends to an edge with MQTT clients.
 * Cursors take turns, so a tree's messages reach the edge out of order. A watermark is the offset up to
 * which the edge has those of all its cursors. An idle cursor has everything, so that is the lowest key
 * in a heap of the busy ones, or else the tree's head.
 * No step visits all cursors. One that was busy before the watermarks or their epoch began joins the heap
 * after its next turn, and no watermark is sent until all have joined. */
#include "cluster/edge/server_internal.h"

#include "base/assert.h"
#include "cluster/rules.h"
#include "store/internal_channels.h"

enum { DELAY_MS_MAX = 100 }; /* a cursor that holds the watermark back for this long is excluded */

static uint64_t tree_head_of(const struct edge_session *e)
{
    return store_tree_head(e->server->host->store, e->watermarks.group);
}

static uint64_t tree_epoch_of(const struct edge_session *e)
{
    return store_group_first_epoch(e->server->host->store, e->watermarks.group);
}

static struct edge_cursor *lowest_cursor(const struct edge_watermarks *w)
{
    return DUN_ITEM(dun_min_heap_at(&w->heap, 0), struct edge_cursor, covered);
}

/* ---- cursors ---- */

static void turn_on(struct edge_session *e, const struct edge_topic *t)
{
    struct edge_watermarks *w = &e->watermarks;
    DUN_ASSERT(w->heap.count == 0 && w->excluded == 0 && w->session_channels == 0);
    *w = (struct edge_watermarks){.on = true, .group = t->group};
    w->epoch = tree_epoch_of(e);
    w->root_len = (uint8_t)pattern_root_len(edge_topic_name(t));
    memcpy(w->root, t->name, w->root_len);
}

static uint64_t offset_of(const struct edge_cursor *c)
{
    return c->epoch == c->job.session->watermarks.epoch ? c->seq : 0;
}

void edge_watermarks_open(struct edge_cursor *c)
{
    struct edge_session *e = c->job.session;
    struct edge_watermarks *w = &e->watermarks;
    DUN_ASSERT(c->busy);
    if (!c->in_tree) return;
    bool asks = store_is_session_channel(edge_topic_name(c->topic));
    if (asks && !w->on) turn_on(e, c->topic);
    if (!edge_cursor_has_watermarks(c)) return;
    c->asks_watermarks = asks;
    w->session_channels += asks;
    /* A cursor without a position begins at the head, so it lacks nothing that idle ones have. */
    dun_min_heap_set(&w->heap, &c->covered, c->epoch == 0 ? w->idle_seq : offset_of(c));
}

void edge_watermarks_close(struct edge_cursor *c)
{
    struct edge_watermarks *w = &c->job.session->watermarks;
    DUN_ASSERT(c->covered.place == 0);
    w->excluded -= c->excluded;
    w->session_channels -= c->asks_watermarks;
}

static void set_excluded(struct edge_cursor *c, bool excluded)
{
    struct edge_watermarks *w = &c->job.session->watermarks;
    struct edge_frame f = {
        .type = EDGE_F_LAG, .id = c->node.hash, .flags = excluded ? 0U : EDGE_FLAG_DONE};
    w->excluded = w->excluded - c->excluded + excluded;
    w->repeat |= !excluded; /* the edge ends the lag at the next watermark */
    c->excluded = excluded;
    dun_min_heap_remove(&w->heap, &c->covered);
    edge_session_write(c->job.session, &f);
}

void edge_watermarks_after_turn(struct edge_cursor *c)
{
    struct edge_session *e = c->job.session;
    if (!edge_cursor_has_watermarks(c)) return;
    if (c->excluded && !c->busy) set_excluded(c, false);
    if (c->excluded || !c->busy || e->watermarks.epoch != tree_epoch_of(e)) return;
    if (c->covered.place == 0 || c->covered.key < offset_of(c))
        dun_min_heap_set(&e->watermarks.heap, &c->covered, offset_of(c));
}

/* ---- sending ---- */

void edge_watermarks_request(struct edge_session *e, uint32_t group)
{
    if (e->watermarks.on && e->watermarks.group == group) e->watermarks.goal = tree_head_of(e);
}

/* The edge may wait for an offset that it saw at its last voter, and that this one reaches only later. */
uint64_t edge_watermarks_beat(struct edge_session *e)
{
    struct edge_watermarks *w = &e->watermarks;
    edge_watermarks_request(e, w->group);
    w->repeat = w->on;
    return w->on || !e->resumed ? EDGE_FLAG_WATERMARKS : 0U;
}

bool edge_watermarks_are_due(const struct edge_session *e)
{
    const struct edge_watermarks *w = &e->watermarks;
    return w->on && w->epoch != 0 && (w->repeat || w->sent < w->goal);
}

/* The offsets of another epoch mean nothing, so the heap is emptied. Returns false until it is empty. */
static bool follow_epoch(struct edge_session *e, uint64_t work_max)
{
    struct edge_watermarks *w = &e->watermarks;
    if (w->epoch == tree_epoch_of(e)) return true;
    while (w->heap.count != 0) {
        if (e->server->host->work++ >= work_max) return false;
        dun_min_heap_remove(&w->heap, dun_min_heap_at(&w->heap, w->heap.count - 1));
    }
    w->epoch = tree_epoch_of(e);
    w->idle_seq = w->sent = 0;
    w->goal = tree_head_of(e);
    return true;
}

/* Returns false if there are more to exclude than one step may. */
static bool exclude_late_cursors(struct edge_session *e, uint64_t work_max)
{
    struct edge_host *host = e->server->host;
    for (struct edge_cursor *c; (c = lowest_cursor(&e->watermarks)) != NULL;) {
        bool late = c->covered.key < e->watermarks.goal && host->now_ms - c->due_ms >= DELAY_MS_MAX;
        if (!RULE_IF(WATERMARK_EXCLUDES, late)) break;
        if (host->work++ >= work_max) return false;
        set_excluded(c, true);
    }
    return true;
}

static void write_watermark(struct edge_session *e)
{
    struct edge_watermarks *w = &e->watermarks;
    const struct edge_cursor *lowest = lowest_cursor(w);
    uint64_t seq = tree_head_of(e);
    if (RULE_IF(WATERMARK_WAITS, lowest != NULL) && lowest->covered.key < seq)
        seq = lowest->covered.key;
    if (seq == 0 || (seq <= w->sent && !w->repeat)) return;
    struct edge_frame f = {.type = EDGE_F_WATERMARK,
                           .epoch = w->epoch,
                           .seq = seq,
                           .channel = dun_slice(w->root, w->root_len)};
    w->sent = seq;
    w->repeat = false;
    edge_session_write(e, &f);
}

bool edge_watermarks_write(struct edge_session *e)
{
    struct edge_watermarks *w = &e->watermarks;
    uint64_t work_max = e->server->host->work + EDGE_STEP_WORK;
    if (!w->on) return true;
    if (!follow_epoch(e, work_max)) return false;
    /* A cursor that is yet to be opened, or to hear of a resync, is not counted as busy. */
    if (!e->resumed || !dun_list_empty(&e->server->resyncing)) return true;
    w->idle_seq = tree_head_of(e);
    bool all_joined = w->heap.count + w->excluded == e->fences[w->group].busy_in_trees;
    bool finished = true;
    if (all_joined && edge_watermarks_are_due(e)) {
        finished = exclude_late_cursors(e, work_max);
        write_watermark(e);
    }
    /* After the last MQTT worker has left, the next STATE tells the edge that they are off. */
    w->on = w->session_channels != 0 || w->heap.count != 0 || w->excluded != 0;
    return finished;
}
