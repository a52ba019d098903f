/* cluster/identity/confirm.c: keeps a cluster that candidates have just founded from serving, until
 * no second can.
 * Why: if the founders are cut off before the other candidates learn of their cluster, those found
 * another. A candidate that has seen the cluster founds nothing while that may serve
 * (voters/bootstrap.c). So it is enough that a quorum has seen it (peers/quorum.h). */
#include "cluster/identity/identity.h"

#include "cluster/peers/quorum.h"
#include "cluster/rules.h"

static bool is_holder(const struct cluster_identity *id, const char *name)
{
    uint64_t hash = label_name_hash(name);
    for (uint32_t i = 0; i < id->holder_count; i++)
        if (id->holders[i] == hash) return true;
    return strcmp(name, id->local->name) == 0;
}

void confirm_note_packet(struct cluster_identity *id, const char *from)
{
    struct meta meta;
    if (id->unconfirmed && id->holder_count < DUN_COUNT(id->holders) && !is_holder(id, from) &&
        gossip_find_live(id->peers, from, &meta) && meta.state.candidate)
        id->holders[id->holder_count++] = label_name_hash(from);
}

/* Only a confirmed cluster takes publishes, so any channel shows that it was confirmed. */
static bool has_served(const struct cluster_identity *id)
{
    for (uint32_t g = 0; g < id->groups->count; g++)
        if (!store_group_is_empty(id->shared->store, g)) return true;
    return false;
}

static bool is_confirmed(const struct cluster_identity *id)
{
    if (has_served(id) || !RULE(SERVING_NEEDS_HOLDERS)) return true;
    if (dun_id_is_none(id->shared->cluster)) return false;
    struct quorum q = quorum_survey(id->peers);
    if (q.any_ready) return true;
    if (id->local->config.voters_wanted == 0) return q.seen == 0 || groups_self_votes(id->groups);
    return swim_joined(id->peers->swim) &&
           id->holder_count + 1 >= quorum_size(id->peers, &q, is_holder(id, q.first));
}

void confirm_tick(struct cluster_identity *id)
{
    if (id->unconfirmed) id->unconfirmed = !is_confirmed(id);
}

bool confirm_is_unrecorded(const struct cluster_identity *id)
{
    return id->local->config.voters_wanted != 0 && !id->unconfirmed && !has_served(id);
}
