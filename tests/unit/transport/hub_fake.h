/* tests/unit/transport/hub_fake.h: a hub over a real store, without sockets or other peers.
 * Why one for unit tests and fuzz targets: both need the cluster's side of struct hub_ops. It keeps
 * each publish until the test decides it. Time is set by hand and chance is seeded, so that an
 * input decides everything. */
#ifndef DUN_TESTS_UNIT_TRANSPORT_HUB_FAKE_H
#define DUN_TESTS_UNIT_TRANSPORT_HUB_FAKE_H

#include "base/alloc.h"
#include "base/assert.h"
#include "transport/hub/hub.h"
#include "transport/hub/log/log.h"
#include "transport/hub/options.h"
#include "transport/hub/session.h"
#include "transport/presence/presence.h"
#include "transport/status/voters.h"

#include <stdio.h>

enum { FX_GROUPS = 4, FX_EPOCH = 0xabc, FX_SUBMITS_MAX = 2048 };

static const struct hub_namespace fx_namespaces[] = {
    {.store = {"", 1000, 300000, 0}, .force_recovery = true},
    {.store = {"short", 3, 300000, 0}, .force_recovery = true},
    {.store = {.name = "bare"}},
    {.store = {.name = "who"}, .presence = true, .join_leave = true, .force_push_join_leave = true},
    {.store = {.name = "seen"}, .presence = true},
    {.store = {"open", 10, 300000, 0},
     .allow_subscribe_for_client = true,
     .allow_publish_for_subscriber = true},
};

struct fx {
    struct hub_options options;
    struct store *store;
    struct hub hub;
    uint64_t now_ms, wall_ms;
    int locked;
    uint32_t unlocks;
    void (*on_unlock)(struct fx *f); /* what the writer does as soon as it may */
    /* Requests that are not decided yet. */
    uint64_t cookies[FX_SUBMITS_MAX];
    struct dun_blob *ops[FX_SUBMITS_MAX]; /* for fx_commit() */
    struct change_verdict verdict;
    dun_err change_error;
    uint32_t submit_count;
    bool keeps_ops; /* else the test answers the requests itself */
    dun_err submit_error;
    bool unreadable;      /* the peer is not ready, and this worker has not been told yet */
    char submitted[1024]; /* the last one: channel|key|data */
    char submitted_info[1024];
    struct dun_buf cast; /* the last one */
    char cast_to[64];
    uint32_t cast_count;
    void (*on_cast)(struct fx *f, struct dun_slice bytes);
    struct hub_member members[40]; /* sorted by name */
    uint32_t member_count;
    const char *report;      /* what the second member says of itself; NULL: nothing */
    struct node_status node; /* what the peer says of itself */
};

/* ---- struct hub_ops ---- */

static void fx_lock(void *ctx, uint32_t group)
{
    DUN_ASSERT(group < FX_GROUPS && ((struct fx *)ctx)->locked++ == 0);
}

static void fx_unlock(void *ctx, uint32_t group)
{
    struct fx *f = ctx;
    DUN_ASSERT(group < FX_GROUPS && --f->locked == 0);
    f->unlocks++;
    if (f->on_unlock != NULL) f->on_unlock(f);
}

static struct dun_blob *fx_encode(const struct store_op *op)
{
    struct dun_buf b = {0};
    store_op_encode(op, &b);
    struct dun_blob *blob = dun_blob_copy(b.data, b.len);
    dun_buf_deinit(&b);
    return blob;
}

static void fx_keep(struct fx *f, uint64_t cookie, struct dun_blob *op)
{
    f->cookies[f->submit_count] = cookie;
    f->ops[f->submit_count++] = op;
}

static dun_err fx_submit(void *ctx, uint64_t cookie, const struct hub_publish *p)
{
    struct fx *f = ctx;
    struct store_op op = {.type = STORE_OP_PUBLISH}, again;
    if (f->submit_error != DUN_OK) return f->submit_error;
    if (f->submit_count == FX_SUBMITS_MAX) return DUN_E_OVERLOADED;
    op.publish.channel = p->channel;
    op.publish.key = p->key;
    op.publish.data = p->data;
    op.publish.tags = p->tags;
    op.publish.info = p->info;
    op.publish.options = p->options;
    struct dun_blob *blob = fx_encode(&op);
    dun_err e = store_op_decode(dun_blob_slice(blob), &again);
    DUN_ASSERT(e == DUN_OK && blob->len <= DUN_OP_MAX); /* every peer must be able to apply it */
    snprintf(f->submitted, sizeof f->submitted, "%.*s|%.*s|%.*s", (int)p->channel.len,
             (const char *)p->channel.data, (int)p->key.len,
             p->key.len > 0 ? (const char *)p->key.data : "", (int)p->data.len,
             (const char *)p->data.data);
    snprintf(f->submitted_info, sizeof f->submitted_info, "%.*s", (int)p->info.len,
             p->info.len > 0 ? (const char *)p->info.data : "");
    if (!f->keeps_ops) {
        dun_blob_unref(blob);
        blob = NULL;
    }
    fx_keep(f, cookie, blob);
    return DUN_OK;
}

static bool fx_readable(void *ctx)
{
    return !((struct fx *)ctx)->unreadable;
}

static dun_err fx_change_voters(void *ctx, struct hub_change *c)
{
    struct fx *f = ctx;
    DUN_ASSERT(c->asked.names.count <= DUN_VOTERS_MAX && c->asked.add.count <= DUN_VOTERS_MAX);
    if (c->asked.type == CHANGE_FORGET)
        snprintf(f->submitted, sizeof f->submitted, "forget %s", c->asked.names.at[0]);
    c->verdict = c->asked.force ? (struct change_verdict){.code = "no_majority"} : f->verdict;
    return f->change_error;
}

static void fx_status(void *ctx, struct hub_status *out)
{
    struct fx *f = ctx;
    *out = (struct hub_status){.ready = f->hub.mode.serving, .node = f->node};
    out->node.code = out->ready ? "" : "no_majority";
    out->members = f->members;
    out->totals = hub_member_totals(f->members, f->member_count);
    out->member_count = f->member_count;
    snprintf(out->reason, sizeof out->reason, "%s", out->ready ? "" : "alone");
}

static const struct hub_member *fx_member(void *ctx, struct dun_slice name)
{
    const struct fx *f = ctx;
    return hub_live_member(
        &(struct hub_status){.members = f->members, .member_count = f->member_count}, name);
}

static void fx_report(void *ctx, const char *name, struct dun_buf *out)
{
    const struct fx *f = ctx;
    if (f->report != NULL && strcmp(name, f->members[1].name) == 0) dun_buf_str(out, f->report);
}

static dun_err fx_cast(void *ctx, const char *to_name, struct dun_slice bytes)
{
    struct fx *f = ctx;
    DUN_ASSERT(bytes.len <= DUN_PACKET_SOFT_MAX);
    snprintf(f->cast_to, sizeof f->cast_to, "%s", to_name == NULL ? "*" : to_name);
    f->cast.len = 0;
    dun_buf_slice(&f->cast, bytes);
    f->cast_count++;
    if (f->on_cast != NULL) f->on_cast(f, bytes);
    return DUN_OK;
}

/* ---- the log ---- */

static inline void fx_set_epoch(struct fx *f, uint64_t epoch)
{
    struct store_op op = {.type = STORE_OP_EPOCH, .epoch.epoch = epoch};
    struct store_result r;
    struct dun_blob *blob = fx_encode(&op);
    for (uint32_t g = 0; g < FX_GROUPS; g++)
        store_apply(f->store, g, f->wall_ms, blob, &r);
    dun_blob_unref(blob);
}

/* Applies a publish, not yet told to the hub; the caller unrefs the message, if there is one. */
static inline struct store_msg *fx_apply(struct fx *f, struct dun_blob *blob,
                                         struct store_result *r)
{
    struct store_op op;
    dun_err e = store_op_decode(dun_blob_slice(blob), &op);
    DUN_ASSERT(e == DUN_OK && op.type == STORE_OP_PUBLISH);
    uint32_t group = store_group_of(op.publish.channel, FX_GROUPS);
    store_apply(f->store, group, f->wall_ms, blob, r);
    store_check(f->store, group);
    return r->msg == NULL ? NULL : store_msg_ref(r->msg);
}

/* A message that another worker published, in the log only. NULL: the store had no room. */
static inline struct store_msg *fx_log_bytes(struct fx *f, const char *channel,
                                             struct dun_slice data)
{
    struct store_op op = {.type = STORE_OP_PUBLISH};
    struct store_result r;
    op.publish.channel = dun_slice_str(channel);
    op.publish.data = data;
    struct dun_blob *blob = fx_encode(&op);
    struct store_msg *m = fx_apply(f, blob, &r);
    dun_blob_unref(blob);
    return m;
}

/* Decides all requests, as core and worker do: applies, delivers and answers them. */
static inline void fx_commit(struct fx *f)
{
    for (uint32_t i = 0; i < f->submit_count; i++) {
        struct store_result r = {0};
        struct store_msg *m = fx_apply(f, f->ops[i], &r);
        if (r.derived_count != 0) hub_deliver(&f->hub, r.derived, r.derived_count);
        if (m != NULL) hub_deliver(&f->hub, &m, 1);
        store_msg_unref(m);
        struct node_reply reply = {.cookie = f->cookies[i],
                                   .err = r.err,
                                   .duplicate = r.duplicate,
                                   .created = r.created,
                                   .seq = r.seq == STORE_SEQ_SKIPPED ? 0 : r.seq,
                                   .epoch = r.epoch,
                                   .tree_head = r.tree_head};
        hub_replied(&f->hub, &reply);
        dun_blob_unref(f->ops[i]);
    }
    f->submit_count = 0;
}

static inline void fx_drop_requests(struct fx *f)
{
    for (uint32_t i = 0; i < f->submit_count; i++)
        dun_blob_unref(f->ops[i]);
    f->submit_count = 0;
}

/* ---- life ---- */

static inline void fx_hub_time(struct hub *h, uint64_t now_ms, uint64_t wall_ms)
{
    hub_time_us(h, now_ms * 1000, wall_ms);
}

/* A peer that is not ready sends all its clients away. */
static inline void fx_hub_serving(struct hub *h, bool serving)
{
    h->mode.serving = serving;
    if (!serving) hub_dismiss(h, UINT32_MAX);
}

static inline void fx_init(struct fx *f, bool insecure, size_t memory_max)
{
    *f = (struct fx){.now_ms = 5000000, .wall_ms = 1700000000000};
    f->options = (struct hub_options){.name = "n1",
                                      .version = "test",
                                      .insecure = insecure,
                                      .api_key = insecure ? "" : "k",
                                      .namespaces = fx_namespaces,
                                      .namespace_count = DUN_COUNT(fx_namespaces),
                                      .group_count = FX_GROUPS,
                                      .worker_count = 1,
                                      .ping_s = 25,
                                      .pong_s = 8,
                                      .stale_s = 10};
    struct store_namespace kept[DUN_COUNT(fx_namespaces)];
    for (size_t i = 0; i < DUN_COUNT(kept); i++)
        kept[i] = hub_namespace_store(&fx_namespaces[i]);
    struct store_config sc = {.group_count = FX_GROUPS,
                              .namespaces = kept,
                              .namespace_count = DUN_COUNT(kept),
                              .max_memory = memory_max};
    dun_err e = store_create(&f->store, &sc);
    DUN_ASSERT(e == DUN_OK);
    struct hub_ops ops = {.ctx = f,
                          .log_lock = fx_lock,
                          .log_unlock = fx_unlock,
                          .submit = fx_submit,
                          .readable = fx_readable,
                          .change_voters = fx_change_voters,
                          .status = fx_status,
                          .member = fx_member,
                          .report = fx_report,
                          .cast = fx_cast};
    hub_init(&f->hub, &f->options, f->store, &ops, 3, 7);
    presence_attach(&f->hub);
    fx_hub_time(&f->hub, f->now_ms, f->wall_ms);
    fx_set_epoch(f, FX_EPOCH);
    fx_hub_serving(&f->hub, true);
}

static inline void fx_deinit(struct fx *f)
{
    hub_check(&f->hub);
    hub_deinit(&f->hub);
    fx_drop_requests(f);
    store_destroy(f->store);
    dun_buf_deinit(&f->cast);
}

static inline void fx_time(struct fx *f, uint64_t forward_ms)
{
    f->now_ms += forward_ms;
    f->wall_ms += forward_ms;
    fx_hub_time(&f->hub, f->now_ms, f->wall_ms);
    hub_tick(&f->hub);
    hub_check(&f->hub);
}

#endif
