/* tests/unit/store/backlog/test_msg_set.c: a set of messages against an array of flags. */
#include "tests/unit/store/fixture.h"

#include "base/prng.h"
#include "store/backlog/msg_set.h"

enum { OFFSETS = 2000 };

static uint64_t seq_of(const struct msg_entry *e)
{
    return e == NULL ? 0 : e->msg->seq;
}

static void compare(const struct msg_set *set, const bool *has)
{
    uint64_t last = 0, left = set->count;
    for (uint64_t seq = 1; seq < OFFSETS; seq++) {
        left -= has[seq];
        assert_int_equal(seq_of(msg_set_find(set, seq)), has[seq] ? seq : 0);
        assert_int_equal(seq_of(msg_set_before(set, seq)), last);
        assert_int_equal(msg_set_count_after(set, seq), left);
        if (!has[seq]) continue;
        assert_int_equal(seq_of(msg_set_after(set, last)), seq);
        last = seq;
    }
    assert_null(msg_set_after(set, last));
    assert_true(set->bytes <= 200ULL * set->count && set->run_count <= 3 + set->count / 20);
}

static void it_keeps_its_order_and_stays_small_however_it_fills_and_empties(void **state)
{
    static const uint64_t strides[] = {1, OFFSETS - 1, 617};
    struct store_msg *msgs[OFFSETS];
    bool has[OFFSETS] = {0};
    struct msg_set set = {0};
    struct dun_prng prng;
    (void)state;
    dun_prng_seed(&prng, 1);
    for (uint64_t seq = 1; seq < OFFSETS; seq++) {
        msgs[seq] = dun_calloc(1, sizeof(struct store_msg));
        msgs[seq]->seq = seq;
    }
    for (uint32_t pass = 0; pass < 30; pass++) {
        for (uint64_t i = 1; i < OFFSETS; i++) {
            uint64_t seq = i * strides[pass % 3] % OFFSETS;
            bool wanted = (pass % 2 == 0) != (pass < 20 && dun_prng_chance(&prng, 30000));
            if (wanted && !has[seq]) assert_int_equal(seq_of(msg_set_add(&set, msgs[seq])), seq);
            if (!wanted && has[seq]) msg_set_remove(&set, seq);
            has[seq] = wanted;
            if (i % 999 == 1) compare(&set, has);
        }
    }
    for (uint64_t seq = 1; seq < OFFSETS; seq++)
        dun_free(msgs[seq]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(it_keeps_its_order_and_stays_small_however_it_fills_and_empties)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
