/* cluster/retention/frames.c: sends the frames of this folder, and finds what others have sent. */
#include "cluster/retention/retention.h"

enum { REPORT_MS = 5000 /* a report counts for so long */ };

struct retention_peer *retention_peer(const struct retention *r, uint32_t slot)
{
    const struct replicas *replicas = &r->shared->replicas;
    struct retention_peer *p = r->others[slot];
    return p != NULL && replica_in(replicas->used, slot) && p->tag == replicas->tags[slot] ? p
                                                                                           : NULL;
}

struct retention_report *retention_report(const struct retention *r, uint32_t slot, uint32_t group)
{
    struct retention_peer *p = retention_peer(r, slot);
    if (p == NULL) return NULL;
    struct retention_report *last = &p->reports[group];
    bool counts = last->bytes != NULL && last->boot == r->shared->boots[slot] &&
                  r->shared->now_ms - last->at_ms < REPORT_MS;
    return counts ? last : NULL;
}

uint32_t retention_find(const struct retention_settings *s, uint64_t name)
{
    for (uint32_t i = 0; i < s->count; i++)
        if (s->names[i] == name) return i;
    return STORE_NS_NONE;
}

uint64_t retention_reached_by(const uint64_t *values, uint32_t count, uint32_t needed)
{
    uint64_t highest = 0;
    for (uint32_t i = 0; i < count; i++) {
        uint32_t reach = 0;
        for (uint32_t k = 0; k < count; k++)
            reach += values[k] >= values[i];
        if (reach >= needed && values[i] > highest) highest = values[i];
    }
    return highest;
}

void retention_send(struct retention *r, uint32_t slot, uint32_t group, struct dun_slice bytes)
{
    struct wire_frame f;
    f.group = group;
    f.bytes = bytes;
    wire_write_frame(outbox_frames(&r->shared->outbox, slot), WIRE_RETENTION, &f);
    outbox_wrote(&r->shared->outbox, slot);
}

void retention_send_to_all(struct retention *r, uint32_t group, struct dun_slice bytes)
{
    for (uint32_t i = 0; i < r->shared->replicas.count; i++)
        if (i != r->shared->replicas.self && r->shared->fresh[i])
            retention_send(r, i, group, bytes);
}
