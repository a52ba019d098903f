/* store/tree.c: see the header. */
#include "store/tree.h"

#include "base/assert.h"
#include "store/pattern.h"
#include "store/tree_rules.h"

uint64_t tree_head(const struct store_group *g)
{
    uint64_t seq = tree_index_highest(&g->tree, TREE_NEWEST);
    return seq > TREE_FIRST_SEQ ? seq : TREE_FIRST_SEQ;
}

/* Replaces the name in @text, which is no root mark, by that of the nearest mark above it. */
static struct dun_slice mark_above(uint8_t text[DUN_CHANNEL_MAX], size_t len)
{
    size_t root_len = pattern_root_len(dun_slice(text, len));
    DUN_ASSERT(root_len != 0 && len > root_len);
    /* Skip the "/#" of a mark, and a final '/' after which "#" would not fit. */
    if (text[len - 1] == '#')
        len -= 2;
    else if (len == DUN_CHANNEL_MAX)
        len--;
    while (len > root_len && (text[len - 1] != '/' || !rules_marks_are_local()))
        len--;
    text[len] = '#';
    return dun_slice(text, len + 1);
}

static struct store_channel *find(const struct store *s, const struct store_group *g,
                                  struct dun_slice name)
{
    return store_group_find(g, store_name_hash(s, name), name);
}

uint64_t tree_forgotten(const struct store *s, const struct store_group *g, struct dun_slice name)
{
    uint8_t text[DUN_CHANNEL_MAX];
    size_t root_mark_len = pattern_root_len(name) + 1;
    uint64_t seq = TREE_FIRST_SEQ;
    DUN_ASSERT(name.len >= root_mark_len && name.len <= sizeof text);
    memcpy(text, name.data, name.len);
    while (name.len > root_mark_len || text[name.len - 1] != '#') {
        name = mark_above(text, name.len);
        const struct store_channel *mark = find(s, g, name);
        if (mark != NULL && mark->seq > seq) seq = mark->seq;
    }
    return seq;
}

void tree_drop(struct store *s, struct store_group *g, struct store_channel *c)
{
    uint8_t text[DUN_CHANNEL_MAX];
    uint64_t seq = c->seq;
    if (tree_is_root_mark(c)) return;
    bool marks = rules_drop_leaves_mark(seq == tree_head(g));
    memcpy(text, c->name, c->name_len);
    struct dun_slice name = mark_above(text, c->name_len);
    store_group_remove(g, c);
    if (!marks) return;
    struct store_channel *mark = find(s, g, name);
    /* A new mark would take the room that the drop has made, and the next channel would be dropped. */
    bool crowded = g->channels.count >= store_crowded(s->channels_max);
    while (mark == NULL && crowded && name.len > pattern_root_len(name) + 1) {
        name = mark_above(text, name.len);
        mark = find(s, g, name);
    }
    if (mark == NULL) mark = store_group_add(s, g, store_name_hash(s, name), name);
    store_group_advance(g, mark, seq > mark->seq ? seq : mark->seq);
    tree_index_update(mark);
}

struct store_position tree_position(const struct store *s, const struct store_group *g,
                                    struct dun_slice name)
{
    const struct store_channel *c = find(s, g, name);
    uint64_t floor = c != NULL ? store_channel_floor(c) : tree_forgotten(s, g, name);
    return (struct store_position){.epoch = g->epoch_floor,
                                   .seq = tree_head(g),
                                   .first_seq = floor + 1,
                                   .evicted = c != NULL && c->evicted,
                                   .absent = c == NULL};
}
