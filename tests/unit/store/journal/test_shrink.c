/* Claims of store/journal/shrink.h. A start and a reload must come to the same verdict. */
#include "tests/unit/store/backlog/fixture.h"

#include "store/journal/shrink.h"

enum { CHANNELS = 10, ROUNDS = 100, DATA_BYTES = 1000, HOUR_MS = 3600000, KIB = 1024 };

/* A size of 0 leaves the namespace out, and a limit of 0 is none. */
struct settings {
    uint32_t size;
    uint64_t ttl_hours, own_kib, store_kib;
};

static struct store *store_with(struct settings s)
{
    struct store_namespace list[] = {{.name = ""},
                                     {.name = "a",
                                      .history_size = s.size,
                                      .history_ttl_ms = s.ttl_hours * HOUR_MS,
                                      .max_memory = s.own_kib * KIB}};
    struct store_config c = fx_config();
    c.namespaces = list;
    c.namespace_count = s.size != 0 ? 2 : 1;
    if (s.store_kib != 0) c.max_memory = s.store_kib * KIB;
    return fx_create(&c);
}

/* Each channel gets a message an hour, which makes about 1,100 KiB. */
static void fill(struct store *s, struct shrink_census *census)
{
    char data[DATA_BYTES + 1] = "", channel[16];
    memset(data, '1', DATA_BYTES);
    if (census != NULL) shrink_census_set_clock(census, 0, (uint64_t)ROUNDS * HOUR_MS);
    for (uint64_t i = 0; i < (uint64_t)ROUNDS * CHANNELS; i++) {
        struct store_op op = {0};
        uint64_t time_ms = (1 + i / CHANNELS) * HOUR_MS;
        (void)snprintf(channel, sizeof channel, "a:%" PRIu64, i % CHANNELS);
        fx_publish_op(&op, channel, data);
        (void)fx_apply(s, 0, time_ms, &op);
        store_trim(s, 0, time_ms);
        if (census != NULL)
            shrink_census_add(census, 0, dun_slice_str(channel), time_ms, DATA_BYTES, false);
    }
}

static struct shrink_loss start(struct store *s, struct dun_slice earlier)
{
    struct shrink_census *census = shrink_census_begin(s, earlier);
    fill(s, census);
    return census != NULL ? shrink_census_end(census, 0) : (struct shrink_loss){0};
}

static void only_the_loss_of_most_unexpired_messages_counts(void **state)
{
    (void)state;
    static const struct {
        struct settings before, after;
        bool loses;
    } t[] = {
        {{100, 200, 0, 0}, {40, 200, 0, 0}, true},
        {{100, 200, 0, 0}, {60, 200, 0, 0}, false},
        {{100, 200, 0, 0}, {100, 40, 0, 0}, true},
        {{100, 200, 0, 0}, {100, 60, 0, 0}, false},
        {{100, 200, 0, 0}, {100, 200, 400, 0}, true},
        {{100, 200, 0, 0}, {100, 200, 800, 0}, false},
        {{100, 200, 0, 0}, {100, 200, 0, 400}, true},
        {{100, 200, 0, 0}, {100, 200, 0, 800}, false},
        {{100, 200, 0, 0}, {0, 0, 0, 0}, true},
        {{9000, 9000, 0, 0}, {100, 200, 0, 0}, false},
        /* The files hold far more than the earlier settings kept. */
        {{100, 0, 0, 0}, {0, 0, 0, 0}, false},
        {{10, 200, 0, 0}, {8, 200, 0, 0}, false},
        {{100, 10, 0, 0}, {100, 8, 0, 0}, false},
        {{100, 10, 0, 0}, {10, 10, 0, 0}, false},
        {{100, 200, 200, 0}, {100, 200, 150, 0}, false},
        {{100, 200, 0, 200}, {100, 200, 0, 200}, false},
        {{100, 200, 0, 200}, {100, 200, 0, 150}, false},
        {{100, 200, 0, 200}, {30, 200, 0, 200}, false},
    };
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct store *before = store_with(t[i].before), *after = store_with(t[i].after);
        struct dun_buf earlier = {0};
        uint32_t count = 0;
        fill(before, NULL);
        shrink_settings_write(before, &earlier);
        struct shrink_loss loss = start(after, dun_buf_view(&earlier));
        if ((loss.before != 0) != t[i].loses || loss.unsure) fail_msg("row %zu at a start", i);
        assert_string_equal(loss.name, t[i].loses ? "a" : "");
        const struct store_namespace *list = store_namespaces(after, &count);
        bool reloads = count == 2 && t[i].before.store_kib == t[i].after.store_kib;
        if ((shrink_by_reload(before, list, count).before != 0) != (t[i].loses && reloads))
            fail_msg("row %zu at a reload", i);
        dun_buf_deinit(&earlier);
        store_destroy(before);
        store_destroy(after);
    }
}

static void two_limits_below_one_message_keep_nothing(void **state)
{
    (void)state;
    struct store *before = store_with((struct settings){100, 200, 0, 0});
    struct store *after = store_with((struct settings){100, 200, 2, 1});
    struct dun_buf earlier = {0};
    shrink_settings_write(before, &earlier);
    struct shrink_census *census = shrink_census_begin(after, dun_buf_view(&earlier));
    shrink_census_add(census, 0, dun_slice_str("a:1"), 0, (size_t)4 * KIB, true);
    struct shrink_loss loss = shrink_census_end(census, 0);
    assert_true(loss.before == 1 && loss.after == 0);
    dun_buf_deinit(&earlier);
    store_destroy(before);
    store_destroy(after);
}

static void settings_that_are_cut_count_as_unknown(void **state)
{
    (void)state;
    struct store *s = store_with((struct settings){1, 200, 0, 0});
    struct dun_buf earlier = {0};
    shrink_settings_write(s, &earlier);
    assert_null(shrink_census_begin(s, dun_buf_view(&earlier)));
    while (earlier.len-- != 0) {
        struct shrink_loss loss = start(s, dun_buf_view(&earlier));
        assert_true(loss.unsure && loss.before == (uint64_t)ROUNDS * CHANNELS);
        store_reset(s, 0);
    }
    dun_buf_deinit(&earlier);
    store_destroy(s);
}

static void several_missing_namespaces_are_not_reported_as_one(void **)
{
    struct store *s = store_with((struct settings){0});
    struct shrink_census *census = shrink_census_begin(s, dun_slice_str(""));
    shrink_census_add(census, 0, dun_slice_str("b:1"), 0, 1, true);
    shrink_census_add(census, 0, dun_slice_str("c:1"), 0, 1, true);
    struct shrink_loss loss = shrink_census_end(census, 0);
    assert_int_equal(loss.before, 2);
    assert_non_null(strstr(loss.unit, "further missing namespaces"));
    store_destroy(s);
}

static void a_missing_namespace_is_a_loss_whatever_the_earlier_settings(void **state)
{
    (void)state;
    struct store *s = store_with((struct settings){0});
    struct shrink_loss loss = start(s, dun_slice_str(""));
    assert_false(loss.unsure);
    assert_string_equal(loss.name, "a");
    store_destroy(s);
}

/* An absent session is owed a message of each minute, which is far more than history_size. */
static void fill_backlog(struct store *s, struct shrink_census *census)
{
    struct bx x = {.store = s};
    bx_attach(&x);
    bx_subscribe(&x, 1, "jobs", 1, 1);
    for (uint32_t i = 0; i < 1000; i++) {
        bx_wait(&x, 60000);
        bx_publish(&x, "@t:jobs", 1, true);
        if (census != NULL)
            shrink_census_add(census, 0, dun_slice_str("@t:jobs"), x.now_ms, BX_PAYLOAD, false);
    }
}

static void backlogs_count_as_history(void **state)
{
    static const struct {
        uint64_t ttl_hours, own_kib;
        uint32_t size;
        bool loses;
    } t[] = {{100, 0, 9, false},
             {4, 0, 10, true},
             {14, 0, 10, false},
             {100, 100, 10, true},
             {100, 500, 10, false}};
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct store_namespace tree = bx_tree(10);
        struct dun_buf settings = {0};
        tree.history_ttl_ms = 100ULL * HOUR_MS;
        struct store *before = bx_store(tree, FX_BIG);
        fill_backlog(before, NULL);
        shrink_settings_write(before, &settings);
        tree.history_ttl_ms = t[i].ttl_hours * HOUR_MS;
        tree.max_memory = t[i].own_kib * KIB;
        tree.history_size = t[i].size;
        assert_int_equal(shrink_by_reload(before, &tree, 1).before != 0, t[i].loses);
        struct store *after = bx_store(tree, FX_BIG);
        struct shrink_census *census = shrink_census_begin(after, dun_buf_view(&settings));
        fill_backlog(after, census);
        assert_int_equal(shrink_census_end(census, 0).before != 0, t[i].loses);
        dun_buf_deinit(&settings);
        store_destroy(before);
        store_destroy(after);
    }
}

/* A burst on one topic, and then tiny messages on many, which every limit here keeps. */
static void fill_burst(struct store *s, struct shrink_census *census, bool is_owed)
{
    struct bx x = {.store = s};
    bx_attach(&x);
    if (is_owed) bx_subscribe(&x, 1, "jobs", 1, 1);
    for (uint32_t i = 0; i < 500; i++) {
        static const char data[5000] = "1";
        char channel[16] = "@t:jobs";
        struct store_op op = {0};
        if (i >= 200) (void)snprintf(channel, sizeof channel, "@t:%" PRIu32, i % 30);
        fx_publish_op(&op, channel, "1");
        if (i < 200) op.publish.data = dun_slice(data, sizeof data);
        bx_apply(&x, &op);
        if (census != NULL)
            shrink_census_add(census, 0, op.publish.channel, x.now_ms, op.publish.data.len, false);
    }
}

static void most_of_the_bytes_or_of_the_owed_messages_count_too(void **state)
{
    static const struct {
        uint32_t size_before, size_after;
        uint64_t own_kib;
        bool is_owed, loses;
    } t[] = {{150, 149, 0, true, false},
             {10, 10, 300, true, true},
             {10, 10, 900, true, false},
             {200, 10, 0, false, true}};
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct store_namespace tree = bx_tree(t[i].size_before);
        struct dun_buf settings = {0};
        struct store *before = bx_store(tree, FX_BIG);
        fill_burst(before, NULL, t[i].is_owed);
        shrink_settings_write(before, &settings);
        tree.max_memory = t[i].own_kib * KIB;
        tree.history_size = t[i].size_after;
        if ((shrink_by_reload(before, &tree, 1).before != 0) != t[i].loses)
            fail_msg("row %zu at a reload", i);
        struct store *after = bx_store(tree, FX_BIG);
        struct shrink_census *census = shrink_census_begin(after, dun_buf_view(&settings));
        fill_burst(after, census, t[i].is_owed);
        if ((shrink_census_end(census, 0).before != 0) != t[i].loses)
            fail_msg("row %zu at a start", i);
        dun_buf_deinit(&settings);
        store_destroy(before);
        store_destroy(after);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(backlogs_count_as_history),
        cmocka_unit_test(most_of_the_bytes_or_of_the_owed_messages_count_too),
        cmocka_unit_test(only_the_loss_of_most_unexpired_messages_counts),
        cmocka_unit_test(two_limits_below_one_message_keep_nothing),
        cmocka_unit_test(settings_that_are_cut_count_as_unknown),
        cmocka_unit_test(several_missing_namespaces_are_not_reported_as_one),
        cmocka_unit_test(a_missing_namespace_is_a_loss_whatever_the_earlier_settings),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
