/* cluster/vsr/vsr_found.c: a group's first view, when its cluster has been founded.
 * Why: the first state of a group follows from the cluster's id and its founders. So each founder
 * enters it by itself, as the members of plain VR do, and no group needs a vote of its own.
 * (1) Only a founder's id enters it. That id has had no state in this group, so it has promised nothing.
 * (2) The log is one EPOCH, the same at all of them, and so it is committed. */
#include "cluster/vsr/vsr_internal.h"

#include "base/assert.h"

/* The groups begin with different epochs, so a client that resumes with the position of another
 * channel is nearly always told of a gap. Only the random bits of the era change, and its time stays. */
static uint64_t first_epoch(uint64_t era, uint32_t group)
{
    enum { GROUP_SHIFT = 10 };
    _Static_assert(DUN_GROUPS_MAX << GROUP_SHIFT <= 1 << VSR_ERA_LOW_BITS, "the time stays");
    return era ^ (uint64_t)group << GROUP_SHIFT;
}

void vsr_found(struct vsr *v, const struct roster *members)
{
    struct vsr_shared *shared = v->shared;
    struct vsr_view first = {shared->cluster.hi, (uint64_t)1 << VSR_VIEW_NUMBER_BITS};
    struct store_op op = {.type = STORE_OP_EPOCH, .epoch.epoch = first_epoch(first.era, v->group)};
    struct dun_buf b = {0};
    if (!vsr_may_begin(v)) return;
    vsr_fetch_stop(v);
    vsr_stream_in_drop(v);
    store_op_encode(&op, &b);
    vsr_log_append(&v->log, vsr_era_ms(first.era), dun_blob_copy(b.data, b.len));
    dun_buf_deinit(&b);
    vsr_clock_entry(v, vsr_era_ms(first.era), false);
    v->view = first;
    v->lineage = (struct wire_lineage){0, 0};
    vsr_config_enter(v, members, first, (struct vsr_view){0, 0});
    vsr_commit_to(v, v->log.head);
    if (!vsr_is_primary(v)) return;
    vsr_view_lead(v);
    /* No message ages by this step, which spares the clock a lag of the founding's length. */
    vsr_clock_take(v, (struct vsr_reading){.ms = vsr_walls(v).reached_ms});
}
