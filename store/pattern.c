/* store/pattern.c: see the header. */
#include "store/pattern.h"

#include "base/assert.h"
#include "store/pattern/tree_rules.h"

bool pattern_next_level(struct pattern_levels *it, struct dun_slice *level)
{
    if (it->at > it->name.len) return false;
    size_t end = it->at;
    while (end < it->name.len && it->name.data[end] != '/')
        end++;
    *level = dun_slice(it->name.data + it->at, end - it->at);
    it->at = end + 1;
    return true;
}

static bool has_wildcard(struct dun_slice text)
{
    return memchr(text.data, '+', text.len) != NULL || memchr(text.data, '#', text.len) != NULL;
}

/* For a name with a wildcard. */
static enum pattern_kind check_levels(struct pattern_levels it, bool may_mix)
{
    uint32_t levels = 0, pluses = 0;
    for (struct dun_slice level; pattern_next_level(&it, &level); levels++) {
        if (!may_mix && level.len > 1 && has_wildcard(level)) return PATTERN_MIXED_LEVEL;
        if (pattern_level_is(level, '#') && it.at <= it.name.len) return PATTERN_HASH_NOT_LAST;
        pluses += pattern_level_is(level, '+');
    }
    if (levels > PATTERN_LEVELS_MAX) return PATTERN_TOO_DEEP;
    return pluses > PATTERN_PLUSES_MAX ? PATTERN_TOO_MANY_PLUSES : PATTERN_VALID;
}

enum pattern_kind pattern_kind_of(struct dun_slice name)
{
    struct pattern_levels it = {name, pattern_root_len(name)};
    if (it.at == 0) return PATTERN_NONE;
    if (it.at == name.len) return PATTERN_EMPTY;
    if (!has_wildcard(dun_slice(name.data + it.at, name.len - it.at))) return PATTERN_NONE;
    return check_levels(it, false);
}

struct dun_slice pattern_stem(struct dun_slice pattern)
{
    struct pattern_levels it = pattern_levels_of(pattern);
    for (struct dun_slice level; pattern_next_level(&it, &level);)
        if (pattern_level_is_wildcard(level))
            return dun_slice(pattern.data, (size_t)(level.data - pattern.data));
    return pattern;
}

enum pattern_kind pattern_kind_in_feed(struct dun_slice name)
{
    size_t stem_len = pattern_stem(name).len;
    /* A name that begins with '$' is private, and so is every name that it could match. */
    if (stem_len == name.len || stem_len == 0 || name.data[0] == '$') return PATTERN_NONE;
    if (name.len > PATTERN_IN_FEED_MAX) return PATTERN_TOO_LONG;
    return check_levels(pattern_levels_of(name), true);
}

_Static_assert(PATTERN_LEVELS_MAX == 32 && PATTERN_PLUSES_MAX == 8 && PATTERN_IN_FEED_MAX == 250,
               "as the texts below say");

const char *pattern_mistake_text(enum pattern_kind kind)
{
    switch (kind) {
    case PATTERN_NONE:
    case PATTERN_VALID: break;
    case PATTERN_EMPTY: return "a channel of a tree needs a name after the ':'";
    case PATTERN_MIXED_LEVEL:
        return "in a tree, + and # are wildcards, and each must fill a whole level, as in a/+/b/#";
    case PATTERN_HASH_NOT_LAST:
        return "# may only be the last level of a pattern; use + for one level in between";
    case PATTERN_TOO_DEEP: return "a pattern may have at most 32 levels";
    case PATTERN_TOO_MANY_PLUSES: return "a pattern may have at most eight +";
    case PATTERN_TOO_LONG: return "a pattern over a Kafka topic may have at most 250 bytes";
    }
    DUN_UNREACHABLE();
}

/* @plain: a level of @inner that looks like a wildcard is none. */
static bool covers(struct dun_slice outer, struct dun_slice inner, bool plain)
{
    struct pattern_levels wide = pattern_levels_of(outer), narrow = pattern_levels_of(inner);
    if (wide.at != narrow.at || memcmp(outer.data, inner.data, wide.at) != 0) return false;
    for (bool first = pattern_in_tree(outer);; first = false) {
        struct dun_slice w, n = dun_slice("", 0);
        bool has_n = pattern_next_level(&narrow, &n);
        if (!pattern_next_level(&wide, &w)) return !has_n;
        if (pattern_level_is(w, '#')) return pattern_wildcard_takes(n, first);
        if (!has_n || RULE_IF(ONLY_HASH_CONTAINS_HASH, !plain && pattern_level_is(n, '#')))
            return false;
        if (pattern_level_is(w, '+') ? !pattern_wildcard_takes(n, first) : !dun_slice_eq(w, n))
            return false;
    }
}

bool pattern_contains(struct dun_slice outer, struct dun_slice inner)
{
    return pattern_in_tree(outer) ? covers(outer, inner, false) : dun_slice_eq(outer, inner);
}

bool pattern_contains_in_feed(struct dun_slice outer, struct dun_slice inner)
{
    return pattern_kind_in_feed(outer) == PATTERN_VALID ? covers(outer, inner, false)
                                                        : dun_slice_eq(outer, inner);
}

bool pattern_matches(struct dun_slice pattern, struct dun_slice channel)
{
    return covers(pattern, channel, true);
}

static int rank_of(uint8_t byte)
{
    return byte == '/' ? -1 : byte == '#' ? UINT8_MAX + 1 : byte;
}

int pattern_compare(struct dun_slice a, struct dun_slice b)
{
    size_t common = a.len < b.len ? a.len : b.len;
    for (size_t i = 0; i < common; i++)
        if (a.data[i] != b.data[i]) return rank_of(a.data[i]) - rank_of(b.data[i]);
    return a.len < b.len ? -1 : a.len > b.len;
}
