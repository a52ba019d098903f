/* Claims of transport/loop/report/reports.h. */
#include "transport/loop/report/reports.h"

#include "base/assert.h"
#include "base/mp.h"
#include "transport/hub/bus/bus.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

static struct reports r;

static bool take(const char *from, const char *text, uint64_t now_ms)
{
    struct dun_buf b = {0};
    reports_write(&b, dun_slice_str(text));
    bool is_report = reports_take(&r, from, dun_buf_view(&b), now_ms);
    dun_buf_deinit(&b);
    return is_report;
}

static void holds(const char *name, const char *text, uint64_t now_ms)
{
    struct dun_buf b = {0};
    reports_get(&r, name, now_ms, &b);
    if (!dun_slice_is(dun_buf_view(&b), text))
        fail_msg("%s: %.*s, not %s", name, (int)b.len, b.len == 0 ? "" : (const char *)b.data,
                 text);
    dun_buf_deinit(&b);
}

static int setup(void **state)
{
    (void)state;
    memset(&r, 0, sizeof r);
    reports_init(&r);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    reports_deinit(&r);
    return 0;
}

static void the_last_report_of_each_peer_is_kept_for_a_while(void **state)
{
    (void)state;
    holds("n2", "", 1000);
    assert_true(take("n2", "{\"a\":1}", 1000));
    assert_true(take("n3", "{\"a\":2}", 1000));
    assert_true(take("n2", "{\"a\":3}", 2000));
    holds("n2", "{\"a\":3}", 2000);
    holds("n2", "{\"a\":3}", 1999); /* another thread may have looked at the clock before */
    holds("n3", "{\"a\":2}", 2000);
    holds("n4", "", 2000);
    holds("n2", "{\"a\":3}", 2000 + REPORTS_FRESH_MS);
    holds("n2", "", 2001 + REPORTS_FRESH_MS);
}

static void what_is_no_object_or_too_long_is_ignored(void **state)
{
    (void)state;
    static char longer[REPORTS_TEXT_MAX + 2];
    memset(longer, ' ', sizeof longer - 1);
    memcpy(longer, "{}", 2);
    static const char *const bad[] = {"", "[]", "{", "{}}", "{\"a\":}", longer};
    assert_true(take("n2", "{}", 0));
    for (size_t i = 0; i < DUN_COUNT(bad); i++)
        assert_true(take("n2", bad[i], 0));
    for (int i = 0; i < 2 * DUN_PEERS_MAX; i++) { /* more peers than there can be */
        char name[16];
        snprintf(name, sizeof name, "x%d", i);
        assert_true(take(name, "{}", 0));
    }
    holds("n2", "{}", 0);
    holds("x1000", "{}", 0);
    holds("x2000", "", 0);
    assert_true(take("x2000", "{}", REPORTS_FRESH_MS + 1)); /* peers that are gone make room */
    holds("x2000", "{}", REPORTS_FRESH_MS + 1);
}

static void the_device_in_a_report_of_the_previous_release_is_removed(void **state)
{
    (void)state;
    static const char *const t[][2] = {
        {"{\"mqtt\":{\"clients\":1,\"stuck\":{\"user\":\"a\\\"}\"}},\"routes\":{}}",
         "{\"mqtt\":{\"clients\":1},\"routes\":{}}"},
        {"{\"of_edges\":{\"findings\":{\"client_stuck\":{\"reason\":\"a\"} , \"b\":{}}}}",
         "{\"of_edges\":{\"findings\":{\"b\":{}}}}"},
        {"{\"mqtt\":{\"stuck\":{}},\"of_edges\":{\"findings\":{\"client_stuck\":{}}}}",
         "{\"mqtt\":{},\"of_edges\":{\"findings\":{}}}"},
        {"{\"missing\":{\"stuck\":\"dead\"},\"mqtt\":7}",
         "{\"missing\":{\"stuck\":\"dead\"},\"mqtt\":7}"}};
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        assert_true(take("n2", t[i][0], 0));
        holds("n2", t[i][1], 0);
    }
}

static void other_messages_are_not_its_own(void **state)
{
    (void)state;
    static const uint8_t join[] = {0x92, BUS_JOIN, 0xa0};
    assert_false(reports_take(&r, "n2", dun_slice(join, sizeof join), 0));
    for (size_t len = 0; len < 2; len++)
        assert_false(reports_take(&r, "n2", dun_slice("\x92\x05", len), 0));
    assert_true(reports_take(&r, "n2", dun_slice_str("\x92\x05"), 0)); /* cut short */
    holds("n2", "", 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_last_report_of_each_peer_is_kept_for_a_while, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(what_is_no_object_or_too_long_is_ignored, setup, teardown),
        cmocka_unit_test_setup_teardown(the_device_in_a_report_of_the_previous_release_is_removed,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(other_messages_are_not_its_own, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
