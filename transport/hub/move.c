/* transport/hub/move.c: see the header. */
#include "transport/hub/move.h"

#include "base/assert.h"

uint32_t move_waiting(const struct hub *h)
{
    DUN_ASSERT(h->clients.ending + h->moves.chosen_count <= h->clients.count);
    return h->clients.count - h->clients.ending - h->moves.chosen_count;
}

/* Returns how many of @count are still to be chosen. */
static uint32_t choose_in_slot(struct hub *h, struct dun_list *slot, uint32_t count)
{
    DUN_LIST_EACH (s, slot, struct session, in_wheel) {
        if (count == 0) break;
        if (!s->settled || s->phase != SESSION_OPEN || dun_list_linked(&s->extra->in_chosen))
            continue;
        dun_list_append(&h->moves.chosen, &session_extra(s)->in_chosen);
        h->moves.chosen_count++;
        session_mark_dirty(s); /* the worker then stops reading */
        count--;
    }
    return count;
}

bool move_clients(struct hub *h, uint32_t count, enum hub_close why)
{
    /* Each call begins at another slot, or the clients that come back would be chosen again. */
    for (uint32_t i = 0; i < HUB_WHEEL_SLOTS && count > 0; i++)
        count = choose_in_slot(h, &h->sessions.wheel[h->moves.slot++ % HUB_WHEEL_SLOTS], count);
    DUN_LIST_EACH_SAFE (x, &h->moves.chosen, struct session_extra, in_chosen)
        if (!session_awaits_reply(x->owner)) session_close(x->owner, why);
    return h->moves.chosen_count > 0;
}
