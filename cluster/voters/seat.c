/* cluster/voters/seat.c: this peer as a future voter: what it gossips, and when it is first ready.
 * An autoscaling group stops the next machine as soon as a new one is ready. So a new candidate
 * waits until the cluster can lose a voter again, whichever candidate takes the open seat. */
#include "cluster/voters/voters.h"

#include "cluster/rules.h"

#include <stdio.h>

enum {
    SAMPLE_MS = 2000,
    /* If a voter fell silent just before this peer started, the others report it after this time. */
    NOTICED_MS = CONTACT_LOST_MS + 2 * NODE_HEARTBEAT_MS
};

void seat_tick(struct voters *voters)
{
    const struct vsr_shared *shared = voters->shared;
    struct peer_state *state = &voters->local->state;
    struct seat *seat = &voters->seat;
    bool copying = state->copying;
    if (seat->started_ms == 0) seat->started_ms = groups_stamp(voters->groups);
    if (shared->now_ms - seat->copied_ms >= SAMPLE_MS) {
        copying = !voters->groups->has_all && !groups_self_votes(voters->groups) &&
                  shared->snapshot_bytes != seat->copied_bytes;
        seat->copied_bytes = shared->snapshot_bytes;
        seat->copied_ms = shared->now_ms;
    }
    bool stopping = state->stopping || shared->draining;
    if (copying == state->copying && stopping == state->stopping) return;
    state->copying = copying;
    state->stopping = stopping;
    members_announce(voters->peers);
}

static bool votes_in_all_groups(const struct voters *voters)
{
    for (uint32_t g = 0; g < voters->groups->count; g++)
        if (!vsr_is_member(voters->groups->at[g])) return false;
    return true;
}

struct seats {
    bool get_filled;    /* whichever voter leads, it replaces one that is gone */
    bool need_more;     /* they all have a stronger storage than this peer */
    const char *absent; /* NULL: no voter is known to be */
};

static struct seats look_at_seats(const struct voters *voters, const struct node_status *s)
{
    struct seats seats = {.get_filled = true,
                          .need_more = true,
                          .absent = s->missing_count != 0 ? s->missing[0].name : NULL};
    for (uint32_t k = 0; k < s->change.names.count; k++) {
        struct meta meta;
        bool lives = gossip_find_live(voters->peers, s->change.names.at[k], &meta);
        if (!lives || meta.state.stopping) seats.absent = s->change.names.at[k];
        if (!lives) continue;
        seats.get_filled &= meta.state.voters_wanted != 0;
        seats.need_more &= meta.state.storage > voters->local->state.storage;
    }
    return seats;
}

bool seat_is_open(const struct voters *voters, struct node_status *s)
{
    const struct change_status *c = &s->change;
    if (voters->local->was_ready || voters->local->state.voters_wanted == 0 ||
        !RULE(READY_NEEDS_SEATS))
        return false;
    if (voter_names_has(&c->names, voters->local->name)) {
        if (votes_in_all_groups(voters)) return false;
        (void)snprintf(s->reason, sizeof s->reason,
                       "this peer is taking a seat, and does not vote in all groups yet");
        return true;
    }
    struct seats seats = look_at_seats(voters, s);
    bool whole = seats.absent == NULL && s->voters_heard == s->voters &&
                 c->groups_done == s->groups && c->spare >= (int32_t)(s->voters - 1) / 2;
    bool known = voters->seat.started_ms != 0 &&
                 vsr_waited_ms(voters->shared, voters->seat.started_ms) >= NOTICED_MS;
    if (known && (whole || !seats.get_filled)) return false;
    if (seats.absent == NULL || !known)
        (void)snprintf(s->reason, sizeof s->reason,
                       "a new candidate waits until it knows that all voters are in contact and "
                       "hold the state");
    else
        (void)snprintf(s->reason, sizeof s->reason,
                       "a new candidate waits until the voter %.32s is back or replaced; %s",
                       seats.absent,
                       seats.need_more
                           ? "to replace it, this peer needs the voters' store.dir and store.sync"
                           : "that can take replace_after, and needs a candidate with its storage");
    return true;
}
