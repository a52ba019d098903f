/* cluster/vsr/vsr_seal.c: who the members are, and the operation SEAL, which replaces them.
 * Why: a member that has lost its memory is a new peer with another id. So a restart, and adding,
 * removing or replacing a voter, are all one step. Members then only ever crash and stop, and VR is
 * safe without a recovery. Sources: VRR section 7; the stop-sign of OmniPaxos.
 * (1) SEAL commits like any operation, by a quorum of the old members, and is the last of their log.
 * (2) Whoever applies it is in the first view of the next configuration, which the SEAL names.
 * (3) Any set may follow any other, because a configuration counts from the commit of its SEAL. */
#include "cluster/vsr/vsr_internal.h"

#include "base/assert.h"

void vsr_members_set(struct vsr *v, const struct roster *roster)
{
    uint8_t order[DUN_VOTERS_MAX];
    v->roster = *roster;
    v->seats = 0;
    for (uint32_t k = 0; k < roster->count; k++) {
        v->slots[k] = (uint8_t)replicas_add(&v->shared->replicas, roster->names[k]);
        v->seats |= replica_bit(v->slots[k]);
    }
    roster_order(roster, v->group, order);
    for (uint32_t k = 0; k < roster->count; k++)
        v->order[k] = v->slots[order[k]];
    roster_common_turns(roster, v->group, v->common_turns);
    vsr_members_match(v);
}

void vsr_members_match(struct vsr *v)
{
    v->members = 0;
    for (uint32_t k = 0; k < v->roster.count; k++) {
        struct dun_id id = v->roster.ids[k];
        bool same_id = dun_id_equal(id, v->shared->replicas.ids[v->slots[k]]);
        if (!dun_id_is_none(id) && (same_id || !RULE(MEMBER_NEEDS_ID)))
            v->members |= replica_bit(v->slots[k]);
    }
    v->members &= ~replica_bit(REPLICA_NONE);
}

const struct roster *vsr_roster(const struct vsr *v)
{
    return vsr_has_memory(v) ? &v->roster : &v->offer.roster;
}

uint64_t vsr_seats(const struct vsr *v)
{
    return v->seats;
}

uint64_t vsr_members(const struct vsr *v)
{
    return v->members;
}

uint32_t vsr_members_usable(const struct vsr *v)
{
    uint64_t storing = v->members & ~v->shared->hung_disks;
    uint32_t count =
        vsr_is_member(v) && !vsr_promised(v) && replica_in(storing, v->shared->replicas.self);
    for (uint32_t k = 0; vsr_has_memory(v) && k < v->roster.count; k++) {
        uint32_t i = v->slots[k];
        count += replica_in(storing, i) && v->shared->usable[i] && vsr_peer_has_state(v, i);
    }
    return count;
}

bool vsr_peer_keeps_up(const struct vsr *v, uint32_t slot)
{
    DUN_ASSERT(vsr_is_primary(v));
    const struct vsr_peer *p = &v->peers[slot];
    if (replica_in(v->shared->hung_disks, slot)) return false;
    if (slot == v->shared->replicas.self) return true;
    return v->shared->usable[slot] && p->valid && !p->differs && p->status == VSR_NORMAL &&
           vsr_view_cmp(p->view, v->view) == 0 && v->log.head - p->ack < v->shared->max_inflight;
}

bool vsr_peer_holds(const struct vsr *v, uint32_t slot, uint64_t op)
{
    return vsr_peer_keeps_up(v, slot) &&
           (slot == v->shared->replicas.self ? vsr_held(v) : v->peers[slot].ack) >= op;
}

/* ---- the operation ---- */

/* Is @op a SEAL of the configuration that we are in? One from before it, or from before the era that
 * we have voted for, does nothing. */
static bool decode_seal(const struct vsr *v, const struct dun_blob *op, struct vsr_view *view,
                        struct roster *roster)
{
    struct store_op seal;
    dun_err e = store_op_decode(dun_blob_slice(op), &seal);
    DUN_ASSERT(e == DUN_OK); /* operations are checked before they enter the log */
    if (seal.type != STORE_OP_SEAL) return false;
    *view = (struct vsr_view){seal.seal.era, seal.seal.num};
    *roster = (struct roster){0};
    for (uint32_t k = 0; k < seal.seal.count; k++) {
        char name[DUN_NAME_MAX + 1] = "";
        memcpy(name, seal.seal.members[k].name.data, seal.seal.members[k].name.len);
        roster_add(roster, name, seal.seal.members[k].id);
    }
    return vsr_config_cmp(*view, v->log_view) > 0;
}

bool vsr_seal_at_head(const struct vsr *v, struct roster *next)
{
    struct vsr_view view;
    return v->log.head > v->commit &&
           decode_seal(v, vsr_log_at(&v->log, v->log.head)->op, &view, next);
}

bool vsr_sealing(const struct vsr *v)
{
    struct roster next;
    return vsr_seal_at_head(v, &next);
}

/* The number of a view of @to whose primary is ready: we, if we stay. UINT32_MAX: none is. */
static uint32_t first_view(const struct vsr *v, const struct roster *to)
{
    const struct replicas *replicas = &v->shared->replicas;
    uint8_t order[DUN_VOTERS_MAX], common_turns[DUN_VOTERS_MAX];
    uint32_t first = UINT32_MAX, ready = 0;
    roster_order(to, v->group, order);
    roster_common_turns(to, v->group, common_turns);
    for (uint32_t rank = 0; rank < to->count; rank++) {
        uint32_t k = v->shared->together ? common_turns[rank] : rank;
        uint32_t slot = replicas_find(replicas, to->names[order[k]]);
        if (!roster_is_member(to, replicas->names[slot], replicas->ids[slot]) ||
            !vsr_peer_keeps_up(v, slot))
            continue;
        ready++;
        if (first == UINT32_MAX || slot == replicas->self) first = k;
    }
    return ready >= to->quorum ? first : UINT32_MAX;
}

dun_err vsr_seal(struct vsr *v, const struct roster *to)
{
    DUN_ASSERT(to->count != 0);
    if (!vsr_is_primary(v) || v->sealing) return DUN_E_NOTPRIMARY;
    uint32_t number = first_view(v, to);
    if (number == UINT32_MAX) return DUN_E_UNREADY;
    struct store_op op = {.type = STORE_OP_SEAL};
    op.seal.era = v->view.era;
    op.seal.num = (vsr_view_config(v->view) + 1) << VSR_VIEW_NUMBER_BITS | number;
    op.seal.count = to->count;
    for (uint32_t k = 0; k < to->count; k++) {
        op.seal.members[k].name = dun_slice_str(to->names[k]);
        op.seal.members[k].id = to->ids[k];
    }
    struct dun_buf b = {0};
    store_op_encode(&op, &b);
    struct dun_blob *blob = dun_blob_copy(b.data, b.len);
    dun_buf_deinit(&b);
    dun_err e = vsr_append(v, blob);
    dun_blob_unref(blob);
    v->sealing = e == DUN_OK;
    vsr_seal_finish(v);
    return e;
}

void vsr_seal_applied(struct vsr *v, struct dun_blob *op)
{
    struct vsr_view view;
    struct roster roster;
    if (v->seal == NULL && !vsr_promised(v) && decode_seal(v, op, &view, &roster))
        v->seal = dun_blob_ref(op);
}

void vsr_seal_finish(struct vsr *v)
{
    if (v->seal == NULL) return;
    struct vsr_view view;
    struct roster roster;
    bool ends = decode_seal(v, v->seal, &view, &roster) && vsr_view_cmp(view, v->view) > 0;
    bool was_member = vsr_is_member(v);
    dun_blob_unref(v->seal);
    v->seal = NULL;
    if (!ends) return;
    vsr_fetch_stop(v);
    vsr_log_truncate(&v->log, v->commit);
    if (!roster_same_names(&roster, &v->roster)) vsr_choose(v, view);
    vsr_config_enter(v, &roster, view, v->log_view);
    v->leaving |= RULE_IF(LEAVER_SYNCS, was_member && !vsr_is_member(v));
    v->silent = was_member && !vsr_is_member(v) && !RULE(LEAVER_STAYS);
}

void vsr_config_enter(struct vsr *v, const struct roster *roster, struct vsr_view view,
                      struct vsr_view start_view)
{
    DUN_ASSERT(vsr_view_config(view) != 0);
    char names[ROSTER_TEXT_MAX];
    vsr_view_enter(v, view, start_view, start_view.era != 0 ? v->log.head : 0);
    vsr_members_set(v, roster);
    v->offer = (struct vsr_offer){0};
    v->foreign = (struct vsr_foreign){0};
    v->fenced = v->loss_heard = false;
    v->stranded_ms = 0;
    v->shared->has_view = true;
    v->shared->seals++;
    dun_log(v->shared->log, DUN_LOG_DEBUG, "configuration group=%u era=%llu number=%llu voters=%s",
            v->group, (unsigned long long)view.era, (unsigned long long)vsr_view_config(view),
            roster_text(roster, names));
    if (vsr_is_primary(v)) vsr_view_lead(v);
}
