/* transport/health/report.c: see the header. */
#include "transport/health/report.h"

#include "base/assert.h"

#define ROW(member) FIELD_ROW(struct peer_report, member)
#define OBJECT(member) FIELD_JSON_ROW(struct peer_report, member)

/* clang-format off */
static const struct field_row report_rows[] = {
    ROW(role), ROW(code), ROW(reason), ROW(ready), ROW(state_refuses), ROW(drained),
    ROW(spare_candidate), ROW(edge_required), ROW(credentials_differ), ROW(file_differs),
    ROW(file_lacks_voters), ROW(reload_refused), ROW(renewal_failed), ROW(restart_needed),
    ROW(clients), ROW(clients_moved), ROW(stop_reserved_s), ROW(voters_wanted), ROW(skew_ms),
    ROW(cpu_waiting_percent), ROW(state_percent), ROW(tree_channels), ROW(history_kept_s),
    ROW(two_clusters), ROW(skew_peer), ROW(cpu_short), ROW(tree),
    ROW(wants_together), OBJECT(missing), OBJECT(change),
    OBJECT(edge), ROW(edge.voter), ROW(edge.behind_ms), ROW(edge.channels_lagging),
        ROW(edge.channel_bytes), ROW(edge.channel_bytes_max),
    OBJECT(figures), ROW(figures.store_max), ROW(figures.spare),
    OBJECT(disk), ROW(disk.sync), ROW(disk.unused), ROW(disk.history_set_aside), ROW(disk.bytes),
        ROW(disk.free_bytes), ROW(disk.aside), ROW(disk.history_sets), ROW(disk.hung_s),
        ROW(disk.sync_ms),
    OBJECT(kafka), ROW(kafka.state), ROW(kafka.why), ROW(kafka.lag), ROW(kafka.topic_ids),
        OBJECT(kafka.reading), ROW(kafka.reading.partitions), ROW(kafka.reading.failing),
    OBJECT(mqtt), ROW(mqtt.sessions),
    OBJECT(owed), OBJECT(owed.lost), ROW(owed.lost.max_memory), ROW(owed.lost.history_ttl),
    OBJECT(routes), ROW(routes.hash),
    OBJECT(of_edges), ROW(of_edges.dead_names), ROW(of_edges.dead), ROW(of_edges.other_key),
        ROW(of_edges.unserved_s),
    OBJECT(other_cluster), ROW(other_cluster.peer), ROW(other_cluster.id), ROW(other_cluster.name),
        ROW(other_cluster.description), ROW(other_cluster.remedy),
    OBJECT(certificate), ROW(certificate.state), ROW(certificate.setting), ROW(certificate.problem),
    OBJECT(history_short), ROW(history_short.namespace), ROW(history_short.more),
        ROW(history_short.larger_memory),
    OBJECT(keeps_less), ROW(keeps_less.setting), ROW(keeps_less.value), ROW(keeps_less.usual),
        ROW(keeps_less.namespace)};
/* clang-format on */

void report_read(struct dun_slice json, struct peer_report *out)
{
    *out = (struct peer_report){.json = json};
    field_read(json, report_rows, DUN_COUNT(report_rows), out);
}

struct dun_slice report_missing(const struct peer_report *r, struct dun_slice voter)
{
    struct json_iter it;
    if (r->missing.len > 0 && json_object(r->missing, &it) == DUN_OK)
        for (struct json_member m; json_next_member(&it, &m);)
            if (m.type == JSON_STRING && dun_slice_eq(m.key, voter))
                return dun_slice(m.value.data + 1, m.value.len - 2);
    return dun_slice("", 0);
}

struct json_iter report_routes(const struct peer_report *r)
{
    return field_items(r->routes.json, "at");
}

bool report_next_route(struct json_iter *it, struct route_report *out)
{
#define ROUTE(member) FIELD_ROW(struct route_report, member)
    static const struct field_row rows[] = {
        ROUTE(name),   ROUTE(way),        ROUTE(why),       ROUTE(holds),   ROUTE(lag),
        ROUTE(losses), ROUTE(loss_age_s), ROUTE(stalled_s), ROUTE(lasts_s), ROUTE(cause)};
    struct json_member m;
    if (!json_next_item(it, &m)) return false;
    *out = (struct route_report){0};
    field_read(m.value, rows, DUN_COUNT(rows), out);
    return true;
}
