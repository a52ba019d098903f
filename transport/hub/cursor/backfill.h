/* transport/hub/cursor/backfill.h: messages that a feed's log has dropped, read from the source again.
 * Why: a burst or a long absence leaves a cursor before the start of the log, but the source still
 * has the messages. The cursor gets them from there in steps, until the log reaches back to it.
 * For an edge's cache, the source is its voter, and for a pattern its tree.
 * (1) A backfill holds every message of its channel with from < seq <= to, except those that its
 *     cursor has passed. */
#ifndef DUN_TRANSPORT_HUB_CURSOR_BACKFILL_H
#define DUN_TRANSPORT_HUB_CURSOR_BACKFILL_H

#include "transport/hub/cursor/cursor.h"

enum {
    BACKFILL_STEP_MIN = 8 << 10, /* bytes of one step, which holds one message in any case */
    BACKFILL_STEP_MAX = 2 << 20
};

struct backfill {
    struct pager pager; /* always has pages */
    struct sub *sub;
    uint64_t epoch, after, last; /* the last request */
    uint64_t gone;               /* the source has deleted the messages up to this seq */
    enum hub_gap reason;         /* why it has */
};

/* Gives @sub a backfill if it has none, and fetches the next step after @after. sub_paged() follows
 * when that has come or failed. Returns false if it cannot be asked for now. */
bool backfill_ask(struct sub *sub, uint64_t epoch, uint64_t after);
/* Holds a live message too, if it is the next one and fits. Otherwise a cursor would never catch up
 * with a channel that overwrites its log during each step. */
void backfill_offer(struct backfill *b, struct store_msg *m);

/* NULL: @sub has none. */
static inline struct backfill *backfill_of(const struct sub *sub)
{
    struct pager *p = sub->extra->pager;
    return p != NULL && p->budget == &sub->owner->hub->pages.backfills
               ? DUN_CONTAINER(p, struct backfill, pager)
               : NULL;
}

/* Does it know what follows @seq? */
static inline bool backfill_covers(const struct backfill *b, uint64_t seq)
{
    return b->pager.pages->from <= seq && seq < b->pager.pages->to;
}

#endif
