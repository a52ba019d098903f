/* transport/health/rules_peers.c: what single peers report of themselves, and the edges as a whole. */
#include "transport/health/rules.h"

#include "base/assert.h"
#include "base/limits.h"
#include "base/text.h"
#include "transport/health/clients.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    SKEW_MS = 1000,
    BEHIND_MS = 2000,
    SLOW_SYNC_MS = 500,
    CPU_WAITING_PERCENT = 25, /* from here on, the host or a limit is the cause */
    STATE_FULL_PERCENT = 90,
    TREE_FULL_CHANNELS = DUN_CHANNELS_PER_GROUP_MAX / 4 * 3,
    TREE_CROWDED_CHANNELS = DUN_CHANNELS_PER_GROUP_MAX / 8 * 7, /* as store_crowded() */
    UNSERVED_S = 10, /* the first edge may take so long to start, and the last one to stop */
    MIB = 1 << 20
};

/* Some reasons begin with their code, as in "behind: ...". */
static struct dun_slice reason_after_code(const struct peer_facts *p)
{
    size_t skip = p->report.code.len + 2;
    bool repeats = p->report.reason.len > skip &&
                   memcmp(p->report.reason.data, p->report.code.data, p->report.code.len) == 0 &&
                   p->report.reason.data[p->report.code.len] == ':';
    return repeats ? dun_slice(p->report.reason.data + skip, p->report.reason.len - skip)
                   : p->report.reason;
}

static void judge_release(const struct facts *f, const struct peer_facts *p, struct findings *all)
{
    if (p->old_release.len == 0 || p->missing.len > 0) return; /* a missing voter has its cause */
    struct finding *found = facts_note(
        all, p->is_edge ? FINDING_EDGE_NOT_READY : FINDING_NOT_READY, p,
        "%.*s runs the older release %.*s, which does not know the cluster's format level %" PRIu64,
        TEXT(p->name), TEXT(p->old_release), field_u64(f->cluster, "format_level"));
    if (found != NULL)
        dun_buf_str(&found->remedy, "install the release of the other peers on it, and restart it");
}

static void judge_readiness(const struct peer_facts *p, struct health *v)
{
    if (p->is_ready && p->report.credentials_differ)
        facts_note(&v->findings, FINDING_SECRETS_DIFFER, p,
                   "%.*s is ready, but refuses tokens or API keys that most voters accept",
                   TEXT(p->name));
    if (p->is_ready || !p->ready.is_present) return;
    if (p->is_stopping || p->old_release.len > 0) return; /* see judge_stop(), judge_release() */
    if (dun_slice_is(p->report.code, "other_cluster") && p->report.other_cluster.json.len > 0)
        return; /* see judge_identity() */
    struct finding *found =
        facts_note(&v->findings,
                   p->is_edge && !dun_slice_is(p->report.code, "seat_open") ? FINDING_EDGE_NOT_READY
                                                                            : FINDING_NOT_READY,
                   p, "%.*s is not ready", TEXT(p->name));
    if (found == NULL) return;
    if (p->report.code.len > 0)
        dun_buf_printf(&found->reason, " (%.*s): %.*s", TEXT(p->report.code),
                       TEXT(reason_after_code(p)));
    if (p->is_edge && v->findings.of[FINDING_NO_MAJORITY].count > 0)
        dun_buf_str(&found->remedy, "an edge needs a voter that is ready, and that it can reach");
    else if (p->report.code.len > 0)
        dun_buf_str(&found->remedy, finding_kinds[FINDING_NOT_READY].remedy);
}

/* A voter may drain for an hour, and votes meanwhile. So this says what its end will bring. */
static void judge_stop(const struct facts *f, const struct peer_facts *p, struct findings *all)
{
    if (!p->is_voter || !p->is_stopping || p->missing.len > 0) return;
    uint32_t staying = 0;
    for (const struct peer_facts *q = f->peers; q < f->peers + f->voter_count; q++)
        staying += q->missing.len == 0 && !q->is_stopping;
    struct finding *found =
        facts_note(all, FINDING_NOT_READY, p, "%.*s is stopping, and %u of %u voters remain",
                   TEXT(p->name), staying, f->voter_count);
    if (found == NULL) return;
    if (staying > f->voter_count / 2) {
        dun_buf_str(&found->remedy, "stop no other voter until it is back");
        return;
    }
    dun_buf_str(&found->reason, ", which is no majority");
    dun_buf_str(&found->remedy, "start it again as soon as it has stopped");
}

static void judge_drain(const struct peer_facts *p, struct findings *all)
{
    if (!p->drained) return;
    struct finding *found =
        facts_note(all, FINDING_DRAINED, p, "%.*s is drained, and takes no clients", TEXT(p->name));
    if (found == NULL) return;
    char name[DUN_SHELL_WORD_SIZE], word[DUN_SHELL_WORD_SIZE];
    (void)snprintf(name, sizeof name, "%.*s", TEXT(p->name));
    dun_buf_str(&found->remedy, "stop or restart it, or run dunlin drain ");
    dun_buf_str(&found->remedy, dun_text_shell_word(name, "PEER", word));
    dun_buf_str(&found->remedy, " --undo");
}

static void judge_reload(const struct peer_facts *p, struct findings *all)
{
    if (p->report.reload_refused)
        facts_note(all, FINDING_RELOAD_REFUSED, p,
                   "%.*s has refused its last reload, so it runs with its old configuration, and "
                   "may not start again",
                   TEXT(p->name));
    if (p->report.renewal_failed)
        facts_note(all, FINDING_RENEWAL_FAILED, p,
                   "%.*s cannot use a changed certificate or key file, so it runs with the old "
                   "content, which a restart would lose",
                   TEXT(p->name));
    if (p->report.restart_needed)
        facts_note(all, FINDING_RESTART_NEEDED, p,
                   "%.*s has changes in its configuration that wait for a restart", TEXT(p->name));
}

/* Whether @finding already describes the cluster that @p has met, with the same remedy. */
static bool describes_same_cluster(const struct facts *f, const struct finding *finding,
                                   const struct peer_facts *p)
{
    const struct peer_facts *q = f->peers;
    while (q < p && !dun_slice_is(q->name, finding->peer))
        q++;
    return q < p && dun_slice_eq(p->report.other_cluster.id, q->report.other_cluster.id) &&
           dun_slice_eq(p->report.other_cluster.name, q->report.other_cluster.name) &&
           dun_slice_eq(p->report.other_cluster.remedy, q->report.other_cluster.remedy);
}

static void judge_identity(const struct facts *f, const struct peer_facts *p, struct findings *all)
{
    if (p->report.other_cluster.json.len > 0) {
        enum finding_code code =
            p->report.two_clusters.len > 0 ? FINDING_TWO_CLUSTERS : FINDING_OTHER_CLUSTER;
        struct finding_list *list = &all->of[code];
        /* The description is a paragraph, so further witnesses are only counted. */
        if (list->count > 0 && describes_same_cluster(f, &list->at[list->count - 1], p)) {
            list->more++;
            return;
        }
        struct dun_slice text = p->report.other_cluster.description;
        struct finding *found = facts_note(all, code, p, "%.*s: %.*s", TEXT(p->name), TEXT(text));
        if (found != NULL) dun_buf_slice(&found->remedy, p->report.other_cluster.remedy);
    } else if (p->report.two_clusters.len > 0) {
        facts_note(all, FINDING_TWO_CLUSTERS, p, "%.*s and %.*s have different histories",
                   TEXT(p->name), TEXT(p->report.two_clusters));
    }
}

static void judge_spare_set(const struct peer_facts *p, struct findings *all)
{
    struct dun_slice set = p->report.disk.history_set_aside;
    if (set.len == 0) return;
    struct finding *found = facts_note(all, FINDING_HISTORY_SET_ASIDE, p,
                                       "new settings at %.*s have discarded most of a namespace's "
                                       "history, and it keeps a copy for a day",
                                       TEXT(p->name));
    if (found == NULL) return;
    uint64_t count = p->report.disk.history_sets;
    dun_buf_str(&found->remedy,
                "to get it back, correct the settings, and restart the voters one at "
                "a time, as their files may still have it. ");
    if (count > 1) {
        dun_buf_printf(&found->remedy,
                       "%.*s has %" PRIu64 " copies, which dunlin store list shows. Each has only "
                       "what the peer held at the time in its name, so as SET choose the one from "
                       "the change that discarded the history you need. ",
                       TEXT(p->name), count);
        set = dun_slice_str("SET");
    }
    dun_buf_printf(
        &found->remedy,
        "If that history is still missing then, run 'dunlin store "
        "backup DIR/%.*s FILE' at %.*s, where DIR is store.dir. Stop all voters, run 'dunlin store "
        "restore DIR FILE --replace' at each, and start them; that sets newer messages aside. "
        "dunlin store remove deletes a copy that you do not need",
        TEXT(set), TEXT(p->name));
}

static void judge_disk(const struct peer_facts *p, struct findings *all)
{
    if (p->report.disk.json.len == 0) return;
    judge_spare_set(p, all);
    uint64_t aside = p->report.disk.aside;
    if (aside > 0)
        facts_note(
            all, FINDING_FILES_SET_ASIDE, p,
            "%.*s has set files aside %llu time%s, which may hold the only copy of some messages",
            TEXT(p->name), (unsigned long long)aside, aside == 1 ? "" : "s");
    if (p->is_edge || p->report.disk.unused.len > 0) return;
    double room = (double)p->report.disk.bytes + (double)p->report.disk.free_bytes;
    double memory = (double)p->report.figures.store_max;
    double needed = DUN_DISK_PER_MEMORY * memory + DUN_DISK_EXTRA_BYTES;
    double sync_ms = p->report.disk.sync_ms;
    uint64_t hung_s = p->report.disk.hung_s;
    if (memory > 0 && room < needed)
        facts_note(all, FINDING_DISK_LOW, p,
                   "%.*s has %.0f MiB of disk for its data directory, which may grow to %.0f MiB",
                   TEXT(p->name), room / MIB, needed / MIB);
    if (hung_s > 0)
        facts_note(all, FINDING_DISK_SLOW, p,
                   "a write to the disk of %.*s has not ended for %llu s", TEXT(p->name),
                   (unsigned long long)hung_s);
    else if (sync_ms > SLOW_SYNC_MS)
        facts_note(all, FINDING_DISK_SLOW, p, "%.*s needed %.0f ms for each of its last writes",
                   TEXT(p->name), sync_ms);
}

static void judge_cpu(const struct peer_facts *p, struct findings *all)
{
    if (p->report.cpu_short.len == 0) return;
    bool core = dun_slice_is(p->report.cpu_short, "core");
    int64_t waiting = p->report.cpu_waiting_percent;
    struct finding *found =
        facts_note(all, FINDING_CPU_SHORT, p, "%.*s is short of processor time: %s ", TEXT(p->name),
                   core ? "its replication thread" : "a worker");
    if (found == NULL) return;
    if (waiting >= CPU_WAITING_PERCENT) {
        dun_buf_printf(&found->reason, "waits for a processor %lld %% of the time",
                       (long long)waiting);
        return;
    }
    dun_buf_str(&found->reason, "fills a whole processor");
    dun_buf_str(&found->remedy, core ? "publish less or in batches, or use faster processors"
                                     : "add edges, or give it more processors and workers");
}

static void judge_sources(const struct peer_facts *p, struct findings *all)
{
    struct dun_slice why = p->report.kafka.why;
    bool failing = dun_slice_is(p->report.kafka.state, "failing");
    if (failing && dun_slice_starts(why, "topic ")) /* the peer still reads the other topics */
        facts_note(all, FINDING_KAFKA_FAILING, p, "%.*s cannot read %.*s", TEXT(p->name),
                   TEXT(why));
    else if (failing)
        facts_note(all, FINDING_KAFKA_FAILING, p, "%.*s cannot use Kafka (%.*s)", TEXT(p->name),
                   TEXT(why));
}

static void judge_owed(const struct peer_facts *p, struct findings *all)
{
    const struct {
        const char *setting;
        uint64_t lost;
        enum finding_code code;
    } causes[] = {{"max_memory", p->report.owed.lost.max_memory, FINDING_OWED_LOST},
                  {"history_ttl", p->report.owed.lost.history_ttl, FINDING_OWED_EXPIRED}};
    for (size_t i = 0; i < DUN_COUNT(causes); i++) {
        unsigned long long lost = causes[i].lost;
        if (lost == 0) continue;
        facts_note(all, causes[i].code, p,
                   "%.*s has dropped %llu message%s that MQTT sessions were owed, because of %s",
                   TEXT(p->name), lost, lost == 1 ? "" : "s", causes[i].setting);
    }
}

/* Many small users can pass 100 % unrefused. */
static const char *describe_refusals(const struct peer_facts *p, bool has_sessions)
{
    if (!p->report.state_refuses) return "";
    return has_sessions ? ", so new ones are refused, at least those of the largest user"
                        : ", so new ones are refused";
}

static void judge_state(const struct peer_facts *p, struct findings *all)
{
    int64_t percent = p->report.state_percent;
    if (percent < STATE_FULL_PERCENT) return;
    bool has_sessions = p->report.mqtt.sessions > 0;
    struct finding *found = facts_note(all, FINDING_VALUES_FULL, p,
                                       "last values%s take %lld %% of store.state_memory at %.*s%s",
                                       has_sessions ? " and MQTT sessions" : "", (long long)percent,
                                       TEXT(p->name), describe_refusals(p, has_sessions));
    if (found != NULL && has_sessions)
        dun_buf_str(&found->remedy,
                    "raise store.state_memory if it is set and else store.max_memory, delete "
                    "values with `dunlin values remove`, or "
                    "remove unused sessions with `dunlin sessions remove`; `dunlin sessions usage` "
                    "names the largest users");
}

static void append_namespace(struct dun_buf *text, struct dun_slice name)
{
    if (name.len == 0)
        dun_buf_str(text, " in the default namespace");
    else
        dun_buf_printf(text, " in the namespace '%.*s'", TEXT(name));
}

static void judge_shortage(const struct peer_facts *p, struct findings *all)
{
    if (!p->report.history_kept_s.is_present) return;
    struct finding *found =
        facts_note(all, FINDING_HISTORY_SHORT, p, "memory is short at %.*s:", TEXT(p->name));
    if (found == NULL) return;
    unsigned long long more = p->report.history_short.more;
    append_namespace(&found->reason, p->report.history_short.namespace);
    if (more > 0) dun_buf_printf(&found->reason, " (the worst of %llu)", more + 1);
    dun_buf_byte(&found->reason, ',');
    dun_buf_str(&found->remedy, "raise store.max_memory, or limit that namespace with "
                                "history_size, history_ttl or max_memory");
    if (p->report.owed.json.len != 0)
        dun_buf_str(
            &found->remedy,
            "; in MQTT's namespace, each of those also drops messages that wait for sessions");
    dun_buf_printf(&found->reason, " history is dropped after %lld s",
                   (long long)p->report.history_kept_s.value);
    /* If most voters are small, none is reported as keeping less. */
    double larger = (double)p->report.history_short.larger_memory;
    if (larger > 0)
        dun_buf_printf(&found->reason, "; another voter has a higher store.max_memory, %.0f MiB",
                       larger / MIB);
}

static bool voters_agree_on_namespaces(const struct facts *f)
{
    for (const struct peer_facts *p = f->peers; p < f->peers + f->voter_count; p++)
        if (p->namespaces.len == 0 || !dun_slice_eq(p->namespaces, f->peers->namespaces))
            return false;
    return true;
}

static void judge_retention(const struct facts *f, const struct peer_facts *p, struct findings *all)
{
    struct dun_slice setting = p->report.keeps_less.setting;
    bool by_memory = dun_slice_is(setting, "store.max_memory");
    /* A report may be a second older than the reload that ended the difference. */
    if (!p->is_voter || setting.len == 0 || (!by_memory && voters_agree_on_namespaces(f))) return;
    struct finding *found =
        facts_note(all, FINDING_KEEPS_LESS, p, "%.*s keeps less than the other voters, because ",
                   TEXT(p->name));
    if (found == NULL) return;
    if (dun_slice_is(setting, "namespaces"))
        dun_buf_str(&found->reason, "it lacks one of their namespaces");
    else
        dun_buf_printf(&found->reason, "of its %.*s", TEXT(setting));
    if (p->report.keeps_less.namespace.data != NULL)
        append_namespace(&found->reason, p->report.keeps_less.namespace);
    struct dun_slice own = p->report.keeps_less.value, usual = p->report.keeps_less.usual;
    if (own.len > 0)
        dun_buf_printf(&found->reason, ": %.*s, where they have %.*s", TEXT(own), TEXT(usual));
    if (by_memory)
        dun_buf_str(
            &found->remedy,
            "give it as much as the other voters, and restart it; it then fetches what it lacks");
}

static void judge_tree(const struct peer_facts *p, struct findings *all)
{
    int64_t channels = p->report.tree_channels;
    if (channels < TREE_FULL_CHANNELS) return;
    const char *effect = channels >= DUN_CHANNELS_PER_GROUP_MAX ? "so new ones are refused"
                         : channels >= TREE_CROWDED_CHANNELS
                             ? "so idle ones are dropped, and returning clients may be told of gaps"
                             : "and above 7/8 of that it drops idle ones";
    facts_note(all, FINDING_TREE_FULL, p,
               "at %.*s, the group of the tree '%.*s' has %lld of at most %d channels, %s",
               TEXT(p->name), TEXT(p->report.tree), (long long)channels, DUN_CHANNELS_PER_GROUP_MAX,
               effect);
}

static void judge_certificate(const struct peer_facts *p, struct findings *all)
{
    struct dun_slice state = p->report.certificate.state;
    struct dun_slice setting = p->report.certificate.setting;
    bool early = dun_slice_is(state, "not_yet_valid");
    bool unusable = early || dun_slice_is(state, "expired");
    if (!unusable && !dun_slice_is(state, "expiring")) return;
    struct dun_slice problem = p->report.certificate.problem;
    const char *effect = dun_slice_is(setting, "api.client_ca") ? ", so API callers are refused"
                         : dun_slice_is(setting, "mqtt.client_ca")
                             ? ", so MQTT clients with certificates are refused"
                             : ", so clients refuse to connect";
    struct finding *found =
        facts_note(all, unusable ? FINDING_CERTIFICATE_EXPIRED : FINDING_CERTIFICATE_EXPIRING, p,
                   "at %.*s, %.*s%s", TEXT(p->name), TEXT(problem), unusable ? effect : "");
    if (found == NULL) return;
    dun_buf_printf(&found->remedy, "%s that certificate in %.*s",
                   early ? "check the peer's clock, or replace" : "renew", TEXT(setting));
}

static void judge_clock(const struct peer_facts *p, struct findings *all)
{
    double skew_ms = (double)p->report.skew_ms;
    double apart_ms = skew_ms < 0 ? -skew_ms : skew_ms;
    if (apart_ms > SKEW_MS)
        facts_note(all, FINDING_CLOCK_SKEW, p,
                   "different clocks: that of %.*s is %.1f s %s that of %.*s",
                   TEXT(p->report.skew_peer), apart_ms / 1000, skew_ms < 0 ? "behind" : "ahead of",
                   TEXT(p->name));
}

static void judge_edge_load(const struct peer_facts *p, struct findings *all)
{
    uint64_t behind_ms = p->report.edge.behind_ms;
    uint64_t lagging = p->report.edge.channels_lagging;
    double used = (double)p->report.edge.channel_bytes;
    double budget = (double)p->report.edge.channel_bytes_max;
    if (lagging > 0)
        facts_note(all, FINDING_EDGE_BEHIND, p, "%.*s is behind its voter in %llu of its channels",
                   TEXT(p->name), (unsigned long long)lagging);
    else if (p->is_ready && behind_ms > BEHIND_MS)
        facts_note(all, FINDING_EDGE_BEHIND, p, "%.*s is %.1f s behind its voter", TEXT(p->name),
                   (double)behind_ms / 1000);
    /* Refusals begin at three quarters (hub/log/budget.h), so the use may stay just below that. */
    if (budget > 0 && used > 0.74 * budget)
        facts_note(
            all, FINDING_EDGE_CHANNELS_FULL, p,
            "%.*s has used %.0f %% of its budget for channels, so users with many get no more",
            TEXT(p->name), 100 * used / budget);
}

/* What the ready voters say about the edges. */
struct edge_summary {
    uint32_t dead;
    uint64_t other_key; /* so many of the dead still send, with another cluster key */
    struct dun_slice dead_names;
    bool unserved; /* none has been ready for a while */
    struct clients_facts clients;
};

/* The gossip forgets the dead, so the voters remember them (admin/edge_watch.h). A voter that has
 * restarted since knows fewer, and one that is cut off takes all edges for dead. */
static struct edge_summary ask_voters(const struct facts *f)
{
    struct edge_summary s = {.clients.candidates = facts_voters_wanted(f) != 0};
    for (const struct peer_facts *p = f->peers; p < f->peers + f->voter_count; p++) {
        uint64_t count = p->report.of_edges.dead;
        if (!p->is_ready) continue;
        s.clients.edge_required |= p->report.edge_required;
        s.clients.at_voters += p->report.clients;
        s.unserved |= p->report.of_edges.unserved_s >= UNSERVED_S;
        uint64_t other_key = p->report.of_edges.other_key;
        if (other_key > s.other_key) s.other_key = other_key;
        if (count <= s.dead || count > DUN_PEERS_MAX) continue;
        s.dead = (uint32_t)count;
        s.dead_names = p->report.of_edges.dead_names;
    }
    return s;
}

static bool is_among(struct dun_slice name, struct dun_slice names)
{
    while (names.len != 0)
        for (struct dun_slice words = dun_slice_take(&names, ','); words.len != 0;) {
            struct dun_slice word = dun_slice_take(&words, ' ');
            if (dun_slice_eq(word, name)) return true;
            if (word.len != 0) break; /* "and 2 more" follows the last name */
        }
    return false;
}

static void judge_all_edges(const struct facts *f, struct health *v)
{
    struct edge_summary s = ask_voters(f);
    struct findings *all = &v->findings;
    uint32_t serving = 0;
    uint32_t drained = 0, doubtful = 0;
    for (const struct peer_facts *p = f->peers; p < f->peers + f->count; p++) {
        /* A voter may learn of a death a moment before this peer, which must not count that edge twice. */
        bool is_dead = p->is_edge && s.dead > 0 && is_among(p->name, s.dead_names);
        v->edges -= is_dead;
        if (!p->is_edge || !p->is_ready) continue;
        bool serves = !p->drained && !p->report.credentials_differ;
        drained += p->drained;
        serving += serves;
        doubtful += serves && is_dead;
    }
    v->edges += s.dead;
    v->edges_drained = drained;
    bool outage = serving == 0 && (clients_evidence(s.clients) & CLIENTS_FOR_DRAIN) == 0;
    serving -= doubtful;
    struct finding *found;
    if (s.dead > 0 && s.other_key > 0) {
        found = facts_note(
            all, outage ? FINDING_NO_EDGES : FINDING_EDGES_DEAD, NULL,
            "%.*s lost contact%s through another cluster key, and %u of %u edges serve clients",
            TEXT(s.dead_names), s.other_key < s.dead ? ", some" : "", serving, v->edges);
        dun_buf_str(&found->remedy, "give all peers the same cluster.key_file");
    } else if (s.dead > 0) {
        found = facts_note(all, outage ? FINDING_NO_EDGES : FINDING_EDGES_DEAD, NULL,
                           "%.*s died without leaving, and %u of %u edges serve clients",
                           TEXT(s.dead_names), serving, v->edges);
        if (s.clients.edge_required)
            dun_buf_str(&found->remedy, finding_kinds[FINDING_EDGES_DEAD].remedy);
    } else if (outage && drained > 0) {
        found = facts_note(all, FINDING_NO_EDGES, NULL,
                           "%u of %u edges are drained, and no other serves clients", drained,
                           v->edges);
        dun_buf_str(&found->remedy, "start edges, or run dunlin drain PEER --undo");
    } else if (outage && v->edges_ready > 0) {
        found = facts_note(all, FINDING_NO_EDGES, NULL,
                           "every ready edge refuses tokens or API keys that the voters accept");
        dun_buf_str(&found->remedy, finding_kinds[FINDING_SECRETS_DIFFER].remedy);
    } else if (outage && v->edges > 0 && (s.unserved || s.clients.edge_required)) {
        found = facts_note(all, FINDING_NO_EDGES, NULL, "edges run, but 0 of %u serve clients",
                           v->edges);
        dun_buf_str(&found->remedy, "see why they are not ready");
    } else if (outage && s.clients.edge_required) {
        found = facts_note(all, FINDING_NO_EDGES, NULL, "no edge runs, and edge.required is set");
        dun_buf_str(&found->remedy, "start edges");
    }
}

static void judge_all_drained(const struct facts *f, struct findings *all)
{
    uint32_t drained = 0;
    for (const struct peer_facts *p = f->peers; p < f->peers + f->count; p++) {
        if (!p->is_ready || p->missing.len > 0) continue;
        if (!p->drained) return;
        drained++;
    }
    if (drained > 0) facts_note(all, FINDING_ALL_DRAINED, NULL, "every ready peer is drained");
}

void judge_peers(const struct facts *f, struct health *v)
{
    for (const struct peer_facts *p = f->peers; p < f->peers + f->count; p++) {
        v->edges += p->is_edge;
        v->edges_ready += p->is_edge && p->is_ready;
        if (p->is_other && f->from_voter.len > 0) continue; /* the voter has judged it */
        judge_release(f, p, &v->findings);
        judge_readiness(p, v);
        judge_stop(f, p, &v->findings);
        judge_drain(p, &v->findings);
        judge_reload(p, &v->findings);
        judge_identity(f, p, &v->findings);
        judge_disk(p, &v->findings);
        judge_cpu(p, &v->findings);
        judge_sources(p, &v->findings);
        judge_owed(p, &v->findings);
        judge_state(p, &v->findings);
        judge_shortage(p, &v->findings);
        judge_retention(f, p, &v->findings);
        judge_tree(p, &v->findings);
        judge_certificate(p, &v->findings);
        judge_clock(p, &v->findings);
        judge_edge_load(p, &v->findings);
    }
    judge_all_edges(f, v);
    judge_all_drained(f, &v->findings);
}
