/* cluster/vsr/vsr_clock.c: the clock of a group, by which messages and keys age.
 * Why: wall clocks are set, and differ between hosts. An idempotency key that lasts for five
 * minutes must last that long even if the next primary's wall clock is six minutes ahead.
 *
 * The primary's clock counts. Each STATE carries it to the backups; when the primary is gone, they
 * continue it by their monotonic clocks.
 * (1) It advances at the pace of a monotonic clock, give or take 1 part in CLOCK_SLEW. By that much
 *     it is turned towards the primary's wall clock, so that a message's time is a time of day.
 * (2) It is never before the time of an entry in the log.
 * (3) After a start from files it goes on where it stopped, and the time between is only a guess of
 *     this peer's wall clock. The primary adds what a majority's guesses agree on, unless some peer's
 *     clock has run on (K5). Until then nothing ages by it. What any of those peers had counted
 *     before it stopped is no guess, so a message that had expired there stays expired.
 * (4) The first primary starts it at its wall clock, but may be deposed before the others hear of
 *     that. So it is provisional until the log has an entry after the founding one.
 * (5) A primary may have added less downtime than an absent peer has counted. By that peer's clock,
 *     the entries that it has missed would look too old. So its clock is only a guess. */
#include "cluster/vsr/vsr_internal.h"

#include "base/assert.h"

enum {
    CLOCK_SLEW = 64,
    CLOCK_TURN_MS = 1000,  /* an idle group's clock is turned so often */
    CLOCK_DELAY_MS = 1000, /* an entry may be this old just because it had to travel */
};

static void set(struct vsr *v, uint64_t time_ms)
{
    if (v->clock_ms == 0) v->clock_began_at_ms = v->shared->now_ms;
    v->clock_ms = time_ms;
    v->clock_at_ms = v->shared->now_ms;
}

uint64_t vsr_clock(const struct vsr *v)
{
    DUN_ASSERT(v->clock_at_ms <= v->shared->now_ms);
    return v->clock_ms == 0 ? 0 : v->clock_ms + (v->shared->now_ms - v->clock_at_ms);
}

uint64_t vsr_clock_settled(const struct vsr *v)
{
    uint64_t ms = vsr_clock(v);
    if (v->commit != 1) return ms;
    uint64_t founders_ms = vsr_era_ms(v->log_view.era) + (v->shared->now_ms - v->clock_began_at_ms);
    return founders_ms + CLOCK_DELAY_MS < ms ? founders_ms : ms;
}

void vsr_clock_entry(struct vsr *v, uint64_t time_ms)
{
    if (time_ms > v->entry_ms) v->entry_ms = time_ms;
    if (time_ms <= vsr_clock(v)) return;
    uint64_t step_ms = time_ms - vsr_clock(v); /* a part of the downtime that we had guessed */
    v->down_ms -= step_ms < v->down_ms ? step_ms : v->down_ms;
    set(v, time_ms);
}

/* Sets the clock back to the newest entry. It may also have been right, so it remains as a guess. */
static void doubt(struct vsr *v)
{
    v->down_ms += vsr_clock(v) - v->entry_ms;
    v->clock_unsure = true;
    set(v, v->entry_ms);
}

void vsr_clock_taken(struct vsr *v, uint64_t after_op, uint64_t time_ms)
{
    if (rules_clock_is_provisional(after_op) && time_ms + CLOCK_DELAY_MS < vsr_clock(v)) {
        v->entry_ms = time_ms;
        doubt(v);
    }
    vsr_clock_entry(v, time_ms);
}

void vsr_clock_follow(struct vsr *v, uint64_t time_ms)
{
    if (time_ms != 0 && time_ms < v->entry_ms && RULE(CLOCK_FORGETS_CUT_ENTRIES)) {
        const struct vsr_log *log = &v->log;
        uint64_t last_ms =
            log->head >= log->first ? vsr_log_at(log, log->head)->time_ms : log->before_ms;
        if (last_ms != 0) v->entry_ms = last_ms;
    }
    if (time_ms != 0) set(v, time_ms > v->entry_ms ? time_ms : v->entry_ms);
}

/* ---- after a start from files ---- */

uint64_t vsr_clock_guess(const struct vsr *v)
{
    return vsr_has_memory(v) ? vsr_clock(v) + v->down_ms : v->shared->wall_ms;
}

static void be_sure(struct vsr *v)
{
    v->clock_unsure = false;
    v->down_ms = 0;
}

/* Is the clock of a peer whose log ends at @head no more than a guess to us? */
static bool is_guess(const struct vsr *v, bool unsure, uint64_t head)
{
    return unsure || (rules_clock_is_provisional(head) && !rules_clock_is_provisional(v->log.head));
}

void vsr_clock_heard(struct vsr *v, const struct wire_frame *f)
{
    if (is_guess(v, f->clock_unsure, f->head) || f->clock_ms == 0) return;
    vsr_clock_follow(v, f->clock_ms);
    be_sure(v);
}

void vsr_clock_before_copy(struct vsr *v)
{
    const struct vsr_fetch *t = &v->fetch;
    bool same_view = !v->seed && vsr_view_cmp(v->log_view, t->log_view) == 0;
    if (t->source_clock_unsure && vsr_has_memory(v) && v->entry_ms != 0 &&
        rules_clock_is_outdated(same_view, v->commit, t->stage.head))
        doubt(v);
}

void vsr_clock_copied(struct vsr *v, uint64_t source_ms, bool unsure)
{
    if (!unsure) {
        /* A new primary does not set the group's clock back by the time that a frame travels. */
        bool just_late = v->fetch.kind == VSR_FETCH_START && !v->clock_unsure &&
                         source_ms + CLOCK_DELAY_MS >= vsr_clock(v);
        if (source_ms > vsr_clock(v) || (!just_late && RULE(COPY_SETS_CLOCK_BACK)))
            vsr_clock_follow(v, source_ms);
        be_sure(v);
    } else if (!vsr_has_memory(v)) {
        /* The source's guess must not count twice. */
        uint64_t guess_ms = source_ms < v->shared->wall_ms ? source_ms : v->shared->wall_ms;
        v->clock_unsure = true;
        v->down_ms = guess_ms > vsr_clock(v) ? guess_ms - vsr_clock(v) : 0;
    }
}

static bool counts_our_time(const struct vsr *v, const struct vsr_peer *p)
{
    bool voted = p->view.era == v->log_view.era && p->log_view.era == v->lineage.era;
    if (p->log_view.era != v->log_view.era && !RULE_IF(ERA_INHERITS_CLOCK, voted)) return false;
    bool same_view = !p->seed && vsr_view_cmp(p->log_view, v->chosen_log_view) >= 0;
    return !rules_clock_is_outdated(same_view, p->commit, v->log.head);
}

/* The latest time that most of the peers, and a quorum, take to have come. 0: too few have said. A
 * peer without state guesses its wall clock, which can confirm another guess but not exceed all. */
static uint64_t agreed_ms(const struct vsr *v)
{
    const struct vsr_shared *shared = v->shared;
    uint64_t guesses[REPLICA_SLOTS] = {vsr_clock_guess(v)}, informed_ms = guesses[0];
    uint32_t count = 1;
    for (uint32_t i = 0; i < shared->replicas.count; i++) {
        const struct vsr_peer *p = &v->peers[i];
        if (!p->valid || p->clock_ms == 0) continue;
        uint64_t ms = p->clock_ms + (shared->now_ms - p->state_ms);
        if (!is_guess(v, p->clock_unsure, p->head) && counts_our_time(v, p)) return ms;
        if (RULE_IF(GUESS_IS_IGNORED, !shared->fresh[i])) continue;
        if (p->status != VSR_RECOVERING && ms > informed_ms) informed_ms = ms;
        uint32_t at = count++;
        for (; at > 0 && guesses[at - 1] < ms; at--)
            guesses[at] = guesses[at - 1];
        guesses[at] = ms;
    }
    if (count < v->roster.quorum) return 0;
    uint32_t needed = count / 2 + 1 > v->roster.quorum ? count / 2 + 1 : v->roster.quorum;
    uint64_t ms = guesses[rules_clocks_that_agree(needed) - 1];
    return ms < informed_ms ? ms : informed_ms;
}

/* The latest time that the clock of some peer has reached without a guess. */
static uint64_t floor_ms(const struct vsr *v)
{
    uint64_t ms = vsr_clock(v);
    for (uint32_t i = 0; i < v->shared->replicas.count; i++) {
        const struct vsr_peer *p = &v->peers[i];
        if (p->valid && counts_our_time(v, p) && !rules_clock_is_provisional(p->head) &&
            p->clock_floor_ms > ms)
            ms = p->clock_floor_ms;
    }
    return ms;
}

void vsr_clock_settle(struct vsr *v)
{
    uint64_t ms = v->clock_unsure ? agreed_ms(v) : 0;
    if (ms == 0) return;
    if (floor_ms(v) > ms) ms = floor_ms(v);
    if (ms > vsr_clock(v)) set(v, ms);
    be_sure(v);
    v->state_due = true;
}

/* ---- at the primary ---- */

static void turn_towards_wall(struct vsr *v)
{
    const struct vsr_shared *shared = v->shared;
    uint64_t time_ms = rules_entry_ms(vsr_clock(v), shared->wall_ms);
    v->clock_slew_ms += shared->now_ms - v->clock_at_ms;
    uint64_t turn = v->clock_slew_ms / CLOCK_SLEW;
    v->clock_slew_ms %= CLOCK_SLEW;
    if (shared->wall_ms > time_ms)
        time_ms += shared->wall_ms - time_ms < turn ? shared->wall_ms - time_ms : turn;
    else
        time_ms -= time_ms - shared->wall_ms < turn ? time_ms - shared->wall_ms : turn;
    vsr_clock_follow(v, time_ms);
}

void vsr_clock_tick(struct vsr *v)
{
    if (v->clock_ms != 0 && v->shared->now_ms - v->clock_at_ms >= CLOCK_TURN_MS &&
        RULE(IDLE_CLOCK_TURNS))
        turn_towards_wall(v);
}

uint64_t vsr_clock_stamp(struct vsr *v)
{
    DUN_ASSERT(v->status == VSR_NORMAL);
    if (v->clock_ms == 0) set(v, v->shared->wall_ms); /* the first entry of the group */
    turn_towards_wall(v);
    v->entry_ms = v->clock_ms;
    return v->entry_ms;
}
