/* transport/presence/presence.c: see the header. */
#include "transport/presence/presence.h"

#include "base/alloc.h"
#include "store/pattern.h"
#include "transport/hub/options.h"
#include "transport/presence/census.h"
#include "transport/presence/control.h"
#include "transport/presence/freshness.h"
#include "transport/presence/join.h"
#include "transport/presence/member.h"
#include "transport/presence/query.h"
#include "transport/presence/sole.h"
#include "transport/presence/state.h"
#include "transport/presence/webhook.h"
#include "transport/presence/window.h"

/* ---- channels and sessions in the census ---- */

struct fact_entry {
    struct dun_map_node node;
    struct census_fact *fact;
};

static void keep_fact(struct hub *h, const void *object, struct census_fact *fact)
{
    if (fact == NULL) return;
    struct fact_entry *entry = dun_malloc(sizeof *entry);
    entry->fact = fact;
    side_insert(&presence_of(h)->facts, &entry->node, object);
}

static void end_fact(struct hub *h, const void *object)
{
    struct dun_map *facts = &presence_of(h)->facts;
    struct fact_entry *entry = DUN_ITEM(side_find(facts, object), struct fact_entry, node);
    if (entry == NULL) return;
    census_remove(h, &entry->fact);
    dun_map_remove(facts, &entry->node);
    dun_free(entry);
}

/* ---- hooks ---- */

static void on_subscribed(struct sub *sub)
{
    if (!join_is_present(sub)) return;
    query_expire_for(sub);
    member_join(sub);
}

static void on_unsubscribed(struct sub *sub)
{
    freshness_forget(sub);
    member_leave(sub);
}

static void on_channel_opened(struct hub *h, const struct hub_channel *c)
{
    if (c->ns->occupancy_events && !hub_channel_is_hidden(c) &&
        !hub_is_pattern(c->ns, hub_channel_name(c)))
        keep_fact(h, c,
                  census_add(h, CENSUS_OCCUPIED, hub_channel_name(c), &(struct hub_client){0}));
}

static void on_channel_closed(struct hub *h, const struct hub_channel *c)
{
    end_fact(h, c);
}

static void on_session_watched(struct session *s)
{
    char id[HUB_CLIENT_ID_MAX];
    struct hub_client who;
    sole_connected(s);
    if (!s->hub->options->backend.disconnect_events) return;
    s->proto->identify(s, id, &who);
    keep_fact(s->hub, s, census_add(s->hub, CENSUS_CLIENT, dun_slice("", 0), &who));
}

/* The subscriptions that began while the client was quiet become present together. */
static void on_session_unmuted(struct session *s)
{
    for (struct sub *sub = sub_first(s); sub != NULL; sub = sub_next(sub))
        on_subscribed(sub);
}

static void on_session_closed(struct session *s)
{
    query_forget(s);
    sole_forget(s);
    client_index_remove(s);
    end_fact(s->hub, s);
}

static bool on_flush(struct hub *h)
{
    bool newcomers_wait = sole_flush(h);
    member_announce_joins(h);
    bool queries_wait = query_begin(h);
    bool replies_wait = reply_flush(h);
    bool census_waits = census_flush(h);
    return directory_flush(h) || census_waits || replies_wait || queries_wait || newcomers_wait;
}

static void on_tick(struct hub *h)
{
    query_tick(h);
    sole_tick(h);
    directory_tick(h);
    control_tick(h);
    census_tick(h);
    window_tick(h);
}

static void on_deinit(struct hub *h)
{
    struct presence *p = presence_of(h);
    DUN_ASSERT(p->members.count == 0 && p->freshness.count == 0 && p->facts.count == 0);
    query_deinit(h);
    census_deinit(h);
    control_deinit(h);
    reply_deinit(h);
    DUN_ASSERT(p->windows.count == 0);
    dun_map_deinit(&p->windows);
    client_index_deinit(&p->clients);
    dun_map_deinit(&p->members);
    dun_map_deinit(&p->freshness);
    dun_map_deinit(&p->facts);
    dun_map_deinit(&p->sole.clients);
    dun_map_deinit(&p->directory.latest);
    dun_free(p);
    h->hooks_ctx = NULL;
}

void presence_attach(struct hub *h)
{
    DUN_ASSERT(h->hooks_ctx == NULL && h->sessions.count == 0);
    h->hooks_ctx = dun_calloc(1, sizeof(struct presence));
    h->hooks = (struct hub_hooks){.subscribed = on_subscribed,
                                  .unsubscribed = on_unsubscribed,
                                  .channel_opened = on_channel_opened,
                                  .channel_closed = on_channel_closed,
                                  .session_settled = client_index_add,
                                  .session_watched = on_session_watched,
                                  .session_unmuted = on_session_unmuted,
                                  .session_closed = on_session_closed,
                                  .flush = on_flush,
                                  .tick = on_tick,
                                  .check = query_check,
                                  .deinit = on_deinit};
    bus_listen(h, BUS_ASK, query_on_ask);
    bus_listen(h, BUS_TELL, query_on_tell);
    bus_listen(h, BUS_RECEIPT, query_on_receipt);
    bus_listen(h, BUS_DELEGATE, query_on_delegate);
    bus_listen(h, BUS_RESULT, query_on_result);
    bus_listen(h, BUS_PENDING, query_on_pending);
    bus_listen(h, BUS_PROBE, window_on_probe);
    bus_listen(h, BUS_ECHO, window_on_echo);
    bus_listen(h, BUS_JOIN, join_on_join);
    bus_listen(h, BUS_LEAVE, join_on_leave);
    bus_listen(h, BUS_CENSUS, census_heard);
    bus_listen(h, BUS_RECOUNT, census_recount);
    bus_listen(h, BUS_TOLD, webhook_heard);
    bus_listen(h, BUS_SOLE, sole_heard);
    bus_listen(h, BUS_EVICT, sole_on_evict);
    bus_listen(h, BUS_CLOCK, sole_on_clock);
}
