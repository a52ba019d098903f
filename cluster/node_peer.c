/* cluster/node_peer.c: the other voters: their addresses, boots and packets.
 * Why apart from vsr: a packet counts only if both peers have the same voters and know each other's
 * present boot. That is decided here, once, before any group sees a frame.
 * (1) A frame reaches a group only if it comes from the newest boot known of its
 *     sender and was sent to our present boot.
 * (2) When a newer boot of a voter becomes known, every group discards the votes and
 *     acknowledgements of the older one.
 * (3) A voter is in contact with us if it lately answered a packet that we had sent lately
 *     (echo_ms). A link that works in one direction is no contact. Neither are packets that were on
 *     their way while one of us was suspended.
 * (4) Before we give a voter up, we wait for a few of its worst round trips, and count only the time
 *     in which we ran. So peers that are all slow do not depose each other.
 * Boots of real lives are even. An odd one says that the memory of all lives below it was declared
 * lost, by the operator or after loss_timeout; it spreads with the boots like any other. */
#include "cluster/node_internal.h"

#include "base/assert.h"
#include "base/name.h"

void node_peer_boot(struct node *n, uint32_t voter, uint64_t boot)
{
    DUN_ASSERT(voter < n->shared.roster.count);
    struct vsr_shared *shared = &n->shared;
    if (boot <= shared->boots[voter] || boot >= WIRE_BOOT_MAX) return;
    if (n->is_voter && voter == shared->roster.self) {
        n->out.outlived_boot = boot;
        return;
    }
    /* It may still hold the history that we have given up, so it is gone too, and starts again. */
    if (boot % 2 == 0 && vsr_gone(shared, voter) &&
        !rules_life_follows_mark(boot, shared->boots[voter]))
        boot = vsr_mark_above(shared, boot);
    if (boot % 2 == 0 || !vsr_gone(shared, voter)) shared->marks_renewed = false;
    shared->boots[voter] = boot;
    if (!n->is_voter) return;
    struct node_voter *p = &n->voters[voter];
    p->heard_ms = p->hears = p->reaches = p->sent_ms = p->echo_ms = 0;
    p->trip_ms = p->trip_past_ms = 0;
    p->hello_due = true;
    shared->fresh[voter] = shared->usable[voter] = false;
    shared->reaches[voter] = 0;
    outbox_clear(&shared->outbox, voter); /* written for its earlier life */
    shared->outbox.flows[voter] = (struct flow){0};
    node_touch_all(n);
    for (uint32_t g = 0; g < n->config.group_count; g++) {
        vsr_peer_reset(n->groups[g], voter);
        n->queues[g].taken[voter] =
            (struct node_taken){0}; /* its new life counts its requests anew */
    }
}

uint64_t node_boot_next(uint64_t known, uint64_t wall_ms, uint64_t chance)
{
    uint64_t first = wall_ms << WIRE_BOOT_CHANCE_BITS, count = 1u << WIRE_BOOT_CHANCE_BITS;
    if (first <= known || (known & 1) != 0) {
        first = known + 1;
        /* Skip a random number of ids: up to 17 minutes' worth, and only a part of what is left.
         * But stay just above the mark of a voter that was declared gone, whatever the clock
         * says: see rules_life_follows_mark(). */
        if ((known & 1) == 0) count = (uint64_t)1 << 32;
        if (count > (WIRE_BOOT_MAX - known) / 16) count = (WIRE_BOOT_MAX - known) / 16 + 1;
    }
    uint64_t boot = first + rules_boot_chance(chance) % count;
    return boot + (boot & 1);
}

/* ---- voters that are gone for good ---- */

/* The boot id below which every run of @voter counts as gone. It is a year above any boot we know,
 * because a run that nobody here remembers may have had a clock ahead of ours. If we know no boot,
 * that run may even have begun above an earlier mark, so the new one is decades above our clock.
 * The voter's next run begins above the mark. Each mark takes only a part of the ids that are left,
 * so a voter can be declared gone again and again. */
static uint64_t gone_mark(struct node *n, uint32_t voter)
{
    DUN_ASSERT(!vsr_gone(&n->shared, voter));
    static const uint64_t year = (uint64_t)365 * 24 * 3600 * 1000 << WIRE_BOOT_CHANCE_BITS;
    uint64_t mark = n->shared.boots[voter], now = n->shared.wall_ms << WIRE_BOOT_CHANCE_BITS;
    if (now > mark && now < WIRE_BOOT_MAX) mark = now;
    uint64_t part = (WIRE_BOOT_MAX - mark) / 16;
    if (n->shared.boots[voter] != 0 && part > year) part = year;
    return vsr_mark_above(&n->shared, mark + part);
}

static void forget(struct node *n, uint32_t voter)
{
    DUN_ASSERT(voter < n->shared.roster.count);
    DUN_ASSERT(voter != n->shared.roster.self);
    if (vsr_gone(&n->shared, voter)) return;
    dun_log(n->config.log, DUN_LOG_WARN,
            "forgotten peer=%s why=\"it was declared lost: its memory no longer counts\" "
            "remedy=\"none needed: if it comes back, it gets all state from the others\"",
            n->shared.roster.names[voter]);
    node_peer_boot(n, voter, gone_mark(n, voter));
}

bool node_peer_heard(const struct node *n, uint32_t i)
{
    const struct vsr_shared *shared = &n->shared;
    DUN_ASSERT(i < shared->roster.count);
    for (uint32_t k = 0; k < shared->roster.count; k++)
        if (shared->fresh[k] && (k == i || (shared->hears[k] >> i & 1) != 0)) return true;
    return false;
}

dun_err node_peer_forget(struct node *n, const char *name)
{
    uint32_t i = roster_find(&n->shared.roster, name);
    if (!n->is_voter || i == n->shared.roster.count || i == n->shared.roster.self)
        return DUN_E_DENIED;
    if (node_peer_heard(n, i)) return DUN_E_CONFLICT;
    forget(n, i);
    return DUN_OK;
}

uint32_t node_peer_missing(const struct node *n)
{
    uint32_t bits = 0;
    for (uint32_t g = 0; n->is_voter && g < n->config.group_count; g++)
        bits |= vsr_missing(n->groups[g], NODE_MISSING_MS);
    return bits;
}

void node_peer_forget_missing(struct node *n)
{
    DUN_ASSERT(n->is_voter);
    const struct vsr_shared *shared = &n->shared;
    uint32_t heard = 1, missing = node_peer_missing(n);
    /* After a pause of this process, silence says nothing about the others. */
    bool paused = shared->now_ms - n->ticked_ms > NODE_FRESH_MS;
    for (uint32_t i = 0; i < shared->roster.count; i++)
        heard += shared->fresh[i];
    for (uint32_t i = 0; i < shared->roster.count; i++) {
        struct node_voter *p = &n->voters[i];
        bool missed =
            (missing >> i & 1) != 0 && heard >= shared->roster.quorum && !node_peer_heard(n, i);
        if (!missed || paused || p->missed_ms == 0) p->missed_ms = missed ? shared->now_ms : 0;
        if (n->config.loss_timeout_ms == 0 || p->missed_ms == 0) continue;
        if (shared->now_ms - p->missed_ms >= n->config.loss_timeout_ms) forget(n, i);
    }
}

/* ---- who is in contact ---- */

bool node_peer_in_contact(const struct node *n, uint32_t i)
{
    DUN_ASSERT(i < n->shared.roster.count);
    DUN_ASSERT(i != n->shared.roster.self);
    const struct node_voter *p = &n->voters[i];
    uint64_t at_ms = rules_contact_ms(p->echo_ms, p->heard_ms);
    return at_ms != 0 && n->shared.now_ms - at_ms < NODE_CONTACT_MS;
}

static uint64_t round_trip_ms(const struct node_voter *p)
{
    return p->trip_ms > p->trip_past_ms ? p->trip_ms : p->trip_past_ms;
}

/* Is @at_ms recent enough to count on @p? */
static bool lately(const struct node *n, const struct node_voter *p, uint64_t at_ms,
                   uint64_t least_ms)
{
    return at_ms != 0 &&
           vsr_waited_ms(&n->shared, at_ms) < vsr_patience_ms(round_trip_ms(p), least_ms);
}

static uint64_t beyond(uint64_t ms, uint64_t usual_ms)
{
    return ms > usual_ms ? ms - usual_ms : 0;
}

/* Call it before @p takes the header. The voter may have held our timestamp since its last packet,
 * which is no delay up to one heartbeat. An outage says nothing about the next answer, and must not
 * slow down the next failover. */
static void time_round_trip(const struct node *n, struct node_voter *p, const struct wire_header *h)
{
    const uint64_t heartbeat_ms = NODE_STATE_MS + NODE_TICK_IDLE_MS, now_ms = n->shared.now_ms;
    if (now_ms - p->trips_since_ms >= NODE_TRIPS_MS) {
        p->trip_past_ms = now_ms - p->trips_since_ms < 2 * NODE_TRIPS_MS ? p->trip_ms : 0;
        p->trip_ms = 0;
        p->trips_since_ms = now_ms;
    }
    if (!lately(n, p, p->heard_ms, NODE_FRESH_MS)) p->back_ms = now_ms;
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
    DUN_ASSERT(n->is_voter);
    uint64_t now_ms = n->shared.now_ms;
    for (uint32_t i = 0; i < n->shared.roster.count; i++) {
        struct node_voter *p = &n->voters[i];
        if (i == n->shared.roster.self || !n->shared.fresh[i] ||
            lately(n, p, p->echo_ms, NODE_FRESH_MS)) {
            p->unanswered_ms = 0;
        } else if (p->unanswered_ms == 0) {
            p->unanswered_ms = now_ms;
        } else if (vsr_waited_ms(&n->shared, p->unanswered_ms) >= NODE_REDIAL_MS) {
            p->unanswered_ms = now_ms;
            node_out_forget(n, p->addr);
        }
    }
}

void node_peer_refresh(struct node *n)
{
    DUN_ASSERT(n->is_voter);
    struct vsr_shared *shared = &n->shared;
    uint32_t heard = 1, prompt = 1;
    uint64_t reaches = 0;
    shared->round_trip_ms = 0;
    for (uint32_t i = 0; i < shared->roster.count; i++) {
        const struct node_voter *p = &n->voters[i];
        if (i == shared->roster.self) continue;
        shared->fresh[i] = lately(n, p, p->heard_ms, NODE_FRESH_MS);
        shared->hears[i] = p->hears;
        bool contact = lately(n, p, rules_contact_ms(p->echo_ms, p->heard_ms), NODE_CONTACT_MS);
        bool silent = p->suspect ? !lately(n, p, p->heard_ms, NODE_SUSPECT_MS) : !shared->fresh[i];
        shared->reaches[i] = shared->fresh[i] ? p->reaches : 0;
        shared->usable[i] =
            contact && !silent && !p->link_lost && (shared->reaches[i] >> i & 1) != 0;
        reaches |= (uint64_t)shared->usable[i] << i;
        heard += contact;
        prompt += node_peer_in_contact(n, i);
        if (shared->usable[i] && round_trip_ms(p) > shared->round_trip_ms)
            shared->round_trip_ms = round_trip_ms(p);
    }
    shared->contact = heard >= shared->roster.quorum;
    n->contact = prompt >= shared->roster.quorum;
    shared->reaches[shared->roster.self] = reaches | (uint64_t)shared->contact
                                                         << shared->roster.self;
}

/* The version in the gossip metadata of the peer @name, if it is known and safe to log. */
static struct dun_slice version_of(const struct node *n, const char *name)
{
    struct swim_member m;
    struct node_meta meta;
    bool known =
        swim_find(n->swim, name, &m) && node_meta_read(m.meta, &meta) && dun_name_ok(meta.version);
    return known ? meta.version : dun_slice_str("unknown");
}

void node_peer_foreign(struct node *n, const char *name)
{
    uint32_t i = roster_find(&n->shared.roster, name);
    if (i == n->shared.roster.count) return;
    n->voters[i].absence = "other_version";
    struct dun_slice theirs = version_of(n, name);
    node_warn(n, &n->voters[i].warned,
              "version_mismatch peer=%s ours=%s why=\"its packets have another format\" "
              "remedy=\"install the same dunlind on all peers\" theirs=%.*s",
              name, n->config.version, (int)theirs.len, (const char *)theirs.data);
}

void node_peer_link_lost(struct node *n, const char *addr)
{
    for (uint32_t i = 0; i < n->shared.roster.count; i++) {
        struct node_voter *p = &n->voters[i];
        if (i == n->shared.roster.self || strcmp(p->addr, addr) != 0) continue;
        flow_lost(&n->shared.outbox.flows[i]);
        p->link_lost = true;
        p->lost_ms = n->shared.now_ms;
        p->hello_due = true;
        dun_log(n->config.log, DUN_LOG_INFO, "link_lost peer=%s addr=%s", n->shared.roster.names[i],
                addr);
    }
}

static void write_header(struct node *n, struct dun_buf *b, uint32_t voter)
{
    DUN_ASSERT(voter < n->shared.roster.count);
    DUN_ASSERT(voter != n->shared.roster.self);
    const struct vsr_shared *shared = &n->shared;
    struct flow *flow = &n->shared.outbox.flows[voter];
    struct wire_header h = {.cluster = n->shared.roster.hash,
                            .reaches = shared->reaches[shared->roster.self],
                            .hears = (uint64_t)1 << shared->roster.self,
                            .wall_ms = shared->wall_ms,
                            .sent_ms = shared->now_ms,
                            .echo_ms = n->voters[voter].sent_ms,
                            .to_boot = shared->boots[voter],
                            .order = ++n->packet_order,
                            .sent_bytes = flow->sent,
                            .taken_bytes = flow->received};
    flow->reported = flow->received;
    memcpy(h.boots, shared->boots, sizeof h.boots);
    for (uint32_t i = 0; i < shared->roster.count; i++)
        if (shared->fresh[i]) h.hears |= (uint64_t)1 << i;
    b->len = 0;
    wire_write_header(b, &h, shared->roster.count);
}

static void send_frames(struct node *n, uint32_t voter, struct dun_slice frames)
{
    DUN_ASSERT(voter != n->shared.roster.self);
    const struct node_voter *p = &n->voters[voter];
    n->shared.outbox.flows[voter].sent += frames.len;
    if (p->addr[0] == '\0' || !swim_joined(n->swim)) return;
    write_header(n, &n->scratch, voter);
    node_out_packet(n, NODE_REPLICATION, p->addr, n->shared.roster.names[voter],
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
    if (!n->is_voter) return;
    for (uint32_t i = 0; i < n->shared.roster.count; i++) {
        struct node_voter *p = &n->voters[i];
        if (i == n->shared.roster.self) continue;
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
    DUN_ASSERT(n->is_voter);
    DUN_ASSERT(from != n->shared.roster.self);
    if (f->group >= n->config.group_count) {
        *e = DUN_E_MALFORMED;
        return;
    }
    node_touch(n, f->group);
    if (f->type != WIRE_STATE) n->active_ms = n->shared.now_ms;
    join_heartbeat(n);
    switch (f->type) {
    case WIRE_FORWARD: node_take_forwarded(n, from, f); return;
    case WIRE_REFUSE: node_submit_refused(n, f->group, f->request, (dun_err)f->err); return;
    case WIRE_STATE:
    case WIRE_PREPARE:
    case WIRE_PREPARE_OK:
    case WIRE_COMMIT:
    case WIRE_GET_STATE:
    case WIRE_NEW_STATE:
    case WIRE_SNAPSHOT:
    case WIRE_CHUNK:
    case WIRE_CHUNK_OK:
        *e = vsr_recv(n->groups[f->group], from, f);
        node_drain(n);
        return;
    case WIRE_HELLO:
    case WIRE_CAST: break;
    }
    DUN_UNREACHABLE();
}

static dun_err frames(struct node *n, uint32_t from, uint64_t order, struct mp_reader *r)
{
    for (;;) {
        struct wire_frame *f = &n->frame;
        dun_err e = wire_read_frame(r, f);
        if (e == DUN_E_MORE) return DUN_OK;
        if (e != DUN_OK) return e;
        f->order = order;
        if (f->type == WIRE_HELLO) {
            node_touch_all(n);
            for (uint32_t g = 0; g < n->config.group_count; g++)
                vsr_announce(n->groups[g]);
        } else if (f->type == WIRE_CAST) {
            node_out_cast(n, n->shared.roster.names[from], f->bytes);
        } else {
            frame_for_group(n, from, f, &e);
        }
        if (e != DUN_OK) return e;
    }
}

static void compare_clocks(const struct node *n, struct node_voter *p, uint64_t wall_ms)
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

dun_err node_peer_packet(struct node *n, const char *from_name, uint64_t from_boot,
                         struct dun_slice bytes)
{
    struct vsr_shared *shared = &n->shared;
    uint32_t from = roster_find(&n->shared.roster, from_name);
    if (!n->is_voter || from == n->shared.roster.count || from == shared->roster.self)
        return DUN_E_DENIED;
    struct node_voter *p = &n->voters[from];
    struct mp_reader r = mp_reader(bytes);
    struct wire_header h;
    dun_err e = wire_read_header(&r, &h);
    if (e == DUN_E_VERSION) node_peer_foreign(n, from_name);
    if (e != DUN_OK) return e;
    if (h.cluster != n->shared.roster.hash) {
        node_warn(n, &p->warned,
                  "cluster_mismatch peer=%s why=\"it has other voters or another number of "
                  "groups\" remedy=\"give all peers the same voters list\"",
                  from_name);
        return DUN_E_CONFLICT;
    }
    if (h.boots[from] != from_boot) return DUN_E_MALFORMED;
    /* A life's boot id is true whoever reports it; a mark may be out of date. And two voters that
     * declared each other gone must learn of it, although neither accepts the other's packets. */
    node_peer_boot(n, from, from_boot);
    bool may_mark = rules_life_may_mark(from_boot, shared->boots[from]);
    bool to_this_life = h.to_boot == shared->boots[shared->roster.self];
    for (uint32_t i = 0; i < shared->roster.count; i++)
        if (i == shared->roster.self || rules_boot_is_news(h.boots[i], to_this_life, may_mark))
            node_peer_boot(n, i, h.boots[i]);
    if (!rules_life_counts(from_boot, shared->boots[from])) return DUN_E_STALE;
    shared->same_boots =
        memcmp(h.boots, shared->boots, shared->roster.count * sizeof *h.boots) == 0;
    if (!rules_life_counts(h.to_boot, shared->boots[shared->roster.self])) {
        p->hello_due = true; /* it does not know our boot; the header of our hello says it */
        return DUN_OK;
    }
    time_round_trip(n, p, &h);
    p->heard_ms = node_stamp(n);
    /* A packet that arrives so soon may have been on its way when the link broke. It does not show
     * that the peer lives. */
    if (n->shared.now_ms - p->lost_ms > NODE_LINK_ECHO_MS) p->link_lost = false;
    shared->majority = (h.reaches >> from & 1) != 0;
    if (h.sent_ms >= p->sent_ms) { /* no newer packet has overtaken this one */
        p->sent_ms = h.sent_ms;
        p->reaches = h.reaches;
        p->hears = h.hears;
    }
    struct flow *flow = &shared->outbox.flows[from];
    if (h.sent_bytes > flow->received) flow->received = h.sent_bytes;
    flow_took(flow, shared->now_ms, h.taken_bytes);
    shared->echo_ms = h.echo_ms <= shared->now_ms ? h.echo_ms : 0;
    if (shared->echo_ms > p->echo_ms) p->echo_ms = shared->echo_ms;
    compare_clocks(n, p, h.wall_ms);
    node_peer_refresh(n);
    return frames(n, from, h.order, &r);
}
