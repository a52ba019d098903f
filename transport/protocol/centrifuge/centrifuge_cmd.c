/* transport/protocol/centrifuge/centrifuge_cmd.c: the commands of the Centrifuge protocol.
 * Most are answered at once: this peer verifies tokens itself, and its own log gives the positions.
 * So commands in one message are carried out in order. Only a publish waits for the cluster, and so
 * does a position that this peer's log cannot place, and a presence query. For commands that
 * wait for the backend, see centrifuge_backend.h. */
#include "transport/protocol/centrifuge/centrifuge_cmd.h"

#include "base/alloc.h"
#include "store/pattern.h"
#include "transport/codec/centrifuge/cmd_json.h"
#include "transport/codec/payload.h"
#include "transport/protocol/centrifuge/centrifuge_backend.h"
#include "transport/protocol/centrifuge/centrifuge_login.h"
#include "transport/protocol/centrifuge/centrifuge_offsets.h"
#include "transport/protocol/centrifuge/centrifuge_subs.h"
#include "transport/protocol/convert.h"
#include "transport/protocol/explain.h"

#include <stdio.h>

enum {
    REFUSED_TOKENS_MAX = 8 /* of subscriptions; then the connection is closed */
};

static void bad_request(struct session *s, uint32_t id, const char *text)
{
    struct cmd_result r = {.id = id, .error = CMD_ERR_BAD_REQUEST, .error_text = text};
    centrifuge_conn_reply(s, &r);
}

/* Sends an answer that came later. Others leave with the rest of the answers to the same input. */
static void flush(struct session *s)
{
    if (!s->in_input) centrifuge_conn_flush(s);
}

/* ---- subscribe ---- */

/* false: answered. */
static bool verify_sub_token(struct session *s, const struct cmd *c, struct jwt_claims *claims)
{
    dun_err e = token_verify(s, c->subscribe.token, JWT_SUBSCRIPTION, claims);
    if (e == DUN_OK) return true;
    centrifuge_conn_fail(s, c->id, convert_token_error(e));
    if (s->refused_tokens >= REFUSED_TOKENS_MAX)
        centrifuge_conn_close(s, CMD_CLOSE_TOO_MANY_ERRORS);
    return false;
}

/* May the client subscribe, and on what terms? false: it was refused, or the backend is asked. */
static bool authorize(struct session *s, const struct cmd *c, struct access_grant *grant)
{
    const struct cmd_subscribe *q = &c->subscribe;
    struct access_request request = centrifuge_conn_request(s, RIGHTS_SUBSCRIBE, q->channel);
    struct jwt_claims claims = {0};
    char id[HUB_CLIENT_ID_MAX];
    request.wishes = (struct access_wishes){.recoverable = q->recoverable,
                                            .positioned = q->positioned,
                                            .join_leave = q->join_leave,
                                            .filter = q->tf.len > 0};
    if (q->token.len > 0) request.basis = ACCESS_BY_TOKEN;
    request.resumes = q->recover;
    dun_err e = access_decide(s->hub, &request, grant);
    if (q->type != 0 && e != DUN_E_MALFORMED) {
        centrifuge_conn_fail(s, c->id, CMD_ERR_NOT_AVAILABLE);
        return false;
    }
    if (e == DUN_E_MORE && q->token.len > 0) {
        struct hub_client self;
        if (!verify_sub_token(s, c, &claims)) return false;
        centrifuge_conn_identify(s, id, &self);
        request.client = self.id;
        request.terms = &claims;
    } else if (e == DUN_E_MORE) {
        const struct verdict *v = centrifuge_backend_result(s, BACKEND_SUBSCRIBE, c);
        if (v == NULL) return false;
        request.basis = ACCESS_BY_SERVER;
        request.terms = &v->grant;
    }
    if (e == DUN_E_MORE) e = access_decide(s->hub, &request, grant);
    if (e == DUN_E_FORGED) {
        centrifuge_conn_close(s, CMD_CLOSE_INVALID_TOKEN);
    } else if (e != DUN_OK) {
        centrifuge_conn_refuse(s, c->id, q->channel, RIGHTS_SUBSCRIBE, e);
    }
    return e == DUN_OK;
}

/* JSON has no place for other payloads. */
static bool suits(struct session *s, struct store_msg *const *msgs, uint32_t count)
{
    if (centrifuge_conn(s)->framing->codec->binary) return true;
    for (uint32_t i = 0; i < count; i++) {
        if (!payload_is_binary(msgs[i]->data)) continue;
        centrifuge_conn_close(s, CMD_CLOSE_INAPPROPRIATE_PROTOCOL);
        return false;
    }
    return true;
}

/* The answer to connect is one message, so what is too much for it comes after. */
static bool fits(const struct session *s, const struct sub_start *st)
{
    enum { AT_ONCE = DUN_CLIENT_REPLY_MAX / 8 * 7 };
    const struct centrifuge_joining *j = centrifuge_conn(s)->extra->joining;
    size_t bytes = j == NULL ? 0 : j->subs.len;
    for (uint32_t i = 0; i < st->count && j != NULL; i++)
        bytes += store_msg_cost(st->msgs[i]);
    return bytes <= AT_ONCE;
}

static void write_started(struct session *s, struct sub *sub, const struct sub_start *st)
{
    if (!suits(s, st->msgs, st->count)) return;
    const struct sub_terms terms = sub_terms(sub);
    uint64_t tag = sub_tag(sub);
    struct dun_buf epoch = {0};
    (void)sub_write_position(sub, &epoch);
    struct cmd_subscribe_result r = {.recoverable = terms.recoverable,
                                     .positioned = terms.positioned,
                                     .was_recovering = (tag & CENTRIFUGE_RECOVERING) != 0,
                                     .recovered = st->recovered && terms.recoverable,
                                     .delta = terms.has_encoding,
                                     .expires = sub_expires_s(sub) != 0 &&
                                                (tag & CENTRIFUGE_BY_TOKEN) != 0,
                                     .data = terms.data,
                                     .gap_from = st->gap.from,
                                     .gap_to = st->gap.to};
    if (r.expires) r.ttl_s = token_ttl(s->hub, sub_expires_s(sub), 0);
    if (st->gap.reason != HUB_GAP_NONE) r.gap = dun_slice_str(hub_gap_text(st->gap.reason));
    if (terms.positioned) {
        r.epoch = dun_buf_view(&epoch);
        r.offset = st->from;
        r.sparse = terms.sparse;
    }
    uint32_t count = fits(s, st) ? st->count : 0;
    sub_reply_holds(sub, st, count == st->count);
    centrifuge_offsets_note(sub);
    struct cmd_publication *pubs = convert_publications(s->hub, st->msgs, count);
    for (uint32_t i = 0; i < count; i++) {
        pubs[i].as_text = r.delta;
        if (sub_wants(sub, st->msgs[i])) pubs[r.publication_count++] = pubs[i];
    }
    r.publications = pubs;
    if ((tag & CENTRIFUGE_BY_API) != 0) {
        struct cmd_push p = {
            .type = CMD_PUSH_SUBSCRIBE, .channel = sub_channel(sub), .subscribe = &r};
        if (s->encoding->precede != NULL) s->encoding->precede(s, NULL);
        centrifuge_conn_push(s, &p);
    } else if ((tag & CENTRIFUGE_BY_SERVER) != 0) {
        struct centrifuge_conn *conn = centrifuge_conn(s);
        conn->framing->codec->write_sub(&conn->extra->joining->subs, sub_channel(sub), &r);
        if (centrifuge_subs_begun(s)) centrifuge_login_accept(s, conn->extra->joining->id);
    } else {
        struct cmd_result result = {.id = (uint32_t)tag, .type = CMD_SUBSCRIBE, .subscribe = r};
        centrifuge_conn_reply(s, &result);
    }
    sub_drop_data(sub);
    dun_free(pubs);
    dun_buf_deinit(&epoch);
}

/* Fails the subscribe or connect @id. */
static void fail_start(struct session *s, uint32_t id, const struct sub_start *st)
{
    dun_err e = st->err;
    if (st->why != NULL) {
        char text[EXPLAIN_SIZE];
        enum cmd_error code = e == DUN_E_CONFIG ? CMD_ERR_NOT_AVAILABLE : CMD_ERR_INTERNAL;
        (void)snprintf(text, sizeof text, "%s: %s", cmd_error_text(code), st->why);
        centrifuge_conn_reply(
            s, &(struct cmd_result){
                   .id = id, .error = code, .error_text = text, .temporary = e != DUN_E_CONFIG});
        return;
    }
    if (e == DUN_E_FULL) {
        centrifuge_subs_refuse(s, id);
        return;
    }
    centrifuge_conn_fail(s, id, CMD_ERR_INTERNAL);
    /* The client has to try another peer, unless the channel's source is unreadable. */
    if (e != DUN_E_IO) centrifuge_conn_close(s, CMD_CLOSE_INSUFFICIENT_STATE);
}

void centrifuge_cmd_started(struct session *s, struct sub *sub, const struct sub_start *st)
{
    uint32_t id = (uint32_t)sub_tag(sub);
    if (st->err != DUN_OK && (sub_tag(sub) & CENTRIFUGE_BY_API) != 0) {
        bool counted = st->delayed; /* as subscribed, in the answer of the API */
        sub_destroy(sub);
        if (counted) centrifuge_conn_close(s, CMD_CLOSE_INSUFFICIENT_STATE);
    } else if (st->err != DUN_OK && (sub_tag(sub) & CENTRIFUGE_BY_SERVER) != 0) {
        /* A connect is answered with all its subscriptions, or not at all. */
        const struct centrifuge_conn *conn = centrifuge_conn(s);
        if (!conn->refused) fail_start(s, conn->extra->joining->id, st);
    } else if (st->err != DUN_OK) {
        sub_destroy(sub);
        fail_start(s, id, st);
    } else if (st->gap.reason != HUB_GAP_NONE && sub_terms(sub).recoverable &&
               (sub_tag(sub) & CENTRIFUGE_ERROR_UNRECOVERED) != 0) {
        sub_destroy(sub);
        centrifuge_conn_fail(s, id, CMD_ERR_UNRECOVERABLE_POSITION);
    } else {
        write_started(s, sub, st);
    }
    flush(s);
    if (!s->in_input && s->extra->backlog.len > 0) session_wake(s); /* commands may have waited */
}

static bool is_well_formed(const struct cmd_subscribe *q)
{
    return access_name_ok(q->channel) &&
           (q->delta.len == 0 || (q->tf.len == 0 && dun_slice_is(q->delta, "fossil")));
}

/* Returns false after replying with an error. */
static bool read_filter(struct session *s, const struct cmd *c, struct filter_writer *out)
{
    struct dun_slice tf = c->subscribe.tf;
    if (tf.len == 0) return true;
    session_charge(s, tf.len * FILTER_DEPTH_MAX); /* each level scans the levels below it */
    if (centrifuge_conn(s)->framing->codec->read_filter(tf, out) == DUN_OK) return true;
    bad_request(s, c->id,
                "bad request: tf is malformed, or has over 64 nodes, 16 "
                "levels or 4096 bytes of keys and values");
    return false;
}
_Static_assert(FILTER_NODES_MAX == 64 && FILTER_DEPTH_MAX == 16 && FILTER_BYTES_MAX == 4096,
               "as the text above says");

static void on_subscribe(struct session *s, const struct cmd *c)
{
    const struct cmd_subscribe *q = &c->subscribe;
    struct access_grant grant;
    if (!is_well_formed(q)) {
        centrifuge_conn_fail(s, c->id, CMD_ERR_BAD_REQUEST);
        return;
    }
    if (!authorize(s, c, &grant)) return;
    struct filter_writer filter = {0};
    if (!read_filter(s, c, &filter) ||
        !centrifuge_subs_fit(s, c->id, filter.out.len, grant.sub.chan_info.len, NULL)) {
        dun_buf_deinit(&filter.out);
        return;
    }
    struct sub *sub = centrifuge_subs_create(s, q->channel, &grant);
    if (sub == NULL) {
        dun_buf_deinit(&filter.out);
        centrifuge_subs_refuse(s, c->id);
        return;
    }
    bool delta =
        q->delta.len > 0 && grant.ns->allowed_delta_types != 0 && !sub_terms(sub).has_parts;
    sub_set_delivery(sub, dun_buf_view(&filter.out),
                     delta ? &centrifuge_conn(s)->framing->texts.hub : NULL);
    dun_buf_deinit(&filter.out);
    sub_add_tag(sub, c->id);
    if (q->token.len > 0) sub_add_tag(sub, CENTRIFUGE_BY_TOKEN);
    if (q->recover) sub_add_tag(sub, CENTRIFUGE_RECOVERING);
    if ((q->flag & CMD_FLAG_ERROR_UNRECOVERED) != 0) sub_add_tag(sub, CENTRIFUGE_ERROR_UNRECOVERED);
    struct sub_resume r = {
        .recover = q->recover, .epoch = q->epoch, .seq = q->offset, .wants_messages = true};
    centrifuge_offsets_resume(sub, &r);
    sub_start(sub, &r);
}

static void on_unsubscribe(struct session *s, const struct cmd *c)
{
    struct sub *sub = sub_find(s, c->unsubscribe.channel);
    if (sub != NULL) centrifuge_subs_abandon(sub, CMD_ERR_INTERNAL);
    if (sub != NULL) sub_destroy(sub);
    centrifuge_conn_reply(s, &(struct cmd_result){.id = c->id, .type = CMD_UNSUBSCRIBE});
}

/* ---- publish, history, presence ---- */

/* The backend may replace the data, and add what the server API takes with a publish. */
static bool backend_allows(struct session *s, const struct cmd *c, struct dun_buf *scratch,
                           struct hub_publish *p)
{
    const struct verdict *v = centrifuge_backend_result(s, BACKEND_PUBLISH, c);
    if (v == NULL) return false;
    struct api_publish options = {0};
    if (v->result.len > 0) api_read_publish_options(v->result, scratch, &options);
    struct hub_publish added = convert_publish(s->hub, &options);
    p->key = added.key;
    p->tags = added.tags;
    p->options = added.options;
    p->retain = added.retain;
    if (v->payload.len == 0) return true;
    p->data = v->payload;
    p->reads_as_json = payload_is_binary(p->data) && json_check(payload_bytes(p->data)) == DUN_OK;
    return true;
}

/* Who publishes, as the subscribers see it. It is in the hub's `body`. */
static struct dun_slice write_publisher(struct session *s, struct dun_slice channel)
{
    const struct sub *sub = sub_find(s, channel);
    char id[HUB_CLIENT_ID_MAX];
    struct hub_client self;
    if (sub != NULL) {
        sub_identify(sub, id, &self);
    } else {
        centrifuge_conn_identify(s, id, &self);
    }
    struct cmd_client_info info = convert_client(&self);
    struct dun_buf *b = session_buffer_empty(&s->hub->body);
    cmd_json_write_info(b, &info);
    return dun_buf_view(b);
}

static void on_publish(struct session *s, const struct cmd *c)
{
    const struct cmd_publish *q = &c->publish;
    if (!access_name_ok(q->channel) || q->data.len == 0) {
        centrifuge_conn_fail(s, c->id, CMD_ERR_BAD_REQUEST);
        return;
    }
    struct publish_request p = {.message = {.channel = q->channel,
                                            .data = q->data,
                                            .reads_as_json = q->reads_as_json,
                                            .info = write_publisher(s, q->channel),
                                            .from_client = true},
                                .session = s,
                                .tag = c->id,
                                .user = dun_blob_text(centrifuge_conn(s)->who.user),
                                .acl = dun_blob_text(centrifuge_conn(s)->extra->acl)};
    dun_err e = publish_submit(s->hub, &p);
    if (e == DUN_E_MORE) {
        struct dun_buf scratch = {0};
        p.approved = backend_allows(s, c, &scratch, &p.message);
        if (!p.approved) return;
        e = publish_submit(s->hub, &p);
        dun_buf_deinit(&scratch);
    }
    if (e == DUN_E_TOO_BIG && p.message.info.len > DUN_INFO_MAX) {
        bad_request(s, c->id,
                    "bad request: user and info of your tokens are too long to publish with, "
                    "over 4096 bytes");
    } else if (e == DUN_E_TOO_BIG) {
        bad_request(s, c->id, "bad request: data is larger than the server allows");
    } else if (e == DUN_E_MALFORMED) {
        bad_request(s, c->id, "bad request: " PROTO_NO_JSON_TEXT);
    } else if (e == DUN_E_UNKNOWN && hub_ns(s->hub, q->channel) != NULL) {
        /* The channel is known, but its Kafka topic is missing. */
        centrifuge_conn_fail(s, c->id, CMD_ERR_NOT_AVAILABLE);
    } else if (e == DUN_E_NAME) {
        centrifuge_conn_refuse(s, c->id, q->channel, RIGHTS_PUBLISH, e);
    } else if (e != DUN_OK) {
        centrifuge_conn_fail(s, c->id, convert_error(e));
    }
}
_Static_assert(DUN_INFO_MAX == 4096, "as the text above says");

void centrifuge_cmd_replied(struct session *s, uint32_t id, const struct node_reply *r)
{
    if (r->err == DUN_OK) {
        centrifuge_conn_reply(s, &(struct cmd_result){.id = id, .type = CMD_PUBLISH});
    } else if (r->err == DUN_E_STATE_FULL) {
        centrifuge_conn_reply(s, &(struct cmd_result){.id = id,
                                                      .error = cmd_error_of(r->err),
                                                      .error_text = explain_publish_error(r->err)});
    } else {
        centrifuge_conn_fail(s, id, cmd_error_of(r->err));
    }
    flush(s);
}

/* 0: this peer can read a channel of @ns now. */
static enum cmd_error check_state(struct session *s, const struct hub_namespace *ns,
                                  enum rights_right right)
{
    bool local = right == RIGHTS_HISTORY && hub_source_feeds(ns->source);
    if (s->hub->mode.feeds_only && !local) s->unserved = true;
    if ((s->hub->mode.stale && !local) || !s->hub->ops.readable(s->hub->ops.ctx))
        return CMD_ERR_INTERNAL;
    return session_unread(s) ? CMD_ERR_TOO_MANY_REQUESTS : 0;
}

/* What reading a channel needs. false: the command @id was refused. */
static bool may_read(struct session *s, uint32_t id, struct dun_slice channel,
                     enum rights_right right)
{
    struct access_request q = centrifuge_conn_request(s, right, channel);
    struct access_grant grant;
    dun_err e = access_name_ok(channel) ? access_decide(s->hub, &q, &grant) : DUN_E_MALFORMED;
    if (e != DUN_OK) {
        centrifuge_conn_refuse(s, id, channel, right, e);
        return false;
    }
    enum cmd_error code = check_state(s, grant.ns, right);
    if (code != 0) centrifuge_conn_fail(s, id, code);
    return code == 0;
}

static void write_history(struct session *s, uint32_t id, const struct history *got)
{
    bool json = !centrifuge_conn(s)->framing->codec->binary, suited = true;
    const struct store_msg **shown = dun_malloc((got->count + 1) * sizeof(struct store_msg *));
    struct cmd_publication *pubs = dun_malloc((got->count + 1) * sizeof *pubs);
    char epoch[SUB_EPOCH_MAX];
    for (uint32_t i = 0; i < got->count; i++) {
        shown[i] = shown_message(got->msgs[i], json);
        pubs[i] = convert_publication(shown[i], true, hub_msg_time_ms(s->hub, shown[i]));
        suited = suited && !(json && payload_is_binary(shown[i]->data));
    }
    struct cmd_history_result r = convert_history_result(got, pubs, epoch);
    if (suited)
        centrifuge_conn_reply(s, &(struct cmd_result){.id = id, .type = CMD_HISTORY, .history = r});
    else
        centrifuge_conn_close(s, CMD_CLOSE_INAPPROPRIATE_PROTOCOL);
    for (uint32_t i = 0; i < got->count; i++)
        shown_release(got->msgs[i], shown[i]);
    dun_free(shown);
    dun_free(pubs);
}

static void history_done(struct session *s, uint32_t id, dun_err e, const struct history *got)
{
    /* Several may have waited for the same barrier, and each answer is long. */
    if (e == DUN_OK && session_unread(s)) e = DUN_E_OVERLOADED;
    if (e != DUN_OK) {
        centrifuge_conn_fail(s, id, cmd_error_of(e));
    } else {
        write_history(s, id, got);
    }
    flush(s);
}

static void on_history(struct session *s, const struct cmd *c)
{
    if (!may_read(s, c->id, c->history.channel, RIGHTS_HISTORY)) return;
    struct history_query q = convert_history(&c->history);
    /* As a JSON string, the data of a tree may be twice as long. */
    if (pattern_in_tree(q.channel)) q.bytes_max = DUN_CLIENT_REPLY_MAX / 2;
    history_ask(s, c->id, &q, DUN_CLIENT_HISTORY_MAX, history_done);
}

enum { PRESENCE_MAX = DUN_CLIENT_REPLY_MAX - 64 /* without the reply's head */ };

static void gathered(struct session *s, uint32_t id, enum query_kind kind, dun_err e,
                     struct dun_blob *result)
{
    const struct cmd_codec *codec = centrifuge_conn(s)->framing->codec;
    enum cmd_type type = kind == QUERY_STATS ? CMD_PRESENCE_STATS : CMD_PRESENCE;
    /* Several may have waited for the same answer, and it is long. */
    if (e == DUN_OK && session_unread(s)) e = DUN_E_OVERLOADED;
    if (e == DUN_OK && result->len > PRESENCE_MAX) e = DUN_E_FULL;
    if (e != DUN_OK) {
        centrifuge_conn_fail(s, id, cmd_error_of(e));
    } else if (result->len <= CENTRIFUGE_CONN_SHORT_MAX ||
               !centrifuge_framing_is_ws(centrifuge_conn(s)->framing)) {
        struct dun_buf *b = centrifuge_conn_buffer(s);
        codec->write_head(b, id, type, result->len);
        dun_buf_slice(b, dun_blob_slice(result));
    } else {
        struct dun_buf head = {0};
        codec->write_head(&head, id, type, result->len);
        proto_ws_share(s, dun_buf_view(&head), result);
        dun_buf_deinit(&head);
    }
    flush(s);
}

static void on_presence(struct session *s, const struct cmd *c, bool stats)
{
    struct dun_slice channel = stats ? c->presence_stats.channel : c->presence.channel;
    if (!may_read(s, c->id, channel, RIGHTS_PRESENCE)) return;
    bool binary = centrifuge_conn(s)->framing->codec->binary;
    dun_err e = query_ask(s, c->id, stats ? QUERY_STATS : QUERY_PRESENCE, channel,
                          binary ? convert_query_pb : convert_query_json, gathered);
    if (e != DUN_OK) centrifuge_conn_fail(s, c->id, cmd_error_of(e));
}

static void on_rpc(struct session *s, const struct cmd *c)
{
    if (s->hub->options->backend.urls[BACKEND_RPC] == NULL) {
        centrifuge_conn_fail(s, c->id, CMD_ERR_NOT_AVAILABLE);
        return;
    }
    const struct verdict *v = centrifuge_backend_result(s, BACKEND_RPC, c);
    if (v == NULL) return;
    struct cmd_result r = {.id = c->id, .type = CMD_RPC, .rpc = v->payload};
    if (payload_is_binary(r.rpc) && json_check(payload_bytes(r.rpc)) == DUN_OK)
        r.rpc = payload_bytes(r.rpc);
    centrifuge_conn_reply(s, &r);
}

/* ---- dispatch ---- */

/* A client may be ahead of its rate by so much that it can subscribe to all its channels at once.
 * An unsubscribe is never refused, as SDKs then drop the connection. */
static bool is_hasty(struct session *s, const struct cmd *c)
{
    struct centrifuge_conn *conn = centrifuge_conn(s);
    uint64_t rate = s->hub->options->commands_per_second, now_us = s->hub->now_us;
    if (rate == 0 || c->id == 0 || c->type == CMD_UNSUBSCRIBE || conn->extra->verdict != NULL)
        return false;
    uint64_t each_us = 1000000 / rate;
    struct dun_rate_limit limit = {
        .interval_us = each_us, .burst_us = (rate + hub_channel_limit(s->hub->options)) * each_us};
    return !dun_rate_take(&centrifuge_extra(conn)->command_rate, limit, now_us);
}

static void run_command(struct session *s, const struct cmd *c)
{
    if (!centrifuge_conn(s)->connected && c->type != CMD_CONNECT) {
        centrifuge_conn_close(s, CMD_CLOSE_BAD_REQUEST);
        return;
    }
    if (c->bad_value && c->id != 0) {
        centrifuge_conn_fail(s, c->id, CMD_ERR_BAD_REQUEST); /* no close: others may be in flight */
        return;
    }
    if (is_hasty(s, c)) {
        centrifuge_conn_fail(s, c->id, CMD_ERR_TOO_MANY_REQUESTS);
        return;
    }
    if (s->sub_count > DUN_CLIENT_CHANNELS_MAX) session_charge(s, s->sub_count); /* sub_find() */
    switch (c->type) {
    case CMD_CONNECT: centrifuge_login_connect(s, c); return;
    case CMD_SUBSCRIBE: on_subscribe(s, c); return;
    case CMD_UNSUBSCRIBE: on_unsubscribe(s, c); return;
    case CMD_PUBLISH: on_publish(s, c); return;
    case CMD_PRESENCE: on_presence(s, c, false); return;
    case CMD_PRESENCE_STATS: on_presence(s, c, true); return;
    case CMD_HISTORY: on_history(s, c); return;
    case CMD_PING: centrifuge_conn_close(s, CMD_CLOSE_BAD_REQUEST); return;
    case CMD_SEND: centrifuge_conn_close(s, CMD_CLOSE_NOT_AVAILABLE); return;
    case CMD_RPC: on_rpc(s, c); return;
    case CMD_REFRESH: centrifuge_login_refresh(s, c); return;
    case CMD_SUB_REFRESH: centrifuge_login_sub_refresh(s, c); return;
    case CMD_PONG:
        centrifuge_conn(s)->awaits_pong = false;
        flow_confirm(s);
        return;
    case CMD_TYPE_COUNT: break;
    }
    DUN_UNREACHABLE();
}

void centrifuge_cmd_run(struct session *s, const struct cmd *c)
{
    struct hub *h = s->hub;
    struct centrifuge_running running = {.session = s, .cmd = c};
    h->command = &running;
    run_command(s, c);
    h->command = NULL;
}
