/* store/sessions/route.c: what the holders of routes read; see the header. */
#include "store/pattern.h"
#include "store/pattern/tree.h"
#include "store/pattern/tree_index.h"
#include "store/retention/share.h"
#include "store/sessions/route_table.h"
#include "store/state/store_state.h"

static const struct session_route *find_route(const struct store *s, struct route_key key)
{
    static const struct session_route none;
    const struct session_route *route = session_route_find(s->groups[key.group].sessions, key);
    return route != NULL ? route : &none;
}

struct route_view store_route(const struct store *s, struct route_key key)
{
    const struct store_group *g = &s->groups[key.group];
    const struct session_route *route = find_route(s, key);
    return (struct route_view){route->state,
                               g->epoch_floor,
                               tree_head(g),
                               g->clock_ms,
                               store_lag_ms(s, key.group),
                               backlog_claim_lost(&route->claim)};
}

struct route_lag store_route_lag(const struct store *s, struct route_key key)
{
    struct backlog_lag lag = backlog_claim_lag(&find_route(s, key)->claim, 0, 0);
    uint64_t age_ms = lag.messages == 0 ? 0 : s->groups[key.group].clock_ms - lag.oldest_ms;
    const struct store_namespace *ns = store_ns(s, key.root);
    uint64_t limit = ns != NULL && ns->max_memory != 0 && ns->max_memory < s->max_memory
                         ? ns->max_memory
                         : s->max_memory;
    /* The history keeps a quarter; see rules_backlogs_lose(). */
    limit = limit / 4 * 3;
    return (struct route_lag){lag.messages, lag.bytes, age_ms,
                              limit > lag.bytes ? limit - lag.bytes : 0};
}

bool store_route_would_drop(const struct store *s, struct route_key key, struct dun_slice filter)
{
    const struct session_route *route = find_route(s, key);
    struct dun_buf old = {0};
    if (key.topic.len != 0)
        return session_route_had_other_topic(s->groups[key.group].sessions, key);
    if (backlog_claim_lag(&route->claim, 0, 0).messages == 0) return false;
    dun_buf_slice(&old, key.root);
    dun_buf_slice(&old, dun_blob_text(route->source));
    bool keeps_all = pattern_contains(filter, dun_buf_view(&old));
    dun_buf_deinit(&old);
    return !keeps_all;
}

uint32_t store_route_read(const struct store *s, struct route_key key, uint64_t seq,
                          struct store_msg **out, uint32_t max)
{
    const struct backlog_claim *claim = &find_route(s, key)->claim;
    uint32_t count = 0;
    for (struct store_msg *m; count < max && (m = backlog_claim_next(claim, seq)) != NULL;
         seq = m->seq)
        out[count++] = store_msg_ref(m);
    return count;
}

void store_route_positions(const struct store *s, struct route_key key, struct route_position *out)
{
    const struct session_route *route = find_route(s, key);
    for (uint32_t i = 0; i < route->state.partition_count; i++)
        out[i] = route->positions[i];
}

uint64_t store_route_recent(const struct store *s, struct route_key key, uint64_t since_ms)
{
    enum { STEPS_MAX = 4096 };
    const struct store_group *g = &s->groups[key.group];
    const struct store_namespace *ns = store_ns(s, key.root);
    uint64_t seq = tree_head(g);
    if (ns == NULL) return seq;
    since_ms -= (uint64_t)store_lag_ms(s, key.group);
    const struct store_share *share = &g->shares[ns - s->namespaces];
    const struct store_msg *m = DUN_ITEM(dun_list_last(&share->msgs), struct store_msg, fifo);
    /* An earlier offset would look like a loss. */
    uint64_t lost = tree_index_highest(&g->tree, TREE_LOST);
    for (uint32_t i = 0; i < STEPS_MAX && m != NULL && m->time_ms >= since_ms && m->seq > lost;
         i++) {
        seq = m->seq - 1;
        m = store_share_older(share, m);
    }
    return seq;
}
