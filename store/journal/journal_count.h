/* store/journal/journal_count.h: counts the messages in the files of a data directory, and keeps none.
 * Why: a backup runs beside its peer, often under the same memory limit. */
#ifndef DUN_STORE_JOURNAL_JOURNAL_COUNT_H
#define DUN_STORE_JOURNAL_JOURNAL_COUNT_H

#include "base/slice.h"

/* Zero-initialise it for each snapshot. */
struct journal_count {
    uint64_t op; /* the last operation that the snapshot holds */
    uint64_t messages;
    bool ended;
};

/* Adds the next chunk of a snapshot (stream.h). Returns false if it is malformed. */
bool journal_count_chunk(struct journal_count *count, struct dun_slice chunk);
/* Returns true if the encoded operation @bytes stores a message of the application. */
bool journal_count_is_message(struct dun_slice bytes);

#endif
