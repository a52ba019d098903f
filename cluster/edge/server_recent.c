/* cluster/edge/server_recent.c: the messages of the last seconds, by channel.
 * Why: an edge that comes from a dead voter has missed some, and their namespace may keep few or
 * none. Only edges see these. They take their room from the store's history. */
#include "cluster/edge/server_internal.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "cluster/rules.h"
#include "store/cache.h"
#include "store/internal_channels.h"

enum {
    RECENT_MS = 10000,
    RECENT_SHARE = 4 /* at most this part of the store's memory */
};

static bool has_name(const struct dun_map_node *node, const void *key)
{
    const struct edge_topic *t = DUN_CONTAINER(node, struct edge_topic, node);
    return dun_slice_eq(edge_topic_name(t), *(const struct dun_slice *)key);
}

static struct edge_topic *find(const struct edge_server *s, uint64_t hash, struct dun_slice name)
{
    return DUN_ITEM(dun_map_find(&s->topics, hash, has_name, &name), struct edge_topic, node);
}

struct edge_topic *edge_topic_find(const struct edge_server *s, struct dun_slice name)
{
    return find(s, store_name_hash(s->host->store, name), name);
}

struct edge_topic *edge_topic_get(struct edge_server *s, struct dun_slice name)
{
    DUN_ASSERT(name.len != 0 && name.len <= DUN_CHANNEL_MAX);
    uint64_t hash = store_name_hash(s->host->store, name);
    struct edge_topic *t = find(s, hash, name);
    if (t != NULL) return t;
    t = dun_calloc(1, sizeof *t + name.len);
    t->group = store_group_of(name, s->host->group_count);
    t->name_len = (uint8_t)name.len;
    memcpy(t->name, name.data, name.len);
    dun_map_insert(&s->topics, &t->node, hash);
    return t;
}

void edge_topic_release(struct edge_server *s, struct edge_topic *t)
{
    if (!dun_list_empty(&t->cursors)) return;
    dun_list_remove(&t->in_group);
    if (!dun_list_empty(&t->recents)) return;
    dun_map_remove(&s->topics, &t->node);
    dun_free(t);
}

struct edge_recent *edge_recent_after(const struct edge_recent *r)
{
    return DUN_ITEM(dun_list_next(&r->topic->recents, &r->in_topic), struct edge_recent, in_topic);
}

static uint64_t history_of(const struct edge_server *s, const struct edge_topic *t)
{
    return store_group_first_epoch(s->host->store, t->group);
}

struct edge_recent *edge_recent_resume(const struct edge_server *s, const struct edge_cursor *c)
{
    const struct dun_list *all = &c->topic->recents;
    uint64_t history = history_of(s, c->topic);
    struct edge_recent *first = NULL;
    for (struct dun_list_node *n = dun_list_last(all); n != NULL; n = dun_list_prev(all, n)) {
        struct edge_recent *r = DUN_CONTAINER(n, struct edge_recent, in_topic);
        bool missed = r->msg->seq != 0 ? r->msg->epoch == c->epoch && r->msg->seq > c->seq
                                       : r->history == history && r->op > c->op;
        if (!missed) break;
        first = r;
    }
    return first;
}

static void tell_removal(struct edge_server *s, struct dun_slice channel)
{
    struct edge_topic *t = edge_topic_find(s, channel);
    if (t == NULL) return;
    DUN_LIST_EACH (c, &t->cursors, struct edge_cursor, in_topic) {
        c->tell_gone = true;
        edge_cursor_wake(s, c);
    }
}

void edge_recent_add(struct edge_server *s, uint64_t op, struct store_msg *m)
{
    struct dun_slice name = dun_slice(m->channel, m->channel_len);
    if (!edge_server_in_use(s)) return;
    if (m->channel[0] == '~') {
        const struct store_internal_channel *internal = store_internal_channel(name);
        if (internal != NULL && !internal->may_forward) return;
        if (internal != NULL && strcmp(internal->prefix, STORE_REMOVE_PREFIX) == 0) {
            tell_removal(s, m->data);
            return;
        }
    }
    struct edge_topic *t = edge_topic_get(s, name);
    struct edge_recent *r = dun_malloc(sizeof *r);
    *r = (struct edge_recent){.topic = t,
                              .msg = store_msg_ref(m),
                              .number = ++s->recent_number,
                              .op = op,
                              .history = history_of(s, t),
                              .at_ms = s->host->now_ms};
    dun_slist_append(&s->recents, &r->by_age);
    dun_list_append(&t->recents, &r->in_topic);
    s->recent_bytes += edge_recent_cost(r);
    DUN_LIST_EACH (c, &t->cursors, struct edge_cursor, in_topic) {
        if (c->next == NULL && !c->parked) c->next = r;
        edge_cursor_wake(s, c);
    }
}

/* A cursor that loses a message with a seq finds it in the log, or jumps. */
static void pass(struct edge_server *s, struct edge_cursor *c, const struct edge_recent *r)
{
    DUN_ASSERT(c->next == r && !c->parked);
    c->next = edge_recent_after(r);
    c->compare = true;
    if (r->msg->seq != 0 || !dun_log_due(&s->warned, s->host->now_ms, RECENT_MS)) return;
    dun_log(s->host->log, DUN_LOG_WARN,
            "edge_too_slow peer=%s why=\"it has missed messages with skip_history\" "
            "remedy=\"check its load and its network\"",
            c->job.session->peer.name);
}

void edge_recent_trim(struct edge_server *s, bool all)
{
    struct store *store = s->host->store;
    uint64_t bytes_max = all ? 0 : store_max_memory(store) / RECENT_SHARE;
    while (!dun_slist_empty(&s->recents)) {
        struct edge_recent *r = DUN_ITEM(dun_slist_first(&s->recents), struct edge_recent, by_age);
        if (s->recent_bytes <= bytes_max &&
            s->host->now_ms - r->at_ms < rules_edge_recent_ms(RECENT_MS))
            break;
        DUN_LIST_EACH (c, &r->topic->cursors, struct edge_cursor, in_topic)
            if (c->next == r) pass(s, c, r);
        DUN_ASSERT(dun_list_first(&r->topic->recents) == &r->in_topic);
        (void)dun_slist_pop(&s->recents);
        dun_list_remove(&r->in_topic);
        edge_topic_release(s, r->topic);
        DUN_ASSERT(s->recent_bytes >= edge_recent_cost(r));
        s->recent_bytes -= edge_recent_cost(r);
        store_msg_unref(r->msg);
        dun_free(r);
    }
    if (s->lent_bytes != s->recent_bytes) store_lend(store, s->recent_bytes);
    s->lent_bytes = s->recent_bytes;
}
