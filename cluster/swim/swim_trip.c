/* cluster/swim/swim_trip.c: the round trip to each member, and the time that it gets for a reply.
 * Why: deadlines that suit one data centre would accuse every member in another, and deadlines that
 * suit the farthest member would delay every failover.
 * (1) Only a member's own ack is a sample. It counts even if its probe has failed by then.
 * (2) No member gets more than SWIM_REPLY_MS_MAX beyond the configured times. */
#include "cluster/swim/swim_internal.h"

enum {
    COLD_TRIPS = 5, /* each side dials and greets, before the request and its reply can travel */
    WORST_TRIPS = 3 /* a full link also loses packets, which TCP sends again */
};

static uint32_t capped(uint64_t ms)
{
    return ms < SWIM_REPLY_MS_MAX ? (uint32_t)ms : SWIM_REPLY_MS_MAX;
}

bool swim_trip_pinged(struct swim *s, struct swim_node *n, uint32_t seq)
{
    s->pings[seq % SWIM_PINGS_MAX] = (struct swim_ping){seq, n->ring_key, s->now_ms};
    if (n->trips.unanswered++ == 0) n->trips.asked_ms = s->now_ms;
    if (n->trips.unanswered <= SWIM_REDIAL_PINGS || s->now_ms - n->trips.asked_ms < SWIM_REDIAL_MS)
        return false;
    n->trips.unanswered = 0;
    return true;
}

void swim_trip_acked(struct swim *s, struct swim_node *n, uint32_t seq)
{
    struct swim_ping *ping = &s->pings[seq % SWIM_PINGS_MAX];
    if (n == NULL || ping->seq != seq || ping->ring_key != n->ring_key) return;
    uint64_t ms = s->now_ms - ping->sent_ms;
    *ping = (struct swim_ping){0};
    n->trips.unanswered = 0;
    if (ms > SWIM_REPLY_MS_MAX) return; /* that was an outage */
    n->trips.ms[n->trips.next++ % SWIM_TRIPS_KEPT] = ms == 0 ? 1 : (uint32_t)ms;
}

uint32_t swim_trip_ms(const struct swim_node *n)
{
    uint32_t least = n->trips.ms[0];
    for (uint32_t i = 1; i < SWIM_TRIPS_KEPT; i++)
        if (n->trips.ms[i] != 0 && n->trips.ms[i] < least) least = n->trips.ms[i];
    return least;
}

uint32_t swim_trip_reply_ms(const struct swim_node *n)
{
    uint32_t ms = (COLD_TRIPS + 1) * swim_trip_ms(n);
    for (uint32_t i = 0; i < SWIM_TRIPS_KEPT; i++)
        if (WORST_TRIPS * n->trips.ms[i] > ms) ms = WORST_TRIPS * n->trips.ms[i];
    return capped(ms);
}

uint32_t swim_trip_join_ms(const struct swim *s)
{
    return capped((s->join == SWIM_JOIN_DONE ? s->joined_ms : s->now_ms) - s->seeking_ms);
}

uint32_t swim_trip_guess_ms(const struct swim *s, const struct swim_node *n)
{
    bool is_new = s->join == SWIM_JOIN_DONE && s->now_ms - s->joined_ms < SWIM_REPLY_MS_MAX;
    if (swim_trip_ms(n) != 0 || n == s->self || !is_new) return swim_trip_ms(n);
    return swim_trip_join_ms(s) / COLD_TRIPS;
}
