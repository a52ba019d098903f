/* transport/routes/export.c: see the header. */
#include "transport/routes/export.h"

#include "store/envelope.h"
#include "store/sessions/rules.h"

#include <stdio.h>

enum { PAUSE_MS_MIN = 50, PAUSE_MS_MAX = 5000, LOSS_AGAIN_MS = 60000, POSITION_MAX = 64 };

static struct export_slot *slot_of(struct route_export *x, uint64_t cookie)
{
    return &x->slots[cookie % EXPORT_WINDOW];
}

void export_begin(struct route_export *x)
{
    const struct route_state *s = &x->holder->view.state;
    x->first = x->next;
    x->acknowledged_to = x->read_to = x->saved_to = x->lost_to = s->seq;
    x->alone_to = x->lost_ms = x->stuck_ms = x->pause_ms = x->retry_ms = 0;
    x->gaps_sent = 0;
    x->has_failed = false;
    x->owes_gap = (s->flags & ROUTE_OWES_GAP) != 0;
}

void export_answer(struct route_export *x, uint64_t cookie, dun_err e)
{
    atomic_store(&slot_of(x, cookie)->answer, e);
}

static void report_loss(struct route_export *x, const struct route_moment *now, uint64_t seq,
                        const char *why, const char *remedy)
{
    char where[LOSS_PLACE_MAX];
    (void)snprintf(where, sizeof where, "offset %llu", (unsigned long long)seq);
    holder_report_loss(x->holder, now, where, why, remedy);
    x->owes_gap = true;
}

static void report_refusal(struct route_export *x, const struct route_moment *now, uint64_t seq)
{
    report_loss(x, now, seq, "Kafka refuses a record as too large or invalid, so it is skipped",
                "raise max.message.bytes of the topic, or see the broker's log");
}

/* ---- answers ---- */

static void take_answer(struct route_export *x, const struct route_moment *now,
                        const struct export_slot *slot, dun_err e)
{
    bool is_refused = e == DUN_E_TOO_BIG || e == DUN_E_MALFORMED;
    if (is_refused && slot->is_alone) {
        report_refusal(x, now, slot->seq);
    } else if (RULE_IF(EXPORT_GOES_BACK, e != DUN_OK)) {
        if (is_refused && (x->alone_to <= x->acknowledged_to || slot->seq < x->alone_from))
            x->alone_from = slot->seq;
        if (is_refused && x->alone_to < slot->seq) x->alone_to = slot->seq;
        x->has_failed = true;
    }
    x->gaps_sent -= slot->has_gap;
    x->records += e == DUN_OK;
    if (x->has_failed) {
        x->owes_gap |= slot->has_gap;
        return;
    }
    x->acknowledged_to = slot->seq;
    x->stuck_ms = x->pause_ms = 0;
}

static void take_answers(struct route_export *x, const struct route_moment *now)
{
    for (; x->first != x->next; x->first++) {
        const struct export_slot *slot = slot_of(x, x->first);
        dun_err e = atomic_load(&slot->answer);
        if (e == DUN_E_MORE) return;
        take_answer(x, now, slot, e);
    }
    if (!x->has_failed) {
        x->acknowledged_to = x->read_to;
        return;
    }
    x->has_failed = false;
    x->read_to = x->acknowledged_to;
    if (x->lost_to > x->read_to) x->lost_to = x->read_to;
    x->pause_ms = x->pause_ms == 0 ? PAUSE_MS_MIN : 2 * x->pause_ms;
    if (x->pause_ms > PAUSE_MS_MAX) x->pause_ms = PAUSE_MS_MAX;
    x->retry_ms = now->now_ms + x->pause_ms;
}

/* ---- sending ---- */

static bool may_send(struct route_export *x, const struct route_moment *now)
{
    return !x->has_failed && now->now_ms >= x->retry_ms && x->next - x->first < EXPORT_WINDOW &&
           (x->first == x->next || !slot_of(x, x->first)->is_alone);
}

/* Returns false if @m must wait. */
static bool send_message(struct route_export *x, const struct route_moment *now,
                         const struct store_msg *m, int64_t lag_ms)
{
    const struct route_message message = {store_msg_origin(m), m->data, store_msg_tags(m),
                                          store_msg_info(m)};
    bool is_alone = m->seq >= x->alone_from && m->seq <= x->alone_to;
    char position[POSITION_MAX];
    if (!may_send(x, now) || (is_alone && x->first != x->next)) return false;
    /* A tombstone for a value that has only expired here would erase the key's record in Kafka. */
    if ((store_envelope_read(message.tags).flags &
         (STORE_ENVELOPE_IMPORTED | STORE_ENVELOPE_LAPSED)) != 0)
        return true;
    route_record_of(x->holder->route, &message, &x->record);
    x->record.time_ms = m->time_ms + (uint64_t)lag_ms;
    (void)snprintf(position, sizeof position, "%llx:%llu",
                   (unsigned long long)x->holder->view.epoch, (unsigned long long)m->seq);
    route_record_add(&x->record, dun_slice_str(ROUTE_HEADER_POSITION), dun_slice_str(position));
    if (x->owes_gap)
        route_record_add(&x->record, dun_slice_str(ROUTE_HEADER_GAP), dun_slice_str("true"));

    struct export_slot *slot = slot_of(x, x->next);
    slot->seq = m->seq;
    slot->has_gap = x->owes_gap;
    slot->is_alone = is_alone;
    atomic_store(&slot->answer, DUN_E_MORE);
    dun_err e = x->send(x->ctx, x->next, &x->record);
    if (e == DUN_E_TOO_BIG) {
        report_refusal(x, now, m->seq);
        return true;
    }
    if (x->stuck_ms == 0) x->stuck_ms = now->now_ms;
    if (e != DUN_OK) return false;
    x->next++;
    x->gaps_sent += x->owes_gap;
    x->owes_gap = false;
    return true;
}

/* A full backlog loses all the time, which counts as one loss a minute. */
static void notice_evictions(struct route_export *x, const struct route_moment *now,
                             uint64_t lost_to)
{
    if (lost_to <= x->read_to || lost_to <= x->lost_to) return;
    x->lost_to = lost_to;
    if (x->owes_gap && x->lost_ms != 0 && now->now_ms - x->lost_ms < LOSS_AGAIN_MS) return;
    x->lost_ms = now->now_ms;
    report_loss(x, now, x->read_to, "messages have left the memory before Kafka had them",
                "mend Kafka sooner, or raise store.max_memory or the namespace's limits");
}

static uint32_t send_batch(struct route_export *x, const struct route_moment *now)
{
    const struct route_holder *h = x->holder;
    struct store_msg *msgs[EXPORT_BATCH];
    const struct store *store = h->host->lock(h->host->ctx, h->key.group);
    if (store == NULL) return 0;
    struct route_view view = store_route(store, h->key);
    bool reads = view.state.conn == h->conn && view.epoch == h->view.epoch;
    uint32_t max = reads && may_send(x, now) ? EXPORT_BATCH : 0;
    uint32_t count = store_route_read(store, h->key, x->read_to, msgs, max), sent = 0;
    h->host->unlock(h->host->ctx, h->key.group);

    if (reads) notice_evictions(x, now, view.lost_to);
    while (sent < count && send_message(x, now, msgs[sent], view.lag_ms))
        x->read_to = msgs[sent++]->seq;
    if (sent == count && count < max) x->read_to = view.head;
    if (max != 0 && count == 0 && x->first == x->next) x->stuck_ms = 0;
    for (uint32_t i = 0; i < count; i++)
        store_msg_unref(msgs[i]);
    return sent;
}

static void save(struct route_export *x, const struct route_moment *now, uint64_t flags)
{
    if (x->owes_gap || x->gaps_sent != 0) flags |= ROUTE_OWES_GAP;
    x->saved_to = rules_export_saves(x->acknowledged_to, x->read_to);
    holder_save(x->holder, now, (struct session_entry){.flags = flags, .seq = x->saved_to});
}

uint32_t export_turn(struct route_export *x, const struct route_moment *now)
{
    take_answers(x, now);
    uint32_t sent = send_batch(x, now);
    if (holder_save_is_due(x->holder, now, x->acknowledged_to != x->saved_to)) save(x, now, 0);
    return sent;
}

void export_let_go(struct route_export *x, const struct route_moment *now)
{
    take_answers(x, now);
    save(x, now, ROUTE_LETS_GO);
}
