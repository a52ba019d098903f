/* store/sessions/state.c: see the header. */
#include "store/sessions/state.h"

#include "base/alloc.h"
#include "store/sessions/table.h"

/* A part of @s that cost @before bytes now costs @after. */
static void charge_state(struct session_states *all, const struct session_state *s, uint64_t before,
                         uint64_t after)
{
    all->bytes = all->bytes - before + after;
    session_user_charge(s->record->user, before, after);
}

/* The session had @count_before unreleased identifiers. */
static void charge_unreleased(struct session_states *all, const struct session_state *s,
                              uint64_t count_before)
{
    uint64_t before = count_before * SESSION_UNRELEASED_COST;
    uint64_t after = (uint64_t)s->unreleased.count * SESSION_UNRELEASED_COST;
    all->unreleased_bytes = all->unreleased_bytes - before + after;
    charge_state(all, s, before, after);
}

static void charge_deliveries(struct session_states *all, const struct session_state *s,
                              uint64_t before, uint64_t after)
{
    all->delivery_bytes = all->delivery_bytes - before + after;
    charge_state(all, s, before, after);
}

/* ---- shares ---- */

struct session_member *session_member_of(struct session_sub *sub)
{
    if (sub->member == NULL) sub->member = dun_calloc(1, sizeof *sub->member);
    return sub->member;
}

void session_pending_add(struct session_states *all, struct session_sub *sub,
                         struct session_delivery d, uint64_t stamp, bool is_orphan)
{
    uint32_t index = session_slot_of(d.offset);
    struct session_pending *p = dun_calloc(1, sizeof *p);
    p->stamp = stamp;
    p->packet_id = d.packet_id;
    dun_min_heap_set(&sub->share->pending, &p->offset, d.offset);
    dun_list_append(is_orphan ? &sub->share->slots[index].orphans
                              : &session_member_of(sub)->pending[index],
                    &p->link);
    charge_deliveries(all, sub->state, 0, SESSION_PENDING_COST);
}

void session_pending_remove(struct session_states *all, const struct session_sub *sub,
                            struct session_pending *p)
{
    dun_min_heap_remove(&sub->share->pending, &p->offset);
    dun_list_remove(&p->link);
    charge_deliveries(all, sub->state, SESSION_PENDING_COST, 0);
    dun_free(p);
}

uint64_t session_share_lowest_seq(const struct session_share *share)
{
    uint64_t seq = UINT64_MAX;
    for (uint32_t i = 0; i < SESSION_SLOTS; i++)
        if (share->slots[i].seq < seq) seq = share->slots[i].seq;
    return seq;
}

void session_share_touch(struct session_states *all, struct session_share *share)
{
    if (!dun_list_linked(&share->in_changed)) dun_list_append(&all->changed, &share->in_changed);
}

static void place_member(struct session_sub *sub)
{
    dun_list_remove(&sub->in_share);
    if (sub->state->record->owner != NULL)
        dun_list_prepend(&sub->share->members, &sub->in_share);
    else
        dun_list_append(&sub->share->members, &sub->in_share);
}

void session_share_join(struct session_states *all, struct session_share *share, uint64_t hash,
                        struct session_sub *sub)
{
    if (share == NULL) {
        share = dun_calloc(1, sizeof *share);
        for (uint32_t i = 0; i < SESSION_SLOTS; i++)
            share->slots[i].seq = sub->seq;
        dun_map_insert(&all->shares, &share->node, hash);
        charge_state(all, sub->state, 0, SESSION_SHARE_COST);
    }
    sub->share = share;
    place_member(sub);
    share->member_count++;
}

static void leave_slots(struct session_states *all, struct session_sub *sub)
{
    for (uint32_t i = 0; sub->member != NULL && i < SESSION_SLOTS; i++)
        dun_list_splice(&sub->share->slots[i].orphans, &sub->member->pending[i]);
    dun_free(sub->member);
    sub->member = NULL;
    for (struct session_slot *s = sub->share->slots; s < sub->share->slots + SESSION_SLOTS; s++) {
        if (s->holder != sub) continue;
        s->holder = NULL;
        s->is_recalled = false;
        s->sent_to = UINT64_MAX; /* lending lowers this to the tree's head */
    }
    session_share_touch(all, sub->share);
}

static void leave_share(struct session_states *all, struct session_sub *sub)
{
    struct session_share *share = sub->share;
    leave_slots(all, sub);
    dun_list_remove(&sub->in_share);
    share->claimants -= sub->is_claimant;
    if (share->claimants == 0) backlog_claim_drop(all->backlogs, &share->claim);
    if (--share->member_count != 0) return;
    for (uint32_t i = 0; i < SESSION_SLOTS; i++)
        DUN_LIST_EACH_SAFE (p, &share->slots[i].orphans, struct session_pending, link)
            session_pending_remove(all, sub, p);
    dun_list_remove(&share->in_changed);
    dun_map_remove(&all->shares, &share->node);
    charge_state(all, sub->state, SESSION_SHARE_COST, 0);
    dun_free(share);
}

/* ---- subscriptions ---- */

/* Returns the index of the first subscription whose id is at least @id. */
static uint32_t lower_bound(const struct session_state *s, uint64_t id)
{
    uint32_t low = 0;
    for (uint32_t high = s->sub_count; low < high;) {
        uint32_t middle = (low + high) / 2;
        if (s->subs[middle]->id < id)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct session_sub *session_sub_find(const struct session_state *s, uint64_t id)
{
    uint32_t i = lower_bound(s, id);
    return i < s->sub_count && s->subs[i]->id == id ? s->subs[i] : NULL;
}

struct session_sub *session_sub_add(struct session_states *all, struct session_state *s,
                                    const struct session_entry *e)
{
    if (e->id > UINT32_MAX || e->identifier > UINT32_MAX || e->options > UINT8_MAX ||
        e->filter.len == 0 || e->filter.len > SESSION_FILTER_MAX ||
        s->sub_bytes + session_sub_bytes(e->filter) > SESSION_SUBS_BYTES_MAX ||
        session_sub_find(s, e->id) != NULL)
        return NULL;
    struct session_sub *sub = dun_malloc(sizeof *sub + e->filter.len);
    *sub = (struct session_sub){.state = s,
                                .seq = e->seq,
                                .id = (uint32_t)e->id,
                                .identifier = (uint32_t)e->identifier,
                                .len = (uint16_t)e->filter.len,
                                .options = (uint8_t)e->options,
                                .owes_values = (e->flags & SESSION_OWES_VALUES) != 0};
    memcpy(sub->filter, e->filter.data, e->filter.len);
    if (s->sub_count == s->sub_cap) {
        s->sub_cap = 2 * s->sub_cap + 1;
        s->subs = dun_realloc(s->subs, s->sub_cap * sizeof(struct session_sub *));
    }
    uint32_t i = lower_bound(s, e->id);
    memmove(s->subs + i + 1, s->subs + i, (s->sub_count++ - i) * sizeof(struct session_sub *));
    s->subs[i] = sub;
    s->sub_bytes += session_sub_bytes(e->filter);
    charge_state(all, s, 0, session_sub_cost(e->filter));
    return sub;
}

struct session_entry session_sub_entry(const struct session_sub *sub)
{
    return (struct session_entry){.type = SESSION_SUBSCRIBE,
                                  .id = sub->id,
                                  .seq = sub->seq,
                                  .flags = sub->owes_values ? SESSION_OWES_VALUES : 0,
                                  .options = sub->options,
                                  .identifier = sub->identifier,
                                  .filter = session_sub_filter(sub)};
}

void session_sub_set_window(struct session_states *all, struct session_sub *sub, uint64_t sent_to,
                            struct dun_slice deliveries, uint32_t count)
{
    charge_deliveries(all, sub->state, session_sub_window_cost(sub),
                      session_window_cost(deliveries.len));
    dun_free(sub->window);
    sub->window = NULL;
    if (count == 0) return;
    sub->window = dun_malloc(sizeof *sub->window + deliveries.len);
    *sub->window = (struct session_window){sent_to, count, (uint32_t)deliveries.len};
    memcpy(sub->window->deliveries, deliveries.data, deliveries.len);
}

void session_sub_remove(struct session_states *all, struct session_sub *sub)
{
    struct session_state *s = sub->state;
    uint32_t i = lower_bound(s, sub->id);
    memmove(s->subs + i, s->subs + i + 1, (--s->sub_count - i) * sizeof(struct session_sub *));
    if (sub->share != NULL)
        leave_share(all, sub);
    else
        session_sub_set_window(all, sub, 0, dun_slice("", 0), 0);
    backlog_claim_drop(all->backlogs, &sub->claim);
    s->sub_bytes -= session_sub_bytes(session_sub_filter(sub));
    charge_state(all, s, session_sub_cost(session_sub_filter(sub)), 0);
    dun_free(sub);
    /* Nobody is charged for the spare capacity, so it must not stay. */
    if (s->sub_count >= s->sub_cap / 4) return;
    s->sub_cap /= 2;
    s->subs = dun_realloc(s->subs, s->sub_cap * sizeof(struct session_sub *));
}

/* ---- states ---- */

struct session_state *session_state_create(struct session_states *all, struct session_record *r)
{
    struct session_state *s = dun_calloc(1, sizeof *s);
    s->record = r;
    charge_state(all, s, 0, SESSION_STATE_COST);
    return s;
}

void session_state_release_all(struct session_states *all, struct session_state *s)
{
    uint32_t count = s->unreleased.count;
    dun_u16_set_deinit(&s->unreleased);
    charge_unreleased(all, s, count);
}

void session_state_clear(struct session_states *all, struct session_state *s)
{
    while (s->sub_count != 0)
        session_sub_remove(all, s->subs[s->sub_count - 1]);
    session_state_release_all(all, s);
}

void session_state_destroy(struct session_states *all, struct session_state *s)
{
    session_state_clear(all, s);
    dun_min_heap_remove(&all->heap, &s->due);
    charge_state(all, s, SESSION_STATE_COST, 0);
    dun_free(s->subs);
    dun_free(s);
}

void session_state_leave_slots(struct session_states *all, const struct session_state *s)
{
    for (uint32_t i = 0; i < s->sub_count; i++) {
        if (s->subs[i]->share == NULL) continue;
        leave_slots(all, s->subs[i]);
        place_member(s->subs[i]);
    }
}

void session_state_set_unreleased(struct session_states *all, struct session_state *s, uint16_t id,
                                  bool is_unreleased)
{
    uint32_t count = s->unreleased.count;
    if (is_unreleased ? dun_u16_set_add(&s->unreleased, id)
                      : dun_u16_set_remove(&s->unreleased, id))
        charge_unreleased(all, s, count);
}

void session_states_deinit(struct session_states *all)
{
    DUN_ASSERT(all->bytes == 0 && all->heap.count == 0 && all->shares.count == 0);
    dun_map_deinit(&all->shares);
}
