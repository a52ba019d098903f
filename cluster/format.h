/* cluster/format.h: the format level, which says what the peers of a cluster may write.
 * Why: during a rolling upgrade, a packet, an operation or a file in a new format would stop the
 * peers of the previous release, or prevent a rollback.
 * (1) A peer reads the formats of all levels up to the highest that it knows, and gossips that one.
 * (2) A cluster begins at the highest level that all its peers know. From FORMAT_LEVEL_OLDEST, the level
 *     rises only when the operator asks for it, and all peers know the next one (voters/level.c).
 * (3) A peer that does not know the cluster's level takes no part in it (peers/releases.c).
 * A release with new formats adds one level, and writes them only once groups_level() has reached it. */
#ifndef DUN_CLUSTER_FORMAT_H
#define DUN_CLUSTER_FORMAT_H

#include "base/id.h"

/* The numbers are on the wire and on disk. */
enum format_level {
    FORMAT_LEVEL_NONE,
    FORMAT_LEVEL_OLDEST = 3, /* whose formats this release writes; migrate/ raises a lower one */
    FORMAT_LEVEL_NEWEST = 3,
    FORMAT_LEVEL_MAX = 127 /* the most that a cluster id can hold */
};

/* A cluster's id holds the level at which it was founded. So each founder knows that level without
 * an operation, as it knows the first state of each group. An odd id holds none. */
struct dun_id format_make_cluster_id(uint64_t era, uint64_t random, uint32_t level);
uint32_t format_level_at_founding(struct dun_id cluster);

#endif
