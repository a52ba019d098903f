/* transport/status/busiest.h: the channels with the most messages a second, in fixed memory.
 * Source: Metwally, Agrawal, El Abbadi, Efficient Computation of Frequent and Top-k Elements in Data
 * Streams (2005): Space-Saving. Here it sees a random sample, and old counts decay.
 * (1) About BUSIEST_SAMPLES_S messages a second are looked at, however many there are. Below that
 *     rate all are.
 * (2) A channel with over 1/BUSIEST_SLOTS of the messages is in the table.
 * (3) A rate counts only samples of that very channel, so evenly spread traffic lists nothing. */
#ifndef DUN_TRANSPORT_STATUS_BUSIEST_H
#define DUN_TRANSPORT_STATUS_BUSIEST_H

#include "base/limits.h"
#include "base/prng.h"
#include "base/slice.h"

enum { BUSIEST_SLOTS = 256, BUSIEST_SAMPLES_S = 1000, BUSIEST_LISTED = 20 };

struct busiest {
    struct dun_prng prng;
    uint64_t decayed_ms;
    double span_ms;           /* the time that the counts cover, decayed as they are */
    double total;             /* messages of all channels, likewise */
    uint64_t seen;            /* messages since decayed_ms */
    uint32_t samples;         /* samples since then, or since the stride was doubled */
    uint32_t stride, to_skip; /* a sample stands for so many messages; until the next one */
    uint32_t count;
    uint32_t hashes[BUSIEST_SLOTS];
    double ranks[BUSIEST_SLOTS]; /* with what the slot held before; the lowest is replaced */
    struct busiest_slot {
        double messages, samples; /* since the channel took the slot */
        uint8_t len, name[DUN_CHANNEL_MAX];
    } slots[BUSIEST_SLOTS];
};

struct busiest_list {
    uint64_t span_ms; /* 0: counting has only just begun */
    double total_per_s;
    uint32_t count;
    struct busiest_row {
        double per_s;
        uint8_t len, name[DUN_CHANNEL_MAX];
    } rows[BUSIEST_LISTED]; /* the busiest first */
};

void busiest_init(struct busiest *b, uint64_t seed, uint64_t now_ms);
void busiest_add(struct busiest *b, struct dun_slice channel);
/* Call it about once a second: it also lets the counts decay, and sets the rate of sampling. */
void busiest_list(struct busiest *b, uint64_t now_ms, struct busiest_list *out);

#endif
