/* store/pattern.h: the names of trees, their channels and their patterns.
 * A tree is a namespace whose name begins with '@'. After its root, "@NAME:", a channel's name has levels
 * that '/' separates. In a pattern, the level "+" stands for one level, and a final "#" for any number,
 * also none. As in MQTT, a wildcard in the first level does not match a level that begins with '$'.
 * Why a sign and no option: peers that disagreed about an option would put a channel into two groups.
 * A feed's namespace may allow patterns too. Its names come from outside, so '$' is not special there,
 * and a '+' or '#' beside other text is no mistake. */
#ifndef DUN_STORE_PATTERN_H
#define DUN_STORE_PATTERN_H

#include <stdbool.h>
#include <string.h>

#include "base/slice.h"

enum { PATTERN_LEVELS_MAX = 32, PATTERN_PLUSES_MAX = 8, PATTERN_IN_FEED_MAX = 250 /* bytes */ };
enum { TREE_FIRST_SEQ = 1 /* an empty tree is here, since offset 0 means "no position" */ };

/* The length of the root of @name, with its ':'. 0: it is in no tree. */
static inline size_t pattern_root_len(struct dun_slice name)
{
    const uint8_t *colon =
        name.len != 0 && name.data[0] == '@' ? memchr(name.data, ':', name.len) : NULL;
    return colon == NULL ? 0 : (size_t)(colon - name.data) + 1;
}

static inline bool pattern_in_tree(struct dun_slice name)
{
    return pattern_root_len(name) != 0;
}

/* What a name is. All kinds after PATTERN_VALID are mistakes. */
enum pattern_kind {
    PATTERN_NONE, /* the name of one channel, in a tree or not */
    PATTERN_VALID,
    PATTERN_EMPTY,         /* nothing follows the root */
    PATTERN_MIXED_LEVEL,   /* a level has '+' or '#' beside other text */
    PATTERN_HASH_NOT_LAST, /* a level follows "#" */
    PATTERN_TOO_DEEP,
    PATTERN_TOO_MANY_PLUSES,
    PATTERN_TOO_LONG
};

enum pattern_kind pattern_kind_of(struct dun_slice name);
/* The same for a name in a feed's namespace that allows patterns. */
enum pattern_kind pattern_kind_in_feed(struct dun_slice name);

static inline bool pattern_is(struct dun_slice name)
{
    return pattern_kind_of(name) == PATTERN_VALID;
}

/* Says what is wrong with a name of this kind, which is a mistake. */
const char *pattern_mistake_text(enum pattern_kind kind);

/* Returns true if @outer matches every channel that @inner matches. Either may name one channel. */
bool pattern_contains(struct dun_slice outer, struct dun_slice inner);
/* The same for two names of a feed's namespace that allows patterns. */
bool pattern_contains_in_feed(struct dun_slice outer, struct dun_slice inner);
/* Whether @pattern, in a tree or a feed, matches @channel, whose levels are all plain text. */
bool pattern_matches(struct dun_slice pattern, struct dun_slice channel);
/* The text of @pattern before its first wildcard. */
struct dun_slice pattern_stem(struct dun_slice pattern);

/* Reads the levels of a name. They follow its namespace and ':', unless the name begins with '/'. */
struct pattern_levels {
    struct dun_slice name;
    size_t at; /* where the next level begins; beyond the name after the last one */
};

static inline struct pattern_levels pattern_levels_of(struct dun_slice name)
{
    const uint8_t *colon =
        name.len != 0 && name.data[0] != '/' ? memchr(name.data, ':', name.len) : NULL;
    return (struct pattern_levels){name, colon == NULL ? 0 : (size_t)(colon - name.data) + 1};
}

bool pattern_next_level(struct pattern_levels *it, struct dun_slice *level);

static inline bool pattern_level_is(struct dun_slice level, char wildcard)
{
    return level.len == 1 && level.data[0] == (uint8_t)wildcard;
}

static inline bool pattern_level_is_wildcard(struct dun_slice level)
{
    return pattern_level_is(level, '+') || pattern_level_is(level, '#');
}

/* Whether a wildcard may stand for @level, which is the first of a name in a tree if @first. */
static inline bool pattern_wildcard_takes(struct dun_slice level, bool first)
{
    return !first || level.len == 0 || level.data[0] != '$';
}

/* Orders names level by level, and "#" after all other levels. Returns as memcmp(). */
int pattern_compare(struct dun_slice a, struct dun_slice b);

#endif
