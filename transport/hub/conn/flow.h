/* transport/hub/conn/flow.h: flow control for a client that recovers messages, or gets conflated ones.
 * Why: whatever has been written waits in sockets, proxies and radio links, and no reply or ping can
 * pass it. An SDK reconnects if a reply takes 5 s. So a backlog leaves only as fast as it arrives,
 * which only the client can report.
 * How: the protocol sends a probe behind recovered messages, and the client confirms it. The window
 * is what arrives in the shortest round trip and FLOW_QUEUE_MS more.
 * (1) Before the first confirmation, a session gets at most hub.first_window bytes, inside replies
 *     or after them. The commands that it had sent by then arrive before that confirmation, so
 *     their replies precede the backlog.
 * (2) After it, a message that exceeds the window is sent when nothing else is unconfirmed.
 * (3) A client that confirms nothing gets its backlog without a window, after FLOW_PATIENCE_MS.
 * (4) A session has this state only while such messages flow. */
#ifndef DUN_TRANSPORT_HUB_CONN_FLOW_H
#define DUN_TRANSPORT_HUB_CONN_FLOW_H

#include "transport/hub/conn/session_io.h"

enum {
    FLOW_FIRST_WINDOW = 12 << 10, /* a second at 100 kbit/s */
    FLOW_QUEUE_MS = 1000,
    FLOW_PATIENCE_MS = 5000,
    FLOW_PROBES_MAX = 2
};

struct flow_probe {
    uint64_t sent_ms;
    uint64_t sent;  /* flow.sent when it left */
    uint32_t ping;  /* its number among the pings */
    uint64_t ahead; /* the unconfirmed bytes before it */
};

struct flow {
    struct dun_list_node in_hub;
    struct session *owner;
    uint64_t sent, confirmed; /* bytes of recovered messages */
    uint64_t window;
    uint64_t active_ms;                        /* of the last subscribe, message or confirmation */
    uint64_t round_trip_ms;                    /* the shortest; 0: nothing is confirmed yet */
    struct flow_probe probes[FLOW_PROBES_MAX]; /* unconfirmed, oldest first */
    uint32_t probe_count;
    uint32_t pings, pongs; /* all of them, since a client confirms pings and probes alike */
    uint32_t turn;         /* the index of the subscription that catches up next */
    bool full;             /* a message waits for a confirmation */
    bool unlimited;        /* see (3) */
};

/* The bytes of messages that the reply to a subscribe of @s may hold. */
size_t flow_reply_room(const struct session *s);
/* A subscription of @s recovers, and its reply holds @bytes of messages. */
void flow_begin(struct session *s, size_t bytes);
/* Whether a cursor of @s may send @m now. If not, it waits for a confirmation. */
bool flow_admits(const struct session *s, const struct store_msg *m);
/* A cursor of @s has added @bytes to the output. */
void flow_sent(struct session *s, size_t bytes);
/* Whether a cursor of @s waits for a confirmation. */
bool flow_holds(const struct session *s);
/* The protocol has sent a ping of its own. */
void flow_pinged(struct session *s);
/* The client has confirmed the oldest ping or probe. */
void flow_confirm(struct session *s);
void flow_end(struct session *s);
/* Call it once a second. Returns true if @f is idle, and can end unless a cursor is behind. */
bool flow_tick(struct flow *f);

/* About the size of @m on the wire. */
static inline size_t flow_bytes_of(const struct store_msg *m)
{
    enum { AROUND = 48 };
    return store_msg_payload_bytes(m) + AROUND;
}

#endif
