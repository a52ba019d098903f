/* store/sessions/subs.c: see the header. */
#include "store/sessions/subs.h"

#include "store/sessions/pending.h"
#include "store/sessions/rules.h"
#include "store/sessions/window.h"

static void raise_to(const struct session_run *run, uint64_t *position, uint64_t seq)
{
    if (seq > run->head) seq = run->head;
    if (seq > *position) *position = seq;
}

static void raise_sub(const struct session_run *run, struct session_sub *sub, uint64_t seq)
{
    raise_to(run, &sub->seq, seq);
    if (session_sub_has_window(sub) &&
        (sub->seq > sub->window->sent_to || !session_sub_is_owed(sub)))
        session_sub_set_window(&run->table->states, sub, 0, dun_slice("", 0), 0);
}

/* The result of an operation cannot name single filters, so this judges all its new ones together. */
static bool has_room_to_subscribe(const struct session_run *run, const struct session_record *r)
{
    const struct session_state *s = r->state;
    struct mp_reader in = mp_reader(run->op->publish.data);
    uint64_t count = s->sub_count, bytes = 0;
    for (struct session_entry e; session_entry_read(&in, &e);) {
        if (e.type != SESSION_SUBSCRIBE || session_sub_find(s, e.id) != NULL) continue;
        count++;
        bytes += session_sub_cost(e.filter);
        if (dun_slice_starts(e.filter, SESSION_SHARE_PREFIX) &&
            session_find_share(run->table, r, e.filter) == NULL)
            bytes += SESSION_SHARE_COST;
    }
    if (s->expiry_s == 0 && count <= SESSION_FEW_SHARES) return true;
    return session_may_grow(run, session_key_of(r).user,
                            s->expiry_s != 0 ? STORE_GROWTH_SESSION : STORE_GROWTH_CLEAN_SHARES,
                            bytes);
}

/* @share may be NULL. */
static bool is_share_full(const struct session_run *run, const struct session_share *share)
{
    uint32_t connected = 0;
    if (share == NULL || share->member_count < SESSION_MEMBERS_MAX) return false;
    if (!session_has_level_3(run)) return true;
    DUN_LIST_EACH (sub, &share->members, const struct session_sub, in_share)
        if (sub->state->record->owner == NULL || ++connected == SESSION_MEMBERS_MAX) break;
    return connected == SESSION_MEMBERS_MAX;
}

dun_err session_subscribe(struct session_run *run, struct session_record *r,
                          const struct session_entry *e)
{
    struct session_table *t = run->table;
    struct session_state *s = session_state_of(t, r);
    struct session_sub *sub = session_sub_find(s, e->id);
    if (e->seq == 0 || e->identifier > UINT32_MAX || e->options > UINT8_MAX) return DUN_E_MALFORMED;
    if (sub != NULL) {
        sub->options = (uint8_t)e->options;
        sub->identifier = (uint32_t)e->identifier;
        sub->owes_values = (e->flags & SESSION_OWES_VALUES) != 0;
        raise_sub(run, sub, e->seq);
        session_claim(t, sub);
        return DUN_OK;
    }
    if (!run->judged) run->refused = !has_room_to_subscribe(run, r);
    run->judged = true;
    if (run->refused) return DUN_OK;
    if (is_share_full(run, session_find_share(t, r, e->filter))) return DUN_E_FULL;
    struct session_entry placed = *e;
    if (placed.seq > run->head) placed.seq = run->head;
    dun_err err = session_add_sub(t, r, &placed, &sub);
    if (err == DUN_OK && sub->share != NULL) session_share_touch(&t->states, sub->share);
    return err;
}

static void save_slot(struct session_run *run, struct session_sub *sub,
                      const struct session_entry *e)
{
    struct session_slot *slot = &sub->share->slots[e->slot];
    bool holds = slot->holder == sub && e->lease >= slot->first_lease && e->lease <= slot->lease;
    bool has_list = e->type == SESSION_SAVE_OFFERED;
    if ((has_list && !session_pending_save(run, sub, e, holds)) || !holds) return;
    if (!has_list) raise_to(run, &slot->seq, e->seq);
    if ((e->flags & SESSION_RETURNS) == 0) return;
    raise_to(run, &slot->sent_to, has_list ? e->seq : e->sent_to);
    slot->holder = NULL;
    slot->is_recalled = false;
    session_share_touch(&run->table->states, sub->share);
}

static void save_busy(struct session_run *run, struct session_sub *sub, uint64_t count)
{
    if (sub->state->record->owner == NULL || count <= session_member_of(sub)->busy) return;
    sub->member->busy = count;
    session_share_touch(&run->table->states, sub->share);
}

void session_save(struct session_run *run, const struct session_entry *e)
{
    const struct session_record *r = session_of_conn(run->table, e->conn);
    /* After a rollback, the offsets that a worker knows may belong to other messages. */
    if (r == NULL || r->state == NULL || r->state->epoch != run->epoch) return;
    struct session_sub *sub = session_sub_find(r->state, e->id);
    if (sub == NULL) return;
    if (e->type == SESSION_SAVE) {
        sub->owes_values &= (e->flags & SESSION_OWES_VALUES) != 0;
        raise_sub(run, sub, e->seq);
    } else if (sub->share == NULL) {
        if (e->type != SESSION_SAVE_WINDOW) return;
        session_window_save(run, sub, e);
        raise_sub(run, sub, e->seq);
    } else if (e->type == SESSION_BUSY) {
        save_busy(run, sub, e->options);
    } else if (e->type != SESSION_SAVE_WINDOW && e->slot < SESSION_SLOTS) {
        save_slot(run, sub, e);
    }
    session_claim(run->table, sub);
}

/* ---- lending ---- */

static bool is_busy(const struct session_sub *sub)
{
    return sub->member != NULL && sub->member->busy % 2 != 0;
}

/* Finds the first connected members, and returns their number. */
static uint32_t choose_members(const struct session_share *share, bool with_busy,
                               struct session_sub *out[SESSION_SLOTS + 1])
{
    uint32_t count = 0;
    DUN_LIST_EACH (sub, &share->members, struct session_sub, in_share) {
        if (sub->state->record->owner == NULL) break;
        if (!with_busy && is_busy(sub)) continue;
        uint32_t i = count;
        for (; i != 0 && session_member_precedes(sub, out[i - 1]); i--)
            out[i] = out[i - 1];
        out[i] = sub;
        count += count < SESSION_SLOTS;
    }
    return count;
}

static void tell_holder(struct session_run *run, enum session_entry_type type,
                        const struct session_slot *slot, uint32_t index)
{
    session_notify(run, slot->holder->state->record,
                   (struct session_entry){.type = type,
                                          .id = slot->holder->id,
                                          .slot = index,
                                          .lease = slot->lease,
                                          .seq = slot->seq,
                                          .sent_to = slot->sent_to});
}

static void lend(struct session_run *run, struct session_share *share)
{
    struct session_sub *members[SESSION_SLOTS + 1], *idle[SESSION_SLOTS + 1];
    uint32_t count = choose_members(share, true, members);
    uint32_t idle_count = choose_members(share, false, idle), dealt = 0;
    for (uint32_t i = 0; i < SESSION_SLOTS; i++) {
        struct session_slot *slot = &share->slots[i];
        struct session_sub *next = count == 0 ? NULL : members[i * count / SESSION_SLOTS];
        /* A busy member's slots have work, so each idle member gets some. The last ones may have no others. */
        if (next != NULL && idle_count != 0 && is_busy(next))
            next = idle[idle_count - 1 - dealt++ % idle_count];
        if (slot->sent_to > run->head) slot->sent_to = run->head;
        if (slot->holder == next || slot->is_recalled) continue;
        if (RULE_IF(SLOT_WAITS_FOR_RETURN, slot->holder != NULL)) {
            slot->is_recalled = true;
            tell_holder(run, SESSION_RECALLED, slot, i);
        } else if (next != NULL) {
            slot->holder = next;
            slot->first_lease = ++slot->lease;
            tell_holder(run, SESSION_LENT, slot, i);
        }
    }
    for (uint32_t i = 0; i < SESSION_SLOTS; i++)
        if (share->slots[i].holder != NULL && !share->slots[i].is_recalled)
            session_pending_adopt(run, share, i);
}

void session_lend_slots(struct session_run *run)
{
    struct dun_list *changed = &run->table->states.changed;
    while (!dun_list_empty(changed))
        lend(run, DUN_CONTAINER(dun_list_pop(changed), struct session_share, in_changed));
}
