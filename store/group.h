/* store/group.h: the life of a group, and of its channels. Only the files of store/ may include it.
 *
 * Every change of a group lies between store_group_enter() and store_group_leave(). They take the
 * guard and add the difference in the group's use of memory to the store's total. A stream's reader
 * builds a group apart, which counts in the total only from when it replaces the old one. */
#ifndef DUN_STORE_GROUP_H
#define DUN_STORE_GROUP_H

#include "store/state/store_state.h"

void store_group_init(struct store_group *g, uint32_t namespace_count);
void store_group_deinit(struct store_group *g);
/* Gives @g a table of sessions and backlogs, unless it has them. */
void store_group_open_sessions(struct store *s, struct store_group *g);
/* Use it instead of an assignment, because the channels point at their group's list. @to needs no
 * init, and @from no deinit afterwards. */
void store_group_move(struct store_group *to, struct store_group *from);
/* Swaps @fresh in and discards what was there. */
void store_group_replace(struct store *s, uint32_t group, struct store_group *fresh);
/* Takes @g over and frees it: a part at once, and the rest in calls of store_group_free_discarded(). */
void store_group_discard(struct store *s, struct store_group *g);
void store_group_free_discarded(struct store *s); /* a few milliseconds of that work */
/* As store_apply(), for a group that is aside. */
void store_group_apply(struct store *s, struct store_group *g, uint64_t time_ms,
                       struct dun_blob *op);
struct store_use store_group_use(const struct store_group *g);

struct store_use store_group_enter(struct store *s, uint32_t group);
void store_group_leave(struct store *s, uint32_t group, struct store_use before);

struct store_channel *store_group_find(const struct store_group *g, uint64_t hash,
                                       struct dun_slice name);
/* Adds a channel, the last one in the order of publish. It must not exist. */
struct store_channel *store_group_add(struct store *s, struct store_group *g, uint64_t hash,
                                      struct dun_slice name);
void store_group_remove(struct store_group *g, struct store_channel *c);
/* Removes @c and keeps its position. true: the position of another channel was forgotten for it,
 * and that channel will begin with @next_epoch. That is 0 in a feed, whose source gives epochs. */
bool store_group_park(const struct store *s, struct store_group *g, struct store_channel *c,
                      uint64_t next_epoch);
/* Gives @c this @seq, and makes it the channel published to last. */
void store_group_advance(struct store_group *g, struct store_channel *c, uint64_t seq);
/* Makes @m the newest message of @c and @c the channel published to last. @s keeps the message,
 * with a reference of its own, if the namespace has history here. */
void store_group_append(struct store *s, struct store_group *g, struct store_channel *c,
                        struct store_msg *m);

/* Drops idle channels of a feed's group, which no operation does. */
void store_idle_drop(struct store *s, uint32_t group, uint64_t now_ms);

#endif
