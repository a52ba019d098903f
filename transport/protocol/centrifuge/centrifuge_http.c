/* transport/protocol/centrifuge/centrifuge_http.c: see the header. */
#include "transport/protocol/centrifuge/centrifuge_http.h"

#include <stdio.h>

#include "base/assert.h"
#include "transport/codec/centrifuge/cmd_json.h"
#include "transport/codec/centrifuge/cmd_pb.h"
#include "transport/codec/centrifuge/cmd_split.h"
#include "transport/protocol/centrifuge/centrifuge.h"
#include "transport/protocol/http.h"
#include "transport/protocol/ping.h"
#include "transport/protocol/ws.h"

/* What a peer holds of a post to /emulation. A command grows when it is put in a JSON string. */
enum { POST_MAX = 3 * DUN_CLIENT_FRAME_MAX };

static const char binary_type[] = "application/octet-stream";
static const char too_big_text[] =
    "the first commands of a stream may have 64 KiB, and a command to /emulation 65,472 bytes\n";

/* @json: the input, if it had to be one JSON value; else empty. */
static void bad_request(struct session *s, const char *what, struct dun_slice json)
{
    char place[JSON_PLACE_MAX], text[JSON_PLACE_MAX + 128];
    bool placed = json.len > 0 && json_error_place(json, place);
    (void)snprintf(text, sizeof text, "%s%s%s\n", what, placed ? ": " : "", placed ? place : "");
    proto_http_text(s, 400, text, NULL);
}

/* Leaves *out alone if the URL has no connect. *out borrows from hub->scratch. */
static dun_err connect_of_url(struct session *s, const struct http_request *req,
                              struct dun_slice *out)
{
    dun_err e = http_query(req->query, "cf_connect", session_buffer_empty(&s->hub->scratch), out);
    return e == DUN_E_UNKNOWN ? DUN_OK : e;
}

/* ---- WebSocket ---- */

/* Clients choose a framing by a subprotocol, or by the address, as centrifuge-go does. */
static bool asks_protobuf(const struct http_request *req)
{
    struct dun_buf scratch = {0};
    struct dun_slice value;
    bool asks = false;
    dun_buf_reserve(&scratch, 2 * req->query.len + 1);
    if (http_query(req->query, "format", &scratch, &value) == DUN_OK ||
        http_query(req->query, "cf_protocol", &scratch, &value) == DUN_OK)
        asks = dun_slice_is(value, "protobuf");
    dun_buf_deinit(&scratch);
    return asks;
}

static void open_ws(struct session *s, const struct http_request *req,
                    const struct cmd_codec *codec)
{
    const char *deflate = s->hub->options->compression ? ws_answer_deflate(req) : NULL;
    struct dun_slice connect = dun_slice("", 0);
    if (codec->one_way && (connect_of_url(s, req, &connect) != DUN_OK ||
                           (connect.len > 0 && json_check_type(connect, JSON_OBJECT) != DUN_OK))) {
        bad_request(s, "?cf_connect= must be a JSON object, percent-encoded", connect);
        return;
    }
    struct ping_plan pings;
    if (!ping_read_plan(s, req, s->hub->options->ping_s, &pings)) return;
    if (!codec->one_way && !ws_offers(req, codec->name) &&
        (ws_offers(req, cmd_pb.name) || asks_protobuf(req)))
        codec = &cmd_pb;
    if (!proto_ws_accept(s, req, ws_offers(req, codec->name) ? codec->name : NULL, deflate)) return;
    enum centrifuge_carrier carrier = deflate != NULL ? CENTRIFUGE_WS_DEFLATE : CENTRIFUGE_WS;
    centrifuge_begin(s, req, centrifuge_framing(codec, carrier), connect, pings);
}

/* ---- streams ---- */

/* Is it a POST whose body is here? false: answered, or the handler is called again. */
static bool has_body(struct session *s, const struct http_request *req, uint32_t max)
{
    if (!dun_slice_is(req->method, "POST")) {
        proto_http_text(s, 405, "", "Allow: POST\r\n");
        return false;
    }
    if (req->content_length > max) {
        proto_http_text(s, 413, too_big_text, NULL);
        return false;
    }
    proto_http_awaits_body(s, req);
    if (!req->whole) proto_http_limit_chunks(s, max);
    return req->whole;
}

static bool is_binary(const struct http_request *req)
{
    return http_has_token(&req->headers, "Content-Type", binary_type);
}

/* Any page can make a browser send a GET with its user's cookies, so a GET must not act for them.
 * Nothing runs after a malformed command. */
static bool changes_nothing(const struct cmd_codec *codec, struct dun_slice commands)
{
    struct dun_buf scratch = {0};
    struct dun_slice one;
    struct cmd c;
    bool safe = true;
    while (safe && codec->next(&commands, &one) && codec->decode(one, &scratch, &c) == DUN_OK) {
        safe = c.type != CMD_PUBLISH && c.type != CMD_RPC && c.type != CMD_SEND;
        scratch.len = 0;
    }
    dun_buf_deinit(&scratch);
    return safe;
}

static void open_stream(struct session *s, const struct http_request *req,
                        const struct cmd_codec *codec, enum centrifuge_carrier carrier)
{
    struct dun_slice commands = dun_slice("", 0);
    bool sse = carrier == CENTRIFUGE_SSE;
    dun_err e = DUN_OK;
    if (!proto_http_origin_ok(s, req)) return;
    if (sse && dun_slice_is(req->method, "GET") && !req->has_body) {
        e = connect_of_url(s, req, &commands);
    } else if (has_body(s, req, hub_connect_max(s->hub->options))) {
        commands = req->body;
        if (codec->one_way && commands.len == 0) e = connect_of_url(s, req, &commands);
    } else {
        return;
    }
    if (codec->one_way && commands.len == 0) commands = dun_slice_str("{}");
    if (e == DUN_E_MALFORMED || commands.len == 0 ||
        (codec->one_way && json_check_type(commands, JSON_OBJECT) != DUN_OK)) {
        bad_request(s, "the connect, in the body or in ?cf_connect=, is missing or malformed",
                    commands);
        return;
    }
    if (dun_slice_is(req->method, "GET") && !changes_nothing(codec, commands)) {
        proto_http_text(s, 400,
                        "a GET cannot carry publish, rpc or send; post them to /emulation\n", NULL);
        return;
    }
    struct ping_plan pings;
    if (!ping_read_plan(s, req, s->hub->options->ping_s, &pings)) return;
    if (!proto_http_has_room(s, req)) return;
    if (!sse && !codec->one_way && is_binary(req)) codec = &cmd_pb;
    proto_http_stream(s, sse             ? "text/event-stream"
                         : codec->binary ? binary_type
                                         : "application/x-ndjson");
    centrifuge_begin(s, req, centrifuge_framing(codec, carrier), commands, pings);
}

void centrifuge_http_connection(struct session *s, const struct http_request *req)
{
    static const struct {
        const char *path;
        const struct cmd_codec *codec; /* unless the client asks for Protocol Buffers */
        enum centrifuge_carrier carrier;
    } ways[] = {
        {"/connection/websocket", &cmd_json, CENTRIFUGE_WS},
        {"/connection/sse", &cmd_json, CENTRIFUGE_SSE},
        {"/connection/http_stream", &cmd_json, CENTRIFUGE_STREAM},
        {"/connection/uni_websocket", &cmd_json_one_way, CENTRIFUGE_WS},
        {"/connection/uni_sse", &cmd_json_one_way, CENTRIFUGE_SSE},
        {"/connection/uni_http_stream", &cmd_json_one_way, CENTRIFUGE_STREAM},
    };
    size_t i = 0;
    while (i < DUN_COUNT(ways) && !dun_slice_is(req->path, ways[i].path))
        i++;
    if (i == DUN_COUNT(ways)) {
        proto_http_text(
            s, 404, "use /connection/websocket, sse or http_stream, or one of these with uni_\n",
            NULL);
    } else if (ways[i].carrier == CENTRIFUGE_WS) {
        open_ws(s, req, ways[i].codec);
    } else {
        open_stream(s, req, ways[i].codec, ways[i].carrier);
    }
}

/* ---- commands beside a stream ---- */

/* The length of the commands at the front that fit one message to another peer. */
static size_t next_part(const struct cmd_codec *codec, struct dun_slice commands)
{
    if (commands.len <= RELAY_POST_MAX) return commands.len;
    struct cmd_arrived a = {.bytes =
                                dun_slice(commands.data, RELAY_POST_MAX + strlen(codec->between)),
                            .command_max = RELAY_POST_MAX};
    return cmd_split_whole(codec, &a);
}

/* After 404 or 503 the SDK connects again. @json: see bad_request(). */
static void answer_post(struct session *s, dun_err e, struct dun_slice json)
{
    if (e == DUN_E_MORE) {
        proto_http_wait(s, NULL);
    } else if (e == DUN_OK) {
        proto_http_answer(s, 204, NULL, dun_slice("", 0), NULL);
    } else if (e == DUN_E_MALFORMED) {
        bad_request(s, "send session and node of the connect's result, and then data", json);
    } else if (e == DUN_E_UNKNOWN) {
        proto_http_text(s, 404, "the peer of this session is gone; connect again\n", NULL);
    } else if (e == DUN_E_TOO_BIG) {
        proto_http_text(s, 413, too_big_text, NULL);
    } else if (e == DUN_E_TIMEOUT) {
        proto_http_text(s, 504, "the commands may or may not have run; connect again\n", NULL);
    } else {
        proto_http_text(s, 503, "this peer cannot hand the commands on now\n",
                        "Retry-After: 1\r\n");
    }
}

static void answer_confirmed(struct session *s, bool confirmed)
{
    answer_post(s, confirmed ? DUN_OK : DUN_E_TIMEOUT, dun_slice("", 0));
    session_resume(s);
}

/* Errors: DUN_E_UNREADY; DUN_E_MALFORMED; those of relay_send(); DUN_E_MORE answer_confirmed() follows. */
static dun_err hand_on(struct session *s, const struct cmd_codec *codec, struct dun_slice body,
                       bool confirms)
{
    struct hub *h = s->hub;
    struct cmd_post post;
    uint8_t key[RELAY_KEY_BYTES];
    dun_err e = DUN_OK;
    if (!h->mode.serving && !h->mode.stale) return DUN_E_UNREADY;
    if (codec->read_post(body, session_buffer_empty(&h->scratch), &post) != DUN_OK ||
        !relay_read_key(post.session, key))
        return DUN_E_MALFORMED;
    struct dun_slice rest = post.commands;
    do {
        size_t len = next_part(codec, rest);
        if (len == 0 && rest.len > 0) return DUN_E_TOO_BIG;
        struct dun_buf *commands = session_buffer_empty(&h->body);
        dun_buf_add(commands, rest.data, len);
        /* The next post may follow in the same backlog. Other parts end with a separator. */
        if (len == rest.len && len <= RELAY_POST_MAX) dun_buf_str(commands, codec->between);
        e = relay_send(h, post.node, key, dun_buf_view(commands));
        if (len == rest.len) break;
        rest = dun_slice(rest.data + len, rest.len - len);
    } while (e == DUN_OK);
    if (e != DUN_OK || !confirms) return e;
    return relay_confirm(s, post.node, key, answer_confirmed) ? DUN_E_MORE : DUN_OK;
}

/* Hands on the commands of a long post whenever POST_MAX bytes of it have arrived. */
static void take_long_post(struct session *s, const struct cmd_codec *codec, struct dun_slice bytes,
                           bool last, bool confirms)
{
    struct dun_buf *body = &session_extra(s)->fragments, front = {0};
    dun_err e = DUN_OK;
    while (e == DUN_OK && bytes.len > 0) {
        size_t n = POST_MAX - body->len < bytes.len ? POST_MAX - body->len : bytes.len;
        dun_buf_add(body, bytes.data, n);
        bytes = dun_slice(bytes.data + n, bytes.len - n);
        if (bytes.len == 0) break;
        front.len = 0;
        e = cmd_split_post(codec, body, &front) ? hand_on(s, codec, dun_buf_view(&front), false)
                                                : DUN_E_TOO_BIG;
    }
    dun_buf_deinit(&front);
    if (e == DUN_OK && !last) return;
    if (e == DUN_OK) e = hand_on(s, codec, dun_buf_view(body), confirms);
    dun_buf_deinit(body);
    answer_post(s, e, dun_slice("", 0));
}

static void take_long_json(struct session *s, struct dun_slice bytes, bool last)
{
    take_long_post(s, &cmd_json, bytes, last, false);
}

static void take_long_pb(struct session *s, struct dun_slice bytes, bool last)
{
    take_long_post(s, &cmd_pb, bytes, last, false);
}

static void take_confirmed_json(struct session *s, struct dun_slice bytes, bool last)
{
    take_long_post(s, &cmd_json, bytes, last, true);
}

static void take_confirmed_pb(struct session *s, struct dun_slice bytes, bool last)
{
    take_long_post(s, &cmd_pb, bytes, last, true);
}

static bool asks_confirmation(struct session *s, const struct http_request *req)
{
    struct dun_slice value;
    return http_query(req->query, "confirm", session_buffer_empty(&s->hub->scratch), &value) ==
               DUN_OK &&
           dun_slice_is(value, "1");
}

void centrifuge_http_emulation(struct session *s, const struct http_request *req)
{
    bool binary = is_binary(req);
    if (!proto_http_origin_ok(s, req)) return;
    if (dun_slice_is(req->method, "POST") && !req->whole && req->content_length > POST_MAX) {
        if (asks_confirmation(s, req))
            proto_http_stream_body(s, req, binary ? take_confirmed_pb : take_confirmed_json);
        else
            proto_http_stream_body(s, req, binary ? take_long_pb : take_long_json);
    } else if (has_body(s, req, POST_MAX)) {
        answer_post(s,
                    hand_on(s, binary ? &cmd_pb : &cmd_json, req->body, asks_confirmation(s, req)),
                    binary ? dun_slice("", 0) : req->body);
    }
}
