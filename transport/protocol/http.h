/* transport/protocol/http.h: HTTP/1.1 requests on a connection, and their answers.
 * route.c finds the handler of a request and makes a struct protocol of the functions below. */
#ifndef DUN_TRANSPORT_PROTOCOL_HTTP_H
#define DUN_TRANSPORT_PROTOCOL_HTTP_H

#include "transport/codec/http.h"
#include "transport/hub/client.h"

enum {
    PROTO_HTTP_RETRY_MS = 500, /* after which an EventSource connects again */
    PROTO_HTTP_FINISH_S = 2    /* for the client to close after our last byte */
};

/* Answers the request now, or calls proto_http_wait(), or goes on with another protocol. A request
 * with a body comes twice: first without it (req->whole is false). The handler then answers only to
 * refuse it, or calls proto_http_awaits_body(). */
typedef void (*proto_http_handler)(struct session *s, const struct http_request *req);

/* Takes the next bytes of a body. It must answer if they are the @last, and may do so earlier. */
typedef void (*proto_http_body_handler)(struct session *s, struct dun_slice bytes, bool last);

/* What an answer waits for. */
struct proto_http_call {
    /* The request to the cluster with this tag is decided; see protocol.h. */
    void (*replied)(struct session *s, uint32_t tag, const struct node_reply *r);
    void (*go_on)(struct session *s); /* works on what it has put into the session's backlog */
    void (*destroy)(struct proto_http_call *call); /* after the answer, or with the session */
};

/* Opens this request to pages of allowed origins. false: it was a preflight, and is answered. */
bool proto_http_cors(struct session *s, const struct http_request *req);

/* @content_type NULL: there is no body. @extra_headers: lines that end with CR LF, or NULL. */
void proto_http_answer(struct session *s, int status, const char *content_type,
                       struct dun_slice body, const char *extra_headers);
void proto_http_text(struct session *s, int status, const char *text, const char *extra_headers);
/* The next answer ends the connection. */
void proto_http_last(struct session *s);
/* The request will be read to its end, so that others may follow it on the connection. */
void proto_http_awaits_body(struct session *s, const struct http_request *req);
/* In place of that: the body, which must have a Content-Length, goes to @take as it arrives. */
void proto_http_stream_body(struct session *s, const struct http_request *req,
                            proto_http_body_handler take);
/* Refuses a chunked body with 413 as soon as it announces more than @max bytes. Call it while the
 * body is incomplete; the handler itself checks req->content_length. */
void proto_http_limit_chunks(struct session *s, uint32_t max);
/* Takes @call. May be called again to extend the deadline. */
void proto_http_wait(struct session *s, struct proto_http_call *call);
struct proto_http_call *proto_http_call(struct session *s); /* what it waits for */
/* Did the request come from no web page, or from one of an allowed origin? false: answered. */
bool proto_http_origin_ok(struct session *s, const struct http_request *req);
/* Answers the request of a web page with 403, and counts and reports it. */
void proto_http_refuse_page(struct session *s, const struct http_request *req,
                            enum hub_page_refusal cause);
/* Does the request come from a program on this host, and not through a proxy there? */
bool proto_http_is_local(const struct session *s, const struct http_request *req);
/* Counts a request that a proxy relays as a connection of its client, until it is answered.
 * @connects: also as a new one. false: the client's address is over a limit; answered. */
bool proto_http_address_ok(struct session *s, const struct http_request *req, bool connects);
/* Does this peer take another client now? false: answered. An EventSource gives up for good after
 * an error status, so it gets an empty stream that says when to try again. */
bool proto_http_has_room(struct session *s, const struct http_request *req);
/* That answer, for LOGIN_PEER_UNREADY or LOGIN_PEER_FULL. */
void proto_http_no_room(struct session *s, const struct http_request *req, enum login_result why);
/* The same answer for another reason, which passes soon. */
void proto_http_later(struct session *s, const struct http_request *req, const char *text);
/* Begins an answer that ends with the connection. The caller goes on with another protocol. */
void proto_http_stream(struct session *s, const char *content_type);
/* The same, but it appends the head to @out, for a caller that sends it later. */
void proto_http_stream_head(struct session *s, const char *content_type, struct dun_buf *out);
/* A heartbeat is due. Clients that send no pongs are ended here if they have stopped reading.
 * true: send it. */
bool proto_http_heartbeat(struct session *s);

/* ---- for route.c; see struct protocol ---- */

size_t proto_http_input(struct session *s, uint8_t *data, size_t len, proto_http_handler route);
bool proto_http_wants_read(const struct session *s);
bool proto_http_busy(const struct session *s);
bool proto_http_idle(const struct session *s);
void proto_http_timer(struct session *s);
void proto_http_close(struct session *s, enum hub_close why);
void proto_http_replied(struct session *s, uint32_t tag, const struct node_reply *r);
void proto_http_deinit(struct session *s);

#endif
