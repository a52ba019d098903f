/* transport/loop/worker_ops.c: see the header. */
#include "transport/loop/worker_ops.h"

#include "base/clock.h"
#include "transport/hub/bus/bus.h"
#include "transport/loop/core.h"
#include "transport/loop/loop_impl.h"
#include "transport/loop/settings.h"

#include <stdio.h>

enum {
    SUBMITS_START = 64,
    STATUS_AGE_MS_MAX = 1000 /* the core tells its status five times as often */
};

static void ops_lock(void *ctx, uint32_t group)
{
    struct worker_ops *o = ctx;
    pthread_rwlock_rdlock(&o->l->locks[group]);
}

static void ops_unlock(void *ctx, uint32_t group)
{
    struct worker_ops *o = ctx;
    pthread_rwlock_unlock(&o->l->locks[group]);
}

static bool ops_readable(void *ctx)
{
    return atomic_load(&((struct worker_ops *)ctx)->l->readable);
}

static bool ops_lags(void *ctx, uint32_t group)
{
    return atomic_load(&((struct worker_ops *)ctx)->l->lagging[group]);
}

static uint64_t ops_clock(void *ctx, uint32_t group, uint64_t now_ms)
{
    uint64_t base_ms = atomic_load(&((struct worker_ops *)ctx)->l->clock_bases_ms[group]);
    return base_ms != 0 ? base_ms + now_ms : 0;
}

_Static_assert(LOOP_WORKERS_MAX <= 64, "each has a bit in loop.listeners");

static void count_listener(_Atomic uint64_t *workers, uint32_t index, uint32_t *count, bool opened)
{
    uint64_t bit = (uint64_t)1 << index;
    if (opened && (*count)++ == 0) atomic_fetch_or(workers, bit);
    if (!opened && --*count == 0) atomic_fetch_and(workers, ~bit);
}

static void ops_listen(void *ctx, uint32_t group, bool opened)
{
    struct worker_ops *o = ctx;
    count_listener(&o->l->listeners[group], o->index, &o->channels[group], opened);
    count_listener(&o->l->any_listeners, o->index, &o->channel_count, opened);
}

static dun_err ops_submit(void *ctx, uint64_t cookie, const struct hub_publish *p)
{
    struct worker_ops *o = ctx;
    if (p->direct != NULL) {
        const struct hub_routes *r = o->l->config.routes;
        const struct route_message m = {.channel = p->channel, .data = p->data, .tags = p->tags};
        return r->publish(r->ctx, cookie, p->direct, &m);
    }
    if (p->ns != NULL && p->ns->source != HUB_SOURCE_CLUSTER) {
        const struct hub_feeds *f = o->l->config.feeds;
        return hub_source_takes(p->ns->source) ? f->publish(f->ctx, cookie, p) : DUN_E_DENIED;
    }
    if (o->submit_count == DUN_PENDING_MAX) return DUN_E_OVERLOADED;
    if (o->submit_count == o->submit_cap) {
        o->submit_cap = o->submit_cap == 0 ? SUBMITS_START : o->submit_cap * 2;
        o->submits = dun_realloc(o->submits, o->submit_cap * sizeof *o->submits);
    }
    o->submits[o->submit_count++] = mail_submit_item(cookie, p);
    return DUN_OK;
}

static dun_err ops_change_voters(void *ctx, struct hub_change *c)
{
    return core_change(((struct worker_ops *)ctx)->l->core, c);
}

static void ops_drain(void *ctx, const struct drain_order *order)
{
    drainer_order(((struct worker_ops *)ctx)->l, order);
}

static dun_err ops_edge(void *ctx, const struct edge_request *r)
{
    return loop_edge_request(((struct worker_ops *)ctx)->l, r);
}

/* A core that does not run commits nothing, whatever it said last. */
static void distrust_old(struct hub_status *st, uint64_t age_ms)
{
    if (!st->ready || age_ms <= STATUS_AGE_MS_MAX) return;
    st->ready = false;
    st->node.code = "stalled";
    snprintf(st->reason, sizeof st->reason, "this peer's core has not run for %llu ms",
             (unsigned long long)age_ms);
}

_Static_assert((int)LOOP_WORKERS_MAX <= (int)HUB_WORKERS_MAX, "each has a place in the status");

/* Returns NULL until the core has published any. */
static const struct loop_members *lend_members(struct worker_ops *o)
{
    if (!o->members_lent) {
        loop_members_unref(o->members);
        pthread_mutex_lock(&o->l->status_lock);
        o->members = loop_members_ref(o->l->members);
        pthread_mutex_unlock(&o->l->status_lock);
    }
    o->members_lent = o->members != NULL;
    return o->members;
}

static const struct hub_member *ops_member(void *ctx, struct dun_slice name)
{
    const struct loop_members *all = lend_members(ctx);
    const struct hub_member *m = all == NULL ? NULL : hub_member_find(all->at, all->count, name);
    return m != NULL && hub_member_live(m) ? m : NULL;
}

void worker_ops_end_turn(struct worker_ops *o)
{
    o->members_lent = false;
}

static void ops_status(void *ctx, struct hub_status *out)
{
    struct loop *l = ((struct worker_ops *)ctx)->l;
    distrust_old(out, loop_status(l, out));
    const struct loop_members *members = lend_members(ctx);
    if (members != NULL) {
        out->members = members->at;
        out->member_count = members->count;
        out->totals = members->totals;
    }
    for (uint32_t i = 0; i < l->config.workers; i++) {
        const struct counters *c = &l->hubs[i]->counters;
        counter_sum(c, out->counters);
        out->workers[i].clients = counter_get(c, COUNTER_CLIENTS);
        out->workers[i].subscriptions = counter_get(c, COUNTER_SUBSCRIPTIONS);
    }
    out->counters[COUNTER_BAD_KEYS] = atomic_load(&l->bad_keys); /* with the admin listener's */
    out->counters[COUNTER_BUS_DROPPED] += atomic_load(&l->bus_dropped) + out->node.casts_dropped;
    out->worker_count = l->config.workers;
    process_get(&l->process, &out->process);
}

static void ops_report(void *ctx, const char *name, struct dun_buf *out)
{
    reports_get(&((struct worker_ops *)ctx)->l->reports, name, dun_clock_mono_ms(), out);
}

static dun_err ops_cast(void *ctx, const char *to_name, struct dun_slice bytes)
{
    struct worker_ops *o = ctx;
    struct loop_heard *m = loop_heard_create(to_name == NULL ? "" : to_name, bytes);
    struct inbox_item item = {
        .type = CORE_CAST, .arg = o->index, .ptr = m, .bytes = sizeof *m + bytes.len};
    return mail_push_core(&o->l->mail, item) ? DUN_OK : DUN_E_OVERLOADED;
}

static dun_err ops_user_take(void *ctx, struct dun_slice user, void **share)
{
    struct addr_share *taken = NULL;
    dun_err e = addr_quota_take_user(&((struct worker_ops *)ctx)->l->users, user,
                                     dun_clock_mono_ms(), &taken);
    *share = taken;
    return e;
}

static void ops_user_give(void *ctx, void *share)
{
    addr_quota_give(&((struct worker_ops *)ctx)->l->users, share, dun_clock_mono_ms());
}

static bool ops_is_proxy(void *ctx, const struct dun_ip *ip)
{
    return addr_quota_is_proxy(&((struct worker_ops *)ctx)->l->addrs, ip);
}

static dun_err ops_check_password(void *ctx, struct session *s, const struct password_hash *hash,
                                  struct dun_slice password, struct hasher_job **job)
{
    const struct worker_ops *o = ctx;
    const struct hasher_request q = {
        .hash = hash, .password = password, .ip = s->ip, .worker = o->index, .owner = s};
    return hasher_check(o->l->hasher, &q, job);
}

static void ops_cancel_check(void *ctx, struct hasher_job *job)
{
    hasher_cancel(((struct worker_ops *)ctx)->l->hasher, job);
}

static void ops_page_refused(void *ctx, enum hub_page_refusal cause, struct dun_slice origin,
                             struct dun_slice host)
{
    struct loop *l = ((struct worker_ops *)ctx)->l;
    page_log_refusal(&l->page_log, l->config.log, cause, origin, host);
}

struct hub_ops worker_ops(struct worker_ops *o)
{
    bool limited = o->l->config.max_per_user != 0 || o->l->config.connects_per_user != 0;
    return (struct hub_ops){.ctx = o,
                            .log_lock = ops_lock,
                            .log_unlock = ops_unlock,
                            .listen = ops_listen,
                            .submit = ops_submit,
                            .readable = ops_readable,
                            .lags = ops_lags,
                            .clock = ops_clock,
                            .edge = ops_edge,
                            .budget = &o->l->edge.budget,
                            .ping_load = &o->l->ping_load,
                            .bulk = o->l->bulk,
                            .feeds = o->l->config.feeds,
                            .routes = o->l->config.routes,
                            .change_voters = ops_change_voters,
                            .drain = ops_drain,
                            .status = ops_status,
                            .member = ops_member,
                            .report = ops_report,
                            .user_take = limited ? ops_user_take : NULL,
                            .user_give = ops_user_give,
                            .is_proxy = ops_is_proxy,
                            .page_refused = ops_page_refused,
                            .check_password = ops_check_password,
                            .cancel_check = ops_cancel_check,
                            .cast = ops_cast};
}

void worker_ops_submit(struct worker_ops *o, struct hub *h)
{
    struct inbox_item *items = o->submits;
    uint32_t count = o->submit_count;
    o->submit_count = 0;
    if (count == 0 || (!o->yields && core_submits(o->l->core, items, count))) return;
    o->submits = NULL; /* an answer lets paused input go on, and that may publish */
    o->submit_cap = 0;
    for (uint32_t i = 0; i < count; i++) {
        struct loop_submit *s = items[i].ptr;
        struct node_reply r = {.cookie = s->cookie, .err = DUN_E_OVERLOADED};
        if (!mail_push_core(&o->l->mail, items[i])) hub_replied(h, &r);
    }
    dun_free(items);
}

void worker_ops_receive(struct worker_ops *o, struct hub *h, const struct inbox_item *item)
{
    if (item->type == WORKER_REPLIES) {
        const struct loop_replies *r = item->ptr;
        for (uint32_t i = 0; i < r->count; i++)
            hub_replied(h, &r->at[i]);
    } else if (item->type == WORKER_HEARD) {
        const struct loop_heard *m = item->ptr;
        bus_receive(h, m->name, dun_slice(m->bytes, m->len));
    } else if (item->type == WORKER_SETTINGS) {
        struct loop_settings *s = item->ptr;
        hub_set_options(h, &s->options);
        settings_unref(o->settings);
        o->settings = settings_ref(s);
    }
}

void worker_ops_count_bad(struct worker_ops *o, const struct hub *h)
{
    uint64_t keys = counter_get(&h->counters, COUNTER_BAD_KEYS);
    uint64_t tokens = h->bad_signatures;
    if (keys == o->bad_keys && tokens == o->bad_tokens) return;
    pthread_mutex_lock(&o->l->status_lock); /* before the counts, which make the core look for it */
    o->l->bad_from = h->bad_from;
    pthread_mutex_unlock(&o->l->status_lock);
    atomic_fetch_add(&o->l->bad_keys, keys - o->bad_keys);
    atomic_fetch_add(&o->l->bad_tokens, tokens - o->bad_tokens);
    o->bad_keys = keys;
    o->bad_tokens = tokens;
}

_Static_assert((int)STATUS_REPORT_MAX <= (int)REPORTS_TEXT_MAX, "the other peers keep our report");

void worker_ops_watch_edges(struct worker_ops *o, const struct hub *h, const struct health *v)
{
    struct hub_status st;
    struct health own = {0};
    struct dun_buf text = {0};
    ops_status(o, &st);
    o->edges.other_key_ms = o->l->link.other_key_ms;
    o->edges.ctx = o->l->link.ctx;
    edge_watch_update(&o->edges, st.members, st.member_count, st.ready, h->now_ms);
    if (!st.node.voter) return;
    if (v == NULL) status_judge(h, &st, &own);
    status_write_edges(&o->edges, v != NULL ? v : &own, &text);
    reports_put(&o->l->reports, STATUS_OF_EDGES, dun_buf_view(&text), dun_clock_mono_ms());
    dun_buf_deinit(&text);
    health_deinit(&own);
}

void worker_ops_deinit(struct worker_ops *o)
{
    edge_watch_deinit(&o->edges);
    for (uint32_t i = 0; i < o->submit_count; i++)
        dun_free(o->submits[i].ptr);
    dun_free(o->submits);
    settings_unref(o->settings);
    loop_members_unref(o->members);
}
