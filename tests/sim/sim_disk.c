/* tests/sim/sim_disk.c: the data directories of the peers that have one.
 * The journal that ships runs on a disk in memory (tests/lib/memory_disk.h). Each sync takes time, so
 * a crash can come between any two, and a power cut loses, tears and reorders what is not synced.
 * Starts and clean stops take no time here: disk/world.h cuts into those, and damages files.
 * (1) No start reports damage.
 * (2) Files that were kept with `always`, or by a clean stop, are complete. */
#include "sim.h"

#include "tests/lib/memory_disk.h"

enum { POWER_CUT_PPM = 500000 }; /* of the crashes */

struct sim_lane {
    const struct journal_batch *batch; /* NULL, or in flight until the node has had SYNCED */
    uint32_t performed;                /* operations of that batch */
};

struct sim_disk {
    struct memory_disk files;
    struct sim_lane lanes[JOURNAL_LANES];
    struct vsr_view views[SIM_GROUPS_MAX]; /* in the log's batch; era 0: not normal yet */
};

static bool has_directory(const struct sim *s, const struct sim_peer *p)
{
    return sim_is_voter(s, p->index) && (s->o.directories >> p->index & 1) != 0;
}

dun_err sim_disk_open(struct sim *s, struct sim_peer *p)
{
    if (!has_directory(s, p)) return DUN_OK;
    if (p->disk == NULL) p->disk = dun_calloc(1, sizeof *p->disk);
    sim_clock_note_start(s, p);
    struct journal_reader reader = memory_disk_reader(&p->disk->files);
    struct journal_report report;
    struct journal_config c = {.store = p->store,
                               .name = p->name,
                               .id = p->id,
                               .always = s->o.sync_always,
                               .wall_ms = sim_wall_ms(s, p),
                               .segment_bytes = s->o.segment_bytes,
                               .block_bytes = UINT64_C(1) << s->o.block_shift};
    dun_err e = journal_open(&p->journal, &c, &reader, &report);
    if (e != DUN_OK) return e;
    SIM_TRACE(s, "%s OPENS its files: verdict=%d torn=%d", p->name, report.verdict, report.torn);
    if (report.verdict == JOURNAL_DAMAGED)
        sim_fail(s, "%s reports damage in %s: %s", p->name, report.file, report.why);
    if (p->keeps_id && report.verdict != JOURNAL_COMPLETE)
        sim_fail(s, "%s does not find its files complete", p->name);
    if (report.verdict != JOURNAL_EMPTY) SIM_COVER(s, STARTS_FROM_FILES);
    p->id = journal_id(p->journal);
    return DUN_OK;
}

static void finish_batch(struct sim *s, struct sim_peer *p, enum journal_lane lane)
{
    struct sim_lane *l = &p->disk->lanes[lane];
    uint64_t woken[DUN_GROUPS_MAX / 64];
    if (l->batch == NULL) return;
    while (l->performed < l->batch->count)
        memory_disk_perform(&p->disk->files, &l->batch->at[l->performed++]);
    l->batch = NULL;
    journal_done(p->journal, lane, sim_mono_ms(s, p), woken);
}

/* false: none is due. */
static bool perform_next_batch(struct sim *s, struct sim_peer *p)
{
    if (!journal_due(p->journal, sim_mono_ms(s, p), sim_wall_ms(s, p))) return false;
    const struct journal_batch *batch =
        journal_take(p->journal, sim_mono_ms(s, p), sim_wall_ms(s, p));
    p->disk->lanes[batch->lane] = (struct sim_lane){batch, 0};
    finish_batch(s, p, batch->lane);
    return true;
}

void sim_disk_start(struct sim *s, struct sim_peer *p)
{
    while (p->journal != NULL && journal_starting(p->journal) && !s->failed)
        if (!perform_next_batch(s, p)) sim_fail(s, "the journal of %s does not start", p->name);
    /* The start has synced what it read, which may include a batch that a crash had interrupted. */
    for (uint32_t g = 0; g < s->o.groups && p->journal != NULL && p->keeps_id; g++) {
        struct node_group loaded;
        node_group(p->node, g, &loaded);
        p->view_on_disk[g] = (struct vsr_view){loaded.log_era, loaded.log_view};
    }
}

void sim_disk_write(struct sim *s, struct sim_peer *p, const struct journal_batch *batch)
{
    DUN_ASSERT(p->disk->lanes[batch->lane].batch == NULL);
    p->disk->lanes[batch->lane] = (struct sim_lane){batch, 0};
    for (uint32_t g = 0; g < s->o.groups && batch->lane == JOURNAL_LANE_LOG; g++)
        p->disk->views[g] =
            (struct vsr_view){p->was_normal[g] ? p->had[g].log_era : 0, p->had[g].log_view};
    sim_push(s, s->now_us, SIM_EV_DISK, p->index, batch->lane);
}

void sim_disk_work(struct sim *s, struct sim_peer *p, enum journal_lane lane)
{
    struct sim_lane *l = &p->disk->lanes[lane];
    while (l->performed < l->batch->count) {
        memory_disk_perform(&p->disk->files, &l->batch->at[l->performed++]);
        if (l->performed == l->batch->count) break;
        enum journal_io_type next = l->batch->at[l->performed].type;
        if (next != JOURNAL_IO_SYNC && next != JOURNAL_IO_SYNC_DIRECTORY) continue;
        uint64_t sync_us = dun_prng_range(&s->prng, 1, s->o.sync_us_max);
        sim_push(s, s->now_us + sync_us, SIM_EV_DISK, p->index, lane);
        return;
    }
    sim_push(s, s->now_us, SIM_EV_SYNCED, p->index, lane);
}

void sim_disk_synced(struct sim *s, struct sim_peer *p, enum journal_lane lane)
{
    p->disk->lanes[lane].batch = NULL;
    dun_err e =
        sim_peer_command(s, p->index, &(struct node_event){.type = NODE_EV_SYNCED, .synced = lane});
    DUN_ASSERT(e == DUN_OK);
    if (lane != JOURNAL_LANE_LOG) return;
    for (uint32_t g = 0; g < s->o.groups; g++) {
        if (p->disk->views[g].era == 0 || !journal_settled(p->journal, g)) continue;
        p->on_disk[g] = true;
        p->view_on_disk[g] = p->disk->views[g];
    }
}

void sim_disk_stop(struct sim *s, struct sim_peer *p)
{
    if (p->journal == NULL) return;
    for (enum journal_lane lane = 0; lane < JOURNAL_LANES; lane++)
        finish_batch(s, p, lane);
    do {
        node_journal_update(p->node);
        journal_stop(p->journal);
    } while (perform_next_batch(s, p));
    p->stopped_cleanly = true;
    memcpy(p->on_disk, p->was_normal, sizeof p->on_disk);
    SIM_COVER(s, CLEAN_STOPS);
}

bool sim_disk_durable(const struct sim *s, const struct sim_peer *p)
{
    return has_directory(s, p) && s->o.sync_always && !p->has_namesake;
}

void sim_disk_close(struct sim *s, struct sim_peer *p)
{
    if (p->journal == NULL) return;
    journal_destroy(p->journal);
    p->journal = NULL;
    memset(p->disk->lanes, 0, sizeof p->disk->lanes);
    p->keeps_id = sim_disk_durable(s, p) || p->stopped_cleanly;
    p->stopped_cleanly = false;
    if (!dun_prng_chance(&s->prng, POWER_CUT_PPM)) return;
    SIM_TRACE(s, "%s LOSES POWER", p->name);
    SIM_COVER(s, POWER_CUTS);
    memory_disk_power_cut(&p->disk->files, &s->prng);
}

void sim_disk_erase(struct sim_peer *p)
{
    DUN_ASSERT(p->journal == NULL);
    if (p->disk != NULL) memory_disk_deinit(&p->disk->files);
    dun_free(p->disk);
    p->disk = NULL;
    p->keeps_id = false;
}
