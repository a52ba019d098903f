/* transport/health/rules_routes.c: the routes between MQTT and Kafka.
 * A peer has each finding only once, so that describes one route, and names the others.
 * Stalled routes are grouped by their cause. */
#include "transport/health/rules.h"

#include <inttypes.h>

enum { LOSS_RECENT_S = 600 }; /* as CORE_OWED_RECENT_MS */

static bool is_stalled(const struct route_report *r)
{
    return r->stalled_s != 0;
}

static bool has_lost(const struct route_report *r)
{
    return r->losses != 0 && r->loss_age_s < LOSS_RECENT_S;
}

static bool shares_cause(const struct route_report *r, const struct route_report *named)
{
    return is_stalled(r) && r->cause == named->cause;
}

static bool shares_loss(const struct route_report *r, const struct route_report *named)
{
    (void)named;
    return has_lost(r);
}

/* A report explains only its first stalls, so if any route of a cause has the text, the first has. */
static struct route_report first_of_cause(const struct peer_facts *p,
                                          const struct route_report *named)
{
    struct route_report r;
    for (struct json_iter it = report_routes(&p->report); report_next_route(&it, &r);)
        if (shares_cause(&r, named)) return r;
    return *named;
}

static void append_why(struct finding *found, struct dun_slice why)
{
    if (why.len != 0) dun_buf_printf(&found->reason, ": %.*s", TEXT(why));
}

static void
append_others(struct finding *found, const struct peer_facts *p, const struct route_report *named,
              bool (*is_alike)(const struct route_report *r, const struct route_report *named))
{
    struct route_report r;
    uint32_t count = 0;
    for (struct json_iter it = report_routes(&p->report); report_next_route(&it, &r);)
        if (is_alike(&r, named) && !dun_slice_eq(r.name, named->name))
            dun_buf_printf(&found->reason, "%s%.*s", count++ == 0 ? " (likewise " : ", ",
                           TEXT(r.name));
    if (count != 0) dun_buf_byte(&found->reason, ')');
}

static void judge_stalls(const struct peer_facts *p, struct findings *all)
{
    struct route_report r, named = {0};
    uint32_t count = 0;
    for (struct json_iter it = report_routes(&p->report); report_next_route(&it, &r);) {
        if (!is_stalled(&r)) continue;
        if (count++ == 0) named = r;
        if (r.lasts_s != 0 && (named.lasts_s == 0 || r.lasts_s < named.lasts_s)) named = r;
    }
    if (count == 0) return;
    struct finding *found = facts_note(all, FINDING_ROUTE_STALLED, p,
                                       "the route %.*s has been stalled at %.*s for %" PRIu64 " s",
                                       TEXT(named.name), TEXT(p->name), named.stalled_s);
    if (found == NULL) return;
    append_others(found, p, &named, shares_cause);
    if (!named.holds) dun_buf_str(&found->reason, ", so that peer's devices cannot publish to it");
    if (named.lasts_s != 0) {
        bool is_long = named.lasts_s >= 120;
        dun_buf_printf(&found->reason,
                       ", and the memory for its backlog lasts about %" PRIu64 " %s",
                       is_long ? named.lasts_s / 60 : named.lasts_s, is_long ? "min" : "s");
    }
    append_why(found, first_of_cause(p, &named).why);
    for (struct json_iter it = report_routes(&p->report); report_next_route(&it, &r);) {
        if (!is_stalled(&r) || r.cause == named.cause ||
            !dun_slice_eq(r.name, first_of_cause(p, &r).name))
            continue;
        dun_buf_printf(&found->reason, "; the route %.*s is stalled too", TEXT(r.name));
        append_others(found, p, &r, shares_cause);
        append_why(found, r.why);
    }
}

static void judge_losses(const struct peer_facts *p, struct findings *all)
{
    struct route_report r, last = {0};
    uint32_t count = 0;
    for (struct json_iter it = report_routes(&p->report); report_next_route(&it, &r);) {
        if (!has_lost(&r)) continue;
        if (count++ == 0 || r.loss_age_s < last.loss_age_s) last = r;
    }
    if (count == 0) return;
    struct finding *found =
        facts_note(all, FINDING_ROUTE_LOSS, p,
                   "the route %.*s, which %.*s holds, lost messages %" PRIu64 " s ago",
                   TEXT(last.name), TEXT(p->name), last.loss_age_s);
    if (found != NULL) append_others(found, p, &last, shares_loss);
}

/* A peer without MQTT needs no routes, unless no voter has them. A silent one has no report. */
static void judge_difference(const struct peer_facts *p, const struct peer_facts *usual,
                             struct findings *all)
{
    struct dun_slice hash = p->report.routes.hash;
    if (!p->is_ready || dun_slice_eq(hash, usual->report.routes.hash)) return;
    if (hash.len != 0)
        facts_note(all, FINDING_ROUTES_DIFFER, p, "%.*s and %.*s have different routes",
                   TEXT(p->name), TEXT(usual->name));
    else if (p->is_voter && !usual->is_voter && p->report.json.len != 0)
        facts_note(all, FINDING_ROUTES_DIFFER, p,
                   "%.*s lacks the routes of %.*s, which do not run until a voter has them",
                   TEXT(p->name), TEXT(usual->name));
    else if (p->report.mqtt.json.len != 0)
        facts_note(all, FINDING_ROUTES_DIFFER, p, "%.*s serves MQTT without the routes of %.*s",
                   TEXT(p->name), TEXT(usual->name));
}

void judge_routes(const struct facts *f, struct health *v)
{
    const struct peer_facts *end = f->peers + f->count, *usual = f->peers;
    while (usual < end && (!usual->is_ready || usual->report.routes.hash.len == 0))
        usual++;
    for (const struct peer_facts *p = f->peers; p < end; p++) {
        if (p->is_other && f->from_voter.len > 0) continue; /* the voter has judged it */
        judge_stalls(p, &v->findings);
        judge_losses(p, &v->findings);
        if (usual < end) judge_difference(p, usual, &v->findings);
    }
}
