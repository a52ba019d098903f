/* store/journal/journal_count.h: counts the messages in the files of a data directory, and keeps none.
 * Why: a backup runs beside its peer, often under the same memory limit. */
#ifndef DUN_STORE_JOURNAL_JOURNAL_COUNT_H
#define DUN_STORE_JOURNAL_JOURNAL_COUNT_H

#include "store/journal/shrink.h"

/* Channels that share a counter seem to be removed together, so a count can be too low. */
enum { JOURNAL_COUNTERS = 1 << 17 };

/* Set the first four fields for each snapshot, and zero the others. */
struct journal_count {
    struct shrink_census *census; /* gets each message of the history, unless it is NULL */
    uint32_t group;
    const struct store *store; /* hashes the names */
    uint32_t *lengths; /* [JOURNAL_COUNTERS]: the messages of a channel in all files so far */
    uint64_t op;       /* the last operation that the snapshot holds */
    uint64_t messages;
    uint64_t removed; /* by history_remove, also from earlier counts */
    bool ended;
};

/* Adds the next chunk of a snapshot (stream.h). Returns false if it is malformed. */
bool journal_count_chunk(struct journal_count *count, struct dun_slice chunk);
/* Adds the encoded operation @bytes, if it stores or removes messages of the application. */
void journal_count_op(struct journal_count *count, uint64_t time_ms, struct dun_slice bytes);

#endif
