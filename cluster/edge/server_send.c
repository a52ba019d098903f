/* cluster/edge/server_send.c: a voter's packets to an edge, and which lane writes next. */
#include "cluster/edge/server_internal.h"

#include "base/assert.h"
#include "cluster/rules.h"
#include "store/cache.h"

enum {
    CURSOR_SHARE = 2,          /* the cursors of all edges get this part of the store's memory, */
    CURSOR_POOL_MIN = 1 << 20, /* and at least this */
    TURN_BYTES = 16, /* a turn counts as this much more than it writes, which may be nothing */
    BYTES_PER_WORK = 1024,
    CLOCKS_APART_MS = 500, /* a smaller difference is not worth a number for each group */
};

/* ---- packets and heartbeats ---- */

static uint64_t lag_ms_of(const struct edge_session *e)
{
    uint64_t lag_ms = e->busy_count == 0 ? 0 : e->worst_lag_ms;
    for (size_t lane = 0; lane < EDGE_LANES; lane++) {
        const struct edge_job *job = edge_first_job(&e->lanes[lane]);
        if (job == NULL || job->type != EDGE_JOB_CURSOR) continue;
        uint64_t ms = e->server->host->now_ms - DUN_CONTAINER(job, struct edge_cursor, job)->due_ms;
        if (ms > lag_ms) lag_ms = ms;
    }
    return lag_ms;
}

void edge_session_send_packet(struct edge_stream *stream)
{
    const struct edge_session *e = DUN_CONTAINER(stream, struct edge_session, stream);
    struct edge_host *host = e->server->host;
    bool starved = e->fed && host->feeds->host->health(host->feeds->host->ctx, 0).unreachable;
    struct edge_header h = {.kind = e->server->ready && !starved ? EDGE_DOWN : EDGE_DOWN_UNREADY,
                            .origin = e->origin,
                            .session = e->number,
                            .serial = e->serial,
                            .time_ms = e->time_ms,
                            .lag_ms = lag_ms_of(e),
                            .unheard_ms = host->now_ms - e->heard_ms};
    edge_stream_stamp(stream, &h);
    host->work += stream->frames.len / BYTES_PER_WORK;
    host->ops->send(host, &e->peer, &h, dun_buf_view(&stream->frames));
    edge_stream_sent(stream, host->now_ms);
}

uint64_t edge_cursor_pool(const struct edge_server *s)
{
    uint64_t bytes = store_max_memory(s->host->store) / CURSOR_SHARE;
    return bytes > CURSOR_POOL_MIN ? bytes : CURSOR_POOL_MIN;
}

/* An edge may use what the others leave of the pool, and an equal share in any case. A peer that
 * changes its role must keep all channels of its clients. */
static uint64_t cursor_budget(const struct edge_session *e)
{
    const struct edge_server *s = e->server;
    DUN_ASSERT(s->by_name.count != 0 && s->cursor_bytes >= e->cursor_bytes);
    uint64_t pool = edge_cursor_pool(s), others = s->cursor_bytes - e->cursor_bytes;
    uint64_t bytes = pool / s->by_name.count;
    if (others + bytes < pool) bytes = pool - others;
    return bytes < EDGE_CURSORS_BYTES_MAX && !e->self ? bytes : EDGE_CURSORS_BYTES_MAX;
}

/* Returns the highest of the groups' clocks, and leaves in s->clocks how far each is behind it. They are
 * read anew for each STATE, so that they hold for all messages that the edge has got before it. */
static uint64_t read_clocks(struct edge_server *s)
{
    uint64_t clocks_ms[DUN_GROUPS_MAX], highest_ms = 0, lowest_ms = UINT64_MAX;
    for (uint32_t g = 0; g < s->host->group_count; g++) {
        uint64_t ms = clocks_ms[g] = s->host->ops->clock(s->host, g);
        if (ms > highest_ms) highest_ms = ms;
        if (ms != 0 && ms < lowest_ms) lowest_ms = ms;
    }
    s->clocks.len = 0;
    bool apart = highest_ms != 0 && highest_ms - lowest_ms >= CLOCKS_APART_MS;
    for (uint32_t g = 0; RULE_IF(EDGE_KNOWS_CLOCKS, apart) && g < s->host->group_count; g++)
        mp_write_uint(&s->clocks, clocks_ms[g] == 0 ? 0 : highest_ms - clocks_ms[g]);
    return highest_ms;
}

void edge_session_write_state(struct edge_session *e)
{
    struct edge_server *s = e->server;
    size_t len = sizeof s->state.lagging;
    while (len > 0 && s->state.lagging[len - 1] == 0)
        len--;
    struct edge_frame f = {.type = EDGE_F_STATE,
                           .time_ms = read_clocks(s),
                           .era = s->state.era_ms,
                           .count = s->state.groups_done,
                           .heard = s->state.heard,
                           .spare = (uint64_t)(s->state.spare + DUN_VOTERS_MAX),
                           .info = dun_buf_view(&s->names),
                           .flags = (s->state.keys_full ? EDGE_FLAG_KEYS_FULL : 0U) |
                                    (s->state.state_full ? EDGE_FLAG_STATE_FULL : 0U) |
                                    (s->state.changing ? EDGE_FLAG_CHANGING : 0U),
                           .data = dun_slice(s->state.lagging, len)};
    f.flags |= edge_watermarks_beat(e);
    e->state_ms = s->host->now_ms;
    if (s->clocks.len != 0) {
        edge_write_frame(&e->stream.frames, &f); /* no packet may end between the two */
        f = (struct edge_frame){.type = EDGE_F_CLOCKS, .data = dun_buf_view(&s->clocks)};
    }
    edge_session_write(e, &f);
    f = (struct edge_frame){.type = EDGE_F_LOAD,
                            .count = e->lag_count,
                            .bytes = cursor_budget(e),
                            .time_ms = s->host->ops->time(s->host)};
    edge_session_write(e, &f);
    edge_session_write_progress(e);
}

/* ---- lanes ---- */

bool edge_lane_has_work(const struct edge_session *e, enum edge_lane lane)
{
    if (lane == EDGE_LANE_CASTS) return edge_stream_has_casts(&e->stream);
    return !dun_list_empty(&e->lanes[lane]) || edge_stream_is_splitting(&e->stream, lane);
}

/* Returns EDGE_LANES if none has work. */
static enum edge_lane next_lane(struct edge_session *e)
{
    enum edge_lane next = EDGE_LANES;
    if (!RULE(EDGE_PAGES_SHARE) && edge_lane_has_work(e, EDGE_LANE_PAGES)) return EDGE_LANE_PAGES;
    if (!RULE(EDGE_CURSORS_TAKE_TURNS) && edge_lane_has_work(e, EDGE_LANE_LARGE))
        return EDGE_LANE_LARGE;
    for (enum edge_lane lane = EDGE_LANE_LARGE; lane < EDGE_LANES; lane++) {
        if (!edge_lane_has_work(e, lane)) continue;
        if (e->used[lane] < e->used_min) e->used[lane] = e->used_min;
        if (next == EDGE_LANES || e->used[lane] < e->used[next]) next = lane;
    }
    if (next != EDGE_LANES) e->used_min = e->used[next];
    return next;
}

static void take_turn(struct edge_session *e, enum edge_lane lane)
{
    struct edge_job *job = edge_first_job(&e->lanes[lane]);
    uint64_t before = edge_stream_written(&e->stream);
    e->server->host->work++;
    if (lane == EDGE_LANE_CASTS) {
        e->server->cast_bytes -= e->stream.cast_bytes;
        edge_stream_write_cast(&e->stream);
        e->server->cast_bytes += e->stream.cast_bytes;
    } else if (edge_stream_is_splitting(&e->stream, lane)) {
        edge_stream_write_part(&e->stream, lane);
    } else if (job->type == EDGE_JOB_CURSOR) {
        edge_cursor_turn(DUN_CONTAINER(job, struct edge_cursor, job), lane);
    } else {
        edge_read_turn(DUN_CONTAINER(job, struct edge_read, reply.job), lane);
    }
    e->used[lane] += edge_stream_written(&e->stream) - before + TURN_BYTES;
}

static bool may_work(const struct edge_server *s)
{
    return s->host->work < s->work_max;
}

static void serve(struct edge_session *e)
{
    for (;;) {
        edge_results_send(e);
        if (!may_work(e->server) || !edge_stream_room(&e->stream, 0)) break;
        enum edge_lane lane = next_lane(e);
        if (lane == EDGE_LANES) break;
        take_turn(e, lane);
    }
    bool finished = edge_watermarks_write(e);
    dun_list_remove(&e->active);
    if (!finished || !may_work(e->server)) edge_session_activate(e); /* behind the other edges */
    if (edge_stream_is_due(&e->stream)) edge_session_send_packet(&e->stream);
}

void edge_sessions_serve(struct edge_server *s)
{
    s->work_max = s->host->work + 2 * (uint64_t)EDGE_STEP_WORK + s->work_credit;
    if (!RULE(EDGE_BOUNDS_WORK)) s->work_max = UINT64_MAX;
    s->work_credit = 0;
    while (!dun_list_empty(&s->active) && may_work(s))
        serve(DUN_ITEM(dun_list_first(&s->active), struct edge_session, active));
}
