/* base/u16_set.c: see the header. */
#include "base/u16_set.h"

#include "base/alloc.h"

#include <string.h>

/* Returns the index of the first number that is at least @n. */
static uint32_t lower_bound(const struct dun_u16_set *s, uint16_t n)
{
    uint32_t low = 0;
    for (uint32_t high = s->count; low < high;) {
        uint32_t middle = (low + high) / 2;
        if (s->at[middle] < n)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

void dun_u16_set_deinit(struct dun_u16_set *s)
{
    dun_free(s->at);
    *s = (struct dun_u16_set){0};
}

bool dun_u16_set_has(const struct dun_u16_set *s, uint16_t n)
{
    uint32_t i = lower_bound(s, n);
    return i < s->count && s->at[i] == n;
}

bool dun_u16_set_add(struct dun_u16_set *s, uint16_t n)
{
    uint32_t i = lower_bound(s, n);
    if (i < s->count && s->at[i] == n) return false;
    if (s->count == s->cap) {
        s->cap = 2 * s->cap + 4;
        s->at = dun_realloc(s->at, s->cap * sizeof *s->at);
    }
    memmove(s->at + i + 1, s->at + i, (s->count++ - i) * sizeof *s->at);
    s->at[i] = n;
    return true;
}

bool dun_u16_set_remove(struct dun_u16_set *s, uint16_t n)
{
    uint32_t i = lower_bound(s, n);
    if (i == s->count || s->at[i] != n) return false;
    memmove(s->at + i, s->at + i + 1, (--s->count - i) * sizeof *s->at);
    if (s->count == 0) {
        dun_u16_set_deinit(s);
    } else if (s->count < s->cap / 4) {
        s->cap /= 2;
        s->at = dun_realloc(s->at, s->cap * sizeof *s->at);
    }
    return true;
}
