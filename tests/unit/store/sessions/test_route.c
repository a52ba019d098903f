/* Claims of store/sessions/route.h about routes whose configuration changes. The simulator has the rest. */
#include "tests/unit/store/backlog/fixture.h"

#include "store/sessions/route.h"

enum { MANY = 20000 /* more than a new claim searches in the history */ };

static struct route_key key_of(const char *topic)
{
    return (struct route_key){0, dun_slice_str("@t:"), dun_slice_str("r"), dun_slice_str(topic)};
}

static void submit(struct bx *x, uint64_t conn, uint64_t number, struct session_entry e)
{
    char name[DUN_CHANNEL_MAX];
    struct dun_buf data = {0};
    struct store_op op = {.type = STORE_OP_PUBLISH};
    session_entry_write(&data, &e);
    op.publish.channel = session_channel(dun_slice_str("@t:"), 0, name);
    op.publish.data = dun_buf_view(&data);
    op.publish.options.fence =
        (struct store_fence){.conn = conn, .number = number, .has_commands = true};
    x->now_ms++;
    bx_apply(x, &op);
    dun_buf_deinit(&data);
}

static void claim(struct bx *x, uint64_t conn, const char *source, uint64_t flags)
{
    struct route_key key = key_of(flags == ROUTE_IMPORTS ? source : "");
    struct route_state s = store_route(x->store, key).state;
    submit(x, conn, 0,
           (struct session_entry){.type = SESSION_ROUTE_CLAIM,
                                  .conn = s.conn,
                                  .id = s.number,
                                  .flags = flags,
                                  .peer = dun_slice_str("n1"),
                                  .client = key.name,
                                  .filter = dun_slice_str(source)});
    assert_int_equal(store_route(x->store, key).state.conn, conn);
}

static bool leaves_topic(const struct bx *x, const char *topic)
{
    return store_route_would_drop(x->store, key_of(topic), dun_slice_str("@t:#"));
}

static void an_import_keeps_its_positions_in_each_topic(void **state)
{
    struct bx x = {.store = bx_store(bx_tree(10), FX_BIG), .now_ms = 1000};
    struct route_position at;
    struct dun_buf window = {0};
    (void)state;
    assert_false(leaves_topic(&x, "old"));
    claim(&x, 1, "old", ROUTE_IMPORTS);
    route_position_write(&window, 0, (struct route_position){.next = 7});
    submit(&x, 1, 1,
           (struct session_entry){.type = SESSION_ROUTE_SAVE, .window = dun_buf_view(&window)});
    assert_true(leaves_topic(&x, "new") && !leaves_topic(&x, "old"));
    claim(&x, 2, "new", ROUTE_IMPORTS);

    struct dun_buf snapshot = fx_snapshot(x.store, 0);
    assert_int_equal(fx_restore(x.store, 0, dun_buf_view(&snapshot)), DUN_OK);
    assert_int_equal(store_route(x.store, key_of("new")).state.partition_count, 0);
    assert_true(leaves_topic(&x, "old") && !leaves_topic(&x, "new"));
    claim(&x, 3, "old", ROUTE_IMPORTS);
    assert_int_equal(store_route(x.store, key_of("old")).state.partition_count, 1);
    store_route_positions(x.store, key_of("old"), &at);
    assert_int_equal(at.next, 7);
    dun_buf_deinit(&snapshot);
    dun_buf_deinit(&window);
    store_destroy(x.store);
}

static void a_new_filter_keeps_the_messages_that_it_matches(void **state)
{
    static const struct {
        const char *filter;
        uint32_t history_size, want;
    } t[] = {{"a/#", 10, MANY + 5}, {"a/#", 2 * MANY, MANY + 5}, {"a/2", 10, 5}, {"b", 10, 0}};
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct bx x = {.store = bx_store(bx_tree(t[i].history_size), FX_BIG), .now_ms = 1000};
        claim(&x, 1, "a/+", 0);
        bx_publish(&x, "@t:a/2", 5, true);
        bx_publish(&x, "@t:a/1", MANY, false);
        claim(&x, 2, t[i].filter, 0);
        fx_check(x.store, 1);
        bx_wait(&x, 1000);
        assert_int_equal(store_route_lag(x.store, key_of("")).messages, t[i].want);
        assert_int_equal(store_route(x.store, key_of("")).lost_to, 0);
        fx_check(x.store, 1);
        store_destroy(x.store);
    }
}

static void a_new_filter_does_not_hide_an_earlier_loss(void **state)
{
    struct bx x = {.store = bx_store(bx_tree(10), 1 << 20), .now_ms = 1000};
    (void)state;
    claim(&x, 1, "a/+", 0);
    bx_publish(&x, "@t:a/1", MANY, true);
    uint64_t lost_to = store_route(x.store, key_of("")).lost_to;
    claim(&x, 2, "a/#", 0);
    assert_true(lost_to != 0 && store_route(x.store, key_of("")).lost_to >= lost_to);
    fx_check(x.store, 1);
    store_destroy(x.store);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_import_keeps_its_positions_in_each_topic),
        cmocka_unit_test(a_new_filter_keeps_the_messages_that_it_matches),
        cmocka_unit_test(a_new_filter_does_not_hide_an_earlier_loss),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
