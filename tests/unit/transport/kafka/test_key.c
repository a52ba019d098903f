#include "tests/unit/transport/codec/codec_test.h"
#include "transport/kafka/key.h"

#define BYTES(text) {(const uint8_t *)(text), sizeof(text) - 1}

static void a_key_becomes_text(void **state)
{
    (void)state;
    static const struct {
        struct kafka_key format;
        struct dun_slice key;
        const char *text; /* NULL: refused */
    } t[] = {
        {{KAFKA_KEY_INT32, NULL}, BYTES("\0\0\x03\xe9"), "1001"},
        {{KAFKA_KEY_INT32, NULL}, BYTES("\xff\xff\xff\xfe"), "-2"},
        {{KAFKA_KEY_INT32, NULL}, BYTES("100"), NULL},
        {{KAFKA_KEY_INT64, NULL}, BYTES("\x80\0\0\0\0\0\0\0"), "-9223372036854775808"},
        {{KAFKA_KEY_INT64, NULL}, BYTES("\0\0\x03\xe9"), NULL},
        {{KAFKA_KEY_JSON, NULL}, BYTES(" \"a\\u0062\" "), "ab"},
        {{KAFKA_KEY_JSON, NULL}, BYTES("{\"id\":1}"), NULL},
        {{KAFKA_KEY_JSON, "id"}, BYTES("{\"id\": 12345678901234567890}"), "12345678901234567890"},
        {{KAFKA_KEY_JSON, "id"}, BYTES("\0\0\0\0\x07{\"id\":\"x\"}"), "x"},
        {{KAFKA_KEY_JSON, "id"}, BYTES("{\"id\":null}"), NULL},
        {{KAFKA_KEY_JSON, "id"}, BYTES("{\"id\":1.5}"), NULL},
        {{KAFKA_KEY_JSON, "id"}, BYTES("{\"id\":1"), NULL},
        {{KAFKA_KEY_JSON, "payload.id"}, BYTES("{\"schema\":{},\"payload\":{\"id\":7}}"), "7"},
        {{KAFKA_KEY_JSON, "payload.id"}, BYTES("{\"payload\":7,\"id\":7}"), NULL},
    };
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        uint8_t room[DUN_CHANNEL_MAX];
        struct dun_slice text;
        bool ok = key_to_text(&t[i].format, t[i].key, room, &text);
        ROW(i, ok == (t[i].text != NULL));
        ROW(i, t[i].text == NULL || dun_slice_is(text, t[i].text));
    }
}

static void text_leads_back_to_the_key(void **state)
{
    (void)state;
    static const struct {
        struct kafka_key format;
        const char *text;
        struct dun_slice key; /* without data: refused */
    } t[] = {
        {{KAFKA_KEY_INT32, NULL}, "-2", BYTES("\xff\xff\xff\xfe")},
        {{KAFKA_KEY_INT32, NULL}, "2147483648", {0}},
        {{KAFKA_KEY_INT64, NULL}, "2147483648", BYTES("\0\0\0\0\x80\0\0\0")},
        {{KAFKA_KEY_INT64, NULL}, "007", {0}},
        {{KAFKA_KEY_INT64, NULL}, " 7", {0}},
        {{KAFKA_KEY_INT64, NULL}, "", {0}},
        {{KAFKA_KEY_JSON, "id"}, "7", BYTES("{\"id\":7}")},
        {{KAFKA_KEY_JSON, "a.b"}, "007", BYTES("{\"a\":{\"b\":\"007\"}}")},
        {{KAFKA_KEY_JSON, "id"}, "\xff", {0}},
    };
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        uint8_t room[DUN_CHANNEL_MAX];
        struct dun_slice key;
        bool ok = key_from_text(&t[i].format, dun_slice_str(t[i].text), room, &key);
        ROW(i, ok == (t[i].key.data != NULL));
        ROW(i, !ok || dun_slice_eq(key, t[i].key));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_key_becomes_text),
        cmocka_unit_test(text_leads_back_to_the_key),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
