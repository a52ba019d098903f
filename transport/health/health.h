/* transport/health/health.h: the one judgement of a cluster's health.
 * Why: the dashboard, `dunlin status`, `top`, `doctor`, the metrics and the alerts must agree, so
 * they only show this result.
 * (1) The verdict depends on nothing but a /status document: the membership and the peers' reports.
 * (2) What a report does not say is no finding.
 * (3) The work is linear in the document, and the result does not grow with the number of edges. */
#ifndef DUN_TRANSPORT_HEALTH_HEALTH_H
#define DUN_TRANSPORT_HEALTH_HEALTH_H

#include "transport/health/findings.h"

struct health {
    struct findings findings;
    int32_t spare; /* further voters that can fail; below 0: there is no majority */
    uint32_t voters, edges, edges_ready; /* the edges include the dead that nothing has replaced */
    uint32_t edges_drained;              /* of the ready ones */
};

/* @status is valid JSON, and is not needed afterwards. */
void health_judge(struct dun_slice status, struct health *out);
void health_deinit(struct health *v);
enum finding_level health_level(const struct health *v);
/* Writes the member "health"; docs/reference/admin.md has its fields. */
void health_write(const struct health *v, struct json_obj *out);

#endif
