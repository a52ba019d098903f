/* Claims of store/pattern/part.h. */
#include "store/pattern/part.h"
#include "tests/unit/store/fixture.h"

#define S(text) dun_slice_str(text)

/* Edges and voters of all releases must agree on these. */
static void a_name_holds_the_kind_the_partition_and_the_pattern(void **state)
{
    static const struct {
        const char *name;
        struct part part;
    } t[] = {{"+:a00k:+", {.index = 0}},
             {"+:h7f/t/#", {.index = PARTS_MAX - 1, .hides_hash = true}},
             {"+:a1ak:a/+/b", {.index = 26}},
             {"+:l00/t/+", {.is_layout = true}}};
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        uint8_t room[DUN_CHANNEL_MAX];
        struct part want = t[i].part, got;
        want.pattern = S(t[i].name + PART_PREFIX_LEN);
        assert_true(dun_slice_is(part_name(&want, room), t[i].name));
        assert_true(part_parse(S(t[i].name), &got) && dun_slice_eq(got.pattern, want.pattern));
        assert_true(got.index == want.index && got.hides_hash == want.hides_hash &&
                    got.is_layout == want.is_layout);
    }
}

static void other_names_are_refused(void **state)
{
    static const char *const t[] = {"",         "+:a00",    "-:a00k:+", "+:x00k:+",   "+:a80k:+",
                                    "+:a0Ak:+", "+:l01k:+", "+:a00k:a", "+:a00k:#/a", "+:a00#"};
    struct part part;
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(t); i++)
        if (part_parse(S(t[i]), &part)) fail_msg("%s", t[i]);
    assert_false(part_parse(dun_slice("+:a0\0k:+", 8), &part));
}

static void the_longest_pattern_fills_a_name(void **state)
{
    char pattern[PATTERN_IN_FEED_MAX + 1] = "k:+/";
    uint8_t room[DUN_CHANNEL_MAX];
    (void)state;
    memset(pattern + 4, 'a', PATTERN_IN_FEED_MAX - 4);
    struct part part = {.pattern = S(pattern)};
    struct dun_slice name = part_name(&part, room);
    assert_true(name.len == DUN_CHANNEL_MAX && part_parse(name, &part));
}

static void a_layout_is_read_as_it_was_written(void **state)
{
    struct part_layout l = {0}, got;
    (void)state;
    while (l.count < DUN_COUNT(l.epochs)) {
        l.epochs[l.count] = 0xf1e2d3c4b5a69788 - l.count;
        l.count++;
        struct store_msg *m = part_layout_message(S("+:l00k:+"), &l);
        assert_true(m->epoch == l.epochs[0] && m->seq == 1);
        assert_memory_equal(m->data.data, "\x88\x97\xa6\xb5\xc4\xd3\xe2\xf1", 8);
        assert_true(part_layout_read(m, &got) && got.count == l.count);
        assert_memory_equal(got.epochs, l.epochs, sizeof l.epochs);
        store_msg_unref(m);
    }
}

static void a_layout_of_another_size_is_refused(void **state)
{
    static const uint8_t bytes[8 * (PARTS_MAX + 2)];
    static const size_t sizes[] = {0, 7, 9, sizeof bytes};
    struct part_layout l;
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(sizes); i++)
        assert_false(part_layout_read(&(struct store_msg){.data = dun_slice(bytes, sizes[i])}, &l));
}

static void count_match(void *arg, void *count)
{
    (void)arg;
    ++*(uint32_t *)count;
}

static void a_set_finds_each_part_that_matches_once(void **state)
{
    static const char *const patterns[] = {"k:#",     "k:+",  "k:a/#", "k:+/+",
                                           "k:a#b/+", "/t/#", "/t/+/a"};
    static const char *const channels[] = {"k:a",   "k:a/b",   "k:+", "k:#",      "k:$a",   "k:+/#",
                                           "k:a/+", "k:a#b/c", "j:a", "/t/a:b/a", "/t/+/a", "/t"};
    enum { PARTS = 2 * DUN_COUNT(patterns) };
    struct store *s = fx_store();
    struct part_set set = {0};
    struct part parts[PARTS];
    uint32_t counts[PARTS];
    (void)state;
    for (size_t i = 0; i < PARTS; i++) {
        parts[i] = (struct part){.pattern = S(patterns[i / 2]), .hides_hash = i % 2 != 0};
        assert_null(part_set_find(&set, &parts[i]));
        part_set_add(&set, s, &parts[i], &counts[i]);
    }
    assert_true(part_matches(&parts[0], S("k:a#b")) && !part_matches(&parts[1], S("k:a#b")));
    for (size_t removed = 0; removed < PARTS; removed++) {
        for (size_t k = 0; k < DUN_COUNT(channels); k++) {
            memset(counts, 0, sizeof counts);
            part_set_match(&set, S(channels[k]), count_match, NULL);
            for (size_t i = 0; i < PARTS; i++)
                assert_int_equal(counts[i],
                                 i >= removed && part_matches(&parts[i], S(channels[k])));
        }
        assert_ptr_equal(part_set_find(&set, &parts[removed]), &counts[removed]);
        part_set_remove(&set, &parts[removed]);
    }
    part_set_deinit(&set);
    store_destroy(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_name_holds_the_kind_the_partition_and_the_pattern),
        cmocka_unit_test(other_names_are_refused),
        cmocka_unit_test(the_longest_pattern_fills_a_name),
        cmocka_unit_test(a_layout_is_read_as_it_was_written),
        cmocka_unit_test(a_layout_of_another_size_is_refused),
        cmocka_unit_test(a_set_finds_each_part_that_matches_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
