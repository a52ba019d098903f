/* cluster/voters/change.c: checks the operator's commands, and reports their progress.
 * The caller repeats a command, at any peer, until it is done. Each repeat computes the new list
 * from the present one, so a command that had to wait does not undo the one before it. */
#include "cluster/voters/voters.h"

#include "base/assert.h"
#include "cluster/migrate/migrate.h"
#include "cluster/peers/agreement.h"
#include "cluster/rules.h"

#include <stdio.h>

static bool all_can_vote(const struct voters *voters, const struct roster *names, bool force,
                         struct change_verdict *out)
{
    DUN_ASSERT(names->count != 0);
    const struct roster *now = vsr_roster(voters->groups->at[0]);
    const char *absent = NULL;
    uint32_t present = 0;
    for (uint32_t k = 0; k < names->count; k++) {
        const char *name = names->names[k];
        uint32_t seat = roster_find(now, name);
        if (disks_hang_at(voters->peers, name))
            return change_refuse(
                out, "disk_hung",
                "the disk of %s hangs; repair it, or leave that peer out of the new "
                "voters",
                name);
        if (seat == now->count || force) {
            if (!gossip_can_vote(voters->peers, name))
                return change_refuse(
                    out, "unknown_peer",
                    "no running peer of this release is named %s; start it with a copy of a "
                    "voter's file",
                    name);
            present++;
        } else if (contact_is_mutual(voters->peers,
                                     replicas_find(&voters->shared->replicas, name))) {
            present++;
        } else if (!dun_id_is_none(now->ids[seat])) {
            absent = name;
        }
    }
    if (present < names->quorum)
        return change_refuse(
            out, "would_lose_majority",
            "only %u of these %u voters are in contact, and %u are needed; start the "
            "others, or leave them out",
            present, names->count, names->quorum);
    if (absent != NULL)
        return change_refuse(
            out, "voter_absent",
            "%s is not in contact; start it, or remove or replace it in the same change", absent);
    return true;
}

/* A forced change gives up the voters that are not in @names. Refuse the change if such a voter is
 * still running but cut off from our replication, because it would become a second cluster. */
static bool others_are_gone(const struct voters *voters, const struct roster *names,
                            struct change_verdict *out)
{
    if (stray_by_name(voters->identity))
        return change_refuse(out, "voter_alive",
                             "%s still runs, under another cluster.name; correct that",
                             voters->identity->other.peer);
    for (uint32_t k = 0; k < voters->groups->voters.count; k++) {
        const char *name = voters->groups->voters.names[k];
        uint32_t slot = replicas_find(&voters->shared->replicas, name);
        if (slot == voters->shared->replicas.self || roster_has(names, name) ||
            contact_is_heard(voters->peers, slot) || !gossip_holds_history(voters->peers, name))
            continue;
        return change_refuse(
            out, "voter_alive",
            "%s still runs, as the gossip shows; open the replication port both ways, or "
            "stop it first",
            name);
    }
    return true;
}

static bool has_state(const struct voters *voters, struct change_verdict *out)
{
    if (voters->local->kept_out) {
        char why[sizeof out->reason];
        releases_explain(voters->peers, why, sizeof why);
        return change_refuse(out, "not_upgraded", "%s", why);
    }
    return voters->local->state.has_history ||
           change_refuse(out, "no_majority", "%s has no state yet; ask a peer that has",
                         voters->local->name);
}

static bool has_majority(const struct voters *voters, struct change_verdict *out)
{
    if (disks_cost_majority(voters->peers))
        return change_refuse(out, "disk_hung",
                             "no majority can store a change, because disks hang; repair them, or "
                             "stop those voters and give them up with --force");
    return survey_has_majority(voters) ||
           change_refuse(
               out, "no_majority",
               "no majority of the voters is left; start the missing ones, or give up what "
               "only they hold with --force");
}

/* The record lacks the voters from before the cluster had an id, and keeps only the last ones. */
static bool may_have_forgotten_voters(const struct voters *voters)
{
    return first_id_was_given(voters->shared->cluster) ||
           voters->intent.past.count == PAST_VOTERS_MAX;
}

static void warn_of_unknown_voter(const char *name, struct change_verdict *out)
{
    char text[sizeof out->reason];
    (void)snprintf(text, sizeof text,
                   "%s is no voter; either it was replaced long ago, or the name is mistyped",
                   name);
    change_warn(out, text);
}

/* Returns false, after a refusal, if @c removes a peer that has never voted. */
static bool names_are_known(const struct voters *voters, const struct change *c,
                            struct change_verdict *out)
{
    bool repeat = voter_names_equal(&out->present, &out->voters);
    for (uint32_t k = 0; k < c->remove.count; k++) {
        const char *name = c->remove.at[k];
        bool voted = c->id != 0 || past_voters_has(&voters->intent.past, name) ||
                     past_voters_has(&voters->seen, name);
        if (!voted && !voter_names_has(&out->present, name) && repeat && c->add.count != 0 &&
            may_have_forgotten_voters(voters)) {
            warn_of_unknown_voter(name, out);
            continue;
        }
        /* Replacing a voter that someone else has replaced would only add one. */
        if (!voter_names_has(&out->present, name) && !(voted && (repeat || c->add.count == 0)))
            return change_refuse(out, "unknown_voter",
                                 "%s is no voter%s; `dunlin voters list` shows them", name,
                                 voted ? " any more" : "");
    }
    return true;
}

static bool keeps_durability(const struct voters *voters, const struct roster *names, bool required,
                             struct change_verdict *out)
{
    if (!storage_weakens(survey_storage(voters, &voters->groups->voters),
                         survey_storage(voters, names)))
        return true;
    const char *weakest = "";
    enum storage_mode least = STORAGE_ALWAYS;
    for (uint32_t k = 0; k < names->count; k++) {
        enum storage_mode mode = survey_storage_of(voters, names->names[k]);
        if (mode == STORAGE_UNKNOWN || mode > least) continue;
        least = mode;
        weakest = names->names[k];
    }
    char text[sizeof out->reason];
    (void)snprintf(text, sizeof text,
                   "%s has %s, so a power cut could lose messages that the present voters keep; "
                   "restart it with their store settings",
                   weakest,
                   least == STORAGE_MEMORY ? "no data directory (store.dir)"
                                           : "store.sync: background");
    change_warn(out, text);
    return !required || change_refuse(out, "weaker_storage", "%s", text);
}

static bool keeps_memory(const struct voters *voters, const struct roster *names, bool required,
                         struct change_verdict *out)
{
    for (uint32_t k = 0; k < names->count; k++) {
        const char *name = names->names[k];
        if (roster_has(&voters->groups->voters, name) || !survey_is_smaller(voters, name)) continue;
        char text[sizeof out->reason];
        (void)snprintf(text, sizeof text,
                       "%s has less store.max_memory than the present voters, so it may keep less "
                       "history; restart it with their value",
                       name);
        change_warn(out, text);
        return !required || change_refuse(out, "weaker_storage", "%s", text);
    }
    return true;
}

static bool keeps_storage(const struct voters *voters, const struct roster *names, bool required,
                          struct change_verdict *out)
{
    return keeps_durability(voters, names, required, out) &&
           keeps_memory(voters, names, required, out);
}

static void warn_of_files(const struct voters *voters, const struct roster *names,
                          struct change_verdict *out)
{
    for (uint32_t k = 0; k < names->count; k++) {
        struct meta meta;
        if (!gossip_find_live(voters->peers, names->names[k], &meta) || meta.cluster_hash != 0 ||
            meta.state.candidate || meta.state.storage != STORAGE_MEMORY)
            return;
    }
    change_warn(out, "none of these peers was started with `voters`, which their files need for a "
                     "restart of all");
}

static void warn_of_newcomers(const struct voters *voters, const struct change *c,
                              struct change_verdict *out)
{
    char text[sizeof out->reason] = "";
    for (uint32_t k = 0; k < out->voters.count; k++) {
        const char *name = out->voters.at[k];
        bool votes = voter_names_has(&out->present, name);
        if (!votes && agreement_is_unfit(voters->peers, name))
            (void)snprintf(text, sizeof text,
                           "%s refuses tokens or API keys that the voters accept; correct its "
                           "file, and reload",
                           name);
        if (votes && voter_names_has(&c->add, name) && out->voters.count < out->present.count)
            (void)snprintf(text, sizeof text, "%s votes already, so this leaves fewer voters",
                           name);
    }
    if (text[0] != '\0') change_warn(out, text);
}

static bool refuse_as_busy(const struct pending_change *other, struct change_verdict *out)
{
    char text[ROSTER_TEXT_MAX];
    return change_refuse(
        out, "busy",
        "%s is changing the voters to %.100s; wait for that, or run dunlin voters cancel",
        other->by, roster_text(&other->names, text));
}

/* Would @c still hold once the voters are @names? */
static bool holds_with(const struct change *c, const struct roster *names)
{
    struct change_verdict then = {.present = roster_names(names)};
    return change_resolve(c, &then) && voter_names_equal(&then.present, &then.voters);
}

/* @c asks for the present voters. */
static void confirm_voters(struct voters *voters, const struct change *c,
                           struct change_verdict *out)
{
    const struct pending_change *other = pending_change(voters);
    if (other != NULL && !holds_with(c, &other->names)) {
        /* The present list takes a change back at the peer that took it, for tools that have no
         * cancel command. */
        if (c->names.count == 0 || c->id != 0 || other->cause != CAUSE_OPERATOR ||
            strcmp(other->by, voters->local->name) != 0)
            refuse_as_busy(other, out);
        else if (!c->dry_run)
            pending_cancel(voters);
        if (pending_change(voters) != NULL) return;
    }
    out->done = survey_is_settled(voters);
}

/* May @c follow a change that its operator did not know of? A list would undo that change, and a
 * replacement whose new voter has got another seat would only remove one. */
static bool may_follow(const struct change *c, const struct voter_names *present)
{
    for (uint32_t k = 0; c->remove.count != 0 && k < c->add.count; k++)
        if (voter_names_has(present, c->add.at[k])) return false;
    return c->names.count == 0;
}

static void begin_change(struct voters *voters, const struct change *c, const struct roster *names,
                         struct change_verdict *out)
{
    const struct pending_change *other = pending_change(voters);
    uint32_t done = groups_with_names(voters->groups, &voters->groups->voters);
    if (other != NULL && !roster_same_names(&other->names, names)) {
        refuse_as_busy(other, out);
    } else if (done != voters->groups->count) {
        change_refuse(out, "busy", "another change has reached %u of %u groups; try again after it",
                      done, voters->groups->count);
    } else if (other == NULL && pending_is_overtaken(voters, c->id) &&
               RULE_IF(OVERTAKEN_ENDS, !may_follow(c, &out->present))) {
        bool is_current = vsr_works(voters->groups->at[0]) && survey_is_settled(voters);
        change_refuse(out, is_current ? "overtaken" : "busy",
                      "another change came first; `dunlin voters list` shows its result");
    } else if (all_can_vote(voters, names, false, out) &&
               keeps_storage(voters, names, c->keep_storage, out) && !c->dry_run) {
        out->id = other != NULL && other->id != 0
                      ? other->id
                      : pending_begin(voters, WIRE_WISH_VOTERS, names, c->id);
    }
}

static void force_change(struct voters *voters, const struct change *c, const struct roster *names,
                         struct change_verdict *out)
{
    if (others_are_gone(voters, names, out) && all_can_vote(voters, names, true, out) &&
        keeps_storage(voters, names, c->keep_storage, out) && !c->dry_run)
        (void)pending_begin(voters, WIRE_WISH_FORCE, names, 0);
}

static void change_voters(struct voters *voters, const struct change *c, struct change_verdict *out)
{
    enum change_outcome outcome = intent_outcome(&voters->intent, c->id);
    if (outcome == OUTCOME_CANCELLED) {
        change_refuse(out, "cancelled",
                      "this change was cancelled; `dunlin voters list` shows the voters");
        return;
    }
    if (outcome == OUTCOME_ABANDONED) {
        change_refuse(out, "abandoned",
                      "a peer that this change needs has stopped, or has made no progress; see "
                      "dunlin status");
        return;
    }
    if (outcome == OUTCOME_DONE) { /* and a later change may have followed */
        out->done = survey_is_settled(voters);
        return;
    }
    if (!change_resolve(c, out) || !has_state(voters, out) || !names_are_known(voters, c, out))
        return;
    struct roster names = roster_of_names(&out->voters);
    warn_of_newcomers(voters, c, out);
    warn_of_files(voters, &names, out);
    if (c->force && !survey_has_majority(voters))
        force_change(voters, c, &names, out);
    else if (!has_majority(voters, out))
        return;
    else if (roster_same_names(&names, &voters->groups->voters))
        confirm_voters(voters, c, out);
    else
        begin_change(voters, c, &names, out);
}

static void cancel_change(struct voters *voters, const struct change *c, struct change_verdict *out)
{
    const struct pending_change *w = pending_change(voters);
    enum change_outcome outcome = intent_outcome(&voters->intent, c->id);
    bool is_meant = w != NULL && (c->id == 0 || c->id == w->id);
    if (!has_state(voters, out)) return;
    if (outcome == OUTCOME_CANCELLED) {
        out->done = true;
    } else if (!is_meant) {
        bool made =
            groups_with_names(voters->groups, &voters->groups->voters) != voters->groups->count ||
            outcome == OUTCOME_DONE || (c->id != 0 && c->id == voters->intent.id);
        if (made && has_majority(voters, out))
            change_refuse(
                out, "too_late",
                "the new voters have taken over; change them back with dunlin voters set");
        out->done = !made && has_majority(voters, out) && survey_is_settled(voters);
    } else if (w->id == 0 && !w->ours) {
        change_refuse(out, "busy", "this change is forced; cancel it at %s", w->by);
    } else if (w->id == 0 || has_majority(voters, out)) {
        out->id = w->id;
        if (w->cause == CAUSE_REPLACE)
            change_warn(
                out,
                "the voters will try again, for as long as a voter is gone and a candidate runs");
        else if (w->id == 0)
            change_warn(out,
                        "stop the command that waits for this change, or it will begin it again");
        if (!c->dry_run) pending_cancel(voters);
    }
}

void change_ask(struct voters *voters, const struct change *c, struct change_verdict *out)
{
    const struct roster *present = &voters->groups->voters;
    *out = (struct change_verdict){.id = c->id};
    if (role_replicates(voters->role)) voters_update(voters);
    out->voters = out->present =
        roster_names(present->count != 0 ? present : &voters->local->file_voters);
    switch (c->type) {
    case CHANGE_VOTERS: change_voters(voters, c, out); break;
    case CHANGE_UPGRADE: level_ask(voters, c->dry_run, out); break;
    case CHANGE_CANCEL: cancel_change(voters, c, out); break;
    case CHANGE_FORGET: forget_ask(voters, c->names.at[0], out); break;
    case CHANGE_INIT: init_ask(voters, c->dry_run, out); break;
    case CHANGE_TYPES: DUN_UNREACHABLE();
    }
    struct roster names = roster_of_names(&out->voters);
    out->groups_done =
        out->done ? voters->groups->count : groups_with_names(voters->groups, &names);
}
