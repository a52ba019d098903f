/* transport/hub/cursor/channel.c: the table of the channels that have subscribers at one worker.
 * The declarations are in channel.h. */
#include "base/alloc.h"
#include "base/assert.h"
#include "store/cache.h"
#include "transport/hub/cursor/coalesce.h"
#include "transport/hub/cursor/cursor.h"
#include "transport/hub/cursor/order.h"
#include "transport/hub/cursor/parts.h"
#include "transport/hub/log/budget.h"
#include "transport/hub/log/log.h"
#include "transport/hub/options.h"

enum {
    LAST_BYTES_MAX = 32 << 20,  /* of messages kept as the base of a delta */
    RECLAIM_BUCKETS_MAX = 16384 /* of the table, searched in one tick */
};

/* ---- an edge's budget ---- */

/* Returns false if the budget has no room for another channel of @s. */
static bool charge_channel(const struct session *s, struct hub_channel *c)
{
    const struct hub *h = s->hub;
    DUN_ASSERT(!c->charged);
    if (h->ops.budget == NULL || h->sources.cache.turn == 0 || c->log.source->standalone)
        return true;
    struct budget_payer payer = budget_payer_of(s);
    c->charged = budget_hold(h->ops.budget, hub_channel_name(c), &payer, h->now_ms);
    return c->charged;
}

static void release_charge(const struct hub *h, struct hub_channel *c)
{
    if (c->charged) budget_release(h->ops.budget, hub_channel_name(c), h->now_ms);
    c->charged = false;
}

/* Ends all subscriptions to @c, for which the edge has no room. A client that can subscribe again
 * on its connection keeps that connection. This frees @c, and may free other channels. */
static void refuse_channel(struct hub *h, const struct hub_channel *c)
{
    char text[DUN_CHANNEL_MAX];
    memcpy(text, c->name, c->name_len);
    struct dun_slice name = dun_slice(text, c->name_len);
    while ((c = hub_find(h, name)) != NULL) {
        struct sub *sub = parts_whole_of(sub_first_in(c));
        struct session *s = sub->owner;
        char own_text[DUN_CHANNEL_MAX];
        struct dun_slice own_name = dun_slice(
            memcpy(own_text, sub->channel->name, sub->channel->name_len), sub->channel->name_len);
        counter_add(&h->counters, COUNTER_BUDGET_REFUSED, 1);
        if (s->phase == SESSION_OPEN && sub->state == CURSOR_PLACING)
            s->proto->started(s, sub, &(struct sub_start){.err = DUN_E_FULL, .delayed = true});
        else if (s->phase == SESSION_OPEN && s->proto->restart != NULL)
            s->proto->restart(s, sub);
        else
            session_close(s, HUB_CLOSE_UNREADY);
        struct sub *left = sub_find(s, own_name);
        if (left != NULL) sub_destroy(left);
    }
}

void hub_note_channel(struct dun_buf *names, const struct hub_channel *c)
{
    _Static_assert(DUN_CHANNEL_MAX <= UINT8_MAX, "a name's length is noted in one byte");
    dun_buf_slice(names, hub_channel_name(c));
    dun_buf_byte(names, (uint8_t)c->name_len);
}

/* Returns a noted channel that still exists. If none is left, frees @names and returns NULL. */
struct hub_channel *hub_pop_noted(const struct hub *h, struct dun_buf *names)
{
    while (names->len != 0) {
        size_t len = names->data[names->len - 1];
        names->len -= len + 1;
        struct hub_channel *c = hub_find(h, dun_slice(names->data + names->len, len));
        if (c != NULL) return c;
    }
    dun_buf_deinit(names);
    return NULL;
}

/* A channel is taken from its payer only if no other user subscribes to it. */
static bool is_reclaimed(const struct hub *h, const struct hub_channel *c)
{
    for (const struct sub *sub = sub_first_in(c); sub != NULL; sub = sub_next_in_channel(sub)) {
        struct budget_payer payer = budget_payer_of(sub->owner);
        if (!budget_reclaims(h->ops.budget, hub_channel_name(c), &payer, h->now_ms)) return false;
    }
    return true;
}

void hub_channel_tick(struct hub *h)
{
    if (h->ops.budget == NULL || !budget_tick(h->ops.budget, h->now_ms)) return;
    const struct dun_map *table = &h->channels.by_name;
    struct dun_buf names = {0};
    for (size_t i = 0; i < RECLAIM_BUCKETS_MAX && i < table->bucket_count; i++) {
        struct dun_map_node *n = table->buckets[h->channels.reclaim_bucket++ % table->bucket_count];
        for (; n != NULL; n = n->next)
            hub_note_channel(&names, DUN_CONTAINER(n, struct hub_channel, node));
    }
    for (const struct hub_channel *c; (c = hub_pop_noted(h, &names)) != NULL;)
        if (c->charged && is_reclaimed(h, c)) refuse_channel(h, c);
}

/* ---- opening a channel in its source ---- */

struct opening {
    struct waiter waiter;
    struct hub_channel *channel;
    struct dun_list subscribes; /* the waiters of hub_channel_await() */
};

static uint64_t open_id_of(const struct hub *h, const struct hub_channel *c)
{
    return (uint64_t)h->worker << 56 | c->open_id;
}

static struct opening *opening_of(const struct hub *h, const struct hub_channel *c)
{
    struct waiter *w = wait_find(h, open_id_of(h, c));
    DUN_ASSERT(w != NULL);
    return DUN_CONTAINER(w, struct opening, waiter);
}

dun_err hub_channel_await(struct session *s, const struct hub_channel *c, struct waiter *w)
{
    return wait_in_queue(s, w, &opening_of(s->hub, c)->subscribes, c->log.source->sync_ms);
}

static void end_opening(struct hub *h, struct opening *o)
{
    o->channel->opening = false;
    wait_leave(&o->waiter);
    wait_complete_later(h, &o->subscribes);
    dun_free(o);
}

static void wake_cursors(const struct hub_channel *c)
{
    for (struct sub *sub = sub_first_in(c); sub != NULL; sub = sub_next_in_channel(sub))
        if (sub_is_behind(sub)) sub_lag(sub);
}

static void on_opened(struct waiter *w, bool ok, const struct log_page *page)
{
    struct opening *o = DUN_CONTAINER(w, struct opening, waiter);
    struct hub_channel *c = o->channel;
    struct hub *h = w->hub;
    struct dun_list subscribes = {0};
    if (ok) dun_list_splice(&subscribes, &o->subscribes);
    end_opening(h, o);
    if (ok)
        wake_cursors(c);
    else
        refuse_channel(h, c);
    wait_complete_all(&subscribes, true, page);
}

static void open_log(struct hub *h, struct hub_channel *c)
{
    struct log_source *source = c->log.source;
    if (source->ops->open == NULL || c->has_parts) return;
    uint64_t id = wait_next_id(h);
    if (!source->ops->open(source, hub_channel_name(c), id)) return;
    struct opening *o = dun_malloc(sizeof *o);
    *o = (struct opening){.waiter.done = on_opened, .channel = c};
    wait_for_id(h, &o->waiter, source, id);
    c->open_id = id & (((uint64_t)1 << CACHE_ID_BITS) - 1);
    c->opening = true;
}

static void close_log(struct hub *h, struct hub_channel *c)
{
    if (c->opening) end_opening(h, opening_of(h, c));
    if (c->log.source->ops->close != NULL)
        c->log.source->ops->close(c->log.source, hub_channel_name(c),
                                  c->open_id != 0 ? open_id_of(h, c) : 0);
}

/* A channel that is in use already may be paid for by any of its subscribers. */
static bool charge_any_subscriber(struct hub_channel *c)
{
    for (const struct sub *sub = sub_first_in(c); sub != NULL; sub = sub_next_in_channel(sub))
        if (charge_channel(sub->owner, c)) return true;
    return false;
}

/* What is committed while a channel moves between two sources is offered by neither. */
static void compare_all(const struct hub_channel *c)
{
    for (struct sub *sub = sub_first_in(c); sub != NULL; sub = sub_next_in_channel(sub))
        sub_fall_behind(sub);
}

/* Binds the channels of @old to their present source. If @old is NULL, binds all, which the node has
 * closed because the turn has changed. */
static void bind_channels_again(struct hub *h, const struct log_source *old)
{
    struct dun_buf refused = {0};
    order_resync(h);
    for (struct hub_channel *c = hub_next(h, NULL); c != NULL; c = hub_next(h, c)) {
        if (old != NULL && c->log.source != old) continue;
        struct hub_log log = hub_log_of(h, c->ns, hub_channel_name(c));
        if (c->opening && old == NULL) end_opening(h, opening_of(h, c));
        if (old == NULL) c->open_id = 0;
        close_log(h, c);
        if (log.group != c->log.group && h->ops.listen != NULL) {
            h->ops.listen(h->ops.ctx, log.group, true);
            h->ops.listen(h->ops.ctx, c->log.group, false);
        }
        c->log = log;
        c->open_id = 0;
        release_charge(h, c);
        if (charge_any_subscriber(c))
            open_log(h, c);
        else
            hub_note_channel(&refused, c);
        if (c->has_rounds) compare_all(c);
        wake_cursors(c);
    }
    for (const struct hub_channel *c; (c = hub_pop_noted(h, &refused)) != NULL;)
        refuse_channel(h, c);
}

/* The store switches its groups in order, so the last one stands for all. */
static bool shows_cache(const struct hub *h)
{
    uint32_t group = h->options->group_count - 1;
    h->ops.log_lock(h->ops.ctx, group);
    bool shows = store_shows_cache(h->store, group);
    h->ops.log_unlock(h->ops.ctx, group);
    return shows;
}

void hub_set_turn(struct hub *h, uint64_t turn)
{
    struct hub_sources *s = &h->sources;
    s->cache.turn = s->feed_cache.turn = s->tree_cache.turn = turn;
    s->relays_trees = turn != 0 && shows_cache(h);
    for (uint32_t group = 0; group < h->options->group_count; group++)
        hub_log_resync(h, group); /* the cursors of trees are compared below */
    bind_channels_again(h, NULL);
}

void hub_follow_store(struct hub *h)
{
    struct hub_sources *s = &h->sources;
    if (s->cache.turn == 0 || s->relays_trees || !shows_cache(h)) return;
    s->relays_trees = true;
    bind_channels_again(h, &s->trees.log);
}

void hub_read_feeds(struct hub *h)
{
    h->sources.relays_feeds = false;
    bind_channels_again(h, &h->sources.feed_cache.log);
}

/* ---- life ---- */

struct hub_channel *hub_channel(const struct session *s, struct dun_slice channel,
                                const struct hub_namespace *ns)
{
    struct hub *h = s->hub;
    struct hub_channel *c = hub_find(h, channel);
    if (c != NULL) return c;
    c = dun_malloc(sizeof *c + channel.len);
    *c = (struct hub_channel){.ns = ns,
                              .log = hub_log_of(h, ns, channel),
                              .name_len = (uint32_t)channel.len,
                              .history = hub_log_has_history(h, ns, channel),
                              .has_parts = !hub_namespace_is_tree(ns) &&
                                           hub_is_pattern(ns, channel) && !part_is_name(channel),
                              .is_part = part_is_name(channel)};
    c->has_rounds = hub_namespace_is_tree(ns) || c->is_part;
    memcpy(c->name, channel.data, channel.len);
    if (!charge_channel(s, c)) {
        counter_add(&h->counters, COUNTER_BUDGET_REFUSED, 1);
        dun_free(c);
        return NULL;
    }
    dun_map_insert(&h->channels.by_name, &c->node, hub_hash(h, channel));
    h->channels.hidden_count += hub_channel_is_hidden(c);
    if (h->ops.listen != NULL) h->ops.listen(h->ops.ctx, c->log.group, true);
    open_log(h, c);
    if (h->hooks.channel_opened != NULL) h->hooks.channel_opened(h, c);
    return c;
}

static size_t bytes_of(const struct store_msg *m)
{
    return sizeof *m + m->channel_len + store_msg_payload_bytes(m);
}

static void drop_last(struct hub *h, struct hub_channel *c)
{
    if (c->last == NULL) return;
    h->channels.last_bytes -= bytes_of(c->last);
    store_msg_unref(c->last);
    c->last = NULL;
}

void hub_release(struct hub *h, struct hub_channel *c)
{
    if (!dun_list_empty(&c->subs)) return;
    DUN_ASSERT(c->sub_count == 0);
    dun_map_remove(&h->channels.by_name, &c->node);
    h->channels.hidden_count -= hub_channel_is_hidden(c);
    if (h->ops.listen != NULL) h->ops.listen(h->ops.ctx, c->log.group, false);
    close_log(h, c);
    release_charge(h, c);
    if (h->hooks.channel_closed != NULL) h->hooks.channel_closed(h, c);
    coalesce_forget(&h->coalesce, c);
    struct conflate_held *held = conflate_held(&h->conflation, c);
    if (held != NULL) {
        pages_unref(held->early);
        pages_unref(collector_finish(h, &held->collector));
    }
    conflate_forget(&h->conflation, c);
    drop_last(h, c);
    dun_free(c);
}

/* ---- messages ---- */

void hub_channel_keep_last(struct hub *h, struct hub_channel *c, struct store_msg *m)
{
    drop_last(h, c);
    if (h->channels.last_bytes + bytes_of(m) > LAST_BYTES_MAX) return;
    h->channels.last_bytes += bytes_of(m);
    c->last = store_msg_ref(m);
}

void hub_channel_check(const struct hub *h)
{
    uint64_t subs = 0, last = 0;
    for (const struct hub_channel *c = hub_next(h, NULL); c != NULL; c = hub_next(h, c)) {
        uint32_t count = 0;
        bool joins = false;
        DUN_LIST_EACH (sub, &c->subs, const struct sub, in_channel) {
            DUN_ASSERT(sub->channel == c);
            sub_check(sub);
            DUN_ASSERT(sub->joins || !joins); /* see sub_first_with_joins() */
            joins = sub->joins;
            count++;
        }
        DUN_ASSERT(count > 0 && count == c->sub_count);
        subs += c->is_part ? 0 : count;
        last += c->last == NULL ? 0 : bytes_of(c->last);
    }
    DUN_ASSERT(subs == h->channels.sub_count && last == h->channels.last_bytes);
}
