/* store/state_memory.h: decides whether the state, which is last values and sessions, may grow.
 * Why: state is never evicted, so with one limit for all, whoever fills it would lock out the others.
 * (1) Sessions, filters, wills and retained messages are charged to their MQTT user (sessions/users.h).
 *     All other values belong to the common user.
 * (2) The ceiling is 1.25 times state_memory. A user may grow while it holds less than four times the room
 *     below the ceiling. So nobody is refused below state_memory, and a lone user stops there.
 * (3) A state_memory that the operator has set is a hard limit for all users instead.
 * (4) The voter that receives an operation writes its limit into it, so all voters decide alike. For the
 *     common user, it writes only its verdict: the flag state_full.
 * (5) What a plain connection needs is exempt: a clean session, a small will and a few shares. It is charged,
 *     but never refused, and it cannot use up the room of small users. */
#ifndef DUN_STORE_STATE_MEMORY_H
#define DUN_STORE_STATE_MEMORY_H

#include "store/store.h"

enum {
    STORE_USER_NAME_MAX = 128, /* a longer name is cut, and ends with "..." and its hash */
    STORE_STATE_USERS_MAX = 10
};

/* Returns true if the common user is refused. Then propose last values with the option state_full. */
bool store_state_full(const struct store *s);
/* Does (4) for a publish to @group. Returns true if it has changed @o. */
bool store_state_stamp(const struct store *s, uint32_t group, struct store_publish_options *o);

struct store_state_user {
    char name[STORE_USER_NAME_MAX + 1]; /* empty for the anonymous user, and for the common one */
    uint64_t bytes;
    bool is_common;
    bool is_refused; /* by the limit of this peer */
};

struct store_state_users {
    uint32_t count;
    struct store_state_user at[STORE_STATE_USERS_MAX]; /* the largest first */
};

/* Its work does not grow with the number of users. */
void store_state_largest_users(const struct store *s, struct store_state_users *out);

/* ---- for the files of store/ ---- */

/* These are all the ways in which the state grows, except for (5). */
enum store_growth {
    STORE_GROWTH_VALUE,
    STORE_GROWTH_SESSION,      /* a persistent session, its filters and identifiers; a large will */
    STORE_GROWTH_CLEAN_SHARES, /* more than a few in a clean session */
    STORE_GROWTH_WILL_VALUE,   /* a will creates a value */
    /* These keep a refused user's devices working, so they have a reserve. */
    STORE_GROWTH_WILL_UPDATE,    /* a will enlarges a value */
    STORE_GROWTH_RESUMED_WILL,   /* a session is resumed with a large will */
    STORE_GROWTH_DELAYED_WILL,   /* a resumed session's will is to outlast its connection */
    STORE_GROWTH_FEW_DELIVERIES, /* a small window, or the first pending deliveries of a share */
    STORE_GROWTH_FEW_IDENTIFIERS /* the first packet identifiers of a session */
};

struct store_group;

/* Returns true if the operation with the options @o may add @bytes to the state of @user. */
bool store_state_admits(const struct store_group *g, const struct store_publish_options *o,
                        struct dun_slice user, enum store_growth growth, uint64_t bytes);

#endif
