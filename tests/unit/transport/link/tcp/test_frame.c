/* The framing is NNG's, and a prefix decides nothing that more bytes take back. */
#include "base/assert.h"
#include "transport/link/tcp/frame.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void greetings_are_those_of_nng(void **state)
{
    (void)state;
    uint8_t got[FRAME_GREETING_BYTES];
    frame_write_greeting(FRAME_PUSH, got);
    assert_memory_equal(got, "\0SP\0\0\x50\0\0", sizeof got);
    frame_write_greeting(FRAME_PULL, got);
    assert_memory_equal(got, "\0SP\0\0\x51\0\0", sizeof got);
    assert_int_equal(frame_read_greeting(dun_slice(got, sizeof got), FRAME_PULL), DUN_OK);
    assert_int_equal(frame_read_greeting(dun_slice(got, sizeof got), FRAME_PUSH), DUN_E_MALFORMED);
}

static void a_greeting_is_refused_at_its_first_wrong_byte(void **state)
{
    (void)state;
    for (size_t wrong = 0; wrong < FRAME_GREETING_BYTES; wrong++) {
        uint8_t bytes[FRAME_GREETING_BYTES];
        frame_write_greeting(FRAME_PUSH, bytes);
        bytes[wrong] ^= 2;
        for (size_t n = 0; n <= sizeof bytes; n++)
            assert_int_equal(frame_read_greeting(dun_slice(bytes, n), FRAME_PUSH),
                             n <= wrong ? DUN_E_MORE : DUN_E_MALFORMED);
    }
}

static void a_frame_is_complete_with_its_last_byte(void **state)
{
    (void)state;
    enum { LEN = 0x102 };
    uint8_t bytes[FRAME_HEAD_BYTES + LEN + 5] = {0};
    frame_write_head(LEN, bytes);
    assert_memory_equal(bytes, "\0\0\0\0\0\0\1\2", FRAME_HEAD_BYTES);
    for (size_t n = 0; n <= sizeof bytes; n++) {
        size_t len = 0;
        bool whole = n >= FRAME_HEAD_BYTES + LEN;
        assert_int_equal(frame_read(dun_slice(bytes, n), LEN, &len), whole ? DUN_OK : DUN_E_MORE);
        assert_int_equal(len, whole ? LEN : 0);
    }
}

static void a_length_over_the_limit_is_refused_from_its_head(void **state)
{
    (void)state;
    static const struct {
        const char *head;
        dun_err want;
    } t[] = {{"\0\0\0\0\0\0\0\0", DUN_OK},
             {"\0\0\0\0\0\0\1\0", DUN_E_MORE},
             {"\0\0\0\0\0\0\1\1", DUN_E_TOO_BIG},
             {"\0\0\0\1\0\0\0\0", DUN_E_TOO_BIG},
             {"\xff\xff\xff\xff\xff\xff\xff\xf8", DUN_E_TOO_BIG}};
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        size_t len;
        assert_int_equal(frame_read(dun_slice(t[i].head, FRAME_HEAD_BYTES), 256, &len), t[i].want);
    }
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(greetings_are_those_of_nng),
        cmocka_unit_test(a_greeting_is_refused_at_its_first_wrong_byte),
        cmocka_unit_test(a_frame_is_complete_with_its_last_byte),
        cmocka_unit_test(a_length_over_the_limit_is_refused_from_its_head),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
