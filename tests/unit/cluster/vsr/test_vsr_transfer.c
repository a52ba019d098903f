/* tests/unit/cluster/vsr/test_vsr_transfer.c: what is taken of an answer that does not fit the
 * question, and what is given to whom. */
#include "tests/unit/cluster/vsr/vsr_one.h"

static void an_answer_counts_only_from_the_peer_that_was_asked(void **state)
{
    (void)state;
    struct one *o = one_create(3);
    struct vsr_view view = one_recovering(o, 2);
    one_frame(o, WIRE_NEW_STATE, VSR_NORMAL, view);
    one_entries(o, 1, 2);
    assert_int_equal(one_recv(o, 2), DUN_OK);
    assert_int_equal(o->v.fetch.kind, VSR_FETCH_COPY);
    assert_int_equal(o->v.status, VSR_RECOVERING);
    assert_int_equal(one_recv(o, 1), DUN_OK);
    assert_int_equal(o->v.status, VSR_NORMAL);
    assert_int_equal(o->v.log.head, 2);
    assert_int_equal(one_recv(o, 1), DUN_OK); /* a repeat, which nobody asked for */
    assert_int_equal(o->v.log.head, 2);
    one_destroy(o);
}

static void a_giver_that_stands_elsewhere_now_is_left(void **state)
{
    (void)state;
    for (uint32_t k = 0; k < 3; k++) {
        struct one *o = one_create(3);
        struct vsr_view view = one_recovering(o, 2);
        one_frame(o, WIRE_NEW_STATE, k == 0 ? VSR_RECOVERING : VSR_NORMAL, view);
        one_entries(o, 1, 2);
        if (k == 1) o->in.view.num++;
        if (k == 2) o->in.view.era++;
        assert_int_equal(one_recv(o, 1), DUN_OK);
        assert_int_equal(o->v.fetch.kind, VSR_FETCH_NONE);
        assert_int_equal(o->v.status, VSR_RECOVERING);
        one_destroy(o);
    }
}

static void the_log_of_a_view_is_fetched_from_a_peer_that_hears_us(void **state)
{
    (void)state;
    struct one *o = one_create(5);
    struct vsr_view view = one_view(o, one_backup(o).num, 2);
    one_frame(o, WIRE_STATE, VSR_VIEW_CHANGE, view)->log_view = o->v.log_view;
    assert_int_equal(one_recv(o, 2), DUN_OK);
    assert_int_equal(o->v.status, VSR_VIEW_CHANGE);
    o->shared.hears[1] = 0; /* its packets reach us, and ours do not reach it */
    one_normal(o, 1, view, 3);
    assert_int_equal(o->v.fetch.kind, VSR_FETCH_NONE);
    one_normal(o, 2, view, 3);
    assert_int_equal(o->v.fetch.kind, VSR_FETCH_JOIN);
    assert_int_equal(o->v.fetch.peer, 2);
    one_destroy(o);
}

static void of_equal_peers_one_that_hears_us_gives_the_state(void **state)
{
    (void)state;
    struct one *o = one_create(5);
    struct vsr_view view = one_view(o, 0, 1);
    o->shared.hears[1] = o->shared.hears[3] = 0;
    for (uint32_t i = 1; i < 4; i++)
        one_normal(o, i, view, 3);
    assert_int_equal(o->v.fetch.kind, VSR_FETCH_NONE); /* the primary may yet hear us */
    o->shared.now_ms += VSR_FETCH_MS;
    one_tick(o);
    assert_int_equal(o->v.fetch.kind, VSR_FETCH_COPY);
    assert_int_equal(o->v.fetch.peer, 2);
    one_destroy(o);
}

static void an_elect_takes_only_the_log_it_chose(void **state)
{
    (void)state;
    for (uint32_t k = 0; k < 4; k++) {
        struct one *o = one_create(3);
        struct vsr_view old = one_backup(o), view = one_view(o, old.num, 0);
        one_frame(o, WIRE_STATE, VSR_VIEW_CHANGE, view)->log_view = old;
        o->in.head = 1;
        assert_int_equal(one_recv(o, 2), DUN_OK);
        assert_int_equal(o->v.fetch.kind, VSR_FETCH_START);
        one_frame(o, WIRE_NEW_STATE, VSR_VIEW_CHANGE, view)->log_view = old;
        one_entries(o, 1, 1);
        if (k == 1) o->in.status = VSR_NORMAL;
        if (k == 2) o->in.log_view.num++;
        if (k == 3) o->in.view.num++;
        assert_int_equal(one_recv(o, 2), DUN_OK);
        assert_int_equal(o->v.fetch.kind, VSR_FETCH_NONE);
        assert_int_equal(vsr_is_primary(&o->v), k == 0);
        assert_int_equal(o->v.log.head, k == 0 ? 1 : 0);
        one_destroy(o);
    }
}

static void an_operation_that_does_not_decode_is_malformed(void **state)
{
    (void)state;
    static const uint8_t bad[] = {0x91, 0x63};
    struct one *o = one_create(3);
    struct vsr_view view = one_recovering(o, 1);
    one_frame(o, WIRE_NEW_STATE, VSR_NORMAL, view);
    one_entries(o, 1, 2);
    o->in.entries[1].op = dun_slice(bad, sizeof bad);
    assert_int_equal(one_recv(o, 1), DUN_E_MALFORMED);
    assert_int_equal(o->v.fetch.stage.head, 0);
    one_destroy(o);
}

static void a_giver_with_less_than_it_said_is_left(void **state)
{
    (void)state;
    struct one *o = one_create(3);
    struct vsr_view view = one_recovering(o, 5);
    one_frame(o, WIRE_NEW_STATE, VSR_NORMAL, view);
    one_entries(o, 1, 3);
    assert_int_equal(one_recv(o, 1), DUN_OK);
    assert_int_equal(one_sent(o, 1, WIRE_GET_STATE), 1); /* goes on */
    assert_int_equal(o->out.first_op, 4);
    one_entries(o, 4, 0);
    assert_int_equal(one_recv(o, 1), DUN_OK);
    assert_int_equal(o->v.fetch.kind, VSR_FETCH_NONE);
    assert_int_equal(o->v.status, VSR_RECOVERING);
    one_destroy(o);
}

static void a_log_far_beyond_the_budget_is_given_up(void **state)
{
    (void)state;
    struct one *o = one_create(3);
    struct vsr_view view = one_recovering(o, 1000000);
    o->op.len = 0;
    one_write_op(&o->op, 60000);
    while (o->v.fetch.kind != VSR_FETCH_NONE) {
        assert_true(o->v.fetch.stage.bytes < 20 * o->shared.log_budget);
        one_frame(o, WIRE_NEW_STATE, VSR_NORMAL, view);
        one_entries(o, o->v.fetch.stage.head + 1, 10);
        assert_int_equal(one_recv(o, 1), DUN_OK);
    }
    assert_int_equal(o->v.status, VSR_RECOVERING);
    one_destroy(o);
}

static void a_long_log_is_applied_in_several_steps(void **state)
{
    (void)state;
    enum { OPS = 3 * VSR_STEP_OPS };
    struct one *o = one_create(3);
    struct vsr_view view = one_recovering(o, OPS);
    while (o->v.fetch.kind != VSR_FETCH_NONE) {
        one_frame(o, WIRE_NEW_STATE, VSR_NORMAL, view)->commit = OPS;
        one_entries(o, o->v.fetch.stage.head + 1, WIRE_ENTRIES_MAX);
        assert_int_equal(one_recv(o, 1), DUN_OK);
    }
    for (uint32_t steps = 1; steps <= 3; steps++) {
        assert_int_equal(o->applied, steps * VSR_STEP_OPS);
        one_tick(o);
    }
    one_destroy(o);
}

static void a_backup_takes_each_piece_of_a_hole_at_once(void **state)
{
    (void)state;
    struct one *o = one_create(3);
    struct vsr_view view = one_backup(o);
    one_normal(o, 1, view, 300);
    for (uint64_t head = 100; head <= 300; head += 100) {
        assert_int_equal(o->v.fetch.kind, VSR_FETCH_APPEND);
        one_frame(o, WIRE_NEW_STATE, VSR_NORMAL, view);
        one_entries(o, head - 99, 100);
        assert_int_equal(one_recv(o, 1), DUN_OK);
        assert_int_equal(o->applied, head);
    }
    assert_int_equal(o->v.fetch.kind, VSR_FETCH_NONE);
    one_destroy(o);
}

static void a_peer_that_does_not_hear_us_is_not_waited_for(void **state)
{
    (void)state;
    struct one *o = one_create(3);
    (void)one_recovering(o, 9);
    one_tick(o);
    assert_int_equal(o->v.fetch.kind, VSR_FETCH_COPY);
    o->shared.hears[o->v.fetch.peer] = 0;
    o->shared.now_ms += VSR_FETCH_MS;
    vsr_fetch_tick(&o->v);
    assert_int_equal(o->v.fetch.kind, VSR_FETCH_NONE);
    one_destroy(o);
}

/* A backup of five that misses operations 1 and 2 of 5, and asks for them. */
static struct vsr_view backup_with_a_hole(struct one *o)
{
    struct vsr_view view = one_backup(o);
    one_frame(o, WIRE_PREPARE, VSR_NORMAL, view);
    one_entries(o, 3, 3);
    assert_int_equal(one_recv(o, 1), DUN_OK);
    assert_int_equal(o->v.fetch.kind, VSR_FETCH_APPEND);
    return view;
}

/* Fills the hole after all, so that we acknowledge operations 1 to 5. */
static void late_prepare(struct one *o, struct vsr_view view)
{
    one_frame(o, WIRE_PREPARE, VSR_NORMAL, view);
    one_entries(o, 1, 5);
    assert_int_equal(one_recv(o, 1), DUN_OK);
    one_flush(o);
    assert_int_equal(one_sent(o, 1, WIRE_PREPARE_OK), 1);
    assert_int_equal(o->out.head, 5);
}

/* The first chunk of a stream that answers our question for operation 1. */
static void first_chunk(struct one *o, struct vsr_view view, struct dun_slice bytes)
{
    one_frame(o, WIRE_CHUNK, VSR_NORMAL, view);
    o->in.first_op = o->in.stream = 1;
    o->in.bytes = bytes;
}

/* The only chunk of a snapshot of operations 1 to 3. */
static void snapshot_of_three(struct one *o, struct vsr_view view, struct dun_buf *bytes)
{
    struct one *giver = one_create(5);
    struct vsr_view of = one_backup(giver);
    one_frame(giver, WIRE_PREPARE, VSR_NORMAL, of)->commit = 3;
    one_entries(giver, 1, 3);
    assert_int_equal(one_recv(giver, 1), DUN_OK);
    assert_int_equal(giver->v.commit, 3);
    vsr_stream_offer(&giver->v, 2, 1);
    vsr_streams_flush(&giver->shared);
    assert_int_equal(one_sent(giver, 2, WIRE_CHUNK), 2); /* the first says that it is queued */
    dun_buf_slice(bytes, giver->out.bytes);
    one_destroy(giver);
    first_chunk(o, view, dun_buf_view(bytes));
}

static void what_was_acknowledged_outlives_a_snapshot_that_comes_late(void **state)
{
    (void)state;
    for (uint32_t k = 0; k < 2; k++) {
        struct one *o = one_create(5);
        struct dun_buf bytes = {0};
        struct vsr_view view = backup_with_a_hole(o);
        if (k == 0) late_prepare(o, view);
        snapshot_of_three(o, view, &bytes);
        assert_int_equal(one_recv(o, 1), DUN_OK);
        if (k == 1) { /* the snapshot is here, and the log after it is asked for */
            assert_int_equal(one_sent(o, 1, WIRE_GET_STATE), 1);
            assert_int_equal(o->out.first_op, 4);
            late_prepare(o, view);
            one_frame(o, WIRE_NEW_STATE, VSR_NORMAL, view)->commit = 3;
            one_entries(o, 4, 2);
            assert_int_equal(one_recv(o, 1), DUN_OK);
        }
        one_tick(o);
        assert_int_equal(o->v.fetch.kind, VSR_FETCH_NONE);
        assert_int_equal(o->v.log.head, 5);
        assert_int_equal(o->v.log.first, 1);
        assert_int_equal(o->resyncs, 0);
        one_frame(o, WIRE_COMMIT, VSR_NORMAL, view)->commit = 5;
        assert_int_equal(one_recv(o, 1), DUN_OK);
        assert_int_equal(o->applied, 5);
        dun_buf_deinit(&bytes);
        one_destroy(o);
    }
}

/* What a backup asks for may only be waiting for room, and would go out twice. */
static void the_log_is_given_when_the_link_has_room(void **state)
{
    (void)state;
    struct one *o = one_create(3);
    struct vsr_view view = one_backup(o);
    one_frame(o, WIRE_PREPARE, VSR_NORMAL, view);
    one_entries(o, 1, 2);
    assert_int_equal(one_recv(o, 1), DUN_OK);
    for (int room = 0; room < 2; room++) {
        o->shared.outbox.flows[2].sent = room ? 0 : FLOW_MAX;
        one_frame(o, WIRE_GET_STATE, VSR_NORMAL, view)->first_op = 1;
        assert_int_equal(one_recv(o, 2), DUN_OK);
        assert_int_equal(one_sent(o, 2, WIRE_NEW_STATE), room);
    }
    one_destroy(o);
}

static void a_snapshot_ahead_of_the_log_is_taken_over(void **state)
{
    (void)state;
    struct one *o = one_create(5);
    struct dun_buf bytes = {0};
    struct vsr_view view = backup_with_a_hole(o);
    snapshot_of_three(o, view, &bytes);
    assert_int_equal(one_recv(o, 1), DUN_OK);
    one_frame(o, WIRE_NEW_STATE, VSR_NORMAL, view)->commit = 3;
    one_entries(o, 4, 2);
    assert_int_equal(one_recv(o, 1), DUN_OK);
    assert_int_equal(o->resyncs, 1);
    assert_int_equal(o->v.commit, 3);
    assert_int_equal(o->v.log.first, 4);
    assert_int_equal(o->v.log.head, 5);
    dun_buf_deinit(&bytes);
    one_destroy(o);
}

static void a_snapshot_sets_a_later_clock_back(void **state)
{
    (void)state;
    struct one *o = one_create(5);
    struct dun_buf bytes = {0};
    struct vsr_view view = backup_with_a_hole(o);
    vsr_clock_entry(&o->v, o->shared.wall_ms + 360000, false);
    snapshot_of_three(o, view, &bytes);
    assert_int_equal(one_recv(o, 1), DUN_OK);
    one_frame(o, WIRE_NEW_STATE, VSR_NORMAL, view)->commit = 3;
    one_entries(o, 4, 2);
    assert_int_equal(one_recv(o, 1), DUN_OK);
    assert_int_equal(vsr_clock(&o->v), o->shared.wall_ms);
    dun_buf_deinit(&bytes);
    one_destroy(o);
}

static void a_snapshot_that_does_not_restore_is_reported_and_changes_nothing(void **state)
{
    (void)state;
    struct one *o = one_create(3);
    struct vsr_view view = one_recovering(o, 9);
    uint64_t digest = store_digest(o->store, 0);
    first_chunk(o, view, dun_slice("wrong", 5));
    assert_int_equal(one_recv(o, 1), DUN_OK);
    assert_int_equal(o->errors, 1);
    assert_null(o->v.stream_in);
    assert_int_equal(o->v.status, VSR_RECOVERING);
    assert_int_equal(o->resyncs, 0);
    assert_int_equal(store_digest(o->store, 0), digest);
    one_destroy(o);
}

enum { LONG_OPS = 4096 };

/* A backup with @count operations. */
static struct vsr_view long_backup(struct one *o, uint64_t count)
{
    struct vsr_view view = one_backup(o);
    for (uint64_t op = 1; op <= count; op += DUN_INFLIGHT_MAX) {
        one_frame(o, WIRE_PREPARE, VSR_NORMAL, view);
        one_entries(o, op, DUN_INFLIGHT_MAX);
        assert_int_equal(one_recv(o, 1), DUN_OK);
    }
    assert_int_equal(o->v.commit, count);
    return view;
}

static void ask(struct one *o, struct vsr_view view, uint64_t first_op)
{
    one_frame(o, WIRE_GET_STATE, VSR_NORMAL, view);
    o->in.first_op = first_op;
    assert_int_equal(one_recv(o, 2), DUN_OK);
}

static void the_log_is_given_a_packet_at_a_time(void **state)
{
    (void)state;
    struct one *o = one_create(3);
    struct vsr_view view = long_backup(o, LONG_OPS);
    uint64_t head = o->v.log.head;
    view = one_elected(o, view.num); /* only a primary leaves the rest to its PREPAREs */
    one_normal(o, 2, view, 0);
    ask(o, view, head - 2000);
    assert_int_equal(one_sent(o, 2, WIRE_NEW_STATE), 1);
    assert_int_equal(o->out.entry_count, WIRE_ENTRIES_MAX);
    ask(o, view, head);
    assert_int_equal(one_sent(o, 2, WIRE_NEW_STATE), 1);
    assert_int_equal(o->out.entry_count, 1);
    ask(o, view, head + 1);
    assert_int_equal(one_sent(o, 2, WIRE_NEW_STATE), 1);
    assert_int_equal(o->out.entry_count, 0);

    o->op.len = 0;
    one_write_op(&o->op, DUN_PAYLOAD_DEFAULT);
    for (int i = 0; i < 3; i++)
        one_submit(o, DUN_OK);
    uint32_t packets = o->packets[2];
    ask(o, view, head + 1);
    assert_int_equal(o->packets[2], packets + 1); /* one operation fills it */
    one_destroy(o);
}

static void a_question_that_does_not_fit_is_answered_with_where_we_stand(void **state)
{
    (void)state;
    struct one *o = one_create(3);
    struct vsr_view view = one_recovering(o, 1), other = {view.era, view.num + 1};
    o->v.state_due = false;
    ask(o, view, 1); /* we have nothing ourselves */
    assert_true(o->v.state_due);
    one_destroy(o);

    o = one_create(3);
    view = one_backup(o);
    o->v.state_due = false;
    ask(o, view, 0); /* there is no operation 0 */
    assert_false(o->v.state_due);
    assert_int_equal(o->shared.outbox.frames[2].len, 0);
    ask(o, other, 1);
    assert_true(o->v.state_due);
    assert_int_equal(o->shared.outbox.frames[2].len, 0);
    one_destroy(o);
}

static void the_log_is_kept_for_a_while_and_for_snapshots(void **state)
{
    (void)state;
    struct one *o = one_create(3);
    struct vsr_view view = long_backup(o, LONG_OPS);
    one_tick(o);
    assert_int_equal(o->v.log.first, 1);
    vsr_stream_offer(&o->v, 2, 1);
    vsr_streams_flush(&o->shared);
    one_frame(o, WIRE_PREPARE, VSR_NORMAL, view);
    one_entries(o, LONG_OPS + 1, DUN_INFLIGHT_MAX);
    assert_int_equal(one_recv(o, 1), DUN_OK);
    o->shared.now_ms += VSR_LOG_KEEP_MS + 1;
    vsr_log_forget(&o->v);
    assert_int_equal(o->v.log.first, LONG_OPS + 1);
    vsr_snapshots_drop(&o->v);
    vsr_log_forget(&o->v);
    assert_int_equal(o->v.log.bytes, 0);
    one_destroy(o);
}

static void a_busy_log_is_forgotten_in_step(void **state)
{
    (void)state;
    struct one *o = one_create(3);
    struct vsr_view view = long_backup(o, LONG_OPS);
    for (uint32_t from = 2; from >= 1; from--) {
        one_frame(o, WIRE_STATE, VSR_NORMAL, view);
        o->in.head = o->in.commit = LONG_OPS;
        assert_int_equal(one_recv(o, from), DUN_OK);
    }
    vsr_log_forget(&o->v);
    assert_int_equal(o->v.log.first, 1);
    one_frame(o, WIRE_PREPARE, VSR_NORMAL, view);
    one_entries(o, LONG_OPS + 1, 10);
    o->in.commit = LONG_OPS;
    assert_int_equal(one_recv(o, 1), DUN_OK);
    assert_int_equal(o->v.log.first, 21);
    o->shared.now_ms += 1000;
    vsr_log_forget(&o->v);
    assert_int_equal(o->v.log.first, LONG_OPS + 1);
    one_destroy(o);
}

/* Gossip can report a new boot before the peer's first packet shows its id. */
static void the_log_is_kept_for_a_voter_that_has_just_restarted(void **state)
{
    static const struct {
        struct dun_id in_roster, known;
        uint64_t first;
    } t[] = {{{1, 2}, {0, 0}, 1}, {{1, 2}, {7, 7}, 1}, {{0, 0}, {0, 0}, LONG_OPS + 1}};
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct one *o = one_create(3);
        o->members.ids[2] = t[i].in_roster;
        one_frame(o, WIRE_STATE, VSR_NORMAL, long_backup(o, LONG_OPS));
        o->in.head = o->in.commit = LONG_OPS;
        assert_int_equal(one_recv(o, 1), DUN_OK);
        o->shared.fresh[2] = false;
        o->shared.replicas.ids[2] = t[i].known;
        vsr_peer_reset(&o->v, 2);
        o->shared.now_ms += 1000;
        vsr_log_forget(&o->v);
        assert_int_equal(o->v.log.first, t[i].first);
        one_destroy(o);
    }
}

static void one_log_may_use_the_budget_of_all(void **state)
{
    (void)state;
    struct one *o = one_create(3);
    o->shared.log_bytes_max = 20000;
    o->shared.log_budget = 200000;
    (void)long_backup(o, LONG_OPS);
    assert_in_range(o->v.log.bytes, 199000, 200000);
    o->shared.log_bytes += 190000; /* other groups become busy */
    one_tick(o);
    assert_in_range(o->v.log.bytes, 19000, 20000);
    one_destroy(o);
}

static void a_peer_that_joins_is_sent_the_log_ahead_of_its_questions(void **state)
{
    (void)state;
    struct one *o = one_create(3);
    struct vsr_view view = long_backup(o, LONG_OPS);
    ask(o, view, 2);
    assert_int_equal(o->v.peers[2].given, LONG_OPS);
    o->shared.outbox.flows[2].sent = o->v.peers[2].given_bytes;
    ask(o, view, 1026); /* the rest is in flight */
    assert_int_equal(one_sent(o, 2, WIRE_NEW_STATE), 0);
    o->shared.outbox.flows[2].taken = o->shared.outbox.flows[2].sent;
    ask(o, view, LONG_OPS); /* it was lost */
    assert_int_equal(one_sent(o, 2, WIRE_NEW_STATE), 1);
    one_destroy(o);
}

static void a_silent_giver_is_asked_again_and_then_left(void **state)
{
    (void)state;
    for (uint32_t gone = 0; gone < 2; gone++) {
        struct one *o = one_create(3);
        (void)one_recovering(o, 1);
        o->v.peers[1].valid = false; /* or we begin again at once */
        uint32_t asked = 0;
        for (uint32_t k = 0; k <= VSR_FETCH_TRIES_MAX && o->v.fetch.kind != VSR_FETCH_NONE; k++) {
            outbox_clear(&o->shared.outbox, 1);
            o->shared.now_ms += VSR_FETCH_MS;
            if (gone == 1) o->shared.fresh[1] = false;
            one_tick(o);
            asked += one_sent(o, 1, WIRE_GET_STATE);
        }
        assert_int_equal(asked, gone == 1 ? 0 : VSR_FETCH_TRIES_MAX);
        assert_int_equal(o->v.fetch.kind, VSR_FETCH_NONE);
        one_destroy(o);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_answer_counts_only_from_the_peer_that_was_asked),
        cmocka_unit_test(a_giver_that_stands_elsewhere_now_is_left),
        cmocka_unit_test(the_log_of_a_view_is_fetched_from_a_peer_that_hears_us),
        cmocka_unit_test(of_equal_peers_one_that_hears_us_gives_the_state),
        cmocka_unit_test(an_elect_takes_only_the_log_it_chose),
        cmocka_unit_test(an_operation_that_does_not_decode_is_malformed),
        cmocka_unit_test(a_giver_with_less_than_it_said_is_left),
        cmocka_unit_test(a_log_far_beyond_the_budget_is_given_up),
        cmocka_unit_test(a_long_log_is_applied_in_several_steps),
        cmocka_unit_test(a_backup_takes_each_piece_of_a_hole_at_once),
        cmocka_unit_test(a_peer_that_does_not_hear_us_is_not_waited_for),
        cmocka_unit_test(what_was_acknowledged_outlives_a_snapshot_that_comes_late),
        cmocka_unit_test(the_log_is_given_when_the_link_has_room),
        cmocka_unit_test(a_snapshot_ahead_of_the_log_is_taken_over),
        cmocka_unit_test(a_snapshot_sets_a_later_clock_back),
        cmocka_unit_test(a_snapshot_that_does_not_restore_is_reported_and_changes_nothing),
        cmocka_unit_test(the_log_is_given_a_packet_at_a_time),
        cmocka_unit_test(a_question_that_does_not_fit_is_answered_with_where_we_stand),
        cmocka_unit_test(the_log_is_kept_for_a_while_and_for_snapshots),
        cmocka_unit_test(a_busy_log_is_forgotten_in_step),
        cmocka_unit_test(the_log_is_kept_for_a_voter_that_has_just_restarted),
        cmocka_unit_test(one_log_may_use_the_budget_of_all),
        cmocka_unit_test(a_peer_that_joins_is_sent_the_log_ahead_of_its_questions),
        cmocka_unit_test(a_silent_giver_is_asked_again_and_then_left),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
