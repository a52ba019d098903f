/* cluster/publish/admit.c: see the header. */
#include "cluster/publish/admit.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "cluster/rules.h"
#include "store/state_memory.h"

enum {
    /* How long an idle origin is remembered; far longer than any origin waits for a result. */
    ORIGIN_KEEP_MS = 60000,
    /* The bounds of admit_backlog_ms(), which grows with the round-trip time. */
    BACKLOG_MS = 200,
    BACKLOG_MS_MAX = 1000
};

/* What a group's primary remembers about an origin. `request` is the highest request number that
 * the origin has in the log, including applied requests. It is valid only during `view`. */
struct origin {
    struct dun_map_node node;
    uint64_t origin_id;
    struct vsr_view view;
    uint64_t request, used_ms;
};

static bool is_origin(const struct dun_map_node *node, const void *origin_id)
{
    return DUN_CONTAINER(node, struct origin, node)->origin_id == *(const uint64_t *)origin_id;
}

/* An origin's id is random, so it serves as its own hash. */
static struct origin *find_origin(const struct admit *admit, uint32_t group, uint64_t id)
{
    return DUN_ITEM(dun_map_find(&admit->origins[group], id, is_origin, &id), struct origin, node);
}

void admit_forget(struct admit *admit, uint32_t group, bool all)
{
    DUN_ASSERT(group < DUN_GROUPS_MAX);
    struct dun_map *map = &admit->origins[group];
    DUN_MAP_EACH (t, map, struct origin, node) {
        if (!all && admit->shared->now_ms - t->used_ms < ORIGIN_KEEP_MS) continue;
        dun_map_remove(map, &t->node);
        dun_free(t);
    }
    if (map->count == 0) dun_map_deinit(map);
}

static uint64_t *highest_request(struct admit *admit, uint32_t group, const struct request_id *r)
{
    DUN_ASSERT(vsr_is_primary(admit->groups->at[group]));
    const struct vsr *v = admit->groups->at[group];
    struct origin *t = find_origin(admit, group, r->origin_id);
    if (t == NULL) {
        t = dun_calloc(1, sizeof *t);
        *t = (struct origin){.origin_id = r->origin_id};
        dun_map_insert(&admit->origins[group], &t->node, r->origin_id);
    }
    if (vsr_view_cmp(t->view, vsr_view(v)) != 0) {
        uint64_t applied =
            store_last_request(admit->shared->store, group, STORE_ORIGIN_BY_ID, r->origin_id);
        uint64_t logged = vsr_last_request(v, r->origin_id, UINT64_MAX);
        t->view = vsr_view(v);
        t->request = applied > logged ? applied : logged;
    }
    t->used_ms = admit->shared->now_ms;
    return &t->request;
}

/* @r has been applied, but its origin may have received that part of the log as a snapshot, which
 * has no results. Appending @r again, with a dummy payload, makes the store repeat the result. */
static dun_err repeat_result(struct admit *admit, uint32_t group, const struct request_id *r)
{
    struct store_op op = {.type = STORE_OP_PUBLISH,
                          .origin = STORE_ORIGIN_BY_ID,
                          .origin_boot = r->origin_id,
                          .request = r->number,
                          .unanswered = r->unanswered,
                          .born_ms = r->born_ms};
    op.publish.channel = dun_slice_str("~");
    op.publish.data = dun_slice_str("0");
    struct dun_blob *b = local_encode(admit->local, &op);
    dun_err e = vsr_submit(admit->groups->at[group], b);
    dun_blob_unref(b);
    return e;
}

uint64_t admit_backlog_ms(const struct groups *groups)
{
    uint64_t ms = vsr_patience_ms(groups->shared.round_trip_ms, BACKLOG_MS);
    return ms < BACKLOG_MS_MAX ? ms : BACKLOG_MS_MAX;
}

/* @op is NULL, or has @bytes. */
static dun_err admit_bytes(struct admit *admit, uint32_t group, const struct request_id *r,
                           struct dun_slice bytes, struct dun_blob *op)
{
    DUN_ASSERT(group < admit->groups->count);
    struct vsr *v = admit->groups->at[group];
    if (!vsr_is_primary(v)) return DUN_E_NOTPRIMARY;
    uint64_t *last = highest_request(admit, group, r);
    bool in_order = RULE(REQUESTS_KEEP_ORDER);
    if (r->number <= *last && r->number != 0) {
        if (store_has_request(admit->shared->store, group, STORE_ORIGIN_BY_ID, r->origin_id,
                              r->number))
            return repeat_result(admit, group, r);
        /* Either the request is in the log already, or its origin no longer waits for it. */
        if (in_order || vsr_last_request(v, r->origin_id, r->number) == r->number) return DUN_OK;
    }
    if (vsr_backlog_ms(v) > admit_backlog_ms(admit->groups)) return DUN_E_OVERLOADED;
    if (in_order && r->after > *last) return DUN_E_MORE;
    struct dun_blob *corrected = retention_correct_publish(admit->retention, bytes);
    if (corrected != NULL) op = corrected;
    dun_err e = op != NULL ? vsr_submit(v, op) : vsr_submit_copy(v, bytes);
    dun_blob_unref(corrected);
    if (e == DUN_OK && r->number > *last) *last = r->number;
    return e;
}

dun_err admit_request(struct admit *admit, uint32_t group, const struct request_id *r,
                      struct dun_blob *op)
{
    return admit_bytes(admit, group, r, dun_blob_slice(op), op);
}

/* Admits a request from another peer. The caller must send any error back in a REFUSE frame. */
static dun_err admit_copy(struct admit *admit, uint32_t group, const struct store_op *op,
                          uint64_t after, struct dun_slice bytes)
{
    struct request_id r = {op->origin_boot, op->request, op->unanswered, op->born_ms, after};
    dun_err e = admit_bytes(admit, group, &r, bytes, NULL);
    if (e == DUN_OK) return e;
    /* An earlier copy that we have admitted may still commit, so we must not refuse the request. */
    const struct origin *t = find_origin(admit, group, r.origin_id);
    if (t != NULL && r.number <= t->request) return DUN_OK;
    return e == DUN_E_OVERLOADED ? DUN_E_FULL : e;
}

dun_err admit_forward(struct admit *admit, uint32_t group, uint64_t after, struct dun_slice op,
                      uint64_t *written)
{
    const struct vsr *v = admit->groups->at[group];
    struct outbox *o = &admit->shared->outbox;
    DUN_ASSERT(!vsr_is_primary(v));
    uint32_t primary = vsr_status(v) == VSR_NORMAL ? vsr_primary(v) : REPLICA_NONE;
    if (admit->shared->boots[primary] == 0) return DUN_E_NOTPRIMARY;
    if (!outbox_room(o, primary)) return DUN_E_FULL;
    struct wire_frame f;
    f.group = group;
    f.bytes = op;
    f.request = after;
    wire_write_frame(outbox_frames(o, primary), WIRE_FORWARD, &f);
    *written = outbox_written(o, primary);
    outbox_wrote(o, primary);
    return DUN_OK;
}

dun_err admit_for_edge(struct admit *admit, uint32_t group, const struct store_op *op,
                       uint64_t after, struct dun_slice bytes)
{
    DUN_ASSERT(op->request != 0);
    uint64_t written;
    struct store_publish_options options = op->publish.options;
    struct dun_blob *stamped = NULL;
    if (store_state_stamp(admit->shared->store, group, &options)) {
        struct store_op copy = *op;
        copy.publish.options = options;
        stamped = local_encode(admit->local, &copy);
        bytes = dun_blob_slice(stamped);
    }
    dun_err e = vsr_is_primary(admit->groups->at[group])
                    ? admit_copy(admit, group, op, after, bytes)
                    : admit_forward(admit, group, after, bytes, &written);
    dun_blob_unref(stamped);
    return e;
}

void admit_forwarded(struct admit *admit, uint32_t from, const struct wire_frame *f)
{
    DUN_ASSERT(f->group < admit->groups->count);
    DUN_ASSERT(from != admit->shared->replicas.self);
    struct store_op op;
    if (store_op_decode(f->bytes, &op) != DUN_OK || op.type != STORE_OP_PUBLISH ||
        op.origin != STORE_ORIGIN_BY_ID ||
        store_group_of(op.publish.channel, admit->groups->count) != f->group)
        return; /* only a broken peer sends such a frame; its client gets a timeout */
    dun_err e = admit_copy(admit, f->group, &op, f->request, f->bytes);
    if (e == DUN_OK) return;
    struct wire_frame refusal;
    refusal.group = f->group;
    refusal.request = op.request;
    refusal.origin = op.origin_boot;
    refusal.err = e;
    wire_write_frame(outbox_frames(&admit->shared->outbox, from), WIRE_REFUSE, &refusal);
    outbox_wrote(&admit->shared->outbox, from);
}

void admit_check(const struct admit *admit)
{
    for (uint32_t g = 0; g < DUN_GROUPS_MAX; g++) {
        const struct dun_map *map = &admit->origins[g];
        DUN_ASSERT(g < admit->groups->count || map->count == 0);
        DUN_MAP_EACH (t, map, const struct origin, node)
            DUN_ASSERT(t->used_ms <= admit->shared->now_ms);
    }
}
