/* tests/sim/disk/peer.c: one peer as the process runs it, with its network and its disk. */
#include "world.h"

#include <stdio.h>

enum { MONO_BASE_MS = 1000000 };
static const uint64_t wall_base_ms = 1700000000000;

static uint64_t mono_ms(const struct world *w)
{
    return MONO_BASE_MS + w->now_ms;
}

static uint64_t wall_ms(const struct world *w)
{
    return wall_base_ms + w->now_ms;
}

static void on_log(void *ctx, enum dun_log_level level, const char *line)
{
    const struct peer *p = ctx;
    (void)level;
    world_trace(p->world, "%s: %s", p->name, line);
    if (strncmp(line, "history_differs", 15) == 0) world_fail(p->world, "%s: %s", p->name, line);
}

void peer_init(struct world *w, uint32_t index)
{
    struct peer *p = &w->peers[index];
    *p = (struct peer){.world = w, .index = index, .amnesic = true};
    p->log = (struct dun_log){on_log, p, w->trace ? DUN_LOG_DEBUG : DUN_LOG_ERROR};
    (void)snprintf(p->name, sizeof p->name, "n%c", (char)('1' + index));
    for (uint32_t plane = 0; plane < 2; plane++)
        (void)snprintf(p->addrs[plane], sizeof p->addrs[0], "10.0.0.%c:%u", p->name[1],
                       7946 + plane);
}

static void end_process(struct peer *p)
{
    node_destroy(p->node);
    journal_destroy(p->journal);
    store_destroy(p->store);
    while (p->inbox_count != 0)
        dun_blob_unref(p->inbox[--p->inbox_count].bytes);
    p->node = NULL;
    p->journal = NULL;
    p->store = NULL;
    memset(p->lanes, 0, sizeof p->lanes);
}

void peer_deinit(struct peer *p)
{
    end_process(p);
    dun_free(p->inbox);
    memory_disk_deinit(&p->disk);
    memory_disk_deinit(&p->backup);
}

static void create_node(struct peer *p)
{
    struct world *w = p->world;
    char why[256];
    p->boot = node_boot_next(p->boot, wall_ms(w), dun_prng_next(&w->prng));
    struct node_config c = {.name = p->name,
                            .voter_count = w->peer_count,
                            .gossip_addr = p->addrs[NODE_GOSSIP],
                            .replication_addr = p->addrs[NODE_REPLICATION],
                            .client_addr = "10.0.0.9:8000",
                            .version = "sim",
                            .seed_count = w->peer_count,
                            .boot = p->boot,
                            .id = journal_id(p->journal),
                            .prng_seed = dun_prng_next(&w->prng),
                            .group_count = w->group_count,
                            .store = p->store,
                            .journal = p->journal,
                            .log_bytes_max = w->log_bytes_max,
                            .log = &p->log};
    for (uint32_t i = 0; i < w->peer_count; i++) {
        c.voters[i] = w->peers[i].name;
        c.seeds[i] = w->peers[i].addrs[NODE_GOSSIP];
    }
    if (node_create(&p->node, &c, why, sizeof why) != DUN_OK) world_fail(w, "%s", why);
}

static void start(struct peer *p, bool discard)
{
    struct world *w = p->world;
    p->store = world_create_store(w);
    struct journal_config c = w->journal;
    struct journal_reader reader = memory_disk_reader(&p->disk);
    struct journal_report report;
    c.store = p->store;
    c.name = p->name;
    c.id = (struct dun_id){world_draw(w, 1, UINT64_MAX), p->index};
    c.restored = p->restored;
    c.discard = discard;
    c.wall_ms = wall_ms(w);
    dun_err e = journal_open(&p->journal, &c, &reader, &report);
    DUN_ASSERT(e == DUN_OK);
    const struct memory_inode *head = memory_disk_find(&p->disk, "head");
    if (!p->reads_cache) memcpy(p->had_read, p->has_read, sizeof p->had_read);
    p->reads_cache = head != NULL && head->write_count != 0;
    check_note_messages(w, p->store, p->has_read);
    world_trace(w, "%s STARTS verdict=%d torn=%d %s", p->name, report.verdict, report.torn,
                report.why);
    if (!discard) check_report(w, p, &report);
    p->amnesic |= report.verdict != JOURNAL_COMPLETE;
    p->expect_complete = w->journal.always && report.verdict == JOURNAL_COMPLETE;
    p->phase = PEER_STARTING;
    create_node(p);
}

void peer_crash(struct peer *p, bool power_cut)
{
    struct world *w = p->world;
    struct journal_stats stats;
    world_trace(w, "%s %s", p->name, power_cut ? "LOSES POWER" : "ENDS");
    if (p->node != NULL) {
        journal_stats(p->journal, mono_ms(w), &stats);
        w->cover[COVER_SNAPSHOTS] += stats.snapshots;
        p->amnesic |= !p->expect_complete;
        end_process(p);
    }
    if (power_cut) memory_disk_power_cut(&p->disk, &w->prng);
    if (power_cut && p->reads_cache) memcpy(p->has_read, p->had_read, sizeof p->has_read);
    p->reads_cache &= !power_cut;
    w->cover[COVER_POWER_CUTS] += power_cut;
    p->rewrites = false;
}

void peer_stop(struct peer *p)
{
    world_trace(p->world, "%s STOPS", p->name);
    p->phase = PEER_STOPPING;
    p->world->cover[COVER_CLEAN_STOPS]++;
}

void peer_lose_files(struct peer *p)
{
    struct world *w = p->world;
    world_trace(w, "%s LOSES FILES", p->name);
    for (uint64_t n = world_draw(w, 1, p->disk.now.count); n != 0; n--)
        memory_disk_damage(&p->disk, (uint32_t)world_draw(w, 0, p->disk.now.count - 1),
                           MEMORY_DELETE, 0);
    p->disk.files_deleted = p->rewrites = true;
    journal_files_lost(p->journal);
}

bool peer_ready(const struct peer *p)
{
    struct node_status status;
    if (p->node == NULL || p->phase != PEER_RUNNING) return false;
    node_status(p->node, &status);
    return status.ready;
}

static dun_err step(struct peer *p, struct node_event ev)
{
    ev.now_ms = mono_ms(p->world);
    ev.wall_ms = wall_ms(p->world);
    p->flush_due = true;
    return node_step(p->node, &ev);
}

static void must_step(struct peer *p, enum node_event_type type)
{
    dun_err e = step(p, (struct node_event){.type = type});
    DUN_ASSERT(e == DUN_OK);
}

void peer_change(struct peer *p, const struct change *asked)
{
    struct change_verdict verdict = {.code = ""};
    if (p->node == NULL || p->phase != PEER_RUNNING) return;
    (void)step(p, (struct node_event){.type = NODE_EV_CHANGE, .change = {asked, &verdict}});
    world_trace(p->world, "%s IS ASKED type=%d voters=%u: %s", p->name, asked->type,
                asked->names.count, verdict.code);
}

/* The data is the message's number, then padding. Padding alone makes the log outgrow the store. */
void peer_publish(struct peer *p, uint32_t message, uint32_t data_bytes)
{
    static const char *const brief[] = {"@brief:a", "@brief:x/b", "@brief:x/y/c"};
    static char data[1 << 14];
    if (p->node == NULL || p->phase != PEER_RUNNING) return;
    DUN_ASSERT(data_bytes + 16 < sizeof data);
    int len = snprintf(data, sizeof data, "%u ", message);
    struct node_event ev = {.type = NODE_EV_SUBMIT};
    ev.submit.cookie = message == UINT32_MAX ? NODE_COOKIE_NONE : message;
    uint32_t channel = (message + data_bytes * (message == UINT32_MAX)) % CHANNELS;
    ev.submit.channel = world_channel(p->world, channel);
    ev.submit.key = dun_slice(data, message == UINT32_MAX ? 0 : (size_t)len);
    ev.submit.data = dun_slice(data, (size_t)len + data_bytes);
    ev.submit.options.keep = world_keeps(p->world, message);
    if (message == UINT32_MAX && world_in_tree(p->world, channel))
        ev.submit.channel = dun_slice_str(brief[data_bytes % DUN_COUNT(brief)]);
    else
        ev.submit.options.skip_history = message == UINT32_MAX;
    (void)step(p, ev);
}

static void send_packet(struct peer *from, const struct node_packet *packet)
{
    struct world *w = from->world;
    struct peer *to = &w->peers[packet->addr[7] - '1'];
    bool cut = w->now_ms < from->cut_until_ms || w->now_ms < to->cut_until_ms;
    if (to->node == NULL || cut || dun_prng_chance(&w->prng, w->loss_ppm)) return;
    uint64_t at_ms = w->now_ms + world_draw(w, 0, w->delay_ms_max);
    if (at_ms > to->link_ms[from->index]) to->link_ms[from->index] = at_ms;
    to->inbox = dun_realloc(to->inbox, (to->inbox_count + 1) * sizeof *to->inbox);
    to->inbox[to->inbox_count++] =
        (struct packet){to->link_ms[from->index], from->boot, from->index, packet->plane,
                        dun_blob_copy(packet->bytes.data, packet->bytes.len)};
}

static void receive_packets(struct peer *p)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < p->inbox_count; i++) {
        struct packet k = p->inbox[i];
        if (k.at_ms > p->world->now_ms) {
            p->inbox[kept++] = k;
            continue;
        }
        struct node_event ev = {.type = NODE_EV_PACKET};
        ev.packet.plane = k.plane;
        ev.packet.from_name = p->world->peers[k.from].name;
        ev.packet.from_boot = k.from_boot;
        ev.packet.bytes = dun_blob_slice(k.bytes);
        dun_err e = p->phase == PEER_RUNNING ? step(p, ev) : DUN_OK;
        if (e == DUN_E_MALFORMED) world_fail(p->world, "%s refuses a packet", p->name);
        dun_blob_unref(k.bytes);
    }
    p->inbox_count = kept;
}

static void begin_batch(struct peer *p, const struct journal_batch *batch)
{
    p->lanes[batch->lane] = (struct lane){batch, 0, p->world->now_ms};
}

static void perform(struct peer *p)
{
    struct world *w = p->world;
    const struct node_out *out = node_out(p->node);
    if (out->new_boot != 0) p->boot = out->new_boot;
    for (size_t lane = 0; lane < JOURNAL_LANES; lane++)
        if (out->batches[lane] != NULL) begin_batch(p, out->batches[lane]);
    for (uint32_t i = 0; i < out->packet_count; i++)
        send_packet(p, &out->packets[i]);
    for (uint32_t i = 0; i < out->commit_count; i++)
        check_message(w, out->commits[i].msg);
    for (uint32_t i = 0; i < out->reply_count; i++) {
        const struct node_reply *r = &out->replies[i];
        uint32_t message = (uint32_t)r->cookie;
        if (r->err != DUN_OK || r->seq == 0 || r->duplicate) continue;
        check_position(w, (struct position){r->epoch, r->seq, message % CHANNELS, message, true});
    }
    bool again = out->outlived_boot != 0;
    node_out_clear(p->node);
    p->flush_due = false;
    check_views(w, p);
    if (!again) return;
    if (w->lossless) world_fail(w, "%s was given up", p->name);
    peer_crash(p, false);
    start(p, true);
}

/* A sync takes time before it has any effect. true: the batch has ended. */
static bool run_lane(struct peer *p, struct lane *l)
{
    struct world *w = p->world;
    while (l->batch != NULL && l->next_ms <= w->now_ms) {
        if (l->at == l->batch->count) {
            l->batch = NULL;
            return true;
        }
        const struct journal_io *io = &l->batch->at[l->at++];
        memory_disk_perform(&p->disk, io);
        if (io->type == JOURNAL_IO_SYNC && io->file.kind == JOURNAL_HEAD) p->reads_cache = false;
        if (io->type == JOURNAL_IO_SET_ASIDE) check_note_aside(w, p);
        if (l->at == l->batch->count) continue;
        enum journal_io_type next = l->batch->at[l->at].type;
        if (next == JOURNAL_IO_SYNC || next == JOURNAL_IO_SYNC_DIRECTORY)
            l->next_ms =
                w->now_ms + world_draw(w, 0, w->now_ms < p->slow_until_ms ? 400 : w->sync_ms_max);
    }
    return false;
}

static void run_disk(struct peer *p)
{
    uint64_t woken[DUN_GROUPS_MAX / 64];
    for (enum journal_lane lane = 0; lane < JOURNAL_LANES; lane++) {
        if (!run_lane(p, &p->lanes[lane])) continue;
        if (p->phase == PEER_RUNNING) {
            dun_err e = step(p, (struct node_event){.type = NODE_EV_SYNCED, .synced = lane});
            DUN_ASSERT(e == DUN_OK);
        } else {
            journal_done(p->journal, lane, mono_ms(p->world), woken);
        }
        if (lane == JOURNAL_LANE_LOG && !journal_starting(p->journal)) p->rewrites = false;
    }
}

/* As disk_start() and disk_stop() of the process. */
static void run_without_node(struct peer *p)
{
    struct world *w = p->world;
    for (size_t lane = 0; lane < JOURNAL_LANES; lane++)
        if (p->lanes[lane].batch != NULL) return;
    if (p->phase == PEER_STARTING && !journal_starting(p->journal)) {
        p->phase = PEER_RUNNING;
        p->damaged = p->restored = false;
        p->expect_complete = w->journal.always;
        return;
    }
    if (p->phase == PEER_STOPPING) {
        node_journal_update(p->node);
        journal_stop(p->journal);
    }
    if (journal_due(p->journal, mono_ms(w), wall_ms(w))) {
        begin_batch(p, journal_take(p->journal, mono_ms(w), wall_ms(w)));
        return;
    }
    p->expect_complete = true;
    peer_crash(p, dun_prng_chance(&w->prng, 500000));
}

void peer_run(struct peer *p)
{
    struct world *w = p->world;
    if (p->node == NULL && w->now_ms >= p->start_ms) start(p, false);
    if (p->node == NULL) return;
    receive_packets(p);
    run_disk(p);
    if (p->phase != PEER_RUNNING) {
        run_without_node(p);
        return;
    }
    bool tick = node_deadline_ms(p->node) <= mono_ms(w);
    if (!tick && !p->flush_due) return;
    must_step(p, tick ? NODE_EV_TICK : NODE_EV_FLUSH);
    if (tick && p->amnesic && peer_ready(p)) p->amnesic = false;
    if (tick && dun_prng_chance(&w->prng, 20000)) node_check(p->node);
    perform(p);
}
