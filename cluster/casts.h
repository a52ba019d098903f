/* cluster/casts.h: the bus messages that wait for each replica.
 * Why: they share a link with the heartbeats, so a burst of them must obey flow control (flow.h).
 * (1) The messages for one replica leave in order, and only for the boot that they were meant for.
 * (2) They use the spare room of the window. If publishes leave none, they still get a small share
 *     of each round trip.
 * (3) A queue holds at most CASTS_BYTES_MAX. Every message that is not sent is counted. */
#ifndef DUN_CLUSTER_CASTS_H
#define DUN_CLUSTER_CASTS_H

#include "base/list.h"
#include "cluster/outbox.h"

enum {
    CASTS_BYTES_MAX = 16 << 20,
    CASTS_SILENT_MS = 2000 /* how long messages wait for a replica that is no longer heard */
};

struct cast_queue {
    struct dun_slist messages;
    size_t bytes;
    uint64_t boot;
    uint64_t until_ms;  /* the replica counts as absent from then on */
    size_t share_used;  /* bytes written since the window last had spare room; see (2) */
    uint64_t share_end; /* outbox_written() after the last of those */
};

/* Zero-initialise to start. */
struct casts {
    struct cast_queue queues[REPLICA_SLOTS];
    uint64_t dropped;
};

/* Reports who is in the slot @to, and whether it is heard. Call it before the next two. */
void casts_note_peer(struct casts *c, uint32_t to, uint64_t boot, bool heard, uint64_t now_ms);
void casts_add(struct casts *c, uint32_t to, struct dun_slice bytes);
/* Writes as many messages as flow control allows. */
void casts_write(struct casts *c, uint32_t to, struct outbox *o);
void casts_deinit(struct casts *c);

#endif
