/* transport/protocol/mqtt/notices.c: see the header. */
#include "transport/protocol/mqtt/notices.h"

#include "transport/protocol/mqtt/connect.h"
#include "transport/protocol/mqtt/deliver.h"
#include "transport/protocol/mqtt/subscribe.h"

#include <sodium.h>
#include <stdio.h>

static uint64_t draw_id(void)
{
    uint64_t id;
    randombytes_buf(&id, sizeof id);
    return id | 1;
}

/* ---- the cursor ---- */

static void drop_cursor(struct mqtt_worker *w)
{
    if (w->cursor != NULL) sub_destroy(w->cursor);
    w->cursor = NULL;
}

static void started(struct session *s, struct sub *cursor, const struct sub_start *st)
{
    struct mqtt_worker *w = s->state;
    (void)cursor;
    if (st->err != DUN_OK) {
        drop_cursor(w); /* the timer tries again */
        return;
    }
    DUN_MAP_EACH (c, &w->conns, struct mqtt_conn, node)
        session_wake(c->session);
}

static void restart(struct session *s, struct sub *cursor)
{
    struct mqtt_worker *w = s->state;
    (void)cursor;
    drop_cursor(w);
    w->missed = true;
    session_wake(s);
}

/* A notice may close connections, which must not happen while the hub delivers. */
static const struct hub_encoding *keep_notice(struct sub *cursor, const struct store_msg *m)
{
    struct mqtt_worker *w = sub_session(cursor)->state;
    struct store_msg *kept = store_msg_ref((struct store_msg *)(uintptr_t)m);
    dun_buf_add(&w->notices, &kept, sizeof(struct store_msg *));
    session_wake(w->session);
    return NULL;
}

/* ---- notices ---- */

static void begin_anew(struct mqtt_worker *w)
{
    const struct mqtt_problem problem = {
        MQTT_UNAVAILABLE,
        "the cluster has taken this peer for dead, or the peer has missed a notice"};
    if (w->conns.count != 0)
        dun_log(w->session->hub->ops.log, DUN_LOG_WARN, "mqtt_all_closed clients=%zu why=\"%s\"",
                w->conns.count, problem.why);
    DUN_MAP_EACH (c, &w->conns, struct mqtt_conn, node)
        if (c->state != MQTT_LOGGED_IN) mqtt_conn_close(c, problem);
    /* A rollback may have brought back connections that this worker has forgotten. */
    struct dun_buf command = {0};
    session_entry_write(&command, &(struct session_entry){.type = SESSION_RETIRE, .worker = w->id});
    mqtt_worker_queue_all(w, &command);
    drop_cursor(w);
    w->id = draw_id();
    w->missed = false;
}

static void take_notice(struct mqtt_worker *w, const struct session_entry *e)
{
    struct mqtt_conn *c = DUN_ITEM(dun_map_get(&w->conns, e->conn), struct mqtt_conn, node);
    if (e->type == SESSION_RETIRED) w->missed = true;
    if (c == NULL || c->state == MQTT_LEAVING || c->session->phase != SESSION_OPEN) return;
    if (e->type == SESSION_TAKEN_OVER || e->type == SESSION_REMOVED) {
        struct mqtt_problem problem = {MQTT_TAKEN_OVER, "another connection has this client id"};
        if (e->type == SESSION_REMOVED)
            problem =
                (struct mqtt_problem){MQTT_ADMINISTRATIVE, "an operator has removed the session"};
        mqtt_log(c, "mqtt_closed", dun_slice("", 0), problem);
        mqtt_conn_close(c, problem);
    } else if (e->type == SESSION_LENT || e->type == SESSION_RECALLED ||
               e->type == SESSION_ADOPTED) {
        mqtt_sub_move_slot(c, e);
    } else if (c->state == MQTT_ATTACHING && e->type == SESSION_WINDOW) {
        mqtt_sub_restore_window(c, e);
    } else if (c->state == MQTT_ATTACHING) {
        mqtt_connect_restore(c, e);
    }
}

static void take_notices(struct mqtt_worker *w, bool discard)
{
    struct dun_buf notices = w->notices;
    w->notices = (struct dun_buf){0};
    for (size_t i = 0; i < notices.len / sizeof(struct store_msg *); i++) {
        struct store_msg *m = ((struct store_msg **)(void *)notices.data)[i];
        struct mp_reader in = mp_reader(m->data);
        for (struct session_entry e; !discard && session_entry_read(&in, &e);)
            take_notice(w, &e);
        store_msg_unref(m);
    }
    dun_buf_deinit(&notices);
}

/* ---- the session ---- */

static size_t input(struct session *s, uint8_t *data, size_t len)
{
    struct mqtt_worker *w = s->state;
    (void)data;
    take_notices(w, false);
    if (w->missed) begin_anew(w);
    if (w->conns.count != 0) (void)mqtt_worker_listens(w);
    mqtt_worker_flush(w, false);
    return len;
}

static void replied(struct session *s, uint32_t tag, const struct node_reply *r)
{
    struct mqtt_worker *w = s->state;
    struct dun_buf done = mqtt_worker_replied(w, tag, r->err);
    struct mp_reader in = mp_reader(dun_buf_view(&done));
    for (struct session_entry e; session_entry_read(&in, &e);) {
        struct mqtt_conn *c = DUN_ITEM(dun_map_get(&w->conns, e.conn), struct mqtt_conn, node);
        if (c == NULL) continue;
        bool is_save = e.type == SESSION_SAVE || e.type == SESSION_SAVE_WINDOW;
        if (is_save && e.flags == 0 && --c->saves == 0 && !mqtt_subs_are_settled(c))
            session_wake(c->session);
        if (e.type == SESSION_LEAVE)
            mqtt_conn_close(c, (struct mqtt_problem){0});
        else if (e.type == SESSION_SAVE_OFFERED && (e.flags & SESSION_RETURNS) != 0 &&
                 c->state == MQTT_CONNECTED)
            mqtt_sub_move_slot(c, &e);
    }
    dun_buf_deinit(&done);
}

static void timer(struct session *s)
{
    struct mqtt_worker *w = s->state;
    /* A position that stood still would meet the marks of dropped channels, and look like a loss. */
    (void)sub_advance_idle(s);
    (void)mqtt_worker_check_stall(w);
    mqtt_positions_save(w);
    mqtt_worker_flush(w, true);
    session_wake(s);
    session_arm(s, session_now_s(s->hub) + 1);
}

static void stay_open(struct session *s, enum hub_close why)
{
    (void)s, (void)why;
}

static void deinit(struct session *s)
{
    struct mqtt_worker *w = s->state;
    DUN_ASSERT(w->conns.count == 0 && w->unacknowledged.count == 0);
    take_notices(w, true);
    for (uint32_t i = 0; i < MQTT_BATCHES_MAX; i++)
        dun_buf_deinit(&w->batches[i].commands);
    dun_buf_deinit(&w->commands);
    dun_map_deinit(&w->conns);
    dun_map_deinit(&w->subs);
    dun_map_deinit(&w->unacknowledged);
    dun_free(w);
}

void mqtt_worker_ensure(struct hub *h)
{
    static const struct protocol protocol = {.input = input,
                                             .idle = mqtt_worker_is_idle,
                                             .timer = timer,
                                             .close = stay_open,
                                             .deinit = deinit,
                                             .replied = replied,
                                             .started = started,
                                             .restart = restart,
                                             .begin_message = keep_notice};
    if (mqtt_worker_of(h) != NULL) return;
    struct mqtt_worker *w = dun_calloc(1, sizeof *w);
    w->id = draw_id();
    w->awake_ms = h->now_ms;
    w->root_len = (uint8_t)snprintf(w->root, sizeof w->root, "%s:", h->options->mqtt.namespace);
    w->session = session_create_resident(h, &protocol, w);
    w->session->encoding = &mqtt_payload_encoding;
    session_arm(w->session, session_now_s(h) + 1);
}
