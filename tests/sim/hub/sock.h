/* tests/sim/hub/sock.h: the client's end of a connection to a hub, in memory. */
#ifndef DUN_TESTS_SIM_HUB_SOCK_H
#define DUN_TESTS_SIM_HUB_SOCK_H

#include "transport/hub/session.h"

struct sock {
    struct hub *hub; /* NULL: it is not connected */
    struct session session;
    struct dun_buf input;
    size_t taken;           /* bytes at the front of `input` */
    struct dun_slice frame; /* the remaining lines of a WebSocket frame */
    bool has_head;
};

void sock_open(struct sock *s, struct hub *h);
void sock_close(struct sock *s);           /* may be repeated */
bool sock_has_ended(const struct sock *s); /* the hub has closed it, and will send no more */

void sock_send(struct sock *s, struct dun_buf *b);   /* frees @b */
void sock_upgrade(struct sock *s, const char *path); /* to a WebSocket */
void sock_send_frame(struct sock *s, struct dun_slice text);

/* Reads up to @room bytes. The session is blocked while it has more. */
void sock_read(struct sock *s, size_t room);
/* These return false if the next piece is not complete. *out is valid until the next sock_read(). */
bool sock_take_until(struct sock *s, const char *end, struct dun_slice *out);
bool sock_take_head(struct sock *s, struct dun_slice *out);
bool sock_take_frame_line(struct sock *s, struct dun_slice *out); /* take all before reading on */

#endif
