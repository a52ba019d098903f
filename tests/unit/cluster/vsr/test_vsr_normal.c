/* tests/unit/cluster/vsr/test_vsr_normal.c: which frames a group refuses, and what a primary does
 * with more than fits. */
#include "tests/unit/cluster/vsr/vsr_one.h"

static void numbers_no_cluster_reaches_are_malformed(void **state)
{
    (void)state;
    struct one *o = one_create(3);
    struct vsr_view view = one_backup(o);
    const uint64_t huge = (uint64_t)1 << 56;
    struct wire_frame *f = &o->in;
    uint64_t *const fields[] = {&f->head, &f->commit, &f->first_op, &f->start_op};
    for (size_t k = 0; k < DUN_COUNT(fields); k++) {
        one_frame(o, WIRE_STATE, VSR_NORMAL, view);
        *fields[k] = huge;
        assert_int_equal(one_recv(o, 1), DUN_E_MALFORMED);
    }
    one_frame(o, WIRE_STATE, VSR_NORMAL, view)->view.era = (uint64_t)1 << 63;
    assert_int_equal(one_recv(o, 1), DUN_E_MALFORMED);
    one_frame(o, WIRE_STATE, VSR_NORMAL, view)->view.num |= UINT32_MAX;
    assert_int_equal(one_recv(o, 1), DUN_E_MALFORMED);
    one_frame(o, WIRE_STATE, VSR_NORMAL, view)->view.num = 1; /* in configuration 0 */
    assert_int_equal(one_recv(o, 1), DUN_E_MALFORMED);
    one_frame(o, WIRE_STATE, VSR_STATUS_COUNT, view);
    assert_int_equal(one_recv(o, 1), DUN_E_MALFORMED);
    assert_int_equal(vsr_view_cmp(o->v.view, view), 0);
    one_destroy(o);
}

static void a_prepare_counts_only_from_the_primary_of_our_view(void **state)
{
    (void)state;
    struct one *o = one_create(3);
    struct vsr_view view = one_backup(o);
    const struct {
        uint32_t from;
        struct vsr_view view;
    } wrong[] = {{2, view},
                 {1, {view.era, view.num - 1}},
                 {1, {view.era, view.num + 1}},
                 {1, {view.era - 1, view.num}},
                 {1, {view.era + 1, view.num}}};
    for (size_t k = 0; k < DUN_COUNT(wrong); k++) {
        one_frame(o, WIRE_PREPARE, VSR_NORMAL, wrong[k].view);
        one_entries(o, 1, 1);
        assert_int_equal(one_recv(o, wrong[k].from), DUN_OK);
        assert_int_equal(o->v.log.head, 0);
        one_frame(o, WIRE_COMMIT, VSR_NORMAL, wrong[k].view)->commit = 1;
        assert_int_equal(one_recv(o, wrong[k].from), DUN_OK);
        assert_int_equal(o->applied, 0);
        assert_int_equal(o->v.fetch.kind, VSR_FETCH_NONE);
    }
    one_frame(o, WIRE_PREPARE_OK, VSR_NORMAL, view)->head = 1; /* we are not the primary */
    assert_int_equal(one_recv(o, 2), DUN_OK);
    one_frame(o, WIRE_PREPARE, VSR_NORMAL, view);
    one_entries(o, 1, 1);
    assert_int_equal(one_recv(o, 1), DUN_OK);
    assert_int_equal(o->applied, 1);

    struct vsr_view ours = one_elected(o, view.num);
    one_frame(o, WIRE_PREPARE, VSR_NORMAL, ours); /* nobody else may in our view */
    one_entries(o, 2, 1);
    assert_int_equal(one_recv(o, 1), DUN_OK);
    assert_int_equal(o->v.log.head, 1);
    one_destroy(o);
}

static void a_prepare_of_nonsense_is_malformed(void **state)
{
    (void)state;
    struct one *o = one_create(3);
    struct vsr_view view = one_backup(o);
    one_frame(o, WIRE_PREPARE, VSR_NORMAL, view);
    one_entries(o, 0, 1); /* there is no operation 0 */
    assert_int_equal(one_recv(o, 1), DUN_E_MALFORMED);
    one_entries(o, 1, 1);
    o->in.entries[0].op.len--;
    assert_int_equal(one_recv(o, 1), DUN_E_MALFORMED);
    assert_int_equal(o->v.log.head, 0);
    one_destroy(o);
}

static void a_hole_before_a_prepare_is_fetched(void **state)
{
    (void)state;
    struct one *o = one_create(3);
    struct vsr_view view = one_backup(o);
    for (uint32_t k = 0; k < 2; k++) { /* the second one finds the fetch under way */
        one_frame(o, WIRE_PREPARE, VSR_NORMAL, view);
        one_entries(o, 3, 2);
        assert_int_equal(one_recv(o, 1), DUN_OK);
        assert_int_equal(one_sent(o, 1, WIRE_GET_STATE), k == 0 ? 1 : 0);
    }
    assert_int_equal(o->v.fetch.kind, VSR_FETCH_APPEND);
    one_frame(o, WIRE_NEW_STATE, VSR_NORMAL, view);
    one_entries(o, 1, 4);
    assert_int_equal(one_recv(o, 1), DUN_OK);
    assert_int_equal(o->v.log.head, 4);
    assert_int_equal(o->applied, 4);
    one_destroy(o);
}

static void a_backup_holds_no_more_than_its_window(void **state)
{
    (void)state;
    struct one *o = one_create(5); /* a quorum of three: appending does not commit */
    struct vsr_view view = one_backup(o);
    for (uint64_t op = 1; op < VSR_UNCOMMITTED_MAX + DUN_INFLIGHT_MAX; op += DUN_INFLIGHT_MAX) {
        one_frame(o, WIRE_PREPARE, VSR_NORMAL, view);
        one_entries(o, op, DUN_INFLIGHT_MAX);
        assert_int_equal(one_recv(o, 1), DUN_OK);
    }
    assert_int_equal(o->v.log.head, VSR_UNCOMMITTED_MAX);
    assert_int_equal(o->applied, 0);
    outbox_clear(&o->shared.outbox, 1);
    one_flush(o);
    assert_int_equal(one_sent(o, 1, WIRE_PREPARE_OK), 1);
    assert_int_equal(o->out.head,
                     VSR_UNCOMMITTED_MAX); /* the rest is sent again, then acknowledged */
    one_frame(o, WIRE_COMMIT, VSR_NORMAL, view)->commit = 10;
    assert_int_equal(one_recv(o, 1), DUN_OK);
    assert_int_equal(o->applied, 10);
    one_destroy(o);
}

static void what_gathered_beyond_a_packet_goes_out_in_several(void **state)
{
    (void)state;
    struct one *o = one_create(3);
    struct vsr_view view = one_elected(o, one_backup(o).num);
    o->op.len = 0;
    one_write_op(&o->op, DUN_PAYLOAD_DEFAULT / 2);
    for (uint32_t k = 0; k < 5; k++)
        one_submit(o, DUN_OK);
    one_flush(o);
    assert_int_equal(o->packets[1], 2);
    assert_int_equal(o->packets[2], 2);
    assert_int_equal(one_sent(o, 1, WIRE_PREPARE), 1);
    assert_int_equal(o->out.first_op, 5);
    assert_int_equal(o->out.entry_count, 1);
    one_frame(o, WIRE_PREPARE_OK, VSR_NORMAL, view)->head = 6; /* more than there is */
    assert_int_equal(one_recv(o, 1), DUN_OK);
    assert_int_equal(o->applied, 0);
    one_frame(o, WIRE_PREPARE_OK, VSR_NORMAL, view)->head = 5;
    assert_int_equal(one_recv(o, 1), DUN_OK);
    assert_int_equal(o->applied, 5);
    one_destroy(o);
}

static void a_primary_takes_no_more_than_it_may_have_in_flight(void **state)
{
    (void)state;
    struct one *o = one_create(3);
    one_submit(o, DUN_E_NOTPRIMARY);
    (void)one_elected(o, one_backup(o).num);
    o->shared.max_inflight = 2;
    one_submit(o, DUN_OK);
    one_submit(o, DUN_OK);
    one_submit(o, DUN_E_OVERLOADED);
    o->shared.contact = false;
    one_submit(o, DUN_E_NOTPRIMARY);
    one_destroy(o);
}

static void a_primary_takes_no_more_bytes_than_its_log_may_hold(void **state)
{
    (void)state;
    struct one *o = one_create(3);
    (void)one_elected(o, one_backup(o).num);
    o->op.len = 0;
    one_write_op(&o->op, DUN_PAYLOAD_DEFAULT);
    const uint64_t bytes_max = 2 * DUN_LOG_BYTES_MAX;
    for (uint64_t bytes = 0; bytes <= bytes_max; bytes += o->op.len + VSR_ENTRY_OVERHEAD)
        one_submit(o, DUN_OK);
    one_submit(o, DUN_E_OVERLOADED);
    one_destroy(o);
}

static void a_log_is_current_by_the_word_of_a_quorum_not_of_its_primary(void **state)
{
    (void)state;
    struct one *o = one_create(5);
    struct vsr_view view = one_backup(o);
    uint64_t since_ms;
    o->shared.now_ms = o->shared.echo_ms = 10000;
    o->shared.majority = true; /* the others hear us, but may be in another view */
    one_normal(o, 1, view, 0);
    assert_false(vsr_current(&o->v, &since_ms));
    one_normal(o, 2, view, 0);
    one_normal(o, 1, view, 0);
    assert_true(vsr_current(&o->v, &since_ms));
    assert_int_equal(since_ms, 10000);
    one_destroy(o);
}

/* All that we sent has arrived, and voter 2 has not acknowledged it. The PREPAREs that it gets now. */
static uint32_t repeats(struct one *o)
{
    struct outbox *outbox = &o->shared.outbox;
    outbox->flows[2].taken = outbox->flows[2].sent += outbox->frames[2].len;
    outbox_clear(outbox, 2);
    o->shared.now_ms += VSR_RESEND_MS;
    one_tick(o);
    one_flush(o);
    return one_sent(o, 2, WIRE_PREPARE);
}

static void a_voter_that_must_fetch_gets_no_repeats(void **state)
{
    (void)state;
    struct one *o = one_create(3);
    struct vsr_view view = one_elected(o, one_backup(o).num);
    for (uint32_t k = 0; k < 10; k++)
        one_submit(o, DUN_OK);
    one_normal(o, 1, view, 10);
    assert_int_equal(repeats(o), 1);
    assert_int_equal(repeats(o), 0); /* it is not in our view yet */
    one_normal(o, 2, view, 0);
    assert_int_equal(repeats(o), 1);
    vsr_log_drop_front(&o->v.log, 5);
    assert_int_equal(repeats(o), 0); /* it needs a snapshot */
    one_normal(o, 2, view, 7);
    assert_int_equal(repeats(o), 1);
    assert_int_equal(o->out.first_op, 8);
    one_destroy(o);
}

static void a_restarted_voter_is_not_sent_the_log_from_its_start(void **state)
{
    (void)state;
    struct one *o = one_create(3);
    struct vsr_view old = one_backup(o), view = one_elected(o, old.num);
    for (uint32_t k = 0; k < 10; k++)
        one_submit(o, DUN_OK);
    one_normal(o, 1, view, 10);
    vsr_peer_reset(&o->v, 2);
    one_frame(o, WIRE_STATE, VSR_NORMAL, old);
    o->in.head = o->in.commit = 7;
    assert_int_equal(one_recv(o, 2), DUN_OK);
    assert_int_equal(repeats(o), 0);
    one_normal(o, 2, view, 7);
    assert_int_equal(repeats(o), 1);
    assert_int_equal(o->out.first_op, 8);
    one_destroy(o);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(numbers_no_cluster_reaches_are_malformed),
        cmocka_unit_test(a_prepare_counts_only_from_the_primary_of_our_view),
        cmocka_unit_test(a_prepare_of_nonsense_is_malformed),
        cmocka_unit_test(a_hole_before_a_prepare_is_fetched),
        cmocka_unit_test(a_backup_holds_no_more_than_its_window),
        cmocka_unit_test(what_gathered_beyond_a_packet_goes_out_in_several),
        cmocka_unit_test(a_primary_takes_no_more_than_it_may_have_in_flight),
        cmocka_unit_test(a_primary_takes_no_more_bytes_than_its_log_may_hold),
        cmocka_unit_test(a_log_is_current_by_the_word_of_a_quorum_not_of_its_primary),
        cmocka_unit_test(a_voter_that_must_fetch_gets_no_repeats),
        cmocka_unit_test(a_restarted_voter_is_not_sent_the_log_from_its_start),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
