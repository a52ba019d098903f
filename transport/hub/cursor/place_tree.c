/* transport/hub/cursor/place_tree.c: see the header. Each step either ends the subscribe with a reply, or
 * names the step that follows its wait. */
#include "transport/hub/cursor/resume_tree.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "store/pattern.h"
#include "store/tree_rules.h"
#include "transport/hub/conn/flow.h"
#include "transport/hub/cursor/backfill.h"
#include "transport/hub/cursor/resume_reply.h"
#include "transport/hub/cursor/round.h"
#include "transport/hub/log/epoch.h"
#include "transport/hub/log/log.h"
#include "transport/hub/log/quota.h"
#include "transport/hub/log/wait.h"

struct subscribe {
    struct waiter waiter;
    struct sub *sub;
    struct log_query query; /* with the client's position, if it is well-formed */
    bool recover, skips_values;
    void (*next)(struct subscribe *sb, const struct log_page *page); /* after the wait */
    uint64_t epoch, head; /* of the tree, after the sync */
    uint64_t floor;       /* the client can have had no later message */
    struct sub_gap gap;
};

/* ---- replies ---- */

static void fail(struct subscribe *sb, dun_err e)
{
    struct sub *sub = sb->sub;
    /* The peer is fine, so the client keeps its connection and tries this channel again. */
    if (e != DUN_E_UNREADY || sub_is_beside_feeds(sub)) e = DUN_E_IO;
    if (sub_is_beside_feeds(sub)) sub->owner->unserved = true;
    sub_drop_pager(sub);
    sub_reply(sub, sb->recover, &(struct sub_start){.err = e});
}

/* The client goes on after @seq, which is 0 during a round. */
static void begin_after(struct subscribe *sb, uint64_t seq)
{
    struct sub *sub = sb->sub;
    bool recovered = sb->recover && sb->gap.reason == HUB_GAP_NONE;
    struct sub_start st = {
        .epoch = sb->epoch, .top = sb->head, .from = seq, .recovered = recovered, .gap = sb->gap};
    sub_skip_to(sub, sb->epoch, seq);
    /* The log may have got more while the subscribe waited. */
    sub_fall_behind(sub);
    if (backfill_of(sub) != NULL || (sb->recover && seq < sb->head)) flow_begin(sub->owner, 0);
    sub_reply(sub, sb->recover, &st);
}

static void wait_then(struct subscribe *sb, dun_err begun,
                      void (*next)(struct subscribe *sb, const struct log_page *page))
{
    sb->next = next;
    if (begun != DUN_OK) fail(sb, begun);
}

/* ---- (4) values ---- */

static void after_values(struct subscribe *sb, const struct log_page *page)
{
    enum round_start start = round_start_of(sb->sub);
    (void)page;
    if (start == ROUND_FAILED) {
        fail(sb, DUN_E_IO);
        return;
    }
    if (start == ROUND_EMPTY) sub_drop_pager(sb->sub);
    /* A pattern goes on right after its gap, with all that the tree still has. But that would be lost
     * too while the client reads the values. */
    bool keeps_rest =
        start == ROUND_EMPTY && sb->gap.reason != HUB_GAP_NONE && pattern_is(sb->query.channel);
    if (!keeps_rest && sb->gap.reason != HUB_GAP_NONE) sb->gap.to = sb->head;
    if (start == ROUND_HAS_VALUES && rules_values_precede_position())
        begin_after(sb, 0);
    else
        begin_after(sb, keeps_rest ? sb->gap.to : sb->head);
}

static void begin_values(struct subscribe *sb)
{
    sub_drop_pager(sb->sub);
    wait_then(sb, round_begin_values(sb->sub, sb->epoch, sb->head) ? DUN_OK : DUN_E_IO,
              after_values);
}

static void tell_gap(struct subscribe *sb, enum hub_gap reason, uint64_t from, uint64_t to)
{
    if (to > sb->head) sb->head = to;
    sb->gap = (struct sub_gap){reason, from, to, sb->epoch};
    begin_values(sb);
}

/* ---- (3) the client's position ---- */

/* Nothing is lost. @missed: a message follows the client's position. */
static void go_on(struct subscribe *sb, bool missed)
{
    struct sub *sub = sb->sub;
    if (missed && !sub->recoverable) {
        tell_gap(sb, HUB_GAP_NOT_ALLOWED, sb->query.seq + 1, sb->head);
        return;
    }
    if (sub->conflated) {
        sub_drop_pager(sub);
        round_set_floor(sub,
                        sb->floor); /* it may have left another peer in the middle of a round */
    }
    begin_after(sb, sb->query.seq);
}

static void after_backfill(struct subscribe *sb, const struct log_page *page)
{
    const struct backfill *b = backfill_of(sb->sub);
    (void)page;
    if (b->gone > sb->query.seq)
        tell_gap(sb, b->reason, sb->query.seq + 1, b->gone);
    else if (backfill_covers(b, sb->query.seq))
        go_on(sb, b->pager.pages->at < b->pager.pages->count);
    else
        fail(sb, DUN_E_IO);
}

static void after_check(struct subscribe *sb, const struct log_page *page)
{
    const struct store_position *pos = &page->position;
    if (pos->epoch != sb->epoch)
        fail(sb, DUN_E_IO);
    else if (pos->first_seq > sb->query.seq + 1)
        tell_gap(sb, sub_gap_reason(pos), sb->query.seq + 1, pos->first_seq - 1);
    else
        go_on(sb, true);
}

static void begin_walk(struct subscribe *sb)
{
    struct sub *sub = sb->sub;
    struct hub *h = sub->owner->hub;
    const struct hub_channel *c = sub->channel;
    if (sub->conflated && sub->recoverable) {
        struct log_range check = {.epoch = sb->epoch,
                                  .after = sb->query.seq,
                                  .last = sb->head,
                                  .from_source = true,
                                  .round = LOG_ROUND_NEWEST};
        wait_then(sb, hub_log_fetch(h, sub->owner, &sb->waiter, &c->log, sb->query.channel, &check),
                  after_check);
        return;
    }
    wait_then(sb, backfill_ask(sub, sb->epoch, sb->query.seq) ? DUN_OK : DUN_E_IO, after_backfill);
}

/* Returns the verdict on the client's position, and sets *@missed if the log has a message after it. */
static enum log_verdict read_log(struct subscribe *sb, struct log_span *span, bool *missed)
{
    const struct hub *h = sb->sub->owner->hub;
    const struct log_source *source = sb->sub->channel->log.source;
    struct log_query q = sb->query;
    struct store_msg *next = NULL;
    q.trust = LOG_PLACED;
    h->ops.log_lock(h->ops.ctx, q.group);
    enum log_verdict verdict =
        h->ops.readable(h->ops.ctx) ? source->ops->locate(source, &q, span) : LOG_RETRY;
    struct log_range one = {
        .epoch = span->pos.epoch, .after = q.seq, .last = UINT64_MAX, .count_max = 1};
    *missed =
        verdict == LOG_HELD && q.has_position && source->ops->read(source, &q, &one, &next) != 0;
    h->ops.log_unlock(h->ops.ctx, q.group);
    store_msg_unref(next);
    return verdict;
}

/* @page is the voter's word at an edge. The cache does not see the tree move past other channels. */
static void after_sync(struct subscribe *sb, const struct log_page *page)
{
    const struct log_query *q = &sb->query;
    struct log_span span = {0};
    bool missed;
    enum log_verdict verdict = read_log(sb, &span, &missed);
    if (verdict == LOG_RETRY || (page != NULL && page->position.epoch != span.pos.epoch)) {
        fail(sb, DUN_E_IO);
        return;
    }
    sb->epoch = span.pos.epoch;
    sb->head = log_end(&span.pos);
    /* Without a sync, another worker may have been ahead of this one. */
    sb->floor = sb->next == after_sync ? span.pos.seq : sb->head;
    if (page != NULL && page->position.seq > sb->head) sb->head = page->position.seq;
    if (!sb->recover && sb->skips_values)
        begin_after(sb, sb->head);
    else if (!sb->recover)
        begin_values(sb);
    else if (q->has_position && span.loss == LOG_OTHER_EPOCH)
        tell_gap(sb, HUB_GAP_EPOCH_CHANGED, 1, sb->head);
    else if (!q->has_position || q->seq == 0 || q->seq > sb->head)
        tell_gap(sb, HUB_GAP_UNKNOWN_POSITION, 1, sb->head);
    else if (verdict == LOG_FETCH_FIRST)
        begin_walk(sb);
    else
        go_on(sb, missed);
}

/* ---- (1) and (2) ---- */

static void after_open(struct subscribe *sb, const struct log_page *page)
{
    static const struct log_range current = {.last = UINT64_MAX, .current = true};
    struct session *s = sb->sub->owner;
    const struct hub_channel *c = sb->sub->channel;
    struct log_span span;
    (void)page;
    if (c->opening)
        wait_then(sb, hub_channel_await(s, c, &sb->waiter), after_open);
    else if (c->log.source->syncs_by_fetch && sb->query.needs_current)
        wait_then(sb,
                  wait_for_page(s->hub, s, &sb->waiter, c->log.source, sb->query.channel, &current),
                  after_sync);
    else if (hub_log_locate(s->hub, &c->log, &sb->query, &span) == LOG_SYNC_FIRST)
        wait_then(sb, wait_for_sync(s, &sb->waiter, c->log.source, &sb->query), after_sync);
    else
        after_sync(sb, NULL);
}

static void on_waited(struct waiter *w, bool ok, const struct log_page *page)
{
    struct subscribe *sb = DUN_CONTAINER(w, struct subscribe, waiter);
    if (sb->sub->owner->phase != SESSION_OPEN) return; /* closing the session frees @sb */
    if (ok)
        sb->next(sb, page);
    else
        fail(sb, hub_log_is_late(sb->sub->owner->hub, &sb->sub->channel->log) ? DUN_E_IO
                                                                              : DUN_E_UNREADY);
}

/* No hub_resync() follows a snapshot that the peer has read from its disk at its start. */
static void resync_group(struct hub *h, uint32_t group)
{
    bool groups[DUN_GROUPS_MAX] = {0};
    groups[group] = true;
    hub_resync(h, groups);
}

void resume_tree(struct sub *sub, const struct sub_resume *r)
{
    const struct hub_channel *c = sub->channel;
    struct subscribe *sb = dun_malloc(sizeof *sb);
    uint64_t epoch = 0;
    bool has_epoch = r->recover && sub_epoch_parse(r->epoch, &epoch);
    *sb = (struct subscribe){
        .waiter.done = on_waited,
        .sub = sub,
        .query = {.channel = hub_channel_name(c),
                  .group = c->log.group,
                  .has_position = has_epoch || (r->recover && r->epoch.len == 0),
                  .epoch = has_epoch && epoch == 0 ? UINT64_MAX : epoch, /* 0 would match any */
                  .seq = r->seq,
                  .needs_current = rules_round_needs_barrier()},
        .recover = r->recover,
        .skips_values = r->skips_values};
    sub_extra(sub)->parked = &sb->waiter;
    sub->resumed = has_epoch;
    if (hub_log_has_skipped(sub->owner->hub, &c->log)) resync_group(sub->owner->hub, c->log.group);
    if (c->sub_count == 1 && pattern_is(hub_channel_name(c)))
        quota_pattern_opened(sub->owner, c->ns, r->recover);
    after_open(sb, NULL);
}
