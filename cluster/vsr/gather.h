/* cluster/vsr/gather.h: lets one sync of the log serve the packets of all busy sources.
 * Why: the first packet to arrive would start a batch, and the others would need one more.
 * A source is a primary, or an origin of publishes if one primary leads all groups.
 * (1) A source is busy if it had GATHER_BUSY_OPS operations in one of the last two batches.
 * (2) Nothing waits unless the last batch had a busy source, so a lone publish never does.
 * (3) The disk is idle for no longer than that batch took, and for GATHER_MS at most. */
#ifndef DUN_CLUSTER_VSR_GATHER_H
#define DUN_CLUSTER_VSR_GATHER_H

#include <stdbool.h>
#include <stdint.h>

enum { GATHER_BUSY_OPS = 4, GATHER_MS = 2, GATHER_SOURCES = 64 };

/* Zero-initialise to start. The sets have a bit for each source. */
struct gather {
    uint32_t ops[GATHER_SOURCES]; /* of each source, in the next batch */
    uint64_t busy;                /* in the last batch */
    uint64_t missing;             /* busy sources that have nothing in the next batch yet */
    uint64_t until_ms;
    bool has_ops; /* the next batch has any */
    bool waits;   /* a batch is due, and gather_waits() must be asked again by until_ms */
};

void gather_appended(struct gather *g, uint32_t source);
void gather_taken(struct gather *g);
void gather_synced(struct gather *g, uint64_t now_ms, uint64_t took_ms);
bool gather_waits(struct gather *g, uint64_t now_ms, bool batch_is_due);

#endif
