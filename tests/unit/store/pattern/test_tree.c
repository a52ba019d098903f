/* Claims of store/pattern/tree.h, and of the store about the history and the values of trees. */
#include "tests/unit/store/tree_fixture.h"

#include "store/internal_channels.h"
#include "store/recent.h"

static uint64_t seq_of(const struct store *s, const char *name)
{
    const struct store_channel *c = fx_channel(s, name);
    return c == NULL ? 0 : c->seq;
}

static void all_trees_of_a_group_share_one_counter(void **state)
{
    struct store *s = fx_tree_store();
    (void)state;
    assert_int_equal(fx_position(s, 0, "@t:a").seq, TREE_FIRST_SEQ);
    assert_true(fx_position(s, 0, "@t:a").absent);
    assert_true(fx_publish(s, 0, 1000, "@t:a", "1").created);
    assert_int_equal(fx_publish(s, 0, 1000, "plain", "1").seq, 1);
    assert_int_equal(fx_publish(s, 0, 1000, "@u:a", "1").seq, 3);
    struct store_result again = fx_publish(s, 0, 1000, "@t:a", "1");
    assert_true(again.seq == 4 && again.msg->prev_seq == 2 && !again.created);
    assert_int_equal(fx_position(s, 0, "@u:a").seq, 4);
    assert_int_equal(fx_read(s, 0, "@t:a", 1, 9), 2);
    assert_int_equal(fx_read(s, 0, "@t:a", 3, 9), 1);
    fx_epoch(s, 0, 20);
    again = fx_publish(s, 0, 1000, "@t:a", "1");
    assert_true(again.seq == 5 && again.epoch == 20);
    assert_int_equal(store_group_of(dun_slice_str("@t:a"), 64),
                     store_group_of(dun_slice_str("@t:+/b"), 64));
    store_destroy(s);
}

static void no_operation_publishes_to_a_pattern_or_past_the_history(void **state)
{
    static const char *const names[] = {"@t:a/#", "@t:+", "@t:a+", "@t:", "@t:a"};
    struct store_op op, decoded;
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(names); i++) {
        fx_publish_op(&op, names[i], "1");
        op.publish.options.skip_history = i + 1 == DUN_COUNT(names);
        struct dun_blob *blob = fx_blob(&op);
        assert_int_equal(store_op_decode(dun_blob_slice(blob), &decoded), DUN_E_MALFORMED);
        dun_blob_unref(blob);
    }
}

static void a_mark_moves_up_and_keeps_the_counter(void **state)
{
    static const char *const path[] = {"@t:a/b/c", "@t:a/b/#", "@t:a/#", "@t:#"};
    struct store *s = fx_tree_store();
    struct store_op idle;
    (void)state;
    fx_publish(s, 0, 1000, path[0], "1");
    for (size_t i = 1; i < DUN_COUNT(path); i++) {
        assert_int_equal(fx_position(s, 0, "@t:a/x").first_seq, i < 3 ? 2 : 3);
        assert_true(store_idle(s, 0, (uint64_t)i << 40, &idle));
        assert_false(fx_apply(s, 0, (uint64_t)i << 40, &idle).resync);
        assert_true(seq_of(s, path[i - 1]) == 0 && seq_of(s, path[i]) == 2);
        assert_int_equal(fx_read(s, 0, path[0], 1, 9), DUN_E_GONE);
        assert_int_equal(fx_read(s, 0, path[0], 2, 9), 0);
        store_check(s, 0);
    }
    assert_false(store_idle(s, 0, (uint64_t)9 << 40, &idle));
    fx_drop(s, 0, 0, "@t:#");
    assert_int_equal(fx_position(s, 0, "@u:a").first_seq, 2);
    const struct store_msg *m = fx_publish(s, 0, 0, path[0], "1").msg;
    assert_true(m->seq == 3 && m->prev_seq == 2 && m->prev_guessed);
    store_destroy(s);
}

static void the_longest_names_leave_marks_that_fit(void **state)
{
    static const struct {
        const char *begin, *end;
        char fill;
        size_t mark_len;
    } t[] = {{"@t:", "/a", 'x', 255}, {"@t:a/", "/", 'x', 6}, {"@t:", "//", 'x', 255},
             {"@t:", "", 'x', 4},     {"@t:", "", '/', 255},  {"@", ":a", 'x', 255},
             {"@", ":/", 'x', 255}};
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct store *s = fx_tree_store(), *copy = fx_tree_store();
        char name[DUN_CHANNEL_MAX + 1] = "";
        memset(name, t[i].fill, DUN_CHANNEL_MAX);
        memcpy(name, t[i].begin, strlen(t[i].begin));
        memcpy(name + DUN_CHANNEL_MAX - strlen(t[i].end), t[i].end, strlen(t[i].end) + 1);
        fx_publish(s, 0, 1000, name, "1");
        fx_drop(s, 0, 1000, name);
        const struct store_channel *mark = store_channel_of(dun_list_first(&s->groups[0].order));
        assert_int_equal(mark->name_len, t[i].mark_len);
        for (;; mark = store_channel_of(dun_list_first(&s->groups[0].order))) {
            struct log_range range = fx_range(1);
            struct tree_walk *w = tree_walk_create(dun_slice_str(name), &range);
            fx_copy_group(s, copy);
            assert_int_equal(fx_position(copy, 0, name).first_seq, 3);
            assert_int_equal(fx_finish(w, copy).position.first_seq, 3);
            tree_walk_destroy(w);
            if (tree_is_root_mark(mark)) break;
            fx_drop(s, 0, 1000, mark->name);
        }
        store_destroy(s);
        store_destroy(copy);
    }
}

static void history_size_applies_once_messages_are_not_young(void **state)
{
    struct store *s = fx_tree_store(), *copy = fx_tree_store();
    (void)state;
    for (uint32_t i = 0; i < 3000; i++)
        fx_publish(s, 0, i < 2900 ? 1000 : 5000, i % 2 == 0 ? "@small:a" : "@small:b", "1");
    store_trim(s, 0, 1000 + STORE_YOUNG_MS - 1);
    fx_copy_group(s, copy);
    struct store *const both[] = {s, copy};
    for (size_t i = 0; i < DUN_COUNT(both); i++) {
        assert_int_equal(fx_stats(both[i]).messages, 3000);
        store_trim(both[i], 0, 1000 + STORE_YOUNG_MS);
        assert_int_equal(fx_stats(both[i]).messages, 100);
        store_trim(both[i], 0, 5000 + STORE_YOUNG_MS);
        assert_int_equal(fx_stats(both[i]).messages, 2 * FX_SMALL_SIZE);
        fx_publish(both[i], 0, 5000 + STORE_YOUNG_MS, "@small:a", "1");
        assert_int_equal(fx_channel(both[i], "@small:a")->count, FX_SMALL_SIZE);
        store_check(both[i], 0);
    }
    store_destroy(s);
    store_destroy(copy);
}

static void after_a_trim_only_young_messages_exceed_history_size(void **state)
{
    struct store *s = fx_tree_store();
    struct dun_prng p;
    uint64_t now_ms = 0, spared = 0;
    (void)state;
    dun_prng_seed(&p, 1);
    for (uint32_t round = 0; round < 1000; round++) {
        char name[] = {'@', 's', 'm', 'a', 'l', 'l', ':', (char)dun_prng_range(&p, 'a', 'd'), 0};
        for (uint64_t n = dun_prng_range(&p, 0, 6); n > 0; n--)
            fx_publish(s, 0, now_ms, name, "1");
        for (uint64_t n = round % 20 == 0 ? 150 : 0; n > 0; n--)
            fx_publish(s, 0, now_ms, "@unknown:a", "1"); /* leaves empty blocks */
        now_ms += dun_prng_range(&p, 0, 4000);
        if (dun_prng_chance(&p, 500000)) continue;
        store_trim(s, 0, now_ms);
        DUN_LIST_EACH (c, &s->groups[0].order, const struct store_channel, order) {
            if (c->count <= FX_SMALL_SIZE) continue;
            assert_true(store_is_young(store_channel_at(c, 0)->time_ms, now_ms));
            spared++;
        }
    }
    assert_true(spared > 100);
    store_destroy(s);
}

static void young_messages_yield_to_the_memory_limit(void **state)
{
    struct store_config c = fx_tree_config();
    c.max_memory = 20000;
    struct store *s = fx_tree_create(&c);
    (void)state;
    for (uint32_t i = 0; i < 1000; i++)
        fx_publish(s, 0, 1000, "@small:a", "1");
    assert_true(fx_stats(s).bytes <= c.max_memory && fx_position(s, 0, "@small:a").evicted);
    store_check(s, 0);
    store_destroy(s);
}

static void a_value_outlasts_newer_messages_that_are_not_kept(void **state)
{
    struct store *s = fx_tree_store(), *copy = fx_tree_store();
    (void)state;
    fx_keep(s, 1000, "@t:a", "kept");
    fx_publish(s, 0, 2000, "@t:a", "plain");
    store_trim(s, 0, 2000 + FX_TREE_TTL_MS);
    fx_drop(s, 0, 3000, "@t:a");
    fx_copy_group(s, copy);
    const struct store_msg *m = store_value_of(&copy->groups[0].values, fx_channel(copy, "@t:a"));
    assert_true(dun_slice_is(m->data, "kept") && m->seq == 2 && m->time_ms == 1000);
    assert_int_equal(fx_read(copy, 0, "@t:a", 1, 9), DUN_E_GONE);
    fx_publish(copy, 0, 3000, STORE_REMOVE_PREFIX "0", "@t:a");
    assert_int_equal(fx_stats(copy).values, 0);
    store_check(copy, 0);
    store_destroy(s);
    store_destroy(copy);
}

/* ---- streams ---- */

static void the_digest_tells_marks_and_values_apart(void **state)
{
    uint64_t digests[4];
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(digests); i++) {
        struct store *s = fx_tree_store();
        for (size_t k = 0; k < 2; k++)
            if (k == i)
                fx_keep(s, 1000, "@t:a/b", "1");
            else
                fx_publish(s, 0, 1000, "@t:a/b", "1");
        fx_drop(s, 0, 1000, "@t:a/b");
        if (i == 3) fx_drop(s, 0, 1000, "@t:a/#");
        digests[i] = store_digest(s, 0);
        for (size_t k = 0; k < i; k++)
            assert_int_not_equal(digests[k], digests[i]);
        store_destroy(s);
    }
}

/* A stream of one channel, with a value or a message if `record` says so. */
struct stream_row {
    dun_err want;
    const char *name;
    uint64_t epoch, seq;
    enum store_record record;
    uint32_t elements;
    uint64_t first, second; /* a value's seq and time, or a message's seq and previous seq */
};

static void write_numbers(struct dun_buf *b, const uint64_t *numbers, size_t count)
{
    for (size_t i = 0; i < count; i++)
        mp_write_uint(b, numbers[i]);
}

static void begin_record(struct dun_buf *b, enum store_record type, uint32_t elements,
                         const char *name)
{
    mp_write_uint(b, type);
    mp_write_array(b, elements);
    if (name != NULL) mp_write_bytes(b, dun_slice_str(name));
}

static struct dun_buf stream_of(const struct stream_row *row)
{
    struct dun_buf b = {0};
    begin_record(&b, STORE_RECORD_HEAD, 6, NULL);
    write_numbers(&b, (const uint64_t[]){STORE_STREAM_VERSION, 1, 8, 7, 1000, 0}, 6);
    begin_record(&b, STORE_RECORD_CHANNEL, STORE_CHANNEL_ELEMENTS, row->name);
    write_numbers(&b, (const uint64_t[]){row->epoch, row->seq, 500}, 3);
    mp_write_bool(&b, false);
    if (row->elements != 0) {
        bool value = row->record == STORE_RECORD_VALUE;
        begin_record(&b, row->record, row->elements, row->name);
        if (value) write_numbers(&b, (const uint64_t[]){7, 0}, 2);
        if (!value) write_numbers(&b, (const uint64_t[]){row->first, 7, 500}, 3);
        for (size_t i = 0; i < 3; i++)
            mp_write_bytes(&b, dun_slice_str(i == 0 ? "1" : ""));
        if (row->elements == 8 && value) mp_write_uint(&b, row->first);
        if (row->elements == 8) mp_write_uint(&b, row->second);
    }
    begin_record(&b, STORE_RECORD_END, 0, NULL);
    store_checksum_append(&b, 0);
    return b;
}

static void a_malformed_stream_of_a_tree_is_refused(void **state)
{
    static const struct stream_row t[] = {
        {DUN_OK, "@t:a", 7, 5, STORE_RECORD_END, 0, 0, 0},
        {DUN_OK, "@t:#", 7, 5, STORE_RECORD_END, 0, 0, 0},
        {DUN_OK, "@t:/#", 7, 5, STORE_RECORD_END, 0, 0, 0},
        {DUN_E_MALFORMED, "@t:a", 8, 5, STORE_RECORD_END, 0, 0, 0},
        {DUN_E_MALFORMED, "@t:a", 7, 1, STORE_RECORD_END, 0, 0, 0},
        {DUN_E_MALFORMED, "@t:", 7, 5, STORE_RECORD_END, 0, 0, 0},
        {DUN_E_MALFORMED, "@t:a#", 7, 5, STORE_RECORD_END, 0, 0, 0},
        {DUN_E_MALFORMED, "@t:+/#", 7, 5, STORE_RECORD_END, 0, 0, 0},
        {DUN_E_MALFORMED, "@t:#/#", 7, 5, STORE_RECORD_END, 0, 0, 0},
        {DUN_OK, "@t:a", 7, 5, STORE_RECORD_VALUE, 8, 3, 400},
        {DUN_E_MALFORMED, "@t:a", 7, 5, STORE_RECORD_VALUE, 6, 0, 0},
        {DUN_E_MALFORMED, "@t:a", 7, 5, STORE_RECORD_VALUE, 8, 0, 400},
        {DUN_E_MALFORMED, "@t:a", 7, 5, STORE_RECORD_VALUE, 8, 6, 400},
        {DUN_E_MALFORMED, "@t:a", 7, 5, STORE_RECORD_VALUE, 8, 3, 501},
        {DUN_E_MALFORMED, "@t:#", 7, 5, STORE_RECORD_VALUE, 8, 3, 400},
        {DUN_E_MALFORMED, "a", 7, 5, STORE_RECORD_VALUE, 8, 5, 500},
        {DUN_OK, "@t:a", 7, 5, STORE_RECORD_MESSAGE, 8, 5, 2},
        {DUN_E_MALFORMED, "@t:a", 7, 5, STORE_RECORD_MESSAGE, 7, 5, 0},
        {DUN_E_MALFORMED, "@t:a", 7, 5, STORE_RECORD_MESSAGE, 8, 5, 5},
        {DUN_E_MALFORMED, "@t:a", 7, 5, STORE_RECORD_MESSAGE, 8, 6, 2},
        {DUN_E_MALFORMED, "@t:#", 7, 5, STORE_RECORD_MESSAGE, 8, 5, 2},
        {DUN_E_MALFORMED, "a", 7, 5, STORE_RECORD_MESSAGE, 8, 5, 2}};
    struct store *s = fx_tree_store();
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct dun_buf b = stream_of(&t[i]);
        if (fx_restore(s, 0, dun_buf_view(&b)) != t[i].want) fail_msg("row %zu", i);
        store_check(s, 0);
        dun_buf_deinit(&b);
    }
    store_destroy(s);
}

static bool contradicts(struct store *later, struct store *s)
{
    struct dun_buf snapshot = fx_snapshot(later, 0);
    struct store_stream_in *in = store_stream_in_create(s);
    assert_int_equal(store_stream_in_add(in, dun_buf_view(&snapshot)), DUN_OK);
    bool found = store_stream_in_contradicts(in, 0);
    store_stream_in_destroy(in);
    dun_buf_deinit(&snapshot);
    return found;
}

static void a_drop_contradicts_nothing_but_a_lost_message_does(void **state)
{
    struct store *s = fx_tree_store(), *later = fx_tree_store();
    (void)state;
    fx_publish(s, 0, 1000, "@t:a/b", "1");
    assert_true(contradicts(later, s));
    fx_copy_group(s, later);
    fx_drop(later, 0, 2000, "@t:a/b");
    assert_false(contradicts(later, s));
    fx_copy_group(later, s);
    fx_drop(later, 0, 3000, "@t:a/#");
    assert_false(contradicts(later, s));
    fx_publish(s, 0, 2000, "@t:a/b", "1");
    assert_true(contradicts(later, s));
    store_destroy(s);
    store_destroy(later);
}

/* This is the store of `dunlin store salvage`. */
static void a_store_without_the_configuration_keeps_every_namespace(void **state)
{
    static const char *const names[] = {"plain", "@t:a", "@u:a"};
    struct store_config c = fx_tree_config();
    c.namespaces = &(struct store_namespace){.history_size = 1000, .history_ttl_ms = 60000};
    c.namespace_count = 1;
    c.adds_namespaces = true;
    struct store *s = fx_tree_store(), *salvage = fx_tree_create(&c);
    (void)state;
    for (uint32_t i = 0; i < 30; i++)
        fx_publish(s, 0, 1000 + i, names[i % 3], "1");
    fx_copy_group(s, salvage);
    assert_int_equal(fx_stats(salvage).messages, 30);
    for (uint32_t i = 0; i < 300; i++)
        fx_publish(salvage, 0, 2000, names[i % 3], "1");
    fx_drop(salvage, 0, 2000, "@t:a");
    assert_int_equal(fx_stats(salvage).messages, 220);
    store_check(salvage, 0);
    store_destroy(s);
    store_destroy(salvage);
}

static void a_lower_mark_in_the_place_of_one_that_moved_up_contradicts_nothing(void **state)
{
    struct store *s = fx_tree_store(), *later = fx_tree_store();
    (void)state;
    fx_publish(s, 0, 1000, "@t:a/old", "1"); /* a value may keep it for longer */
    fx_publish(s, 0, 1000, "@t:a/new", "1");
    fx_drop(s, 0, 2000, "@t:a/new");
    fx_copy_group(s, later);
    fx_drop(later, 0, 3000, "@t:a/#");
    fx_drop(later, 0, 4000, "@t:a/old");
    assert_true(seq_of(later, "@t:a/#") < seq_of(s, "@t:a/#"));
    assert_false(contradicts(later, s));
    store_destroy(s);
    store_destroy(later);
}

static void a_drop_makes_room_in_a_crowded_group(void **state)
{
    struct store_config c = fx_tree_config();
    c.channels_max = 16;
    struct store *s = fx_tree_create(&c);
    char names[16][32];
    (void)state;
    for (uint32_t i = 0; i < 16; i++) {
        (void)snprintf(names[i], sizeof names[i], "@t:devices/%u/temp", i);
        fx_publish(s, 0, 1000, names[i], "1");
    }
    assert_int_equal(fx_publish(s, 0, 1000, "@t:new", "1").err, DUN_E_FULL);
    for (uint32_t i = 0; i < 4; i++)
        fx_drop(s, 0, 2000, names[i]);
    assert_int_equal(fx_publish(s, 0, 2000, "@t:new", "1").err, DUN_OK);
    assert_int_equal(seq_of(s, "@t:#"), 4);
    assert_int_equal(seq_of(s, "@t:devices/3/#"), 5); /* the group was no longer crowded */
    store_check(s, 0);
    store_destroy(s);
}

static void an_operator_sees_no_marks(void **state)
{
    static struct store_recent listed;
    struct store *s = fx_tree_store(), *copy = fx_tree_store();
    (void)state;
    fx_publish(s, 0, 1000, "@t:stays", "1");
    fx_publish(s, 0, 1000, "@t:a/b", "1");
    fx_drop(s, 0, 2000, "@t:a/b");
    fx_copy_group(s, copy);
    store_recent_add(copy, 0, &listed);
    assert_true(listed.count == 1 && !listed.cut);
    assert_int_equal(fx_stats(copy).channels, 1);
    fx_drop(s, 0, 2000, "@t:stays");
    fx_drop(s, 0, 2000, "@t:a/#");
    assert_int_equal(fx_stats(s).channels, 0);
    assert_false(store_has_messages(s, 0));
    store_destroy(s);
    store_destroy(copy);
}

static void a_history_that_is_turned_off_spares_nothing(void **state)
{
    const struct store_namespace off[] = {{.name = ""}, {.name = "@t", .history_ttl_ms = 60000}};
    struct store *s = fx_tree_store();
    (void)state;
    fx_publish(s, 0, 1000, "@t:a", "1");
    assert_int_equal(store_set_namespaces(s, off, DUN_COUNT(off)), DUN_OK);
    store_trim(s, 0, 1000);
    fx_publish(s, 0, 1000, "@t:a", "1");
    assert_int_equal(fx_stats(s).messages, 0);
    store_check(s, 0);
    store_destroy(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(all_trees_of_a_group_share_one_counter),
        cmocka_unit_test(no_operation_publishes_to_a_pattern_or_past_the_history),
        cmocka_unit_test(a_mark_moves_up_and_keeps_the_counter),
        cmocka_unit_test(the_longest_names_leave_marks_that_fit),
        cmocka_unit_test(history_size_applies_once_messages_are_not_young),
        cmocka_unit_test(after_a_trim_only_young_messages_exceed_history_size),
        cmocka_unit_test(young_messages_yield_to_the_memory_limit),
        cmocka_unit_test(a_value_outlasts_newer_messages_that_are_not_kept),
        cmocka_unit_test(the_digest_tells_marks_and_values_apart),
        cmocka_unit_test(a_malformed_stream_of_a_tree_is_refused),
        cmocka_unit_test(a_drop_contradicts_nothing_but_a_lost_message_does),
        cmocka_unit_test(a_store_without_the_configuration_keeps_every_namespace),
        cmocka_unit_test(a_lower_mark_in_the_place_of_one_that_moved_up_contradicts_nothing),
        cmocka_unit_test(a_drop_makes_room_in_a_crowded_group),
        cmocka_unit_test(an_operator_sees_no_marks),
        cmocka_unit_test(a_history_that_is_turned_off_spares_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
