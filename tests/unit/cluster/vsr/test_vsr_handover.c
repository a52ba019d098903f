/* tests/unit/cluster/vsr/test_vsr_handover.c: which peer takes a group over, and how it does so. */
#include "tests/unit/cluster/vsr/vsr_one.h"

static void a_handover_is_begun_once_and_only_by_the_primary(void **state)
{
    (void)state;
    struct one *o = one_create(3);
    struct vsr_view view = one_backup(o);
    vsr_handover_begin(&o->v, 2);
    assert_int_equal(o->v.handover_to, REPLICA_NONE);
    struct vsr_view ours = one_elected(o, view.num);
    one_submit(o, DUN_OK);
    vsr_handover_begin(&o->v, 0);
    assert_int_equal(o->v.handover_to, REPLICA_NONE);
    vsr_handover_begin(&o->v, 1);
    vsr_handover_begin(&o->v, 2);
    assert_int_equal(o->v.handover_to, 1); /* waits until 1 has everything */
    one_submit(o, DUN_E_NOTPRIMARY);
    one_frame(o, WIRE_PREPARE_OK, VSR_NORMAL, ours)->head = 1;
    assert_int_equal(one_recv(o, 1), DUN_OK);
    assert_int_equal(o->v.status, VSR_VIEW_CHANGE);
    assert_int_equal(vsr_primary(&o->v), 1);
    one_destroy(o);
}

static void a_handover_to_a_peer_that_lags_or_goes_is_given_up(void **state)
{
    (void)state;
    for (uint32_t gone = 0; gone < 2; gone++) {
        struct one *o = one_create(3);
        (void)one_elected(o, one_backup(o).num);
        one_submit(o, DUN_OK);
        vsr_handover_begin(&o->v, 1);
        assert_int_equal(o->v.handover_to, 1);
        if (gone == 1)
            o->shared.usable[1] = false;
        else
            o->shared.now_ms += VSR_HANDOVER_MS + 1;
        one_tick(o);
        assert_int_equal(o->v.handover_to, REPLICA_NONE);
        assert_true(vsr_is_primary(&o->v));
        one_destroy(o);
    }
}

static void a_group_that_came_back_waits_longer_until_it_stood_for_long(void **state)
{
    (void)state;
    struct one *o = one_create(3);
    struct vsr_view view = one_elected(o, one_backup(o).num);
    assert_int_equal(o->v.handover_wait_ms, VSR_HANDOVER_WAIT_MS);
    for (uint64_t wait = 2 * VSR_HANDOVER_WAIT_MS;; wait *= 2) {
        vsr_handover_begin(&o->v, 1); /* an empty log: at once */
        assert_int_equal(o->v.status, VSR_VIEW_CHANGE);
        view = one_elected(o, o->v.view.num);
        if (wait > VSR_HANDOVER_WAIT_MS_MAX) break;
        assert_int_equal(o->v.handover_wait_ms, wait);
    }
    assert_int_equal(o->v.handover_wait_ms, VSR_HANDOVER_WAIT_MS_MAX);
    o->shared.now_ms += VSR_HANDOVER_FORGET_MS;
    one_tick(o);
    assert_int_equal(o->v.handover_wait_ms, VSR_HANDOVER_WAIT_MS_MAX);
    o->shared.now_ms++;
    one_tick(o);
    assert_int_equal(o->v.handover_wait_ms, VSR_HANDOVER_WAIT_MS);
    assert_int_equal(vsr_view_cmp(o->v.view, view), 0);
    one_destroy(o);
}

/* We lead a group of three with an empty log, and the others are backups. @order: preferred first.
 */
static struct one *leading(const uint8_t *order)
{
    struct one *o = one_create(3);
    struct vsr_view view = one_backup(o);
    memcpy(o->v.order, order, 3);
    view = one_elected(o, view.num);
    for (uint32_t i = 1; i < 3; i++)
        one_normal(o, i, view, 0);
    return o;
}

static void a_group_goes_to_the_first_peer_that_can_lead_it(void **state)
{
    (void)state;
    static const uint8_t order[] = {1, 2, 0};
    enum { WELL, UNUSABLE, RECOVERING, SPLIT };
    static const uint32_t to[] = {[WELL] = 1, [UNUSABLE] = 2, [RECOVERING] = 2, [SPLIT] = 0};
    for (uint32_t k = WELL; k <= SPLIT; k++) {
        struct one *o = leading(order);
        if (k == UNUSABLE) o->shared.usable[1] = false;
        if (k == RECOVERING) o->v.peers[1].status = VSR_RECOVERING;
        if (k == SPLIT) o->shared.hears[1] &= ~(uint64_t)4; /* either would lose the other's vote */
        assert_false(vsr_handover(&o->v));                  /* too soon */
        o->shared.now_ms += VSR_HANDOVER_WAIT_MS;
        assert_int_equal(vsr_handover(&o->v), to[k] != 0);
        assert_int_equal(vsr_primary(&o->v), to[k]);
        one_destroy(o);
    }
}

static void the_preferred_peer_keeps_a_group_until_it_drains(void **state)
{
    (void)state;
    static const uint8_t order[] = {0, 2, 1};
    struct one *o = leading(order);
    o->shared.now_ms += VSR_HANDOVER_WAIT_MS;
    assert_false(vsr_handover(&o->v));
    o->shared.draining = true;
    assert_true(vsr_handover(&o->v));
    assert_int_equal(vsr_primary(&o->v), 2);
    one_destroy(o);
}

static void the_next_view_has_a_primary_that_can_lead(void **state)
{
    (void)state;
    static const uint8_t order[] = {0, 1, 2};
    struct one *o = leading(order);
    uint64_t num = o->v.view.num;
    assert_int_equal(vsr_handover_next_view(&o->v).num, num + 1);
    o->shared.usable[1] = false;
    assert_int_equal(vsr_handover_next_view(&o->v).num, num + 2);
    o->v.peers[2].status = VSR_RECOVERING;
    assert_int_equal(vsr_handover_next_view(&o->v).num, num + 3); /* only we are left */
    o->shared.draining = true;
    assert_int_equal(vsr_handover_next_view(&o->v).num, num + 1); /* nobody can: take turns */
    one_destroy(o);
}

/* What each of five voters says of the voters that it reaches, a bit each. In `hub` voter 4 reaches
 * all; in `ring` voters 1 to 4 reach their neighbours, and voter 0 nobody. */
static const uint64_t full[] = {31, 31, 31, 31, 31}, star[] = {16, 16, 16, 16, 16},
                      hub[] = {25, 22, 22, 25, 31},
                      hub_and_stray_bits[] = {25, 22, 22, 25 | 1 << 20, 31},
                      ring[] = {0, 22, 14, 28, 26}, ring_heard_by_1[] = {0, 22, 14, 0, 26},
                      ring_heard_by_3[] = {0, 0, 14, 28, 26}, nobody[5];

static void the_centre_leads_only_if_no_voter_reaches_all(void **state)
{
    (void)state;
    static const struct {
        const uint64_t *reaches;
        uint32_t centre;
    } t[] = {{full, 5},
             {star, 5},
             {hub, 5},
             {hub_and_stray_bits, 5},
             {ring, 1},
             {ring_heard_by_1, 1},
             {ring_heard_by_3, 1},
             {nobody, 5}};
    struct one *o = one_create(5);
    (void)one_backup(o);
    for (size_t i = 0; i < sizeof t / sizeof *t; i++) {
        memcpy(o->shared.reaches, t[i].reaches, sizeof full);
        assert_int_equal(vsr_handover_centre(&o->v),
                         t[i].centre == o->v.roster.count ? REPLICA_NONE : t[i].centre);
    }
    one_destroy(o);
}

static void a_backup_leaves_a_centre_out_of_reach_only_once_nobody_reaches_it(void **state)
{
    (void)state;
    struct one *o = one_create(5);
    one_backup(o); /* of voter 1 */
    o->shared.usable[1] = false;
    memcpy(o->shared.reaches, ring_heard_by_3, sizeof ring);
    one_tick(o);
    assert_int_equal(o->v.status, VSR_NORMAL);
    memcpy(o->shared.reaches, nobody, sizeof nobody);
    one_tick(o);
    assert_int_equal(o->v.status, VSR_VIEW_CHANGE);
    memcpy(o->shared.reaches, ring_heard_by_3, sizeof ring);
    assert_int_not_equal(vsr_primary(&o->v), 1);
    struct vsr_view next = vsr_handover_next_view(&o->v);
    assert_int_equal(o->v.order[vsr_view_number(next) % 5], 1);
    one_destroy(o);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_handover_is_begun_once_and_only_by_the_primary),
        cmocka_unit_test(a_handover_to_a_peer_that_lags_or_goes_is_given_up),
        cmocka_unit_test(a_group_that_came_back_waits_longer_until_it_stood_for_long),
        cmocka_unit_test(a_group_goes_to_the_first_peer_that_can_lead_it),
        cmocka_unit_test(the_preferred_peer_keeps_a_group_until_it_drains),
        cmocka_unit_test(the_next_view_has_a_primary_that_can_lead),
        cmocka_unit_test(the_centre_leads_only_if_no_voter_reaches_all),
        cmocka_unit_test(a_backup_leaves_a_centre_out_of_reach_only_once_nobody_reaches_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
