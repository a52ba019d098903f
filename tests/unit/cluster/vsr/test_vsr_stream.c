/* tests/unit/cluster/vsr/test_vsr_stream.c: a donor and a peer without state, joined by hand. Each is
 * voter 0 to itself. The donor is voter 2 to the receiver, and the other way round. */
#include "tests/unit/cluster/vsr/vsr_one.h"

#include <stdio.h>

enum { OTHER = 2, OPS = 100, ALL = 1000 };

struct pair {
    struct one *donor, *taker;
    struct vsr_view view;
};

static void commit(struct pair *p, uint32_t count)
{
    one_frame(p->donor, WIRE_PREPARE, VSR_NORMAL, p->view);
    one_entries(p->donor, p->donor->v.log.head + 1, count);
    assert_int_equal(vsr_recv(&p->donor->v, 1, &p->donor->in), DUN_OK);
    one_drain(p->donor);
}

/* Delivers the frames that wait at @from, except the chunk of number @lost. */
static void deliver(struct one *from, struct one *to, uint64_t lost)
{
    struct outbox *o = &from->shared.outbox;
    struct mp_reader r = mp_reader(dun_buf_view(&o->frames[OTHER]));
    while (wire_read_frame(&r, &to->in) == DUN_OK) {
        if (to->in.type == WIRE_CHUNK && to->in.chunk == lost && to->in.bytes.len != 0) continue;
        assert_int_equal(vsr_recv(&to->v, OTHER, &to->in), DUN_OK);
        vsr_check(&to->v);
        if (to->shared.applied_count != 0) one_drain(to);
    }
    o->cut_count = 0;
    o->cut[OTHER] = 0;
    o->flows[OTHER].taken = o->flows[OTHER].sent += o->frames[OTHER].len;
    outbox_clear(o, OTHER);
}

static void round_trip(struct pair *p, uint64_t lost)
{
    deliver(p->taker, p->donor, ALL);
    vsr_streams_flush(&p->donor->shared);
    deliver(p->donor, p->taker, lost);
}

static void hears_donor(struct pair *p)
{
    one_normal(p->taker, OTHER, p->view, p->donor->v.log.head);
    p->taker->shared.now_ms += 100; /* it has waited for the primary to offer itself */
    vsr_copy_try(&p->taker->v);
}

/* A megabyte of history, of which the donor's log has only the end. */
static struct pair asking(void)
{
    struct pair p = {one_create(3), one_create(3), {0, 0}};
    p.view = one_backup(p.donor);
    p.donor->shared.log_bytes_max = p.donor->shared.log_budget = 200000;
    p.donor->op.len = 0;
    one_write_op(&p.donor->op, 10000);
    commit(&p, OPS);
    hears_donor(&p);
    assert_int_equal(p.taker->v.fetch.kind, VSR_FETCH_COPY);
    return p;
}

static void finish(struct pair *p, uint32_t writes, uint64_t streams)
{
    for (uint32_t i = 0; i < 50 && p->taker->v.status != VSR_NORMAL; i++) {
        if (!p->taker->v.fetch.snapshot) commit(p, writes);
        round_trip(p, ALL);
    }
    assert_int_equal(p->taker->v.status, VSR_NORMAL);
    assert_int_equal(p->taker->v.commit, p->donor->v.commit);
    assert_true(store_digest(p->taker->store, 0) == store_digest(p->donor->store, 0));
    assert_int_equal(p->donor->shared.snapshots_out, streams);
    assert_null(p->donor->v.streams_out[OTHER]);
    assert_null(p->taker->v.stream_in);
    one_destroy(p->donor);
    one_destroy(p->taker);
}

static void it_ends_though_more_is_written_than_the_log_holds(void **state)
{
    (void)state;
    struct pair p = asking();
    finish(&p, 8, 1);
}

static void a_lost_chunk_is_sent_again(void **state)
{
    (void)state;
    struct pair p = asking();
    round_trip(&p, 1);
    round_trip(&p, ALL);
    assert_int_equal(p.taker->v.stream_in->next, 1);
    p.donor->shared.now_ms += VSR_RESEND_MS;
    vsr_stream_out_tick(&p.donor->v);
    finish(&p, 0, 1);
}

static void it_goes_on_in_the_next_view(void **state)
{
    (void)state;
    struct pair p = asking();
    round_trip(&p, ALL);
    p.view = p.donor->v.view = p.donor->v.log_view = one_view(p.donor, p.view.num, 1);
    round_trip(&p, ALL);
    assert_int_equal(p.taker->v.fetch.kind, VSR_FETCH_NONE);
    one_normal(p.taker, 1, p.view, OPS + 1); /* another voter, which would start from nothing */
    assert_int_not_equal(p.taker->v.fetch.peer, 1);
    vsr_fetch_stop(&p.taker->v);
    hears_donor(&p);
    finish(&p, 1, 1);
}

static void a_stream_that_the_log_outran_starts_anew(void **state)
{
    (void)state;
    struct pair p = asking();
    round_trip(&p, ALL);
    commit(&p, OPS);
    round_trip(&p, ALL);
    assert_null(p.donor->v.streams_out[OTHER]);
    p.taker->shared.now_ms += VSR_FETCH_MS;
    vsr_fetch_tick(&p.taker->v);
    finish(&p, 0, 2);
}

static void a_stream_that_nobody_wants_is_dropped(void **state)
{
    (void)state;
    for (uint32_t told = 0; told < 2; told++) {
        struct pair p = asking();
        round_trip(&p, ALL);
        vsr_fetch_stop(&p.taker->v);
        p.taker->shared.now_ms += VSR_STREAM_KEEP_MS + 1;
        vsr_fetch_tick(&p.taker->v);
        assert_null(p.taker->v.stream_in);
        for (uint32_t i = 0; i < 2 * told; i++)
            round_trip(&p, ALL);
        if (!told) p.donor->shared.now_ms += VSR_STREAM_KEEP_MS + 1;
        vsr_stream_out_tick(&p.donor->v);
        assert_null(p.donor->v.streams_out[OTHER]);
        one_destroy(p.donor);
        one_destroy(p.taker);
    }
}

static void a_chunk_that_does_not_decode_is_reported(void **state)
{
    (void)state;
    struct pair p = asking();
    round_trip(&p, ALL);
    struct wire_frame *f = one_frame(p.taker, WIRE_CHUNK, VSR_NORMAL, p.view);
    f->stream = p.taker->v.stream_in->id;
    f->chunk = p.taker->v.stream_in->next;
    f->bytes = dun_slice_str("not a chunk at all");
    assert_int_equal(one_recv(p.taker, OTHER), DUN_OK);
    assert_int_equal(p.taker->errors, 1);
    deliver(p.taker, p.donor, ALL);
    p.taker->shared.now_ms += VSR_FETCH_MS;
    vsr_fetch_tick(&p.taker->v);
    finish(&p, 0, 2);
}

static void a_stream_keeps_its_log_while_other_groups_fill_the_budget(void **state)
{
    (void)state;
    struct pair p = asking();
    struct vsr_shared *shared = &p.donor->shared;
    round_trip(&p, ALL);
    shared->log_budget = 64 * shared->log_bytes_max;
    shared->log_bytes += shared->log_budget;
    commit(&p, OPS / 2);
    finish(&p, 0, 1);
}

static void large_tables_are_encoded_one_in_a_flush(void **state)
{
    (void)state;
    struct one *o = one_create(3);
    struct vsr *other = vsr_create(&o->shared, 0);
    struct store_result result;
    char name[DUN_CHANNEL_MAX];
    (void)one_backup(o);
    other->status = VSR_NORMAL;
    for (uint32_t i = 0; i < VSR_STREAM_STEP_BYTES / 200; i++) {
        struct store_op op = {.type = STORE_OP_PUBLISH};
        (void)snprintf(name, sizeof name, "%0250u", i);
        op.publish.channel = op.publish.data = dun_slice_str(name);
        o->op.len = 0;
        store_op_encode(&op, &o->op);
        struct dun_blob *b = dun_blob_copy(o->op.data, o->op.len);
        store_apply(o->store, 0, 1, b, &result);
        dun_blob_unref(b);
    }
    vsr_stream_offer(&o->v, OTHER, 1);
    vsr_stream_offer(other, OTHER, 1);
    for (uint32_t flushes = 1; flushes <= 2; flushes++) {
        vsr_streams_flush(&o->shared);
        assert_int_equal(o->shared.snapshots_out, flushes);
    }
    vsr_destroy(other);
    one_destroy(o);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(it_ends_though_more_is_written_than_the_log_holds),
        cmocka_unit_test(a_lost_chunk_is_sent_again),
        cmocka_unit_test(it_goes_on_in_the_next_view),
        cmocka_unit_test(a_stream_that_the_log_outran_starts_anew),
        cmocka_unit_test(a_stream_that_nobody_wants_is_dropped),
        cmocka_unit_test(a_chunk_that_does_not_decode_is_reported),
        cmocka_unit_test(a_stream_keeps_its_log_while_other_groups_fill_the_budget),
        cmocka_unit_test(large_tables_are_encoded_one_in_a_flush),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
