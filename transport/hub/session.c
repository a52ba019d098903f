/* transport/hub/session.c: input, deadlines and the end of one connection; session_out.c has its output.
 * (1) The chunks of `out` hold out_count blobs with out_bytes unsent bytes.
 * (2) A session is in exactly one slot of the wheel, the one of due_s.
 * (3) hub->sessions.held_bytes is the sum of in.cap, fragments.cap, backlog.cap and the inflaters.
 * (4) hub->sessions.unread_bytes is the sum of out_bytes of the hub->sessions.blocked_count blocked sessions.
 *     Output of other sessions leaves at the end of the turn.
 * (5) The buffers of the hub belong to the event that it works on. Between two events they are
 *     empty and keep at most HUB_BUFFER_KEEP bytes of room.
 * (6) hub->clients.ending is the number of settled sessions that are not open.
 * (7) In each slot of the wheel, the sessions that are due for a review come last.
 * session_check() asserts all seven. */
#include "transport/hub/session.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "transport/hub/access/origins.h"
#include "transport/hub/bus/request.h"
#include "transport/hub/conn/backend.h"
#include "transport/hub/conn/flow.h"
#include "transport/hub/cursor/cursor.h"
#include "transport/hub/log/quota.h"
#include "transport/hub/log/wait.h"
#include "transport/hub/options.h"
#include "transport/hub/publish/broadcast.h"
#include "transport/hub/publish/pending.h"

static bool has_input(const struct session *s)
{
    return s->extra->in.len > 0 || s->extra->backlog.len > 0;
}

static void free_extra(struct session *s)
{
    if (s->extra != &session_no_extra) dun_free(s->own_extra);
    s->extra = &session_no_extra;
}

/* Whether it is about to be moved; see move.h. */
static bool is_chosen(const struct session *s)
{
    return dun_list_linked(&s->extra->in_chosen);
}

static void trim_extra(struct session *s)
{
    const struct session_extra *x = s->extra;
    if (x == &session_no_extra || session_half_read(s) > 0 || x->asking != NULL || x->pending != 0)
        return;
    if (x->message.open || x->flow != NULL || x->request != NULL) return;
    if (!pace_held(s) && !quota_remembers(s) && !is_chosen(s)) free_extra(s);
}

static void cancel_backend(struct session *s)
{
    if (s->extra->asking != NULL) backend_cancel(&session_extra(s)->asking);
}

void session_check(const struct hub *h)
{
    const struct dun_buf *const buffers[] = {&h->replies, &h->scratch, &h->body};
    uint64_t held = 0, unread = 0;
    uint32_t sessions = 0, blocked = 0, ending = 0;
    for (size_t i = 0; i < DUN_COUNT(buffers); i++)
        DUN_ASSERT(buffers[i]->len == 0 && buffers[i]->cap <= HUB_BUFFER_KEEP);
    for (uint32_t i = 0; i < HUB_WHEEL_SLOTS; i++) {
        bool is_due = false;
        DUN_LIST_EACH (s, &h->sessions.wheel[i], const struct session, in_wheel) {
            DUN_ASSERT(s->due_s % HUB_WHEEL_SLOTS == i);
            DUN_ASSERT(session_is_reviewed(s) ? !is_due : h->sessions.is_reviewing);
            is_due = !session_is_reviewed(s);
            DUN_ASSERT(!s->held || s->phase != SESSION_FINISHING);
            session_out_check(s);
            sessions++;
            ending += s->settled && s->phase != SESSION_OPEN;
            held += session_half_read(s);
            blocked += s->blocked;
            unread += s->blocked ? s->out_bytes : 0;
        }
    }
    DUN_ASSERT(sessions == h->sessions.count && blocked == h->sessions.blocked_count);
    DUN_ASSERT(ending == h->clients.ending);
    DUN_ASSERT(held == h->sessions.held_bytes && unread == h->sessions.unread_bytes);
}

/* ---- what clients leave unread ---- */

static void block(struct session *s, bool blocked)
{
    struct hub *h = s->hub;
    if (s->blocked == blocked) return;
    s->blocked = blocked;
    s->stuck = 0;
    if (blocked) {
        h->sessions.unread_bytes += s->out_bytes;
        h->sessions.blocked_count++;
    } else {
        h->sessions.unread_bytes -= s->out_bytes;
        h->sessions.blocked_count--;
    }
}

static uint64_t shed_above(struct hub *h, uint64_t bytes, uint64_t excess)
{
    for (uint32_t i = 0; i < HUB_WHEEL_SLOTS; i++) {
        DUN_LIST_EACH (s, &h->sessions.wheel[i], struct session, in_wheel) {
            if (excess == 0) return 0;
            if (!s->blocked || s->phase != SESSION_OPEN) continue;
            uint64_t own = session_own_bytes(s);
            if (own < bytes) continue;
            session_abort(s); /* a close frame would wait behind what it does not read */
            counter_add(&h->counters, COUNTER_SHED, 1);
            excess -= own < excess ? own : excess;
        }
    }
    return excess;
}

/* Each client may leave HUB_UNREAD_MIN and one message unread, so thousands can exceed the limit
 * together. Then the ones with the most unread bytes have to go. */
static void shed(struct hub *h)
{
    uint64_t unread = h->sessions.unread_bytes;
    for (uint32_t i = 0; i < HUB_WHEEL_SLOTS && unread > HUB_UNREAD_MAX; i++)
        DUN_LIST_EACH (s, &h->sessions.wheel[i], const struct session, in_wheel)
            if (s->blocked) unread -= s->out_bytes - session_own_bytes(s);
    if (unread <= HUB_UNREAD_MAX) return;
    uint64_t excess = unread - HUB_UNREAD_MAX;
    uint64_t average = unread / h->sessions.blocked_count;
    for (uint64_t times = 4; times > 0 && excess > 0; times /= 2)
        excess = shed_above(h, times * average, excess);
}

/* ---- deadlines ---- */

static void wheel_insert(struct session *s)
{
    struct dun_list *slot = &s->hub->sessions.wheel[s->due_s % HUB_WHEEL_SLOTS];
    if (session_is_reviewed(s))
        dun_list_prepend(slot, &s->in_wheel);
    else
        dun_list_append(slot, &s->in_wheel);
}

void session_arm(struct session *s, uint64_t at_s)
{
    uint64_t soonest = s->hub->sessions.wheel_s + 1;
    dun_list_remove(&s->in_wheel);
    s->due_s = (uint32_t)(at_s > soonest ? at_s : soonest);
    wheel_insert(s);
}

void session_allow_transit(struct session *s)
{
    uint32_t seconds =
        (s->out_recent > s->out_bytes ? s->out_recent : s->out_bytes) / SESSION_RATE_MIN;
    s->transit_s = seconds < UINT8_MAX ? (uint8_t)seconds : UINT8_MAX;
    s->out_recent = 0;
}

uint32_t session_stall_s(const struct session *s)
{
    enum { STALL_S_MAX = 5 };
    return s->hub->options->pong_s < STALL_S_MAX ? s->hub->options->pong_s : STALL_S_MAX;
}

bool session_stalled(struct session *s)
{
    const struct hub_ops *ops = &s->hub->ops;
    return ops->stalled == NULL || ops->stalled(s, session_stall_s(s) * 1000);
}

/* A socket that has delivered everything proves nothing, since a proxy may hold it all. */
bool session_in_transit(struct session *s)
{
    if (s->transit_s == 0 || session_stalled(s)) return false;
    s->transit_s--;
    return true;
}

bool session_input_waits(struct session *s)
{
    enum { LATE_READS_MAX = 3 };
    const struct hub_ops *ops = &s->hub->ops;
    s->overdue = s->late_reads < LATE_READS_MAX && ops->input_waits != NULL && ops->input_waits(s);
    return s->overdue;
}

void session_tick(struct hub *h)
{
    uint64_t now_s = session_now_s(h);
    shed(h);
    if (h->sessions.wheel_s + HUB_WHEEL_SLOTS < now_s)
        h->sessions.wheel_s = now_s - HUB_WHEEL_SLOTS;
    while (h->sessions.wheel_s < now_s) {
        h->sessions.wheel_s++;
        struct dun_list slot = {0};
        dun_list_splice(&slot, &h->sessions.wheel[h->sessions.wheel_s % HUB_WHEEL_SLOTS]);
        while (!dun_list_empty(&slot)) {
            struct session *s = DUN_CONTAINER(dun_list_pop(&slot), struct session, in_wheel);
            bool due = s->due_s <= h->sessions.wheel_s;
            /* This deadline holds unless the protocol sets another. */
            if (due) s->due_s = (uint32_t)h->sessions.wheel_s + HUB_WHEEL_SLOTS;
            wheel_insert(s);
            if (!due) continue;
            if (s->phase == SESSION_OPEN)
                s->proto->timer(s);
            else if (s->out_bytes > 0 && session_in_transit(s))
                session_arm(s, now_s + 1);
            else
                session_abort(s); /* the other side did not end its half in time */
            trim_extra(s);
        }
    }
}

/* ---- after a reload ---- */

void session_begin_review(struct hub *h)
{
    h->sessions.reloads++;
    h->sessions.is_reviewing = true;
}

/* Returns NULL if no session of this slot is due for a review. */
static struct session *next_unreviewed(const struct dun_list *slot)
{
    struct session *s = DUN_ITEM(dun_list_last(slot), struct session, in_wheel);
    return s == NULL || session_is_reviewed(s) ? NULL : s;
}

bool session_review_some(struct hub *h)
{
    enum { WORK_MAX = 2048 /* sessions and their subscriptions */ };
    uint32_t work = 0;
    for (uint32_t i = 0; i < HUB_WHEEL_SLOTS && h->sessions.is_reviewing; i++) {
        for (struct session *s; work < WORK_MAX && (s = next_unreviewed(&h->sessions.wheel[i]));) {
            work += 1U + s->sub_count;
            s->reloads = h->sessions.reloads;
            dun_list_remove(&s->in_wheel);
            wheel_insert(s);
            if (s->phase == SESSION_OPEN && s->proto->review != NULL) s->proto->review(s);
            /* The page may reconnect, so that it is back by itself after a typo in the list. */
            if (origins_is_withdrawn(s)) session_close(s, HUB_CLOSE_MOVED);
        }
    }
    /* A session may have moved to a slot that was done, so only a pass without work is the last. */
    h->sessions.is_reviewing = work != 0;
    return h->sessions.is_reviewing;
}

/* ---- life ---- */

void session_init(struct session *s, struct hub *h, const struct protocol *first)
{
    *s = (struct session){.hub = h,
                          .proto = first,
                          .extra = &session_no_extra,
                          .phase = SESSION_OPEN,
                          .reloads = h->sessions.reloads};
    h->sessions.count++;
    session_arm(s, session_now_s(h) + h->options->stale_s);
}

struct session *session_create_resident(struct hub *h, const struct protocol *proto, void *state)
{
    DUN_ASSERT(h->sessions.resident == NULL && !proto->client);
    struct session *s = h->sessions.resident = dun_malloc(sizeof *s);
    session_init(s, h, proto);
    s->state = state;
    return s;
}

static void leave_protocol(struct session *s)
{
    if (s->proto->deinit != NULL) s->proto->deinit(s);
    s->state = NULL;
}

void session_become(struct session *s, const struct protocol *proto, void *state)
{
    DUN_ASSERT(sub_first(s) == NULL && s->pending_count == 0);
    leave_protocol(s);
    s->proto = proto;
    s->late_reads = 0;
    s->state = state;
}

static void give_user_share(struct session *s)
{
    if (s->user_share != NULL) s->hub->ops.user_give(s->hub->ops.ctx, s->user_share);
    s->user_share = NULL;
}

void session_settle(struct session *s)
{
    DUN_ASSERT(!s->settled && s->hub->clients.count < s->hub->clients.max);
    DUN_ASSERT(s->proto->identify == NULL ||
               (s->proto->disconnect != NULL && s->proto->refresh != NULL &&
                s->proto->unsubscribe != NULL));
    s->settled = true;
    s->hub->clients.count++; /* session_deinit counts it out */
    s->hub->clients.ending += s->phase != SESSION_OPEN;
    if (s->hub->clients.peer_count != NULL) atomic_fetch_add(s->hub->clients.peer_count, 1);
    if (s->hub->hooks.session_settled != NULL) s->hub->hooks.session_settled(s);
}

void session_watch(struct session *s)
{
    if (s->hub->hooks.session_watched != NULL) s->hub->hooks.session_watched(s);
}

void session_unmute(struct session *s)
{
    DUN_ASSERT(s->quiet);
    s->quiet = false;
    if (sub_any_behind(s)) hub_lag(s);
    if (s->hub->hooks.session_unmuted != NULL) s->hub->hooks.session_unmuted(s);
}

void session_deinit(struct session *s)
{
    struct hub *h = s->hub;
    pending_drop(s);
    broadcast_forget(s);
    if (h->hooks.session_closed != NULL) h->hooks.session_closed(s);
    give_user_share(s);
    cancel_backend(s);
    request_drop(s);
    session_forget_choice(s);
    if (s->settled) h->clients.count--;
    if (s->settled && s->phase != SESSION_OPEN) h->clients.ending--;
    if (s->settled && h->clients.peer_count != NULL) atomic_fetch_sub(h->clients.peer_count, 1);
    while (sub_first(s) !=
           NULL) /* before the protocol's state: it identifies the client that leaves */
        sub_destroy(sub_first(s));
    leave_protocol(s);
    wait_forget(h, s);
    hub_unlag(s);
    flow_end(s);
    pace_release(s);
    dun_list_remove(&s->in_wheel);
    if (dun_slist_linked(&s->in_dirty)) dun_slist_remove(&h->sessions.dirty, &s->in_dirty);
    session_out_consume(s, s->out_bytes);
    block(s, false);
    session_drop_half_read(s);
    free_extra(s);
    DUN_ASSERT(dun_slist_empty(&s->out) && h->sessions.count > 0);
    h->sessions.count--;
}

void session_finish(struct session *s, uint32_t wait_s)
{
    if (s->phase != SESSION_OPEN) return;
    session_end_phase(s, SESSION_FINISHING);
    give_user_share(s); /* its client may be back before it has closed this one */
    cancel_backend(s);
    s->yielded = false;
    s->held = false; /* the worker would resume it again and again, as no input is taken any more */
    while (sub_first(s) != NULL)
        sub_destroy(sub_first(s));
    hub_unlag(s);
    session_allow_transit(s);
    session_arm(s, session_now_s(s->hub) + wait_s);
    session_mark_dirty(s);
}

bool session_busy(const struct session *s)
{
    return s->proto->busy != NULL && s->proto->busy(s);
}

bool session_awaits_reply(const struct session *s)
{
    if (s->extra->pending != 0) return true;
    /* A publish may wait for the backend, or for a position, before it is pending. */
    return s->hub->mode.serving && (session_in_flight(s) > 0 || session_busy(s));
}

bool session_owes(const struct session *s)
{
    if (s->phase == SESSION_ABORTED) return false;
    if (s->phase == SESSION_FINISHING) return s->out_bytes > 0;
    return s->proto->half_open &&
           (s->out_bytes > 0 || s->held || pace_is_paused(s) || session_busy(s));
}

bool session_wants_read(struct session *s)
{
    if (s->phase != SESSION_OPEN) return s->phase == SESSION_FINISHING;
    if (s->held || session_out_full(s) || pace_is_paused(s)) return false;
    /* A client that never pauses would always have a publish in flight, and never be closed. */
    if ((s->hub->mode.closing && s->proto->client) || is_chosen(s)) return false;
    return s->proto->wants_read == NULL || s->proto->wants_read(s);
}

void session_set_blocked(struct session *s, bool blocked)
{
    block(s, blocked);
    if (blocked || s->phase != SESSION_OPEN) return;
    if (sub_any_behind(s)) hub_lag(s);
    if (has_input(s)) session_resume(s);
}

static size_t input_all(struct session *s, uint8_t *data, size_t len)
{
    DUN_ASSERT(!s->in_input);
    s->in_input = true;
    size_t used = 0;
    const struct protocol *proto;
    do { /* after a change of protocol, the new one gets the rest */
        proto = s->proto;
        used += proto->input(s, data + used, len - used);
        DUN_ASSERT(used <= len);
    } while (s->proto != proto && s->phase == SESSION_OPEN);
    s->in_input = false;
    session_buffer_empty(&s->hub->scratch);
    session_buffer_empty(&s->hub->body);
    bool in_frame = s->extra->message.frame_at < s->extra->message.frame_len;
    if (used > 0 && !in_frame && s->inputs < UINT8_MAX) s->inputs++;
    return used;
}

/* Notes that input was complete. Fragments of an open message do not count, nor pings between them.
 */
static void made_use(struct session *s, bool in_message)
{
    if (!in_message || s->extra->fragments.len == 0) s->half_s = (uint32_t)session_now_s(s->hub);
}

static void receive(struct session *s, uint8_t *data, size_t len)
{
    bool in_message = s->extra->fragments.len > 0;
    if (s->extra->in.len > 0) {
        dun_buf_add(&session_extra(s)->in, data, len);
        /* Protocols reach the input only through these arguments. */
        size_t used = input_all(s, s->extra->in.data, s->extra->in.len);
        dun_buf_drop_front(&session_extra(s)->in, used);
        if (used > 0) made_use(s, in_message);
        if (s->extra->in.len == 0 || s->phase != SESSION_OPEN)
            dun_buf_deinit(&session_extra(s)->in);
        return;
    }
    size_t used = input_all(s, data, len);
    made_use(s, in_message);
    if (used < len && s->phase == SESSION_OPEN)
        dun_buf_add(&session_extra(s)->in, data + used, len - used);
}

void session_receive(struct session *s, uint8_t *data, size_t len)
{
    struct hub *h = s->hub;
    if (s->phase != SESSION_OPEN) return; /* its end is on the way, so nothing it sends matters */
    uint32_t outer_work =
        h->sessions.input_work; /* one session's input may resume another session */
    h->sessions.input_work = 0;
    h->sessions.held_bytes -= session_half_read(s);
    receive(s, data, len);
    h->sessions.held_bytes += session_half_read(s);
    bool unfinished = s->phase == SESSION_OPEN && has_input(s);
    s->yielded = unfinished && session_must_yield(s);
    s->held = s->yielded || (unfinished && session_out_full(s));
    h->sessions.input_work = outer_work;
    if (s->yielded) {
        session_extra(s)->paused_s = (uint32_t)session_now_s(h); /* a pong may still be unread */
        session_mark_dirty(s); /* the worker then queues it for another turn */
    }
    trim_extra(s);
    session_bound_half_read(h);
}

void session_resume(struct session *s)
{
    uint8_t nothing = 0;
    if (s->in_input) return; /* it continues anyway */
    if (has_input(s) || s->held) session_receive(s, &nothing, 0);
    session_mark_dirty(s); /* wants_read may have changed */
}
