/* Claims of transport/net/addr_quota.h. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/assert.h"
#include "transport/net/addr_quota.h"

#include <arpa/inet.h>
#include <stdio.h>

static dun_err take(struct addr_quota *q, const char *from, uint64_t now_ms,
                    struct addr_share **out)
{
    struct dun_ip ip;
    assert_int_equal(dun_ip_parse(dun_slice_str(from), strchr(from, ':') != NULL, &ip), DUN_OK);
    return addr_quota_take(q, &ip, now_ms, out);
}

/* Rows: the first address, the second one, and whether they count as the same. */
static void an_address_or_an_ipv6_network_has_its_places(void **state)
{
    (void)state;
    static const struct {
        const char *one, *other;
        bool same;
    } t[] = {
        {"10.0.0.1", "10.0.0.1", true},
        {"10.0.0.1", "10.0.0.2", false},
        {"10.0.0.1", "::ffff:10.0.0.1", true}, /* as a socket for both kinds says it */
        {"::ffff:10.0.0.1", "::ffff:10.0.0.2", false},
        {"2001:db8:0:1::1", "2001:db8:0:1:ffff::2", true},
        {"2001:db8:0:1::1", "2001:db8:0:2::1", false},
    };
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct addr_quota q = {.conn_max = 1, .rate = 1};
        struct addr_share *one, *other, *again;
        addr_quota_init(&q);
        assert_int_equal(take(&q, t[i].one, 1, &one), DUN_OK);
        assert_int_equal(take(&q, t[i].other, 1, &other), t[i].same ? DUN_E_FULL : DUN_OK);
        addr_quota_give(&q, one, 1);
        assert_int_equal(take(&q, t[i].one, 1, &again), DUN_OK);
        addr_quota_give(&q, again, 1);
        addr_quota_give(&q, other, 1);
        addr_quota_deinit(&q);
    }
}

static void many_may_come_at_once_but_not_all_the_time(void **state)
{
    (void)state;
    enum { RATE = 50, BURST = RATE * ADDR_BURST_S };
    struct addr_quota q = {.conn_max = 10, .rate = RATE};
    struct addr_share *a;
    uint32_t let_in = 0;
    addr_quota_init(&q);
    for (uint64_t ms = 1000; ms < 61000; ms++) {
        dun_err e = take(&q, "10.0.0.1", ms, &a);
        assert_true(e == DUN_OK || e == DUN_E_OVERLOADED);
        if (ms == 1000 + BURST - 1) assert_int_equal(let_in, BURST - 1);
        let_in += e == DUN_OK;
        addr_quota_give(&q, a, ms);
        assert_int_equal(take(&q, "10.0.0.2", ms, &a), ms < 1000 + BURST ? DUN_OK : e);
        addr_quota_give(&q, a, ms);
    }
    assert_in_range(let_in, BURST + 60 * RATE - 1, BURST + 60 * RATE + 1);
    addr_quota_deinit(&q);
}

static void trusted_networks_are_not_limited(void **state)
{
    (void)state;
    static const struct {
        const char *net;
        uint8_t bits;
        const char *from;
        bool trusted;
    } t[] = {
        {"::ffff:10.0.0.0", 104, "10.255.0.1", true},
        {"::ffff:10.0.0.0", 104, "11.0.0.1", false},
        {"::ffff:10.0.0.4", 126, "10.0.0.7", true},
        {"::ffff:10.0.0.4", 126, "10.0.0.8", false},
        {"::ffff:0.0.0.0", 96, "192.0.2.1", true},
        {"::ffff:0.0.0.0", 96, "2001:db8::1", false},
        {"::", 0, "2001:db8::1", true},
        {"::1", 128, "::1", true},
        {"::1", 128, "::2", false},
    };
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct addr_net net = {.bits = t[i].bits};
        struct addr_quota q = {.conn_max = 1, .rate = 1, .trusted = &net, .trusted_count = 1};
        struct addr_share *a, *b;
        assert_int_equal(inet_pton(AF_INET6, t[i].net, &net.addr), 1);
        addr_quota_init(&q);
        assert_int_equal(take(&q, t[i].from, 1, &a), DUN_OK);
        dun_err e = take(&q, t[i].from, 1, &b);
        if (e != (t[i].trusted ? DUN_OK : DUN_E_FULL)) fail_msg("row %zu", i);
        assert_true((a == NULL) == t[i].trusted);
        addr_quota_give(&q, a, 1);
        addr_quota_give(&q, b, 1);
        addr_quota_deinit(&q);
    }
}

static void those_who_have_gone_take_a_bounded_room(void **state)
{
    (void)state;
    struct addr_quota q = {.conn_max = 1, .rate = 1};
    struct addr_share *a;
    char text[32];
    addr_quota_init(&q);
    for (uint32_t i = 0; i < ADDR_PAST_MAX + 1000; i++) {
        snprintf(text, sizeof text, "10.%u.%u.%u", i >> 16, i >> 8 & 255, i & 255);
        assert_int_equal(take(&q, text, 1000, &a), DUN_OK);
        addr_quota_give(&q, a, 1000);
    }
    assert_int_equal(q.shares.count, ADDR_PAST_MAX);
    assert_int_equal(take(&q, "10.0.0.1", 3000, &a), DUN_OK); /* their second is over */
    assert_int_equal(q.shares.count, 1);
    addr_quota_give(&q, a, 3000);
    addr_quota_deinit(&q);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_address_or_an_ipv6_network_has_its_places),
        cmocka_unit_test(many_may_come_at_once_but_not_all_the_time),
        cmocka_unit_test(trusted_networks_are_not_limited),
        cmocka_unit_test(those_who_have_gone_take_a_bounded_room),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
