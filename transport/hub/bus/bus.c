/* transport/hub/bus/bus.c: see the header. */
#include "transport/hub/bus/bus.h"

#include "base/assert.h"

enum { ELEMENTS_MAX = 14 /* of the longest message, with its type */ };

static const uint8_t field_counts[BUS_TYPE_END] = {
#define X(name, number, fields) [name] = (fields),
    BUS_TYPE_MAP(X)
#undef X
};

void bus_listen(struct hub *h, enum bus_type type, bus_handler handler)
{
    DUN_ASSERT(h->bus.handlers[type] == NULL);
    h->bus.handlers[type] = handler;
}

void bus_begin(struct dun_buf *b, enum bus_type type)
{
    DUN_ASSERT(b->len == 0 && field_counts[type] < ELEMENTS_MAX);
    mp_write_array(b, field_counts[type] + 1U);
    mp_write_uint(b, type);
}

dun_err bus_send(struct hub *h, const char *to_peer, const struct dun_buf *b)
{
    return h->ops.cast(h->ops.ctx, to_peer, dun_buf_view(b));
}

void bus_cast(struct hub *h, const char *to_peer, const struct dun_buf *b)
{
    if (bus_send(h, to_peer, b) != DUN_OK) counter_add(&h->counters, COUNTER_BUS_DROPPED, 1);
}

void bus_receive(struct hub *h, const char *from_peer, struct dun_slice message)
{
    struct mp_reader r = mp_reader(message);
    mp_read_array(&r, ELEMENTS_MAX);
    uint64_t type = mp_read_uint(&r);
    if (type < BUS_TYPE_END && h->bus.handlers[type] != NULL)
        h->bus.handlers[type](h, from_peer, &r);
}
