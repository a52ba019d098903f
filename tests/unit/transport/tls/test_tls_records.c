/* Records that no library sends. test_stream_records.c has the usual ones, from OpenSSL. */
#include "base/assert.h"
#include "tests/lib/tls_sender.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

/* The content of a record, with its type last. */
#define INNER(text) {(const uint8_t *)(text), sizeof(text) - 1}
#define DATA(text) INNER(text "\x17")
#define ALERT(text) INNER(text "\x15")
#define HANDSHAKE(text) INNER(text "\x16")

static const struct dun_slice update = HANDSHAKE("\x18\0\0\1\0"), hello = DATA("hello");

/* Opens all of @wire, and frees it. */
static void expect(struct tls_records *r, struct dun_buf *wire, const char *text, dun_err end,
                   uint8_t alert)
{
    size_t used, len;
    tls_records_open(r, wire->data, wire->len, &used, &len);
    assert_true(dun_slice_is(dun_slice(wire->data, len), text));
    assert_int_equal(r->end, end);
    assert_int_equal(r->alert, alert);
    if (end == DUN_OK) assert_int_equal(used, wire->len);
    dun_buf_deinit(wire);
}

static void each_type_of_record_has_its_effect(void **state)
{
    (void)state;
    static const struct {
        struct dun_slice records[3];
        const char *text;
        dun_err end;
        uint8_t alert;
    } t[] = {
        {{DATA("a"), DATA(""), INNER("b\x17\0\0\0")}, "ab", DUN_OK, 0},
        {{DATA("a"), ALERT("\1\0"), DATA("b")}, "a", DUN_E_CLOSED, 0},
        {{ALERT("\1\x5a"), DATA("a"), ALERT("\1\0")}, "a", DUN_E_CLOSED, 0},
        {{ALERT("\1\x28"), DATA("a")}, "", DUN_E_IO, 0},
        {{ALERT("\1")}, "", DUN_E_IO, SSL_AD_DECODE_ERROR},
        {{DATA("a"), INNER("\0\0\0"), DATA("b")}, "a", DUN_E_IO, SSL_AD_UNEXPECTED_MESSAGE},
        {{INNER("")}, "", DUN_E_IO, SSL_AD_BAD_RECORD_MAC},
        {{INNER("\1\x14")}, "", DUN_E_IO, SSL_AD_UNEXPECTED_MESSAGE},
        {{HANDSHAKE("")}, "", DUN_E_IO, SSL_AD_UNEXPECTED_MESSAGE},
        {{HANDSHAKE("\1\0\0\1\0")}, "", DUN_E_IO, SSL_AD_UNEXPECTED_MESSAGE},
        {{HANDSHAKE("\x18\0\0\1\2")}, "", DUN_E_IO, SSL_AD_ILLEGAL_PARAMETER},
        {{HANDSHAKE("\x18\0\0\1\0\x18")}, "", DUN_E_IO, SSL_AD_UNEXPECTED_MESSAGE},
        {{HANDSHAKE("\x18\0"), DATA("a")}, "", DUN_E_IO, SSL_AD_UNEXPECTED_MESSAGE},
        {{HANDSHAKE("\x18\0\0\1\0"), DATA("old keys")}, "", DUN_E_IO, SSL_AD_BAD_RECORD_MAC},
    };
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct tls_records r = tls_test_records();
        struct tls_direction client = r.keys.in;
        struct dun_buf wire = {0};
        for (size_t k = 0; k < DUN_COUNT(t[i].records) && t[i].records[k].data != NULL; k++)
            tls_test_send(&client, t[i].records[k], &wire);
        expect(&r, &wire, t[i].text, t[i].end, t[i].alert);
        static struct tls_output out;
        bool client_failed = t[i].end == DUN_E_IO && t[i].alert == 0;
        assert_int_equal(tls_records_goodbye(&r, &out).len == 0, client_failed);
    }
}

static void a_key_update_may_come_in_parts(void **state)
{
    (void)state;
    struct tls_records r = tls_test_records();
    struct tls_direction client = r.keys.in;
    struct dun_buf wire = {0};
    tls_test_send(&client, (struct dun_slice)HANDSHAKE("\x18\0"), &wire);
    tls_test_send(&client, (struct dun_slice)HANDSHAKE("\0\1\1"), &wire);
    assert_true(tls_keys_update(r.keys.cipher, &client));
    tls_test_send(&client, hello, &wire);
    expect(&r, &wire, "hello", DUN_OK, 0);
    assert_true(r.owes_update);
}

static void a_flood_of_key_updates_ends_the_connection(void **state)
{
    (void)state;
    for (uint32_t count = TLS_UPDATES_MAX; count <= TLS_UPDATES_MAX + 1; count++) {
        struct tls_records r = tls_test_records();
        struct tls_direction client = r.keys.in;
        struct dun_buf wire = {0};
        for (uint32_t i = 0; i < count; i++) {
            tls_test_send(&client, update, &wire);
            assert_true(tls_keys_update(r.keys.cipher, &client));
        }
        tls_test_send(&client, hello, &wire);
        if (count == TLS_UPDATES_MAX)
            expect(&r, &wire, "hello", DUN_OK, 0);
        else
            expect(&r, &wire, "", DUN_E_IO, SSL_AD_UNEXPECTED_MESSAGE);
    }
}

static void no_changed_or_repeated_record_is_taken(void **state)
{
    (void)state;
    const size_t size = TLS_HEADER_BYTES + hello.len - 1 + TLS_TRAILER_BYTES;
    for (size_t bit = 0; bit <= 8 * size; bit++) {
        struct tls_records r = tls_test_records();
        struct tls_direction client = r.keys.in;
        struct dun_buf wire = {0};
        size_t used, len;
        tls_test_send(&client, hello, &wire);
        client.records -= bit == 8 * size;
        tls_test_send(&client, hello, &wire);
        if (bit < 8 * size) wire.data[size + bit / 8] ^= (uint8_t)(1 << bit % 8);
        tls_records_open(&r, wire.data, wire.len, &used, &len);
        assert_true(dun_slice_is(dun_slice(wire.data, len), "hello"));
        assert_true(r.end == DUN_E_IO || used == size); /* a longer one is waited for */
        dun_buf_deinit(&wire);
    }
}

static void a_record_has_at_most_16_kib(void **state)
{
    (void)state;
    static uint8_t inner[TLS_RECORD_MAX];
    memset(inner, 0x17, sizeof inner);
    for (size_t text = TLS_TEXT_MAX; text < TLS_TEXT_MAX + 250; text++) {
        struct tls_records r = tls_test_records();
        struct tls_direction client = r.keys.in;
        struct dun_buf wire = {0};
        size_t used, len;
        tls_test_send(&client, dun_slice(inner, text + 1), &wire);
        tls_records_open(&r, wire.data, wire.len > TLS_RECORD_MAX ? TLS_HEADER_BYTES : wire.len,
                         &used, &len);
        assert_int_equal(len, text == TLS_TEXT_MAX ? text : 0);
        assert_int_equal(r.alert, text == TLS_TEXT_MAX ? 0 : SSL_AD_RECORD_OVERFLOW);
        dun_buf_deinit(&wire);
    }
}

/* Returns whether a KeyUpdate went before the record. */
static bool seals_update(struct tls_records *r)
{
    static struct tls_output out;
    return tls_records_seal(r, &out, 1).data == out.before;
}

static void keys_are_updated_at_half_of_their_limit(void **state)
{
    (void)state;
    struct tls_records r = tls_test_records();
    r.keys.out.records = r.keys.in.records = (1 << 23) - 1;
    assert_false(seals_update(&r));
    assert_true(seals_update(&r));
    assert_true(r.keys.out.records == 1 && !r.asked_update);
    r.keys.in.records++;
    assert_true(seals_update(&r) && r.asked_update);
    assert_false(seals_update(&r)); /* the client is asked only once */
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_type_of_record_has_its_effect),
        cmocka_unit_test(a_key_update_may_come_in_parts),
        cmocka_unit_test(keys_are_updated_at_half_of_their_limit),
        cmocka_unit_test(a_flood_of_key_updates_ends_the_connection),
        cmocka_unit_test(no_changed_or_repeated_record_is_taken),
        cmocka_unit_test(a_record_has_at_most_16_kib),
    };
    return sodium_init() < 0 ? 1 : cmocka_run_group_tests(tests, NULL, NULL);
}
