/* cluster/edge/stream.c: see the header. */
#include "cluster/edge/stream.h"

#include "base/alloc.h"
#include "base/assert.h"

enum {
    WINDOW_QUANTA = 4,
    KEEP_BYTES = 16 << 10 /* of a buffer between two packets; a voter has one for each edge */
};

struct queued_cast {
    struct dun_slist_node link;
    size_t len;
    uint8_t bytes[];
};

static struct queued_cast *pop_cast(struct edge_stream *s)
{
    struct queued_cast *cast = DUN_ITEM(dun_slist_pop(&s->casts), struct queued_cast, link);
    DUN_ASSERT(cast != NULL && s->cast_bytes >= sizeof *cast + cast->len);
    s->cast_bytes -= sizeof *cast + cast->len;
    s->casts_queued--;
    return cast;
}

void edge_stream_deinit(struct edge_stream *s)
{
    while (s->cast_bytes != 0)
        dun_free(pop_cast(s));
    for (size_t i = 0; i < DUN_COUNT(s->splits); i++) {
        dun_buf_deinit(&s->splits[i].out);
        dun_buf_deinit(&s->splits[i].in);
    }
    dun_buf_deinit(&s->joined);
    dun_buf_deinit(&s->frames);
    *s = (struct edge_stream){0};
}

void edge_stream_check(const struct edge_stream *s)
{
    uint64_t cast_bytes = 0;
    DUN_SLIST_EACH (cast, &s->casts, const struct queued_cast, link)
        cast_bytes += sizeof *cast + cast->len;
    DUN_ASSERT(s->cast_bytes == cast_bytes && cast_bytes <= EDGE_CASTS_BYTES_MAX);
    DUN_ASSERT(s->window.taken <= s->window.sent);
    DUN_ASSERT(s->reported <= s->received);
    DUN_ASSERT(s->frames.len < DUN_PACKET_SOFT_MAX);
}

/* ---- writing ---- */

uint64_t edge_stream_quantum(const struct edge_stream *s)
{
    uint64_t bytes = edge_window_bytes(&s->window) / WINDOW_QUANTA;
    if (bytes < EDGE_WINDOW_MIN / WINDOW_QUANTA) return EDGE_WINDOW_MIN / WINDOW_QUANTA;
    return bytes < DUN_PACKET_SOFT_MAX ? bytes : DUN_PACKET_SOFT_MAX;
}

bool edge_stream_room(const struct edge_stream *s, uint64_t slack)
{
    return edge_stream_written(s) - s->window.taken < edge_window_bytes(&s->window) + slack;
}

bool edge_stream_must_split(const struct edge_stream *s, size_t bytes)
{
    return bytes > 2 * edge_stream_quantum(s);
}

/* Packets are small on a narrow link, because only a whole packet is a sign of life. */
void edge_stream_write(struct edge_stream *s, const struct edge_frame *f)
{
    edge_write_frame(&s->frames, f);
    if (s->frames.len >= edge_stream_quantum(s)) s->send(s);
}

void edge_stream_write_in(struct edge_stream *s, enum edge_lane lane, const struct edge_frame *f)
{
    DUN_ASSERT(!edge_stream_is_splitting(s, lane));
    if (!edge_stream_must_split(s, f->data.len + f->tags.len + f->info.len)) {
        edge_stream_write(s, f);
        return;
    }
    DUN_ASSERT(lane < EDGE_LANES_SPLIT);
    edge_write_frame(&s->splits[lane].out, f);
    s->splits[lane].written = 0;
    edge_stream_write_part(s, lane);
}

void edge_stream_write_part(struct edge_stream *s, enum edge_lane lane)
{
    DUN_ASSERT(edge_stream_is_splitting(s, lane));
    struct edge_split *split = &s->splits[lane];
    size_t left = split->out.len - split->written;
    bool last = left <= edge_stream_quantum(s);
    struct edge_frame f = {
        .type = EDGE_F_PART,
        .id = lane,
        .flags = last ? EDGE_FLAG_DONE : 0,
        .data = dun_slice(split->out.data + split->written, last ? left : edge_stream_quantum(s))};
    split->written += f.data.len;
    edge_stream_write(s, &f);
    if (last) dun_buf_deinit(&split->out);
}

dun_err edge_stream_cast(struct edge_stream *s, struct dun_slice bytes)
{
    DUN_ASSERT(bytes.len <= EDGE_CAST_MAX);
    size_t size = sizeof(struct queued_cast) + bytes.len;
    if (s->cast_bytes + size > EDGE_CASTS_BYTES_MAX) return DUN_E_OVERLOADED;
    struct queued_cast *cast = dun_malloc(size);
    *cast = (struct queued_cast){.len = bytes.len};
    if (bytes.len != 0) memcpy(cast->bytes, bytes.data, bytes.len);
    dun_slist_append(&s->casts, &cast->link);
    s->cast_bytes += size;
    s->casts_queued++;
    return DUN_OK;
}

void edge_stream_write_cast(struct edge_stream *s)
{
    if (edge_stream_is_splitting(s, EDGE_LANE_CASTS)) {
        edge_stream_write_part(s, EDGE_LANE_CASTS);
        return;
    }
    struct queued_cast *cast = pop_cast(s);
    struct edge_frame f = {.type = EDGE_F_CAST, .data = dun_slice(cast->bytes, cast->len)};
    edge_stream_write_in(s, EDGE_LANE_CASTS, &f);
    dun_free(cast);
}

bool edge_stream_is_due(const struct edge_stream *s)
{
    return s->frames.len != 0 || s->received - s->reported >= EDGE_ACK_BYTES;
}

void edge_stream_stamp(const struct edge_stream *s, struct edge_header *h)
{
    h->offset = s->window.sent;
    h->taken = s->received;
}

void edge_stream_sent(struct edge_stream *s, uint64_t now_ms)
{
    edge_window_sent(&s->window, s->frames.len, now_ms);
    s->reported = s->received;
    s->frames.len = 0;
    if (s->frames.cap > KEEP_BYTES) dun_buf_deinit(&s->frames);
}

/* ---- reading ---- */

dun_err edge_stream_take(struct edge_stream *s, const struct edge_header *h, size_t len,
                         uint64_t now_ms)
{
    if (h->offset < s->received) return DUN_E_STALE;
    if (h->offset > s->received) return DUN_E_GONE;
    s->received += len;
    edge_window_took(&s->window, h->taken, now_ms);
    return DUN_OK;
}

dun_err edge_stream_read(struct edge_stream *s, struct mp_reader *r, struct edge_frame *out)
{
    if (s->joined.len != 0) dun_buf_deinit(&s->joined);
    dun_err e = edge_read_frame(r, out);
    if (e != DUN_OK || out->type != EDGE_F_PART) return e;
    if (out->id >= EDGE_LANES_SPLIT || out->data.len == 0) return DUN_E_MALFORMED;
    struct dun_buf *parts = &s->splits[out->id].in;
    if (parts->len + out->data.len > EDGE_FRAME_MAX) return DUN_E_MALFORMED;
    dun_buf_slice(parts, out->data);
    if ((out->flags & EDGE_FLAG_DONE) == 0) return DUN_OK;
    s->joined = *parts;
    *parts = (struct dun_buf){0};
    struct mp_reader whole = mp_reader(dun_buf_view(&s->joined));
    e = edge_read_frame(&whole, out);
    return e == DUN_OK && out->type != EDGE_F_PART && mp_at_end(&whole) ? DUN_OK : DUN_E_MALFORMED;
}
