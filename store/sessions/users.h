/* store/sessions/users.h: how much of a group's state each MQTT user holds. Only store/ may include this.
 * (1) A user has an entry while a session or a value is charged to it.
 * (2) The bytes follow from the logical state, so they are the same at all voters, and no stream has them.
 * (3) The users form a heap, with the largest on top. */
#ifndef DUN_STORE_SESSIONS_USERS_H
#define DUN_STORE_SESSIONS_USERS_H

#include "base/blob.h"
#include "base/map.h"
#include "base/min_heap.h"

struct session_user {
    struct dun_map_node node;
    struct session_users *all;
    struct dun_blob *name; /* a long one is shortened; see STORE_USER_NAME_MAX */
    uint64_t bytes;
    struct dun_min_node rank;
};

struct session_users {
    const uint8_t *hash_key;
    struct dun_map by_name;
    struct dun_min_heap ranks;
    uint64_t bytes;     /* the sum of all charges */
    uint64_t own_bytes; /* what the entries take; they count towards max_memory, but are no state */
};

void session_users_deinit(struct session_users *all); /* no user may be left */
uint64_t session_user_bytes(const struct session_users *all, struct dun_slice name);
/* Finds or adds the user. The caller must charge it something at once. */
struct session_user *session_user_of(struct session_users *all, struct dun_slice name);
/* Something of @u that cost @before bytes now costs @after. Frees @u if it then holds nothing. */
void session_user_charge(struct session_user *u, uint64_t before, uint64_t after);
void session_users_check(const struct session_users *all);

#endif
