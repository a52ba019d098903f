/* store/values.h: the last values of a group's channels.
 * Why: history is local, and goes by age and memory. A value is logical state, so every peer has the
 * same one until an operation replaces or removes it.
 * (1) A channel has an entry if, and only if, it is `valued`. The value is its newest message, or
 *     in a tree the newest that was published to be kept.
 * (2) Values with one lifetime form a lane, oldest first, and lanes are in the order of their
 *     lifetimes. So all peers expire the same values, and none has to search for them.
 * (3) The values outside trees form a treap in the order of pattern_compare(), whose priorities are the
 *     keyed hashes of the names. A tree has its own index (tree_index.h).
 * store_values_check() asserts all three. */
#ifndef DUN_STORE_VALUES_H
#define DUN_STORE_VALUES_H

#include "store/channel.h"

struct session_user;
struct store_group;

struct store_lane {
    struct store_lane *next;
    uint64_t ttl_ms; /* 0: for ever */
    struct dun_list values;
};

struct store_value {
    struct dun_map_node node; /* has the hash of its channel */
    struct dun_list_node in_lane;
    struct store_lane *lane;
    struct store_channel *channel;
    struct store_msg *msg;
    struct session_user *user;   /* who is charged for it; NULL: the common user */
    struct store_value *child[]; /* two, or none in a tree */
};

/* Zero-initialise to start. */
struct store_values {
    struct dun_map map;
    struct store_lane *lanes;    /* none is empty */
    struct store_value *by_name; /* the root of (3) */
    uint64_t bytes;
};

/* Frees the table, which must be empty. */
void store_values_deinit(struct store_values *t);
/* Borrowed. NULL: @c has none. */
struct store_msg *store_value_of(const struct store_values *t, const struct store_channel *c);
/* As store_value_of(), for readers. An MQTT message may expire before the lifetime of its lane ends, because
 * that one is rounded up. It is hidden from then on, but operations still see it. */
struct store_msg *store_value_shown(const struct store_group *g, const struct store_channel *c);
/* As store_value_user(), for the value that @c must have. */
const struct dun_blob *store_value_user_of(const struct store_values *t,
                                           const struct store_channel *c);
uint64_t store_value_bytes(const struct store_values *t, const struct store_channel *c);
/* Depends on no local detail, because all peers must agree on whether a value grows. */
uint64_t store_value_cost(size_t name_bytes, size_t payload_bytes);
/* May a value from @time_ms go to the end of its lane? */
bool store_values_admit(const struct store_values *t, uint64_t ttl_ms, uint64_t time_ms);
/* Makes @m the value of @c, with a reference of its own. It keeps the user of an earlier value. */
void store_value_set(struct store_values *t, struct store_channel *c, struct store_msg *m,
                     uint64_t ttl_ms);
/* Charges the value of @c to @user from now on, or with NULL to the common user. */
void store_value_charge(struct store_values *t, const struct store_channel *c,
                        struct session_user *user);
void store_value_remove(struct store_values *t, struct store_channel *c); /* if it has one */
/* Puts @clone in the place of the value of @c. The caller exchanges the references. */
void store_value_replace(struct store_values *t, const struct store_channel *c,
                         struct store_msg *clone);
/* The next channel whose value has reached the end of its lifetime, or NULL. */
struct store_channel *store_values_expired(const struct store_values *t, uint64_t now_ms);
/* Whether the value of @c has reached the end of its lifetime, and waits for its deletion (deletion.h). */
bool store_value_is_due(const struct store_values *t, const struct store_channel *c,
                        uint64_t now_ms);
/* The next such value after @v, or the first if @v is NULL. NULL at the end. */
const struct store_value *store_values_next_due(const struct store_values *t,
                                                const struct store_value *v, uint64_t now_ms);
/* The value after @v in the order of (2), or the first if @v is NULL. NULL at the end. */
const struct store_value *store_values_next(const struct store_values *t,
                                            const struct store_value *v);
/* The first channel of (3) whose name is after @name, or is that name if @inclusive. NULL: none. */
const struct store_channel *store_values_seek(const struct store_values *t, struct dun_slice name,
                                              bool inclusive);
/* Returns the bytes that are charged to MQTT users. */
uint64_t store_values_check(const struct store_values *t);

/* Returns the name of the user of @v, or NULL for the common user. */
struct dun_blob *store_value_user(const struct store_value *v);

#endif
