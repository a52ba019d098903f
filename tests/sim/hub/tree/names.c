/* tests/sim/hub/tree/names.c: the model's own idea of names and patterns, as lists of numbers. */
#include "tests/sim/hub/tree/model.h"

enum { DOLLAR = 0 /* the first level "$s" */, SECOND_LEVELS = 3, THIRD_LEVELS = 2 };

static void add_channel(struct model *m, struct name n)
{
    DUN_ASSERT(m->channel_count < CHANNELS_MAX);
    m->channels[m->channel_count++] = n;
}

void names_init(struct model *m)
{
    for (int a = 0; a < m->width; a++) {
        add_channel(m, (struct name){1, {a}});
        for (int b = 0; b < SECOND_LEVELS; b++) {
            add_channel(m, (struct name){2, {a, b}});
            for (int c = 0; c < THIRD_LEVELS; c++)
                add_channel(m, (struct name){3, {a, b, c}});
        }
    }
}

/* The texts include an empty level, and levels that begin with another one. */
void name_write(const struct name *n, char out[NAME_SIZE])
{
    static const char *const lower[] = {"x", "x-y", ""};
    int len = snprintf(out, NAME_SIZE, "@t:");
    for (int i = 0; i < n->depth; i++) {
        int level = n->levels[i];
        char first[16];
        snprintf(first, sizeof first, "d%d", level);
        const char *text = level == PLUS     ? "+"
                           : level == HASH   ? "#"
                           : i > 0           ? lower[level]
                           : level == DOLLAR ? "$s"
                                             : first;
        len += snprintf(out + len, (size_t)(NAME_SIZE - len), "%s%s", i > 0 ? "/" : "", text);
    }
}

static bool level_matches(const struct name *pattern, const struct name *n, int i)
{
    if (pattern->levels[i] >= 0) return pattern->levels[i] == n->levels[i];
    return i > 0 || n->levels[0] != DOLLAR;
}

bool name_matches(const struct name *pattern, const struct name *channel)
{
    for (int i = 0; i < pattern->depth; i++) {
        if (pattern->levels[i] == HASH) return level_matches(pattern, channel, i);
        if (i == channel->depth || !level_matches(pattern, channel, i)) return false;
    }
    return pattern->depth == channel->depth;
}

struct name name_random_channel(struct model *m)
{
    return m->channels[below(m, one_in(m, 2) ? FAVOURITES : m->channel_count)];
}

struct name name_random_pattern(struct model *m)
{
    struct name n = name_random_channel(m);
    if (one_in(m, 4)) return n;
    for (int i = 0; i < n.depth; i++) {
        if (one_in(m, 2)) n.levels[i] = PLUS;
        if (!one_in(m, 4)) continue;
        n.levels[i] = HASH;
        n.depth = i + 1;
    }
    return n;
}

bool names_overlap(const struct model *m, const struct name *a, const struct name *b)
{
    for (const struct name *n = m->channels; n < m->channels + m->channel_count; n++)
        if (name_matches(a, n) && name_matches(b, n)) return true;
    return false;
}

bool name_contains(const struct model *m, const struct name *outer, const struct name *inner)
{
    /* Only "#" contains "#", although "+/#" matches the same channels. */
    if (inner->levels[0] == HASH) return outer->levels[0] == HASH;
    for (const struct name *n = m->channels; n < m->channels + m->channel_count; n++)
        if (name_matches(inner, n) && !name_matches(outer, n)) return false;
    return true;
}

struct name name_mark_above(const struct name *n)
{
    struct name mark = *n;
    if (mark.depth > 1 && mark.levels[mark.depth - 1] == HASH) mark.depth--;
    mark.levels[mark.depth - 1] = HASH;
    return mark;
}

bool name_may_hide(const struct name *mark, const struct name *pattern)
{
    for (int i = 0; i < pattern->depth; i++) {
        if (mark->levels[i] == HASH) return true;
        if (!level_matches(pattern, mark, i)) return false;
        if (pattern->levels[i] == HASH) return true;
    }
    return false;
}

uint32_t name_index(const struct model *m, struct dun_slice channel)
{
    char text[NAME_SIZE];
    for (uint32_t i = 0; i < m->channel_count; i++) {
        name_write(&m->channels[i], text);
        if (dun_slice_is(channel, text)) return i;
    }
    DUN_UNREACHABLE();
}
