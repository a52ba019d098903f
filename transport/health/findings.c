/* transport/health/findings.c: see the header. */
#include "transport/health/findings.h"

#include "base/alloc.h"
#include "base/name.h"
#include "transport/codec/field.h"

const char *const finding_levels[LEVEL_COUNT] = {"ok", "notice", "warning", "down"};

const struct finding_kind finding_kinds[FINDING_CODES] = {
    [FINDING_TWO_CLUSTERS] =
        {"two_clusters", LEVEL_DOWN, "two_clusters", "Two clusters",
         "stop all peers of the side that is to go; if they are to join the other, run dunlin "
         "store reset on each data directory, and start them again"},
    [FINDING_NOT_JOINED] =
        {"not_joined", LEVEL_DOWN, "voters", "This peer has not joined",
         "start the others, and compare join and the cluster key; at the first start of a new "
         "cluster, candidates with data directories need dunlin cluster init"},
    [FINDING_NO_MAJORITY] =
        {"no_majority", LEVEL_DOWN, "voters", "No majority",
         "start the missing ones, and restart no running voter, which may hold the only copy of a "
         "message; if they are lost, see dunlin voters --help"},
    [FINDING_NO_EDGES] = {"no_edges", LEVEL_DOWN, "edges", "No edge serves",
                          "start edges, and read the logs of the old ones; if you need none any "
                          "more, start one and stop it with SIGTERM"},
    [FINDING_ALL_DRAINED] = {"all_drained", LEVEL_DOWN, "drained", "No peer takes clients",
                             "run dunlin drain PEER --undo"},
    [FINDING_CERTIFICATE_EXPIRED] = {"certificate_expired", LEVEL_DOWN, "certificate",
                                     "A certificate is out of date", "renew client.tls.cert"},
    [FINDING_VOTER_MISSING] =
        {"voter_missing", LEVEL_WARNING, "voters", NULL,
         "stop no other voter until it has caught up; if this lasts, read its log"},
    [FINDING_CHANGE_STUCK] = {"change_stuck", LEVEL_WARNING, "changing",
                              "A change of voters is stuck",
                              "check the peer that it waits for, and open its replication port "
                              "both ways; or run dunlin voters cancel"},
    [FINDING_EDGES_DEAD] = {"edges_dead", LEVEL_WARNING, "edges", "Edges have died",
                            "check their hosts and logs, and start them or new ones; stop edges "
                            "with SIGTERM, so that they leave"},
    [FINDING_RELOAD_REFUSED] = {"reload_refused", LEVEL_WARNING, "reload", "A reload was refused",
                                "look for reload_refused in its log, or run dunlind --check on "
                                "that host; correct the file, and reload"},
    [FINDING_RENEWAL_FAILED] =
        {"renewal_failed", LEVEL_WARNING, "reload", "A renewed certificate or key cannot be used",
         "look for renewal_failed in its log, and correct the file that it names"},
    [FINDING_SECRETS_DIFFER] =
        {"secrets_differ", LEVEL_WARNING, "secrets", "Peers differ in their secrets",
         "give all peers the same token settings and API keys, and reload; in a rotation, keep the "
         "old ones in token.hmac_secret_previous and api.keys"},
    [FINDING_NOT_READY] = {"not_ready", LEVEL_WARNING, "ready", NULL,
                           "if it lasts, look up that code in docs/run/troubleshooting.md"},
    [FINDING_EDGE_NOT_READY] = {"edge_not_ready", LEVEL_WARNING, "edges", "An edge is not ready",
                                "if it lasts, ask its /readyz why, check that it runs the voters' "
                                "release, and open the replication port "
                                "(7947) both ways between edges and voters"},
    [FINDING_OTHER_CLUSTER] = {"other_cluster", LEVEL_WARNING, "other_cluster",
                               "Another cluster is in reach", "correct join or cluster.name"},
    [FINDING_KAFKA_FAILING] =
        {"kafka_failing", LEVEL_WARNING, "kafka", "Kafka fails",
         "check the brokers, the login and the topics; clients keep what they have"},
    [FINDING_FILES_SET_ASIDE] = {"files_set_aside", LEVEL_WARNING, "set_aside",
                                 "Files were set aside", "see dunlin store list, on that host"},
    [FINDING_DISK_LOW] =
        {"disk_low", LEVEL_WARNING, "disk", "A disk may fill up",
         "give store.dir four times store.max_memory and 256 MiB, or lower store.max_memory"},
    [FINDING_DISK_SLOW] = {"disk_slow", LEVEL_WARNING, "disk", "A disk is slow",
                           "check that disk and its other load, or move store.dir to a faster one"},
    [FINDING_CPU_SHORT] = {"cpu_short", LEVEL_WARNING, "cpu", "A peer is short of processor time",
                           "raise its CPU limit, or take other work off its host"},
    [FINDING_OWED_LOST] = {"owed_lost", LEVEL_WARNING, "backlog",
                           "MQTT sessions have lost messages",
                           "see `dunlin sessions usage`; remove abandoned sessions, or raise "
                           "store.max_memory or the namespace's max_memory; if another namespace "
                           "fills the store, give that one a max_memory"},
    [FINDING_ROUTE_STALLED] = {"route_stalled", LEVEL_WARNING, "routes", "A route is stalled",
                               "mend the cause, which route_stalled in that peer's log names for "
                               "each route; the route then goes on by itself"},
    [FINDING_ROUTE_LOSS] = {"route_loss", LEVEL_WARNING, "routes", "A route has lost messages",
                            "look for route_loss in the holder's log, which says what was lost"},
    [FINDING_VALUES_FULL] =
        {"values_full", LEVEL_WARNING, "values", "Last values are short of memory",
         "raise store.state_memory, or delete values with `dunlin values remove`"},
    [FINDING_TREE_FULL] =
        {"tree_full", LEVEL_WARNING, "trees", "A tree is nearly full",
         "move some of its channels to another tree, or lower its history_meta_ttl and "
         "last_value_ttl"},
    [FINDING_KEEPS_LESS] = {"keeps_less", LEVEL_WARNING, "history", "A voter keeps less history",
                            "compare dunlind --print-config with another voter, correct it and "
                            "reload; it then fetches what it lacks"},
    [FINDING_HISTORY_SET_ASIDE] = {"history_set_aside", LEVEL_WARNING, "set_aside",
                                   "New settings have discarded history",
                                   "see dunlin store list, on that host"},
    [FINDING_HISTORY_SHORT] = {"history_short", LEVEL_WARNING, "history",
                               "Memory cuts the history short",
                               "raise store.max_memory, or lower history_size or history_ttl"},
    [FINDING_EDGE_BEHIND] = {"edge_behind", LEVEL_WARNING, "edges", "An edge is behind",
                             "look for a full processor or link at that edge and at its voter"},
    [FINDING_EDGE_CHANNELS_FULL] = {"edge_channels_full", LEVEL_WARNING, "edges",
                                    "An edge is short of channels",
                                    "look for edge_channels_full in its log; raise "
                                    "store.max_memory at the voters, or add edges"},
    [FINDING_CERTIFICATE_EXPIRING] = {"certificate_expiring", LEVEL_WARNING, "certificate",
                                      "A certificate expires soon", "renew client.tls.cert"},
    [FINDING_CHANGING] = {"changing", LEVEL_WARNING, "changing", "The voters are changing",
                          "wait before you stop a peer"},
    [FINDING_STORAGE_DIFFERS] =
        {"storage_differs", LEVEL_WARNING, "storage", "Voters differ in storage",
         "give all voters a store.dir and the same store.sync, and restart them one at a time"},
    [FINDING_NAMESPACES_DIFFER] = {"namespaces_differ", LEVEL_WARNING, "namespaces",
                                   "Peers differ in namespaces",
                                   "give all peers the same namespaces and mqtt.events_topic, then "
                                   "reload or restart them; dunlind --print-config shows them"},
    [FINDING_ROUTES_DIFFER] = {"routes_differ", LEVEL_WARNING, "routes", "Peers differ in routes",
                               "give all peers the same mqtt.to_kafka and mqtt.from_kafka, and "
                               "restart them one at a time; dunlind --print-config shows them"},
    [FINDING_KEY_ROTATION] = {"key_rotation", LEVEL_WARNING, "cluster_key",
                              "A key rotation is half done",
                              "finish each step on all peers before the next: add the new key, put "
                              "it first, remove the old one"},
    [FINDING_CLOCK_SKEW] = {"clock_skew", LEVEL_WARNING, "clock_skew", "Clocks differ",
                            "synchronise the clocks of all hosts, as by NTP"},
    [FINDING_ZONE_MAJORITY] = {"zone_majority", LEVEL_WARNING, "zones",
                               "One zone can stop the cluster",
                               "move a seat to a peer in another zone with dunlin voters replace; "
                               "candidates do so after replace_after"},
    [FINDING_FILE_DIFFERS] =
        {"file_differs", LEVEL_WARNING, "file_differs", "A file names other voters",
         "write the running ones into voters and reload, once they are an odd number; to change "
         "the voters instead, see dunlin voters set"},
    [FINDING_FILE_LACKS_VOTERS] =
        {"file_lacks_voters", LEVEL_WARNING, "founders", "A restart of all would not end",
         "write the running voters into voters in the file of each voter, and reload"},
    [FINDING_FEW_VOTERS] =
        {"few_voters", LEVEL_WARNING, "voters", NULL,
         "run three voters: start more peers, and name them in dunlin voters set"},
    [FINDING_DRAINED] = {"drained", LEVEL_NOTICE, "drained", NULL,
                         "stop or restart it, or run dunlin drain PEER --undo"},
    [FINDING_RESTART_NEEDED] =
        {"restart_needed", LEVEL_NOTICE, "reload", NULL,
         "restart the peers one at a time; restart_needed in the log names the keys"},
    [FINDING_PRIMARIES_DIFFER] = {"primaries_differ", LEVEL_NOTICE, "primaries", NULL,
                                  "give all voters the same cluster.primaries, and reload"},
    [FINDING_OWED_EXPIRED] = {"owed_expired", LEVEL_NOTICE, "backlog", NULL,
                              "see `dunlin sessions usage`; remove abandoned sessions, or raise "
                              "history_ttl in MQTT's namespace"},
};

void findings_deinit(struct findings *all)
{
    for (struct finding_list *list = all->of; list < all->of + FINDING_CODES; list++) {
        for (uint32_t i = 0; i < list->count; i++) {
            dun_buf_deinit(&list->at[i].reason);
            dun_buf_deinit(&list->at[i].remedy);
            dun_buf_deinit(&list->at[i].missed_by);
        }
        dun_free(list->at);
    }
}

struct finding *findings_add(struct findings *all, enum finding_code code, struct dun_slice peer,
                             bool of_other)
{
    struct finding_list *list = &all->of[code];
    if (list->count == FINDINGS_PER_CODE_MAX ||
        (of_other && list->other_count == FINDINGS_OTHERS_MAX)) {
        list->more++;
        return NULL;
    }
    if (list->at == NULL) list->at = dun_calloc(FINDINGS_PER_CODE_MAX, sizeof *list->at);
    struct finding *f = &list->at[list->count++];
    if (dun_name_ok(peer)) memcpy(f->peer, peer.data, peer.len);
    f->of_other = of_other;
    list->other_count += of_other;
    return f;
}

enum finding_code findings_worst(const struct findings *all)
{
    enum finding_code code = 0;
    while (code < FINDING_CODES && all->of[code].count == 0)
        code++;
    return code;
}

static void write_escaped(struct json_obj *out, const char *name, struct dun_slice text,
                          uint32_t more)
{
    json_obj_key(out, name);
    dun_buf_byte(out->b, '"');
    dun_buf_slice(out->b, text);
    if (more > 0) dun_buf_printf(out->b, " (likewise %u more peer%s)", more, more == 1 ? "" : "s");
    dun_buf_byte(out->b, '"');
}

static struct dun_slice remedy_of(const struct finding *f, enum finding_code code)
{
    return f->remedy.len > 0 ? dun_buf_view(&f->remedy) : dun_slice_str(finding_kinds[code].remedy);
}

void findings_write_summary(const struct findings *all, struct json_obj *out)
{
    struct dun_buf reasons = {0};
    struct dun_buf remedies = {0};
    for (enum finding_code code = 0; code < FINDING_CODES; code++) {
        if (all->of[code].count == 0) continue;
        if (reasons.len > 0) {
            dun_buf_str(&reasons, "; ");
            dun_buf_str(&remedies, "; ");
        }
        dun_buf_slice(&reasons, dun_buf_view(&all->of[code].at->reason));
        dun_buf_slice(&remedies, remedy_of(all->of[code].at, code));
    }
    write_escaped(out, "reason", dun_buf_view(&reasons), 0);
    write_escaped(out, "remedy", dun_buf_view(&remedies), 0);
    dun_buf_deinit(&reasons);
    dun_buf_deinit(&remedies);
}

static void write_missed_by(const struct finding *f, struct json_obj *out)
{
    if (f->missed_by.len == 0) return;
    json_obj_key(out, "missed_by");
    dun_buf_byte(out->b, '{');
    dun_buf_slice(out->b, dun_buf_view(&f->missed_by));
    dun_buf_byte(out->b, '}');
}

void findings_write(const struct findings *all, struct json_obj *out)
{
    struct json_arr array = json_obj_array(out, "findings");
    for (enum finding_code code = 0; code < FINDING_CODES; code++) {
        const struct finding_kind *kind = &finding_kinds[code];
        const struct finding_list *list = &all->of[code];
        for (uint32_t i = 0; i < list->count; i++) {
            struct json_obj o = json_arr_object(&array);
            json_obj_str(&o, "code", kind->code);
            json_obj_str(&o, "level", finding_levels[kind->level]);
            json_obj_str(&o, "check", kind->check);
            json_obj_text(&o, "peer", dun_slice_str(list->at[i].peer));
            write_escaped(&o, "reason", dun_buf_view(&list->at[i].reason),
                          i + 1 == list->count ? list->more : 0);
            write_escaped(&o, "remedy", remedy_of(&list->at[i], code), 0);
            write_missed_by(&list->at[i], &o);
            json_obj_end(&o);
        }
    }
    json_arr_end(&array);
}

void findings_export(const struct findings *all, size_t text_bytes_max, struct json_obj *out)
{
    struct json_obj by_code = json_obj_object(out, "findings");
    for (enum finding_code code = 0; code < FINDING_CODES; code++) {
        const struct finding_list *list = &all->of[code];
        if (list->other_count == 0) continue;
        const struct finding *f = list->at;
        while (!f->of_other)
            f++;
        struct json_obj o = json_obj_object(&by_code, finding_kinds[code].code);
        json_obj_str(&o, "peer", f->peer);
        json_obj_u64(&o, "more", list->other_count + list->more - 1);
        if (f->reason.len + f->remedy.len <= text_bytes_max) {
            text_bytes_max -= f->reason.len + f->remedy.len;
            write_escaped(&o, "reason", dun_buf_view(&f->reason), 0);
            if (f->remedy.len > 0) write_escaped(&o, "remedy", dun_buf_view(&f->remedy), 0);
        }
        json_obj_end(&o);
    }
    json_obj_end(&by_code);
}

static bool names_peer(const struct finding_list *list, struct dun_slice peer)
{
    for (uint32_t i = 0; i < list->count; i++)
        if (dun_slice_is(peer, list->at[i].peer)) return true;
    return false;
}

void findings_import(struct findings *all, struct dun_slice object, struct dun_slice self)
{
    struct dun_slice by_code = field(object, "findings");
    for (enum finding_code code = 0; code < FINDING_CODES; code++) {
        struct finding_list *list = &all->of[code];
        struct dun_slice item = field(by_code, finding_kinds[code].code);
        struct dun_slice peer = field_string(item, "peer");
        uint64_t more = field_u64(item, "more");
        if (peer.len == 0 || more > DUN_PEERS_MAX) continue;
        list->more += (uint32_t)more;
        if (names_peer(list, peer)) continue;
        if (more > 0 && names_peer(list, self)) list->more--; /* the voter has counted this edge */
        struct finding *f = findings_add(all, code, peer, true);
        if (f == NULL) continue;
        dun_buf_slice(&f->reason, field_string(item, "reason"));
        dun_buf_slice(&f->remedy, field_string(item, "remedy"));
        if (f->reason.len == 0)
            dun_buf_printf(&f->reason, "%s has this finding, and a voter has the details", f->peer);
    }
}
