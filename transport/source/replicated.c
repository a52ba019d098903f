/* transport/source/replicated.c: see the header. */
#include "transport/source/replicated.h"

#include "base/assert.h"
#include "store/cache.h"
#include "store/retention/holds.h"

enum { BARRIER_DELAY_MS = 20 };

/* Limits the reads that skip BARRIER_DELAY_MS to 2,000 a second, for all clients of a worker. */
static const struct dun_rate_limit prompt_limit = {.interval_us = 500, .burst_us = 100000};

static bool replicated_exists(const struct log_source *s, struct dun_slice channel, bool *positions)
{
    (void)s, (void)channel;
    return *positions = true;
}

bool replicated_must_sync(const struct log_source *s, const struct log_query *q, bool shared)
{
    if (q->trust != LOG_UNSYNCED) return false;
    if (q->needs_current && shared) return true;
    return q->range == NULL && s->host->health(s->host->ctx, q->group).lags;
}

static bool is_shared(const struct log_source *s, const struct log_query *q)
{
    return q->needs_current && s->host->health(s->host->ctx, q->group).shared;
}

enum log_verdict replicated_admit(const struct log_source *s, const struct log_query *q)
{
    /* This peer has become an edge, but the worker has not been told. */
    if (store_shows_cache(s->store, q->group)) return LOG_RETRY;
    return replicated_must_sync(s, q, is_shared(s, q)) ? LOG_SYNC_FIRST : LOG_HELD;
}

static enum log_verdict replicated_locate(const struct log_source *s, const struct log_query *q,
                                          struct log_span *out)
{
    *out = (struct log_span){.pos = store_position(s->store, q->group, q->channel)};
    enum log_verdict verdict = replicated_admit(s, q);
    out->pos.continues = q->seq == 0 && q->epoch != out->pos.epoch &&
                         store_epoch_continues(s->store, q->group, q->channel, q->epoch);
    return verdict == LOG_HELD ? log_compare(q, out) : verdict;
}

void replicated_wait(struct replicated_source *r, struct log_waiter *w, bool shared,
                     uint64_t now_us)
{
    DUN_ASSERT(w->query->group < r->log.group_count);
    struct barrier *b = &r->barriers[w->query->group];
    dun_list_append(&b->later, &w->node);
    if (shared && w->query->needs_current &&
        (w->unlimited || dun_rate_take(&r->prompt_rate, prompt_limit, now_us)))
        b->prompt = true;
}

static void replicated_sync(struct log_source *s, struct log_waiter *w, uint64_t now_us)
{
    replicated_wait(DUN_CONTAINER(s, struct replicated_source, log), w, is_shared(s, w->query),
                    now_us);
}

/* Always fails, because a replicated log has nowhere to fetch older messages from. */
static dun_err replicated_fetch(struct log_source *s, struct dun_slice channel,
                                const struct log_range *range, uint64_t id)
{
    (void)s, (void)channel, (void)range, (void)id;
    return DUN_E_UNREADY;
}

void replicated_init(struct replicated_source *r, struct log_host *host, const struct store *store,
                     uint32_t group_count)
{
    static const struct log_source_ops ops = {.exists = replicated_exists,
                                              .locate = replicated_locate,
                                              .read = log_read,
                                              .sync = replicated_sync,
                                              .fetch = replicated_fetch};
    r->log = (struct log_source){.ops = &ops,
                                 .host = host,
                                 .store = store,
                                 .group_count = group_count,
                                 .sync_ms = BARRIER_MS};
}

void replicated_deinit(struct replicated_source *r)
{
    for (uint32_t group = 0; group < r->log.group_count; group++)
        dun_buf_deinit(&r->barriers[group].holds);
}

uint64_t replicated_hold(struct replicated_source *r, uint32_t group, struct dun_slice channel,
                         uint64_t now_us)
{
    struct barrier *b = &r->barriers[group];
    size_t before = b->holds.len;
    uint64_t epoch = store_ask_hold(r->log.store, group, channel, &b->holds);
    if (b->holds.len == before) return epoch;
    r->has_holds = true;
    /* The hold should precede the channel's first message. */
    if (!b->prompt) b->prompt = dun_rate_take(&r->prompt_rate, prompt_limit, now_us);
    return epoch;
}

bool replicated_begin(struct replicated_source *r, uint32_t group, uint64_t now_ms)
{
    struct barrier *b = &r->barriers[group];
    if (!replicated_is_delayed(r, group)) return false;
    if (!b->prompt && now_ms - b->sent_ms < BARRIER_DELAY_MS) return false;
    b->sent_ms = now_ms;
    b->number = ++r->last_number;
    b->in_flight = true;
    b->holds_sent = b->holds.len;
    b->prompt = false;
    dun_list_splice(&b->covered, &b->later);
    return true;
}

void replicated_done(struct replicated_source *r, uint32_t group, dun_err result,
                     uint64_t tree_head)
{
    struct barrier *b = &r->barriers[group];
    DUN_ASSERT(b->in_flight);
    b->in_flight = false;
    if (result != DUN_E_OVERLOADED && b->holds_sent != 0)
        dun_buf_drop_front(&b->holds, b->holds_sent);
    if (b->holds.len == 0) dun_buf_deinit(&b->holds);
    r->has_holds |= b->holds.len != 0;
    /* DUN_E_FULL also means that the barrier was applied; the store had no room for its channel. */
    if (result == DUN_OK || result == DUN_E_FULL) {
        b->applied = b->number;
        DUN_LIST_EACH (w, &b->covered, struct log_waiter, node) {
            w->synced = true;
            w->tree_head = tree_head;
        }
        dun_list_splice(&r->log.host->synced, &b->covered);
    } else if (result == DUN_E_OVERLOADED) { /* the group is busy; retry after the delay */
        dun_list_splice(&b->covered, &b->later);
        dun_list_splice(&b->later, &b->covered);
        b->prompt = false;
    } else {
        dun_list_splice(&r->log.host->unsynced, &b->covered);
    }
}
