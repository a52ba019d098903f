/* transport/protocol/admin/metrics.c: see the header.
 * How: numbers without labels are rows of a table; a function each writes the others. */
#include "transport/protocol/admin/metrics.h"

#include "base/assert.h"
#include "transport/codec/centrifuge/cmd_codes.h"
#include "transport/codec/prom.h"
#include "transport/codec/ws.h"
#include "transport/hub/conn/backend.h"
#include "transport/hub/cursor/sub.h"
#include "transport/protocol/admin/status.h"

#include <stdlib.h>

#define AT(member) PROM_AT(struct hub_status, member)

static const struct prom_row metrics[] = {
    {"ready", "1 when this peer is ready to serve clients.", AT(ready), PROM_ONE},
    {"drained",
     "1 when an operator has run dunlin drain on this peer, so that it takes no clients.",
     AT(drain.drained), PROM_ONE},
    {"clients_moved_total",
     "Clients that this peer disconnected for dunlin drain or dunlin rebalance, so that they "
     "reconnect to another peer.",
     AT(drain.moved), PROM_ONE},
    {"uptime_seconds", "Seconds since this peer started.", AT(uptime_s), PROM_ONE},
    {"clients_max",
     "Maximum number of clients that this peer accepts. It follows from the limit of open files, "
     "or is client.connection_limit if that is lower.",
     AT(limits.clients), PROM_ONE},
    {"unread_bytes_max",
     "Limit of buffered output, at which the slowest clients are disconnected. dunlin_unread_bytes "
     "can exceed it, by counting a large message once per client.",
     AT(limits.unread_bytes), PROM_ONE},
    {"tls_handshakes_total", "TLS handshakes that clients have completed.", AT(tls.handshakes),
     PROM_ONE},
    {"tls_resumed_total",
     "TLS handshakes in which a client resumed an earlier session, with a session ticket that any "
     "peer had issued.",
     AT(tls.resumed), PROM_ONE},
    {"tls_kernel_total",
     "TLS connections that the kernel encrypts instead of this peer (kernel TLS). The setting "
     "client.tls.ktls enables this.",
     AT(tls.handed_over), PROM_ONE},
    {"tls_failed_total", "Client connections whose TLS handshake failed.", AT(tls.failed),
     PROM_ONE},
    {"tls_certificate_expiry_seconds",
     "Earliest expiry time among this peer's TLS certificates and the issuers that clients need, "
     "as Unix time. The value is 0 if the "
     "peer does not use TLS.",
     AT(tls.expires_s), PROM_ONE},
    {"voters", "Number of voters in the cluster.", AT(node.voters), PROM_ONE},
    {"voters_heard",
     "Number of voters in contact with this peer. A voter counts itself too. An edge reports how "
     "many voters its own voter is in contact with.",
     AT(node.voters_heard), PROM_ONE},
    {"voter", "1 when this peer is a voter.", AT(node.voter), PROM_ONE},
    {"voters_changing",
     "1 while the cluster is changing its set of voters, or is carrying out the command dunlin "
     "cluster upgrade.",
     AT(node.change.changing), PROM_ONE},
    {"voters_file_differs",
     "1 when the voters setting in this peer's configuration does not match the voters that the "
     "cluster has now.",
     AT(node.change.file_differs), PROM_ONE},
    {"cluster_upgraded",
     "1 when the cluster has switched to the newest data formats (see dunlin cluster upgrade), and "
     "this peer has the state of every group.",
     AT(node.change.upgraded), PROM_ONE},
    {"seals_total",
     "Times that a replication group changed its list of voters. This happens when you change the "
     "voters, or a restarted voter rejoins as a new member.",
     AT(node.change.seals), PROM_ONE},
    {"edge", "1 when this peer is an edge.", AT(node.edge.cached), PROM_ONE},
    {"edge_behind_seconds",
     "Time by which this edge lags behind the voter from which it gets its messages.",
     AT(node.edge.behind_ms), PROM_MS},
    {"edge_moves_total",
     "Times that this edge reconnected to a voter, usually to a different one than before.",
     AT(node.edge.moves), PROM_ONE},
    {"edge_channels", "Number of channels whose messages this edge receives from its voter.",
     AT(node.edge.channels), PROM_ONE},
    {"edge_channel_bytes",
     "Memory that this edge's open channels take at the voter that serves the edge. Its limit is "
     "dunlin_edge_channel_bytes_max.",
     AT(node.edge.channel_bytes), PROM_ONE},
    {"edge_channel_bytes_max",
     "Memory that this edge's open channels may take at the voter that serves the edge. Near this "
     "limit, the edge refuses to open more channels.",
     AT(node.edge.channel_bytes_max), PROM_ONE},
    {"edge_channels_lagging", "Channels in which this edge is more than 10 s behind its voter.",
     AT(node.edge.channels_lagging), PROM_ONE},
    {"edge_cache_bytes", "Memory used by this edge's cache of messages.", AT(node.edge.cache_bytes),
     PROM_ONE},
    {"edges", "Number of edges that get their messages from this voter.", AT(node.edge.edges),
     PROM_ONE},
    {"edges_cursors",
     "Number of channels whose messages this voter sends to edges. A channel that goes to three "
     "edges counts three times.",
     AT(node.edge.cursors), PROM_ONE},
    {"edges_cursor_bytes",
     "Memory that this voter uses to keep track of the channels that are open at its edges.",
     AT(node.edge.cursor_bytes), PROM_ONE},
    {"edges_recent_bytes",
     "Memory in which this voter keeps recent messages only for edges, so that an edge misses none "
     "when it switches voters.",
     AT(node.edge.recent_bytes), PROM_ONE},
    {"edges_dropped_total",
     "Presence updates and forwarded API calls that were dropped between an edge and its voter, "
     "because the connection between them was slow or broken.",
     AT(node.edge.casts_dropped), PROM_ONE},
    {"groups",
     "Number of replication groups. Each channel belongs to one group, and each group has its own "
     "replicated log.",
     AT(node.groups), PROM_ONE},
    {"groups_normal",
     "Number of replication groups that work normally at this peer. The other groups are electing "
     "a primary or recovering.",
     AT(node.groups_normal), PROM_ONE},
    {"groups_behind",
     "Number of replication groups in which this peer has not caught up with the log. Messages in "
     "their channels are delayed.",
     AT(node.groups_behind), PROM_ONE},
    {"groups_primary", "Replication groups of which this peer is the primary.",
     AT(node.groups_primary), PROM_ONE},
    {"publishes_pending", "Publishes that this peer has accepted, and that are not committed yet.",
     AT(node.pending), PROM_ONE},
    {"publishes_pending_max",
     "Maximum number of publishes that may wait at this peer to be committed. At this limit, the "
     "peer refuses new publishes.",
     AT(limits.pending), PROM_ONE},
    {"publishes_pending_group_max",
     "Maximum number of publishes that may wait to be committed in one replication group. The "
     "setting is replication.max_inflight.",
     AT(limits.pending_group), PROM_ONE},
    {"ops_committed_total",
     "Entries of the replicated logs, such as publishes, that this peer has committed.",
     AT(node.ops_committed), PROM_ONE},
    {"view_changes_total",
     "Times that this peer took part in electing a new primary for a replication group, for "
     "example after a voter failed.",
     AT(node.view_changes), PROM_ONE},
    {"transfers_total",
     "Times that this peer fetched a missing part of a replication group's log from another peer.",
     AT(node.transfers), PROM_ONE},
    {"snapshots_in_total",
     "Snapshots that this peer has received from other peers in order to catch up. A snapshot is a "
     "full copy of one replication group's data.",
     AT(node.snapshots_in), PROM_ONE},
    {"snapshots_out_total",
     "Snapshots that this peer has sent to help other peers catch up. A snapshot is a full copy of "
     "one replication group's data.",
     AT(node.snapshots_out), PROM_ONE},
    {"reforms_total",
     "Times that this peer began a new era in a replication group, because committed messages may "
     "have been lost. The group's channels then get new epochs.",
     AT(node.reforms), PROM_ONE},
    {"era_start_time_seconds",
     "Unix time at which the cluster's current era began, or 0 if not known yet. A change means "
     "that messages may be lost, as when most voters lose their data.",
     AT(node.era_ms), PROM_MS},
    {"link_sent_packets_total", "Packets sent to other peers.", AT(links.sent_packets), PROM_ONE},
    {"link_sent_bytes_total", "Bytes sent to other peers.", AT(links.sent_bytes), PROM_ONE},
    {"link_sent_aes_packets_total", "Replication packets sent with AES-256-GCM.",
     AT(links.sent_aes), PROM_ONE},
    {"link_sent_chacha_packets_total",
     "Replication packets sent with XChaCha20-Poly1305, which takes more processor time.",
     AT(links.sent_chacha), PROM_ONE},
    {"link_received_packets_total", "Packets received from other peers.",
     AT(links.received_packets), PROM_ONE},
    {"link_received_bytes_total", "Bytes received from other peers.", AT(links.received_bytes),
     PROM_ONE},
    {"link_dropped_packets_total",
     "Packets between peers that were dropped because a queue was full.", AT(links.dropped),
     PROM_ONE},
    {"link_refused_packets_total",
     "Packets from other peers that this peer refused, because they were malformed or replayed, or "
     "had the wrong cluster key or peer name.",
     AT(links.refused), PROM_ONE},
    {"store_channels", "Channels that this peer holds in memory.", AT(store.channels), PROM_ONE},
    {"store_tree_channels",
     "Number of channels in the fullest replication group that holds a tree. A group has room for "
     "1,048,576, and drops idle ones when it has more than 917,504.",
     AT(store.tree_channels), PROM_ONE},
    {"store_messages", "Messages that this peer keeps as history.", AT(store.messages), PROM_ONE},
    {"store_bytes",
     "Memory that this peer uses to store channels and their messages. Its limit is "
     "store.max_memory.",
     AT(store.bytes), PROM_ONE},
    {"store_bytes_max",
     "The value of store.max_memory. When dunlin_store_bytes reaches it, the namespace that takes "
     "the most loses messages.",
     AT(limits.store_bytes), PROM_ONE},
    {"store_keys", "Idempotency keys that this peer remembers.", AT(store.keys), PROM_ONE},
    {"store_key_bytes", "Memory used by idempotency keys.", AT(store.key_bytes), PROM_ONE},
    {"store_key_window_seconds",
     "How long this peer currently remembers an idempotency key, and so recognises a retried "
     "publish. The time shrinks when memory is short.",
     AT(store.key_window_ms), PROM_MS},
    {"store_values",
     "Number of last values that this peer holds. A last value is a channel's newest message, kept "
     "for new subscribers.",
     AT(store.values), PROM_ONE},
    {"mqtt_sessions",
     "MQTT sessions of the whole cluster, with or without a connection. Each voter reports all of "
     "them, and an edge reports 0.",
     AT(store.sessions), PROM_ONE},
    {"store_state_bytes",
     "Memory used by MQTT sessions and by last values, the newest messages that channels keep for "
     "new subscribers. Its limit is store.state_memory.",
     AT(store.state_bytes), PROM_ONE},
    {"store_state_bytes_max",
     "The value of store.state_memory. Beyond it, the last values and MQTT sessions of large users "
     "may not grow, or nobody's if that key is set.",
     AT(store.state_bytes_max), PROM_ONE},
    {"owed_messages",
     "Messages that this voter keeps because an MQTT session or share has not acknowledged them.",
     AT(backlogs.messages), PROM_ONE},
    {"owed_bytes",
     "Memory that the owed messages take, including those that are still in the history.",
     AT(backlogs.bytes), PROM_ONE},
    {"store_history_short",
     "1 while this peer drops messages from history before they expire, because it has reached "
     "store.max_memory.",
     AT(history_short), PROM_ONE},
    {"store_history_kept_seconds",
     "How far back history reached when store.max_memory was last full, in the namespace that it "
     "cut shortest.",
     AT(shortage.kept_ms), PROM_MS},
    {"store_over_bytes",
     "Bytes by which channels, idempotency keys and last values exceed store.max_memory. While "
     "this is above 0, the peer has no room for any history.",
     AT(store.over_bytes), PROM_ONE},
    {"store_evicted_total",
     "Messages dropped from history early, because this peer had reached store.max_memory, or "
     "their namespace its own max_memory.",
     AT(store.evicted), PROM_ONE},
    {"store_refilled_total",
     "Old messages that this peer lacked and has fetched from a voter, as after its memory or its "
     "history settings were raised.",
     AT(node.retention.refilled), PROM_ONE},
    {"store_expired_total",
     "Messages dropped from history because they were older than their namespace's history_ttl.",
     AT(store.expired), PROM_ONE},
    {"disk_in_use", "1 while this peer writes its history to a data directory.", AT(disk.in_use),
     PROM_ONE},
    {"disk_bytes",
     "Size of the data files that this peer uses in its data directory. Old files that it has set "
     "aside are not counted.",
     AT(disk.bytes), PROM_ONE},
    {"disk_free_bytes", "Free space on the file system of the data directory.", AT(disk.free_bytes),
     PROM_ONE},
    {"disk_aside_sets",
     "Number of subdirectories with old data files that this peer has set aside instead of "
     "overwriting them. They stay until an operator removes them.",
     AT(disk.aside_count), PROM_ONE},
    {"disk_aside_bytes",
     "Size of the old data files that this peer has set aside instead of overwriting them.",
     AT(disk.aside_bytes), PROM_ONE},
    {"disk_backlog_bytes", "Bytes that wait to be written to the data directory.",
     AT(disk.backlog_bytes), PROM_ONE},
    {"disk_written_bytes_total", "Bytes written to the data directory.", AT(disk.written_bytes),
     PROM_ONE},
    {"disk_snapshots_total",
     "Snapshots written to the data directory. A snapshot is a full copy of one replication "
     "group's data.",
     AT(disk.snapshots), PROM_ONE},
    {"disk_syncs_total",
     "Times that this peer flushed a batch of writes to the disk of its data directory.",
     AT(disk.syncs), PROM_ONE},
    {"disk_sync_seconds_total",
     "Time spent writing to the data directory and flushing the writes to disk.", AT(disk.sync_us),
     PROM_US},
};

/* These have the names that all programs give them. */
static const struct prom_row process_metrics[] = {
    {"process_cpu_seconds_total", "User and system CPU time of the process.", AT(process.cpu_ms),
     PROM_MS},
    {"process_resident_memory_bytes", "Resident memory of the process.", AT(process.resident_bytes),
     PROM_ONE},
    {"process_open_fds", "Open file descriptors of the process, including sockets.",
     AT(process.open_fds), PROM_ONE},
    {"process_max_fds", "Limit of open file descriptors, which systemd sets as LimitNOFILE.",
     AT(process.max_fds), PROM_ONE},
    {"process_start_time_seconds", "Unix time at which the process started.",
     AT(process.started_ms), PROM_MS},
};

static void write_skew(struct prom *p, const struct node_status *n)
{
    prom_family(
        p, "clock_skew_seconds",
        "Largest absolute difference between this peer's wall clock and the clock of any voter.");
    prom_value(p, (uint64_t)llabs(n->skew_ms), PROM_MS);
}

static void write_voters(struct prom *p, const struct node_status *n)
{
    const struct change_status *c = &n->change;
    prom_family(p, "voters_spare",
                "Number of additional voters that can fail without causing an outage.");
    prom_value(p, c->spare > 0 ? (uint64_t)c->spare : 0, PROM_ONE);
    prom_family(p, "two_clusters",
                "1 while this peer sees that the cluster has split in two: another peer that "
                "should belong to it holds the data of a separate cluster.");
    prom_value(p, c->other_cluster[0] != '\0', PROM_ONE);
    prom_family(p, "other_cluster",
                "1 while this peer receives packets from a peer of a different Dunlin cluster, and "
                "refuses them.");
    prom_value(p, n->identity.other.peer[0] != '\0', PROM_ONE);
}

static void write_edge_voter(struct prom *p, const struct edge_status *e)
{
    prom_family(p, "edge_voter",
                "1 when this peer is an edge and is connected to a voter. The label voter has that "
                "voter's name.");
    bool has_voter = e->cached && e->voter[0] != '\0';
    if (has_voter) prom_label(p, "voter", e->voter);
    prom_value(p, has_voter, PROM_ONE);
}

static void write_build(struct prom *p, const char *commit)
{
    prom_family(p, "build_info",
                "Always 1. The labels give the version and the commit of this build.");
    prom_label(p, "version", DUN_VERSION);
    prom_label(p, "commit", commit == NULL ? "unknown" : commit);
    prom_value(p, 1, PROM_ONE);
}

/* ---- peers ---- */

static void write_contact(struct prom *p, const struct hub_status *st)
{
    prom_family(p, "peer_in_contact",
                "1 while this peer and the peer named in the label can reach each other. Otherwise "
                "the value is 0, and the label cause says why.");
    for (uint32_t i = 0; i < st->peer_count; i++) {
        const char *cause = st->peers[i].missing;
        prom_label(p, "peer", st->peers[i].name);
        if (cause != NULL) prom_label(p, "cause", cause);
        prom_value(p, cause == NULL, PROM_ONE);
    }
}

enum traffic { SILENT, SENT, RECEIVED };

static void write_traffic(struct prom *p, const struct hub_status *st, enum traffic which)
{
    static const struct {
        const char *name, *help;
    } families[] = {[SILENT] = {"peer_silent_seconds",
                                "Time since the last packet arrived from the peer in the label."},
                    [SENT] = {"peer_sent_bytes_total",
                              "Bytes sent to the peer in the label, before encryption."},
                    [RECEIVED] = {"peer_received_bytes_total",
                                  "Bytes received from the peer in the label, after decryption."}};
    static const char *const planes[] = {[NODE_GOSSIP] = "gossip",
                                         [NODE_REPLICATION] = "replication"};
    prom_family(p, families[which].name, families[which].help);
    for (uint32_t i = 0; i < st->peer_count; i++) {
        for (size_t k = 0; k < DUN_COUNT(planes); k++) {
            prom_label(p, "peer", st->peers[i].name);
            prom_label(p, "plane", planes[k]);
            uint64_t values[] = {[SILENT] = st->peers[i].plane[k].silent_ms,
                                 [SENT] = st->peers[i].plane[k].sent_bytes,
                                 [RECEIVED] = st->peers[i].plane[k].received_bytes};
            prom_value(p, values[which], which == SILENT ? PROM_MS : PROM_ONE);
        }
    }
}

/* ---- clients ---- */

static void write_workers(struct prom *p, const struct hub_status *st)
{
    prom_family(p, "worker_clients", "Clients connected to each worker thread.");
    for (uint32_t i = 0; i < st->worker_count; i++) {
        prom_label_u64(p, "worker", i);
        prom_value(p, st->workers[i].clients, PROM_ONE);
    }
    prom_family(p, "worker_subscriptions",
                "Number of client subscriptions that each worker thread serves.");
    for (uint32_t i = 0; i < st->worker_count; i++) {
        prom_label_u64(p, "worker", i);
        prom_value(p, st->workers[i].subscriptions, PROM_ONE);
    }
}

static const struct code {
    uint16_t code;
    const char *reason;
} closes[] = {{WS_CLOSE_PROTOCOL, "protocol error"},
              {WS_CLOSE_UNSUPPORTED, "unsupported data"},
              {WS_CLOSE_NOT_UTF8, "not UTF-8"},
              {WS_CLOSE_TOO_BIG, "message too big"},
#define X(name, code, reason) {code, reason},
              CMD_CLOSE_MAP(X)
#undef X
};
_Static_assert(DUN_COUNT(closes) < (size_t)COUNTER_SLOTS_BY_CLOSE,
               "one number for each, and for all others");

static const struct code errors[] = {
#define X(name, code, text, temporary) {code, text},
    CMD_ERROR_MAP(X)
#undef X
};
_Static_assert(DUN_COUNT(errors) < (size_t)COUNTER_SLOTS_BY_ERROR, "likewise");

/* @count: it is none of them. */
static uint32_t place_of(uint32_t code, const struct code *codes, uint32_t count)
{
    uint32_t i = 0;
    while (i < count && codes[i].code != code)
        i++;
    return i;
}

void proto_metrics_closed(struct hub *h, uint16_t code)
{
    counter_add(&h->counters, COUNTER_CLOSED + place_of(code, closes, DUN_COUNT(closes)), 1);
}

void proto_metrics_failed(struct hub *h, uint32_t code)
{
    counter_add(&h->counters, COUNTER_ERROR + place_of(code, errors, DUN_COUNT(errors)), 1);
}

static void write_codes(struct prom *p, const struct code *codes, uint32_t count,
                        const uint64_t *at)
{
    for (uint32_t i = 0; i <= count; i++) {
        if (i < count)
            prom_label_u64(p, "code", codes[i].code);
        else
            prom_label(p, "code", "other");
        prom_label(p, "reason", i < count ? codes[i].reason : "other");
        prom_value(p, at[i], PROM_ONE);
    }
}

static void write_gaps(struct prom *p, const char *label, uint32_t first, const uint64_t *at)
{
    for (uint32_t i = first; i < COUNTER_SLOTS_BY_GAP; i++) {
        prom_label(p, label, i == HUB_GAP_NONE ? "recovered" : hub_gap_text((enum hub_gap)i));
        prom_value(p, at[i], PROM_ONE);
    }
}

static void write_backends(struct prom *p, const uint64_t *at)
{
    for (uint32_t i = 0; i < COUNTER_SLOTS_BY_BACKEND; i++) {
        prom_label(p, "kind", backend_name((enum backend_kind)i));
        prom_value(p, at[i], PROM_ONE);
    }
}

static void write_counter(struct prom *p, const struct counter_row *row, const uint64_t *at)
{
    static const uint32_t bounds_us[] = COUNTER_BOUNDS_US;
    if (row->shape != COUNTER_SHAPE_HISTOGRAM) prom_family(p, row->name, row->help);
    switch (row->shape) {
    case COUNTER_SHAPE_SINGLE: prom_value(p, *at, PROM_ONE); return;
    case COUNTER_SHAPE_BY_RESULT: write_gaps(p, "result", HUB_GAP_NONE, at); return;
    case COUNTER_SHAPE_BY_GAP: write_gaps(p, "reason", HUB_GAP_NONE + 1, at); return;
    case COUNTER_SHAPE_BY_CLOSE: write_codes(p, closes, DUN_COUNT(closes), at); return;
    case COUNTER_SHAPE_BY_ERROR: write_codes(p, errors, DUN_COUNT(errors), at); return;
    case COUNTER_SHAPE_BY_BACKEND: write_backends(p, at); return;
    case COUNTER_SHAPE_HISTOGRAM:
        prom_histogram(p, row->name, row->help, bounds_us, COUNTER_BOUNDS, at, at[COUNTER_SUM_US]);
        return;
    }
    DUN_UNREACHABLE();
}

void proto_metrics_write(const struct hub_status *st, const char *commit, struct dun_buf *b)
{
    struct prom p = {.b = b, .prefix = "dunlin_"};
    write_build(&p, commit);
    prom_rows(&p, metrics, DUN_COUNT(metrics), st);
    write_skew(&p, &st->node);
    write_voters(&p, &st->node);
    write_edge_voter(&p, &st->node.edge);
    write_contact(&p, st);
    write_traffic(&p, st, SILENT);
    write_traffic(&p, st, SENT);
    write_traffic(&p, st, RECEIVED);
    write_workers(&p, st);
    for (uint32_t i = 0; i < counter_row_count; i++)
        write_counter(&p, &counter_rows[i], &st->counters[counter_rows[i].first]);
    p.prefix = "";
    prom_rows(&p, process_metrics, DUN_COUNT(process_metrics), st);
}

static void write_finding(struct prom *p, enum finding_code code, const char *peer, bool found)
{
    prom_label(p, "code", finding_kinds[code].code);
    prom_label(p, "level", finding_levels[finding_kinds[code].level]);
    if (peer[0] != '\0') prom_label(p, "peer", peer);
    prom_value(p, found, PROM_ONE);
}

void proto_metrics_write_verdict(const struct hub *h, const struct hub_status *st,
                                 struct dun_buf *b)
{
    struct prom p = {.b = b, .prefix = "dunlin_"};
    struct health v;
    status_judge(h, st, &v);
    prom_family(
        &p, "health",
        "Level of the worst health finding: 0 for none, 1 for notice, 2 for warning, 3 for down.");
    prom_value(&p, health_level(&v), PROM_ONE);
    prom_family(&p, "finding",
                "1 for each problem that the cluster currently detects, labelled with the "
                "finding's code, level and peer. All other codes have the value 0.");
    for (enum finding_code code = 0; code < FINDING_CODES; code++) {
        const struct finding_list *list = &v.findings.of[code];
        if (list->count == 0) write_finding(&p, code, "", false);
        for (uint32_t i = 0; i < list->count; i++)
            write_finding(&p, code, list->at[i].peer, true);
    }
    health_deinit(&v);
}
