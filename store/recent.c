/* store/recent.c: see the header. */
#include "store/recent.h"

#include "base/assert.h"
#include "store/internal_channels.h"
#include "store/pattern/part.h"
#include "store/state/store_state.h"

#include <string.h>

/* A last value counts even if the history has dropped it. */
static uint32_t count_messages(const struct store_channel *c)
{
    return c->count == 0 ? c->valued : c->count;
}

/* Returns false if @list is full of newer channels. */
static bool insert_channel(struct store_recent *list, const struct store_channel *c, int64_t lag_ms)
{
    uint64_t time_ms = c->count == 0 ? c->active_ms : store_channel_at(c, c->count - 1)->time_ms;
    time_ms += (uint64_t)lag_ms;
    uint32_t at = list->count;
    while (at > 0 && list->rows[at - 1].time_ms < time_ms)
        at--;
    if (at == STORE_RECENT_MAX) return false;
    if (list->count == STORE_RECENT_MAX)
        list->cut = true;
    else
        list->count++;
    struct store_recent_row *row = &list->rows[at];
    memmove(row + 1, row, (list->count - 1 - at) * sizeof *row);
    row->time_ms = time_ms;
    row->messages = count_messages(c);
    row->name_len = c->name_len;
    memcpy(row->name, c->name, c->name_len);
    return true;
}

void store_recent_add(const struct store *s, uint32_t group, struct store_recent *list)
{
    DUN_ASSERT(group < s->group_count);
    const struct store_group *g = &s->groups[group];
    int64_t lag_ms = store_lag_ms(s, group);
    uint64_t unseen = g->messages + g->values.map.count;
    struct dun_list_node *n = dun_list_last(&g->order);
    for (uint32_t visits = 0; n != NULL && unseen > 0 && visits < STORE_RECENT_VISITS_MAX;
         visits++, n = dun_list_prev(&g->order, n)) {
        const struct store_channel *c = store_channel_of(n);
        struct dun_slice name = store_channel_name(c);
        bool listed =
            count_messages(c) > 0 && store_internal_channel(name) == NULL && !part_is_name(name);
        if (listed && !insert_channel(list, c, lag_ms)) break;
        unseen -= c->count + c->valued;
    }
    if (unseen > 0) list->cut = true;
}
