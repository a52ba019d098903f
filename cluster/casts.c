/* cluster/casts.c: see the header. */
#include "cluster/casts.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "cluster/wire.h"

enum { SHARE_BYTES = FLOW_MIN / 8 };

struct cast {
    struct dun_slist_node node;
    size_t len;
    uint8_t bytes[];
};

static struct cast *pop_cast(struct cast_queue *q)
{
    struct cast *m = DUN_ITEM(dun_slist_pop(&q->messages), struct cast, node);
    DUN_ASSERT(m != NULL);
    q->bytes -= sizeof *m + m->len;
    return m;
}

static void drop_queue(struct casts *c, struct cast_queue *q)
{
    for (; q->bytes > 0; c->dropped++)
        dun_free(pop_cast(q));
    *q = (struct cast_queue){0};
}

void casts_note_peer(struct casts *c, uint32_t to, uint64_t boot, bool heard, uint64_t now_ms)
{
    DUN_ASSERT(to < REPLICA_SLOTS);
    struct cast_queue *q = &c->queues[to];
    if (q->boot != boot || (!heard && now_ms >= q->until_ms)) drop_queue(c, q);
    q->boot = boot;
    if (heard) q->until_ms = now_ms + CASTS_SILENT_MS;
}

void casts_add(struct casts *c, uint32_t to, struct dun_slice bytes)
{
    DUN_ASSERT(to < REPLICA_SLOTS && bytes.len <= WIRE_CAST_MAX);
    struct cast_queue *q = &c->queues[to];
    size_t size = sizeof(struct cast) + bytes.len;
    if (q->until_ms == 0 || q->bytes + size > CASTS_BYTES_MAX) {
        c->dropped++;
        return;
    }
    struct cast *m = dun_malloc(size);
    *m = (struct cast){.len = bytes.len};
    if (bytes.len > 0) memcpy(m->bytes, bytes.data, bytes.len);
    dun_slist_append(&q->messages, &m->node);
    q->bytes += size;
}

void casts_write(struct casts *c, uint32_t to, struct outbox *o)
{
    struct cast_queue *q = &c->queues[to];
    while (q->bytes > 0) {
        bool spare = outbox_spare_room(o, to);
        if (spare || outbox_arrived(o, to, q->share_end)) q->share_used = 0;
        if (q->share_used >= SHARE_BYTES) return;
        struct cast *m = pop_cast(q);
        wire_write_cast(outbox_frames(o, to), dun_slice(m->bytes, m->len));
        outbox_wrote(o, to);
        q->share_used += sizeof *m + m->len;
        q->share_end = outbox_written(o, to);
        dun_free(m);
    }
}

void casts_deinit(struct casts *c)
{
    for (uint32_t i = 0; i < REPLICA_SLOTS; i++)
        drop_queue(c, &c->queues[i]);
}
