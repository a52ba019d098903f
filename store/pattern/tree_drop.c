/* store/pattern/tree_drop.c: replaces a channel of a tree by a mark; see tree.h. */
#include "store/pattern/tree.h"

#include "store/group.h"
#include "store/pattern/tree_index.h"
#include "store/pattern/tree_rules.h"

void tree_drop(struct store *s, struct store_group *g, struct store_channel *c)
{
    uint8_t text[DUN_CHANNEL_MAX];
    uint64_t seq = c->seq;
    if (tree_is_root_mark(c)) return;
    bool marks = seq == tree_head(g) || RULE(DROP_LEAVES_MARK);
    memcpy(text, c->name, c->name_len);
    struct dun_slice name = tree_mark_above(text, c->name_len);
    store_group_remove(g, c);
    if (!marks) return;
    struct store_channel *mark = store_group_find(g, store_name_hash(s, name), name);
    /* A new mark would take the room that the drop has made, and the next channel would be dropped. */
    bool crowded = g->channels.count >= store_crowded(s->channels_max);
    while (mark == NULL && crowded && name.len > pattern_root_len(name) + 1) {
        name = tree_mark_above(text, name.len);
        mark = store_group_find(g, store_name_hash(s, name), name);
    }
    if (mark == NULL) mark = store_group_add(s, g, store_name_hash(s, name), name);
    store_group_advance(g, mark, seq > mark->seq ? seq : mark->seq);
    tree_index_update(mark);
}
