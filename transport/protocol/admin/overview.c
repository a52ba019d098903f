/* transport/protocol/admin/overview.c: see the header. */
#include "transport/protocol/admin/overview.h"

#include "base/alloc.h"
#include "transport/hub/options.h"
#include "transport/protocol/admin/status.h"

#include <stdio.h>
#include <stdlib.h>

void overview_read_report(struct overview_peer *p, struct dun_slice report)
{
    struct peer_report r;
    report_read(report, &r);
    p->ready = r.ready.value;
    p->clients = r.clients;
    p->has_kafka = r.kafka.json.len > 0;
    p->kafka_lag = r.kafka.lag;
    p->has_disk = r.disk.json.len > 0;
    p->sync_ms = r.disk.sync_ms;
    figures_read(r.figures.json, &p->figures);
}

static int by_name(const void *a, const void *b)
{
    return strcmp(((const struct overview_peer *)a)->name, ((const struct overview_peer *)b)->name);
}

static int has_name(const void *name, const void *peer)
{
    return strcmp(name, ((const struct overview_peer *)peer)->name);
}

const struct overview_peer *overview_find(const struct overview *o, const char *name)
{
    return o->count == 0 ? NULL : bsearch(name, o->peers, o->count, sizeof *o->peers, has_name);
}

static void add_member(struct overview *o, const struct hub *h, const struct hub_status *st,
                       const struct hub_member *m)
{
    struct overview_peer *p = &o->peers[o->count++];
    (void)snprintf(p->name, sizeof p->name, "%s", m->name);
    (void)snprintf(p->zone, sizeof p->zone, "%s", m->zone);
    p->role = hub_member_role(m);
    p->state = status_state_name(m->state);
    p->voter = m->voter;
    p->live = m->state == SWIM_ALIVE || m->state == SWIM_SUSPECT;
    p->boot = m->boot;
    p->restarts = strcmp(m->name, h->options->name) == 0 ? 0 : m->restarts;
    p->report_at = o->reports.len;
    if (strcmp(m->name, h->options->name) == 0)
        status_write_report(h, st, &o->reports);
    else if (p->live)
        status_append_report(h, m, &o->reports);
    p->report_len = o->reports.len - p->report_at;
    if (p->report_len > 0)
        overview_read_report(p, dun_slice(o->reports.data + p->report_at, p->report_len));
}

/* A voter that no peer has heard of is not in the membership. */
static void add_missing(struct overview *o, const struct node_missing *missing)
{
    struct overview_peer *p = o->peers;
    while (p < o->peers + o->count && strcmp(p->name, missing->name) != 0)
        p++;
    if (p == o->peers + o->count) {
        o->count++;
        (void)snprintf(p->name, sizeof p->name, "%s", missing->name);
        p->state = "unknown";
    }
    p->role = "voter";
    p->voter = true;
    p->missing = missing->cause;
}

void overview_init(struct overview *o, const struct hub *h, const struct hub_status *st)
{
    *o = (struct overview){
        .peers = dun_calloc(st->member_count + st->node.missing_count + 1, sizeof *o->peers)};
    for (uint32_t i = 0; i < st->member_count; i++)
        add_member(o, h, st, &st->members[i]);
    for (uint32_t i = 0; i < st->node.missing_count; i++)
        add_missing(o, &st->node.missing[i]);
    qsort(o->peers, o->count, sizeof *o->peers, by_name);
}

void overview_deinit(struct overview *o)
{
    dun_free(o->peers);
    dun_buf_deinit(&o->reports);
}

void overview_write(const struct overview *o, struct json_obj *out)
{
    struct json_arr list = json_obj_array(out, "peers");
    for (const struct overview_peer *p = o->peers; p < o->peers + o->count; p++) {
        struct json_obj peer = json_arr_object(&list);
        json_obj_str(&peer, "name", p->name);
        json_obj_str(&peer, "role", p->role);
        json_obj_text(&peer, "zone", dun_slice_str(p->zone));
        json_obj_str(&peer, "state", p->state);
        if (p->missing != NULL) json_obj_str(&peer, "missing", p->missing);
        if (p->figures.at_ms != 0) {
            json_obj_fixed(&peer, "publishes", p->published_per_s, 1);
            json_obj_fixed(&peer, "deliveries", p->delivered_per_s, 1);
        }
        if (p->report_len > 0) {
            json_obj_key(&peer, "report");
            dun_buf_add(peer.b, o->reports.data + p->report_at, p->report_len);
        }
        json_obj_end(&peer);
    }
    json_arr_end(&list);
}
