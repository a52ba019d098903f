/* transport/client/client_http.h: HTTP requests to whichever server answers.
 * Why: a publish through the HTTP API must survive the death of the peer that
 * took it. So a request is tried on another server until it has a definite
 * answer; publishes carry an idempotency key, so that a retry counts once.
 * (1) Retried: no connection, no or a broken answer, status 5xx, and an API error that is
 *     temporary or says that the outcome is unknown. All else is an answer.
 *     A server that says Retry-After is asked again only after that time.
 * (2) The callback runs exactly once, from the loop, never inside start; not
 *     after client_http_cancel.
 * (3) Only requests that may be repeated are given max_ms > 0.
 * (4) A frozen server accepts connections. So while another server is left to ask, a silent one is
 *     given up after 2 s, and each further one after twice as long. */
#ifndef DUN_TRANSPORT_CLIENT_CLIENT_HTTP_H
#define DUN_TRANSPORT_CLIENT_CLIENT_HTTP_H

#include "base/buf.h"
#include "transport/client/client_curl.h"
#include "transport/client/client_dial.h"
#include "transport/client/client_servers.h"

enum {
    CLIENT_HTTP_ANSWER_MS = 8000,    /* one attempt; a publish may wait for a failover */
    CLIENT_HTTP_BODY_MAX = 32 << 20, /* of an answer: a long history */
    CLIENT_KEY_LEN = 32,             /* hex digits of a generated idempotency key */
};

/* What stays between two requests with the same `places`. Set `curl`, and zero the rest. */
struct client_http_kept {
    struct client_curl *curl;             /* borrowed */
    struct client_connection *connection; /* between requests, the owner may close or take it */
    struct client_target target;
    struct client_dial *dial; /* outlives a request, so that a slow resolver's answer is not lost */
    struct dun_prng prng;
    bool dropped; /* the server has closed the connection while it was idle; the owner clears it */
    bool died;    /* likewise with a request on it, before the first line of the answer */
};
void client_http_kept_deinit(struct client_http_kept *k); /* while no request uses it */

struct client_http_options {
    const struct client_servers *servers; /* borrowed until the end */
    /* What earlier requests learned about these servers; borrowed until the end, and used by one
     * request at a time. NULL: nothing. */
    struct client_places *places;
    const char *method;       /* "GET" or "POST" */
    const char *path;         /* "/api/publish"; the server's own prefix goes before */
    struct dun_slice body;    /* copied; JSON when not empty */
    const char *api_key;      /* NULL = none */
    struct dun_slice headers; /* more of them, each line with its CR LF; copied */
    /* For servers that are no peers: uses this connection if it is open, and leaves one there. Any
     * status is an answer then. Borrowed until the end. NULL: the connection is closed. */
    struct client_http_kept *kept;
    bool last;         /* with `kept`: asks the server to close the connection after its answer */
    bool repeatable;   /* with `kept`: if that connection dies, the request is sent on a new one */
    bool proxied;      /* for one server and one attempt: obeys https_proxy and no_proxy */
    uint32_t body_max; /* of the answer; 0 = CLIENT_HTTP_BODY_MAX */
    uint32_t connect_ms; /* per address; 0 = CLIENT_CONNECT_MS */
    uint32_t answer_ms;  /* one attempt; 0 = CLIENT_HTTP_ANSWER_MS */
    uint32_t max_ms;     /* no attempt begins later; 0 = one attempt only */
    bool cuts_attempt;   /* max_ms also ends the wait for a silent server, once that has had 1 s */
    uint32_t
        whole_ms; /* instead of answer_ms and max_ms: for resolving, connecting and the answer */
};

struct client_http_result {
    dun_err e;             /* DUN_OK: some server answered, whatever the status */
    int status;            /* HTTP status */
    struct dun_slice body; /* borrowed */
    const char *location;  /* where a status 3xx leads, or ""; borrowed until the callback ends */
    const char *url;       /* the server asked last */
    char address[INET6_ADDRSTRLEN]; /* its address; "" if none was reached */
    uint32_t attempts;
    /* An unconfirmed attempt may have taken effect, or may still. Without meaning when the last
     * answer is a success. */
    bool unknown;
    char why[CLIENT_WHY_MAX]; /* when e != DUN_OK: what was tried and what happened */
};

struct client_http;
typedef void (*client_http_cb)(void *ctx, const struct client_http_result *r);

struct client_http *client_http_start(uv_loop_t *loop, const struct client_http_options *o,
                                      client_http_cb cb, void *ctx);
void client_http_cancel(struct client_http *h);

/* Waits for the answer, on a loop of its own: for tools with nothing else to do. *body gets the
 * answer's body (the caller deinits it); @r borrows from it. */
void client_http_run(const struct client_http_options *o, struct client_http_result *r,
                     struct dun_buf *body);

/* The body of a publish for POST /api/publish. @data: JSON. @key: idempotency key, "" = none. */
void client_publish_body(struct dun_buf *b, struct dun_slice channel, struct dun_slice data,
                         const char *key);
/* A fresh random idempotency key; NUL-terminated. */
void client_publish_key(char out[CLIENT_KEY_LEN + 1]);

#endif
