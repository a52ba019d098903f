/* transport/hub/log.h: where the log of a channel is: in a replicated group, or among those of the
 * feeds. */
#ifndef DUN_TRANSPORT_HUB_LOG_H
#define DUN_TRANSPORT_HUB_LOG_H

#include "transport/hub/hub.h"

/* @ns: the channel's; NULL: none of the configured ones. */
struct hub_log hub_log_of(const struct hub *h, const struct hub_namespace *ns,
                          struct dun_slice channel);
/* May another peer have acknowledged a publish that @log does not hold yet? Not in a feed, whose
 * publishes no peer's log acknowledges. */
bool hub_log_may_lag(const struct hub *h, const struct hub_log *log);
/* The position of @channel. Call it under ops.log_lock. In a feed, seq is where the source was read
 * up to, so it may be beyond the channel's newest message, and epoch 0 means that the source, or the
 * channel's log in it, is not known yet. *source, unless NULL: where the source is; zeroed if there
 * is none. */
struct store_position hub_log_position(const struct hub *h, const struct hub_log *log,
                                       struct dun_slice channel, struct feed_state *source);
/* The same for a reader in @epoch. While this peer knows no message of a feed's channel, the reader
 * knows better in which of the source's logs the channel is. */
struct store_position hub_log_position_in(const struct hub *h, const struct hub_log *log,
                                          struct dun_slice channel, uint64_t epoch,
                                          struct feed_state *source);
/* The same for a @log of @feeds, without a hub. */
struct store_position hub_log_feed_position(const struct hub_feeds *feeds,
                                            const struct hub_log *log, struct dun_slice channel,
                                            uint64_t epoch, struct feed_state *source);
/* The log of @channel if it is one of @feeds. */
struct hub_log hub_log_in_feeds(const struct hub_feeds *feeds, struct dun_slice channel);
/* Does a source number its messages? Then seq may skip, and a message may be a hole. */
static inline bool hub_log_is_sparse(const struct hub_log *log)
{
    return log->fed || log->relayed;
}
/* Where a cursor without a position begins. Both arguments are from hub_log_position(). */
uint64_t hub_log_end(const struct store_position *pos, const struct feed_state *source);
/* Was the position @epoch, @seq only a guess at the log of a channel that had no message yet, and
 * has the first one come in another log? Then all from pos->stray_seq on is new to the reader. */
bool hub_log_guessed_wrong(uint64_t epoch, uint64_t seq, const struct store_position *pos);
/* Is it certain that a feed's channel has no message after @seq, up to @pos? Under the lock. */
bool hub_log_is_idle(const struct hub_log *log, struct dun_slice channel, uint64_t seq,
                     const struct store_position *pos);
/* Can the messages that @log has dropped be read from @source, or through an edge's voter? */
bool hub_log_can_backfill(const struct hub *h, const struct hub_log *log,
                          const struct feed_state *source);
/* As store_read() and store_read_until(), for the log of @epoch, which hub_log_position() gave. */
dun_err hub_log_read(const struct hub_log *log, struct dun_slice channel, uint64_t epoch,
                     uint64_t after_seq, struct store_msg **out, uint32_t max,
                     uint32_t *count) DUN_MUST_USE;
uint32_t hub_log_read_until(const struct hub_log *log, struct dun_slice channel, uint64_t epoch,
                            uint64_t last_seq, struct store_msg **out, uint32_t max);
/* A client has come with @epoch, as text. If this peer's feed has no such epoch, another peer may
 * know a newer one, so the source is asked. Returns the question for hub_log_confirmed(). */
uint64_t hub_log_doubt(const struct hub *h, const struct hub_log *log, struct dun_slice channel,
                       struct dun_slice epoch);
/* Has the source confirmed this peer's epoch since @question? true if none was needed. */
bool hub_log_confirmed(const struct hub *h, struct dun_slice channel, uint64_t question);
/* Does a source have @channel, and can clients resume in it? */
bool hub_log_exists(const struct hub *h, const struct hub_log *log, struct dun_slice channel,
                    bool *positions);
/* Does @channel keep a history in which clients can resume? */
bool hub_log_has_history(const struct hub *h, const struct hub_namespace *ns,
                         struct dun_slice channel);
/* A message that a source has, and that could not be made into one of ours: it has no data. */
static inline bool hub_log_is_hole(const struct store_msg *m)
{
    return m->data.len == 0;
}

/* Index of the first one in @msgs; @count if there is none. */
static inline uint32_t hub_log_first_hole(struct store_msg *const *msgs, uint32_t count)
{
    uint32_t i = 0;
    while (i < count && !hub_log_is_hole(msgs[i]))
        i++;
    return i;
}

/* How many of @msgs, from the first on, are holes. */
static inline uint32_t hub_log_holes(struct store_msg *const *msgs, uint32_t count)
{
    uint32_t i = 0;
    while (i < count && hub_log_is_hole(msgs[i]))
        i++;
    return i;
}

#endif
