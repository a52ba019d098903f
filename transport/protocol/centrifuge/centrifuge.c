/* transport/protocol/centrifuge/centrifuge.c: the life of a Centrifuge client: input, pings, expiry.
 * Source: the Centrifuge client protocol, version 2. */
#include "transport/protocol/centrifuge/centrifuge.h"

#include "store/pattern.h"
#include "transport/codec/centrifuge/cmd_split.h"
#include "transport/protocol/centrifuge/centrifuge_backend.h"
#include "transport/protocol/centrifuge/centrifuge_cmd.h"
#include "transport/protocol/centrifuge/centrifuge_offsets.h"
#include "transport/protocol/centrifuge/centrifuge_subs.h"
#include "transport/protocol/convert.h"
#include "transport/protocol/http.h"
#include "transport/protocol/ping.h"
#include "transport/protocol/resume.h"

enum { SLOW_LINK_RATE = 12500 /* bytes a second: 100 kbit/s */ };

static void end_sub(struct session *s, struct sub *sub, enum cmd_unsub why)
{
    struct cmd_push p = {
        .type = CMD_PUSH_UNSUBSCRIBE, .channel = sub_channel(sub), .unsubscribe = why};
    centrifuge_conn_push(s, &p);
    sub_destroy(sub);
}

/* The client subscribes again with its position. What the server subscribed it to comes with a
 * connect. */
static void restart(struct session *s, struct sub *sub)
{
    if ((sub_tag(sub) & CENTRIFUGE_BY_SERVER) != 0) {
        centrifuge_conn_close(s, CMD_CLOSE_INSUFFICIENT_STATE);
    } else {
        end_sub(s, sub, CMD_UNSUB_INSUFFICIENT);
    }
}

/* Only the answer to a subscribe can name the gap. */
static void lost(struct session *s, struct sub *sub, const struct sub_gap *gap)
{
    (void)gap;
    restart(s, sub);
}

static void unsubscribe(struct session *s, struct sub *sub)
{
    if (centrifuge_conn(s)->extra->joining != NULL) { /* the answer to connect would lack it */
        centrifuge_conn_close(s, CMD_CLOSE_INSUFFICIENT_STATE);
        return;
    }
    centrifuge_subs_abandon(sub, CMD_ERR_PERMISSION_DENIED);
    end_sub(s, sub, CMD_UNSUB_SERVER);
    if (s->extra->backlog.len > 0) session_wake(s); /* see follows_subscribe() */
}

static void review(struct session *s)
{
    const struct centrifuge_conn *conn = centrifuge_conn(s);
    if (signers_is_withdrawn(s->hub, s->signer) || centrifuge_subs_have_withdrawn_token(s))
        centrifuge_conn_close(s, CMD_CLOSE_EXPIRED);
    else
        access_review(s, dun_blob_text(conn->who.user), dun_blob_text(conn->extra->acl));
}

static bool refresh(struct session *s, struct dun_slice terms)
{
    struct centrifuge_conn *conn = centrifuge_conn(s);
    uint64_t before_s = conn->who.expires_s;
    dun_err e = identity_refresh(s->hub, &conn->who, terms);
    centrifuge_backend_plan_refresh(s, before_s);
    if (e == DUN_E_EXPIRED) centrifuge_conn_close(s, CMD_CLOSE_EXPIRED);
    if (e == DUN_OK && conn->connected) centrifuge_conn_arm(s);
    return e == DUN_OK || e == DUN_E_EXPIRED;
}

static void close_session(struct session *s, enum hub_close why)
{
    centrifuge_conn_close(s, convert_close(why));
}

/* ---- input ---- */

/* Commands are carried out in order, so they wait for the backend and for an undecided connect. */
static bool is_waiting(const struct session *s)
{
    const struct centrifuge_conn *conn = centrifuge_conn(s);
    return s->extra->asking != NULL || (conn->extra->joining != NULL && !conn->refused);
}

static bool is_busy(const struct session *s)
{
    return is_waiting(s) || centrifuge_conn(s)->extra->parked != NULL ||
           (s->waiting > 0 && s->extra->backlog.len > 0);
}

static bool awaits_tree(const struct session *s)
{
    for (const struct sub *sub = sub_first(s); sub != NULL; sub = sub_next(sub))
        if (sub_is_placing(sub) && hub_namespace_is_tree(sub_namespace(sub))) return true;
    return false;
}

/* At an edge, a subscribe often waits for the voter, and in a tree for a barrier. No command for its
 * channel passes it, and no publish that a pattern may match. */
static bool follows_subscribe(const struct session *s, const struct cmd *c)
{
    if (s->waiting == 0 || c->bad_value) return false;
    bool in_tree = pattern_in_tree(centrifuge_channel_of(c));
    if (in_tree && c->type == CMD_PUBLISH) return awaits_tree(s);
    if (!in_tree && s->hub->sources.cache.turn == 0) return false;
    const struct sub *sub = sub_find(s, centrifuge_channel_of(c));
    return sub != NULL && sub_is_placing(sub);
}

/* A client may have more subscriptions than commands in flight, and resumes them all at once. So a
 * subscribe that might be refused for that waits for the reply to an earlier one. */
static bool awaits_room(const struct session *s, const struct cmd *c)
{
    if (c->type != CMD_SUBSCRIBE || session_in_flight(s) < DUN_CLIENT_COMMANDS_MAX) return false;
    for (const struct sub *sub = sub_first(s); sub != NULL; sub = sub_next(sub))
        if (sub_is_placing(sub)) return true;
    return false;
}

/* A publish that the backend has approved has waited before, and its verdict would not keep. */
static bool awaits_feed(struct session *s, const struct cmd *c)
{
    return c->type == CMD_PUBLISH && !c->bad_value && centrifuge_conn(s)->extra->verdict == NULL &&
           pace_holds_feed(s, c->publish.channel);
}

/* false: the command is malformed, and the session is closed. */
static bool decode(struct session *s, struct dun_slice bytes, struct cmd *out)
{
    s->hub->scratch.len = 0;
    session_charge(s, WORK_COMMAND);
    if (centrifuge_conn(s)->framing->codec->decode(bytes, &s->hub->scratch, out) == DUN_OK)
        return true;
    centrifuge_conn_close(s, CMD_CLOSE_BAD_REQUEST);
    return false;
}

/* Runs the parked command whose verdict has come, if there is one. */
static void run_unparked(struct session *s)
{
    struct dun_slice bytes = centrifuge_backend_unparked(s);
    struct cmd c;
    if (bytes.len == 0) return;
    if (decode(s, bytes, &c)) centrifuge_cmd_run(s, &c);
    centrifuge_extra(centrifuge_conn(s))->verdict = NULL;
    centrifuge_conn_flush(s);
}

/* Takes one command off *commands and carries it out. false: none can follow now. */
static bool run_next(struct session *s, struct dun_slice *commands)
{
    struct centrifuge_conn *conn = centrifuge_conn(s);
    const struct cmd_codec *codec = conn->framing->codec;
    struct dun_slice one, all = *commands;
    struct cmd c;
    if (s->phase != SESSION_OPEN || conn->refused || (codec->one_way && conn->connected))
        commands->len = 0;
    if (is_waiting(s) || !codec->next(commands, &one)) return false;
    if (!decode(s, one, &c)) return true;
    if (!centrifuge_backend_may_pass(s, &c) || follows_subscribe(s, &c) || awaits_room(s, &c) ||
        awaits_feed(s, &c)) {
        *commands = all;
        return false;
    }
    centrifuge_cmd_run(s, &c);
    if (conn->extra->verdict != NULL) centrifuge_extra(conn)->verdict = NULL;
    if (s->extra->asking != NULL && !centrifuge_backend_park(s, &c, one))
        *commands = all; /* it runs again with the answer */
    /* The timer never finds its turn if the client keeps the backend busy. */
    if (conn->connected && s->phase == SESSION_OPEN) centrifuge_backend_refresh(s);
    return true;
}

static void on_message(struct session *s, struct dun_slice message)
{
    /* The first command always runs: the message's bytes are charged already. */
    while (run_next(s, &message) && !session_must_yield(s))
        ;
    if (message.len > 0) dun_buf_slice(&session_extra(s)->backlog, message);
}

static void run_backlog(struct session *s)
{
    struct dun_slice rest = dun_buf_view(&s->extra->backlog);
    if (centrifuge_conn(s)->extra->verdict != NULL)
        run_next(s, &rest); /* it is gone after this call */
    while (rest.len > 0 && !session_out_full(s) && !session_must_yield(s) && !pace_holds(s)) {
        size_t before = rest.len;
        bool ran = run_next(s, &rest);
        session_charge(s, before - rest.len);
        if (!ran) break;
    }
    dun_buf_drop_front(&session_extra(s)->backlog, s->extra->backlog.len - rest.len);
    if (rest.len == 0) dun_buf_deinit(&session_extra(s)->backlog);
    centrifuge_conn_flush(s);
}

static size_t split_commands(const struct session *s, const struct cmd_arrived *a)
{
    return cmd_split_whole(centrifuge_conn(s)->framing->codec, a);
}

static void on_flood(struct session *s)
{
    proto_ws_close(s, CMD_CLOSE_TOO_MANY_REQUESTS, cmd_close_text(CMD_CLOSE_TOO_MANY_REQUESTS));
}

static size_t input(struct session *s, uint8_t *data, size_t len)
{
    static const struct proto_ws_reader reader = {split_commands, on_message, on_flood};
    s->out_saved = 0;
    run_unparked(s);
    if (s->extra->backlog.len > 0) run_backlog(s);
    const struct centrifuge_framing *f = centrifuge_conn(s)->framing;
    size_t used = len; /* a stream has said all */
    if (centrifuge_framing_is_ws(f)) used = proto_ws_input(s, data, len, &reader);
    centrifuge_conn_trim(centrifuge_conn(s));
    return used;
}

static bool wants_read(const struct session *s)
{
    return s->extra->backlog.len == 0 && !centrifuge_conn(s)->ws.throttled;
}

/* ---- time ---- */

static void expire_subs(struct session *s)
{
    for (struct sub *sub = sub_first(s), *next; sub != NULL; sub = next) {
        next = sub_next(sub);
        if (sub_is_placing(sub)) continue; /* its answer comes first */
        if (session_left_s(s->hub, sub_expires_s(sub)) == 0) end_sub(s, sub, CMD_UNSUB_EXPIRED);
    }
}

/* Where events have ids, a ping carries the positions of idle subscriptions forward. */
static void ping(struct session *s)
{
    if (s->encoding->precede != NULL && sub_advance_idle(s)) s->encoding->precede(s, NULL);
    centrifuge_conn_push(s, &(struct cmd_push){.type = CMD_PUSH_PING});
    flow_pinged(s);
}

/* Every client that can send anything replies to a ping. */
static bool probe(struct session *s)
{
    if (centrifuge_conn(s)->framing->codec->one_way) return false;
    centrifuge_conn_push(s, &(struct cmd_push){.type = CMD_PUSH_PING});
    return true;
}

/* The time since the usual ping, with what the output since then takes on a slow link. It counts in
 * the client's ping intervals, and wraps. */
static uint8_t count_intervals(const struct session *s)
{
    const struct centrifuge_conn *c = centrifuge_conn(s);
    uint32_t ping_s = s->hub->options->ping_s;
    uint64_t age_s = session_now_s(s->hub) + ping_s - c->ping_at_s;
    if (c->pings.interval_s != 0) ping_s = c->pings.interval_s;
    return (uint8_t)((age_s + s->out_recent / SLOW_LINK_RATE) / ping_s);
}

/* Most SDKs give a connection up when no ping comes, even while messages do. So a burst has pings
 * in it, which arrive one interval apart on a slow link. They set no deadline. */
static void ping_in_burst(struct session *s)
{
    struct centrifuge_conn *c = centrifuge_conn(s);
    uint8_t intervals = count_intervals(s);
    if (intervals != c->pinged_intervals && probe(s)) flow_pinged(s);
    c->pinged_intervals = intervals;
}

/* The pong may be behind input that we have not read yet, or the ping behind output. */
static bool pong_may_come(struct session *s)
{
    return pace_held(s) || is_busy(s) || proto_ws_is_receiving(s) || session_in_transit(s) ||
           session_input_waits(s);
}

static void timer(struct session *s)
{
    struct centrifuge_conn *c = centrifuge_conn(s);
    struct hub *h = s->hub;
    uint64_t now_s = session_now_s(h);
    proto_ws_tick(s);
    if (!c->connected && is_waiting(s)) return; /* the answer sets the next deadline */
    if (!c->connected) {
        if (!c->refused && session_input_waits(s))
            session_arm(s, now_s + 1);
        else
            centrifuge_conn_close(s, CMD_CLOSE_STALE);
        return;
    }
    if (c->awaits_pong && now_s >= c->pong_due_s && pong_may_come(s)) {
        c->pong_due_s = (uint32_t)now_s + 1;
    } else if (c->awaits_pong && now_s >= c->pong_due_s) {
        centrifuge_conn_close(s, CMD_CLOSE_NO_PONG);
        return;
    }
    if (centrifuge_conn_left_s(s) == 0) {
        centrifuge_conn_close(s, CMD_CLOSE_EXPIRED);
        return;
    }
    centrifuge_backend_refresh(s);
    expire_subs(s);
    if (now_s >= c->ping_at_s) {
        if (!c->awaits_pong) { /* else the deadline of the earlier ping holds */
            c->pong_due_s = (uint32_t)(now_s + h->options->pong_s);
            session_allow_transit(s);
            s->late_reads = 0;
        }
        c->awaits_pong = !c->framing->codec->one_way;
        if (c->awaits_pong || proto_http_heartbeat(s)) ping(s);
        c->ping_at_s = (uint32_t)(now_s + h->options->ping_s);
        c->pinged_intervals = count_intervals(s);
        if (c->awaits_pong) centrifuge_offsets_renew(s);
        if (s->phase != SESSION_OPEN) return;
    } else if (ping_extra_due(s, &c->who, c->pings.interval_s)) {
        centrifuge_conn_push(s, &(struct cmd_push){.type = CMD_PUSH_PING, .light = c->pings.light});
        if (!c->pings.light) flow_pinged(s);
    }
    centrifuge_conn_arm(s);
}

/* ---- life ---- */

static void deinit(struct session *s)
{
    struct centrifuge_conn *c = centrifuge_conn(s);
    if (c->extra->joining != NULL) dun_buf_deinit(&c->extra->joining->subs);
    centrifuge_backend_drop_parked(s);
    proto_ws_deinit(s);
    ping_release(s->hub, &c->pings);
    centrifuge_conn_destroy(c);
}

static const struct protocol protocol_centrifuge = {.client = true,
                                                    .input = input,
                                                    .wants_read = wants_read,
                                                    .busy = is_busy,
                                                    .timer = timer,
                                                    .close = close_session,
                                                    .deinit = deinit,
                                                    .review = review,
                                                    .replied = centrifuge_cmd_replied,
                                                    .started = centrifuge_cmd_started,
                                                    .lost = lost,
                                                    .restart = restart,
                                                    .probe = probe,
                                                    .stride = ping_in_burst,
                                                    .identify = centrifuge_conn_identify,
                                                    .disconnect = centrifuge_conn_end,
                                                    .unsubscribe = unsubscribe,
                                                    .subscribe = centrifuge_subs_add,
                                                    .refresh = refresh};

void centrifuge_begin(struct session *s, const struct http_request *req,
                      const struct centrifuge_framing *framing, struct dun_slice commands,
                      struct ping_plan pings)
{
    struct centrifuge_conn *c = centrifuge_conn_create();
    struct dun_buf scratch = {0};
    dun_blob_set(&centrifuge_extra(c)->resume, resume_of_request(req, &scratch));
    dun_buf_deinit(&scratch);
    c->framing = framing;
    c->pings = pings;
    c->ws.deflate = framing->carrier == CENTRIFUGE_WS_DEFLATE;
    c->ws.binary = framing->codec->binary;
    session_become(s, &protocol_centrifuge, c);
    centrifuge_backend_keep_headers(s, req);
    if (commands.len > 0) dun_buf_slice(&session_extra(s)->backlog, commands);
    if (commands.len > 0 && !framing->codec->one_way)
        dun_buf_str(&session_extra(s)->backlog,
                    framing->codec->between); /* a post may follow them */
    s->encoding = &framing->messages.hub;
    session_arm(s, session_now_s(s->hub) + s->hub->options->stale_s);
}
