/* tests/unit/cluster/vsr/test_vsr_form.c: how a new era begins: who votes, whose votes are
 * needed, and that nobody gives up what it knows. */
#include "tests/unit/cluster/vsr/vsr_one.h"

/* Voter @from says that it stands in @view and last entered @log_view. */
static void says(struct one *o, uint32_t from, enum vsr_status status, struct vsr_view view,
                 struct vsr_view log_view)
{
    one_frame(o, WIRE_STATE, status, view)->log_view = log_view;
    assert_int_equal(one_recv(o, from), DUN_OK);
}

static const struct vsr_view none = {0, 0};

static void without_memory_only_a_proposal_gets_our_vote_and_only_from_its_proposer(void **state)
{
    (void)state;
    static const struct {
        enum vsr_status status;
        uint32_t from;    /* voter 1 leads the view */
        uint64_t log_era; /* less than ONE_ERA: the era has not begun */
        bool voted;
    } cases[] = {
        {VSR_VIEW_CHANGE, 1, ONE_ERA - 1, true}, {VSR_RECOVERING, 1, 0, true},
        {VSR_VIEW_CHANGE, 1, ONE_ERA, false}, /* a view change like any other */
        {VSR_VIEW_CHANGE, 2, 0, false},  /* it may have started meanwhile, with an older vote */
        {VSR_NORMAL, 1, ONE_ERA, false}, /* it has */
    };
    for (size_t i = 0; i < DUN_COUNT(cases); i++) {
        struct one *o = one_create(3);
        struct vsr_view to = one_view(o, 0, 1);
        says(o, cases[i].from, cases[i].status, to, (struct vsr_view){cases[i].log_era, 0});
        assert_int_equal(o->v.status, VSR_RECOVERING);
        assert_int_equal(vsr_view_cmp(o->v.view, cases[i].voted ? to : none), 0);
        one_destroy(o);
    }
}

/* All are heard without memory, for long enough that we propose. */
static void propose(struct one *o)
{
    for (uint32_t k = 0; k < 2 * o->v.roster.count && o->v.proposed.era == 0; k++) {
        vsr_form_tick(&o->v);
        o->shared.now_ms += VSR_FORM_AGAIN_MS;
        for (uint32_t i = 1; i < o->v.roster.count; i++)
            if (o->shared.fresh[i]) says(o, i, VSR_RECOVERING, none, none);
    }
}

static void a_proposal_starts_when_every_voter_has_voted_and_knows_every_life(void **state)
{
    (void)state;
    struct one *o = one_create(3);
    propose(o);
    struct vsr_view to = o->v.proposed;
    assert_true(to.era != 0);
    says(o, 1, VSR_RECOVERING, to, none);
    assert_int_equal(o->v.status, VSR_RECOVERING); /* a quorum is not enough */
    o->shared.same_boots = false;
    says(o, 2, VSR_RECOVERING, to, none);
    assert_int_equal(o->v.status, VSR_RECOVERING); /* it may yet listen to an earlier life */
    o->shared.same_boots = true;
    says(o, 2, VSR_RECOVERING, to, none);
    assert_true(vsr_is_primary(&o->v));
    assert_true(o->v.whole);
    assert_int_equal(o->v.log.head, 1); /* the first epoch */
    one_destroy(o);
}

static void a_vote_counts_anew_once_somebody_has_started_again(void **state)
{
    (void)state;
    struct one *o = one_create(3);
    propose(o);
    struct vsr_view to = o->v.proposed;
    says(o, 1, VSR_RECOVERING, to, none);
    o->shared.boots[2] += 2;
    vsr_peer_reset(&o->v, 2);
    says(o, 2, VSR_RECOVERING, to, none);
    assert_int_equal(o->v.status, VSR_RECOVERING); /* voter 1 may not know of it */
    says(o, 1, VSR_RECOVERING, to, none);
    assert_true(vsr_is_primary(&o->v));
    one_destroy(o);
}

static void a_silent_voter_is_waited_for_until_it_is_declared_gone(void **state)
{
    (void)state;
    struct one *o = one_create(3);
    o->shared.fresh[2] = false;
    propose(o);
    assert_int_equal(o->v.proposed.era, 0);
    assert_int_equal(o->v.missing, 1 << 2);
    o->shared.boots[2] |= 1;
    vsr_peer_reset(&o->v, 2);
    propose(o);
    says(o, 1, VSR_RECOVERING, o->v.proposed, none);
    assert_true(vsr_is_primary(&o->v));
    assert_int_equal(o->v.missing, 0);
    one_destroy(o);
}

/* The gone voter may have returned meanwhile, seen only by the life of voter 1 that has ended. */
static void a_new_life_cannot_complete_a_proposal_with_an_older_mark(void **state)
{
    (void)state;
    struct one *o = one_create(3);
    dun_prng_seed(&o->shared.prng, 1);
    o->shared.fresh[2] = false;
    o->shared.boots[2] |= 1;
    propose(o);
    struct vsr_view first = o->v.proposed;
    uint64_t mark = o->shared.boots[2];
    o->shared.boots[1] += 2;
    o->shared.marks_renewed = false; /* as the node does when a life begins */
    vsr_peer_reset(&o->v, 1);
    says(o, 1, VSR_RECOVERING, first, none);
    assert_int_equal(o->v.status, VSR_RECOVERING);
    propose(o);
    assert_true(o->shared.boots[2] > mark);
    says(o, 1, VSR_RECOVERING, o->v.proposed, none);
    assert_true(vsr_is_primary(&o->v));
    one_destroy(o);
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

static void one_answer_brings_us_back_only_where_everybody_voted(void **state)
{
    (void)state;
    for (uint64_t whole = 0; whole <= 1; whole++) {
        struct one *o = one_create(3);
        struct vsr_view to = one_view(o, 0, 1);
        says(o, 1, VSR_RECOVERING, to, none);
        one_frame(o, WIRE_STATE, VSR_NORMAL, to)->whole = whole;
        assert_int_equal(one_recv(o, 1), DUN_OK);
        assert_int_equal(o->v.fetch.kind, whole ? VSR_FETCH_RECOVER : VSR_FETCH_NONE);
        one_destroy(o);
    }
}

static void a_newer_era_is_followed_with_all_we_know(void **state)
{
    (void)state;
    struct one *o = one_create(3);
    struct vsr_view view = one_recovering(o, 2), to = one_view(o, 0, 2);
    one_frame(o, WIRE_NEW_STATE, VSR_NORMAL, view)->commit = 2;
    one_entries(o, 1, 2);
    assert_int_equal(one_recv(o, 1), DUN_OK);
    assert_int_equal(o->v.commit, 2);
    to.era++;
    says(o, 2, VSR_VIEW_CHANGE, to, none);
    assert_int_equal(o->v.status, VSR_VIEW_CHANGE);
    assert_int_equal(vsr_view_cmp(o->v.view, to), 0);
    assert_int_equal(o->v.commit, 2);
    assert_int_equal(o->v.log.head, 2);
    /* A view without what we committed is no later one of ours: the peer has to start again. */
    one_frame(o, WIRE_STATE, VSR_NORMAL, to)->head = 1;
    assert_int_equal(one_recv(o, 2), DUN_OK);
    assert_int_equal(o->v.status, VSR_VIEW_CHANGE);
    assert_true(o->shared.diverged);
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
        cmocka_unit_test(without_memory_only_a_proposal_gets_our_vote_and_only_from_its_proposer),
        cmocka_unit_test(a_proposal_starts_when_every_voter_has_voted_and_knows_every_life),
        cmocka_unit_test(a_vote_counts_anew_once_somebody_has_started_again),
        cmocka_unit_test(a_silent_voter_is_waited_for_until_it_is_declared_gone),
        cmocka_unit_test(a_new_life_cannot_complete_a_proposal_with_an_older_mark),
        cmocka_unit_test(of_five_the_votes_are_counted_again_after_a_fetch),
        cmocka_unit_test(one_answer_brings_us_back_only_where_everybody_voted),
        cmocka_unit_test(a_newer_era_is_followed_with_all_we_know),
        cmocka_unit_test(a_state_that_was_overtaken_says_nothing),
        cmocka_unit_test(a_full_pipeline_has_room_for_the_epoch),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
