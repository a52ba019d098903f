/* Claims of transport/hub/client.h: a new protocol needs no other header of the hub. The one below exists
 * for this test only, and neither the hub nor any other protocol knows it. It runs over TCP or WebSocket.
 *   LOGIN password           answered by HELLO user, or NO result; the backend decides
 *   SUB channel [epoch:seq]  answered by SUB channel epoch:seq, GAP channel reason from-to, or ERR reason
 *   PUB channel data         answered by PUB seq, or ERR reason
 *   ACK                      acknowledges the oldest message; at most WINDOW are unacknowledged
 * Messages come as MSG channel epoch:seq data. A real protocol also needs pings, a random id for each
 * client, and an end for subscriptions that expire. */
#include "base/assert.h"
#include "transport/hub/client.h"
#include "transport/protocol/ws.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

enum { WINDOW = 4 };

struct line {
    struct proto_ws ws; /* first, see ws.h */
    bool over_ws;
    struct dun_blob *user, *acl;
    uint64_t expires_s;
    uint32_t sent, acked;
    struct sub_position
        window[WINDOW]; /* a ring with the position of each unacknowledged message */
    struct sub_position acked_at;
};

static struct line *line_of(const struct session *s)
{
    return s->state;
}

/* ---- output ---- */

static void say(struct session *s, const char *format, ...)
{
    char line[256];
    va_list ap;
    va_start(ap, format);
    int n = vsnprintf(line, sizeof line, format, ap);
    va_end(ap);
    DUN_ASSERT(n > 0 && (size_t)n < sizeof line);
    if (line_of(s)->over_ws) {
        dun_buf_add(&s->hub->replies, line, (size_t)n - 1); /* a frame needs no line feed */
        proto_ws_flush(s);
    } else {
        session_out_copy(s, dun_slice(line, (size_t)n));
    }
}

static void line_message(const struct hub_encoding *by, const struct hub *,
                         const struct store_msg *m, const struct store_msg *before, uint64_t epoch,
                         bool history, struct dun_buf *out)
{
    (void)by;
    (void)before;
    char text[SUB_EPOCH_MAX];
    struct dun_slice name = store_msg_origin(m);
    sub_epoch_text(epoch, text);
    dun_buf_printf(out, "MSG %.*s %s:%u %.*s\n", (int)name.len, (const char *)name.data, text,
                   history ? (unsigned)m->seq : 0, (int)m->data.len, (const char *)m->data.data);
}

static void frame_message(const struct hub_encoding *by, const struct hub *h,
                          const struct store_msg *m, const struct store_msg *before, uint64_t epoch,
                          bool history, struct dun_buf *out)
{
    size_t start = proto_ws_begin_message(out);
    line_message(by, h, m, before, epoch, history, out);
    out->len--; /* a frame needs no line feed */
    proto_ws_end_message(out, start, WS_TEXT, false);
}

static bool line_may_send(const struct sub *sub, const struct store_msg *m)
{
    const struct line *l = line_of(sub_session(sub));
    (void)m;
    return l->sent - l->acked < WINDOW;
}

static void count_message(struct session *s, struct sub *sub)
{
    struct line *l = line_of(s);
    l->window[l->sent++ % WINDOW] = sub_position(sub);
}

static const struct hub_encoding line_encoding = {.message = line_message,
                                                  .precede = count_message};
static const struct hub_encoding frame_encoding = {.message = frame_message,
                                                   .precede = count_message};

static void line_started(struct session *s, struct sub *sub, const struct sub_start *st)
{
    char epoch[SUB_EPOCH_MAX];
    struct dun_slice name = sub_channel(sub);
    sub_epoch_text(st->epoch, epoch);
    if (st->err != DUN_OK) {
        say(s, "ERR %s\n", dun_err_text(st->err));
        sub_destroy(sub);
    } else if (st->gap.reason != HUB_GAP_NONE) {
        say(s, "GAP %.*s %s %u-%u\n", (int)name.len, (const char *)name.data,
            hub_gap_text(st->gap.reason), (unsigned)st->gap.from, (unsigned)st->gap.to);
    } else {
        say(s, "SUB %.*s %s:%u\n", (int)name.len, (const char *)name.data, epoch,
            (unsigned)st->from);
    }
}

static void line_lost(struct session *s, struct sub *sub, const struct sub_gap *gap)
{
    struct dun_slice name = sub_channel(sub);
    say(s, "GAP %.*s %s %u-%u\n", (int)name.len, (const char *)name.data, hub_gap_text(gap->reason),
        (unsigned)gap->from, (unsigned)gap->to);
    sub_destroy(sub);
}

static void line_replied(struct session *s, uint32_t tag, const struct node_reply *r)
{
    (void)tag;
    if (r->err == DUN_OK) {
        say(s, "PUB %u\n", (unsigned)r->seq);
    } else {
        say(s, "ERR %s\n", dun_err_text(r->err));
    }
}

/* ---- commands ---- */

static void subscribe(struct session *s, struct login_channel to, enum access_basis basis,
                      const struct sub_resume *r)
{
    const struct access_request q = {.right = RIGHTS_SUBSCRIBE,
                                     .channel = to.channel,
                                     .session = s,
                                     .user = dun_blob_text(line_of(s)->user),
                                     .acl = dun_blob_text(line_of(s)->acl),
                                     .wishes.recoverable = true,
                                     .resumes = r->recover};
    struct access_grant grant;
    struct dun_buf scratch = {0};
    dun_err e = basis == ACCESS_BY_SERVER
                    ? access_decide_granted(s->hub, q, to.terms, &scratch, &grant)
                    : access_decide(s->hub, &q, &grant);
    struct sub *sub = e == DUN_OK ? sub_create(s, to.channel, grant.ns, &grant.sub) : NULL;
    if (sub != NULL)
        sub_start(sub, r);
    else
        say(s, "ERR %s\n", e == DUN_OK ? BUDGET_REFUSAL : dun_err_text(e));
    dun_buf_deinit(&scratch);
}

/* Returns false if the backend has to be asked. */
static bool log_in(struct session *s, const struct verdict *verdict)
{
    struct login_grant grant;
    struct login_channels named;
    enum login_result r = login_decide(s, &(struct login_request){.verdict = verdict}, &grant);
    if (r == LOGIN_WAIT) return false;
    if (r != LOGIN_GRANTED) {
        say(s, "NO %d\n", r);
        return true;
    }
    dun_blob_set(&line_of(s)->user, grant.claims.sub);
    dun_blob_set(&line_of(s)->acl, grant.claims.acl);
    line_of(s)->expires_s = grant.expires_s;
    session_settle(s);
    struct dun_slice user = dun_blob_text(line_of(s)->user);
    say(s, "HELLO %.*s\n", (int)user.len, (const char *)user.data);
    dun_err e = login_list_channels(s->hub, &grant.claims, &named);
    for (uint32_t i = 0; e == DUN_OK && i < named.count; i++)
        subscribe(s, named.at[i], ACCESS_BY_SERVER, &(struct sub_resume){0});
    dun_buf_deinit(&named.texts);
    return true;
}

static const char *take_verdict(void *owner, enum backend_kind kind, dun_err e,
                                struct dun_slice body)
{
    struct dun_buf scratch = {0};
    struct verdict verdict;
    const char *wrong = backend_read_verdict(kind, e, body, &scratch, &verdict);
    log_in(owner, &verdict);
    dun_buf_deinit(&scratch);
    session_resume(owner);
    return wrong;
}

static void ask_backend(struct session *s, const char *password)
{
    struct dun_buf body = {0};
    struct json_obj o = backend_begin_body(s, "line", "text", &body);
    json_obj_str(&o, "password", password);
    json_obj_end(&o);
    dun_err e = backend_ask(s->hub, &session_extra(s)->asking, BACKEND_CONNECT, dun_slice("", 0),
                            dun_buf_view(&body), take_verdict, s);
    if (e != DUN_OK) say(s, "ERR %s\n", dun_err_text(e));
    dun_buf_deinit(&body);
}

static void acknowledge(struct session *s)
{
    struct line *l = line_of(s);
    if (l->acked < l->sent) l->acked_at = l->window[l->acked++ % WINDOW];
    for (struct sub *sub = sub_first(s); sub != NULL; sub = sub_next(sub))
        sub_wake(sub);
}

static void run(struct session *s, struct dun_slice bytes)
{
    char line[128], verb[6] = "", name[32] = "", rest[64] = "";
    snprintf(line, sizeof line, "%.*s", (int)bytes.len, (const char *)bytes.data);
    sscanf(line, "%5s %31s %63s", verb, name, rest);
    struct dun_slice channel = dun_slice_str(name);
    if (!s->settled) {
        if (strcmp(verb, "LOGIN") != 0 || s->extra->asking != NULL)
            say(s, "ERR log in first\n");
        else if (!log_in(s, NULL))
            ask_backend(s, name);
    } else if (strcmp(verb, "ACK") == 0) {
        acknowledge(s);
    } else if (strcmp(verb, "SUB") == 0) {
        char *seq = strchr(rest, ':');
        if (seq != NULL) *seq++ = '\0';
        struct sub_resume r = {.recover = seq != NULL, .epoch = dun_slice_str(rest)};
        if (seq != NULL) r.seq = strtoul(seq, NULL, 10);
        subscribe(s, (struct login_channel){.channel = channel}, ACCESS_BY_NAMESPACE, &r);
    } else {
        struct publish_request p = {
            .message = {.channel = channel, .data = dun_slice_str(rest), .from_client = true},
            .session = s,
            .user = dun_blob_text(line_of(s)->user),
            .acl = dun_blob_text(line_of(s)->acl)};
        dun_err e = publish_submit(s->hub, &p);
        if (e != DUN_OK) say(s, "ERR %s\n", dun_err_text(e));
    }
}

/* ---- the connection ---- */

static size_t split_lines(const struct session *s, const struct cmd_arrived *a)
{
    size_t len = a->bytes.len;
    (void)s;
    while (!a->last && len > 0 && a->bytes.data[len - 1] != '\n')
        len--;
    return len;
}

static void run_lines(struct session *s, struct dun_slice lines)
{
    while (lines.len > 0)
        run(s, dun_slice_take(&lines, '\n'));
}

static size_t line_input(struct session *s, uint8_t *data, size_t len)
{
    static const struct proto_ws_reader reader = {split_lines, run_lines, session_abort};
    if (line_of(s)->over_ws) return proto_ws_input(s, data, len, &reader);
    size_t whole = split_lines(s, &(struct cmd_arrived){.bytes = dun_slice(data, len)});
    run_lines(s, dun_slice(data, whole));
    return whole;
}

static bool line_wants_read(const struct session *s)
{
    return s->extra->asking == NULL;
}

static void line_identify(const struct session *s, char id[HUB_CLIENT_ID_MAX],
                          struct hub_client *out)
{
    snprintf(id, HUB_CLIENT_ID_MAX, "c1");
    *out = (struct hub_client){.user = dun_blob_text(line_of(s)->user), .id = dun_slice_str(id)};
}

static void line_deinit(struct session *s)
{
    proto_ws_deinit(s);
    dun_blob_unref(line_of(s)->user);
    dun_blob_unref(line_of(s)->acl);
    dun_free(s->state);
}

static void line_timer(struct session *s)
{
    if (!s->settled || session_left_s(s->hub, line_of(s)->expires_s) == 0)
        session_finish(s, 1);
    else
        session_arm(s, session_now_s(s->hub) + 1);
}

static void line_disconnect(struct session *s, uint16_t code, struct dun_slice reason)
{
    (void)reason;
    say(s, "BYE %d\n", code);
    session_finish(s, 1);
}

static bool line_refresh(struct session *s, struct dun_slice terms)
{
    (void)s, (void)terms;
    return false;
}

static void line_unsubscribe(struct session *s, struct sub *sub)
{
    say(s, "END %.*s\n", (int)sub_channel(sub).len, (const char *)sub_channel(sub).data);
    sub_destroy(sub);
}

static void line_close(struct session *s, enum hub_close why)
{
    say(s, "BYE %d\n", why);
    session_finish(s, 1);
}

static const struct protocol protocol_line = {.client = true,
                                              .input = line_input,
                                              .timer = line_timer,
                                              .close = line_close,
                                              .replied = line_replied,
                                              .started = line_started,
                                              .lost = line_lost,
                                              .disconnect = line_disconnect,
                                              .refresh = line_refresh,
                                              .unsubscribe = line_unsubscribe,
                                              .may_send = line_may_send,
                                              .wants_read = line_wants_read,
                                              .identify = line_identify,
                                              .deinit = line_deinit};

static void line_begin(struct session *s, bool over_ws)
{
    struct line *l = dun_calloc(1, sizeof *l);
    l->over_ws = over_ws;
    session_become(s, &protocol_line, l);
    s->encoding = over_ws ? &frame_encoding : &line_encoding;
}

static void line_upgrade(struct session *s, const struct http_request *req)
{
    if (proto_ws_accept(s, req, NULL, NULL)) line_begin(s, true);
}

/* ---- the tests ---- */

/* These come only now, so that the protocol above cannot use what they include. */
#include "../hub_fixture.h"
#include "transport/protocol/http.h"

static struct fx_client *connect_line(struct fx *f)
{
    struct fx_client *c = fx_client(f);
    line_begin(&c->s, false);
    fx_feed(c, "LOGIN\n", 6);
    assert_string_equal(fx_http(c), "HELLO \n");
    return c;
}

/* What the client gets for @line, once the cluster has decided everything. */
static const char *ask(struct fx_client *c, const char *line)
{
    fx_feed(c, line, strlen(line));
    hub_barriers(&c->f->hub);
    fx_commit(c->f);
    return fx_http(c); /* the bytes as they are */
}

static void messages_reach_every_protocol(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *a = connect_line(f), *b = connect_line(f), *ws = fx_ws(f, true);
    f->keeps_ops = true;
    fx_say(ws, "{\"id\":2,\"subscribe\":{\"channel\":\"x\"}}");
    fx_text(ws);
    assert_string_equal(ask(a, "SUB x\n"), "SUB x abc:0\n");
    assert_string_equal(ask(b, "PUB x 17\n"), "PUB 1\n");
    assert_string_equal(fx_http(a), "MSG x abc:1 17\n");
    fx_has(fx_text(ws), "\"pub\":{\"data\":17,");
    fx_client_destroy(ws);
    fx_client_destroy(b);
    fx_client_destroy(a);
    fx_destroy(f);
}

static void a_client_resumes_or_hears_of_the_gap(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    f->keeps_ops = true;
    fx_publish_many(f, "short:x", 1, 5); /* it keeps three */
    static const struct {
        const char *line, *want;
    } t[] = {
        {"SUB short:x abc:3\n", "SUB short:x abc:3\nMSG short:x abc:4 4\nMSG short:x abc:5 5\n"},
        {"SUB short:x abc:1\n", "GAP short:x expired 2-2\n"},
        {"SUB short:x abd:1\n", "GAP short:x epoch_changed 1-5\n"}, /* after a read barrier */
        {"SUB short:x abc:9\n", "GAP short:x unknown_position 1-5\n"},
    };
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct fx_client *c = connect_line(f);
        assert_string_equal(ask(c, t[i].line), t[i].want);
        fx_client_destroy(c);
        fx_time(f, 20); /* until the next read barrier may be sent */
    }
    fx_destroy(f);
}

static void a_refused_publish_is_reported(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *c = connect_line(f);
    f->submit_error = DUN_E_OVERLOADED;
    assert_string_equal(ask(c, "PUB x 1\n"), "ERR overloaded, try again\n");
    f->submit_error = DUN_OK;
    fx_feed(c, "PUB x 1\n", 8);
    hub_fail_pending(&f->hub, DUN_E_UNREADY);
    assert_string_equal(fx_http(c), "ERR this peer is not in contact with a majority\n");
    fx_hub_serving(&f->hub, false);
    assert_string_equal(fx_http(c), "BYE 0\n");
    fx_client_destroy(c);
    fx_destroy(f);
}

/* ---- over WebSocket, with a backend and a tree ---- */

struct scene {
    struct fx *f;
    struct fx_client *c;
    struct backend_request *asked;
    char body[256];
};

static void *keep_request(void *ctx, enum backend_kind kind, struct dun_slice headers,
                          struct dun_slice body, struct backend_request *r)
{
    struct scene *x = ctx;
    (void)headers;
    assert_int_equal(kind, BACKEND_CONNECT);
    snprintf(x->body, sizeof x->body, "%.*s", (int)body.len, (const char *)body.data);
    x->asked = r;
    return r;
}

static size_t route_to_line(struct session *s, uint8_t *data, size_t len)
{
    return proto_http_input(s, data, len, line_upgrade);
}

static void connect_ws(struct scene *x)
{
    static const struct protocol listener = {.input = route_to_line, .deinit = proto_http_deinit};
    x->c = fx_client_of(x->f, &listener);
    fx_feed(x->c, fx_upgrade, sizeof fx_upgrade - 1);
    fx_has(fx_http(x->c), "HTTP/1.1 101");
}

static int set_up(void **state)
{
    static const struct hub_namespace namespaces[] = {{.store = {"", 1000, 300000, 0},
                                                       .force_recovery = true,
                                                       .allow_subscribe_for_client = true},
                                                      {.store = {"@t", 1000, 300000, 0},
                                                       .force_recovery = true,
                                                       .allow_wildcards = true,
                                                       .last_value = true,
                                                       .latest = true}};
    const struct store_namespace kept[] = {hub_namespace_store(&namespaces[0]),
                                           hub_namespace_store(&namespaces[1])};
    struct scene *x = *state = dun_calloc(1, sizeof *x);
    struct fx *f = x->f = fx_create();
    assert_int_equal(store_set_namespaces(f->store, kept, DUN_COUNT(kept)), DUN_OK);
    f->keeps_ops = true;
    f->options.insecure = false;
    f->options.namespaces = namespaces;
    f->options.namespace_count = DUN_COUNT(namespaces);
    f->options.backend.urls[BACKEND_CONNECT] = "http://app/connect";
    f->hub.ops.backend = (struct hub_backend){.ctx = x, .post = keep_request};
    connect_ws(x);
    return 0;
}

static int tear_down(void **state)
{
    struct scene *x = *state;
    fx_client_destroy(x->c);
    fx_destroy(x->f);
    dun_free(x);
    return 0;
}

static const char *ask_ws(struct scene *x, const char *lines)
{
    fx_say(x->c, lines);
    fx_time(x->f, 20); /* until the next read barrier may be sent */
    hub_barriers(&x->f->hub);
    fx_commit(x->f);
    return fx_text(x->c);
}

static const char *answer_login(struct scene *x, dun_err e, const char *body)
{
    assert_non_null(x->asked);
    backend_answered(x->asked, e, dun_slice_str(body));
    x->asked = NULL;
    return fx_text(x->c);
}

static struct scene *logged_in(struct scene *x)
{
    static const char grant[] =
        "{\"result\":{\"user\":\"ann\",\"acl\":{\"subscribe\":[\"@t:a/#\"]}}}";
    assert_string_equal(ask_ws(x, "LOGIN secret"), "");
    assert_string_equal(answer_login(x, DUN_OK, grant), "HELLO ann");
    return x;
}

static void publish_value(struct fx *f, const char *channel, const char *data)
{
    struct store_op op = {.type = STORE_OP_PUBLISH,
                          .publish = {.channel = dun_slice_str(channel),
                                      .data = dun_slice_str(data),
                                      .options.keep = true}};
    struct store_result r;
    struct dun_blob *blob = fx_encode(&op);
    struct store_msg *m = fx_apply(f, blob, &r);
    hub_deliver(&f->hub, &m, 1);
    store_msg_unref(m);
    dun_blob_unref(blob);
}

static void the_backend_grants_a_user_and_its_channels(void **state)
{
    struct scene *x = *state;
    assert_string_equal(ask_ws(x, "LOGIN secret"), "");
    fx_has(x->body, "{\"client\":\"c1\",\"transport\":\"line\",");
    fx_has(x->body, "\"password\":\"secret\"}");
    assert_string_equal(ask_ws(x, "SUB @t:b"), ""); /* it waits behind the login */
    assert_string_equal(
        answer_login(x, DUN_OK, "{\"result\":{\"user\":\"ann\",\"channels\":[\"x\"]}}"),
        "HELLO ann\nSUB x abc:0\nERR not permitted");
    assert_int_equal(x->f->hub.clients.count, 1);
}

static void only_a_result_within_the_limits_logs_in(void **state)
{
    static const struct {
        const char *body;
        dun_err e;
        enum login_result want;
    } t[] = {
        {"{\"error\":{\"code\":403}}", DUN_OK, LOGIN_BACKEND_REFUSED},
        {"{\"disconnect\":{\"code\":4501}}", DUN_OK, LOGIN_BACKEND_REFUSED},
        {"{\"result\":{\"user\":7}}", DUN_OK, LOGIN_BACKEND_REFUSED},
        {"", DUN_E_TIMEOUT, LOGIN_BACKEND_REFUSED},
        {"{}", DUN_OK, LOGIN_NO_CREDENTIALS},
        {"{\"result\":{\"expire_at\":5}}", DUN_OK, LOGIN_TERMS_ENDED},
        {"{\"result\":{\"user\":\"ann\"}}", DUN_OK, LOGIN_PEER_FULL},
    };
    struct scene *x = *state;
    x->f->hub.clients.max = 0;
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        char want[16];
        snprintf(want, sizeof want, "NO %d", t[i].want);
        assert_string_equal(ask_ws(x, "LOGIN secret"), "");
        assert_string_equal(answer_login(x, t[i].e, t[i].body), want);
    }
    assert_int_equal(x->f->hub.clients.refused, 1);
}

static void an_event_stream_does_not_ask_the_backend(void **state)
{
    struct scene *x = *state;
    struct fx_client *c = fx_client(x->f);
    x->f->options.anonymous_without_token = true;
    fx_has(ask(c, "GET /events/x HTTP/1.1\r\nHost: h\r\n\r\n"), "HTTP/1.1 401");
    assert_null(x->asked);
    fx_client_destroy(c);
}

static void the_protocol_splits_a_message_as_it_arrives(void **state)
{
    static const char lines[] = "LOGIN secret\nSUB x";
    struct scene *x = *state;
    struct dun_buf b = {0};
    fx_frame(&b, WS_TEXT, lines, sizeof lines - 1);
    fx_feed_bytewise(x->c, b.data, b.len - 1);
    assert_string_equal(answer_login(x, DUN_OK, "{\"result\":{\"user\":\"ann\"}}"), "HELLO ann");
    fx_feed(x->c, b.data + b.len - 1, 1);
    assert_string_equal(fx_text(x->c), "SUB x abc:0");
    dun_buf_deinit(&b);
}

static void a_pattern_resumes_at_the_acknowledged_position(void **state)
{
    struct scene *x = logged_in(*state);
    assert_string_equal(ask_ws(x, "SUB @t:#"), "ERR not permitted");
    assert_string_equal(ask_ws(x, "SUB @t:a/+"), "SUB @t:a/+ abc:1");
    fx_publish(x->f, "@t:a/p", "1");
    fx_publish(x->f, "@t:b/p", "2");
    fx_publish(x->f, "@t:a/q", "3");
    assert_string_equal(fx_text(x->c), "MSG @t:a/p abc:2 1\nMSG @t:a/q abc:4 3");
    assert_string_equal(ask_ws(x, "ACK"), "");
    assert_int_equal(line_of(&x->c->s)->acked_at.epoch, 0xabc);
    assert_int_equal(line_of(&x->c->s)->acked_at.seq, 2);
    fx_client_destroy(x->c);
    fx_publish_many(x->f, "@t:a/r", 4, 7);
    connect_ws(x);
    assert_string_equal(ask_ws(logged_in(x), "SUB @t:a/+ abc:2"),
                        "SUB @t:a/+ abc:2\nMSG @t:a/q abc:4 3\nMSG @t:a/r abc:5 4\nMSG @t:a/r "
                        "abc:6 5\nMSG @t:a/r abc:7 6");
    assert_string_equal(ask_ws(x, "ACK"), "MSG @t:a/r abc:8 7");
}

/* The channel x has six messages, of which the client has four. */
static void acknowledge_the_rest(struct scene *x)
{
    assert_false(hub_pump(&x->f->hub)); /* a full window keeps no worker busy */
    assert_string_equal(ask_ws(x, "ACK"), "MSG x abc:5 5");
    fx_publish(x->f, "x", "7");
    assert_string_equal(fx_text(x->c), "");
    assert_string_equal(ask_ws(x, "ACK\nACK\nACK"), "MSG x abc:6 6\nMSG x abc:7 7");
    assert_false(sub_is_behind(sub_first(&x->c->s)));
    fx_publish_many(x->f, "x", 8, 9);
    assert_string_equal(fx_text(x->c), "MSG x abc:8 8");
}

#define FIRST_FOUR "MSG x abc:1 1\nMSG x abc:2 2\nMSG x abc:3 3\nMSG x abc:4 4"

static void live_messages_hold_at_four(void **state)
{
    struct scene *x = logged_in(*state);
    assert_string_equal(ask_ws(x, "SUB x"), "SUB x abc:0");
    fx_publish_many(x->f, "x", 1, 6);
    assert_string_equal(fx_text(x->c), FIRST_FOUR);
    acknowledge_the_rest(x);
}

static void catching_up_holds_at_four(void **state)
{
    struct scene *x = logged_in(*state);
    fx_publish_many(x->f, "x", 1, 6);
    assert_string_equal(ask_ws(x, "SUB x abc:0"), "SUB x abc:0\n" FIRST_FOUR);
    acknowledge_the_rest(x);
}

static void a_round_of_values_holds_at_four(void **state)
{
    struct scene *x = logged_in(*state);
    for (char name[] = "@t:a/1"; name[5] <= '6'; name[5]++)
        publish_value(x->f, name, name + 5);
    assert_string_equal(ask_ws(x, "SUB @t:a/+"),
                        "SUB @t:a/+ abc:0\nMSG @t:a/1 abc:0 1\nMSG @t:a/2 abc:0 2\n"
                        "MSG @t:a/3 abc:0 3\nMSG @t:a/4 abc:0 4");
    assert_true(sub_is_in_round(sub_first(&x->c->s)));
    assert_false(hub_pump(&x->f->hub));
    fx_publish(x->f, "@t:a/1", "7");
    assert_string_equal(ask_ws(x, "ACK"), "MSG @t:a/5 abc:0 5");
    assert_string_equal(ask_ws(x, "ACK\nACK\nACK"), "MSG @t:a/6 abc:7 6\nMSG @t:a/1 abc:8 7");
    assert_string_equal(ask_ws(x, "ACK"), "");
    assert_int_equal(line_of(&x->c->s)->acked_at.seq, 0); /* only the last value has a position */
    assert_string_equal(ask_ws(x, "ACK"), "");
    assert_int_equal(line_of(&x->c->s)->acked_at.seq, 7);
    assert_false(sub_is_in_round(sub_first(&x->c->s)));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(messages_reach_every_protocol),
        cmocka_unit_test(a_client_resumes_or_hears_of_the_gap),
        cmocka_unit_test(a_refused_publish_is_reported),
        cmocka_unit_test_setup_teardown(the_backend_grants_a_user_and_its_channels, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(only_a_result_within_the_limits_logs_in, set_up, tear_down),
        cmocka_unit_test_setup_teardown(an_event_stream_does_not_ask_the_backend, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(the_protocol_splits_a_message_as_it_arrives, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_pattern_resumes_at_the_acknowledged_position, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(live_messages_hold_at_four, set_up, tear_down),
        cmocka_unit_test_setup_teardown(catching_up_holds_at_four, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_round_of_values_holds_at_four, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
