/* tests/sim/hub/tree/peer.c: a voter with one worker. Its store lags behind the log, and its worker behind its
 * store. The store may also change whenever the worker lets go of a lock. */
#include "store/stream.h"
#include "tests/sim/hub/tree/model.h"
#include "tests/unit/cluster/edge/fake_host.h"
#include "tests/unit/transport/hub_fake.h"
#include "transport/hub/conn/flow.h"
#include "transport/hub/cursor/backfill.h"
#include "transport/hub/log/pages.h"

struct mail {
    struct dun_slist_node link;
    enum { COMMIT, RESYNC, OVERFLOW, REPLY } type;
    struct store_msg *msg;
    uint64_t cookie;
};

struct peer {
    struct fx fx; /* the first member: the hub's ops get it as their context */
    struct model *model;
    uint32_t index;
    struct hub_namespace namespaces[3];
    struct fake_host core;
    uint32_t applied;       /* operations */
    uint32_t era;           /* of its store */
    uint64_t stalled_until; /* the step before which it applies nothing */
    uint64_t barriers;      /* the last request of its edge server that is in the log */
    uint32_t listeners;
    struct dun_slist inbox;
    bool overflowed, must_resync;
};

/* ---- what voters and the edge have in common ---- */

static uint32_t choose(struct model *m, uint32_t a, uint32_t b, uint32_t c)
{
    return one_in(m, 3) ? a : one_in(m, 2) ? b : c;
}

/* Counts for many other clients, so that pages are short and batches are emptied. */
static void add_crowd(struct hub *h)
{
    h->pages.rounds.pagers += 1 << 12;
    h->pages.backfills.pagers += 1 << 13;
    h->pages.rounds.bytes += ROUND_BYTES_MAX - (16 << 10);
    h->pages.collected_bytes += ROUND_BYTES_MAX - (16 << 10);
}

void worker_init(struct model *m, struct fx *f, struct hub_namespace *namespaces)
{
    struct hub_namespace *tree = &namespaces[1];
    fx_init(f, !m->mix.has_grants, choose(m, 300 << 10, 1 << 20, 64 << 20));
    f->wall_ms = m->wall_ms;
    namespaces[0] = namespaces[2] = fx_namespaces[0];
    snprintf(namespaces[2].store.name, sizeof namespaces[2].store.name, "%.*s",
             (int)strcspn(m->other_tree, ":"), m->other_tree);
    *tree = (struct hub_namespace){.store = {.name = "@t", .history_size = choose(m, 1, 10, 1000)},
                                   .conflation_ms = m->mix.conflation_ms,
                                   .force_recovery = true,
                                   .allow_wildcards = true,
                                   .allow_tags_filter = m->mix.conflation_ms == 0,
                                   .allow_subscribe_for_anonymous = true};
    tree->store.announce_deletions = m->mix.announces;
    tree->store.history_ttl_ms = choose(m, 4000, 15000, 600000);
    for (size_t i = 0; m->mix.has_grants && i < DUN_COUNT(m->grants); i++)
        tree->subscribe_patterns.at[tree->subscribe_patterns.count++] =
            m->grant_texts[i] + strlen("@t:");
    const struct store_namespace kept[] = {namespaces[0].store, tree->store, namespaces[2].store};
    dun_err e = store_set_namespaces(f->store, kept, DUN_COUNT(kept));
    DUN_ASSERT(e == DUN_OK);
    f->options.namespaces = namespaces;
    f->options.namespace_count = DUN_COUNT(kept);
    f->options.anonymous_without_token = true;
    f->options.replicated = true;
    f->options.ping_s = 10;
    f->hub.first_window = FLOW_FIRST_WINDOW;
    if (!one_in(m, 4)) add_crowd(&f->hub);
}

void worker_deinit(struct fx *f)
{
    struct hub *h = &f->hub;
    struct hub crowd = {0};
    if (h->pages.rounds.pagers != 0) add_crowd(&crowd);
    DUN_ASSERT(h->pages.rounds.pagers == crowd.pages.rounds.pagers &&
               h->pages.backfills.pagers == crowd.pages.backfills.pagers);
    DUN_ASSERT(h->pages.rounds.bytes == crowd.pages.rounds.bytes && h->pages.backfills.bytes == 0);
    DUN_ASSERT(h->pages.collected_bytes == crowd.pages.collected_bytes);
    fx_deinit(f);
}

void worker_step(struct model *m, struct fx *f)
{
    f->now_ms = m->now_ms;
    f->wall_ms = m->wall_ms;
    fx_hub_time(&f->hub, f->now_ms, f->wall_ms);
    if (f->now_ms % 1000 == 0) {
        hub_tick(&f->hub);
        hub_check(&f->hub);
    }
    hub_barriers(&f->hub);
    hub_conflate(&f->hub);
    for (uint32_t turns = below(m, 4); turns > 0; turns--)
        hub_pump(&f->hub);
    while (hub_dirty(&f->hub) != NULL) /* the clients look at their sessions themselves */
        ;
}

/* ---- the worker's inbox ---- */

static void post(struct peer *p, struct mail mail)
{
    struct mail *copy = dun_malloc(sizeof *copy);
    *copy = mail;
    dun_slist_append(&p->inbox, &copy->link);
}

static void post_commit(struct peer *p, struct store_msg *msg)
{
    struct model *m = p->model;
    if (p->listeners == 0) return;
    if (m->calm || !one_in(m, m->mix.overflow)) {
        post(p, (struct mail){.type = COMMIT, .msg = store_msg_ref(msg)});
    } else if (!p->overflowed) {
        p->overflowed = true;
        post(p, (struct mail){.type = OVERFLOW});
        tally.overflows++;
    }
}

static void take_mail(struct peer *p)
{
    static const bool all[DUN_GROUPS_MAX] = {true, true, true, true};
    struct store_msg *run[16];
    uint32_t count = 0;
    struct mail *x = DUN_ITEM(dun_slist_pop(&p->inbox), struct mail, link);
    while (x->type == COMMIT) {
        const struct mail *next = DUN_ITEM(dun_slist_first(&p->inbox), struct mail, link);
        run[count++] = x->msg;
        if (count == DUN_COUNT(run) || next == NULL || next->type != COMMIT) break;
        dun_free(x);
        x = DUN_ITEM(dun_slist_pop(&p->inbox), struct mail, link);
    }
    hub_deliver(&p->fx.hub, run, count);
    while (count > 0)
        store_msg_unref(run[--count]);
    if (x->type == OVERFLOW) p->overflowed = false;
    if (x->type == OVERFLOW || x->type == RESYNC) hub_resync(&p->fx.hub, all);
    if (x->type == REPLY) hub_replied(&p->fx.hub, &(struct node_reply){.cookie = x->cookie});
    dun_free(x);
}

/* ---- the core ---- */

static void report_barrier(struct peer *p, const struct op *op)
{
    if (op->barrier.peer != p) return;
    struct store_result r = {.origin = STORE_ORIGIN_BY_ID,
                             .origin_boot = p->core.host.origin,
                             .request = op->barrier.request};
    if (r.request != 0)
        edge_server_applied(p->core.server, p->model->group, p->applied, &r);
    else
        post(p, (struct mail){.type = REPLY, .cookie = op->barrier.cookie});
}

static void note_resync(struct peer *p)
{
    uint32_t group = p->model->group;
    p->era = (uint32_t)(store_group_first_epoch(p->fx.store, group) - FIRST_EPOCH);
    p->must_resync = true;
    edge_server_resync(p->core.server, group);
}

/* As in a step of a node, the worker hears of a resync after all commits of that step. */
static void apply_until(struct peer *p, uint32_t count)
{
    struct model *m = p->model;
    uint32_t first = p->applied;
    while (p->applied < count) {
        const struct op *op = &m->ops[p->applied++];
        struct store_result r;
        p->core.applied[m->group] = p->applied;
        if (op->bytes == NULL) continue;
        store_apply(p->fx.store, m->group, op->time_ms, op->bytes, &r);
        DUN_ASSERT(r.err == DUN_OK);
        struct store_msg *msg = r.msg == NULL ? NULL : store_msg_ref(r.msg);
        edge_server_applied(p->core.server, m->group, p->applied, &r);
        if (msg != NULL) post_commit(p, msg);
        store_msg_unref(msg);
        if (r.resync) note_resync(p);
    }
    if (p->must_resync) post(p, (struct mail){.type = RESYNC});
    p->must_resync = false;
    while (first < count)
        report_barrier(p, &m->ops[first++]);
}

static void note_retained(void *retained, const struct store_msg *msg)
{
    if (msg->channel[0] == '@' && msg->owner != NULL) ((bool *)retained)[msg->seq] = true;
}

void peer_note_losses(struct peer *p)
{
    struct era *e = &p->model->eras[p->era];
    bool retained[SEQ_MAX] = {0};
    store_each_message(p->fx.store, p->model->group, note_retained, retained);
    for (uint32_t seq = 1; seq <= e->head && e->messages[seq].op < p->applied; seq++)
        e->messages[seq].lost_at[p->index] |= !retained[seq];
}

static bool no_further_op(void *ctx, uint64_t *time_ms, struct dun_slice *op)
{
    (void)ctx;
    *time_ms = 0;
    *op = dun_slice("", 0);
    return false;
}

static void copy_group(struct peer *p, struct peer *donor)
{
    struct model *m = p->model;
    uint32_t first = p->applied;
    peer_note_losses(p);
    struct store_stream_out *out =
        store_stream_out_create(donor->fx.store, m->group, donor->applied);
    struct store_stream_in *in = store_stream_in_create(p->fx.store);
    while (!store_stream_out_ended(out)) {
        struct dun_blob *chunk =
            store_stream_out_next(out, &(struct store_stream_log){.next = no_further_op});
        dun_err e = store_stream_in_add(in, dun_blob_slice(chunk));
        DUN_ASSERT(e == DUN_OK);
        dun_blob_unref(chunk);
    }
    store_stream_out_destroy(out);
    store_stream_in_install(in, m->group);
    p->core.applied[m->group] = p->applied = donor->applied;
    note_resync(p);
    apply_until(p, p->applied + below(m, m->op_count - p->applied + 1));
    while (first < donor->applied)
        report_barrier(p, &m->ops[first++]);
    tally.snapshots++;
}

void peer_begin_era(struct peer *p)
{
    struct model *m = p->model;
    uint32_t kept = p->applied;
    if (m->era + 1 == ERAS_MAX || p->era != m->era) return;
    for (uint32_t i = 0; i < PEERS; i++)
        peer_note_losses(m->peers[i]);
    log_begin_era(m, kept);
    apply_until(p, m->op_count);
    for (uint32_t i = 0; i < PEERS; i++)
        if (m->peers[i] != p && m->peers[i]->applied > kept) copy_group(m->peers[i], p);
}

static void publish_to_favourites(struct model *m)
{
    for (uint32_t channel = 0; channel < FAVOURITES; channel++)
        log_publish(m, channel);
}

/* The snapshot skips the last messages of some channels and their drop. Some begin again right after it. */
static void skip_drops(struct peer *p, struct peer *donor)
{
    struct model *m = p->model;
    publish_to_favourites(m);
    log_drop(m, m->channel_count);
    apply_until(donor, m->op_count);
    publish_to_favourites(m);
    copy_group(p, donor);
}

static void core_step(struct peer *p)
{
    struct model *m = p->model;
    struct peer *other = m->peers[(p->index + 1) % PEERS];
    struct edge_server *s = p->core.server;
    p->core.host.now_ms = m->now_ms;
    fake_host_set_clocks(&p->core, m->wall_ms);
    edge_server_set(s, true, true, m->edge != NULL, &(struct edge_state){});
    if (!m->calm && one_in(m, 100)) p->stalled_until = m->step + below(m, 50);
    bool copies = !m->calm && other->applied > p->applied && one_in(m, m->mix.snapshot);
    if (copies && m->mix.drop != 0 && one_in(m, 3))
        skip_drops(p, other);
    else if (copies)
        copy_group(p, other);
    if (m->calm || m->step >= p->stalled_until)
        apply_until(p, m->op_count - (one_in(m, 2) ? below(m, m->op_count - p->applied + 1) : 0));
    for (struct fake_effect *x; (x = fake_host_next_effect(&p->core)) != NULL;)
        fake_effect_free(x);
    edge_server_tick(s);
    (void)edge_server_send_barriers(s);
    if (p->barriers != p->core.requests[m->group]) {
        p->barriers = p->core.requests[m->group];
        log_barrier(m, (struct barrier_owner){.peer = p, .request = p->barriers});
    }
    edge_server_flush(s);
    if (m->now_ms % 1000 == 0) store_trim(p->fx.store, m->group, m->wall_ms);
    if (m->now_ms % 5000 != 0) return;
    store_check(p->fx.store, m->group);
    fake_host_check(&p->core);
}

/* ---- struct hub_ops ---- */

static void write_between_reads(struct fx *f)
{
    struct peer *p = (struct peer *)f;
    struct model *m = p->model;
    bool drops = tree_reader_has_work(&f->hub.sources.trees) && one_in(m, m->mix.drop_in_walk);
    if (m->calm || (!drops && !one_in(m, 30))) return;
    if (drops) log_drop(m, m->channel_count / 4);
    tally.drops_in_walks += drops;
    log_publish(m, below(m, m->channel_count));
    apply_until(p, m->op_count);
    if (one_in(m, 2)) store_trim(f->store, m->group, m->wall_ms);
}

static dun_err submit_barrier(void *ctx, uint64_t cookie, const struct hub_publish *publish)
{
    struct peer *p = ctx;
    DUN_ASSERT(dun_slice_starts(publish->channel, "~barrier:"));
    log_barrier(p->model, (struct barrier_owner){.peer = p, .cookie = cookie});
    return DUN_OK;
}

static void count_listeners(void *ctx, uint32_t group, bool opened)
{
    struct peer *p = ctx;
    DUN_ASSERT(group == p->model->group);
    p->listeners = opened ? p->listeners + 1 : p->listeners - 1;
}

/* ---- life ---- */

struct peer *peer_create(struct model *m, uint32_t index)
{
    struct peer *p = dun_calloc(1, sizeof *p);
    const char name[] = {'v', (char)('0' + index), '\0'};
    p->model = m;
    p->index = index;
    worker_init(m, &p->fx, p->namespaces);
    p->fx.on_unlock = write_between_reads;
    p->fx.hub.ops.submit = submit_barrier;
    p->fx.hub.ops.listen = count_listeners;
    fake_host_init(&p->core, &(struct edge_host){.name = name,
                                                 .store = p->fx.store,
                                                 .group_count = FX_GROUPS,
                                                 .origin = dun_prng_next(&m->prng),
                                                 .now_ms = m->now_ms});
    return p;
}

void peer_destroy(struct peer *p)
{
    while (!dun_slist_empty(&p->inbox))
        take_mail(p);
    fake_host_deinit(&p->core);
    worker_deinit(&p->fx);
    dun_free(p);
}

void peer_step(struct peer *p)
{
    struct model *m = p->model;
    core_step(p);
    while (!dun_slist_empty(&p->inbox) && (m->calm || !one_in(m, 4)))
        take_mail(p);
    worker_step(m, &p->fx);
}

struct hub *peer_hub(struct peer *p)
{
    return &p->fx.hub;
}

struct fake_host *peer_core(struct peer *p)
{
    return &p->core;
}
