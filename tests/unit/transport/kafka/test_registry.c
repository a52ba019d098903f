#include "tests/unit/transport/codec/codec_test.h"
#include "transport/kafka/value.h"

#define BYTES(text)                               \
    {                                             \
        (const uint8_t *)(text), sizeof(text) - 1 \
    }

static void the_framing_becomes_tags(void **state)
{
    (void)state;
    static const struct {
        enum kafka_payload payload;
        struct dun_slice value, data;
        const char *tags; /* or why it is dropped */
    } t[] = {
        {KAFKA_REGISTRY_JSON, BYTES("\0\0\x01\x86\xa1{}"), BYTES("{}"),
         "{\"schema_id\":\"100001\"}"},
        {KAFKA_REGISTRY_JSON, BYTES("\0\0\0\0\x01{"), {0}, "no_json"},
        {KAFKA_REGISTRY_JSON, BYTES("{\"a\":1}"), {0}, "no_schema"},
        {KAFKA_REGISTRY_JSON, {0}, BYTES("null"), "{\"deleted\":\"true\"}"},
        /* The number 25 in Avro looks like JSON. */
        {KAFKA_REGISTRY_AVRO,
         BYTES("\0\0\0\0\x01"
               "2"),
         BYTES("\0"
               "2"),
         "{\"schema_id\":\"1\"}"},
        {KAFKA_REGISTRY_AVRO, BYTES("\0\0\0\0\x01"), BYTES("\0"), "{\"schema_id\":\"1\"}"},
        {KAFKA_REGISTRY_AVRO, BYTES("\0\0\0\0"), {0}, "no_schema"},
        {KAFKA_REGISTRY_PROTOBUF, BYTES("\0\0\0\0\x01\0\x08\x01"), BYTES("\0\x08\x01"),
         "{\"schema_id\":\"1\",\"schema_message\":\"0\"}"},
        {KAFKA_REGISTRY_PROTOBUF, BYTES("\0\0\0\0\x01\x04\x02\x80\x01\x08\x01"),
         BYTES("\0\x08\x01"), "{\"schema_id\":\"1\",\"schema_message\":\"1.64\"}"},
        {KAFKA_REGISTRY_PROTOBUF, BYTES("\0\0\0\0\x01\x04\x02"), {0}, "no_schema"},
        {KAFKA_REGISTRY_PROTOBUF, BYTES("\0\0\0\0\x01\x01"), {0}, "no_schema"},
        {KAFKA_REGISTRY_PROTOBUF, BYTES("\0\0\0\0\x01\x7e"), {0}, "no_schema"},
    };
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        const struct kafka_rule rule = {.payload = t[i].payload};
        struct dun_buf b = {0};
        struct value_parts parts;
        enum kafka_drop why;
        bool ok = value_write(&rule, t[i].value, NULL, &b, &parts, &why);
        ROW(i, ok == (t[i].data.data != NULL));
        if (ok) {
            ROW(i, dun_slice_eq(dun_slice(b.data, parts.data_len), t[i].data));
            ROW(i, dun_slice_is(dun_slice(b.data + parts.data_len, parts.tags_len), t[i].tags));
        } else {
            ROW(i, strcmp(kafka_drop_text(why), t[i].tags) == 0);
        }
        dun_buf_deinit(&b);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_framing_becomes_tags)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
