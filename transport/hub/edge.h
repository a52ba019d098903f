/* transport/hub/edge.h: what a hub asks of its node when the peer is an edge.
 * Why: an edge's store is a cache of the channels that are open, and may lack their older messages
 * (cluster/edge/edge.h). Everything else in the hub reads it as it reads a voter's store.
 * (1) While the turn is not 0, each channel that is not in a feed of this peer has sent one OPEN.
 *     It sends one CLOSE when it ends in the same turn.
 * (2) No cursor is placed in a channel, or reads its log, before the OPEN has its reply.
 * (3) A message that the cache lacks is read from the voter. Only a page makes it a gap.
 * (4) A subscription without a position begins where its OPEN took effect, as it would at once at
 *     a voter. So it gets a publish that was sent right after the subscribe.
 * (5) Whoever waits here counts in hub->waiting, as for a barrier. */
#ifndef DUN_TRANSPORT_HUB_EDGE_H
#define DUN_TRANSPORT_HUB_EDGE_H

#include "transport/hub/session.h"

enum {
    /* For a page. The node gives up sooner, unless it has started anew meanwhile. */
    EDGE_WAIT_MS = EDGE_READ_MS + 1000,
    /* The cookies of pending.c have an index below this bit, and nothing else in their low half. */
    EDGE_OPEN_MARK = 1 << 16
};

/* Hand such a reply to the hub before the messages that follow its position. */
static inline bool edge_is_open_reply(const struct node_reply *r)
{
    return (r->cookie & EDGE_OPEN_MARK) != 0;
}

void edge_open(struct hub *h, struct hub_channel *c);
void edge_close(struct hub *h, struct hub_channel *c);
/* Waits until @c, which is opening, is open: w->answer() gets true then. During that call,
 * hub->edge.opened is the position from which all its messages are yet to be delivered, or NULL.
 * Errors: as barrier_wait(). */
dun_err edge_await_open(struct session *s, const struct hub_channel *c,
                        struct barrier_waiter *w) DUN_MUST_USE;
/* false: @r is not the reply to an OPEN. */
bool edge_replied(struct hub *h, const struct node_reply *r);

/* Asks the voter for a page, which hub_paged() gets with the cookie @id.
 * Errors: DUN_E_OVERLOADED. */
dun_err edge_send_read(struct hub *h, uint64_t id, struct dun_slice channel,
                       const struct log_range *range) DUN_MUST_USE;
/* The same for a client's command. w->answer() gets true if the page came, and edge_page() has it
 * during that call. Errors: as barrier_wait(). */
dun_err edge_read(struct session *s, struct dun_slice channel, const struct log_range *range,
                  struct barrier_waiter *w) DUN_MUST_USE;
/* As edge_read(), for the position alone. All who ask about a channel before the page comes share
 * it, and are answered in their order. */
dun_err edge_look_up(struct session *s, struct dun_slice channel,
                     struct barrier_waiter *w) DUN_MUST_USE;
bool edge_looks_up(const struct hub *h, struct dun_slice channel);

static inline const struct log_page *edge_page(const struct hub *h)
{
    return h->edge.page;
}

/* Is @pos that of a cache which does not have the channel? */
static inline bool edge_lacks(const struct store_position *pos)
{
    return pos->cached && pos->epoch == 0;
}

void edge_tick(struct hub *h);
void edge_forget(struct session *s); /* frees the questions that @s has left */
uint32_t edge_waiting(const struct hub *h);
void edge_deinit(struct hub *h);

#endif
