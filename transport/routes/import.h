/* transport/routes/import.h: turns a topic's records into publishes, and knows where each partition goes on.
 * Why anchors: a topic that is deleted and created again has the same offsets, and librdkafka 2.0 knows no
 * topic ids. But Kafka finds records by their time, and another log has younger ones before a known offset. */
#ifndef DUN_TRANSPORT_ROUTES_IMPORT_H
#define DUN_TRANSPORT_ROUTES_IMPORT_H

#include "transport/routes/holder.h"
#include "transport/routes/record.h"

enum {
    IMPORT_WINDOW_MAX = 1024,
    IMPORT_SURE_MS = 1500 /* A log counts as changed once all checks have said so for this long. */
};

struct import_partition {
    struct route_position position; /* after the operations that are under way */
    uint64_t newest_ms;             /* of the records that this holder has read */
    uint64_t newest_offset;         /* of the last of them that has this time */
    uint64_t doubt_ms;              /* since when the log seems changed; 0: it does not */
    uint64_t doubt_end;             /* where it ended then */
    uint64_t checks_with_records;   /* in a row, of the present log */
    bool is_unsaved;
};

/* Zero-initialise it, and set `holder`. */
struct route_import {
    struct route_holder *holder;
    struct import_partition partitions[ROUTE_PARTITIONS_MAX];
    uint32_t count; /* 0: the route is new, and import_place() must say where it begins */
    bool is_unsaved;
    bool has_first_anchor;                          /* of some partition, and it is unsaved */
    uint64_t bytes, bytes_after[IMPORT_WINDOW_MAX]; /* submitted in all, and up to each number */
    uint64_t value_ttl_ms;
    bool announces_deletions;
    uint64_t records;
    uint64_t awaited;  /* the number of a record that has yet to count; 0: there is none */
    uint64_t stuck_ms; /* since when records have been submitted, and none has counted; or 0 */
    struct dun_buf buffer;
    struct dun_log_throttle header_log;
};

/* What a partition's leader has said of its log. An offset for a time is negative if no record is that young. */
struct import_check {
    struct route_position before; /* when it was asked */
    uint64_t new_anchor_ms;
    uint64_t newest_ms; /* of the partition, if its log is in doubt; 0: `at_newest` is not needed */
    int64_t begin, end, at_anchor, at_new_anchor, at_newest;
    bool follows_records; /* the new anchor is younger than the records that this holder has read */
    bool was_missing;     /* Kafka has lacked the topic since the last check */
    bool is_read;         /* records may be waiting that Kafka no longer has */
};

/* Call it when the holder has taken the route. */
void import_begin(struct route_import *in);
/* Call it after each holder_look(). */
void import_turn(struct route_import *in, const struct route_moment *now);
void import_let_go(struct route_import *in, const struct route_moment *now);

bool import_has_room(const struct route_import *in);
void import_record(struct route_import *in, const struct route_moment *now, uint32_t partition,
                   uint64_t offset, const struct route_record *record);
/* Lets @partition go on at @next, without a message. */
void import_place(struct route_import *in, uint32_t partition, uint64_t next);

/* Returns the part of a check that is known before Kafka is asked. */
struct import_check import_ask(const struct route_import *in, const struct route_moment *now,
                               uint32_t partition);
/* Returns true if the position has moved, so that the records that were fetched are void. While the
 * partition's `doubt_ms` is set afterwards, import none of its records, and check again. */
bool import_apply_check(struct route_import *in, const struct route_moment *now, uint32_t partition,
                        const struct import_check *check);
/* Returns true while @partition's log cannot be told from another, as when it is empty. Import none of its
 * records meanwhile, and none that were fetched meanwhile. */
bool import_awaits_anchor(const struct route_import *in, uint32_t partition);
/* Call it when a check gets no answer. */
void import_fail_check(struct route_import *in, const struct route_moment *now, uint32_t partition);

#endif
