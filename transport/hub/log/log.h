/* transport/hub/log/log.h: binds a channel to the source of its log (store/source.h). The decisions
 * that depend on the kind of source are made here, so readers need not know the kind. */
#ifndef DUN_TRANSPORT_HUB_LOG_LOG_H
#define DUN_TRANSPORT_HUB_LOG_LOG_H

#include "transport/hub/log/wait.h"

/* Call this before the first channel is opened. @feeds may be NULL. */
void hub_log_init(struct hub *h, const struct hub_feeds *feeds);
/* @ns is the namespace of @channel. It may be NULL if the channel cannot come from a feed. */
struct hub_log hub_log_of(const struct hub *h, const struct hub_namespace *ns,
                          struct dun_slice channel);
/* Returns true if @channel keeps a history in which clients can resume. */
bool hub_log_has_history(const struct hub *h, const struct hub_namespace *ns,
                         struct dun_slice channel);

/* Returns a query that asks only for the log's current position. */
static inline struct log_query hub_log_query(const struct hub_log *log, struct dun_slice channel)
{
    return (struct log_query){.channel = channel, .group = log->group, .trust = LOG_PLACED};
}

/* Unlike the source's locate(), this takes the group's lock itself. */
enum log_verdict hub_log_locate(const struct hub *h, const struct hub_log *log,
                                const struct log_query *q, struct log_span *out);
/* Like wait_for_page(), but also counts a cache miss if @log is an edge's cache. */
dun_err hub_log_fetch(struct hub *h, struct session *s, struct waiter *w, const struct hub_log *log,
                      struct dun_slice channel, const struct log_range *range) DUN_MUST_USE;
/* Does nothing unless @pos comes from an edge's cache. */
void hub_log_count_hit(struct hub *h, const struct store_position *pos);

/* These return true if this peer may now accept a subscriber to @log, or show its history. The
 * caller must hold the group's lock. */
bool hub_log_takes_subscribers(const struct hub *h, const struct hub_log *log);
bool hub_log_shows_history(const struct hub *h, const struct hub_log *log);
/* Returns true if this edge may now ask its voter for the history of @log. */
bool hub_log_fetches_history(const struct hub *h, const struct hub_log *log);
/* Returns true if @log lags or is an edge's cache. If a sync then fails, the client should retry
 * the channel and stay connected. Always false for a feed that this peer reads itself. */
bool hub_log_is_late(const struct hub *h, const struct hub_log *log);
/* For hub_resync(): @group may have changed by other means than commits. */
void hub_log_resync(struct hub *h, uint32_t group);
/* Returns true if @log is a tree's, and a snapshot has skipped commits since the last hub_resync(). The
 * commits that follow a snapshot may reach the worker before that call. */
bool hub_log_has_skipped(const struct hub *h, const struct hub_log *log);
/* Returns true if the read barrier with this @number, or a later one, has synced @log. */
bool hub_log_synced_since(const struct hub *h, const struct hub_log *log, uint64_t number);
uint64_t hub_log_next_sync(const struct hub *h); /* the number of the next read barrier; never 0 */
/* If this peer reads @c from a feed, reports a new subscriber to that feed. The feed can then warn
 * the operator if the subscription will not work as expected. */
void hub_log_subscribed(const struct hub *h, const struct hub_channel *c);

/* ---- finding a channel, or its namespace, by its name ---- */

/* The configured namespace of @channel; NULL: there is none, or its source has no such channel. */
const struct hub_namespace *hub_ns(const struct hub *h, struct dun_slice channel);
/* The time of day at which @m was published, since 1970. */
uint64_t hub_msg_time_ms(const struct hub *h, const struct store_msg *m);
/* The part of @channel that names its namespace, for error messages. */
struct dun_slice hub_ns_name(const struct hub *h, struct dun_slice channel, bool *configured);

static inline bool hub_publishes_to_feed(const struct hub_namespace *ns) /* @ns may be NULL */
{
    return ns != NULL && hub_source_takes(ns->source);
}

/* NULL: it has no subscriber here. */
struct hub_channel *hub_find(const struct hub *h, struct dun_slice channel);
/* Returns the next channel of the table, or the first if @after is NULL; see dun_map_next(). */
struct hub_channel *hub_next(const struct hub *h, const struct hub_channel *after);

#endif
