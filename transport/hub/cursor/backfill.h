/* transport/hub/cursor/backfill.h: messages that a feed's log has dropped, read from the source again.
 * Why: a burst or a long absence leaves a cursor before the start of the log, but the source still
 * has the messages. The cursor gets them from there in steps, until the log reaches back to it.
 * For an edge's cache, the source is its voter, and for a pattern its tree.
 * (1) A backfill holds every message of its channel with from < seq <= to, except those that its
 *     cursor has passed.
 * (2) It has at most one request in flight. After a failure, the next tick lets it ask again.
 * (3) All backfills of a worker hold at most BACKFILL_BYTES_MAX and one step. Beyond that, those
 *     that were filled longest ago are emptied, and read again when their clients go on. */
#ifndef DUN_TRANSPORT_HUB_CURSOR_BACKFILL_H
#define DUN_TRANSPORT_HUB_CURSOR_BACKFILL_H

#include "transport/hub/log/gap.h"
#include "transport/hub/log/wait.h"

enum {
    BACKFILL_BYTES_MAX = 64 << 20,
    BACKFILL_STEP_MIN = 8 << 10, /* bytes of one step, which holds one message in any case */
    BACKFILL_STEP_MAX = 2 << 20
};

struct backfill {
    struct waiter waiter; /* pending while a request is in flight */
    struct sub *sub;
    struct dun_list_node in_holders; /* while it holds messages */
    struct dun_list_node in_retries; /* after a failure */
    enum hub_gap reason;             /* why the messages up to `gone` are missing */
    uint64_t epoch, after, last;     /* the last request */
    uint64_t gone;                   /* the source has deleted the messages up to this seq */
    uint64_t from, to;
    size_t bytes;
    uint32_t at, count, cap; /* messages before @at are not held any more */
    struct store_msg **msgs; /* one reference each */
};

struct backfill *backfill_create(struct hub *h, struct sub *sub);
void backfill_destroy(struct hub *h, struct backfill *b);

/* Fetches the next step after @after. When it has come or failed, the subscribe that waits for it is
 * completed, or else the cursor goes on. Returns false if it cannot be asked for now. */
bool backfill_ask(struct hub *h, struct backfill *b, const struct hub_channel *c, uint64_t epoch,
                  uint64_t after);
/* Holds a live message too, if it is the next one and fits. Otherwise a cursor would never catch up
 * with a channel that overwrites its log during each step. */
void backfill_offer(struct hub *h, struct backfill *b, struct store_msg *m);
/* Lets go of the message at b->at. */
void backfill_pop(struct hub *h, struct backfill *b);
/* A backfill whose request has failed, and that may ask again now. NULL: there is none left. */
struct backfill *backfill_next_retry(struct hub *h);

/* Does it know what follows @seq? */
static inline bool backfill_covers(const struct backfill *b, uint64_t seq)
{
    return b->from <= seq && seq < b->to;
}

/* Does its cursor have to wait for the source? @b may be NULL. */
static inline bool backfill_waits(const struct backfill *b)
{
    return b != NULL && (wait_is_pending(&b->waiter) || dun_list_linked(&b->in_retries));
}

#endif
