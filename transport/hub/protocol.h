/* transport/hub/protocol.h: what the hub asks of a client protocol.
 * Why: the hub knows sessions, channels and positions, but not how a client speaks. Each
 * protocol is one struct protocol. A session begins with the one of its listener, and may change
 * to another (session_become). So a new protocol adds such a value, and changes neither the hub
 * nor any other protocol. */
#ifndef DUN_TRANSPORT_HUB_PROTOCOL_H
#define DUN_TRANSPORT_HUB_PROTOCOL_H

#include "base/buf.h"
#include "cluster/node.h"

struct hub;
struct protocol_order;
struct session;
struct sub;
struct sub_gap;
struct sub_start;

/* Why the hub ends a session. */
enum hub_close {
    HUB_CLOSE_UNREADY,  /* this peer lost contact with the majority; another one may serve it */
    HUB_CLOSE_SHUTDOWN, /* this peer stops */
    HUB_CLOSE_MOVED,    /* the operator moves clients to other peers */
    HUB_CLOSE_SLOW,     /* the client does not read, and its channel keeps no history for it */
    HUB_CLOSE_MISSED,   /* this peer has missed messages for it, and no gap can say so */
    HUB_CLOSE_FLOOD,    /* it sends more than can be carried out; see session_post() */
    HUB_CLOSE_UNSUITED  /* its encoding cannot carry a message of its channel */
};

/* Who a client is, as the others in its channels see it. */
struct hub_client {
    struct dun_slice user, id;             /* text; user "" = anonymous */
    struct dun_slice conn_info, chan_info; /* JSON of its tokens; empty = none */
};
enum { HUB_CLIENT_ID_MAX = 37 /* with the NUL */ };

/* How messages look on the wire. Sessions with the same encoding share the bytes of a message. */
struct hub_encoding {
    /* Appends @m. @by: this struct, which may be part of a larger one. @epoch: of the log that
     * holds @m, which may be newer than the message (send.h). @history: see sub_terms; the
     * client counts positions. Appends nothing if the encoding cannot carry the message; then its
     * subscribers are closed (HUB_CLOSE_UNSUITED).
     * @before: the message before it in the channel, only if this encoding is the `changes` of
     * another. */
    void (*message)(const struct hub_encoding *by, const struct hub *h, const struct store_msg *m,
                    const struct store_msg *before, uint64_t epoch, bool history,
                    struct dun_buf *out);
    /* Appends that @who has joined @channel, or left it. NULL: clients are not told. */
    void (*joined)(const struct hub_encoding *by, struct dun_slice channel,
                   const struct hub_client *who, bool joined, struct dun_buf *out);
    /* Adds output that differs for each session, before the shared bytes of a message. The cursor
     * of @sub is already at that message. NULL: there is none. */
    void (*precede)(struct session *s, struct sub *sub);
    /* For subscriptions that have had the message before; NULL: they get all messages whole. */
    const struct hub_encoding *changes;
    /* As message(), for a pattern whose epoch changes with each message (parts.h). NULL: precede() gives
     * the client its position. */
    void (*message_with_epoch)(const struct hub_encoding *by, const struct store_msg *m,
                               struct dun_slice epoch, struct dun_buf *out);
};

struct protocol {
    bool client;    /* it counts as a client, and has to leave a peer that is not ready */
    bool half_open; /* a client that has closed its sending side still reads its answers */
    uint32_t
        new_channels; /* that a client may create in a minute by default; 0: the usual number */
    /* Works on what it can of @data[len]; returns the bytes used. May change the protocol; the new
     * one then gets the rest. */
    size_t (*input)(struct session *s, uint8_t *data, size_t len);
    bool (*wants_read)(const struct session *s); /* NULL: always */
    bool (*busy)(const struct session *s);       /* it waits for the cluster; NULL: never */
    /* It is between two requests. NULL unless a stopping peer waits for one more request. */
    bool (*idle)(const struct session *s);
    void (*timer)(struct session *s); /* due_s has passed; it is to be armed again */
    void (*close)(struct session *s, enum hub_close why);
    void (*deinit)(struct session *s); /* frees s->state; NULL: there is none */
    /* Ends what the session may not keep after a reload; see access_review(). NULL: it keeps all. */
    void (*review)(struct session *s);

    /* ---- if it publishes ---- */

    /* The request with this tag is decided. Without a history, seq is 0. */
    void (*replied)(struct session *s, uint32_t tag, const struct node_reply *r);

    /* Gives a request its connection and the next running number, just before it is submitted. A failure
     * breaks that run, so the protocol calls pace_admits() before each request. NULL: they have no fence. */
    void (*number)(struct session *s, struct store_fence *fence);

    /* ---- if it subscribes; it must set s->encoding first ---- */

    /* The answer to sub_start(). */
    void (*started)(struct session *s, struct sub *sub, const struct sub_start *st);
    /* Messages after the cursor are lost: tell the client, and end the subscription. */
    void (*lost)(struct session *s, struct sub *sub, const struct sub_gap *gap);
    /* Ends the subscription so that the client resumes it, to learn another epoch or because it has
     * missed messages. NULL: each message names its epoch, and only the whole session can end. */
    void (*restart)(struct session *s, struct sub *sub);
    /* Sends something that the client confirms when it reads it; then call flow_confirm(). false:
     * this client cannot. NULL: none of its clients can. */
    bool (*probe)(struct session *s);
    /* Whether the client can take @m now. If not, @m waits in its log until sub_wake(). The hub may
     * ask more than once, or then send nothing, so count messages in precede(). It does not ask about
     * messages that no history keeps. NULL: the client always can. */
    bool (*may_send)(const struct sub *sub, const struct store_msg *m);
    /* For messages that differ much between subscribers, in place of precede(). Adds to the output what is
     * this subscriber's own, and returns the encoding of the shared rest. NULL: nothing follows, so the
     * protocol has written all of @m, or skipped it. It must not end the subscription. May be NULL. */
    const struct hub_encoding *(*begin_message)(struct sub *sub, const struct store_msg *m);
    /* In a tree: messages after the cursor are lost, and it goes on with those that are left. The same loss
     * may be reported again. NULL: a loss ends the subscription, by restart(). */
    void (*passed)(struct sub *sub, const struct sub_gap *gap);
    /* Returns true if the store keeps a backlog for @sub (store/backlog/README.md). May be NULL. */
    bool (*has_backlog)(const struct sub *sub);
    /* See cursor/order.h. It needs may_send() and passed(). NULL: its cursors are independent. */
    const struct protocol_order *order;
    /* Called between two messages, about once in SESSION_STRIDE bytes of output. May be NULL. */
    void (*stride)(struct session *s);
    /* Who the client is; @out may borrow from the session and from @id. NULL: its clients have no
     * identity, so presence does not list them. */
    void (*identify)(const struct session *s, char id[HUB_CLIENT_ID_MAX], struct hub_client *out);
    /* Returns the name that the client has given itself, as UTF-8. NULL: its clients have none. */
    struct dun_slice (*device)(const struct session *s);

    /* ---- commands of the server API (presence/control.h) ----
     * A protocol with identify() must have the first three. A result of false refuses the command. */

    void (*disconnect)(struct session *s, uint16_t code, struct dun_slice reason);
    bool (*refresh)(struct session *s, struct dun_slice terms);
    void (*unsubscribe)(struct session *s, struct sub *sub);
    /* NULL: its clients cannot be told of that. */
    bool (*subscribe)(struct session *s, struct dun_slice channel, struct dun_slice terms);
};

#endif
