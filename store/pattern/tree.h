/* store/pattern/tree.h: what is special about the channels of trees (pattern.h) in their group.
 * (1) All trees of a group number their messages with one counter, so a position in a pattern is one
 *     offset. The counter begins at TREE_FIRST_SEQ, and all channels have the epoch of the last EPOCH.
 * (2) A dropped channel is not parked, because a pattern must find it by name. It leaves its seq in a
 *     mark: an empty channel "PARENT/#", which no publisher can name. An idle mark moves up in the same
 *     way, and that of the root stays. So the counter is the highest seq in the index. A crowded group
 *     uses the nearest mark that exists, or that of the root.
 * (3) A new channel may have lost every message up to the highest mark above it.
 * Only the files of store/ may include this. */
#ifndef DUN_STORE_PATTERN_TREE_H
#define DUN_STORE_PATTERN_TREE_H

#include "store/pattern.h"
#include "store/state/store_state.h"

/* The seq of the newest message of the group's trees. */
uint64_t tree_head(const struct store_group *g);

static inline bool tree_is_mark(const struct store_channel *c)
{
    return c->in_tree && c->name[c->name_len - 1] == '#';
}

static inline bool tree_is_root_mark(const struct store_channel *c)
{
    return tree_is_mark(c) && pattern_root_len(store_channel_name(c)) + 1 == c->name_len;
}
/* Replaces the name in @text, which is no root mark, by that of the nearest mark above it. */
struct dun_slice tree_mark_above(uint8_t text[DUN_CHANNEL_MAX], size_t len);
/* The highest seq of the marks above @name, and at least TREE_FIRST_SEQ. */
uint64_t tree_forgotten(const struct store *s, const struct store_group *g, struct dun_slice name);
/* Removes @c, which may be a mark, and leaves its seq in the mark above it. */
void tree_drop(struct store *s, struct store_group *g, struct store_channel *c);
/* As store_position(). Its seq is tree_head(), so that the position of a quiet channel moves on. */
struct store_position tree_position(const struct store *s, const struct store_group *g,
                                    struct dun_slice name);

#endif
