/* transport/kafka/cover.h: which records of a partition this peer has read.
 * Why: a client may resume wherever nothing is missing behind it. Offsets have holes (transactions,
 * compaction), so that cannot be told from the messages: the position also rises with the events
 * that tell the end of the partition.
 * (1) Every record with from <= offset < position that the broker hands out has been read.
 * (2) The position never goes back. Whoever reads a partition again begins a new cover. */
#ifndef DUN_TRANSPORT_KAFKA_COVER_H
#define DUN_TRANSPORT_KAFKA_COVER_H

#include <stdbool.h>
#include <stdint.h>

struct cover {
    uint64_t from, position;
    uint64_t end;         /* of the partition when reading began */
    uint64_t backlog_end; /* of the partition, while the reader is far behind it; else 0 */
};

static inline void cover_begin(struct cover *c, uint64_t start, uint64_t end)
{
    *c = (struct cover){.from = start, .position = start, .end = end};
}

/* Everything below @position has been read. */
static inline void cover_reach(struct cover *c, uint64_t position)
{
    if (c->position < position) c->position = position;
}

/* The records below @low were deleted before they were read. */
static inline void cover_skip(struct cover *c, uint64_t low)
{
    if (low <= c->position) return; /* what was read stays read, also when Kafka deletes it */
    c->from = c->position = low;
}

/* Records below this offset are not new, though they may be yet to be read. */
static inline uint64_t cover_end(const struct cover *c)
{
    return c->backlog_end > c->end ? c->backlog_end : c->end;
}

/* Has all been read that was there at the beginning? */
static inline bool cover_filled(const struct cover *c)
{
    return c->position >= c->end;
}

#endif
