/* transport/hub/cursor/sub.c: a subscription is a cursor.
 * Why: the log of the channel is the send queue of every subscriber. A slow one costs no memory,
 * and a resume after a reconnect is the same read as catching up.
 * (1) seq is the last message that was added to the client's output, in epoch.
 * (2) The cursor is placed (subscribe.c) after the subscription is registered, by this peer's own
 *     log, so a message that is committed meanwhile is either before the cursor or offered. A
 *     position that the log cannot place waits for a read barrier (wait.h).
 * (3) A channel without history has no log. Its messages wait in the output, up to
 *     session_out_room(); then the client is too slow (HUB_CLOSE_SLOW).
 * (4) If this peer has missed messages and no gap can say so, the subscription ends.
 * (5) A conflated cursor skips messages only on its way to a newer one. */
#include "transport/hub/cursor/cursor.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "transport/hub/cursor/order.h"
#include "transport/hub/cursor/parts.h"
#include "transport/hub/log/log.h"

enum { SCAN_MAX = 32 /* cursors that cost less to compare than to hash a name */ };

static const struct sub_extra no_extra;

struct sub_extra *sub_extra(struct sub *sub)
{
    if (sub->extra == &no_extra) sub->own_extra = dun_calloc(1, sizeof *sub->own_extra);
    return sub->own_extra;
}

static void sub_trim_extra(struct sub *sub)
{
    if (sub->extra == &no_extra || memcmp(sub->extra, &no_extra, sizeof no_extra) != 0) return;
    dun_free(sub->own_extra);
    sub->extra = &no_extra;
}

void sub_unpark(struct sub *sub)
{
    if (sub->extra->parked == NULL) return;
    wait_leave(sub->extra->parked);
    dun_free(sub->extra->parked);
    sub_extra(sub)->parked = NULL;
    sub_trim_extra(sub);
}

static void free_pager(struct sub *sub)
{
    if (sub->extra->pager == NULL) return;
    pager_destroy(sub->extra->pager);
    sub_extra(sub)->pager = NULL;
    sub_trim_extra(sub);
}

void sub_drop_pager(struct sub *sub)
{
    DUN_ASSERT(sub->state == CURSOR_PLACING);
    free_pager(sub);
}

/* ---- the state ---- */

#define TO(state) (1U << CURSOR_##state)
static const uint8_t legal_moves[] = {
    [CURSOR_PLACING] = TO(VALUES) | TO(PAGES) | TO(LOG) | TO(LIVE) | TO(PARTS),
    [CURSOR_VALUES] = TO(LOG) | TO(LIVE) | TO(PARTS),
    /* A part is placed anew if another part has a gap. */
    [CURSOR_PAGES] = TO(LOG) | TO(LIVE) | TO(PLACING),
    [CURSOR_LOG] = TO(VALUES) | TO(PAGES) | TO(LIVE) | TO(PLACING),
    [CURSOR_LIVE] = TO(LOG),
    [CURSOR_PARTS] = 0,
};
#undef TO

void sub_check(const struct sub *sub)
{
    const struct hub_pages *pages = &sub->owner->hub->pages;
    const struct sub_extra *x = sub->extra;
    const struct pages_budget *budget = x->pager == NULL ? NULL : x->pager->budget;
    const struct sub *whole = x->parts == NULL ? NULL : x->parts->whole;
    DUN_ASSERT(!sub->owed.conflated || (sub->owed.numbers && x->filter == NULL));
    DUN_ASSERT(sub->owed.dense !=
               sub->channel->log.source->sparse); /* whichever source it has now */
    DUN_ASSERT(sub->owed.gaps || !sub->positioned);
    DUN_ASSERT(sub->owed.conflated || !sub->had_turn);
    DUN_ASSERT(sub->channel->is_part == (whole != NULL && whole != sub));
    if (sub->state == CURSOR_PLACING) {
        DUN_ASSERT(whole == NULL || whole->state == CURSOR_PLACING);
        DUN_ASSERT(x->pager == NULL || x->parked != NULL);
        DUN_ASSERT(!sub->based && !sub->paused);
        return;
    }
    DUN_ASSERT(x->parked == NULL);
    DUN_ASSERT((sub->state == CURSOR_VALUES) == (budget == &pages->rounds));
    DUN_ASSERT((sub->state == CURSOR_PAGES) == (budget == &pages->backfills));
    DUN_ASSERT(sub->state == CURSOR_VALUES || (sub->state == CURSOR_PARTS) == (whole == sub));
    /* No part may send before the reply and the round of its whole. */
    DUN_ASSERT(sub->state != CURSOR_LIVE || whole == NULL || whole->state == CURSOR_PARTS);
}

void sub_set_state(struct sub *sub, enum cursor_state next)
{
    DUN_ASSERT(next == sub->state || (legal_moves[sub->state] >> next & 1) != 0);
    sub->state = (uint8_t)next;
    if (next != CURSOR_VALUES && next != CURSOR_PAGES) free_pager(sub);
    sub_check(sub);
}

void sub_lag(struct sub *sub)
{
    if (sub_is_ordered(sub)) sub->owner->proto->order->due(sub);
    hub_lag(sub->owner);
}

void sub_fall_behind(struct sub *sub)
{
    if (sub->state == CURSOR_PLACING) return;
    if (sub->state == CURSOR_LIVE) sub_set_state(sub, CURSOR_LOG);
    if (sub->state == CURSOR_VALUES) sub->extra->pager->news = true;
    sub_lag(sub);
}

void sub_paged(struct sub *sub)
{
    DUN_ASSERT(sub->extra->pager != NULL && !wait_is_pending(&sub->extra->pager->waiter));
    struct waiter *subscribe = sub->extra->parked;
    if (subscribe != NULL)
        subscribe->done(subscribe, true, NULL);
    else
        sub_lag(sub);
}

/* ---- life ---- */

void sub_reload(struct sub *sub)
{
    const struct hub_channel *c = sub->channel;
    sub->owed.newest = !c->is_part && (sub->owed.conflated || c->ns->force_recovery_mode != 0);
    sub->owed.value = sub->owed.conflated || c->ns->last_value;
}

void sub_stop_joins(struct sub *sub)
{
    sub->joins = sub->joins_by_options = false;
    dun_list_remove(&sub->in_channel);
    dun_list_prepend(&sub->channel->subs, &sub->in_channel);
}

static void settle_owed(struct sub *sub, bool history)
{
    const struct hub_channel *c = sub->channel;
    DUN_ASSERT(sub->state == CURSOR_PLACING && sub->extra->parked == NULL);
    /* The newest message may not pass a filter. */
    bool conflated =
        history && c->ns->conflation_ms != 0 && sub->extra->filter == NULL && !c->has_parts;
    sub->owed = (struct sub_owed){.numbers = history || c->is_part,
                                  .gaps = sub->positioned,
                                  .dense = !c->log.source->sparse,
                                  .moves = c->log.source->fed,
                                  .restart = c->has_rounds,
                                  .conflated = conflated,
                                  .batches = conflated && c->has_rounds};
    sub_reload(sub);
}

void sub_set_delivery(struct sub *sub, struct dun_slice filter, const struct hub_encoding *encoding)
{
    if (filter.len > 0) dun_blob_set(&sub_extra(sub)->filter, filter);
    if (filter.len > 0) settle_owed(sub, sub->owed.numbers);
    if (encoding != NULL) sub_extra(sub)->encoding = encoding;
}

void sub_renew(struct sub *sub, const struct sub_options *o)
{
    sub->by_options = o->by_options;
    if (sub->extra == &no_extra && o->expires_s == 0 && o->chan_info.len == 0) return;
    sub_extra(sub)->expires_s = o->expires_s;
    dun_blob_set(&sub_extra(sub)->chan_info, o->chan_info);
    sub_trim_extra(sub);
}

void sub_drop_data(struct sub *sub)
{
    if (sub->extra->data == NULL) return;
    dun_blob_set(&sub_extra(sub)->data, dun_slice("", 0));
    sub_trim_extra(sub);
}

struct sub *sub_find(const struct session *s, struct dun_slice channel)
{
    /* A session may have thousands of cursors, and then the channel's list is usually the shorter one. */
    const struct hub_channel *c = s->sub_count > SCAN_MAX ? hub_find(s->hub, channel) : NULL;
    if (s->sub_count > SCAN_MAX && (c == NULL || (c->sub_count < s->sub_count && !c->is_part))) {
        struct sub *sub = sub_first_in(c);
        while (sub != NULL && sub->owner != s)
            sub = sub_next_in_channel(sub);
        return sub;
    }
    for (struct sub *sub = sub_first(s); sub != NULL; sub = sub_next(sub))
        if (dun_slice_eq(hub_channel_name(sub->channel), channel)) return sub;
    return NULL;
}

bool sub_any_in(const struct session *s, bool feed)
{
    for (const struct sub *sub = sub_first(s); sub != NULL; sub = sub_next(sub))
        if (sub->channel->log.source->fed == feed) return true;
    return false;
}

bool sub_any_behind(const struct session *s)
{
    if (s->proto->order != NULL) return sub_first(s) != NULL;
    for (const struct sub *sub = sub_first(s); sub != NULL; sub = sub_next(sub))
        if (sub_is_behind(sub)) return true;
    return false;
}

bool sub_state_fits(const struct session *s, size_t filter, size_t info, const struct sub *renewed)
{
    if (filter + info == 0) return true;
    for (const struct sub *sub = sub_first(s); sub != NULL; sub = sub_next(sub)) {
        filter += dun_blob_text(sub->extra->filter).len;
        if (sub != renewed) info += dun_blob_text(sub->extra->chan_info).len;
    }
    return filter <= SUB_FILTERS_MAX && info <= SUB_INFOS_MAX;
}

enum { ISSUED_MASK = (1 << SUB_ISSUED_BITS) - 1 };

void sub_set_issued_s(struct sub *sub, uint64_t issued_s)
{
    sub->issued_s = issued_s & ISSUED_MASK;
}

uint64_t sub_issued_s(const struct sub *sub)
{
    uint64_t now_s = sub->owner->hub->wall_ms / 1000;
    uint64_t age_s = (now_s - sub->issued_s) & ISSUED_MASK;
    return sub->issued_s == 0 || age_s > now_s ? 0 : now_s - age_s;
}

struct sub *sub_create(struct session *s, struct dun_slice channel, const struct hub_namespace *ns,
                       const struct sub_options *o)
{
    struct hub *h = s->hub;
    struct hub_channel *c = hub_channel(s, channel, ns);
    if (c == NULL) return NULL;
    struct sub *sub = dun_calloc(1, sizeof *sub);
    sub->owner = s;
    sub->channel = c;
    sub->recoverable = o->recoverable;
    sub->positioned = o->positioned;
    if (c->history && ns->conflation_ms != 0 && h->ops.limit_unsent != NULL)
        h->ops.limit_unsent(s, CONFLATE_UNSENT_MAX);
    sub->listed = o->listed;
    sub->announced = o->announced;
    sub->joins = o->joins;
    sub->joins_by_options = o->joins_by_options;
    sub->deletions = o->deletions;
    sub_set_issued_s(sub, o->issued_s);
    sub->extra = &no_extra;
    settle_owed(sub, c->history);
    sub_renew(sub, o);
    if (o->data.len > 0) dun_blob_set(&sub_extra(sub)->data, o->data);
    sub->next = s->subs;
    if (sub->next != NULL) sub->next->previous = sub;
    s->subs = sub;
    s->sub_count++;
    order_count(sub, true);
    if (sub->joins) { /* see sub_first_with_joins() */
        dun_list_append(&c->subs, &sub->in_channel);
    } else {
        dun_list_prepend(&c->subs, &sub->in_channel);
    }
    c->sub_count++;
    h->channels.sub_count++;
    return sub;
}

bool sub_add_part(struct sub *whole, struct dun_slice name)
{
    struct parts *p = whole->extra->parts;
    DUN_ASSERT(whole->state == CURSOR_PLACING && p->count < PARTS_MAX);
    struct hub_channel *c = hub_channel(whole->owner, name, whole->channel->ns);
    if (c == NULL) return false;
    struct sub *part = p->at[p->count++] = dun_malloc(sizeof *part);
    *part = (struct sub){.owner = whole->owner,
                         .channel = c,
                         .extra = &no_extra,
                         .recoverable = whole->recoverable,
                         .positioned = whole->positioned};
    sub_extra(part)->parts = p;
    if (whole->extra->filter != NULL) sub_extra(part)->filter = dun_blob_ref(whole->extra->filter);
    settle_owed(part, whole->owed.numbers);
    dun_list_prepend(&c->subs, &part->in_channel);
    c->sub_count++;
    return true;
}

static void destroy_cursor(struct sub *sub)
{
    dun_list_remove(&sub->in_channel);
    sub->channel->sub_count--;
    sub_unpark(sub);
    free_pager(sub);
    hub_release(sub->owner->hub, sub->channel);
    dun_blob_unref(sub->extra->filter);
    dun_blob_unref(sub->extra->chan_info);
    dun_blob_unref(sub->extra->data);
    if (sub->extra != &no_extra) dun_free(sub->own_extra);
    dun_free(sub);
}

void sub_destroy(struct sub *sub)
{
    DUN_ASSERT(!sub->channel->is_part);
    struct parts *parts = sub->extra->parts;
    struct session *s = sub->owner;
    bool holding = s->hub->coalesce.holding;
    s->hub->coalesce.holding = false; /* its leave may go to clients that no batch will write to */
    if (sub->state != CURSOR_PLACING && s->hub->hooks.unsubscribed != NULL)
        s->hub->hooks.unsubscribed(sub);
    s->hub->coalesce.holding = holding;
    if (s->out_bytes > 0) session_mark_dirty(s); /* it may be held; see coalesce.c */
    *(sub->previous != NULL ? &sub->previous->next : &s->subs) = sub->next;
    if (sub->next != NULL) sub->next->previous = sub->previous;
    s->sub_count--;
    order_count(sub, false);
    s->hub->channels.sub_count--;
    while (parts != NULL && parts->count != 0)
        destroy_cursor(parts->at[--parts->count]);
    dun_free(parts);
    destroy_cursor(sub);
}

void sub_identify(const struct sub *sub, char id[HUB_CLIENT_ID_MAX], struct hub_client *out)
{
    sub->owner->proto->identify(sub->owner, id, out);
    if (sub->extra->chan_info != NULL) out->chan_info = dun_blob_slice(sub->extra->chan_info);
}

void sub_reply_holds(struct sub *sub, const struct sub_start *st, bool holds)
{
    DUN_ASSERT(st->err == DUN_OK && sub->state != CURSOR_PLACING);
    sub->based =
        holds && st->count > 0 && !hub_namespace_hides(sub->channel->ns, st->msgs[st->count - 1]);
    if (holds || st->count == 0) return;
    sub->seq = st->from;
    sub_fall_behind(sub);
}

void sub_skip_to(struct sub *sub, uint64_t epoch, uint64_t seq)
{
    sub->epoch = epoch;
    sub->seq = seq;
    sub->based = false;
}

void sub_skip_gap(struct sub *sub, const struct sub_gap *gap)
{
    sub_skip_to(sub, gap->epoch, gap->to);
}

struct log_query sub_query(const struct sub *sub)
{
    struct log_query q = hub_log_query(&sub->channel->log, hub_channel_name(sub->channel));
    q.has_position = true;
    q.epoch = sub->epoch;
    q.seq = sub->seq;
    return q;
}
