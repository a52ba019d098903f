/* store/state/forgotten.h: how far back a feed's group has forgotten the positions of channels.
 * Why: the store may know nothing of a channel because it had no message, or because its position
 * found no room (parked.h). Only after the newest forgotten position is "no message" certain. Each
 * epoch counts its own seq, so each has an entry.
 * (1) store_forgotten_seq() is never below a seq that was added for this epoch. */
#ifndef DUN_STORE_STATE_FORGOTTEN_H
#define DUN_STORE_STATE_FORGOTTEN_H

#include <stdint.h>

enum { STORE_FORGOTTEN_MAX = 1024 /* epochs; 16 KiB */ };

struct store_forgotten {
    struct store_forgotten_at {
        uint64_t epoch, seq;
    } *at;
    uint32_t count;
    uint64_t rest_seq; /* of all epochs that found no room */
};

void store_forgotten_deinit(struct store_forgotten *f);
void store_forgotten_add(struct store_forgotten *f, uint64_t epoch, uint64_t seq);
/* 0: no position of @epoch was forgotten. */
uint64_t store_forgotten_seq(const struct store_forgotten *f, uint64_t epoch);

#endif
