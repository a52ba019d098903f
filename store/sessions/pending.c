/* store/sessions/pending.c: see the header. */
#include "store/sessions/pending.h"

#include "store/sessions/rules.h"

#include <stdlib.h>

/* ---- lists of deliveries, sorted by offset ---- */

struct deliveries {
    struct session_delivery *at;
    size_t count;
};

static int compare_offsets(const void *a, const void *b)
{
    const struct session_delivery *x = a, *y = b;
    return (x->offset > y->offset) - (x->offset < y->offset);
}

/* This order is total, so every libc sorts alike even if an offset occurs twice. */
static int compare_deliveries(const void *a, const void *b)
{
    const struct session_delivery *x = a, *y = b;
    return x->offset != y->offset ? compare_offsets(a, b) : y->packet_id - x->packet_id;
}

/* Sorts the structs in @b, and keeps one for each offset. The result borrows from @b. */
static struct deliveries sort_deliveries(struct dun_buf *b)
{
    struct deliveries list = {(struct session_delivery *)(void *)b->data, 0};
    size_t count = b->len / sizeof *list.at;
    if (count != 0) qsort(list.at, count, sizeof *list.at, compare_deliveries);
    for (size_t i = 0; i < count; i++)
        if (i == 0 || list.at[i].offset != list.at[i - 1].offset)
            list.at[list.count++] = list.at[i];
    return list;
}

/* ---- saving ---- */

/* Adds the deliveries that the slot's position passes on its way up. It stops before one without room. */
static void raise_slot(struct session_run *run, struct session_sub *sub,
                       const struct session_entry *e, struct deliveries listed)
{
    struct session_slot *slot = &sub->share->slots[e->slot];
    uint64_t seq = e->seq < run->head ? e->seq : run->head;
    for (size_t i = 0; i < listed.count && listed.at[i].offset <= seq; i++) {
        if (listed.at[i].offset <= slot->seq) continue;
        if (session_may_add_deliveries(run, sub, sub->share->pending.count + 1,
                                       SESSION_PENDING_COST))
            session_pending_add(&run->table->states, sub, listed.at[i], e->lease, false);
        else if (RULE(SLOT_STOPS_WITHOUT_ROOM))
            seq = listed.at[i].offset - 1;
    }
    if (seq > slot->seq) slot->seq = seq;
}

/* Removes the deliveries of @sub that its client has acknowledged, and orphans those that it gives up. */
static void settle_pending(struct session_states *all, const struct session_sub *sub,
                           const struct session_entry *e, struct deliveries listed)
{
    if (sub->member == NULL) return;
    DUN_LIST_EACH_SAFE (p, &sub->member->pending[e->slot], struct session_pending, link) {
        if (RULE_IF(ENTRY_PREDATES_DELIVERY, p->stamp > e->lease)) continue;
        const struct session_delivery key = {.offset = p->offset.key}, *d = NULL;
        if (listed.count != 0)
            d = bsearch(&key, listed.at, listed.count, sizeof key, compare_offsets);
        if (d == NULL) {
            if (key.offset <= e->seq) session_pending_remove(all, sub, p);
        } else if (d->packet_id != 0) {
            p->packet_id = d->packet_id;
        } else if ((e->flags & SESSION_RETURNS) != 0) {
            dun_list_remove(&p->link);
            dun_list_append(&sub->share->slots[e->slot].orphans, &p->link);
            session_share_touch(all, sub->share);
        }
    }
}

bool session_pending_save(struct session_run *run, struct session_sub *sub,
                          const struct session_entry *e, bool holds)
{
    struct dun_buf b = {0};
    struct mp_reader in = mp_reader(e->window);
    for (struct session_delivery d; session_delivery_read(&in, &d);)
        if (session_slot_of(d.offset) == e->slot) dun_buf_add(&b, &d, sizeof d);
    if (mp_ok(&in)) {
        struct deliveries listed = sort_deliveries(&b);
        if (holds) raise_slot(run, sub, e, listed);
        settle_pending(&run->table->states, sub, e, listed);
    }
    dun_buf_deinit(&b);
    return mp_ok(&in);
}

/* ---- adoption ---- */

void session_pending_adopt(struct session_run *run, struct session_share *share, uint32_t index)
{
    struct session_slot *slot = &share->slots[index];
    struct session_states *all = &run->table->states;
    struct dun_buf b = {0}, window = {0};
    /* The order of the list differs between peers. */
    DUN_LIST_EACH_SAFE (p, &slot->orphans, struct session_pending, link) {
        struct session_delivery d = {.offset = p->offset.key, .packet_id = p->packet_id};
        dun_buf_add(&b, &d, sizeof d);
        session_pending_remove(all, slot->holder, p);
    }
    struct deliveries orphans = sort_deliveries(&b);
    for (size_t i = 0; i < orphans.count; i++) {
        /* Each notice has its own lease, since the holder may save between two of them. */
        if (window.len == 0) slot->lease++;
        session_pending_add(all, slot->holder, orphans.at[i], slot->lease, false);
        session_delivery_write(&window, orphans.at[i]);
        if (i + 1 != orphans.count && (i + 1) % SESSION_WINDOW_MAX != 0) continue;
        session_notify(run, slot->holder->state->record,
                       (struct session_entry){.type = SESSION_ADOPTED,
                                              .id = slot->holder->id,
                                              .slot = index,
                                              .lease = slot->lease,
                                              .window = dun_buf_view(&window)});
        dun_buf_deinit(&window);
    }
    dun_buf_deinit(&b);
}
