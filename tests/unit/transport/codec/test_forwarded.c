/* Claims of transport/codec/forwarded.c. Proxies are in 10.0.0.0/8. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/assert.h"
#include "transport/codec/forwarded.h"

#define X "X-Forwarded-For:"
#define F "forwarded:"
#define FOUR ",10.0.0.1,10.0.0.1,10.0.0.1,10.0.0.1"

struct row {
    const char *lines, *want;
    enum forwarded_header header;
};

static bool is_proxy(void *ctx, const struct dun_ip *ip)
{
    (void)ctx;
    return dun_ip_is_v4(ip) && ip->at[12] == 10;
}

static void check_rows(const struct row *rows, size_t count)
{
    static const char *const words[] = {[FORWARDED_ABSENT] = "absent",
                                        [FORWARDED_HIDDEN] = "hidden",
                                        [FORWARDED_CONFLICT] = "conflict"};
    for (const struct row *r = rows; r < rows + count; r++) {
        struct http_headers h = {0};
        struct dun_ip ip;
        char text[DUN_IP_TEXT_MAX + 1];
        for (struct dun_slice rest = dun_slice_str(r->lines); rest.len > 0; h.count++) {
            h.at[h.count].value = dun_slice_take(&rest, '\n');
            h.at[h.count].name = dun_slice_take(&h.at[h.count].value, ':');
        }
        const struct forwarded_trust trust = {r->header, is_proxy, NULL};
        const char *got = words[forwarded_client(&h, &trust, &ip)];
        if (got == NULL) got = dun_ip_print(&ip, text);
        if (strcmp(got, r->want) != 0) fail_msg("%s: got %s", r->lines, got);
    }
}

static void every_notation_is_read(void **state)
{
    (void)state;
    static const struct row rows[] = {
        {X "192.0.2.1", "192.0.2.1", 0},
        {X "192.0.2.1:4711", "192.0.2.1", 0},
        {X "::ffff:192.0.2.1", "192.0.2.1", 0},
        {X "2001:DB8::1:80", "2001:db8::1:80", 0},
        {X "[2001:db8::1]:80", "2001:db8::1", 0},
        {X "fe80::1%eth0", "fe80::1", 0},
        {F "by=10.0.0.1; For=192.0.2.1;proto=https", "192.0.2.1", 0},
        {F "for=\"[2001:db8::1]:_port\"", "2001:db8::1", 0},
        {F "for=192.0.2.1;host=\"a\\\",for=198.51.100.1;\"", "192.0.2.1", 0},
        {X "unknown", "hidden", 0},
        {X "192.0.2.1:http", "hidden", 0},
        {X "[2001:db8::1", "hidden", 0},
        {F "for=_a", "hidden", 0},
        {F "for=192.0.2.1;for=192.0.2.2", "hidden", 0},
        {X, "absent", 0},
        {"X-Real-IP:192.0.2.1", "absent", 0},
    };
    check_rows(rows, DUN_COUNT(rows));
}

static void the_last_entry_that_is_no_proxy_counts(void **state)
{
    (void)state;
    static const struct row rows[] = {
        {X "198.51.100.1, 192.0.2.1,\t10.0.0.1", "192.0.2.1", 0},
        {X "198.51.100.1\nVia:a\n" X "192.0.2.1\n" X "10.0.0.1", "192.0.2.1", 0},
        {X "10.0.0.9, 192.0.2.1", "192.0.2.1", 0},
        {X "10.0.0.2, 10.0.0.1", "10.0.0.2", 0},
        {X "198.51.100.1, unknown, 10.0.0.1", "hidden", 0},
        {F "for=198.51.100.1;a=\", for=192.0.2.1", "192.0.2.1", 0},
        {F "for=198.51.100.1, proto=https", "absent", 0},
        {X "192.0.2.1" FOUR FOUR FOUR FOUR, "10.0.0.1", 0},
    };
    check_rows(rows, DUN_COUNT(rows));
}

static void empty_elements_are_skipped(void **state)
{
    (void)state;
    static const struct row rows[] = {
        {X "192.0.2.1,", "192.0.2.1", 0},
        {X ",192.0.2.1, ,\t, 10.0.0.1,,", "192.0.2.1", 0},
        {X "192.0.2.1\n" X ",\n" X "\n" X "10.0.0.1", "192.0.2.1", 0},
        {X "192.0.2.1,,,,,,,,,,,,,,,,,,,,,,,,10.0.0.1", "192.0.2.1", 0},
        {F "for=192.0.2.1;,, for=10.0.0.1,", "192.0.2.1", 0},
        {X " , ,", "absent", 0},
        /* What a client has written before its own entry stays out of reach. */
        {X "198.51.100.1,, 192.0.2.1,", "192.0.2.1", 0},
        {X "198.51.100.1, unknown,", "hidden", 0},
        {X "198.51.100.1, \"\",", "hidden", 0},
        {F "for=198.51.100.1, for=,", "hidden", 0},
        {F "for=198.51.100.1, proto=https,", "absent", 0},
        {F "for=198.51.100.1, ;", "absent", 0},
        {X "192.0.2.1,\n" F "for=198.51.100.1", "conflict", 0},
    };
    check_rows(rows, DUN_COUNT(rows));
}

static void a_header_that_was_passed_on_names_nobody(void **state)
{
    (void)state;
    static const char both[] = X "192.0.2.1\n" F "for=192.0.2.2";
    static const struct row rows[] = {
        {both, "conflict", FORWARDED_AUTO},
        {both, "192.0.2.1", FORWARDED_X},
        {both, "192.0.2.2", FORWARDED_STANDARD},
        {both, "absent", FORWARDED_NONE},
        {X "192.0.2.1\n" F "for=\"192.0.2.1:1\"", "192.0.2.1", 0},
        {X "192.0.2.1\n" F "for=_a", "conflict", 0},
        {X "192.0.2.1\n" F "proto=https", "192.0.2.1", 0},
        {X "192.0.2.1, 10.0.0.1\n" F "for=10.0.0.1", "192.0.2.1", 0},
        {X "10.0.0.1\n" F "for=192.0.2.1", "192.0.2.1", 0},
    };
    check_rows(rows, DUN_COUNT(rows));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_notation_is_read),
        cmocka_unit_test(the_last_entry_that_is_no_proxy_counts),
        cmocka_unit_test(empty_elements_are_skipped),
        cmocka_unit_test(a_header_that_was_passed_on_names_nobody),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
