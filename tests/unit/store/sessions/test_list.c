/* tests/unit/store/sessions/test_list.c: the pages in which operators read and remove the sessions. */
#include "tests/unit/store/sessions/fixture.h"

#include "store/sessions/list.h"

#include <stdio.h>

enum { FIRST = 100, ALL = 3000, PAGE = 7 };

struct seen {
    uint32_t times[ALL], in_page;
};

static void attach_device(struct sx *x, uint32_t number)
{
    char client[16];
    snprintf(client, sizeof client, "%u", number);
    (void)sx_attach(x, store_fixed_hash(dun_slice_str(client)), client, 0);
}

static bool note(void *ctx, const struct session_view *v)
{
    struct seen *seen = ctx;
    uint32_t number = 0;
    for (size_t i = 0; i < v->client.len; i++)
        number = 10 * number + (uint32_t)(v->client.data[i] - '0');
    seen->times[number]++;
    return ++seen->in_page < PAGE;
}

static void a_session_appears_once_although_the_table_grows_and_the_voter_changes(void **state)
{
    struct sx *x = *state;
    struct seen seen = {0};
    struct session_list list = {.root = dun_slice_str(SX_ROOT)};
    uint32_t count = 0, pages = 0;
    while (count < FIRST)
        attach_device(x, count++);
    do {
        seen.in_page = 0;
        list.from = session_list_read(pages++ % 2 ? x->twin : x->store, 0, &list, note, &seen);
        for (uint32_t i = 0; i < 50 && count < ALL; i++)
            attach_device(x, count++);
    } while (list.from != 0);
    for (uint32_t i = 0; i < ALL; i++)
        assert_in_range(seen.times[i], i < FIRST, 1);
}

static void a_listing_selects_by_tree_user_and_client(void **state)
{
    static const struct {
        const char *root, *user, *client;
        uint32_t found;
    } cases[] = {{SX_ROOT, NULL, "", 3},  {SX_ROOT, "user", "", 3},  {SX_ROOT, "", "", 0},
                 {SX_ROOT, NULL, "1", 1}, {SX_ROOT, "user", "1", 1}, {SX_ROOT, "other", "1", 0},
                 {"@other:", NULL, "", 0}};
    struct sx *x = *state;
    for (uint32_t i = 0; i < 3; i++)
        attach_device(x, i);
    for (size_t i = 0; i < DUN_COUNT(cases); i++) {
        struct seen seen = {0};
        struct session_list list = {.root = dun_slice_str(cases[i].root),
                                    .user = dun_slice_str(cases[i].user ? cases[i].user : ""),
                                    .client = dun_slice_str(cases[i].client),
                                    .by_user = cases[i].user != NULL};
        assert_int_equal(session_list_read(x->store, 0, &list, note, &seen), 0);
        assert_int_equal(seen.in_page, cases[i].found);
    }
}

/* Leaves an absent session of @user, and returns the id of its connection. */
static uint64_t abandon(struct sx *x, const char *user, uint32_t number)
{
    char client[16];
    snprintf(client, sizeof client, "%u", number);
    uint64_t conn = store_fixed_hash(dun_slice_str(client)) + x->now_ms;
    struct session_entry hello = sx_hello(x, conn, client, 3600);
    hello.user = dun_slice_str(user);
    hello.delay_s = 3600;
    (void)sx_attach_as(x, conn, hello);
    sx_do(x, SX_ENTRY(DETACH, .conn = conn, .flags = SESSION_WITH_WILL));
    return conn;
}

/* Returns the number of sessions in all pages, of which there must be @pages. */
static uint32_t prune(struct sx *x, const char *user, uint64_t offline_s, bool dry_run,
                      uint32_t pages)
{
    struct session_list list = {.user = dun_slice_str(user), .offline_s = offline_s};
    uint32_t count = 0;
    while (pages-- != 0) {
        sx_do(x, session_prune_entry(&list, dry_run));
        struct session_pruned page = session_prune_result(x->result.seq);
        assert_int_equal(page.next == 0, pages == 0);
        assert_int_equal(x->will_count, dry_run ? 0 : page.count);
        count += page.count;
        list.from = page.next;
    }
    return count;
}

static void a_removal_by_age_spares_other_users_and_sessions_that_came_back(void **state)
{
    struct sx *x = *state;
    assert_int_equal(prune(x, "user", 0, false, 1), 0);
    uint64_t absent = abandon(x, "user", 0);
    for (uint32_t i = 1; i < 4; i++)
        (void)abandon(x, i < 3 ? "user" : "", i);
    x->now_ms += 60000;
    assert_int_equal(prune(x, "user", 61, true, 1), 0);
    assert_int_equal(prune(x, "user", 60, true, 1), 3);

    assert_true(sx_attach(x, 1, "1", 3600));
    (void)abandon(x, "user", 2);
    assert_int_equal(prune(x, "user", 60, false, 1), 1);
    sx_expect_will(x, absent);
    assert_int_equal(prune(x, "user", 0, false, 1), 1);
    assert_int_equal(prune(x, "", 60, false, 1), 1);
    assert_int_equal(sx_sessions(x), 1);
}

static void
the_pages_of_a_removal_are_bounded_and_do_not_depend_on_the_size_of_the_map(void **state)
{
    struct sx *x = *state;
    for (uint32_t i = 0; i < 10 * SESSION_PRUNE_MAX; i++)
        (void)abandon(x, i % 4 == 0 ? "few" : "many", i);
    assert_int_equal(prune(x, "nobody", 0, false, 2), 0);
    assert_int_equal(prune(x, "many", 0, true, 8), 7500);
    assert_int_equal(prune(x, "many", 0, false, 8), 7500);
    sx_copy(x); /* the twin's map is now smaller */
    assert_int_equal(prune(x, "few", 0, false, 3), 2500);
    assert_int_equal(sx_sessions(x), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SX_TEST(a_session_appears_once_although_the_table_grows_and_the_voter_changes),
        SX_TEST(a_removal_by_age_spares_other_users_and_sessions_that_came_back),
        SX_TEST(the_pages_of_a_removal_are_bounded_and_do_not_depend_on_the_size_of_the_map),
        SX_TEST(a_listing_selects_by_tree_user_and_client)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
