/* cluster/peers/releases.c: keeps this peer apart from peers whose release it cannot work with.
 * Such peers see each other in the gossip, so that both sides can say what is wrong. But we exchange
 * no replication packets with them. There are three cases:
 * (1) The other peer does not know our cluster's format level. We go on without it.
 * (2) We do not know its cluster's format level. We are kept out.
 * (3) It serves a cluster below FORMAT_LEVEL_OLDEST. We are kept out, because we write only formats
 *     that some peer of that cluster may not know (migrate/migrate.h).
 * A peer that is kept out does not become ready, and founds no cluster. */
#include "cluster/peers/peers.h"

#include "base/name.h"
#include "cluster/migrate/migrate.h"
#include "cluster/rules.h"

#include <stdio.h>

#define UPGRADE_STEPS \
    "run release 0.5.0 on all peers, then dunlin cluster upgrade, then this release"
#define INSTALL_STEPS "install the same dunlind on all peers"

enum release_fit releases_fit(const struct peers *peers, const struct peer_state *s)
{
    uint32_t level = groups_level(peers->groups);
    if (level < FORMAT_LEVEL_OLDEST && RULE_IF(KEEPS_OUT_OF_OLD_CLUSTER, migrate_is_refused_by(s)))
        return RELEASE_OLD_CLUSTER;
    if (!RULE(LEVEL_IS_REQUIRED)) return RELEASE_FITS;
    if (s->level > peers->local->state.level_max) return RELEASE_TOO_NEW;
    return s->level_max < level || s->level_max < FORMAT_LEVEL_OLDEST ? RELEASE_TOO_OLD
                                                                      : RELEASE_FITS;
}

static void log_mismatch(struct peers *peers, const char *name, const struct meta *meta,
                         enum release_fit fit)
{
    static const char *const causes[] = {
        [RELEASE_TOO_OLD] = "it cannot read the formats of this cluster",
        [RELEASE_TOO_NEW] = "its cluster uses the formats of a later release",
        [RELEASE_OLD_CLUSTER] = "its cluster is not upgraded"};
    struct dun_slice theirs = dun_name_ok(meta->version) ? meta->version : dun_slice_str("unknown");
    dun_log(peers->shared->log, DUN_LOG_ERROR,
            "version_mismatch peer=%s ours=%s why=\"%s\" remedy=\"%s\" theirs=%.*s", name,
            peers->local->config.version, causes[fit],
            fit == RELEASE_OLD_CLUSTER ? UPGRADE_STEPS : INSTALL_STEPS, (int)theirs.len,
            (const char *)theirs.data);
}

void releases_warn_if_too_old(struct peers *peers, const char *name, const struct meta *meta)
{
    if (peers->groups->has_all && releases_fit(peers, &meta->state) == RELEASE_TOO_OLD)
        log_mismatch(peers, name, meta, RELEASE_TOO_OLD);
}

void releases_note(struct peers *peers, struct release_survey *survey, const char *name,
                   const struct meta *meta)
{
    const struct peer_state *s = &meta->state;
    enum release_fit fit = releases_fit(peers, s);
    peers->contacts[replicas_find(&peers->shared->replicas, name)].shunned = fit != RELEASE_FITS;
    if (s->level > survey->level && s->level <= peers->local->state.level_max)
        survey->level = s->level;
    survey->has_older |= s->level_max < peers->local->state.level_max || s->serves_old_levels;
    if (fit == RELEASE_FITS || fit == RELEASE_TOO_OLD || survey->kept_out.why != RELEASE_FITS)
        return;
    survey->kept_out.why = fit;
    (void)snprintf(survey->kept_out.by, sizeof survey->kept_out.by, "%s", name);
    if (!peers->local->kept_out) log_mismatch(peers, name, meta, fit);
}

void releases_conclude(struct peers *peers, const struct release_survey *survey)
{
    uint32_t before = groups_level(peers->groups);
    peers->groups->gossiped_level = survey->level;
    peers->survey_due |= survey->has_older && groups_level(peers->groups) != before;
    peers->kept_out = survey->kept_out;
    peers->local->kept_out = survey->kept_out.why != RELEASE_FITS;
}

void releases_explain(const struct peers *peers, char *why, size_t size)
{
    const char *by = peers->kept_out.by;
    if (peers->kept_out.why == RELEASE_OLD_CLUSTER)
        (void)snprintf(why, size, "%.40s is in a cluster that is not upgraded: " UPGRADE_STEPS, by);
    else
        (void)snprintf(why, size,
                       "%.40s is in a cluster with the formats of a later release; " INSTALL_STEPS,
                       by);
}

bool releases_find_older(const struct peers *peers, uint32_t level, char name[DUN_NAME_MAX + 1])
{
    for (uint32_t i = 0; i < swim_count(peers->swim); i++) {
        struct swim_member m = swim_member_at(peers->swim, i);
        struct meta meta;
        if (!gossip_is_live(&m) || (meta_read(m.meta, &meta) && meta.state.level_max >= level))
            continue;
        (void)snprintf(name, DUN_NAME_MAX + 1, "%s", m.name);
        return true;
    }
    return false;
}
