/* transport/protocol/mqtt/conn.h: what the peer knows of an MQTT connection, its output and its end.
 * (1) Once its ATTACH is submitted, the end of a connection queues a DETACH, whatever the cause.
 * (2) The hub frees a session's cursors when it closes. So mqtt_sub.cursor counts only while it is open. */
#ifndef DUN_TRANSPORT_PROTOCOL_MQTT_CONN_H
#define DUN_TRANSPORT_PROTOCOL_MQTT_CONN_H

#include "base/u16_set.h"
#include "transport/protocol/identity.h"
#include "transport/protocol/mqtt/position.h"
#include "transport/protocol/ws.h"

enum {
    MQTT_SUBS_MAX = 10000,
    /* Deliveries that a client has not acknowledged; see window.h. The least is Mosquitto's default. */
    MQTT_WINDOW_MIN = 20,
    MQTT_WINDOW_MAX = SESSION_WINDOW_MAX,
    /* Backpressure limits publishes long before this, so only unreleased ones with QoS 2 can reach it. */
    MQTT_RECEIVE_MAX = 16384,
    MQTT_ALIASES_MAX = 64
};

enum mqtt_state {
    MQTT_NEW,       /* its CONNECT has not come, or waits for a hash or the backend */
    MQTT_LOGGED_IN, /* its ATTACH waits for room, or for the worker's channel of notices */
    MQTT_ATTACHING,
    MQTT_CONNECTED,
    /* It has sent DISCONNECT, and is closed once its DETACH is committed. So a client that waits for that can
     * connect at any peer, and takes over no will. */
    MQTT_LEAVING,
    MQTT_ENDED
};

/* The state that an idle connection does not need. It is allocated while any of it is set. */
struct mqtt_work {
    struct mqtt_conn *conn;
    const struct verdict *verdict; /* the backend's, while its CONNECT runs again */
    struct hasher_job *hashing;    /* the check of its password, for which its CONNECT waits */
    /* connect.c */
    struct dun_buf takeover; /* its ATTACH, until an attempt has succeeded */
    uint64_t obstacle;       /* the result of the last attempt that did nothing */
    uint8_t attempts;
    /* publish.c */
    struct dun_buf replies; /* that it is owed, in the order of its packets */
    uint32_t first_reply;   /* the tag of the first one in `replies` */
    uint32_t replies_sent;  /* so many at the front are done */
    struct dun_u16_set unreleased;
    uint16_t received; /* publishes that count towards MQTT_RECEIVE_MAX */
    uint32_t skip_bytes,
        skip_tag; /* what is yet to come of a large publish that is dropped; its reply */
    /* The topics of its MQTT_ALIASES_MAX aliases; NULL until the first. */
    struct dun_blob **aliases;
    /* subs.c and subscribe.c */
    struct dun_list requests, unplaced;
    struct dun_list failed;  /* subscriptions to be placed again at the next timer */
    struct dun_list leaving; /* subscriptions whose UNSUBSCRIBE need wait no longer */
    /* position.c */
    struct dun_list unsaved;         /* positions */
    struct dun_list_node in_unsaved; /* of the worker */
    /* order.c */
    struct dun_min_heap line;
    struct order_waiter waiter;
    struct dun_list ready;   /* subscriptions whose cursors may have work */
    struct dun_list blocked; /* subscriptions that wait for room in the window */
    /* window.c */
    struct dun_list window; /* of struct mqtt_sent, oldest first */
    uint64_t full_ms; /* when it was first full after the last acknowledgement; 0: it was not */
    uint32_t window_count;
    bool is_stalled;
    bool was_large; /* it has held more than MQTT_WINDOW_MIN since it was last empty */
};

struct mqtt_conn {
    struct proto_ws ws; /* first, see ws.h */
    uint32_t packet_max;
    struct identity who;
    struct session *session;
    struct dun_map_node node;      /* in the worker's `conns`; its hash is the connection's id */
    struct dun_blob *client, *acl; /* `acl` is that of its token or of the backend */
    struct dun_blob *will_channel; /* NULL: it has no will */
    struct mqtt_work *work;        /* may be NULL */
    struct dun_list subs;
    uint64_t sent_to;   /* the highest offset that it was sent with QoS 1 */
    uint64_t number;    /* the next running number */
    uint64_t publisher; /* a hash of its user and client id, for No Local */
    uint64_t heard_ms;
    struct dun_rate_window commands;
    uint32_t expiry_s;                  /* not 0: its session is persistent */
    uint32_t stored_bytes, last_sub_id; /* of the subscriptions that the store keeps */
    uint32_t saves;                     /* its uncommitted saves that say that no values are owed */
    uint32_t password_mark;             /* see users.h; 0: it has given no listed password */
    uint16_t keep_alive_s, window_max, sub_count;
    uint16_t window_limit, acks, acks_s;      /* see count_ack() in window.c */
    uint16_t window_need, delay, least_delay; /* see measure_need() there */
    uint16_t unanswered;                      /* requests to the cluster */
    uint8_t version; /* enum mqtt_version; 0 until its CONNECT has named one */
    uint8_t state;   /* enum mqtt_state */
    bool over_ws : 1, wants_problems : 1;
    bool is_bridge : 1; /* see struct mqtt_connect */
    bool is_listed : 1; /* it has the `acl` of a listed user, and none of a token or the backend */
    bool has_entry : 1; /* its user was listed at its login or last review; see lockout.h */
    bool is_assigned : 1; /* the server has chosen its client id */
    bool waits : 1;       /* its next packet cannot run yet */
    bool is_held : 1;     /* the hub has put off a request, which no other may overtake */
    bool keeps_will : 1;
    bool asked_expiry : 1, is_expiry_cut : 1; /* it has asked for one; for more than it may have */
    bool has_new_expiry : 1;                  /* from its DISCONNECT */
    bool was_stalled : 1;                     /* its last acknowledgement ended a stall */
    bool needs_batches : 1;                   /* its window has grown in a stall */
    bool doubts_unreleased : 1; /* those of its resumed session come from before a new epoch */
    bool awaits_session : 1, is_resumed : 1; /* see connect.c */
};

static inline struct mqtt_conn *mqtt_conn(const struct session *s)
{
    return s->state;
}

static inline uint32_t mqtt_window_size(const struct mqtt_conn *c)
{
    if (c->window_max < MQTT_WINDOW_MAX) return c->window_max;
    bool needs_less = !c->needs_batches && c->window_need < c->window_limit;
    uint32_t size = needs_less ? c->window_need : c->window_limit;
    return size > MQTT_WINDOW_MIN ? size : MQTT_WINDOW_MIN;
}

static inline bool mqtt_window_has_room(const struct mqtt_conn *c)
{
    return c->work == NULL || c->work->window_count < mqtt_window_size(c);
}

struct mqtt_work *mqtt_work(struct mqtt_conn *c); /* c->work for writing */
void mqtt_conn_trim(struct mqtt_conn *c);         /* frees c->work if nothing is set */
/* Sets *@out to the channel of @topic, in @text. Returns false if the name would be too long. */
bool mqtt_channel_of(const struct mqtt_conn *c, struct dun_slice topic, char text[DUN_CHANNEL_MAX],
                     struct dun_slice *out);
/* Returns false if the connection's next request to the cluster must wait. It is resumed later. */
bool mqtt_conn_may_submit(struct mqtt_conn *c);
/* Submits @commands with the next running number, and frees them. Returns false if that has closed @c. */
bool mqtt_conn_submit(struct mqtt_conn *c, uint32_t tag, struct dun_buf *commands);
/* Returns the expiry that a client gets if it asks for @seconds. */
uint32_t mqtt_limit_expiry(const struct mqtt_conn *c, uint32_t seconds);

/* Returns an empty buffer for a packet, which mqtt_send() sends. */
struct dun_buf *mqtt_packet(const struct mqtt_conn *c);
/* @shared_len: so many bytes of the packet follow in another piece. */
void mqtt_send(const struct mqtt_conn *c, size_t shared_len);
/* For a reply that may exceed the client's Maximum Packet Size. Returns false if it has closed instead. */
bool mqtt_send_or_close(struct mqtt_conn *c);
/* Returns @why if the client takes it in a packet that has @other_len other bytes, and otherwise NULL. */
const char *mqtt_explain(const struct mqtt_conn *c, const char *why, size_t other_len);

/* Logs a warning about @c, within a rate limit. @topic may be empty. */
void mqtt_log(const struct mqtt_conn *c, const char *event, struct dun_slice topic,
              struct mqtt_problem problem);
/* The same for a packet that is refused, which it also counts. */
void mqtt_log_refusal(const struct mqtt_conn *c, struct dun_slice topic,
                      struct mqtt_problem problem);
/* Queues the DETACH of a connected client, and begins MQTT_LEAVING. */
void mqtt_conn_leave(struct mqtt_conn *c, enum session_reason reason);
/* Ends the connection in the store, but leaves its socket to the caller. */
void mqtt_conn_end(struct mqtt_conn *c, enum session_reason reason);
/* Closes the connection. Before its CONNACK, a client is told nothing, so that it tries again. Afterwards, a
 * client of MQTT 5 is told any reason but MQTT_SUCCESS. */
void mqtt_conn_close(struct mqtt_conn *c, struct mqtt_problem problem);
/* Logs and closes. Before the CONNACK, it sends one, after which most clients give up. */
void mqtt_conn_refuse(struct mqtt_conn *c, struct dun_slice topic, struct mqtt_problem problem);
/* Logs and closes, because the cluster has failed a request of @c with @e. */
void mqtt_conn_fail(struct mqtt_conn *c, dun_err e);

#endif
