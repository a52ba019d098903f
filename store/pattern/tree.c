/* store/pattern/tree.c: see the header. */
#include "store/pattern/tree.h"

#include "base/assert.h"
#include "store/group.h"
#include "store/pattern.h"
#include "store/pattern/tree_index.h"
#include "store/pattern/tree_rules.h"

uint64_t tree_head(const struct store_group *g)
{
    uint64_t seq = tree_index_highest(&g->tree, TREE_NEWEST);
    return seq > TREE_FIRST_SEQ ? seq : TREE_FIRST_SEQ;
}

struct dun_slice tree_mark_above(uint8_t text[DUN_CHANNEL_MAX], size_t len)
{
    size_t root_len = pattern_root_len(dun_slice(text, len));
    DUN_ASSERT(root_len != 0 && len > root_len);
    /* Skip the "/#" of a mark, and a final '/' after which "#" would not fit. */
    if (text[len - 1] == '#')
        len -= 2;
    else if (len == DUN_CHANNEL_MAX)
        len--;
    while (len > root_len && (text[len - 1] != '/' || !RULE(MARKS_ARE_LOCAL)))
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
        name = tree_mark_above(text, name.len);
        const struct store_channel *mark = find(s, g, name);
        if (mark != NULL && mark->seq > seq) seq = mark->seq;
    }
    return seq;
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
