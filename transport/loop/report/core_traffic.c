/* transport/loop/report/core_traffic.c: see the header. */
#include "transport/loop/report/core_traffic.h"

#include "base/assert.h"

#include <string.h>

/* t->count: it is no voter. */
static uint32_t find(const struct core_traffic *t, const char *name)
{
    uint32_t i = 0;
    while (i < t->count && strcmp(t->at[i].peer.name, name) != 0)
        i++;
    return i;
}

void core_traffic_follow(struct core_traffic *t, const struct voter_names *voters, const char *self,
                         uint64_t now_ms)
{
    const struct core_traffic before = *t;
    *t = (struct core_traffic){0};
    for (uint32_t i = 0; i < voters->count; i++) {
        if (strcmp(voters->at[i], self) == 0) continue;
        uint32_t at = t->count++, was = find(&before, voters->at[i]);
        if (was < before.count) {
            t->at[at] = before.at[was];
            continue;
        }
        memcpy(t->at[at].peer.name, voters->at[i], sizeof t->at[at].peer.name);
        for (size_t p = 0; p < DUN_COUNT(t->at[at].heard_ms); p++)
            t->at[at].heard_ms[p] = now_ms;
    }
}

void core_traffic_sent(struct core_traffic *t, enum node_plane plane, const char *to, size_t bytes)
{
    uint32_t i = find(t, to);
    if (i < t->count) t->at[i].peer.plane[plane].sent_bytes += bytes;
}

void core_traffic_heard(struct core_traffic *t, enum node_plane plane, const char *from,
                        size_t bytes, uint64_t now_ms)
{
    uint32_t i = find(t, from);
    if (i == t->count) return;
    t->at[i].peer.plane[plane].received_bytes += bytes;
    t->at[i].heard_ms[plane] = now_ms;
}

uint64_t core_traffic_heard_ms(const struct core_traffic *t, enum node_plane plane,
                               const char *from)
{
    uint32_t i = find(t, from);
    return i < t->count && t->at[i].peer.plane[plane].received_bytes != 0 ? t->at[i].heard_ms[plane]
                                                                          : 0;
}

void core_traffic_report(const struct core_traffic *t, uint64_t now_ms, struct hub_status *st)
{
    st->peer_count = t->count;
    for (uint32_t i = 0; i < t->count; i++) {
        struct hub_peer *p = &st->peers[i];
        *p = t->at[i].peer;
        for (size_t k = 0; k < DUN_COUNT(p->plane); k++)
            p->plane[k].silent_ms = now_ms - t->at[i].heard_ms[k];
        for (uint32_t m = 0; m < st->node.missing_count; m++)
            if (strcmp(st->node.missing[m].name, p->name) == 0)
                p->missing = st->node.missing[m].cause;
    }
}
