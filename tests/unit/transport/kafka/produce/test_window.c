/* Claims of transport/kafka/produce/window.h. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "transport/kafka/produce/window.h"

enum { BYTES = 1000, SLOTS = 4000 };

static struct kafka_window window;
static struct window_slot slots[SLOTS + 1];
static uint32_t slot_count;

static int set_up(void **state)
{
    (void)state;
    window = (struct kafka_window){.size = (uint64_t)SLOTS * BYTES};
    dun_prng_seed(&window.prng, 1);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    while (slot_count > 0)
        kafka_window_remove(&window, &slots[--slot_count]);
    kafka_window_deinit(&window);
    return 0;
}

/* Offers @count records, and returns how many the window took. */
static uint32_t offer(const char *topic, int32_t partition, uint32_t count, uint64_t now_ms)
{
    uint32_t taken = 0;
    for (; taken < count; taken++, slot_count++) {
        struct window_slot *s = &slots[slot_count];
        *s = (struct window_slot){
            .topic = kafka_window_topic(&window, topic), .partition = partition, .bytes = BYTES};
        if (kafka_window_refusal(&window, s, now_ms) != RD_KAFKA_RESP_ERR_NO_ERROR) break;
        kafka_window_add(&window, s, now_ms);
    }
    return taken;
}

static void any_number_of_stalled_partitions_leave_half(void **state)
{
    (void)state;
    for (int32_t p = 0; p < 500; p++)
        assert_int_equal(offer("t", p, 1, 0), 1);
    for (int32_t p = 0; p < 500; p++)
        offer("t", p, SLOTS, WINDOW_STALL_MS);
    assert_int_equal(slot_count, SLOTS / 2);
    assert_int_equal(offer("other", 0, SLOTS, WINDOW_STALL_MS), SLOTS / 4);
}

static void a_burst_before_the_stall_shows_leaves_room(void **state)
{
    (void)state;
    for (int32_t i = 0; i < 2 * SLOTS; i++)
        offer("t", i % 50, 1, 0);
    assert_int_equal(offer("t", 0, 1, 0), 0);
    assert_int_equal(offer("t", 50, 40, 0), 40);
}

static void an_overdue_record_closes_only_its_partition(void **state)
{
    (void)state;
    offer("t", 0, 2, 0);
    kafka_window_set_overdue(&window, &slots[0]);
    assert_int_equal(offer("t", 0, 1, 0), 0);
    assert_int_equal(offer("t", 1, 1, 0), 1);
    for (uint64_t now_ms = 0; now_ms < 100; now_ms++)
        assert_int_equal(kafka_window_pick(&window, slots[0].topic, 2, NULL, now_ms), 1);
    kafka_window_acknowledge(&window, &slots[0], 0);
    assert_int_equal(offer("t", 0, 1, 0), 1);
}

static void a_slow_partition_is_not_stalled(void **state)
{
    (void)state;
    struct dun_list stalled = {0};
    offer("t", 0, 2, 0);
    offer("t", 1, 1, 0);
    kafka_window_acknowledge(&window, &slots[0], 1);
    kafka_window_take_stalled(&window, WINDOW_STALL_MS, &stalled);
    assert_ptr_equal(dun_list_pop(&stalled), &slots[2].node);
    kafka_window_take_stalled(&window, WINDOW_STALL_MS, &stalled);
    assert_true(dun_list_empty(&stalled));
}

static void partitions_that_a_slow_broker_serves_in_turn_are_not_stalled(void **state)
{
    (void)state;
    struct dun_list stalled = {0};
    for (int32_t p = 0; p <= 50; p++)
        offer("t", p, 1, 0);
    for (uint64_t p = 0; p < 50; p++) {
        kafka_window_take_stalled(&window, p * 100, &stalled);
        kafka_window_acknowledge(&window, &slots[p], p * 100);
    }
    assert_true(dun_list_empty(&stalled));
    kafka_window_take_stalled(&window, 10000, &stalled);
    assert_ptr_equal(dun_list_pop(&stalled), &slots[50].node);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(any_number_of_stalled_partitions_leave_half, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_burst_before_the_stall_shows_leaves_room, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(an_overdue_record_closes_only_its_partition, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_slow_partition_is_not_stalled, set_up, tear_down),
        cmocka_unit_test_setup_teardown(
            partitions_that_a_slow_broker_serves_in_turn_are_not_stalled, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
