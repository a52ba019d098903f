/* tests/sim/hub/run.h: runs the seeds of a model test, or searches them for seeded faults (store/rules.h). */
#ifndef DUN_TESTS_SIM_HUB_RUN_H
#define DUN_TESTS_SIM_HUB_RUN_H

#include "base/assert.h"

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

/* An oracle ends the process with this status. A sanitizer that finds an error exits with 1. */
enum { ORACLE_STATUS = 3 };

extern int dun_mutation;

struct run {
    const char *command; /* with its options, for the usage */
    void (*run_seed)(uint64_t seed);
    void (*find_mutations)(struct run *r); /* calls run_mutation() for each */
    bool (*report_tally)(void);            /* false: a case never came up */
    /* run_main() sets the rest. */
    uint64_t first, last;
    const char *wanted; /* the name of a mutation, or "all" */
    bool known, missed;
};

static inline void run_seeds(const struct run *r)
{
    for (uint64_t seed = r->first; seed <= r->last; seed++)
        r->run_seed(seed);
}

/* Runs the seeds in a process of its own, which the oracle must end. A crash does not show that the oracle would
 * notice the fault. */
static inline void run_mutation(struct run *r, int mutation, const char *name)
{
    if (strcmp(r->wanted, "all") != 0 && strcmp(r->wanted, name) != 0) return;
    r->known = true;
    int status = 0;
    printf("%s: ", name);
    fflush(stdout);
    pid_t child = fork();
    DUN_ASSERT(child >= 0);
    if (child == 0) {
        dun_mutation = mutation;
        run_seeds(r);
        _exit(0);
    }
    pid_t ended = waitpid(child, &status, 0);
    DUN_ASSERT(ended == child);
    if (WIFEXITED(status) && WEXITSTATUS(status) == ORACLE_STATUS) return;
    r->missed = true;
    if (status == 0)
        puts("NOT found");
    else if (WIFSIGNALED(status))
        printf("NOT found: the run crashed with signal %d\n", WTERMSIG(status));
    else
        printf("NOT found: the run failed with status %d\n", WEXITSTATUS(status));
}

/* A run in which one of the cases never came up has not shown what it claims. */
static inline bool run_report_count(const char *name, uint64_t count)
{
    printf("%s %llu\n", name, (unsigned long long)count);
    return count > 0;
}

static inline int run_main(struct run *r, int argc, char **argv)
{
    if (argc < 3 || argc > 4) {
        fprintf(stderr, "usage: %s FIRST_SEED LAST_SEED [MUTATION | all]\n", r->command);
        return 64;
    }
    r->first = strtoull(argv[1], NULL, 10);
    r->last = strtoull(argv[2], NULL, 10);
    if (argc == 3) {
        run_seeds(r);
        return r->report_tally() || r->first == r->last ? 0 : 1;
    }
    r->wanted = argv[3];
    r->find_mutations(r);
    if (!r->known) printf("there is no mutation %s\n", r->wanted);
    return r->known && !r->missed ? 0 : 1;
}

#endif
