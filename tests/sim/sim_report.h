/* tests/sim/sim_report.h: the results of many seeds, for people and as JSON for scripts/hunt. */
#ifndef DUN_TESTS_SIM_REPORT_H
#define DUN_TESTS_SIM_REPORT_H

#include "sim.h"

enum sim_outcome { SIM_STARTED, SIM_PASSED, SIM_MET_OPEN_FAULT, SIM_FAILED };

/* What a job tells the parent before and after each seed. */
struct sim_result {
    uint64_t seed;
    enum sim_outcome outcome;
    char check[SIM_CHECK_NAME_MAX], message[SIM_MESSAGE_MAX]; /* of the fault */
    struct sim_cover cover;
};

/* Zero-initialise, and set the first two. */
struct sim_report {
    uint64_t first;
    struct sim_choice choice;
    uint64_t seeds, failed, open;
    uint64_t first_failed;                 /* the lowest such seed */
    struct sim_cover cover;                /* sums */
    uint64_t cover_seeds[SIM_COVER_COUNT]; /* seeds in which it happened at all */
    struct dun_buf faults;                 /* the items of the JSON list */
};

extern const char *const sim_members_names[SIM_MEMBERS_COUNT];

void sim_report_add(struct sim_report *r, const struct sim_result *result);
void sim_report_print(const struct sim_report *r, double spent_s);
bool sim_report_write_json(const struct sim_report *r, const char *path);

#endif
