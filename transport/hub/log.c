/* transport/hub/log.c: see the header. */
#include "transport/hub/log.h"

#include "store/cache.h"
#include "store/feed_rules.h"
#include "transport/hub/epoch.h"
#include "transport/hub/options.h"

struct hub_log hub_log_of(const struct hub *h, const struct hub_namespace *ns,
                          struct dun_slice channel)
{
    const struct hub_feeds *f = h->ops.feeds;
    bool has_source = ns != NULL && hub_source_feeds(ns->source) && f != NULL;
    if (has_source && !h->edge.relays_feeds) return hub_log_in_feeds(f, channel);
    return (struct hub_log){.store = h->store,
                            .group = store_group_of(channel, h->options->group_count),
                            .relayed = has_source};
}

struct hub_log hub_log_in_feeds(const struct hub_feeds *feeds, struct dun_slice channel)
{
    uint32_t group = feeds->first_group + store_group_of(channel, feeds->group_count);
    return (struct hub_log){.store = feeds->store, .group = group, .fed = true};
}

bool hub_log_may_lag(const struct hub *h, const struct hub_log *log)
{
    const struct hub_options *o = h->options;
    if (hub_log_is_sparse(log)) return false;
    return o->replicated || h->edge.turn != 0 || (o->joined != NULL && atomic_load(o->joined));
}

struct store_position hub_log_position(const struct hub *h, const struct hub_log *log,
                                       struct dun_slice channel, struct feed_state *source)
{
    return hub_log_position_in(h, log, channel, 0, source);
}

struct store_position hub_log_position_in(const struct hub *h, const struct hub_log *log,
                                          struct dun_slice channel, uint64_t epoch,
                                          struct feed_state *source)
{
    if (log->fed) return hub_log_feed_position(h->ops.feeds, log, channel, epoch, source);
    struct store_position pos =
        store_cache_position_in(log->store, log->group, channel, log->relayed ? epoch : 0);
    if (source != NULL) *source = (struct feed_state){.end = pos.end_seq};
    /* The peer has just been promoted, and the groups know nothing of a feed's channel. */
    return log->relayed && !pos.cached ? (struct store_position){.cached = true} : pos;
}

struct store_position hub_log_feed_position(const struct hub_feeds *feeds,
                                            const struct hub_log *log, struct dun_slice channel,
                                            uint64_t epoch, struct feed_state *source)
{
    struct store_position pos = store_position(log->store, log->group, channel);
    const struct hub_feeds *f = feeds;
    struct feed_state at;
    if (source != NULL) *source = (struct feed_state){0};
    bool known = pos.seq != 0 || pos.moved_seq != 0 || pos.stray_seq != 0;
    if (DUN_MUTATE(MUTATION_IGNORE_EPOCH)) epoch = 0;
    if (!f->find(f->ctx, channel, known ? pos.epoch : epoch, &at))
        return (struct store_position){0};
    bool outdated = known && at.epoch != pos.epoch;
    if (outdated && !f->find(f->ctx, channel, epoch, &at)) return (struct store_position){0};
    if (at.unsure && !DUN_MUTATE(MUTATION_PLACE_EARLY)) return (struct store_position){0};
    if (source != NULL) *source = at;
    struct feed_state guess = {0};
    if (pos.epoch == at.epoch && pos.stray_seq != 0 && f->find(f->ctx, channel, 0, &guess)) {
        pos.guess_epoch = guess.epoch;
        pos.guess_from = guess.from;
    }
    if (pos.epoch == at.epoch && pos.seq > at.from) {
        if (pos.seq < at.position) pos.seq = at.position;
        return pos;
    }
    /* The store has nothing of the part that was read, unless it has forgotten the channel. */
    uint64_t forgotten = pos.seq == 0 ? store_forgotten(log->store, log->group, at.epoch) : 0;
    if (forgotten > at.position) forgotten = at.position;
    bool evicted = forgotten > at.from;
    uint64_t moved_seq = pos.epoch == at.epoch ? pos.moved_seq : 0;
    return (struct store_position){.epoch = at.epoch,
                                   .seq = at.position,
                                   .first_seq = (evicted ? forgotten : at.from) + 1,
                                   .evicted = evicted,
                                   .moved_seq = moved_seq < at.position ? moved_seq : at.position,
                                   .stray_seq = pos.epoch == at.epoch ? pos.stray_seq : 0,
                                   .guess_epoch = pos.guess_epoch,
                                   .guess_from = pos.guess_from};
}

uint64_t hub_log_end(const struct store_position *pos, const struct feed_state *source)
{
    return source->end > pos->seq && !DUN_MUTATE(MUTATION_HISTORY_IS_LIVE) ? source->end : pos->seq;
}

bool hub_log_guessed_wrong(uint64_t epoch, uint64_t seq, const struct store_position *pos)
{
    /* Before guess_from, the channel may have had messages there that this peer has not read. */
    return pos->guess_epoch != 0 && pos->epoch != epoch && pos->guess_epoch == epoch &&
           seq >= pos->guess_from;
}

bool hub_log_can_backfill(const struct hub *h, const struct hub_log *log,
                          const struct feed_state *source)
{
    return log->relayed || (source->positions && h->ops.feeds->refill != NULL);
}

/* The store of the feeds, or an edge's cache, keeps a channel's old log until the channel has a
 * message in @epoch. */
static bool is_outdated(const struct hub_log *log, struct dun_slice channel, uint64_t epoch)
{
    return hub_log_is_sparse(log) && store_position(log->store, log->group, channel).epoch != epoch;
}

dun_err hub_log_read(const struct hub_log *log, struct dun_slice channel, uint64_t epoch,
                     uint64_t after_seq, struct store_msg **out, uint32_t max, uint32_t *count)
{
    *count = 0;
    if (is_outdated(log, channel, epoch)) return DUN_OK;
    return store_read(log->store, log->group, channel, after_seq, out, max, count);
}

uint32_t hub_log_read_until(const struct hub_log *log, struct dun_slice channel, uint64_t epoch,
                            uint64_t last_seq, struct store_msg **out, uint32_t max)
{
    if (is_outdated(log, channel, epoch)) return 0;
    return store_read_until(log->store, log->group, channel, last_seq, out, max);
}

bool hub_log_is_idle(const struct hub_log *log, struct dun_slice channel, uint64_t seq,
                     const struct store_position *pos)
{
    if (!log->fed || seq + 1 < pos->first_seq || seq < pos->moved_seq) return false;
    struct store_position stored = store_position(log->store, log->group, channel);
    return stored.epoch != pos->epoch || stored.seq <= seq;
}

uint64_t hub_log_doubt(const struct hub *h, const struct hub_log *log, struct dun_slice channel,
                       struct dun_slice epoch)
{
    const struct hub_feeds *f = h->ops.feeds;
    struct feed_state at;
    uint64_t theirs;
    if (!log->fed || !sub_epoch_parse(epoch, &theirs) || !f->find(f->ctx, channel, theirs, &at))
        return 0;
    return at.epoch == theirs ? 0 : f->confirm(f->ctx);
}

bool hub_log_confirmed(const struct hub *h, struct dun_slice channel, uint64_t question)
{
    const struct hub_feeds *f = h->ops.feeds;
    struct feed_state at;
    /* Without a majority, this peer does not learn of a new epoch that the others agree on. */
    return question == 0 ||
           (!h->stale && f->find(f->ctx, channel, 0, &at) && at.confirmed >= question);
}

bool hub_log_exists(const struct hub *h, const struct hub_log *log, struct dun_slice channel,
                    bool *positions)
{
    const struct hub_feeds *f = h->ops.feeds;
    struct feed_state at;
    *positions = true;
    if (!hub_log_is_sparse(log)) return true;
    if (!f->find(f->ctx, channel, 0, &at)) return false;
    *positions = at.positions;
    return true;
}

bool hub_log_has_history(const struct hub *h, const struct hub_namespace *ns,
                         struct dun_slice channel)
{
    struct hub_log log = hub_log_of(h, ns, channel);
    bool positions;
    return hub_namespace_has_history(ns) && hub_log_exists(h, &log, channel, &positions) &&
           positions;
}
