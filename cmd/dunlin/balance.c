/* cmd/dunlin/balance.c: see the header. */
#include "cmd/dunlin/balance.h"

#include "base/assert.h"

enum {
    ROUND_S = 10, /* a peer goes on for no longer than this if the command is killed */
    /* If clients choose at random, one in as many as there are peers reaches a given one. Progress may
     * be this many times slower, */
    YIELD_MARGIN = 4,
    /* and it takes this many moves for each peer to tell its absence from bad luck. */
    FUTILE_MOVES = 30,
    FUTILE_ROUNDS = 2
};

uint64_t balance_total(const struct balance_peer *peers, uint32_t count)
{
    uint64_t total = 0;
    for (uint32_t i = 0; i < count; i++)
        total += peers[i].clients;
    return total;
}

static bool is_even(const struct balance *b, const struct balance_peer *peers, uint32_t count)
{
    uint64_t total = balance_total(peers, count);
    uint64_t slack = total * b->tolerance / 100 / count;
    uint64_t most = (total + count - 1) / count + slack;
    for (uint32_t i = 0; i < count; i++)
        if (peers[i].clients > most || peers[i].clients + slack < total / count) return false;
    return true;
}

/* Sets each peer's count to what it has above @level, and returns the sum. */
static uint64_t count_above(struct balance_peer *peers, uint32_t count, uint64_t level)
{
    uint64_t sum = 0;
    for (struct balance_peer *p = peers; p < peers + count; p++) {
        p->count = p->clients > level ? p->clients - level : 0;
        sum += p->count;
    }
    return sum;
}

/* Cuts the peers down to one level, the highest that yields @moves, and returns the sum of their counts.
 * Clients that choose at random add as many to each peer, so then peers below the mean give up some too.
 * The level stays at or above the emptiest peer, which is where such clients make all peers equal. */
static uint64_t count_to_level(struct balance_peer *peers, uint32_t count, uint64_t moves)
{
    uint64_t low = UINT64_MAX;
    uint64_t high = 0;
    for (const struct balance_peer *p = peers; p < peers + count; p++) {
        if (p->clients < low) low = p->clients;
        if (p->clients > high) high = p->clients;
    }
    while (low < high) {
        uint64_t level = high - (high - low) / 2;
        if (count_above(peers, count, level) >= moves)
            low = level;
        else
            high = level - 1;
    }
    return count_above(peers, count, low);
}

static bool is_stuck(struct balance *b, uint64_t excess, uint32_t count)
{
    b->futile += b->planned;
    b->futile_rounds++;
    bool progress =
        excess < b->watermark && (b->watermark - excess) * YIELD_MARGIN * count >= b->futile;
    if (b->planned == 0 || progress) {
        b->watermark = excess;
        b->futile = b->futile_rounds = 0;
    }
    return b->futile_rounds >= FUTILE_ROUNDS && b->futile >= (uint64_t)FUTILE_MOVES * count;
}

/* How many moves it takes to remove @excess, by the yield of the last round. It aims a little short,
 * since a client too many has to be moved back. */
static uint64_t count_moves(const struct balance *b, uint64_t excess, uint32_t count)
{
    uint64_t moves = excess;
    if (b->planned > 0 && excess < b->excess)
        moves = excess * b->planned / (b->excess - excess) * 9 / 10;
    else if (b->planned > 0 && b->planned < (uint64_t)FUTILE_MOVES * count)
        moves = 2 * b->planned; /* the sample was too small to show a yield */
    if (moves < excess) moves = excess;
    uint64_t round = (uint64_t)b->rate * ROUND_S;
    return moves < round ? moves : round;
}

/* Returns the part of @whole for @part of @sum, after parts of @before, so that all add up. */
static uint64_t share_of(uint64_t whole, uint64_t before, uint64_t part, uint64_t sum)
{
    return whole * (before + part) / sum - whole * before / sum;
}

/* The rate is shared out by the counts. So some peer gets both, and one without a rate waits for a
 * later round. */
static void share_out(struct balance *b, struct balance_peer *peers, uint32_t count, uint64_t moves,
                      uint64_t sum)
{
    DUN_ASSERT(moves > 0 && moves <= sum);
    uint64_t before = 0;
    b->planned = 0;
    for (struct balance_peer *p = peers; p < peers + count; p++) {
        uint64_t part = p->count;
        p->count = share_of(moves, before, part, sum);
        p->rate = (uint32_t)share_of(b->rate, moves * before / sum, p->count, moves);
        uint64_t round = (uint64_t)p->rate * ROUND_S;
        if (p->count > round) p->count = round;
        b->planned += p->count;
        before += part;
    }
}

enum balance_verdict balance_plan(struct balance *b, struct balance_peer *peers, uint32_t count)
{
    DUN_ASSERT(count > 0 && b->rate > 0);
    if (is_even(b, peers, count)) return BALANCE_EVEN;
    uint64_t total = balance_total(peers, count);
    uint64_t excess = count_above(peers, count, total / count);
    /* The remainder of the division has to stay somewhere, so it is moved only if nothing else is. */
    uint64_t sum = count_above(peers, count, (total + count - 1) / count);
    if (sum == 0) sum = count_above(peers, count, total / count);
    DUN_ASSERT(sum > 0 && excess > 0); /* uneven peers cannot all be at or below the mean */
    DUN_ASSERT(excess >= sum);
    if (is_stuck(b, excess, count)) return BALANCE_STUCK;
    uint64_t moves = count_moves(b, excess, count) * sum / excess;
    if (moves == 0) moves = 1;
    sum = count_to_level(peers, count, moves);
    share_out(b, peers, count, moves < sum ? moves : sum, sum);
    DUN_ASSERT(b->planned > 0);
    b->excess = excess;
    return BALANCE_MOVE;
}
