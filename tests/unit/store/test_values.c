/* Claims of store/values.h, and of the store about last values. */
#include "fixture.h"

#include "store/internal_channels.h"
#include "store/recent.h"
#include "store/state_memory.h"

static struct store_result keep_with(struct store *s, uint64_t time_ms, const char *channel,
                                     const char *data, struct store_publish_options options)
{
    struct store_op op;
    fx_publish_op(&op, channel, data);
    op.publish.options = options;
    op.publish.options.keep = true;
    struct store_result result = fx_apply(s, 0, time_ms, &op);
    store_check(s, 0);
    return result;
}

static void keep(struct store *s, uint64_t time_ms, const char *channel, const char *data,
                 uint64_t ttl_ms)
{
    struct store_publish_options options = {.value_ttl_ms = ttl_ms};
    assert_int_equal(keep_with(s, time_ms, channel, data, options).err, DUN_OK);
}

/* @want is NULL if the channel should have no message. */
static void expect_newest(const struct store *s, const char *channel, const char *want)
{
    struct store_msg *m = NULL;
    struct store_position pos = fx_position(s, 0, channel);
    uint32_t count = store_read_until(s, 0, dun_slice_str(channel), UINT64_MAX, &m, 1);
    assert_int_equal(count, want != NULL);
    assert_int_equal(fx_read(s, 0, channel, pos.seq - 1, 5), want != NULL ? 1 : DUN_E_GONE);
    assert_int_equal(pos.first_seq <= pos.seq, want != NULL);
    if (want != NULL) assert_true(dun_slice_is(m->data, want) && m->seq == pos.seq);
    store_msg_unref(m);
}

/* Does what a primary does each second. Returns false if it had nothing to propose. */
static bool clean_up(struct store *s, uint64_t now_ms)
{
    struct store_op op;
    store_trim(s, 0, now_ms);
    if (!store_idle(s, 0, now_ms, &op)) return false;
    fx_apply(s, 0, now_ms, &op);
    store_check(s, 0);
    return true;
}

static void a_value_outlasts_the_history_and_the_idle_time(void **state)
{
    struct store *s = fx_store();
    (void)state;
    keep(s, 1000, "short:a", "1", 0);
    keep(s, 1000, "short:a", "2", 0);
    keep(s, 1000, "unknown:a", "3", 0); /* this peer's settings play no part */
    assert_false(clean_up(s, (uint64_t)1 << 40));
    fx_drop(s, 0, 2000, "short:a"); /* as from a primary that looked before the publish */
    assert_int_equal(fx_stats(s).messages, 0);
    expect_newest(s, "short:a", "2");
    expect_newest(s, "unknown:a", "3");
    assert_int_equal(fx_read(s, 0, "short:a", 0, 5), DUN_E_GONE);
    assert_int_equal(fx_read(s, 0, "short:a", 2, 5), 0);
    assert_true(store_has_messages(s, 0));
    static struct store_recent listed;
    store_recent_add(s, 0, &listed);
    assert_true(listed.count == 2 && listed.rows[0].messages == 1 && !listed.cut);
    store_destroy(s);
}

static void a_value_is_not_evicted(void **state)
{
    static char large[20000];
    struct store_config c = fx_config();
    c.max_memory = 100000;
    struct store *s = fx_create(&c);
    (void)state;
    memset(large, '1', sizeof large - 1);
    keep(s, 1000, "a", "7", 0);
    for (int i = 0; i < 20; i++)
        fx_publish(s, 1, 2000, (char[]){(char)('b' + i), 0}, large);
    assert_true(fx_position(s, 0, "a").evicted);
    expect_newest(s, "a", "7");
    assert_true(fx_stats(s).bytes <= c.max_memory);
    store_destroy(s);
}

static void a_removal_or_a_plain_message_ends_a_value(void **state)
{
    struct store *s = fx_store();
    (void)state;
    keep(s, 1000, "none:a", "1", 0);
    keep(s, 1000, "none:b", "1", 0);
    fx_publish(s, 0, 1000, STORE_REMOVE_PREFIX "0", "none:a");
    fx_publish(s, 0, 1000, "none:b", "2");
    expect_newest(s, "none:a", NULL);
    expect_newest(s, "none:b", NULL);
    assert_int_equal(fx_stats(s).state_bytes, 0);
    store_destroy(s);
}

static void each_value_expires_by_its_own_lifetime(void **state)
{
    struct store *s = fx_store();
    (void)state;
    keep(s, 1000, "none:long", "1", 9000);
    keep(s, 1000, "none:ever", "1", 0);
    keep(s, 1000, "none:renewed", "1", 2000);
    keep(s, 2000, "none:short", "1", 2000);
    keep(s, 2500, "none:renewed", "2", 2000);
    assert_false(clean_up(s, 3999));
    assert_true(clean_up(s, 4000));
    expect_newest(s, "none:short", NULL);
    expect_newest(s, "none:renewed", "2");
    assert_true(clean_up(s, 10000));
    assert_int_equal(fx_stats(s).values, 1);
    expect_newest(s, "none:ever", "1");
    store_destroy(s);
}

static void a_full_store_takes_only_values_that_do_not_grow(void **state)
{
    static char larger[200];
    struct store_config c = fx_config();
    c.state_memory = 300;
    struct store *s = fx_create(&c);
    const struct store_publish_options full = {.state_full = true};
    (void)state;
    memset(larger, '1', sizeof larger - 1);
    assert_false(store_state_full(s));
    keep(s, 1000, "a", "9.9", 0);
    assert_true(store_state_full(s));
    assert_int_equal(keep_with(s, 1000, "a", "10.1", full).seq, 2);
    assert_int_equal(keep_with(s, 1000, "a", larger, full).err, DUN_E_STATE_FULL);
    assert_int_equal(keep_with(s, 1000, "b", "1", full).err, DUN_E_STATE_FULL);
    assert_int_equal(fx_stats(s).channels, 1);
    expect_newest(s, "a", "10.1");
    keep(s, 1000, "b", "1", 0); /* its origin had room, and all peers must decide alike */
    store_destroy(s);
}

static void a_stream_has_the_values_of_its_start(void **state)
{
    static char large[30000];
    char name[32];
    struct store *s = fx_store(), *copy = fx_store();
    (void)state;
    memset(large, '1', sizeof large - 1);
    for (uint32_t i = 0; i < 100; i++) {
        snprintf(name, sizeof name, "none:%u", i);
        keep(s, 1000 + i, name, large, (uint64_t)(i % 3) * 5000);
    }
    uint64_t digest = store_digest(s, 0), bytes = fx_stats(s).state_bytes;
    struct store_stream_out *out = store_stream_out_create(s, 0, 0);
    struct store_stream_in *in = store_stream_in_create(copy);
    store_stream_out_destroy(store_stream_out_create(s, 0, 0));
    keep(s, 2000, "none:99", "2", 0);
    while (!store_stream_out_ended(out)) {
        struct dun_blob *chunk =
            store_stream_out_next(out, &(struct store_stream_log){fx_no_op, NULL});
        assert_true(chunk->len < DUN_SNAPSHOT_CHUNK + 2 * sizeof large);
        assert_int_equal(store_stream_in_add(in, dun_blob_slice(chunk)), DUN_OK);
        dun_blob_unref(chunk);
    }
    store_stream_out_destroy(out);
    store_stream_in_install(in, 0);
    store_check(copy, 0);
    assert_int_equal(store_digest(copy, 0), digest);
    assert_int_equal(fx_stats(copy).state_bytes, bytes);
    expect_newest(copy, "none:99", large);
    assert_true(clean_up(copy, 7000));
    assert_int_equal(fx_stats(copy).values, 67);
    store_destroy(s);
    store_destroy(copy);
}

static void a_value_cannot_skip_the_history(void **state)
{
    struct store_op op, decoded;
    (void)state;
    fx_publish_op(&op, "a", "1");
    op.publish.options = (struct store_publish_options){.skip_history = true, .keep = true};
    struct dun_blob *blob = fx_blob(&op);
    assert_int_equal(store_op_decode(dun_blob_slice(blob), &decoded), DUN_E_MALFORMED);
    dun_blob_unref(blob);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_value_outlasts_the_history_and_the_idle_time),
        cmocka_unit_test(a_value_is_not_evicted),
        cmocka_unit_test(a_removal_or_a_plain_message_ends_a_value),
        cmocka_unit_test(each_value_expires_by_its_own_lifetime),
        cmocka_unit_test(a_full_store_takes_only_values_that_do_not_grow),
        cmocka_unit_test(a_stream_has_the_values_of_its_start),
        cmocka_unit_test(a_value_cannot_skip_the_history),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
