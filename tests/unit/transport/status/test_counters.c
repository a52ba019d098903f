/* Claims of transport/status/counters.h, and of those who count with it. */
#include "../hub_fixture.h"

static uint64_t sums[COUNTER_SIZE];

static const uint64_t *sum_of(const struct fx *f)
{
    memset(sums, 0, sizeof sums);
    counter_sum(&f->hub.counters, sums);
    return sums;
}

static void a_time_is_in_the_first_bucket_that_holds_it(void **state)
{
    (void)state;
    static const struct {
        uint64_t us;
        uint32_t bucket;
    } t[] = {{0, 0},    {100, 0},      {101, 1},      {250, 1},
             {1000, 3}, {5000000, 14}, {5000001, 15}, {UINT32_MAX * 9ull, 15}};
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct counters counts = {0};
        uint64_t sum[COUNTER_SIZE] = {0};
        counter_time(&counts, COUNTER_DELIVER, t[i].us);
        counter_sum(&counts, sum);
        for (uint32_t k = 0; k < COUNTER_SIZE; k++) {
            uint64_t want = k == COUNTER_DELIVER + t[i].bucket      ? 1
                            : k == COUNTER_DELIVER + COUNTER_SUM_US ? t[i].us
                                                                    : 0;
            assert_int_equal(sum[k], want);
        }
    }
}

/* Publishes to @channel at one time, commits 3 ms later, and writes after 4 ms more. */
static void publish(struct fx_client *c, const char *channel)
{
    struct fx *f = c->f;
    char text[128];
    snprintf(text, sizeof text, "{\"id\":9,\"publish\":{\"channel\":\"%s\",\"data\":1}}", channel);
    fx_say(c, text);
    hub_time_us(&f->hub, f->now_ms * 1000 + 3000, f->wall_ms);
    fx_commit(f);
    hub_written(&f->hub, f->now_ms * 1000 + 7000);
    fx_hub_time(&f->hub, f->now_ms, f->wall_ms);
}

static void a_publish_is_timed_to_its_commit_and_its_delivery_here(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    f->keeps_ops = true;
    struct fx_client *c = fx_ws(f, true), *other = fx_ws(f, true);
    publish(c, "silent");
    const uint64_t *sum = sum_of(f);
    assert_int_equal(sum[COUNTER_COMMIT + COUNTER_SUM_US], 3000);
    assert_int_equal(sum[COUNTER_DELIVER + COUNTER_SUM_US], 0); /* nobody listens */
    fx_say(other, "{\"id\":2,\"subscribe\":{\"channel\":\"heard\"}}");
    publish(c, "heard");
    hub_written(&f->hub, f->now_ms * 1000 + 9000); /* a turn without deliveries adds nothing */
    sum = sum_of(f);
    assert_int_equal(sum[COUNTER_COMMIT + COUNTER_SUM_US], 6000);
    assert_int_equal(sum[COUNTER_DELIVER + COUNTER_SUM_US], 7000);
    assert_int_equal(sum[COUNTER_DELIVER + 6], 1); /* up to 10 ms */
    fx_client_destroy(other);
    fx_client_destroy(c);
    fx_destroy(f);
}

static void subscribes_with_a_position_are_counted_by_result(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *c = fx_ws(f, true);
    fx_publish_many(f, "a", 1, 5);
    fx_publish_many(f, "short:a", 1, 9); /* keeps 3 */
    fx_say(c, "{\"id\":2,\"subscribe\":{\"channel\":\"b\"}}");
    fx_say(c, "{\"id\":3,\"subscribe\":{\"channel\":\"a\",\"recover\":true,\"epoch\":\"abc\","
              "\"offset\":2}}");
    fx_say(c, "{\"id\":4,\"subscribe\":{\"channel\":\"short:a\",\"recover\":true,"
              "\"epoch\":\"abc\",\"offset\":2}}");
    const uint64_t *sum = sum_of(f);
    assert_int_equal(sum[COUNTER_RESUMED + HUB_GAP_NONE], 1);
    assert_int_equal(sum[COUNTER_RESUMED + HUB_GAP_EXPIRED], 1);
    fx_say(c, "{\"id\":5,\"subscribe\":{\"channel\":\"c\",\"recover\":true,\"epoch\":\"dd\","
              "\"offset\":2}}");
    assert_int_equal(sum_of(f)[COUNTER_RESUMED + HUB_GAP_EPOCH_CHANGED], 0); /* not yet known */
    fx_barrier(f, DUN_OK);
    assert_int_equal(sum_of(f)[COUNTER_RESUMED + HUB_GAP_EPOCH_CHANGED], 1);
    fx_client_destroy(c);
    fx_destroy(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_time_is_in_the_first_bucket_that_holds_it),
        cmocka_unit_test(a_publish_is_timed_to_its_commit_and_its_delivery_here),
        cmocka_unit_test(subscribes_with_a_position_are_counted_by_result),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
