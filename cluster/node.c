/* cluster/node.c: composes membership, the groups and the submits of one peer;
 * see the header. Data flow: packet -> peer checks -> group -> store -> out. */
#include "cluster/node_internal.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "base/name.h"
#include "store/cache.h"

#include <stdarg.h>
#include <stdio.h>

void node_warn(struct node *n, struct dun_log_throttle *throttle, const char *fmt, ...)
{
    if (!dun_log_due(throttle, n->shared.now_ms, NODE_WARN_MS)) return;
    char line[512];
    va_list ap;
    va_start(ap, fmt);
    vsnprintf(line, sizeof line, fmt, ap);
    va_end(ap);
    dun_log(n->config.log, DUN_LOG_ERROR, "%s", line);
}

static void report_applied(struct node *n)
{
    struct vsr_shared *shared = &n->shared;
    node_peer_flush_cuts(n);
    for (uint32_t i = 0; i < shared->applied_count; i++) {
        const struct vsr_applied *a = &shared->applied[i];
        if (n->config.observe != NULL) n->config.observe(n->config.observe_ctx, a);
        if (node_edge_applied(n, a)) continue;
        if (a->result.msg != NULL) node_out_commit(n, a->group, a->op, a->result.msg);
        if (a->result.resync) n->out.resync[a->group] = n->out.resync_any = true;
        node_submit_applied(n, a);
    }
    shared->applied_count = 0;
}

static void found_groups(struct node *n)
{
    struct vsr_founded founded = n->shared.founded;
    n->shared.founded = (struct vsr_founded){0};
    if (founded.by_us) node_founding_draw_id(n, founded.era);
    node_touch_all(n);
    for (uint32_t g = 0; g < n->config.group_count; g++) {
        vsr_found(n->groups[g], &founded.members);
        report_applied(n);
    }
}

void node_drain(struct node *n)
{
    report_applied(n);
    if (n->shared.founded.members.count != 0) found_groups(n);
}

/* ---- creation ---- */

static dun_err check_config(const struct node_config *c, char *why, size_t why_size)
{
    if (c->name == NULL || !dun_name_ok(dun_slice_str(c->name))) {
        snprintf(why, why_size, "name: must have 1 to %d printable bytes", DUN_NAME_MAX);
        return DUN_E_CONFIG;
    }
    if (c->voter_count > DUN_VOTERS_MAX || c->voters_wanted > DUN_VOTERS_MAX) {
        snprintf(why, why_size, "voters: must name 1 to %d peers, has %u", DUN_VOTERS_MAX,
                 c->voter_count != 0 ? c->voter_count : c->voters_wanted);
        return DUN_E_CONFIG;
    }
    if (c->voters_wanted != 0 && c->voter_count != 0) {
        snprintf(why, why_size, "voters: must be names or a number, not both");
        return DUN_E_CONFIG;
    }
    if (c->cluster_name != NULL && !dun_name_ok(dun_slice_str(c->cluster_name))) {
        snprintf(why, why_size, "cluster.name: must have 1 to %d printable bytes", DUN_NAME_MAX);
        return DUN_E_CONFIG;
    }
    if (c->zone != NULL && strlen(c->zone) > DUN_ZONE_MAX) {
        snprintf(why, why_size, "zone: must have at most %d bytes", DUN_ZONE_MAX);
        return DUN_E_CONFIG;
    }
    for (uint32_t i = 0; i < c->voter_count; i++) {
        if (!dun_name_ok(dun_slice_str(c->voters[i]))) {
            snprintf(why, why_size, "voters: a name must have 1 to %d printable bytes",
                     DUN_NAME_MAX);
            return DUN_E_CONFIG;
        }
        for (uint32_t j = 0; j < i; j++) {
            if (strcmp(c->voters[i], c->voters[j]) != 0) continue;
            snprintf(why, why_size, "voters: %s is listed twice", c->voters[i]);
            return DUN_E_CONFIG;
        }
    }
    if (c->group_count == 0 || c->group_count > DUN_GROUPS_MAX) {
        snprintf(why, why_size, "groups: must be 1 to %d, is %u", DUN_GROUPS_MAX, c->group_count);
        return DUN_E_CONFIG;
    }
    if (c->boot == 0 || c->boot % 2 != 0 || c->boot > WIRE_BOOT_MAX) {
        snprintf(why, why_size, "boot: %llu is none; check the clock", (unsigned long long)c->boot);
        return DUN_E_CONFIG;
    }
    return DUN_OK;
}

static void init_replicas(struct node *n)
{
    struct vsr_shared *shared = &n->shared;
    const struct node_config *c = &n->config;
    roster_init(&n->file, c->voters, c->voter_count);
    n->cluster_hash = roster_hash(&n->file, c->group_count);
    n->listed = roster_has(&n->file, n->name);
    uint32_t self = shared->replicas.self = replicas_add(&shared->replicas, n->name);
    struct dun_prng prng;
    dun_prng_seed(&prng, c->prng_seed ^ roster_name_hash(n->name, c->boot));
    n->origin_id = dun_prng_range(&prng, 1, UINT64_MAX);
    shared->replicas.ids[self] = c->id;
    if (dun_id_is_none(c->id))
        shared->replicas.ids[self] = (struct dun_id){dun_prng_next(&prng), n->origin_id};
    shared->boots[self] = c->boot;
    for (uint32_t i = 0; i < REPLICA_SLOTS; i++)
        n->peers[i].absence = "not_found";
    n->foreign = REPLICA_NONE;
}

static void init_groups(struct node *n)
{
    DUN_ASSERT(n->groups == NULL);
    struct vsr_shared *shared = &n->shared;
    const struct node_config *c = &n->config;
    shared->max_inflight = c->max_inflight;
    shared->log_bytes_max = c->log_bytes_max;
    shared->log_budget = c->log_bytes_max * c->group_count;
    shared->store = c->store;
    shared->log = c->log;
    dun_prng_seed(&shared->prng, c->prng_seed);
    n->groups = dun_calloc(c->group_count, sizeof *n->groups);
    n->queues = dun_calloc(c->group_count, sizeof *n->queues);
    for (uint32_t g = 0; g < c->group_count; g++) {
        n->groups[g] = vsr_create(shared, g);
        struct node_queue *q = &n->queues[g];
        q->first = q->next = q->unsent = 1; /* request 0 means "not deduplicated" */
    }
}

static dun_err init_swim(struct node *n)
{
    const struct node_config *c = &n->config;
    n->scratch.len = 0;
    node_meta_write(n, &n->scratch);
    struct swim_config sc = {.name = n->name,
                             .addr = c->gossip_addr,
                             .seed_count = c->seed_count,
                             .seeds_later = c->seeds_later,
                             .meta = dun_buf_view(&n->scratch),
                             .admits = node_identity_admits_member,
                             .admits_ctx = n,
                             .boot = c->boot,
                             .prng_seed = dun_prng_next(&n->shared.prng),
                             .log = c->log};
    memcpy(sc.seeds, c->seeds, sizeof sc.seeds);
    sc.needed_count = c->voter_count;
    for (uint32_t i = 0; i < c->voter_count; i++)
        sc.needed[i] = n->file.names[i];
    return swim_create(&n->swim, &sc);
}

dun_err node_create(struct node **out, const struct node_config *c, char *why, size_t why_size)
{
    DUN_ASSERT(out != NULL && c != NULL);
    dun_err e = check_config(c, why, why_size);
    if (e != DUN_OK) return e;
    struct node *n = dun_calloc(1, sizeof *n);
    n->config = *c;
    if (n->config.max_inflight == 0 || n->config.max_inflight > DUN_INFLIGHT_MAX)
        n->config.max_inflight = DUN_INFLIGHT_MAX;
    if (n->config.log_bytes_max == 0) n->config.log_bytes_max = DUN_LOG_BYTES_MAX;
    if (n->config.submit_timeout_ms == 0) n->config.submit_timeout_ms = NODE_SUBMIT_TIMEOUT_MS;
    memcpy(n->name, c->name, strlen(c->name) + 1);
    if (n->config.bootstrap_expect < c->voters_wanted)
        n->config.bootstrap_expect = c->voters_wanted;
    n->state.namespaces = c->namespaces_hash;
    n->identity.name_hash = label_name_hash(c->cluster_name);
    n->state.replicates = true;
    n->state.candidate = c->voters_wanted != 0;
    init_replicas(n);
    node_role_init(n);
    init_groups(n);
    n->state.features = WIRE_FEATURES;
    e = init_swim(n);
    if (e != DUN_OK) {
        snprintf(why, why_size, "gossip: %s", dun_err_text(e));
        node_destroy(n);
        return e;
    }
    node_edge_init(n);
    e = node_disk_load(n, why, why_size);
    if (e != DUN_OK) {
        node_destroy(n);
        return e;
    }
    node_voters_update(n);
    *out = n;
    return DUN_OK;
}

void node_destroy(struct node *n)
{
    if (n == NULL) return;
    for (uint32_t g = 0; n->groups != NULL && g < n->config.group_count; g++)
        vsr_destroy(n->groups[g]);
    node_submit_deinit(n);
    node_edge_deinit(n);
    dun_free(n->groups);
    vsr_shared_deinit(&n->shared);
    if (n->swim != NULL) swim_destroy(n->swim);
    node_out_deinit(n);
    dun_buf_deinit(&n->scratch);
    dun_free(n);
}

void node_drop_groups(struct node *n)
{
    struct vsr_shared *shared = &n->shared;
    struct replicas *r = &shared->replicas;
    for (uint32_t i = 0; i < r->count; i++) {
        if (!replica_in(r->used, i) || i == r->self) continue;
        node_peer_clear(n, i);
        n->peers[i] = (struct node_peer){.absence = "not_found"};
        replicas_remove(r, i);
    }
    r->ids[r->self] = (struct dun_id){dun_prng_next(&shared->prng), n->origin_id};
    n->voters = shared->founders = shared->forced = (struct roster){0};
    for (uint32_t g = 0; g < n->config.group_count; g++) {
        vsr_destroy(n->groups[g]);
        store_reset(n->config.store, g);
        n->groups[g] = vsr_create(shared, g);
        node_take_forget(n, g, true);
    }
    n->voter_slots = n->seats = n->wanted = shared->given_up = shared->answering = 0;
    n->has_all_groups = n->recovered = n->contact = shared->contact = shared->has_view = false;
    n->listed = false;
    n->wish = (struct node_wish){0};
    n->candidates = (struct node_candidates){0};
    n->foreign = REPLICA_NONE;
    shared->fenced_ms = shared->loss_ms = 0;
    n->survey_due = true;
}

/* ---- time ---- */

static void move_tick(struct node *n)
{
    uint32_t moving = 0;
    for (uint32_t g = 0; g < n->config.group_count; g++)
        moving += vsr_moving(n->groups[g]);
    for (uint32_t g = 0; g < n->config.group_count && moving < NODE_MOVES_MAX; g++) {
        moving += vsr_handover(n->groups[g]);
        node_drain(n);
    }
}

/* One operation drops a limited number of channels. If clients create many, we propose several. */
static void drop_idle(struct node *n, uint32_t group)
{
    DUN_ASSERT(group < n->config.group_count);
    struct vsr *v = n->groups[group];
    struct store_op op;
    int proposed = 0;
    if (!vsr_is_primary(v)) return;
    do {
        if (!store_idle(n->config.store, group, vsr_clock(v), &op)) return;
        n->scratch.len = 0;
        store_op_encode(&op, &n->scratch);
        struct dun_blob *b = dun_blob_copy(n->scratch.data, n->scratch.len);
        dun_err e = vsr_submit(v, b);
        dun_blob_unref(b);
        node_drain(n);
        if (e != DUN_OK) {
            dun_log(n->config.log, DUN_LOG_DEBUG, "idle_drop_delayed group=%u why=\"%s\"", group,
                    dun_err_text(e));
            return;
        }
    } while (++proposed < NODE_DROPS_MAX && op.drop.count == STORE_DROP_MAX);
}

/* Treats only a part of the groups in each call, so that heartbeats do not wait for it. */
static void idle_tick(struct node *n)
{
    DUN_ASSERT(n->idle_part < NODE_IDLE_PARTS);
    for (uint32_t g = n->idle_part; g < n->config.group_count; g += NODE_IDLE_PARTS) {
        store_trim(n->config.store, g, vsr_clock(n->groups[g]));
        drop_idle(n, g);
        node_take_forget(n, g, false);
    }
    n->idle_part = (n->idle_part + 1) % NODE_IDLE_PARTS;
    if (n->idle_part == 0) store_fit_keys(n->config.store);
}

/* At rest a tick stands for several. */
static void idle_parts(struct node *n, uint64_t since_ms)
{
    uint64_t parts = since_ms / NODE_IDLE_PART_MS;
    if (parts == 0 || n->shared.now_ms - n->active_ms < NODE_REST_MS) parts = 1;
    for (uint64_t i = 0; i < parts && i < NODE_STATE_MS / NODE_IDLE_PART_MS; i++)
        idle_tick(n);
}

static bool due(struct node *n, uint64_t *at_ms, uint64_t every_ms)
{
    if (n->shared.now_ms < *at_ms) return false;
    *at_ms = n->shared.now_ms + every_ms;
    return true;
}

/* One line for all groups that formed since the last tick. */
static void log_forming(struct node *n)
{
    const struct vsr_shared *shared = &n->shared;
    if (shared->forms != n->forms_logged)
        dun_log(n->config.log, DUN_LOG_INFO, "formed groups=%llu why=\"no voter has a history\"",
                (unsigned long long)(shared->forms - n->forms_logged));
    if (shared->reforms != n->reforms_logged)
        dun_log(n->config.log, DUN_LOG_WARN,
                "reform groups=%llu why=\"a majority of voters lost its memory, and what only "
                "they held; channels have a new epoch, so clients are told\"",
                (unsigned long long)(shared->reforms - n->reforms_logged));
    n->forms_logged = shared->forms;
    n->reforms_logged = shared->reforms;
}

static void groups_tick(struct node *n)
{
    DUN_ASSERT(n->shared.replicas.self < n->shared.replicas.count);
    struct vsr_shared *shared = &n->shared;
    node_voters_update(n);
    node_peer_refresh(n);
    node_members_tick(n);
    node_founding_tick(n);
    for (uint32_t i = 0; i < shared->replicas.count; i++) {
        struct node_peer *p = &n->peers[i];
        if (i == shared->replicas.self || shared->fresh[i] || p->addr[0] == '\0') continue;
        if (shared->now_ms - p->hello_ms >= NODE_HELLO_MS) p->hello_due = true;
    }
    node_touch_all(n);
    bool announce = due(n, &n->state_ms, NODE_STATE_MS);
    for (uint32_t g = 0; g < n->config.group_count; g++) {
        if (announce) vsr_announce(n->groups[g]);
        vsr_tick(n->groups[g]);
        node_drain(n);
    }
    log_forming(n);
    node_change_tick(n, announce);
    if (announce) node_candidates_tick(n);
    if (announce) node_voters_check_eras(n);
    node_seal_tick(n);
    node_peer_redial(n);
    uint64_t since_ms = shared->now_ms - n->ticked_ms;
    n->ticked_ms = shared->now_ms;
    if (due(n, &n->move_ms, NODE_MOVE_TICK_MS)) move_tick(n);
    if (due(n, &n->idle_ms, NODE_IDLE_PART_MS)) idle_parts(n, since_ms);
}

static bool group_busy(const struct vsr *v)
{
    return vsr_moving(v) || vsr_head(v) != vsr_commit(v) || vsr_fetching(v);
}

/* Empties the set of touched groups into @out, from first_group on and around the end. */
static uint32_t take_touched(struct node *n, uint32_t out[DUN_GROUPS_MAX])
{
    uint32_t early[DUN_GROUPS_MAX], early_count = 0, count = 0;
    for (uint32_t word = 0; word < DUN_COUNT(n->touched); word++) {
        for (uint64_t bits = n->touched[word]; bits != 0; bits &= bits - 1) {
            uint32_t g = word * 64 + (uint32_t)__builtin_ctzll(bits);
            if (g < n->first_group)
                early[early_count++] = g;
            else
                out[count++] = g;
        }
        n->touched[word] = 0;
    }
    memcpy(out + count, early, early_count * sizeof *early);
    return count + early_count;
}

static bool lacks_room(const struct node *n)
{
    for (uint32_t i = 0; i < n->shared.replicas.count; i++)
        if (n->shared.fresh[i] && !outbox_room(&n->shared.outbox, i)) return true;
    return false;
}

static void flush_groups(struct node *n)
{
    uint32_t groups[DUN_GROUPS_MAX];
    if (memcmp(n->flushed_fresh, n->shared.fresh, sizeof n->flushed_fresh) != 0) {
        memcpy(n->flushed_fresh, n->shared.fresh, sizeof n->flushed_fresh);
        node_touch_all(n); /* a primary sends only to voters that it hears */
    }
    uint32_t count = take_touched(n, groups);
    /* PREPAREs and forwarded publishes take turns to be first, or one kind would take all room. */
    bool prepares_first = n->first_group % 2 != 0;
    for (uint32_t i = 0; i < count && !prepares_first; i++)
        node_submit_flush(n, groups[i]);
    for (uint32_t i = 0; i < count; i++) {
        vsr_flush(n->groups[groups[i]]);
        node_drain(n);
        node_edge_group(n, groups[i]);
        if (group_busy(n->groups[groups[i]])) n->active_ms = n->shared.now_ms;
    }
    for (uint32_t i = 0; i < count && prepares_first; i++) {
        struct vsr *v = n->groups[groups[i]];
        uint64_t head = vsr_head(v);
        node_submit_flush(n, groups[i]);
        if (vsr_head(v) != head) vsr_flush(v);
        node_drain(n);
    }
    /* Any of them may have more to send when room returns. */
    for (uint32_t i = lacks_room(n) ? 0 : count; i < count; i++)
        node_touch(n, groups[i]);
    if (++n->first_group == n->config.group_count) n->first_group = 0;
}

static void note_recovery(struct node *n)
{
    /* A rolling restart may stop the next voter as soon as this one is ready. */
    bool voter = replica_in(n->voter_slots, n->shared.replicas.self);
    for (uint32_t g = 0; g < n->config.group_count; g++)
        if (vsr_status(n->groups[g]) != VSR_NORMAL || (voter && !vsr_is_member(n->groups[g])))
            return;
    if (n->shared.journal != NULL && !node_disk_settled(n)) return;
    if (node_founding_listens(n)) return;
    n->recovered = true;
    dun_log(n->config.log, DUN_LOG_INFO, "recovered groups=%u", n->config.group_count);
}

/* Then no timeout can end before the next STATE is due. */
static bool all_is_well(const struct node *n)
{
    for (uint32_t i = 0; i < n->shared.replicas.count; i++) {
        const struct node_peer *p = &n->peers[i];
        bool late = n->shared.now_ms - p->heard_ms >= NODE_STATE_MS + NODE_TICK_IDLE_MS;
        if (i != n->shared.replicas.self && replica_in(n->wanted, i) &&
            (!n->shared.usable[i] || p->suspect || late))
            return false;
    }
    return n->state.ready && !n->draining && n->pending_count == 0;
}

static void end_rest_if_needed(struct node *n)
{
    uint64_t now_ms = n->shared.now_ms;
    if (!all_is_well(n)) n->active_ms = now_ms;
    if (now_ms - n->active_ms < NODE_REST_MS && n->tick_ms > now_ms + NODE_TICK_IDLE_MS)
        n->tick_ms = now_ms + NODE_TICK_MS;
}

static void flush_replicas(struct node *n)
{
    if (n->seals_seen != n->shared.seals) {
        node_voters_update(n);
        node_peer_refresh(n);
        node_seal_tick(n);
    }
    flush_groups(n);
    if (!n->recovered) note_recovery(n);
    end_rest_if_needed(n);
    vsr_streams_flush(&n->shared);
    if (n->shared.journal != NULL) node_disk_flush(n);
    node_drain(n);
    node_peer_flush_all(n);
}

static void flush(struct node *n)
{
    if (n->shared.diverged) n->out.outlived_boot = n->config.boot;
    if (n->outlived != 0) node_peer_new_boot(n);
    node_edge_flush_first(n);
    if (!n->edge.dormant) flush_replicas(n);
    node_edge_flush_last(n);
}

static bool busy(const struct node *n)
{
    if (n->pending_count != 0) return true;
    if (n->edge.dormant) return !n->state.ready && n->sees_history;
    for (uint32_t g = 0; g < n->config.group_count; g++)
        if (group_busy(n->groups[g])) return true;
    return false;
}

static void tick(struct node *n)
{
    const struct swim_out *so;
    if (n->shared.now_ms >= swim_deadline_ms(n->swim)) {
        swim_tick(n->swim, n->shared.now_ms, &so);
        node_members_swim(n, so);
    }
    if (n->shared.now_ms >= n->tick_ms) {
        if (n->edge.dormant)
            node_members_tick(n);
        else
            groups_tick(n);
        node_identity_tick(n);
        node_members_follow_identity(n);
        node_edge_tick(n);
        node_submit_tick(n);
        node_service_tick(n);
        n->tick_ms = n->shared.now_ms + (busy(n) ? NODE_TICK_MS : NODE_TICK_IDLE_MS);
        if (n->shared.now_ms - n->active_ms >= NODE_REST_MS && (!n->edge.dormant || !busy(n)))
            n->tick_ms = n->edge.dormant ? n->shared.now_ms + EDGE_BEAT_MS / 2 : n->state_ms;
    }
    flush(n);
}

uint64_t node_deadline_ms(const struct node *n)
{
    uint64_t swim = swim_deadline_ms(n->swim);
    return n->tick_ms < swim ? n->tick_ms : swim;
}

/* ---- events ---- */

static dun_err recv_packet(struct node *n, const struct node_event *ev)
{
    DUN_ASSERT(ev->packet.from_name != NULL);
    struct dun_slice bytes = ev->packet.bytes;
    dun_err e;
    bool admitted = node_identity_admits(n, ev, &bytes, &e);
    if (n->identity.orders.any) node_members_follow_identity(n);
    /* A voter was put back on the last release, or a peer of another installation has its name. */
    if (e == DUN_E_VERSION &&
        !n->shared.fresh[replicas_find(&n->shared.replicas, ev->packet.from_name)])
        node_peer_foreign(n, ev->packet.from_name);
    if (!admitted) return e;
    if (ev->packet.plane == NODE_REPLICATION) {
        const char *from = ev->packet.from_name;
        if (edge_is_packet(bytes))
            return strcmp(from, n->name) == 0
                       ? DUN_E_DENIED
                       : node_edge_packet(n, from, ev->packet.from_boot, bytes);
        if (!node_role_hears(n, bytes)) return DUN_E_STALE;
        return node_peer_packet(n, from, ev->packet.from_boot, bytes);
    }
    const struct swim_out *so;
    e = swim_recv(n->swim, ev->now_ms, ev->packet.from_name, ev->packet.from_boot, bytes, &so);
    if (e == DUN_OK) node_members_swim(n, so);
    if (e == DUN_OK) node_role_gossip(n, ev->packet.from_name);
    uint32_t from = replicas_find(&n->shared.replicas, ev->packet.from_name);
    if (e == DUN_OK && from != REPLICA_NONE) n->peers[from].gossip_ms = ev->now_ms;
    if (e == DUN_E_MALFORMED) node_peer_foreign(n, ev->packet.from_name);
    return e;
}

static void link_lost(struct node *n, const struct node_event *ev)
{
    DUN_ASSERT(ev->link.addr != NULL);
    if (ev->link.plane == NODE_GOSSIP) {
        const struct swim_out *so;
        swim_link_lost(n->swim, ev->now_ms, ev->link.addr, &so);
        node_members_swim(n, so);
        return;
    }
    node_edge_link_lost(n, ev->link.addr);
    if (n->edge.dormant) return;
    node_peer_link_lost(n, ev->link.addr);
    node_touch_all(n);
    node_peer_refresh(n);
    for (uint32_t g = 0; g < n->config.group_count; g++) {
        vsr_tick(n->groups[g]);
        node_drain(n);
    }
}

static void cast(struct node *n, const struct node_event *ev)
{
    DUN_ASSERT(ev->cast.bytes.len <= WIRE_CAST_MAX);
    if (n->edge.dormant) return;
    for (uint32_t i = 0; i < n->shared.replicas.count; i++) {
        bool wanted =
            ev->cast.to_name == NULL || strcmp(ev->cast.to_name, n->shared.replicas.names[i]) == 0;
        if (i == n->shared.replicas.self || !wanted || !n->shared.fresh[i]) continue;
        wire_write_cast(outbox_frames(&n->shared.outbox, i), ev->cast.bytes);
        outbox_wrote(&n->shared.outbox, i);
    }
    node_drain(n);
}

/* No step came when the tick was due, so we did not run. */
static void note_pause(struct node *n, uint64_t now_ms)
{
    uint64_t due_ms = n->tick_ms > n->shared.now_ms ? n->tick_ms : n->shared.now_ms;
    if (n->tick_ms != 0 && now_ms > due_ms + NODE_LATE_MS && rules_own_pause_excuses())
        pauses_add(&n->shared.pauses, due_ms, now_ms);
}

static dun_err set_namespaces(struct node *n, const struct node_event *ev)
{
    dun_err e = store_set_namespaces(n->config.store, ev->namespaces.at, ev->namespaces.count);
    if (e != DUN_OK || n->state.namespaces == ev->namespaces.hash) return e;
    n->state.namespaces = ev->namespaces.hash;
    node_meta_announce(n);
    return DUN_OK;
}

dun_err node_step(struct node *n, const struct node_event *ev)
{
    DUN_ASSERT(n->shared.applied_count == 0);
    DUN_ASSERT(n->shared.outbox.cut_count == 0);
    DUN_ASSERT(ev->now_ms >= n->shared.now_ms);
    note_pause(n, ev->now_ms);
    bool first = n->shared.now_ms == 0;
    n->shared.now_ms = ev->now_ms;
    n->shared.wall_ms = ev->wall_ms;
    node_edge_step(n);
    if (first && n->shared.journal != NULL) node_disk_begin(n);
    switch (ev->type) {
    case NODE_EV_TICK: tick(n); return DUN_OK;
    case NODE_EV_FLUSH: flush(n); return DUN_OK;
    case NODE_EV_PACKET: return recv_packet(n, ev);
    case NODE_EV_SUBMIT: return node_submit(n, ev);
    case NODE_EV_LINK_LOST: link_lost(n, ev); return DUN_OK;
    case NODE_EV_CAST:
        if (ev->cast.by_session) return node_edge_cast(n, ev);
        if (ev->cast.bytes.len > WIRE_CAST_MAX) return DUN_E_TOO_BIG;
        cast(n, ev);
        return DUN_OK;
    case NODE_EV_FORGET: return node_change_forget(n, ev->forget.name);
    case NODE_EV_CHANGE:
        if (n->edge.cached) return node_edge_change(n, ev->change.asked, ev->change.verdict);
        node_change(n, ev->change.asked, ev->change.verdict);
        return DUN_OK;
    case NODE_EV_SEEDS: return node_seeds(n, ev);
    case NODE_EV_NAMESPACES: return set_namespaces(n, ev);
    case NODE_EV_EDGE: return node_edge_request(n, ev->edge);
    case NODE_EV_SYNCED: node_disk_synced(n); return DUN_OK;
    case NODE_EV_DRAIN: n->draining = n->shared.draining = true; return DUN_OK;
    case NODE_EV_LEAVE: {
        const struct swim_out *so;
        swim_leave(n->swim, ev->now_ms, &so);
        node_members_swim(n, so);
        return DUN_OK;
    }
    }
    DUN_UNREACHABLE();
}

/* ---- looking in ---- */

const struct swim *node_swim(const struct node *n)
{
    return n->swim;
}

struct dun_id node_id(const struct node *n)
{
    return n->shared.replicas.ids[n->shared.replicas.self];
}

void node_group(const struct node *n, uint32_t group, struct node_group *out)
{
    DUN_ASSERT(group < n->config.group_count);
    const struct vsr *v = n->groups[group];
    struct vsr_view view = vsr_view(v), log_view = vsr_log_view(v);
    *out = (struct node_group){.status = vsr_status(v),
                               .era = view.era,
                               .view = view.num,
                               .op = vsr_head(v),
                               .commit = vsr_commit(v),
                               .primary = vsr_is_primary(v),
                               .log_era = log_view.era,
                               .log_view = log_view.num,
                               .roster = vsr_roster(v),
                               .member = vsr_is_member(v),
                               .sealing = vsr_sealing(v)};
}

void node_check(const struct node *n)
{
    swim_check(n->swim);
    store_cache_check(n->config.store);
    edge_client_check(n->edge.client);
    edge_server_check(n->edge.server);
    uint32_t waiting = 0;
    for (uint32_t g = 0; g < n->config.group_count; g++) {
        vsr_check(n->groups[g]);
        store_check(n->config.store, g);
        const struct node_queue *q = &n->queues[g];
        for (uint64_t r = q->first; r < q->next; r++)
            if (q->slots[r & (q->capacity - 1)].op != NULL) waiting++;
    }
    DUN_ASSERT(waiting == n->pending_count);
}
