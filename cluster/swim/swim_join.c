/* cluster/swim/swim_join.c: finding the cluster, and whether our name is free.
 * Why: a peer that starts with a name in use must not push out the live peer of that name. But a
 * peer that restarts with its own name must get in, even at a new address. So we do not claim to be
 * alive before another peer has sent us its table. If our name is alive in it at another address,
 * we first ask the peer at that address for its name.
 * (1) Until DONE no packet claims that we are alive, and no member is probed.
 * (2) Only a newcomer raises CONFLICT. A peer that has joined ignores others of its name.
 * (3) An OUTLIVED event is raised once for each newer boot. */
#include "base/assert.h"
#include "cluster/swim/swim_internal.h"

#include <inttypes.h>

static void join_set(struct swim *s, enum swim_join to)
{
    static const uint8_t legal[] = {
        [SWIM_JOIN_SEEKING] = 1U << SWIM_JOIN_WHO | 1U << SWIM_JOIN_DONE | 1U << SWIM_JOIN_CONFLICT,
        [SWIM_JOIN_WHO] = 1U << SWIM_JOIN_SEEKING | 1U << SWIM_JOIN_DONE | 1U << SWIM_JOIN_CONFLICT,
        [SWIM_JOIN_DONE] = 0,
        [SWIM_JOIN_CONFLICT] = 0,
    };
    DUN_ASSERT(legal[s->join] & 1U << to);
    s->join = to;
}

/* Our name is free: we join. @addr, @name  the peer to inform first; NULL: all seeds. */
static void settle(struct swim *s, const char *addr, const char *name)
{
    join_set(s, SWIM_JOIN_DONE);
    s->joined_ms = s->now_ms;
    dun_log(&s->log, DUN_LOG_INFO, "swim_joined name=%s boot=%" PRIu64 " members=%" PRIu32,
            s->self->name, s->self->claim.boot, s->live_count);
    swim_probe_start(s);
    swim_pushpull_start(s);
    swim_gossip_queue(s, s->self);
    if (addr != NULL) {
        swim_pushpull_ask(s, addr, name, 0);
        return;
    }
    swim_seed_ask_all(s);
}

void swim_join_start(struct swim *s)
{
    s->seeking_ms = s->now_ms;
    s->joined_after_ms = s->now_ms + SWIM_JOIN_GRACE_MS;
    s->join_next_ms = s->now_ms;
    s->join_backoff_ms = SWIM_JOIN_BACKOFF_MS_MIN;
    s->seed_note_ms = s->now_ms + SWIM_SEED_PATIENCE_MS;
    if (swim_seed_none(s)) settle(s, NULL, NULL);
}

void swim_join_again(struct swim *s)
{
    if (!swim_joined(s)) s->seeking_ms = s->now_ms;
    s->join_next_ms = s->now_ms;
    s->join_backoff_ms = SWIM_JOIN_BACKOFF_MS_MIN;
    s->joined_after_ms = s->now_ms + SWIM_JOIN_GRACE_MS;
    s->seed_note_ms = s->now_ms + SWIM_SEED_PATIENCE_MS;
}

static void outlived(struct swim *s, uint64_t boot)
{
    if (s->outlived && boot <= s->outlived_boot) return;
    s->outlived = true;
    s->outlived_boot = boot;
    dun_log(&s->log, DUN_LOG_WARN,
            "swim_outlived name=%s boot=%" PRIu64 " known=%" PRIu64
            " why=\"a newer boot of this peer is known\" remedy=\"start again above it\"",
            s->self->name, s->self->claim.boot, boot);
    struct swim_node shown = *s->self;
    shown.claim.boot = boot;
    swim_out_event(s, SWIM_EV_OUTLIVED, &shown);
}

static void who_send(struct swim *s)
{
    DUN_ASSERT(s->join == SWIM_JOIN_WHO);
    swim_send(s, s->who_addr, "", &(struct swim_packet){.type = SWIM_WHO, .seq = ++s->seq});
    s->who_next_ms = s->now_ms + SWIM_WHO_RETRY_MS;
}

static void who_start(struct swim *s, const struct swim_entry *e)
{
    DUN_ASSERT(e->full);
    DUN_ASSERT(swim_up(e->claim.state));
    join_set(s, SWIM_JOIN_WHO);
    swim_copy(s->who_addr, sizeof s->who_addr, e->addr);
    s->who_boot = e->claim.boot;
    s->who_end_ms = s->now_ms + SWIM_WHO_TIMEOUT_MS + swim_trip_join_ms(s);
    dun_log(&s->log, DUN_LOG_INFO,
            "swim_name_known name=%s addr=%s why=\"asking the peer at that "
            "address whether it still has this name\"",
            s->self->name, s->who_addr);
    who_send(s);
}

static void conflict(struct swim *s, struct dun_slice addr, uint64_t boot)
{
    join_set(s, SWIM_JOIN_CONFLICT);
    struct swim_node other = *s->self;
    swim_copy(other.addr, sizeof other.addr, addr);
    other.claim.boot = boot;
    other.meta_len = 0;
    dun_log(&s->log, DUN_LOG_ERROR,
            "swim_conflict name=%s ours=%s theirs=%s why=\"a live peer has this name\" "
            "remedy=\"give each peer its own name\"",
            s->self->name, s->self->addr, other.addr);
    swim_out_event(s, SWIM_EV_CONFLICT, &other);
}

static void who_end(struct swim *s)
{
    DUN_ASSERT(s->join == SWIM_JOIN_WHO);
    if (s->who_boot >= s->self->claim.boot) {
        join_set(s, SWIM_JOIN_SEEKING);
        outlived(s, s->who_boot);
        return;
    }
    settle(s, NULL, NULL); /* nobody answers there: it was our earlier life */
}

static void seek(struct swim *s)
{
    DUN_ASSERT(s->join == SWIM_JOIN_SEEKING);
    swim_seed_ask_all(s);
    uint64_t backoff = s->join_backoff_ms;
    s->join_next_ms = s->now_ms + dun_prng_range(&s->prng, backoff * 3 / 4, backoff * 5 / 4);
    s->join_backoff_ms =
        backoff * 2 > SWIM_JOIN_BACKOFF_MS_MAX ? SWIM_JOIN_BACKOFF_MS_MAX : (uint32_t)backoff * 2;
}

/* A newcomer's table may be nearly empty, so it counts only if no established peer answers. */
static bool newcomers_suffice(const struct swim *s)
{
    return s->newcomer_answered && (swim_seed_all_answered(s) || s->now_ms >= s->joined_after_ms);
}

void swim_join_tick(struct swim *s)
{
    if (s->self->claim.state == SWIM_LEFT) return;
    if (s->join == SWIM_JOIN_WHO) {
        if (s->now_ms >= s->who_end_ms)
            who_end(s);
        else if (s->now_ms >= s->who_next_ms)
            who_send(s);
    }
    if (s->join != SWIM_JOIN_SEEKING) return;
    if (!s->outlived && (swim_seed_none(s) || newcomers_suffice(s)))
        settle(s, NULL, NULL);
    else if (s->now_ms >= s->join_next_ms)
        seek(s);
}

uint64_t swim_join_deadline(const struct swim *s)
{
    if (s->self->claim.state == SWIM_LEFT) return UINT64_MAX;
    switch (s->join) {
    case SWIM_JOIN_DONE:
    case SWIM_JOIN_CONFLICT: return UINT64_MAX;
    case SWIM_JOIN_WHO: return s->who_next_ms < s->who_end_ms ? s->who_next_ms : s->who_end_ms;
    case SWIM_JOIN_SEEKING:
        if (s->newcomer_answered && !s->outlived && s->joined_after_ms < s->join_next_ms)
            return s->joined_after_ms;
        return s->join_next_ms;
    }
    DUN_UNREACHABLE();
}

void swim_join_on_table(struct swim *s, const char *from, const struct swim_packet *p)
{
    swim_seed_answered(s, from, p);
    if (s->join != SWIM_JOIN_SEEKING || s->outlived || s->self->claim.state == SWIM_LEFT) return;
    /* This may be a random part of a large table. If we ask, we get all of it. */
    if (p->joined && p->type == SWIM_PUSH_PULL) {
        swim_pushpull_ask_stranger(s, from, p);
        return;
    }
    if (!p->joined) s->newcomer_answered = true;
    if (!p->joined && !newcomers_suffice(s)) return;
    char addr[DUN_ADDR_MAX + 1];
    swim_copy(addr, sizeof addr, p->from_addr);
    settle(s, addr, from);
}

void swim_join_raise(struct swim *s, uint32_t incarnation)
{
    DUN_ASSERT(incarnation > s->self->claim.incarnation);
    if (incarnation > SWIM_INCARNATION_MAX) {
        outlived(s, s->self->claim.boot); /* only a new boot starts again at 0 */
        return;
    }
    s->self->claim.incarnation = incarnation;
    swim_gossip_queue(s, s->self);
}

/* A table contains our name while we are still joining. */
static void about_newcomer(struct swim *s, const struct swim_entry *e)
{
    DUN_ASSERT(s->join != SWIM_JOIN_DONE);
    bool up = swim_up(e->claim.state) && e->full;
    if (s->join == SWIM_JOIN_CONFLICT) return;
    if (s->join == SWIM_JOIN_WHO) {
        if (e->claim.boot > s->who_boot) s->who_boot = e->claim.boot;
        return;
    }
    if (up && !s->outlived && !dun_slice_is(e->addr, s->self->addr))
        who_start(s, e);
    else if (e->claim.boot >= s->self->claim.boot)
        outlived(s, e->claim.boot);
}

void swim_join_about_self(struct swim *s, const struct swim_entry *e)
{
    const struct swim_claim *mine = &s->self->claim;
    if (s->join != SWIM_JOIN_DONE) {
        about_newcomer(s, e);
        return;
    }
    if (e->claim.boot > mine->boot) {
        outlived(s, e->claim.boot);
        return;
    }
    if (mine->state == SWIM_LEFT) return;
    if (e->claim.boot == mine->boot && swim_supersedes(&e->claim, mine)) {
        dun_log(&s->log, DUN_LOG_WARN,
                "swim_refute incarnation=%" PRIu32 " health=%" PRIu32
                " why=\"another peer suspects us\"",
                e->claim.incarnation + 1, s->health);
        if (e->claim.state != SWIM_ALIVE) swim_probe_health(s, 1);
        swim_join_raise(s, e->claim.incarnation + 1);
    } else if (e->claim.boot < mine->boot || e->claim.state != SWIM_ALIVE) {
        s->send_self = true;
    }
}

static void stranger_log(struct swim *s, uint64_t boot, const struct swim_packet *p)
{
    if (s->stranger_boot == boot) return;
    s->stranger_boot = boot;
    dun_log(&s->log, DUN_LOG_WARN,
            "swim_stranger name=%s addr=%.*s boot=%" PRIu64
            " why=\"another peer was started with our name\" remedy=\"give it a name of its own\"",
            s->self->name, (int)p->from_addr.len, (const char *)p->from_addr.data, boot);
}

static void answer_namesake(struct swim *s, uint64_t from_boot, const struct swim_packet *p)
{
    char addr[DUN_ADDR_MAX + 1];
    swim_copy(addr, sizeof addr, p->from_addr);
    stranger_log(s, from_boot, p);
    if (p->type == SWIM_PUSH_PULL) {
        swim_pushpull_answer(s, s->self->name, p);
        if (p->joined && from_boot > s->self->claim.boot) outlived(s, from_boot);
    } else if (s->self->claim.state != SWIM_LEFT) {
        swim_send(s, addr, s->self->name,
                  &(struct swim_packet){.type = SWIM_WHO_ACK, .seq = p->seq});
    }
}

dun_err swim_join_on_namesake(struct swim *s, uint64_t from_boot, const struct swim_packet *p)
{
    uint64_t boot = s->self->claim.boot;
    bool same_addr = dun_slice_is(p->from_addr, s->self->addr);
    if (from_boot == boot && (same_addr || p->type == SWIM_PUSH_PULL)) {
        swim_seed_reflected(s, p);
        return DUN_OK;
    }
    if (same_addr) { /* another life of this peer: the newer one is current */
        if (from_boot < boot) return DUN_E_STALE;
        outlived(s, from_boot);
        return DUN_OK;
    }
    switch (p->type) {
    case SWIM_PUSH_PULL:
    case SWIM_WHO: answer_namesake(s, from_boot, p); return DUN_OK;
    case SWIM_PUSH_PULL_REPLY: /* of two newcomers with one name, the older one stays */
        if (p->joined || from_boot < boot) {
            if (s->join == SWIM_JOIN_SEEKING || s->join == SWIM_JOIN_WHO)
                conflict(s, p->from_addr, from_boot);
        }
        return DUN_OK;
    case SWIM_WHO_ACK:
        if (s->join == SWIM_JOIN_WHO && from_boot != boot &&
            dun_slice_is(p->from_addr, s->who_addr))
            conflict(s, p->from_addr, from_boot);
        return DUN_OK;
    case SWIM_PING:
    case SWIM_ACK:
    case SWIM_NACK:
    case SWIM_PING_REQ:
    case SWIM_GOSSIP: return from_boot < boot ? DUN_E_STALE : DUN_OK;
    }
    DUN_UNREACHABLE();
}
