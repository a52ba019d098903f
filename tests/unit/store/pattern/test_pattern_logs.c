/* Claims of store/pattern/pattern_logs.h. */
#include "tests/unit/store/tree_fixture.h"

#include "store/pattern/pattern_logs.h"

struct world {
    struct store *store;
    struct pattern_logs *logs;
};

static const char *const patterns[] = {"@t:a/+", "@t:#"};

static struct world begin(uint64_t bytes_max)
{
    struct world w = {.store = fx_tree_store()};
    w.logs = pattern_logs_create(w.store, bytes_max);
    fx_publish(w.store, 0, 1000, "@t:a/before", "1");
    for (size_t i = 0; i < DUN_COUNT(patterns); i++)
        pattern_logs_open(w.logs, dun_slice_str(patterns[i]));
    return w;
}

static void end(struct world w)
{
    for (size_t i = 0; i < DUN_COUNT(patterns); i++)
        pattern_logs_close(w.logs, dun_slice_str(patterns[i]));
    assert_int_equal(pattern_logs_stats(w.logs).bytes, 0);
    pattern_logs_destroy(w.logs);
    store_destroy(w.store);
}

/* Returns the number of aliases. */
static uint32_t commit(struct world w, const char *channel)
{
    struct store_msg *const *aliases;
    pattern_logs_add(w.logs, fx_publish(w.store, 0, 1000, channel, "1").msg);
    uint32_t count = pattern_logs_take(w.logs, &aliases);
    for (uint32_t i = 0; i < count; i++)
        assert_true(dun_slice_is(store_msg_origin(aliases[i]), channel));
    return count;
}

/* The log of @pattern is complete after @floor and up to @seq, and has @count messages. */
static void expect_log(struct world w, const char *pattern, uint64_t floor, uint64_t seq,
                       uint32_t count)
{
    struct store_msg *msgs[64];
    struct dun_slice name = dun_slice_str(pattern);
    struct store_position pos = pattern_logs_position(w.logs, name);
    assert_int_equal(pos.first_seq, floor + 1);
    assert_int_equal(pos.seq, seq);
    assert_int_equal(pattern_logs_read(w.logs, name, pos.epoch, floor - 1, msgs, 64), 0);
    assert_int_equal(pattern_logs_read(w.logs, name, pos.epoch + 1, floor, msgs, 64), 0);
    assert_int_equal(pattern_logs_read(w.logs, name, pos.epoch, floor, msgs, 64), count);
    for (uint32_t i = 0; i < count; i++) {
        assert_int_equal(msgs[i]->prev_seq, floor);
        assert_string_equal(msgs[i]->channel, pattern);
        floor = msgs[i]->seq;
        store_msg_unref(msgs[i]);
    }
}

static void a_log_has_the_matches_since_it_was_opened(void **state)
{
    struct world w = begin(FX_BIG);
    (void)state;
    assert_int_equal(commit(w, "@t:a/x"), 2);
    assert_int_equal(commit(w, "@t:b"), 1);
    assert_int_equal(commit(w, "plain"), 0);
    assert_int_equal(commit(w, "@t:a/y"), 2);
    assert_int_equal(commit(w, "@u:a/x"), 0);
    expect_log(w, "@t:a/+", 2, 6, 2);
    expect_log(w, "@t:#", 2, 6, 3);
    expect_log(w, "@t:closed/+", 6, 6, 0);
    end(w);
}

static void skipped_commits_make_the_logs_begin_anew(void **state)
{
    struct world w = begin(FX_BIG);
    (void)state;
    commit(w, "@t:a/x");
    pattern_logs_resync(w.logs, 0);
    expect_log(w, "@t:a/+", 2, 3, 1);
    fx_publish(w.store, 0, 1000, "@t:a/skipped", "1");
    commit(w, "@t:b");
    expect_log(w, "@t:a/+", 4, 5, 0);
    expect_log(w, "@t:#", 4, 5, 1);

    /* A resync may see the store ahead of the commits that are still on their way. */
    const struct store_msg *late = fx_publish(w.store, 0, 1000, "@t:a/late", "1").msg;
    pattern_logs_resync(w.logs, 0);
    pattern_logs_add(w.logs, late);
    expect_log(w, "@t:#", 6, 6, 0);

    commit(w, "@t:a/x");
    fx_epoch(w.store, 0, 20);
    expect_log(w, "@t:#", 7, 7, 0);
    commit(w, "@t:a/x");
    expect_log(w, "@t:#", 7, 8, 1);
    end(w);
}

static void logs_keep_within_their_memory_and_their_time(void **state)
{
    struct world w = begin(3000);
    (void)state;
    for (uint32_t i = 0; i < 50; i++) {
        assert_int_equal(commit(w, "@t:b"), 1);
        assert_true(pattern_logs_stats(w.logs).bytes <= 3000);
    }
    uint64_t floor = pattern_logs_position(w.logs, dun_slice_str("@t:#")).first_seq - 1;
    assert_in_range(floor, 3, 50);
    pattern_logs_trim(w.logs, 1000);
    expect_log(w, "@t:#", floor, 52, (uint32_t)(52 - floor));
    for (uint64_t now_ms = 2000; now_ms < STORE_YOUNG_MS; now_ms += 1000)
        pattern_logs_trim(w.logs, now_ms);
    expect_log(w, "@t:#", 52, 52, 0);
    expect_log(w, "@t:a/+", 2, 52, 0);
    end(w);
}

static void a_removal_empties_only_the_logs_that_match(void **state)
{
    struct world w = begin(FX_BIG);
    (void)state;
    commit(w, "@t:a/x");
    commit(w, "@t:b");
    pattern_logs_forget(w.logs, dun_slice_str("@t:b"), NULL, NULL);
    pattern_logs_forget(w.logs, dun_slice_str("@t:a/+"), NULL, NULL);
    expect_log(w, "@t:#", 4, 4, 0);
    expect_log(w, "@t:a/+", 2, 4, 1);
    end(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_log_has_the_matches_since_it_was_opened),
        cmocka_unit_test(skipped_commits_make_the_logs_begin_anew),
        cmocka_unit_test(logs_keep_within_their_memory_and_their_time),
        cmocka_unit_test(a_removal_empties_only_the_logs_that_match),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
