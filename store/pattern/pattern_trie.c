/* store/pattern/pattern_trie.c: see the header. */
#include "store/pattern/pattern_trie.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "store/pattern.h"

struct node {
    struct dun_map_node in_table;
    struct node *parent;      /* NULL: its text is the root of a tree */
    struct node *plus, *hash; /* its children that are wildcards */
    struct node *youngest;    /* its last added child that is no wildcard; NULL: that has gone */
    void *item;               /* of the pattern that ends here */
    uint32_t patterns;        /* that end here or below */
    uint32_t named;           /* its children that are no wildcards */
    uint8_t len;
    uint8_t text[];
};

struct key {
    const struct node *parent;
    struct dun_slice text;
};

static bool has_key(const struct dun_map_node *in_table, const void *key)
{
    const struct node *n = DUN_CONTAINER(in_table, const struct node, in_table);
    const struct key *k = key;
    return n->parent == k->parent && dun_slice_eq(dun_slice(n->text, n->len), k->text);
}

static uint64_t hash_of(const struct pattern_trie *t, const struct key *k)
{
    /* The odd factor keeps a/b apart from b/a. */
    uint64_t above = k->parent == NULL ? 0 : k->parent->in_table.hash * 0x9e3779b97f4a7c15U;
    return above + store_name_hash(t->store, k->text);
}

static struct node *child_of(const struct pattern_trie *t, const struct node *parent,
                             struct dun_slice text)
{
    struct key k = {parent, text};
    return DUN_ITEM(dun_map_find(&t->nodes, hash_of(t, &k), has_key, &k), struct node, in_table);
}

static struct node *root_of(const struct pattern_trie *t, struct dun_slice name)
{
    return child_of(t, NULL, dun_slice(name.data, pattern_levels_of(name).at));
}

/* Most nodes have one named child. In a large trie, each step through the table misses the cache. */
static const struct node *named_child_of(const struct pattern_trie *t, const struct node *parent,
                                         struct dun_slice text)
{
    const struct node *only = parent->named == 1 ? parent->youngest : NULL;
    if (only != NULL) return dun_slice_eq(dun_slice(only->text, only->len), text) ? only : NULL;
    /* A feed's channel may have a level "+" or "#", which must not find a wildcard's node. */
    return parent->named == 0 || pattern_level_is_wildcard(text) ? NULL : child_of(t, parent, text);
}

static void count_named_child(struct node *parent, struct node *child, bool present)
{
    parent->named = present ? parent->named + 1 : parent->named - 1;
    if (present || parent->youngest == child) parent->youngest = present ? child : NULL;
}

/* Tells the parent of @n that @n has come, or gone. */
static void tell_parent(struct node *n, bool present)
{
    struct dun_slice text = dun_slice(n->text, n->len);
    if (n->parent == NULL) return;
    if (pattern_level_is(text, '+'))
        n->parent->plus = present ? n : NULL;
    else if (pattern_level_is(text, '#'))
        n->parent->hash = present ? n : NULL;
    else
        count_named_child(n->parent, n, present);
}

static struct node *hold_child(struct pattern_trie *t, struct node *parent, struct dun_slice text)
{
    struct node *n = child_of(t, parent, text);
    if (n == NULL) {
        DUN_ASSERT(text.len <= UINT8_MAX);
        n = dun_calloc(1, sizeof *n + text.len);
        n->parent = parent;
        n->len = (uint8_t)text.len;
        memcpy(n->text, text.data, text.len);
        dun_map_insert(&t->nodes, &n->in_table, hash_of(t, &(struct key){parent, text}));
        tell_parent(n, true);
    }
    n->patterns++;
    return n;
}

static struct node *node_of(const struct pattern_trie *t, struct dun_slice pattern)
{
    struct pattern_levels it = pattern_levels_of(pattern);
    struct node *n = root_of(t, pattern);
    for (struct dun_slice level; n != NULL && pattern_next_level(&it, &level);)
        n = child_of(t, n, level);
    return n;
}

void pattern_trie_deinit(struct pattern_trie *t)
{
    DUN_ASSERT(t->nodes.count == 0);
    dun_map_deinit(&t->nodes);
}

void pattern_trie_add(struct pattern_trie *t, struct dun_slice pattern, void *item)
{
    struct pattern_levels it = pattern_levels_of(pattern);
    struct node *n = hold_child(t, NULL, dun_slice(pattern.data, it.at));
    for (struct dun_slice level; pattern_next_level(&it, &level);)
        n = hold_child(t, n, level);
    DUN_ASSERT(n->item == NULL && item != NULL);
    n->item = item;
}

void pattern_trie_remove(struct pattern_trie *t, struct dun_slice pattern)
{
    struct node *n = node_of(t, pattern);
    DUN_ASSERT(n != NULL && n->item != NULL);
    n->item = NULL;
    for (struct node *parent; n != NULL; n = parent) {
        parent = n->parent;
        if (--n->patterns != 0) continue;
        tell_parent(n, false);
        dun_map_remove(&t->nodes, &n->in_table);
        dun_free(n);
    }
}

void *pattern_trie_find(const struct pattern_trie *t, struct dun_slice pattern)
{
    const struct node *n = node_of(t, pattern);
    return n == NULL ? NULL : n->item;
}

void pattern_trie_match(const struct pattern_trie *t, struct dun_slice channel,
                        void (*each)(void *arg, void *item), void *arg)
{
    /* Each level leaves at most one node here for later. */
    struct branch {
        const struct node *node;
        struct pattern_levels rest;
    } stack[PATTERN_LEVELS_MAX + 2] = {{root_of(t, channel), pattern_levels_of(channel)}};
    for (size_t depth = stack[0].node != NULL; depth != 0;) {
        struct branch b = stack[--depth];
        struct dun_slice level = dun_slice("", 0);
        bool has_level = pattern_next_level(&b.rest, &level);
        bool open = pattern_wildcard_takes(level, b.node->parent == NULL && channel.data[0] == '@');
        if (b.node->hash != NULL && open) each(arg, b.node->hash->item);
        if (!has_level && b.node->item != NULL) each(arg, b.node->item);
        if (!has_level) continue;
        const struct node *named = named_child_of(t, b.node, level);
        if (b.node->plus != NULL && open) stack[depth++] = (struct branch){b.node->plus, b.rest};
        if (named != NULL) stack[depth++] = (struct branch){named, b.rest};
    }
}
