/* store/version.c: see the header. An entry has the hash of its channel. */
#include "store/version.h"

#include "base/alloc.h"
#include "base/assert.h"

enum { ENTRY_OVERHEAD = 24 /* of the allocator, and a bucket */ };

struct entry {
    struct dun_map_node node;
    struct store_channel *channel;
    struct store_version version;
};

static bool is_of_channel(const struct dun_map_node *node, const void *channel)
{
    return DUN_CONTAINER(node, const struct entry, node)->channel == channel;
}

static struct entry *find_entry(const struct store_versions *t, const struct store_channel *c)
{
    if (!c->versioned) return NULL;
    struct dun_map_node *node = dun_map_find(&t->map, c->node.hash, is_of_channel, c);
    DUN_ASSERT(node != NULL);
    return DUN_CONTAINER(node, struct entry, node);
}

static void remove_entry(struct store_versions *t, struct entry *e)
{
    e->channel->versioned = false;
    dun_map_remove(&t->map, &e->node);
    dun_free(e);
}

struct store_version store_version_get(const struct store_versions *t,
                                       const struct store_channel *c)
{
    const struct entry *e = find_entry(t, c);
    return e == NULL ? (struct store_version){0} : e->version;
}

void store_version_set(struct store_versions *t, struct store_channel *c, struct store_version v)
{
    struct entry *e = find_entry(t, c);
    if (v.number == 0) {
        if (e != NULL) remove_entry(t, e);
        return;
    }
    if (e == NULL) {
        e = dun_calloc(1, sizeof *e);
        e->channel = c;
        c->versioned = true;
        dun_map_insert(&t->map, &e->node, c->node.hash);
    }
    e->version = v;
}

void store_versions_clear(struct store_versions *t)
{
    DUN_MAP_EACH (e, &t->map, struct entry, node)
        remove_entry(t, e);
    dun_map_deinit(&t->map);
    *t = (struct store_versions){0};
}

uint64_t store_versions_bytes(const struct store_versions *t)
{
    return t->map.count * (sizeof(struct entry) + ENTRY_OVERHEAD);
}
