/* transport/health/rules_voters.c: whether a majority works, who is missing, and changes of voters. */
#include "transport/health/rules.h"

#include "base/assert.h"

enum { STUCK_MS = 20 * 1000 /* a change without progress for so long is stuck */ };

/* The causes of node_missing. The last row is for any other. */
static const struct cause {
    const char *code, *text, *remedy;
} causes[] = {
    {"dead", "has stopped responding",
     "check the host, its network and its log; if it is lost, see dunlin voters replace"},
    {"left", "was stopped", "start it again"},
    {"not_found", "has not been seen",
     "start it, and check that join and cluster.name match on both hosts"},
    {"no_replication", "does not replicate", "open the replication port (7947) both ways"},
    {"no_reply", "runs, but does not reply", "read its log, and open both peer ports both ways"},
    {"other_key", "has another cluster key",
     "give both the same cluster.key_file; in a rotation, finish each step on all peers"},
    {"other_version", "runs an incompatible version",
     "install the release of the other peers on it; see docs/run/upgrading.md"},
    {"other_voters", "has another list of voters", "make voters the same on both"},
    {"other_cluster", "runs, but with another cluster.name or history",
     "correct its cluster.name, or see what dunlin status says there"},
    {"starting", "is still copying the state", ""},
    {"", "is not in contact", ""}};

static bool is_working(const struct peer_facts *p)
{
    return p->is_voter && p->is_ready && p->missing.len == 0;
}

static bool waits_after_restore(const struct peer_facts *p)
{
    return dun_slice_is(p->report.code, "not_restored") &&
           (p->missing.len == 0 || dun_slice_is(p->missing, "starting"));
}

/* A peer that is kept out cannot tell which voters run, so it must blame none. */
static bool judge_joining(const struct facts *f, struct findings *all)
{
    const struct peer_facts *self = f->self;
    if (self != NULL && dun_slice_is(self->report.code, "other_cluster")) {
        struct finding *found =
            facts_note(all, FINDING_NOT_JOINED, self,
                       "%.*s has another cluster.name or history than the peers that it finds",
                       TEXT(self->name));
        if (self->report.two_clusters.len > 0)
            dun_buf_str(&found->remedy, "choose the history to keep, as two_clusters says");
        else
            dun_buf_str(&found->remedy, "correct cluster.name or join, and restart this peer");
    } else if (self != NULL && dun_slice_is(self->report.code, "wire_version")) {
        struct finding *found =
            facts_note(all, FINDING_NOT_JOINED, self,
                       "this peer cannot join the others with the release that it runs");
        dun_buf_str(&found->remedy, "restart no further peer; if this one is newer than the "
                                    "others, put 0.5.0 back, and run dunlin cluster upgrade first, "
                                    "as docs/run/upgrading.md says");
    } else if (f->loading.len > 0) {
        struct finding *found = facts_note(all, FINDING_NOT_JOINED, self,
                                           "this peer has not read its data directory yet");
        dun_buf_str(&found->remedy, dun_slice_is(f->loading, "disk_hung")
                                        ? "check the disk; the start goes on when it works"
                                        : "wait; a large directory can take minutes");
    } else if (f->voter_count == 0) {
        facts_note(all, FINDING_NOT_JOINED, self, "this peer has found no voters");
    }
    return all->of[FINDING_NOT_JOINED].count == 0;
}

/* A firewall may block one direction only, so the operator needs each peer's own word. */
static void list_witnesses(const struct facts *f, const struct peer_facts *voter,
                           struct dun_buf *out)
{
    for (const struct peer_facts *p = f->peers; p < f->peers + f->count; p++) {
        if (p->is_other) continue;
        struct dun_slice cause = report_missing(&p->report, voter->name);
        if (cause.len == 0 && p == f->self) cause = voter->missing;
        if (cause.len > 0)
            dun_buf_printf(out, "%s\"%.*s\":\"%.*s\"", out->len > 0 ? "," : "", TEXT(p->name),
                           TEXT(cause));
    }
}

static void judge_contact(const struct facts *f, const struct peer_facts *voter,
                          struct findings *all)
{
    struct dun_slice code = voter->missing;
    const struct peer_facts *witness = NULL;
    for (const struct peer_facts *p = f->peers; p < f->peers + f->voter_count; p++) {
        if (code.len == 0 && is_working(p)) {
            code = report_missing(&p->report, voter->name);
            if (code.len > 0) witness = p;
        }
        if (code.len > 0 && dun_slice_eq(p->report.other_cluster.peer, voter->name))
            code = dun_slice_str("other_cluster");
    }
    if (code.len == 0 || waits_after_restore(voter)) return;
    const struct cause *c = causes;
    while (c < causes + DUN_COUNT(causes) - 1 && !dun_slice_is(code, c->code))
        c++;
    struct finding *found =
        facts_note(all, FINDING_VOTER_MISSING, voter, "%.*s %s", TEXT(voter->name), c->text);
    list_witnesses(f, voter, &found->missed_by);
    if (witness != NULL) dun_buf_printf(&found->reason, ", says %.*s", TEXT(witness->name));
    if (facts_voters_wanted(f) != 0 && (dun_slice_is(code, "left") || dun_slice_is(code, "dead")))
        dun_buf_str(&found->remedy, "start it, or a candidate, which takes its seat within "
                                    "replace_after if a majority works; "
                                    "to go on with fewer voters, see dunlin voters remove");
    else
        dun_buf_str(&found->remedy, c->remedy);
}

/* A ready voter knows best. Any other peer takes the most cautious word of the ready voters, which
 * may be a second older than the membership. */
static int32_t find_spare(const struct facts *f)
{
    bool serves = f->self != NULL && f->self->is_ready;
    bool knows = serves && f->self->is_voter;
    int64_t reported = DUN_VOTERS_MAX;
    int64_t spare = -(int64_t)(f->voter_count / 2 + 1);
    uint32_t unready = 0;
    for (const struct peer_facts *p = f->peers; p < f->peers + f->voter_count; p++) {
        struct optional_i64 said = p->report.figures.spare;
        if (p->missing.len > 0) continue;
        spare++;
        unready += p->report.json.len > 0 && !p->is_ready;
        serves |= p->is_ready;
        if (p->is_ready && said.is_present && (!knows || p == f->self) && said.value < reported)
            reported = said.value;
    }
    if (!serves || spare < 0 || reported < 0) return -1;
    /* A ready peer proves a majority, even if the others' last reports are from their start. */
    spare = spare > unready ? spare - unready : 0;
    return (int32_t)(reported < spare ? reported : spare);
}

static void note_outage(const struct facts *f, struct findings *all)
{
    uint32_t reached = 0;
    uint32_t ready = 0;
    uint32_t stopping = 0;
    uint32_t hung = 0;
    bool other_key = f->self != NULL && dun_slice_is(f->self->report.code, "wrong_key");
    bool some_run = false;
    for (const struct peer_facts *p = f->peers; p < f->peers + f->voter_count; p++) {
        if (waits_after_restore(p)) {
            struct finding *found =
                facts_note(all, FINDING_NO_MAJORITY, NULL,
                           "only some of %.*s were restored from a backup", TEXT(f->names));
            dun_buf_printf(&found->remedy, "stop and restore the others too; %.*s names them",
                           TEXT(p->name));
            return;
        }
        reached += p->missing.len == 0;
        other_key |= dun_slice_is(p->missing, "other_key");
        some_run |= dun_slice_starts(p->missing, "other_") ||
                    dun_slice_is(p->missing, "no_reply") ||
                    dun_slice_is(p->missing, "no_replication");
        ready += p->missing.len == 0 && p->is_ready;
        stopping += p->missing.len == 0 && p->is_stopping;
        hung += p->missing.len == 0 && dun_slice_is(p->report.code, "disk_hung");
    }
    if (reached > f->voter_count / 2 && reached - hung <= f->voter_count / 2) {
        struct finding *found = facts_note(all, FINDING_NO_MAJORITY, NULL,
                                           "the disk hangs at %u of %u voters, so no majority of "
                                           "%.*s can store a message",
                                           hung, f->voter_count, TEXT(f->names));
        dun_buf_str(&found->remedy,
                    "check the disks; the voters serve again when their writes end");
        return;
    }
    if (ready > f->voter_count / 2) {
        struct finding *found = facts_note(
            all, FINDING_NO_MAJORITY, NULL,
            "no majority of %.*s can serve: some voters have failed since their last report",
            TEXT(f->names));
        dun_buf_str(&found->remedy, "ask again in a few seconds to see which");
        return;
    }
    if (stopping == reached && reached > f->voter_count / 2) {
        struct finding *found = facts_note(all, FINDING_NO_MAJORITY, NULL,
                                           "every voter that this peer reaches is stopping");
        dun_buf_str(&found->remedy, "start them again when they have stopped");
        return;
    }
    struct finding *found =
        facts_note(all, FINDING_NO_MAJORITY, NULL,
                   "no majority of %.*s can serve: this peer reaches %u of %u voters%s",
                   TEXT(f->names), reached, f->voter_count,
                   reached > f->voter_count / 2 ? ", but too few of them are ready" : "");
    if (reached == f->voter_count)
        dun_buf_str(&found->remedy, "all of them run, so see why they are not ready");
    else if (other_key)
        dun_buf_str(&found->remedy, "give all peers the same cluster.key_file");
    else if (some_run)
        dun_buf_str(&found->remedy,
                    "restore contact with the voters that still run, and restart none");
}

static void note_progress(struct dun_slice change, struct findings *all)
{
    struct dun_slice by = field_string(change, "by");
    struct dun_slice waits_for = field_string(change, "waits_for");
    uint64_t stalled_ms = field_u64(change, "stalled_ms");
    bool is_stuck = stalled_ms >= STUCK_MS;
    struct finding *found = facts_note(all, is_stuck ? FINDING_CHANGE_STUCK : FINDING_CHANGING,
                                       NULL, "the voters are changing to ");
    facts_join(change, "to", &found->reason);
    if (field_is_true(change, "automatic")) dun_buf_str(&found->reason, " by themselves");
    if (by.len > 0) dun_buf_printf(&found->reason, " (see the log of %.*s)", TEXT(by));
    if (waits_for.len > 0) dun_buf_printf(&found->reason, ", and wait for %.*s", TEXT(waits_for));
    if (!is_stuck) return;
    dun_buf_printf(&found->reason, ", without progress for %llu s",
                   (unsigned long long)(stalled_ms / 1000));
    if (!field_is_true(change, "can_cancel"))
        dun_buf_str(&found->remedy,
                    "start or repair the peer that it waits for, or start a new one with that "
                    "name; it is too late to cancel");
}

/* Returns true during a change. */
static bool judge_change(const struct facts *f, struct findings *all)
{
    struct dun_slice change = field(f->cluster, "change");
    if (change.len > 0)
        note_progress(change, all);
    else if (field_is_true(f->cluster, "changing"))
        facts_note(all, FINDING_CHANGING, NULL, "%.0f of %.0f groups have the voters %.*s",
                   field_number(f->cluster, "groups_done"), field_number(f->cluster, "groups"),
                   TEXT(f->names));
    else
        return false;
    return true;
}

void judge_voters(const struct facts *f, struct health *v)
{
    struct findings *all = &v->findings;
    bool all_ready = true;
    v->spare = -1;
    if (!judge_joining(f, all)) return;
    for (const struct peer_facts *p = f->peers; p < f->peers + f->voter_count; p++) {
        judge_contact(f, p, all);
        all_ready &= p->is_ready || p->report.json.len == 0;
    }
    v->spare = find_spare(f);
    if (v->spare < 0) note_outage(f, all);
    if (judge_change(f, all) || v->spare < 0) return;
    if (f->voter_count < 3)
        facts_note(all, FINDING_FEW_VOTERS, NULL, "the cluster has only %u voter%s", f->voter_count,
                   f->voter_count == 1 ? "" : "s");
    if (all_ready && all->of[FINDING_VOTER_MISSING].count == 0 &&
        v->spare < (int32_t)(f->voter_count - 1) / 2)
        facts_note(all, FINDING_VOTER_MISSING, NULL,
                   "a voter is silent, or does not hold all groups yet");
}
