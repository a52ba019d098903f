/* cluster/format.h: the format level, which says what the peers of a cluster may write.
 * Why: during a rolling upgrade, a packet, an operation or a file in a new format would stop the
 * peers of the previous release, or prevent a rollback.
 * (1) A peer reads the formats of all levels up to the highest that it knows, and gossips that one.
 * (2) A cluster begins at the highest level that all its peers know. The level rises only when the
 *     operator asks for it, and all peers know the next one (voters/level.c).
 * (3) A peer that does not know the cluster's level takes no part in it (peers/releases.c).
 * A release with new formats adds one level, and a row of enum format for each of them. */
#ifndef DUN_CLUSTER_FORMAT_H
#define DUN_CLUSTER_FORMAT_H

#include "base/id.h"

/* The numbers are on the wire and on disk. */
enum format_level {
    FORMAT_LEVEL_NONE, /* a cluster without an id, which this release opens but does not serve */
    FORMAT_LEVEL_0_3,
    FORMAT_LEVEL_0_4,
    FORMAT_LEVEL_0_5,
    FORMAT_LEVEL_NEWEST = FORMAT_LEVEL_0_5,
    FORMAT_LEVEL_MAX = 127 /* the most that a cluster id can hold */
};

enum format {
    FORMAT_WIRE_7,        /* the version of replication packets; earlier releases refuse it */
    FORMAT_DISK_3,        /* the version of the data files; earlier releases refuse it */
    FORMAT_CLOCK_FLOOR,   /* wire_frame.clock_floor_ms */
    FORMAT_RETENTION,     /* the frames of retention/retention.h */
    FORMAT_STORE_RECORDS, /* see store_allow_new_formats() */
    FORMAT_CHOSEN,        /* wire_frame.chosen */
    FORMAT_DELETIONS,     /* see store/deletion.h */
    FORMAT_SESSIONS,      /* see store/sessions/, and store/envelope.h */
    FORMAT_RELAY_ASK,     /* the bus message BUS_RELAY_ASK, which earlier releases ignore */
    FORMAT_BACKLOGS,      /* owed messages in streams and pages; see store/backlog/ */
    FORMAT_STATE_USERS,   /* the state's memory is charged to users */
    FORMAT_DISK_4,        /* the version of the data files that may hold this level's records */
    FORMAT_PRUNE,         /* the command SESSION_PRUNE */
    FORMAT_WINDOWS,       /* the commands from SESSION_SAVE_WINDOW on */
    FORMAT_CHAINS,        /* struct store_chain */
    FORMAT_ROUTES,        /* see store/sessions/route.h */
    FORMATS
};

/* Returns true if a cluster at @level may use @format. */
bool format_is_allowed(enum format format, uint32_t level);

/* A cluster's id holds the level at which it was founded. So each founder knows that level without
 * an operation, as it knows the first state of each group. */
struct dun_id format_make_cluster_id(uint64_t era, uint64_t random, uint32_t level);
uint32_t format_level_at_founding(struct dun_id cluster);

#endif
