/* store/pattern/pattern_logs.h: a short log for each pattern that one thread has open.
 * Why: with a log, a pattern is read like a channel, by the same cursors. Each thread matches the commits
 * that it gets against its own patterns, so opening one needs no other thread, and no lock.
 * (1) A log has an alias (store/msg.h) of every matching message after its floor, up to the position of
 *     its group.
 * (2) The offsets of a group's trees have no holes. So a commit that does not follow that position shows
 *     that others were skipped, and all logs of the group begin anew.
 * (3) All logs together hold at most bytes_max, and nothing for longer than a few seconds. What they lack
 *     is still in the tree (tree_walk.h). */
#ifndef DUN_STORE_PATTERN_PATTERN_LOGS_H
#define DUN_STORE_PATTERN_PATTERN_LOGS_H

#include "store/store.h"

struct pattern_logs;

struct pattern_logs_stats {
    uint64_t open, bytes;
    uint64_t matches; /* aliases made so far */
};

struct pattern_logs *pattern_logs_create(const struct store *s, uint64_t bytes_max);
void pattern_logs_destroy(struct pattern_logs *p); /* all patterns must be closed */

/* Reader. A pattern is open at most once. The caller must pass on every later commit of its group. */
void pattern_logs_open(struct pattern_logs *p, struct dun_slice pattern);
void pattern_logs_close(struct pattern_logs *p, struct dun_slice pattern);

/* Appends @m, a commit of any kind, to the logs of the patterns that match it. */
void pattern_logs_add(struct pattern_logs *p, const struct store_msg *m);
/* Returns the aliases that were added since the last call, those of each pattern together and in order.
 * They are borrowed until the next call, or the next pattern_logs_trim(). */
uint32_t pattern_logs_take(struct pattern_logs *p, struct store_msg *const **out);
/* Empties the logs that may hold a message of @channel, and calls @each, if any, with their patterns. */
void pattern_logs_forget(struct pattern_logs *p, struct dun_slice channel,
                         void (*each)(void *arg, struct dun_slice pattern), void *arg);
/* Reader. The group may have changed by other means than commits. */
void pattern_logs_resync(struct pattern_logs *p, uint32_t group);
void pattern_logs_trim(struct pattern_logs *p, uint64_t now_ms); /* call about once a second */

/* Reader. As store_position(). A pattern that is not open has an empty log at the tree's head. */
struct store_position pattern_logs_position(const struct pattern_logs *p, struct dun_slice pattern);
/* As store_read(), but returns the count, which is 0 if the next message is not held. */
uint32_t pattern_logs_read(const struct pattern_logs *p, struct dun_slice pattern, uint64_t epoch,
                           uint64_t after_seq, struct store_msg **out, uint32_t max);

struct pattern_logs_stats pattern_logs_stats(const struct pattern_logs *p);

#endif
