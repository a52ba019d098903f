/* cluster/swim/swim_rings.c: the neighbours to which a member of a large cluster talks.
 * Why: gossip runs over TCP, and only a few connections stay open. A packet to a random member would
 * need a new one, which costs as much as ten packets.
 * How: the live members stand in SWIM_RINGS rings, each in another random order that all agree on.
 * A member probes, and gossips with, those on both sides of it. So the relation is mutual, and a
 * member is probed as often as in plain SWIM. The rings form an expander, so news spreads as fast.
 * Source: Suresh et al., Stable and Consistent Membership at Scale with Rapid (ATC 2018). */
#include "cluster/swim/swim_internal.h"

_Static_assert(2 * SWIM_RINGS <= (int)SWIM_NEIGHBOURS_MAX, "the limit holds at every size");

/* The finalizer of SplitMix64. */
static uint64_t place_in_ring(const struct swim_node *n, uint32_t ring)
{
    uint64_t x = n->ring_key + ring * UINT64_C(0x9e3779b97f4a7c15);
    x = (x ^ x >> 30U) * UINT64_C(0xbf58476d1ce4e5b9);
    x = (x ^ x >> 27U) * UINT64_C(0x94d049bb133111eb);
    return x ^ x >> 31U;
}

static void mark_neighbours(struct swim *s, uint32_t ring)
{
    uint64_t own = place_in_ring(s->self, ring), least = UINT64_MAX, most = 0;
    struct swim_node *next = NULL, *previous = NULL;
    for (uint32_t i = 1; i < s->node_count; i++) {
        struct swim_node *n = s->nodes[i];
        if (!swim_up(n->claim.state)) continue;
        uint64_t ahead = place_in_ring(n, ring) - own; /* wraps around the ring */
        if (ahead <= least) {
            least = ahead;
            next = n;
        }
        if (ahead >= most) {
            most = ahead;
            previous = n;
        }
    }
    if (next != NULL && previous != NULL) next->neighbour = previous->neighbour = true;
}

bool swim_rings_hold_all(const struct swim *s)
{
    return s->live_count <= SWIM_NEIGHBOURS_MAX + 1;
}

void swim_rings_update(struct swim *s)
{
    if (s->rings_valid) return;
    s->rings_valid = true;
    bool few = swim_rings_hold_all(s);
    for (uint32_t i = 1; i < s->node_count; i++)
        s->nodes[i]->neighbour = few && swim_up(s->nodes[i]->claim.state);
    for (uint32_t ring = 0; ring < SWIM_RINGS && !few; ring++)
        mark_neighbours(s, ring);
}
