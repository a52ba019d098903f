/* cluster/edge/server_holds.c: asks for holds on the positions of the edges' channels (store/retention/holds.h).
 * A lap visits each topic of a group, and moves it to the end of the group's list. */
#include "cluster/edge/server_internal.h"

#include "cluster/edge/server_log.h"
#include "store/retention/holds.h"

uint64_t edge_holds_ask(struct edge_server *s, const struct edge_topic *t)
{
    struct dun_buf *requests = &s->holds[t->group].requests;
    if (!store_needs_holds(s->host->store, t->group) ||
        (s->host->feeds != NULL && edge_log_of(s->host, t->group, edge_topic_name(t), 0).fed))
        return 0;
    uint64_t epoch = store_ask_hold(s->host->store, t->group, edge_topic_name(t), requests);
    s->holds_wanted |= requests->len != 0;
    return epoch;
}

void edge_holds_tick(struct edge_server *s)
{
    for (uint32_t g = 0; g < s->host->group_count; g++) {
        struct edge_holds *h = &s->holds[g];
        s->holds_wanted |= h->requests.len != 0;
        if (dun_list_empty(&s->watched[g]) || s->host->now_ms < h->lap_ms ||
            !store_needs_holds(s->host->store, g))
            continue;
        h->lap++;
        h->lap_ms = s->host->now_ms + STORE_HOLD_LAP_MS;
        s->lapping = true;
    }
}

void edge_holds_continue(struct edge_server *s)
{
    uint64_t work_max = s->host->work + EDGE_STEP_WORK;
    for (uint32_t g = 0; s->lapping && g < s->host->group_count; g++) {
        struct dun_list *topics = &s->watched[g];
        for (struct edge_topic *t;
             (t = DUN_ITEM(dun_list_first(topics), struct edge_topic, in_group)) != NULL &&
             t->lap != s->holds[g].lap;) {
            if (s->host->work++ >= work_max) return;
            t->lap = s->holds[g].lap;
            dun_list_append(topics, dun_list_pop(topics));
            uint64_t epoch = edge_holds_ask(s, t);
            /* No resync follows if a channel that got no hold in time loses its position. */
            DUN_LIST_EACH (c, &t->cursors, struct edge_cursor, in_topic) {
                s->host->work++;
                if (epoch == 0 || c->epoch == epoch) continue;
                c->compare = true;
                edge_cursor_wake(c);
            }
        }
    }
    s->lapping = false;
}

void edge_holds_send(struct edge_server *s)
{
    for (uint32_t g = 0; s->holds_wanted && g < s->host->group_count; g++) {
        struct dun_buf *requests = &s->holds[g].requests;
        if (requests->len != 0 && edge_barrier_allowed(s) &&
            s->host->ops->barrier(s->host, g, dun_buf_view(requests)))
            dun_buf_deinit(requests);
    }
    s->holds_wanted = false; /* the next tick tries the rest */
}
