/* tests/unit/cluster/vsr/test_vsr_view_change.c: which votes count, and that nobody gives up what it
 * knows. */
#include "tests/unit/cluster/vsr/vsr_one.h"

/* Voter @from says that it stands in @view and last entered @log_view. */
static void says(struct one *o, uint32_t from, enum vsr_status status, struct vsr_view view,
                 struct vsr_view log_view)
{
    one_frame(o, WIRE_STATE, status, view)->log_view = log_view;
    assert_int_equal(one_recv(o, from), DUN_OK);
}

static const struct vsr_view none = {0, 0};

/* All are heard without memory, for long enough that we propose. */
static void propose(struct one *o)
{
    for (uint32_t k = 0; k < 2 * o->v.roster.count && o->v.proposed.era == 0; k++) {
        vsr_era_tick(&o->v);
        o->shared.now_ms += VSR_FORM_AGAIN_MS;
        for (uint32_t i = 1; i < o->v.roster.count; i++)
            if (o->shared.fresh[i]) says(o, i, VSR_RECOVERING, none, none);
    }
}

/* We are elected by voters 1 and 2, and fetch the log of voter 1. Meanwhile voter 2 starts again.
 */
static void of_five_the_votes_are_counted_again_after_a_fetch(void **state)
{
    (void)state;
    struct one *o = one_create(5);
    struct vsr_view old = one_backup(o), to = one_view(o, old.num, 0);
    for (uint32_t i = 1; i <= 2; i++) {
        one_frame(o, WIRE_STATE, VSR_VIEW_CHANGE, to)->log_view = old;
        o->in.head = i == 1;
        assert_int_equal(one_recv(o, i), DUN_OK);
    }
    assert_int_equal(o->v.fetch.kind, VSR_FETCH_START);
    o->shared.boots[2] += 2;
    vsr_peer_reset(&o->v, 2);
    for (int votes = 2; votes <= 3; votes++) {
        if (votes == 3) says(o, 3, VSR_VIEW_CHANGE, to, old);
        one_frame(o, WIRE_NEW_STATE, VSR_VIEW_CHANGE, to)->log_view = old;
        o->in.head = 1;
        one_entries(o, 1, 1);
        assert_int_equal(one_recv(o, 1), DUN_OK);
        assert_int_equal(vsr_is_primary(&o->v), votes == 3);
    }
    one_destroy(o);
}

static void a_newer_view_is_followed_with_all_we_know(void **state)
{
    (void)state;
    struct one *o = one_create(3);
    struct vsr_view view = one_recovering(o, 2), to = one_view(o, view.num, 2);
    one_frame(o, WIRE_NEW_STATE, VSR_NORMAL, view)->commit = 2;
    one_entries(o, 1, 2);
    assert_int_equal(one_recv(o, 1), DUN_OK);
    assert_int_equal(o->v.commit, 2);
    says(o, 2, VSR_VIEW_CHANGE, to, view);
    assert_int_equal(o->v.status, VSR_VIEW_CHANGE);
    assert_int_equal(vsr_view_cmp(o->v.view, to), 0);
    assert_int_equal(o->v.commit, 2);
    assert_int_equal(o->v.log.head, 2);
    /* A view without what we committed is no later one of ours: the peer has found a loss. */
    one_frame(o, WIRE_STATE, VSR_NORMAL, to)->head = 1;
    assert_int_equal(one_recv(o, 2), DUN_OK);
    assert_int_equal(o->v.status, VSR_VIEW_CHANGE);
    assert_true(vsr_holds_loss(&o->v));
    assert_int_equal(o->errors, 1);
    one_destroy(o);
}

/* What a peer was before it joined us comes late: it did not lose its memory since. */
static void a_state_that_was_overtaken_says_nothing(void **state)
{
    (void)state;
    struct one *o = one_create(3);
    struct vsr_view view = one_backup(o);
    one_frame(o, WIRE_STATE, VSR_NORMAL, view)->order = 8;
    o->in.head = 3;
    assert_int_equal(one_recv(o, 2), DUN_OK);
    for (uint64_t order = 7; order <= 8; order++) { /* of one packet are the frames of all groups */
        one_frame(o, WIRE_STATE, VSR_RECOVERING, (struct vsr_view){0, 0})->order = order;
        assert_int_equal(one_recv(o, 2), DUN_OK);
        assert_int_equal(o->v.peers[2].status, order == 8 ? VSR_RECOVERING : VSR_NORMAL);
        assert_int_equal(o->v.peers[2].head, order == 8 ? 0 : 3);
    }
    vsr_peer_reset(&o->v, 2); /* it was started again, and counts anew */
    one_frame(o, WIRE_STATE, VSR_NORMAL, view)->order = 1;
    assert_int_equal(one_recv(o, 2), DUN_OK);
    assert_int_equal(o->v.peers[2].status, VSR_NORMAL);
    one_destroy(o);
}

/* We lead, and the others are lost while the pipeline is full. */
static void a_full_pipeline_has_room_for_the_epoch(void **state)
{
    (void)state;
    struct one *o = one_create(3);
    one_backup(o);
    struct vsr_view view = one_elected(o, o->v.view.num);
    struct dun_blob *op = dun_blob_copy(o->op.data, o->op.len);
    for (uint32_t left = 4; left != 0; left--) {
        while (vsr_submit(&o->v, op) == DUN_OK)
            continue;
        if (left == 1) break;
        one_frame(o, WIRE_PREPARE_OK, VSR_NORMAL, view)->head = o->v.log.head;
        assert_int_equal(one_recv(o, 1), DUN_OK);
    }
    dun_blob_unref(op);
    for (uint32_t i = 1; i < 3; i++) {
        o->shared.boots[i] += 2;
        o->shared.replicas.ids[i].hi++;
        o->shared.answering |= replica_bit(i);
        vsr_peer_reset(&o->v, i);
        says(o, i, VSR_RECOVERING, none, none);
    }
    uint64_t head = o->v.log.head, commit = o->v.commit;
    propose(o);
    for (uint32_t i = 1; i < 3; i++)
        says(o, i, VSR_RECOVERING, o->v.proposed, none);
    assert_true(vsr_is_primary(&o->v));
    assert_int_equal(o->v.log.head, head + 1);
    assert_int_equal(o->v.commit, commit);
    one_destroy(o);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(of_five_the_votes_are_counted_again_after_a_fetch),
        cmocka_unit_test(a_newer_view_is_followed_with_all_we_know),
        cmocka_unit_test(a_state_that_was_overtaken_says_nothing),
        cmocka_unit_test(a_full_pipeline_has_room_for_the_epoch),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
