/* store/sessions/users.c: see the header. */
#include "store/sessions/users.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "store/state_memory.h"

#include <inttypes.h>
#include <sodium.h>
#include <stdio.h>

enum { SUFFIX_BYTES = 19 /* three dots and a hash */ };

/* A stream repeats the name with each value, so its length must be bounded. */
static struct dun_slice shorten_name(struct dun_slice name, char out[STORE_USER_NAME_MAX + 1])
{
    if (name.len <= STORE_USER_NAME_MAX) return name.len != 0 ? name : dun_slice("", 0);
    size_t len = STORE_USER_NAME_MAX - SUFFIX_BYTES;
    while (len != 0 && (name.data[len] & 0xc0) == 0x80) /* A character of UTF-8 stays whole. */
        len--;
    memcpy(out, name.data, len);
    (void)snprintf(out + len, SUFFIX_BYTES + 1, "...%016" PRIx64, store_fixed_hash(name));
    return dun_slice(out, len + SUFFIX_BYTES);
}

static bool has_name(const struct dun_map_node *node, const void *name)
{
    return dun_slice_eq(dun_blob_slice(DUN_CONTAINER(node, struct session_user, node)->name),
                        *(const struct dun_slice *)name);
}

static struct session_user *find_user(const struct session_users *all, struct dun_slice name,
                                      uint64_t *hash)
{
    crypto_shorthash((unsigned char *)hash, name.data, name.len, all->hash_key);
    return DUN_ITEM(dun_map_find(&all->by_name, *hash, has_name, &name), struct session_user, node);
}

static uint64_t entry_cost(const struct session_user *u)
{
    return store_heap_cost(sizeof *u) + store_heap_cost(sizeof *u->name + u->name->len) +
           2 * sizeof(void *);
}

uint64_t session_user_bytes(const struct session_users *all, struct dun_slice name)
{
    char text[STORE_USER_NAME_MAX + 1];
    uint64_t hash;
    const struct session_user *u = find_user(all, shorten_name(name, text), &hash);
    return u == NULL ? 0 : u->bytes;
}

struct session_user *session_user_of(struct session_users *all, struct dun_slice name)
{
    char text[STORE_USER_NAME_MAX + 1];
    uint64_t hash;
    name = shorten_name(name, text);
    struct session_user *u = find_user(all, name, &hash);
    if (u != NULL) return u;
    u = dun_malloc(sizeof *u);
    *u = (struct session_user){.all = all, .name = dun_blob_copy(name.data, name.len)};
    dun_map_insert(&all->by_name, &u->node, hash);
    all->own_bytes += entry_cost(u);
    return u;
}

void session_user_charge(struct session_user *u, uint64_t before, uint64_t after)
{
    struct session_users *all = u->all;
    DUN_ASSERT(before <= u->bytes);
    u->bytes = u->bytes - before + after;
    all->bytes = all->bytes - before + after;
    if (u->bytes != 0) {
        dun_min_heap_set(&all->ranks, &u->rank, UINT64_MAX - u->bytes);
        return;
    }
    dun_map_remove(&all->by_name, &u->node);
    dun_min_heap_remove(&all->ranks, &u->rank);
    all->own_bytes -= entry_cost(u);
    dun_blob_unref(u->name);
    dun_free(u);
}

void session_users_deinit(struct session_users *all)
{
    DUN_ASSERT(all->by_name.count == 0 && all->bytes == 0 && all->own_bytes == 0);
    dun_map_deinit(&all->by_name);
}

void session_users_check(const struct session_users *all)
{
    uint64_t bytes = 0;
    DUN_MAP_EACH (u, &all->by_name, const struct session_user, node) {
        DUN_ASSERT(u->bytes != 0 && u->rank.place != 0 && u->rank.key == UINT64_MAX - u->bytes);
        bytes += u->bytes;
    }
    DUN_ASSERT(bytes == all->bytes);
}
