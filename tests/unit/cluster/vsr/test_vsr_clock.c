/* tests/unit/cluster/vsr/test_vsr_clock.c: a group's clock does not follow a wall clock that is
 * set. */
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

static void a_wall_clock_that_is_off_turns_it_by_a_64th_at_most(void **state)
{
    (void)state;
    static const int64_t off_ms[] = {-360000, 360000, 100LL * 24 * 3600 * 1000};
    for (size_t i = 0; i < DUN_COUNT(off_ms); i++) {
        const uint64_t start = 1700000000000u;
        struct one *o = primary_after(start);
        uint64_t now = o->shared.now_ms, last = start;
        for (uint64_t ms = 1; ms <= 64; ms++) { /* often: the rests of the division add up */
            uint64_t t = submit_at(o, now + ms, start + ms + (uint64_t)off_ms[i]);
            assert_true(t >= last);
            last = t;
        }
        assert_int_equal(last, start + 64 + (off_ms[i] < 0 ? (uint64_t)-1 : 1));
        assert_int_equal(submit_at(o, now + 6464, start + 6464 + (uint64_t)off_ms[i]),
                         start + 6464 + (off_ms[i] < 0 ? (uint64_t)-101 : 101));
        one_destroy(o);
    }
}

static void the_first_message_after_an_hour_does_not_set_it_back(void **state)
{
    (void)state;
    struct one *o = primary_after(1700000000000U);
    o->shared.wall_ms = vsr_clock(&o->v) - 360000;
    for (uint32_t beat = 0; beat < 3600 * 5 + 4; beat++) {
        o->shared.now_ms += 200;
        o->shared.wall_ms += 200;
        vsr_tick(&o->v);
    }
    uint64_t told_ms = vsr_clock(&o->v);
    assert_in_range(told_ms - submit_at(o, o->shared.now_ms, o->shared.wall_ms), 1, 20);
    one_destroy(o);
}

static void it_meets_the_wall_clock_and_stays_with_it(void **state)
{
    (void)state;
    const uint64_t start = 1700000000000u;
    struct one *o = primary_after(start);
    uint64_t now = o->shared.now_ms;
    assert_int_equal(submit_at(o, now + 6400, start + 6400 + 30), start + 6400 + 30);
    assert_int_equal(submit_at(o, now + 12800, start + 12800 + 30), start + 12800 + 30);
    one_destroy(o);
}

static void a_backup_follows_the_primarys_clock_but_not_to_before_the_log(void **state)
{
    (void)state;
    struct one *o = one_create(3);
    struct vsr_view view = one_backup(o);
    one_frame(o, WIRE_PREPARE, VSR_NORMAL, view);
    one_entries(o, 1, 1);
    assert_int_equal(one_recv(o, 1), DUN_OK);
    uint64_t entry = o->shared.wall_ms;
    assert_int_equal(vsr_clock(&o->v), entry);
    static const struct {
        uint32_t from;
        int64_t says, then;
    } steps[] = {{1, 5000, 5000}, {1, 4990, 4990}, {2, 9000, 4990}, {1, -10, 0}};
    for (size_t i = 0; i < DUN_COUNT(steps); i++) {
        one_frame(o, WIRE_STATE, VSR_NORMAL, view)->clock_ms = entry + (uint64_t)steps[i].says;
        o->in.head = 1;
        assert_int_equal(one_recv(o, steps[i].from), DUN_OK);
        assert_int_equal(vsr_clock(&o->v), entry + (uint64_t)steps[i].then);
    }
    o->shared.now_ms += 70; /* idle: it goes on by itself */
    assert_int_equal(vsr_clock(&o->v), entry + 70);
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

/* The first primary's STATE from before the second entry arrives late. */
static void a_provisional_clock_does_not_move_an_established_one(void **state)
{
    (void)state;
    struct one *o = one_create(3);
    struct vsr_view view = one_backup(o);
    one_frame(o, WIRE_PREPARE, VSR_NORMAL, view);
    one_entries(o, 1, 2);
    assert_int_equal(one_recv(o, 1), DUN_OK);
    for (uint64_t head = 1; head <= 2; head++) {
        one_frame(o, WIRE_STATE, VSR_NORMAL, view)->clock_ms = o->shared.wall_ms + 360000;
        o->in.head = head;
        assert_int_equal(one_recv(o, 1), DUN_OK);
        assert_int_equal(vsr_clock(&o->v), o->shared.wall_ms + (head == 1 ? 0 : 360000));
    }
    one_destroy(o);
}

/* We are a backup that has committed @head entries, and has started from its files. */
static struct one *restarted_with(uint32_t head)
{
    struct one *o = one_create(3);
    one_frame(o, WIRE_PREPARE, VSR_NORMAL, one_backup(o))->commit = head;
    one_entries(o, 1, head);
    assert_int_equal(one_recv(o, 1), DUN_OK);
    o->v.clock_unsure = true;
    return o;
}

/* Voter 1, with @head entries of our last view, votes for the next view that we lead. */
static struct wire_frame *vote(struct one *o, enum wire_type type, uint64_t head, uint64_t clock_ms)
{
    struct wire_frame *f = one_frame(o, type, VSR_VIEW_CHANGE, one_view(o, o->v.log_view.num, 0));
    f->log_view = o->v.log_view;
    f->head = f->commit = head;
    f->clock_ms = clock_ms;
    return f;
}

static void a_provisional_clock_does_not_tell_the_downtime(void **state)
{
    (void)state;
    struct one *o = restarted_with(3);
    vote(o, WIRE_STATE, 1, o->shared.wall_ms + 360000);
    assert_int_equal(one_recv(o, 1), DUN_OK);
    assert_true(vsr_is_primary(&o->v) && !o->v.clock_unsure);
    assert_int_equal(vsr_clock(&o->v), o->shared.wall_ms);
    one_destroy(o);
}

static void a_provisional_clock_that_is_right_outlasts_old_entries(void **state)
{
    (void)state;
    struct one *o = restarted_with(1);
    o->shared.now_ms += 600000;
    uint64_t time_ms = vsr_clock(&o->v);
    vote(o, WIRE_STATE, 3, time_ms)->clock_unsure = true;
    assert_int_equal(one_recv(o, 1), DUN_OK);
    vote(o, WIRE_NEW_STATE, 3, time_ms)->clock_unsure = true;
    one_entries(o, 2, 2);
    assert_int_equal(one_recv(o, 1), DUN_OK);
    assert_true(vsr_is_primary(&o->v) && !o->v.clock_unsure);
    assert_int_equal(vsr_clock(&o->v), time_ms);
    one_destroy(o);
}

static void one_voters_stored_clock_counts_but_its_guess_does_not(void **state)
{
    (void)state;
    for (uint64_t head = 1; head <= 3; head += 2) {
        struct one *o = restarted_with(3);
        uint64_t time_ms = vsr_clock(&o->v);
        struct wire_frame *f = vote(o, WIRE_STATE, head, time_ms + 360000);
        f->clock_unsure = true;
        f->clock_floor_ms = time_ms + 5000;
        assert_int_equal(one_recv(o, 1), DUN_OK);
        assert_true(vsr_is_primary(&o->v) && !o->v.clock_unsure);
        bool is_provisional = head == 1;
        assert_int_equal(vsr_clock(&o->v), time_ms + (is_provisional ? 0 : 5000));
        one_destroy(o);
    }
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
        cmocka_unit_test(a_wall_clock_that_is_off_turns_it_by_a_64th_at_most),
        cmocka_unit_test(the_first_message_after_an_hour_does_not_set_it_back),
        cmocka_unit_test(it_meets_the_wall_clock_and_stays_with_it),
        cmocka_unit_test(a_backup_follows_the_primarys_clock_but_not_to_before_the_log),
        cmocka_unit_test(it_comes_with_the_log_after_a_quiet_time),
        cmocka_unit_test(a_provisional_clock_does_not_move_an_established_one),
        cmocka_unit_test(a_provisional_clock_does_not_tell_the_downtime),
        cmocka_unit_test(a_provisional_clock_that_is_right_outlasts_old_entries),
        cmocka_unit_test(one_voters_stored_clock_counts_but_its_guess_does_not),
        cmocka_unit_test(a_restarted_backup_is_not_current_before_it_knows_the_time),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
