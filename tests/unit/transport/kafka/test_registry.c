#include "tests/unit/transport/codec/codec_test.h"
#include "transport/kafka/value.h"

#define BYTES(text) {(const uint8_t *)(text), sizeof(text) - 1}

struct row {
    enum kafka_payload payload;
    struct dun_slice value, data;
    const char *tags; /* or why it is dropped */
};

static bool find_header(void *ctx, const char *name, struct dun_slice *value)
{
    *value = *(const struct dun_slice *)ctx;
    return value->data != NULL && strcmp(name, "__value_schema_id") == 0;
}

static void check_row(size_t i, const struct row *row, struct dun_slice header)
{
    const struct kafka_rule rule = {.payload = row->payload};
    const struct names_headers headers = {find_header, &header};
    struct dun_buf b = {0};
    struct value_parts parts;
    enum kafka_drop why;
    bool ok = value_write(&rule, row->value, &headers, &b, &parts, &why);
    ROW(i, ok == (row->data.data != NULL));
    if (ok) {
        ROW(i, dun_slice_eq(dun_slice(b.data, parts.data_len), row->data));
        ROW(i, dun_slice_is(dun_slice(b.data + parts.data_len, parts.tags_len), row->tags));
    } else {
        ROW(i, strcmp(kafka_drop_text(why), row->tags) == 0);
    }
    dun_buf_deinit(&b);
}

static void the_framing_becomes_tags(void **state)
{
    (void)state;
    static const struct row t[] = {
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
    for (size_t i = 0; i < DUN_COUNT(t); i++)
        check_row(i, &t[i], (struct dun_slice){0});
}

#define GUID "\x01\0\x01\x02\x03\x04\x05\x06\x07\x08\x09\x0a\x0b\x0c\x0d\x0e\xff"
#define GUID_TAG "{\"schema_guid\":\"00010203-0405-0607-0809-0a0b0c0d0eff\""

static void a_value_stays_whole_if_the_framing_is_in_a_header(void **state)
{
    (void)state;
    static const struct {
        struct dun_slice header;
        struct row row;
    } t[] = {
        {BYTES(GUID),
         {KAFKA_REGISTRY_AVRO, BYTES("\0\x08text"), BYTES("\0\0\x08text"), GUID_TAG "}"}},
        {BYTES(GUID), {KAFKA_REGISTRY_AVRO, BYTES("\x02"), BYTES("\0\x02"), GUID_TAG "}"}},
        {BYTES("\0\0\0\0\x07"),
         {KAFKA_REGISTRY_AVRO, BYTES("\0\x08text"), BYTES("\0\0\x08text"),
          "{\"schema_id\":\"7\"}"}},
        {BYTES("\x01short"), {KAFKA_REGISTRY_AVRO, BYTES("\0\x08text"), {0}, "no_schema"}},
        {BYTES(""), {KAFKA_REGISTRY_AVRO, BYTES("\0\x08text"), {0}, "no_schema"}},
        {BYTES(GUID), {KAFKA_REGISTRY_AVRO, {0}, BYTES("null"), "{\"deleted\":\"true\"}"}},
        {BYTES(GUID), {KAFKA_REGISTRY_JSON, BYTES("{}"), BYTES("{}"), GUID_TAG "}"}},
        {BYTES(GUID),
         {KAFKA_REGISTRY_JSON, BYTES("\0\0\0\0\x01{}"), BYTES("{}"), "{\"schema_id\":\"1\"}"}},
        {BYTES(GUID "\x04\x02\x06"),
         {KAFKA_REGISTRY_PROTOBUF, BYTES("\x08\x01"), BYTES("\0\x08\x01"),
          GUID_TAG ",\"schema_message\":\"1.3\"}"}},
        {BYTES(GUID "\0"),
         {KAFKA_REGISTRY_PROTOBUF, BYTES(""), BYTES("\0"), GUID_TAG ",\"schema_message\":\"0\"}"}},
        {BYTES(GUID), {KAFKA_REGISTRY_PROTOBUF, BYTES("\x08\x01"), {0}, "no_schema"}},
    };
    for (size_t i = 0; i < DUN_COUNT(t); i++)
        check_row(i, &t[i].row, t[i].header);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_framing_becomes_tags),
        cmocka_unit_test(a_value_stays_whole_if_the_framing_is_in_a_header),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
