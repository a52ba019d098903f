/* The pages that an edge asks of its voter. */
#include "tests/unit/cluster/edge/session.h"

static void equal_reads_share_one_request(void **state)
{
    (void)state;
    commit("a", 2);
    read_range("a", range_after(0), 1);
    read_range("a", range_after(1), 2);
    EXPECT(up(), "READ a, READ a");
    read_range("a", range_after(0), 3);
    EXPECT(up(), "");
    (void)down();
    EXPECT(effects(&edge), "page 1 of 2, page 3 of 2, page 2 of 1");
    read_range("a", range_after(0), 4);
    EXPECT(up(), "READ a");
}

static void reads_that_differ_in_anything_are_not_shared(void **state)
{
    (void)state;
    struct log_range t[9];
    for (size_t i = 0; i < DUN_COUNT(t); i++)
        t[i] = range_after(0);
    t[1].epoch++;
    t[2].after++;
    t[3].last--;
    t[4].count_max++;
    t[5].bytes_max++;
    t[6].newest = t[7].current = t[8].from_source = true;
    for (size_t i = 0; i < DUN_COUNT(t); i++)
        read_range("a", t[i], i);
    read_range("b", t[0], 9);
    assert_int_equal(occurrences(up(), "READ"), 10);
}

/* The earlier request's barrier says nothing of what was committed since. */
static void a_read_of_a_current_log_is_shared_only_until_it_is_sent(void **state)
{
    (void)state;
    struct log_range range = range_after(0);
    range.current = true;
    read_range("a", range, 1);
    read_range("a", range, 2);
    EXPECT(up(), "READ a");
    read_range("a", range, 3);
    EXPECT(up(), "READ a");
}

static void a_page_that_reaches_the_cache_extends_it(void **state)
{
    (void)state;
    commit("a", 5);
    load_channel("a");
    struct log_range apart = range_after(0);
    apart.last = 2;
    read_range("a", apart, 1);
    EXPECT(round_trip(), "ITEM 1, ITEM 2, PAGE 7:5");
    assert_int_equal(cached("a").first_seq, 6);
    read_range("a", range_after(2), 2);
    EXPECT(round_trip(), "ITEM 3, ITEM 4, ITEM 5, PAGE 7:5");
    assert_int_equal(cached("a").first_seq, 3);
    store_cache_check(edge.host.store);
}

static void a_read_starts_again_with_the_next_voter(void **state)
{
    (void)state;
    commit("a", 2);
    read_range("a", range_after(0), 1);
    (void)up();
    read_range("b", range_after(0), 2);
    assert_int_equal(forge_down(FRAME(ITEM, .request = 1, .epoch = EPOCH, .seq = 1)), DUN_OK);
    lose_near();
    EXPECT(up(), "RESUMED, READ a, READ b");
    (void)down();
    EXPECT(effects(&edge), "page 1 of 2, page 2 of 0");
}

static void a_late_read_is_answered_once_by_its_deadline(void **state)
{
    (void)state;
    struct log_range range = range_after(0);
    range.current = true;
    read_range("a", range, 1);
    (void)up();
    run(EDGE_READ_MS - 100);
    EXPECT(effects(&edge), "");
    run(200);
    EXPECT(effects(&edge), "page 1 timed out");
    commit_barrier(&near, "a");
    EXPECT(down(), "PAGE 7:0");
    EXPECT(effects(&edge), "");
    assert_int_equal(edge_client_session(edge.client), 1);
}

static void a_read_times_out_without_a_voter_too(void **state)
{
    (void)state;
    edge.voter_count = 0;
    lose_near();
    read_range("a", range_after(0), 1);
    tick(1);
    read_range("b", range_after(0), 2);
    tick(EDGE_READ_MS - 1);
    EXPECT(effects(&edge), "page 1 timed out");
    tick(1);
    EXPECT(effects(&edge), "page 2 timed out");
}

static void reads_stay_within_what_the_voter_accepts(void **state)
{
    (void)state;
    struct log_range range = {.count_max = UINT32_MAX, .bytes_max = UINT32_MAX};
    for (range.after = 0; range.after < EDGE_READS_MAX + 3; range.after++)
        read_range("a", range, range.after);
    assert_int_equal(occurrences(up(), "READ"), EDGE_READS_MAX);
    assert_int_equal(occurrences(down(), "PAGE"), EDGE_READS_MAX);
    assert_int_equal(occurrences(round_trip(), "PAGE"), 3);
}

static void waiting_callers_are_bounded(void **state)
{
    (void)state;
    struct log_range range = range_after(0);
    for (uint32_t i = 0; i < DUN_PENDING_MAX; i++)
        read_range("a", range, i);
    assert_int_equal(edge_client_read(edge.client, S("a"), &range, 0), DUN_E_OVERLOADED);
}

static void a_page_that_is_broken_or_unasked_is_malformed(void **state)
{
    (void)state;
    static const struct {
        uint32_t count_max;
        struct edge_frame second;
    } t[] = {{9, {.type = EDGE_F_ITEM, .request = 1, .after = 2, .seq = 3}},
             {9, {.type = EDGE_F_ITEM, .request = 1, .after = 1, .seq = 1}},
             {1, {.type = EDGE_F_ITEM, .request = 1, .after = 1, .seq = 2}},
             {9, {.type = EDGE_F_ITEM, .request = 2, .after = 1, .seq = 2}},
             {9, {.type = EDGE_F_PAGE, .request = 2}}};
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        read_range("a", (struct log_range){.count_max = t[i].count_max}, 1);
        read_range("b", range_after(0), 2);
        (void)up();
        assert_int_equal(forge_down(FRAME(ITEM, .request = 1, .seq = 1)), DUN_OK);
        assert_int_equal(forge_down(&t[i].second), DUN_E_MALFORMED);
        assert_null(strstr(effects(&edge), "page"));
        story_restart();
    }
    assert_int_equal(forge_down(FRAME(PAGE, .request = 1)), DUN_E_MALFORMED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        STORY(equal_reads_share_one_request),
        STORY(reads_that_differ_in_anything_are_not_shared),
        STORY(a_read_of_a_current_log_is_shared_only_until_it_is_sent),
        STORY(a_page_that_reaches_the_cache_extends_it),
        STORY(a_read_starts_again_with_the_next_voter),
        STORY(a_late_read_is_answered_once_by_its_deadline),
        STORY(a_read_times_out_without_a_voter_too),
        STORY(reads_stay_within_what_the_voter_accepts),
        STORY(waiting_callers_are_bounded),
        STORY(a_page_that_is_broken_or_unasked_is_malformed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
