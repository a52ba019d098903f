/* transport/protocol/centrifuge/centrifuge_conn.c: see the header. */
#include "transport/protocol/centrifuge/centrifuge_conn.h"

#include "base/alloc.h"
#include "transport/presence/control.h"
#include "transport/protocol/admin/metrics.h"
#include "transport/protocol/convert.h"
#include "transport/protocol/explain.h"
#include "transport/protocol/http.h"
#include "transport/protocol/ping.h"

#include <stdio.h>

enum {
    TOKEN_LATE_S = 5,        /* an SDK has brought its new token by then */
    REPLIES_MAX = 64 * 1024, /* packed into one message */
    DEAD_S = 5               /* for a client to close after its connect was refused */
};

static const struct centrifuge_extra no_extra;

struct centrifuge_conn *centrifuge_conn_create(void)
{
    struct centrifuge_conn *c = dun_calloc(1, sizeof *c);
    c->extra = &no_extra;
    identity_init(&c->who);
    return c;
}

void centrifuge_conn_destroy(struct centrifuge_conn *c)
{
    const struct centrifuge_extra *x = c->extra;
    identity_deinit(&c->who);
    relay_destroy(x->relay);
    dun_free(x->joining);
    dun_blob_unref(x->resume);
    dun_blob_unref(x->data);
    dun_blob_unref(x->meta);
    dun_blob_unref(x->acl);
    dun_blob_unref(x->headers);
    if (x != &no_extra) {
        dun_buf_deinit(&c->own_extra->skips);
        dun_free(c->own_extra);
    }
    dun_free(c);
}

struct centrifuge_extra *centrifuge_extra(struct centrifuge_conn *c)
{
    if (c->extra == &no_extra) c->own_extra = dun_calloc(1, sizeof *c->own_extra);
    return c->own_extra;
}

void centrifuge_conn_trim(struct centrifuge_conn *c)
{
    if (c->extra == &no_extra || memcmp(c->extra, &no_extra, sizeof no_extra) != 0) return;
    dun_free(c->own_extra);
    c->extra = &no_extra;
}

void centrifuge_conn_identify(const struct session *s, char id[HUB_CLIENT_ID_MAX],
                              struct hub_client *out)
{
    identity_tell(&centrifuge_conn(s)->who, id, out);
}

struct access_request centrifuge_conn_request(const struct session *s, enum rights_right right,
                                              struct dun_slice channel)
{
    return (struct access_request){.right = right,
                                   .channel = channel,
                                   .session = s,
                                   .user = dun_blob_text(centrifuge_conn(s)->who.user),
                                   .acl = dun_blob_text(centrifuge_conn(s)->extra->acl)};
}

uint32_t centrifuge_conn_refresh_in_s(const struct session *s)
{
    const struct centrifuge_conn *c = centrifuge_conn(s);
    const struct backend_options *o = &s->hub->options->backend;
    uint32_t left_s = session_left_s(s->hub, c->who.expires_s);
    uint32_t now_s = (uint32_t)session_now_s(s->hub);
    uint32_t ahead_s = SESSION_EXPIRE_GRACE_S + 1 - (c->renews ? TOKEN_LATE_S : 0);
    if (o->urls[BACKEND_REFRESH] == NULL || left_s == UINT32_MAX ||
        (c->renews && o->refresh_tokens == BACKEND_TOKENS_NEVER))
        return UINT32_MAX;
    uint32_t due_s = left_s > ahead_s ? left_s - ahead_s : 0;
    uint32_t planned_s = c->refresh_at_s > now_s ? c->refresh_at_s - now_s : 0;
    if (c->asks_early) return planned_s < due_s ? planned_s : due_s;
    return planned_s > due_s ? planned_s : due_s;
}

/* A refusal of the backend closes at once, so the longer grace only covers its failures. */
uint32_t centrifuge_conn_left_s(const struct session *s)
{
    const struct centrifuge_conn *c = centrifuge_conn(s);
    const struct backend_options *o = &s->hub->options->backend;
    uint64_t expires_s = c->who.expires_s;
    if (expires_s != 0 && expires_s < INT64_MAX && !c->renews && o->urls[BACKEND_REFRESH] != NULL &&
        o->refresh_grace_s > SESSION_EXPIRE_GRACE_S)
        expires_s += o->refresh_grace_s - SESSION_EXPIRE_GRACE_S;
    return session_left_s(s->hub, expires_s);
}

void centrifuge_conn_arm(struct session *s)
{
    const struct centrifuge_conn *c = centrifuge_conn(s);
    uint64_t at_s = ping_extra_at_s(s, &c->who, c->pings.interval_s);
    uint32_t left_s = centrifuge_conn_left_s(s);
    uint32_t refresh_s = centrifuge_conn_refresh_in_s(s);
    if (refresh_s == 0 || c->ws.throttled) refresh_s = 1; /* see proto_ws_tick() */
    if (refresh_s < left_s) left_s = refresh_s;
    for (const struct sub *sub = sub_first(s); sub != NULL; sub = sub_next(sub)) {
        uint32_t sub_left_s = session_left_s(s->hub, sub_expires_s(sub));
        if (sub_left_s < left_s) left_s = sub_left_s;
    }
    if (c->ping_at_s < at_s) at_s = c->ping_at_s;
    if (c->awaits_pong && c->pong_due_s < at_s) at_s = c->pong_due_s;
    if (session_now_s(s->hub) + left_s < at_s) at_s = session_now_s(s->hub) + left_s;
    session_arm(s, at_s);
}

void centrifuge_conn_flush(struct session *s)
{
    const struct centrifuge_framing *f = centrifuge_conn(s)->framing;
    struct dun_buf *replies = &s->hub->replies, b = {0};
    if (centrifuge_framing_is_ws(f)) {
        proto_ws_flush(s);
    } else if (replies->len > 0) {
        centrifuge_framing_wrap(f, dun_buf_view(replies), &b);
        session_out_move(s, &b);
        session_buffer_empty(replies);
    }
}

struct dun_buf *centrifuge_conn_buffer(struct session *s)
{
    struct dun_buf *b = &s->hub->replies;
    if (b->len > REPLIES_MAX) centrifuge_conn_flush(s);
    if (b->len > 0) dun_buf_str(b, centrifuge_conn(s)->framing->codec->between);
    return b;
}

static bool is_long(const struct cmd_result *r)
{
    return r->error == 0 && (r->type == CMD_HISTORY || r->type == CMD_RPC ||
                             (r->type == CMD_CONNECT && r->connect.subs.len > 0) ||
                             (r->type == CMD_SUBSCRIBE && r->subscribe.publication_count > 0));
}

struct dun_slice centrifuge_channel_of(const struct cmd *c)
{
    if (c->type == CMD_SUBSCRIBE) return c->subscribe.channel;
    if (c->type == CMD_UNSUBSCRIBE) return c->unsubscribe.channel;
    if (c->type == CMD_PUBLISH) return c->publish.channel;
    if (c->type == CMD_HISTORY) return c->history.channel;
    if (c->type == CMD_SUB_REFRESH) return c->sub_refresh.channel;
    if (c->type == CMD_PRESENCE || c->type == CMD_PRESENCE_STATS) return c->presence.channel;
    return dun_slice("", 0);
}

/* Returns NULL unless a command of @s is running. */
static const struct centrifuge_running *running_of(const struct session *s)
{
    const struct centrifuge_running *running = s->hub->command;
    return running != NULL && running->session == s ? running : NULL;
}

/* The protocol has one text for each code, which may have several causes. Returns NULL if there is
 * nothing to add. */
static const char *explain_refusal(const struct session *s, const struct cmd *c, unsigned code,
                                   char out[EXPLAIN_SIZE])
{
    bool connected = centrifuge_conn(s)->connected;
    if (c == NULL) return code == CMD_CLOSE_BAD_REQUEST ? "a command is malformed" : NULL;
    if (c->bad_value) return "a field has the wrong type, or an invalid value";
    if (code == CMD_CLOSE_BAD_REQUEST && c->type == CMD_CONNECT)
        return connected ? "the client is already connected" : "the client has sent no token";
    if (code == CMD_CLOSE_BAD_REQUEST && !connected) return "the first command must be connect";
    if (code != CMD_ERR_UNKNOWN_CHANNEL) return NULL;
    if (c->type == CMD_CONNECT) return "the client is granted a channel of an unknown namespace";
    struct dun_slice channel = centrifuge_channel_of(c);
    bool unknown = access_name_ok(channel) && hub_ns(s->hub, channel) == NULL;
    return unknown ? explain_unknown_channel(s->hub, channel, out) : NULL;
}

/* @running is NULL if the command is malformed, or has waited for the cluster.
 * @text is what the client receives, and is @usual unless it explains itself. */
static void log_refusal(const struct session *s, const struct centrifuge_running *running,
                        unsigned code, const char *text, bool usual)
{
    char detail[EXPLAIN_SIZE];
    if (!hub_logs_refusals(s->hub)) return;
    const struct cmd *c = running != NULL ? running->cmd : NULL;
    struct hub_refusal r = {.request = "unknown",
                            .code = code,
                            .user = dun_blob_text(centrifuge_conn(s)->who.user),
                            .why = dun_slice_str(text),
                            .detail = usual ? explain_refusal(s, c, code, detail) : NULL};
    if (c != NULL) r.request = c->type == CMD_PONG ? "pong" : cmd_type_name(c->type);
    if (c != NULL && !c->bad_value) r.channel = centrifuge_channel_of(c);
    if (c != NULL && running->user.len > 0) r.user = running->user;
    hub_log_refusal(s, &r);
}

static void log_error(const struct session *s, const struct cmd_result *r)
{
    const struct centrifuge_running *running = running_of(s);
    bool usual = r->error_text == NULL;
    /* A command can also fail an earlier one, as an unsubscribe does. */
    if (running != NULL && running->cmd->id != r->id) running = NULL;
    log_refusal(s, running, r->error, usual ? cmd_error_text(r->error) : r->error_text, usual);
}

/* For clients that get no replies. */
static enum cmd_close close_for(const struct cmd_result *r)
{
    enum cmd_error code = r->error;
    if (code == CMD_ERR_TOKEN_EXPIRED || code == CMD_ERR_EXPIRED) return CMD_CLOSE_EXPIRED;
    if (code == CMD_ERR_TOO_MANY_REQUESTS) return CMD_CLOSE_TOO_MANY_REQUESTS;
    if (code == CMD_ERR_INTERNAL || r->temporary) return CMD_CLOSE_SERVER_ERROR;
    if (code == CMD_ERR_LIMIT_EXCEEDED) return CMD_CLOSE_CHANNEL_LIMIT;
    if (code == CMD_ERR_BAD_REQUEST || code == CMD_ERR_UNKNOWN_CHANNEL)
        return CMD_CLOSE_BAD_REQUEST;
    return CMD_CLOSE_PERMISSION_DENIED;
}

void centrifuge_conn_reply(struct session *s, const struct cmd_result *r)
{
    struct centrifuge_conn *c = centrifuge_conn(s);
    if (r->error != 0) proto_metrics_failed(s->hub, r->error);
    if (r->error != 0 && !c->connected) {
        c->refused = true;
        session_arm(s, session_now_s(s->hub) + DEAD_S);
    }
    if (r->error != 0 && c->framing->codec->one_way) {
        centrifuge_conn_close(s, close_for(r));
        return;
    }
    if (r->error != 0) log_error(s, r);
    if (is_long(r)) centrifuge_conn_flush(s);
    c->framing->codec->write_result(centrifuge_conn_buffer(s), r);
}

void centrifuge_conn_fail(struct session *s, uint32_t id, enum cmd_error code)
{
    centrifuge_conn_reply(s, &(struct cmd_result){.id = id, .error = code});
}

void centrifuge_conn_refuse(struct session *s, uint32_t id, struct dun_slice channel,
                            enum rights_right right, dun_err e)
{
    char unknown[EXPLAIN_SIZE], text[EXPLAIN_SIZE + 32];
    const char *why = e == DUN_E_UNKNOWN ? explain_unknown_pattern(s->hub, channel, unknown)
                                         : explain_pattern_refusal(s->hub, channel, right, e);
    struct cmd_result r = {.id = id, .error = convert_error(e)};
    if (e == DUN_E_CONFLICT) r.error = CMD_ERR_ALREADY_SUBSCRIBED;
    if (why != NULL) {
        /* The quota is a limit, but the next minute lifts it. */
        r.temporary = e == DUN_E_OVERLOADED;
        if (r.temporary) r.error = CMD_ERR_LIMIT_EXCEEDED;
        (void)snprintf(text, sizeof text, "%s: %s", cmd_error_text(r.error), why);
        r.error_text = text;
    }
    centrifuge_conn_reply(s, &r);
}

void centrifuge_conn_push(struct session *s, const struct cmd_push *p)
{
    centrifuge_conn_flush(s);
    centrifuge_conn(s)->framing->codec->write_push(&s->hub->replies, p);
    centrifuge_conn_flush(s);
}

void centrifuge_conn_close(struct session *s, enum cmd_close why)
{
    centrifuge_conn_end(s, (uint16_t)why, dun_slice_str(cmd_close_text(why)));
}

void centrifuge_conn_end(struct session *s, uint16_t code, struct dun_slice reason)
{
    const struct centrifuge_framing *f = centrifuge_conn(s)->framing;
    char text[CONTROL_REASON_MAX + 1] = "";
    DUN_ASSERT(reason.len < sizeof text);
    if (s->phase != SESSION_OPEN) return;
    memcpy(text, reason.data, reason.len);
    if (running_of(s) != NULL || code == CMD_CLOSE_BAD_REQUEST)
        log_refusal(s, running_of(s), code, text, true);
    struct cmd_push p = {.type = CMD_PUSH_DISCONNECT, .disconnect = {code, text}};
    if (f->codec->one_way || !centrifuge_framing_is_ws(f)) centrifuge_conn_push(s, &p);
    if (centrifuge_framing_is_ws(f)) {
        proto_ws_close(s, code, text);
    } else {
        proto_metrics_closed(s->hub, code);
        session_finish(s, PROTO_HTTP_FINISH_S);
    }
}
