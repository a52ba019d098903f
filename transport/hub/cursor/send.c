/* transport/hub/cursor/send.c: see the header. */
#include "transport/hub/cursor/send.h"

#include "base/assert.h"
#include "store/feed_rules.h"
#include "transport/hub/conn/flow.h"
#include "transport/hub/conn/large.h"
#include "transport/hub/cursor/idle.h"
#include "transport/hub/cursor/parts.h"
#include "transport/hub/cursor/shown.h"
#include "transport/hub/log/expiry.h"
#include "transport/hub/log/log.h"

enum {
    PARTS_ADVANCE_MS = 5000 /* between two looks at how far the idle parts of a pattern may move */
};

uint32_t send_room(const struct sub *sub)
{
    return session_out_room(sub->owner, sub->owed.conflated ? CONFLATE_UNSENT_MAX : SEND_SOFT_MAX);
}

/* Without history, a message that waited would be lost. */
bool send_window_admits(const struct sub *sub, const struct store_msg *m)
{
    return !sub->channel->history || flow_admits(sub->owner, m);
}

bool send_protocol_admits(struct sub *sub, const struct store_msg *m)
{
    const struct protocol *proto = sub->owner->proto;
    if (proto->may_send == NULL || !sub->channel->history) return true;
    struct sub *whole = parts_whole_of(sub);
    whole->paused = whole->paused || !proto->may_send(whole, m);
    return !whole->paused;
}

bool sub_has_room(struct sub *sub, const struct store_msg *m)
{
    return sub->owner->out_bytes < send_room(sub) && send_protocol_admits(sub, m) &&
           send_window_admits(sub, m);
}

void sub_wake(struct sub *sub)
{
    if (sub->paused) sub_lag(sub);
    sub->paused = false;
}

static struct dun_blob *encode(const struct sub *sub, struct store_msg *m, uint64_t epoch,
                               const struct hub_encoding *by)
{
    struct hub *h = sub->owner->hub;
    const struct large_key key = {m, by, epoch, sub->owed.numbers && m->seq != 0};
    struct dun_blob *blob = large_is(m) ? large_find(&h->large, &key) : NULL;
    struct dun_buf b = {0};
    if (blob != NULL) return blob;
    dun_blob_begin(&b, m->channel_len + store_msg_payload_bytes(m) + SEND_AROUND);
    by->message(by, h, m, sub->channel->last, epoch, key.numbered, &b);
    blob = dun_blob_take(&b);
    h->encoded++;
    if (large_is(m)) large_keep(&h->large, &key, blob);
    return blob;
}

/* The bytes hold the position after @m. In it, a partition without matches must not stay far behind, or
 * the next peer would have to read all that from Kafka. */
static void encode_for_parts(struct sub *sub, const struct store_msg *m,
                             const struct hub_encoding *by, struct dun_blob **blob)
{
    struct parts *p = sub->extra->parts;
    if (sub->owner->hub->now_ms - p->advanced_ms >= PARTS_ADVANCE_MS) idle_advance_parts(p);
    if (m->seq != 0) sub->seq = m->seq;
    parts_encode(p, m, by, blob);
}

void send_bytes(struct session *s, struct dun_blob *blob)
{
    uint32_t strides = s->out_recent / SESSION_STRIDE;
    session_out_share(s, blob);
    if (s->out_recent / SESSION_STRIDE != strides && s->proto->stride != NULL) s->proto->stride(s);
}

bool send_encoded(struct sub *sub, struct store_msg *m, uint64_t epoch,
                  const struct hub_encoding *by, struct dun_blob **blob)
{
    struct session *s = sub->owner;
    DUN_ASSERT(sub->state != CURSOR_PLACING && sub->state != CURSOR_PARTS);
    if (sub->extra->parts != NULL) encode_for_parts(sub, m, by, blob);
    if (*blob == NULL) *blob = encode(sub, m, epoch, by);
    if ((*blob)->len == 0) return false;
    if (m->seq != 0) sub->seq = m->seq;
    sub->epoch = epoch;
    sub->based = m->seq != 0;
    if (by->precede != NULL) by->precede(s, parts_whole_of(sub));
    send_bytes(s, *blob);
    counter_add(&s->hub->counters, COUNTER_DELIVERED, 1);
    return true;
}

uint32_t send_by_protocol(struct sub *sub, struct store_msg *m, uint64_t epoch,
                          struct hub_encoded *shared)
{
    struct session *s = sub->owner;
    uint32_t before = s->out_bytes;
    DUN_ASSERT(sub->state != CURSOR_PLACING && sub->extra->parts == NULL);
    sub_skip_to(sub, epoch, m->seq != 0 ? m->seq : sub->seq);
    const struct hub_encoding *by = s->proto->begin_message(sub, m);
    if (by != NULL) {
        struct dun_blob *own = NULL, **blob = shared != NULL ? hub_encoded(shared, by, true) : &own;
        if (*blob == NULL) *blob = encode(sub, m, epoch, by);
        send_bytes(s, *blob);
        dun_blob_unref(own);
    }
    counter_add(&s->hub->counters, COUNTER_DELIVERED, s->out_bytes != before);
    return s->out_bytes - before;
}

uint32_t sub_send(struct sub *sub, struct store_msg *m, uint64_t epoch, struct dun_blob **blob)
{
    if (sub->owner->proto->begin_message != NULL)
        return 1 + send_by_protocol(sub, m, epoch, NULL) / HUB_PUMP_UNIT;
    bool sent = send_encoded(sub, m, epoch, sub_encoding(sub), blob);
    sub->had_turn = sub->owed.conflated;
    flow_sent(sub->owner, (*blob)->len);
    return sent ? 1 + (uint32_t)(m->data.len / HUB_PUMP_UNIT) : 0;
}

const struct hub_encoding *sub_encoding(const struct sub *sub)
{
    return sub->extra->encoding != NULL ? sub->extra->encoding : sub->owner->encoding;
}

static bool is_announced_deletion(const struct hub_namespace *ns, const struct store_msg *m)
{
    if (!ns->store.announce_deletions) return false;
    return hub_source_feeds(ns->source) ? store_msg_reads_as_deletion(m) : store_msg_deletes(m);
}

bool sub_skips_first(const struct sub *sub, const struct store_msg *m)
{
    if (!sub->recoverable) return false;
    if (!hub_source_feeds(sub->channel->ns->source)) return store_msg_deletes(m);
    return sub->extra->filter != NULL && store_msg_reads_as_deletion(m);
}

bool send_passes_filter(const struct sub *sub, const struct store_msg *m, struct hub_encoded *about)
{
    if (!sub->deletions && hub_hides(sub->owner->hub, sub->channel->ns, m)) return false;
    if (sub->extra->filter == NULL || is_announced_deletion(sub->channel->ns, m))
        return true; /* it lacks the value's tags */
    if (!about->has_tags) filter_tags_init(&about->tags, shown_tags(m, &about->tags_text));
    about->has_tags = true;
    return filter_passes(dun_blob_slice(sub->extra->filter), &about->tags);
}

bool sub_wants(const struct sub *sub, const struct store_msg *m)
{
    struct hub_encoded about = {0};
    bool wants = send_passes_filter(sub, m, &about);
    hub_encoded_deinit(&about);
    return wants;
}

struct dun_blob **hub_encoded(struct hub_encoded *e, const struct hub_encoding *by, bool numbered)
{
    size_t i = 0;
    for (;; i++) {
        if (e->at[i].by == by && e->at[i].numbered == numbered) return &e->at[i].blob;
        if (e->at[i].by == NULL || i == HUB_ENCODED_MAX - 1) break;
    }
    dun_blob_unref(e->at[i].blob);
    e->at[i].by = by;
    e->at[i].numbered = numbered;
    e->at[i].blob = NULL;
    return &e->at[i].blob;
}

void hub_encoded_deinit(struct hub_encoded *e)
{
    for (size_t i = 0; i < HUB_ENCODED_MAX && e->at[i].by != NULL; i++)
        dun_blob_unref(e->at[i].blob);
    if (!e->has_tags) return;
    filter_tags_deinit(&e->tags);
    dun_buf_deinit(&e->tags_text);
}

void send_too_slow(struct session *s)
{
    if (s->phase != SESSION_OPEN) return;
    counter_add(&s->hub->counters, COUNTER_SHED, 1);
    session_close(s, HUB_CLOSE_SLOW);
}

void sub_interrupt(struct sub *sub, enum hub_gap reason)
{
    struct session *s = sub->owner;
    if (s->phase != SESSION_OPEN) return;
    counter_add(&s->hub->counters, COUNTER_LOST + reason, 1);
    if (s->proto->restart != NULL)
        s->proto->restart(s, parts_whole_of(sub));
    else
        session_close(s, HUB_CLOSE_MISSED);
}
