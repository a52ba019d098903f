/* tests/sim/sim_report.c: see the header. */
#include "sim_report.h"

#include <stdio.h>

const char *const sim_members_names[SIM_MEMBERS_COUNT] = {"any", "fixed", "changes", "candidates"};

static void write_replay(struct dun_buf *b, const struct sim_choice *c, uint64_t seed)
{
    dun_buf_printf(b, "dunlin-sim --swarm %u --seed %" PRIu64, c->swarm, seed);
    if (c->voters != 0) dun_buf_printf(b, " --voters %u", c->voters);
    if (c->loss_profile >= 0)
        dun_buf_printf(b, " --profile %s", c->loss_profile != 0 ? "loss" : "default");
    if (c->members != SIM_MEMBERS_ANY)
        dun_buf_printf(b, " --members %s", sim_members_names[c->members]);
    if (c->edge_count != 0)
        dun_buf_printf(b, " --edges %u", c->edge_count);
    else if (c->edges != SIM_DRAWN)
        dun_buf_printf(b, " --edges %s", c->edges == SIM_WITH ? "some" : "none");
    if (c->directories != SIM_DRAWN)
        dun_buf_printf(b, " --directories %s", c->directories == SIM_WITH ? "some" : "none");
    if (c->watermarks) dun_buf_str(b, " --watermarks");
}

static void write_fault(struct sim_report *r, const struct sim_result *result)
{
    struct dun_buf *b = &r->faults;
    dun_buf_printf(b, "%s\n{\"seed\":%" PRIu64 ",\"check\":\"%s\",\"open\":%s,\"message\":\"",
                   b->len == 0 ? "" : ",", result->seed, result->check,
                   result->outcome == SIM_FAILED ? "false" : "true");
    for (const unsigned char *c = (const unsigned char *)result->message; *c != '\0'; c++) {
        if (*c < ' ' || *c > '~' || *c == '"' || *c == '\\')
            dun_buf_printf(b, "\\u%04x", *c);
        else
            dun_buf_byte(b, *c);
    }
    dun_buf_printf(b, "\",\"replay\":\"");
    write_replay(b, &r->choice, result->seed);
    dun_buf_printf(b, "\"}");
}

void sim_report_add(struct sim_report *r, const struct sim_result *result)
{
    for (uint32_t i = 0; i < SIM_COVER_COUNT; i++) {
        r->cover.counts[i] += result->cover.counts[i];
        r->cover_seeds[i] += result->cover.counts[i] != 0;
    }
    r->seeds++;
    r->open += result->outcome == SIM_MET_OPEN_FAULT;
    if (result->outcome != SIM_PASSED) write_fault(r, result);
    if (result->outcome != SIM_FAILED) return;
    if (r->failed++ == 0 || result->seed < r->first_failed) r->first_failed = result->seed;
}

void sim_report_print(const struct sim_report *r, double spent_s)
{
    for (uint32_t i = 0; r->seeds > 1 && i < SIM_COVER_COUNT; i++)
        printf("  %-20s %10" PRIu64 "  in %5.1f %% of the seeds\n", sim_cover_names[i],
               r->cover.counts[i], 100.0 * (double)r->cover_seeds[i] / (double)r->seeds);
    if (r->seeds > 1)
        printf("seeds from %" PRIu64 ", %.0f s, %.1f seeds/s\n", r->first, spent_s,
               (double)r->seeds / spent_s);
    if (r->open != 0) printf("%" PRIu64 " seeds met an open fault, and went on\n", r->open);
    printf("%" PRIu64 " passed, %" PRIu64 " failed\n", r->seeds - r->failed, r->failed);
    if (r->failed == 0 || r->seeds == 1) return;
    struct dun_buf replay = {0};
    write_replay(&replay, &r->choice, r->first_failed);
    printf("first failure: %.*s --events\n", (int)replay.len, (const char *)replay.data);
    dun_buf_deinit(&replay);
}

bool sim_report_write_json(const struct sim_report *r, const char *path)
{
    const uint64_t *sums = r->cover.counts;
    FILE *f = fopen(path, "w");
    if (f == NULL) return false;
    int written = fprintf(f,
                          "{\"seeds\":%" PRIu64 ",\"faults\":%" PRIu64 ",\"publishes\":%" PRIu64
                          ",\"changes\":%" PRIu64 ",\"seeds_with_edges\":%" PRIu64
                          ",\"seeds_with_directories\":%" PRIu64 ",\"failures\":[%.*s]}\n",
                          r->seeds, sums[SIM_COVER_FAULTS], sums[SIM_COVER_PUBLISHES],
                          sums[SIM_COVER_CHANGES], sums[SIM_COVER_WITH_EDGES],
                          sums[SIM_COVER_WITH_DIRECTORIES], (int)r->faults.len,
                          r->faults.len == 0 ? "" : (const char *)r->faults.data);
    return fclose(f) == 0 && written > 0;
}
