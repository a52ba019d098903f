/* store/pattern/tree_index.c: see the header. */
#include "store/pattern/tree_index.h"

#include "base/assert.h"
#include "store/pattern/tree.h"

enum { LEFT, RIGHT };

static struct tree_entry *entry_of(const struct store_channel *c)
{
    DUN_ASSERT(c->indexed);
    return (struct tree_entry *)(uintptr_t)c - 1;
}

static const struct store_channel *channel_of(const struct tree_entry *e)
{
    return e == NULL ? NULL : (const void *)(e + 1);
}

static struct dun_slice name_of(const struct tree_entry *e)
{
    return store_channel_name(channel_of(e));
}

static uint64_t epoch_key_of(const struct tree_entry *e)
{
    return channel_of(e)->in_tree ? 0 : channel_of(e)->epoch;
}

/* Compares @e with a place in the index, and returns as memcmp(). */
static int compare(const struct tree_entry *e, uint64_t epoch, struct dun_slice name)
{
    if (epoch_key_of(e) != epoch) return epoch_key_of(e) < epoch ? -1 : 1;
    return pattern_compare(name_of(e), name);
}

static uint64_t priority_of(const struct tree_entry *e)
{
    return channel_of(e)->node.hash;
}

static uint64_t highest_of(const struct tree_entry *e, size_t measure)
{
    uint64_t highest = e->own[measure];
    for (size_t side = LEFT; side <= RIGHT; side++)
        if (e->child[side] != NULL && e->child[side]->highest[measure] > highest)
            highest = e->child[side]->highest[measure];
    return highest;
}

/* ---- traits ---- */

enum { LEVEL_BITS = 31, BITS_PER_LEVEL = 3 }; /* The last bit of the first word is for values. */

/* The hash is FNV-1a. A collision only makes a search visit more channels. */
static void add_level(struct tree_traits *t, uint32_t depth, struct dun_slice level)
{
    uint32_t hash = 2166136261U + depth;
    for (size_t i = 0; i < level.len; i++)
        hash = (hash ^ level.data[i]) * 16777619U;
    for (uint32_t i = 0; i < BITS_PER_LEVEL; i++, hash /= LEVEL_BITS)
        t->words[depth % TREE_TRAIT_WORDS] |= 1U << hash % LEVEL_BITS;
}

/* The first level is left out, because the order of names finds it. A name's end counts as a level. */
static struct tree_traits traits_of(struct dun_slice name, bool valued, bool hash_is_wildcard)
{
    struct tree_traits t = {{(uint32_t)valued << LEVEL_BITS}};
    struct pattern_levels levels = pattern_levels_of(name);
    uint32_t depth = 0;
    for (struct dun_slice level; pattern_next_level(&levels, &level); depth++) {
        if (hash_is_wildcard && pattern_level_is(level, '#')) return t;
        if (depth != 0 && !pattern_level_is(level, '+')) add_level(&t, depth, level);
    }
    add_level(&t, depth, dun_slice_str("/"));
    return t;
}

struct tree_traits tree_traits_wanted(struct dun_slice pattern, bool valued)
{
    return traits_of(pattern, valued, true);
}

static struct tree_traits traits_below(const struct tree_entry *e)
{
    const struct store_channel *c = channel_of(e);
    struct tree_traits t = traits_of(name_of(e), c->in_tree && c->valued, c->in_tree);
    for (size_t i = 0; i < TREE_TRAIT_WORDS; i++) {
        if (c->in_tree && tree_is_mark(c)) t.words[i] |= (1U << LEVEL_BITS) - 1;
        for (size_t side = LEFT; side <= RIGHT; side++)
            if (e->child[side] != NULL) t.words[i] |= e->child[side]->below.words[i];
    }
    return t;
}

static bool has_traits(const struct tree_traits *all, const struct tree_traits *wanted)
{
    uint32_t missing = 0;
    for (size_t i = 0; i < TREE_TRAIT_WORDS; i++)
        missing |= wanted->words[i] & ~all->words[i];
    return missing == 0;
}

/* Unlike renew_traits(), this need not look at names and siblings. */
static void add_traits(struct tree_entry *e, struct tree_traits t)
{
    for (; e != NULL && !has_traits(&e->below, &t); e = e->parent)
        for (size_t i = 0; i < TREE_TRAIT_WORDS; i++)
            e->below.words[i] |= t.words[i];
}

static void renew_traits(struct tree_entry *e)
{
    for (; e != NULL; e = e->parent) {
        struct tree_traits t = traits_below(e);
        if (memcmp(&t, &e->below, sizeof t) == 0) return;
        e->below = t;
    }
}

/* ---- changes ---- */

static struct tree_entry **link_to(struct tree_index *index, const struct tree_entry *e)
{
    return e->parent == NULL ? &index->root : &e->parent->child[e->parent->child[RIGHT] == e];
}

/* Makes @e the parent of its parent. */
static void rotate_up(struct tree_index *index, struct tree_entry *e)
{
    struct tree_entry *parent = e->parent;
    bool side = parent->child[RIGHT] == e;
    *link_to(index, parent) = e;
    e->parent = parent->parent;
    parent->child[side] = e->child[!side];
    if (parent->child[side] != NULL) parent->child[side]->parent = parent;
    e->child[!side] = parent;
    parent->parent = e;
    e->below = parent->below;
    parent->below = traits_below(parent);
    for (size_t measure = 0; measure < TREE_MEASURES; measure++) {
        e->highest[measure] = parent->highest[measure];
        parent->highest[measure] = highest_of(parent, measure);
    }
}

static void set_measure(struct tree_entry *e, enum tree_measure measure, uint64_t seq)
{
    uint64_t before = e->own[measure];
    e->own[measure] = seq;
    if (seq >= before) { /* the usual case, which need not look at siblings */
        for (; e != NULL && e->highest[measure] < seq; e = e->parent)
            e->highest[measure] = seq;
        return;
    }
    for (; e != NULL && e->highest[measure] == before; e = e->parent)
        e->highest[measure] = highest_of(e, measure);
}

void tree_index_insert(struct tree_index *index, struct store_channel *c)
{
    struct tree_entry *e = entry_of(c), **link = &index->root;
    *e = (struct tree_entry){0};
    while (*link != NULL) {
        e->parent = *link;
        link = &e->parent->child[compare(e->parent, epoch_key_of(e), name_of(e)) < 0];
    }
    *link = e;
    add_traits(e, traits_below(e));
    while (e->parent != NULL && priority_of(e) > priority_of(e->parent))
        rotate_up(index, e);
    if (!c->in_tree) set_measure(e, TREE_FED_FILTER.measure, 1);
}

void tree_index_remove(struct tree_index *index, struct store_channel *c)
{
    struct tree_entry *e = entry_of(c);
    for (enum tree_measure measure = TREE_NEWEST; measure < TREE_MEASURES; measure++)
        set_measure(e, measure, 0);
    while (e->child[LEFT] != NULL && e->child[RIGHT] != NULL)
        rotate_up(index, e->child[priority_of(e->child[RIGHT]) > priority_of(e->child[LEFT])]);
    struct tree_entry *only = e->child[e->child[LEFT] == NULL];
    *link_to(index, e) = only;
    if (only != NULL) only->parent = e->parent;
    renew_traits(e->parent);
}

void tree_index_note_value(struct store_channel *c)
{
    if (!c->in_tree) return;
    if (c->valued)
        add_traits(entry_of(c), (struct tree_traits){{1U << LEVEL_BITS}});
    else
        renew_traits(entry_of(c));
}

void tree_index_set(struct store_channel *c, enum tree_measure measure, uint64_t seq)
{
    if (c->in_tree) set_measure(entry_of(c), measure, seq);
}

void tree_index_update(struct store_channel *c)
{
    if (!c->in_tree) return;
    tree_index_set(c, TREE_NEWEST, c->seq);
    tree_index_set(c, TREE_LOST, store_channel_floor(c));
}

const struct store_channel *tree_index_any(const struct tree_index *index)
{
    return channel_of(index->root);
}

uint64_t tree_index_highest(const struct tree_index *index, enum tree_measure measure)
{
    return index->root == NULL ? 0 : index->root->highest[measure];
}

/* ---- searches ---- */

static bool has_selected(const struct tree_entry *e, struct tree_filter filter)
{
    return e != NULL && e->highest[filter.measure] > filter.seq;
}

static bool may_match(const struct tree_entry *e, struct tree_filter filter)
{
    return has_selected(e, filter) && has_traits(&e->below, &filter.traits);
}

static bool is_selected(const struct tree_entry *e, struct tree_filter filter)
{
    return e->own[filter.measure] > filter.seq;
}

/* Among @e and those below it, of which one is selected. */
static const struct tree_entry *first_selected(const struct tree_entry *e,
                                               struct tree_filter filter)
{
    while (may_match(e->child[LEFT], filter) || !is_selected(e, filter))
        e = e->child[!may_match(e->child[LEFT], filter) && has_selected(e->child[RIGHT], filter)];
    return e;
}

static const struct tree_entry *next_selected(const struct tree_entry *e, struct tree_filter filter)
{
    while (!may_match(e->child[RIGHT], filter)) {
        while (e->parent != NULL && e->parent->child[RIGHT] == e)
            e = e->parent;
        e = e->parent;
        if (e == NULL || is_selected(e, filter)) return e;
    }
    return first_selected(e->child[RIGHT], filter);
}

const struct store_channel *tree_index_next(const struct store_channel *c,
                                            struct tree_filter filter)
{
    return channel_of(next_selected(entry_of(c), filter));
}

static const struct store_channel *seek(const struct tree_index *index, uint64_t epoch,
                                        struct dun_slice name, bool inclusive,
                                        struct tree_filter filter)
{
    const struct tree_entry *after = NULL; /* none between @name and this one is selected */
    for (const struct tree_entry *e = index->root; may_match(e, filter);) {
        bool is_after = compare(e, epoch, name) >= (inclusive ? 0 : 1);
        if (is_after) after = e;
        e = e->child[!is_after];
    }
    if (after == NULL || is_selected(after, filter)) return channel_of(after);
    return channel_of(next_selected(after, filter));
}

const struct store_channel *tree_index_seek(const struct tree_index *index, struct dun_slice name,
                                            bool inclusive, struct tree_filter filter)
{
    return seek(index, 0, name, inclusive, filter);
}

const struct store_channel *tree_index_seek_in(const struct tree_index *index, uint64_t epoch,
                                               struct dun_slice name, bool inclusive)
{
    return seek(index, epoch, name, inclusive, TREE_FED_FILTER);
}

uint64_t tree_index_check(const struct tree_index *index)
{
    const struct tree_filter all = {.measure = TREE_NEWEST};
    const struct tree_entry *before = NULL;
    uint64_t count = 0;
    if (index->root == NULL) return 0;
    DUN_ASSERT(index->root->parent == NULL);
    for (const struct tree_entry *e = first_selected(index->root, all); e != NULL;
         before = e, e = next_selected(e, all), count++) {
        DUN_ASSERT(before == NULL || compare(before, epoch_key_of(e), name_of(e)) < 0);
        DUN_ASSERT(e->parent == NULL || priority_of(e) <= priority_of(e->parent));
        for (size_t side = LEFT; side <= RIGHT; side++)
            DUN_ASSERT(e->child[side] == NULL || e->child[side]->parent == e);
        for (size_t measure = 0; measure < TREE_MEASURES; measure++)
            DUN_ASSERT(e->highest[measure] == highest_of(e, measure));
        struct tree_traits below = traits_below(e);
        DUN_ASSERT(memcmp(&below, &e->below, sizeof below) == 0);
        if (!channel_of(e)->in_tree) continue;
        DUN_ASSERT(e->own[TREE_NEWEST] == channel_of(e)->seq);
        DUN_ASSERT(e->own[TREE_LOST] == store_channel_floor(channel_of(e)));
    }
    return count;
}
