/* tests/unit/store/backlog/test_copy.c: random subscribers and publishers use two stores, of which one copies the
 * other by streams and refills meanwhile. Each has every owed message, or tells of a gap that covers it. With
 * enough memory, and without history_remove, there is no gap. */
#include "tests/unit/store/backlog/fixture.h"

#include "base/prng.h"
#include "store/pattern.h"
#include "store/retention/refill.h"

enum { SUBS = 10, QUEUED_MAX = 64, LITTLE = 200 << 10 };

static const char *const topics[] = {"@t:a",   "@t:a/b",  "@t:a/c", "@t:a/b/c",
                                     "@t:b/b", "@t:$s/b", "@t:/b",  "@t:a/"};
static const char *const filters[] = {"@t:#",   "@t:a/#",  "@t:a/+", "@t:+/b",   "@t:+/+/#",
                                      "@t:a/b", "@t:$s/#", "@t:+",   "@t:a/+/c", "@t:/#"};

static struct model {
    struct bx x;
    struct store *copy;
    struct dun_prng prng;
    bool loses, streams;
    const char *topic_at[OWED_OFFSETS]; /* of the messages above QoS 0 */
    uint64_t removed_to[DUN_COUNT(topics)];
    uint64_t whole_after; /* with enough memory, the history has all after this offset */
    struct {
        const char *filter;
        uint64_t seq;
    } subs[SUBS];
    struct dun_blob *queued[QUEUED_MAX]; /* for the stream */
    uint64_t queued_ms[QUEUED_MAX];
    uint32_t queued_count, streamed;
} m;

static uint64_t draw(uint64_t count)
{
    return dun_prng_range(&m.prng, 0, count - 1);
}

static void replicate(struct bx *x, const struct store_op *op)
{
    (void)fx_apply(m.copy, 0, x->now_ms, op);
    if (!m.streams) return;
    m.queued_ms[m.queued_count] = x->now_ms;
    m.queued[m.queued_count++] = fx_blob(op);
}

static void move_subscriber(void)
{
    uint64_t id = draw(SUBS), head = bx_head(&m.x);
    if (m.subs[id].filter == NULL) {
        m.subs[id].filter = filters[draw(DUN_COUNT(filters))];
        m.subs[id].seq = head - draw(m.loses ? head : head - m.whole_after + 1);
        bx_subscribe(&m.x, id, m.subs[id].filter + 3, 1, m.subs[id].seq);
    } else if (draw(5) == 0) {
        m.subs[id].filter = NULL;
        bx_command(&m.x, (struct session_entry){.type = SESSION_UNSUBSCRIBE, .id = id});
    } else {
        m.subs[id].seq += draw((head - m.subs[id].seq) / 2 + 1);
        bx_save(&m.x, id, m.subs[id].seq);
    }
}

static void act(uint64_t steps)
{
    while (steps-- != 0) {
        uint64_t choice = draw(200), topic = draw(DUN_COUNT(topics));
        if (choice < 5) m.whole_after = bx_head(&m.x);
        if (choice < 2) {
            bx_wait(&m.x, BX_AGED_MS);
            store_trim(m.copy, 0, m.x.now_ms);
        } else if (choice < 4) {
            bx_drop(&m.x, topics[topic]);
        } else if (choice == 4 && m.loses) {
            bx_remove_history(&m.x, topics[topic]);
            m.removed_to[topic] = bx_head(&m.x);
        } else if (choice < 15) {
            move_subscriber();
        } else {
            bx_publish(&m.x, topics[topic], 1, choice % 4 != 0);
            if (choice % 4 != 0) m.topic_at[bx_head(&m.x)] = topics[topic];
        }
    }
}

static void check(const struct store *s, bool may_lack)
{
    struct owed_read read;
    store_check(s, 0);
    for (uint32_t id = 0; id < SUBS; id++) {
        if (m.subs[id].filter == NULL) continue;
        owed_read(s, 0, m.subs[id].filter, m.subs[id].seq, true, &read);
        assert_true(may_lack || read.gap_to == 0);
        for (uint64_t seq = m.subs[id].seq + 1; seq <= bx_head(&m.x); seq++) {
            if (m.topic_at[seq] == NULL) continue;
            bool matches =
                pattern_matches(dun_slice_str(m.subs[id].filter), dun_slice_str(m.topic_at[seq]));
            assert_true(read.has[seq] ? matches : !matches || seq <= read.gap_to);
            for (size_t t = 0; t < DUN_COUNT(topics) && read.has[seq]; t++)
                assert_true(m.topic_at[seq] != topics[t] || seq > m.removed_to[t]);
        }
    }
}

static bool next_op(void *ctx, uint64_t *time_ms, struct dun_slice *op)
{
    (void)ctx;
    if (m.streamed == m.queued_count) return false;
    *time_ms = m.queued_ms[m.streamed];
    *op = dun_blob_slice(m.queued[m.streamed++]);
    return true;
}

static void pass_chunk(struct store_stream_out *out, struct store_stream_in *in)
{
    struct dun_blob *chunk = store_stream_out_next(out, &(struct store_stream_log){next_op, NULL});
    assert_int_equal(store_stream_in_add(in, dun_blob_slice(chunk)), DUN_OK);
    dun_blob_unref(chunk);
}

static void stream(void)
{
    struct store_stream_out *out =
        store_stream_out_create(m.x.store, 0, store_holding(m.x.store, 0, 0).op);
    struct store_stream_in *in = store_stream_in_create(m.copy);
    m.whole_after = bx_head(&m.x);
    for (m.streams = true; m.streams; m.streams = !store_stream_out_ended(out)) {
        act(draw(QUEUED_MAX));
        pass_chunk(out, in);
        assert_int_equal(m.streamed, m.queued_count);
        for (m.streamed = 0; m.queued_count != 0;)
            dun_blob_unref(m.queued[--m.queued_count]);
    }
    store_stream_out_destroy(out);
    store_stream_in_install(in, 0);
}

/* Fewer than @steps operations come between two pages. */
static void refill(uint64_t steps)
{
    const bool wanted[STORE_NAMESPACES_MAX] = {true, true};
    struct store_refill *taker = store_refill_create(m.copy, 0, wanted);
    struct store_refill *giver = store_refill_create(m.x.store, 0, wanted);
    uint64_t count = 0;
    m.whole_after = bx_head(&m.x);
    for (bool more = true; more;) {
        struct dun_buf page = {0};
        more = store_refill_write(giver, &page);
        act(draw(steps));
        assert_int_equal(store_refill_read(taker, dun_buf_view(&page), &count), DUN_OK);
        dun_buf_deinit(&page);
    }
    store_refill_destroy(giver);
    store_refill_destroy(taker);
}

/* The copy restarts from a snapshot of disk format 3, which leaves holes all over its backlogs. */
static void restart_from_old_snapshot(void)
{
    struct dun_buf snapshot = fx_old_snapshot(m.copy, 0);
    assert_int_equal(fx_restore(m.copy, 0, dun_buf_view(&snapshot)), DUN_OK);
    dun_buf_deinit(&snapshot);
}

static void restart(void)
{
    struct store_stream_out *out =
        store_stream_out_create(m.copy, 0, store_holding(m.copy, 0, 0).op);
    struct store_stream_in *in = store_stream_in_create(m.copy);
    for (uint32_t chunk = 0; !store_stream_out_ended(out); chunk++) {
        if (chunk == 1) refill(1);
        pass_chunk(out, in);
    }
    store_stream_out_destroy(out);
    store_stream_in_install(in, 0);
}

static void no_owed_message_goes_missing_in_silence(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 24; seed++) {
        m = (struct model){.x.also = replicate, .loses = seed % 2 == 0, .whole_after = 1};
        dun_prng_seed(&m.prng, seed);
        m.x.store = bx_store(bx_tree(1 + (uint32_t)draw(40)), m.loses && draw(2) ? LITTLE : FX_BIG);
        m.copy = bx_store(bx_tree(1 + (uint32_t)draw(40)), m.loses && draw(2) ? LITTLE : FX_BIG);
        bx_attach(&m.x);
        for (uint32_t round = 0; round < 6; round++) {
            act(300);
            if (draw(2) == 0) restart_from_old_snapshot();
            if (draw(2) == 0) restart();
            check(m.copy, true);
            if (draw(2) == 0)
                stream();
            else
                refill(QUEUED_MAX);
            check(m.x.store, m.loses);
            check(m.copy, m.loses);
        }
        store_destroy(m.x.store);
        store_destroy(m.copy);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(no_owed_message_goes_missing_in_silence)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
