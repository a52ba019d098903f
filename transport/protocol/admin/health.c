/* transport/protocol/admin/health.c: see the header. */
#include "transport/protocol/admin/health.h"

#include "base/assert.h"

/* The causes of node_missing. The last row is for any other. */
static const struct cause {
    const char *code, *of_one, *of_several, *remedy_before, *remedy_after;
} causes[] = {{"dead", "has stopped responding", "have stopped responding",
               "Check the host and the network of ", ", and restart dunlind if it has ended."},
              {"left", "was stopped", "were stopped", "Start ", " again."},
              {"not_found", "has not been seen", "have not been seen", "Start ",
               ", and check the addresses in join."},
              {"no_replication", "does not replicate", "do not replicate",
               "Open the replication port of ", " in both directions."},
              {"other_key", "has another cluster key", "have another cluster key", "Give ",
               " the same key file as this peer."},
              {"other_version", "runs an incompatible version", "run an incompatible version",
               "Put the earlier version back on ", "."},
              {"other_voters", "has another list of voters", "have another list of voters", "Give ",
               " the same voters as this peer."},
              {"starting", "is still copying the state", "are still copying the state", "Wait for ",
               " before you stop another voter."},
              {"", "is not ready", "are not ready", "Read the log of ", "."}};

struct words {
    struct dun_buf headline, reason, remedy;
    uint32_t voters, absent;
};

/* NULL: all is well with this voter. */
static const struct cause *cause_of(const struct overview_peer *p, bool majority)
{
    const char *code = p->missing;
    if (code == NULL && !p->live) code = strcmp(p->state, "left") == 0 ? "left" : "dead";
    if (code == NULL && (p->ready || p->report_len == 0 || !majority)) return NULL;
    const struct cause *c = causes;
    while (c < causes + DUN_COUNT(causes) - 1 && (code == NULL || strcmp(c->code, code) != 0))
        c++;
    return c;
}

static void begin_sentence(struct dun_buf *b)
{
    if (b->len > 0) dun_buf_byte(b, ' ');
}

static void describe_cause(const struct overview *o, const struct cause *c, bool majority,
                           struct words *w)
{
    const char *names[DUN_REPLICAS_MAX];
    struct dun_buf list = {0};
    uint32_t count = 0;
    for (const struct overview_peer *p = o->peers; p < o->peers + o->count; p++)
        if (p->voter && cause_of(p, majority) == c && count < DUN_COUNT(names))
            names[count++] = p->name;
    if (count == 0) return;
    for (uint32_t i = 0; i < count; i++)
        dun_buf_printf(&list, "%s%s", i == 0 ? "" : i + 1 < count ? ", " : " and ", names[i]);
    dun_buf_byte(&list, 0);
    w->absent += count;
    begin_sentence(&w->reason);
    dun_buf_printf(&w->reason, "%s %s.", (const char *)list.data,
                   count == 1 ? c->of_one : c->of_several);
    begin_sentence(&w->remedy);
    dun_buf_printf(&w->remedy, "%s%s%s", c->remedy_before, (const char *)list.data,
                   c->remedy_after);
    dun_buf_deinit(&list);
}

static void describe_voters(const struct overview *o, bool majority, struct words *w)
{
    for (uint32_t i = 0; i < o->count; i++)
        w->voters += o->peers[i].voter;
    for (size_t i = 0; i < DUN_COUNT(causes); i++)
        describe_cause(o, &causes[i], majority, w);
}

static void describe_other_cluster(const struct change_status *change, struct words *w)
{
    if (change->other_cluster[0] == '\0') return;
    dun_buf_printf(&w->reason, " %s has the history of another cluster.", change->other_cluster);
    begin_sentence(&w->remedy);
    dun_buf_str(&w->remedy, "See two_clusters in the troubleshooting guide.");
}

static bool is_working_voter(const struct overview_peer *p)
{
    return p->voter && p->ready && p->missing == NULL;
}

bool health_has_majority(const struct overview *o)
{
    for (uint32_t i = 0; i < o->count; i++)
        if (is_working_voter(&o->peers[i])) return true;
    return false;
}

/* A ready voter knows best. Any other peer takes the most cautious word of the ready voters, which
 * may be a second older than the membership. */
static int32_t find_spare(const struct overview *o, const char *self, const struct words *w)
{
    const struct overview_peer *own = overview_find(o, self);
    int32_t spare = (int32_t)(w->voters - w->absent) - (int32_t)(w->voters / 2 + 1);
    bool knows = own != NULL && is_working_voter(own);
    for (const struct overview_peer *p = o->peers; p < o->peers + o->count; p++)
        if (is_working_voter(p) && p->figures.at_ms != 0 && (!knows || p == own) &&
            p->figures.spare < spare)
            spare = p->figures.spare;
    return spare;
}

static void describe_majority(const struct hub_status *st, int32_t spare, struct words *w)
{
    dun_buf_printf(&w->headline, "Can lose %d more voter%s", (int)spare, spare == 1 ? "" : "s");
    if (w->absent > 0) {
        if (spare == 0) dun_buf_str(&w->reason, " One more failure would stop publishing.");
    } else if (w->voters < 3) {
        dun_buf_printf(&w->reason, "The cluster has only %u voter%s.", w->voters,
                       w->voters == 1 ? "" : "s");
        dun_buf_str(&w->remedy, "Run three voters: start more peers, and name them in "
                                "dunlin voters set.");
    } else if (st->node.change.changing) {
        dun_buf_str(&w->reason, "A change of the voters is under way.");
        dun_buf_str(&w->remedy, "Stop no voter until it is complete.");
    } else if (spare < (int32_t)(w->voters - 1) / 2) {
        dun_buf_str(&w->reason, "A voter does not hold all groups yet.");
        dun_buf_str(&w->remedy, "Stop no voter until it has caught up.");
    } else {
        dun_buf_printf(&w->reason, "All %u voters are in contact.", w->voters);
    }
}

static void describe_outage(const struct hub_status *st, struct words *w)
{
    bool lost = w->absent > 0 && w->voters - w->absent <= w->voters / 2;
    bool waits = strcmp(st->node.code, "waiting_for_voters") == 0;
    dun_buf_str(&w->headline, lost    ? "No majority"
                              : waits ? "Waiting for voters"
                                      : "No voter is known to be ready");
    begin_sentence(&w->reason);
    if (lost)
        dun_buf_printf(&w->reason, "This peer reaches %u of %u voters, and publishing needs %u.",
                       w->voters - w->absent, w->voters, w->voters / 2 + 1);
    else if (st->reason[0] != '\0')
        dun_buf_printf(&w->reason, "This peer reports: %s.", st->reason);
    begin_sentence(&w->remedy);
    if (lost)
        dun_buf_str(&w->remedy,
                    "Restart no running voter: it may hold the only copy of a message.");
    else if (waits)
        dun_buf_str(&w->remedy, "If a voter is gone for good, see dunlin voters --help.");
    else
        dun_buf_str(&w->remedy, "If this lasts, run dunlin doctor on this host.");
}

static void describe_files_aside(const struct overview *o, struct words *w)
{
    const char *first = NULL;
    uint32_t count = 0;
    for (const struct overview_peer *p = o->peers; p < o->peers + o->count; p++)
        if (p->aside_sets > 0 && count++ == 0) first = p->name;
    if (count == 0) return;
    begin_sentence(&w->reason);
    dun_buf_str(&w->reason, first);
    if (count > 1) dun_buf_printf(&w->reason, " and %u more", count - 1);
    dun_buf_printf(&w->reason,
                   " %s set files aside, which may hold the only copy of some messages.",
                   count == 1 ? "has" : "have");
    begin_sentence(&w->remedy);
    dun_buf_printf(&w->remedy, "See dunlin store list on %s.", first);
}

void health_write(const struct overview *o, const char *self, const struct hub_status *st,
                  struct json_obj *out)
{
    struct words w = {0};
    bool majority = health_has_majority(o);
    describe_voters(o, majority, &w);
    int32_t spare = majority ? find_spare(o, self, &w) : -1;
    if (spare >= 0)
        describe_majority(st, spare, &w);
    else
        describe_outage(st, &w);
    describe_other_cluster(&st->node.change, &w);
    describe_files_aside(o, &w);
    struct json_obj health = json_obj_object(out, "health");
    json_obj_str(&health, "level", spare < 0 ? "down" : w.remedy.len > 0 ? "warning" : "ok");
    if (spare >= 0) json_obj_i64_always(&health, "spare", spare);
    json_obj_text(&health, "headline", dun_buf_view(&w.headline));
    json_obj_text(&health, "reason", dun_buf_view(&w.reason));
    json_obj_text(&health, "remedy", dun_buf_view(&w.remedy));
    json_obj_end(&health);
    dun_buf_deinit(&w.headline);
    dun_buf_deinit(&w.reason);
    dun_buf_deinit(&w.remedy);
}
