/* Claims of store/state/parked.h. */
#include "tests/unit/store/fixture.h"

#include "store/state/parked.h"

enum { ROOM = STORE_PARKED_SLOTS * STORE_PARKED_PER_SLOT };

static struct dun_slice name_of(uint32_t i, char out[24])
{
    return dun_slice(out, (size_t)snprintf(out, 24, "channel-%u", i));
}

static void a_place_is_kept_until_it_is_taken(void **state)
{
    (void)state;
    struct store_parked *p = dun_calloc(1, sizeof *p);
    char name[24];
    for (uint32_t i = 0; i < ROOM / 8; i++) {
        struct store_place place = {.epoch = 7, .seq = i + 1u, .evicted = i % 2 != 0};
        assert_int_equal(store_parked_add(p, store_place_key(name_of(i, name)), place, 8).seq, 0);
    }
    assert_int_equal(p->count, ROOM / 8);
    for (uint32_t i = ROOM / 8; i-- != 0;) {
        struct store_place seen = store_parked_place(p, store_place_key(name_of(i, name)));
        struct store_place got = store_parked_take(p, store_place_key(name_of(i, name)));
        assert_memory_equal(&seen, &got, sizeof got);
        assert_true(got.epoch == 7 && got.seq == i + 1 && got.evicted == i % 2);
        got = store_parked_place(p, store_place_key(name_of(i, name)));
        assert_true(got.epoch == 0 && got.seq == 0);
    }
    assert_true(p->count == 0 && p->bytes == 0);
    store_parked_deinit(p);
    dun_free(p);
}

static void a_forgotten_channel_gets_a_new_epoch_and_few_others_do(void **state)
{
    (void)state;
    struct store_parked *p = dun_calloc(1, sizeof *p);
    char name[24];
    uint64_t epoch = 5;
    int forgotten = 0, moved = 0;
    for (uint32_t i = 0; i < ROOM; i++) {
        struct store_place place = {.epoch = epoch, .seq = 3};
        uint64_t forgotten_seq =
            store_parked_add(p, store_place_key(name_of(i, name)), place, epoch + 1).seq;
        assert_true(forgotten_seq == 0 || forgotten_seq == 3);
        epoch += forgotten_seq != 0;
    }
    for (uint32_t i = 0; i < ROOM; i++) {
        struct store_place place = store_parked_place(p, store_place_key(name_of(i, name)));
        if (place.seq == 3) continue;
        assert_true(place.seq == 0 && place.epoch > 5);
        forgotten++;
    }
    assert_int_equal(forgotten, ROOM - p->count);
    assert_in_range(forgotten, 1, ROOM / 4);
    for (uint32_t i = ROOM; i < ROOM + 1000; i++) /* never published to */
        moved += store_parked_place(p, store_place_key(name_of(i, name))).epoch != 0;
    assert_in_range(moved, 1, 600);
    store_parked_deinit(p);
    dun_free(p);
}

static void the_longest_dropped_is_forgotten_first(void **state)
{
    (void)state;
    struct store_parked *p = dun_calloc(1, sizeof *p);
    char name[24];
    struct store_place place = {.epoch = 1, .seq = 1};
    for (uint32_t i = 0; i < 20 * ROOM; i++)
        store_parked_add(p, store_place_key(name_of(i, name)), place, (uint64_t)i + 2);
    assert_int_equal(p->count, ROOM);
    for (uint32_t i = 0; i < 1000; i++)
        assert_int_equal(store_parked_place(p, store_place_key(name_of(i, name))).seq, 0);
    for (uint32_t i = 20 * ROOM - 1000; i < 20 * ROOM; i++)
        assert_int_equal(store_parked_place(p, store_place_key(name_of(i, name))).seq, 1);
    store_parked_deinit(p);
    dun_free(p);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_place_is_kept_until_it_is_taken),
        cmocka_unit_test(a_forgotten_channel_gets_a_new_epoch_and_few_others_do),
        cmocka_unit_test(the_longest_dropped_is_forgotten_first),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
