/* tests/unit/store/test_stream.c: a group is copied while it changes. */
#include "tests/unit/store/fixture.h"

#include "store/internal_channels.h"
#include "store/state/store_state.h"
#include "store/stream.h"

enum { OPS_MAX = 4096, CHANNELS = 40 };

struct copy {
    struct store *from, *to;
    struct store_stream_out *out;
    struct store_stream_in *in;
    struct dun_prng prng;
    uint64_t now_ms, requests;
    struct dun_blob *ops[OPS_MAX]; /* applied since the stream began */
    uint64_t times[OPS_MAX];
    uint32_t op_count, op_sent;
};

static void channel_name(char name[32], uint64_t number)
{
    static const char *const spaces[] = {"", "one:", "none:", "short:", "long:", "long:"};
    (void)snprintf(name, 32, "%sc%" PRIu64, spaces[number % DUN_COUNT(spaces)], number);
}

static void apply(struct copy *c, const struct store_op *op)
{
    struct store_result result;
    struct dun_blob *blob = fx_blob(op);
    store_apply(c->from, 0, c->now_ms, blob, &result);
    if (c->out == NULL) {
        dun_blob_unref(blob);
        return;
    }
    assert_true(c->op_count < OPS_MAX);
    c->times[c->op_count] = c->now_ms;
    c->ops[c->op_count++] = blob;
}

static void random_op(struct copy *c)
{
    static char data[4000];
    char name[32], key[32];
    struct store_op op;
    uint64_t what = dun_prng_range(&c->prng, 0, 199);
    channel_name(name, dun_prng_range(&c->prng, 0, CHANNELS - 1));
    c->now_ms += dun_prng_range(&c->prng, 0, 2);
    memset(data, 'a' + (int)(what % 26), sizeof data);
    fx_publish_op(&op, name, "1");
    op.publish.data = dun_slice(data, dun_prng_range(&c->prng, 1, sizeof data));
    op.origin_boot = 2;
    op.request = ++c->requests;
    (void)snprintf(key, sizeof key, "%" PRIu64, dun_prng_range(&c->prng, 0, 500));
    if (what % 3 == 0) op.publish.key = dun_slice_str(key);
    if (what == 1) {
        op.publish.channel = dun_slice_str(STORE_REMOVE_PREFIX "0");
        op.publish.data = dun_slice_str(name);
    } else if (what == 2) {
        op = (struct store_op){.type = STORE_OP_DROP, .drop = {.until_ms = UINT64_MAX, .count = 1}};
        op.drop.channels[0] = dun_slice_str(name);
    } else if (what == 4) {
        op = (struct store_op){.type = STORE_OP_EPOCH, .epoch.epoch = c->now_ms};
    }
    apply(c, &op);
}

static bool next_op(void *ctx, uint64_t *time_ms, struct dun_slice *op)
{
    struct copy *c = ctx;
    if (c->op_sent == c->op_count) return false;
    *time_ms = c->times[c->op_sent];
    *op = dun_blob_slice(c->ops[c->op_sent++]);
    return true;
}

static struct copy *create(uint64_t seed, uint64_t max_memory)
{
    struct copy *c = dun_calloc(1, sizeof *c);
    struct store_config config = fx_config();
    config.max_memory = max_memory;
    config.hash_key[0] = 9;
    c->from = fx_store();
    c->to = fx_create(&config);
    c->now_ms = 1000;
    dun_prng_seed(&c->prng, seed);
    return c;
}

static void begin(struct copy *c)
{
    c->out = store_stream_out_create(c->from, 0, 100);
    c->in = store_stream_in_create(c->to);
}

static struct dun_blob *next_chunk(struct copy *c)
{
    struct dun_blob *chunk = store_stream_out_next(c->out, &(struct store_stream_log){next_op, c});
    assert_true(chunk->len < DUN_SNAPSHOT_CHUNK + DUN_OP_MAX);
    return chunk;
}

/* Copies the group, with up to @ops operations after each chunk. */
static void run(struct copy *c, uint32_t ops)
{
    begin(c);
    while (!store_stream_out_ended(c->out)) {
        for (uint64_t n = dun_prng_range(&c->prng, 0, ops); n != 0; n--)
            random_op(c);
        if (ops != 0) store_trim(c->from, 0, c->now_ms);
        struct dun_blob *chunk = next_chunk(c);
        assert_false(store_stream_in_ended(c->in));
        assert_int_equal(store_stream_in_add(c->in, dun_blob_slice(chunk)), DUN_OK);
        dun_blob_unref(chunk);
    }
    assert_int_equal(store_stream_in_op(c->in), 100 + c->op_count);
    store_stream_in_install(c->in, 0);
    c->in = NULL;
    store_check(c->to, 0);
    assert_true(store_digest(c->to, 0) == store_digest(c->from, 0));
}

static void destroy(struct copy *c)
{
    store_stream_out_destroy(c->out);
    store_stream_in_destroy(c->in);
    assert_true(dun_list_empty(&c->to->asides));
    for (uint32_t i = 0; i < c->op_count; i++)
        dun_blob_unref(c->ops[i]);
    store_destroy(c->from);
    store_destroy(c->to);
    dun_free(c);
}

static void same_messages(const struct copy *c, const char *name)
{
    struct store_position want = fx_position(c->from, 0, name);
    assert_int_equal(fx_position(c->to, 0, name).first_seq, want.first_seq);
    for (uint64_t seq = want.first_seq; seq <= want.seq; seq++) {
        struct store_msg *a = NULL, *b = NULL;
        assert_int_equal(store_read_until(c->from, 0, dun_slice_str(name), seq, &a, 1), 1);
        assert_int_equal(store_read_until(c->to, 0, dun_slice_str(name), seq, &b, 1), 1);
        assert_true(a->seq == b->seq && a->epoch == b->epoch && a->time_ms == b->time_ms);
        assert_true(dun_slice_eq(a->data, b->data));
        store_msg_unref(a);
        store_msg_unref(b);
    }
}

static void a_group_that_changes_arrives_as_it_is_at_the_end(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct copy *c = create(seed, FX_BIG);
        for (uint32_t i = 0; i < 1500; i++)
            random_op(c);
        fx_publish(c->to, 0, 5, "replaced", "1");
        run(c, 20);
        assert_true(c->op_count > 50);
        store_trim(c->from, 0, c->now_ms);
        store_trim(c->to, 0, c->now_ms);
        for (uint32_t i = 0; i < CHANNELS; i++) {
            char name[32];
            channel_name(name, i);
            same_messages(c, name);
        }
        assert_int_equal(fx_position(c->to, 0, "replaced").seq, 0);
        destroy(c);
    }
}

static void a_reader_with_less_memory_keeps_the_newest_messages(void **state)
{
    (void)state;
    struct copy *c = create(1, 100000);
    for (uint32_t i = 0; i < 5000; i++)
        fx_publish(c->from, 0, 1000, "long:a", "\"a message of some length\"");
    run(c, 0);
    struct store_position at = fx_position(c->to, 0, "long:a");
    assert_true(at.seq == 5000 && at.first_seq > 4000 && at.first_seq < 4900 && at.evicted);
    destroy(c);
}

static void large_tables_take_several_chunks(void **state)
{
    (void)state;
    struct copy *c = create(1, FX_BIG);
    for (uint32_t i = 0; i < 6000; i++) {
        char name[32];
        (void)snprintf(name, sizeof name, "none:%u", i);
        fx_publish_key(c->from, 0, 1000, name, "key");
        if (i % 2 == 0) fx_drop(c->from, 0, 1000, name);
    }
    run(c, 5);
    destroy(c);
}

static void a_replaced_group_is_freed_in_parts(void **state)
{
    (void)state;
    struct copy *c = create(1, FX_BIG);
    for (uint32_t i = 0; i < 30000; i++)
        fx_publish(c->to, 0, 1000, "long:a", "1");
    run(c, 0);
    assert_int_equal(fx_stats(c->to).messages, 0);
    uint32_t calls = 0;
    for (; !dun_slist_empty(&c->to->discarded); calls++)
        store_trim(c->to, 1, 1000);
    assert_in_range(calls, 2, 10);
    destroy(c);
}

static void a_damaged_or_misplaced_chunk_is_refused(void **state)
{
    (void)state;
    for (uint32_t fault = 0; fault < 3; fault++) {
        struct copy *c = create(1, FX_BIG);
        for (uint32_t i = 0; i < 200; i++)
            random_op(c);
        begin(c);
        struct dun_blob *first = next_chunk(c), *second = next_chunk(c);
        if (fault == 0) first->data[first->len / 2] ^= 1;
        if (fault == 1) assert_int_equal(store_stream_in_add(c->in, dun_blob_slice(first)), DUN_OK);
        struct dun_slice bad = dun_blob_slice(fault == 2 ? second : first);
        assert_int_equal(store_stream_in_add(c->in, bad), DUN_E_MALFORMED);
        assert_int_equal(fx_stats(c->to).channels, 0);
        dun_blob_unref(first);
        dun_blob_unref(second);
        destroy(c);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_group_that_changes_arrives_as_it_is_at_the_end),
        cmocka_unit_test(a_reader_with_less_memory_keeps_the_newest_messages),
        cmocka_unit_test(large_tables_take_several_chunks),
        cmocka_unit_test(a_replaced_group_is_freed_in_parts),
        cmocka_unit_test(a_damaged_or_misplaced_chunk_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
