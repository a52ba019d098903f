/* cluster/outbox.c: see the header. */
#include "cluster/outbox.h"

#include "base/assert.h"

void outbox_deinit(struct outbox *o)
{
    for (uint32_t i = 0; i < REPLICA_SLOTS; i++)
        dun_buf_deinit(&o->frames[i]);
}

struct dun_buf *outbox_frames(struct outbox *o, uint32_t to)
{
    DUN_ASSERT(to < REPLICA_SLOTS);
    return &o->frames[to];
}

void outbox_wrote(struct outbox *o, uint32_t to)
{
    DUN_ASSERT(to < REPLICA_SLOTS);
    size_t waiting = o->frames[to].len - o->cut[to];
    DUN_ASSERT(waiting > 0 && waiting < DUN_PACKET_MAX);
    if (waiting < DUN_PACKET_SOFT_MAX) return;
    DUN_ASSERT(o->cut_count < OUTBOX_CUTS_MAX);
    o->cuts[o->cut_count++] = (struct outbox_cut){to, o->cut[to], o->frames[to].len};
    o->cut[to] = o->frames[to].len;
}

bool outbox_room(const struct outbox *o, uint32_t to)
{
    DUN_ASSERT(to < REPLICA_SLOTS);
    return flow_room(&o->flows[to], o->frames[to].len);
}

bool outbox_spare_room(const struct outbox *o, uint32_t to)
{
    DUN_ASSERT(to < REPLICA_SLOTS);
    return flow_spare_room(&o->flows[to], o->frames[to].len);
}

uint64_t outbox_written(const struct outbox *o, uint32_t to)
{
    DUN_ASSERT(to < REPLICA_SLOTS);
    return o->flows[to].sent + o->frames[to].len;
}

bool outbox_arrived(const struct outbox *o, uint32_t to, uint64_t written)
{
    DUN_ASSERT(to < REPLICA_SLOTS);
    return o->flows[to].taken >= written;
}

struct dun_slice outbox_cut_frames(const struct outbox *o, uint32_t i)
{
    DUN_ASSERT(i < o->cut_count);
    const struct outbox_cut *c = &o->cuts[i];
    return dun_slice(o->frames[c->to].data + c->begin, c->end - c->begin);
}

void outbox_cuts_done(struct outbox *o)
{
    for (uint32_t to = 0; o->cut_count != 0 && to < REPLICA_SLOTS; to++) {
        if (o->cut[to] == 0) continue;
        dun_buf_drop_front(&o->frames[to], o->cut[to]);
        o->cut[to] = 0;
    }
    o->cut_count = 0;
}

void outbox_clear(struct outbox *o, uint32_t to)
{
    DUN_ASSERT(o->cut_count == 0);
    if (o->frames[to].cap > OUTBOX_KEEP_BYTES) dun_buf_deinit(&o->frames[to]);
    o->frames[to].len = 0;
}
