/* store/lookup.c: finds a channel or a namespace by name; see store.h and group.h. */

#include "store/group.h"
#include "store/pattern.h"

#include <sodium.h>

uint32_t store_group_of(struct dun_slice channel, uint32_t group_count)
{
    DUN_ASSERT(group_count != 0);
    size_t root_len = pattern_root_len(channel);
    if (root_len != 0) channel.len = root_len;
    return (uint32_t)(store_fixed_hash(channel) % group_count);
}

uint64_t store_name_hash(const struct store *s, struct dun_slice name)
{
    uint64_t out;
    _Static_assert(sizeof out == crypto_shorthash_BYTES, "one word");
    _Static_assert(sizeof s->hash_key == crypto_shorthash_KEYBYTES, "one key");
    crypto_shorthash((unsigned char *)&out, name.data, name.len, s->hash_key);
    return out;
}

static bool has_name(const struct dun_map_node *node, const void *key)
{
    const struct store_channel *c = DUN_CONTAINER(node, struct store_channel, node);
    return dun_slice_eq(store_channel_name(c), *(const struct dun_slice *)key);
}

struct store_channel *store_group_find(const struct store_group *g, uint64_t hash,
                                       struct dun_slice name)
{
    struct dun_map_node *node = dun_map_find(&g->channels, hash, has_name, &name);
    return node == NULL ? NULL : DUN_CONTAINER(node, struct store_channel, node);
}

const struct store_namespace *store_ns(const struct store *s, struct dun_slice channel)
{
    return store_namespace_find(s->namespaces, s->namespace_count, channel);
}
