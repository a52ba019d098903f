/* tests/unit/transport/loop/report/test_core_absence.c: when a missing voter is said to run without replying. */
#include "transport/loop/report/core_absence.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static bool has_other_key(void *ctx, const char *name)
{
    (void)ctx, (void)name;
    return false;
}

static uint64_t other_key_ms(void *ctx, const char *name)
{
    (void)ctx, (void)name;
    return 0;
}

/* Returns the cause for a voter whose packets still come, after it has been missing for @ms. */
static const char *cause_after(const char *cause, uint64_t ms)
{
    enum { START_MS = 10000 };
    static const struct link_ops link = {.other_key = has_other_key, .other_key_ms = other_key_ms};
    static struct node_status n;
    struct core_traffic traffic = {.count = 1, .at = {{.peer.name = "n2"}}};
    struct core_absence a = {.link = &link, .traffic = &traffic, .had_contact = true};
    struct swim *swim;
    assert_int_equal(swim_create(&swim, &(struct swim_config){.name = "n1", .addr = "a:1"}),
                     DUN_OK);
    for (uint64_t now_ms = START_MS; now_ms <= START_MS + ms; now_ms += 100) {
        n = (struct node_status){
            .now_ms = now_ms, .code = "", .missing_count = 1, .missing = {{"n2", cause}}};
        core_traffic_heard(&traffic, NODE_REPLICATION, "n2", 1, now_ms);
        core_absence_explain(&a, &n, swim);
    }
    swim_destroy(swim);
    return n.missing[0].cause;
}

static void a_voter_that_has_left_gets_time_to_stop_and_to_start_again(void **state)
{
    (void)state;
    assert_string_equal(cause_after("left", 0), "left");
    assert_string_equal(cause_after("left", 1900), "left");
    assert_string_equal(cause_after("left", 2000), "no_reply");
    assert_string_equal(cause_after("dead", 0), "no_reply");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_voter_that_has_left_gets_time_to_stop_and_to_start_again)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
