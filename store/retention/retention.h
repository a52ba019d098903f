/* store/retention/retention.h: adds messages to a channel's history, and removes them.
 * Each peer decides alone what it retains (trim.c, evict.h); that changes no logical state. A group has
 * one list of messages per namespace, in order of age, so that each removal takes constant time. */
#ifndef DUN_STORE_RETENTION_RETENTION_H
#define DUN_STORE_RETENTION_RETENTION_H

#include "store/state/store_state.h"

/* Keeps @m, the newest of @c, with a reference of its own, if the namespace has history here. */
void store_retention_add(const struct store *s, struct store_group *g, struct store_channel *c,
                         struct store_msg *m);
/* Removes the oldest message of @c. @evicted: for lack of memory. */
void store_retention_pop(struct store_group *g, struct store_channel *c, bool evicted);
void store_retention_clear(struct store_group *g, struct store_channel *c);
/* Removes up to @max messages of @c that its namespace no longer allows; returns their number. */
uint32_t store_retention_shrink(const struct store *s, struct store_group *g,
                                struct store_channel *c, uint32_t max);
/* Would that remove any? */
bool store_retention_exceeds(const struct store *s, const struct store_group *g,
                             const struct store_channel *c);

/* A message that another peer has retained. Its slices are borrowed. */
struct store_old_msg {
    struct dun_slice channel;
    struct store_payload payload;
    uint64_t seq, prev_seq, epoch, time_ms;
    bool in_tree;
};

/* Returns a message like @old, with one reference. */
struct store_msg *store_old_msg_copy(const struct store_old_msg *old);
/* Returns false if @m, which has the offset of @old, is another message. Only a faulty peer sends such. */
bool store_old_msg_is(const struct store_old_msg *old, const struct store_msg *m);
/* Keeps a copy of @old, which comes just before the oldest message of @c. In the namespace's list it
 * follows @after, or is the first. Returns false if that is no place for it, or if @c has enough. */
bool store_retention_add_oldest(const struct store *s, struct store_group *g,
                                struct store_channel *c, const struct store_old_msg *old,
                                struct store_msg *after);

/* A walk over the messages that a group retains now, newest first in each namespace. The group may
 * change between two steps: the walk leaves out what was added or removed. */
struct store_walk {
    struct dun_list_node link; /* in the group's walks */
    struct store_group *group; /* NULL: another group has taken its place, which ends the walk */
    struct store_msg *next[STORE_NAMESPACES_MAX];
    /* It includes the messages that only backlogs keep, below these offsets. 0: none. */
    uint64_t owed_below[STORE_NAMESPACES_MAX];
    uint64_t refills; /* of the group at the start */
    uint32_t ns;      /* those below it are done */
};
void store_walk_begin(struct store_walk *w, struct store_group *g, uint32_t namespace_count,
                      bool with_owed);
const struct store_msg *store_walk_next(struct store_walk *w); /* NULL at the end */
void store_walk_end(struct store_walk *w);

void store_retention_check(const struct store *s, uint32_t group);

#endif
