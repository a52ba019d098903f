/* tests/sim/hub/feed/peer.c: a peer with one worker. Its reader, its backfills and its worker each go at a
 * pace of their own, so the hub sees every order in which the real threads can run. */
#include "store/runs.h"
#include "tests/sim/hub/feed/model.h"
#include "tests/unit/transport/hub_fake.h"
#include "transport/kafka/consume/scan.h"
#include "transport/loop/mail.h"

enum { FED = FX_GROUPS - 1, TTL_MS = 10000, REFILL_MS = 3500, OPEN_MAX = KEYS + 2 };

/* A part of a pattern that has readers. */
struct open_part {
    uint32_t readers; /* 0: the place is free */
    uint64_t opened_seq;
    char name[16];
};

struct reading {
    uint64_t from, position, end;
    struct scan scan;
    struct open_part parts[OPEN_MAX];
};

struct peer {
    struct model *m;
    struct fx fx;
    struct store *store;
    struct hub_feeds feeds;
    struct hub_namespace namespaces[2];
    struct reading partitions[PARTITIONS];
    struct dun_list inbox, core_inbox;
    uint64_t questions;
    uint64_t stalled_until; /* the step until which its reader gets nothing */
    bool unsure;            /* as in struct topic */
    bool is_plain;          /* see model.plain_peer; no edge uses it */
    struct store_runs runs;
};

static struct item *post(struct dun_list *inbox, uint32_t room)
{
    struct item *it = dun_calloc(1, sizeof *it + room * sizeof(struct store_msg *));
    dun_list_append(inbox, &it->node);
    return it;
}

/* An edge gets what the worker gets. */
static void post_to_core(struct peer *p, const struct item *it)
{
    if (p->m->edge == NULL || p->is_plain || (it->type == MESSAGES && it->count == 0)) return;
    struct item *copy = post(&p->core_inbox, it->count);
    copy->type = it->type;
    for (; copy->count < it->count; copy->count++)
        copy->msgs[copy->count] = store_msg_ref(it->msgs[copy->count]);
}

void item_free(struct item *it)
{
    dun_list_remove(&it->node);
    for (uint32_t i = 0; i < it->count; i++)
        store_msg_unref(it->msgs[i]);
    dun_free(it);
}

/* ---- records ---- */

static struct dun_slice channel_of(uint32_t key, char out[4])
{
    snprintf(out, 4, "k:%c", '0' + (char)key);
    return dun_slice_str(out);
}

static struct store_msg *message_of(const struct peer *p, uint32_t partition, uint64_t offset)
{
    const struct record *r = &p->m->partitions[partition].records[offset];
    struct dun_buf b = {0};
    char name[4];
    store_msg_begin(&b, channel_of(r->key, name), r->padding);
    if (!r->unreadable)
        dun_buf_printf(&b, "{\"partition\":%u,\"seq\":%llu,\"padding\":\"%*s\"}", partition,
                       (unsigned long long)offset + 1, (int)r->padding, "");
    struct store_msg *msg = store_msg_take(&b);
    msg->epoch = FIRST_EPOCH + partition;
    msg->seq = offset + 1;
    msg->time_ms = p->fx.wall_ms;
    return msg;
}

static bool has_epoch(const void *ctx, uint64_t epoch)
{
    (void)ctx;
    return epoch - FIRST_EPOCH < PARTITIONS;
}

static bool is_stray(void *stray)
{
    return *(bool *)stray;
}

static void post_changed(struct peer *p)
{
    struct item *changed = post(&p->inbox, 0);
    changed->type = CHANGED;
    post_to_core(p, changed);
}

static bool is_filling(const struct peer *p)
{
    for (uint32_t i = 0; i < PARTITIONS; i++)
        if (p->partitions[i].position < p->partitions[i].end) return true;
    return false;
}

/* ---- patterns, as in transport/kafka/parts.c ---- */

static struct part part_of(struct dun_slice name)
{
    struct part part;
    bool parsed = part_parse(name, &part);
    DUN_ASSERT(parsed && part.index < PARTITIONS);
    return part;
}

/* Returns a free place if the part @name is not open. */
static struct open_part *place_of(struct peer *p, struct dun_slice name)
{
    struct open_part *all = p->partitions[part_of(name).index].parts, *unused = NULL;
    for (struct open_part *o = all; o < all + OPEN_MAX; o++) {
        if (o->readers == 0) unused = o;
        if (o->readers != 0 && dun_slice_is(name, o->name)) return o;
    }
    DUN_ASSERT(unused != NULL);
    return unused;
}

static void open_part(void *ctx, struct dun_slice name)
{
    struct peer *p = ctx;
    if (part_of(name).is_layout) return;
    struct open_part *o = place_of(p, name);
    if (o->readers++ != 0) return;
    snprintf(o->name, sizeof o->name, "%.*s", (int)name.len, (const char *)name.data);
    o->opened_seq = p->partitions[part_of(name).index].position;
}

static void close_part(void *ctx, struct dun_slice name)
{
    if (part_of(name).is_layout) return;
    struct open_part *o = place_of(ctx, name);
    DUN_ASSERT(o->readers != 0);
    o->readers--;
}

static uint64_t floor_of(const struct open_part *o, const struct reading *at)
{
    return o->readers == 0 ? at->position : o->opened_seq > at->from ? o->opened_seq : at->from;
}

static struct feed_state state_of_part(struct peer *p, struct dun_slice name)
{
    struct part part = part_of(name);
    const struct reading *at = &p->partitions[part.index];
    bool latest = p->m->patterns == PATTERNS_LATEST;
    struct feed_state state = {.confirmed = p->questions, .positions = true};
    if (latest && is_filling(p)) return state;
    state.epoch = FIRST_EPOCH + part.index;
    state.from = part.is_layout ? at->position : floor_of(place_of(p, name), at);
    state.position = at->position;
    state.end = latest ? 0 : at->end;
    return state;
}

static dun_err layout(void *ctx, struct dun_slice pattern, struct part_layout *out)
{
    const struct peer *p = ctx;
    (void)pattern;
    if (out == NULL) return DUN_OK;
    for (out->count = 0; out->count < p->m->partition_count; out->count++)
        out->epochs[out->count] = FIRST_EPOCH + out->count;
    return DUN_OK;
}

static void add_aliases(struct peer *p, const struct reading *at, const struct store_msg *msg,
                        struct item *aliases)
{
    for (const struct open_part *o = at->parts; o < at->parts + OPEN_MAX; o++) {
        if (o->readers == 0) continue;
        struct part part = part_of(dun_slice_str(o->name));
        if (!part_matches(&part, store_msg_origin(msg))) continue;
        struct store_msg *alias = store_msg_alias(msg, dun_slice_str(o->name));
        alias->prev_seq = floor_of(o, at);
        dun_err e = store_ingest(p->store, FED, alias, NULL);
        DUN_ASSERT(e == DUN_OK);
        aliases->msgs[aliases->count++] = alias;
    }
}

/* ---- the reader ---- */

static void read_batch(struct peer *p, uint32_t partition, uint32_t max)
{
    const struct partition *log = &p->m->partitions[partition];
    struct reading *at = &p->partitions[partition];
    if (at->position < log->low) {
        at->from = at->position = log->low;
        post_changed(p);
    }
    struct item *it = post(&p->inbox, max);
    struct item *aliases = p->m->patterns != NO_PATTERNS ? post(&p->inbox, max * OPEN_MAX) : NULL;
    for (; at->position < log->end && it->count < max; at->position++) {
        uint32_t key = log->records[at->position].key;
        if (aliases != NULL && aliases->count > (max - 1) * OPEN_MAX) break;
        if (key == KEYS) continue;
        bool stray = partitioner(p->m, key) != partition;
        struct store_msg *msg = message_of(p, partition, at->position);
        msg->prev_seq = at->from;
        const struct store_source source = {.has_epoch = has_epoch,
                                            .is_stray = is_stray,
                                            .stray_ctx = &stray,
                                            .runs = p->unsure ? &p->runs : NULL,
                                            .written_ms =
                                                log->records[at->position].step * STEP_MS};
        dun_err e = store_ingest(p->store, FED, msg, &source);
        DUN_ASSERT(e == DUN_OK || e == DUN_E_GONE);
        if (aliases != NULL) add_aliases(p, at, msg, aliases);
        if (e == DUN_OK)
            it->msgs[it->count++] = msg;
        else
            store_msg_unref(msg);
    }
    post_to_core(p, it);
    if (aliases != NULL) post_to_core(p, aliases);
    if (!p->unsure || is_filling(p)) return;
    p->unsure = false;
    post_changed(p);
}

/* ---- struct hub_feeds ---- */

static bool find(void *ctx, struct dun_slice channel, uint64_t epoch, struct feed_state *out)
{
    struct peer *p = ctx;
    if (part_is_name(channel)) {
        *out = state_of_part(p, channel);
        return true;
    }
    if (!has_epoch(NULL, epoch))
        epoch = FIRST_EPOCH + partitioner(p->m, (uint32_t)(channel.data[2] - '0'));
    const struct reading *at = &p->partitions[epoch - FIRST_EPOCH];
    *out = (struct feed_state){.epoch = epoch,
                               .from = at->from,
                               .position = at->position,
                               .end = at->end,
                               .confirmed = p->questions,
                               .unsure = p->unsure,
                               .positions = true};
    return true;
}

static uint64_t confirm(void *ctx)
{
    return ++((struct peer *)ctx)->questions;
}

static dun_err refill(void *ctx, uint64_t id, struct dun_slice channel, uint64_t epoch,
                      uint64_t after, uint64_t last, size_t bytes_max)
{
    struct peer *p = ctx;
    if (!p->m->calm && one_in(p->m, 20)) {
        tally.put_off++;
        return DUN_E_FULL;
    }
    struct scan_job *j = scan_job_create(channel);
    j->cookie = id;
    j->epoch = epoch;
    j->after = after;
    j->last = last;
    j->bytes_max = !p->m->calm && one_in(p->m, 2) ? 1 + below(p->m, 8000) : bytes_max;
    j->deadline_ms = p->fx.now_ms + REFILL_MS;
    scan_add(&p->partitions[epoch - FIRST_EPOCH].scan, j);
    return DUN_OK;
}

/* ---- backfills, as refill.c drives them ---- */

static void cancel_refill(void *ctx, uint64_t id)
{
    struct peer *p = ctx;
    for (uint32_t i = 0; i < PARTITIONS; i++)
        DUN_LIST_EACH_SAFE (j, &p->partitions[i].scan.jobs, struct scan_job, node)
            if (j->cookie == id) scan_cancel(&p->partitions[i].scan, j);
}

static void reply(void *ctx, struct scan_job *j, dun_err e, uint64_t reached)
{
    struct peer *p = ctx;
    bool for_edge = j->cookie >> 56 == CORE_NOBODY;
    struct item *it = post(for_edge ? &p->core_inbox : &p->inbox, j->count);
    it->type = REFILLED;
    it->page = log_page_of_feed(j->cookie, j->epoch, e, reached, it->msgs, j->count);
    for (; e == DUN_OK && it->count < j->count; it->count++)
        it->msgs[it->count] = store_msg_ref(j->msgs[it->count]);
    tally.backfills += e == DUN_OK;
    tally.edge_backfills += e == DUN_OK && for_edge;
    tally.pattern_backfills += e == DUN_OK && part_is_name(scan_job_channel(j));
    tally.put_off += e == DUN_E_UNREADY;
}

static void scan_some(struct peer *p, uint32_t partition, uint32_t count)
{
    const struct partition *log = &p->m->partitions[partition];
    struct scan *s = &p->partitions[partition].scan;
    if (!s->reads && dun_list_empty(&s->jobs)) return;
    if (!s->reads) {
        scan_begin(s);
        tally.shared_passes += s->channels.count > 1;
    }
    if (s->position < log->low) {
        scan_end(s);
        scan_deleted(s, log->low);
        return;
    }
    bool goes_on = true;
    while (goes_on && count-- > 0 && s->position < log->end) {
        char name[4];
        uint32_t key = log->records[s->position].key;
        if (key != KEYS && scan_wants(s, channel_of(key, name), s->position)) {
            struct store_msg *msg = message_of(p, partition, s->position);
            scan_take(s, msg);
            store_msg_unref(msg);
        }
        goes_on = scan_advance(s, s->position + 1);
    }
    if (!goes_on || s->position == log->end || one_in(p->m, 4)) scan_end(s);
}

/* ---- the worker ---- */

static void take_inbox(struct peer *p)
{
    struct hub *h = &p->fx.hub;
    DUN_LIST_EACH_SAFE (it, &p->inbox, struct item, node) {
        if (it->type == MESSAGES) hub_deliver(h, it->msgs, it->count);
        if (it->type == REFILLED) hub_completed(h, &it->page);
        if (it->type == CHANGED) hub_feeds_changed(h);
        item_free(it);
    }
}

/* The inbox was full: its batches are lost, and all cursors are compared with their logs. */
static void overflow(struct peer *p)
{
    const bool groups[DUN_GROUPS_MAX] = {[FED] = true};
    DUN_LIST_EACH_SAFE (it, &p->inbox, struct item, node)
        if (it->type == MESSAGES) item_free(it);
    hub_resync(&p->fx.hub, groups);
}

void peer_step(struct peer *p)
{
    struct model *m = p->m;
    struct fx *f = &p->fx;
    if (!m->calm && one_in(m, 200)) p->stalled_until = m->step + below(m, 100);
    for (uint32_t i = 0; i < PARTITIONS; i++) {
        if (!m->kafka_down && m->step >= p->stalled_until && !one_in(m, 3))
            read_batch(p, i, 1 + below(m, 60));
        if (!m->kafka_down && one_in(m, 2)) scan_some(p, i, 1 + below(m, 200));
        scan_expire(&p->partitions[i].scan, f->now_ms);
    }
    if (!m->calm && one_in(m, 300)) overflow(p);
    if (!one_in(m, 3)) take_inbox(p);
    f->now_ms += STEP_MS;
    f->wall_ms += STEP_MS;
    fx_hub_time(&f->hub, f->now_ms, f->wall_ms);
    if (f->now_ms % 1000 == 0) {
        store_trim(p->store, FED, f->wall_ms);
        store_check(p->store, FED);
        hub_tick(&f->hub);
        hub_check(&f->hub);
    }
    hub_barriers(&f->hub);
    (void)hub_conflate(&f->hub);
    hub_pump(&f->hub);
    while (hub_dirty(&f->hub) != NULL) /* the clients look at their sessions themselves */
        ;
}

/* ---- life ---- */

struct hub_namespace feed_namespace(const struct model *m, uint32_t history_size)
{
    return (struct hub_namespace){
        .store = {.name = "k", .history_size = history_size, .history_ttl_ms = TTL_MS},
        .source = HUB_SOURCE_IN,
        .force_recovery = true,
        .allow_wildcards = m->patterns != NO_PATTERNS,
        .latest = m->patterns == PATTERNS_LATEST,
        .conflation_ms = m->patterns != PATTERNS_CONFLATED ? 0
                         : m->seed % 4 < 2                 ? HUB_CONFLATION_SLOW
                                                           : 4 * STEP_MS};
}

struct store_namespace small_part_namespace(struct model *m)
{
    struct store_namespace ns = part_namespace;
    if (m->patterns != NO_PATTERNS) ns.history_size = 1 + below(m, 200);
    return ns;
}

struct peer *peer_create(struct model *m, uint32_t history_size, uint64_t window)
{
    struct peer *p = dun_calloc(1, sizeof *p);
    bool latest = m->patterns == PATTERNS_LATEST; /* then no value expires or is evicted */
    /* In these runs the store keeps no message of a channel, so every cursor that is behind reads Kafka. */
    bool keeps_none = m->patterns == NO_PATTERNS && m->seed % 8 == 0;
    const struct store_namespace kept[] = {{.name = ""},
                                           {.name = "k",
                                            .history_size = keeps_none ? 0 : history_size,
                                            .history_ttl_ms = latest ? UINT32_MAX : TTL_MS,
                                            .indexed = latest},
                                           small_part_namespace(m)};
    const struct store_config config = {.group_count = FED,
                                        .feed_count = 1,
                                        .namespaces = kept,
                                        .namespace_count = DUN_COUNT(kept),
                                        .max_memory =
                                            !latest && one_in(m, 3) ? 16 << 10 : 16 << 20};
    dun_err e = store_create(&p->store, &config);
    DUN_ASSERT(e == DUN_OK);
    p->m = m;
    fx_init(&p->fx, true, 1 << 20);
    p->namespaces[0] = fx_namespaces[0];
    p->namespaces[1] = feed_namespace(m, history_size);
    p->fx.options.namespaces = p->namespaces;
    p->fx.options.namespace_count = DUN_COUNT(p->namespaces);
    p->fx.options.group_count = FED;
    p->fx.options.ping_s = 10;
    p->feeds = (struct hub_feeds){.store = p->store,
                                  .first_group = FED,
                                  .group_count = 1,
                                  .ctx = p,
                                  .find = find,
                                  .confirm = confirm,
                                  .refill = refill,
                                  .cancel_refill = cancel_refill,
                                  .layout = layout,
                                  .open = open_part,
                                  .close = close_part};
    hub_log_init(&p->fx.hub, &p->feeds);
    for (uint32_t i = 0; i < PARTITIONS; i++) {
        const struct partition *log = &m->partitions[i];
        uint64_t from = log->end;
        while (from > log->low && log->records[from - 1].step + window > m->step)
            from--;
        p->partitions[i] = (struct reading){.from = from,
                                            .position = from,
                                            .end = log->end,
                                            .scan = {.reply = reply, .ctx = p, .store = p->store}};
    }
    p->unsure = !m->separate_topics && is_filling(p);
    return p;
}

struct peer *peer_create_plain(struct model *m)
{
    struct peer *p = peer_create(m, 1, 0);
    p->namespaces[1].allow_wildcards = false;
    p->is_plain = true;
    return p;
}

void peer_destroy(struct peer *p)
{
    for (uint32_t i = 0; i < PARTITIONS; i++)
        scan_deinit(&p->partitions[i].scan);
    take_inbox(p);
    DUN_LIST_EACH_SAFE (it, &p->core_inbox, struct item, node)
        item_free(it);
    DUN_ASSERT(p->fx.hub.pages.backfills.pagers == 0 && p->fx.hub.pages.backfills.bytes == 0);
    for (uint32_t i = 0; i < PARTITIONS * OPEN_MAX; i++)
        DUN_ASSERT(p->partitions[i / OPEN_MAX].parts[i % OPEN_MAX].readers == 0);
    store_runs_clear(&p->runs);
    fx_deinit(&p->fx);
    store_destroy(p->store);
    dun_free(p);
}

struct hub *peer_hub(struct peer *p)
{
    return &p->fx.hub;
}

bool peer_has_read_all(const struct peer *p)
{
    for (uint32_t i = 0; i < PARTITIONS; i++)
        if (p->partitions[i].position < p->m->partitions[i].end) return false;
    return true;
}

struct backlog peer_backlog(const struct peer *p)
{
    struct backlog b;
    for (uint32_t i = 0; i < PARTITIONS; i++) {
        b.from[i] = p->partitions[i].from;
        b.end[i] = p->partitions[i].end;
    }
    return b;
}

bool peer_is_starved(const struct peer *p)
{
    return !p->m->kafka_down && p->m->step < p->stalled_until;
}

struct dun_list *peer_core_inbox(struct peer *p)
{
    return &p->core_inbox;
}
