/* cluster/outbox.h: the frames that wait for each replica, and where one packet ends.
 * Why: a group only writes frames. Headers, addresses and links are the node's business, so the
 * node turns the frames into packets afterwards.
 * (1) A packet ends with the frame that takes it past DUN_PACKET_SOFT_MAX. Cuts keep their order
 *     across replicas, so packets are numbered in the order in which their frames were written.
 * (2) The node takes all cuts after each call into a group. Flow control bounds what one call
 *     writes, and so the number of cuts. */
#ifndef DUN_CLUSTER_OUTBOX_H
#define DUN_CLUSTER_OUTBOX_H

#include "base/buf.h"
#include "cluster/flow.h"
#include "cluster/replicas.h"

enum {
    /* What flow control lets through, and a few frames that it does not count. */
    OUTBOX_CUTS_MAX = REPLICA_SLOTS * (FLOW_MAX / DUN_PACKET_SOFT_MAX + 8),
    OUTBOX_KEEP_BYTES = 256 << 10, /* a buffer that grew further is given back once it is empty */
};

struct outbox_cut {
    uint32_t to;
    size_t begin, end; /* in frames[to] */
};

/* Zero-initialise to start. */
struct outbox {
    struct dun_buf frames[REPLICA_SLOTS];
    struct flow flows[REPLICA_SLOTS];
    size_t cut[REPLICA_SLOTS]; /* end of the last cut in frames[] */
    struct outbox_cut cuts[OUTBOX_CUTS_MAX];
    uint32_t cut_count;
};

void outbox_deinit(struct outbox *o);
/* Write one frame to the end of this buffer, then call outbox_wrote(). */
struct dun_buf *outbox_frames(struct outbox *o, uint32_t to);
void outbox_wrote(struct outbox *o, uint32_t to);

/* Does flow control allow bulk data to @to? See flow.h. */
bool outbox_room(const struct outbox *o, uint32_t to);
bool outbox_spare_room(const struct outbox *o, uint32_t to);
/* The number of bytes ever written to @to. outbox_arrived(): have so many arrived, or been lost? */
uint64_t outbox_written(const struct outbox *o, uint32_t to);
bool outbox_arrived(const struct outbox *o, uint32_t to, uint64_t written);

/* The frames up to cut number @i; they stay valid until outbox_cuts_done(). */
struct dun_slice outbox_cut_frames(const struct outbox *o, uint32_t i);
void outbox_cuts_done(struct outbox *o);          /* removes the frames of all cuts */
void outbox_clear(struct outbox *o, uint32_t to); /* drops all frames for @to */

#endif
