/* transport/protocol/mqtt/position.h: a subscription, and the position that the store keeps for it.
 * Only the subscriptions of a persistent session, and the members of shares, have such a position.
 * (1) A saved position lies before the oldest message that the client has not acknowledged. It
 *     also lists all such messages, and a resume repeats only those.
 * (2) One command saves all positions of a connection. Otherwise a resume could repeat a message without
 *     the later one of another subscription.
 * (3) A member of a share has one position for each slot that it holds. Its cursor is never ahead of a
 *     message that it has yet to offer for one of them.
 * (4) A recalled slot is returned at once, and the member keeps what it was sent. */
#ifndef DUN_TRANSPORT_PROTOCOL_MQTT_POSITION_H
#define DUN_TRANSPORT_PROTOCOL_MQTT_POSITION_H

#include "transport/codec/mqtt.h"
#include "transport/protocol/mqtt/worker.h"

enum mqtt_wait { MQTT_WAITS_NOT, MQTT_WAITS_FOR_TURN, MQTT_WAITS_FOR_WINDOW };

struct mqtt_sub {
    struct dun_map_node node; /* in the worker's `subs`; see subs.c */
    struct dun_list_node in_conn;
    struct dun_list_node in_queue;  /* in one of the lists of subscriptions in struct mqtt_work */
    struct dun_min_node turn;       /* in mqtt_work.line */
    struct sub *cursor;             /* NULL: it is to be placed; see also (2) of conn.h */
    struct mqtt_request *request;   /* whose SUBACK it waits for; NULL: none */
    struct mqtt_position *position; /* NULL: the store does not know it */
    /* Its client was offered all messages up to this offset. 0: it has no position yet. */
    uint64_t passed;
    uint64_t gap_to; /* the end of the last loss that was reported */
    /* Unless `values_at` is 0, a round of the values after `values_after` follows the message there. */
    uint64_t values_at, values_after;
    uint32_t identifier; /* of MQTT 5; 0: none */
    uint16_t index;      /* in `request` */
    uint16_t salt;       /* of its packet identifiers */
    uint16_t len;
    uint8_t options;
    uint8_t gap;             /* enum hub_gap, for its next message */
    uint8_t waits_for;       /* enum mqtt_wait */
    bool owes_values : 1;    /* its client is yet to get all retained messages */
    bool asks_again : 1;     /* its `request` asks for them again */
    bool values_if_lost : 1; /* as in order_begin_round() */
    bool is_at_values : 1;   /* its next message lies beyond `values_at` */
    bool lags : 1;           /* order_lags() before its cursor last read */
    bool is_leaving : 1;     /* an UNSUBSCRIBE waits for its retained messages */
    bool must_rejoin : 1;    /* a member of a share has to pass the check of its rights again */
    bool reads_all : 1;      /* mqtt_permit_hides_nothing(), as of its session's last review */
    char filter[];
};

struct mqtt_slot {
    /* Its messages up to this offset were offered, and if it is held, up to `passed`. */
    uint64_t seq;
    uint64_t sent_to, lease; /* as in store/sessions/state.h */
    uint64_t saved;
    bool has_changed; /* its unacknowledged messages are not those that were saved */
    enum { MQTT_SLOT_FREE, MQTT_SLOT_HELD, MQTT_SLOT_RECALLED } state;
};

/* The values that a round sends. A SUBSCRIBE does not change the round that is running. */
enum mqtt_round { MQTT_ROUND_ALL, MQTT_ROUND_REPEATS, MQTT_ROUND_NEWER };

struct mqtt_position {
    struct dun_list_node in_unsaved; /* of the connection */
    struct dun_list sent;            /* of struct mqtt_sent, oldest first */
    /* Of struct session_delivery, by offset: what an earlier connection or another member has left
     * unacknowledged, and is yet to be sent here. */
    struct dun_buf repeats;
    /* The repeats of slots that it has returned. Its saves list them until the return is committed. */
    struct dun_buf given_up;
    struct mqtt_sub *sub;
    struct session *session;
    uint64_t conn, saved;
    /* In a resumed session: its client may have got the messages up to `sent_to`, has acknowledged those up
     * to `done_to` except for `repeats`, and was away until the offset `resumed_at`. */
    uint64_t sent_to, done_to, resumed_at;
    /* Since when the window has held a member back. 0: it has caught up since. */
    uint64_t blocked_ms;
    uint32_t id;
    uint32_t busy_changes; /* as in SESSION_BUSY */
    uint16_t values_sent;  /* the retained messages in `sent` */
    uint8_t round;         /* enum mqtt_round */
    bool saved_owes_values : 1;
    bool has_changed : 1;         /* as in struct mqtt_slot */
    bool repeats_values : 1;      /* an earlier connection has left its round unfinished */
    bool repeats_some_values : 1; /* its next round is only for the values in `repeats` */
    bool is_shared : 1;
    struct mqtt_slot slots[]; /* SESSION_SLOTS if it is shared */
};

/* A delivery that its client has not acknowledged. */
struct mqtt_sent {
    struct dun_map_node node; /* in the worker's table; see window.c */
    struct dun_list_node in_window, in_position;
    struct mqtt_position *position; /* may be NULL */
    struct session_delivery delivery;
    uint64_t before; /* the position from which it would be sent again */
    uint32_t sent_ms;
    uint16_t window_size; /* when it was sent */
    uint8_t awaits;       /* enum mqtt_type */
};

static inline struct dun_slice mqtt_sub_filter(const struct mqtt_sub *ms)
{
    return dun_slice(ms->filter, ms->len);
}

static inline struct mqtt_sub *mqtt_sub_of(const struct sub *cursor)
{
    return (struct mqtt_sub *)(uintptr_t)sub_tag(cursor); /* NOLINT(performance-no-int-to-ptr) */
}

static inline bool mqtt_sub_is_shared(const struct mqtt_sub *ms)
{
    return ms->position != NULL && ms->position->is_shared;
}

void mqtt_position_create(struct mqtt_sub *ms, struct session *s, uint64_t conn, uint32_t id);
void mqtt_position_destroy(struct mqtt_position *p);
/* Appends the SUBSCRIBE entry for @p. */
void mqtt_position_subscribe(struct mqtt_position *p, struct dun_buf *commands);
/* Appends the commands that save what has changed. If it @leaves, they also return all its slots. */
void mqtt_position_save(struct mqtt_position *p, bool leaves, struct dun_buf *commands);
void mqtt_position_touch(struct mqtt_position *p); /* it may have changed */
void mqtt_positions_save(struct mqtt_worker *w);   /* all that are touched; call it once a second */

/* Returns true if the message at @offset, with this @qos, is not for this connection: another member has its
 * slot, or the client has had it, or its one chance at it. */
bool mqtt_position_skips(const struct mqtt_position *p, uint64_t offset, bool is_value,
                         uint8_t qos);
/* Takes the message out of `repeats`. Returns its earlier packet identifier, or 0. */
uint16_t mqtt_position_take_repeat(struct mqtt_position *p, uint64_t offset, bool is_value);
void mqtt_position_sent(struct mqtt_position *p, struct mqtt_sent *sent); /* @sent is filled in */
void mqtt_position_acknowledged(struct mqtt_sent *sent);
void mqtt_position_begin_round(struct mqtt_position *p);
/* Returns false if the round was only for repeats, and has found all. */
bool mqtt_position_end_round(struct mqtt_position *p);

/* These take the notices WINDOW or ADOPTED, LENT and RECALLED. True: the cursor has to go back to `passed`. */
bool mqtt_position_adopt(struct mqtt_position *p, const struct session_entry *e);
bool mqtt_position_borrow(struct mqtt_position *p, const struct session_entry *e);
void mqtt_position_recall(struct mqtt_position *p, const struct session_entry *e);
/* Takes a committed SAVE_OFFERED that returns a slot. */
void mqtt_position_returned(struct mqtt_position *p, const struct session_entry *e);
void mqtt_position_set_busy(struct mqtt_position *p, bool is_busy);

static inline bool mqtt_position_is_busy(const struct mqtt_position *p)
{
    return p->busy_changes % 2 != 0;
}

#endif
