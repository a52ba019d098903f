/* Claims of transport/status/busiest.h. */
#include "../hub_fixture.h"

#include "transport/status/busiest.h"

static struct busiest counts;
static struct busiest_list list;
static uint64_t now_ms;

static int begin(void **state)
{
    (void)state;
    now_ms = 1000;
    busiest_init(&counts, 1, now_ms);
    return 0;
}

static void add(const char *channel, uint32_t times)
{
    while (times-- > 0)
        busiest_add(&counts, dun_slice_str(channel));
}

static void add_numbered(uint32_t number)
{
    char name[32];
    (void)snprintf(name, sizeof name, "user:%u", number);
    add(name, 1);
}

static void end_second(void)
{
    now_ms += 1000;
    busiest_list(&counts, now_ms, &list);
}

static void assert_row(uint32_t at, const char *name, uint64_t min_per_s, uint64_t max_per_s)
{
    assert_true(at < list.count);
    assert_true(dun_slice_is(dun_slice(list.rows[at].name, list.rows[at].len), name));
    assert_in_range((uint64_t)(list.rows[at].per_s + 0.001), min_per_s, max_per_s);
}

static void a_light_load_is_counted_exactly_and_fades(void **state)
{
    (void)state;
    for (int second = 0; second < 3; second++) {
        add("rare", 1);
        add("news", 30);
        add("~barrier:7", 100);
        end_second();
        assert_int_equal(list.count, 2);
        assert_row(0, "news", 30, 30);
        assert_row(1, "rare", 1, 1);
    }
    for (int second = 0; second < 60; second++)
        end_second();
    assert_int_equal(list.count, 0);
}

/* The channels take turns, which a fixed step between the samples would misjudge. */
static void busy_channels_are_found_among_100000_from_few_samples(void **state)
{
    (void)state;
    for (uint32_t second = 0; second < 5; second++) {
        for (uint32_t i = 0; i < 100000; i++) {
            add_numbered(i);
            if (i % 4 == 0) add("first", 1);
            if (i % 20 == 0) add("second", 1);
        }
        if (second > 0) assert_in_range(counts.samples, 1, 2 * BUSIEST_SAMPLES_S - 1);
        if (second > 0) assert_in_range(counts.stride, 130, 131);
        end_second();
    }
    assert_int_equal(list.count, 2);
    assert_row(0, "first", 21000, 29000);
    assert_row(1, "second", 3500, 6500);
    assert_in_range((uint64_t)list.total_per_s, 129999, 130001);
}

static void evenly_spread_messages_list_no_channel(void **state)
{
    (void)state;
    static const uint32_t rates[] = {500, 1500, 20000};
    for (size_t k = 0; k < DUN_COUNT(rates); k++) {
        begin(NULL);
        for (uint32_t i = 1; i <= 5 * rates[k]; i++) {
            add_numbered(i);
            if (i % rates[k] == 0) end_second();
        }
        assert_int_equal(list.count, 0);
    }
}

static void the_list_has_the_busiest_in_order(void **state)
{
    (void)state;
    for (uint32_t channel = 1; channel <= 40; channel++)
        for (uint32_t i = 0; i < channel; i++)
            add_numbered(channel);
    end_second();
    assert_int_equal(list.count, BUSIEST_LISTED);
    assert_row(0, "user:40", 40, 40);
    assert_row(BUSIEST_LISTED - 1, "user:21", 21, 21);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(a_light_load_is_counted_exactly_and_fades, begin),
        cmocka_unit_test_setup(busy_channels_are_found_among_100000_from_few_samples, begin),
        cmocka_unit_test_setup(evenly_spread_messages_list_no_channel, begin),
        cmocka_unit_test_setup(the_list_has_the_busiest_in_order, begin),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
