/* store/values.c: see the header. */
#include "store/values.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "store/deletion.h"
#include "store/pattern.h"
#include "store/pattern/tree_index.h"
#include "store/sessions/users.h"
#include "store/state/store_state.h"

enum {
    VALUE_OVERHEAD =
        320, /* the entry, the message, the head of its operation, and the allocator's */
    /* Payloads count in such steps, so a full store still takes 10.1 in place of 9.9. */
    PAYLOAD_STEP = 64
};

uint64_t store_value_cost(size_t name_bytes, size_t payload_bytes)
{
    return VALUE_OVERHEAD + 2 * (uint64_t)name_bytes +
           (payload_bytes + PAYLOAD_STEP - 1) / PAYLOAD_STEP * PAYLOAD_STEP;
}

static uint64_t cost_of_value(const struct store_value *v)
{
    return store_value_cost(v->channel->name_len, store_msg_payload_bytes(v->msg));
}

static bool is_of_channel(const struct dun_map_node *node, const void *channel)
{
    return DUN_CONTAINER(node, const struct store_value, node)->channel == channel;
}

static struct store_value *find_value(const struct store_values *t, const struct store_channel *c)
{
    if (!c->valued) return NULL;
    struct dun_map_node *node = dun_map_find(&t->map, c->node.hash, is_of_channel, c);
    DUN_ASSERT(node != NULL);
    return DUN_CONTAINER(node, struct store_value, node);
}

static struct store_value *value_at(struct dun_list_node *in_lane)
{
    return DUN_ITEM(in_lane, struct store_value, in_lane);
}

/* Returns the link at which the lane of @ttl_ms is, or belongs. */
static struct store_lane **lane_link(struct store_values *t, uint64_t ttl_ms)
{
    struct store_lane **link = &t->lanes;
    while (*link != NULL && (*link)->ttl_ms < ttl_ms)
        link = &(*link)->next;
    return link;
}

static void join_lane(struct store_values *t, struct store_value *v, uint64_t ttl_ms)
{
    struct store_lane **link = lane_link(t, ttl_ms);
    if (*link == NULL || (*link)->ttl_ms != ttl_ms) {
        struct store_lane *lane = dun_malloc(sizeof *lane);
        *lane = (struct store_lane){.next = *link, .ttl_ms = ttl_ms};
        *link = lane;
    }
    v->lane = *link;
    dun_list_append(&v->lane->values, &v->in_lane);
}

static void leave_lane(struct store_values *t, struct store_value *v)
{
    dun_list_remove(&v->in_lane);
    if (!dun_list_empty(&v->lane->values)) return;
    *lane_link(t, v->lane->ttl_ms) = v->lane->next;
    dun_free(v->lane);
}

/* The child of @parent below which @v belongs. */
static size_t side_of(const struct store_value *parent, const struct store_value *v)
{
    return pattern_compare(store_channel_name(parent->channel), store_channel_name(v->channel)) < 0;
}

/* @v takes the place of the first entry with a lower priority, whose subtree it splits in two. */
static void join_index(struct store_values *t, struct store_value *v)
{
    struct store_value **link = &t->by_name, **ends[] = {&v->child[1], &v->child[0]};
    while (*link != NULL && (*link)->node.hash >= v->node.hash)
        link = &(*link)->child[side_of(*link, v)];
    for (struct store_value *rest = *link; rest != NULL;) {
        size_t side = side_of(rest, v);
        *ends[side] = rest;
        ends[side] = &rest->child[side];
        rest = rest->child[side];
    }
    *ends[0] = *ends[1] = NULL;
    *link = v;
}

static void leave_index(struct store_values *t, struct store_value *v)
{
    struct store_value **link = &t->by_name;
    while (*link != v)
        link = &(*link)->child[side_of(*link, v)];
    while (v->child[0] != NULL && v->child[1] != NULL) {
        size_t higher = v->child[0]->node.hash < v->child[1]->node.hash;
        *link = v->child[higher];
        link = &(*link)->child[1 - higher];
        v->child[higher] = *link;
    }
    *link = v->child[v->child[0] == NULL];
}

const struct store_channel *store_values_seek(const struct store_values *t, struct dun_slice name,
                                              bool inclusive)
{
    const struct store_channel *first = NULL;
    for (const struct store_value *v = t->by_name; v != NULL;) {
        int order = pattern_compare(store_channel_name(v->channel), name);
        bool is_before = order < 0 || (order == 0 && !inclusive);
        if (!is_before) first = v->channel;
        v = v->child[is_before];
    }
    return first;
}

void store_values_deinit(struct store_values *t)
{
    DUN_ASSERT(t->lanes == NULL && t->bytes == 0);
    dun_map_deinit(&t->map);
}

struct store_msg *store_value_of(const struct store_values *t, const struct store_channel *c)
{
    const struct store_value *v = find_value(t, c);
    return v == NULL ? NULL : v->msg;
}

struct store_msg *store_value_shown(const struct store_group *g, const struct store_channel *c)
{
    struct store_msg *m = store_value_of(&g->values, c);
    return m == NULL || store_is_expired(m->time_ms, store_msg_lifetime_ms(m), store_group_now(g))
               ? NULL
               : m;
}

const struct dun_blob *store_value_user_of(const struct store_values *t,
                                           const struct store_channel *c)
{
    return store_value_user(find_value(t, c));
}

uint64_t store_value_bytes(const struct store_values *t, const struct store_channel *c)
{
    return c->valued ? cost_of_value(find_value(t, c)) : 0;
}

bool store_values_admit(const struct store_values *t, uint64_t ttl_ms, uint64_t time_ms)
{
    const struct store_lane *lane = t->lanes;
    while (lane != NULL && lane->ttl_ms != ttl_ms)
        lane = lane->next;
    return lane == NULL || value_at(dun_list_last(&lane->values))->msg->time_ms <= time_ms;
}

static void release_message(struct store_values *t, struct store_value *v)
{
    t->bytes -= cost_of_value(v);
    leave_lane(t, v);
    store_msg_unref(v->msg);
}

void store_value_set(struct store_values *t, struct store_channel *c, struct store_msg *m,
                     uint64_t ttl_ms)
{
    DUN_ASSERT(m->seq == c->seq || (c->in_tree && m->seq < c->seq));
    struct store_value *v = find_value(t, c);
    uint64_t before = v == NULL ? 0 : cost_of_value(v);
    if (v == NULL) {
        v = dun_calloc(1, sizeof *v + (c->in_tree ? 0 : 2 * sizeof(struct store_value *)));
        v->channel = c;
        c->valued = true;
        tree_index_note_value(c);
        dun_map_insert(&t->map, &v->node, c->node.hash);
        if (!c->in_tree) join_index(t, v);
    } else {
        release_message(t, v);
    }
    v->msg = store_msg_ref(m);
    t->bytes += cost_of_value(v);
    if (v->user != NULL) session_user_charge(v->user, before, cost_of_value(v));
    join_lane(t, v, ttl_ms);
}

struct dun_blob *store_value_user(const struct store_value *v)
{
    return v->user == NULL ? NULL : v->user->name;
}

static void move_charge(struct store_value *v, struct session_user *user)
{
    if (v->user == user) return;
    if (user != NULL) session_user_charge(user, 0, cost_of_value(v));
    if (v->user != NULL) session_user_charge(v->user, cost_of_value(v), 0);
    v->user = user;
}

void store_value_charge(struct store_values *t, const struct store_channel *c,
                        struct session_user *user)
{
    DUN_ASSERT(c->valued);
    move_charge(find_value(t, c), user);
}

void store_value_remove(struct store_values *t, struct store_channel *c)
{
    struct store_value *v = find_value(t, c);
    if (v == NULL) return;
    move_charge(v, NULL);
    release_message(t, v);
    c->valued = false;
    tree_index_note_value(c);
    if (!c->in_tree) leave_index(t, v);
    dun_map_remove(&t->map, &v->node);
    dun_free(v);
}

void store_value_replace(struct store_values *t, const struct store_channel *c,
                         struct store_msg *clone)
{
    struct store_value *v = find_value(t, c);
    DUN_ASSERT(v != NULL && v->msg->seq == clone->seq);
    v->msg = clone;
}

struct store_channel *store_values_expired(const struct store_values *t, uint64_t now_ms)
{
    for (const struct store_lane *lane = t->lanes; lane != NULL; lane = lane->next) {
        const struct store_value *v = value_at(dun_list_first(&lane->values));
        if (lane->ttl_ms != 0 && now_ms >= v->msg->time_ms &&
            now_ms - v->msg->time_ms >= lane->ttl_ms)
            return v->channel;
    }
    return NULL;
}

static bool is_due(const struct store_value *v, uint64_t now_ms)
{
    return v != NULL && v->lane->ttl_ms > STORE_TTL_ANNOUNCED && now_ms >= v->msg->time_ms &&
           now_ms - v->msg->time_ms >= v->lane->ttl_ms - STORE_TTL_ANNOUNCED;
}

bool store_value_is_due(const struct store_values *t, const struct store_channel *c,
                        uint64_t now_ms)
{
    return is_due(find_value(t, c), now_ms);
}

const struct store_value *store_values_next_due(const struct store_values *t,
                                                const struct store_value *v, uint64_t now_ms)
{
    v = store_values_next(t, v);
    while (v != NULL && !is_due(v, now_ms))
        v = v->lane->next == NULL ? NULL : value_at(dun_list_first(&v->lane->next->values));
    return v;
}

const struct store_value *store_values_next(const struct store_values *t,
                                            const struct store_value *v)
{
    struct dun_list_node *next = v == NULL ? NULL : dun_list_next(&v->lane->values, &v->in_lane);
    const struct store_lane *lane = v == NULL ? t->lanes : v->lane->next;
    return value_at(next != NULL || lane == NULL ? next : dun_list_first(&lane->values));
}

uint64_t store_values_check(const struct store_values *t)
{
    uint64_t bytes = 0, charged = 0, count = 0;
    const struct store_value *before = NULL;
    for (const struct store_value *v; (v = store_values_next(t, before)) != NULL; before = v) {
        DUN_ASSERT(find_value(t, v->channel) == v);
        if (v->channel->in_tree)
            DUN_ASSERT(v->msg->seq <= v->channel->seq && v->msg->time_ms <= v->channel->active_ms);
        else
            DUN_ASSERT(v->msg->seq == v->channel->seq && v->msg->time_ms == v->channel->active_ms);
        if (before != NULL && before->lane == v->lane)
            DUN_ASSERT(before->msg->time_ms <= v->msg->time_ms);
        else if (before != NULL)
            DUN_ASSERT(before->lane->ttl_ms < v->lane->ttl_ms);
        DUN_ASSERT(v->channel->in_tree ||
                   store_values_seek(t, store_channel_name(v->channel), true) == v->channel);
        bytes += cost_of_value(v);
        if (v->user != NULL) charged += cost_of_value(v);
        count++;
    }
    DUN_ASSERT(bytes == t->bytes && count == t->map.count);
    return charged;
}
