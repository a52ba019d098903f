/* tests/unit/store/sessions/test_apply.c: the fence, takeovers, wills, expiry and resumes. */
#include "tests/unit/store/sessions/fixture.h"

static void attach_with_delay(struct sx *x, uint64_t conn, uint64_t expiry_s, uint64_t delay_s)
{
    struct session_entry e = sx_hello(x, conn, "a", expiry_s);
    e.delay_s = delay_s;
    (void)sx_attach_as(x, conn, e);
}

static void break_connection(struct sx *x, uint64_t conn)
{
    sx_do(x, SX_ENTRY(DETACH, .conn = conn, .flags = SESSION_WITH_WILL));
}

static void name_due_after(struct sx *x, uint64_t conn, uint64_t ms)
{
    x->now_ms += ms;
    sx_do(x, SX_ENTRY(DUE, .conn = conn));
}

static void expect_fenced(struct sx *x, uint64_t conn, uint64_t number)
{
    uint64_t digest = store_digest(x->store, 0);
    assert_int_equal(sx_publish(x, conn, number, 9), DUN_E_CONFLICT);
    assert_null(x->result.msg);
    assert_int_equal(sx_subscribe(x, conn, number, 1, "f"), DUN_E_CONFLICT);
    assert_int_equal(store_digest(x->store, 0), digest);
}

static void only_the_next_number_of_a_connection_counts(void **state)
{
    struct sx *x = *state;
    (void)sx_advance(x, 1);
    expect_fenced(x, 1, 1);
    assert_false(sx_attach(x, 1, "a", 60));
    expect_fenced(x, 2, 1);
    expect_fenced(x, 1, 2);
    assert_int_equal(sx_publish(x, 1, 1, 0), DUN_OK);
    assert_int_equal(x->result.seq, sx_head(x));
    expect_fenced(x, 1, 1);
    assert_int_equal(sx_subscribe(x, 1, 2, 1, "f"), DUN_OK);
    sx_copy(x);
    expect_fenced(x, 1, 2);
    assert_int_equal(sx_publish(x, 1, 3, 0), DUN_OK);
    break_connection(x, 1);
    expect_fenced(x, 1, 4);
    assert_true(sx_attach(x, 2, "a", 60));
    expect_fenced(x, 2, 4);
    assert_int_equal(sx_publish(x, 2, 1, 0), DUN_OK);
}

static void a_publish_without_room_uses_up_its_number(void **state)
{
    struct sx *x = *state;
    struct store_op op = {.type = STORE_OP_PUBLISH};
    (void)sx_attach(x, 1, "a", 60);
    fx_publish_op(&op, SX_TOPIC, "1");
    op.publish.options = (struct store_publish_options){
        .fence = {.conn = 1, .number = 1, .packet_id = 9}, .keep = true, .state_full = true};
    assert_int_equal(sx_apply(x, &op), DUN_E_STATE_FULL);
    assert_int_equal(sx_publish(x, 1, 2, 0), DUN_OK);
    assert_true(sx_attach(x, 2, "a", 60));
    assert_int_equal(sx_count(x, SESSION_UNRELEASED), 0);
}

static void a_takeover_publishes_the_will_and_notifies_the_old_worker(void **state)
{
    struct sx *x = *state;
    char name[DUN_CHANNEL_MAX];
    (void)sx_attach(x, 1, "a", 0);
    struct session_entry e = sx_hello(x, 2, "a", 0);
    e.worker = 2 * SX_WORKER;
    assert_false(sx_attach_as(x, 2, e));
    sx_expect_will(x, 1);
    assert_int_equal(sx_notice(x, SESSION_TAKEN_OVER).conn, 1);
    assert_true(dun_slice_is(session_channel(dun_slice_str(SX_ROOT), SX_WORKER, name),
                             x->result.derived[1]->channel));
    expect_fenced(x, 1, 1);
    break_connection(x, 1);
    sx_expect_will(x, 0);
    assert_int_equal(sx_publish(x, 2, 1, 0), DUN_OK);
    assert_int_equal(sx_sessions(x), 1);
}

static void another_user_takes_nothing_over(void **state)
{
    struct sx *x = *state;
    (void)sx_attach(x, 1, "a", 60);
    struct session_entry e = sx_hello(x, 2, "a", 60);
    e.user = dun_slice("", 0);
    assert_false(sx_attach_as(x, 2, e));
    e.user = dun_slice_str("use");
    e.client = dun_slice_str("ra");
    assert_false(sx_attach_as(x, 3, e));
    assert_int_equal(sx_sessions(x), 3);
    assert_int_equal(sx_publish(x, 1, 1, 0), DUN_OK);
}

static void a_detach_publishes_or_discards_the_will_once(void **state)
{
    struct sx *x = *state;
    for (uint64_t expiry_s = 0, conn = 1; expiry_s <= 1; expiry_s++, conn += 2) {
        (void)sx_attach(x, conn, "a", expiry_s);
        break_connection(x, conn);
        sx_expect_will(x, conn);
        break_connection(x, conn);
        sx_expect_will(x, 0);
        (void)sx_attach(x, conn + 1, "a", expiry_s);
        sx_do(x, SX_ENTRY(DETACH, .conn = conn + 1));
        sx_expect_will(x, 0);
        assert_int_equal(sx_sessions(x), expiry_s);
        name_due_after(x, conn + 1, 1000);
        sx_expect_will(x, 0);
    }
    assert_int_equal(fx_stats(x->store).state_bytes, 0);
}

static void a_delayed_will_and_the_end_come_on_time(void **state)
{
    struct sx *x = *state;
    attach_with_delay(x, 1, 10, 3);
    name_due_after(x, 1, 20000);
    break_connection(x, 1);
    sx_expect_will(x, 0);
    sx_copy(x);
    name_due_after(x, 1, 2999);
    sx_expect_will(x, 0);
    name_due_after(x, 1, 1);
    sx_expect_will(x, 1);
    name_due_after(x, 1, 6999);
    sx_expect_will(x, 0);
    assert_int_equal(sx_sessions(x), 1);
    name_due_after(x, 1, 1);
    sx_expect_will(x, 0);
    assert_int_equal(sx_sessions(x), 0);
}

static void the_end_of_a_session_ends_the_delay(void **state)
{
    struct sx *x = *state;
    attach_with_delay(x, 1, 0, 60);
    break_connection(x, 1);
    sx_expect_will(x, 1);
    attach_with_delay(x, 2, 1, 60);
    break_connection(x, 2);
    name_due_after(x, 2, 1000);
    sx_expect_will(x, 2);
    attach_with_delay(x, 3, 60, 60);
    struct session_entry e = sx_hello(x, 4, "a", 60);
    e.flags = SESSION_CLEAN;
    assert_false(sx_attach_as(x, 4, e));
    sx_expect_will(x, 3);
}

static void a_resume_cancels_a_will_unless_it_is_overdue(void **state)
{
    struct sx *x = *state;
    attach_with_delay(x, 1, 10, 3);
    attach_with_delay(x, 2, 10, 3);
    sx_expect_will(x, 0);
    break_connection(x, 2);
    x->now_ms += 2999;
    attach_with_delay(x, 3, 10, 3);
    sx_expect_will(x, 0);
    name_due_after(x, 2, 20000);
    sx_expect_will(x, 0);
    break_connection(x, 3);
    x->now_ms += 3000;
    assert_true(sx_attach(x, 4, "a", 10));
    sx_expect_will(x, 3);
    break_connection(x, 4);
    x->now_ms += 10000;
    assert_false(sx_attach(x, 5, "a", 10));
}

static void a_detach_changes_only_an_expiry_that_exists(void **state)
{
    struct sx *x = *state;
    (void)sx_attach(x, 1, "a", 0);
    assert_int_equal(sx_subscribe(x, 1, 1, 1, "$share/g/f"), DUN_OK);
    sx_do(x, SX_ENTRY(DETACH, .conn = 1, .flags = SESSION_NEW_EXPIRY, .expiry_s = 60));
    assert_false(sx_attach(x, 2, "a", 1));
    sx_do(x, SX_ENTRY(DETACH, .conn = 2, .flags = SESSION_NEW_EXPIRY, .expiry_s = 60));
    x->now_ms += 59999;
    assert_true(sx_attach(x, 3, "a", 60));
    sx_do(x, SX_ENTRY(DETACH, .conn = 3, .flags = SESSION_NEW_EXPIRY));
    assert_true(sx_sessions(x) == 0 && !sx_attach(x, 4, "a", 60));
    assert_true(sx_attach(x, 5, "a", 0));
    sx_do(x, SX_ENTRY(DETACH, .conn = 5));
    assert_int_equal(sx_sessions(x), 0);
}

static void a_resume_reports_the_whole_session(void **state)
{
    struct sx *x = *state;
    uint64_t seq = sx_advance(x, 3);
    struct session_entry sub =
        SX_ENTRY(SUBSCRIBE, .id = 8, .seq = seq, .options = 5, .identifier = 77,
                 .flags = SESSION_OWES_VALUES, .filter = dun_slice_str("a/#"));
    (void)sx_attach(x, 1, "a", 60);
    assert_int_equal(sx_send(x, 1, 1, sub), DUN_OK);
    assert_int_equal(sx_subscribe(x, 1, 2, 3, "b"), DUN_OK);
    assert_int_equal(sx_subscribe(x, 1, 3, 5, "c"), DUN_OK);
    assert_int_equal(sx_send(x, 1, 4, SX_ENTRY(UNSUBSCRIBE, .id = 5)), DUN_OK);
    assert_int_equal(sx_publish(x, 1, 5, 9), DUN_OK);
    sx_do(x, SX_ENTRY(DETACH, .conn = 1, .sent_to = seq));
    sx_copy(x);
    uint64_t head = sx_advance(x, 2);
    assert_true(sx_attach(x, 2, "a", 60));
    const struct session_entry *n = x->notices;
    assert_int_equal(x->notice_count, 4);
    assert_true(n[0].type == SESSION_SUBSCRIBE && n[0].id == 3 && n[0].flags == 0);
    assert_true(n[1].conn == 2 && n[1].id == 8 && n[1].seq == seq && n[1].flags == sub.flags);
    assert_true(n[1].options == 5 && n[1].identifier == 77 && dun_slice_is(n[1].filter, "a/#"));
    assert_true(n[2].type == SESSION_UNRELEASED && n[2].id == 9);
    assert_true(n[3].type == SESSION_RESUMED && n[3].flags == 0);
    assert_true(n[3].seq == head && n[3].sent_to == seq);

    assert_int_equal(sx_send(x, 2, 1, SX_ENTRY(CLEAR, .id = 0)), DUN_OK);
    head = sx_head(x);
    assert_true(sx_attach(x, 3, "a", 60));
    assert_int_equal(x->notice_count, 2);
    assert_int_equal(sx_notice(x, SESSION_RESUMED).sent_to, head);
}

static void a_large_session_takes_several_messages(void **state)
{
    struct sx *x = *state;
    char filter[SESSION_FILTER_MAX + 1] = "";
    memset(filter, 'f', SESSION_FILTER_MAX);
    uint64_t fit = SESSION_SUBS_BYTES_MAX / session_sub_bytes(dun_slice_str(filter));
    (void)sx_attach(x, 1, "a", 60);
    for (uint64_t n = 1; n <= fit + 1; n++)
        assert_int_equal(sx_subscribe(x, 1, n, n, filter), n <= fit ? DUN_OK : DUN_E_MALFORMED);
    assert_true(sx_attach(x, 2, "a", 60));
    assert_true(x->result.derived_count > 2);
    assert_int_equal(sx_count(x, SESSION_SUBSCRIBE), fit);
    assert_int_equal(x->notices[x->notice_count - 1].type, SESSION_RESUMED);
}

static void an_identifier_lasts_until_its_release(void **state)
{
    struct sx *x = *state;
    (void)sx_attach(x, 1, "a", 60);
    assert_int_equal(sx_publish(x, 1, 1, UINT16_MAX), DUN_OK);
    assert_int_equal(sx_publish(x, 1, 2, 4), DUN_OK);
    assert_int_equal(sx_send(x, 1, 0, SX_ENTRY(RELEASE, .id = UINT16_MAX)), DUN_E_MALFORMED);
    assert_int_equal(sx_send(x, 1, 3, SX_ENTRY(RELEASE, .id = 4)), DUN_OK);
    assert_int_equal(sx_send(x, 1, 4, SX_ENTRY(RELEASE, .id = 4)), DUN_OK);
    assert_true(sx_attach(x, 2, "a", 60));
    assert_int_equal(sx_count(x, SESSION_UNRELEASED), 1);
    assert_int_equal(sx_notice(x, SESSION_UNRELEASED).id, UINT16_MAX);
}

static void full_memory_refuses_only_growth(void **state)
{
    struct sx *x = *state;
    (void)sx_attach(x, 1, "a", 60);
    assert_int_equal(sx_subscribe(x, 1, 1, 1, "f"), DUN_OK);
    x->state_full = true;
    assert_int_equal(sx_subscribe(x, 1, 2, 2, "g"), DUN_E_STATE_FULL);
    assert_int_equal(sx_subscribe(x, 1, 3, 1, "f"), DUN_OK);
    assert_true(sx_attach(x, 2, "a", 60));
    assert_int_equal(sx_count(x, SESSION_SUBSCRIBE), 1);
    for (uint16_t n = 1; n <= 65; n++)
        assert_int_equal(sx_publish(x, 2, n, n), n <= 64 ? DUN_OK : DUN_E_STATE_FULL);
    assert_int_equal(sx_publish(x, 2, 66, 0), DUN_OK);

    assert_false(sx_attach(x, 3, "b", 0));
    assert_int_equal(sx_subscribe(x, 3, 1, 1, "$share/g/f"), DUN_OK);
    assert_int_equal(sx_send(x, 4, 0, sx_hello(x, 4, "b", 60)), DUN_E_STATE_FULL);
    struct session_entry e = sx_hello(x, 4, "b", 0);
    e.will = sx_will(x, SX_TOPIC, 4, 1024);
    assert_int_equal(sx_send(x, 4, 0, e), DUN_E_STATE_FULL);
    assert_int_equal(sx_publish(x, 3, 2, 0), DUN_OK);
}

static void a_removal_ends_the_session_and_its_connection(void **state)
{
    struct sx *x = *state;
    struct session_entry removal =
        SX_ENTRY(REMOVE, .user = dun_slice_str("user"), .client = dun_slice_str("a"));
    attach_with_delay(x, 1, 60, 60);
    sx_do(x, removal);
    assert_int_equal(x->result.seq, SESSION_FOUND);
    assert_int_equal(sx_notice(x, SESSION_REMOVED).conn, 1);
    sx_expect_will(x, 1);
    expect_fenced(x, 1, 1);
    sx_do(x, removal);
    assert_int_equal(x->result.seq, SESSION_DONE);
}

static void a_malformed_attach_takes_nothing_over(void **state)
{
    struct sx *x = *state;
    static const char long_id[SESSION_CLIENT_MAX + 1];
    struct session_entry bad[8];
    (void)sx_attach(x, 1, "a", 0);
    uint64_t digest = store_digest(x->store, 0);
    assert_int_equal(sx_send(x, 0, 0, sx_hello(x, 2, "a", 0)), DUN_E_MALFORMED);
    assert_int_equal(sx_send(x, 1, 0, sx_hello(x, 2, "a", 0)), DUN_E_MALFORMED);
    for (size_t i = 0; i < DUN_COUNT(bad); i++) {
        bad[i] = sx_hello(x, 2, "a", 0);
        bad[i].will = dun_slice("", 0);
    }
    bad[0].worker = 0;
    bad[1].peer = dun_slice("", 0);
    bad[2].client = dun_slice("", 0);
    bad[3].client = dun_slice(long_id, sizeof long_id);
    bad[4].expiry_s = UINT32_MAX + 1ULL;
    bad[5].delay_s = UINT32_MAX + 1ULL;
    bad[6].will = dun_slice_str("no operation");
    bad[7].will = sx_will(x, "@other:topic", 2, 0);
    for (size_t i = 0; i < DUN_COUNT(bad); i++)
        assert_int_equal(sx_send(x, 2, 0, bad[i]), DUN_E_MALFORMED);
    assert_int_equal(sx_send(x, 2, 0, SX_ENTRY(TAKEN_OVER, .conn = 1)), DUN_E_MALFORMED);
    assert_int_equal(store_digest(x->store, 0), digest);
}

static void a_repeated_request_is_applied_once(void **state)
{
    struct sx *x = *state;
    struct store_op op = {.type = STORE_OP_PUBLISH};
    (void)sx_attach(x, 1, "a", 0);
    fx_publish_op(&op, SX_TOPIC, "1");
    op.origin_boot = op.request = 1;
    op.publish.options.fence = (struct store_fence){.conn = 1, .number = 1};
    assert_int_equal(sx_apply(x, &op), DUN_OK);
    assert_int_equal(sx_apply(x, &op), DUN_E_STALE);
    assert_int_equal(x->result.seq, sx_head(x));
    op.request = 2;
    op.publish.options.fence.number = 3;
    assert_int_equal(sx_apply(x, &op), DUN_E_CONFLICT);
    assert_int_equal(sx_publish(x, 1, 2, 0), DUN_OK);
    assert_int_equal(sx_apply(x, &op), DUN_E_FULL);
}

/* Returns the seq of the result. */
static uint64_t try_attach(struct sx *x, uint64_t conn, uint64_t expiry_s, uint64_t flags,
                           uint64_t replaces)
{
    struct session_entry e = sx_hello(x, conn, "a", expiry_s);
    e.type = replaces != 0 ? SESSION_REPLACE : SESSION_ATTACH;
    e.flags = flags;
    e.conn = replaces;
    (void)sx_attach_as(x, conn, e);
    return x->result.seq;
}

static void a_late_connect_harms_no_session_from_level_3(void **state)
{
    struct sx *x = *state;
    const uint64_t first = 1ULL << 63, second = first + 1, third = first + 2;
    assert_int_equal(try_attach(x, first, 60, 0, third), SESSION_DONE);
    assert_int_equal(try_attach(x, second, 60, SESSION_IF_FREE, 0), SESSION_IN_USE);
    sx_set_room(x, true);
    assert_int_equal(try_attach(x, second, 60, SESSION_IF_FREE, 0), first);
    assert_int_equal(try_attach(x, second, 60, 0, first), SESSION_FOUND);
    sx_do(x, SX_ENTRY(DETACH, .conn = second));
    uint64_t digest = store_digest(x->store, 0);
    assert_int_equal(try_attach(x, third, 60, SESSION_IF_FREE | SESSION_CLEAN, 0), second);
    assert_int_equal(try_attach(x, third, 0, SESSION_IF_FREE, 0), second);
    assert_int_equal(try_attach(x, third, 60, SESSION_CLEAN, first), second);
    assert_int_equal(store_digest(x->store, 0), digest);
    assert_int_equal(try_attach(x, third, 60, SESSION_IF_FREE, 0), SESSION_FOUND);
}

static void a_new_epoch_voids_identifiers_from_level_3(void **state)
{
    struct sx *x = *state;
    (void)sx_attach(x, 1, "a", 60);
    assert_int_equal(sx_publish(x, 1, 1, 7), DUN_OK);
    for (uint64_t conn = 2; conn <= 5; conn++) {
        if (conn % 2 == 0)
            assert_int_equal(sx_apply(x, &(struct store_op){.type = STORE_OP_EPOCH}), DUN_OK);
        assert_true(sx_attach(x, conn, "a", 60));
        assert_int_equal(sx_count(x, SESSION_UNRELEASED), conn != 5);
        sx_set_room(x, true);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SX_TEST(only_the_next_number_of_a_connection_counts),
        SX_TEST(a_publish_without_room_uses_up_its_number),
        SX_TEST(a_takeover_publishes_the_will_and_notifies_the_old_worker),
        SX_TEST(another_user_takes_nothing_over),
        SX_TEST(a_detach_publishes_or_discards_the_will_once),
        SX_TEST(a_delayed_will_and_the_end_come_on_time),
        SX_TEST(the_end_of_a_session_ends_the_delay),
        SX_TEST(a_resume_cancels_a_will_unless_it_is_overdue),
        SX_TEST(a_detach_changes_only_an_expiry_that_exists),
        SX_TEST(a_resume_reports_the_whole_session),
        SX_TEST(a_large_session_takes_several_messages),
        SX_TEST(an_identifier_lasts_until_its_release),
        SX_TEST(full_memory_refuses_only_growth),
        SX_TEST(a_removal_ends_the_session_and_its_connection),
        SX_TEST(a_malformed_attach_takes_nothing_over),
        SX_TEST(a_repeated_request_is_applied_once),
        SX_TEST(a_late_connect_harms_no_session_from_level_3),
        SX_TEST(a_new_epoch_voids_identifiers_from_level_3),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
