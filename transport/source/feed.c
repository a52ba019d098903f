/* transport/source/feed.c: see the header. */
#include "transport/source/feed.h"

#include "store/pattern/walk_queue.h"
#include "transport/source/replicated.h"

enum { POLL_MS = 20 };

static const struct hub_feeds *feeds_of(const struct log_source *s)
{
    return DUN_CONTAINER(s, struct feed_source, log)->feeds;
}

static bool feed_exists(const struct log_source *s, struct dun_slice channel, bool *positions)
{
    struct feed_state at = {0};
    bool found = feeds_of(s)->find(feeds_of(s)->ctx, channel, 0, &at);
    *positions = at.positions;
    return found;
}

/* Sets *@at to the state of the log (Kafka partition) that holds the channel. Returns false if that
 * log is not known yet. If the store's entry @pos shows no message of the channel, use the log that
 * has the reader's epoch. If no log has it, use the one that Kafka's partitioner picks. */
static bool find_log(const struct hub_feeds *f, const struct log_query *q,
                     const struct store_position *pos, struct feed_state *at)
{
    bool known = pos->seq != 0 || pos->moved_seq != 0 || pos->stray_seq != 0;
    uint64_t epoch = RULE(EPOCH_NAMES_PARTITION) ? q->epoch : 0;
    if (!f->find(f->ctx, q->channel, known ? pos->epoch : epoch, at)) return false;
    if (known && at->epoch != pos->epoch && !f->find(f->ctx, q->channel, epoch, at)) return false;
    return !at->unsure || !RULE(PLACING_AWAITS_HISTORY);
}

/* Combines the store's entry @pos with the feed's state @at. The result's seq is how far the feed
 * has been read, which may be beyond the channel's newest message. */
static struct store_position position_in_log(const struct hub_feeds *f, const struct log_query *q,
                                             struct store_position pos, const struct feed_state *at)
{
    struct feed_state guess = {0};
    if (pos.epoch == at->epoch && pos.stray_seq != 0 && f->find(f->ctx, q->channel, 0, &guess)) {
        pos.guess_epoch = guess.epoch;
        pos.guess_from = guess.from;
    }
    if (pos.epoch == at->epoch && pos.seq > at->from) {
        if (pos.seq < at->position) pos.seq = at->position;
        return pos;
    }
    /* The store has no message of the channel from the part of the feed that was read. Either there
     * was none, or the store has evicted the channel. */
    uint64_t forgotten = pos.seq == 0 ? store_forgotten(f->store, q->group, at->epoch) : 0;
    if (forgotten > at->position) forgotten = at->position;
    bool evicted = forgotten > at->from;
    uint64_t moved_seq = pos.epoch == at->epoch ? pos.moved_seq : 0;
    return (struct store_position){.epoch = at->epoch,
                                   .seq = at->position,
                                   .first_seq = (evicted ? forgotten : at->from) + 1,
                                   .evicted = evicted,
                                   .moved_seq = moved_seq < at->position ? moved_seq : at->position,
                                   .stray_seq = pos.epoch == at->epoch ? pos.stray_seq : 0,
                                   .guess_epoch = pos.guess_epoch,
                                   .guess_from = pos.guess_from};
}

/* Returns true if the channel certainly has no message after @seq, up to @pos. */
static bool is_idle(const struct hub_feeds *f, const struct log_query *q, uint64_t seq,
                    const struct store_position *pos)
{
    if (seq + 1 < pos->first_seq || seq < pos->moved_seq) return false;
    struct store_position stored = store_position(f->store, q->group, q->channel);
    return stored.epoch != pos->epoch || stored.seq <= seq;
}

/* Returns the seq after which a cursor continues if it needs only the newest message. The cursor
 * skips messages from before the channel moved to this log. It also skips trimmed messages, if a
 * newer message is in memory. */
static uint64_t skip_superseded(const struct hub_feeds *f, const struct log_query *q,
                                const struct store_position *pos)
{
    uint64_t seq = pos->moved_seq > 0 ? pos->moved_seq - 1 : 0, floor = pos->first_seq - 1;
    if (floor > seq && !is_idle(f, q, floor, pos)) seq = floor;
    return seq > q->seq ? seq : q->seq;
}

/* If no partition has the reader's epoch any more, records may be lost. Otherwise its key has only moved. */
static bool has_log_of_epoch(const struct hub_feeds *f, const struct log_query *q)
{
    struct feed_state at;
    return f->find(f->ctx, q->channel, q->epoch, &at) && at.epoch == q->epoch;
}

/* Returns false if @name is no layout. */
static bool read_layout(const struct hub_feeds *f, struct dun_slice name, struct part_layout *out)
{
    struct part part;
    return f->layout != NULL && part_parse(name, &part) && part.is_layout &&
           f->layout(f->ctx, part.pattern, out) == DUN_OK;
}

static uint32_t feed_read(const struct log_source *s, const struct log_query *q,
                          const struct log_range *range, struct store_msg **out)
{
    struct part_layout layout;
    if (!read_layout(feeds_of(s), q->channel, &layout)) return log_read(s, q, range, out);
    if (layout.count == 0 || layout.epochs[0] != range->epoch || range->after != 0 ||
        range->last == 0 || range->count_max == 0)
        return 0;
    out[0] = part_layout_message(q->channel, &layout);
    return 1;
}

static enum log_verdict feed_locate(const struct log_source *s, const struct log_query *q,
                                    struct log_span *out)
{
    const struct hub_feeds *f = feeds_of(s);
    struct store_position stored = store_position(f->store, q->group, q->channel);
    struct feed_state at;
    struct part_layout layout;
    *out = (struct log_span){0};
    if (read_layout(f, q->channel, &layout)) {
        if (layout.count == 0) return LOG_RETRY;
        out->pos = (struct store_position){.epoch = layout.epochs[0], .seq = 1, .first_seq = 1};
        return LOG_HELD;
    }
    if (!find_log(f, q, &stored, &at)) return LOG_RETRY;
    out->pos = position_in_log(f, q, stored, &at);
    out->pos.end_seq = at.end;
    out->read_from = at.from;
    out->partition = at.partition;
    if (at.epoch == 0) return LOG_RETRY;
    bool same_epoch = q->epoch == 0 || q->epoch == at.epoch, placed = q->trust == LOG_PLACED;
    out->pos.forgotten = !same_epoch && !has_log_of_epoch(f, q);
    if (!q->has_position) return LOG_HELD;
    struct log_query from = *q;
    /* The position may come from a peer further ahead in the feed, so wait, even after a sync. */
    if (same_epoch && !placed && q->seq > log_end(&out->pos)) return LOG_SYNC_FIRST;
    if (same_epoch && placed && q->newest_only) from.seq = skip_superseded(f, q, &out->pos);
    if (!same_epoch && !placed && q->epoch == at.past_epoch) from.trust = LOG_SYNCED;
    enum log_verdict verdict = log_compare(&from, out);
    if (out->loss == LOG_TRIMMED && at.positions && f->refill != NULL) return LOG_FETCH_FIRST;
    if (verdict == LOG_HELD && from.seq < out->pos.seq && is_idle(f, q, from.seq, &out->pos))
        out->next = out->pos.seq;
    return verdict;
}

/* If the reader's epoch is unknown here, this peer's epoch may be out of date. So the sync also
 * asks the feed to confirm this peer's epochs. */
static void feed_sync(struct log_source *s, struct log_waiter *w, uint64_t now_us)
{
    struct feed_source *f = DUN_CONTAINER(s, struct feed_source, log);
    const struct log_query *q = w->query;
    struct feed_state at;
    bool unknown = q->epoch != 0 && f->feeds->find(f->feeds->ctx, q->channel, q->epoch, &at) &&
                   at.epoch != q->epoch;
    w->ticket = unknown ? f->feeds->confirm(f->feeds->ctx) : 0;
    w->since_ms = now_us / 1000;
    dun_list_append(&f->waiters, &w->node);
}

static void end_sync(struct feed_source *f, struct log_waiter *w)
{
    struct log_host *host = f->log.host;
    struct feed_state at;
    /* Without a majority, this peer may miss a new epoch, so no epoch counts as confirmed. */
    w->synced = w->ticket == 0 || (!host->health(host->ctx, w->query->group).no_majority &&
                                   f->feeds->find(f->feeds->ctx, w->query->channel, 0, &at) &&
                                   at.confirmed >= w->ticket);
    dun_list_remove(&w->node);
    dun_list_append(w->synced ? &host->synced : &host->unsynced, &w->node);
}

static bool has_reached(const struct log_source *s, const struct log_query *q)
{
    struct log_span span;
    s->host->lock(s->host->ctx, q->group);
    (void)feed_locate(s, q, &span);
    s->host->unlock(s->host->ctx, q->group);
    return log_guessed_wrong(q, &span.pos) ||
           ((q->epoch == 0 || q->epoch == span.pos.epoch) && q->seq <= log_end(&span.pos));
}

/* Polling is needed because no event tells a worker that the feed has advanced over the records of
 * other channels. */
bool feed_source_poll(struct feed_source *f, uint64_t now_ms)
{
    if (dun_list_empty(&f->waiters)) return false;
    if (now_ms - f->polled_ms < POLL_MS) return true;
    f->polled_ms = now_ms;
    DUN_LIST_EACH_SAFE (w, &f->waiters, struct log_waiter, node)
        if (w->query->has_position && has_reached(&f->log, w->query)) end_sync(f, w);
    return !dun_list_empty(&f->waiters);
}

void feed_source_tick(struct feed_source *f, uint64_t now_ms)
{
    DUN_LIST_EACH_SAFE (w, &f->waiters, struct log_waiter, node)
        if (now_ms - w->since_ms >= BARRIER_MS) end_sync(f, w);
}

static struct walk_queue *walks_of(const struct log_source *s)
{
    return DUN_CONTAINER(s, struct feed_source, log)->walks;
}

static dun_err feed_fetch(struct log_source *s, struct dun_slice channel,
                          const struct log_range *range, uint64_t id)
{
    const struct hub_feeds *f = feeds_of(s);
    if (range->round != LOG_NO_ROUND)
        return walk_queue_add_part(walks_of(s), s, channel, range, id);
    return f->refill(f->ctx, id, channel, range->epoch, range->after, range->last,
                     range->bytes_max);
}

static void feed_cancel(struct log_source *s, uint64_t id)
{
    if (walks_of(s) != NULL) walk_queue_cancel(walks_of(s), id);
    if (feeds_of(s)->cancel_refill != NULL) feeds_of(s)->cancel_refill(feeds_of(s)->ctx, id);
}

static bool feed_open(struct log_source *s, struct dun_slice name, uint64_t id)
{
    (void)id;
    if (part_is_name(name) && feeds_of(s)->open != NULL) feeds_of(s)->open(feeds_of(s)->ctx, name);
    return false;
}

static void feed_close(struct log_source *s, struct dun_slice name, uint64_t id)
{
    (void)id;
    if (part_is_name(name) && feeds_of(s)->close != NULL)
        feeds_of(s)->close(feeds_of(s)->ctx, name);
}

void feed_source_init(struct feed_source *f, struct log_host *host, const struct hub_feeds *feeds)
{
    static const struct log_source_ops ops = {.exists = feed_exists,
                                              .locate = feed_locate,
                                              .read = feed_read,
                                              .sync = feed_sync,
                                              .fetch = feed_fetch,
                                              .cancel = feed_cancel,
                                              .open = feed_open,
                                              .close = feed_close};
    f->log = (struct log_source){.ops = &ops,
                                 .host = host,
                                 .store = feeds->store,
                                 .first_group = feeds->first_group,
                                 .group_count = feeds->group_count,
                                 .sparse = true,
                                 .fed = true,
                                 .standalone = true,
                                 .sync_ms = BARRIER_MS};
    f->feeds = feeds;
}
