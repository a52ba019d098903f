/* store/pattern/tree_index.h: the channels of a group's trees, in the order of their names.
 * Why: a pattern's reader must skip the channels that do not match, and also those that have nothing for
 * it. So each entry has a few offsets, and knows the highest of each among the entries below it.
 * A feed's group indexes some channels too (part_values.h). They are ordered by their epochs first, and
 * have no offsets.
 * How: a treap (Seidel and Aragon, 1996), whose priorities are the keyed hashes of the names.
 * (1) Entries are in the order of pattern_compare(), and no entry has a higher priority than its parent.
 * (2) `highest` is the maximum of `own` over the entry and all below it.
 * (3) `below` has the traits of the entry and of all below it.
 * tree_index_check() asserts all three. Only the files of store/ may include this. */
#ifndef DUN_STORE_PATTERN_TREE_INDEX_H
#define DUN_STORE_PATTERN_TREE_INDEX_H

#include "store/state/store_state.h"

enum tree_measure {
    TREE_NEWEST, /* the seq of the channel's newest message */
    TREE_LOST,   /* of the newest message that this peer does not retain */
    TREE_MEASURES
};

/* A Bloom filter of the levels of some names, and a bit for "has a last value". Each depth has its own
 * word, so that the many ids at one depth do not hide the few names at the next. */
enum { TREE_TRAIT_WORDS = 4 };
struct tree_traits {
    uint32_t words[TREE_TRAIT_WORDS];
};

/* The traits of every channel that @pattern matches, and of every mark that may hide one. */
struct tree_traits tree_traits_wanted(struct dun_slice pattern, bool valued);

/* It lies just before its channel, in one allocation. */
struct tree_entry {
    struct tree_entry *parent, *child[2];
    uint64_t own[TREE_MEASURES], highest[TREE_MEASURES];
    struct tree_traits below;
};

_Static_assert(sizeof(struct tree_entry) == STORE_TREE_ENTRY_SIZE, "the channel makes room for it");

/* @c is `indexed`, and already in its group's table, which gives it its hash. */
void tree_index_insert(struct tree_index *index, struct store_channel *c);
void tree_index_remove(struct tree_index *index, struct store_channel *c);
/* Has no effect unless @c is `in_tree`. */
void tree_index_set(struct store_channel *c, enum tree_measure measure, uint64_t seq);
/* Sets TREE_NEWEST and TREE_LOST from the channel, if it is `in_tree`. */
void tree_index_update(struct store_channel *c);
/* @c has got a last value, or has lost it. Has no effect unless it is `in_tree`. */
void tree_index_note_value(struct store_channel *c);

uint64_t tree_index_highest(const struct tree_index *index, enum tree_measure measure);

/* A channel that is chosen by its hash, and so most likely of the largest tree. NULL: there is none. */
const struct store_channel *tree_index_any(const struct tree_index *index);

/* Selects the channels whose @measure is above @seq. A search also skips most of those that lack one
 * of @traits, but not all, so that each call stays short. */
struct tree_filter {
    enum tree_measure measure;
    uint64_t seq;
    struct tree_traits traits;
};

/* The first selected channel whose name is after @name, or is that name if @inclusive. NULL: none. */
const struct store_channel *tree_index_seek(const struct tree_index *index, struct dun_slice name,
                                            bool inclusive, struct tree_filter filter);
/* Selects all channels of a feed. */
#define TREE_FED_FILTER ((struct tree_filter){.measure = TREE_NEWEST})
/* As tree_index_seek(), in a feed's group. The result may have a later epoch than @epoch. */
const struct store_channel *tree_index_seek_in(const struct tree_index *index, uint64_t epoch,
                                               struct dun_slice name, bool inclusive);
/* The first selected channel after @c. */
const struct store_channel *tree_index_next(const struct store_channel *c,
                                            struct tree_filter filter);

/* Returns the number of entries. */
uint64_t tree_index_check(const struct tree_index *index);

#endif
