/* transport/hub/log/wait.h: the requests of a worker that wait for the source of a log
 * (store/source.h). A request waits for a sync, for a page of messages, or for a channel to open.
 * (1) A waiter's done() is called once, unless wait_leave() or wait_forget() ends the wait first.
 * (2) session.waiting and hub.waits.of_sessions count the waiters that have a session.
 * (3) One turn of the worker's loop completes a bounded number of the waiters whose sync has
 *     succeeded. */
#ifndef DUN_TRANSPORT_HUB_LOG_WAIT_H
#define DUN_TRANSPORT_HUB_LOG_WAIT_H

#include "transport/hub/conn/session_io.h"

/* A waiter must be the first member of an allocated struct, because wait_forget() frees it. Zero
 * the waiter, and then set `done`. */
struct waiter {
    /* log.node is in a source's sync queue, or in the queue given to wait_in_queue(). */
    struct log_waiter log;
    struct dun_list_node in_hub; /* in hub.waits.all for as long as the waiter waits */
    struct dun_map_node by_id;   /* in hub.waits.requests while `source` is set */
    struct log_source *source;   /* the source that owes this waiter a page; otherwise NULL */
    struct hub *hub;
    struct session *s; /* the session whose limits the wait counts against; may be NULL */
    uint64_t until_ms;
    bool asks_node; /* it waits for a page that the node fetches from an edge's voter */
    bool
        uncharged; /* it does not count against a session; a pattern's parts have their own limit */
    /* Called when the wait ends. @ok is false after an error or at the deadline. @page is borrowed,
     * and may be NULL. */
    void (*done)(struct waiter *w, bool ok, const struct log_page *page);
    /* Called just before wait_forget() frees the waiter; may be NULL. */
    void (*forgotten)(struct waiter *w);
};

/* The next three functions begin a wait, and never call w->done() before they return. After an
 * error, @w does not wait. Errors: DUN_E_UNREADY; DUN_E_OVERLOADED; those of the source's
 * fetch(). */
/* @q must stay valid while @w waits. */
dun_err wait_for_sync(struct session *s, struct waiter *w, struct log_source *source,
                      const struct log_query *q) DUN_MUST_USE;
/* Asks @source to fetch a page, and waits for that page. @s may be NULL. */
dun_err wait_for_page(struct hub *h, struct session *s, struct waiter *w, struct log_source *source,
                      struct dun_slice channel, const struct log_range *range) DUN_MUST_USE;
/* Waits in the caller's @queue, until wait_complete_all() or wait_complete_later() is called for
 * that queue. A @wait_ms of 0 means no deadline. */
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

/* Cancels the wait of @w, if any, without calling w->done(). */
void wait_leave(struct waiter *w);
void wait_complete_all(struct dun_list *queue, bool ok, const struct log_page *page);
/* Marks the waiters of @queue as successful. They are completed over the worker's next turns. */
void wait_complete_later(struct hub *h, struct dun_list *queue);
/* Completes waiters whose sync has ended. Returns true if some are left for the next turn. */
bool wait_complete_synced(struct hub *h);
/* A source's upstream has responded to a fetch. @page is borrowed. */
void hub_completed(struct hub *h, const struct log_page *page);
/* The node has started anew and forgotten its reads, so the next tick fails their waiters. */
void wait_expire_fetches(struct hub *h);
void wait_tick(struct hub *h);
/* Cancels and frees the waiters of @s. If @s is NULL, does so for the waiters without a session. */
void wait_forget(struct hub *h, const struct session *s);
void wait_check(const struct hub *h);

#endif
