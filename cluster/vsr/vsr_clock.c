/* cluster/vsr/vsr_clock.c: the clock of a group, by which messages and keys age.
 * Why: wall clocks are set, and differ between hosts. So this one runs by monotonic clocks, and wall
 * clocks only tell how long all voters were down.
 *
 * A reading of the clock belongs to a log. Each entry of that log is at least as old as the reading
 * minus the entry's time. It says nothing of other entries.
 * (1) An entry or a snapshot from another peer sets the clock to its time, also backwards.
 * (2) Another peer's reading counts only if that peer's log contains ours.
 * (3) The files have a reading, and its lag behind a time that a quorum's wall clocks had not passed.
 * (4) After a start from files, the clock lacks the downtime. Unless a clock has run on, the next
 *     primary sets it that lag behind a time that a quorum's wall clocks have reached. */
#include "cluster/vsr/vsr_internal.h"

#include "base/assert.h"

enum {
    WALLS_AGREE_MS = 2000, /* wall clocks that differ by more would leave out some downtime, */
    WALLS_WAIT_MS = 10000  /* so a view waits this long for those of the other voters */
};

static void set(struct vsr *v, uint64_t time_ms)
{
    v->clock.ms = time_ms;
    v->clock.at_ms = v->shared->now_ms;
}

uint64_t vsr_clock(const struct vsr *v)
{
    DUN_ASSERT(v->clock.at_ms <= v->shared->now_ms);
    return v->clock.ms == 0 ? 0 : v->clock.ms + (v->shared->now_ms - v->clock.at_ms);
}

static void raise_to(struct vsr *v, uint64_t time_ms)
{
    if (time_ms > vsr_clock(v)) set(v, time_ms);
}

/* ---- from other peers ---- */

void vsr_clock_entry(struct vsr *v, uint64_t time_ms, bool unsure)
{
    if (time_ms > vsr_clock(v) || RULE(ENTRY_SETS_CLOCK)) set(v, time_ms);
    v->clock.unsure = unsure;
    v->clock.lag_ms = JOURNAL_LAG_UNKNOWN;
}

/* The largest lag counts, because a voter that stopped early has missed later steps of wall clocks. */
void vsr_clock_take(struct vsr *v, struct vsr_reading r)
{
    raise_to(v, r.ms);
    v->clock.unsure &= r.unsure;
    bool counts = v->clock.lag_ms == JOURNAL_LAG_UNKNOWN || RULE(LARGEST_LAG_COUNTS);
    if (v->clock.unsure && r.lag_ms > v->clock.lag_ms && counts) v->clock.lag_ms = r.lag_ms;
}

static bool contains_our_log(const struct vsr *v, const struct vsr_peer *p)
{
    if (!vsr_has_memory(v) || !p->valid || p->differs || p->log_view.era != v->log_view.era)
        return false;
    bool same_view = !p->seed && !v->seed && vsr_view_cmp(p->log_view, v->log_view) == 0;
    return (same_view ? p->head : p->commit) >= v->log.head || !RULE(READING_NEEDS_LOG);
}

/* Only a backup follows each STATE. Peers that raised each other's clocks would gain by rounding. */
void vsr_clock_follow(struct vsr *v, const struct vsr_peer *primary)
{
    if (!contains_our_log(v, primary)) return;
    vsr_clock_take(v, primary->clock);
    uint64_t latest_ms = primary->clock.ms + (v->shared->now_ms - primary->echo_ms);
    if (!primary->clock.unsure && primary->clock.ms != 0 && vsr_clock(v) > latest_ms)
        set(v, latest_ms);
}

void vsr_clock_compare(struct vsr *v)
{
    for (uint32_t i = 0; i < v->shared->replicas.count && RULE(VIEW_KEEPS_READINGS); i++)
        if (contains_our_log(v, &v->peers[i])) vsr_clock_take(v, v->peers[i].clock);
}

/* Beside an unsure reading, a frame has the one that would follow from its sender's wall clock alone.
 * With that wall clock, which is in the packet's header, the receiver finds the lag. */
void vsr_clock_write(const struct vsr *v, struct wire_frame *f)
{
    int64_t lag_ms = vsr_has_memory(v) ? v->clock.lag_ms : 0, wall_ms = (int64_t)v->shared->wall_ms;
    f->clock_unsure = v->clock.unsure || !vsr_has_memory(v);
    f->clock_ms = vsr_clock(v);
    f->clock_floor_ms = 0;
    if (!f->clock_unsure) return;
    f->clock_floor_ms = f->clock_ms;
    f->clock_ms = lag_ms == JOURNAL_LAG_UNKNOWN || lag_ms > wall_ms
                      ? 0
                      : (uint64_t)wall_ms - (uint64_t)lag_ms;
}

struct vsr_reading vsr_clock_read(const struct vsr *v, const struct wire_frame *f)
{
    if (!f->clock_unsure) return (struct vsr_reading){f->clock_ms, JOURNAL_LAG_UNKNOWN, false};
    int64_t lag_ms = (int64_t)(v->shared->sent_wall_ms - f->clock_ms);
    return (struct vsr_reading){f->clock_floor_ms, f->clock_ms != 0 ? lag_ms : JOURNAL_LAG_UNKNOWN,
                                true};
}

/* ---- the downtime ---- */

struct walls_span vsr_walls(const struct vsr *v)
{
    return walls_of_quorum(&v->shared->walls, v->seats, v->roster.quorum, v->shared->now_ms);
}

int64_t vsr_clock_lag(struct vsr *v)
{
    if (v->clock.unsure) return v->clock.lag_ms;
    uint64_t wall_ms = RULE(LAG_BEHIND_QUORUM) ? vsr_walls(v).not_passed_ms : v->shared->wall_ms;
    if (wall_ms != 0) v->clock.lag_ms = (int64_t)(wall_ms - vsr_clock(v));
    return v->clock.lag_ms;
}

bool vsr_clock_waits(struct vsr *v)
{
    if (v->clock.unsure) vsr_clock_compare(v);
    if (!RULE_IF(VIEW_AWAITS_WALLS, v->clock.unsure && (v->seats & ~v->shared->walls.known) != 0))
        return false;
    struct walls_span walls = vsr_walls(v);
    if (walls.reached_ms != 0 && walls.not_passed_ms <= walls.reached_ms + WALLS_AGREE_MS)
        return false;
    if (v->clock.waits_ms == 0) v->clock.waits_ms = v->shared->now_ms;
    return vsr_waited_ms(v->shared, v->clock.waits_ms) < WALLS_WAIT_MS;
}

void vsr_clock_settle(struct vsr *v)
{
    if (!v->clock.unsure) return;
    uint64_t wall_ms = RULE(DOWNTIME_NEEDS_QUORUM) ? vsr_walls(v).reached_ms : v->shared->wall_ms;
    int64_t lag_ms = v->clock.lag_ms;
    if (wall_ms != 0 && lag_ms != JOURNAL_LAG_UNKNOWN && lag_ms < (int64_t)wall_ms)
        raise_to(v, wall_ms - (uint64_t)lag_ms);
    v->clock.unsure = false;
}

uint64_t vsr_clock_stamp(struct vsr *v)
{
    DUN_ASSERT(v->status == VSR_NORMAL);
    /* The clock of a group without an entry has yet to begin. */
    if (v->clock.ms == 0 || !RULE(STAMP_IGNORES_WALL)) raise_to(v, v->shared->wall_ms);
    return vsr_clock(v);
}
