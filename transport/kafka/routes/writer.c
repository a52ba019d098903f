/* transport/kafka/routes/writer.c: see the header. */
#include "transport/kafka/routes/writer.h"

enum { HEADER_OVERHEAD = 32 /* librdkafka's memory for a header, besides its texts */ };

void route_writer_init(struct route_writer *w, const struct kafka_options *o, const struct route *r,
                       const struct route_topic *topic, enum kafka_partitioner partitioner)
{
    w->options = *o;
    w->options.rules[0] =
        (struct kafka_rule){.topic = r->topic, .out = true, .partitioner = partitioner};
    w->options.rule_count = 1;
    w->topic = topic;
}

bool route_writer_open(struct route_writer *w, const struct dun_log *log, char *why,
                       size_t why_size)
{
    w->producer = producer_create(&w->options, &w->ops, log, why, why_size);
    if (w->producer == NULL) return false;
    /* A backlog or a device waits for as long as Kafka is down. */
    producer_set_deadlines(w->producer, UINT64_MAX / 2, UINT64_MAX / 2);
    producer_start(w->producer);
    return true;
}

void route_writer_close(struct route_writer *w)
{
    if (w->producer == NULL) return;
    producer_stop(w->producer);
    producer_destroy(w->producer);
    w->producer = NULL;
}

bool route_writer_check(struct route_writer *w, char *why, size_t why_size)
{
    bool was_offline = w->options.offline;
    w->options.offline = true;
    struct producer *p = producer_create(&w->options, &w->ops, NULL, why, why_size);
    if (p != NULL) producer_destroy(p);
    w->options.offline = was_offline;
    return p != NULL;
}

static void add_header(struct producer_record *r, struct dun_slice name, struct dun_slice value)
{
    rd_kafka_header_add(r->headers, (const char *)name.data, (ssize_t)name.len, value.data,
                        (ssize_t)value.len);
    r->header_bytes += (uint32_t)(HEADER_OVERHEAD + name.len + value.len);
}

dun_err route_writer_send(struct route_writer *w, uint64_t cookie,
                          const struct route_record *record, struct dun_slice cluster)
{
    size_t count;
    const struct route_header *headers = route_record_headers(record, &count);
    if (w->producer == NULL || route_topic_is_barred(w->topic)) return DUN_E_OVERLOADED;
    struct producer_record r = {.topic = w->options.rules[0].topic,
                                .key = record->key,
                                .value = record->value,
                                .time_ms = record->time_ms,
                                .headers = rd_kafka_headers_new(count + 1)};
    for (size_t i = 0; i < count; i++)
        add_header(&r, headers[i].name, headers[i].value);
    add_header(&r, dun_slice_str(ROUTE_HEADER_CLUSTER), cluster);
    dun_err e = producer_publish(w->producer, cookie, &r);
    /* A topic or a right may yet come. */
    return e == DUN_OK || e == DUN_E_TOO_BIG ? e : DUN_E_OVERLOADED;
}
