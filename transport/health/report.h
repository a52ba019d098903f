/* transport/health/report.h: what a peer says of itself; status_write_report() writes it.
 * The fields have the names of the JSON members. Releases mix, so any member may be absent, and then
 * reads as zero. Slices borrow from the JSON, and strings stay escaped. Each `json` is the text of
 * its whole object. */
#ifndef DUN_TRANSPORT_HEALTH_REPORT_H
#define DUN_TRANSPORT_HEALTH_REPORT_H

#include "transport/codec/field.h"

struct peer_report {
    struct dun_slice json, role, code, reason;
    struct optional_bool ready;
    bool state_refuses;
    bool drained, spare_candidate, edge_required, credentials_differ, wants_together;
    bool file_differs, file_lacks_voters, reload_refused, renewal_failed, restart_needed;
    uint64_t clients, clients_moved, stop_reserved_s;
    int64_t voters_wanted, skew_ms, cpu_waiting_percent, state_percent, tree_channels;
    struct optional_i64 history_kept_s;
    struct dun_slice two_clusters, skew_peer, cpu_short, tree;
    struct dun_slice missing, change; /* JSON objects; see report_missing() */
    struct {
        struct dun_slice json, voter;
        uint64_t behind_ms, channels_lagging, channel_bytes, channel_bytes_max;
    } edge;
    struct {
        struct dun_slice json; /* admin/figures.h reads the dashboard's numbers from it */
        uint64_t store_max;
        struct optional_i64 spare;
    } figures;
    struct {
        struct dun_slice json, sync, unused, history_set_aside;
        uint64_t bytes, free_bytes, aside, history_sets, hung_s;
        double sync_ms;
    } disk;
    struct {
        struct dun_slice json, state, why;
        uint64_t lag;
        struct optional_bool topic_ids;
        struct {
            struct dun_slice json;
            uint64_t partitions, failing;
        } reading;
    } kafka;
    struct {
        struct dun_slice json;
        uint64_t sessions;
    } mqtt;
    struct {
        struct dun_slice json;
        struct {
            struct dun_slice json;
            uint64_t max_memory, history_ttl;
        } lost;
    } owed;
    struct {
        struct dun_slice json, hash; /* report_routes() lists the entries */
    } routes;
    struct {
        struct dun_slice json, dead_names;
        uint64_t dead, other_key, unserved_s;
    } of_edges;
    struct {
        struct dun_slice json, peer, id, name, description, remedy;
    } other_cluster;
    struct {
        struct dun_slice json, state, setting, problem;
    } certificate;
    struct {
        struct dun_slice json, namespace;
        uint64_t more, larger_memory;
    } history_short;
    struct {
        struct dun_slice json, setting, value, usual;
        struct dun_slice namespace; /* the default one is empty; without any, `data` is NULL */
    } keeps_less;
};

/* transport/routes/status.h explains these. */
struct route_report {
    struct dun_slice name, way, why;
    bool holds;
    uint64_t lag, losses, loss_age_s, stalled_s, lasts_s, cause;
};

/* @json is valid, or empty if the peer is silent. */
void report_read(struct dun_slice json, struct peer_report *out);
/* Returns why the peer has no contact with @voter, or an empty slice if it has. */
struct dun_slice report_missing(const struct peer_report *r, struct dun_slice voter);
struct json_iter report_routes(const struct peer_report *r);
bool report_next_route(struct json_iter *it, struct route_report *out);

#endif
