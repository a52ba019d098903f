/* transport/hub/cursor/idle.c: moves idle cursors in a sparse log past the messages of other
 * channels.
 * Why: an old offset looks like a loss once a tree has dropped such a channel. In a feed, the next
 * peer would have to read all that lies after it. */
#include "transport/hub/cursor/idle.h"

#include "store/feed_rules.h"
#include "transport/hub/cursor/parts.h"
#include "transport/hub/log/log.h"
#include "transport/hub/log/wait.h"

enum { ASKS_PER_LIFETIME = 4 };

/* An edge's cache does not see a log move past other channels, so the edge asks its voter. */
struct question {
    struct waiter waiter;
    size_t len;
    uint8_t channel[];
};

static bool sees_whole_log(const struct sub *sub)
{
    const struct log_source *source = sub->channel->log.source;
    return source->standalone || source == &sub->owner->hub->sources.trees.log;
}

static void advance_cursor(struct sub *sub)
{
    if (sub->state != CURSOR_LIVE || !sees_whole_log(sub)) return;
    struct log_query q = sub_query(sub);
    struct log_span span;
    bool held = hub_log_locate(sub->owner->hub, &sub->channel->log, &q, &span) == LOG_HELD;
    if (held && span.next > sub->seq) sub_skip_to(sub, sub->epoch, span.next);
    if (!RULE(IDLE_POSITION_WAITS) && span.pos.epoch == sub->epoch && span.pos.seq > sub->seq)
        sub_skip_to(sub, sub->epoch, span.pos.seq);
}

uint64_t sub_offset_lifetime_ms(const struct sub *sub)
{
    const struct hub_channel *c = sub->channel;
    if (!hub_namespace_is_tree(c->ns) || sub->state != CURSOR_LIVE || !sub->recoverable ||
        !c->history)
        return 0;
    return store_namespace_idle_ms(&c->ns->store);
}

static bool follows_voter(const struct sub *sub)
{
    return !sees_whole_log(sub) && sub_offset_lifetime_ms(sub) != 0 && !sub_is_ordered(sub);
}

/* The cache has all matches up to @top, so a cursor that has passed them can go there. */
static void advance_channel(struct hub *h, struct hub_channel *c, const struct store_position *top)
{
    struct log_query q = hub_log_query(&c->log, hub_channel_name(c));
    struct log_span span;
    if (hub_log_locate(h, &c->log, &q, &span) != LOG_HELD || span.pos.epoch != top->epoch) return;
    DUN_LIST_EACH (sub, &c->subs, struct sub, in_channel)
        if (follows_voter(sub) && sub->epoch == top->epoch && sub->seq >= span.pos.seq &&
            sub->seq < top->seq)
            sub_skip_to(sub, top->epoch, top->seq);
}

static void on_position(struct waiter *w, bool ok, const struct log_page *page)
{
    struct question *q = DUN_CONTAINER(w, struct question, waiter);
    struct hub_channel *c = hub_find(w->hub, dun_slice(q->channel, q->len));
    if (ok && page->position.complete && c != nullptr && !c->opening)
        advance_channel(w->hub, c, &page->position);
    dun_free(q);
}

/* The answer moves all idle cursors of the channel, and their next ping tells the clients. */
static void ask_voter(struct sub *sub)
{
    static const struct log_range position = {.last = UINT64_MAX, .current = true};
    struct hub *h = sub->owner->hub;
    struct hub_channel *c = sub->channel;
    uint16_t period = (uint16_t)(h->now_ms * ASKS_PER_LIFETIME / sub_offset_lifetime_ms(sub));
    if (c->asked_period == period) return;
    c->asked_period = period;
    struct question *q = dun_malloc(sizeof *q + c->name_len);
    *q = (struct question){.waiter.done = on_position, .len = c->name_len};
    memcpy(q->channel, c->name, c->name_len);
    if (wait_for_page(h, nullptr, &q->waiter, c->log.source, hub_channel_name(c), &position) !=
        DUN_OK)
        dun_free(q);
}

bool sub_advance(struct sub *sub)
{
    advance_cursor(sub);
    return sees_whole_log(sub);
}

void idle_advance_parts(struct parts *p)
{
    p->advanced_ms = p->whole->owner->hub->now_ms;
    for (uint32_t i = 0; i < p->count; i++)
        advance_cursor(p->at[i]);
}

bool sub_advance_idle(struct session *s)
{
    bool any = false;
    for (struct sub *sub = sub_first(s); sub != nullptr && !s->quiet; sub = sub_next(sub)) {
        if (!sub->owed.numbers || sub->state == CURSOR_PLACING) continue;
        any |= sees_whole_log(sub) || follows_voter(sub);
        if (follows_voter(sub))
            ask_voter(sub);
        else if (sub->extra->parts != nullptr && sees_whole_log(sub))
            idle_advance_parts(sub->extra->parts);
        else
            advance_cursor(sub);
    }
    return any;
}
