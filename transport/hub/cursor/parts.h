/* transport/hub/cursor/parts.h: a subscription to a pattern over a Kafka topic.
 * The subscription that the protocol sees, the whole, reads no log. It has one part for each partition,
 * which is a cursor in that part's log (store/pattern/part.h) and is in no session's list.
 * Its position is the seqs of all parts. A client holds only an epoch and an offset, so the epoch's text
 * lists the seqs and goes with each message, and the offset is their sum.
 * (1) A position counts only if its sum is right. Some SDKs keep the first epoch that they are given.
 * (2) With one partition the text has 0 in place of the seq. It never changes, so every SDK resumes. It is
 *     still no plain epoch, which a peer without allow_wildcards would resume as the position of a key. */
#ifndef DUN_TRANSPORT_HUB_CURSOR_PARTS_H
#define DUN_TRANSPORT_HUB_CURSOR_PARTS_H

#include "store/pattern/part.h"
#include "transport/hub/cursor/cursor.h"

enum { PARTS_PER_SESSION_MAX = 1024 };

struct parts {
    struct sub *whole;
    uint64_t epoch;       /* of the first partition; the epochs of a topic change together */
    uint64_t advanced_ms; /* when the positions of idle parts last moved on */
    uint32_t count;
    uint32_t turn; /* the part that catches up next */
    struct sub *at[];
};

/* A position that a client has come with. */
struct parts_position {
    uint64_t epoch; /* 0: the text has none; no partition has that epoch */
    uint32_t count; /* of the seqs; 0: they are malformed, or their sum is wrong */
    uint64_t seqs[PARTS_MAX];
};

/* The subscription that the client knows: @sub itself, unless that is a part. */
static inline struct sub *parts_whole_of(struct sub *sub)
{
    return sub->extra->parts != NULL ? sub->extra->parts->whole : sub;
}

void parts_read_position(struct dun_slice epoch, uint64_t offset, struct parts_position *out);
uint64_t parts_sum(const struct parts *p);

/* Makes *@blob the bytes of @m, a message of the pattern of @p, whose cursors are at that message. It may
 * hold those of another subscriber, which stay if they have the same position. */
void parts_encode(const struct parts *p, const struct store_msg *m, const struct hub_encoding *by,
                  struct dun_blob **blob);

#endif
