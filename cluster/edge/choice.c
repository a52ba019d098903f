/* cluster/edge/choice.c: see the header. */
#include "cluster/edge/choice.h"

#include "base/assert.h"

#include <sodium.h>
#include <stdio.h>

enum {
    AVOID_MS = 2000,
    AVOID_STEPS = 7,       /* it doubles up to four minutes */
    FORGIVE_MS = 60 * 1000 /* after the end of the last one */
};

static const struct edge_failure *failure_of(const struct edge_choice *c, const char *voter)
{
    for (size_t i = 0; i < DUN_COUNT(c->failures); i++)
        if (strcmp(c->failures[i].name, voter) == 0) return &c->failures[i];
    return NULL;
}

void edge_choice_failed(struct edge_choice *c, const char *voter, uint64_t now_ms)
{
    const struct edge_failure *known = failure_of(c, voter);
    struct edge_failure *f = &c->failures[known == NULL ? 0 : known - c->failures];
    for (size_t i = 1; known == NULL && i < DUN_COUNT(c->failures); i++)
        if (c->failures[i].until_ms < f->until_ms) f = &c->failures[i];
    if (known == NULL || now_ms > f->until_ms + FORGIVE_MS) f->count = 0;
    DUN_ASSERT(f->count <= AVOID_STEPS);
    (void)snprintf(f->name, sizeof f->name, "%s", voter);
    f->until_ms = now_ms + ((uint64_t)AVOID_MS << f->count);
    if (f->count < AVOID_STEPS) f->count++;
}

bool edge_choice_avoids(const struct edge_choice *c, const char *voter, uint64_t now_ms)
{
    const struct edge_failure *f = failure_of(c, voter);
    return f != NULL && now_ms < f->until_ms;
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

/* Lower is better. Of those that have failed, the one that is forgiven first is tried first. */
static uint64_t rank(const struct edge_choice *c, const char *self, const struct edge_candidate *v,
                     uint64_t now_ms)
{
    uint64_t flaw = v->suspect ? 2 : v->feeds_behind ? 1 : 0;
    if (!edge_choice_avoids(c, v->peer.name, now_ms))
        return flaw << 32 | weight(self, v->peer.name);
    return (3 + flaw) << 32 | (failure_of(c, v->peer.name)->until_ms - now_ms);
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
