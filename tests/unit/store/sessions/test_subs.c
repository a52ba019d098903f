/* tests/unit/store/sessions/test_subs.c: saved positions, and the slots of shares. */
#include "tests/unit/store/sessions/fixture.h"

#define SHARE SESSION_SHARE_PREFIX "g/f"

static void save(struct sx *x, uint64_t conn, uint64_t seq, uint64_t flags)
{
    sx_do(x, SX_ENTRY(SAVE, .conn = conn, .id = 1, .seq = seq, .flags = flags));
}

/* Resumes the session as @conn, and returns its subscription. */
static struct session_entry resumed_sub(struct sx *x, uint64_t conn)
{
    assert_true(sx_attach(x, conn, "a", 60));
    return sx_notice(x, SESSION_SUBSCRIBE);
}

static dun_err join(struct sx *x, uint64_t conn, uint64_t expiry_s)
{
    char client[24];
    (void)snprintf(client, sizeof client, "%" PRIu64, conn);
    (void)sx_attach(x, conn, client, expiry_s);
    return sx_subscribe(x, conn, 1, 1, SHARE);
}

static void save_slot(struct sx *x, uint64_t conn, uint64_t slot, uint64_t lease, uint64_t seq,
                      uint64_t flags)
{
    sx_do(x, SX_ENTRY(SAVE_SLOT, .conn = conn, .id = 1, .slot = slot, .lease = lease, .seq = seq,
                      .sent_to = seq, .flags = flags));
}

static void a_position_only_grows_and_stays_within_the_tree(void **state)
{
    struct sx *x = *state;
    (void)sx_attach(x, 1, "a", 60);
    assert_int_equal(sx_subscribe(x, 1, 1, 1, "f"), DUN_OK);
    uint64_t head = sx_advance(x, 10);
    save(x, 1, head - 2, 0);
    save(x, 1, head - 5, 0);
    assert_int_equal(resumed_sub(x, 2).seq, head - 2);
    save(x, 1, head, 0);
    assert_int_equal(resumed_sub(x, 3).seq, head - 2);
    sx_do(x, SX_ENTRY(DETACH, .conn = 3));
    head = sx_head(x);
    save(x, 3, UINT64_MAX, 0);
    (void)sx_advance(x, 3);
    assert_int_equal(resumed_sub(x, 4).seq, head);
}

static void only_a_subscribe_makes_values_owed(void **state)
{
    struct sx *x = *state;
    struct session_entry sub = SX_ENTRY(SUBSCRIBE, .id = 1, .seq = sx_advance(x, 5),
                                        .flags = SESSION_OWES_VALUES, .filter = dun_slice_str("f"));
    uint64_t seq = sub.seq;
    (void)sx_attach(x, 1, "a", 60);
    assert_int_equal(sx_send(x, 1, 1, sub), DUN_OK);
    save(x, 1, seq, SESSION_OWES_VALUES);
    assert_int_equal(resumed_sub(x, 2).flags, SESSION_OWES_VALUES);
    save(x, 2, seq, 0);
    save(x, 2, seq, SESSION_OWES_VALUES);
    assert_int_equal(resumed_sub(x, 3).flags, 0);
    sub.seq = sub.options = 1;
    assert_int_equal(sx_send(x, 3, 1, sub), DUN_OK);
    sub = resumed_sub(x, 4);
    assert_true(sub.flags == SESSION_OWES_VALUES && sub.options == 1 && sub.seq == seq);
}

static void a_rollback_voids_saves_and_is_reported_once(void **state)
{
    struct sx *x = *state;
    uint64_t seq = sx_head(x);
    (void)sx_attach(x, 1, "a", 60);
    assert_int_equal(sx_subscribe(x, 1, 1, 1, "f"), DUN_OK);
    assert_int_equal(sx_apply(x, &(struct store_op){.type = STORE_OP_EPOCH}), DUN_OK);
    save(x, 1, sx_advance(x, 3), 0);
    assert_int_equal(resumed_sub(x, 2).seq, seq);
    assert_int_equal(sx_notice(x, SESSION_RESUMED).flags, SESSION_NEW_EPOCH);
    seq = sx_head(x);
    save(x, 2, seq, 0);
    assert_int_equal(resumed_sub(x, 3).seq, seq);
    assert_int_equal(sx_notice(x, SESSION_RESUMED).flags, 0);
}

/* A group's epoch also rises when it forgets the position of an idle channel. A tree's does not. */
static void forgotten_channels_are_no_rollback(void **state)
{
    struct sx *x = *state;
    struct store_op op = {.type = STORE_OP_PUBLISH};
    struct store_op drop = {.type = STORE_OP_DROP, .drop = {.until_ms = UINT64_MAX, .count = 1}};
    char name[24];
    uint64_t epoch = store_group_epoch(x->store, 0);
    (void)sx_attach(x, 1, "a", 60);
    assert_int_equal(sx_subscribe(x, 1, 1, 1, "f"), DUN_OK);
    for (uint32_t i = 0; store_group_epoch(x->store, 0) == epoch; i++) {
        assert_true(i < 1000000);
        (void)snprintf(name, sizeof name, "c%u", i);
        fx_publish_op(&op, name, "1");
        drop.drop.channels[0] = op.publish.channel;
        assert_true(sx_apply(x, &op) == DUN_OK && sx_apply(x, &drop) == DUN_OK);
    }
    uint64_t head = sx_advance(x, 3);
    save(x, 1, head, 0);
    assert_int_equal(resumed_sub(x, 2).seq, head);
    assert_int_equal(sx_notice(x, SESSION_RESUMED).flags, 0);
}

static void a_slot_moves_only_when_its_holder_returns_it(void **state)
{
    struct sx *x = *state;
    uint64_t first = sx_advance(x, 2);
    assert_int_equal(join(x, 1, 0), DUN_OK);
    assert_int_equal(sx_count(x, SESSION_LENT), SESSION_SLOTS);
    struct session_entry lent = sx_notice(x, SESSION_LENT);
    assert_true(lent.conn == 1 && lent.seq == first && lent.sent_to == 0);
    assert_int_equal(join(x, 2, 0), DUN_OK);
    assert_int_equal(sx_count(x, SESSION_LENT), 0);
    assert_int_equal(sx_count(x, SESSION_RECALLED), SESSION_SLOTS / 2);
    uint64_t slot = sx_notice(x, SESSION_RECALLED).slot, head = sx_advance(x, 5);
    sx_copy(x);

    uint64_t digest = store_digest(x->store, 0);
    save_slot(x, 2, slot, lent.lease, head, SESSION_RETURNS);
    save_slot(x, 1, slot, lent.lease + 1, head, SESSION_RETURNS);
    save_slot(x, 1, SESSION_SLOTS, lent.lease, head, SESSION_RETURNS);
    assert_int_equal(store_digest(x->store, 0), digest);
    save_slot(x, 1, slot, lent.lease, head - 1, 0);
    assert_int_equal(x->notice_count, 0);
    save_slot(x, 1, slot, lent.lease, head - 2, SESSION_RETURNS);
    assert_int_equal(x->notice_count, 1);
    struct session_entry next = sx_notice(x, SESSION_LENT);
    assert_true(next.conn == 2 && next.slot == slot && next.lease == lent.lease + 1);
    assert_true(next.seq == head - 1 && next.sent_to == head - 2);
    save_slot(x, 1, slot, lent.lease, head, SESSION_RETURNS);
    assert_int_equal(x->notice_count, 0);
}

static void a_broken_connection_frees_its_slots_at_their_saved_positions(void **state)
{
    struct sx *x = *state;
    uint64_t first = sx_head(x);
    assert_true(join(x, 1, 60) == DUN_OK && join(x, 2, 0) == DUN_OK);
    uint64_t head = sx_advance(x, 5);
    save_slot(x, 1, 0, 1, head - 1, 0);
    sx_do(x, SX_ENTRY(DETACH, .conn = 1));
    assert_int_equal(sx_count(x, SESSION_LENT), SESSION_SLOTS);
    for (const struct session_entry *n = x->notices; n < x->notices + SESSION_SLOTS; n++)
        assert_true(n->conn == 2 && n->sent_to == head &&
                    n->seq == (n->slot == 0 ? head - 1 : first));
}

static void the_slots_of_a_busy_member_are_dealt_to_all_others(void **state)
{
    enum { MEMBERS = 4, EACH = SESSION_SLOTS / MEMBERS };
    struct sx *x = *state;
    uint32_t dealt[MEMBERS + 1] = {0};
    for (uint64_t conn = 0; conn <= MEMBERS; conn++)
        assert_int_equal(join(x, conn == 0 ? MEMBERS + 1 : conn, 0), DUN_OK);
    sx_do(x, SX_ENTRY(DETACH, .conn = MEMBERS + 1));
    sx_do(x, SX_ENTRY(BUSY, .conn = MEMBERS, .id = 1, .options = 1));
    assert_int_equal(sx_count(x, SESSION_RECALLED), EACH);
    for (uint32_t slot = SESSION_SLOTS - EACH; slot < SESSION_SLOTS; slot++) {
        save_slot(x, MEMBERS, slot, 2, sx_head(x), SESSION_RETURNS);
        dealt[sx_notice(x, SESSION_LENT).conn]++;
    }
    assert_true(dealt[1] >= 2 && dealt[2] >= 2 && dealt[3] >= 2 && dealt[MEMBERS] == 0);
}

static void a_share_lasts_as_long_as_a_members_session(void **state)
{
    struct sx *x = *state;
    uint64_t first = sx_head(x);
    assert_int_equal(join(x, 1, 60), DUN_OK);
    sx_do(x, SX_ENTRY(DETACH, .conn = 1));
    (void)sx_advance(x, 5);
    sx_copy(x);
    assert_true(sx_attach(x, 2, "1", 60));
    assert_int_equal(x->notices[1].type, SESSION_RESUMED);
    assert_int_equal(sx_count(x, SESSION_LENT), SESSION_SLOTS);
    assert_int_equal(sx_notice(x, SESSION_LENT).seq, first);
    assert_int_equal(sx_send(x, 2, 1, SX_ENTRY(UNSUBSCRIBE, .id = 1)), DUN_OK);
    uint64_t head = sx_head(x);
    assert_int_equal(join(x, 3, 0), DUN_OK);
    assert_int_equal(sx_notice(x, SESSION_LENT).seq, head);
}

static void a_share_belongs_to_one_user(void **state)
{
    struct sx *x = *state;
    assert_int_equal(join(x, 1, 0), DUN_OK);
    struct session_entry e = sx_hello(x, 2, "2", 0);
    e.user = dun_slice_str("other");
    (void)sx_attach_as(x, 2, e);
    assert_int_equal(sx_subscribe(x, 2, 1, 1, SHARE), DUN_OK);
    assert_int_equal(sx_count(x, SESSION_LENT), SESSION_SLOTS);
}

static void a_full_share_lends_each_slot_to_another_member(void **state)
{
    struct sx *x = *state;
    for (uint64_t conn = 1; conn <= SESSION_MEMBERS_MAX + 1; conn++)
        assert_int_equal(join(x, conn, 0), conn <= SESSION_MEMBERS_MAX ? DUN_OK : DUN_E_FULL);
    sx_copy(x);
    sx_do(x, SX_ENTRY(DETACH, .conn = 1));
    assert_int_equal(sx_count(x, SESSION_LENT), SESSION_SLOTS);
    for (uint32_t i = 0; i < SESSION_SLOTS; i++)
        assert_int_equal(x->notices[i].conn, i + 2);
}

static void absent_members_do_not_fill_a_share(void **state)
{
    struct sx *x = *state;
    uint64_t conn = 0;
    while (conn < SESSION_MEMBERS_MAX) {
        assert_int_equal(join(x, ++conn, 60), DUN_OK);
        sx_do(x, SX_ENTRY(DETACH, .conn = conn));
    }
    assert_int_equal(join(x, ++conn, 0), DUN_E_FULL); /* as release 0.4.0 decides */
    x->limit.bytes_max = STORE_STATE_MAX;
    assert_int_equal(join(x, ++conn, 0), DUN_OK);
    assert_int_equal(sx_count(x, SESSION_LENT), SESSION_SLOTS);
    sx_copy(x);
    for (uint32_t count = 1; count <= SESSION_MEMBERS_MAX; count++)
        assert_int_equal(join(x, ++conn, 0), count < SESSION_MEMBERS_MAX ? DUN_OK : DUN_E_FULL);
    assert_true(sx_attach(x, ++conn, "1", 60));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SX_TEST(a_position_only_grows_and_stays_within_the_tree),
        SX_TEST(only_a_subscribe_makes_values_owed),
        SX_TEST(a_rollback_voids_saves_and_is_reported_once),
        SX_TEST(forgotten_channels_are_no_rollback),
        SX_TEST(a_slot_moves_only_when_its_holder_returns_it),
        SX_TEST(a_broken_connection_frees_its_slots_at_their_saved_positions),
        SX_TEST(the_slots_of_a_busy_member_are_dealt_to_all_others),
        SX_TEST(a_share_lasts_as_long_as_a_members_session),
        SX_TEST(a_share_belongs_to_one_user),
        SX_TEST(a_full_share_lends_each_slot_to_another_member),
        SX_TEST(absent_members_do_not_fill_a_share),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
