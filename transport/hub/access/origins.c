/* transport/hub/access/origins.c: see the header. */
#include "transport/hub/access/origins.h"

#include "base/alloc.h"
#include "transport/hub/access/rights.h"

struct origins {
    uint16_t numbers[HUB_ORIGINS_MAX];
    uint16_t last; /* the number that was given out last */
};

static uint16_t number_at(const struct hub *h, uint32_t index)
{
    return h->origins == NULL ? (uint16_t)(index + 1) : h->origins->numbers[index];
}

uint16_t origins_number(const struct hub *h, struct dun_slice origin)
{
    uint32_t index = rights_find_origin(h->options, origin);
    return index < h->options->origin_count ? number_at(h, index) : 0;
}

bool origins_is_withdrawn(const struct hub *h, uint16_t number)
{
    for (uint32_t i = 0; number != 0 && i < h->options->origin_count; i++)
        if (number_at(h, i) == number) return false;
    return number != 0;
}

void origins_reload(struct hub *h, const struct hub_options *next)
{
    const struct hub_options *o = h->options;
    struct origins *all = dun_calloc(1, sizeof *all);
    all->last = h->origins == NULL ? HUB_ORIGINS_MAX : h->origins->last;
    for (uint32_t i = 0; i < next->origin_count; i++) {
        uint32_t before = 0;
        while (before < o->origin_count && strcmp(o->origins[before], next->origins[i]) != 0)
            before++;
        if (before == o->origin_count) all->last = (uint16_t)(all->last % UINT16_MAX + 1);
        all->numbers[i] = before < o->origin_count ? number_at(h, before) : all->last;
    }
    dun_free(h->origins);
    h->origins = all;
}
