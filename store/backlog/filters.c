/* store/backlog/filters.c: finds a backlog by its filter, and the backlogs that match a channel.
 * Why no trie (pattern_trie.h): a fleet has a filter for each device, and a node for each level would take
 * several times the memory of the sessions. Here a filter is one entry of a hash table. A pattern's hash grows
 * level by level, and a second table has the hashes that end at a "+". So a match follows only the branches
 * that some pattern has. The backlog of an export is under the complement of its filter's hash. */
#include "store/backlog/internal.h"

#include "base/alloc.h"

enum { PLUS = 1, HASH = 2 /* stand for the wildcards, in place of a level's keyed hash */ };
enum { BUCKET_COST = 12, PLUS_COST = 32 + BUCKET_COST };

struct plus {
    struct dun_map_node node;
    uint32_t patterns;
};

static uint64_t extend(uint64_t hash, uint64_t level)
{
    hash = (hash + level) * 0x9e3779b97f4a7c15U;
    return hash ^ hash >> 32;
}

static uint64_t hash_of_root(const struct backlogs *all, struct dun_slice name)
{
    return store_name_hash(all->store, dun_slice(name.data, pattern_root_len(name)));
}

static uint64_t hash_of_level(const struct backlogs *all, struct dun_slice level)
{
    if (!pattern_level_is_wildcard(level)) return store_name_hash(all->store, level);
    return pattern_level_is(level, '+') ? PLUS : HASH;
}

static uint64_t hash_of(const struct backlogs *all, struct dun_slice name)
{
    if (!pattern_is(name)) return store_name_hash(all->store, name);
    uint64_t hash = hash_of_root(all, name);
    struct pattern_levels it = pattern_levels_of(name);
    for (struct dun_slice level; pattern_next_level(&it, &level);)
        hash = extend(hash, hash_of_level(all, level));
    return hash;
}

static void count_plus(struct backlogs *all, uint64_t hash, int change)
{
    struct plus *p = DUN_ITEM(dun_map_get(&all->pluses, hash), struct plus, node);
    if (p == NULL) {
        p = dun_calloc(1, sizeof *p);
        dun_map_insert(&all->pluses, &p->node, hash);
        all->index_bytes += PLUS_COST;
    }
    p->patterns += (uint32_t)change;
    if (p->patterns != 0) return;
    dun_map_remove(&all->pluses, &p->node);
    all->index_bytes -= PLUS_COST;
    dun_free(p);
}

static void count_filter(struct backlogs *all, struct dun_slice name, int change)
{
    uint64_t cost = store_heap_cost(sizeof(struct backlog) + name.len) + BUCKET_COST;
    all->index_bytes += (uint64_t)change * cost;
    all->filter_changes++;
    if (!pattern_is(name)) return;
    uint64_t hash = hash_of_root(all, name);
    struct pattern_levels it = pattern_levels_of(name);
    struct dun_slice level;
    all->pattern_count += (uint32_t)change;
    for (uint32_t depth = 0; pattern_next_level(&it, &level); depth++) {
        hash = extend(hash, hash_of_level(all, level));
        if (pattern_level_is(level, '#')) all->hash_at[depth] += (uint32_t)change;
        if (!pattern_level_is(level, '+')) continue;
        all->plus_at[depth] += (uint32_t)change;
        count_plus(all, hash, change);
    }
}

static bool has_name(const struct dun_map_node *node, const void *name)
{
    return dun_slice_eq(backlog_name(DUN_CONTAINER(node, struct backlog, node)),
                        *(const struct dun_slice *)name);
}

struct backlog *backlog_find(const struct backlogs *all, struct dun_slice name, bool is_export)
{
    uint64_t hash = is_export ? ~hash_of(all, name) : hash_of(all, name);
    return DUN_ITEM(dun_map_find(&all->filters, hash, has_name, &name), struct backlog, node);
}

struct backlog *backlog_create(struct backlogs *all, struct dun_slice name, bool is_export)
{
    struct backlog *b = dun_calloc(1, sizeof *b + name.len);
    b->len = (uint8_t)name.len;
    memcpy(b->name, name.data, name.len);
    b->is_export = is_export;
    all->export_count += is_export;
    dun_map_insert(&all->filters, &b->node, is_export ? ~hash_of(all, name) : hash_of(all, name));
    count_filter(all, name, 1);
    return b;
}

void backlog_destroy_if_unused(struct backlogs *all, struct backlog *b)
{
    if (b->claims.count != 0 || b->queue != NULL) return;
    count_filter(all, backlog_name(b), -1);
    all->export_count -= b->is_export;
    dun_map_remove(&all->filters, &b->node);
    dun_free(b);
}

/* ---- matching ---- */

struct match {
    struct backlogs *all;
    struct dun_slice channel;
    uint32_t count;
};

static bool matches(const struct dun_map_node *node, const void *channel)
{
    return pattern_contains(backlog_name(DUN_CONTAINER(node, struct backlog, node)),
                            *(const struct dun_slice *)channel);
}

static void try_hash(struct match *m, uint64_t hash)
{
    struct backlogs *all = m->all;
    struct dun_map_node *node = dun_map_find(&all->filters, hash, matches, &m->channel);
    if (node == NULL) return;
    if (m->count == all->match_cap) {
        all->match_cap = 2 * all->match_cap + 8;
        all->matches = dun_realloc(all->matches, all->match_cap * sizeof(struct backlog *));
    }
    all->matches[m->count++] = DUN_CONTAINER(node, struct backlog, node);
}

static void try_filter(struct match *m, uint64_t hash)
{
    try_hash(m, hash);
    if (m->all->export_count != 0) try_hash(m, ~hash);
}

static void match_patterns(struct match *m)
{
    const struct backlogs *all = m->all;
    uint64_t levels[PATTERN_LEVELS_MAX];
    uint32_t count = 0;
    struct pattern_levels it = pattern_levels_of(m->channel);
    for (struct dun_slice level; count < PATTERN_LEVELS_MAX && pattern_next_level(&it, &level);)
        levels[count++] = store_name_hash(all->store, level);
    /* Each level leaves at most one branch here for later. */
    struct branch {
        uint64_t hash;
        uint32_t depth;
    } stack[PATTERN_LEVELS_MAX + 2];
    stack[0] = (struct branch){hash_of_root(all, m->channel), 0};
    for (size_t height = 1; height != 0;) {
        struct branch b = stack[--height];
        if (b.depth < PATTERN_LEVELS_MAX && all->hash_at[b.depth] != 0)
            try_filter(m, extend(b.hash, HASH));
        if (b.depth >= count) {
            if (all->pluses.count != 0) try_filter(m, b.hash);
            continue;
        }
        if (all->plus_at[b.depth] != 0 && dun_map_get(&all->pluses, extend(b.hash, PLUS)) != NULL)
            stack[height++] = (struct branch){extend(b.hash, PLUS), b.depth + 1};
        stack[height++] = (struct branch){extend(b.hash, levels[b.depth]), b.depth + 1};
    }
}

uint32_t backlog_match(struct backlogs *all, struct dun_slice channel)
{
    struct match m = {all, channel, 0};
    if (all->filters.count > all->pattern_count)
        try_filter(&m, store_name_hash(all->store, channel));
    if (all->pattern_count != 0) match_patterns(&m);
    return m.count;
}

uint32_t backlog_match_cached(struct backlogs *all, const struct store_channel *c)
{
    struct backlog_cached *known = &all->cache[c->node.hash % BACKLOG_CACHED_CHANNELS];
    uint32_t count = 0;
    if (known->hash == c->node.hash && known->filter_changes == all->filter_changes) {
        for (; count < BACKLOG_CACHED_MATCHES && known->matches[count] != NULL; count++)
            all->matches[count] = known->matches[count];
        return count;
    }
    count = backlog_match(all, store_channel_name(c));
    if (count > BACKLOG_CACHED_MATCHES) return count;
    *known = (struct backlog_cached){.hash = c->node.hash, .filter_changes = all->filter_changes};
    for (uint32_t i = 0; i < count; i++)
        known->matches[i] = all->matches[i];
    return count;
}
