/* cluster/publish/admit.c: which publishes a primary takes into its log.
 * Why: origins send a request again after a loss, a refusal or a view change. The store applies it
 * once, but in the order of the log. So the order of publishes is decided here.
 * (1) A request is appended only if the log has no later one of its origin. Every primary looks at
 *     the log that it leads, so this holds across view changes.
 * (2) Nor is it appended before the one that its origin still waits for. By (1) that one could
 *     never follow.
 * (3) The payload of a request that is applied is not replicated again.
 * (4) While the group's oldest uncommitted operation is old, new requests wait at their origins. */
#include "cluster/node_internal.h"

#include "base/alloc.h"
#include "base/assert.h"

enum { TAKEN_KEEP_MS = 60000 }; /* far longer than an origin waits */

/* The highest request of one origin in the log that we lead in @view. */
struct taken {
    struct dun_map_node node;
    uint64_t origin_id;
    struct vsr_view view;
    uint64_t request, used_ms;
};

static bool is_origin(const struct dun_map_node *node, const void *key)
{
    const struct taken *t = DUN_CONTAINER(node, struct taken, node);
    const struct node_request *r = key;
    return t->origin_id == r->origin_id;
}

/* An id is random, so it is its own hash. */
static struct taken *find_taken(const struct node *n, uint32_t group, const struct node_request *r)
{
    struct dun_map_node *node = dun_map_find(&n->queues[group].taken, r->origin_id, is_origin, r);
    return node != NULL ? DUN_CONTAINER(node, struct taken, node) : NULL;
}

void node_take_forget(struct node *n, uint32_t group, bool all)
{
    struct dun_map *map = &n->queues[group].taken;
    for (struct dun_map_node *node = dun_map_next(map, NULL), *next; node != NULL; node = next) {
        struct taken *t = DUN_CONTAINER(node, struct taken, node);
        next = dun_map_next(map, node);
        if (!all && n->shared.now_ms - t->used_ms < TAKEN_KEEP_MS) continue;
        dun_map_remove(map, node);
        dun_free(t);
    }
    if (map->count == 0) dun_map_deinit(map);
}

/* The highest request of that origin in our log, applied or not. */
static uint64_t *newest(struct node *n, uint32_t group, const struct node_request *r)
{
    const struct vsr *v = n->groups[group];
    struct taken *t = find_taken(n, group, r);
    if (t == NULL) {
        t = dun_calloc(1, sizeof *t);
        *t = (struct taken){.origin_id = r->origin_id};
        dun_map_insert(&n->queues[group].taken, &t->node, r->origin_id);
    }
    if (vsr_view_cmp(t->view, vsr_view(v)) != 0) {
        uint64_t applied =
            store_last_request(n->config.store, group, STORE_ORIGIN_BY_ID, r->origin_id);
        uint64_t logged = vsr_last_request(v, r->origin_id, UINT64_MAX);
        t->view = vsr_view(v);
        t->request = applied > logged ? applied : logged;
    }
    t->used_ms = n->shared.now_ms;
    return &t->request;
}

/* The origin may have got that part of the log as a snapshot, without the result. A repeat gives it
 * the result, and the store ignores all of a repeat but its number. */
static dun_err repeat(struct node *n, uint32_t group, const struct node_request *r)
{
    struct store_op op = {.type = STORE_OP_PUBLISH,
                          .origin = STORE_ORIGIN_BY_ID,
                          .origin_boot = r->origin_id,
                          .request = r->number,
                          .unanswered = r->unanswered,
                          .born_ms = r->born_ms};
    op.publish.channel = dun_slice_str("~");
    op.publish.data = dun_slice_str("0");
    n->scratch.len = 0;
    store_op_encode(&op, &n->scratch);
    struct dun_blob *b = dun_blob_copy(n->scratch.data, n->scratch.len);
    dun_err e = vsr_submit(n->groups[group], b);
    dun_blob_unref(b);
    return e;
}

uint64_t node_take_backlog_ms(const struct node *n)
{
    uint64_t ms = vsr_patience_ms(n->shared.round_trip_ms, NODE_BACKLOG_MS);
    return ms < NODE_BACKLOG_MS_MAX ? ms : NODE_BACKLOG_MS_MAX;
}

dun_err node_take(struct node *n, uint32_t group, const struct node_request *r, struct dun_blob *op)
{
    struct vsr *v = n->groups[group];
    if (!vsr_is_primary(v)) return DUN_E_NOTPRIMARY;
    uint64_t *last = newest(n, group, r);
    bool in_order = rules_requests_keep_order();
    if (r->number <= *last && r->number != 0) {
        if (store_has_request(n->config.store, group, STORE_ORIGIN_BY_ID, r->origin_id, r->number))
            return repeat(n, group, r);
        /* Either it is in the log, or its origin has given it up. */
        if (in_order || vsr_last_request(v, r->origin_id, r->number) == r->number) return DUN_OK;
    }
    if (vsr_backlog_ms(v) > node_take_backlog_ms(n)) return DUN_E_OVERLOADED;
    if (in_order && r->after > *last) return DUN_E_MORE;
    dun_err e = vsr_submit(v, op);
    if (e == DUN_OK && r->number > *last) *last = r->number;
    return e;
}

/* Errors: what to refuse it with. */
static dun_err take_copy(struct node *n, uint32_t group, const struct node_request *r,
                         struct dun_slice op)
{
    struct dun_blob *blob = dun_blob_copy(op.data, op.len);
    dun_err e = node_take(n, group, r, blob);
    dun_blob_unref(blob);
    node_drain(n);
    if (e == DUN_OK) return e;
    /* We took an earlier copy, which may yet commit: do not refuse this one. */
    const struct taken *t = find_taken(n, group, r);
    if (t != NULL && r->number <= t->request) return DUN_OK;
    return e == DUN_E_OVERLOADED ? DUN_E_FULL : e;
}

dun_err node_take_for_edge(struct node *n, uint32_t group, const struct node_request *r,
                           struct dun_slice op)
{
    const struct vsr *v = n->groups[group];
    struct outbox *o = &n->shared.outbox;
    if (vsr_is_primary(v)) return take_copy(n, group, r, op);
    uint32_t primary = vsr_status(v) == VSR_NORMAL ? vsr_primary(v) : REPLICA_NONE;
    if (n->shared.boots[primary] == 0) return DUN_E_NOTPRIMARY;
    if (!outbox_room(o, primary)) return DUN_E_FULL;
    struct wire_frame f;
    f.group = group;
    f.bytes = op;
    f.request = r->after;
    wire_write_forward(outbox_frames(o, primary), &f);
    outbox_wrote(o, primary);
    node_drain(n);
    return DUN_OK;
}

void node_take_forwarded(struct node *n, uint32_t from, const struct wire_frame *f)
{
    DUN_ASSERT(f->group < n->config.group_count);
    DUN_ASSERT(from != n->shared.replicas.self);
    struct store_op op;
    if (store_op_decode(f->bytes, &op) != DUN_OK || op.type != STORE_OP_PUBLISH ||
        op.origin != STORE_ORIGIN_BY_ID ||
        store_group_of(op.publish.channel, n->config.group_count) != f->group)
        return; /* only a broken peer sends this; its client gets a timeout */
    struct node_request r = {op.origin_boot, op.request, op.unanswered, op.born_ms, f->request};
    dun_err e = take_copy(n, f->group, &r, f->bytes);
    if (e == DUN_OK) return;
    struct wire_frame refusal;
    refusal.group = f->group;
    refusal.request = r.number;
    refusal.origin = r.origin_id;
    refusal.err = e;
    wire_write_refuse(outbox_frames(&n->shared.outbox, from), &refusal);
    outbox_wrote(&n->shared.outbox, from);
    node_drain(n);
}
