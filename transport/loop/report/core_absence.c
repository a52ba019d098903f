/* transport/loop/report/core_absence.c: see the header. */
#include "transport/loop/report/core_absence.h"

#include <stdio.h>

enum {
    HEARTBEAT_MS = 700, /* A voter that dies has been silent for longer when it is first missed. */
    GOSSIP_MS = 15000,  /* The gossip tries a lost peer a few times within this. */
    ARRIVAL_MS = 2000,  /* A voter that has just started is in contact within this. */
};

static const char key_remedy[] =
    "use the same key file on all peers; in a rotation, finish each step on all";

static bool is_same(const char *a, const char *b)
{
    return strcmp(a, b) == 0;
}

static bool packets_come(const struct core_absence *a, const struct absent_voter *v,
                         const struct node_status *n)
{
    uint64_t now_ms = n->now_ms;
    uint64_t beat_ms = core_traffic_heard_ms(a->traffic, NODE_REPLICATION, v->missing.name);
    uint64_t gossip_ms = core_traffic_heard_ms(a->traffic, NODE_GOSSIP, v->missing.name);
    if (beat_ms != 0 && now_ms < beat_ms + HEARTBEAT_MS) return true;
    /* Gossip is rare, so it counts for longer, unless it ended with the other signs of life. */
    uint64_t last_ms = beat_ms > v->since_ms && !n->edge.cached ? beat_ms : v->since_ms;
    return gossip_ms > last_ms + HEARTBEAT_MS && now_ms < gossip_ms + GOSSIP_MS;
}

static struct absent_voter follow_voter(const struct core_absence *a, const struct node_missing *m,
                                        const struct node_status *n)
{
    uint64_t now_ms = n->now_ms;
    /* The packets of a voter that has left are the last of its stop, or the first of its next start. */
    bool is_overdue = a->had_contact && !is_same(m->cause, "left");
    struct absent_voter v = {
        .missing = *m, .since_ms = now_ms, .overdue_ms = is_overdue ? now_ms : 0};
    for (uint32_t i = 0; i < a->count; i++)
        if (is_same(a->at[i].missing.name, m->name)) v = a->at[i];
    if (!is_same(v.missing.cause, m->cause) && !v.has_other_key) v.since_ms = now_ms;
    v.missing = *m;
    if (is_same(m->cause, "starting") || !packets_come(a, &v, n))
        v.overdue_ms = 0;
    else if (v.overdue_ms == 0)
        v.overdue_ms = is_same(m->cause, "dead") ? now_ms : now_ms + ARRIVAL_MS;
    return v;
}

static const char *cause_of(const struct core_absence *a, const struct absent_voter *v,
                            const struct node_status *n, const struct swim *swim)
{
    const char *name = v->missing.name, *cause = v->missing.cause;
    if (a->link->other_key(a->link->ctx, name)) return "other_key";
    bool is_explained = is_same(cause, "other_version") || is_same(cause, "other_voters");
    /* Voters soon forget an edge that they cannot read, and then only close its connections. */
    if (!is_explained && n->edge.cached && swim_seed_hangs_up(swim, name)) return "other_key";
    if (is_explained || v->overdue_ms == 0 || n->now_ms < v->overdue_ms) return cause;
    /* It seals with one of our later keys and ignores us, so it probably lacks our first. */
    if (a->link->other_key_ms(a->link->ctx, name) != 0) return "other_key";
    return is_same(cause, "no_replication") ? cause : "no_reply";
}

/* Returns false, and leaves @out as it is, if no missing voter runs. */
static bool describe_running(const struct core_absence *a, const char *lead, char *out, size_t size)
{
    const struct absent_voter *v = NULL;
    for (const struct absent_voter *at = a->at; at < a->at + a->count; at++)
        if (at->runs && (v == NULL || (at->has_other_key && !v->has_other_key))) v = at;
    if (v == NULL) return false;
    (void)snprintf(out, size, "%s%.32s %s; %s", lead, v->missing.name,
                   v->has_other_key ? "runs, but with another cluster key"
                                    : "is not in contact, but may still run",
                   v->has_other_key ? key_remedy
                                    : "read its log, and check both peer ports in both directions");
    return true;
}

static void blame_key(struct node_status *n, const char *symptom)
{
    n->code = "wrong_key";
    (void)snprintf(n->reason, sizeof n->reason, "%s; %s", symptom, key_remedy);
}

static void correct_reason(const struct core_absence *a, struct node_status *n, uint32_t hanging_up)
{
    uint32_t keys = 0, unknown = 0;
    for (uint32_t i = 0; i < a->count; i++) {
        keys += a->at[i].has_other_key;
        unknown += is_same(n->missing[i].cause, "not_found");
    }
    /* An edge that has just started does not know the names of its voters. */
    bool alone = is_same(n->code, "no_voters") || is_same(n->code, "not_a_voter");
    if (alone && (keys != 0 || (a->count == 0 && a->link->other_key(a->link->ctx, ""))))
        blame_key(n, "no voter serves this peer, and packets come with another cluster key");
    if (n->edge.cached) return; /* An edge's no_majority is about its voter, which it can read. */
    if (is_same(n->code, "waiting_for_voters") || is_same(n->code, "files_at_non_voter"))
        describe_running(a, "waiting: ", n->reason, sizeof n->reason);
    if (!is_same(n->code, "no_majority") || n->contact) return;
    describe_running(a, "no majority: ", n->reason, sizeof n->reason);
    /* Voters that do not know this peer's address send it nothing. */
    uint32_t refusing = hanging_up < unknown ? hanging_up : unknown;
    if (keys != 0 && n->voters_heard + keys > n->voters / 2)
        n->code = "wrong_key";
    else if (refusing != 0 && n->voters_heard + refusing > n->voters / 2)
        blame_key(n, "the peers in join close every connection, as for another cluster key");
}

void core_absence_explain(struct core_absence *a, struct node_status *n, const struct swim *swim)
{
    struct absent_voter now[DUN_VOTERS_MAX];
    for (uint32_t i = 0; i < n->missing_count; i++) {
        struct absent_voter *v = &now[i];
        *v = follow_voter(a, &n->missing[i], n);
        const char *cause = n->missing[i].cause = cause_of(a, v, n, swim);
        v->has_other_key = is_same(cause, "other_key");
        v->runs = v->has_other_key || v->overdue_ms != 0 || is_same(cause, "no_replication");
    }
    a->count = n->missing_count;
    memcpy(a->at, now, a->count * sizeof now[0]);
    a->had_contact |= n->ready;
    correct_reason(a, n, swim_seed_count(swim).hanging_up);
}

void core_absence_advise(const struct core_absence *a, const struct change *asked,
                         struct change_verdict *verdict)
{
    char text[sizeof verdict->reason];
    if (is_same(verdict->code, "no_majority") && strstr(verdict->reason, "--force") != NULL)
        describe_running(a, "no majority: ", verdict->reason, sizeof verdict->reason);
    if (asked->force && verdict->code[0] == '\0' &&
        describe_running(a, "this may split the cluster: ", text, sizeof text))
        change_warn(verdict, text);
}
