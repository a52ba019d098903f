/* transport/hub/cursor/subscribe.c: see the header. */
#include "transport/hub/cursor/subscribe.h"

#include "base/assert.h"
#include "transport/hub/cursor/backfill.h"
#include "transport/hub/cursor/round.h"
#include "transport/hub/log/log.h"
#include "transport/hub/log/quota.h"

/* ---- the end ---- */

static void tell_whole(struct sub *part, const struct sub_start *st)
{
    struct sub *whole = parts_whole_of(part);
    DUN_ASSERT(sub_is_placing(whole) && st->count == 0);
    struct subscribe *sb = DUN_CONTAINER(whole->extra->parked, struct subscribe, waiter);
    struct dun_list done = {0}; /* the queue may be freed or filled again meanwhile */
    part->owed.gaps = whole->owed.gaps;
    place_parts_note(sb, part, st);
    DUN_ASSERT(sb->parts->unplaced != 0);
    if (--sb->parts->unplaced == 0) dun_list_splice(&done, &sb->parts->queue);
    wait_complete_all(&done, true, NULL);
}

static void tell_protocol(struct sub *sub, bool recover, const struct sub_start *st)
{
    struct session *s = sub->owner;
    if (st->err == DUN_OK) {
        if (recover) counter_add(&s->hub->counters, COUNTER_RESUMED + st->gap.reason, 1);
        hub_log_subscribed(s->hub, sub->channel);
        if (s->hub->hooks.subscribed != NULL) s->hub->hooks.subscribed(sub);
    }
    s->proto->started(s, sub, st);
}

static enum cursor_state first_state(const struct subscribe *sb)
{
    const struct sub *sub = sb->sub;
    DUN_ASSERT(!sb->is_at_end || sub->extra->pager == NULL);
    if (sub->extra->pager != NULL) return backfill_of(sub) != NULL ? CURSOR_PAGES : CURSOR_VALUES;
    /* A part sends nothing before the reply and the round of its whole. */
    if (sub->extra->parts != NULL) return sub->channel->is_part ? CURSOR_LOG : CURSOR_PARTS;
    return sb->is_at_end ? CURSOR_LIVE : CURSOR_LOG;
}

/* Frees @sb. After an error it stays until the subscription ends, since parts may still report to it. */
static void reply(struct subscribe *sb)
{
    struct sub *sub = sb->sub;
    struct sub_start st = sb->reply;
    bool recover = sb->asked.recover;
    DUN_ASSERT(sub_is_placing(sub) && !wait_is_pending(&sb->waiter));
    st.delayed = sb->delayed;
    if (st.err == DUN_OK) {
        DUN_ASSERT(sub->epoch == st.epoch && sub->seq >= st.from);
        DUN_ASSERT(!st.recovered || st.gap.reason == HUB_GAP_NONE);
        enum cursor_state state = first_state(sb);
        sub_unpark(sub);
        sub_set_state(sub, state);
        if (state != CURSOR_LIVE) sub_lag(sub);
    } else {
        sub_drop_pager(sub);
    }
    if (sub->channel->is_part)
        tell_whole(sub, &st);
    else
        tell_protocol(sub, recover, &st);
    while (st.count > 0)
        store_msg_unref(st.msgs[--st.count]);
    dun_free(st.msgs);
}

static void fail(struct subscribe *sb, dun_err e)
{
    struct session *s = sb->sub->owner;
    /* Without a majority, this peer can still serve feeds. If the client subscribes to any, fail
     * only this subscribe: any error but DUN_E_IO would close the whole connection. */
    bool stays =
        s->hub->mode.feeds_only && !sb->sub->channel->log.source->fed && sub_any_in(s, true);
    s->unserved |= stays;
    sb->reply.err = stays ? DUN_E_IO : e;
    reply(sb);
}

/* ---- waiting ---- */

/* Unless the peer is unready, the client keeps its connection and tries this channel again. */
static dun_err as_retry(dun_err e)
{
    return e == DUN_OK || e == DUN_E_UNREADY ? e : DUN_E_IO;
}

static dun_err begin_sync(struct subscribe *sb)
{
    struct session *s = sb->sub->owner;
    const struct hub_channel *c = sb->sub->channel;
    bool has_synced = sb->waited == STEP_SYNC || sb->waited == STEP_BACKFILL;
    dun_err e = has_synced ? DUN_E_STALE : wait_for_sync(s, &sb->waiter, c->log.source, &sb->query);
    /* Whether the clients of a late log should move to another peer is decided in cluster/service.c. */
    return e != DUN_OK && (hub_namespace_is_tree(c->ns) || hub_log_is_late(s->hub, &c->log))
               ? as_retry(e)
               : e;
}

/* Returns DUN_OK if @sb now waits, and otherwise the error for its reply. */
static dun_err begin_step(struct subscribe *sb, enum subscribe_step step)
{
    struct sub *sub = sb->sub;
    struct session *s = sub->owner;
    const struct hub_log *log = &sub->channel->log;
    const struct log_range *range = &sb->range;
    struct waiter *w = &sb->waiter;
    switch (step) {
    case STEP_RETRY: return DUN_E_IO;
    case STEP_REFUSE: return DUN_E_UNREADY;
    case STEP_OPEN: return as_retry(hub_channel_await(s, sub->channel, w));
    case STEP_SYNC: return begin_sync(sb);
    case STEP_ASK:
        return as_retry(wait_for_page(s->hub, s, w, log->source, sb->query.channel, range));
    case STEP_PAGE: return as_retry(hub_log_fetch(s->hub, s, w, log, sb->query.channel, range));
    case STEP_BACKFILL: return backfill_ask(sub, range->epoch, range->after) ? DUN_OK : DUN_E_IO;
    case STEP_VALUES: return round_begin_values(sub, range->epoch, range->last) ? DUN_OK : DUN_E_IO;
    /* The parts count as one command, and a worker sends barriers only while a session waits. */
    case STEP_PARTS: return as_retry(wait_in_queue(s, w, &sb->parts->queue, 0));
    case STEP_BEGIN:
    case STEP_REPLY: break;
    }
    DUN_UNREACHABLE();
}

static void take_step(struct subscribe *sb, enum subscribe_step step)
{
    dun_err e = step == STEP_REPLY ? DUN_OK : begin_step(sb, step);
    sb->waited = step;
    if (e != DUN_OK)
        fail(sb, e);
    else if (step == STEP_REPLY)
        reply(sb);
    else
        sb->delayed = true;
}

static void go_on(struct waiter *w, bool ok, const struct log_page *page);

static struct subscribe *park(struct sub *sub, const struct sub_resume *r)
{
    const struct hub_channel *c = sub->channel;
    DUN_ASSERT(sub_is_placing(sub) && sub->extra->parked == NULL && sub->extra->pager == NULL);
    struct subscribe *sb = dun_calloc(1, sizeof *sb + (c->has_parts ? sizeof *sb->parts : 0));
    sb->waiter = (struct waiter){.done = go_on, .uncharged = c->is_part};
    sb->sub = sub;
    sb->asked = *r;
    sb->query =
        (struct log_query){.channel = hub_channel_name(c), .group = c->log.group, .seq = r->seq};
    sub_extra(sub)->parked = &sb->waiter;
    return sb;
}

/* Returns true if all parts were placed at once. */
static bool start_parts(struct subscribe *sb)
{
    const struct parts *p = sb->sub->extra->parts;
    DUN_ASSERT(sb->parts->unplaced == 0 && p->count != 0);
    sb->waited = STEP_PARTS;
    sb->parts->unplaced = p->count;
    for (uint32_t i = 0; i < p->count; i++) {
        char epoch[SUB_EPOCH_MAX];
        struct sub_resume r = place_parts_position(sb, i, epoch);
        sub_set_state(p->at[i], CURSOR_PLACING);
        struct subscribe *part = park(p->at[i], &r);
        take_step(part, place_channel(part, NULL));
    }
    return sb->parts->unplaced == 0;
}

static enum subscribe_step next_step(struct subscribe *sb, const struct log_page *page)
{
    if (hub_namespace_is_tree(sb->sub->channel->ns)) return place_tree(sb, page);
    if (!sb->sub->channel->has_parts) return place_channel(sb, page);
    enum subscribe_step step = place_parts(sb, page);
    while (step == STEP_PARTS && start_parts(sb))
        step = place_parts(sb, NULL);
    return step;
}

static void go_on(struct waiter *w, bool ok, const struct log_page *page)
{
    struct subscribe *sb = DUN_CONTAINER(w, struct subscribe, waiter);
    DUN_ASSERT(sb->waited >= STEP_OPEN && sb->sub->extra->parked == w);
    if (sb->sub->owner->phase != SESSION_OPEN) return; /* closing the session frees @sb */
    sb->wait_failed = !ok;
    take_step(sb, next_step(sb, page));
}

void sub_start(struct sub *sub, const struct sub_resume *r)
{
    const struct hub_channel *c = sub->channel;
    DUN_ASSERT(sub->owner->encoding != NULL);
    struct subscribe *sb = park(sub, r);
    sub->polls = r->polls;
    if (c->sub_count == 1 && hub_is_pattern(c->ns, hub_channel_name(c)))
        quota_pattern_opened(sub->owner, c->ns, r->recover || r->by_server);
    take_step(sb, next_step(sb, NULL));
}
