/* cluster/vsr/vsr_retention.c: how much of its log a group keeps for voters that lag.
 * Why one budget for all groups: load is uneven. A busy group may use all of it, so a voter that
 * paused for some seconds needs no snapshot.
 * (1) Only applied operations are dropped.
 * (2) While the logs are over their budget, each is trimmed to its share: a busy one at once, and
 *     the others at their next tick.
 * (3) What a stream still has to send goes only when they are a quarter over it. So the other logs
 *     make room first, and the stream need not start again.
 * (4) A busy group forgets as it applies. To free a whole tick's operations at once would hold up
 *     its publishes for milliseconds. */
#include "cluster/vsr/vsr_internal.h"

#include "base/assert.h"

enum {
    FORGET_OPS = 4 * VSR_STEP_OPS, /* dropped in one tick */
    FORGET_PACE = 2,               /* dropped for each one that is applied */
    PACED_MS = 500,                /* A tick leaves younger operations to that pace. */
};

void vsr_log_trim(struct vsr *v)
{
    DUN_ASSERT(v->log.first <= v->commit + 1);
    DUN_ASSERT(v->commit <= v->log.head);
    const struct vsr_shared *shared = v->shared;
    while (shared->log_bytes > shared->log_budget && v->log.bytes > shared->log_bytes_max &&
           v->log.first <= v->commit) {
        bool needed = v->log.first == vsr_stream_out_needs(v);
        if (needed && shared->log_bytes - shared->log_budget <= shared->log_budget / 4) return;
        vsr_log_drop_front(&v->log, v->log.first + 1);
    }
}

/* Members count by name here. After a restart, a voter's id is unknown until its first packet, and even
 * under a new id its files may need only the end of the log. */
static uint64_t member_slots(const struct vsr *v)
{
    uint64_t slots = 0;
    for (uint32_t k = 0; k < v->roster.count; k++)
        if (!dun_id_is_none(v->roster.ids[k])) slots |= replica_bit(v->slots[k]);
    return slots;
}

/* The last operation that every member, and every learner that we hear, has committed; 0 if we do not know. */
static uint64_t held_by_all(const struct vsr *v)
{
    uint64_t held = v->commit, members = member_slots(v);
    for (uint32_t i = 0; i < v->shared->replicas.count; i++) {
        const struct vsr_peer *p = &v->peers[i];
        if (i == v->shared->replicas.self) continue;
        if (!replica_in(members, i) && !v->shared->fresh[i]) continue;
        if (p->status != VSR_NORMAL || vsr_view_cmp(p->view, v->view) != 0) return 0;
        if (p->commit < held) held = p->commit;
    }
    return held;
}

static bool may_forget(const struct vsr *v)
{
    return v->log.bytes > v->shared->log_bytes_max / VSR_LOG_KEEP_PART && v->status == VSR_NORMAL;
}

void vsr_log_forget_some(struct vsr *v, uint32_t applied)
{
    if (applied == 0 || !may_forget(v)) return;
    uint64_t held = held_by_all(v), needed = vsr_stream_out_needs(v);
    if (held > v->commit - applied) held = v->commit - applied;
    for (uint32_t n = 0; n < FORGET_PACE * applied && may_forget(v); n++) {
        if (v->log.first > held || v->log.first >= needed) return;
        vsr_log_drop_front(&v->log, v->log.first + 1);
    }
}

void vsr_log_forget(struct vsr *v)
{
    if (!may_forget(v)) return;
    uint64_t held = held_by_all(v), now_ms = vsr_clock(v), first = v->log.first;
    uint64_t end = vsr_stream_out_needs(v);
    uint64_t keep_ms = v->shared->journal != NULL ? VSR_LOG_KEEP_FILES_MS : VSR_LOG_KEEP_MS;
    if (v->commit + 1 < end) end = v->commit + 1;
    if (first + FORGET_OPS < end) end = first + FORGET_OPS;
    while (first < end &&
           vsr_log_at(&v->log, first)->time_ms + (first <= held ? PACED_MS : keep_ms) < now_ms)
        first++;
    vsr_log_drop_front(&v->log, first);
}
