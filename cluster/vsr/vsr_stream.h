/* cluster/vsr/vsr_stream.h: a snapshot sent as a stream (store/stream.h), both ends.
 * Why: with one chunk a round trip, a busy group outruns its snapshot. So the donor sends as fast as
 * flow control allows, and the stream carries the operations that commit meanwhile.
 * A stream holds only committed state, which is the same in every view. So it goes on through view
 * changes, and vsr_transfer.c decides whether its result may be used.
 * (1) A stream ends if the link is faster than the group's writes.
 * (2) One flush writes about VSR_STREAM_STEP_BYTES, and the donor keeps only the chunks in flight.
 * (3) The numbers of a donor's streams rise within its life, so a late chunk starts nothing. */
#ifndef DUN_CLUSTER_VSR_VSR_STREAM_H
#define DUN_CLUSTER_VSR_VSR_STREAM_H

#include "cluster/vsr/vsr.h"
#include "store/stream.h"

enum {
    VSR_STREAM_WINDOW = 256, /* chunks of one stream in flight; flow control allows fewer */
    VSR_STREAM_STEP_BYTES = 512 << 10, /* written to one voter in one flush */
    VSR_STREAM_KEEP_MS = 10000,        /* a stream that nobody asks for is dropped after this */
    VSR_STREAM_PREFER_MS = 1000,       /* after its last chunk, a donor is preferred for so long */
};

/* The receiving end. A group has at most one. */
struct vsr_stream_in {
    struct store_stream_in *reader;
    uint32_t peer;
    uint64_t id;
    uint64_t next;                             /* the chunk that is read next */
    struct vsr_view view;                      /* the donor's highest, as far as its chunks show */
    uint64_t chunk_ms;                         /* when we last read a chunk */
    uint64_t wanted_ms;                        /* when we last fetched from the donor */
    struct dun_blob *early[VSR_STREAM_WINDOW]; /* chunks that overtook others, by number */
};

/* ---- the donor (vsr_stream_out.c) ---- */

/* Queues a stream for @to, unless it has one, and tells @to that it is coming.
 * @first_op  the operation that @to asked for */
void vsr_stream_offer(struct vsr *v, uint32_t to, uint64_t first_op);
void vsr_stream_acked(struct vsr *v, uint32_t from, const struct wire_frame *f);
void vsr_stream_out_tick(struct vsr *v);
void vsr_stream_out_drop(struct vsr *v, uint32_t to);
/* The first operation that a stream still has to send; UINT64_MAX: none. */
uint64_t vsr_stream_out_needs(const struct vsr *v);

/* ---- the receiver (vsr_stream_in.c) ---- */

/* Reads a CHUNK and acknowledges it. @wanted: may it begin a new stream? */
void vsr_stream_recv(struct vsr *v, uint32_t from, const struct wire_frame *f, bool wanted);
void vsr_stream_in_drop(struct vsr *v);
/* Replaces the group's state by that of the stream, which must have ended. */
void vsr_stream_install(struct vsr *v);
/* The voter whose stream is arriving, or has just arrived; REPLICA_NONE: none. */
uint32_t vsr_stream_donor(const struct vsr *v);

#endif
