/* store/retention.h: which messages stay, by count, age and memory.
 * Each peer decides this alone; it changes no logical state. A group has one list of messages per
 * namespace, in order of age, so that each removal takes constant time. */
#ifndef DUN_STORE_RETENTION_H
#define DUN_STORE_RETENTION_H

#include "store/group.h"

/* Keeps @m, the newest of @c; takes over the caller's reference. */
void store_retention_add(struct store_group *g, struct store_channel *c, struct store_msg *m);
/* Removes the oldest message of @c; the ring keeps its size. */
void store_retention_pop(struct store_group *g, struct store_channel *c);
void store_retention_clear(struct store_group *g, struct store_channel *c);
/* Removes up to @max messages of @c that its namespace no longer allows; returns their number. */
uint32_t store_retention_shrink(const struct store *s, struct store_group *g,
                                struct store_channel *c, uint32_t max);

/* For a group that is aside. May the message @seq of @c go before all of its namespace? */
bool store_retention_fits_before(const struct store_group *g, const struct store_channel *c,
                                 uint64_t seq, uint64_t time_ms);
/* Keeps @m there, as the oldest of @c; takes over the caller's reference. */
void store_retention_add_oldest(struct store_group *g, struct store_channel *c,
                                struct store_msg *m);
/* Removes the oldest message of a group that is aside. false: it has none. */
bool store_retention_evict_aside(const struct store *s, struct store_group *g);

/* A walk over the messages that a group retains now, newest first in each namespace. The group may
 * change between two steps: the walk leaves out what was added or removed. */
struct store_walk {
    struct dun_list_node link; /* in the group's walks */
    struct store_group *group;
    struct store_msg *next[STORE_NAMESPACES_MAX];
    uint32_t ns; /* those below it are done */
};
void store_walk_begin(struct store_walk *w, struct store_group *g, uint32_t namespace_count);
const struct store_msg *store_walk_next(struct store_walk *w); /* NULL at the end */
void store_walk_end(struct store_walk *w);

void store_retention_init(struct store *s);
void store_retention_deinit(struct store *s);
/* Call after store_retention_add() for a group of the store. */
void store_retention_note(struct store *s, uint32_t group, uint8_t ns);
/* Call after another group was put in place of @group. */
void store_retention_replaced(struct store *s, uint32_t group);
/* Removes the oldest messages while the store is over its budget and has any. Takes guards. */
void store_retention_evict(struct store *s);
/* Asserts that eviction would find the lists of @group. */
void store_retention_check(const struct store *s, uint32_t group);

#endif
