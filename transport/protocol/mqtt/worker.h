/* transport/protocol/mqtt/worker.h: what the MQTT connections of one worker share.
 * It is the state of the hub's resident session, which ends connections in the store after they have closed.
 * (1) A command is repeated until it is committed, so each must be harmless to repeat and to reorder.
 * (2) The time that a LEAVE waits here is added to its `ago_ms`, because its client may be back elsewhere. */
#ifndef DUN_TRANSPORT_PROTOCOL_MQTT_WORKER_H
#define DUN_TRANSPORT_PROTOCOL_MQTT_WORKER_H

#include "store/sessions/command.h"
#include "transport/hub/client.h"

enum {
    MQTT_BATCHES_MAX = 8, /* of commands, in flight */
    /* Only hundreds of shares take more to save, and then need a further command. */
    MQTT_COMMANDS_BYTES = 512 << 10,
    /* The node tries to commit a request for so long, so a LEAVE may be that much older than it says. */
    MQTT_LEAVE_LATE_MS = 5000
};

struct mqtt_worker {
    struct session *session;
    uint64_t id;        /* names its channel of notices; it takes another after it has missed one */
    struct sub *cursor; /* in that channel; NULL: it has none now */
    bool missed;        /* it may have missed a notice */
    struct dun_buf notices;        /* of struct store_msg *, each with a reference */
    struct dun_map conns;          /* those that have logged in and not ended, by id */
    struct dun_map subs;           /* of all connections */
    struct dun_map unacknowledged; /* deliveries; see window.c */
    struct dun_list unsaved;       /* of struct mqtt_work; see position.h */
    uint32_t prompt_saves;         /* in this second */
    struct dun_buf commands;       /* not submitted yet; each run is its time, and msgpack bytes */
    size_t commands_at;
    struct mqtt_batch {
        struct dun_buf commands; /* empty: the slot is free */
        uint64_t dated_ms;       /* when each `ago_ms` in them was right */
        bool in_flight;
    } batches[MQTT_BATCHES_MAX];
    struct dun_rate log_rate;
    uint64_t awake_ms;            /* when it last looked for a stall */
    uint64_t stalled_ms, woke_ms; /* the last stall lay between these; 0: there was none */
    uint8_t root_len;
    char root[DUN_NAME_MAX + 2];
};

/* NULL until the first MQTT client of @h. */
static inline struct mqtt_worker *mqtt_worker_of(const struct hub *h)
{
    return h->sessions.resident == NULL ? NULL : h->sessions.resident->state;
}

/* The text that makes a topic the name of its channel. */
static inline struct dun_slice mqtt_root(const struct mqtt_worker *w)
{
    return dun_slice(w->root, w->root_len);
}

/* Returns true if the cursor for notices is placed. Otherwise the connections that have logged in are woken
 * once it is. */
bool mqtt_worker_listens(struct mqtt_worker *w);
/* Submits @commands for @s, which is a connection or the worker's own session. */
dun_err mqtt_submit_commands(struct session *s, uint32_t tag,
                             struct dun_slice commands) DUN_MUST_USE;
/* Queues commands of the worker itself, which stay in one operation, and frees the buffer; see (1). */
void mqtt_worker_queue_all(struct mqtt_worker *w, struct dun_buf *commands);
/* Submits what is queued, as far as there is room. With @retry, it also repeats what has failed. */
void mqtt_worker_flush(struct mqtt_worker *w, bool retry);
/* Takes the result of the batch @tag. Returns its commands if they are done, and the caller frees them. */
struct dun_buf mqtt_worker_replied(struct mqtt_worker *w, uint32_t tag, dun_err e);
/* Notices a stall of the worker. Only a call each second keeps a pause from counting as one. */
void mqtt_worker_check_stall(struct mqtt_worker *w);
/* Returns how long ago the last stall began, if a client that was last heard at @heard_ms may have left in
 * it, and else 0. */
uint64_t mqtt_worker_stall_age(struct mqtt_worker *w, uint64_t heard_ms);
bool mqtt_worker_is_idle(const struct session *s);

#endif
