/* store/pattern/pattern_trie.h: a set of patterns (pattern.h), in which those that match a channel are found
 * without a look at the others.
 * How: a node stands for the first levels of some patterns. All nodes are in one hash table, by their
 * parent and their level. So a match follows at most two children of a node: its own level, and "+". */
#ifndef DUN_STORE_PATTERN_PATTERN_TRIE_H
#define DUN_STORE_PATTERN_PATTERN_TRIE_H

#include "base/map.h"
#include "store/store.h"

/* Zero-initialise, and set `store`, whose key the hashes use. */
struct pattern_trie {
    const struct store *store;
    struct dun_map nodes;
};

void pattern_trie_deinit(struct pattern_trie *t); /* it must be empty */
/* The @item of a pattern is not NULL. A pattern is added at most once, and removed only if it was. */
void pattern_trie_add(struct pattern_trie *t, struct dun_slice pattern, void *item);
void pattern_trie_remove(struct pattern_trie *t, struct dun_slice pattern);
void *pattern_trie_find(const struct pattern_trie *t, struct dun_slice pattern); /* or NULL */
/* Calls @each with the item of every pattern that matches @channel. It must not change the trie. */
void pattern_trie_match(const struct pattern_trie *t, struct dun_slice channel,
                        void (*each)(void *arg, void *item), void *arg);

#endif
