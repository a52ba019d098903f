/* transport/health/health.c: see the header. */
#include "transport/health/health.h"

#include "transport/health/rules.h"

#include <stdio.h>

void health_judge(struct dun_slice status, struct health *out)
{
    struct facts facts;
    facts_init(&facts, status);
    *out = (struct health){.voters = facts.voter_count};
    judge_voters(&facts, out);
    judge_settings(&facts, out);
    judge_peers(&facts, out);
    judge_routes(&facts, out);
    if (facts.self != NULL) findings_import(&out->findings, facts.from_voter, facts.self->name);
    facts_deinit(&facts);
}

void health_deinit(struct health *v)
{
    findings_deinit(&v->findings);
}

enum finding_level health_level(const struct health *v)
{
    enum finding_code worst = findings_worst(&v->findings);
    return worst == FINDING_CODES ? LEVEL_OK : finding_kinds[worst].level;
}

void health_write(const struct health *v, struct json_obj *out)
{
    enum finding_code worst = findings_worst(&v->findings);
    bool is_well = health_level(v) < LEVEL_WARNING;
    const char *headline = is_well ? NULL : finding_kinds[worst].headline;
    char text[64];
    struct json_obj o = json_obj_object(out, "health");
    json_obj_str(&o, "level", finding_levels[is_well ? LEVEL_OK : health_level(v)]);
    if (v->spare >= 0) json_obj_i64_always(&o, "spare", v->spare);
    (void)snprintf(text, sizeof text, "Can lose %d more voter%s", (int)v->spare,
                   v->spare == 1 ? "" : "s");
    json_obj_str(&o, "headline", headline != NULL ? headline : text);
    if (is_well) {
        (void)snprintf(text, sizeof text, "All %u voters are in contact.", v->voters);
        json_obj_str(&o, "reason", text);
    } else {
        findings_write_summary(&v->findings, &o);
    }
    json_obj_u64_always(&o, "edges", v->edges);
    json_obj_u64_always(&o, "edges_ready", v->edges_ready);
    json_obj_u64(&o, "edges_drained", v->edges_drained);
    findings_write(&v->findings, &o);
    json_obj_end(&o);
}
