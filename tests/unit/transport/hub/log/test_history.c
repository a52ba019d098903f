/* Claims of transport/hub/log/history.c about messages that have left a feed's log. */
#include "tests/unit/transport/hub/feed_fixture.h"

static const char *read_history(struct fx_client *c, const char *fields)
{
    char say[160];
    snprintf(say, sizeof say, "{\"id\":2,\"history\":{\"channel\":\"/t/k\",%s}}", fields);
    fx_say(c, say);
    return fx_text(c);
}

/* Expects a reply with the data in @want, then '+' for `more` and '?' for `gap`, or "error". */
static void expect_history(const char *reply, const char *want)
{
    char got[16] = "";
    size_t len = 0;
    for (const char *at = reply; (at = strstr(at, "\"data\":")) != NULL; at++)
        got[len++] = at[strlen("\"data\":")];
    if (strstr(reply, "\"more\":true") != NULL) got[len++] = '+';
    if (strstr(reply, "\"gap\":true") != NULL) got[len++] = '?';
    assert_string_not_equal(reply, "");
    assert_string_equal(strstr(reply, "\"temporary\":true") != NULL ? "error" : got, want);
}

/* The messages 1 to 3, at 210 to 230, are evicted with their channel. Then 4 arrives. */
static struct fx *create_evicted(void)
{
    struct fx *f = create();
    memset(&asked, 0, sizeof asked);
    source.feeds.refill = refill;
    arrive(f, 230, "3");
    for (uint32_t i = 1; i <= 10; i++) {
        char other[16];
        snprintf(other, sizeof other, "/t/%u", i);
        arrive_in(f, other, 230 + i, "0");
    }
    arrive(f, 250, "4");
    return f;
}

static void history_reads_evicted_messages_from_the_source(void **state)
{
    (void)state;
#define SINCE "\"since\":{\"offset\":150},"
#define REVERSE "\"reverse\":true,"
    /* The first step has the message 1, and the second has 2 and 3. */
    static const struct {
        const char *fields, *want;
        dun_err first, second;
        bool expired, slow; /* the first step */
    } t[] = {
        {SINCE "\"limit\":9", .want = "1234"},
        {SINCE "\"limit\":2", .want = "12"},
        {"\"limit\":-1", .want = "234"},
        {REVERSE "\"limit\":-1", .want = "432"},
        {REVERSE "\"limit\":2", .want = "43"},
        {REVERSE "\"since\":{\"offset\":230},\"limit\":9", .want = "21"},
        {SINCE "\"limit\":9", "234?", .expired = true},
        {SINCE "\"limit\":9", "234?", .first = DUN_E_GONE},
        {REVERSE "\"limit\":2", "43", .first = DUN_E_GONE},
        {SINCE "\"limit\":9", "error", .first = DUN_E_UNREADY},
        {SINCE "\"limit\":9", "1+", .second = DUN_E_UNREADY},
        {REVERSE "\"limit\":9", "4+", .second = DUN_E_UNREADY},
        {SINCE "\"limit\":9", "1+", .slow = true},
        {SINCE "\"limit\":9", "error", .expired = true, .slow = true},
        {REVERSE "\"limit\":9", "4?", .slow = true},
    };
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct fx *f = create_evicted();
        struct fx_client *c = fx_ws(f, true);
        struct store_msg *old[] = {old_message(210, "1"), old_message(215, ""),
                                   old_message(220, "2"), old_message(230, "3")};
        for (size_t k = 0; k < DUN_COUNT(old); k++)
            old[k]->time_ms = f->wall_ms - (k == 0 && t[i].expired ? 300000 : 0);
        assert_string_equal(read_history(c, t[i].fields), "");
        if (t[i].slow) fx_time(f, 2000);
        respond(f, t[i].first, 210, old, 1);
        if (asked.count == 2)
            respond(f, t[i].second, asked.last, old + 1, asked.last < 230 ? 2 : 3);
        expect_history(fx_text(c), t[i].want);
        for (size_t k = 0; k < DUN_COUNT(old); k++)
            store_msg_unref(old[k]);
        fx_client_destroy(c);
        destroy(f);
    }
}

static void a_retry_goes_on_where_a_search_has_ended(void **state)
{
    (void)state;
    struct fx *f = create_evicted();
    struct fx_client *c = fx_ws(f, true);
    struct store_msg *old = old_message(230, "3");
    for (uint64_t after = 150; after < 210; after += 20) {
        assert_string_equal(read_history(c, SINCE "\"limit\":9"), "");
        assert_int_equal(asked.after, after);
        fx_time(f, 2000);
        respond(f, after == 150 ? DUN_E_GONE : DUN_OK, after + 20, NULL, 0);
        expect_history(fx_text(c), "error");
    }
    old->time_ms = f->wall_ms;
    assert_string_equal(read_history(c, SINCE "\"limit\":9"), "");
    respond(f, DUN_OK, asked.last, &old, 1);
    expect_history(fx_text(c), "34?");

    assert_string_equal(read_history(c, "\"since\":{\"offset\":86},\"limit\":9"), "");
    assert_true(asked.after <= 150);
    respond(f, DUN_E_UNREADY, 0, NULL, 0);
    store_msg_unref(old);
    fx_client_destroy(c);
    destroy(f);
}

/* Lets a search get one seq further, and then fail. Returns how far it had come before. */
static uint64_t search_one_step(struct fx *f, struct fx_client *c, unsigned since)
{
    char fields[64];
    snprintf(fields, sizeof fields, "\"since\":{\"offset\":%u},\"limit\":9", since);
    assert_string_equal(read_history(c, fields), "");
    uint64_t searched = asked.after - since;
    respond(f, DUN_OK, asked.after + 1, NULL, 0);
    respond(f, DUN_E_UNREADY, 0, NULL, 0);
    expect_history(fx_text(c), "error");
    return searched;
}

static void searches_that_retry_in_turn_all_go_on(void **state)
{
    (void)state;
    struct fx *f = create_evicted();
    struct fx_client *c = fx_ws(f, true);
    /* The first and the last would share a slot if their position chose it. */
    for (unsigned round = 0; round < 3; round++)
        for (unsigned since = 150; since <= 150 + HUB_SEARCHES_MAX; since += 4)
            assert_int_equal(search_one_step(f, c, since), round);
    fx_client_destroy(c);
    destroy(f);
}

static void most_searches_go_on_if_there_are_too_many(void **state)
{
    (void)state;
    struct fx *f = create_evicted();
    struct fx_client *c = fx_ws(f, true);
    unsigned resumed = 0;
    for (unsigned round = 0; round < 2; round++)
        for (unsigned since = 150; since < 150 + HUB_SEARCHES_MAX + 2; since++)
            resumed += search_one_step(f, c, since) > 0;
    assert_true(resumed > HUB_SEARCHES_MAX / 2);
    fx_client_destroy(c);
    destroy(f);
}

static void history_needs_no_source_while_memory_has_what_is_promised(void **state)
{
    (void)state;
    struct fx *f = create_evicted();
    struct fx_client *c = fx_ws(f, true);
    expect_history(read_history(c, "\"limit\":0"), "");
    expect_history(read_history(c, REVERSE "\"limit\":1"), "4");
    expect_history(history_since(c, "abc", 230), "4");
    arrive(f, 260, "5");
    arrive(f, 270, "6");
    expect_history(read_history(c, "\"limit\":9"), "456");
    arrive(f, 280, "7");
    expect_history(history_since(c, "abc", 230), "567?");
    expect_history(history_since(c, "abc", 250), "567");
    assert_int_equal(asked.count, 0);
    fx_client_destroy(c);
    destroy(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(history_reads_evicted_messages_from_the_source),
        cmocka_unit_test(a_retry_goes_on_where_a_search_has_ended),
        cmocka_unit_test(searches_that_retry_in_turn_all_go_on),
        cmocka_unit_test(most_searches_go_on_if_there_are_too_many),
        cmocka_unit_test(history_needs_no_source_while_memory_has_what_is_promised),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
