/* store/state/parked.c: see the header. */
#include "store/state/parked.h"

#include "base/alloc.h"
#include "base/assert.h"

#include <sodium.h>

_Static_assert(sizeof(struct store_place) == 24, "there are many dropped channels");

static uint64_t word(const uint8_t *p)
{
    uint64_t w = 0;
    for (int i = 8; i-- != 0;)
        w = w << 8 | p[i];
    return w;
}

/* BLAKE2b, so that nobody can construct a name that collides with a given one. */
struct store_place_key store_place_key(struct dun_slice name)
{
    uint8_t h[crypto_generichash_BYTES_MIN];
    crypto_generichash(h, sizeof h, name.data, name.len, NULL, 0);
    return (struct store_place_key){(uint32_t)(word(h + 8) % STORE_PARKED_SLOTS), word(h)};
}

void store_parked_deinit(struct store_parked *p)
{
    for (uint32_t i = 0; i < STORE_PARKED_SLOTS; i++)
        dun_free(p->slots[i].at);
    *p = (struct store_parked){0};
}

static uint32_t find(const struct store_parked_slot *s, uint64_t tag)
{
    uint32_t i = 0;
    while (i < s->count && s->at[i].tag != tag)
        i++;
    return i;
}

struct store_place store_parked_place(const struct store_parked *p, struct store_place_key k)
{
    const struct store_parked_slot *s = &p->slots[k.slot];
    uint32_t i = find(s, k.tag);
    return i == s->count ? (struct store_place){.epoch = s->floor} : s->at[i];
}

static void resize(struct store_parked *p, struct store_parked_slot *s, uint32_t count)
{
    p->bytes += count * sizeof *s->at;
    p->bytes -= s->count * sizeof *s->at;
    p->count += count;
    p->count -= s->count;
    s->count = count;
    if (count == 0) {
        dun_free(s->at);
        s->at = NULL;
    } else {
        s->at = dun_realloc(s->at, count * sizeof *s->at);
    }
}

static void remove_at(struct store_parked *p, struct store_parked_slot *s, uint32_t i)
{
    memmove(s->at + i, s->at + i + 1, (s->count - i - 1) * sizeof *s->at);
    resize(p, s, s->count - 1);
}

static void append(struct store_parked *p, struct store_parked_slot *s, struct store_place place)
{
    resize(p, s, s->count + 1);
    s->at[s->count - 1] = place;
}

struct store_place store_parked_take(struct store_parked *p, struct store_place_key k)
{
    struct store_parked_slot *s = &p->slots[k.slot];
    uint32_t i = find(s, k.tag);
    if (i == s->count) return (struct store_place){.epoch = s->floor};
    struct store_place place = s->at[i];
    remove_at(p, s, i);
    return place;
}

struct store_place store_parked_add(struct store_parked *p, struct store_place_key k,
                                    struct store_place place, uint64_t next_epoch)
{
    DUN_ASSERT(place.seq != 0);
    struct store_parked_slot *s = &p->slots[k.slot];
    uint32_t i = find(s, k.tag); /* a match: another name that was made to collide */
    if (i == STORE_PARKED_PER_SLOT) i = 0;
    struct store_place forgotten = {0};
    if (i < s->count) {
        forgotten = s->at[i];
        s->floor = next_epoch;
        remove_at(p, s, i);
    }
    place.tag = k.tag;
    append(p, s, place);
    return forgotten;
}

static uint64_t filter_bits(uint64_t tag)
{
    return UINT64_C(1) << tag % 64 | UINT64_C(1) << tag / 64 % 64 | UINT64_C(1) << tag / 4096 % 64;
}

void store_parked_note_forgotten(struct store_parked *p, struct store_place_key k, uint64_t epoch)
{
    struct store_parked_slot *s = &p->slots[k.slot];
    if (epoch > s->forgotten_epoch) {
        s->forgotten_epoch = epoch;
        s->forgotten_tags = 0;
    }
    s->forgotten_tags |= filter_bits(k.tag);
}

bool store_parked_may_have_forgotten(const struct store_parked *p, struct store_place_key k,
                                     uint64_t epoch)
{
    const struct store_parked_slot *s = &p->slots[k.slot];
    if (epoch != s->forgotten_epoch) return epoch < s->forgotten_epoch;
    return (filter_bits(k.tag) & ~s->forgotten_tags) == 0;
}

void store_parked_load_floor(struct store_parked *p, uint32_t slot, uint64_t floor)
{
    /* All forgotten epochs are below the floor. A hold may have taken a channel back from the floor
     * itself. */
    p->slots[slot].floor = p->slots[slot].forgotten_epoch = floor;
}

bool store_parked_load(struct store_parked *p, uint32_t slot, struct store_place place)
{
    DUN_ASSERT(slot < STORE_PARKED_SLOTS);
    DUN_ASSERT(place.seq != 0);
    struct store_parked_slot *s = &p->slots[slot];
    if (s->count == STORE_PARKED_PER_SLOT || find(s, place.tag) != s->count) return false;
    append(p, s, place);
    return true;
}
