/* cluster/peers/contact.c: the other replicas: their addresses, boots, ids and packets.
 * Why apart from vsr: whether a packet counts, and under which id, is decided here, once, before any
 * group sees a frame.
 * (1) A frame reaches a group only if it comes from the newest boot known of its
 *     sender and was sent to our present boot.
 * (2) When a newer boot or another id of a peer becomes known, every group discards the votes and
 *     acknowledgements of the older one.
 * (3) A voter is in contact with us if it lately answered a packet that we had sent lately
 *     (echo_ms). A link that works in one direction is no contact. Neither are packets that were on
 *     their way while one of us was suspended.
 * (4) Before we give a voter up, we wait for a few of its worst round trips, and count only the time
 *     in which we ran. So peers that are all slow do not depose each other. */
#include "cluster/node_internal.h"

#include "base/assert.h"

static void reset_groups(struct node *n, uint32_t slot)
{
    node_touch_all(n);
    for (uint32_t g = 0; g < n->config.group_count; g++)
        vsr_peer_reset(n->groups[g], slot);
}

/* Times and byte counts hold between two boots. */
static void reset_link(struct node *n, uint32_t slot)
{
    struct vsr_shared *shared = &n->shared;
    struct node_peer *p = &n->peers[slot];
    p->heard_ms = p->hears = p->reaches = p->sent_ms = p->echo_ms = 0;
    p->trip_ms = p->trip_past_ms = 0;
    p->hello_due = true;
    shared->fresh[slot] = shared->usable[slot] = false;
    shared->answering &= ~replica_bit(slot);
    shared->reaches[slot] = 0;
    outbox_clear(&shared->outbox, slot);
    /* The peer may still know what we sent before its slot was freed. A lower count would never be
     * acknowledged. */
    struct flow *flow = &shared->outbox.flows[slot];
    if (flow->sent > n->sent_max) n->sent_max = flow->sent;
    *flow = (struct flow){.sent = n->sent_max};
    flow_lost(flow);
}

static void reset_peer(struct node *n, uint32_t slot)
{
    reset_link(n, slot);
    reset_groups(n, slot);
}

void node_peer_set_unupgraded(struct node *n, uint32_t slot, bool unupgraded)
{
    struct node_peer *p = &n->peers[slot];
    if (p->unupgraded == unupgraded) return;
    p->unupgraded = unupgraded;
    p->absence = unupgraded ? "other_version" : "no_replication";
    n->survey_due = true;
    if (node_unupgraded_shuns(n, slot)) reset_peer(n, slot);
}

static void set_boot(struct node *n, uint32_t slot, uint64_t boot)
{
    n->shared.boots[slot] = boot;
    n->peers[slot].order = 0;
    n->shared.replicas.ids[slot] = (struct dun_id){0, 0};
    node_peer_set_unupgraded(n, slot, false);
    reset_peer(n, slot);
}

void node_peer_clear(struct node *n, uint32_t slot)
{
    set_boot(n, slot, 0);
}

void node_peer_boot(struct node *n, uint32_t slot, uint64_t boot)
{
    DUN_ASSERT(slot < n->shared.replicas.count);
    struct vsr_shared *shared = &n->shared;
    if (boot <= shared->boots[slot] || boot >= WIRE_BOOT_MAX) return;
    if (slot == shared->replicas.self) {
        node_peer_outlived(n, boot);
        return;
    }
    set_boot(n, slot, boot);
}

/* A peer without groups has no promises to keep, and simply starts again. */
void node_peer_outlived(struct node *n, uint64_t boot)
{
    uint64_t *known = n->state.has_history ? &n->outlived : &n->out.outlived_boot;
    if (boot > *known) *known = boot;
}

void node_peer_start_gossip_again(struct node *n, uint64_t known_boot)
{
    struct vsr_shared *shared = &n->shared;
    uint64_t boot = node_boot_next(known_boot, shared->wall_ms, dun_prng_next(&shared->prng));
    n->out.packet_count = 0;
    n->out.new_boot = n->config.boot = shared->boots[shared->replicas.self] = boot;
    swim_start_again(&n->swim, boot); /* a newcomer first asks whether its namesake lives */
    for (uint32_t i = 0; i < shared->replicas.count; i++)
        if (i != shared->replicas.self) reset_link(n, i);
}

void node_peer_new_boot(struct node *n)
{
    node_peer_start_gossip_again(n, n->outlived);
    dun_log(n->config.log, DUN_LOG_WARN, "boot_outlived name=%s known=%llu new=%llu", n->name,
            (unsigned long long)n->outlived, (unsigned long long)n->config.boot);
    n->outlived = 0;
}

uint64_t node_boot_next(uint64_t known, uint64_t wall_ms, uint64_t chance)
{
    uint64_t first = wall_ms << WIRE_BOOT_CHANCE_BITS, count = 1u << WIRE_BOOT_CHANCE_BITS;
    if (first <= known) {
        first = known + 1;
        /* Skip a random number of ids: up to 17 minutes' worth, and only a part of what is left. */
        count = (uint64_t)1 << 32;
        if (count > (WIRE_BOOT_MAX - known) / 16) count = (WIRE_BOOT_MAX - known) / 16 + 1;
    }
    uint64_t boot = first + chance % count;
    return boot + (boot & 1);
}

/* ---- who is in contact ---- */

bool node_peer_heard(const struct node *n, uint32_t i)
{
    const struct vsr_shared *shared = &n->shared;
    DUN_ASSERT(i < REPLICA_SLOTS);
    for (uint32_t k = 0; k < shared->replicas.count; k++)
        if (shared->fresh[k] && (k == i || (shared->hears[k] >> i & 1) != 0)) return true;
    return false;
}

uint64_t node_peer_missing(const struct node *n)
{
    uint64_t slots = 0;
    for (uint32_t g = 0; g < n->config.group_count; g++)
        slots |= vsr_missing(n->groups[g], NODE_MISSING_MS);
    return slots;
}

bool node_peer_in_contact(const struct node *n, uint32_t i)
{
    DUN_ASSERT(i < REPLICA_SLOTS);
    DUN_ASSERT(i != n->shared.replicas.self);
    const struct node_peer *p = &n->peers[i];
    uint64_t at_ms = rules_contact_ms(p->echo_ms, p->heard_ms);
    return at_ms != 0 && n->shared.now_ms - at_ms < NODE_CONTACT_MS;
}

static uint64_t round_trip_ms(const struct node_peer *p)
{
    return p->trip_ms > p->trip_past_ms ? p->trip_ms : p->trip_past_ms;
}

/* Is @at_ms recent enough to count on a peer whose answers take @trip_ms? */
static bool lately(const struct node *n, uint64_t trip_ms, uint64_t at_ms, uint64_t least_ms)
{
    return at_ms != 0 && vsr_waited_ms(&n->shared, at_ms) < vsr_patience_ms(trip_ms, least_ms);
}

static bool answers(const struct node *n, const struct node_peer *p, uint64_t trip_ms)
{
    return lately(n, trip_ms, rules_contact_ms(p->echo_ms, p->heard_ms), NODE_CONTACT_MS);
}

static uint64_t beyond(uint64_t ms, uint64_t usual_ms)
{
    return ms > usual_ms ? ms - usual_ms : 0;
}

/* Call it before @p takes the header. The voter may have held our timestamp since its last packet,
 * which is no delay up to one heartbeat. An outage says nothing about the next answer, and must not
 * slow down the next failover. */
static void time_round_trip(const struct node *n, struct node_peer *p, const struct wire_header *h)
{
    const uint64_t heartbeat_ms = NODE_STATE_MS + NODE_TICK_IDLE_MS, now_ms = n->shared.now_ms;
    if (now_ms - p->trips_since_ms >= NODE_TRIPS_MS) {
        p->trip_past_ms = now_ms - p->trips_since_ms < 2 * NODE_TRIPS_MS ? p->trip_ms : 0;
        p->trip_ms = 0;
        p->trips_since_ms = now_ms;
    }
    if (!lately(n, round_trip_ms(p), p->heard_ms, NODE_FRESH_MS)) p->back_ms = now_ms;
    if (h->echo_ms <= p->echo_ms || h->echo_ms <= p->back_ms || h->echo_ms > now_ms) return;
    uint64_t held_ms = beyond(h->sent_ms, p->sent_ms);
    if (held_ms > heartbeat_ms) held_ms = heartbeat_ms;
    uint64_t trip_ms = beyond(vsr_waited_ms(&n->shared, h->echo_ms), held_ms);
    uint64_t late_ms = beyond(vsr_waited_ms(&n->shared, p->heard_ms), heartbeat_ms);
    if (late_ms > trip_ms) trip_ms = late_ms;
    if (trip_ms > p->trip_ms && trip_ms < VSR_PATIENCE_MS_MAX) p->trip_ms = trip_ms;
}

/* After a loss of packets TCP repeats them at ever longer intervals, even when the network has long
 * recovered. So a voter that we hear, but that does not answer us, gets a new connection. */
void node_peer_redial(struct node *n)
{
    uint64_t now_ms = n->shared.now_ms;
    for (uint32_t i = 0; i < n->shared.replicas.count; i++) {
        struct node_peer *p = &n->peers[i];
        if (i == n->shared.replicas.self || !n->shared.fresh[i] ||
            lately(n, round_trip_ms(p), p->echo_ms, NODE_FRESH_MS)) {
            p->unanswered_ms = 0;
        } else if (p->unanswered_ms == 0) {
            p->unanswered_ms = now_ms;
        } else if (vsr_waited_ms(&n->shared, p->unanswered_ms) >= NODE_REDIAL_MS) {
            p->unanswered_ms = now_ms;
            node_out_forget(n, p->addr);
        }
    }
}

/* The round trip within which the quickest majority answers. UINT64_MAX: none is in contact. */
static uint64_t majority_trip_ms(const struct node *n)
{
    uint64_t trips_ms[DUN_VOTERS_MAX];
    uint32_t count = 0;
    for (uint32_t i = 0; i < n->shared.replicas.count; i++) {
        bool self = i == n->shared.replicas.self;
        uint64_t trip_ms = self ? 0 : round_trip_ms(&n->peers[i]);
        if (!replica_in(n->voter_slots, i) || (!self && !answers(n, &n->peers[i], trip_ms)))
            continue;
        DUN_ASSERT(count < DUN_VOTERS_MAX);
        uint32_t at = count++;
        for (; at > 0 && trips_ms[at - 1] > trip_ms; at--)
            trips_ms[at] = trips_ms[at - 1];
        trips_ms[at] = trip_ms;
    }
    return count > n->voters.count / 2 ? trips_ms[n->voters.count / 2] : UINT64_MAX;
}

/* May @p lead groups, as far as its answers tell? */
static bool keeps_up(const struct node *n, const struct node_peer *p, uint64_t majority_ms)
{
    uint64_t trip_ms = rules_trusted_trip_ms(round_trip_ms(p), majority_ms);
    return answers(n, p, trip_ms) &&
           lately(n, trip_ms, p->heard_ms, p->suspect ? NODE_SUSPECT_MS : NODE_FRESH_MS);
}

void node_peer_refresh(struct node *n)
{
    struct vsr_shared *shared = &n->shared;
    uint32_t heard = replica_in(n->voter_slots, shared->replicas.self), prompt = heard;
    uint64_t reaches = 0, majority_ms = majority_trip_ms(n);
    shared->round_trip_ms = shared->answering = 0;
    for (uint32_t i = 0; i < shared->replicas.count; i++) {
        const struct node_peer *p = &n->peers[i];
        if (i == shared->replicas.self) continue;
        shared->fresh[i] = lately(n, round_trip_ms(p), p->heard_ms, NODE_FRESH_MS);
        shared->hears[i] = p->hears;
        bool contact = answers(n, p, round_trip_ms(p));
        shared->reaches[i] = shared->fresh[i] ? p->reaches : 0;
        shared->usable[i] =
            keeps_up(n, p, majority_ms) && !p->link_lost && (shared->reaches[i] >> i & 1) != 0;
        reaches |= (uint64_t)shared->usable[i] << i;
        if (contact && shared->fresh[i] && !dun_id_is_none(shared->replicas.ids[i]))
            shared->answering |= replica_bit(i);
        if (!replica_in(n->voter_slots, i)) continue;
        heard += contact;
        prompt += node_peer_in_contact(n, i);
        if (shared->usable[i] && round_trip_ms(p) > shared->round_trip_ms)
            shared->round_trip_ms = round_trip_ms(p);
    }
    shared->contact = heard > n->voters.count / 2;
    n->contact = prompt > n->voters.count / 2;
    shared->reaches[shared->replicas.self] = reaches | (uint64_t)shared->contact
                                                           << shared->replicas.self;
}

void node_peer_foreign(struct node *n, const char *name)
{
    uint32_t i = replicas_find(&n->shared.replicas, name);
    if (i == REPLICA_NONE) return;
    n->peers[i].absence = "other_version";
    struct dun_slice theirs = node_meta_version_of(n, name);
    node_warn(n, &n->peers[i].warned,
              "version_mismatch peer=%s ours=%s why=\"its packets have another format\" "
              "remedy=\"install the same dunlind on all peers\" theirs=%.*s",
              name, n->config.version, (int)theirs.len, (const char *)theirs.data);
}

void node_peer_link_lost(struct node *n, const char *addr)
{
    for (uint32_t i = 0; i < n->shared.replicas.count; i++) {
        struct node_peer *p = &n->peers[i];
        if (i == n->shared.replicas.self || strcmp(p->addr, addr) != 0) continue;
        flow_lost(&n->shared.outbox.flows[i]);
        p->link_lost = true;
        p->lost_ms = n->shared.now_ms;
        p->hello_due = true;
        dun_log(n->config.log, DUN_LOG_INFO, "link_lost peer=%s addr=%s",
                n->shared.replicas.names[i], addr);
    }
}

static void write_header(struct node *n, struct dun_buf *b, uint32_t to)
{
    DUN_ASSERT(to < n->shared.replicas.count);
    DUN_ASSERT(to != n->shared.replicas.self);
    const struct vsr_shared *shared = &n->shared;
    struct flow *flow = &n->shared.outbox.flows[to];
    struct wire_header h = {.group_count = n->config.group_count,
                            .flags = WIRE_UPGRADED | (shared->contact ? WIRE_CONTACT : 0u) |
                                     (replica_in(n->wanted, to) ? WIRE_WANTED : 0u),
                            .id = shared->replicas.ids[shared->replicas.self],
                            .wall_ms = shared->wall_ms,
                            .sent_ms = shared->now_ms,
                            .echo_ms = n->peers[to].sent_ms,
                            .to_boot = shared->boots[to],
                            .order = ++n->packet_order,
                            .sent_bytes = flow->sent,
                            .taken_bytes = flow->received};
    flow->reported = flow->received;
    for (uint32_t i = 0; i < shared->replicas.count; i++)
        if (shared->fresh[i] || shared->usable[i])
            h.heard[h.heard_count++] = shared->replicas.tags[i] << 1 | shared->usable[i];
    b->len = 0;
    wire_write_header(b, &h);
}

/* Peers whose files list different voters must not found a cluster together. Once there is one, no
 * list counts. */
static bool lists_differ(const struct node *n, const struct node_peer *p)
{
    return p->cluster_hash != n->cluster_hash && p->cluster_hash != 0 && n->cluster_hash != 0 &&
           !p->has_history && !n->shared.has_view;
}

static void send_frames(struct node *n, uint32_t to, struct dun_slice frames)
{
    DUN_ASSERT(to != n->shared.replicas.self);
    const struct node_peer *p = &n->peers[to];
    n->shared.outbox.flows[to].sent += frames.len;
    if (p->addr[0] == '\0' || !swim_joined(n->swim)) return;
    if (lists_differ(n, p) || node_unupgraded_shuns(n, to)) return;
    write_header(n, &n->scratch, to);
    node_out_packet(n, NODE_REPLICATION, p->addr, n->shared.replicas.names[to],
                    dun_buf_view(&n->scratch), frames);
}

void node_peer_flush_cuts(struct node *n)
{
    struct outbox *o = &n->shared.outbox;
    for (uint32_t i = 0; i < o->cut_count; i++)
        send_frames(n, o->cuts[i].to, outbox_cut_frames(o, i));
    outbox_cuts_done(o);
}

void node_peer_flush_all(struct node *n)
{
    DUN_ASSERT(n->shared.outbox.cut_count == 0);
    struct outbox *o = &n->shared.outbox;
    for (uint32_t i = 0; i < n->shared.replicas.count; i++) {
        struct node_peer *p = &n->peers[i];
        if (i == n->shared.replicas.self) continue;
        if (p->hello_due && n->shared.now_ms - p->hello_ms >= NODE_TICK_MS) {
            p->hello_due = false;
            p->hello_ms = n->shared.now_ms;
            wire_write_hello(outbox_frames(o, i));
        }
        if (o->frames[i].len == 0 && !flow_owes(&o->flows[i])) continue;
        send_frames(n, i, dun_buf_view(&o->frames[i]));
        outbox_clear(o, i);
    }
}

/* ---- incoming ---- */

/* Peers at rest fall into step: one that is woken by a STATE sends its own early. */
static void join_heartbeat(struct node *n)
{
    uint64_t now_ms = n->shared.now_ms;
    if (now_ms - n->active_ms >= NODE_REST_MS && n->state_ms < now_ms + NODE_STATE_MS / 2)
        n->tick_ms = n->state_ms = now_ms;
}

static void frame_for_group(struct node *n, uint32_t from, struct wire_frame *f, dun_err *e)
{
    DUN_ASSERT(from != n->shared.replicas.self);
    if (f->group >= n->config.group_count) {
        *e = DUN_E_MALFORMED;
        return;
    }
    node_touch(n, f->group);
    if (f->type != WIRE_STATE) n->active_ms = n->shared.now_ms;
    join_heartbeat(n);
    switch (f->type) {
    case WIRE_FORWARD: node_take_forwarded(n, from, f); return;
    case WIRE_REFUSE: node_edge_refused(n, f); return;
    case WIRE_STATE:
    case WIRE_ROSTER:
    case WIRE_PROPOSAL:
    case WIRE_PREPARE:
    case WIRE_PREPARE_OK:
    case WIRE_COMMIT:
    case WIRE_GET_STATE:
    case WIRE_NEW_STATE:
    case WIRE_CHUNK:
    case WIRE_CHUNK_OK:
        *e = vsr_recv(n->groups[f->group], from, f);
        node_drain(n);
        return;
    case WIRE_HELLO:
    case WIRE_WISH:
    case WIRE_CAST: break;
    }
    DUN_UNREACHABLE();
}

/* A peer keeps its boot when it drops its groups, and takes a new id. false: this is the old one. */
static bool take_id(struct node *n, uint32_t from, struct dun_id id, uint64_t order)
{
    struct node_peer *p = &n->peers[from];
    struct dun_id known = n->shared.replicas.ids[from];
    bool newest = order >= p->order;
    if (newest) p->order = order;
    if (dun_id_equal(id, known)) return true;
    if (!newest) return false;
    n->shared.replicas.ids[from] = id;
    if (!dun_id_is_none(known)) reset_groups(n, from);
    for (uint32_t g = 0; g < n->config.group_count; g++)
        vsr_members_match(n->groups[g]);
    return true;
}

static dun_err frames(struct node *n, uint32_t from, uint64_t order, struct mp_reader *r)
{
    for (;;) {
        struct wire_frame *f = &n->frame;
        dun_err e = wire_read_frame(r, f);
        if (e == DUN_E_MORE) return DUN_OK;
        if (e != DUN_OK) return e;
        f->order = order;
        if (node_unupgraded_frame(f)) {
            node_peer_set_unupgraded(n, from, true);
            if (node_unupgraded_shuns(n, from)) return DUN_E_STALE;
        } else if (f->type == WIRE_HELLO) {
            node_touch_all(n);
            for (uint32_t g = 0; g < n->config.group_count; g++)
                vsr_announce(n->groups[g]);
        } else if (f->type == WIRE_CAST) {
            node_out_cast(n, n->shared.replicas.names[from], f->bytes, EDGE_HOP_NONE);
        } else if (f->type == WIRE_WISH) {
            node_change_heard(n, from, f);
        } else {
            frame_for_group(n, from, f, &e);
        }
        if (e != DUN_OK) return e;
    }
}

static void compare_clocks(const struct node *n, struct node_peer *p, uint64_t wall_ms)
{
    int64_t skew_ms = (int64_t)(wall_ms - n->shared.wall_ms);
    bool first = p->skew_since_ms == 0;
    if (first || n->shared.now_ms - p->skew_since_ms >= NODE_SKEW_MS) {
        p->skew_past_ms = first ? skew_ms : p->skew_ms;
        p->skew_ms = skew_ms;
        p->skew_since_ms = node_stamp(n);
    }
    if (skew_ms > p->skew_ms) p->skew_ms = skew_ms;
}

/* Takes what a header says of its sender. An error means that the packet does not count. */
static dun_err read_header(struct node *n, uint32_t from, uint64_t from_boot,
                           const struct wire_header *h)
{
    struct vsr_shared *shared = &n->shared;
    struct node_peer *p = &n->peers[from];
    if (h->group_count != n->config.group_count) {
        p->absence = "other_voters";
        node_warn(n, &p->warned,
                  "cluster_mismatch peer=%s why=\"it has another number of groups\" remedy=\"give "
                  "all peers the same\"",
                  shared->replicas.names[from]);
        return DUN_E_CONFLICT;
    }
    if (lists_differ(n, p)) return DUN_E_CONFLICT;
    node_peer_boot(n, from, from_boot);
    if (from_boot != shared->boots[from] || !take_id(n, from, h->id, h->order)) return DUN_E_STALE;
    if ((h->flags & WIRE_UPGRADED) != 0) node_peer_set_unupgraded(n, from, false);
    if (node_unupgraded_shuns(n, from)) return DUN_E_STALE;
    /* Release 0.2.0 may hold an odd number for a voter that it was told to forget. */
    if (h->to_boot % 2 == 0) node_peer_boot(n, shared->replicas.self, h->to_boot);
    if ((h->flags & WIRE_WANTED) != 0) n->wanted_ms = node_stamp(n);
    return DUN_OK;
}

/* Turns the peers that the header names into our slots. */
static void read_heard(struct node *n, uint32_t from, const struct wire_header *h)
{
    const struct replicas *r = &n->shared.replicas;
    struct node_peer *p = &n->peers[from];
    p->hears = replica_bit(from);
    p->reaches = (h->flags & WIRE_CONTACT) != 0 ? replica_bit(from) : 0;
    for (uint32_t k = 0; k < h->heard_count; k++) {
        for (uint32_t i = 0; i < r->count; i++) {
            if (r->tags[i] != h->heard[k] >> 1) continue;
            p->hears |= replica_bit(i);
            if ((h->heard[k] & WIRE_HEARD_REACHED) != 0) p->reaches |= replica_bit(i);
        }
    }
}

/* A voter without seeds hears its old cluster here before the gossip finds it. */
static void note_claim(struct node *n, struct dun_slice packet)
{
    struct mp_reader r = mp_reader(packet);
    struct wire_header h;
    if (wire_read_header(&r, &h) == DUN_OK && (h.flags & WIRE_WANTED) != 0)
        n->claimed_ms = node_stamp(n);
}

dun_err node_peer_packet(struct node *n, const char *from_name, uint64_t from_boot,
                         struct dun_slice bytes)
{
    struct vsr_shared *shared = &n->shared;
    uint32_t from = node_members_slot(n, from_name);
    if (from == REPLICA_NONE) note_claim(n, bytes);
    if (from == REPLICA_NONE || from == shared->replicas.self) return DUN_E_DENIED;
    struct node_peer *p = &n->peers[from];
    struct mp_reader r = mp_reader(bytes);
    struct wire_header h;
    dun_err e = wire_read_header(&r, &h);
    if (e == DUN_E_VERSION) node_peer_foreign(n, from_name);
    if (e == DUN_E_STALE) {
        node_peer_boot(n, from, from_boot);
        p->hello_due = true; /* the header of our hello ends its use of the retired version */
    }
    if (e == DUN_OK) e = read_header(n, from, from_boot, &h);
    if (e != DUN_OK) return e;
    if (h.to_boot != shared->boots[shared->replicas.self]) {
        p->hello_due = true; /* it does not know our boot; the header of our hello says it */
        return DUN_OK;
    }
    time_round_trip(n, p, &h);
    p->heard_ms = node_stamp(n);
    /* A packet that arrives so soon may have been on its way when the link broke. It does not show
     * that the peer lives. */
    if (n->shared.now_ms - p->lost_ms > NODE_LINK_ECHO_MS) p->link_lost = false;
    shared->majority = (h.flags & WIRE_CONTACT) != 0;
    if (h.sent_ms >= p->sent_ms) { /* no newer packet has overtaken this one */
        p->sent_ms = h.sent_ms;
        read_heard(n, from, &h);
    }
    struct flow *flow = &shared->outbox.flows[from];
    if (h.sent_bytes > flow->received) flow->received = h.sent_bytes;
    /* We have had a slot for this boot before, and it has kept counting. */
    if (h.taken_bytes > flow->sent) {
        flow->sent = h.taken_bytes;
        flow_lost(flow);
    }
    flow_took(flow, shared->now_ms, h.taken_bytes);
    shared->echo_ms = h.echo_ms <= shared->now_ms ? h.echo_ms : 0;
    if (shared->echo_ms > p->echo_ms) p->echo_ms = shared->echo_ms;
    compare_clocks(n, p, h.wall_ms);
    node_peer_refresh(n);
    return frames(n, from, h.order, &r);
}
