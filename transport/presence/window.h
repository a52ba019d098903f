/* transport/presence/window.h: backpressure on the bus, from a worker to another peer.
 * Why from end to end: up to three links and their queues lie between the two. A sender that fills
 * those queues delays every command behind it, and overflows them in the end.
 * How: the sender puts a BUS_PROBE between its messages, and the other peer returns it as a
 * BUS_ECHO. The bus keeps the order, so everything before that probe has arrived or is lost.
 * (1) What is in flight is about what arrives in two round trips, and at most in a second.
 *     That is enough for a window to grow, and it is all that a command waits for.
 * (2) A lost probe is repeated at the next tick. */
#ifndef DUN_TRANSPORT_PRESENCE_WINDOW_H
#define DUN_TRANSPORT_PRESENCE_WINDOW_H

#include "transport/hub/hub.h"

enum { WINDOW_GIVE_UP_MS = 10000 /* without an echo, after which senders stop waiting */ };

struct window {
    struct dun_map_node node; /* its hash is a random id, which the probes carry */
    char peer[DUN_NAME_MAX + 1];
    uint64_t sent, probed, arrived; /* positions in the bytes sent, in descending order */
    uint64_t size;
    uint64_t span_ms;     /* the time of (1), from the shortest round trip */
    uint64_t progress_ms; /* when `arrived` last rose, or nothing was in flight */
};

void window_open(struct hub *h, struct window *w, const char *peer);
void window_close(struct hub *h, struct window *w);
bool window_has_room(const struct window *w);
/* Counts a message that was just sent to the peer. */
void window_add(struct hub *h, struct window *w, size_t bytes);
/* Asks for an echo of all that was sent. Call it after the last message. */
void window_probe(struct hub *h, struct window *w);
/* For how long have bytes been in flight without any echo? */
uint64_t window_stalled_ms(const struct hub *h, const struct window *w);

void window_tick(struct hub *h);
void window_on_probe(struct hub *h, const char *from_name, struct mp_reader *r);
void window_on_echo(struct hub *h, const char *from_name, struct mp_reader *r);

#endif
