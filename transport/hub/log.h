/* transport/hub/log.h: binds a channel to the source of its log (store/source.h), and says what depends on
 * the kind of source, so that no reader has to ask. */
#ifndef DUN_TRANSPORT_HUB_LOG_H
#define DUN_TRANSPORT_HUB_LOG_H

#include "transport/hub/wait.h"

/* Uses @feeds, which may be NULL. Call it before the first channel is opened. */
void hub_log_init(struct hub *h, const struct hub_feeds *feeds);
/* @ns is the channel's namespace, or NULL for a channel that no feed can have. */
struct hub_log hub_log_of(const struct hub *h, const struct hub_namespace *ns,
                          struct dun_slice channel);
/* Returns true if @channel keeps a history in which clients can resume. */
bool hub_log_has_history(const struct hub *h, const struct hub_namespace *ns,
                         struct dun_slice channel);

/* A query that asks only where the log is. */
static inline struct log_query hub_log_query(const struct hub_log *log, struct dun_slice channel)
{
    return (struct log_query){.channel = channel, .group = log->group, .trust = LOG_PLACED};
}

/* Calls locate() under the lock. */
enum log_verdict hub_log_locate(const struct hub *h, const struct hub_log *log,
                                const struct log_query *q, struct log_span *out);
/* As wait_for_page(), and counts the miss of a cache. */
dun_err hub_log_fetch(struct hub *h, struct session *s, struct waiter *w, const struct hub_log *log,
                      struct dun_slice channel, const struct log_range *range) DUN_MUST_USE;
/* Counts a cache hit, if @pos is the position of a cache. */
void hub_log_count_hit(struct hub *h, const struct store_position *pos);

/* Returns true if a new subscription may read @log now. Call it under the lock. */
bool hub_log_takes_subscribers(const struct hub *h, const struct hub_log *log);
/* The same for a read of the history. */
bool hub_log_shows_history(const struct hub *h, const struct hub_log *log);
/* Returns true if a failed sync is the fault of @log alone, so that its client should stay. */
bool hub_log_is_late(const struct hub *h, const struct hub_log *log);
/* Returns true if @log has been synced since hub_log_next_sync() returned @number. */
bool hub_log_synced_since(const struct hub *h, const struct hub_log *log, uint64_t number);
uint64_t hub_log_next_sync(const struct hub *h); /* never 0 */
/* A client has subscribed to @c. A feed may warn the operator about that. */
void hub_log_subscribed(const struct hub *h, const struct hub_channel *c);

#endif
