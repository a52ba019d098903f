/* Claims of store/store.h about feeds, whose sequences have holes. */
#include "fixture.h"
#include "store/runs.h"

enum { FEED = 4, FEEDS = 2, EPOCH = 77 }; /* the groups behind those of fx_config() */

static struct store *feed_store(uint64_t max_memory, uint32_t channels_max)
{
    struct store_config c = fx_config();
    c.feed_count = FEEDS;
    c.max_memory = max_memory;
    c.channels_max = channels_max;
    return fx_create(&c);
}

static void ingest(struct store *s, const char *channel, uint64_t seq, uint64_t time_ms)
{
    assert_int_equal(fx_ingest(s, FEED, channel, EPOCH, 0, seq, time_ms), DUN_OK);
}

static const uint64_t seqs[] = {3, 7, 8, 20};

static struct store *store_with_holes(const char *channel)
{
    struct store *s = feed_store(FX_BIG, 0);
    for (size_t i = 0; i < DUN_COUNT(seqs); i++)
        ingest(s, channel, seqs[i], 1000 * (i + 1));
    return s;
}

/* Reads from every cursor; @first: the oldest of seqs[] that must be left. */
static void check_cursors(const struct store *s, const char *channel, size_t first)
{
    uint64_t floor = first == 0 ? 0 : seqs[first - 1];
    struct store_position p = fx_position(s, FEED, channel);
    assert_true(p.epoch == EPOCH && p.seq == 20 && p.first_seq == floor + 1);
    for (uint64_t cursor = 0; cursor <= 21; cursor++) {
        int want = 0;
        for (size_t i = 0; i < DUN_COUNT(seqs); i++)
            want += seqs[i] > cursor;
        if (cursor < floor) want = DUN_E_GONE;
        int got = fx_read(s, FEED, channel, cursor, 10);
        if (got != want) fail_msg("cursor %" PRIu64 ": %d, want %d", cursor, got, want);
    }
    fx_check(s, FEED + FEEDS);
}

static void a_cursor_may_lie_in_a_hole(void **state)
{
    (void)state;
    struct store *s = store_with_holes("c");
    check_cursors(s, "c", 0);
    assert_int_equal(fx_read(s, FEED, "c", 5, 2), 2);
    store_destroy(s);
}

static void count_and_age_trim_across_holes(void **state)
{
    (void)state;
    struct store *s = store_with_holes("one:c");
    check_cursors(s, "one:c", 3);
    store_destroy(s);
    s = store_with_holes("c"); /* kept for 60 s */
    for (size_t gone = 0; gone <= DUN_COUNT(seqs); gone++) {
        store_trim(s, FEED, 60999 + gone * 1000);
        check_cursors(s, "c", gone);
    }
    store_destroy(s);
}

static void memory_trims_across_holes(void **state)
{
    (void)state;
    struct store *s = store_with_holes("c");
    uint64_t bytes = fx_stats(s).bytes;
    store_destroy(s);
    s = feed_store(bytes - 1, 0);
    for (size_t i = 0; i < DUN_COUNT(seqs); i++)
        ingest(s, "c", seqs[i], 1000);
    assert_true(fx_position(s, FEED, "c").evicted);
    check_cursors(s, "c", 1);
    store_destroy(s);
}

static void reading_back_from_any_place_gives_the_newest_before_it(void **state)
{
    (void)state;
    struct store *s = store_with_holes("c");
    struct store_msg *m[4];
    for (uint64_t last = 0; last <= 21; last++) {
        for (uint32_t max = 0; max <= 4; max++) {
            uint32_t end = 0;
            while (end < DUN_COUNT(seqs) && seqs[end] <= last)
                end++;
            uint32_t count = store_read_until(s, FEED, dun_slice_str("c"), last, m, max);
            assert_int_equal(count, end < max ? end : max);
            for (uint32_t i = 0; i < count; i++) {
                assert_int_equal(m[i]->seq, seqs[end - count + i]);
                store_msg_unref(m[i]);
            }
        }
    }
    assert_int_equal(store_read_until(s, FEED, dun_slice_str("nobody"), 9, m, 4), 0);
    store_destroy(s);
}

static void what_is_not_new_or_not_a_feeds_is_refused(void **state)
{
    (void)state;
    struct store *s = store_with_holes("c");
    uint64_t digest = store_digest(s, 0), bytes = fx_stats(s).bytes;
    assert_int_equal(fx_ingest(s, FEED, "c", EPOCH, 0, 20, 9000), DUN_E_STALE);
    assert_int_equal(fx_ingest(s, FEED, "c", EPOCH, 0, 9, 9000), DUN_E_STALE);
    assert_int_equal(fx_ingest(s, FEED - 1, "c", EPOCH, 0, 21, 9000), DUN_E_DENIED);
    assert_int_equal(fx_ingest(s, FEED + 1, "c", EPOCH, 0, 9, 9000), DUN_OK); /* another channel */
    assert_true(store_digest(s, 0) == digest);
    check_cursors(s, "c", 0);
    store_reset(s, FEED + 1);
    assert_int_equal(fx_stats(s).bytes, bytes);
    struct store_config c = fx_config();
    struct store *none = NULL;
    c.feed_count = DUN_GROUPS_MAX - c.group_count + 1;
    assert_int_equal(store_create(&none, &c), DUN_E_CONFIG);
    store_destroy(s);
}

static void the_message_itself_is_kept_and_not_a_copy(void **state)
{
    (void)state;
    struct store *s = feed_store(FX_BIG, 0);
    struct store_msg *m = fx_feed_msg("c", EPOCH, 0, 5, 1000), *got = NULL;
    uint32_t count = 0;
    assert_int_equal(store_ingest(s, FEED, m, NULL), DUN_OK);
    assert_int_equal(store_read(s, FEED, dun_slice_str("c"), 0, &got, 1, &count), DUN_OK);
    assert_ptr_equal(got, m);
    store_msg_unref(got);
    store_destroy(s);
    assert_true(dun_slice_is(m->data, "{\"n\":1}"));
    store_msg_unref(m);
}

static void time_does_not_go_back_in_a_group(void **state)
{
    (void)state;
    struct store *s = feed_store(FX_BIG, 0);
    struct store_msg *m = fx_feed_msg("d", EPOCH, 0, 6, 500);
    ingest(s, "c", 5, 1000);
    assert_int_equal(store_ingest(s, FEED, m, NULL), DUN_OK);
    assert_int_equal(m->time_ms, 1000);
    store_msg_unref(m);
    fx_check(s, FEED + FEEDS);
    store_destroy(s);
}

static void what_the_feed_did_not_read_is_gone(void **state)
{
    (void)state;
    struct store *s = feed_store(FX_BIG, 0);
    assert_int_equal(fx_ingest(s, FEED, "c", EPOCH, 100, 105, 1000), DUN_OK);
    assert_int_equal(fx_read(s, FEED, "c", 99, 10), DUN_E_GONE);
    assert_int_equal(fx_read(s, FEED, "c", 100, 10), 1);
    ingest(s, "c", 110, 1000); /* linked to 105, whatever the feed vouches for */
    assert_int_equal(fx_read(s, FEED, "c", 100, 10), 2);
    /* Some were lost on the way: 120 does not follow 110. */
    assert_int_equal(fx_ingest(s, FEED, "c", EPOCH, 115, 120, 1000), DUN_OK);
    assert_int_equal(fx_read(s, FEED, "c", 110, 10), DUN_E_GONE);
    assert_int_equal(fx_read(s, FEED, "c", 114, 10), DUN_E_GONE);
    assert_int_equal(fx_read(s, FEED, "c", 115, 10), 1);
    fx_check(s, FEED + FEEDS);
    store_destroy(s);
}

static void another_epoch_begins_the_log_anew(void **state)
{
    (void)state;
    struct store *s = store_with_holes("c");
    assert_int_equal(fx_ingest(s, FEED, "c", EPOCH + 1, 0, 2, 9000), DUN_OK);
    struct store_position p = fx_position(s, FEED, "c");
    assert_true(p.epoch == EPOCH + 1 && p.seq == 2 && p.first_seq == 1);
    assert_int_equal(fx_read(s, FEED, "c", 0, 10), 1);
    fx_check(s, FEED + FEEDS);
    store_destroy(s);
    s = feed_store(FX_BIG, 1); /* likewise, when the channel was dropped meanwhile */
    ingest(s, "c", 5, 1000);
    ingest(s, "d", 6, 1000);
    assert_true(fx_position(s, FEED, "c").evicted);
    assert_int_equal(fx_ingest(s, FEED, "c", EPOCH + 1, 0, 2, 1000), DUN_OK);
    assert_false(fx_position(s, FEED, "c").evicted);
    assert_int_equal(fx_read(s, FEED, "c", 0, 10), 1);
    store_destroy(s);
}

/* After partitions were added, a key may have records in two of them, in any order. */
static void a_channel_that_returns_to_an_epoch_has_lost_its_messages(void **state)
{
    (void)state;
    struct store *s = feed_store(FX_BIG, 0);
    ingest(s, "c", 3, 1000);
    assert_int_equal(fx_ingest(s, FEED, "c", FX_PARTITIONS, 0, 10, 1000), DUN_OK);
    assert_int_equal(fx_position(s, FEED, "c").moved_seq, 0); /* the epoch before is over */
    assert_int_equal(fx_ingest(s, FEED, "c", FX_PARTITIONS + 1, 0, 500, 1000), DUN_OK);
    assert_int_equal(fx_ingest(s, FEED, "c", FX_PARTITIONS, 0, 20, 1000), DUN_OK);
    assert_int_equal(fx_position(s, FEED, "c").moved_seq, 20);
    assert_int_equal(fx_read(s, FEED, "c", 5, 10), DUN_E_GONE);
    assert_int_equal(fx_read(s, FEED, "c", 19, 10), 1);
    store_check(s, FEED);
    store_destroy(s);
}

static void epochs_that_are_over_leave_no_doubt_about_new_ones(void **state)
{
    (void)state;
    struct store *s = feed_store(FX_BIG, 0);
    for (uint64_t epoch = 1; epoch < FX_PARTITIONS; epoch++) {
        assert_int_equal(fx_ingest(s, FEED, "c", epoch, 0, 500, 1000), DUN_OK);
        assert_int_equal(store_forgotten(s, FEED, epoch - 1), 0);
    }
    store_destroy(s);
}

static void an_idle_channel_is_dropped_and_goes_on_where_it_was(void **state)
{
    (void)state;
    struct store *s = store_with_holes("short:c"); /* dropped after 5 s */
    store_trim(s, FEED, 9000);
    assert_int_equal(fx_stats(s).channels, 1);
    store_trim(s, FEED, 9001);
    assert_int_equal(fx_stats(s).channels, 0);
    check_cursors(s, "short:c", 4);
    assert_int_equal(fx_ingest(s, FEED, "short:c", EPOCH, 0, 20, 9002), DUN_E_STALE);
    ingest(s, "short:c", 25, 9002);
    assert_int_equal(fx_read(s, FEED, "short:c", 19, 10), DUN_E_GONE);
    assert_int_equal(fx_read(s, FEED, "short:c", 20, 10), 1);
    store_destroy(s);
}

/* More channels than the store can remember the positions of. */
static void a_full_group_takes_new_channels_and_leaves_no_silent_gap(void **state)
{
    (void)state;
    enum { CHANNELS = 20000, LIVE = 10 };
    struct store *s = feed_store(FX_BIG, LIVE);
    char name[16];
    int known = 0;
    for (uint32_t i = 1; i <= CHANNELS; i++) {
        snprintf(name, sizeof name, "c%u", i);
        ingest(s, name, i, 1000);
        assert_int_equal(fx_stats(s).channels, i < LIVE ? i : LIVE);
    }
    for (uint32_t i = 1; i <= CHANNELS; i++) {
        snprintf(name, sizeof name, "c%u", i);
        bool is_known = fx_position(s, FEED, name).seq == i;
        known += is_known;
        ingest(s, name, CHANNELS + i, 1000);
        assert_int_equal(fx_read(s, FEED, name, i - 1, 10), DUN_E_GONE);
        if (is_known) assert_int_equal(fx_read(s, FEED, name, i, 10), 1);
    }
    assert_in_range(known, LIVE, CHANNELS / 2);
    /* A new channel whose source is not so far could be a forgotten one too. */
    ingest(s, "new", 9, 1000);
    assert_int_equal(fx_read(s, FEED, "new", 7, 10), DUN_E_GONE);
    assert_int_equal(fx_read(s, FEED, "new", 8, 10), 1);
    /* But not one of another source, of which nothing was forgotten. */
    assert_int_equal(fx_ingest(s, FEED, "other", EPOCH + 1, 0, 9, 1000), DUN_OK);
    assert_int_equal(fx_read(s, FEED, "other", 0, 10), 1);
    fx_check(s, FEED + FEEDS);
    store_destroy(s);
}

static bool has_every_epoch(const void *ctx, uint64_t epoch)
{
    (void)ctx, (void)epoch;
    return true;
}

/* @record is a log's letter and a digit, which is its seq and its time. */
static dun_err ingest_record(struct store *s, struct store_runs *runs, const char *record)
{
    struct dun_buf b = {0};
    store_msg_begin(&b, dun_slice_str("c"), 0);
    struct store_msg *m = store_msg_take(&b);
    m->epoch = (uint64_t)record[0];
    m->seq = (uint64_t)(record[1] - '0');
    const struct store_source source = {
        .has_epoch = has_every_epoch, .runs = runs, .written_ms = m->seq};
    dun_err e = store_ingest(s, FEED, m, &source);
    store_msg_unref(m);
    return e;
}

static void a_history_leaves_a_channel_where_it_was_written_last(void **state)
{
    (void)state;
    static const struct {
        const char *read;
        uint64_t epoch, seq, moved_seq;
    } t[] = {{"A1A2B3B4", 'B', 4, 3}, {"B3B4A1A2", 'B', 4, 3}, {"A1B3A2B4", 'B', 4, 3},
             {"B3A1B4A2", 'B', 4, 3}, {"A1A3B2A4", 'A', 4, 3}, {"B2A1A3A4", 'A', 4, 3},
             {"A2A4B3C1", 'A', 4, 4}, {"A1B1", 'B', 1, 1}};
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct store *s = feed_store(FX_BIG, 0);
        struct store_runs runs = {0};
        for (const char *record = t[i].read; *record != '\0'; record += 2) {
            dun_err e = ingest_record(s, &runs, record);
            assert_true(e == DUN_OK || e == DUN_E_GONE);
        }
        struct store_position p = fx_position(s, FEED, "c");
        if (p.epoch != t[i].epoch || p.seq != t[i].seq || p.moved_seq != t[i].moved_seq)
            fail_msg("%s: at %c%d, moved with %d", t[i].read, (int)p.epoch, (int)p.seq,
                     (int)p.moved_seq);
        /* After the history, a producer whose clock is behind can move it. */
        assert_int_equal(ingest_record(s, NULL, "D1"), DUN_OK);
        fx_check(s, FEED + FEEDS);
        store_runs_clear(&runs);
        store_destroy(s);
    }
}

static void the_times_of_a_history_take_bounded_memory(void **state)
{
    (void)state;
    struct store_runs runs = {0};
    for (uint64_t hash = 0; hash < STORE_RUNS_MAX; hash++)
        assert_non_null(store_runs_get(&runs, hash));
    assert_null(store_runs_get(&runs, STORE_RUNS_MAX));
    assert_non_null(store_runs_get(&runs, 0));
    store_runs_clear(&runs);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_cursor_may_lie_in_a_hole),
        cmocka_unit_test(count_and_age_trim_across_holes),
        cmocka_unit_test(memory_trims_across_holes),
        cmocka_unit_test(reading_back_from_any_place_gives_the_newest_before_it),
        cmocka_unit_test(what_is_not_new_or_not_a_feeds_is_refused),
        cmocka_unit_test(the_message_itself_is_kept_and_not_a_copy),
        cmocka_unit_test(time_does_not_go_back_in_a_group),
        cmocka_unit_test(what_the_feed_did_not_read_is_gone),
        cmocka_unit_test(another_epoch_begins_the_log_anew),
        cmocka_unit_test(a_channel_that_returns_to_an_epoch_has_lost_its_messages),
        cmocka_unit_test(epochs_that_are_over_leave_no_doubt_about_new_ones),
        cmocka_unit_test(an_idle_channel_is_dropped_and_goes_on_where_it_was),
        cmocka_unit_test(a_full_group_takes_new_channels_and_leaves_no_silent_gap),
        cmocka_unit_test(a_history_leaves_a_channel_where_it_was_written_last),
        cmocka_unit_test(the_times_of_a_history_take_bounded_memory),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
