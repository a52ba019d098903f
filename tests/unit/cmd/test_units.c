/* tests/unit/cmd/test_units.c: durations and sizes. */
#include "cmd/units.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define REFUSED UINT64_MAX

struct row {
    const char *text;
    uint64_t want;
};

static void check_rows(bool (*parse)(const char *, uint64_t *), const struct row *t, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        uint64_t got = REFUSED;
        bool ok = parse(t[i].text, &got);
        if (ok != (t[i].want != REFUSED) || got != t[i].want) fail_msg("\"%s\"", t[i].text);
    }
}

static void durations_add_up(void **state)
{
    (void)state;
    static const struct row t[] = {
        {"0", 0},           {"0s", 0},           {"500ms", 500},
        {"1h30m", 5400000}, {"1.5h", 5400000},   {"1h0m0s", 3600000},
        {".5s", 500},       {"5 min", 300000},   {"1m 30s", 90000},
        {"2d", 172800000},  {"2000us", 2},       {"1w", 604800000},
        {"", REFUSED},      {"7", REFUSED},      {"1h30", REFUSED},
        {"0.5ms", REFUSED}, {"-1s", REFUSED},    {"1M", REFUSED},
        {"1,5h", REFUSED},  {"1.2.3s", REFUSED}, {"s", REFUSED},
        {".s", REFUSED},    {"1 000s", REFUSED}, {"999999999999999999w", REFUSED}};
    check_rows(units_parse_duration, t, sizeof t / sizeof t[0]);
}

static void sizes_count_by_1000_or_1024(void **state)
{
    (void)state;
    static const struct row t[] = {{"0", 0},
                                   {"7B", 7},
                                   {"64KiB", 65536},
                                   {"1Gi", 1 << 30},
                                   {"512MB", 512000000},
                                   {"512mb", 512000000},
                                   {"1.5G", 1500000000},
                                   {"0.5 GiB", 1 << 29},
                                   {"2k", 2000},
                                   {"1TiB", 1ULL << 40},
                                   {"", REFUSED},
                                   {"512", REFUSED},
                                   {"1GiB1MiB", REFUSED},
                                   {"1iB", REFUSED},
                                   {"1,5GB", REFUSED},
                                   {"999999999999TB", REFUSED}};
    check_rows(units_parse_size, t, sizeof t / sizeof t[0]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(durations_add_up),
                                       cmocka_unit_test(sizes_count_by_1000_or_1024)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
