/* store/pattern.c: see the header. */
#include "store/pattern.h"

#include "base/assert.h"
#include "store/tree_rules.h"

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

enum pattern_kind pattern_kind_of(struct dun_slice name)
{
    struct pattern_levels it = pattern_levels_of(name);
    uint32_t levels = 0, pluses = 0;
    if (it.at == 0) return PATTERN_NONE;
    if (it.at == name.len) return PATTERN_EMPTY;
    if (!has_wildcard(dun_slice(name.data + it.at, name.len - it.at))) return PATTERN_NONE;
    for (struct dun_slice level; pattern_next_level(&it, &level); levels++) {
        if (level.len > 1 && has_wildcard(level)) return PATTERN_MIXED_LEVEL;
        if (pattern_level_is(level, '#') && it.at <= name.len) return PATTERN_HASH_NOT_LAST;
        pluses += pattern_level_is(level, '+');
    }
    if (levels > PATTERN_LEVELS_MAX) return PATTERN_TOO_DEEP;
    return pluses > PATTERN_PLUSES_MAX ? PATTERN_TOO_MANY_PLUSES : PATTERN_VALID;
}

_Static_assert(PATTERN_LEVELS_MAX == 32 && PATTERN_PLUSES_MAX == 8, "as the texts below say");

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
    }
    DUN_UNREACHABLE();
}

bool pattern_contains(struct dun_slice outer, struct dun_slice inner)
{
    struct pattern_levels wide = pattern_levels_of(outer), narrow = pattern_levels_of(inner);
    if (wide.at == 0) return dun_slice_eq(outer, inner);
    if (wide.at != narrow.at || memcmp(outer.data, inner.data, wide.at) != 0) return false;
    for (bool first = true;; first = false) {
        struct dun_slice w, n = dun_slice("", 0);
        bool has_n = pattern_next_level(&narrow, &n);
        if (!pattern_next_level(&wide, &w)) return !has_n;
        if (pattern_level_is(w, '#')) return pattern_wildcard_takes(n, first);
        if (!has_n || rules_only_hash_contains_hash(pattern_level_is(n, '#'))) return false;
        if (pattern_level_is(w, '+') ? !pattern_wildcard_takes(n, first) : !dun_slice_eq(w, n))
            return false;
    }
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
