/* tests/unit/store/sessions/test_list.c: the pages in which operators read the sessions. */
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

int main(void)
{
    const struct CMUnitTest tests[] = {
        SX_TEST(a_session_appears_once_although_the_table_grows_and_the_voter_changes),
        SX_TEST(a_listing_selects_by_tree_user_and_client)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
