/* transport/hub/conn/backend.h: requests to the application's HTTP backend.
 * Why: the backend may decide who connects, subscribes and publishes, and it answers calls. The hub
 * has no sockets, so it hands the requests to hub_backend and gets the answers as events.
 * (1) Each request has an owner, which holds a pointer to it until its answer, or cancels it. */
#ifndef DUN_TRANSPORT_HUB_CONN_BACKEND_H
#define DUN_TRANSPORT_HUB_CONN_BACKEND_H

#include "transport/codec/json_obj.h"
#include "transport/codec/verdict.h"

struct hub;
struct session;

enum backend_kind {
    BACKEND_CONNECT,
    BACKEND_REFRESH,
    BACKEND_SUBSCRIBE,
    BACKEND_PUBLISH,
    BACKEND_RPC,
    BACKEND_EVENTS,
    BACKEND_KINDS
};
const char *backend_name(enum backend_kind kind); /* "connect", ... */

enum { BACKEND_ANSWER_MAX = 512 << 10 /* so that it fits into a reply to a client */ };

struct backend_names { /* of HTTP headers */
    char *const *at;
    uint32_t count;
};

/* Whether the refresh backend is asked for a client that could bring a new token. */
enum backend_refresh_tokens {
    BACKEND_TOKENS_LATE,   /* if it has not brought one in time */
    BACKEND_TOKENS_ALWAYS, /* it is not told to bring one */
    BACKEND_TOKENS_NEVER
};

struct backend_options {
    const char *urls[BACKEND_KINDS]; /* NULL: the backend is not asked for this */
    const char *key;                 /* sent as X-API-Key; NULL: none */
    const char *ca_file;             /* NULL: the authorities of this host */
    const char *static_headers;      /* lines with CR LF; NULL: none */
    uint32_t timeout_ms;
    uint32_t concurrency;     /* subscribes of one client that wait for the backend at once */
    uint32_t refresh_grace_s; /* how long an expired client stays while the backend fails */
    enum backend_refresh_tokens refresh_tokens;
    bool accept_2xx;          /* any such status counts as 200 */
    bool empty_answer_grants; /* a subscribe or publish; see VERDICT_EMPTY */
    uint32_t connections;     /* of each worker to each URL */
    bool disconnect_events;   /* see webhook.h */
    /* What is passed on: of the client's HTTP request, and of `headers` in its connect. */
    struct backend_names headers, emulated_headers;
};

struct backend_request;

struct hub_backend {
    void *ctx;
    /* Calls backend_answered() later. Returns a handle for cancel(); NULL: too many wait. */
    void *(*post)(void *ctx, enum backend_kind kind, struct dun_slice headers,
                  struct dun_slice body, struct backend_request *r);
    void (*cancel)(void *handle);
};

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
