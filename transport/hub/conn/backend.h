/* transport/hub/conn/backend.h: requests to the application's HTTP backend.
 * Why: the backend may decide who connects, subscribes and publishes, and it answers calls. The hub
 * has no sockets, so it hands the requests to hub_backend and gets the answers as events.
 * (1) Each request has an owner, which holds a pointer to it until its answer, or cancels it. */
#ifndef DUN_TRANSPORT_HUB_CONN_BACKEND_H
#define DUN_TRANSPORT_HUB_CONN_BACKEND_H

#include "transport/codec/json_obj.h"
#include "transport/codec/verdict.h"
#include "transport/hub/state/hub_state.h"

const char *backend_name(enum backend_kind kind); /* "connect", ... */

enum { BACKEND_ANSWER_MAX = 512 << 10 /* so that it fits into a reply to a client */ };

/* @e: DUN_OK, and @body is that of a success; DUN_E_IO the backend did not get the request;
 * DUN_E_TIMEOUT it may have. Returns what is wrong with @body, for the log; NULL: nothing. */
typedef const char *(*backend_answer_fn)(void *owner, enum backend_kind kind, dun_err e,
                                         struct dun_slice body);

/* For a backend_answer_fn, and returns what that does. Without a usable answer, *out is a temporary
 * error without a code. */
const char *backend_read_verdict(enum backend_kind kind, dun_err e, struct dun_slice body,
                                 struct dun_buf *scratch, struct verdict *out);
/* Begins a request about the client of @s, whose protocol has identify(). The caller ends the object. */
struct json_obj backend_begin_body(const struct session *s, const char *transport,
                                   const char *format, struct dun_buf *body);
/* Sets *slot, and clears it before @done is called, which is never from in here.
 * @headers: lines with CR LF. Errors: DUN_E_OVERLOADED. */
dun_err backend_ask(struct hub *h, struct backend_request **slot, enum backend_kind kind,
                    struct dun_slice headers, struct dun_slice body, backend_answer_fn done,
                    void *owner) DUN_MUST_USE;
/* Hands the request in *from to another owner, and clears *from. */
void backend_move(struct backend_request **from, struct backend_request **to,
                  backend_answer_fn done, void *owner);
enum backend_kind backend_kind_of(const struct backend_request *r);
void backend_cancel(struct backend_request **slot); /* *slot may be NULL */
/* Between two other events only. Frees @r, and returns what its backend_answer_fn does. */
const char *backend_answered(struct backend_request *r, dun_err e, struct dun_slice body);

#endif
