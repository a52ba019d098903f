/* tests/unit/cluster/vsr/test_vsr_clock.c: which readings and wall clocks move a group's clock. */
#include "tests/unit/cluster/vsr/vsr_one.h"

static uint64_t submit_at(struct one *o, uint64_t now_ms, uint64_t wall_ms)
{
    o->shared.now_ms = now_ms;
    o->shared.wall_ms = wall_ms;
    struct dun_blob *op = dun_blob_copy(o->op.data, o->op.len);
    assert_int_equal(vsr_submit(&o->v, op), DUN_OK);
    dun_blob_unref(op);
    uint64_t time_ms = vsr_log_at(&o->v.log, o->v.log.head)->time_ms;
    assert_int_equal(vsr_clock(&o->v), time_ms);
    return time_ms;
}

/* We lead; the log's last entry is of @time_ms, and was heard now. */
static struct one *primary_after(uint64_t time_ms)
{
    struct one *o = one_create(3);
    uint64_t wall_ms = o->shared.wall_ms;
    one_backup(o);
    o->shared.wall_ms = time_ms;
    one_frame(o, WIRE_PREPARE, VSR_NORMAL, o->v.view);
    one_entries(o, 1, 1);
    assert_int_equal(one_recv(o, 1), DUN_OK);
    one_elected(o, o->v.view.num);
    o->shared.wall_ms = wall_ms;
    return o;
}

static void no_wall_clock_moves_it_while_it_runs(void **state)
{
    (void)state;
    static const int64_t off_ms[] = {-360000, 360000, 100LL * 24 * 3600 * 1000};
    for (size_t i = 0; i < DUN_COUNT(off_ms); i++) {
        const uint64_t start = 1700000000000U;
        struct one *o = primary_after(start);
        assert_int_equal(submit_at(o, o->shared.now_ms + 6400, start + 6400 + (uint64_t)off_ms[i]),
                         start + 6400);
        one_destroy(o);
    }
}

static void a_backup_follows_a_primary_that_has_its_log(void **state)
{
    (void)state;
    struct one *o = one_create(3);
    struct vsr_view view = one_backup(o);
    one_frame(o, WIRE_PREPARE, VSR_NORMAL, view);
    one_entries(o, 1, 2);
    assert_int_equal(one_recv(o, 1), DUN_OK);
    uint64_t entry = o->shared.wall_ms;
    assert_int_equal(vsr_clock(&o->v), entry);
    static const struct {
        uint32_t from;
        uint64_t head, delay_max, says, then;
    } steps[] = {{1, 2, 0, 5000, 5000},
                 {1, 2, 20, 4990, 5000}, /* the packet's delay explains that */
                 {1, 2, 20, 3000, 3020},
                 {2, 2, 0, 9000, 3020},
                 {1, 1, 0, 9000, 3020}}; /* it is from before our last entry */
    for (size_t i = 0; i < DUN_COUNT(steps); i++) {
        one_frame(o, WIRE_STATE, VSR_NORMAL, view)->clock_ms = entry + steps[i].says;
        o->in.head = steps[i].head;
        o->shared.echo_ms = o->shared.now_ms - steps[i].delay_max;
        assert_int_equal(one_recv(o, steps[i].from), DUN_OK);
        assert_int_equal(vsr_clock(&o->v), entry + steps[i].then);
    }
    o->shared.now_ms += 70; /* idle: it goes on by itself */
    assert_int_equal(vsr_clock(&o->v), entry + 3090);
    one_frame(o, WIRE_PREPARE, VSR_NORMAL, view);
    one_entries(o, 3, 1);
    assert_int_equal(one_recv(o, 1), DUN_OK);
    assert_int_equal(vsr_clock(&o->v), entry);
    one_destroy(o);
}

/* Whom we recover from need not be the primary, which may not reach us. */
static void it_comes_with_the_log_after_a_quiet_time(void **state)
{
    (void)state;
    const uint64_t quiet_ms = 36000000;
    struct one *o = one_create(3);
    struct vsr_view view = one_recovering(o, 1);
    one_frame(o, WIRE_NEW_STATE, VSR_NORMAL, view)->clock_ms = o->shared.wall_ms + quiet_ms;
    one_entries(o, 1, 1);
    assert_int_equal(one_recv(o, 1), DUN_OK);
    assert_int_equal(o->v.status, VSR_NORMAL);
    assert_int_equal(vsr_clock(&o->v), o->shared.wall_ms + quiet_ms);
    one_destroy(o);
}

/* We are a backup that has committed @head entries, and has started from its files. */
static struct one *restarted_with(uint32_t head)
{
    struct one *o = one_create(3);
    one_frame(o, WIRE_PREPARE, VSR_NORMAL, one_backup(o))->commit = head;
    one_entries(o, 1, head);
    assert_int_equal(one_recv(o, 1), DUN_OK);
    o->v.clock.unsure = true;
    o->v.clock.lag_ms = 0;
    return o;
}

static void set_wall(struct one *o, uint32_t slot, uint64_t wall_ms)
{
    walls_note(&o->shared.walls, slot, wall_ms, o->shared.now_ms, o->shared.now_ms);
}

/* Voter 1, with @head entries of our last view, votes for the next view that we lead. */
static void vote(struct one *o, uint64_t head, struct vsr_reading r)
{
    struct wire_frame *f =
        one_frame(o, WIRE_STATE, VSR_VIEW_CHANGE, one_view(o, o->v.log_view.num, 0));
    o->shared.sent_wall_ms = 1600000000000U; /* any will do */
    f->log_view = o->v.log_view;
    f->head = f->commit = head;
    f->clock_unsure = r.unsure;
    f->clock_ms = r.unsure ? o->shared.sent_wall_ms - (uint64_t)r.lag_ms : r.ms;
    f->clock_floor_ms = r.unsure ? r.ms : 0;
    assert_int_equal(one_recv(o, 1), DUN_OK);
}

static void a_new_primary_adds_the_downtime_that_a_quorum_has_reached(void **state)
{
    (void)state;
    static const struct {
        uint64_t head;
        struct vsr_reading other; /* the times count from our clock */
        uint64_t then_ms;
    } cases[] = {{3, {0, 0, true}, 60000},        {3, {0, -5000, true}, 60000},
                 {3, {0, 5000, true}, 55000},     /* the largest lag counts */
                 {3, {70000, 0, true}, 70000},    /* and the highest reading */
                 {3, {5000, 0, false}, 5000},     /* its clock has run on */
                 {2, {70000, 5000, true}, 60000}, /* its log lacks a part of ours */
                 {2, {70000, 0, false}, 60000}};
    for (size_t i = 0; i < DUN_COUNT(cases); i++) {
        struct one *o = restarted_with(3);
        uint64_t time_ms = vsr_clock(&o->v);
        struct vsr_reading other = cases[i].other;
        other.ms += time_ms;
        set_wall(o, 0, time_ms + 900000);
        set_wall(o, 1, time_ms + 60000);
        set_wall(o, 2, time_ms - 900000);
        vote(o, cases[i].head, other);
        assert_true(vsr_is_primary(&o->v) && !o->v.clock.unsure);
        assert_int_equal(vsr_clock(&o->v), time_ms + cases[i].then_ms);
        one_destroy(o);
    }
}

static void a_view_waits_ten_seconds_for_the_third_of_two_clocks_that_differ(void **state)
{
    (void)state;
    for (int comes = 0; comes <= 1; comes++) {
        struct one *o = restarted_with(3);
        uint64_t time_ms = vsr_clock(&o->v);
        set_wall(o, 0, time_ms + 60000);
        set_wall(o, 1, time_ms);
        vote(o, 3, (struct vsr_reading){time_ms, 0, true});
        struct vsr_view view = o->v.view;
        o->shared.now_ms += 9000;
        one_tick(o);
        assert_true(o->v.status == VSR_VIEW_CHANGE && vsr_view_cmp(o->v.view, view) == 0);
        if (comes) set_wall(o, 2, time_ms + 69000);
        o->shared.now_ms += comes ? 0 : 1000;
        one_tick(o);
        assert_true(vsr_is_primary(&o->v));
        assert_int_equal(vsr_clock(&o->v), time_ms + (comes ? 69000 : 10000));
        one_destroy(o);
    }
}

static void the_lag_is_behind_a_time_that_a_quorum_has_not_passed(void **state)
{
    (void)state;
    struct one *o = primary_after(1700000000000U);
    uint64_t time_ms = vsr_clock(&o->v);
    set_wall(o, 0, time_ms - 600000);
    assert_int_equal(vsr_clock_lag(&o->v), JOURNAL_LAG_UNKNOWN);
    set_wall(o, 1, time_ms + 600000);
    assert_int_equal(vsr_clock_lag(&o->v), 600000);
    set_wall(o, 2, time_ms + 7);
    assert_int_equal(vsr_clock_lag(&o->v), 7);
    one_destroy(o);
}

static void a_restarted_backup_is_not_current_before_it_knows_the_time(void **state)
{
    (void)state;
    struct one *o = restarted_with(3);
    uint64_t since_ms;
    o->shared.majority = true;
    o->shared.echo_ms = o->shared.now_ms += 60000;
    for (int is_sure = 0; is_sure <= 1; is_sure++) {
        struct wire_frame *f = one_frame(o, WIRE_STATE, VSR_NORMAL, o->v.view);
        f->head = f->commit = 3;
        f->clock_ms = vsr_clock(&o->v) + 5000;
        f->clock_unsure = !is_sure;
        assert_int_equal(one_recv(o, 1), DUN_OK);
        assert_int_equal(vsr_current(&o->v, &since_ms), is_sure);
    }
    one_destroy(o);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_wall_clock_moves_it_while_it_runs),
        cmocka_unit_test(a_backup_follows_a_primary_that_has_its_log),
        cmocka_unit_test(it_comes_with_the_log_after_a_quiet_time),
        cmocka_unit_test(a_new_primary_adds_the_downtime_that_a_quorum_has_reached),
        cmocka_unit_test(a_view_waits_ten_seconds_for_the_third_of_two_clocks_that_differ),
        cmocka_unit_test(the_lag_is_behind_a_time_that_a_quorum_has_not_passed),
        cmocka_unit_test(a_restarted_backup_is_not_current_before_it_knows_the_time),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
