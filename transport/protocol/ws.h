/* transport/protocol/ws.h: a message protocol over WebSocket: frames, fragments and closes.
 * Source: RFC 6455. */
#ifndef DUN_TRANSPORT_PROTOCOL_WS_H
#define DUN_TRANSPORT_PROTOCOL_WS_H

#include "base/rate.h"
#include "transport/codec/arrived.h"
#include "transport/codec/ws.h"
#include "transport/hub/client.h"

/* The first member of s->state. */
struct proto_ws {
    struct dun_rate_window inflated; /* bytes that came compressed, each second */
    bool deflate;                    /* both sides may compress messages */
    bool throttled;                  /* over that rate: input waits for proto_ws_tick() */
    bool binary;                     /* the kind of our messages; else they are text */
    bool binary_only;                /* a text message from the client closes the connection */
};

/* What a protocol supplies to read its commands. No command spans two messages. */
struct proto_ws_reader {
    /* Returns the length of the whole commands at the front of @a. */
    size_t (*split)(const struct session *s, const struct cmd_arrived *a);
    /* Takes whole commands: all of a message, or those that have arrived of it. */
    void (*on_commands)(struct session *s, struct dun_slice commands);
    /* Closes a connection that has sent too much compressed input before its login. */
    void (*on_flood)(struct session *s);
};

/* See input() of struct protocol, which must have wants_read() too. What on_commands() leaves in
 * hub->replies is sent at the end. */
size_t proto_ws_input(struct session *s, uint8_t *data, size_t len,
                      const struct proto_ws_reader *to);
/* Whether a message is arriving, at SESSION_RATE_MIN or faster. A pong cannot overtake that message,
 * so the protocol must put off its deadline. */
bool proto_ws_is_receiving(const struct session *s);
void proto_ws_deinit(struct session *s);
/* Resumes a throttled client. Call it at each deadline, and keep the deadline within a second while
 * `throttled` is set. */
void proto_ws_tick(struct session *s);
/* Answers the handshake; false: refused. @protocol, @extension: see ws_write_accept(). */
bool proto_ws_accept(struct session *s, const struct http_request *req, const char *protocol,
                     const char *extension);

/* Sends what gathered in hub->replies as one message. */
void proto_ws_flush(struct session *s);
/* Sends @head and the shared bytes of @rest as one message. */
void proto_ws_share(struct session *s, struct dun_slice head, struct dun_blob *rest);
/* Sends a close frame and ends the session. */
void proto_ws_close(struct session *s, uint16_t code, const char *reason);

/* Append a message to @out: begin, write its content, end. @deflate: compress it if that pays. */
size_t proto_ws_begin_message(struct dun_buf *out);
void proto_ws_end_message(struct dun_buf *out, size_t start, enum ws_opcode opcode, bool deflate);

#endif
