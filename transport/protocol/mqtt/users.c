/* transport/protocol/mqtt/users.c: see the header. */
#include "transport/protocol/mqtt/users.h"

#include "base/alloc.h"
#include "base/map.h"

#include <sodium.h>
#include <stdatomic.h>

struct user {
    struct dun_map_node node;
    struct password_hash password;
    bool has_password, is_disabled;
    size_t name_len;
    uint8_t name[];
};

struct mqtt_users {
    atomic_uint refs;
    struct dun_map by_name;
    struct mqtt_rules rules;
};

static struct dun_slice name_of(const struct user *u)
{
    return dun_slice(u->name, u->name_len);
}

static bool has_name(const struct dun_map_node *node, const void *name)
{
    _Static_assert(offsetof(struct user, node) == 0, "a node is its user");
    return dun_slice_eq(name_of((const struct user *)node), *(const struct dun_slice *)name);
}

static const struct user *find_user(const struct mqtt_users *users, struct dun_slice name)
{
    if (users == NULL || name.len == 0) return NULL;
    return (const struct user *)dun_map_find(&users->by_name, mqtt_users_hash(name), has_name,
                                             &name);
}

struct mqtt_users *mqtt_users_create(void)
{
    struct mqtt_users *users = dun_calloc(1, sizeof *users);
    atomic_init(&users->refs, 1);
    return users;
}

bool mqtt_users_add(struct mqtt_users *users, struct dun_slice name,
                    const struct password_hash *password, bool is_disabled)
{
    if (name.len == 0 || find_user(users, name) != NULL) return false;
    struct user *u = dun_malloc(sizeof *u + name.len);
    *u = (struct user){
        .has_password = password != NULL, .name_len = name.len, .is_disabled = is_disabled};
    if (password != NULL) u->password = *password;
    memcpy(u->name, name.data, name.len);
    dun_map_insert(&users->by_name, &u->node, mqtt_users_hash(name));
    return true;
}

void mqtt_users_set_rules(struct mqtt_users *users, struct mqtt_rules rules)
{
    users->rules = rules;
}

struct mqtt_rules mqtt_users_rules(const struct mqtt_users *users)
{
    return users == NULL ? (struct mqtt_rules){0} : users->rules;
}

/* Those who share a table may change nothing but its count of references. */
static struct mqtt_users *writable(const struct mqtt_users *users)
{
    return (struct mqtt_users *)(uintptr_t)users;
}

const struct mqtt_users *mqtt_users_ref(const struct mqtt_users *users)
{
    if (users != NULL) atomic_fetch_add(&writable(users)->refs, 1);
    return users;
}

void mqtt_users_unref(const struct mqtt_users *users)
{
    struct mqtt_users *mine = writable(users);
    if (mine == NULL || atomic_fetch_sub(&mine->refs, 1) != 1) return;
    DUN_MAP_EACH (u, &mine->by_name, struct user, node) {
        sodium_memzero(&u->password, sizeof u->password);
        dun_free(u);
    }
    dun_map_deinit(&mine->by_name);
    mqtt_acl_destroy(mine->rules.listed);
    mqtt_acl_destroy(mine->rules.file);
    dun_free(mine);
}

size_t mqtt_users_count(const struct mqtt_users *users)
{
    return users == NULL ? 0 : users->by_name.count;
}

bool mqtt_users_equal(const struct mqtt_users *a, const struct mqtt_users *b)
{
    struct mqtt_rules x = mqtt_users_rules(a), y = mqtt_users_rules(b);
    if (mqtt_users_count(a) != mqtt_users_count(b) || !mqtt_acl_equal(x.listed, y.listed) ||
        !mqtt_acl_equal(x.file, y.file))
        return false;
    if (a == NULL) return true;
    DUN_MAP_EACH (u, &a->by_name, struct user, node) {
        const struct user *other = find_user(b, name_of(u));
        if (other == NULL || u->has_password != other->has_password ||
            u->is_disabled != other->is_disabled ||
            memcmp(&u->password, &other->password, sizeof u->password) != 0)
            return false;
    }
    return true;
}

bool mqtt_users_has(const struct mqtt_users *users, struct dun_slice name)
{
    return find_user(users, name) != NULL;
}

bool mqtt_users_is_disabled(const struct mqtt_users *users, struct dun_slice name)
{
    const struct user *u = find_user(users, name);
    return u != NULL && u->is_disabled;
}

const struct password_hash *mqtt_users_password(const struct mqtt_users *users,
                                                struct dun_slice name)
{
    const struct user *u = find_user(users, name);
    return u != NULL && u->has_password ? &u->password : NULL;
}

uint32_t mqtt_users_password_mark(const struct mqtt_users *users, struct dun_slice name)
{
    const struct user *u = find_user(users, name);
    if (u == NULL || !u->has_password) return 0;
    return (uint32_t)mqtt_users_hash(dun_slice(u->password.digest, sizeof u->password.digest)) | 1;
}

enum mqtt_user_verdict mqtt_users_check(const struct mqtt_users *users, struct dun_slice name,
                                        struct dun_slice password)
{
    const struct user *u = find_user(users, name);
    if (u == NULL) return MQTT_USER_UNKNOWN;
    bool is_right = u->has_password && password_hash_matches(&u->password, password);
    return is_right ? MQTT_USER_GRANTED : MQTT_USER_WRONG_PASSWORD;
}
