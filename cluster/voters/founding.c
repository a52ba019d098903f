/* cluster/voters/founding.c: when this peer may found a cluster, and how all its groups then begin.
 * (1) A cluster is founded by one vote, in group 0 (vsr_era.c). Each founder that learns of it begins
 *     all groups by itself, so a quorum of them is enough from then on (C5).
 * (2) Groups are founded one by one only beside release 0.2.0, or if some others have survived. That
 *     gives no cluster id. */
#include "cluster/node_internal.h"

#include "base/addr.h"

enum { ALONE_MS = 1500 }; /* a peer listens so long for a cluster that it does not know of */

/* A single voter may have been joined by others since its file was written. If they are not among its
 * seeds, only their greetings tell it so. On loopback it starts at once, as a developer expects. */
static bool has_listened(const struct node *n)
{
    struct dun_addr addr;
    uint64_t waited_ms = vsr_waited_ms(&n->shared, n->started_ms);
    if (n->claimed_ms != 0 && vsr_waited_ms(&n->shared, n->claimed_ms) < ALONE_MS) return false;
    if (n->voters.count != 1) return swim_joined(n->swim);
    return waited_ms >= ALONE_MS || n->state.has_history ||
           (swim_joined(n->swim) &&
            dun_addr_parse(n->config.gossip_addr, DUN_ADDR_CONNECT, &addr, NULL) == DUN_OK &&
            dun_addr_is_loopback(&addr));
}

/* Does the gossip show a peer with a history that we do not hear? */
static bool misses_history(const struct node *n, bool only_ready)
{
    for (uint32_t i = 0; i < n->shared.replicas.count; i++) {
        const struct node_peer *p = &n->peers[i];
        if (p->linked && p->has_history && !n->shared.fresh[i] &&
            !replica_in(n->shared.given_up, i) && (!only_ready || (p->ready && !p->suspect)))
            return true;
    }
    return false;
}

static enum vsr_founding founding_now(const struct node *n)
{
    bool survivors = n->state.has_history || n->sees_history || node_hears_history(n);
    if (!has_listened(n) || n->history_unlinked || n->unupgraded[0] != '\0' ||
        misses_history(n, false) || node_identity_expects_history(n))
        return VSR_FOUNDS_NOTHING;
    if (survivors) return VSR_FOUNDS_GROUPS;
    if (n->config.existing && rules_existing_founds_nothing()) return VSR_FOUNDS_NOTHING;
    return n->shared.beside_old_release ? VSR_FOUNDS_GROUPS : VSR_FOUNDS_CLUSTER;
}

/* The package's file names no voters, so a peer that starts with it founds a cluster of its own. */
static bool was_started_alone(const struct node *n)
{
    return n->config.journal != NULL && !n->config.existing && n->voters.count == 1 &&
           vsr_view_config(vsr_log_view(n->groups[0])) == 1 && node_stray_expects_others(n) &&
           replica_in(n->voter_slots, n->shared.replicas.self) && node_stray_messages(n) == 0;
}

void node_founding_tick(struct node *n)
{
    if (n->started_ms == 0) {
        n->started_ms = node_stamp(n);
        n->shared.diverged |= was_started_alone(n);
        if (n->shared.diverged)
            dun_log(
                n->config.log, DUN_LOG_WARN,
                "cluster_left name=%s why=\"it has only run alone, holds no message, and now has "
                "other voters\" remedy=\"it starts again, and joins them\"",
                n->name);
    }
    n->shared.founding = founding_now(n);
}

bool node_founding_listens(const struct node *n)
{
    if (n->started_ms != 0 && vsr_waited_ms(&n->shared, n->started_ms) >= ALONE_MS) return false;
    return (n->voters.count == 1 && node_stray_expects_others(n) && !n->sees_history) ||
           misses_history(n, true);
}

void node_founding_draw_id(struct node *n, uint64_t era)
{
    n->shared.forms += n->config.group_count;
    node_identity_set(n, (struct dun_id){era, dun_prng_next(&n->shared.prng) | 1});
}
