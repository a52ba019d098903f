/* transport/hub/cursor/channel.h: a worker's table of channels, and the events that move
 * their cursors. */
#ifndef DUN_TRANSPORT_HUB_CURSOR_CHANNEL_H
#define DUN_TRANSPORT_HUB_CURSOR_CHANNEL_H

#include "transport/hub/log/log.h"

/* The channels that clients have subscribed to, which leaves out the parts of patterns. */
static inline size_t hub_channel_count(const struct hub *h)
{
    return h->channels.by_name.count - h->channels.hidden_count;
}
/* Finds the channel, or adds it for @s. Returns NULL if an edge's budget refuses that (budget.h). */
struct hub_channel *hub_channel(const struct session *s, struct dun_slice channel,
                                const struct hub_namespace *ns);
void hub_release(struct hub *h, struct hub_channel *c); /* if unused */
/* Waits until @c, which is opening, is open. If w->done() gets a page, all messages after its position
 * are yet to be delivered. Errors: as wait_in_queue(). */
dun_err hub_channel_await(struct session *s, const struct hub_channel *c,
                          struct waiter *w) DUN_MUST_USE;
/* Keeps @m as the base for the next delta. If there is no room, the next message is sent whole. */
void hub_channel_keep_last(struct hub *h, struct hub_channel *c, struct store_msg *m);
/* If an edge's budget is nearly full, ends some subscriptions of the users that fill it. */
void hub_channel_tick(struct hub *h);
/* Ending subscriptions changes the table, so a walk over the table only notes the names for that. */
void hub_note_channel(struct dun_buf *names, const struct hub_channel *c);
struct hub_channel *hub_pop_noted(const struct hub *h, struct dun_buf *names);
void hub_channel_check(const struct hub *h);

/* ---- events of the peer ---- */

/* Committed messages in the order of their groups' logs, and an edge's notices. Borrowed. */
void hub_deliver(struct hub *h, struct store_msg *const *msgs, uint32_t count);
/* Delivers the newest messages of the channels whose interval of conflation has passed. Call it before
 * writing. Returns the microseconds after which to call it again; 0: there is no need. */
uint64_t hub_conflate(struct hub *h);
/* The logs of @groups changed without hub_deliver(): compares every cursor in them with its log.
 * One walk over all channels, however many groups. */
void hub_resync(struct hub *h, const bool groups[DUN_GROUPS_MAX]);
/* Tells the subscribers of the channels in @missed that they may have lost messages with skip_history. */
void hub_missed(struct hub *h, const struct store_missed *missed);
/* A feed has a new epoch, or has skipped records: the cursors that this concerns compare with their
 * logs. The others have missed nothing, which they know better than a log that forgets channels. */
void hub_feeds_changed(struct hub *h);
/* edge_status.turn has changed. Unless it is 0, opens all channels; their clients go on. */
void hub_set_turn(struct hub *h, uint64_t turn);
/* Moves the channels of trees to the cache once the store shows that. Their cursors can always resume,
 * so unlike other channels they need not be open on both sides while the peer changes its role. */
void hub_follow_store(struct hub *h);
/* The peer has begun to read the sources itself; see hub_feeds.begin_reading. */
void hub_read_feeds(struct hub *h);
/* Lets cursors that are behind catch up, by a bounded number of messages. true: call again soon. */
bool hub_pump(struct hub *h);
static inline bool hub_pump_due(const struct hub *h)
{
    return !dun_slist_empty(&h->sessions.lagging) || tree_reader_has_work(&h->sources.trees);
}

#endif
