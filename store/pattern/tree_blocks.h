/* store/pattern/tree_blocks.h: finds the retained messages of a tree by their offset.
 * Why: a wide pattern matches most messages, so it is quickest to read them in the order of their
 * offsets. A namespace's list (struct store_share) has that order, but no way into its middle.
 * (1) For each block of offsets in which a tree retains messages, the table has the first of them.
 * Only the files of store/ may include this. */
#ifndef DUN_STORE_PATTERN_TREE_BLOCKS_H
#define DUN_STORE_PATTERN_TREE_BLOCKS_H

#include "store/state/store_state.h"

enum { TREE_BLOCK_OFFSETS = 64 };

uint64_t tree_blocks_bytes(const struct tree_blocks *t);
/* @m has been linked into its namespace's list, and has its owner. */
void tree_blocks_add(struct tree_blocks *t, struct store_msg *m);
/* @m is about to leave @list. */
void tree_blocks_remove(struct tree_blocks *t, const struct dun_list *list,
                        const struct store_msg *m);
/* Returns the first message of the namespace @ns in the block of the offset *@after + 1, or NULL. It may
 * be at or before *@after. With NULL, moves *@after to the end of that block. */
struct store_msg *tree_blocks_find(const struct tree_blocks *t, uint8_t ns, uint64_t *after);

#endif
