/* transport/kafka/consume/record.c: see the header. */
#include "transport/kafka/consume/record.h"

#include "transport/kafka/consume/latest.h"
#include "transport/kafka/produce/producer.h"
#include "transport/kafka/value.h"

static bool find_header(void *ctx, const char *name, struct dun_slice *value)
{
    rd_kafka_headers_t *headers;
    const void *data;
    size_t len;
    if (rd_kafka_message_headers(ctx, &headers) != RD_KAFKA_RESP_ERR_NO_ERROR ||
        rd_kafka_header_get_last(headers, name, &data, &len) != RD_KAFKA_RESP_ERR_NO_ERROR ||
        data == NULL)
        return false;
    *value = dun_slice(data, len);
    return true;
}

static struct names_headers record_headers(const rd_kafka_message_t *record)
{
    return (struct names_headers){find_header, (void *)(uintptr_t)record};
}

enum names_result record_channel(const struct topics_rule *rule, const struct topic *t,
                                 const rd_kafka_message_t *record, struct names_channel *out)
{
    struct names_headers headers = record_headers(record);
    return names_write(&rule->names, dun_slice(t->name, t->name_len),
                       dun_slice(record->key, record->key_len), &headers, out);
}

bool record_publish_key(const rd_kafka_message_t *record, struct dun_slice *out)
{
    return find_header((void *)(uintptr_t)record, PRODUCER_KEY_HEADER, out);
}

struct store_msg *record_message(const struct topics_rule *rule, const rd_kafka_message_t *record,
                                 const struct names_channel *channel, enum kafka_drop *dropped)
{
    struct names_headers headers = record_headers(record);
    struct dun_slice value = dun_slice(record->payload, record->len);
    struct dun_buf b = {0};
    struct value_parts parts = {0};
    static const uint8_t stamp[LATEST_STAMP_SIZE];
    size_t stamp_size = rule->options->latest ? sizeof stamp : 0;
    store_msg_begin(&b, dun_slice(channel->text, channel->len),
                    value_room(rule->options, value) + stamp_size);
    bool ok = value_write(rule->options, value, &headers, &b, &parts, dropped);
    if (ok) *dropped = KAFKA_DROPS;
    if (*dropped == KAFKA_DROP_TOMBSTONE) {
        dun_buf_deinit(&b);
        return NULL;
    }
    if (stamp_size != 0) dun_buf_add(&b, stamp, stamp_size);
    struct store_msg *m = store_msg_take(&b);
    m->seq = (uint64_t)record->offset + 1;
    store_msg_divide(m, parts.data_len, parts.tags_len, 0);
    return m;
}

uint64_t record_time_ms(const rd_kafka_message_t *record)
{
    int64_t ms = rd_kafka_message_timestamp(record, NULL);
    return ms > 0 ? (uint64_t)ms : 0;
}
