/* Claims of transport/presence/row.h. The bytes are those that every release sends. */
#include "../hub_fixture.h"
#include "transport/presence/row.h"

static void a_channel_keeps_its_bytes(void **state)
{
    (void)state;
    static const uint8_t wire[] = {0xc4, 1, 'c', 0xc4, 0, 0xc4, 0, 0xc4, 2, '4', '2'};
    struct dun_slice rows = dun_slice(wire, sizeof wire);
    struct dun_buf b = {0};
    struct row_channel row;
    assert_true(row_list_ok(rows, 1));
    assert_false(row_list_ok(rows, 2));
    assert_true(row_next_channel(&rows, &row));
    assert_true(dun_slice_is(row.name, "c"));
    assert_int_equal(row.subscribers, 42);
    row_write_channel(&b, &row);
    assert_true(dun_slice_eq(dun_buf_view(&b), dun_slice(wire, sizeof wire)));
    assert_false(row_next_channel(&rows, &row));
    dun_buf_deinit(&b);
}

static void a_connection_keeps_its_bytes(void **state)
{
    (void)state;
    static const uint8_t wire[] = {0xc4, 1, 'u', 0xc4, 1, 'i', 0xc4, 1, '1', 0xc4, 2, '{', '}'};
    struct dun_slice rows = dun_slice(wire, sizeof wire);
    struct dun_buf b = {0};
    struct row_connection row;
    assert_true(row_next_connection(&rows, &row));
    assert_true(dun_slice_is(row.user, "u") && dun_slice_is(row.id, "i"));
    assert_true(dun_slice_is(row.conn_info, "1") && dun_slice_is(row.state, "{}"));
    row_write_connection(&b, &row);
    assert_true(dun_slice_eq(dun_buf_view(&b), dun_slice(wire, sizeof wire)));
    dun_buf_deinit(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_channel_keeps_its_bytes),
        cmocka_unit_test(a_connection_keeps_its_bytes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
