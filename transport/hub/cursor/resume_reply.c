/* transport/hub/cursor/resume_reply.c: see the header. */
#include "transport/hub/cursor/resume_reply.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "transport/hub/conn/flow.h"
#include "transport/hub/cursor/parts.h"
#include "transport/hub/log/log.h"

void reply_keep_first(struct sub_start *st, uint32_t keep)
{
    for (uint32_t i = keep; i < st->count; i++)
        store_msg_unref(st->msgs[i]);
    st->count = keep;
}

/* The reply ends at the byte limit, or before the first large message (large.h). The cursor sends
 * that message later, so that its encoding is shared with other clients. */
size_t reply_limit_bytes(const struct session *s, struct sub_start *st)
{
    enum { ESCAPED_MAX = DUN_CLIENT_REPLY_MAX / 4 }; /* as text for deltas, JSON may double */
    size_t room = flow_reply_room(s), bytes = 0;
    uint32_t keep = 0;
    if (room > ESCAPED_MAX) room = ESCAPED_MAX;
    while (keep < st->count && bytes + flow_bytes_of(st->msgs[keep]) <= room &&
           !large_is(st->msgs[keep]))
        bytes += flow_bytes_of(st->msgs[keep++]);
    reply_keep_first(st, keep);
    return bytes;
}

/* All replies in one turn of the worker's loop share a budget of messages, so that a reconnect
 * storm does not delay other clients. */
static uint32_t inline_max(const struct session *s)
{
    uint32_t left = s->hub->inline_left;
    if (session_unread(s)) return 0;
    return left < DUN_CLIENT_HISTORY_MAX ? left : DUN_CLIENT_HISTORY_MAX;
}

/* A hole stands for a feed's message that cannot be delivered. A cursor that meets one makes the
 * client subscribe again, so the reply must skip the hole, or the client would loop for ever. */
uint32_t reply_skip_first(const struct sub *sub, struct store_msg *const *msgs, uint32_t count,
                          struct sub_start *st)
{
    uint32_t first = 0;
    while (first < count && !log_is_hole(msgs[first]) && !sub_wants(sub, msgs[first]))
        first++;
    uint32_t end = first + log_count_while(msgs + first, count - first, true);
    if (end > 0) st->from = msgs[end - 1]->seq;
    if (end == first) return end;
    st->gap = sub_gap_at(msgs[first], msgs[end - 1]);
    st->recovered = false;
    return end;
}

/* Only a subscribe reply can report a hole (log_is_hole()) as a gap. So if the log may have holes,
 * check the first message for one even when inline_max() is 0. If a hole follows other messages,
 * the reply ends before the hole. */
void reply_read_first(const struct sub *sub, const struct log_query *q, uint64_t epoch,
                      struct sub_start *st)
{
    const struct log_source *source = sub->channel->log.source;
    uint32_t max = inline_max(sub->owner);
    struct log_range range = {.epoch = epoch,
                              .after = st->from,
                              .last = UINT64_MAX,
                              .count_max = max == 0 && source->sparse ? 1 : max};
    if (range.count_max == 0) return;
    st->msgs = dun_malloc(range.count_max * sizeof(struct store_msg *));
    st->count = source->ops->read(source, q, &range, st->msgs);
    bool skipped = source->sparse && reply_skip_first(sub, st->msgs, st->count, st) > 0;
    reply_keep_first(st, max == 0 || skipped || sub->channel->is_part
                             ? 0
                             : log_count_while(st->msgs, st->count, false));
}

uint32_t reply_newest_depth(const struct sub *sub)
{
    const struct hub_namespace *ns = sub->channel->ns;
    /* An older message that passes the filter is no longer the channel's value. */
    bool only_value = hub_namespace_has_values(ns) && ns->force_recovery_mode == 0;
    if (sub->extra->filter != NULL && !only_value) return DUN_CLIENT_HISTORY_MAX;
    return sub->channel->log.source->sparse ? HUB_PUMP_MAX : 1;
}

static uint64_t newest_of(const struct sub *sub, const struct store_position *pos,
                          struct store_msg *const *msgs, uint32_t count)
{
    while (count > 0) {
        struct store_msg *m = msgs[--count];
        if (sub->extra->filter != NULL)
            session_charge(sub->owner, sub->extra->filter->len + m->tags_len);
        if (m->seq >= pos->first_seq && !log_is_hole(m) && sub_wants(sub, m)) return m->seq;
    }
    return 0;
}

uint64_t reply_newest(const struct sub *sub, const struct log_query *q,
                      const struct store_position *pos)
{
    const struct log_source *source = sub->channel->log.source;
    struct store_msg *msgs[DUN_CLIENT_HISTORY_MAX];
    struct log_range range = {.epoch = pos->epoch,
                              .last = pos->seq,
                              .count_max = reply_newest_depth(sub),
                              .newest = true};
    uint32_t count = source->ops->read(source, q, &range, msgs);
    uint64_t seq = newest_of(sub, pos, msgs, count);
    while (count > 0)
        store_msg_unref(msgs[--count]);
    return seq == 0 && q->page != NULL ? newest_of(sub, pos, q->page->msgs, q->page->count) : seq;
}

static void tell_protocol(struct sub *sub, bool recover, const struct sub_start *st)
{
    struct session *s = sub->owner;
    if (st->err == DUN_OK) {
        if (recover) counter_add(&s->hub->counters, COUNTER_RESUMED + st->gap.reason, 1);
        sub_unpark(sub); /* may free the subscribe */
        DUN_ASSERT(!sub->started);
        sub->started = true;
        hub_log_subscribed(s->hub, sub->channel);
        if (s->hub->hooks.subscribed != NULL) s->hub->hooks.subscribed(sub);
    }
    s->proto->started(s, sub, st);
}

void sub_reply(struct sub *sub, bool recover, struct sub_start *st)
{
    st->delayed = sub->extra->parked != NULL;
    if (sub->channel->is_part) {
        sub_unpark(sub);
        sub->started = st->err == DUN_OK;
        sub->extra->parts->placed(sub, st);
    } else {
        tell_protocol(sub, recover, st);
    }
    reply_keep_first(st, 0);
    dun_free(st->msgs);
}
