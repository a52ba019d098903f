/* tests/unit/store/sessions/test_events.c: the text of events, and the wills that wait in a grace. */
#include "tests/unit/store/sessions/fixture.h"

#define EVENTS SX_ROOT "$events"

static dun_err attach_announced(struct sx *x, uint64_t conn, const char *client, const char *events)
{
    struct dun_buf b = {0};
    struct session_entry e = sx_hello(x, conn, client, 0);
    e.will.len = 0;
    session_entry_write(&b, &SX_ENTRY(ANNOUNCE, .filter = dun_slice_str(events)));
    session_entry_write(&b, &e);
    dun_err err = sx_send_bytes(x, conn, 0, dun_buf_view(&b));
    dun_buf_deinit(&b);
    return err;
}

static void expect_event(const struct sx *x, const char *text)
{
    assert_string_equal(x->result.derived[0]->channel, EVENTS);
    assert_true(dun_slice_is(x->result.derived[0]->data, text));
}

static void leave_with_grace(struct sx *x, uint64_t conn)
{
    sx_do(x, SX_ENTRY(LEAVE, .conn = conn, .flags = SESSION_WITH_WILL, .delay_s = 30,
                      .reason = SESSION_END_PEER_STOPPED));
}

static void events_are_json_in_which_an_id_stays_text(void **state)
{
    struct sx *x = *state;
    assert_int_equal(attach_announced(x, 1, "\"\\\n\xc3\xa9", EVENTS), DUN_OK);
    expect_event(
        x, "{\"event\":\"connected\",\"user\":\"user\",\"client_id\":\"\\\"\\\\\\u000a\xc3\xa9\","
           "\"peer\":\"n1\",\"time_ms\":1000000}");
    assert_int_equal(attach_announced(x, 2, "b", EVENTS), DUN_OK);
    sx_copy(x);
    sx_do(x, SX_ENTRY(REMOVE, .user = dun_slice_str("user"), .client = dun_slice_str("b")));
    expect_event(x, "{\"event\":\"disconnected\",\"user\":\"user\",\"client_id\":\"b\","
                    "\"peer\":\"n1\",\"reason\":\"operator\",\"time_ms\":1000000}");
}

static void only_an_announced_connection_has_an_end(void **state)
{
    struct sx *x = *state;
    (void)sx_attach(x, 1, "a", 0);
    assert_int_equal(attach_announced(x, 2, "b", EVENTS), DUN_OK);
    sx_do(x, SX_ENTRY(DETACH, .conn = 1));
    assert_int_equal(x->result.derived_count, 0);
}

static void events_go_to_an_ordinary_channel_of_the_tree(void **state)
{
    static const char *const wrong[] = {"", SX_ROOT, "@u:e", SX_ROOT "#",
                                        SX_ROOT STORE_SESSION_BRANCH "0"};
    for (size_t i = 0; i < DUN_COUNT(wrong); i++)
        assert_int_equal(attach_announced(*state, 1, "a", wrong[i]), DUN_E_MALFORMED);
}

static void a_grace_outlasts_the_session_but_does_not_revive_it(void **state)
{
    struct sx *x = *state;
    sx_set_room(x, true);
    for (uint64_t expiry_s = 0, conn = 1; expiry_s <= 5; expiry_s += 5, conn += 2) {
        (void)sx_attach(x, conn, "a", expiry_s);
        assert_int_equal(sx_subscribe(x, conn, 1, 1, "$share/g/f"), DUN_OK);
        leave_with_grace(x, conn);
        sx_copy(x);
        x->now_ms += 29999;
        assert_false(sx_clean(x, 0, NULL));
        assert_false(sx_attach(x, conn + 1, "a", 60));
        sx_expect_will(x, 0);
        sx_do(x, SX_ENTRY(LEAVE, .conn = conn + 1, .flags = SESSION_NEW_EXPIRY));
        assert_int_equal(sx_sessions(x), 0);
    }
}

static void a_return_after_the_grace_follows_the_will(void **state)
{
    struct sx *x = *state;
    sx_set_room(x, true);
    (void)sx_attach(x, 1, "a", 0);
    leave_with_grace(x, 1);
    x->now_ms += 30000;
    (void)sx_attach(x, 2, "a", 0);
    sx_expect_will(x, 1);
}

static void without_room_a_will_does_not_wait(void **state)
{
    struct sx *x = *state;
    (void)sx_attach(x, 1, "a", 0);
    sx_set_room(x, false);
    leave_with_grace(x, 1);
    sx_expect_will(x, 1);
    assert_int_equal(sx_sessions(x), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {SX_TEST(events_are_json_in_which_an_id_stays_text),
                                       SX_TEST(only_an_announced_connection_has_an_end),
                                       SX_TEST(events_go_to_an_ordinary_channel_of_the_tree),
                                       SX_TEST(a_grace_outlasts_the_session_but_does_not_revive_it),
                                       SX_TEST(a_return_after_the_grace_follows_the_will),
                                       SX_TEST(without_room_a_will_does_not_wait)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
