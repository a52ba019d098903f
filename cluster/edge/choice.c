/* cluster/edge/choice.c: see the header. */
#include "cluster/edge/choice.h"

#include "base/assert.h"
#include "cluster/rules.h"

#include <sodium.h>
#include <stdio.h>

enum {
    AVOID_MS = 2000,
    AVOID_STEPS = 7,        /* it doubles up to four minutes */
    FORGIVE_MS = 60 * 1000, /* after the end of the last one */
    PROOF_MS = 1500,        /* a reply to a probe counts this long */
    /* A voter may tell a probe that it is ready, and yet not be ready for this edge's feeds. Without
     * this pause, the edge would move back and forth at the speed of its link. */
    RETRY_MS = 1000
};

static const struct edge_experience *find_voter(const struct edge_choice *c, const char *voter)
{
    for (size_t i = 0; i < DUN_COUNT(c->voters); i++)
        if (strcmp(c->voters[i].name, voter) == 0) return &c->voters[i];
    return NULL;
}

static uint64_t matters_until_ms(const struct edge_experience *x)
{
    return x->until_ms > x->ready_ms ? x->until_ms : x->ready_ms;
}

static struct edge_experience *get_voter(struct edge_choice *c, const char *voter)
{
    const struct edge_experience *known = find_voter(c, voter);
    if (known != NULL) return &c->voters[known - c->voters];
    struct edge_experience *x = &c->voters[0];
    for (size_t i = 1; i < DUN_COUNT(c->voters); i++)
        if (matters_until_ms(&c->voters[i]) < matters_until_ms(x)) x = &c->voters[i];
    *x = (struct edge_experience){0};
    (void)snprintf(x->name, sizeof x->name, "%s", voter);
    return x;
}

void edge_choice_left(struct edge_choice *c, const char *voter, uint64_t now_ms)
{
    struct edge_experience *x = get_voter(c, voter);
    if (now_ms > x->until_ms + FORGIVE_MS) x->count = 0;
    if (x->until_ms < now_ms + AVOID_MS) x->until_ms = now_ms + AVOID_MS;
    x->left_ms = now_ms;
    x->ready_ms = 0;
}

void edge_choice_failed(struct edge_choice *c, const char *voter, uint64_t now_ms)
{
    edge_choice_left(c, voter, now_ms);
    struct edge_experience *x = get_voter(c, voter);
    DUN_ASSERT(x->count <= AVOID_STEPS);
    x->until_ms = now_ms + ((uint64_t)AVOID_MS << x->count);
    if (x->count < AVOID_STEPS) x->count++;
}

void edge_choice_probed(struct edge_choice *c, const char *voter, bool ready, uint64_t now_ms)
{
    get_voter(c, voter)->ready_ms = ready ? now_ms : 0;
}

bool edge_choice_avoids(const struct edge_choice *c, const char *voter, uint64_t now_ms)
{
    const struct edge_experience *x = find_voter(c, voter);
    return x != NULL && now_ms < x->until_ms;
}

bool edge_choice_is_proven(const struct edge_choice *c, const char *voter, uint64_t now_ms)
{
    const struct edge_experience *x = find_voter(c, voter);
    if (x == NULL || (!RULE(EDGE_FORGIVES) && now_ms < x->until_ms)) return false;
    return x->ready_ms != 0 && now_ms - x->ready_ms < PROOF_MS && now_ms - x->left_ms >= RETRY_MS;
}

static uint32_t weight(const char *self, const char *voter)
{
    static const uint8_t key[crypto_shorthash_KEYBYTES];
    char pair[2 * (DUN_NAME_MAX + 1)];
    uint8_t hash[crypto_shorthash_BYTES];
    int len = snprintf(pair, sizeof pair, "%s %s", self, voter);
    DUN_ASSERT(len > 0 && (size_t)len < sizeof pair);
    crypto_shorthash(hash, (const uint8_t *)pair, (unsigned)len, key);
    return (uint32_t)hash[0] << 24 | (uint32_t)hash[1] << 16 | (uint32_t)hash[2] << 8 | hash[3];
}

/* Lower is better. Those with a penalty take turns, whatever its length. */
static uint64_t rank(const struct edge_choice *c, const char *self, const struct edge_candidate *v,
                     uint64_t now_ms)
{
    uint64_t flaw = v->suspect ? 2 : v->feeds_behind || v->holds_less ? 1 : 0;
    if (!edge_choice_avoids(c, v->peer.name, now_ms))
        return flaw << 32 | weight(self, v->peer.name);
    return ((uint64_t)3 << 32) + find_voter(c, v->peer.name)->left_ms;
}

const struct edge_candidate *edge_choice_best(const struct edge_choice *c, const char *self,
                                              const struct edge_candidate *voters, uint32_t count,
                                              uint64_t now_ms)
{
    const struct edge_candidate *best = NULL;
    for (uint32_t i = 0; i < count; i++)
        if (best == NULL || rank(c, self, &voters[i], now_ms) < rank(c, self, best, now_ms))
            best = &voters[i];
    return best;
}
