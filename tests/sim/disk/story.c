/* tests/sim/disk/story.c: what happens in one seed: the options, the load, the faults, the end. */
#include "world.h"

#include "store/journal/journal_cursor.h"

enum { FAULTS_MS = 20000, CONVERGE_MS = 90000, QUIET_MS = 1000 };

static void draw_options(struct world *w)
{
    static const uint32_t sizes[] = {1, 2, 3, 3, 3, 3, 4, 5};
    dun_prng_seed(&w->prng, w->seed);
    w->peer_count = sizes[world_draw(w, 0, DUN_COUNT(sizes) - 1)];
    w->group_count = (uint32_t)world_draw(w, 1, GROUPS_MAX);
    w->delay_ms_max = (uint32_t)world_draw(w, 0, 8);
    w->loss_ppm = world_draw(w, 0, 2) == 0 ? 10000 : 0;
    w->sync_ms_max = (uint32_t)world_draw(w, 1, 20);
    w->data_bytes_max = world_draw(w, 0, 2) == 0 ? 2000 : 20;
    w->publish_ppm = (uint32_t)world_draw(w, 10000, 100000);
    w->log_bytes_max = (uint64_t)1 << world_draw(w, 12, 18);
    w->lossless = world_draw(w, 0, 1) == 0;
    w->journal.always = world_draw(w, 0, 2) != 0;
    w->journal.segment_bytes = (uint64_t)1 << world_draw(w, 11, 17);
    w->journal.step_bytes = (uint64_t)1 << world_draw(w, 0, 18);
    w->journal.backlog_bytes = (uint64_t)1 << world_draw(w, 12, 20);
    w->journal.keep_ms = world_draw(w, 2000, 30000);
    /* Only some seeds pad their writes, because damage that hits the zeros tests nothing. */
    w->journal.block_bytes = w->seed % 3 == 2 ? (uint64_t)JOURNAL_BLOCK_SIZE >> w->seed % 4 : 1;
    w->changing = w->lossless && w->journal.always && world_draw(w, 0, 2) == 0;
    world_trace(w, "peers=%u groups=%u always=%d lossless=%d", w->peer_count, w->group_count,
                w->journal.always, w->lossless);
}

static void run_ms(struct world *w, uint64_t ms, bool load)
{
    for (uint64_t end = w->now_ms + ms; w->now_ms < end && !world_failed(w); w->now_ms++) {
        if (load && w->message_count < MESSAGES_MAX && dun_prng_chance(&w->prng, w->publish_ppm)) {
            struct peer *p = &w->peers[world_draw(w, 0, w->peer_count - 1)];
            uint64_t kind = world_draw(w, 0, 9);
            uint32_t message = kind == 0   ? (uint32_t)world_draw(w, 0, w->message_count)
                               : kind == 1 ? UINT32_MAX
                                           : w->message_count++;
            peer_publish(p, message,
                         (uint32_t)world_draw(w, 0, kind == 1 ? 4000 : w->data_bytes_max));
        }
        for (uint32_t i = 0; i < w->peer_count; i++)
            peer_run(&w->peers[i]);
    }
}

/* Asks for the peers in the set @voters. */
static void operate(struct world *w, uint64_t voters)
{
    struct change asked = {.type = CHANGE_VOTERS};
    for (uint32_t i = 0; i < w->peer_count; i++)
        if ((voters >> i & 1) != 0)
            memcpy(asked.names.at[asked.names.count++], w->peers[i].name, sizeof w->peers[i].name);
    if (w->changing) peer_change(&w->peers[world_draw(w, 0, w->peer_count - 1)], &asked);
}

static struct identity_status identity_of(const struct peer *p)
{
    struct node_status status = {0};
    if (p->node != NULL) node_status(p->node, &status);
    return status.identity;
}

/* A backup that is restored after a new founding brings the earlier cluster back, and only the
 * operator may end one of the two. Returns false unless a peer waits for that reason. */
static bool end_two_clusters(struct world *w)
{
    struct dun_id ended = {0};
    for (uint32_t i = 0; i < w->peer_count; i++) {
        struct identity_status s = identity_of(&w->peers[i]);
        uint64_t since_ms = w->now_ms - w->restored_ms;
        if (s.stray && s.messages != 0 && s.age_ms >= since_ms && s.other_age_ms >= since_ms)
            ended = s.id;
    }
    if (dun_id_is_none(ended)) return false;
    for (struct peer *p = w->peers; p < w->peers + w->peer_count; p++) {
        if (!dun_id_equal(identity_of(p).id, ended)) continue;
        peer_crash(p, false);
        memory_disk_set_aside(&p->disk);
        check_note_aside(w, p);
        memory_disk_deinit(&p->disk);
        p->expect_complete = false;
    }
    return true;
}

static void converge(struct world *w, const char *when)
{
    for (uint64_t end = w->now_ms + CONVERGE_MS; !world_failed(w) && !check_converged(w);) {
        if (w->now_ms >= end && end_two_clusters(w)) end += CONVERGE_MS;
        if (w->now_ms >= end) world_fail(w, "the peers do not agree %s", when);
        if (w->healing && world_draw(w, 0, 20) == 0) operate(w, UINT64_MAX);
        run_ms(w, 20, false);
    }
    if (!world_failed(w)) check_stores(w);
}

/* May @p lose its id now? A peer without `always` may still lose it while it starts or stops. */
static bool may_forget(const struct world *w, const struct peer *p)
{
    uint32_t count = 1;
    for (uint32_t i = 0; i < w->peer_count; i++)
        count += &w->peers[i] != p && w->peers[i].amnesic;
    return !w->lossless || count <= (w->peer_count - 1) / 2;
}

static void crash(struct world *w, struct peer *p, bool power_cut, uint64_t down_ms)
{
    if (!w->journal.always && !may_forget(w, p)) return;
    peer_crash(p, power_cut);
    p->start_ms = w->now_ms + down_ms;
}

static void stop(struct world *w, struct peer *p, uint64_t down_ms)
{
    if (p->node == NULL || p->phase != PEER_RUNNING) return;
    if (p->flush_due) peer_run(p);
    if (p->node == NULL || p->phase != PEER_RUNNING) return;
    peer_stop(p);
    p->start_ms = w->now_ms + down_ms;
}

/* Does this OPS record replace operations? @heads: by group, the last one of the records before. */
static bool replaces(struct mp_reader r, uint64_t heads[GROUPS_MAX])
{
    uint64_t *head = &heads[mp_read_uint(&r) % GROUPS_MAX], first = mp_read_uint(&r), old = *head;
    for (*head = first - 1; !mp_at_end(&r); ++*head) {
        (void)mp_read_uint(&r);
        (void)mp_read_bytes(&r, DUN_OP_MAX);
    }
    return first <= old;
}

/* Chance alone seldom hits a record that replaces operations. false: the log has none. */
static bool damage_replacement(struct world *w, struct peer *p)
{
    struct journal_reader reader = memory_disk_reader(&p->disk);
    struct journal_cursor c = {.reader = &reader};
    bool found = false;
    for (uint32_t i = 0; i < p->disk.now.count && !found; i++) {
        uint64_t heads[GROUPS_MAX] = {0}, type = 0;
        struct journal_file file;
        struct mp_reader r;
        if (!journal_file_parse(p->disk.now.at[i].name, &file) || file.kind != JOURNAL_SEGMENT ||
            journal_cursor_open(&c, file, 0) != DUN_OK)
            continue;
        while (!found && journal_cursor_next(&c, &type, &r) == DUN_OK)
            found = type == JOURNAL_OPS && replaces(r, heads);
        if (!found) continue;
        uint64_t at = world_draw(w, c.record_offset, c.offset - 1);
        bool flips = world_draw(w, 0, 1) == 0;
        world_trace(w, "%s IS DAMAGED file=%s at a replacement", p->name, c.name);
        memory_disk_damage(&p->disk, i, flips ? MEMORY_FLIP : MEMORY_ZERO, flips ? 8 * at : at);
    }
    journal_cursor_deinit(&c);
    return found;
}

static void damage(struct world *w, struct peer *p, uint64_t down_ms)
{
    if (!may_forget(w, p) || w->changing) return;
    crash(w, p, true, down_ms);
    p->amnesic = true;
    memset(p->has_read, 0, sizeof p->has_read);
    if (p->backup.now.count != 0 && world_draw(w, 0, 3) == 0) {
        world_trace(w, "%s IS RESTORED", p->name);
        memory_disk_copy(&p->disk, &p->backup);
        p->restored = true;
        w->restored_ms = w->now_ms;
        return;
    }
    p->damaged = true;
    if (world_draw(w, 0, 9) == 0) memory_disk_deinit(&p->disk);
    if (p->disk.now.count == 0 || (world_draw(w, 0, 1) == 0 && damage_replacement(w, p))) return;
    uint32_t file = (uint32_t)world_draw(w, 0, p->disk.now.count - 1);
    uint64_t len = p->disk.now.at[file].inode->data.len;
    enum memory_damage how = (enum memory_damage)world_draw(w, 0, MEMORY_DAMAGES - 1);
    world_trace(w, "%s IS DAMAGED file=%s how=%d", p->name, p->disk.now.at[file].name, how);
    if (len != 0)
        memory_disk_damage(&p->disk, file, how,
                           world_draw(w, 0, (how == MEMORY_FLIP ? 8 * len : len) - 1));
}

static uint64_t draw_span(struct world *w)
{
    return world_draw(w, 0, (uint64_t)1 << world_draw(w, 2, 12));
}

/* A peer that keeps running loses nothing by it, so no crash comes until it has written them again. */
static void delete_files(struct world *w, struct peer *p)
{
    if (p->node == NULL || p->phase != PEER_RUNNING || p->disk.now.count == 0) return;
    peer_lose_files(p);
    for (uint64_t end = w->now_ms + CONVERGE_MS; p->rewrites && !world_failed(w);) {
        if (w->now_ms >= end) world_fail(w, "%s does not write its files again", p->name);
        run_ms(w, 1, true);
    }
}

static void fault(struct world *w)
{
    struct peer *p = &w->peers[world_draw(w, 0, w->peer_count - 1)];
    uint64_t kind = world_draw(w, 0, 11);
    if (kind <= 2)
        crash(w, p, kind != 0, draw_span(w)); /* 0 is also a full disk, or a failed sync */
    if (kind == 3) stop(w, p, draw_span(w));
    if (kind == 4) damage(w, p, draw_span(w));
    if (kind == 5 || kind == 6) p->cut_until_ms = w->now_ms + draw_span(w) + 1000 * (kind - 5);
    if (kind == 7) p->slow_until_ms = w->now_ms + draw_span(w) + 1000;
    if (kind == 7 && w->seed % 4 == 3) delete_files(w, p);
    if (kind == 8 && !p->damaged && !p->restored) memory_disk_copy(&p->backup, &p->disk);
    for (uint32_t i = 0; kind >= 9 && i < w->peer_count; i++) {
        if (kind == 9)
            stop(w, &w->peers[i], draw_span(w));
        else
            crash(w, &w->peers[i], true, draw_span(w));
    }
}

static bool publishes_wait(const struct world *w)
{
    for (uint32_t i = 0; i < w->peer_count; i++) {
        struct node_status status = {0};
        if (w->peers[i].node != NULL) node_status(w->peers[i].node, &status);
        if (status.pending != 0) return true;
    }
    return false;
}

/* (6) */
static void last_power_cut(struct world *w)
{
    struct store_position before[CHANNELS];
    while (publishes_wait(w) && !world_failed(w))
        run_ms(w, 20, false); /* each ends by its timeout at the latest */
    run_ms(w, QUIET_MS + 40 * (uint64_t)w->sync_ms_max, false);
    converge(w, "before the last power cut");
    for (int round = 0; round < 2 && !world_failed(w); round++) {
        for (uint32_t c = 0; c < CHANNELS; c++) {
            struct dun_slice name = world_channel(w, c);
            struct store_position at =
                store_position(w->peers[0].store, store_group_of(name, w->group_count), name);
            if (round == 0) before[c] = at;
            if (round == 1 && (at.seq != before[c].seq || at.first_seq != 1U + world_in_tree(w, c)))
                world_fail(w, "channel %u has lost what was on all disks", c);
            if (round == 1 && (at.epoch == before[c].epoch) != w->journal.always)
                world_fail(w, "channel %u has the wrong epoch after a power cut", c);
        }
        if (round == 1) return;
        w->lossless &= w->journal.always;
        for (uint32_t i = 0; i < w->peer_count; i++)
            crash(w, &w->peers[i], true, draw_span(w));
        converge(w, "after the last power cut");
    }
}

void story_run(struct world *w)
{
    draw_options(w);
    for (uint32_t i = 0; i < w->peer_count; i++)
        peer_init(w, i);
    converge(w, "at the first start");
    run_ms(w, 500, true);
    uint64_t pause_ms_max = (uint64_t)1 << world_draw(w, 9, 12);
    for (uint64_t end = w->now_ms + FAULTS_MS; w->now_ms < end && !world_failed(w);) {
        if (world_draw(w, 0, 2) == 0) {
            operate(w, world_draw(w, 1, (1u << w->peer_count) - 1));
            run_ms(w, draw_span(w) / 4, true);
        }
        fault(w);
        run_ms(w, world_draw(w, 1, world_draw(w, 0, 3) == 0 ? 100 : pause_ms_max), true);
    }
    world_trace(w, "THE FAULTS END");
    for (uint32_t i = 0; i < w->peer_count; i++)
        w->peers[i].cut_until_ms = w->peers[i].slow_until_ms = 0;
    w->loss_ppm = 0;
    w->healing = true;
    converge(w, "after the faults");
    if (!world_failed(w)) last_power_cut(w);
    for (uint32_t i = 0; i < w->peer_count; i++)
        peer_deinit(&w->peers[i]);
    dun_free(w->positions);
}
