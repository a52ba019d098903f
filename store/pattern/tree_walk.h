/* store/pattern/tree_walk.h: collects one page for a pattern, or for one channel of a tree, in bounded steps.
 * A walk holds no pointer into the store between two steps. It goes on by name or by offset, so it can
 * run on any thread, under the group's read lock.
 *
 * For a page of messages, two searches take turns, and the first to end wins. One visits the matching
 * channels that have newer messages, which is quick for a narrow pattern. The other reads the tree in the
 * order of its offsets, which is quick for a wide one. A third search then looks for losses.
 * (1) A page has either a loss or messages. It has a loss if any matching channel, or any mark that may
 *     hide one, has lost a message after range.after. Otherwise a reader could pass the loss, change
 *     peers, and never be told. Only a reader that asks for log_range.survivors gets both.
 * (2) What is lost stays lost, so the last search vouches for what the others have found.
 * (3) A mark comes after the channels below it. So a search cannot miss both a channel that is dropped
 *     meanwhile, and its mark.
 * (4) With log_range.owed, the first step takes a page of the backlog, and notes from where that is complete. */
#ifndef DUN_STORE_PATTERN_TREE_WALK_H
#define DUN_STORE_PATTERN_TREE_WALK_H

#include "store/source.h"

enum { TREE_WALK_COUNT_MAX = 4096 /* messages in a page */ };

struct tree_walk;

/* @name is a valid pattern, or a channel of a tree. @range is copied. */
struct tree_walk *tree_walk_create(struct dun_slice name, const struct log_range *range);
void tree_walk_destroy(struct tree_walk *w);
/* Reader. Does a few microseconds of work, and adds it to *@work, in about the visits of one channel.
 * Returns true when the page is complete. */
bool tree_walk_step(struct tree_walk *w, const struct store *s, uint32_t group, uint64_t *work);
/* Call it once, for a complete page. The messages belong to @w. Those of a pattern are aliases. */
struct log_page tree_walk_page(struct tree_walk *w);

#endif
