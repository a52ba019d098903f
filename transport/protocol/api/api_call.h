/* transport/protocol/api/api_call.h: one request to the server API, and where its answers go.
 * Why: a method does not know whether it was called by itself or in a batch.
 * (1) Each method that runs ends with exactly one of the answers below. That may free the call. */
#ifndef DUN_TRANSPORT_PROTOCOL_API_CALL_H
#define DUN_TRANSPORT_PROTOCOL_API_CALL_H

#include "transport/codec/centrifuge/api.h"
#include "transport/protocol/api/api_halt.h"
#include "transport/protocol/http.h"

struct api_outcome { /* of a publish */
    dun_err err;
    uint64_t seq, epoch;   /* seq 0: no history */
    struct api_lane *lane; /* in a batch with `halt` */
};

struct api_call {
    struct proto_http_call http;
    uint32_t scopes;      /* of its key; see api_method_scope() */
    bool transport;       /* an error is also told by the HTTP status */
    const char *running;  /* the method that has not answered yet; NULL: none */
    uint64_t barrier_min; /* hub_log_next_sync() when it came: a batch needs one barrier a group */
    /* Of a broadcast, or of a batch's publishes that are under way together: */
    struct api_outcome *outcomes;
    uint32_t count, outstanding;
    struct { /* while values are deleted, which uses the two counts above; see api_values.h */
        struct dun_buf result; /* the reply if all succeed */
        dun_err err;           /* the first failure */
    } removal;
    /* Of a batch, whose commands are in the session's backlog: */
    bool batch;
    bool pipeline;         /* consecutive publishes may be under way together */
    struct api_halt *halt; /* NULL: it goes on after a failure */
    bool lines;            /* it came in the form of api_lines.h, */
    uint32_t line_id;      /* and this is the id of its current command */
    struct json_iter commands;
    struct dun_buf replies;
};

/* How a method refuses its call. @detail is a static text. */
static inline dun_err api_deny(struct api_refusal *why, enum cmd_error code, const char *detail)
{
    *why = (struct api_refusal){.code = code, .detail = detail};
    return DUN_E_DENIED;
}

/* From now on the session waits for its answer. */
struct api_call *api_call_begin(struct session *s);
struct api_call *api_call(struct session *s);

/* An empty buffer for {"result":...} or {"error":...}, which api_call_answer() then sends. */
struct dun_buf *api_call_body(struct session *s);
void api_call_answer(struct session *s, int status);
/* @detail: what to correct; may be NULL. */
void api_call_error(struct session *s, enum cmd_error code, const char *detail);
/* A temporary error: another peer may be able to answer. */
void api_call_unavailable(struct session *s, const char *detail);
void api_call_unready(struct session *s);
/* Answers, and returns true, if an earlier publish of the batch to the channel of @lane has failed. */
bool api_call_halts(struct session *s, struct api_lane *lane);
/* @e, @why: of an api_decode function. */
void api_call_refuse(struct session *s, dun_err e, const struct api_refusal *why);

#endif
