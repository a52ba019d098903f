/* transport/protocol/centrifuge/centrifuge_backend.c: see the header. */
#include "transport/protocol/centrifuge/centrifuge_backend.h"

#include "base/alloc.h"
#include "transport/codec/centrifuge/cmd_json.h"
#include "transport/codec/payload.h"
#include "transport/protocol/convert.h"

enum {
    REFRESH_AGAIN_S = 3,      /* from one request to the next, at least */
    REFRESH_AGAIN_S_MAX = 60, /* in a long outage */
    PARKED_BYTES_MAX = 2048   /* a longer command stays in the backlog, whose bytes are limited */
};

struct centrifuge_parked {
    struct centrifuge_parked *next;
    struct session *s;
    struct backend_request *asking; /* NULL: its verdict has come */
    size_t len, channel_len;
    uint8_t bytes[]; /* the command, then its channel */
};

/* ---- headers ---- */

/* With a line break in a value, a client could write any header. */
static void add_header(struct dun_buf *lines, const char *name, struct dun_slice value)
{
    if (lines->len + value.len > DUN_HTTP_HEADER_MAX) return;
    for (size_t i = 0; i < value.len; i++)
        if ((value.data[i] < ' ' && value.data[i] != '\t') || value.data[i] == 0x7f) return;
    dun_buf_printf(lines, "%s: ", name);
    dun_buf_slice(lines, value);
    dun_buf_str(lines, "\r\n");
}

/* All lines of a name: a balancer adds its X-Forwarded-For behind the one that a client made up. */
void centrifuge_backend_keep_headers(struct session *s, const struct http_request *req)
{
    const struct backend_names *names = &s->hub->options->backend.headers;
    struct dun_buf lines = {0};
    for (uint32_t i = 0; i < names->count; i++)
        for (size_t k = 0; k < req->headers.count; k++)
            if (http_same(req->headers.at[k].name, names->at[i]))
                add_header(&lines, names->at[i], req->headers.at[k].value);
    dun_blob_set(&centrifuge_extra(centrifuge_conn(s))->headers, dun_buf_view(&lines));
    dun_buf_deinit(&lines);
}

void centrifuge_backend_keep_emulated(struct session *s, const struct cmd_connect *c)
{
    const struct backend_names *names = &s->hub->options->backend.emulated_headers;
    struct centrifuge_conn *conn = centrifuge_conn(s);
    struct dun_buf lines = {0}, scratch = {0};
    struct dun_slice value;
    if (names->count == 0) return;
    dun_buf_slice(&lines, dun_blob_text(conn->extra->headers));
    for (uint32_t i = 0; i < names->count; i++)
        if (!http_lines_have(dun_buf_view(&lines), dun_slice_str(names->at[i])) &&
            conn->framing->codec->find_header(c->headers, names->at[i], &scratch, &value))
            add_header(&lines, names->at[i], value);
    dun_blob_set(&centrifuge_extra(conn)->headers, dun_buf_view(&lines));
    dun_buf_deinit(&lines);
    dun_buf_deinit(&scratch);
}

/* ---- the answer ---- */

/* The longer an outage lasts, the more clients have expired. So they ask less often, and not all at
 * the same time. */
static void delay_refresh(struct session *s)
{
    struct centrifuge_conn *conn = centrifuge_conn(s);
    uint64_t wall_s = s->hub->wall_ms / 1000;
    uint64_t overdue_s = wall_s > conn->who.expires_s ? wall_s - conn->who.expires_s : 0;
    if (conn->who.expires_s == 0 || overdue_s <= SESSION_EXPIRE_GRACE_S) return;
    uint64_t max_s = overdue_s / 4 < REFRESH_AGAIN_S_MAX ? overdue_s / 4 : REFRESH_AGAIN_S_MAX;
    conn->refresh_at_s =
        (uint32_t)(session_now_s(s->hub) + dun_prng_range(&s->hub->prng, max_s / 2, max_s));
}

static void end_with(struct session *s, const struct verdict *v)
{
    centrifuge_conn_end(s, (uint16_t)v->code, dun_slice_str(v->text));
}

/* A client that renews its token keeps its grace period, whatever the backend says. */
static void refuse_refresh(struct session *s, const struct verdict *v)
{
    struct centrifuge_conn *conn = centrifuge_conn(s);
    if (conn->renews) {
        conn->refresh_at_s = (uint32_t)session_now_s(s->hub) + SESSION_EXPIRE_GRACE_S;
    } else if (v->kind == VERDICT_DISCONNECT) {
        end_with(s, v);
    } else {
        centrifuge_conn_close(s, CMD_CLOSE_EXPIRED);
    }
}

/* After a temporary error the timer asks again, until the grace is over. A request before the expiry
 * can only extend the grant: after a refusal, the timer asks again at the expiry. */
static void take_refresh(struct session *s, const struct verdict *v)
{
    struct centrifuge_conn *conn = centrifuge_conn(s);
    uint64_t before_s = conn->who.expires_s;
    if (v->kind == VERDICT_ERROR && v->temporary) {
        delay_refresh(s);
        return;
    }
    if (v->kind != VERDICT_RESULT || access_connection(s->hub, ACCESS_BACKEND_REFRESH, &v->grant,
                                                       &conn->who.expires_s) != DUN_OK) {
        if (before_s <= s->hub->wall_ms / 1000) refuse_refresh(s, v);
        return;
    }
    if (v->grant.info.len > 0) dun_blob_set(&conn->who.info, v->grant.info);
    if (v->grant.meta.len > 0) dun_blob_set(&centrifuge_extra(conn)->meta, v->grant.meta);
    centrifuge_backend_plan_refresh(s, before_s);
    centrifuge_conn_arm(s);
}

/* Gives an answer without result, error or disconnect its meaning. Returns a text for the log. */
static const char *interpret_empty(const struct hub_options *o, enum backend_kind kind,
                                   struct verdict *v)
{
    if (kind == BACKEND_REFRESH || kind == BACKEND_CONNECT) return NULL; /* see login_decide() */
    if (o->backend.empty_answer_grants) {
        v->kind = VERDICT_RESULT;
        return NULL;
    }
    convert_failure(CMD_ERR_PERMISSION_DENIED, v);
    return "its answer has no result, error or disconnect, so it refuses; respond with one of "
           "them, or set backend.empty_answer_grants";
}

static const char *answered(void *owner, enum backend_kind kind, dun_err e, struct dun_slice body)
{
    struct session *s = owner;
    struct centrifuge_conn *conn = centrifuge_conn(s);
    struct dun_buf scratch = {0};
    struct verdict v;
    const char *wrong = convert_verdict(kind, e, body, &scratch, &v);
    if (v.kind == VERDICT_EMPTY) wrong = interpret_empty(s->hub->options, kind, &v);
    v.grant.issued_s = s->hub->backend_asked_s;
    if (kind == BACKEND_REFRESH) {
        take_refresh(s, &v);
    } else if (v.kind == VERDICT_DISCONNECT) {
        end_with(s, &v);
    } else {
        centrifuge_extra(conn)->verdict = &v;
    }
    session_extra(s)->paused_s = (uint32_t)session_now_s(s->hub); /* a pong may still be unread */
    session_resume(s);
    centrifuge_extra(conn)->verdict = NULL;
    centrifuge_conn_trim(conn);
    dun_buf_deinit(&scratch);
    return wrong;
}

/* ---- parked subscribes ---- */

static void remove_parked(struct centrifuge_parked *p)
{
    struct centrifuge_parked **link = &centrifuge_extra(centrifuge_conn(p->s))->parked;
    while (*link != p)
        link = &(*link)->next;
    *link = p->next;
    backend_cancel(&p->asking);
    dun_free(p);
}

static const char *answered_parked(void *owner, enum backend_kind kind, dun_err e,
                                   struct dun_slice body)
{
    struct centrifuge_parked *p = owner;
    struct session *s = p->s;
    session_wake(s); /* so that input() runs although the backlog may be empty */
    const char *wrong = answered(s, kind, e, body);
    remove_parked(p);
    centrifuge_conn_trim(centrifuge_conn(s));
    session_resume(s); /* commands may have waited for it */
    return wrong;
}

bool centrifuge_backend_may_pass(const struct session *s, const struct cmd *c)
{
    const struct centrifuge_parked *p = centrifuge_conn(s)->extra->parked;
    uint32_t count = 0;
    if (p == NULL || c->type == CMD_PONG) return true;
    if (c->type != CMD_SUBSCRIBE) return false;
    for (; p != NULL; p = p->next, count++)
        if (dun_slice_eq(dun_slice(p->bytes + p->len, p->channel_len), c->subscribe.channel))
            return false;
    return count < s->hub->options->backend.concurrency;
}

bool centrifuge_backend_park(struct session *s, const struct cmd *c, struct dun_slice bytes)
{
    if (c->type != CMD_SUBSCRIBE || bytes.len > PARKED_BYTES_MAX) return false;
    struct centrifuge_extra *x = centrifuge_extra(centrifuge_conn(s));
    struct dun_slice channel = c->subscribe.channel;
    struct centrifuge_parked *p = dun_malloc(sizeof *p + bytes.len + channel.len);
    *p = (struct centrifuge_parked){
        .next = x->parked, .s = s, .len = bytes.len, .channel_len = channel.len};
    memcpy(p->bytes, bytes.data, bytes.len);
    memcpy(p->bytes + bytes.len, channel.data, channel.len);
    x->parked = p;
    backend_move(&session_extra(s)->asking, &p->asking, answered_parked, p);
    return true;
}

struct dun_slice centrifuge_backend_unparked(const struct session *s)
{
    const struct centrifuge_extra *x = centrifuge_conn(s)->extra;
    for (const struct centrifuge_parked *p = x->parked; p != NULL && x->verdict != NULL;
         p = p->next)
        if (p->asking == NULL) return dun_slice(p->bytes, p->len);
    return dun_slice("", 0);
}

void centrifuge_backend_drop_parked(struct session *s)
{
    while (centrifuge_conn(s)->extra->parked != NULL)
        remove_parked(centrifuge_conn(s)->extra->parked);
}

/* ---- the request ---- */

static void write_command(struct json_obj *o, const struct cmd *c)
{
    if (c->type == CMD_CONNECT) {
        json_obj_text(o, "name", c->connect.name);
        json_obj_text(o, "version", c->connect.version);
        cmd_json_write_payload(o, c->connect.data);
    } else if (c->type == CMD_SUBSCRIBE) {
        json_obj_text(o, "channel", c->subscribe.channel);
        cmd_json_write_payload(o, c->subscribe.data);
    } else if (c->type == CMD_PUBLISH) {
        const struct cmd_publish *p = &c->publish;
        json_obj_text(o, "channel", p->channel);
        cmd_json_write_payload(o, p->reads_as_json ? payload_bytes(p->data) : p->data);
    } else if (c->type == CMD_RPC) {
        json_obj_text(o, "method", c->rpc.method);
        cmd_json_write_payload(o, c->rpc.data);
    }
}

/* The channels that a connect names, so that the backend can grant them. */
static void write_channels(struct json_obj *o, const struct cmd_codec *codec, struct dun_slice subs)
{
    struct cmd_subscribe at[DUN_CLIENT_CHANNELS_MAX];
    struct dun_buf scratch = {0};
    uint32_t count = subs.len == 0 ? 0 : codec->read_subs(subs, &scratch, at, DUN_COUNT(at));
    if (count > 0) {
        struct json_arr channels = json_obj_array(o, "channels");
        for (uint32_t i = 0; i < count; i++)
            json_arr_text(&channels, at[i].channel);
        json_arr_end(&channels);
    }
    dun_buf_deinit(&scratch);
}

static dun_err ask(struct session *s, enum backend_kind kind, const struct cmd *c)
{
    const struct centrifuge_conn *conn = centrifuge_conn(s);
    const struct centrifuge_framing *f = conn->framing;
    struct dun_buf body = {0};
    struct json_obj o =
        backend_begin_body(s, f->transport, f->codec->binary ? "protobuf" : "json", &body);
    if (kind == BACKEND_CONNECT) write_channels(&o, f->codec, c->connect.subs);
    if (kind != BACKEND_CONNECT) json_obj_text_always(&o, "user", dun_blob_text(conn->who.user));
    json_obj_raw(&o, "meta", dun_blob_text(conn->extra->meta));
    write_command(&o, c);
    json_obj_end(&o);
    dun_err e = backend_ask(s->hub, &session_extra(s)->asking, kind,
                            dun_blob_text(conn->extra->headers), dun_buf_view(&body), answered, s);
    dun_buf_deinit(&body);
    return e;
}

const struct verdict *centrifuge_backend_result(struct session *s, enum backend_kind kind,
                                                const struct cmd *c)
{
    const struct verdict *v = centrifuge_conn(s)->extra->verdict;
    if (v == NULL) {
        if (ask(s, kind, c) != DUN_OK) centrifuge_conn_fail(s, c->id, CMD_ERR_TOO_MANY_REQUESTS);
        return NULL;
    }
    if (v->kind == VERDICT_RESULT) return v;
    struct cmd_result r = {.id = c->id,
                           .error = (enum cmd_error)v->code,
                           .error_text = v->text,
                           .temporary = v->temporary};
    centrifuge_conn_reply(s, &r);
    return NULL;
}

bool centrifuge_backend_leaves_renewal(const struct session *s)
{
    const struct backend_options *o = &s->hub->options->backend;
    if (centrifuge_conn(s)->framing->codec->one_way) return false;
    return o->urls[BACKEND_REFRESH] == NULL || o->refresh_tokens != BACKEND_TOKENS_ALWAYS;
}

void centrifuge_backend_plan_refresh(struct session *s, uint64_t before_s)
{
    struct centrifuge_conn *conn = centrifuge_conn(s);
    struct hub *h = s->hub;
    uint64_t expires_s = conn->who.expires_s;
    if (conn->renews || expires_s == before_s) return;
    uint32_t ttl_s = token_ttl(h, expires_s, before_s);
    bool early = h->wall_ms / 1000 + ttl_s < expires_s;
    if (early || conn->asks_early)
        conn->refresh_at_s = (uint32_t)session_now_s(h) + (early ? ttl_s : 0);
    conn->asks_early = early;
}

void centrifuge_backend_refresh(struct session *s)
{
    struct centrifuge_conn *conn = centrifuge_conn(s);
    uint32_t now_s = (uint32_t)session_now_s(s->hub);
    if (s->extra->asking != NULL || centrifuge_conn_refresh_in_s(s) > 0) return;
    conn->refresh_at_s = now_s + REFRESH_AGAIN_S;
    conn->asks_early = false;
    dun_err e = ask(s, BACKEND_REFRESH, &(struct cmd){.type = CMD_REFRESH});
    (void)e; /* the timer asks again */
}
