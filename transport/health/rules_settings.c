/* transport/health/rules_settings.c: configurations that work at each peer, but not together. */
#include "transport/health/rules.h"

enum {
    LISTED_MAX = 8,
    ZONES_ENOUGH = 3 /* with fewer zones, one of them always holds half of the voters */
};

static void judge_namespaces(const struct facts *f, struct findings *all)
{
    struct dun_slice usual = {0};
    struct dun_buf list = {0};
    uint32_t differing = 0;
    for (const struct peer_facts *p = f->peers; p < f->peers + f->count && differing < LISTED_MAX;
         p++) {
        if (p->namespaces.len == 0) continue;
        if (usual.len == 0) usual = p->namespaces;
        bool differs = !dun_slice_eq(p->namespaces, usual);
        differing += differs;
        if (differs || p->is_voter || list.len == 0)
            dun_buf_printf(&list, "%s%.*s has %.*s", list.len > 0 ? ", " : "", TEXT(p->name),
                           TEXT(p->namespaces));
    }
    if (differing > 0)
        facts_note(all, FINDING_NAMESPACES_DIFFER, NULL, "namespaces differ: %.*s", TEXT(list));
    dun_buf_deinit(&list);
}

static void judge_topic_ids(const struct facts *f, struct findings *all)
{
    const struct peer_facts *with = NULL, *without = NULL;
    for (const struct peer_facts *p = f->peers; p < f->peers + f->count; p++) {
        struct optional_bool uses = p->report.kafka.topic_ids;
        if (uses.value) with = p;
        if (uses.is_present && !uses.value) without = p;
    }
    if (with == NULL || without == NULL) return;
    struct finding *found = facts_note(
        all, FINDING_KAFKA_FAILING, with,
        "%.*s uses Kafka's topic ids and %.*s does not, so clients that change peers get gaps",
        TEXT(with->name), TEXT(without->name));
    if (found != NULL)
        dun_buf_str(
            &found->remedy,
            "give all peers the same kafka.topic_ids; only false works with every librdkafka");
}

static void judge_storage(const struct facts *f, struct findings *all)
{
    struct dun_slice usual = {0};
    struct dun_buf list = {0};
    bool differs = false;
    for (const struct peer_facts *p = f->peers; p < f->peers + f->voter_count; p++) {
        struct dun_slice sync = p->report.disk.sync;
        if (p->report.json.len == 0) continue;
        if (list.len == 0) usual = sync;
        differs |= !dun_slice_eq(sync, usual);
        dun_buf_printf(&list, "%s%.*s has %s%.*s", list.len > 0 ? ", " : "", TEXT(p->name),
                       sync.len > 0 ? "store.sync " : "no data directory", TEXT(sync));
    }
    if (differs)
        facts_note(all, FINDING_STORAGE_DIFFERS, NULL,
                   "%.*s, so a power cut can lose acknowledged messages", TEXT(list));
    dun_buf_deinit(&list);
}

static void judge_primaries(const struct facts *f, struct findings *all)
{
    const struct peer_facts *together = NULL, *spread = NULL;
    for (const struct peer_facts *p = f->peers; p < f->peers + f->voter_count; p++) {
        if (p->report.wants_together)
            together = p;
        else if (p->report.json.len != 0)
            spread = p;
    }
    if (together != NULL && spread != NULL)
        facts_note(all, FINDING_PRIMARIES_DIFFER, NULL,
                   "%.*s has cluster.primaries: together, but %.*s has not, so each voter "
                   "leads its share of the groups",
                   TEXT(together->name), TEXT(spread->name));
}

static bool has_enough_zones(const struct facts *f)
{
    struct dun_slice zones[ZONES_ENOUGH];
    uint32_t count = 0;
    for (const struct peer_facts *p = f->peers; p < f->peers + f->count && count < ZONES_ENOUGH;
         p++) {
        bool is_new = p->zone.len > 0 && p->missing.len == 0;
        for (uint32_t i = 0; i < count; i++)
            is_new &= !dun_slice_eq(zones[i], p->zone);
        if (is_new) zones[count++] = p->zone;
    }
    return count == ZONES_ENOUGH;
}

static void judge_zones(const struct facts *f, struct findings *all)
{
    if (f->voter_count < ZONES_ENOUGH || !has_enough_zones(f)) return;
    for (const struct peer_facts *p = f->peers; p < f->peers + f->voter_count; p++) {
        uint32_t count = 0;
        for (uint32_t i = 0; i < f->voter_count; i++)
            count += dun_slice_eq(f->peers[i].zone, p->zone);
        if (p->zone.len == 0 || 2 * count < f->voter_count) continue;
        facts_note(all, FINDING_ZONE_MAJORITY, NULL,
                   "zone %.*s holds %u of %u voters, so its outage would stop the cluster",
                   TEXT(p->zone), count, f->voter_count);
        return;
    }
}

/* Appends @name to a @list of @count names, and returns the new count. */
static uint32_t list_name(struct dun_buf *list, uint32_t count, struct dun_slice name)
{
    if (count < LISTED_MAX) dun_buf_printf(list, "%s%.*s", count > 0 ? "," : "", TEXT(name));
    if (count == LISTED_MAX) dun_buf_str(list, ",...");
    return count + 1;
}

static void judge_lists(const struct facts *f, struct findings *all)
{
    struct dun_buf list = {0};
    uint32_t count = 0;
    for (const struct peer_facts *p = f->peers; p < f->peers + f->voter_count; p++)
        if (p->report.file_differs) count = list_name(&list, count, p->name);
    if (count > 0)
        facts_note(all, FINDING_FILE_DIFFERS, NULL,
                   "%.*s %s a setting of voters that differs from the present voters, %.*s",
                   TEXT(list), count > 1 ? "have" : "has", TEXT(f->names));
    dun_buf_deinit(&list);
}

/* Such a list matters, since its peer would try to found the cluster with it after a restart of all. */
static void judge_lists_of_others(const struct facts *f, struct findings *all)
{
    for (const struct peer_facts *p = f->peers + f->voter_count; p < f->peers + f->count; p++) {
        if (!p->report.file_differs) continue;
        struct finding *found = facts_note(
            all, FINDING_FILE_DIFFERS, p,
            "%.*s does not vote, and its setting of voters differs from the present voters, %.*s",
            TEXT(p->name), TEXT(f->names));
        if (found != NULL)
            dun_buf_str(&found->remedy, "stop it if it was replaced; to keep it as an edge, delete "
                                        "voters from its file, and reload");
    }
}

static void judge_count(const struct facts *f, struct findings *all)
{
    int64_t wanted = facts_voters_wanted(f);
    if (wanted == 0 || wanted == f->voter_count || all->of[FINDING_FILE_DIFFERS].count > 0) return;
    struct finding *found = facts_note(all, FINDING_FILE_DIFFERS, NULL,
                                       "the files ask for %lld voters, and the cluster has %u",
                                       (long long)wanted, f->voter_count);
    dun_buf_str(
        &found->remedy,
        "a new number needs enough candidates, all voters in contact, and replace_after; "
        "after a command, write its number into voters, and restart the peers one at a time");
}

/* One voter with the running list or a data directory brings all back. A silent one may have either. */
static void judge_founders(const struct facts *f, struct findings *all)
{
    struct dun_buf list = {0};
    uint32_t count = 0;
    bool can_return = false;
    for (const struct peer_facts *p = f->peers; p < f->peers + f->voter_count; p++) {
        bool lacks = p->report.file_lacks_voters;
        can_return |= p->report.disk.json.len > 0 || (!lacks && !p->report.file_differs);
        if (lacks) count = list_name(&list, count, p->name);
    }
    if (count > 0 && !can_return)
        facts_note(all, FINDING_FILE_LACKS_VOTERS, NULL,
                   "%.*s %s no voters configured, so the cluster would not come back if all voters "
                   "stopped",
                   TEXT(list), count > 1 ? "have" : "has");
    dun_buf_deinit(&list);
}

static void judge_secrets(const struct facts *f, struct findings *all)
{
    struct dun_slice differ = field(f->cluster, "secrets_differ");
    struct dun_slice setting = field_string(differ, "setting");
    struct dun_slice peer = field_string(differ, "peer");
    struct dun_slice other = field_string(differ, "other");
    struct dun_slice rotating = field_string(f->cluster, "key_rotation");
    if (setting.len > 0)
        facts_note(all, FINDING_SECRETS_DIFFER, NULL,
                   "%.*s and %.*s differ in %.*s, so one may refuse what the other accepts",
                   TEXT(peer), TEXT(other), TEXT(setting));
    if (rotating.len > 0)
        facts_note(all, FINDING_KEY_ROTATION, NULL,
                   "%.*s holds more than one cluster key, as others may, so the old one still lets "
                   "a peer in",
                   TEXT(rotating));
}

void judge_settings(const struct facts *f, struct health *v)
{
    judge_namespaces(f, &v->findings);
    judge_secrets(f, &v->findings);
    judge_topic_ids(f, &v->findings);
    judge_storage(f, &v->findings);
    judge_primaries(f, &v->findings);
    judge_zones(f, &v->findings);
    judge_lists(f, &v->findings);
    judge_lists_of_others(f, &v->findings);
    judge_count(f, &v->findings);
    judge_founders(f, &v->findings);
}
