/* Claims of store/msg.h about a message that lies in its own body. */
#include "store/msg.h"
#include "tests/unit/store/fixture.h"

#include <malloc.h>

static struct store_msg *written(size_t expected, size_t len)
{
    struct dun_buf b = {0};
    store_msg_begin(&b, dun_slice_str("news"), expected);
    for (size_t i = 0; i < len; i++)
        dun_buf_byte(&b, (uint8_t)i);
    struct store_msg *m = store_msg_take(&b);
    assert_null(b.data);
    return m;
}

static void it_keeps_its_bytes_and_is_charged_for_its_memory(void **state)
{
    (void)state;
    static const size_t sizes[] = {0, 1, 500, 9000, 60000};
    for (size_t e = 0; e < DUN_COUNT(sizes); e++)
        for (size_t l = 0; l < DUN_COUNT(sizes); l++) {
            struct store_msg *m = written(sizes[e], sizes[l]);
            store_msg_unref(store_msg_ref(m));
            assert_string_equal(m->channel, "news");
            assert_int_equal(m->data.len, sizes[l]);
            for (size_t i = 0; i < sizes[l]; i++)
                assert_int_equal(m->data.data[i], (uint8_t)i);
            size_t held = malloc_usable_size(store_msg_body(m));
            assert_in_range(store_msg_cost(m), held - 64, held + 64);
            store_msg_unref(m);
        }
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(it_keeps_its_bytes_and_is_charged_for_its_memory),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
