/* Claims of transport/kafka/consume/scan.h about sharing and fairness. The model test of feeds
 * checks what the replies hold. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "store/store.h"
#include "transport/kafka/consume/scan.h"

enum { JOBS_MAX = 5000 };

static struct {
    dun_err err;
    uint64_t reached; /* 0: not answered */
    uint32_t count;
} replies[JOBS_MAX];

static void reply(void *ctx, struct scan_job *j, dun_err e, uint64_t reached)
{
    (void)ctx;
    assert_int_equal(replies[j->cookie].reached, 0);
    replies[j->cookie].err = e;
    replies[j->cookie].reached = reached;
    replies[j->cookie].count = j->count;
    for (uint32_t i = 0; i < j->count; i++)
        assert_true(dun_slice_is(scan_job_channel(j), j->msgs[i]->channel));
}

static struct scan create(void)
{
    memset(replies, 0, sizeof replies);
    return (struct scan){.reply = reply};
}

static struct dun_slice name_of(uint64_t number, char out[24])
{
    return dun_slice(out, (size_t)snprintf(out, 24, "k:%llu", (unsigned long long)number));
}

static struct scan_job *add_named(struct scan *s, uint64_t cookie, struct dun_slice name,
                                  uint64_t after, uint64_t last)
{
    struct scan_job *j = scan_job_create(name);
    j->cookie = cookie;
    j->after = after;
    j->last = last;
    j->bytes_max = SIZE_MAX;
    scan_add(s, j);
    return j;
}

/* The job of the channel with that number. */
static struct scan_job *add_job(struct scan *s, uint64_t number, uint64_t after, uint64_t last)
{
    char name[24];
    return add_named(s, number, name_of(number, name), after, last);
}

/* One pass over a partition whose records of @size bytes go round @keys channels. Returns how many
 * it has read. */
static uint64_t run_pass(struct scan *s, uint64_t keys, size_t size)
{
    uint64_t first = scan_begin(s), offset = first;
    do {
        char name[24];
        struct dun_slice channel = name_of(offset % keys, name);
        if (!scan_wants(s, channel, offset)) continue;
        struct dun_buf b = {0};
        store_msg_begin(&b, channel, size);
        dun_buf_printf(&b, "%*s", (int)size, "");
        struct store_msg *m = store_msg_take(&b);
        m->seq = offset + 1;
        scan_take(s, m);
        store_msg_unref(m);
    } while (scan_advance(s, ++offset));
    scan_end(s);
    return offset - first;
}

static void one_pass_serves_thousands(void **state)
{
    (void)state;
    struct scan s = create();
    for (uint64_t i = JOBS_MAX; i-- > 0;)
        add_job(&s, i, i, (uint64_t)2 * JOBS_MAX);
    assert_int_equal(run_pass(&s, JOBS_MAX, 1), 2 * JOBS_MAX);
    for (uint64_t i = 0; i < JOBS_MAX; i++)
        assert_true(replies[i].reached == (uint64_t)2 * JOBS_MAX && replies[i].count == 2);
    scan_deinit(&s);
}

static void a_pass_does_not_read_far_for_nobody(void **state)
{
    (void)state;
    struct scan s = create();
    add_job(&s, 0, 0, 10);
    add_job(&s, 1, 1000000, 1000010);
    assert_int_equal(run_pass(&s, 2, 1), 10);
    assert_int_equal(run_pass(&s, 2, 1), 10);
    assert_int_equal(replies[1].count, 5);
    scan_deinit(&s);
}

static void a_job_with_much_to_read_holds_up_another_for_one_pass(void **state)
{
    (void)state;
    struct scan s = create();
    add_job(&s, 1, 50000, 50010);
    add_job(&s, 0, 0, 50010);
    run_pass(&s, 2, 60000);
    assert_in_range(replies[0].count, 1, SCAN_BYTES_MAX / 60000 + 1);
    assert_int_equal(replies[1].reached, 0);
    uint64_t reached = replies[0].reached;
    replies[0].reached = 0;
    add_job(&s, 0, reached, 50010);
    run_pass(&s, 2, 60000);
    assert_int_equal(replies[1].reached, 50010);
    scan_deinit(&s);
}

/* Each has more to read than a pass brings, and asks again at once. */
static void jobs_far_apart_all_get_a_turn_in_time(void **state)
{
    (void)state;
    enum { JOBS = 12, FAR = 10 * SCAN_DETOUR, WAIT_MS = 3500, FETCH_MS = 20 };
    struct scan s = create();
    for (uint64_t i = 0; i < JOBS; i++)
        add_job(&s, i, i * FAR, UINT32_MAX)->deadline_ms = WAIT_MS;
    for (uint64_t now = 0; now < 60000;) {
        uint64_t first = scan_begin(&s);
        now = scan_until_ms(&s, now + FETCH_MS);
        assert_true(scan_advance(&s, first + 1));
        scan_end(&s);
        scan_expire(&s, now);
        for (uint64_t i = 0; i < JOBS; i++) {
            assert_int_equal(replies[i].err, DUN_OK);
            if (replies[i].reached == 0) continue;
            add_job(&s, i, replies[i].reached, UINT32_MAX)->deadline_ms = now + WAIT_MS;
            replies[i].reached = 0;
        }
    }
    scan_deinit(&s);
}

static void a_pass_that_serves_all_takes_its_time(void **state)
{
    (void)state;
    struct scan s = create();
    add_job(&s, 0, 0, 1000);
    add_job(&s, 1, 500, 1000);
    scan_begin(&s);
    assert_int_equal(scan_until_ms(&s, 0), SCAN_PASS_MS);
    scan_deinit(&s);
}

static void one_pass_serves_channels_and_the_parts_of_patterns(void **state)
{
    (void)state;
    static const struct {
        const char *name;
        uint64_t after, last;
        uint32_t count;
    } t[] = {{"k:1", 0, 40, 10},       {"+:a00k:+", 0, 40, 40},   {"+:a00k:+", 30, 35, 5},
             {"+:h00k:+", 10, 40, 30}, {"+:a00k:2/#", 0, 40, 10}, {"+:a00k:+/a", 0, 40, 0},
             {"+:a00k:#", 0, 40, 1}};
    static const struct store_namespace plain = {.name = ""};
    const struct store_config config = {
        .group_count = 1, .namespaces = &plain, .namespace_count = 1, .max_memory = 1 << 20};
    struct store *store = NULL;
    assert_int_equal(store_create(&store, &config), DUN_OK);
    struct scan s = create();
    struct scan_job *j = NULL;
    s.store = store;
    for (size_t i = 0; i < DUN_COUNT(t); i++)
        j = add_named(&s, i, dun_slice_str(t[i].name), t[i].after, t[i].last);
    j->bytes_max = 1; /* so the last one leaves the pass while a record is being handed out */
    assert_int_equal(run_pass(&s, 4, 2), 40);
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        assert_int_equal(replies[i].count, t[i].count);
        assert_int_equal(replies[i].reached, i + 1 < DUN_COUNT(t) ? t[i].last : 1);
    }
    assert_false(scan_wants(&s, dun_slice_str("k:1"), 40));
    scan_deinit(&s);
    store_destroy(store);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_pass_serves_thousands),
        cmocka_unit_test(a_pass_does_not_read_far_for_nobody),
        cmocka_unit_test(a_job_with_much_to_read_holds_up_another_for_one_pass),
        cmocka_unit_test(jobs_far_apart_all_get_a_turn_in_time),
        cmocka_unit_test(a_pass_that_serves_all_takes_its_time),
        cmocka_unit_test(one_pass_serves_channels_and_the_parts_of_patterns),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
