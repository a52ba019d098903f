/* transport/protocol/mqtt/subs.h: a client's subscriptions, each of which has a cursor.
 * (1) If the hub ends a cursor, another takes its place at the subscription's position.
 * (2) The members of shares come first in the connection's list. */
#ifndef DUN_TRANSPORT_PROTOCOL_MQTT_SUBS_H
#define DUN_TRANSPORT_PROTOCOL_MQTT_SUBS_H

#include "transport/protocol/mqtt/conn.h"

/* A SUBSCRIBE or UNSUBSCRIBE that waits for its reply. */
struct mqtt_request {
    struct dun_list_node link;
    struct dun_buf commands; /* for the store */
    const char *why;         /* of its first refusal */
    uint32_t count;          /* of its filters */
    uint32_t unplaced; /* of its subscriptions; in an UNSUBSCRIBE, those that still owe values */
    uint32_t tag;
    uint16_t id;
    enum mqtt_type reply;
    enum {
        MQTT_REQUEST_NEW,
        MQTT_REQUEST_WRITTEN,
        MQTT_REQUEST_SUBMITTED,
        MQTT_REQUEST_DONE
    } state;
    struct mqtt_outcome {
        /* NULL: it is refused, or an earlier filter of the packet is the same. */
        struct mqtt_sub *sub;
        uint8_t reason;
        bool is_new;
    } at[];
};

struct mqtt_sub *mqtt_sub_find(const struct mqtt_conn *c, struct dun_slice filter);
/* Returns a problem without a text if @filter may become a subscription, or be subscribed again. */
struct mqtt_problem mqtt_sub_check(const struct mqtt_conn *c, struct dun_slice filter);
struct mqtt_sub *mqtt_sub_add(struct mqtt_conn *c, struct dun_slice filter);
void mqtt_sub_remove(struct mqtt_conn *c, struct mqtt_sub *ms);
void mqtt_request_refuse(struct mqtt_conn *c, struct mqtt_request *r, uint32_t index,
                         struct dun_slice filter, struct mqtt_problem problem);

void mqtt_subs_place(struct mqtt_conn *c); /* only input() may call it */
void mqtt_subs_retry(struct mqtt_conn *c); /* for the timer */
/* After a reload: places each cursor again that would be refused, whose refusal closes @c. */
void mqtt_subs_review(struct mqtt_conn *c);
void mqtt_subs_deinit(struct mqtt_conn *c);

/* These take the notices SUBSCRIBE, WINDOW and RESUMED. The last removes the subscriptions that the client
 * cannot have, and appends the @commands that tell the store. */
void mqtt_sub_restore(struct mqtt_conn *c, const struct session_entry *e);
void mqtt_sub_restore_window(struct mqtt_conn *c, const struct session_entry *e);
void mqtt_subs_resume(struct mqtt_conn *c, const struct session_entry *e, struct dun_buf *commands);
/* Takes the notice LENT, RECALLED or ADOPTED, or a committed SAVE_OFFERED that returns a slot. */
void mqtt_sub_move_slot(struct mqtt_conn *c, const struct session_entry *e);

/* The functions of struct protocol. */
void mqtt_sub_started(struct session *s, struct sub *cursor, const struct sub_start *st);
void mqtt_sub_restart(struct session *s, struct sub *cursor);
void mqtt_sub_unsubscribe(struct session *s, struct sub *cursor);

#endif
