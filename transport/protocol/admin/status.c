/* transport/protocol/admin/status.c: see the header. */
#include "transport/protocol/admin/status.h"

#include "base/assert.h"
#include "transport/codec/json_obj.h"
#include "transport/hub/options.h"
#include "transport/protocol/admin/figures.h"
#include "transport/protocol/admin/usage.h"
#include "transport/protocol/api/api.h"
#include "transport/status/identity_text.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

const char *status_state_name(enum swim_state state)
{
    switch (state) {
    case SWIM_ALIVE: return "alive";
    case SWIM_SUSPECT: return "suspect";
    case SWIM_DEAD: return "dead";
    case SWIM_LEFT: return "left";
    }
    DUN_UNREACHABLE();
}

void status_write_causes(struct json_obj *o, const char *name, const struct node_status *n)
{
    struct json_obj causes = json_obj_object(o, name);
    for (uint32_t i = 0; i < n->missing_count; i++) {
        json_obj_key_text(&causes, dun_slice_str(n->missing[i].name));
        json_write_string(o->b, dun_slice_str(n->missing[i].cause));
    }
    json_obj_end(&causes);
}

static void write_role(struct json_obj *o, const struct hub_status *st)
{
    const struct edge_status *e = &st->node.edge;
    json_obj_str(o, "role", st->node.voter ? "voter" : e->cached ? "edge" : "learner");
    if (!e->cached) {
        json_obj_u64_always(o, "edges", e->edges);
        return;
    }
    struct json_obj edge = json_obj_object(o, "edge");
    json_obj_text_always(&edge, "voter", dun_slice_str(e->voter));
    json_obj_u64_always(&edge, "behind_ms", e->behind_ms);
    json_obj_u64_always(&edge, "moves", e->moves);
    json_obj_u64_always(&edge, "channels", e->channels);
    json_obj_u64_always(&edge, "channel_bytes", e->channel_bytes);
    json_obj_u64_always(&edge, "channel_bytes_max", e->channel_bytes_max);
    json_obj_u64_always(&edge, "channels_lagging", e->channels_lagging);
    json_obj_u64_always(&edge, "cache_bytes", e->cache_bytes);
    json_obj_u64_always(&edge, "cache_hits", st->counters[COUNTER_CACHE_HITS]);
    json_obj_u64_always(&edge, "cache_misses", st->counters[COUNTER_CACHE_MISSES]);
    json_obj_end(&edge);
}

static void write_disk(struct json_obj *report, const struct hub_disk *d)
{
    struct json_obj o = json_obj_object(report, "disk");
    json_obj_str(&o, "sync", d->sync);
    if (d->unused != NULL) json_obj_str(&o, "unused", d->unused);
    json_obj_u64_always(&o, "bytes", d->bytes);
    json_obj_u64_always(&o, "free_bytes", d->free_bytes);
    json_obj_u64(&o, "aside", d->aside_count);
    json_obj_u64(&o, "aside_bytes", d->aside_bytes);
    json_obj_text(&o, "history_set_aside", dun_slice_str(d->spare));
    json_obj_u64(&o, "history_sets", d->spare_count);
    json_obj_fixed(&o, "sync_ms", (double)d->recent_us / 1000, 2);
    json_obj_u64(&o, "hung_s", d->hung_s);
    json_obj_end(&o);
}

static void write_other_cluster(struct json_obj *report, const struct node_status *n)
{
    const struct other_cluster *other = &n->identity.other;
    char id[DUN_ID_TEXT_SIZE], text[IDENTITY_TEXT_MAX];
    struct json_obj o = json_obj_object(report, "other_cluster");
    json_obj_str(&o, "peer", other->peer);
    json_obj_text(&o, "id", dun_slice_str(dun_id_text(other->label.cluster, id)));
    json_obj_text(&o, "name", dun_slice_str(other->notice.name));
    json_obj_text(&o, "gossip", dun_slice_str(other->notice.addr));
    json_obj_str(&o, "description", identity_describe(n, text));
    json_obj_str(&o, "remedy", identity_remedy(n));
    json_obj_end(&o);
}

static void write_retention(struct json_obj *o, const struct hub_status *st)
{
    const struct retention_status *r = &st->node.retention;
    if (st->history_short) {
        json_obj_u64_always(o, "history_kept_s", st->shortage.kept_ms / 1000);
        struct json_obj shortage = json_obj_object(o, "history_short");
        json_obj_text_always(&shortage, "namespace",
                             dun_slice_str(st->usage.at[st->shortage.worst].name));
        json_obj_u64(&shortage, "more", st->shortage.count - 1);
        if (st->node.voter) json_obj_u64(&shortage, "larger_memory", r->larger_memory);
        json_obj_end(&shortage);
    }
    if (st->node.voter && r->setting != NULL) {
        struct json_obj less = json_obj_object(o, "keeps_less");
        json_obj_str(&less, "setting", r->setting);
        if (r->in_namespace) json_obj_text_always(&less, "namespace", dun_slice_str(r->ns));
        json_obj_text(&less, "value", dun_slice_str(r->own));
        json_obj_text(&less, "usual", dun_slice_str(r->usual));
        json_obj_end(&less);
    }
    json_obj_u64(o, "groups_refilling", r->refilling);
}

static void write_owed(struct json_obj *report, const struct hub_status *st)
{
    bool has_lost = false;
    for (enum store_loss_cause cause = 0; cause < STORE_LOSS_CAUSES; cause++)
        has_lost |= st->owed_lost[cause] != 0;
    if (st->backlogs.messages == 0 && !has_lost) return;
    struct json_obj o = json_obj_object(report, "owed");
    json_obj_u64_always(&o, "messages", st->backlogs.messages);
    json_obj_u64_always(&o, "bytes", st->backlogs.bytes);
    struct json_obj lost = json_obj_object(&o, "lost");
    for (enum store_loss_cause cause = 0; cause < STORE_LOSS_CAUSES; cause++)
        json_obj_u64(&lost, hub_loss_cause(cause), st->owed_lost[cause]);
    json_obj_end(&lost);
    json_obj_end(&o);
}

static void write_symptoms(struct json_obj *o, const struct hub_status *st)
{
    if (st->node.skew_peer[0] != '\0') {
        json_obj_text_always(o, "skew_peer", dun_slice_str(st->node.skew_peer));
        json_obj_i64_always(o, "skew_ms", st->node.skew_ms);
    }
    if (st->cpu_short.thread != NULL) {
        json_obj_text_always(o, "cpu_short", dun_slice_str(st->cpu_short.thread));
        json_obj_u64_always(o, "cpu_waiting_percent", st->cpu_short.waiting_percent);
    }
    write_retention(o, st);
    if (st->store.values != 0 || st->store.sessions != 0)
        json_obj_u64_always(o, "state_percent",
                            st->store.state_bytes * 100 / st->store.state_bytes_max);
    if (st->store.state_bytes != 0 && st->store.state_bytes >= st->store.state_bytes_max)
        json_obj_bool_always(o, "state_refuses", hub_state_refuses(st));
    write_owed(o, st);
    json_obj_u64(o, "tree_channels", st->store.tree_channels);
    json_obj_text(o, "tree", dun_slice_str(st->store.tree));
}

static void write_progress(struct json_obj *parent, const struct change_progress *p)
{
    if (p->to.count == 0) return;
    struct json_obj o = json_obj_object(parent, "change");
    struct json_arr names = json_obj_array(&o, "to");
    for (uint32_t i = 0; i < p->to.count; i++)
        json_arr_text(&names, dun_slice_str(p->to.at[i]));
    json_arr_end(&names);
    json_obj_str(&o, "by", p->by);
    json_obj_bool_always(&o, "automatic", p->automatic);
    json_obj_bool_always(&o, "can_cancel", p->can_cancel);
    json_obj_text(&o, "waits_for", dun_slice_str(p->waits_for));
    json_obj_u64_always(&o, "stalled_ms", p->stalled_ms);
    json_obj_end(&o);
}

static void write_certificate(struct json_obj *report, const struct hub_tls *tls, uint64_t now_s)
{
    json_obj_i64_always(report, "certificate_left_s", (int64_t)tls->expires_s - (int64_t)now_s);
    struct json_obj o = json_obj_object(report, "certificate");
    json_obj_str(&o, "state", tls->state);
    if (tls->problem[0] != '\0') {
        json_obj_str(&o, "setting", tls->setting);
        json_obj_str(&o, "problem", tls->problem);
    }
    json_obj_end(&o);
}

static void write_mqtt(struct json_obj *report, const struct hub_status *st)
{
    struct json_obj o = json_obj_object(report, "mqtt");
    json_obj_u64_always(&o, "clients", st->counters[COUNTER_MQTT_CLIENTS]);
    if (!st->node.edge.cached) json_obj_u64_always(&o, "sessions", st->store.sessions);
    json_obj_end(&o);
}

void status_write_edges(const struct edge_watch *w, const struct health *v, struct dun_buf *b)
{
    struct json_obj o = json_obj_begin(b);
    edge_watch_write(w, &o);
    findings_export(&v->findings, STATUS_REPORT_MAX / 8, &o);
    json_obj_end(&o);
}

/* This member goes last, and only if it fits behind the @used bytes of the report. */
static void append_edges(const struct hub *h, size_t used, struct json_obj *report)
{
    struct dun_buf text = {0};
    h->ops.report(h->ops.ctx, STATUS_OF_EDGES, &text);
    if (used + text.len + strlen(",\"of_edges\":}") <= STATUS_REPORT_MAX)
        json_obj_raw(report, "of_edges", dun_buf_view(&text));
    dun_buf_deinit(&text);
}

void status_write_report(const struct hub *h, const struct hub_status *st, struct dun_buf *b)
{
    const struct node_status *n = &st->node;
    size_t begin = b->len;
    struct json_obj o = json_obj_begin(b);
    json_obj_text_always(&o, "name", dun_slice_str(h->options->name));
    json_obj_bool_always(&o, "ready", st->ready);
    json_obj_text(&o, "code", dun_slice_str(st->ready ? "" : n->code));
    json_obj_text(&o, "reason", dun_slice_str(st->ready ? "" : st->reason));
    json_obj_text_always(&o, "version", dun_slice_str(h->options->version));
    const char *commit = h->options->commit;
    json_obj_text_always(&o, "commit", dun_slice_str(commit == NULL ? "unknown" : commit));
    json_obj_u64_always(&o, "boot", n->boot);
    json_obj_u64_always(&o, "uptime_s", st->uptime_s);
    json_obj_u64_always(&o, "clients", st->counters[COUNTER_CLIENTS]);
    json_obj_u64_always(&o, "subscriptions", st->counters[COUNTER_SUBSCRIPTIONS]);
    json_obj_u64_always(&o, "groups_primary", n->groups_primary);
    json_obj_bool(&o, "wants_together", n->voter && n->wants_together);
    json_obj_text(&o, "client", dun_slice_str(st->addrs.client));
    json_obj_text(&o, "gossip", dun_slice_str(st->addrs.gossip));
    json_obj_text(&o, "replication", dun_slice_str(st->addrs.replication));
    json_obj_text(&o, "admin", dun_slice_str(st->addrs.admin));
    status_write_causes(&o, "missing", n);
    write_role(&o, st);
    const struct hub_member *self = hub_live_member(st, dun_slice_str(h->options->name));
    if (self != NULL) json_obj_text(&o, "zone", dun_slice_str(self->zone));
    json_obj_bool(&o, "file_differs", n->change.file_differs);
    json_obj_bool(&o, "file_lacks_voters", n->voter && n->change.file_lacks_voters);
    json_obj_u64(&o, "voters_wanted", n->voter ? n->change.voters_wanted : 0);
    json_obj_bool(&o, "edge_required", h->options->edge_required);
    json_obj_bool(&o, "credentials_differ", n->credentials.unfit);
    json_obj_bool(&o, "reload_refused", st->reload_refused);
    json_obj_bool(&o, "renewal_failed", st->renewal_failed);
    json_obj_bool(&o, "restart_needed", st->restart_needed);
    json_obj_u64(&o, "stop_reserved_s", st->stop_reserved_s);
    json_obj_bool(&o, "drained", st->drain.drained);
    json_obj_u64(&o, "clients_moved", st->drain.moved);
    json_obj_bool(&o, "spare_candidate", !n->voter && n->change.voters_wanted != 0);
    write_progress(&o, &n->change.progress);
    write_symptoms(&o, st);
    if (st->tls.expires_s != 0) write_certificate(&o, &st->tls, h->wall_ms / 1000);
    json_obj_text(&o, "two_clusters", dun_slice_str(n->change.other_cluster));
    if (n->identity.other.peer[0] != '\0') write_other_cluster(&o, n);
    figures_write(&o, st, h->now_ms);
    if (st->disk.sync != NULL) write_disk(&o, &st->disk);
    if (h->options->mqtt.namespace != NULL) write_mqtt(&o, st);
    if (h->ops.feeds != NULL) {
        json_obj_key(&o, h->ops.feeds->name);
        h->ops.feeds->report(h->ops.feeds->ctx, false, b);
    }
    if (h->ops.routes != NULL) {
        json_obj_key(&o, "routes");
        /* Other peers ignore a report that is too long, and the edges need their part too. */
        size_t used = b->len - begin + STATUS_REPORT_MAX / 8;
        h->ops.routes->report(h->ops.routes->ctx,
                              used < STATUS_REPORT_MAX ? STATUS_REPORT_MAX - used : 0, b);
    }
    if (n->voter) append_edges(h, b->len - begin, &o);
    json_obj_end(&o);
}

void status_append_report(const struct hub *h, const struct hub_member *m, struct dun_buf *b)
{
    size_t begin = b->len;
    h->ops.report(h->ops.ctx, m->name, b);
    if (b->len == begin) return;
    uint64_t boot = field_u64(dun_slice(b->data + begin, b->len - begin), "boot");
    if (boot != 0 && boot < m->boot) b->len = begin;
}

struct voter {
    const char *name, *missing;      /* NULL: it is not */
    const struct hub_member *member; /* NULL: no peer of this name was ever heard of */
};

static int by_name(const void *a, const void *b)
{
    return strcmp(((const struct voter *)a)->name, ((const struct voter *)b)->name);
}

/* Adds @name to the @count voters in @out, unless it is there, or they are full. */
static void mark_missing(struct voter *out, uint32_t *count, const char *name, const char *cause)
{
    uint32_t k = 0;
    while (k < *count && strcmp(out[k].name, name) != 0)
        k++;
    if (k == DUN_VOTERS_MAX) return;
    if (k == *count) out[(*count)++] = (struct voter){.name = name};
    out[k].missing = cause;
}

/* An edge replicates with no voter, so it goes by the gossip alone. */
static void mark_missing_at_edge(const struct hub_status *st, struct voter *out, uint32_t *count)
{
    const struct voter_names *names = &st->node.change.names;
    for (uint32_t i = 0; i < names->count; i++) {
        const struct voter *v = out;
        while (v < out + *count && strcmp(v->name, names->at[i]) != 0)
            v++;
        if (v == out + *count)
            mark_missing(out, count, names->at[i], "not_found");
        else if (v->member != NULL && !hub_member_live(v->member))
            mark_missing(out, count, v->name, status_state_name(v->member->state));
    }
}

/* A voter is in the membership, or else it is missing. */
static uint32_t list_voters(const struct hub_status *st, struct voter out[DUN_VOTERS_MAX])
{
    const struct node_status *n = &st->node;
    uint32_t count = 0;
    for (uint32_t i = 0; i < st->member_count && count < DUN_VOTERS_MAX; i++)
        if (st->members[i].voter)
            out[count++] = (struct voter){.name = st->members[i].name, .member = &st->members[i]};
    if (n->edge.cached) mark_missing_at_edge(st, out, &count);
    for (uint32_t i = 0; i < n->missing_count; i++)
        mark_missing(out, &count, n->missing[i].name, n->missing[i].cause);
    qsort(out, count, sizeof *out, by_name);
    return count;
}

/* Is it ready, and in contact with all others? */
static bool is_well(struct dun_slice report)
{
    struct peer_report r;
    report_read(report, &r);
    return r.ready.value && dun_slice_is(r.missing, "{}") && r.two_clusters.len == 0;
}

/* Returns whether all is well with it. */
static bool write_voter(const struct hub *h, const struct hub_status *st, const struct voter *v,
                        struct dun_buf *b)
{
    struct dun_buf said = {0};
    bool lives =
        v->member != NULL && (v->member->state == SWIM_ALIVE || v->member->state == SWIM_SUSPECT);
    struct json_obj o = json_obj_begin(b);
    if (strcmp(v->name, h->options->name) == 0)
        status_write_report(h, st, &said);
    else if (lives)
        status_append_report(h, v->member, &said);
    struct dun_slice report = dun_buf_view(&said);
    json_obj_text_always(&o, "name", dun_slice_str(v->name));
    json_obj_text_always(
        &o, "state",
        dun_slice_str(v->member == NULL ? "unknown" : status_state_name(v->member->state)));
    bool edge = v->member != NULL && v->member->edge;
    json_obj_str(&o, "role",
                 v->member == NULL || v->member->voter ? "voter"
                 : edge                                ? "edge"
                                                       : "learner");
    if (edge) json_obj_bool_always(&o, "ready", v->member->ready); /* edges get no such report */
    json_obj_bool(&o, "drained", edge && report.len == 0 && v->member->drained);
    json_obj_text(&o, "missing", dun_slice_str(v->missing == NULL ? "" : v->missing));
    if (v->member != NULL) {
        json_obj_text(&o, "zone", dun_slice_str(v->member->zone));
        json_obj_text(&o, "client", dun_slice_str(v->member->client_addr));
        json_obj_text(&o, "gossip", dun_slice_str(v->member->gossip_addr));
    }
    /* The cluster drops the reports of such a peer, so only the gossip tells of its release. */
    if (lives && v->member->level_max != FORMAT_LEVEL_NONE &&
        v->member->level_max < st->node.change.level)
        json_obj_str(&o, "old_release", v->member->version);
    if (lives && v->member->namespaces != 0) {
        char hash[sizeof "0123456789abcdef"];
        (void)snprintf(hash, sizeof hash, "%016" PRIx64, v->member->namespaces);
        json_obj_str(&o, "namespaces", hash);
    }
    if (report.len > 0) json_obj_raw(&o, "report", report);
    json_obj_end(&o);
    bool well = v->missing == NULL && is_well(report);
    dun_buf_deinit(&said);
    return well;
}

/* Among the live peers that tell theirs. */
static bool namespaces_differ(const struct hub_status *st)
{
    uint64_t seen = 0;
    for (const struct hub_member *m = st->members; m < st->members + st->member_count; m++) {
        if (!hub_member_live(m) || m->namespaces == 0) continue;
        if (seen != 0 && seen != m->namespaces) return true;
        seen = m->namespaces;
    }
    return false;
}

/* The live peers that are no voters. The cluster is whole without them. */
static void write_others(const struct hub *h, const struct hub_status *st, struct json_obj *o)
{
    struct json_arr list = json_obj_array(o, "others");
    for (const struct hub_member *m = st->members; m < st->members + st->member_count; m++) {
        if (m->voter || m->state == SWIM_DEAD || m->state == SWIM_LEFT) continue;
        json_arr_next(&list);
        (void)write_voter(h, st, &(struct voter){.name = m->name, .member = m}, o->b);
    }
    json_arr_end(&list);
}

/* An edge knows of a change only from its voter's report. */
static void write_change(const struct hub *h, const struct node_status *n, struct json_obj *cluster)
{
    struct dun_buf text = {0};
    struct peer_report report;
    write_progress(cluster, &n->change.progress);
    if (!n->edge.cached || n->change.progress.to.count > 0) return;
    status_read_report(h, n->edge.voter, &text, &report);
    json_obj_raw(cluster, "change", report.change);
    dun_buf_deinit(&text);
}

static void write_credentials(const struct credentials_status *c, struct json_obj *cluster)
{
    json_obj_text(cluster, "key_rotation", dun_slice_str(c->rotating));
    if (c->setting == NULL) return;
    struct json_obj o = json_obj_object(cluster, "secrets_differ");
    json_obj_str(&o, "setting", c->setting);
    json_obj_str(&o, "peer", c->peer);
    json_obj_str(&o, "other", c->other);
    json_obj_end(&o);
}

static void write_cluster(const struct hub *h, const struct node_status *n, struct json_obj *status)
{
    const struct change_status *c = &n->change;
    char id[DUN_ID_TEXT_SIZE];
    struct json_obj o = json_obj_object(status, "cluster");
    json_obj_text_always(&o, "id", dun_slice_str(dun_id_text(n->identity.id, id)));
    json_obj_text(&o, "name", dun_slice_str(n->identity.name));
    struct json_arr names = json_obj_array(&o, "names");
    for (uint32_t i = 0; i < c->names.count; i++)
        json_arr_text(&names, dun_slice_str(c->names.at[i]));
    json_arr_end(&names);
    json_obj_u64_always(&o, "format_level", c->level);
    json_obj_u64_always(&o, "format_level_max", FORMAT_LEVEL_NEWEST);
    json_obj_bool_always(&o, "upgraded", c->upgraded);
    json_obj_bool_always(&o, "changing", c->changing);
    write_change(h, n, &o);
    write_credentials(&n->credentials, &o);
    json_obj_u64_always(&o, "groups_done", c->groups_done);
    json_obj_u64_always(&o, "groups", n->groups);
    json_obj_bool_always(&o, "file_differs", c->file_differs);
    json_obj_i64_always(&o, "spare", c->spare);
    json_obj_text(&o, "two_clusters", dun_slice_str(c->other_cluster));
    json_obj_end(&o);
}

static void write_facts(const struct hub *h, const struct hub_status *st, struct dun_buf *b)
{
    struct voter voters[DUN_VOTERS_MAX];
    uint32_t count = list_voters(st, voters);
    bool whole = count > 0;
    struct json_obj o = json_obj_begin(b);
    json_obj_text_always(&o, "name", dun_slice_str(h->options->name));
    write_role(&o, st);
    struct json_arr list = json_obj_array(&o, "voters");
    for (uint32_t i = 0; i < count; i++) {
        json_arr_next(&list);
        if (!write_voter(h, st, &voters[i], b)) whole = false;
    }
    json_arr_end(&list);
    write_others(h, st, &o);
    write_cluster(h, &st->node, &o);
    json_obj_bool_always(&o, "whole", whole);
    json_obj_bool(&o, "namespaces_differ", namespaces_differ(st));
    if (st->loading) json_obj_text(&o, "loading", dun_slice_str(st->node.code));
    json_obj_bool(&o, "api_needs_key", !proto_api_is_open(h->options));
    write_symptoms(&o, st);
    json_obj_end(&o);
}

void status_judge(const struct hub *h, const struct hub_status *st, struct health *out)
{
    struct dun_buf facts = {0};
    write_facts(h, st, &facts);
    health_judge(dun_buf_view(&facts), out);
    dun_buf_deinit(&facts);
}

void status_write(const struct hub *h, const struct hub_status *st, struct dun_buf *b)
{
    struct json_obj o = {.b = b, .any = true};
    struct health v;
    size_t begin = b->len;
    write_facts(h, st, b);
    health_judge(dun_slice(b->data + begin, b->len - begin), &v);
    b->len--; /* reopens the object */
    health_write(&v, &o);
    health_deinit(&v);
    usage_write(h, st, &o);
    json_obj_end(&o);
    dun_buf_byte(b, '\n');
}
