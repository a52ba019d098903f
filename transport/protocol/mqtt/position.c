/* transport/protocol/mqtt/position.c: see the header. */
#include "transport/protocol/mqtt/position.h"

#include "transport/protocol/mqtt/conn.h"
#include "transport/protocol/mqtt/rules.h"

#include <stdlib.h>

enum {
    /* A worker that has little to do saves at once, so that even a takeover repeats nothing. */
    PROMPT_SAVES_PER_SECOND = 64,
    QUEUED_BYTES_MAX = 4 << 20 /* while more commands wait, positions are not saved */
};

static uint64_t later(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

static struct mqtt_worker *worker_of(const struct mqtt_position *p)
{
    return mqtt_worker_of(p->session->hub);
}

void mqtt_position_create(struct mqtt_sub *ms, struct session *s, uint64_t conn, uint32_t id)
{
    bool is_shared = dun_slice_starts(mqtt_sub_filter(ms), SESSION_SHARE_PREFIX);
    size_t slots = is_shared ? SESSION_SLOTS : 0;
    ms->position = dun_calloc(1, sizeof *ms->position + slots * sizeof(struct mqtt_slot));
    *ms->position = (struct mqtt_position){
        .sub = ms, .session = s, .conn = conn, .id = id, .is_shared = is_shared};
}

void mqtt_position_destroy(struct mqtt_position *p)
{
    while (!dun_list_empty(&p->sent))
        DUN_CONTAINER(dun_list_pop(&p->sent), struct mqtt_sent, in_position)->position = NULL;
    dun_list_remove(&p->in_unsaved);
    dun_buf_deinit(&p->repeats);
    dun_buf_deinit(&p->given_up);
    dun_free(p);
}

/* The message at @offset has joined or left those that are unacknowledged. */
static void note_change(struct mqtt_position *p, uint64_t offset)
{
    p->has_changed = true;
    if (p->is_shared) p->slots[session_slot_of(offset)].has_changed = true;
    mqtt_position_touch(p);
}

/* ---- what is to be sent again ---- */

static size_t repeat_count(const struct mqtt_position *p)
{
    return p->repeats.len / sizeof(struct session_delivery);
}

static struct session_delivery *repeats_of(const struct mqtt_position *p)
{
    return (struct session_delivery *)(void *)p->repeats.data;
}

static int by_offset(const void *x, const void *y)
{
    const struct session_delivery *a = x, *b = y;
    return a->offset != b->offset ? (a->offset > b->offset ? 1 : -1) : a->is_value - b->is_value;
}

static struct session_delivery *find_repeat(const struct mqtt_position *p, uint64_t offset,
                                            bool is_value)
{
    const struct session_delivery key = {.offset = offset, .is_value = is_value};
    return p->repeats.len == 0
               ? NULL
               : bsearch(&key, repeats_of(p), repeat_count(p), sizeof key, by_offset);
}

uint16_t mqtt_position_take_repeat(struct mqtt_position *p, uint64_t offset, bool is_value)
{
    struct session_delivery *d = find_repeat(p, offset, is_value);
    if (d == NULL) return 0;
    uint16_t id = d->packet_id;
    /* Each SUBSCRIBE may have sent the same value. A copy that stayed would count as a replaced one. */
    for (; d != NULL; d = is_value ? find_repeat(p, offset, true) : NULL) {
        p->repeats.len -= sizeof *d;
        memmove(d, d + 1, (size_t)(repeats_of(p) + repeat_count(p) - d) * sizeof *d);
    }
    if (p->repeats.len == 0) dun_buf_deinit(&p->repeats);
    note_change(p, offset);
    return id;
}

/* Returns true if there were any for which @is_over holds. */
static bool drop_repeats(struct mqtt_position *p,
                         bool (*is_over)(const struct mqtt_position *p, struct session_delivery d))
{
    size_t count = repeat_count(p), kept = 0;
    for (size_t i = 0; i < count; i++) {
        struct session_delivery d = repeats_of(p)[i];
        if (is_over(p, d))
            note_change(p, d.offset);
        else
            repeats_of(p)[kept++] = d;
    }
    p->repeats.len = kept * sizeof(struct session_delivery);
    if (kept == 0) dun_buf_deinit(&p->repeats);
    return kept != count;
}

/* The cursor has passed it, so the store has lost it. */
static bool is_gone(const struct mqtt_position *p, struct session_delivery d)
{
    return !d.is_value && d.offset <= p->sub->passed;
}

static bool is_value(const struct mqtt_position *p, struct session_delivery d)
{
    (void)p;
    return d.is_value;
}

void mqtt_position_begin_round(struct mqtt_position *p)
{
    p->round = p->repeats_some_values      ? MQTT_ROUND_REPEATS
               : p->sub->values_after != 0 ? MQTT_ROUND_NEWER
                                           : MQTT_ROUND_ALL;
}

bool mqtt_position_end_round(struct mqtt_position *p)
{
    bool is_open = drop_repeats(p, is_value) || p->round != MQTT_ROUND_REPEATS;
    p->repeats_values = p->repeats_some_values = false;
    mqtt_position_touch(p);
    return is_open;
}

/* ---- what a member gives up with a slot ---- */

struct given_up {
    uint64_t offset, lease;
};

static size_t given_up_count(const struct mqtt_position *p)
{
    return p->given_up.len / sizeof(struct given_up);
}

static struct given_up *given_up_of(const struct mqtt_position *p)
{
    return (struct given_up *)(void *)p->given_up.data;
}

static void give_up_repeats(struct mqtt_position *p)
{
    size_t count = repeat_count(p), kept = 0;
    for (size_t i = 0; i < count; i++) {
        struct session_delivery d = repeats_of(p)[i];
        const struct mqtt_slot *slot = &p->slots[session_slot_of(d.offset)];
        if (slot->state != MQTT_SLOT_FREE)
            repeats_of(p)[kept++] = d;
        else if (RULE(GIVEN_UP_STAYS_LISTED))
            dun_buf_add(&p->given_up, &(struct given_up){d.offset, slot->lease},
                        sizeof(struct given_up));
    }
    p->repeats.len = kept * sizeof(struct session_delivery);
    if (kept == 0) dun_buf_deinit(&p->repeats);
}

void mqtt_position_returned(struct mqtt_position *p, const struct session_entry *e)
{
    size_t count = given_up_count(p), kept = 0;
    for (size_t i = 0; i < count; i++) {
        struct given_up g = given_up_of(p)[i];
        if (session_slot_of(g.offset) != e->slot || g.lease > e->lease)
            given_up_of(p)[kept++] = g;
        else if (p->slots[e->slot].lease != g.lease)
            note_change(p, g.offset); /* It may have come back, and been acknowledged. */
    }
    p->given_up.len = kept * sizeof(struct given_up);
    if (kept == 0) dun_buf_deinit(&p->given_up);
}

/* ---- saving ---- */

/* A cursor also passes the messages of other topics. */
static void follow_cursor(struct mqtt_position *p)
{
    struct mqtt_sub *ms = p->sub;
    if (p->session->phase == SESSION_OPEN && ms->cursor != NULL && !sub_is_placing(ms->cursor) &&
        !sub_is_in_round(ms->cursor))
        ms->passed = later(ms->passed, sub_position(ms->cursor).seq);
    (void)drop_repeats(p, is_gone);
}

static struct session_entry present_entry(struct mqtt_position *p, enum session_entry_type type)
{
    const struct mqtt_sent *oldest =
        DUN_ITEM(dun_list_first(&p->sent), struct mqtt_sent, in_position);
    bool owes_values = p->sub->owes_values || p->values_sent != 0;
    if (type == SESSION_SAVE_WINDOW) owes_values = p->sub->owes_values && !p->repeats_some_values;
    /* In a save, the flag only keeps what the store has. So a SUBSCRIBE waits for no later save. */
    const struct mqtt_work *w = mqtt_conn(p->session)->work;
    owes_values |=
        type == SESSION_SUBSCRIBE ? p->sub->asks_again : w != NULL && !dun_list_empty(&w->requests);
    return (struct session_entry){.type = type,
                                  .conn = p->conn,
                                  .id = p->id,
                                  .seq = RULE_IF(POSITION_WAITS, oldest != NULL) ? oldest->before
                                                                                 : p->sub->passed,
                                  .flags = owes_values ? SESSION_OWES_VALUES : 0};
}

static void write_saved(struct mqtt_position *p, const struct session_entry *e, struct dun_buf *out)
{
    p->saved = e->seq;
    p->saved_owes_values = e->flags != 0;
    session_entry_write(out, e);
}

void mqtt_position_subscribe(struct mqtt_position *p, struct dun_buf *commands)
{
    follow_cursor(p);
    struct session_entry e = present_entry(p, SESSION_SUBSCRIBE);
    e.options = p->sub->options;
    e.identifier = p->sub->identifier;
    e.filter = mqtt_sub_filter(p->sub);
    write_saved(p, &e, commands);
    mqtt_position_touch(p);
}

static void fix_slot(const struct mqtt_position *p, struct mqtt_slot *slot)
{
    if (slot->state == MQTT_SLOT_HELD) slot->seq = later(slot->seq, p->sub->passed);
}

/* Lists the unacknowledged messages of @p, or of each of its slots. Returns their number. */
static size_t list_windows(const struct mqtt_position *p, struct dun_buf *windows)
{
    size_t count = repeat_count(p);
    DUN_LIST_EACH (sent, &p->sent, const struct mqtt_sent, in_position) {
        session_delivery_write(&windows[p->is_shared ? session_slot_of(sent->delivery.offset) : 0],
                               sent->delivery);
        count++;
    }
    for (size_t i = 0; i < repeat_count(p); i++) {
        struct session_delivery d = repeats_of(p)[i];
        if (p->is_shared) d.packet_id = 0;
        session_delivery_write(&windows[p->is_shared ? session_slot_of(d.offset) : 0], d);
    }
    for (size_t i = 0; i < given_up_count(p); i++) {
        struct session_delivery d = {.offset = given_up_of(p)[i].offset};
        session_delivery_write(&windows[session_slot_of(d.offset)], d);
    }
    return count;
}

static void save_slots(struct mqtt_position *p, bool leaves, struct dun_buf *commands)
{
    struct dun_buf windows[SESSION_SLOTS] = {0};
    (void)list_windows(p, windows);
    for (uint32_t i = 0; i < SESSION_SLOTS; i++) {
        struct mqtt_slot *slot = &p->slots[i];
        fix_slot(p, slot);
        bool is_free = slot->state == MQTT_SLOT_FREE;
        bool returns = leaves || slot->state == MQTT_SLOT_RECALLED;
        /* A later command could overtake a return that is still queued, so each one repeats that. */
        bool is_news = returns || (!is_free && slot->seq != slot->saved) || slot->has_changed;
        if (is_news && slot->lease != 0) {
            session_entry_write(
                commands, &(struct session_entry){.type = SESSION_SAVE_OFFERED,
                                                  .conn = p->conn,
                                                  .id = p->id,
                                                  .slot = i,
                                                  .lease = slot->lease,
                                                  .seq = slot->seq,
                                                  .sent_to = slot->seq,
                                                  .flags = returns || is_free ? SESSION_RETURNS : 0,
                                                  .window = dun_buf_view(&windows[i])});
            slot->saved = slot->seq;
        }
        slot->has_changed = false;
        if (returns) slot->state = MQTT_SLOT_FREE;
        dun_buf_deinit(&windows[i]);
    }
    give_up_repeats(p);
}

void mqtt_position_save(struct mqtt_position *p, bool leaves, struct dun_buf *commands)
{
    follow_cursor(p);
    if (p->is_shared) save_slots(p, leaves, commands);
    dun_list_remove(&p->in_unsaved);
    if (p->is_shared) return;
    struct dun_buf window = {0};
    bool has_window =
        RULE(RESUME_SKIPS_ACKNOWLEDGED) && list_windows(p, &window) <= SESSION_WINDOW_MAX;
    struct session_entry e = present_entry(p, has_window ? SESSION_SAVE_WINDOW : SESSION_SAVE);
    e.sent_to = later(p->sub->passed, p->done_to);
    e.window = dun_buf_view(&window);
    bool has_moved = e.seq > p->saved || (has_window && p->has_changed);
    if ((has_moved && (p->sub->options & MQTT_OPTION_QOS) != 0) ||
        (p->saved_owes_values && e.flags == 0)) {
        write_saved(p, &e, commands);
        mqtt_conn(p->session)->saves += e.flags == 0;
    }
    p->has_changed = false;
    dun_buf_deinit(&window);
}

static void save_connection(struct mqtt_conn *c)
{
    struct mqtt_worker *w = mqtt_worker_of(c->session->hub);
    struct dun_buf commands = {0};
    while (!dun_list_empty(&c->work->unsaved)) {
        mqtt_position_save(
            DUN_CONTAINER(dun_list_first(&c->work->unsaved), struct mqtt_position, in_unsaved),
            false, &commands);
        if (commands.len >= MQTT_COMMANDS_BYTES) mqtt_worker_queue_all(w, &commands);
    }
    dun_list_remove(&c->work->in_unsaved);
    mqtt_worker_queue_all(w, &commands);
}

void mqtt_position_touch(struct mqtt_position *p)
{
    if (dun_list_linked(&p->in_unsaved)) return;
    struct mqtt_work *work = mqtt_work(mqtt_conn(p->session));
    dun_list_append(&work->unsaved, &p->in_unsaved);
    if (!dun_list_linked(&work->in_unsaved))
        dun_list_append(&worker_of(p)->unsaved, &work->in_unsaved);
}

void mqtt_positions_save(struct mqtt_worker *w)
{
    w->prompt_saves = 0;
    while (!dun_list_empty(&w->unsaved) && w->commands.len < QUEUED_BYTES_MAX) {
        struct mqtt_conn *c =
            DUN_CONTAINER(dun_list_first(&w->unsaved), struct mqtt_work, in_unsaved)->conn;
        save_connection(c);
        mqtt_conn_trim(c);
    }
}

/* ---- messages ---- */

bool mqtt_position_skips(const struct mqtt_position *p, uint64_t offset, bool is_value, uint8_t qos)
{
    if (qos != 0 && find_repeat(p, offset, is_value) != NULL) return false;
    /* The newer values make up for a loss, and the backlog has kept those with QoS 1. */
    if (is_value && p->round == MQTT_ROUND_NEWER) return qos != 0 && offset > p->sub->gap_to;
    if (is_value) return p->round == MQTT_ROUND_REPEATS;
    if (!p->is_shared) return offset <= (qos == 0 ? p->resumed_at : p->done_to);
    const struct mqtt_slot *slot = &p->slots[session_slot_of(offset)];
    return slot->state != MQTT_SLOT_HELD || offset <= slot->seq ||
           (qos == 0 && offset <= slot->sent_to);
}

void mqtt_position_sent(struct mqtt_position *p, struct mqtt_sent *sent)
{
    sent->position = p;
    dun_list_append(&p->sent, &sent->in_position);
    p->values_sent += sent->delivery.is_value;
    note_change(p, sent->delivery.offset);
}

void mqtt_position_acknowledged(struct mqtt_sent *sent)
{
    struct mqtt_position *p = sent->position;
    struct mqtt_worker *w = worker_of(p);
    bool is_newest = dun_list_last(&p->sent) == &sent->in_position;
    dun_list_remove(&sent->in_position);
    p->values_sent -= sent->delivery.is_value;
    note_change(p, sent->delivery.offset);
    if ((is_newest || dun_list_empty(&p->sent)) && w->prompt_saves < PROMPT_SAVES_PER_SECOND) {
        w->prompt_saves++;
        save_connection(mqtt_conn(p->session));
    }
}

/* ---- notices ---- */

/* Returns true if that moves the position of a member back. */
static bool go_back_to(struct mqtt_position *p, uint64_t seq)
{
    if (seq >= p->sub->passed) return false;
    for (uint32_t i = 0; i < SESSION_SLOTS; i++)
        fix_slot(p, &p->slots[i]);
    p->sub->passed = seq;
    return true;
}

bool mqtt_position_adopt(struct mqtt_position *p, const struct session_entry *e)
{
    struct mp_reader in = mp_reader(e->window);
    struct mqtt_sub *ms = p->sub;
    uint64_t lowest = UINT64_MAX;
    follow_cursor(p);
    for (struct session_delivery d; session_delivery_read(&in, &d);) {
        dun_buf_add(&p->repeats, &d, sizeof d);
        if (d.offset < lowest) lowest = d.offset;
        if (!d.is_value || p->repeats_values) continue;
        ms->owes_values = p->repeats_some_values = true;
        ms->values_at = later(later(ms->values_at, ms->passed), d.offset);
    }
    if (p->repeats.len != 0)
        qsort(repeats_of(p), repeat_count(p), sizeof(struct session_delivery), by_offset);
    if (!p->is_shared) {
        p->done_to = e->sent_to;
        return false;
    }
    p->slots[e->slot].lease = e->lease;
    if (p->slots[e->slot].state == MQTT_SLOT_FREE)
        note_change(p, lowest); /* The next save gives them back. */
    return go_back_to(p, lowest - 1);
}

bool mqtt_position_borrow(struct mqtt_position *p, const struct session_entry *e)
{
    follow_cursor(p);
    bool goes_back = go_back_to(p, e->seq);
    struct mqtt_slot *slot = &p->slots[e->slot];
    slot->state = MQTT_SLOT_HELD;
    slot->seq = slot->saved = e->seq;
    slot->sent_to = e->sent_to;
    slot->lease = e->lease;
    return goes_back;
}

void mqtt_position_recall(struct mqtt_position *p, const struct session_entry *e)
{
    struct mqtt_slot *slot = &p->slots[e->slot];
    if (slot->state != MQTT_SLOT_HELD) return;
    follow_cursor(p);
    fix_slot(p, slot);
    slot->state = MQTT_SLOT_RECALLED;
    mqtt_position_touch(p);
    save_connection(mqtt_conn(p->session));
}

void mqtt_position_set_busy(struct mqtt_position *p, bool is_busy)
{
    struct dun_buf command = {0};
    if (is_busy == mqtt_position_is_busy(p)) return;
    session_entry_write(&command, &(struct session_entry){.type = SESSION_BUSY,
                                                          .conn = p->conn,
                                                          .id = p->id,
                                                          .options = ++p->busy_changes});
    mqtt_worker_queue_all(worker_of(p), &command);
}
