/* transport/protocol/mqtt/users.h: the users that the configuration lists for MQTT, by name, and
 * the rules of mqtt.acl_file, which a reload replaces together with them.
 * Threads: a table does not change once it is in use, so any thread may read it. */
#ifndef DUN_TRANSPORT_PROTOCOL_MQTT_USERS_H
#define DUN_TRANSPORT_PROTOCOL_MQTT_USERS_H

#include "base/slice.h"
#include "transport/codec/password_hash.h"
#include "transport/protocol/mqtt/acl_table.h"
#include "transport/protocol/mqtt/user_name.h"

/* Except in the functions that change it, NULL is a table without users. */
struct mqtt_users;

struct mqtt_users *mqtt_users_create(void); /* with one reference */
/* Copies its arguments. Returns false if @name is empty, or is in the table already. A user whose
 * @password is NULL can log in only with a certificate. */
bool mqtt_users_add(struct mqtt_users *users, struct dun_slice name,
                    const struct password_hash *password, bool is_disabled);
struct mqtt_rules {
    struct mqtt_acl *listed; /* the users' `acl` */
    struct mqtt_acl *file;   /* NULL: mqtt.acl_file is not set */
};

void mqtt_users_set_rules(struct mqtt_users *users, struct mqtt_rules rules); /* it owns them */
struct mqtt_rules mqtt_users_rules(const struct mqtt_users *users);
const struct mqtt_users *mqtt_users_ref(const struct mqtt_users *users);
void mqtt_users_unref(const struct mqtt_users *users);

size_t mqtt_users_count(const struct mqtt_users *users);
bool mqtt_users_equal(const struct mqtt_users *a, const struct mqtt_users *b);
bool mqtt_users_has(const struct mqtt_users *users, struct dun_slice name);
/* A disabled user may not log in by any means. mqtt_users_check() does not look at this. */
bool mqtt_users_is_disabled(const struct mqtt_users *users, struct dun_slice name);
/* Returns NULL if the user is not listed, or has no password. */
const struct password_hash *mqtt_users_password(const struct mqtt_users *users,
                                                struct dun_slice name);
/* Returns a number that changes with the user's password hash, or 0 if there is none. */
uint32_t mqtt_users_password_mark(const struct mqtt_users *users, struct dun_slice name);

enum mqtt_user_verdict {
    MQTT_USER_UNKNOWN,
    MQTT_USER_WRONG_PASSWORD,
    MQTT_USER_GRANTED,
    MQTT_USER_UNDECIDED /* only if another thread checks the password */
};

enum mqtt_user_verdict mqtt_users_check(const struct mqtt_users *users, struct dun_slice name,
                                        struct dun_slice password);

#endif
