/* tests/unit/store/tree_fixture.h: a store of one group with trees, and random names for them. */
#ifndef TESTS_UNIT_STORE_TREE_FIXTURE_H
#define TESTS_UNIT_STORE_TREE_FIXTURE_H

#include "fixture.h"

#include "store/group.h"
#include "store/pattern.h"
#include "store/pattern/tree.h"
#include "store/pattern/tree_walk.h"

enum { FX_TREE_EPOCH = 7, FX_TREE_TTL_MS = 60000, FX_SMALL_SIZE = 3 };

static const struct store_namespace fx_tree_namespaces[] = {
    {.name = "", .history_size = 10, .history_ttl_ms = FX_TREE_TTL_MS},
    {.name = "@t", .history_size = 100000, .history_ttl_ms = FX_TREE_TTL_MS},
    {.name = "@u", .history_size = 100000, .history_ttl_ms = FX_TREE_TTL_MS},
    {.name = "@small", .history_size = FX_SMALL_SIZE, .history_ttl_ms = FX_TREE_TTL_MS},
};

static inline struct store_config fx_tree_config(void)
{
    struct store_config c = fx_config();
    c.group_count = 1;
    c.namespaces = fx_tree_namespaces;
    c.namespace_count = DUN_COUNT(fx_tree_namespaces);
    return c;
}

static inline struct store *fx_tree_create(const struct store_config *c)
{
    struct store *s = fx_create(c);
    fx_epoch(s, 0, FX_TREE_EPOCH);
    return s;
}

static inline struct store *fx_tree_store(void)
{
    struct store_config c = fx_tree_config();
    return fx_tree_create(&c);
}

static inline struct store_result fx_keep(struct store *s, uint64_t time_ms, const char *channel,
                                          const char *data)
{
    struct store_op op;
    fx_publish_op(&op, channel, data);
    op.publish.options.keep = true;
    return fx_apply(s, 0, time_ms, &op);
}

/* Finds marks too. Returns NULL if there is no such channel. */
static inline struct store_channel *fx_channel(const struct store *s, const char *text)
{
    struct dun_slice name = dun_slice_str(text);
    return store_group_find(&s->groups[0], store_name_hash(s, name), name);
}

static inline void fx_copy_group(struct store *from, struct store *to)
{
    struct dun_buf snapshot = fx_snapshot(from, 0);
    assert_int_equal(fx_restore(to, 0, dun_buf_view(&snapshot)), DUN_OK);
    dun_buf_deinit(&snapshot);
    store_check(to, 0);
    assert_int_equal(store_digest(to, 0), store_digest(from, 0));
}

/* Asks for all that follows @after. */
static inline struct log_range fx_range(uint64_t after)
{
    return (struct log_range){.epoch = FX_TREE_EPOCH,
                              .after = after,
                              .last = UINT64_MAX,
                              .count_max = TREE_WALK_COUNT_MAX,
                              .bytes_max = UINT32_MAX,
                              .from_source = true};
}

static inline bool fx_step(struct tree_walk *w, const struct store *s)
{
    uint64_t work = 0;
    return tree_walk_step(w, s, 0, &work);
}

static inline struct log_page fx_finish(struct tree_walk *w, const struct store *s)
{
    while (!fx_step(w, s))
        continue;
    return tree_walk_page(w);
}

struct fx_name {
    char text[64];
};

/* The levels are few, so names often meet. Some sort before '/' or next to '$', and one is empty. */
static inline struct fx_name fx_random_name(struct dun_prng *p, const char *root, bool wildcards)
{
    static const char *const levels[] = {"a", "b", "ab", "a!", "", "$", "$s", "%"};
    struct fx_name name;
    int len = snprintf(name.text, sizeof name.text, "%s", root);
    uint64_t count = dun_prng_range(p, 1, 4);
    for (uint64_t i = 0; i < count; i++) {
        const char *level = levels[dun_prng_range(p, 0, DUN_COUNT(levels) - 1)];
        if (count == 1 && level[0] == '\0') level = "a";
        if (wildcards && dun_prng_chance(p, 500000))
            level = i + 1 == count && dun_prng_chance(p, 500000) ? "#" : "+";
        len += snprintf(name.text + len, sizeof name.text - (size_t)len, "%s%s", i == 0 ? "" : "/",
                        level);
    }
    return name;
}

static inline bool fx_contains(const char *outer, const char *inner)
{
    return pattern_contains(dun_slice_str(outer), dun_slice_str(inner));
}

#endif
