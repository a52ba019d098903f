/* Claims of transport/hub/cursor/parts.h about positions. The model test of feeds checks the subscriptions. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "transport/hub/cursor/parts.h"

static struct parts_position at;

static void a_position_counts_only_if_its_sum_is_right(void **state)
{
    static const struct {
        const char *text;
        uint64_t offset, epoch;
        uint32_t count;
    } t[] = {
        {"ab.0", 7, 0xab, 1},     {"ab", 7, 0xab, 0},      {"ab", 0, 0xab, 0},
        {"ab.7", 7, 0xab, 0},     {"ab.0.0", 0, 0xab, 2},  {"ab.10.0.1", 17, 0xab, 3},
        {"ab.10.1", 18, 0xab, 0}, {"ab.10.1", 0, 0xab, 0}, {"ab.ffffffffffffffff.2", 1, 0xab, 0},
        {"ab.", 0, 0xab, 0},      {"ab.1.", 1, 0xab, 0},   {"ab..1", 1, 0xab, 0},
        {"ab.01.1", 2, 0xab, 0},  {"ab.1.g", 1, 0xab, 0},  {"", 0, 0, 0},
        {"0.1.1", 2, 0, 0},       {".1.1", 2, 0, 0},       {"?", 0, 0, 0}};
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        parts_read_position(dun_slice_str(t[i].text), t[i].offset, &at);
        if (at.epoch != t[i].epoch || at.count != t[i].count) fail_msg("row %zu: %s", i, t[i].text);
    }
}

static void the_seqs_are_in_the_epoch_unless_there_is_one(void **state)
{
    (void)state;
    parts_read_position(dun_slice_str("ab.10.0.1"), 17, &at);
    assert_true(at.seqs[0] == 16 && at.seqs[1] == 0 && at.seqs[2] == 1);
    parts_read_position(dun_slice_str("ab.0"), 7, &at);
    assert_int_equal(at.seqs[0], 7);
}

static void a_position_has_a_limited_number_of_seqs(void **state)
{
    struct dun_buf text = {0};
    (void)state;
    dun_buf_str(&text, "ab.1");
    for (uint32_t count = 2; count <= PARTS_MAX + 1; count++) {
        dun_buf_str(&text, ".1");
        parts_read_position(dun_buf_view(&text), count, &at);
        assert_int_equal(at.count, count <= PARTS_MAX ? count : 0);
    }
    dun_buf_deinit(&text);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_position_counts_only_if_its_sum_is_right),
        cmocka_unit_test(the_seqs_are_in_the_epoch_unless_there_is_one),
        cmocka_unit_test(a_position_has_a_limited_number_of_seqs),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
