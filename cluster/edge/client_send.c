/* cluster/edge/client_send.c: what an edge writes to its voter, and in which order.
 * Publishes go first, and may exceed the window a little. All else is bulk data, whose kinds take
 * turns. One turn may always be in flight, so publishes do not starve it. */
#include "cluster/edge/client_internal.h"

#include "cluster/rules.h"

enum {
    /* A publish waits while the voter opens the channels that were named before it. So those in
     * flight are limited to a few milliseconds of the voter's work, beyond what the link holds. */
    RESUME_BYTES = 64 << 10,
    RESUME_BYTES_PER_MS = 4 << 10,
    RESUME_QUEUE_MS = 2 * EDGE_QUEUE_MS, /* more than a full link adds to a round trip */
    PUBLISH_QUANTA = 2,                  /* beyond the window */
};

enum bulk { BULK_WANTED, BULK_RESUME, BULK_READS, BULK_CASTS, BULK_PARTS, BULK_KINDS };

struct edge_header edge_client_header(const struct edge_client *c)
{
    DUN_ASSERT(c->connected);
    struct edge_header h = {.kind = EDGE_UP,
                            .origin = c->host->origin,
                            .session = c->session,
                            .time_ms = c->host->now_ms,
                            .features = EDGE_EXTENDED,
                            .groups = c->host->group_count,
                            .addr = dun_slice_str(c->host->addr)};
    edge_stream_stamp(&c->stream, &h);
    return h;
}

void edge_client_send_packet(struct edge_stream *stream)
{
    const struct edge_client *c = DUN_CONTAINER(stream, struct edge_client, stream);
    struct edge_header h = edge_client_header(c);
    c->host->ops->send(c->host, &c->voter, &h, dun_buf_view(&stream->frames));
    edge_stream_sent(stream, c->host->now_ms);
}

static bool takes_requests(const struct edge_client *c)
{
    return c->resumed || RULE(EDGE_BUSY_FIRST);
}

/* ---- bulk data ---- */

static bool is_waiting(const struct edge_client *c, enum bulk kind)
{
    switch (kind) {
    case BULK_WANTED: return !dun_list_empty(&c->wanted);
    case BULK_RESUME: return !c->resumed;
    case BULK_READS: return takes_requests(c) && edge_reads_are_due(c);
    case BULK_CASTS: return edge_stream_has_casts(&c->stream);
    case BULK_PARTS: return edge_stream_is_splitting(&c->stream, EDGE_LANE_LARGE);
    case BULK_KINDS: break;
    }
    DUN_UNREACHABLE();
}

static void write_bulk(struct edge_client *c, enum bulk kind)
{
    switch (kind) {
    case BULK_WANTED: edge_channels_send_wanted(c); return;
    case BULK_RESUME: edge_channels_resume(c); return;
    case BULK_READS: edge_reads_send(c); return;
    case BULK_CASTS: edge_stream_write_cast(&c->stream); return;
    case BULK_PARTS:
        edge_stream_write_part(&c->stream, EDGE_LANE_LARGE);
        c->split_end = edge_stream_written(&c->stream);
        return;
    case BULK_KINDS: break;
    }
    DUN_UNREACHABLE();
}

/* Returns BULK_KINDS if none can go now. */
static enum bulk next_bulk(const struct edge_client *c)
{
    uint64_t taken = c->stream.window.taken;
    if (!c->connected || (taken < c->bulk_end && !edge_stream_room(&c->stream, 0)))
        return BULK_KINDS;
    for (uint32_t i = 0; i < BULK_KINDS; i++) {
        enum bulk kind = (enum bulk)((c->bulk_turn + i) % BULK_KINDS);
        bool paced = kind == BULK_RESUME && c->resume.end >= taken + c->resume.bytes;
        if (!paced && is_waiting(c, kind)) return kind;
    }
    return BULK_KINDS;
}

bool edge_client_has_work(const struct edge_client *c)
{
    return next_bulk(c) != BULK_KINDS;
}

/* When a voter dies, all its edges name their channels at once, and the other voters' heartbeats wait
 * behind that work. So each edge starts slowly, and keeps only as fast a pace as its voter does. */
static void pace_resume(struct edge_client *c)
{
    struct edge_resume *r = &c->resume;
    const struct edge_window *w = &c->stream.window;
    if (r->timed == 0 || w->taken < r->timed) return;
    r->timed = 0;
    bool prompt = c->host->now_ms - r->timed_ms <= w->base_ms * 3 / 2 + RESUME_QUEUE_MS;
    uint64_t bytes = prompt ? 2 * r->bytes : r->bytes / 2;
    uint64_t most = RESUME_BYTES + w->base_ms * RESUME_BYTES_PER_MS;
    r->bytes = bytes < EDGE_ACK_BYTES ? EDGE_ACK_BYTES : bytes < most ? bytes : most;
}

static void end_resume_turn(struct edge_client *c)
{
    c->resume.end = c->bulk_end;
    if (c->resume.timed != 0) return;
    c->resume.timed = c->bulk_end;
    c->resume.timed_ms = c->host->now_ms;
}

void edge_client_flush(struct edge_client *c)
{
    pace_resume(c);
    uint64_t work_max = c->host->work + EDGE_STEP_WORK;
    for (enum bulk kind; c->host->work < work_max && (kind = next_bulk(c)) != BULK_KINDS;) {
        uint64_t turn = edge_stream_quantum(&c->stream);
        if (kind == BULK_RESUME && c->resume.bytes < turn) turn = c->resume.bytes;
        uint64_t turn_end = edge_stream_written(&c->stream) + turn;
        do {
            write_bulk(c, kind);
            c->bulk_end = edge_stream_written(&c->stream);
        } while (++c->host->work < work_max && c->bulk_end < turn_end && is_waiting(c, kind));
        if (kind == BULK_RESUME) end_resume_turn(c);
        c->bulk_turn = kind + 1;
    }
    if (c->connected && edge_stream_is_due(&c->stream)) edge_client_send_packet(&c->stream);
}

/* ---- for the node ---- */

bool edge_client_publish(struct edge_client *c, uint32_t group, uint64_t after, struct dun_slice op)
{
    DUN_ASSERT(group < c->host->group_count);
    struct edge_stream *s = &c->stream;
    struct edge_frame f = {.type = EDGE_F_PUBLISH, .group = group, .after = after, .data = op};
    struct store_op decoded;
    bool large = edge_stream_must_split(s, op.len);
    if (!c->connected || !takes_requests(c) ||
        !edge_stream_room(s, PUBLISH_QUANTA * edge_stream_quantum(s)))
        return false;
    if (edge_stream_is_splitting(s, EDGE_LANE_LARGE) && (large || group == c->split_group))
        return false;
    /* A subscription that came before the publish must get it, so its OPEN goes first. */
    if ((!c->resumed || !dun_list_empty(&c->wanted)) && store_op_decode(op, &decoded) == DUN_OK)
        edge_channel_send(c, edge_channel_named(c, edge_subject_of(&decoded)));
    if (!large) {
        edge_client_write(c, &f);
        return true;
    }
    c->split_group = group;
    edge_stream_write_in(s, EDGE_LANE_LARGE, &f);
    while (is_waiting(c, BULK_PARTS) && edge_stream_room(s, 0))
        write_bulk(c, BULK_PARTS);
    return true;
}

uint64_t edge_client_written(const struct edge_client *c)
{
    return edge_stream_written(&c->stream);
}

bool edge_client_arrived(const struct edge_client *c, uint32_t group, uint64_t written)
{
    uint64_t taken = c->stream.window.taken;
    bool in_parts = is_waiting(c, BULK_PARTS) || taken < c->split_end;
    return taken >= written && !(in_parts && group == c->split_group);
}

dun_err edge_client_cast(struct edge_client *c, struct dun_slice bytes)
{
    if (!c->connected || c->source != EDGE_SOURCE_VOTER) return DUN_E_UNREADY;
    return edge_stream_cast(&c->stream, bytes);
}

bool edge_client_change(struct edge_client *c, uint64_t request, const struct change *change)
{
    struct dun_buf b = {0};
    if (!c->connected || c->serial == 0) return false;
    change_write(&b, change);
    struct edge_frame f = {.type = EDGE_F_CHANGE,
                           .request = request,
                           .flags = EDGE_FLAG_WHOLE,
                           .info = dun_buf_view(&b)};
    edge_client_write(c, &f);
    dun_buf_deinit(&b);
    return true;
}
