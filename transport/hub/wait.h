/* transport/hub/wait.h: all requests of a worker that wait for a log's source: for a sync, a page, or an open.
 * (1) A waiter is completed once, unless it leaves or is forgotten with its session before.
 * (2) session.waiting and hub.waiting count the waiters that have a session.
 * (3) One turn completes a bounded number of the waiters whose sync has succeeded. */
#ifndef DUN_TRANSPORT_HUB_WAIT_H
#define DUN_TRANSPORT_HUB_WAIT_H

#include "transport/hub/session.h"

/* A waiter must be the first member of an allocated struct, because wait_forget() frees it. Zero
 * the waiter, and then set `done`. */
struct waiter {
    struct log_waiter log; /* log.node links it into a source's queue, or that of wait_in_queue() */
    struct dun_list_node in_hub; /* in hub.waiters for as long as the waiter waits */
    struct dun_map_node by_id;   /* in hub.requests while `source` is set */
    struct log_source *source;   /* the source that has our request for a page; otherwise NULL */
    struct hub *hub;
    struct session *s; /* NULL for a request that no client is charged for */
    uint64_t until_ms;
    /* @ok is false after an error or at the deadline. @page is borrowed, and may be NULL. */
    void (*done)(struct waiter *w, bool ok, const struct log_page *page);
    void (*forgotten)(struct waiter *w); /* called before wait_forget() frees it; may be NULL */
};

/* None of the next three calls w->done() before it returns. Errors, after which @w does not wait:
 * DUN_E_UNREADY; DUN_E_OVERLOADED; those of the source's fetch(). */
/* @q must stay valid while @w waits. */
dun_err wait_for_sync(struct session *s, struct waiter *w, struct log_source *source,
                      const struct log_query *q) DUN_MUST_USE;
/* @s may be NULL. */
dun_err wait_for_page(struct hub *h, struct session *s, struct waiter *w, struct log_source *source,
                      struct dun_slice channel, const struct log_range *range) DUN_MUST_USE;
/* Waits in a queue of the caller's, who completes it with wait_complete_all(). @wait_ms 0 sets no deadline. */
dun_err wait_in_queue(struct session *s, struct waiter *w, struct dun_list *queue,
                      uint32_t wait_ms) DUN_MUST_USE;
/* Waits without a deadline for the page with the cookie @id. */
void wait_for_id(struct hub *h, struct waiter *w, struct log_source *source, uint64_t id);
uint64_t wait_next_id(struct hub *h); /* a cookie that no other request of this peer has */
struct waiter *wait_find(const struct hub *h, uint64_t id); /* NULL if nobody waits for @id */

static inline bool wait_is_pending(const struct waiter *w)
{
    return dun_list_linked(&w->in_hub);
}

void wait_leave(struct waiter *w); /* does nothing if @w does not wait */
void wait_complete_all(struct dun_list *queue, bool ok, const struct log_page *page);
/* Completes the waiters of @queue in the next turns, as if their sync had succeeded. */
void wait_complete_later(struct hub *h, struct dun_list *queue);
/* Completes waiters whose sync has ended. Returns true if some are left for the next turn. */
bool wait_complete_synced(struct hub *h);
void wait_tick(struct hub *h);
/* Frees the waiters of @s, which may be NULL. */
void wait_forget(struct hub *h, const struct session *s);
void wait_check(const struct hub *h);

#endif
