/* tests/model_lib/run.h: how a model test searches for a seeded fault (store/rules.h). */
#ifndef DUN_TESTS_MODEL_LIB_RUN_H
#define DUN_TESTS_MODEL_LIB_RUN_H

#include "base/assert.h"

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

/* An oracle ends the process with this status. A sanitizer that finds an error exits with 1. */
enum { ORACLE_STATUS = 3 };

extern int dun_mutation;

/* Runs the seeds in a process of its own, which the oracle must end. A crash does not show that the oracle would
 * notice the fault. */
static inline bool mutation_is_found(int mutation, const char *name,
                                     void (*run_seeds)(uint64_t first, uint64_t last),
                                     uint64_t first, uint64_t last)
{
    int status = 0;
    printf("%s: ", name);
    fflush(stdout);
    pid_t child = fork();
    DUN_ASSERT(child >= 0);
    if (child == 0) {
        dun_mutation = mutation;
        run_seeds(first, last);
        _exit(0);
    }
    pid_t ended = waitpid(child, &status, 0);
    DUN_ASSERT(ended == child);
    if (WIFEXITED(status) && WEXITSTATUS(status) == ORACLE_STATUS) return true;
    if (status == 0)
        puts("NOT found");
    else if (WIFSIGNALED(status))
        printf("NOT found: the run crashed with signal %d\n", WTERMSIG(status));
    else
        printf("NOT found: the run failed with status %d\n", WEXITSTATUS(status));
    return false;
}

#endif
