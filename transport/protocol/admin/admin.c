/* transport/protocol/admin/admin.c: what operators and load balancers ask for. */
#include "transport/protocol/admin/admin.h"

#include "base/addr.h"
#include "transport/codec/forwarded.h"
#include "transport/codec/json.h"
#include "transport/codec/json_obj.h"
#include "transport/hub/options.h"
#include "transport/protocol/admin/metrics.h"
#include "transport/protocol/admin/page.h"
#include "transport/protocol/admin/status.h"
#include "transport/protocol/admin/usage.h"
#include "transport/protocol/http.h"

#include <stdio.h>

/* "missing":["n2"],"causes":{"n2":"dead"} */
static void write_missing(struct json_obj *o, const struct node_status *n)
{
    struct json_arr names = json_obj_array(o, "missing");
    for (uint32_t i = 0; i < n->missing_count; i++)
        json_arr_text(&names, dun_slice_str(n->missing[i].name));
    json_arr_end(&names);
    status_write_causes(o, "causes", n);
}

/* An edge that takes the feeds from its voter reads them no better than that voter does. */
static const char *feeds_state(const struct hub *h, const struct hub_status *st)
{
    const struct hub_feeds *feeds = h->ops.feeds;
    const char *word = feeds->state(feeds->ctx);
    if (!h->sources.relays_feeds || !st->node.edge.cached || strcmp(word, "ok") != 0) return word;
    if (!st->node.contact) return "failing";
    struct dun_buf text = {0};
    struct peer_report voter;
    status_read_report(h, st->node.edge.voter, &text, &voter);
    /* Without a report, the first one is on its way. */
    if (text.len == 0 || dun_slice_is(voter.kafka.state, "filling"))
        word = "filling";
    else if (!dun_slice_is(voter.kafka.state, "ok"))
        word = "failing";
    dun_buf_deinit(&text);
    return word;
}

/* Name and boot id show which peer answers, and whether it is the life that was meant. */
static void write_ready(const struct hub *h, const struct hub_status *st, struct dun_buf *b)
{
    struct json_obj o = json_obj_begin(b);
    json_obj_bool_always(&o, "ready", st->ready);
    json_obj_str(&o, "name", h->options->name);
    json_obj_u64_always(&o, "boot", st->node.boot);
    if (!st->ready) {
        json_obj_str(&o, "code", st->node.code);
        json_obj_str(&o, "reason", st->reason);
        if (st->serves_cluster) json_obj_str(&o, "serves", "cluster");
        if (st->serves_feeds) json_obj_str(&o, "serves", h->ops.feeds->name);
    }
    write_missing(&o, &st->node);
    if (h->ops.feeds != NULL) json_obj_str(&o, h->ops.feeds->name, feeds_state(h, st));
    json_obj_u64(&o, "drain_time_s", (st->drain.time_ms + 999) / 1000);
    struct dun_addr admin; /* only the port: clients can read this, and the address is not theirs */
    if (dun_addr_parse(st->addrs.admin, DUN_ADDR_CONNECT, &admin, NULL) == DUN_OK)
        json_obj_u64_always(&o, "admin_port", admin.port);
    if (st->node.skew_peer[0] != '\0') {
        json_obj_i64_always(&o, "skew_ms", st->node.skew_ms);
        json_obj_str(&o, "skew_peer", st->node.skew_peer);
    }
    const char *keeps_less = st->node.voter ? st->node.retention.setting : NULL;
    if (st->history_short) {
        json_obj_str(&o, "warning", "history_short");
        json_obj_u64_always(&o, "history_kept_s", st->shortage.kept_ms / 1000);
    } else if (keeps_less != NULL) {
        json_obj_str(&o, "warning", "keeps_less");
    }
    /* Clients can read this, so it names no namespace. */
    if (keeps_less != NULL) json_obj_str(&o, "keeps_less", keeps_less);
    json_obj_bool(&o, "comparing", st->node.voter && !st->node.retention.compared);
    json_obj_u64(&o, "history_set_aside", st->disk.spare_count);
    json_obj_str(&o, "sync", st->disk.sync != NULL ? st->disk.sync : "none");
    json_obj_bool_always(&o, "voter", st->node.voter);
    json_obj_bool(&o, "changing", st->node.change.changing);
    json_obj_u64_always(&o, "voters", st->node.voters);
    json_obj_u64_always(&o, "voters_heard", st->node.voters_heard);
    json_obj_u64_always(&o, "groups", st->node.groups);
    json_obj_u64_always(&o, "groups_normal", st->node.groups_normal);
    json_obj_u64_always(&o, "groups_primary", st->node.groups_primary);
    json_obj_end(&o);
    dun_buf_byte(b, '\n');
}

/* A balancer whose clients use one kind of channels asks with ?for=, and the word of "serves".
 * With ?for=any, Kafka's channels are enough unless clients would be better off at another peer. */
static bool is_ready_for(struct hub *h, const struct hub_status *st, struct dun_slice query)
{
    struct dun_slice kind;
    if (st->ready || http_query(query, "for", session_buffer_empty(&h->scratch), &kind) != DUN_OK)
        return st->ready;
    if (dun_slice_is(kind, "any")) return st->serves_feeds && st->node.service != NODE_SHEDS;
    if (st->serves_feeds) return dun_slice_is(kind, h->ops.feeds->name);
    return st->serves_cluster && dun_slice_is(kind, "cluster");
}

/* The cluster still counts on a drained peer, so only its balancers are told that it is not ready. */
static void show_drain(struct hub_status *st)
{
    if (!st->drain.drained) return;
    st->serves_cluster = st->serves_feeds = false;
    if (!st->ready) return;
    st->ready = false;
    st->node.code = "drained";
    (void)snprintf(st->reason, sizeof st->reason,
                   "this peer takes no clients until dunlin drain --undo, or a restart");
}

/* HAProxy keeps the connections of a server only if its check gets 404, so it asks for that. */
static int unready_status(struct hub *h, const struct hub_status *st, struct dun_slice query)
{
    struct dun_slice wanted;
    bool soft =
        st->drain.mode != DRAIN_NONE && st->serves_own_clients &&
        http_query(query, "draining", session_buffer_empty(&h->scratch), &wanted) == DUN_OK &&
        dun_slice_is(wanted, "404");
    return soft ? 404 : 503;
}

/* With ?max_stall=SECONDS, this is a liveness probe. A restart cures only a core that hangs. The core
 * goes on reporting while it waits for other peers or for a write, so those waits do not count. */
static int write_alive(struct hub *h, struct dun_slice query, struct dun_buf *b)
{
    struct dun_slice text;
    uint32_t limit_s = 0;
    dun_err e = http_query(query, "max_stall", session_buffer_empty(&h->scratch), &text);
    if (e == DUN_OK && (json_get_u32(text, &limit_s) != DUN_OK || limit_s == 0)) {
        dun_buf_str(b, "{\"error\":\"max_stall takes a number of seconds, from 1\"}\n");
        return 400;
    }
    if (e == DUN_OK) {
        struct hub_status st;
        h->ops.status(h->ops.ctx, &st);
        if (st.stall_ms > (uint64_t)limit_s * 1000) {
            dun_buf_printf(b, "{\"code\":\"stalled\",\"stall_ms\":%llu}\n",
                           (unsigned long long)st.stall_ms);
            return 503;
        }
    }
    dun_buf_str(b, "{}\n");
    return 200;
}

static bool is_alive(struct dun_slice path)
{
    return dun_slice_is(path, "/healthz") || dun_slice_is(path, "/health");
}

bool proto_admin_is_health(struct dun_slice path)
{
    return is_alive(path) || dun_slice_is(path, "/readyz");
}

bool proto_admin_is_allowed(const struct session *s, const struct http_request *req)
{
    if (!dun_slice_is(req->path, "/metrics") && !dun_slice_is(req->path, "/")) return false;
    /* A trusted balancer relays the requests of anybody. */
    return s->metrics == METRICS_ALL ||
           (s->metrics == METRICS_TRUSTED && !forwarded_is_relayed(&req->headers));
}

void proto_admin_request(struct session *s, const struct http_request *req)
{
    struct hub *h = s->hub;
    struct dun_buf *b = session_buffer_empty(&h->body);
    struct hub_status st;
    const char *type = "application/json", *extra = "Cache-Control: no-store\r\n";
    int status = 200;
    if (is_alive(req->path)) {
        status = write_alive(h, req->query, b);
    } else if (dun_slice_is(req->path, "/readyz")) {
        h->ops.status(h->ops.ctx, &st);
        show_drain(&st);
        if (!is_ready_for(h, &st, req->query)) status = unready_status(h, &st, req->query);
        write_ready(h, &st, b);
    } else if (dun_slice_is(req->path, "/status")) {
        h->ops.status(h->ops.ctx, &st);
        status_write(h, &st, b);
    } else if (dun_slice_is(req->path, "/metrics")) {
        h->ops.status(h->ops.ctx, &st);
        type = "text/plain; version=0.0.4; charset=utf-8";
        proto_metrics_write(&st, h->options->commit, b);
        usage_write_metrics(h, &st, b);
        proto_metrics_write_verdict(h, &st, b);
        if (h->ops.feeds != NULL) h->ops.feeds->metrics(h->ops.feeds->ctx, b);
        if (h->ops.routes != NULL) h->ops.routes->metrics(h->ops.routes->ctx, b);
    } else if (dun_slice_is(req->path, "/")) {
        h->ops.status(h->ops.ctx, &st);
        type = "text/html; charset=utf-8";
        page_write(h, &st, b);
    } else {
        status = 404;
        type = "text/plain; charset=utf-8";
        dun_buf_str(b, "not found\n");
    }
    proto_http_answer(s, status, type, dun_buf_view(b), extra);
}
