/* store/state/forgotten.c: see the header. */
#include "store/state/forgotten.h"

#include "base/alloc.h"

void store_forgotten_deinit(struct store_forgotten *f)
{
    dun_free(f->at);
    *f = (struct store_forgotten){0};
}

static uint32_t find(const struct store_forgotten *f, uint64_t epoch)
{
    uint32_t i = 0;
    while (i < f->count && f->at[i].epoch != epoch)
        i++;
    return i;
}

void store_forgotten_add(struct store_forgotten *f, uint64_t epoch, uint64_t seq)
{
    uint32_t i = find(f, epoch);
    if (i == f->count && i < STORE_FORGOTTEN_MAX) {
        f->at = dun_realloc(f->at, ++f->count * sizeof *f->at);
        f->at[i] = (struct store_forgotten_at){.epoch = epoch};
    }
    uint64_t *highest = i < f->count ? &f->at[i].seq : &f->rest_seq;
    if (*highest < seq) *highest = seq;
}

uint64_t store_forgotten_seq(const struct store_forgotten *f, uint64_t epoch)
{
    uint32_t i = find(f, epoch);
    return i < f->count ? f->at[i].seq : f->rest_seq;
}
