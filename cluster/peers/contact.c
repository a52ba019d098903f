/* cluster/peers/contact.c: tracks each replica's boot and id, and which replicas we can rely on. */
#include "cluster/peers/peers.h"

#include "base/assert.h"
#include "cluster/rules.h"
#include "cluster/schedule.h"

#include <stdio.h>

enum {
    CONTACT_SKEW_MS = 10000,  /* a sample of clock skew is kept for one or two such periods */
    CONTACT_TRIPS_MS = 30000, /* timeouts use the worst round trip of the last two such periods */
    /* A packet that arrives this soon after a link broke may have been sent before the break, so it
     * does not show that its sender lives. */
    CONTACT_LINK_ECHO_MS = 50,
};

static void reset_groups(struct peers *peers, uint32_t slot)
{
    groups_touch_all(peers->groups);
    for (uint32_t g = 0; g < peers->groups->count; g++)
        vsr_peer_reset(peers->groups->at[g], slot);
}

/* A link's timestamps and byte counts are valid only until either side has a new boot. */
static void reset_link(struct peers *peers, uint32_t slot)
{
    DUN_ASSERT(slot != peers->shared->replicas.self);
    struct vsr_shared *shared = peers->shared;
    struct contact *p = &peers->contacts[slot];
    p->heard_ms = p->hears = p->reaches = p->sent_ms = p->echo_ms = 0;
    p->trip_ms = p->trip_past_ms = p->trip_early_ms = 0;
    p->hello_due = true;
    shared->fresh[slot] = shared->usable[slot] = false;
    shared->answering &= ~replica_bit(slot);
    shared->reaches[slot] = 0;
    outbox_clear(&shared->outbox, slot);
    /* Start the count of sent bytes at the highest value that any link has reached. The other peer
     * may remember our count from before we freed its slot, and never acknowledges a lower one. */
    struct flow *flow = &shared->outbox.flows[slot];
    if (flow->sent > peers->sent_max) peers->sent_max = flow->sent;
    *flow = (struct flow){.sent = peers->sent_max};
    flow_lost(flow);
}

static void reset_peer(struct peers *peers, uint32_t slot)
{
    reset_link(peers, slot);
    reset_groups(peers, slot);
}

void contact_reset(struct peers *peers, uint32_t slot, uint64_t boot)
{
    peers->shared->boots[slot] = boot;
    peers->shared->walls.known &= ~replica_bit(slot);
    peers->contacts[slot].order = 0;
    peers->shared->replicas.ids[slot] = (struct dun_id){0, 0};
    reset_peer(peers, slot);
}

void contact_set_boot(struct peers *peers, uint32_t slot, uint64_t boot)
{
    DUN_ASSERT(slot < peers->shared->replicas.count);
    struct vsr_shared *shared = peers->shared;
    if (boot <= shared->boots[slot] || boot >= WIRE_BOOT_MAX) return;
    if (slot == shared->replicas.self)
        contact_note_superseded(peers, boot);
    else
        contact_reset(peers, slot, boot);
}

/* The id can change within one boot: a peer that drops its groups takes a new id. */
bool contact_set_id(struct peers *peers, uint32_t slot, struct dun_id id, uint64_t order)
{
    DUN_ASSERT(slot != peers->shared->replicas.self);
    struct contact *p = &peers->contacts[slot];
    struct dun_id known = peers->shared->replicas.ids[slot];
    bool newest = order >= p->order;
    if (newest) p->order = order;
    if (dun_id_equal(id, known)) return true;
    if (!newest) return false;
    peers->shared->replicas.ids[slot] = id;
    if (!dun_id_is_none(known)) reset_groups(peers, slot);
    for (uint32_t g = 0; g < peers->groups->count; g++)
        vsr_members_match(peers->groups->at[g]);
    return true;
}

/* Other peers have recorded @boot for us, which is above our boot id. If we hold a group's state,
 * we take a still higher boot id at the next flush. Otherwise we ask to be created again. */
void contact_note_superseded(struct peers *peers, uint64_t boot)
{
    DUN_ASSERT(boot < WIRE_BOOT_MAX);
    uint64_t *known = peers->local->state.has_history ? &peers->superseding_boot
                                                      : &peers->effects->out.outlived_boot;
    if (boot > *known) *known = boot;
}

void contact_restart_gossip(struct peers *peers, uint64_t known_boot)
{
    struct vsr_shared *shared = peers->shared;
    uint64_t boot = node_boot_next(known_boot, shared->wall_ms, dun_prng_next(&shared->prng));
    peers->effects->out.packet_count = 0;
    peers->effects->out.new_boot = peers->local->config.boot =
        shared->boots[shared->replicas.self] = boot;
    /* Before it joins, the new SWIM instance checks whether another live peer has our name. */
    swim_start_again(&peers->swim, boot);
    for (uint32_t i = 0; i < shared->replicas.count; i++)
        if (i != shared->replicas.self) reset_link(peers, i);
}

void contact_take_new_boot(struct peers *peers)
{
    DUN_ASSERT(peers->superseding_boot != 0);
    contact_restart_gossip(peers, peers->superseding_boot);
    dun_log(peers->shared->log, DUN_LOG_WARN, "boot_outlived name=%s known=%llu new=%llu",
            peers->local->name, (unsigned long long)peers->superseding_boot,
            (unsigned long long)peers->local->config.boot);
    peers->superseding_boot = 0;
}

/* ---- who is in contact ---- */

bool contact_is_heard(const struct peers *peers, uint32_t slot)
{
    const struct vsr_shared *shared = peers->shared;
    DUN_ASSERT(slot < REPLICA_SLOTS);
    for (uint32_t k = 0; k < shared->replicas.count; k++)
        if (shared->fresh[k] && (k == slot || (shared->hears[k] >> slot & 1) != 0)) return true;
    return false;
}

bool contact_is_mutual(const struct peers *peers, uint32_t slot)
{
    DUN_ASSERT(slot < REPLICA_SLOTS);
    if (slot == peers->shared->replicas.self) return true;
    const struct contact *p = &peers->contacts[slot];
    uint64_t at_ms = rules_contact_ms(p->echo_ms, p->heard_ms);
    return at_ms != 0 && peers->shared->now_ms - at_ms < CONTACT_LOST_MS;
}

static uint64_t settled_trip_ms(const struct contact *p)
{
    return p->trip_ms > p->trip_past_ms ? p->trip_ms : p->trip_past_ms;
}

static uint64_t round_trip_ms(const struct contact *p)
{
    return p->trip_early_ms > settled_trip_ms(p) ? p->trip_early_ms : settled_trip_ms(p);
}

static bool is_recent(const struct peers *peers, uint64_t trip_ms, uint64_t at_ms,
                      uint64_t least_ms)
{
    return at_ms != 0 && vsr_waited_ms(peers->shared, at_ms) < vsr_patience_ms(trip_ms, least_ms);
}

static bool echoes(const struct peers *peers, const struct contact *p, uint64_t trip_ms)
{
    return is_recent(peers, trip_ms, rules_contact_ms(p->echo_ms, p->heard_ms), CONTACT_LOST_MS);
}

static uint64_t beyond(uint64_t ms, uint64_t usual_ms)
{
    return ms > usual_ms ? ms - usual_ms : 0;
}

/* Call this before @p is updated from @h. The sender may have held our timestamp until its next
 * heartbeat, so that wait is subtracted. A round trip that spans an outage is ignored, because it
 * would lengthen the timeouts and so delay the next failover. Just after an outage, TCP may
 * still be waiting to retransmit, so a round trip that begins then counts only until the next. */
static void time_round_trip(const struct peers *peers, struct contact *p,
                            const struct wire_header *h)
{
    const uint64_t heartbeat_ms = NODE_HEARTBEAT_MS + NODE_TICK_IDLE_MS,
                   now_ms = peers->shared->now_ms;
    if (now_ms - p->trips_since_ms >= CONTACT_TRIPS_MS) {
        p->trip_past_ms = now_ms - p->trips_since_ms < 2 * CONTACT_TRIPS_MS ? p->trip_ms : 0;
        p->trip_ms = 0;
        p->trips_since_ms = now_ms;
    }
    if (!is_recent(peers, settled_trip_ms(p), p->heard_ms, CONTACT_FRESH_MS)) p->back_ms = now_ms;
    if (h->echo_ms <= p->echo_ms || h->echo_ms <= p->back_ms || h->echo_ms > now_ms) return;
    uint64_t held_ms = beyond(h->sent_ms, p->sent_ms);
    if (held_ms > heartbeat_ms) held_ms = heartbeat_ms;
    uint64_t trip_ms = beyond(vsr_waited_ms(peers->shared, h->echo_ms), held_ms);
    uint64_t late_ms = beyond(vsr_waited_ms(peers->shared, p->heard_ms), heartbeat_ms);
    if (late_ms > trip_ms) trip_ms = late_ms;
    if (trip_ms >= VSR_PATIENCE_MS_MAX) return;
    bool early = h->echo_ms < p->back_ms + CONTACT_REDIAL_MS;
    p->trip_early_ms = early ? trip_ms : 0;
    if (!early && trip_ms > p->trip_ms) p->trip_ms = trip_ms;
}

/* After packet loss, TCP retransmits at ever longer intervals, even when the network has recovered.
 * A firewall or a proxy may also have forgotten the connection. So we replace our connection to a
 * replica that echoes none of our packets. */
void contact_redial(struct peers *peers)
{
    uint64_t now_ms = peers->shared->now_ms;
    for (uint32_t i = 0; i < peers->shared->replicas.count; i++) {
        struct contact *p = &peers->contacts[i];
        if (i == peers->shared->replicas.self || p->addr[0] == '\0' ||
            (!peers->shared->fresh[i] && !RULE(REDIALS_UNHEARD)) ||
            is_recent(peers, round_trip_ms(p), p->echo_ms, CONTACT_FRESH_MS)) {
            p->unanswered_ms = 0;
        } else if (p->unanswered_ms == 0) {
            p->unanswered_ms = now_ms;
        } else if (vsr_waited_ms(peers->shared, p->unanswered_ms) >= CONTACT_REDIAL_MS) {
            p->unanswered_ms = now_ms;
            effects_redial(peers->effects, p->addr);
        }
    }
}

/* Returns how soon a majority of the voters can reply, or UINT64_MAX if too few are in contact. */
static uint64_t majority_trip_ms(const struct peers *peers)
{
    uint64_t trips_ms[DUN_VOTERS_MAX];
    uint32_t count = 0;
    for (uint32_t i = 0; i < peers->shared->replicas.count; i++) {
        bool self = i == peers->shared->replicas.self;
        uint64_t trip_ms = self ? 0 : round_trip_ms(&peers->contacts[i]);
        if (!replica_in(peers->groups->voter_slots, i) ||
            (!self && !echoes(peers, &peers->contacts[i], trip_ms)))
            continue;
        DUN_ASSERT(count < DUN_VOTERS_MAX);
        uint32_t at = count++;
        for (; at > 0 && trips_ms[at - 1] > trip_ms; at--)
            trips_ms[at] = trips_ms[at - 1];
        trips_ms[at] = trip_ms;
    }
    return count > peers->groups->voters.count / 2 ? trips_ms[peers->groups->voters.count / 2]
                                                   : UINT64_MAX;
}

/* Returns true if @p responds quickly enough to be a primary. */
static bool keeps_up(const struct peers *peers, const struct contact *p, uint64_t majority_ms)
{
    uint64_t trip_ms = rules_trusted_trip_ms(round_trip_ms(p), majority_ms);
    return echoes(peers, p, trip_ms) &&
           is_recent(peers, trip_ms, p->heard_ms,
                     p->suspect ? CONTACT_SUSPECT_MS : CONTACT_FRESH_MS);
}

static void refresh_awaited(struct peers *peers)
{
    struct vsr_shared *shared = peers->shared;
    shared->awaited = 0;
    if (shared->contact && peers->first_contact_ms == 0)
        peers->first_contact_ms = groups_stamp(peers->groups);
    if (!RULE(AWAITS_UNMET_PRIMARY) ||
        !is_recent(peers, 0, peers->first_contact_ms, CONTACT_FRESH_MS))
        return;
    for (uint32_t i = 0; i < shared->replicas.count; i++)
        if (i != shared->replicas.self && !shared->usable[i] && !peers->contacts[i].link_lost &&
            contact_is_heard(peers, i))
            shared->awaited |= replica_bit(i);
}

void contact_refresh(struct peers *peers)
{
    struct vsr_shared *shared = peers->shared;
    uint32_t heard = groups_self_votes(peers->groups), prompt = heard;
    uint64_t reaches = 0, majority_ms = majority_trip_ms(peers);
    shared->round_trip_ms = shared->answering = shared->broken = 0;
    shared->together = peers->local->config.wants_together;
    for (uint32_t i = 0; i < shared->replicas.count; i++) {
        const struct contact *p = &peers->contacts[i];
        if (i == shared->replicas.self) continue;
        shared->fresh[i] = is_recent(peers, round_trip_ms(p), p->heard_ms, CONTACT_FRESH_MS);
        shared->hears[i] = p->hears;
        bool contact = echoes(peers, p, round_trip_ms(p));
        shared->reaches[i] = shared->fresh[i] ? p->reaches : 0;
        shared->usable[i] =
            keeps_up(peers, p, majority_ms) && !p->link_lost && (shared->reaches[i] >> i & 1) != 0;
        reaches |= (uint64_t)shared->usable[i] << i;
        if (p->link_lost) shared->broken |= replica_bit(i);
        if (contact && shared->fresh[i] && !dun_id_is_none(shared->replicas.ids[i]))
            shared->answering |= replica_bit(i);
        if (shared->fresh[i] && replica_in(peers->groups->member_slots, i))
            shared->together &= p->wants_together || !RULE(TOGETHER_NEEDS_ALL);
        replica_put(&peers->mutual, i, contact_is_mutual(peers, i));
        if (!replica_in(peers->groups->voter_slots, i)) continue;
        heard += contact;
        prompt += replica_in(peers->mutual, i);
        if (shared->usable[i] && round_trip_ms(p) > shared->round_trip_ms)
            shared->round_trip_ms = round_trip_ms(p);
    }
    shared->contact = heard > peers->groups->voters.count / 2;
    peers->hears_majority = prompt > peers->groups->voters.count / 2;
    peers->hears_all = prompt == peers->groups->voters.count;
    shared->reaches[shared->replicas.self] = reaches | (uint64_t)shared->contact
                                                           << shared->replicas.self;
    refresh_awaited(peers);
}

void contact_note_other_version(struct peers *peers, const char *name)
{
    uint32_t i = replicas_find(&peers->shared->replicas, name);
    struct dun_log_throttle *warned = &peers->contacts[i].warned;
    if (i != REPLICA_NONE) {
        peers->contacts[i].absence = "other_version";
    } else if (role_reads_cache(peers->role)) {
        (void)snprintf(peers->unreadable, sizeof peers->unreadable, "%s", name);
        peers->unreadable_ms = peers->shared->now_ms;
        warned = &peers->unreadable_warned;
    } else {
        return;
    }
    struct dun_slice theirs = gossip_version_of(peers, name);
    if (!dun_log_due(warned, peers->shared->now_ms, CONTACT_WARN_MS)) return;
    dun_log(peers->shared->log, DUN_LOG_ERROR,
            "version_mismatch peer=%s ours=%s why=\"its packets have another format\" "
            "remedy=\"install the same dunlind on all peers\" theirs=%.*s",
            name, peers->local->config.version, (int)theirs.len, (const char *)theirs.data);
}

void contact_link_lost(struct peers *peers, const char *addr)
{
    for (uint32_t i = 0; i < peers->shared->replicas.count; i++) {
        struct contact *p = &peers->contacts[i];
        if (i == peers->shared->replicas.self || strcmp(p->addr, addr) != 0) continue;
        flow_lost(&peers->shared->outbox.flows[i]);
        p->link_lost = true;
        p->lost_ms = peers->shared->now_ms;
        p->hello_due = true;
        dun_log(peers->shared->log, DUN_LOG_INFO, "link_lost peer=%s addr=%s",
                peers->shared->replicas.names[i], addr);
    }
}

/* ---- what a header says about its sender ---- */

static void compare_clocks(const struct peers *peers, struct contact *p, uint64_t wall_ms)
{
    int64_t skew_ms = (int64_t)(wall_ms - peers->shared->wall_ms);
    bool first = p->skew_since_ms == 0;
    if (first || peers->shared->now_ms - p->skew_since_ms >= CONTACT_SKEW_MS) {
        p->skew_past_ms = first ? skew_ms : p->skew_ms;
        p->skew_ms = skew_ms;
        p->skew_since_ms = groups_stamp(peers->groups);
    }
    if (skew_ms > p->skew_ms) p->skew_ms = skew_ms;
}

static void read_heard(struct peers *peers, uint32_t from, const struct wire_header *h)
{
    const struct replicas *r = &peers->shared->replicas;
    struct contact *p = &peers->contacts[from];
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

void contact_note_header(struct peers *peers, uint32_t from, const struct wire_header *h)
{
    struct vsr_shared *shared = peers->shared;
    struct contact *p = &peers->contacts[from];
    DUN_ASSERT(from != shared->replicas.self);
    DUN_ASSERT(h->to_boot == shared->boots[shared->replicas.self]);
    time_round_trip(peers, p, h);
    p->heard_ms = groups_stamp(peers->groups);
    if (peers->shared->now_ms - p->lost_ms > CONTACT_LINK_ECHO_MS) p->link_lost = false;
    shared->majority = (h->flags & WIRE_CONTACT) != 0;
    if (h->sent_ms >= p->sent_ms) { /* no newer packet has overtaken this one */
        p->sent_ms = h->sent_ms;
        p->wants_together = (h->flags & WIRE_TOGETHER) != 0;
        replica_put(&shared->others_draining, from, (h->flags & WIRE_DRAINING) != 0);
        read_heard(peers, from, h);
    }
    struct flow *flow = &shared->outbox.flows[from];
    if (h->sent_bytes > flow->received) flow->received = h->sent_bytes;
    /* The sender may acknowledge more bytes than we have counted as sent, because we lose that
     * count when we free its slot. In that case, continue from the sender's number. */
    if (h->taken_bytes > flow->sent) {
        flow->sent = h->taken_bytes;
        flow_lost(flow);
    }
    flow_took(flow, shared->now_ms, h->taken_bytes);
    shared->echo_ms = h->echo_ms <= shared->now_ms ? h->echo_ms : 0;
    if (shared->echo_ms > p->echo_ms) p->echo_ms = shared->echo_ms;
    shared->sent_wall_ms = h->wall_ms;
    if (shared->echo_ms != 0)
        walls_note(&shared->walls, from, h->wall_ms, shared->echo_ms, shared->now_ms);
    compare_clocks(peers, p, h->wall_ms);
    contact_refresh(peers);
}

void contact_check(const struct peers *peers)
{
    const struct vsr_shared *shared = peers->shared;
    uint32_t self = shared->replicas.self;
    swim_check(peers->swim);
    DUN_ASSERT(shared->boots[self] == peers->local->config.boot);
    DUN_ASSERT(!shared->fresh[self] && !shared->fresh[REPLICA_NONE]);
    for (uint32_t i = 0; i < shared->replicas.count; i++) {
        const struct contact *p = &peers->contacts[i];
        DUN_ASSERT(p->echo_ms <= shared->now_ms);
        DUN_ASSERT(p->trip_ms < VSR_PATIENCE_MS_MAX);
        DUN_ASSERT(p->heard_ms == 0 || replica_in(shared->replicas.used, i));
        DUN_ASSERT(!shared->fresh[i] || p->heard_ms != 0);
        DUN_ASSERT(!shared->usable[i] || shared->fresh[i]);
        DUN_ASSERT(!replica_in(shared->answering, i) || shared->fresh[i]);
    }
}
