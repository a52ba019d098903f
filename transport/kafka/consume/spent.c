/* transport/kafka/consume/spent.c: see the header. */
#include "transport/kafka/consume/spent.h"

#include "base/alloc.h"
#include "base/assert.h"

void spent_init(struct spent *s, size_t bytes_max, size_t batch_max)
{
    *s = (struct spent){.cap = bytes_max / SPENT_RECORD_COST + batch_max, .bytes_max = bytes_max};
    s->ring = dun_calloc(s->cap, sizeof(rd_kafka_message_t *));
}

void spent_deinit(struct spent *s)
{
    spent_free(s, NULL);
    dun_free(s->ring);
}

size_t spent_add(struct spent *s, rd_kafka_message_t *record)
{
    DUN_ASSERT(s->count < s->cap);
    size_t at = s->start + s->count++, cost = spent_cost(record);
    s->ring[at < s->cap ? at : at - s->cap] = record;
    s->bytes += cost;
    return cost;
}

void spent_free(struct spent *s, bool (*busy)(void))
{
    while (s->count > 0 && (s->bytes > s->bytes_max || busy == NULL || !busy())) {
        rd_kafka_message_t *record = s->ring[s->start];
        if (++s->start == s->cap) s->start = 0;
        s->count--;
        s->bytes -= spent_cost(record);
        rd_kafka_message_destroy(record);
    }
    DUN_ASSERT(s->bytes <= s->bytes_max);
}
