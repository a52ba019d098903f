/* store/cache.c: see the header. The channels that hold messages take turns, both to be looked at
 * for old ones and to make room. */
#include "store/cache.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "store/origins.h"
#include "store/pattern.h"
#include "store/retention/evict.h"
#include "store/rules.h"

enum {
    TRIM_PARTS = 10,
    TRIM_WORK_MAX = 16384, /* channels and messages in one call */
    EVICT_SHARE = 8,       /* a channel gives up this part of its messages in its turn, */
    EVICT_MAX = 1024       /* at most so many, so that readers do not wait long */
};

struct store_cache {
    struct dun_map channels[DUN_GROUPS_MAX];
    uint64_t watermarks[DUN_GROUPS_MAX];
    struct dun_list holders;
    uint64_t holder_count;
    uint64_t bytes, bytes_max;
};

static void enter(const struct store *s, uint32_t group)
{
    if (s->guard.begin != NULL) s->guard.begin(s->guard.ctx, group);
}

static void leave(const struct store *s, uint32_t group)
{
    if (s->guard.end != NULL) s->guard.end(s->guard.ctx, group);
}

void store_cache_create(struct store *s, uint64_t bytes_max)
{
    DUN_ASSERT(s->cache == NULL);
    s->cache = dun_calloc(1, sizeof *s->cache);
    s->cache->bytes_max = bytes_max != 0 ? bytes_max : s->max_memory;
}

void store_cache_show(struct store *s, bool shown)
{
    for (uint32_t g = 0; g < s->replicated_count; g++) {
        enter(s, g);
        s->shown[g] = shown ? s->cache : NULL;
        leave(s, g);
    }
}

bool store_shows_cache(const struct store *s, uint32_t group)
{
    return s->shown[group] != NULL;
}

uint64_t store_watermark(const struct store *s, uint32_t group)
{
    return s->shown[group] != NULL ? s->shown[group]->watermarks[group] : store_tree_head(s, group);
}

void store_cache_destroy(struct store *s)
{
    store_cache_show(s, false);
    for (uint32_t g = 0; g < s->replicated_count; g++) {
        DUN_ASSERT(s->cache->channels[g].count == 0);
        dun_map_deinit(&s->cache->channels[g]);
    }
    dun_free(s->cache);
    s->cache = NULL;
}

static bool has_name(const struct dun_map_node *node, const void *key)
{
    const struct store_cached *c = DUN_CONTAINER(node, struct store_cached, node);
    return dun_slice_eq(store_channel_name(c->log), *(const struct dun_slice *)key);
}

static struct store_cached *find(const struct store *s, const struct store_cache *cache,
                                 uint32_t group, struct dun_slice channel)
{
    struct dun_map_node *node =
        dun_map_find(&cache->channels[group], store_name_hash(s, channel), has_name, &channel);
    return DUN_ITEM(node, struct store_cached, node);
}

struct store_cached *store_cache_find(const struct store *s, struct dun_slice channel)
{
    return find(s, s->cache, store_group_of(channel, s->replicated_count), channel);
}

/* Asked each time, because a reload may add the namespace. */
static const struct store_namespace *history_of(const struct store *s, struct store_cached *c)
{
    if (c->log->ns == STORE_NS_NONE) {
        const struct store_namespace *ns = store_ns(s, store_channel_name(c->log));
        if (ns == NULL) return NULL;
        c->log->ns = (uint8_t)(ns - s->namespaces);
    }
    const struct store_namespace *ns = &s->namespaces[c->log->ns];
    return store_namespace_has_history(ns) ? ns : NULL;
}

struct store_cached *store_cache_open(struct store *s, struct dun_slice channel)
{
    struct store_cached *c = dun_calloc(1, sizeof *c);
    c->log = store_channel_create(channel, STORE_NS_NONE, false);
    c->group = store_group_of(channel, s->replicated_count);
    enter(s, c->group);
    dun_map_insert(&s->cache->channels[c->group], &c->node, store_name_hash(s, channel));
    leave(s, c->group);
    return c;
}

static size_t cost_of(const struct store_msg *m)
{
    return store_msg_cost(m) + 2 * sizeof(struct store_msg *); /* a ring is about half full */
}

static void hold(struct store_cache *cache, struct store_cached *c, const struct store_msg *m)
{
    cache->bytes += cost_of(m);
    if (dun_list_linked(&c->holding)) return;
    dun_list_append(&cache->holders, &c->holding);
    cache->holder_count++;
}

/* Under the guard. */
static void drop_oldest(struct store_cache *cache, struct store_cached *c, uint32_t count)
{
    if (count == 0) return;
    while (count-- > 0) {
        struct store_msg *m = store_channel_pop(c->log);
        cache->bytes -= cost_of(m);
        store_msg_unref(m);
    }
    store_channel_fit(c->log);
    if (c->log->count != 0) return;
    dun_list_remove(&c->holding);
    cache->holder_count--;
}

void store_cache_close(struct store *s, struct store_cached *c)
{
    enter(s, c->group);
    dun_map_remove(&s->cache->channels[c->group], &c->node);
    leave(s, c->group);
    drop_oldest(s->cache, c, c->log->count);
    store_channel_destroy(c->log);
    dun_free(c->feed);
    dun_free(c);
}

static struct store_cached *next_holder(struct store_cache *cache)
{
    struct dun_list_node *node = dun_list_pop(&cache->holders);
    dun_list_append(&cache->holders, node);
    return DUN_ITEM(node, struct store_cached, holding);
}

static void evict(struct store *s)
{
    struct store_cache *cache = s->cache;
    while (cache->bytes > cache->bytes_max) {
        struct store_cached *c = next_holder(cache);
        uint32_t count = c->log->count / EVICT_SHARE + 1;
        enter(s, c->group);
        drop_oldest(cache, c, count < EVICT_MAX ? count : EVICT_MAX);
        leave(s, c->group);
    }
}

static struct store_feed_facts *facts_of(struct store_cached *c)
{
    if (c->feed == NULL) c->feed = dun_calloc(1, sizeof *c->feed);
    return c->feed;
}

/* Under the guard. Within one epoch, what an earlier voter has told stays true. */
static void take_facts(struct store_cached *c, const struct store_position *at)
{
    if (at->epoch != c->log->epoch) {
        dun_free(c->feed);
        c->feed = NULL;
        c->had_message = false;
    }
    if (at->end_seq != 0 && at->end_seq > facts_of(c)->end_seq) c->feed->end_seq = at->end_seq;
    if (at->moved_seq == 0 && at->stray_seq == 0) return;
    struct store_feed_facts *f = facts_of(c);
    if (at->moved_seq > f->moved_seq) f->moved_seq = at->moved_seq;
    f->stray_seq = at->stray_seq;
    f->guess_epoch = at->guess_epoch;
    f->guess_from = at->guess_from;
    c->had_message = true;
}

void store_cache_begin(struct store *s, struct store_cached *c, const struct store_position *at)
{
    enter(s, c->group);
    take_facts(c, at);
    drop_oldest(s->cache, c, c->log->count);
    c->log->epoch = at->epoch;
    c->log->seq = at->seq;
    c->log->evicted = false;
    c->gone = history_of(s, c) == NULL ? at->seq : 0;
    leave(s, c->group);
}

void store_cache_set_watermark(struct store *s, uint32_t group, uint64_t seq)
{
    enter(s, group);
    s->cache->watermarks[group] = seq;
    leave(s, group);
}

void store_cache_set_lags(struct store *s, struct store_cached *c, bool lags)
{
    enter(s, c->group);
    c->lags = lags;
    leave(s, c->group);
}

static struct store_msg *create_notice(struct dun_slice channel, enum store_msg_kind kind,
                                       uint64_t epoch)
{
    struct dun_buf b = {0};
    store_msg_begin(&b, channel, 0);
    struct store_msg *m = store_msg_take(&b);
    m->kind = kind;
    m->epoch = epoch;
    return m;
}

struct store_msg *store_watermark_notice(struct dun_slice root, uint64_t epoch, uint64_t seq)
{
    struct store_msg *m = create_notice(root, STORE_MSG_WATERMARK, epoch);
    m->passed_seq = seq;
    return m;
}

struct store_msg *store_cache_notice(const struct store *s, struct dun_slice channel,
                                     enum store_msg_kind kind)
{
    const struct store_cached *c = store_cache_find(s, channel);
    DUN_ASSERT(c != NULL && kind != STORE_MSG_PUBLISHED);
    struct store_msg *m = create_notice(channel, kind, c->log->epoch);
    m->prev_seq = c->log->seq;
    return m;
}

void store_cache_moved(struct store *s, struct store_cached *c, uint64_t seq)
{
    if (seq == 0) return;
    enter(s, c->group);
    if (seq > facts_of(c)->moved_seq) c->feed->moved_seq = seq;
    c->had_message = true;
    leave(s, c->group);
}

void store_cache_other_log(struct store *s, struct store_cached *c, uint64_t epoch, uint64_t seq)
{
    DUN_ASSERT(epoch != 0 && epoch != c->log->epoch);
    if (c->had_message) return;
    enter(s, c->group);
    struct store_feed_facts *f = facts_of(c);
    for (size_t i = 0; i < DUN_COUNT(f->other_logs); i++) {
        if (f->other_logs[i].epoch != 0 && f->other_logs[i].epoch != epoch) continue;
        f->other_logs[i].epoch = epoch;
        if (seq > f->other_logs[i].seq) f->other_logs[i].seq = seq;
        break;
    }
    leave(s, c->group);
}

void store_cache_gone(struct store *s, struct store_cached *c, uint64_t seq, bool evicted)
{
    if (seq > c->log->seq) seq = c->log->seq;
    if (seq <= c->gone) return;
    enter(s, c->group);
    drop_oldest(s->cache, c, store_channel_after(c->log, seq));
    c->gone = seq;
    c->log->evicted = evicted;
    leave(s, c->group);
}

/* How many of the oldest messages of @c exceed @size. In a tree these are at most @max, and none is
 * young (STORE_YOUNG_MS). */
static uint32_t over_size(const struct store_cached *c, uint32_t size, uint64_t now_ms,
                          uint32_t max)
{
    uint32_t count = c->log->count, over = count > size ? count - size : 0, n = 0;
    if (over == 0 || !pattern_in_tree(store_channel_name(c->log))) return over;
    while (n < over && n < max && !store_is_young(store_channel_at(c->log, n)->time_ms, now_ms))
        n++;
    return n == 0 && count == DUN_HISTORY_SIZE_MAX ? 1 : n;
}

void store_cache_append(struct store *s, struct store_cached *c, struct store_msg *m)
{
    DUN_ASSERT(m->epoch == c->log->epoch && m->prev_seq == c->log->seq && m->seq > m->prev_seq);
    enter(s, c->group);
    const struct store_namespace *ns = history_of(s, c);
    uint32_t count = c->log->count;
    drop_oldest(s->cache, c,
                ns == NULL ? count : over_size(c, ns->history_size - 1, m->time_ms, EVICT_MAX));
    c->log->seq = m->seq;
    c->had_message = true;
    if (ns == NULL) {
        c->gone = m->seq;
    } else {
        store_channel_push(c->log, store_msg_ref(m));
        hold(s->cache, c, m);
    }
    leave(s, c->group);
    evict(s);
}

void store_cache_extend(struct store *s, struct store_cached *c, struct store_msg *const *msgs,
                        uint32_t count)
{
    enter(s, c->group);
    const struct store_namespace *ns = history_of(s, c);
    while (ns != NULL && count > 0 && c->log->count < ns->history_size) {
        struct store_msg *m = msgs[--count];
        if (m->epoch != c->log->epoch || m->seq != store_channel_floor(c->log)) continue;
        store_channel_push_oldest(c->log, store_msg_ref(m));
        hold(s->cache, c, m);
        if (c->gone > m->prev_seq) c->gone = m->prev_seq; /* another voter has more */
    }
    leave(s, c->group);
    evict(s);
}

/* How many of the oldest messages of @c its namespace no longer allows; at most @max. */
static uint32_t surplus(const struct store *s, const struct store_cached *c, uint64_t clock_ms,
                        uint32_t max)
{
    uint32_t size = store_history_size(s, c->log), count = c->log->count;
    uint64_t ttl_ms = s->namespaces[c->log->ns].history_ttl_ms;
    uint32_t n = over_size(c, size, clock_ms, max);
    while (n < count && n < max && store_channel_at(c->log, n)->time_ms + ttl_ms <= clock_ms)
        n++;
    return n < max ? n : max;
}

void store_cache_trim(struct store *s, const uint64_t *clocks_ms)
{
    struct store_cache *cache = s->cache;
    uint64_t turns = cache->holder_count / TRIM_PARTS + 1;
    for (uint32_t work = 0; turns > 0 && cache->holder_count > 0 && work < TRIM_WORK_MAX; turns--) {
        struct store_cached *c = next_holder(cache);
        uint32_t count = surplus(s, c, clocks_ms[c->group], TRIM_WORK_MAX - work);
        work += count + 1;
        if (count == 0) continue;
        enter(s, c->group);
        drop_oldest(cache, c, count);
        leave(s, c->group);
    }
}

uint64_t store_cache_bytes(const struct store *s)
{
    return s->cache->bytes;
}

uint64_t store_cache_bytes_max(const struct store *s)
{
    return s->cache->bytes_max;
}

void store_cache_check(const struct store *s)
{
    uint64_t bytes = 0, holders = 0;
    DUN_LIST_EACH (c, &s->cache->holders, const struct store_cached, holding) {
        uint64_t seq = store_channel_floor(c->log);
        DUN_ASSERT(c->log->count != 0);
        for (uint32_t i = 0; i < c->log->count; i++) {
            const struct store_msg *m = store_channel_at(c->log, i);
            DUN_ASSERT(m->prev_seq == seq && m->epoch == c->log->epoch);
            seq = m->seq;
            bytes += cost_of(m);
        }
        DUN_ASSERT(seq == c->log->seq);
        holders++;
    }
    DUN_ASSERT(bytes == s->cache->bytes && bytes <= s->cache->bytes_max);
    DUN_ASSERT(holders == s->cache->holder_count);
}

/* ---- the readers of store.h ---- */

struct store_position store_position(const struct store *s, uint32_t group,
                                     struct dun_slice channel)
{
    DUN_ASSERT(group < s->group_count);
    if (s->shown[group] == NULL) return store_log_position(s, group, channel);
    const struct store_cached *c = find(s, s->shown[group], group, channel);
    if (c == NULL) return (struct store_position){.first_seq = 1, .cached = true};
    uint64_t floor = store_channel_floor(c->log);
    static const struct store_feed_facts none;
    const struct store_feed_facts *f = c->feed != NULL ? c->feed : &none;
    return (struct store_position){.epoch = c->log->epoch,
                                   .seq = c->log->seq,
                                   .first_seq = floor + 1,
                                   .evicted = c->log->evicted && floor == c->gone,
                                   .moved_seq = f->moved_seq,
                                   .stray_seq = f->stray_seq,
                                   .guess_epoch = f->guess_epoch,
                                   .guess_from = f->guess_from,
                                   .end_seq = f->end_seq,
                                   .cached = true,
                                   .lags = c->lags,
                                   .partial = RULE_IF(CACHE_IS_PARTIAL, floor > c->gone)};
}

struct store_position store_cache_position_in(const struct store *s, uint32_t group,
                                              struct dun_slice channel, uint64_t epoch)
{
    struct store_position pos = store_position(s, group, channel);
    if (!pos.cached || epoch == 0 || epoch == pos.epoch) return pos;
    const struct store_cached *c = find(s, s->shown[group], group, channel);
    if (c == NULL || c->feed == NULL || c->had_message) return pos;
    for (size_t i = 0; i < DUN_COUNT(c->feed->other_logs); i++) {
        uint64_t seq = c->feed->other_logs[i].seq;
        if (c->feed->other_logs[i].epoch != epoch) continue;
        return (struct store_position){
            .epoch = epoch, .seq = seq, .first_seq = seq + 1, .cached = true, .partial = seq != 0};
    }
    return pos;
}

dun_err store_read(const struct store *s, uint32_t group, struct dun_slice channel,
                   uint64_t after_seq, struct store_msg **out, uint32_t max, uint32_t *count)
{
    DUN_ASSERT(group < s->group_count);
    if (s->shown[group] == NULL)
        return store_log_read(s, group, channel, after_seq, out, max, count);
    const struct store_cached *c = find(s, s->shown[group], group, channel);
    *count = 0;
    return c == NULL ? DUN_OK : store_channel_read(c->log, after_seq, out, max, count);
}

uint32_t store_read_until(const struct store *s, uint32_t group, struct dun_slice channel,
                          uint64_t last_seq, struct store_msg **out, uint32_t max)
{
    DUN_ASSERT(group < s->group_count);
    if (s->shown[group] == NULL) return store_log_read_until(s, group, channel, last_seq, out, max);
    const struct store_cached *c = find(s, s->shown[group], group, channel);
    return c == NULL ? 0 : store_channel_read_until(c->log, last_seq, out, max);
}

/* ---- for a voter of edges ---- */

bool store_was_published(const struct store *s, uint32_t group, const struct store_op *op,
                         struct store_result *out)
{
    if (!store_has_request(s, group, STORE_ORIGIN_BY_ID, op->origin_boot, op->request))
        return false;
    struct store_request_result at =
        store_origins_result(s->groups[group].origins, op->origin_boot, op->request);
    *out = (struct store_result){
        .err = DUN_E_STALE, .request = op->request, .epoch = at.epoch, .seq = at.seq};
    return at.epoch != 0;
}

uint64_t store_max_memory(const struct store *s)
{
    return s->max_memory;
}

void store_lend(struct store *s, uint64_t bytes)
{
    s->lent_bytes = bytes;
    store_evict(s);
}
