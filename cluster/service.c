/* cluster/service.c: see the header. */
#include "cluster/service.h"

#include "base/assert.h"
#include "cluster/rules.h"
#include "cluster/schedule.h"

enum {
    BETTER_MS = 1000,
    CPU_SHORT_MS = 5000, /* after a shortage, the peer gets this long to catch up */
    OVERLOAD_MS = 60000,
    SPEAKS_MS = 2000, /* how long a sign of life counts; a voter probes all others in this time */
    /* The time allowed for reading the packets that queued up during a pause of this process. A
     * pause counts only from the first missed tick, so it may itself use up half of this time. */
    BACKLOG_MS = 2 * NODE_HEARTBEAT_MS
};

enum elsewhere { ELSEWHERE_UNREADY, ELSEWHERE_UNKNOWN, ELSEWHERE_READY };

/* How long a packet that was received at @at_ms counts. Just after a pause, it may be as old as the
 * pause. It still counts briefly, or a peer that is paused again and again would see no life. */
static uint64_t speaks_ms(const struct vsr_shared *shared, uint64_t at_ms)
{
    _Static_assert(2 * BACKLOG_MS < BETTER_MS, "old packets must not be enough to shed clients");
    uint64_t from_ms = at_ms > BACKLOG_MS ? at_ms - BACKLOG_MS : 0;
    uint64_t age_ms = rules_backlog_age_ms(pauses_longest_ms(&shared->pauses, from_ms, at_ms));
    return age_ms < SPEAKS_MS - BACKLOG_MS ? SPEAKS_MS - age_ms : BACKLOG_MS;
}

/* Gossip still shows a voter as ready after it has stopped. So a sign of life is needed too: a
 * recent packet, received at @at_ms, after this peer became unready. */
static bool is_sign_of_life(const struct service *service, uint64_t at_ms)
{
    return at_ms > service->news_from_ms &&
           vsr_waited_ms(service->shared, at_ms) < speaks_ms(service->shared, at_ms);
}

/* An edge moves to a ready voter if there is one. So if its own voter is unready, all are. */
static enum elsewhere look_from_edge(const struct service *service)
{
    struct edge_health h;
    edge_client_health(service->client, &h);
    if (h.voter_unready) return ELSEWHERE_UNREADY;
    return is_sign_of_life(service, service->spoke_ms) ? ELSEWHERE_READY : ELSEWHERE_UNKNOWN;
}

static enum elsewhere look_elsewhere(const struct service *service)
{
    if (role_reads_cache(service->role)) return look_from_edge(service);
    const struct vsr_shared *shared = service->shared;
    uint32_t silent = 0;
    bool unknown = false;
    for (uint32_t i = 0; i < shared->replicas.count && i < REPLICA_NONE; i++) {
        const struct contact *p = &service->peers->contacts[i];
        if (i == shared->replicas.self) continue;
        /* Gossip may still show a replica as ready after it has lost its majority. Its packets
         * report the loss sooner, by clearing its own bit in `reaches`. */
        bool cut_off = shared->fresh[i] && (p->reaches >> i & 1) == 0;
        bool ready = p->ready && !cut_off;
        bool speaks =
            is_sign_of_life(service, p->heard_ms > p->gossip_ms ? p->heard_ms : p->gossip_ms);
        if (ready && speaks) return ELSEWHERE_READY;
        if (!replica_in(service->groups->voter_slots, i)) continue;
        if (!speaks && !contact_is_heard(service->peers, i))
            silent++;
        else if (ready)
            unknown = true;
    }
    /* The silent voters may form a majority without us, and be ready. */
    return unknown || silent >= service->groups->voters.quorum ? ELSEWHERE_UNKNOWN
                                                               : ELSEWHERE_UNREADY;
}

/* Just after a pause, the packets being read may be old, and their senders may have stopped. */
static bool reads_backlog(const struct service *service)
{
    uint64_t ran_ms = vsr_waited_ms(service->shared, service->ready_ms);
    return ran_ms < service->shared->now_ms - service->ready_ms && ran_ms < BACKLOG_MS;
}

/* Returns true once @holds has been true for @ms. Keeps the start time in *@since_ms, or 0. */
static bool lasts(const struct service *service, bool holds, uint64_t *since_ms, uint64_t ms)
{
    if (!holds || *since_ms == 0) *since_ms = holds ? service->shared->now_ms : 0;
    return holds && vsr_waited_ms(service->shared, *since_ms) >= ms;
}

static bool is_only_overloaded(const struct service *service)
{
    const struct vsr_shared *shared = service->shared;
    return service->cpu_short_ms != 0 &&
           vsr_waited_ms(shared, service->cpu_short_ms) < CPU_SHORT_MS &&
           vsr_waited_ms(shared, service->heard_ms) < SPEAKS_MS &&
           vsr_waited_ms(shared, service->ready_ms) < OVERLOAD_MS;
}

void service_tick(struct service *service, bool ready)
{
    service->local->was_ready |= ready;
    if (ready) service->ready_ms = service->shared->now_ms;
    if (ready || reads_backlog(service)) service->news_from_ms = service->shared->now_ms;
    if (ready != service->local->state.ready) {
        service->local->state.ready = ready;
        members_announce(service->peers);
    }
    enum elsewhere others = ready ? ELSEWHERE_UNREADY : look_elsewhere(service);
    bool better = lasts(service, others == ELSEWHERE_READY, &service->better_ms, BETTER_MS);
    bool doubt = lasts(service, others != ELSEWHERE_UNREADY, &service->doubt_ms,
                       service->local->config.unready_grace_ms);
    if (!service->local->was_ready)
        service->when_unready = NODE_STARTS;
    else if (service->when_unready == NODE_KEEPS && is_only_overloaded(service))
        service->when_unready = NODE_KEEPS; /* the work of sending clients away is no overload */
    else if (better || !RULE(SHEDDING_NEEDS_BETTER))
        service->when_unready = NODE_SHEDS;
    else
        service->when_unready = doubt ? NODE_SHEDS_SLOWLY : NODE_KEEPS;
}

void service_note_gossip(struct service *service, const char *from_name)
{
    struct swim_member m;
    struct meta meta;
    if (role_reads_cache(service->role) && !service->local->state.ready &&
        swim_find(service->peers->swim, from_name, &m) && meta_read(m.meta, &meta) &&
        meta.state.serves_edges && meta.state.ready)
        service->spoke_ms = groups_stamp(service->groups);
}

void service_check(const struct service *service)
{
    DUN_ASSERT(service->when_unready != NODE_SERVES);
    DUN_ASSERT((service->when_unready == NODE_STARTS) == !service->local->was_ready);
    DUN_ASSERT(service->better_ms == 0 || service->doubt_ms != 0);
    DUN_ASSERT(service->ready_ms <= service->news_from_ms);
}
