/* transport/hub/barrier.h: read barriers, the proof that a log is current. */
#ifndef DUN_TRANSPORT_HUB_BARRIER_H
#define DUN_TRANSPORT_HUB_BARRIER_H

#include "base/err.h"
#include "base/list.h"
#include <stdbool.h>
#include <stdint.h>

struct hub;
struct session;

/* Of one group. The lists hold the questions that wait, the oldest first; see barrier.c. */
struct barrier {
    struct dun_list covered, later; /* came before the one in flight was sent; after */
    uint64_t sent_ms;
    uint64_t number, applied; /* of the last one that was sent; that was applied here */
    bool in_flight;
    bool prompt; /* a read waits in `later`, so the next one follows without a rest */
};

enum { BARRIER_MS = 2000 /* a view change takes less; then the client goes elsewhere */ };

/* A question that only a current log may answer. The first member of an allocated struct. */
struct barrier_waiter {
    struct dun_list_node node; /* linked while it waits */
    struct session *s;
    uint64_t until_ms;
    /* @current: this peer's log holds all that was committed before the question. Else that could
     * not be proven in time. It does not wait any more; what it is part of is the callee's. */
    void (*answer)(struct barrier_waiter *w, bool current);
    /* In a feed: can the log answer by now? NULL: it waits for all of BARRIER_MS. */
    bool (*reached)(const struct barrier_waiter *w);
    void (*forgotten)(struct barrier_waiter *w); /* before it is freed unanswered; may be NULL */
};

/* @w->answer is set; it is not called before this returns.
 * Errors, @w does not wait then: DUN_E_UNREADY, DUN_E_OVERLOADED. */
dun_err barrier_wait(struct session *s, uint32_t group, struct barrier_waiter *w) DUN_MUST_USE;
/* The same for a read that must see all acknowledged publishes. It skips the rest between two
 * barriers: always for the server API, and for clients within a rate limit. */
dun_err barrier_wait_to_read(struct session *s, uint32_t group,
                             struct barrier_waiter *w) DUN_MUST_USE;
/* The number of the next barrier, of any group; never 0. */
uint64_t barrier_next(const struct hub *h);
/* Has this peer applied a barrier of @group with this @number or a later one? */
bool barrier_applied(const struct hub *h, uint32_t group, uint64_t number);
void barrier_leave(struct barrier_waiter *w); /* it waits no more, if it did */
void barrier_replied(struct hub *h, uint32_t group, dun_err e);
/* Sends the barriers that clients wait for, after all input was processed. true: some must wait a
 * little, or have yet to be answered; call again soon. */
bool barrier_begin(struct hub *h);
void barrier_tick(struct hub *h);
void barrier_check(const struct hub *h);
void barrier_forget(struct session *s); /* frees the questions that @s has left */

/* ---- for edge.c, which has queues of waiters of its own ---- */

/* As barrier_wait(), at the end of @q and for @wait_ms. */
dun_err barrier_wait_in(struct session *s, struct dun_list *q, uint32_t wait_ms,
                        struct barrier_waiter *w) DUN_MUST_USE;
/* Answers the waiters of @q whose time is over at @now_ms, or moves them to @late. */
void barrier_expire(struct dun_list *q, uint64_t now_ms, bool current);
void barrier_take_late(struct dun_list *q, uint64_t now_ms, struct dun_list *late);
void barrier_forget_in(struct dun_list *q, const struct session *s);
uint32_t barrier_count(const struct dun_list *q);

#endif
