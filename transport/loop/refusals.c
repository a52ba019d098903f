/* transport/loop/refusals.c: see the header.
 * A hash picks a set of entries, in which the one that was used last comes first. */
#include "transport/loop/refusals.h"

#include "base/alloc.h"

enum { SETS = 1 << 15, WAYS = 8 };

/* An entry has the upper bits of its hash, and these of its first connection. */
#define CONN_BITS UINT64_C(0xffff)

void refusals_init(struct refusals *r)
{
    *r = (struct refusals){0};
    pthread_mutex_init(&r->lock, NULL);
}

void refusals_deinit(struct refusals *r)
{
    pthread_mutex_destroy(&r->lock);
    dun_free(r->entries);
}

bool refusals_note(struct refusals *r, uint64_t hash, uint64_t conn, const struct hub_stuck *stuck)
{
    uint64_t entry = (hash & ~CONN_BITS) | (conn & CONN_BITS);
    pthread_mutex_lock(&r->lock);
    if (r->entries == NULL) r->entries = dun_calloc((size_t)SETS * WAYS, sizeof *r->entries);
    uint64_t *set = r->entries + hash % SETS * WAYS;
    size_t i = 0;
    while (i < WAYS - 1 && (set[i] ^ entry) > CONN_BITS)
        i++;
    uint64_t first = (set[i] ^ entry) > CONN_BITS ? entry : set[i];
    memmove(set + 1, set, i * sizeof *set);
    set[0] = first;
    if (first != entry && stuck != NULL) r->stuck = *stuck;
    pthread_mutex_unlock(&r->lock);
    return first != entry;
}

struct hub_stuck refusals_stuck(struct refusals *r, uint64_t now_ms)
{
    pthread_mutex_lock(&r->lock);
    struct hub_stuck stuck = r->stuck;
    pthread_mutex_unlock(&r->lock);
    return now_ms < stuck.at_ms + REFUSALS_RECENT_MS ? stuck : (struct hub_stuck){0};
}
