/* store/pattern/tree_blocks.c: see the header. */
#include "store/pattern/tree_blocks.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "store/channel.h"

enum { BLOCK_BYTES = 56 /* with the allocator's share, and the bucket */ };

struct block {
    struct dun_map_node node;
    struct store_msg *first;
};

static uint64_t key_of(uint8_t ns, uint64_t seq)
{
    return (uint64_t)ns << 56 | seq / TREE_BLOCK_OFFSETS;
}

static struct block *block_of(const struct tree_blocks *t, uint8_t ns, uint64_t seq)
{
    return DUN_ITEM(dun_map_get(&t->map, key_of(ns, seq)), struct block, node);
}

uint64_t tree_blocks_bytes(const struct tree_blocks *t)
{
    return t->map.count * BLOCK_BYTES;
}

void tree_blocks_add(struct tree_blocks *t, struct store_msg *m)
{
    struct block *b = block_of(t, m->owner->ns, m->seq);
    if (b == NULL) {
        b = dun_calloc(1, sizeof *b);
        dun_map_insert(&t->map, &b->node, key_of(m->owner->ns, m->seq));
    }
    if (b->first == NULL || m->seq < b->first->seq) b->first = m;
}

void tree_blocks_remove(struct tree_blocks *t, const struct dun_list *list,
                        const struct store_msg *m)
{
    struct block *b = block_of(t, m->owner->ns, m->seq);
    DUN_ASSERT(b != NULL);
    if (b->first != m) return;
    b->first = DUN_ITEM(dun_list_next(list, &m->fifo), struct store_msg, fifo);
    if (b->first != NULL && b->first->seq / TREE_BLOCK_OFFSETS == m->seq / TREE_BLOCK_OFFSETS)
        return;
    dun_map_remove(&t->map, &b->node);
    dun_free(b);
}

struct store_msg *tree_blocks_find(const struct tree_blocks *t, uint8_t ns, uint64_t *after)
{
    const struct block *b = block_of(t, ns, *after + 1);
    if (b != NULL) return b->first;
    *after = (*after + 1) / TREE_BLOCK_OFFSETS * TREE_BLOCK_OFFSETS + TREE_BLOCK_OFFSETS - 1;
    return NULL;
}
