/* Claims of cluster/voters/intent.h. */
#include "cluster/voters/intent.h"
#include "store/op.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

enum { CHANGES = 100 };

/* "old" stays a voter, while n1 to n100 take turns. Every second change is cancelled. */
static struct intent after_many_changes(void)
{
    struct intent intent = {0};
    for (uint32_t i = 1; i <= CHANGES; i++) {
        struct voter_names names = {2, {"old"}};
        (void)snprintf(names.at[1], sizeof names.at[1], "n%u", i);
        intent.id = i;
        intent.to = roster_of_names(&names);
        past_voters_add(&intent.past, &intent.to);
        intent_end(&intent, i, i % 2 == 0 ? OUTCOME_DONE : OUTCOME_CANCELLED);
    }
    return intent;
}

static void the_newest_names_and_outcomes_stay(void **state)
{
    (void)state;
    struct intent intent = after_many_changes();
    assert_true(intent.id == 0 && intent.to.count == 0);
    assert_true(past_voters_has(&intent.past, "old") && past_voters_has(&intent.past, "n38"));
    assert_false(past_voters_has(&intent.past, "n37"));
    assert_int_equal(intent_outcome(&intent, CHANGES), OUTCOME_DONE);
    assert_int_equal(intent_outcome(&intent, CHANGES - INTENT_ENDED_MAX + 1), OUTCOME_CANCELLED);
    assert_int_equal(intent_outcome(&intent, CHANGES - INTENT_ENDED_MAX), OUTCOME_UNKNOWN);
}

static void a_full_record_fits_and_is_read_whole_or_not_at_all(void **state)
{
    (void)state;
    struct intent intent = after_many_changes(), back;
    struct dun_buf b = {0};
    intent.id = intent.era = intent.from = UINT64_MAX;
    for (int k = 0; k < DUN_VOTERS_MAX; k++)
        roster_add(&intent.to, memset(intent.by, 'a' + k, DUN_NAME_MAX), (struct dun_id){0, 0});
    intent_write(&b, &intent);
    assert_true(b.len <= STORE_INTENT_MAX / 2);
    for (size_t len = 0; len < b.len; len++)
        assert_true(!intent_read(dun_slice(b.data, len), &back) && back.id == 0);
    assert_true(intent_read(dun_buf_view(&b), &back) && back.level == 0);
    b.len = 0;
    intent.level = 2;
    intent_write(&b, &intent);
    mp_write_uint(&b, 1); /* a field of a later release */
    assert_true(intent_read(dun_buf_view(&b), &back) && roster_equal(&back.to, &intent.to));
    assert_string_equal(back.by, intent.by);
    assert_int_equal(back.level, 2);
    assert_memory_equal(back.past.at, intent.past.at, sizeof back.past.at);
    assert_int_equal(intent_outcome(&back, CHANGES - 1), OUTCOME_CANCELLED);
    dun_buf_deinit(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_newest_names_and_outcomes_stay),
        cmocka_unit_test(a_full_record_fits_and_is_read_whole_or_not_at_all),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
