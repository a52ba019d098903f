/* Claims of store/pattern/tree_index.h, which the store's operations drive here. */
#include "tests/unit/store/tree_fixture.h"

#include "store/internal_channels.h"
#include "store/pattern/tree_index.h"

static uint64_t measure_of(const struct store_channel *c, enum tree_measure measure)
{
    return measure == TREE_NEWEST ? c->seq : store_channel_floor(c);
}

static const struct store_channel *seek_in_list(const struct store_group *g, struct dun_slice name,
                                                bool inclusive, struct tree_filter filter)
{
    const struct store_channel *first = NULL;
    DUN_LIST_EACH (c, &g->order, const struct store_channel, order) {
        int order = pattern_compare(store_channel_name(c), name);
        if (!c->in_tree || order < 0 || (order == 0 && !inclusive)) continue;
        if (measure_of(c, filter.measure) <= filter.seq) continue;
        if (first == NULL || pattern_compare(store_channel_name(c), store_channel_name(first)) < 0)
            first = c;
    }
    return first;
}

static void change_at_random(struct store *s, struct dun_prng *p, uint64_t now_ms)
{
    struct fx_name name = fx_random_name(p, dun_prng_chance(p, 800000) ? "@t:" : "@u:", false);
    const struct store_channel *oldest = store_channel_of(dun_list_first(&s->groups[0].order));
    uint64_t kind = dun_prng_range(p, 0, 9);
    if (kind < 4) {
        fx_publish(s, 0, now_ms, name.text, "1");
    } else if (kind == 4) {
        fx_keep(s, now_ms, name.text, "1");
    } else if (kind == 5 || oldest == NULL) {
        fx_drop(s, 0, now_ms, name.text);
    } else {
        fx_publish(s, 0, now_ms, STORE_REMOVE_PREFIX "0", oldest->name);
        if (tree_is_root_mark(oldest)) fx_drop(s, 0, now_ms, name.text);
        fx_drop(s, 0, now_ms, oldest->name);
    }
    store_trim(s, 0, now_ms);
}

static void a_search_finds_what_a_plain_list_has(void **state)
{
    struct store *s = fx_tree_store();
    const struct store_group *g = &s->groups[0];
    struct dun_prng p;
    uint32_t found = 0;
    (void)state;
    dun_prng_seed(&p, 1);
    for (uint64_t round = 1; round <= 2000; round++) {
        change_at_random(s, &p, round * 200);
        store_check(s, 0);
        struct fx_name text = fx_random_name(&p, "@t:", true);
        struct dun_slice name = dun_slice_str(text.text);
        struct tree_filter filter = {
            .measure = (enum tree_measure)dun_prng_range(&p, 0, TREE_MEASURES - 1),
            .seq = dun_prng_range(&p, 0, tree_head(g))};
        bool inclusive = round % 2 == 0;
        const struct store_channel *c = tree_index_seek(&g->tree, name, inclusive, filter);
        assert_ptr_equal(c, seek_in_list(g, name, inclusive, filter));
        if (c == NULL) continue;
        assert_ptr_equal(tree_index_next(c, filter),
                         seek_in_list(g, store_channel_name(c), false, filter));
        found++;
    }
    assert_true(found > 1000);
    store_destroy(s);
}

static void traits_skip_no_match(void **state)
{
    struct store *s = fx_tree_store();
    const struct store_group *g = &s->groups[0];
    struct dun_prng p;
    uint32_t found = 0, skipped = 0;
    (void)state;
    dun_prng_seed(&p, 2);
    for (uint64_t round = 1; round <= 2000; round++) {
        change_at_random(s, &p, round * 200);
        struct fx_name text = fx_random_name(&p, "@t:", true);
        struct dun_slice pattern = dun_slice_str(text.text), root = dun_slice_str("@t:");
        bool valued = round % 2 == 0;
        struct tree_filter plain = {.seq = dun_prng_range(&p, 0, tree_head(g))}, filter = plain;
        filter.traits = tree_traits_wanted(pattern, valued);
        const struct store_channel *next = tree_index_seek(&g->tree, root, true, filter);
        for (const struct store_channel *c = tree_index_seek(&g->tree, root, true, plain);
             c != NULL; c = tree_index_next(c, plain)) {
            bool wanted =
                (c->valued || !valued) && (tree_is_mark(c) || fx_contains(text.text, c->name));
            assert_true(c == next || !wanted);
            found += wanted;
            skipped += c != next;
            if (c == next) next = tree_index_next(c, filter);
        }
        assert_null(next);
    }
    assert_true(found > 1000 && skipped > 1000);
    store_destroy(s);
}

static void a_sparse_pattern_visits_few_channels(void **state)
{
    enum { DEVICES = 50000 };
    static const char *const patterns[] = {"@t:devices/+/alarm", "@t:+/+/alarm/#", "@t:devices/+"};
    struct store *s = fx_tree_store();
    struct log_range range = fx_range(0);
    char name[48];
    (void)state;
    for (uint32_t i = 0; i < DEVICES; i++) {
        (void)snprintf(name, sizeof name, "@t:devices/%u/temp", i);
        fx_keep(s, 1000, name, "1");
    }
    fx_keep(s, 1000, "@t:devices/777/alarm", "1");
    range.round = LOG_ROUND_VALUES;
    for (size_t i = 0; i < DUN_COUNT(patterns); i++) {
        struct tree_walk *w = tree_walk_create(dun_slice_str(patterns[i]), &range);
        uint64_t work = 0;
        while (!tree_walk_step(w, s, 0, &work))
            continue;
        assert_int_equal(tree_walk_page(w).count, i < 2);
        assert_in_range(work, 1, DEVICES / 50);
        tree_walk_destroy(w);
    }
    store_destroy(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_search_finds_what_a_plain_list_has),
                                       cmocka_unit_test(traits_skip_no_match),
                                       cmocka_unit_test(a_sparse_pattern_visits_few_channels)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
