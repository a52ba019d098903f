/* cluster/edge/stream.h: one end of an edge's session, as a stream of frames.
 * Why lanes: the link delivers in order, so whatever is written delays all that follows. Each kind of
 * traffic therefore has a lane, and writes about one quantum in its turn, while the window has
 * room. A frame that is much larger than a quantum goes in parts, between which other lanes write.
 * (1) Each lane splits at most one frame at a time, and writes no other until its last part.
 * (2) Bus messages wait in a queue of at most EDGE_CASTS_BYTES_MAX, and keep their order. */
#ifndef DUN_CLUSTER_EDGE_STREAM_H
#define DUN_CLUSTER_EDGE_STREAM_H

#include "cluster/edge/frame.h"
#include "cluster/edge/window.h"

enum { EDGE_CASTS_BYTES_MAX = 16 << 20 };

/* The numbers of the lanes that split frames are on the wire. */
enum edge_lane {
    EDGE_LANE_LARGE, /* live messages, or upwards publishes, that have to be split */
    EDGE_LANE_PAGES, /* pages that are larger than a quantum, one after the other */
    EDGE_LANE_CASTS,
    EDGE_LANES_SPLIT,
    EDGE_LANE_FRESH = EDGE_LANES_SPLIT, /* cursors that had nothing to send until now */
    EDGE_LANE_BUSY,                     /* cursors that need more than one turn */
    EDGE_LANE_READS,                    /* pages that may fit into one quantum */
    EDGE_LANES
};

/* Zero-initialise, and set `send`. */
struct edge_stream {
    /* Sends `frames` as a packet, between edge_stream_stamp() and edge_stream_sent(). */
    void (*send)(struct edge_stream *s);
    struct edge_window window;
    uint64_t received, reported; /* bytes of frames; of these, acknowledged */
    struct dun_buf frames;       /* not sent yet */
    struct edge_split {
        struct dun_buf out, in; /* the encoded frames that are being sent and received */
        size_t written;         /* of `out` */
    } splits[EDGE_LANES_SPLIT];
    struct dun_buf joined; /* the last frame that came in parts, until the next is read */
    struct dun_slist casts;
    uint64_t cast_bytes, casts_queued;
};

void edge_stream_deinit(struct edge_stream *s); /* also zeroes it */
/* Asserts that the byte counts agree, and that no full packet waits. */
void edge_stream_check(const struct edge_stream *s);

/* ---- writing ---- */

static inline uint64_t edge_stream_written(const struct edge_stream *s)
{
    return s->window.sent + s->frames.len;
}

uint64_t edge_stream_quantum(const struct edge_stream *s);
/* Returns true if less than the window and @slack bytes are in flight. */
bool edge_stream_room(const struct edge_stream *s, uint64_t slack);
/* Returns true if a frame with @bytes of payload has to go in parts. */
bool edge_stream_must_split(const struct edge_stream *s, size_t bytes);
void edge_stream_write(struct edge_stream *s, const struct edge_frame *f);
/* Writes @f, or if it has to be split, its first part. */
void edge_stream_write_in(struct edge_stream *s, enum edge_lane lane, const struct edge_frame *f);
void edge_stream_write_part(struct edge_stream *s, enum edge_lane lane); /* the next part */

static inline bool edge_stream_is_splitting(const struct edge_stream *s, enum edge_lane lane)
{
    return lane < EDGE_LANES_SPLIT && s->splits[lane].out.len != 0;
}

/* Returns the number of bus messages that have not been written whole. */
static inline uint64_t edge_stream_cast_count(const struct edge_stream *s)
{
    return s->casts_queued + edge_stream_is_splitting(s, EDGE_LANE_CASTS);
}

static inline bool edge_stream_has_casts(const struct edge_stream *s)
{
    return edge_stream_cast_count(s) != 0;
}

/* Queues a bus message. Errors: DUN_E_OVERLOADED. */
dun_err edge_stream_cast(struct edge_stream *s, struct dun_slice bytes) DUN_MUST_USE;
void edge_stream_write_cast(struct edge_stream *s); /* the next bus message, or its next part */

/* Returns true if frames wait, or the other end waits for an acknowledgement. */
bool edge_stream_is_due(const struct edge_stream *s);
/* Completes @h for a packet with all frames that wait; call edge_stream_sent() after it. */
void edge_stream_stamp(const struct edge_stream *s, struct edge_header *h);
void edge_stream_sent(struct edge_stream *s, uint64_t now_ms);

/* ---- reading ---- */

/* Takes a packet with @len bytes of frames.
 * Errors: DUN_E_STALE it has come before; DUN_E_GONE one before it is missing. */
dun_err edge_stream_take(struct edge_stream *s, const struct edge_header *h, size_t len,
                         uint64_t now_ms) DUN_MUST_USE;
/* As edge_read_frame(), but in place of a last PART it returns the whole frame, which is valid until
 * the next call. Earlier PARTs are returned as they are. */
dun_err edge_stream_read(struct edge_stream *s, struct mp_reader *r,
                         struct edge_frame *out) DUN_MUST_USE;

#endif
