/* transport/source/cache.c: see the header. */
#include "transport/source/cache.h"

#include "store/cache.h"

enum {
    /* Limits a backfill's page, because other clients' large pages wait behind it. */
    PAGE_BYTES_MAX = 512 << 10
};

static const struct cache_source *cache_of(const struct log_source *s)
{
    return DUN_CONTAINER(s, struct cache_source, log);
}

static bool cache_exists(const struct log_source *s, struct dun_slice channel, bool *positions)
{
    const struct log_source *feed = cache_of(s)->feed;
    *positions = true;
    return feed == NULL || feed->ops->exists(feed, channel, positions);
}

/* Returns true if the cache can serve q->range. The history of a sparse log is always read from
 * the voter. */
static bool holds_range(const struct log_source *s, const struct log_query *q,
                        const struct store_position *pos)
{
    const struct log_range *r = q->range;
    if (q->unopened || pos->epoch == 0 || s->sparse) return false;
    if (r->epoch != 0 && r->epoch != pos->epoch) return false;
    if (!pos->partial || r->count_max == 0) return true;
    if (!r->newest) return r->after + 1 >= pos->first_seq;
    return (r->last < pos->seq ? r->last : pos->seq) + 1 >= pos->first_seq + r->count_max;
}

/* The cached epoch of a feed's channel may be only a guess (see log_guessed_wrong()). So if the
 * reader has another epoch, the voter must decide. */
static bool doubts_epoch(const struct log_source *s, const struct log_query *q,
                         const struct store_position *pos)
{
    return s->fed && !q->newest_only && q->epoch != 0 && q->epoch != pos->epoch;
}

/* Extends @pos back to the start of the voter's log, which q->page reports. Returns false if the
 * channel's epoch changed while that page was being fetched. */
static bool extend_by_page(const struct log_source *s, const struct log_query *q,
                           struct store_position *pos)
{
    const struct store_position *voter = &q->page->position;
    /* The voter confirms the reader's epoch. The cached epoch may be only a guess, so a mismatch
     * does not mean that the epoch changed during the fetch. */
    if (voter->epoch == q->epoch && doubts_epoch(s, q, pos)) return true;
    if (voter->epoch != pos->epoch) return false;
    pos->continues = voter->continues;
    if (!pos->partial) return true;
    if (voter->first_seq < pos->first_seq) pos->first_seq = voter->first_seq;
    pos->evicted = voter->evicted;
    pos->partial = false;
    return true;
}

/* A sync needs a majority. Without one, the voter still passes on what it reads from a feed. */
static bool cannot_sync(const struct log_source *s, const struct log_query *q)
{
    return s->fed && s->host->health(s->host->ctx, q->group).feeds_only;
}

static enum log_verdict cache_locate(const struct log_source *s, const struct log_query *q,
                                     struct log_span *out)
{
    struct store_position *pos = &out->pos;
    *out = (struct log_span){
        .pos = store_cache_position_in(s->store, q->group, q->channel, s->fed ? q->epoch : 0)};
    /* Once this edge has become a voter, the store reads from the replicated groups instead of the
     * cache. Those have no feeds and no logs of patterns, so treat this channel as not loaded. */
    if (s->sparse && !pos->cached) *pos = (struct store_position){.cached = true};
    if (q->range != NULL && pos->cached && !holds_range(s, q, pos)) return LOG_FETCH_FIRST;
    if (log_is_unloaded(pos) || (q->page != NULL && !extend_by_page(s, q, pos))) return LOG_RETRY;
    if (replicated_must_sync(s, q, !s->fed) && !cannot_sync(s, q)) return LOG_SYNC_FIRST;
    struct log_query from = *q;
    bool judged = q->has_position && q->trust != LOG_PLACED;
    /* For a feed, the cached position is that of the channel's last message. A reader's position
     * may be later, because the feed advances while a channel is idle. So ask the voter. */
    if (judged && s->sparse && (q->epoch == 0 || q->epoch == pos->epoch) && q->seq > log_end(pos)) {
        if (q->page == NULL || q->seq > q->page->position.seq) return LOG_FETCH_FIRST;
        from.trust = LOG_PLACED;
    }
    enum log_verdict verdict = log_compare(&from, out);
    /* The voter can confirm the epoch of another partition without a sync. */
    if (verdict == LOG_SYNC_FIRST && q->page == NULL && doubts_epoch(s, q, pos) &&
        cannot_sync(s, q)) {
        out->loss = LOG_OTHER_EPOCH;
        return LOG_FETCH_FIRST;
    }
    if (verdict != LOG_GAP) return verdict;
    bool may_continue = !s->sparse && q->seq == 0 && q->epoch != 0 && q->epoch < pos->epoch;
    if (judged && q->page == NULL && (doubts_epoch(s, q, pos) || may_continue))
        return LOG_FETCH_FIRST;
    return out->loss == LOG_TRIMMED && (pos->partial || s->sparse) ? LOG_FETCH_FIRST : LOG_GAP;
}

static uint32_t cache_read(const struct log_source *s, const struct log_query *q,
                           const struct log_range *range, struct store_msg **out)
{
    const struct log_page *page = q->page;
    uint32_t i = 0, count = log_read(s, q, range, out);
    if (count != 0 || page == NULL || range->newest) return count;
    /* Read from the page itself: its messages may have been too old to be added to the cache. */
    while (i < page->count && page->msgs[i]->seq <= range->after)
        i++;
    if (i < page->count && page->msgs[i]->prev_seq > range->after) return 0;
    while (i < page->count && count < range->count_max)
        out[count++] = store_msg_ref(page->msgs[i++]);
    return count;
}

static void cache_sync(struct log_source *s, struct log_waiter *w, uint64_t now_us)
{
    replicated_wait(cache_of(s)->replicated, w, !s->fed, now_us);
}

static dun_err cache_fetch(struct log_source *s, struct dun_slice channel,
                           const struct log_range *range, uint64_t id)
{
    struct edge_request r = {.type = EDGE_READ, .cookie = id, .channel = channel, .range = *range};
    r.range.sparse = s->sparse;
    if (range->from_source) {
        /* Round the size limit down to a power of two, as only equal requests share a page. */
        r.range.bytes_max = PAGE_BYTES_MAX;
        while (r.range.bytes_max > range->bytes_max)
            r.range.bytes_max /= 2;
        r.range.from_source = s->sparse;
    }
    return cache_of(s)->request(s->host->ctx, &r) == DUN_OK ? DUN_OK : DUN_E_OVERLOADED;
}

static void send_for_channel(const struct log_source *s, enum edge_request_type type,
                             struct dun_slice channel, uint64_t id)
{
    uint64_t cookie = id >> 56 << 56 | id << (8 + CACHE_ID_SHIFT) >> 8 | CACHE_OPEN_MARK;
    struct edge_request r = {
        .type = type, .turn = cache_of(s)->turn, .cookie = cookie, .channel = channel};
    dun_err e = cache_of(s)->request(s->host->ctx, &r);
    (void)e; /* the request fails only when this peer is stopping */
}

static bool cache_open(struct log_source *s, struct dun_slice channel, uint64_t id)
{
    if (cache_of(s)->turn != 0) send_for_channel(s, EDGE_OPEN, channel, id);
    return cache_of(s)->turn != 0;
}

static void cache_close(struct log_source *s, struct dun_slice channel, uint64_t id)
{
    if (id != 0) send_for_channel(s, EDGE_CLOSE, channel, id);
}

void cache_source_init(struct cache_source *c, struct replicated_source *replicated,
                       const struct log_source *feed,
                       dun_err (*request)(void *ctx, const struct edge_request *r))
{
    static const struct log_source_ops ops = {.exists = cache_exists,
                                              .locate = cache_locate,
                                              .read = cache_read,
                                              .sync = cache_sync,
                                              .fetch = cache_fetch,
                                              .open = cache_open,
                                              .close = cache_close};
    c->log = (struct log_source){.ops = &ops,
                                 .host = replicated->log.host,
                                 .store = replicated->log.store,
                                 .group_count = replicated->log.group_count,
                                 .sparse = feed != NULL,
                                 .fed = feed != NULL,
                                 .sync_ms = EDGE_READ_MS,
                                 .syncs_by_fetch = feed == NULL};
    c->replicated = replicated;
    c->feed = feed;
    c->request = request;
}
