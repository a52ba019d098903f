/* store/digest.c: a hash of a group's logical state, by which tests compare peers.
 * It covers the records that a stream carries (record.h), and does not depend on this peer's hash
 * key. */
#include "base/assert.h"
#include "base/mp.h"
#include "store/record.h"
#include "store/retention/holds.h"
#include "store/sessions/table.h"

static void write_parked(struct dun_buf *b, const struct store_group *g)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < STORE_PARKED_SLOTS; i++)
        count += g->parked.slots[i].floor != 0 || g->parked.slots[i].count != 0;
    mp_write_array(b, count);
    for (uint32_t i = 0; i < STORE_PARKED_SLOTS; i++) {
        const struct store_parked_slot *slot = &g->parked.slots[i];
        if (slot->floor != 0 || slot->count != 0) store_write_slot(b, g, i, false);
    }
}

uint64_t store_digest(const struct store *s, uint32_t group)
{
    DUN_ASSERT(group < s->replicated_count);
    const struct store_group *g = &s->groups[group];
    uint64_t channels = 0, keys = 0, origins = 0;
    struct dun_buf b = {0};
    /* Sums, because the order of channels and keys does not matter. */
    DUN_LIST_EACH (c, &g->order, const struct store_channel, order) {
        b.len = 0;
        store_write_channel(&b, g, c);
        store_write_version(&b, g, c);
        channels += store_fixed_hash(dun_buf_view(&b));
    }
    DUN_SLIST_EACH (block, &g->keys.blocks, const struct store_key_block, link) {
        for (uint32_t i = block->first; i < block->end; i++) {
            b.len = 0;
            store_write_key(&b, &block->at[i]);
            keys += store_fixed_hash(dun_buf_view(&b));
        }
    }
    for (uint32_t i = 0; i < DUN_VOTERS_MAX; i++) {
        if (g->requests[i] == NULL) continue;
        b.len = 0;
        store_write_origin(&b, i, g->requests[i]);
        origins += store_fixed_hash(dun_buf_view(&b));
    }
    DUN_LIST_EACH (o, &g->origins->order, const struct store_origin, order) {
        b.len = 0;
        mp_write_uint(&b, origins); /* a chain, because their order decides which is removed */
        store_origin_write(o, &b);
        origins = store_fixed_hash(dun_buf_view(&b));
    }
    origins += g->origins->born_min + session_table_digest(g->sessions);
    for (const struct store_value *v = NULL; (v = store_values_next(&g->values, v)) != NULL;) {
        b.len = 0;
        mp_write_uint(&b, channels); /* a chain, because their order decides which expires first */
        store_write_value(&b, v->msg, v->lane->ttl_ms, store_value_user(v));
        channels = store_fixed_hash(dun_buf_view(&b));
    }
    const uint64_t all[] = {g->epoch,          g->epoch_floor,    g->clock_ms,
                            g->channels.count, channels,          keys,
                            g->keys.map.count, g->keys.forget_ms, origins};
    b.len = 0;
    write_parked(&b, g);
    for (uint32_t i = 0; i < STORE_PARKED_SLOTS && g->holds.slots != NULL; i++)
        store_write_holds(&b, g, i, false);
    if (g->intent.len != 0) mp_write_bytes(&b, dun_buf_view(&g->intent));
    for (size_t i = 0; i < DUN_COUNT(all); i++)
        mp_write_uint(&b, all[i]);
    uint64_t digest = store_fixed_hash(dun_buf_view(&b));
    dun_buf_deinit(&b);
    return digest;
}
