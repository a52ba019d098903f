/* transport/protocol/events/events.c: see the header.
 * (1) No id leads past a loss that the client was not told before, or in the same event.
 * (2) With several channels the session is quiet until all have begun: only then is there an id.
 * (3) Without an id, the head of the response waits as long. A page takes it to mean that no later
 *     message will be missed, which at an edge is true only once the voter has opened the channels.
 *     A client with an id misses nothing, and may have to wait for Kafka longer than for a head. */
#include "transport/protocol/events/events.h"

#include "base/alloc.h"
#include "transport/codec/centrifuge/cmd_codes.h"
#include "transport/codec/json_obj.h"
#include "transport/codec/payload.h"
#include "transport/codec/sse.h"
#include "transport/protocol/admin/metrics.h"
#include "transport/protocol/convert.h"
#include "transport/protocol/http.h"
#include "transport/protocol/identity.h"
#include "transport/protocol/ping.h"
#include "transport/protocol/resume.h"

#include <stdio.h>

enum {
    POLL_EVENTS = 1000, /* are enough for one answer */
    ID_MAX = SUB_EPOCH_MAX + 21
};

struct events {
    struct identity who;
    struct dun_blob *came_with; /* its id, while the session is quiet */
    struct dun_buf held;        /* the response so far; see (3) */
    uint64_t channels_end_s;    /* the first end of a grant, or 0; no refresh moves it */
    enum events_form form;
    uint32_t heartbeat_at_s; /* of a stream; monotonic */
    uint32_t count;          /* events of a poll */
    struct ping_plan pings;
    uint8_t unbegun; /* subscriptions */
    uint8_t wait_s;
};

static const struct dun_slice none = {(const uint8_t *)"", 0};

/* Sends and frees @b; see (3). */
static void emit(struct session *s, struct dun_buf *b)
{
    struct events *e = s->state;
    if (s->quiet && e->came_with == NULL) {
        dun_buf_slice(&e->held, dun_buf_view(b));
        dun_buf_deinit(b);
    } else {
        session_out_move(s, b);
    }
}

static void finish(struct session *s, uint32_t within_s)
{
    struct events *e = s->state;
    session_out_move(s, &e->held);
    session_finish(s, within_s);
}

/* ---- events ---- */

static struct dun_slice write_id(char out[ID_MAX], struct sub_position at)
{
    char epoch[SUB_EPOCH_MAX];
    sub_epoch_text(at.epoch, epoch);
    return dun_slice(out,
                     (size_t)snprintf(out, ID_MAX, "%s:%llu", epoch, (unsigned long long)at.seq));
}

/* Frees @data. Only EVENTS_ONE has its @id here; see precede() for the others. */
static void write_event(struct dun_buf *out, enum events_form form, struct dun_slice id,
                        const char *name, struct dun_buf *data)
{
    if (form == EVENTS_POLL) {
        dun_buf_slice(out, dun_buf_view(data));
    } else {
        sse_write_event(out, form == EVENTS_ONE ? id : none, dun_slice_str(name),
                        dun_buf_view(data));
    }
    dun_buf_deinit(data);
}

static void write_gap(struct dun_buf *out, enum events_form form, struct dun_slice id,
                      struct dun_slice channel, const struct sub_gap *gap)
{
    struct dun_buf data = {0};
    struct json_obj o = json_obj_begin(&data);
    if (form != EVENTS_ONE) json_obj_text(&o, "channel", channel);
    struct json_obj range = json_obj_object(&o, "gap");
    json_obj_u64_always(&range, "from", gap->from);
    json_obj_u64_always(&range, "to", gap->to);
    json_obj_str(&range, "reason", hub_gap_text(gap->reason));
    json_obj_end(&range);
    json_obj_end(&o);
    write_event(out, form, id, "gap", &data);
}

static const struct hub_encoding encodings[EVENTS_POLL + 1];

/* An event is text, so a payload that is not JSON is told as a gap, and the stream goes on. */
static void write_shown(enum events_form form, struct dun_slice channel, const struct store_msg *m,
                        uint64_t epoch, bool history, struct dun_buf *out)
{
    char text[ID_MAX];
    struct dun_slice id = history ? write_id(text, (struct sub_position){epoch, m->seq}) : none;
    struct dun_buf data = {0};
    if (payload_is_binary(m->data)) {
        write_gap(out, form, id, channel,
                  &(struct sub_gap){HUB_GAP_UNREADABLE, m->seq, m->seq, epoch});
        return;
    }
    if (form == EVENTS_ONE) {
        json_strip_newlines(&data, m->data);
    } else {
        struct json_obj o = json_obj_begin(&data);
        json_obj_text(&o, "channel", channel);
        json_obj_u64(&o, "offset", history ? m->seq : 0);
        json_obj_raw(&o, "data", m->data);
        json_obj_raw(&o, "tags", store_tags_text(store_msg_tags(m)));
        json_obj_end(&o);
    }
    write_event(out, form, id, "", &data);
}

static void write_message(const struct hub_encoding *by, const struct hub *,
                          const struct store_msg *m, const struct store_msg *before, uint64_t epoch,
                          bool history, struct dun_buf *out)
{
    const struct store_msg *shown = shown_message(m, true);
    enum events_form form = (enum events_form)(by - encodings);
    (void)before;
    /* This form has no tags. The message follows all the same, for a page that reads only those. */
    if (form == EVENTS_ONE && store_msg_reads_as_deletion(m))
        sse_write_event(out, none, dun_slice_str("deleted"), dun_slice_str("{}"));
    write_shown(form, store_msg_origin(m), shown, epoch, history, out);
    shown_release(m, shown);
}

/* Before each event that has a position. */
static void precede(struct session *s, struct sub *sub)
{
    struct events *e = s->state;
    struct dun_buf b = {0};
    if (e->form == EVENTS_POLL) {
        if (e->count++ > 0) {
            dun_buf_byte(&b, ',');
            emit(s, &b);
        }
        session_wake(s); /* see input() */
    } else if (e->form == EVENTS_MANY && s->quiet) {
        dun_buf_str(&b, "id: ");
        dun_buf_slice(&b, dun_blob_text(e->came_with));
        dun_buf_byte(&b, '\n');
        emit(s, &b);
    } else if (e->form == EVENTS_MANY) {
        resume_send_id(s, sub);
    }
}

static const struct hub_encoding encodings[] = {
    [EVENTS_ONE] = {.message = write_message},
    [EVENTS_MANY] = {.message = write_message, .precede = precede},
    [EVENTS_POLL] = {.message = write_message, .precede = precede}};

/* The cursor is behind the gap. */
static void send_gap(struct session *s, const struct sub *sub, const struct sub_gap *gap)
{
    const struct events *e = s->state;
    struct dun_buf b = {0};
    char id[ID_MAX];
    precede(s, NULL);
    write_gap(&b, e->form, write_id(id, sub_position(sub)), sub_channel(sub), gap);
    emit(s, &b);
}

/* It has data, because EventSource libraries forget the id of an event without. */
static void send_position(struct session *s, struct dun_slice id)
{
    struct dun_buf b = {0};
    precede(s, NULL);
    sse_write_event(&b, id, dun_slice_str("position"), dun_slice_str("{}"));
    emit(s, &b);
}

/* Moves idle cursors forward, and returns the id for the event that follows. A position that is
 * recent spares the next peer a read from the channel's source. */
static struct dun_slice advance_id(struct session *s, char id[ID_MAX], bool *moved)
{
    const struct events *e = s->state;
    const struct sub *sub = sub_first(s);
    *moved = sub_advance_idle(s);
    if (!*moved || e->form != EVENTS_ONE) return none;
    return write_id(id, sub_position(sub));
}

/* A client that has asked for an interval learns here which one it got. */
static void send_ping(struct session *s, struct dun_slice id)
{
    const struct events *e = s->state;
    struct dun_buf b = {0};
    char data[32] = "{}";
    if (e->pings.interval_s != 0)
        (void)snprintf(data, sizeof data, "{\"interval\":%d}", e->pings.interval_s);
    sse_write_comment(&b, dun_slice_str("ping"));
    sse_write_event(&b, id, dun_slice_str("ping"), dun_slice_str(data));
    emit(s, &b);
}

static void send_heartbeat(struct session *s)
{
    char text[ID_MAX];
    bool moved;
    struct dun_slice id = advance_id(s, text, &moved);
    if (moved) precede(s, NULL);
    send_ping(s, id);
}

/* ---- the end ---- */

/* @disconnect: JSON that says why the peer ends it; empty: for no special reason. */
static void end_poll(struct session *s, struct dun_slice disconnect)
{
    const struct events *e = s->state;
    struct dun_buf b = {0}, id = {0};
    struct json_obj o = {.b = &b, .any = true};
    sub_advance_idle(s);
    if (!s->quiet) resume_write(s, &id);
    dun_buf_byte(&b, ']');
    json_obj_text_always(&o, "id", s->quiet ? dun_blob_text(e->came_with) : dun_buf_view(&id));
    json_obj_raw(&o, "disconnect", disconnect);
    dun_buf_str(&b, "}\n");
    dun_buf_deinit(&id);
    emit(s, &b);
    finish(s, EVENTS_HEARTBEAT_S); /* the answer may be long, and the client slow */
}

/* The client of a stream comes back by itself, unless an event tells it not to. Only people see the
 * comment. */
static void disconnect(struct session *s, uint16_t code, struct dun_slice reason)
{
    const struct events *e = s->state;
    struct dun_buf b = {0}, why = {0};
    struct json_obj o = json_obj_begin(&why);
    json_obj_u64(&o, "code", code);
    json_obj_text(&o, "reason", reason);
    json_obj_end(&o);
    proto_metrics_closed(s->hub, code);
    if (e->form == EVENTS_POLL) {
        end_poll(s, dun_buf_view(&why));
    } else if (cmd_close_terminal(code)) {
        sse_write_event(&b, none, dun_slice_str("disconnect"), dun_buf_view(&why));
    } else if (memchr(reason.data, '\n', reason.len) == NULL &&
               memchr(reason.data, '\r', reason.len) == NULL) {
        sse_write_comment(&b, reason);
    }
    dun_buf_deinit(&why);
    emit(s, &b);
    finish(s, PROTO_HTTP_FINISH_S);
}

static void end(struct session *s, enum cmd_close why)
{
    disconnect(s, (uint16_t)why, dun_slice_str(cmd_close_text(why)));
}

static void close_session(struct session *s, enum hub_close why)
{
    const struct events *e = s->state;
    char text[ID_MAX];
    bool moved = false;
    struct dun_slice id = e->form == EVENTS_POLL ? none : advance_id(s, text, &moved);
    if (moved) send_position(s, id);
    end(s, convert_close(why));
}

/* Its id is the end of the gap, so a client that returns does not hear of the same loss again. */
static void lost(struct session *s, struct sub *sub, const struct sub_gap *gap)
{
    const struct events *e = s->state;
    sub_skip_gap(sub, gap);
    send_gap(s, sub, gap);
    if (e->form == EVENTS_POLL) end_poll(s, none);
    finish(s, PROTO_HTTP_FINISH_S);
}

/* ---- life ---- */

/* The next poll could not go on in the middle of a round, so a poll lasts until its client has read all
 * of one. */
static bool is_in_round(const struct session *s)
{
    for (const struct sub *sub = sub_first(s); sub != NULL; sub = sub_next(sub))
        if (sub_is_in_round(sub)) return true;
    return false;
}

/* A client sends only its request, so anything after it is ignored. A poll is woken by its events,
 * and ends once the logs have no more for it. */
static size_t input(struct session *s, uint8_t *data, size_t len)
{
    const struct events *e = s->state;
    (void)data;
    if (e->count == 0 || s->quiet) return len;
    if (is_in_round(s) || (dun_slist_linked(&s->in_lagging) && e->count < POLL_EVENTS)) {
        session_arm(s, session_now_s(s->hub) + 1);
    } else {
        end_poll(s, none);
    }
    return len;
}

static uint32_t time_left_s(const struct session *s)
{
    const struct events *e = s->state;
    uint32_t connection_s = session_left_s(s->hub, e->who.expires_s);
    uint32_t channels_s = session_left_s(s->hub, e->channels_end_s);
    return connection_s < channels_s ? connection_s : channels_s;
}

static void arm(struct session *s, uint32_t within_s)
{
    uint32_t left_s = time_left_s(s);
    session_arm(s, session_now_s(s->hub) + (left_s < within_s ? left_s : within_s));
}

static void arm_ping(struct session *s)
{
    const struct events *e = s->state;
    uint64_t now_s = session_now_s(s->hub), at_s = ping_extra_at_s(s, &e->who, e->pings.interval_s);
    if (e->heartbeat_at_s < at_s) at_s = e->heartbeat_at_s;
    if (now_s + time_left_s(s) < at_s) at_s = now_s + time_left_s(s);
    session_arm(s, at_s);
}

/* A page that hears no ping has lost its host, which an EventSource does not notice. The comment
 * is for proxies. */
static void timer(struct session *s)
{
    struct events *e = s->state;
    if (time_left_s(s) == 0) {
        end(s, CMD_CLOSE_EXPIRED);
        return;
    }
    if (e->form == EVENTS_POLL) {
        if (is_in_round(s) && !s->quiet && !(s->blocked && session_stalled(s)))
            arm(s, 1);
        else
            end_poll(s, none);
        return;
    }
    if (session_now_s(s->hub) >= e->heartbeat_at_s) {
        e->heartbeat_at_s = (uint32_t)session_now_s(s->hub) + EVENTS_HEARTBEAT_S;
        if (proto_http_heartbeat(s)) send_heartbeat(s);
    } else if (ping_extra_due(s, &e->who, e->pings.interval_s)) {
        send_ping(s, none);
    }
    arm_ping(s);
}

static bool awaits_value(const struct session *s)
{
    for (const struct sub *sub = sub_first(s); sub != NULL; sub = sub_next(sub))
        if (sub_is_behind(sub) && sub_namespace(sub)->latest && !sub_terms(sub).has_parts)
            return true;
    return false;
}

static void all_begun(struct session *s)
{
    struct events *e = s->state;
    bool is_new = e->came_with == NULL;
    dun_blob_set(&e->came_with, none);
    session_out_move(s, &e->held);
    session_unmute(s);
    if (e->form == EVENTS_MANY) send_position(s, none);
    if (e->pings.interval_s != 0) send_ping(s, none);
    if (e->form != EVENTS_POLL) return;
    arm(s, e->wait_s);
    /* A new client needs a position before all else: without it, it could not repeat a poll. */
    if (is_in_round(s) || (is_new && awaits_value(s)))
        arm(s, 1); /* the value ends the poll sooner */
    else if (is_new || e->count > 0)
        end_poll(s, none);
}

/* A request gets all its channels or none. Its status stays 200, so that an EventSource retries. */
static void refuse_for_budget(struct session *s)
{
    disconnect(s, CMD_CLOSE_TOO_MANY_REQUESTS, dun_slice_str(BUDGET_REFUSAL));
}

static void started(struct session *s, struct sub *sub, const struct sub_start *st)
{
    struct events *e = s->state;
    char id[ID_MAX];
    if (st->err == DUN_E_FULL) {
        refuse_for_budget(s);
        return;
    }
    if (st->why != NULL) {
        disconnect(s,
                   st->err == DUN_E_CONFIG ? CMD_CLOSE_NOT_AVAILABLE : CMD_CLOSE_INSUFFICIENT_STATE,
                   dun_slice_str(st->why));
        return;
    }
    if (st->err == DUN_OK && sub_terms(sub).has_parts && !resume_fits(s)) {
        disconnect(
            s, CMD_CLOSE_NOT_AVAILABLE,
            dun_slice_str("these patterns have too many partitions for one id; ask for fewer"));
        return;
    }
    if (st->err != DUN_OK) {
        end(s, CMD_CLOSE_INSUFFICIENT_STATE); /* the client comes back with its old id */
        return;
    }
    if (st->gap.reason != HUB_GAP_NONE) {
        struct sub_gap skipped = st->gap;
        uint64_t seq = sub_position(sub).seq;
        if (skipped.to < seq) skipped.to = seq; /* it goes on at the newest message */
        send_gap(s, sub, &skipped);
    } else if (e->form == EVENTS_ONE && sub_terms(sub).numbered) {
        send_position(s, write_id(id, sub_position(sub)));
    }
    if (--e->unbegun == 0) all_begun(s);
}

static void identify(const struct session *s, char id[HUB_CLIENT_ID_MAX], struct hub_client *out)
{
    const struct events *e = s->state;
    identity_tell(&e->who, id, out);
}

static bool refresh(struct session *s, struct dun_slice terms)
{
    struct events *e = s->state;
    /* The timer needs no change: the next heartbeat comes within the grace. */
    dun_err err = identity_refresh(s->hub, &e->who, terms);
    if (err == DUN_E_EXPIRED) end(s, CMD_CLOSE_EXPIRED);
    return err == DUN_OK || err == DUN_E_EXPIRED;
}

/* Its address names the channel, so the client must not come back by itself. */
static void unsubscribe(struct session *s, struct sub *sub)
{
    (void)sub;
    end(s, CMD_CLOSE_PERMISSION_DENIED);
}

/* The claim `acl` of a stream never changes, so what it has granted needs no review. */
static void review(struct session *s)
{
    const struct events *e = s->state;
    if (signers_is_withdrawn(s->hub, s->signer))
        end(s, CMD_CLOSE_EXPIRED);
    else
        access_review(s, dun_blob_text(e->who.user), none);
}

static void deinit(struct session *s)
{
    struct events *e = s->state;
    ping_release(s->hub, &e->pings);
    identity_deinit(&e->who);
    dun_blob_unref(e->came_with);
    dun_buf_deinit(&e->held);
    dun_free(e);
}

static const struct protocol protocol_events = {.client = true,
                                                .input = input,
                                                .timer = timer,
                                                .close = close_session,
                                                .deinit = deinit,
                                                .review = review,
                                                .started = started,
                                                .lost = lost,
                                                .identify = identify,
                                                .disconnect = disconnect,
                                                .refresh = refresh,
                                                .unsubscribe = unsubscribe};

static void subscribe(struct session *s, const struct events_wanted *w, uint32_t i)
{
    struct dun_slice channel = w->channels[i];
    struct sub_options options = w->grants[i].sub;
    options.expires_s = 0; /* the whole stream ends instead, at channels_end_s */
    struct sub *sub = sub_create(s, channel, w->grants[i].ns, &options);
    if (sub == NULL) {
        refuse_for_budget(s);
        return;
    }
    struct sub_resume r = {.polls = w->form == EVENTS_POLL};
    if (w->form == EVENTS_ONE) resume_position(w->id, &r);
    if (w->form != EVENTS_ONE) resume_find(w->id, channel, &r);
    sub_start(sub, &r);
}

void events_begin(struct session *s, const struct events_wanted *w)
{
    struct events *e = dun_malloc(sizeof *e);
    *e = (struct events){.form = w->form,
                         .heartbeat_at_s = (uint32_t)session_now_s(s->hub) + EVENTS_HEARTBEAT_S,
                         .pings = w->pings,
                         .unbegun = (uint8_t)w->count,
                         .wait_s = (uint8_t)w->wait_s};
    ping_grant(s->hub, &e->pings, EVENTS_HEARTBEAT_S);
    identity_init(&e->who);
    identity_grant(&e->who, &w->login);
    for (uint32_t i = 0; i < w->count; i++) {
        uint64_t end_s = w->grants[i].sub.expires_s;
        if (end_s != 0 && (e->channels_end_s == 0 || end_s < e->channels_end_s))
            e->channels_end_s = end_s;
    }
    dun_blob_set(&e->came_with, w->id);
    if (w->form == EVENTS_POLL) {
        proto_http_stream_head(s, "application/json", &e->held);
        dun_buf_str(&e->held, "{\"events\":[");
    } else {
        proto_http_stream_head(s, "text/event-stream", &e->held);
        sse_write_retry(&e->held, PROTO_HTTP_RETRY_MS);
    }
    if (e->came_with != NULL) session_out_move(s, &e->held);
    session_become(s, &protocol_events, e);
    s->encoding = &encodings[w->form];
    s->quiet = true;
    session_settle(s);
    if (w->form != EVENTS_POLL) session_watch(s);
    arm_ping(s);
    for (uint32_t i = 0; i < w->count && s->phase == SESSION_OPEN; i++)
        subscribe(s, w, i);
}
