/* store/skips.c: see the header. */
#include "store/skips.h"

#include "base/alloc.h"
#include "store/state/store_state.h"

void store_missed_add(struct store_missed **set, uint32_t slot)
{
    if (*set == NULL) *set = dun_calloc(1, sizeof **set);
    (*set)->bits[slot / 64] |= (uint64_t)1 << slot % 64;
}

uint64_t store_skipped_op(const struct store *s, uint32_t slot)
{
    const struct store_group *g = &s->groups[slot / STORE_SKIP_SLOTS];
    uint64_t op = g->skips == NULL ? 0 : g->skips[slot % STORE_SKIP_SLOTS];
    return op > g->replaced_op ? op : 0;
}

static uint64_t *skips_of(struct store_group *g)
{
    if (g->skips == NULL) g->skips = dun_calloc(STORE_SKIP_SLOTS, sizeof *g->skips);
    return g->skips;
}

void store_skips_note(struct store_group *g, struct dun_slice channel)
{
    skips_of(g)[store_skip_slot(0, channel)] = g->op;
}

void store_write_skips(struct dun_buf *b, const struct store_group *g)
{
    mp_write_array(b, STORE_SKIP_SLOTS);
    for (uint32_t i = 0; i < STORE_SKIP_SLOTS; i++)
        mp_write_uint(b, g->skips[i]);
}

bool store_read_skips(struct mp_reader *r, struct store_group *g)
{
    if (mp_read_array(r, STORE_SKIP_SLOTS) != STORE_SKIP_SLOTS) return false;
    for (uint32_t i = 0; i < STORE_SKIP_SLOTS; i++)
        skips_of(g)[i] = mp_read_uint(r);
    return mp_ok(r);
}
