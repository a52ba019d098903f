/* Claims of store/pattern/tree_walk.h, checked against a plain list of all that was published. */
#include "tests/unit/store/tree_fixture.h"

#include "store/internal_channels.h"

enum { MESSAGES_MAX = 4000 };

struct world {
    struct store *store;
    struct dun_prng prng;
    uint64_t now_ms, head;
    bool drops;
    uint32_t pages, losses, long_walks;
    struct fx_name channels[MESSAGES_MAX]; /* by seq */
};

static bool one_in(struct world *w, uint64_t n)
{
    return dun_prng_range(&w->prng, 1, n) == 1;
}

static void publish(struct world *w)
{
    struct fx_name name = fx_random_name(&w->prng, one_in(w, 8) ? "@u:" : "@t:", false);
    if (w->head + 1 == MESSAGES_MAX) return;
    w->channels[++w->head] = name;
    struct store_result r = one_in(w, 4) ? fx_keep(w->store, w->now_ms, name.text, "12")
                                         : fx_publish(w->store, 0, w->now_ms, name.text, "12");
    assert_int_equal(r.seq, w->head);
}

/* Removes the history of a channel, drops it, or moves the mark beside it up. */
static void lose(struct world *w)
{
    struct fx_name name = w->channels[dun_prng_range(&w->prng, 2, w->head)];
    char *slash = strrchr(name.text, '/');
    if (!w->drops) {
        fx_publish(w->store, 0, w->now_ms, STORE_REMOVE_PREFIX "0", name.text);
        return;
    }
    fx_drop(w->store, 0, w->now_ms, name.text);
    if (slash == NULL || !one_in(w, 3)) return;
    memcpy(slash, "/#", 3);
    fx_drop(w->store, 0, w->now_ms, name.text);
}

static bool is_retained(const struct world *w, uint64_t seq)
{
    const struct store_channel *c = fx_channel(w->store, w->channels[seq].text);
    return c != NULL && seq > store_channel_floor(c);
}

/* Returns the highest matching seq that the store has lost, or 0. */
static uint64_t last_loss(const struct world *w, const char *name)
{
    uint64_t seq = w->head;
    while (seq > 1 && (!fx_contains(name, w->channels[seq].text) || is_retained(w, seq)))
        seq--;
    return seq > 1 ? seq : 0;
}

static void check_messages(const struct world *w, const char *name, const struct log_range *range,
                           const struct log_page *page)
{
    uint32_t count = 0;
    uint64_t before = range->after;
    for (uint64_t seq = range->after + 1; seq <= page->position.seq; seq++) {
        if (!fx_contains(name, w->channels[seq].text)) continue;
        assert_true(count < page->count);
        const struct store_msg *m = page->msgs[count++];
        assert_int_equal(m->seq, seq);
        assert_true(m->prev_seq <= before && strcmp(m->channel, name) == 0);
        assert_true(dun_slice_is(store_msg_origin(m), w->channels[seq].text));
        before = seq;
    }
    assert_int_equal(count, page->count);
    assert_true(count <= range->count_max && count <= range->bytes_max / 2 + 1);
    bool full = count == range->count_max || 2 * count > range->bytes_max;
    assert_true(full ? page->position.seq <= range->last : page->position.seq == range->last);
}

/* The store may change between the steps. */
static void walk_once(struct world *w)
{
    struct fx_name name = fx_random_name(&w->prng, "@t:", !one_in(w, 5));
    uint64_t lost_before = last_loss(w, name.text);
    struct log_range range = fx_range(dun_prng_range(&w->prng, 1, w->head));
    if (lost_before != 0 && one_in(w, 2)) range.after = lost_before - one_in(w, 3);
    range.last = one_in(w, 2) ? w->head : dun_prng_range(&w->prng, range.after, w->head);
    if (one_in(w, 3)) range.count_max = (uint32_t)dun_prng_range(&w->prng, 1, 20);
    if (one_in(w, 5)) range.bytes_max = (uint32_t)dun_prng_range(&w->prng, 0, 40);
    struct tree_walk *walk = tree_walk_create(dun_slice_str(name.text), &range);
    uint32_t steps = 1;
    for (; !fx_step(walk, w->store); steps++) {
        if (one_in(w, 4)) publish(w);
        if (one_in(w, 12)) lose(w);
    }
    struct log_page page = tree_walk_page(walk);
    uint64_t told = page.position.first_seq - 1;
    assert_true(told >= lost_before && told >= range.after);
    if (told == range.after) {
        check_messages(w, name.text, &range, &page);
        w->pages += page.count != 0;
    } else {
        /* Only a mark may report the loss of a message that does not match. */
        assert_true(page.count == 0 && !is_retained(w, told));
        assert_true(w->drops || fx_contains(name.text, w->channels[told].text));
        w->losses++;
    }
    w->long_walks += steps > 3;
    tree_walk_destroy(walk);
}

/* Reads a round of values, page by page. */
static void round_once(struct world *w)
{
    struct fx_name name = fx_random_name(&w->prng, "@t:", true), last = {""};
    struct log_range range = fx_range(0);
    const struct store_group *g = &w->store->groups[0];
    uint32_t missing = 0;
    range.round = LOG_ROUND_VALUES;
    range.last = dun_prng_range(&w->prng, 1, w->head);
    range.count_max = (uint32_t)dun_prng_range(&w->prng, 1, 20);
    for (const struct store_value *v = NULL; (v = store_values_next(&g->values, v)) != NULL;)
        missing += v->msg->seq <= range.last && fx_contains(name.text, v->channel->name);
    for (bool more = true; more; range.after_name = dun_slice_str(last.text)) {
        struct tree_walk *walk = tree_walk_create(dun_slice_str(name.text), &range);
        struct log_page page = fx_finish(walk, w->store);
        for (uint32_t i = 0; i < page.count; i++, missing--) {
            const struct store_msg *m = page.msgs[i];
            assert_true(pattern_compare(dun_slice_str(last.text), store_msg_origin(m)) < 0);
            last = w->channels[m->seq];
            assert_true(fx_contains(name.text, last.text) && m->seq <= range.last);
            assert_int_equal(store_value_of(&g->values, fx_channel(w->store, last.text))->seq,
                             m->seq);
        }
        more = page.position.partial;
        assert_true(!more || page.count == range.count_max);
        tree_walk_destroy(walk);
    }
    assert_int_equal(missing, 0);
}

static void a_page_has_every_match_or_reports_the_loss(void **state)
{
    static struct world w;
    (void)state;
    for (uint64_t seed = 1; seed <= 4; seed++) {
        w = (struct world){.store = fx_tree_store(), .head = 1, .drops = seed % 2 == 0};
        dun_prng_seed(&w.prng, seed);
        for (uint32_t round = 0; round < 250; round++) {
            w.now_ms += 300;
            for (uint32_t i = 0; i < 12; i++)
                publish(&w);
            store_trim(w.store, 0, w.now_ms);
            if (one_in(&w, 8)) lose(&w);
            if (round % 100 == 99) fx_copy_group(w.store, w.store);
            for (uint32_t i = 0; i < 4; i++)
                walk_once(&w);
            round_once(&w);
        }
        print_message("pages=%u losses=%u long_walks=%u\n", w.pages, w.losses, w.long_walks);
        assert_true(w.pages > 100 && w.losses > 50 && w.long_walks > 20);
        store_check(w.store, 0);
        store_destroy(w.store);
    }
}

static struct store_position position_of(const struct store *s, const char *name,
                                         struct log_range range, uint32_t count)
{
    struct tree_walk *w = tree_walk_create(dun_slice_str(name), &range);
    struct log_page page = fx_finish(w, s);
    assert_int_equal(page.count, count);
    tree_walk_destroy(w);
    return page.position;
}

static void a_mark_is_a_loss_only_where_it_may_hide_a_match(void **state)
{
    static const struct {
        const char *name;
        bool lost;
    } t[] = {{"@t:a/b/c", true}, {"@t:a/b/x", true},    {"@t:+/+/x/y", true},
             {"@t:#", true},     {"@t:a/b/old", false}, {"@t:a/+", false},
             {"@t:a/b", false},  {"@t:a/c/#", false},   {"@u:#", false}};
    struct store *s = fx_tree_store();
    (void)state;
    fx_publish(s, 0, 1000, "@t:a/b/old", "1");
    fx_publish(s, 0, 1000, "@t:a/b/c", "1");
    fx_drop(s, 0, 1000, "@t:a/b/c");
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct store_position pos = position_of(s, t[i].name, fx_range(2), 0);
        if (pos.forgotten != t[i].lost || pos.first_seq != 3U + t[i].lost)
            fail_msg("%s", t[i].name);
        assert_int_equal(position_of(s, t[i].name, fx_range(3), 0).first_seq, 4);
    }
    fx_publish(s, 0, 1000, "@t:a/b/x", "1");
    assert_true(position_of(s, "@t:a/b/x", fx_range(2), 0).forgotten);
    store_destroy(s);
}

static void a_round_of_the_newest_has_a_loss_only_if_one_of_those_is_gone(void **state)
{
    struct store *s = fx_tree_store();
    struct log_range newest = fx_range(1), check;
    (void)state;
    newest.round = LOG_ROUND_NEWEST;
    check = newest;
    check.count_max = 0;
    fx_keep(s, 1000, "@t:a/kept", "1");
    fx_publish(s, 0, 1000, "@t:a/busy", "1");
    fx_publish(s, 0, 1000, "@t:b/gone", "1");
    fx_publish(s, 0, 2000, "@t:a/busy", "1");
    store_trim(s, 0, 1000 + FX_TREE_TTL_MS);
    assert_int_equal(position_of(s, "@t:a/+", newest, 2).first_seq, 2);
    assert_int_equal(position_of(s, "@t:a/+", check, 0).first_seq, 2);
    assert_int_equal(position_of(s, "@t:#", newest, 0).first_seq, 5);
    assert_int_equal(position_of(s, "@t:#", check, 0).first_seq, 5);
    store_destroy(s);
}

static void a_walk_notices_another_epoch_a_lag_and_a_snapshot(void **state)
{
    struct store *s = fx_tree_store(), *donor = fx_tree_store();
    struct log_range range = fx_range(1);
    (void)state;
    fx_publish(donor, 0, 1000, "@t:a", "1");
    range.last = 2;
    assert_int_equal(position_of(s, "@t:#", range, 0).epoch, 0);

    /* The first step finds no message, and the group that comes next has no loss. */
    fx_copy_group(donor, s);
    store_trim(s, 0, 1000 + FX_TREE_TTL_MS);
    struct tree_walk *w = tree_walk_create(dun_slice_str("@t:#"), &range);
    assert_false(fx_step(w, s));
    fx_copy_group(donor, s);
    assert_int_equal(fx_finish(w, s).count, 1);
    tree_walk_destroy(w);

    w = tree_walk_create(dun_slice_str("@t:#"), &range);
    assert_false(fx_step(w, s));
    fx_epoch(s, 0, 20);
    struct log_page page = fx_finish(w, s);
    assert_true(page.count == 0 && page.position.epoch == 20);
    tree_walk_destroy(w);
    store_destroy(s);
    store_destroy(donor);
}

static void a_dropped_channel_that_returns_during_a_walk_still_has_its_loss(void **state)
{
    enum { LEVELS = 100 };
    char name[DUN_CHANNEL_MAX] = "@t:", other[DUN_CHANNEL_MAX];
    struct log_range range = fx_range(1);
    (void)state;
    for (size_t i = 0; i < LEVELS; i++)
        memcpy(name + 3 + 2 * i, i + 1 < LEVELS ? "a/" : "a\0", 3);
    for (uint32_t steps = 1, done = 0; !done; steps++) {
        struct store *s = fx_tree_store();
        fx_publish(s, 0, 1000, name, "1");
        fx_drop(s, 0, 1000, name);
        for (int len = 3 + 2 * (LEVELS - 1); len > 3; len -= 2) {
            (void)snprintf(other, sizeof other, "%.*s#", len, name);
            fx_drop(s, 0, 1000, other);
            other[len] = 'b'; /* a loss on each level, which the search has to skip */
            fx_publish(s, 0, 1000, other, "1");
        }
        store_trim(s, 0, 1000 + FX_TREE_TTL_MS);
        struct tree_walk *w = tree_walk_create(dun_slice_str(name), &range);
        for (uint32_t i = 0; i < steps; i++)
            done = fx_step(w, s);
        fx_publish(s, 0, 1000 + FX_TREE_TTL_MS, name, "1");
        assert_int_equal(fx_finish(w, s).position.first_seq, 3);
        tree_walk_destroy(w);
        store_destroy(s);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_page_has_every_match_or_reports_the_loss),
        cmocka_unit_test(a_mark_is_a_loss_only_where_it_may_hide_a_match),
        cmocka_unit_test(a_round_of_the_newest_has_a_loss_only_if_one_of_those_is_gone),
        cmocka_unit_test(a_walk_notices_another_epoch_a_lag_and_a_snapshot),
        cmocka_unit_test(a_dropped_channel_that_returns_during_a_walk_still_has_its_loss),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
