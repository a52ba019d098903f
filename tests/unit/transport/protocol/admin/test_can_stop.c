/* tests/unit/transport/protocol/admin/test_can_stop.c: whether one more peer may stop. */
#include "transport/protocol/admin/can_stop.h"

#include "base/assert.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

/* A letter for each peer, in upper case for a voter: ready, unready, silent, down, without
 * credentials (x), without a spare (n), going (g), a candidate (c), drained (e),
 * and with Kafka that is ok (k), filling or broken. */
static struct stop_facts facts_of(const char *letters)
{
    struct stop_facts f = {.known = true};
    for (const char *at = letters; *at != '\0'; at++) {
        int c = *at | ' ';
        struct stop_peer *p = &f.peers[f.count++];
        *p = (struct stop_peer){.name = {'n', (char)('0' + f.count)},
                                .voter = c != *at,
                                .edge = c == *at,
                                .down = c == 'd',
                                .replied = strchr("sd", c) == NULL,
                                .ready = strchr("sdux", c) == NULL,
                                .replicates = strchr("sdu", c) == NULL,
                                .reserved_s = c == 'g',
                                .drained = c == 'e',
                                .candidate = c == 'c',
                                .no_spare = c == 'n'};
        if (c == 'k') p->kafka = STOP_KAFKA_OK;
        if (c == 'f') p->kafka = STOP_KAFKA_FILLS;
        if (c == 'b') p->kafka = STOP_KAFKA_FAILS;
    }
    return f;
}

static void expect_code(const struct stop_facts *f, const char *code)
{
    struct stop_verdict v = can_stop(f);
    assert_string_equal(v.code, code);
    assert_int_equal(v.can_stop, strcmp(code, "ok") == 0 || strcmp(code, "already_down") == 0);
}

static void the_first_peer_may_stop_if_the_others_can_do_its_work(void **state)
{
    (void)state;
    static const struct {
        const char *code, *clusters[24];
    } rows[] = {{"ok",
                 {"RRR", "SRR", "UNN", "RRX", "RRRRD", "FKF", "BBB", "KKB", "KRR", "rRRDr", "uRRR",
                  "kKKKfk", "GRR", "RER", "EEE", "cRRR", "rRGRr"}},
                {"already_down", {"DNN", "dRRR"}},
                {"needed_for_majority", {"RRS", "RRU", "RRD", "RRRD", "RRRSD", "RXX", "RRDrr"}},
                {"reserved", {"RRG", "GGG", "RRRRG"}},
                {"copying", {"RNR", "NRR"}},
                {"kafka_history", {"KKF", "KBB", "kKKKf"}},
                {"last_edge", {"rRRR", "sRRR", "rRRRsu", "rRRRg"}},
                {"last_peer", {"REE", "REEED"}},
                {"too_few_voters", {"R", "RR"}},
                {"no_majority", {"RSS", "DUD", "rSSSr", "u"}}};
    for (size_t i = 0; i < DUN_COUNT(rows); i++)
        for (const char *const *letters = rows[i].clusters; *letters != NULL; letters++) {
            struct stop_facts f = facts_of(*letters);
            expect_code(&f, rows[i].code);
        }
}

static void the_remaining_voters_must_reach_each_other(void **state)
{
    (void)state;
    struct stop_facts f = facts_of("RRR");
    f.peers[1].misses = 1U << 2;
    expect_code(&f, "needed_for_majority");
    f.peers[1].misses = 1U << 0;
    expect_code(&f, "ok");
}

static void waiting_helps_with_a_change_but_not_with_a_wrong_name(void **state)
{
    (void)state;
    struct stop_facts f = facts_of("RRR");
    f.changing = true;
    expect_code(&f, "changing");
    assert_true(can_stop(&f).may_pass);
    f = facts_of("dRRR");
    f.known = false;
    expect_code(&f, "unknown_peer");
    assert_false(can_stop(&f).may_pass);
}

static void a_refusal_names_every_absent_voter(void **state)
{
    (void)state;
    struct stop_facts f = facts_of("RRURD");
    f.peers[2].disk_hung = true;
    assert_string_equal(can_stop(&f).reason,
                        "n3 has a disk that hangs and n5 is down, so only 2 of 5 voters would "
                        "remain; bring one of them back or replace it first");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_refusal_names_every_absent_voter),
        cmocka_unit_test(the_first_peer_may_stop_if_the_others_can_do_its_work),
        cmocka_unit_test(the_remaining_voters_must_reach_each_other),
        cmocka_unit_test(waiting_helps_with_a_change_but_not_with_a_wrong_name),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
