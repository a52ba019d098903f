/* transport/protocol/api/api_call.c: see the header. */
#include "transport/protocol/api/api_call.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "transport/codec/centrifuge/api_lines.h"
#include "transport/codec/json_obj.h"
#include "transport/hub/log/log.h"

static void destroy(struct proto_http_call *http)
{
    struct api_call *call = DUN_CONTAINER(http, struct api_call, http);
    dun_free(call->outcomes);
    api_halt_destroy(call->halt);
    dun_buf_deinit(&call->replies);
    dun_buf_deinit(&call->removal.result);
    dun_free(call);
}

struct api_call *api_call_begin(struct session *s)
{
    struct api_call *call = dun_calloc(1, sizeof *call);
    call->http.destroy = destroy;
    call->barrier_min = hub_log_next_sync(s->hub);
    proto_http_wait(s, &call->http);
    return call;
}

struct api_call *api_call(struct session *s)
{
    DUN_ASSERT(proto_http_call(s) != NULL);
    return DUN_CONTAINER(proto_http_call(s), struct api_call, http);
}

struct dun_buf *api_call_body(struct session *s)
{
    return session_buffer_empty(&s->hub->body);
}

/* In a batch, a result bears the name of its method. */
static void add_reply(struct api_call *call, struct dun_slice body)
{
    struct dun_slice rest = body;
    if (call->replies.len > 0) dun_buf_byte(&call->replies, call->lines ? '\n' : ',');
    if (call->lines) {
        api_line_write(&call->replies, call->line_id, body);
        return;
    }
    bool is_result = dun_slice_is(dun_slice_take(&rest, ':'), "{\"result\"");
    if (call->halt != NULL) api_halt_answered(call->halt, !is_result);
    if (is_result) {
        struct json_obj reply = json_obj_begin(&call->replies);
        json_obj_key(&reply, call->running);
        body = rest;
    }
    dun_buf_slice(&call->replies, body);
}

void api_call_answer(struct session *s, int status)
{
    struct api_call *call = api_call(s);
    struct dun_slice body = dun_buf_view(&s->hub->body);
    if (!call->batch) {
        proto_http_answer(s, status, "application/json", body,
                          status == 503 ? "Retry-After: 1\r\n" : NULL);
        return;
    }
    add_reply(call, body);
    call->running = NULL;
    session_buffer_empty(&s->hub->body);
    proto_http_wait(s, &call->http); /* there is progress, so extend the deadline */
}

void api_call_error(struct session *s, enum cmd_error code, const char *detail)
{
    bool transport = api_call(s)->transport;
    api_write_error(api_call_body(s), code, detail, transport);
    api_call_answer(s, transport ? api_status(code) : 200);
}

/* 503, so that balancers and clients that know nothing of our codes ask another peer. */
void api_call_unavailable(struct session *s, const char *detail)
{
    api_write_error(api_call_body(s), CMD_ERR_INTERNAL, detail, api_call(s)->transport);
    api_call_answer(s, 503);
}

void api_call_unready(struct session *s)
{
    api_call_unavailable(s, "refused: this peer is not ready; ask another one. It may lack a "
                            "majority of the voters; /readyz at its admin port says why");
}

bool api_call_halts(struct session *s, struct api_lane *lane)
{
    if (!lane->has_failed) return false;
    api_call_error(s, CMD_ERR_HALTED,
                   "not published: an earlier publish to this channel has failed");
    return true;
}

void api_call_refuse(struct session *s, dun_err e, const struct api_refusal *why)
{
    if (e == DUN_E_DENIED || api_call(s)->batch) {
        api_call_error(s, why->code, why->detail);
        return;
    }
    char place[JSON_PLACE_MAX];
    bool placed =
        why->invalid.len > 0 && json_error_place_from(why->invalid, why->invalid_from, place);
    struct dun_buf *b = api_call_body(s);
    dun_buf_printf(b, "Bad Request: %s%s%s\n", why->detail, placed ? ": " : "",
                   placed ? place : "");
    proto_http_answer(s, 400, "text/plain; charset=utf-8", dun_buf_view(b), NULL);
}
