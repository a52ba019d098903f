/* transport/protocol/mqtt/position.h: a subscription, and the position that the store keeps for it.
 * Only the subscriptions of a persistent session, and the members of shares, have such a position.
 * (1) A saved position lies before the oldest message that the client has not acknowledged.
 * (2) A member of a share has one position for each slot that it holds. Its cursor is never ahead of a
 *     message that it has yet to offer for one of them.
 * (3) A recalled slot is returned after its last acknowledgement. */
#ifndef DUN_TRANSPORT_PROTOCOL_MQTT_POSITION_H
#define DUN_TRANSPORT_PROTOCOL_MQTT_POSITION_H

#include "transport/codec/mqtt.h"
#include "transport/protocol/mqtt/worker.h"

struct mqtt_sub {
    struct dun_map_node node; /* in the worker's `subs`; see subs.c */
    struct dun_list_node in_conn;
    struct dun_list_node in_queue;  /* in mqtt_work.unplaced, .failed or .blocked */
    struct sub *cursor;             /* NULL: it is to be placed; see also (2) of conn.h */
    struct mqtt_request *request;   /* whose SUBACK it waits for; NULL: none */
    struct mqtt_position *position; /* NULL: the store does not know it */
    /* Its client was offered all messages up to this offset. 0: it has no position yet. */
    uint64_t passed;
    uint64_t gap_to;     /* the end of the last loss that was reported */
    uint32_t identifier; /* of MQTT 5; 0: none */
    uint16_t index;      /* in `request` */
    uint16_t salt;       /* of its packet identifiers */
    uint16_t len;
    uint8_t options;
    uint8_t gap;      /* enum hub_gap, for its next message */
    bool owes_values; /* its client is yet to get all retained messages */
    char filter[];
};

struct mqtt_slot {
    uint64_t
        seq; /* its messages up to this offset were offered, and if it is held, up to `passed` */
    uint64_t sent_to, lease; /* as in store/sessions/state.h */
    uint64_t saved;
    uint16_t unacknowledged;
    enum { MQTT_SLOT_FREE, MQTT_SLOT_HELD, MQTT_SLOT_RECALLED } state;
};

struct mqtt_position {
    struct dun_list_node in_unsaved; /* of the worker */
    struct dun_list sent;            /* of struct mqtt_sent, oldest first */
    struct mqtt_sub *sub;
    struct session *session;
    uint64_t conn, saved;
    /* In a resumed session: its client may have got the messages up to `sent_to`, and was away until the
     * offset `resumed_at`. */
    uint64_t sent_to, resumed_at;
    uint32_t id;
    uint16_t values_sent; /* the retained messages in `sent` */
    bool saved_owes_values;
    bool repeats_values; /* an earlier connection has left its round unfinished */
    bool is_shared;
    struct mqtt_slot slots[]; /* SESSION_SLOTS if it is shared */
};

/* A delivery that its client has not acknowledged. */
struct mqtt_sent {
    struct dun_map_node node; /* in the worker's table; see deliver.c */
    struct dun_list_node in_window, in_position;
    struct mqtt_position *position; /* may be NULL */
    uint64_t before;                /* the position from which it would be sent again */
    uint8_t awaits;                 /* enum mqtt_type */
    uint8_t slot;
    bool is_value;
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

/* Returns true if @m, with this @qos, is not for this connection: another member has its slot, or the client
 * may have had its one chance at it. */
bool mqtt_position_skips(const struct mqtt_position *p, const struct store_msg *m, uint8_t qos);
/* @sent has `before` and `is_value`, and is for the message at @offset. */
void mqtt_position_sent(struct mqtt_position *p, struct mqtt_sent *sent, uint64_t offset);
void mqtt_position_acknowledged(struct mqtt_sent *sent);

/* These take a LENT and a RECALLED notice. The first returns true if the cursor has to go back to `passed`. */
bool mqtt_position_borrow(struct mqtt_position *p, const struct session_entry *e);
void mqtt_position_recall(struct mqtt_position *p, const struct session_entry *e);

#endif
