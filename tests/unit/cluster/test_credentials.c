/* tests/unit/cluster/test_credentials.c: how the fingerprints of two peers compare. */
#include "cluster/credentials.h"

#include "base/assert.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

static const char kinds[] = "hpufiakbno-"; /* a letter for each of enum credential */

/* @text has pairs of a kind and a value. */
static struct fingerprints prints_of(const char *text, uint8_t key)
{
    struct fingerprints f = {.key_id = {key}};
    for (; *text != '\0'; text += 2)
        fingerprints_add(&f, (enum credential)(strchr(kinds, *text) - kinds),
                         (uint8_t[]){key, (uint8_t)text[1]});
    return f;
}

static struct credentials credentials_of(const char *text)
{
    return (struct credentials){.cluster_keys = 1, .count = 1, .under = {prints_of(text, 1)}};
}

static void each_kind_is_compared_by_its_own_rule(void **state)
{
    (void)state;
    /* The peer, the voter, and the kinds that are absent, refused and unequal. */
    static const char *const rows[][3] = {
        {"h1k1", "h1k1", "---"}, {"", "h1k1", "hhh"},     {"h2", "h1", "-hh"},
        {"h2h1", "h1", "--h"},   {"h1", "h2h1", "--h"},   {"h1k1", "", "---"},
        {"h1", "h1p1", "-pp"},   {"u1f1", "p1", "---"},   {"u1", "u1f1", "---"},
        {"u2f1", "u1f1", "---"}, {"u2f2", "u1f1", "-uu"}, {"u2f2", "u1", "---"},
        {"", "u1", "uuu"},       {"h1i2", "h1i1", "-ii"}, {"h1a2", "h1a1", "-aa"},
        {"h1", "h1a1", "--a"},   {"h1", "h1k1", "kkk"},   {"h1", "k1", "---"},
        {"", "k1", "kkk"},       {"k1k2", "k2", "--k"},   {"h1", "h1b1", "-bb"},
        {"", "n1o1", "nnn"},     {"h1", "n1o1", "--n"},   {"n1o1", "k1n1", "--k"}};
    for (size_t i = 0; i < DUN_COUNT(rows); i++) {
        struct credentials peer = credentials_of(rows[i][0]);
        struct credentials voter = credentials_of(rows[i][1]);
        const char got[] = {kinds[credentials_absent(&peer, &voter)],
                            kinds[credentials_refused(&peer, &voter)],
                            kinds[credentials_unequal(&peer, &voter)], '\0'};
        if (strcmp(got, rows[i][2]) != 0) fail_msg("row %zu gives %s", i, got);
    }
}

static void only_fingerprints_under_the_same_cluster_key_are_compared(void **state)
{
    (void)state;
    struct credentials same = credentials_of("h1");
    struct credentials other = credentials_of("h2");
    struct credentials peer = {.count = 2, .under = {prints_of("h1", 2), prints_of("h1", 1)}};
    assert_int_equal(credentials_unequal(&peer, &same), CREDENTIAL_NONE);
    assert_int_equal(credentials_refused(&peer, &other), CREDENTIAL_HMAC);
    peer.count = 1;
    assert_int_equal(credentials_refused(&peer, &other), CREDENTIAL_NONE);
}

static void damaged_or_omitted_fingerprints_count_as_unknown(void **state)
{
    (void)state;
    struct credentials sent = credentials_of("h1h2k1");
    struct credentials got;
    uint8_t bytes[CREDENTIALS_BYTES_MAX + 1] = {0};
    size_t len = credentials_encode(&sent, sizeof bytes, bytes);
    for (size_t cut = 0; cut <= sizeof bytes; cut++) {
        credentials_decode(dun_slice(bytes, cut), &got);
        assert_int_equal(got.count, cut == len);
        if (cut == len) assert_memory_equal(&got, &sent, sizeof got);
    }
    bytes[1 + offsetof(struct fingerprints, ends)] = UINT8_MAX;
    credentials_decode(dun_slice(bytes, len), &got);
    assert_int_equal(got.count, 0);
    credentials_decode(dun_slice(bytes, credentials_encode(&sent, len - 1, bytes)), &got);
    assert_int_equal(got.count, 0);
    assert_int_equal(got.cluster_keys, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_kind_is_compared_by_its_own_rule),
        cmocka_unit_test(only_fingerprints_under_the_same_cluster_key_are_compared),
        cmocka_unit_test(damaged_or_omitted_fingerprints_count_as_unknown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
