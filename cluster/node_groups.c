/* cluster/node_groups.c: passes events to the groups and the parts around them, in a fixed order,
 * and carries out what the groups ask for. */
#include "cluster/node_internal.h"

#include "base/assert.h"
#include "store/internal_channels.h"
#include "store/retention/holds.h"
#include "store/sessions/clean.h"
#include "store/state_memory.h"

enum {
    MOVE_TICK_MS = 100, /* how often we check if groups that we lead need another primary */
    MOVES_MAX = 4,      /* groups that a voter hands over or reconfigures at once */
    IDLE_PARTS = 20,    /* each second's cleanup of all groups is split into this many parts */
    IDLE_PART_MS = 1000 / IDLE_PARTS,
    DROPS_MAX = 16,         /* the most DROP operations that one flush proposes */
    EXPIRIES_PER_DROP = 32, /* so many deletions of expired values count as one of these */
};

/* ---- what the groups ask for ---- */

void node_report_skipped(struct node *n, uint32_t group)
{
    for (uint32_t slot = group * STORE_SKIP_SLOTS; slot < (group + 1) * STORE_SKIP_SLOTS; slot++) {
        uint64_t op = store_skipped_op(n->local.config.store, slot);
        if (op == 0) continue;
        edge_server_skipped(n->edge.server, slot, op);
        if (!role_reads_cache(&n->role)) store_missed_add(&n->effects.out.missed, slot);
    }
}

static void report_operation(struct node *n, const struct vsr_applied *a)
{
    const struct store_result *r = &a->result;
    DUN_ASSERT(a->group < n->groups.count);
    if (n->local.config.observe != NULL) n->local.config.observe(n->local.config.observe_ctx, a);
    edge_server_applied(n->edge.server, a->group, a->op, r);
    if (r->type == STORE_OP_INTENT) schedule_tick_now(&n->schedule, node_now_ms(n));
    if (r->resync && r->type == 0) node_report_skipped(n, a->group); /* it is a snapshot */
    if (r->resync) edge_server_resync(n->edge.server, a->group);
    if (role_reads_cache(&n->role)) { /* our clients get the message through the cache */
        store_msg_unref(r->msg);
        return;
    }
    if (r->msg != NULL) effects_commit(&n->effects, a->group, a->op, r->msg);
    if (r->resync) effects_resync(&n->effects, a->group);
    if (r->origin != STORE_ORIGIN_BY_ID || r->origin_boot != n->local.origin_id) return;
    struct node_reply reply = {.err = r->err,
                               .duplicate = r->duplicate,
                               .created = r->created,
                               .seq = r->seq,
                               .epoch = r->epoch,
                               .tree_head = r->tree_head};
    submit_result(&n->submits, a->group, r->request, reply);
}

static void report_applied(struct node *n)
{
    struct vsr_shared *shared = &n->groups.shared;
    packets_flush_full(&n->peers);
    for (uint32_t i = 0; i < shared->applied_count; i++)
        report_operation(n, &shared->applied[i]);
    shared->applied_count = 0;
}

static void found_groups(struct node *n)
{
    DUN_ASSERT(n->groups.shared.applied_count == 0);
    struct vsr_founded founded = n->groups.shared.founded;
    n->groups.shared.founded = (struct vsr_founded){0};
    if (founded.by_us) founding_draw_id(&n->voters, founded.era);
    groups_touch_all(&n->groups);
    for (uint32_t g = 0; g < n->groups.count; g++) {
        vsr_found(n->groups.at[g], &founded.members);
        report_applied(n);
    }
}

void node_drain(struct node *n)
{
    struct vsr_shared *shared = &n->groups.shared;
    struct dun_id restored;
    if (restored_id_is_due(&n->identity, &restored)) identity_take_id(&n->identity, restored);
    shared->restored_era = 0;
    if (shared->applied_count != 0 || shared->outbox.cut_count != 0) report_applied(n);
    if (shared->founded.members.count != 0) found_groups(n);
}

/* ---- events ---- */

dun_err node_groups_submit(struct node *n, const struct node_event *ev)
{
    dun_err e = submit_add(&n->submits, ev);
    if (e != DUN_OK) return e;
    schedule_busy(&n->schedule, node_now_ms(n));
    node_drain(n);
    return DUN_OK;
}

/* Called when a frame arrives. If this peer is idle and its own heartbeat is due soon, it sends
 * that heartbeat now. So idle peers end up sending their heartbeats together. */
static void join_heartbeat(struct node *n)
{
    uint64_t now_ms = node_now_ms(n);
    if (schedule_is_idle(&n->schedule, now_ms) &&
        n->schedule.heartbeat_ms < now_ms + NODE_HEARTBEAT_MS / 2)
        n->schedule.tick_ms = n->schedule.heartbeat_ms = now_ms;
}

static void receive_refusal(struct node *n, const struct wire_frame *f)
{
    if (f->origin == n->local.origin_id && !role_reads_cache(&n->role))
        submit_refused(&n->submits, f->group, f->request, (dun_err)f->err);
    else
        edge_server_refused(n->edge.server, f->origin, f->group, f->request, (dun_err)f->err);
}

static dun_err frame_for_group(struct node *n, uint32_t from, const struct wire_frame *f)
{
    if (f->group >= n->groups.count) return DUN_E_MALFORMED;
    if (f->type == WIRE_RETENTION) {
        n->drops.due[f->group] = n->drops.any_due = true; /* a majority may agree now */
        return retention_receive(&n->retention, from, f);
    }
    groups_touch(&n->groups, f->group);
    if (f->type != WIRE_STATE) schedule_busy(&n->schedule, node_now_ms(n));
    join_heartbeat(n);
    if (f->type == WIRE_FORWARD)
        admit_forwarded(&n->admit, from, f);
    else if (f->type == WIRE_REFUSE)
        receive_refusal(n, f);
    else
        return vsr_recv(n->groups.at[f->group], from, f);
    return DUN_OK;
}

static dun_err dispatch_frames(struct node *n, uint32_t from, uint64_t order, struct mp_reader *r)
{
    DUN_ASSERT(from != n->groups.shared.replicas.self);
    for (;;) {
        struct wire_frame *f = &n->frame;
        dun_err e = wire_read_frame(r, f);
        if (e == DUN_E_MORE) return DUN_OK;
        if (e != DUN_OK) return e;
        f->order = order;
        if (f->type == WIRE_HELLO) {
            groups_touch_all(&n->groups);
            for (uint32_t g = 0; g < n->groups.count; g++)
                vsr_peer_greeted(n->groups.at[g], from);
        } else if (f->type == WIRE_CAST) {
            effects_cast(&n->effects, n->groups.shared.replicas.names[from], f->bytes,
                         EDGE_HOP_NONE);
        } else if (f->type == WIRE_WISH || f->type == WIRE_INTENT || f->type == WIRE_LEVEL) {
            voters_receive(&n->voters, from, f);
            node_drain(n);
        } else {
            e = frame_for_group(n, from, f);
            node_drain(n);
        }
        if (e != DUN_OK) return e;
    }
}

dun_err node_groups_packet(struct node *n, const char *from_name, uint64_t from_boot,
                           struct dun_slice bytes)
{
    DUN_ASSERT(role_replicates(&n->role));
    uint32_t from = members_slot(&n->peers, from_name);
    /* A sender that we do not yet know from the gossip may call us a voter of its cluster. Record
     * that in `claimed_ms`, which keeps founding.c from founding a second cluster meanwhile. */
    if (from == REPLICA_NONE && packets_want_us(bytes))
        n->peers.claimed_ms = groups_stamp(&n->groups);
    if (from == REPLICA_NONE || from == n->groups.shared.replicas.self) return DUN_E_DENIED;
    struct mp_reader r = mp_reader(bytes);
    struct wire_header h;
    dun_err e = packets_read_header(&n->peers, from, from_boot, &r, &h);
    if (e != DUN_OK || h.to_boot != n->local.config.boot) return e;
    return dispatch_frames(n, from, h.order, &r);
}

void node_groups_link_lost(struct node *n, const char *addr)
{
    contact_link_lost(&n->peers, addr);
    groups_touch_all(&n->groups);
    contact_refresh(&n->peers);
    for (uint32_t g = 0; g < n->groups.count; g++) {
        vsr_tick(n->groups.at[g]);
        node_drain(n);
    }
}

void node_groups_synced(struct node *n, enum journal_lane lane)
{
    DUN_ASSERT(n->groups.shared.journal != NULL);
    uint64_t woken[DUN_GROUPS_MAX / 64];
    groups_disk_done(&n->groups, lane, woken);
    for (uint32_t g = 0; g < n->groups.count; g++) {
        if ((woken[g / 64] >> g % 64 & 1) == 0) continue;
        groups_touch(&n->groups, g);
        vsr_disk_synced(n->groups.at[g]);
        node_drain(n);
    }
}

/* ---- ticks ---- */

/* A voter that leads all groups has no more time for its stop than one that leads a share. */
static uint32_t moves_max(const struct node *n)
{
    return n->groups.shared.together ? 4 * MOVES_MAX : MOVES_MAX;
}

static void reconfigure_tick(struct node *n)
{
    uint32_t moving = 0;
    for (uint32_t g = 0; g < n->groups.count; g++)
        moving += vsr_is_primary(n->groups.at[g]) && vsr_moving(n->groups.at[g]);
    for (uint32_t g = 0; g < n->groups.count && moving < moves_max(n); g++) {
        if (!reconfigure_group(&n->voters, g)) continue;
        moving++;
        groups_touch(&n->groups, g);
        node_drain(n);
        schedule_busy(&n->schedule, node_now_ms(n));
    }
}

static void move_tick(struct node *n)
{
    uint32_t moving = 0;
    for (uint32_t g = 0; g < n->groups.count; g++)
        moving += vsr_moving(n->groups.at[g]);
    for (uint32_t g = 0; g < n->groups.count && moving < moves_max(n); g++) {
        moving += vsr_handover(n->groups.at[g]);
        node_drain(n);
    }
}

static bool peer_is_alive(const void *node, const char *name, uint64_t boot)
{
    const struct node *n = node;
    struct swim_member m;
    return swim_find(n->peers.swim, name, &m) && gossip_is_live(&m) && m.boot == boot;
}

static uint64_t peer_silence_ms(const void *node, const char *name, uint64_t boot)
{
    const struct node *n = node;
    return swim_silence_ms(n->peers.swim, node_now_ms(n), name, boot);
}

/* Returns the operation that the sessions of @group need next, or NULL. */
static struct dun_blob *clean_sessions(struct node *n, uint32_t group, uint64_t clock_ms)
{
    const struct sessions_judge judge = {.is_alive = peer_is_alive,
                                         .ctx = n,
                                         .now_ms = groups_stamp(&n->groups),
                                         .clock_ms = clock_ms,
                                         .has_all_voters = n->peers.hears_all,
                                         .log = n->local.config.log,
                                         .silence_ms = peer_silence_ms};
    struct dun_buf *op = local_scratch(&n->local);
    /* A primary that is cut off takes all others for dead. */
    if (!n->peers.hears_majority || !store_sessions_clean(n->local.config.store, group, &judge, op))
        return NULL;
    return dun_blob_copy(op->data, op->len);
}

/* Returns the read barrier that @group needs from its primary, or NULL. It renews the holds whose
 * clients may still return. Its channel also shows after a restart that the cluster was confirmed
 * (identity/confirm.c). */
static struct dun_blob *own_barrier(struct node *n, uint32_t group, uint64_t clock_ms)
{
    char name[STORE_INTERNAL_NAME_MAX];
    struct dun_buf requests = {};
    store_holds_linger(n->local.config.store, group, clock_ms, &requests);
    if (requests.len == 0 && group == 0 && confirm_is_unrecorded(&n->identity))
        dun_buf_str(&requests, "0");
    if (requests.len == 0) return nullptr;
    struct store_op op = {.type = STORE_OP_PUBLISH, .publish.data = dun_buf_view(&requests)};
    op.publish.channel = store_internal_name(STORE_BARRIER_PREFIX, group, n->groups.count, name);
    struct dun_blob *blob = local_encode(&n->local, &op);
    dun_buf_deinit(&requests);
    return blob;
}

/* Proposes up to @max DROP operations, and returns their number. The group stays due until a pass has
 * reached its end, so the cleanup keeps pace with any rate of new channels. */
static uint32_t drop_idle(struct node *n, uint32_t group, uint32_t max)
{
    struct vsr *v = n->groups.at[group];
    uint64_t last_op = n->drops.last_op[group], inflight = vsr_head(v) - vsr_commit(v);
    n->drops.due[group] = vsr_is_primary(v);
    if (!vsr_is_primary(v) || inflight >= n->groups.shared.max_inflight ||
        (vsr_commit(v) < last_op && last_op <= vsr_head(v)))
        return 0;
    uint32_t room = n->groups.shared.max_inflight - (uint32_t)inflight;
    if (max > room) max = room;
    struct dun_blob *drops[DROPS_MAX * EXPIRIES_PER_DROP + 1];
    struct store_idle pass;
    struct store_op op = {0};
    uint32_t count = 0;
    dun_err e = DUN_OK;
    retention_begin_pass(&n->retention, group, &pass);
    drops[count] = own_barrier(n, group, pass.now_ms); /* before a DROP can end a hold */
    count += drops[count] != nullptr;
    while (count < max && store_idle_next(&pass, &op))
        drops[count++] = local_encode(&n->local, &op);
    bool more = count == max && op.drop.count == STORE_DROP_MAX;
    uint32_t work = count * EXPIRIES_PER_DROP;
    for (; store_idle_next_expiry(&pass, &op); work++) {
        more = count == room || work == max * EXPIRIES_PER_DROP;
        if (more) break;
        drops[count++] = local_encode(&n->local, &op);
    }
    struct dun_blob *cleanup = count < room ? clean_sessions(n, group, pass.now_ms) : NULL;
    if (cleanup != NULL) {
        drops[count++] = cleanup;
        more = true;
    }
    for (uint32_t i = 0; i < count; i++) {
        if (e == DUN_OK) e = vsr_submit(v, drops[i]);
        dun_blob_unref(drops[i]);
        node_drain(n);
        groups_touch(&n->groups, group);
        n->drops.last_op[group] = vsr_head(v);
    }
    if (e != DUN_OK)
        dun_log(n->local.config.log, DUN_LOG_DEBUG, "idle_drop_delayed group=%u why=\"%s\"", group,
                dun_err_text(e));
    n->drops.due[group] = more && e == DUN_OK;
    return work / EXPIRIES_PER_DROP;
}

/* It comes before the flush's publishes, which could keep a group's pipeline full. */
static void drop_due(struct node *n)
{
    uint32_t left = DROPS_MAX;
    n->drops.any_due = false;
    for (uint32_t i = 0; i < n->groups.count; i++) {
        uint32_t g = (n->groups.first + i) % n->groups.count;
        if (n->drops.due[g] && left != 0) left -= drop_idle(n, g, left);
        n->drops.any_due |= n->drops.due[g];
    }
    if (n->drops.any_due) schedule_busy(&n->schedule, node_now_ms(n));
}

/* Each call cleans up only a few groups, so that the cleanup does not delay heartbeats. */
static void idle_tick(struct node *n)
{
    DUN_ASSERT(n->schedule.idle_part < IDLE_PARTS);
    if (n->schedule.idle_part == 0) retention_tick(&n->retention);
    for (uint32_t g = n->schedule.idle_part; g < n->groups.count; g += IDLE_PARTS) {
        store_trim(n->local.config.store, g, vsr_clock(n->groups.at[g]));
        retention_report_send(&n->retention, g);
        n->drops.due[g] = n->drops.any_due = true;
        admit_forget(&n->admit, g, false);
    }
    n->schedule.idle_part = (n->schedule.idle_part + 1) % IDLE_PARTS;
    if (n->schedule.idle_part == 0) store_fit_keys(n->local.config.store);
    node_drain(n);
}

/* An idle peer ticks rarely, so repeat idle_tick() to cover the @since_ms since the last tick. */
static void idle_parts(struct node *n, uint64_t since_ms)
{
    uint64_t parts = since_ms / IDLE_PART_MS;
    if (parts == 0 || !schedule_is_idle(&n->schedule, node_now_ms(n))) parts = 1;
    for (uint64_t i = 0; i < parts && i < NODE_HEARTBEAT_MS / IDLE_PART_MS; i++)
        idle_tick(n);
}

static bool is_due(struct node *n, uint64_t *at_ms, uint64_t every_ms)
{
    if (node_now_ms(n) < *at_ms) return false;
    *at_ms = node_now_ms(n) + every_ms;
    return true;
}

void node_groups_tick(struct node *n)
{
    DUN_ASSERT(role_replicates(&n->role));
    DUN_ASSERT(n->groups.shared.replicas.self < n->groups.shared.replicas.count);
    struct vsr_shared *shared = &n->groups.shared;
    voters_update(&n->voters);
    contact_refresh(&n->peers);
    disks_compare(&n->peers);
    members_tick(&n->peers);
    founding_tick(&n->voters);
    for (uint32_t i = 0; i < shared->replicas.count; i++) {
        struct contact *p = &n->peers.contacts[i];
        if (i == shared->replicas.self || shared->fresh[i] || p->addr[0] == '\0') continue;
        if (shared->now_ms - p->hello_ms >= CONTACT_HELLO_MS) p->hello_due = true;
    }
    groups_touch_all(&n->groups);
    bool announce = is_due(n, &n->schedule.heartbeat_ms, NODE_HEARTBEAT_MS);
    for (uint32_t g = 0; g < n->groups.count; g++) {
        if (announce) vsr_announce(n->groups.at[g]);
        vsr_tick(n->groups.at[g]);
        node_drain(n);
    }
    groups_log_forming(&n->groups);
    pending_tick(&n->voters, announce);
    forget_tick(&n->voters, announce);
    node_drain(n);
    if (announce) level_tick(&n->voters);
    node_drain(n);
    if (announce) retention_refill_tick(&n->retention);
    if (announce) bootstrap_tick(&n->voters);
    if (announce) autopilot_tick(&n->voters);
    node_drain(n);
    if (announce) groups_check_eras(&n->groups);
    reconfigure_tick(n);
    contact_redial(&n->peers);
    uint64_t since_ms = shared->now_ms - n->schedule.ticked_ms;
    n->schedule.ticked_ms = shared->now_ms;
    if (is_due(n, &n->schedule.move_ms, MOVE_TICK_MS)) move_tick(n);
    if (is_due(n, &n->schedule.idle_ms, IDLE_PART_MS)) idle_parts(n, since_ms);
}

/* ---- flushes ---- */

static bool lacks_room(const struct node *n)
{
    for (uint32_t i = 0; i < n->groups.shared.replicas.count; i++)
        if (n->groups.shared.fresh[i] && !outbox_room(&n->groups.shared.outbox, i)) return true;
    return false;
}

static void report_view_to_edges(struct node *n, uint32_t group)
{
    struct node_edge *e = &n->edge;
    const struct vsr *v = n->groups.at[group];
    if (vsr_status(v) != VSR_NORMAL || vsr_view_cmp(vsr_view(v), e->views[group]) == 0) return;
    e->views[group] = vsr_view(v);
    edge_server_view(e->server, group);
}

static void flush_groups(struct node *n)
{
    uint32_t touched[DUN_GROUPS_MAX];
    const bool *fresh = n->groups.shared.fresh;
    if (memcmp(n->groups.flushed_fresh, fresh, sizeof n->groups.flushed_fresh) != 0) {
        memcpy(n->groups.flushed_fresh, fresh, sizeof n->groups.flushed_fresh);
        /* A group that this peer leads may have output for a replica that was silent until now. */
        groups_touch_all(&n->groups);
    }
    if (n->drops.any_due) drop_due(n);
    uint32_t count = groups_take_touched(&n->groups, touched);
    /* PREPAREs and forwarded publishes take turns to go first. Otherwise one kind could use up the
     * whole window of flow control. */
    bool prepares_first = n->groups.first % 2 != 0;
    for (uint32_t i = 0; i < count && !prepares_first; i++) {
        submit_flush(&n->submits, touched[i]);
        node_drain(n);
    }
    for (uint32_t i = 0; i < count; i++) {
        vsr_flush(n->groups.at[touched[i]]);
        node_drain(n);
        report_view_to_edges(n, touched[i]);
        if (groups_is_busy(n->groups.at[touched[i]])) schedule_busy(&n->schedule, node_now_ms(n));
    }
    for (uint32_t i = 0; i < count && prepares_first; i++) {
        struct vsr *v = n->groups.at[touched[i]];
        uint64_t head = vsr_head(v);
        submit_flush(&n->submits, touched[i]);
        node_drain(n);
        if (vsr_head(v) != head) vsr_flush(v);
        node_drain(n);
    }
    /* If flow control held output back, visit these groups again at the next flush. */
    for (uint32_t i = lacks_room(n) ? 0 : count; i < count; i++)
        groups_touch(&n->groups, touched[i]);
    if (++n->groups.first == n->groups.count) n->groups.first = 0;
}

static void note_recovery(struct node *n)
{
    /* A voter counts as recovered only when it is a member of every group, because a rolling
     * restart may stop the next voter as soon as this peer is ready. */
    bool voter = groups_self_votes(&n->groups);
    for (uint32_t g = 0; g < n->groups.count; g++)
        if (vsr_status(n->groups.at[g]) != VSR_NORMAL || (voter && !vsr_is_member(n->groups.at[g])))
            return;
    if (n->groups.shared.journal != NULL && !groups_disk_settled(&n->groups)) return;
    if (founding_must_listen(&n->voters)) return;
    n->groups.recovered = true;
    dun_log(n->local.config.log, DUN_LOG_INFO, "recovered groups=%u", n->groups.count);
}

/* Returns true if no timeout can expire before the next heartbeat, so no earlier tick is needed. */
static bool all_is_well(const struct node *n)
{
    for (uint32_t i = 0; i < n->groups.shared.replicas.count; i++) {
        const struct contact *p = &n->peers.contacts[i];
        bool late = node_now_ms(n) - p->heard_ms >= NODE_HEARTBEAT_MS + NODE_TICK_IDLE_MS;
        if (i != n->groups.shared.replicas.self && replica_in(n->groups.wanted_slots, i) &&
            (!n->groups.shared.usable[i] || p->suspect || late))
            return false;
    }
    return n->local.state.ready && !n->groups.shared.draining && n->submits.count == 0;
}

static void end_rest_if_needed(struct node *n)
{
    uint64_t now_ms = node_now_ms(n);
    if (!all_is_well(n)) schedule_busy(&n->schedule, now_ms);
    if (!schedule_is_idle(&n->schedule, now_ms) && n->schedule.tick_ms > now_ms + NODE_TICK_IDLE_MS)
        n->schedule.tick_ms = now_ms + NODE_TICK_MS;
}

void node_groups_flush(struct node *n)
{
    DUN_ASSERT(role_replicates(&n->role));
    if (n->groups.reconfigurations != n->groups.shared.seals) {
        voters_update(&n->voters);
        contact_refresh(&n->peers);
        reconfigure_tick(n);
    }
    flush_groups(n);
    if (!n->groups.recovered) note_recovery(n);
    end_rest_if_needed(n);
    vsr_streams_flush(&n->groups.shared);
    if (n->groups.shared.journal != NULL) groups_disk_flush(&n->groups, n->effects.out.batches);
    node_drain(n);
    packets_flush_all(&n->peers);
}
