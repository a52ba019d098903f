/* transport/hub/conn/session_in.c: input that connections hold, its bound, and the abort that enforces it. */
#include "base/assert.h"
#include "transport/hub/conn/session_io.h"
#include "transport/hub/options.h"

const struct session_extra session_no_extra;

enum {
    HALF_PATIENCE_S = 2,                       /* see session_bound_half_read */
    HELD_LOW = HUB_HELD_MAX - HUB_HELD_MAX / 8 /* so that it is not done often */
};

size_t session_half_read(const struct session *s)
{
    const struct session_extra *x = s->extra;
    return x->in.cap + x->fragments.cap + x->backlog.cap + x->message.inflater_bytes;
}

void session_forget_choice(struct session *s)
{
    if (!dun_list_linked(&s->extra->in_chosen)) return;
    dun_list_remove(&session_extra(s)->in_chosen);
    s->hub->moves.chosen_count--;
}

void session_end_phase(struct session *s, enum session_phase next)
{
    s->hub->clients.ending += s->settled && s->phase == SESSION_OPEN;
    s->phase = (uint8_t)next;
    session_forget_choice(s);
}

void session_abort(struct session *s)
{
    if (s->phase == SESSION_ABORTED) return;
    session_end_phase(s, SESSION_ABORTED);
    session_mark_dirty(s);
}

void session_drop_half_read(struct session *s)
{
    if (session_half_read(s) == 0) return;
    s->hub->sessions.held_bytes -= session_half_read(s);
    dun_buf_deinit(&session_extra(s)->in);
    dun_buf_deinit(&session_extra(s)->fragments);
    dun_buf_deinit(&session_extra(s)->backlog);
    session_extra(s)->message.inflater_bytes = 0; /* the session is about to end */
}

/* The input of one session may give work to another, and is still in use then. */
static bool may_shed(const struct session *s, uint64_t since_s)
{
    return s->half_s <= since_s && !s->in_input;
}

/* Ends the sessions with the most half-read input, until there is room again. It spares a session
 * that completed a request or a frame after @since_s. false: there is none to end. */
static bool shed_half_read(struct hub *h, uint64_t since_s)
{
    size_t most = 0;
    for (uint32_t i = 0; i < HUB_WHEEL_SLOTS; i++)
        DUN_LIST_EACH (s, &h->sessions.wheel[i], const struct session, in_wheel)
            if (may_shed(s, since_s) && session_half_read(s) > most) most = session_half_read(s);
    for (uint32_t i = 0; i < HUB_WHEEL_SLOTS && most > 0; i++) {
        DUN_LIST_EACH (s, &h->sessions.wheel[i], struct session, in_wheel) {
            if (h->sessions.held_bytes <= HELD_LOW) return true;
            if (!may_shed(s, since_s) || session_half_read(s) <= most / 2) continue;
            session_drop_half_read(s);
            session_abort(s);
        }
    }
    return most > 0;
}

/* A client whose request is still arriving goes last: it will be complete soon. */
void session_bound_half_read(struct hub *h)
{
    uint64_t now_s = session_now_s(h);
    while (h->sessions.held_bytes > HUB_HELD_MAX && shed_half_read(h, now_s - HALF_PATIENCE_S))
        ;
    while (h->sessions.held_bytes > HUB_HELD_MAX && shed_half_read(h, now_s))
        ;
}

void session_wake(struct session *s)
{
    if (s->phase != SESSION_OPEN) return;
    s->held = true;
    session_mark_dirty(s);
}

static size_t posted_max(const struct session *s)
{
    enum { SUBSCRIBE_MAX = DUN_TOKEN_MAX + 1024 };
    size_t limit = hub_channel_limit(s->hub->options);
    return SESSION_POSTED_MAX + (limit > s->sub_count ? limit - s->sub_count : 0) * SUBSCRIBE_MAX;
}

void session_post(struct session *s, struct dun_slice commands)
{
    struct hub *h = s->hub;
    DUN_ASSERT(!s->in_input);
    if (s->extra->backlog.len + commands.len > posted_max(s)) session_close(s, HUB_CLOSE_FLOOD);
    if (s->phase != SESSION_OPEN) return;
    h->sessions.held_bytes -= session_half_read(s);
    dun_buf_slice(&session_extra(s)->backlog, commands);
    h->sessions.held_bytes += session_half_read(s);
    session_wake(s);
    session_bound_half_read(h);
}
