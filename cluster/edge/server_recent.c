/* cluster/edge/server_recent.c: the messages of the last seconds, by channel.
 * Why: an edge that comes from a dead voter has missed some, and their namespace may keep few or
 * none. Only edges see these. They take their room from the store's history.
 * A message with skip_history has no seq, so no position would show its loss. When such a message
 * expires, its channel gets a tombstone, by which a cursor that comes later finds the loss. What has
 * no room for a tombstone, and what a snapshot has skipped, is noted by slot (store/skips.h). */
#include "cluster/edge/server_internal.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "cluster/rules.h"
#include "store/cache.h"
#include "store/internal_channels.h"
#include "store/skips.h"

enum {
    RECENT_SHARE = 4, /* at most this part of the store's memory */
    TOMBSTONE_SHARE = 32,
    TOMBSTONE_BYTES = 80,
};

struct tombstone {
    struct dun_map_node node; /* the keyed hash of the channel stands for its name */
    struct dun_list_node by_age;
    uint64_t op, history; /* of the newest message without a seq that has expired */
    uint32_t slot;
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
    t->group = (uint16_t)store_group_of(name, s->host->group_count);
    t->resyncs = s->resyncs[t->group];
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

void edge_recent_pass(struct edge_cursor *c)
{
    DUN_ASSERT(c->next != NULL);
    if (c->searched == c->next) c->searched = NULL;
    c->next = edge_recent_after(c->next);
}

static struct tombstone *tombstone_of(const struct edge_server *s, uint64_t hash)
{
    return DUN_ITEM(dun_map_get(&s->tombstones, hash), struct tombstone, node);
}

/* The edge will never get the message @op, which has no seq. */
static void note_missed(struct edge_server *s, struct edge_cursor *c, uint64_t op)
{
    if (c->epoch == 0 || c->job.session->ended) return;
    c->op = op;
    c->tell_missed = RULE(EDGE_TELLS_MISSED);
    if (!dun_log_due(&s->warned, s->host->now_ms, EDGE_RECENT_MS)) return;
    dun_log(s->host->log, DUN_LOG_WARN,
            "edge_too_slow peer=%s why=\"it has missed messages with skip_history\" "
            "remedy=\"check its load and its network\"",
            c->job.session->peer.name);
}

void edge_recent_seek(struct edge_server *s, struct edge_cursor *c)
{
    DUN_ASSERT(c->seeking && c->searched == NULL);
    const struct dun_list *all = &c->topic->recents;
    uint64_t history = history_of(s, c->topic);
    struct dun_list_node *node =
        c->next == NULL ? dun_list_last(all) : dun_list_prev(all, &c->next->in_topic);
    struct edge_recent *r = DUN_ITEM(node, struct edge_recent, in_topic);
    if (r != NULL) {
        c->seeking = r->msg->seq != 0 ? r->msg->epoch == c->epoch && r->msg->seq > c->seq
                                      : r->history == history && r->op > c->op;
        if (c->seeking) c->next = r;
        return;
    }
    const struct tombstone *stone = tombstone_of(s, c->topic->node.hash);
    c->seeking = false;
    if (stone != NULL && stone->history == history && stone->op > c->op)
        note_missed(s, c, stone->op);
}

void edge_recent_tell_removal(struct edge_server *s, struct dun_slice channel)
{
    struct edge_topic *t = edge_topic_find(s, channel);
    if (t == NULL) return;
    DUN_LIST_EACH (c, &t->cursors, struct edge_cursor, in_topic) {
        c->tell_gone = true;
        edge_cursor_wake(c);
    }
}

void edge_recent_add(struct edge_server *s, uint64_t op, struct store_msg *m)
{
    struct dun_slice name = dun_slice(m->channel, m->channel_len);
    if (m->channel[0] == '~') {
        const struct store_internal_channel *internal = store_internal_channel(name);
        if (internal != NULL && !internal->may_forward) return;
        if (internal != NULL && strcmp(internal->prefix, STORE_REMOVE_PREFIX) == 0) {
            edge_recent_tell_removal(s, m->data);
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
    edge_topic_resync(s, t);
    DUN_LIST_EACH (c, &t->cursors, struct edge_cursor, in_topic) {
        s->work_credit += EDGE_TURN_WORK;
        if (c->next == NULL && !c->parked) c->next = r;
        edge_cursor_wake(c);
    }
}

uint64_t edge_tombstone_bytes(const struct edge_server *s)
{
    return s->tombstones.count * TOMBSTONE_BYTES;
}

void edge_server_skipped(struct edge_server *s, uint32_t slot, uint64_t op)
{
    if (s->skipped == NULL)
        s->skipped = dun_calloc(s->host->group_count, STORE_SKIP_SLOTS * sizeof *s->skipped);
    s->skipped[slot] = op;
}

static void set_tombstone(struct edge_server *s, uint32_t group, struct dun_slice name, uint64_t op,
                          uint64_t history)
{
    uint64_t hash = store_name_hash(s->host->store, name);
    struct tombstone *stone = tombstone_of(s, hash);
    if (stone == NULL) {
        stone = dun_calloc(1, sizeof *stone);
        stone->slot = store_skip_slot(group, name);
        dun_map_insert(&s->tombstones, &stone->node, hash);
    }
    if (stone->history != history || stone->op < op) stone->op = op;
    stone->history = history;
    dun_list_remove(&stone->by_age);
    dun_list_append(&s->tombstones_by_age, &stone->by_age);
}

void edge_recent_skip(struct edge_server *s, uint32_t group, uint64_t op, const struct store_msg *m)
{
    const struct store *store = s->host->store;
    struct dun_slice name = dun_slice(m->channel, m->channel_len);
    if (s->had_edges)
        set_tombstone(s, group, name, op, store_group_first_epoch(store, group));
    else
        edge_server_skipped(s, store_skip_slot(group, name), op);
}

/* A cursor that loses a message with a seq finds it in the log, or jumps. */
static void drop_oldest(struct edge_server *s)
{
    struct edge_recent *r = DUN_ITEM(dun_slist_pop(&s->recents), struct edge_recent, by_age);
    DUN_ASSERT(dun_list_first(&r->topic->recents) == &r->in_topic);
    DUN_ASSERT(s->recent_bytes >= edge_recent_cost(r));
    s->host->work++;
    DUN_LIST_EACH (c, &r->topic->cursors, struct edge_cursor, in_topic) {
        s->host->work++;
        if (c->next != r) continue;
        DUN_ASSERT(c->busy && !c->parked);
        edge_recent_pass(c);
        edge_cursor_note_lag(c);
        c->compare = true;
        if (r->msg->seq == 0) note_missed(s, c, r->op);
    }
    if (r->msg->seq == 0)
        set_tombstone(s, r->topic->group, edge_topic_name(r->topic), r->op, r->history);
    dun_list_remove(&r->in_topic);
    edge_topic_release(s, r->topic);
    s->recent_bytes -= edge_recent_cost(r);
    store_msg_unref(r->msg);
    dun_free(r);
}

bool edge_recent_has_expired(const struct edge_server *s)
{
    const struct edge_recent *r =
        DUN_ITEM(dun_slist_first(&s->recents), struct edge_recent, by_age);
    return r != NULL && s->host->now_ms - r->at_ms >= rules_edge_recent_ms(EDGE_RECENT_MS);
}

void edge_recent_trim(struct edge_server *s, bool all)
{
    uint64_t memory = all ? 0 : store_max_memory(s->host->store);
    uint64_t work_max = s->host->work + EDGE_STEP_WORK;
    while (s->recent_bytes > memory / RECENT_SHARE ||
           (s->host->work < work_max && edge_recent_has_expired(s)))
        drop_oldest(s);
    while (edge_tombstone_bytes(s) > memory / TOMBSTONE_SHARE) {
        struct tombstone *stone =
            DUN_ITEM(dun_list_pop(&s->tombstones_by_age), struct tombstone, by_age);
        dun_map_remove(&s->tombstones, &stone->node);
        if (s->skipped == NULL || s->skipped[stone->slot] < stone->op)
            edge_server_skipped(s, stone->slot, stone->op);
        dun_free(stone);
    }
}
