/* transport/protocol/mqtt/position.c: see the header. */
#include "transport/protocol/mqtt/position.h"

#include "transport/protocol/mqtt/rules.h"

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
    dun_free(p);
}

/* ---- saving ---- */

/* A cursor also passes the messages of other topics, and a round may turn out to be empty. */
static void follow_cursor(const struct mqtt_position *p)
{
    struct mqtt_sub *ms = p->sub;
    if (p->session->phase != SESSION_OPEN || ms->cursor == NULL || sub_is_placing(ms->cursor))
        return;
    if (!sub_owes_values(ms->cursor)) ms->owes_values = false;
    if (!sub_is_in_round(ms->cursor)) ms->passed = later(ms->passed, sub_position(ms->cursor).seq);
}

static struct session_entry present_entry(struct mqtt_position *p, enum session_entry_type type)
{
    const struct mqtt_sent *oldest =
        DUN_ITEM(dun_list_first(&p->sent), struct mqtt_sent, in_position);
    bool owes_values = p->sub->owes_values || p->values_sent != 0;
    return (struct session_entry){.type = type,
                                  .conn = p->conn,
                                  .id = p->id,
                                  .seq = rules_position_waits(oldest != NULL) ? oldest->before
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

static void save_slots(struct mqtt_position *p, bool leaves, struct dun_buf *commands)
{
    uint64_t before[SESSION_SLOTS] = {0};
    DUN_LIST_EACH (sent, &p->sent, const struct mqtt_sent, in_position)
        if (before[sent->slot] == 0) before[sent->slot] = sent->before;
    for (uint32_t i = 0; i < SESSION_SLOTS; i++) {
        struct mqtt_slot *slot = &p->slots[i];
        fix_slot(p, slot);
        uint64_t seq = before[i] != 0 ? before[i] : slot->seq;
        bool returns = leaves || (slot->state == MQTT_SLOT_RECALLED && slot->unacknowledged == 0);
        /* An UNSUBSCRIBE could overtake a return that is still queued, so leaving repeats that. */
        if (slot->state == MQTT_SLOT_FREE && (!leaves || slot->lease == 0)) continue;
        if (seq == slot->saved && !returns) continue;
        session_entry_write(commands,
                            &(struct session_entry){.type = SESSION_SAVE_SLOT,
                                                    .conn = p->conn,
                                                    .id = p->id,
                                                    .slot = i,
                                                    .lease = slot->lease,
                                                    .seq = seq,
                                                    .sent_to = slot->seq,
                                                    .flags = returns ? SESSION_RETURNS : 0});
        slot->saved = seq;
        if (returns) slot->state = MQTT_SLOT_FREE;
    }
}

void mqtt_position_save(struct mqtt_position *p, bool leaves, struct dun_buf *commands)
{
    dun_list_remove(&p->in_unsaved);
    follow_cursor(p);
    if (p->is_shared) {
        save_slots(p, leaves, commands);
        return;
    }
    struct session_entry e = present_entry(p, SESSION_SAVE);
    bool has_moved = e.seq > p->saved && (p->sub->options & MQTT_OPTION_QOS) != 0;
    if (has_moved || (p->saved_owes_values && e.flags == 0)) write_saved(p, &e, commands);
    /* Nothing tells of the end of an empty round. */
    if (p->sub->owes_values && !leaves) mqtt_position_touch(p);
}

static void save_now(struct mqtt_position *p)
{
    struct dun_buf commands = {0};
    mqtt_position_save(p, false, &commands);
    mqtt_worker_queue_all(worker_of(p), &commands);
}

void mqtt_position_touch(struct mqtt_position *p)
{
    if (!dun_list_linked(&p->in_unsaved)) dun_list_append(&worker_of(p)->unsaved, &p->in_unsaved);
}

void mqtt_positions_save(struct mqtt_worker *w)
{
    struct dun_list due = {0};
    w->prompt_saves = 0;
    dun_list_splice(&due, &w->unsaved);
    while (!dun_list_empty(&due) && w->commands.len < QUEUED_BYTES_MAX)
        save_now(DUN_CONTAINER(dun_list_first(&due), struct mqtt_position, in_unsaved));
    dun_list_splice(&w->unsaved, &due);
}

/* ---- messages ---- */

bool mqtt_position_skips(const struct mqtt_position *p, const struct store_msg *m, uint8_t qos)
{
    if (!p->is_shared) return qos == 0 && !m->retained && m->seq <= p->resumed_at;
    const struct mqtt_slot *slot = &p->slots[session_slot_of(m->seq)];
    return slot->state != MQTT_SLOT_HELD || m->seq <= slot->seq ||
           (qos == 0 && m->seq <= slot->sent_to);
}

void mqtt_position_sent(struct mqtt_position *p, struct mqtt_sent *sent, uint64_t offset)
{
    sent->position = p;
    sent->slot = (uint8_t)session_slot_of(offset);
    dun_list_append(&p->sent, &sent->in_position);
    p->values_sent += sent->is_value;
    if (p->is_shared) p->slots[sent->slot].unacknowledged++;
}

void mqtt_position_acknowledged(struct mqtt_sent *sent)
{
    struct mqtt_position *p = sent->position;
    struct mqtt_worker *w = worker_of(p);
    struct mqtt_slot *slot = p->is_shared ? &p->slots[sent->slot] : NULL;
    dun_list_remove(&sent->in_position);
    p->values_sent -= sent->is_value;
    mqtt_position_touch(p);
    if (slot != NULL && --slot->unacknowledged == 0 && slot->state == MQTT_SLOT_RECALLED) {
        save_now(p);
    } else if (dun_list_empty(&p->sent) && w->prompt_saves < PROMPT_SAVES_PER_SECOND) {
        w->prompt_saves++;
        save_now(p);
    }
}

/* ---- slots ---- */

bool mqtt_position_borrow(struct mqtt_position *p, const struct session_entry *e)
{
    bool goes_back = e->seq < p->sub->passed;
    for (uint32_t i = 0; i < SESSION_SLOTS && goes_back; i++)
        fix_slot(p, &p->slots[i]);
    struct mqtt_slot *slot = &p->slots[e->slot];
    slot->state = MQTT_SLOT_HELD;
    slot->seq = slot->saved = e->seq;
    slot->sent_to = e->sent_to;
    slot->lease = e->lease;
    if (goes_back) p->sub->passed = e->seq;
    return goes_back;
}

void mqtt_position_recall(struct mqtt_position *p, const struct session_entry *e)
{
    struct mqtt_slot *slot = &p->slots[e->slot];
    if (slot->state != MQTT_SLOT_HELD) return;
    follow_cursor(p);
    fix_slot(p, slot);
    slot->state = MQTT_SLOT_RECALLED;
    if (slot->unacknowledged == 0) save_now(p);
}
