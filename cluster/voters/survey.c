/* cluster/voters/survey.c: what the groups and the gossip say about voters and candidates. */
#include "cluster/voters/voters.h"

#include "base/alloc.h"
#include "cluster/peers/agreement.h"

/* Contact with a majority is not enough: a voter may have restarted without the state that made it
 * a member. */
bool survey_has_majority(const struct voters *voters)
{
    for (uint32_t g = 0; g < voters->groups->count; g++)
        if (vsr_era_lost(voters->groups->at[g])) return false;
    return voters->peers->hears_majority && groups_missing(voters->groups) == 0;
}

/* An old voter that missed a change could later begin an era without the new voters. */
bool survey_is_settled(const struct voters *voters)
{
    const struct groups *groups = voters->groups;
    for (uint32_t g = 0; g < groups->count; g++)
        if (!vsr_known_to_all(groups->at[g])) return false;
    return !vsr_outdated(groups->at[0]) &&
           groups_with_names(groups, &groups->voters) == groups->count;
}

uint32_t survey_groups_held(const struct voters *voters, const char *name)
{
    uint32_t slot = replicas_find(&voters->shared->replicas, name), held = 0;
    if (slot == voters->shared->replicas.self) return groups_with_state(voters->groups);
    for (uint32_t g = 0; g < voters->groups->count; g++)
        held += vsr_peer_has_state(voters->groups->at[g], slot);
    return held;
}

uint32_t survey_wanted_count(const struct voters *voters)
{
    const struct roster *names = &voters->groups->voters;
    uint32_t wanted = voters->local->state.voters_wanted;
    for (uint32_t k = 0; k < names->count; k++) {
        struct meta meta;
        if (!gossip_find_live(voters->peers, names->names[k], &meta) ||
            meta.state.voters_wanted != wanted)
            return 0;
    }
    return wanted;
}

/* The gossip forgets a dead voter, but its slot stays. */
enum storage_mode survey_storage_of(const struct voters *voters, const char *name)
{
    struct swim_member m;
    struct meta meta;
    if (swim_find(voters->peers->swim, name, &m) && meta_read(m.meta, &meta))
        return meta.state.storage;
    return voters->peers->contacts[replicas_find(&voters->shared->replicas, name)].storage;
}

struct storage_tally survey_storage(const struct voters *voters, const struct roster *names)
{
    struct storage_tally tally = {0};
    for (uint32_t k = 0; k < names->count; k++)
        tally.of[survey_storage_of(voters, names->names[k])]++;
    return tally;
}

/* Returns 0 if it is not known. */
static uint64_t memory_kib_of(const struct voters *voters, const char *name)
{
    struct swim_member m;
    struct meta meta;
    if (swim_find(voters->peers->swim, name, &m) && meta_read(m.meta, &meta))
        return meta.state.memory_kib;
    return voters->peers->contacts[replicas_find(&voters->shared->replicas, name)].memory_kib;
}

bool survey_is_smaller(const struct voters *voters, const char *name)
{
    const struct roster *present = &voters->groups->voters;
    uint64_t own_kib = memory_kib_of(voters, name);
    uint32_t larger = 0;
    for (uint32_t k = 0; own_kib != 0 && k < present->count; k++)
        larger += memory_kib_of(voters, present->names[k]) > own_kib;
    return larger != 0 && 2 * larger >= present->count;
}

struct plan_peer *survey_candidates(const struct voters *voters, uint32_t *count)
{
    struct plan_peer *list = dun_calloc(swim_count(voters->peers->swim), sizeof *list);
    *count = 0;
    for (uint32_t i = 0; i < swim_count(voters->peers->swim); i++) {
        struct swim_member m = swim_member_at(voters->peers->swim, i);
        struct meta meta;
        if (m.state == SWIM_ALIVE && meta_read(m.meta, &meta) && meta.state.candidate &&
            !meta.state.stopping && releases_fit(voters->peers, &meta.state) == RELEASE_FITS &&
            (meta.state.ready || !agreement_is_unfit(voters->peers, m.name)) &&
            !roster_has(&voters->groups->voters, m.name))
            list[(*count)++] =
                (struct plan_peer){.name = m.name,
                                   .zone = meta.zone,
                                   .storage = meta.state.storage,
                                   .dismissed = meta.state.stop_reserved || meta.state.drained};
    }
    return list;
}
