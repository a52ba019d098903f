/* tests/sim/disk/main.c: runs seeds of world.h. With --mutate it succeeds only if one of them fails. */
#include "world.h"

#include "store/journal/journal_rules.h"

#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>

int dun_mutation;

static int mutation_named(const char *wanted)
{
#define X(rule, name, text) \
    if (strcmp(wanted, #name) == 0) return BREAK_##rule;
    JOURNAL_MUTATION_MAP(X)
#undef X
    return -1;
}

static int run_seeds(uint64_t first, uint64_t count, bool trace)
{
    uint64_t cover[COVER_COUNT] = {0}, failed = 0;
    for (uint64_t seed = first; seed < first + count; seed++) {
        struct world *w = dun_calloc(1, sizeof *w);
        w->seed = seed;
        w->trace = trace;
        story_run(w);
        if (world_failed(w))
            printf("seed %" PRIu64 " at %" PRIu64 " ms: %s\n", seed, w->now_ms, w->violation);
        failed += world_failed(w);
        for (size_t i = 0; i < COVER_COUNT; i++)
            cover[i] += w->cover[i];
        dun_free(w);
        if (failed != 0 && dun_mutation != 0) return 0;
    }
    printf("seeds=%" PRIu64 " failed=%" PRIu64 " power_cuts=%" PRIu64 " clean_stops=%" PRIu64
           " torn=%" PRIu64 " damaged=%" PRIu64 " aside=%" PRIu64 " incomplete=%" PRIu64
           " snapshots=%" PRIu64 " acknowledged=%" PRIu64 "\n",
           count, failed, cover[COVER_POWER_CUTS], cover[COVER_CLEAN_STOPS], cover[COVER_TORN],
           cover[COVER_DAMAGED], cover[COVER_ASIDE], cover[COVER_SEEDS], cover[COVER_SNAPSHOTS],
           cover[COVER_ACKED]);
    return failed != 0 || dun_mutation != 0;
}

int main(int argc, char **argv)
{
    static const struct option options[] = {{"seed", required_argument, NULL, 's'},
                                            {"seeds", required_argument, NULL, 'n'},
                                            {"mutate", required_argument, NULL, 'm'},
                                            {"trace", no_argument, NULL, 't'},
                                            {NULL, 0, NULL, 0}};
    uint64_t first = 1, count = 1;
    bool trace = false;
    int option = 0;
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    while ((option = getopt_long(argc, argv, "", options, NULL)) != -1 && option != '?') {
        if (option == 's') first = strtoull(optarg, NULL, 10);
        if (option == 'n') count = strtoull(optarg, NULL, 10);
        if (option == 'm') dun_mutation = mutation_named(optarg);
        trace |= option == 't';
    }
#if !defined(DUN_SIM_MUTATIONS) || defined(DUN_COVERAGE)
    if (dun_mutation != 0) option = '?';
#endif
    if (option != '?' && optind == argc && count != 0 && dun_mutation >= 0)
        return run_seeds(first, count, trace);
    (void)fputs("usage: dunlin-sim-disk [--seed FIRST] [--seeds COUNT] [--mutate NAME] [--trace]\n"
                "Only the release build has --mutate.\n",
                stderr);
    return 64;
}
