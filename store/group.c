/* store/group.c: see the header. */
#include "store/group.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "store/backlog/backlog.h"
#include "store/pattern.h"
#include "store/pattern/tree.h"
#include "store/pattern/tree_blocks.h"
#include "store/pattern/tree_index.h"
#include "store/retention/holds.h"
#include "store/retention/retention.h"
#include "store/retention/share.h"
#include "store/sessions/table.h"

enum { SHRINK_PER_PUBLISH = 4 /* more than a publish adds, so a busy channel shrinks too */ };
enum { EARLY_DROP_SHARE = 32 /* more than a primary of 0.5.0 takes off an idle time */ };
enum { FREE_ITEMS = 8192, FREE_BYTES = 16 << 20 };

struct discarded {
    struct dun_slist_node link;
    struct store_group group;
};

void store_group_init(struct store_group *g, uint32_t namespace_count)
{
    DUN_ASSERT(namespace_count <= STORE_NAMESPACES_MAX);
    *g = (struct store_group){0};
    g->shares = dun_calloc(STORE_SHARES, sizeof *g->shares);
    g->origins = dun_calloc(1, sizeof *g->origins);
}

void store_group_open_sessions(struct store *s, struct store_group *g)
{
    if (g->sessions != NULL) return;
    g->sessions = session_table_create(s->hash_key);
    g->sessions->states.backlogs = g->backlogs = backlogs_create(s, g);
}

void store_group_deinit(struct store_group *g)
{
    while (backlogs_discard_one(g->backlogs)) {
    }
    DUN_LIST_EACH_SAFE (c, &g->order, struct store_channel, order)
        store_group_remove(g, c);
    DUN_ASSERT(g->messages == 0);
    DUN_ASSERT(g->bytes == 0);
    dun_map_deinit(&g->channels);
    dun_map_deinit(&g->blocks.map);
    store_versions_clear(&g->versions);
    store_values_deinit(&g->values);
    session_table_destroy(g->sessions);
    backlogs_destroy(g->backlogs);
    store_parked_deinit(&g->parked);
    store_holds_deinit(&g->holds);
    store_forgotten_deinit(&g->forgotten);
    if (g->moves != NULL) store_parked_deinit(g->moves);
    dun_free(g->moves);
    store_idempotency_deinit(&g->keys);
    for (size_t i = 0; i < DUN_COUNT(g->requests); i++)
        dun_free(g->requests[i]);
    store_origins_deinit(g->origins);
    dun_free(g->origins);
    dun_free(g->shares);
    dun_free(g->skips);
    dun_buf_deinit(&g->intent);
    *g = (struct store_group){0};
}

void store_group_move(struct store_group *to, struct store_group *from)
{
    DUN_ASSERT(dun_list_empty(&from->walks));
    *to = *from;
    to->walks = (struct dun_list){0};
    to->order = (struct dun_list){0};
    dun_list_splice(&to->order, &from->order);
    backlogs_moved(to->backlogs, to);
}

/* Each operation needs it twice. */
static inline __attribute__((always_inline)) struct store_use use_of(const struct store_group *g)
{
    uint64_t key_bytes = store_idempotency_bytes(&g->keys);
    uint64_t state_bytes = g->values.bytes + session_table_bytes(g->sessions);
    uint64_t move_bytes = g->moves == NULL ? 0 : sizeof *g->moves + g->moves->bytes;
    struct store_use use = {.bytes = g->bytes + g->parked.bytes + g->holds.bytes + move_bytes +
                                     key_bytes + store_versions_bytes(&g->versions) + state_bytes +
                                     tree_blocks_bytes(&g->blocks),
                            .messages = g->messages,
                            .channels = g->channels.count - g->marks,
                            .keys = g->keys.map.count,
                            .key_bytes = key_bytes,
                            .values = g->values.map.count,
                            .value_bytes = state_bytes,
                            .parked_bytes = g->parked.bytes};
    if (g->sessions == NULL) return use;
    use.bytes += g->sessions->users.own_bytes + backlogs_index_bytes(g->backlogs);
    use.user_bytes = g->sessions->users.bytes;
    use.exempt_bytes = g->sessions->exempt_bytes;
    return use;
}

struct store_use store_group_use(const struct store_group *g)
{
    return use_of(g);
}

struct store_use store_group_enter(struct store *s, uint32_t group)
{
    DUN_ASSERT(group < s->group_count);
    if (s->guard.begin != NULL) s->guard.begin(s->guard.ctx, group);
    return use_of(&s->groups[group]);
}

void store_group_leave(struct store *s, uint32_t group, struct store_use before)
{
    DUN_ASSERT(group < s->group_count);
    struct store_use now = use_of(&s->groups[group]);
    s->total.bytes += now.bytes - before.bytes; /* may wrap on the way, not in the sum */
    s->total.messages += now.messages - before.messages;
    s->total.channels += now.channels - before.channels;
    s->total.keys += now.keys - before.keys;
    s->total.key_bytes += now.key_bytes - before.key_bytes;
    s->total.values += now.values - before.values;
    s->total.value_bytes += now.value_bytes - before.value_bytes;
    s->total.user_bytes += now.user_bytes - before.user_bytes;
    s->total.exempt_bytes += now.exempt_bytes - before.exempt_bytes;
    s->total.parked_bytes += now.parked_bytes - before.parked_bytes;
    if (s->guard.end != NULL) s->guard.end(s->guard.ctx, group);
}

static void order_unlink(struct store_group *g, struct store_channel *c)
{
    if (g->sweep.next == c) g->sweep.next = store_channel_of(dun_list_next(&g->order, &c->order));
    dun_list_remove(&c->order);
}

/* Namespaces cannot share a list of messages: a stream has them one after the other, and a tree's list
 * must be in the order of its offsets. Only if the table is full does a plain channel use that of "". */
static const struct store_namespace *add_namespace(struct store *s, struct dun_slice channel)
{
    struct dun_slice name = store_namespace_of(channel, true);
    const struct store_namespace *model = store_ns(s, dun_slice("", 0));
    if (s->namespace_count == STORE_NAMESPACES_MAX || name.len > DUN_NAME_MAX)
        return pattern_in_tree(channel) ? NULL : model;
    struct store_namespace *ns = &s->namespaces[s->namespace_count++];
    *ns = *model;
    memcpy(ns->name, name.data, name.len);
    ns->name[name.len] = '\0';
    return ns;
}

static uint8_t namespace_of(struct store *s, struct dun_slice channel)
{
    const struct store_namespace *ns = store_ns(s, channel);
    if (ns == NULL && s->adds_namespaces) ns = add_namespace(s, channel);
    return ns == NULL ? STORE_NS_NONE : (uint8_t)(ns - s->namespaces);
}

struct store_channel *store_group_add(struct store *s, struct store_group *g, uint64_t hash,
                                      struct dun_slice name)
{
    bool replicated = g->aside || g < s->groups + s->replicated_count;
    uint8_t ns = namespace_of(s, name);
    bool indexed =
        replicated ? pattern_in_tree(name) : ns != STORE_NS_NONE && s->namespaces[ns].indexed;
    struct store_channel *c = store_channel_create(name, ns, indexed);
    dun_map_insert(&g->channels, &c->node, hash);
    if (c->indexed) tree_index_insert(&g->tree, c);
    g->marks += tree_is_mark(c);
    dun_list_append(&g->order, &c->order);
    c->purged = !dun_list_empty(&g->walks); /* it may have been dropped since a refill began */
    store_share_enter(g, c);
    store_share_queue(g, c, STORE_QUEUE_USED);
    return c;
}

void store_group_remove(struct store_group *g, struct store_channel *c)
{
    store_retention_clear(g, c);
    if (c->deleted && g->lost_deletion < c->seq) g->lost_deletion = c->seq;
    store_version_set(&g->versions, c, (struct store_version){0});
    store_share_set_value(g, c, NULL, 0);
    store_share_leave(g, c);
    dun_list_remove(&c->idle);
    order_unlink(g, c);
    if (c->indexed) tree_index_remove(&g->tree, c);
    g->marks -= tree_is_mark(c);
    dun_map_remove(&g->channels, &c->node);
    store_channel_destroy(c);
}

bool store_group_park(const struct store *s, struct store_group *g, struct store_channel *c,
                      uint64_t next_epoch)
{
    DUN_ASSERT(c->seq != 0);
    struct store_place place = {
        .epoch = store_group_channel_epoch(g, c), .seq = c->seq & INT64_MAX, .evicted = c->evicted};
    /* Its messages go with it: they have expired, or a majority of the voters has
     * evicted them. A primary's clock may be slowed down as it stamps the operation,
     * so a message that is a little too young has expired too. */
    if (c->count != 0) {
        uint64_t ttl_ms = s->namespaces[c->ns].history_ttl_ms;
        place.evicted = g->clock_ms - c->active_ms < ttl_ms - ttl_ms / EARLY_DROP_SHARE;
    }
    struct store_place old = store_place_add(g, store_channel_name(c), place, next_epoch);
    if (g->holds.parked_ms < c->active_ms) g->holds.parked_ms = c->active_ms;
    if (old.seq != 0 && next_epoch == 0) store_forgotten_add(&g->forgotten, old.epoch, old.seq);
    store_group_remove(g, c);
    return old.seq != 0;
}

void store_group_advance(struct store_group *g, struct store_channel *c, uint64_t seq)
{
    c->seq = seq;
    c->active_ms = g->clock_ms;
    store_share_queue(g, c, STORE_QUEUE_USED);
    if (dun_list_last(&g->order) == &c->order) return;
    order_unlink(g, c);
    dun_list_append(&g->order, &c->order);
}

void store_group_append(struct store *s, struct store_group *g, struct store_channel *c,
                        struct store_msg *m)
{
    DUN_ASSERT(m->seq > c->seq);
    DUN_ASSERT(c->count == 0 || m->prev_seq == c->seq);
    store_share_adopt(s, g, c);
    store_group_advance(g, c, m->seq);
    if (store_group_shrinks(s, g)) store_retention_shrink(s, g, c, SHRINK_PER_PUBLISH);
    store_retention_add(s, g, c, m);
    if (c->in_tree) backlogs_published(g->backlogs, c, m);
}

void store_group_replace(struct store *s, uint32_t group, struct store_group *fresh)
{
    struct store_group old;
    store_msg_unref(s->last);
    s->last = NULL;
    struct store_use before = store_group_enter(s, group);
    DUN_LIST_EACH_SAFE (w, &s->groups[group].walks, struct store_walk, link)
        store_walk_end(w);
    store_group_move(&old, &s->groups[group]);
    store_group_move(&s->groups[group], fresh);
    store_share_count_in(&old, NULL);
    store_share_count_in(&s->groups[group], s->uses);
    s->groups[group].generation = old.generation + 1;
    s->groups[group].replaced_op = old.op;
    s->groups[group].lost_deletion = tree_index_highest(&s->groups[group].tree, TREE_LOST);
    store_group_leave(s, group, before);
    store_group_discard(s, &old);
}

void store_group_discard(struct store *s, struct store_group *g)
{
    struct discarded *d = dun_calloc(1, sizeof *d);
    store_group_move(&d->group, g);
    dun_slist_prepend(&s->discarded, &d->link);
    store_group_free_discarded(s);
}

void store_group_free_discarded(struct store *s)
{
    struct discarded *d = DUN_ITEM(dun_slist_first(&s->discarded), struct discarded, link);
    if (d == NULL) return;
    struct store_group *g = &d->group;
    uint64_t before = g->bytes;
    for (uint32_t n = 0; !dun_list_empty(&g->order); n++) {
        if (n == FREE_ITEMS || before - g->bytes >= FREE_BYTES) return;
        if (backlogs_discard_one(g->backlogs)) continue;
        struct store_channel *c = store_channel_of(dun_list_first(&g->order));
        if (c->count != 0)
            store_retention_pop(g, c, false);
        else
            store_group_remove(g, c);
    }
    (void)dun_slist_pop(&s->discarded);
    store_group_deinit(g);
    dun_free(d);
}
