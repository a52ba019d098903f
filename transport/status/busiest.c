/* transport/status/busiest.c: see the header. */
#include "transport/status/busiest.h"

#include "base/assert.h"
#include "store/internal_channels.h"

enum {
    SECOND_MS = 1000,
    DECAY_STEP_MS = 500, /* callers that ask more often share one step */
    MEMORY_MS = 4000,    /* a step of this length halves the counts */
    CERTAIN_SAMPLES = 8  /* fewer may be luck, unless every message was looked at */
};
_Static_assert(DUN_CHANNEL_MAX <= UINT8_MAX, "a name's length is one byte");

void busiest_init(struct busiest *b, uint64_t seed, uint64_t now_ms)
{
    memset(b, 0, sizeof *b);
    dun_prng_seed(&b->prng, seed);
    b->decayed_ms = now_ms;
    b->stride = 1;
}

/* FNV-1a. It only spares comparisons of names, whose number is bounded anyway. */
static uint32_t hash_name(struct dun_slice name)
{
    uint32_t hash = 2166136261U;
    for (size_t i = 0; i < name.len; i++)
        hash = (hash ^ name.data[i]) * 16777619U;
    return hash;
}

static uint32_t find_or_take_slot(struct busiest *b, struct dun_slice channel)
{
    uint32_t hash = hash_name(channel);
    uint32_t lowest = 0;
    for (uint32_t i = 0; i < b->count; i++) {
        if (b->hashes[i] == hash &&
            dun_slice_eq(dun_slice(b->slots[i].name, b->slots[i].len), channel))
            return i;
        if (b->ranks[i] < b->ranks[lowest]) lowest = i;
    }
    uint32_t at = b->count < BUSIEST_SLOTS ? b->count++ : lowest;
    struct busiest_slot *slot = &b->slots[at];
    b->hashes[at] = hash;
    slot->messages = slot->samples = 0;
    slot->len = (uint8_t)channel.len;
    memcpy(slot->name, channel.data, channel.len);
    return at;
}

void busiest_add(struct busiest *b, struct dun_slice channel)
{
    DUN_ASSERT(channel.len > 0 && channel.len <= DUN_CHANNEL_MAX);
    if (store_internal_channel(channel) != NULL) return;
    b->seen++;
    if (b->to_skip > 0) {
        b->to_skip--;
        return;
    }
    uint32_t at = find_or_take_slot(b, channel);
    b->ranks[at] += b->stride;
    b->slots[at].messages += b->stride;
    b->slots[at].samples++;
    if (++b->samples == 2 * BUSIEST_SAMPLES_S && b->stride < UINT32_MAX / 4) { /* a burst */
        b->samples = BUSIEST_SAMPLES_S;
        b->stride *= 2;
    }
    /* A fixed step would always hit the same one of channels that take turns. */
    b->to_skip = (uint32_t)dun_prng_range(&b->prng, 0, 2 * ((uint64_t)b->stride - 1));
}

static void decay(struct busiest *b, uint64_t now_ms)
{
    uint64_t passed_ms = now_ms - b->decayed_ms;
    double keep = MEMORY_MS / (double)(MEMORY_MS + passed_ms);
    for (uint32_t i = 0; i < b->count; i++) {
        b->ranks[i] *= keep;
        b->slots[i].messages *= keep;
        b->slots[i].samples *= keep;
    }
    b->span_ms = (b->span_ms + (double)passed_ms) * keep;
    b->total = (b->total + (double)b->seen) * keep;
    b->stride = (uint32_t)(b->seen * SECOND_MS / passed_ms / BUSIEST_SAMPLES_S) + 1;
    if (b->to_skip > 2 * (b->stride - 1)) b->to_skip = b->stride - 1;
    b->seen = b->samples = 0;
    b->decayed_ms = now_ms;
}

static bool is_worth_listing(const struct busiest *b, const struct busiest_slot *slot)
{
    static const double faded = 0.1;
    if (slot->samples >= CERTAIN_SAMPLES) return true;
    /* Once slots change hands, a single message says nothing about a rate. */
    return b->count < BUSIEST_SLOTS ? slot->samples > faded
                                    : slot->samples > 2 && slot->messages < 2 * slot->samples;
}

static void insert_row(struct busiest_list *out, const struct busiest_slot *slot, double per_s)
{
    uint32_t at = out->count;
    while (at > 0 && out->rows[at - 1].per_s < per_s)
        at--;
    if (at == BUSIEST_LISTED) return;
    if (out->count < BUSIEST_LISTED) out->count++;
    memmove(&out->rows[at + 1], &out->rows[at], (out->count - 1 - at) * sizeof out->rows[0]);
    out->rows[at].per_s = per_s;
    out->rows[at].len = slot->len;
    memcpy(out->rows[at].name, slot->name, slot->len);
}

/* Frees the slots of channels that have fallen silent. */
static void drop_faded(struct busiest *b)
{
    static const double gone = 0.05;
    for (uint32_t i = b->count; i-- > 0;) {
        if (b->slots[i].samples >= gone) continue;
        b->count--;
        b->hashes[i] = b->hashes[b->count];
        b->ranks[i] = b->ranks[b->count];
        b->slots[i] = b->slots[b->count];
    }
}

void busiest_list(struct busiest *b, uint64_t now_ms, struct busiest_list *out)
{
    if (now_ms - b->decayed_ms >= DECAY_STEP_MS) {
        decay(b, now_ms);
        drop_faded(b);
    }
    out->count = 0;
    out->span_ms = 0;
    out->total_per_s = 0;
    if (b->span_ms == 0) return;
    double span_ms = b->span_ms + (double)(now_ms - b->decayed_ms);
    out->span_ms = (uint64_t)span_ms;
    out->total_per_s = (b->total + (double)b->seen) * SECOND_MS / span_ms;
    for (const struct busiest_slot *slot = b->slots; slot < b->slots + b->count; slot++)
        if (is_worth_listing(b, slot)) insert_row(out, slot, slot->messages * SECOND_MS / span_ms);
}
