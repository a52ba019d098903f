/* tests/sim/identity/world.c: see the header. */
#include "tests/sim/identity/world.h"

#include "cluster/node_internal.h"
#include "tests/sim/sim.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define WALL_BASE_MS UINT64_C(1800000000000)

static const char *const names[] = {"n0", "n1", "n2", "n3", "n4", "n5", "n6", "n7"};

static uint32_t index_of(char digit)
{
    return (uint32_t)(digit - '0');
}

void world_expect(struct world *w, bool holds, const char *text, const char *file, int line)
{
    if (holds || w->failed) return;
    w->failed = true;
    printf("seed=%" PRIu64 " VIOLATION at %" PRIu64 " ms, %s:%d: %s\n", w->seed, w->now_ms, file,
           line, text);
    for (uint32_t i = 0; w->trace && i < HOSTS; i++)
        if (w->hosts[i].node != NULL) printf("host %u: %s\n", i, world_status(w, i).reason);
}

uint32_t world_draw(struct world *w, uint32_t count)
{
    return (uint32_t)dun_prng_range(&w->prng, 0, count - 1);
}

/* ---- a peer's life ---- */

static uint64_t wall_ms(const struct host *h)
{
    return WALL_BASE_MS + h->world->now_ms + h->wall_ahead_ms;
}

static void print_line(void *ctx, enum dun_log_level level, const char *line)
{
    const struct host *h = ctx;
    (void)level;
    printf("[%8" PRIu64 "] host %d %s\n", h->world->now_ms, (int)(h - h->world->hosts), line);
}

static void write_batch(struct host *h, const struct journal_batch *batch)
{
    for (uint32_t i = 0; i < batch->count; i++)
        memory_disk_perform(&h->disk, &batch->at[i]);
}

static void write_all_due(struct host *h)
{
    uint64_t woken[DUN_GROUPS_MAX / 64], now_ms = h->world->now_ms;
    for (enum journal_lane lane = 0; lane < JOURNAL_LANES; lane++) {
        if (h->batches[lane] == NULL) continue;
        write_batch(h, h->batches[lane]);
        journal_done(h->journal, lane, now_ms, woken);
        h->batches[lane] = NULL;
    }
    while (journal_due(h->journal, now_ms, wall_ms(h))) {
        const struct journal_batch *batch = journal_take(h->journal, now_ms, wall_ms(h));
        write_batch(h, batch);
        journal_done(h->journal, batch->lane, now_ms, woken);
    }
}

static void open_files(struct host *h, struct node_config *c, bool discard)
{
    struct journal_reader reader = memory_disk_reader(&h->disk);
    struct journal_report report;
    struct journal_config jc = {.store = h->store,
                                .name = c->name,
                                .id = c->id,
                                .always = !h->file.background,
                                .restored = h->restored,
                                .from_backup = h->from_backup,
                                .copied = h->copied,
                                .discard = discard,
                                .segment_bytes = h->file.segment_bytes,
                                .wall_ms = wall_ms(h)};
    dun_err e = journal_open(&h->journal, &jc, &reader, &report);
    DUN_ASSERT(e == DUN_OK);
    h->restored = h->from_backup = h->copied = false;
    c->journal = h->journal;
    c->id = journal_id(h->journal);
}

/* No setting does this, and the simulator has neither peers nor files of other releases. */
static void imitate_other_release(const struct host *h)
{
    struct node *n = h->node;
    struct dun_id *id = &n->groups.shared.cluster;
    if (h->files_level != 0 && !dun_id_is_none(*id))
        *id = format_make_cluster_id(id->hi, id->lo, h->files_level);
    if (h->files_lack_id) *id = (struct dun_id){0, 0};
    if (h->level_max == FORMAT_LEVEL_NONE && !h->serves_old_levels) return;
    if (h->level_max != FORMAT_LEVEL_NONE) n->local.state.level_max = h->level_max;
    n->local.state.serves_old_levels = h->serves_old_levels;
    members_announce(&n->peers);
}

static uint64_t namespaces_hash(const struct host_file *file)
{
    return store_fixed_hash(
        dun_slice(file->namespaces, file->namespace_count * sizeof *file->namespaces));
}

static void begin_life(struct host *h, bool discard)
{
    static const struct store_namespace ns = {
        .name = "", .history_size = 1000, .history_ttl_ms = WORLD_TTL_MS};
    struct world *w = h->world;
    char why[256];
    struct store_config sc = {.group_count = WORLD_GROUPS,
                              .namespaces = h->file.namespaces != NULL ? h->file.namespaces : &ns,
                              .namespace_count =
                                  h->file.namespaces != NULL ? h->file.namespace_count : 1,
                              .max_memory = h->file.max_memory != 0 ? h->file.max_memory : 1 << 24};
    dun_err e = store_create(&h->store, &sc);
    DUN_ASSERT(e == DUN_OK);
    h->boot = node_boot_next(h->boot, wall_ms(h), dun_prng_next(&w->prng));
    struct node_config c = {
        .name = h->file.name,
        .voters_wanted = h->file.voters_wanted,
        .zone = h->file.zone,
        .replace_after_ms = h->file.replace_after_ms != 0 ? h->file.replace_after_ms : 2000,
        .cluster_name = h->file.cluster_name,
        .existing = h->file.existing,
        .wants_together = h->file.together,
        .id = {dun_prng_next(&w->prng), 1},
        .gossip_addr = h->gossip,
        .replication_addr = h->replication,
        .client_addr = "10.0.0.99:8000",
        .version = "sim",
        .namespaces_hash = h->file.namespaces != NULL ? namespaces_hash(&h->file) : 0,
        .boot = h->boot,
        .prng_seed = dun_prng_next(&w->prng),
        .group_count = WORLD_GROUPS,
        .store = h->store,
        .max_inflight = h->file.max_inflight,
        .log_bytes_max = 4096,
        .unready_grace_ms = 5000,
        .log = w->trace ? &h->log : NULL};
    for (const char *p = h->file.voters; p != NULL && *p != '\0'; p++)
        c.voters[c.voter_count++] = names[index_of(*p)];
    for (const char *p = h->file.join; p != NULL && *p != '\0'; p++)
        c.seeds[c.seed_count++] = w->hosts[index_of(*p)].gossip;
    if (h->file.directory) open_files(h, &c, discard);
    e = node_create(&h->node, &c, why, sizeof why);
    DUN_ASSERT(e == DUN_OK);
    imitate_other_release(h);
    if (h->journal != NULL) write_all_due(h);
}

static void end_life(struct host *h)
{
    node_destroy(h->node);
    journal_destroy(h->journal);
    store_destroy(h->store);
    h->node = NULL;
    h->journal = NULL;
    memset((void *)h->batches, 0, sizeof h->batches);
}

static void start_again(struct host *h, uint64_t outlived_boot)
{
    if (h->journal != NULL) {
        node_journal_update(h->node);
        journal_stop(h->journal);
        write_all_due(h);
    }
    end_life(h);
    h->boot = outlived_boot;
    h->restarts++;
    begin_life(h, true);
}

void world_start(struct world *w, uint32_t host, struct host_file file)
{
    w->hosts[host].file = file;
    begin_life(&w->hosts[host], false);
}

void world_start_voters(struct world *w, const char *hosts, struct host_file file)
{
    for (uint32_t k = 0; hosts[k] != '\0'; k++) {
        file.name = names[k + 1];
        world_start(w, index_of(hosts[k]), file);
        world_run(w, world_draw(w, 30));
    }
}

void world_restart(struct world *w, const char *hosts)
{
    world_crash(w, hosts);
    for (; *hosts != '\0'; hosts++)
        begin_life(&w->hosts[index_of(*hosts)], false);
}

void world_crash(struct world *w, const char *hosts)
{
    for (; *hosts != '\0'; hosts++)
        if (w->hosts[index_of(*hosts)].node != NULL) end_life(&w->hosts[index_of(*hosts)]);
}

/* ---- time and the network ---- */

void world_cut(struct world *w, const char *these, const char *those, bool on)
{
    for (; *these != '\0'; these++)
        for (const char *p = those; *p != '\0'; p++)
            for (int plane = 0; plane < 2; plane++)
                w->cut[index_of(*these)][index_of(*p)][plane] =
                    w->cut[index_of(*p)][index_of(*these)][plane] = on;
}

static dun_err step(struct host *h, struct node_event *ev)
{
    ev->now_ms = h->world->now_ms;
    ev->wall_ms = wall_ms(h);
    return node_step(h->node, ev);
}

static void send_packet(struct host *h, const struct node_packet *p)
{
    struct world *w = h->world;
    uint32_t from = (uint32_t)(h - w->hosts), to = index_of(p->addr[strlen("10.0.0.")]);
    uint64_t *last_ms = &w->last_ms[from][to][p->plane];
    uint64_t at_ms = w->now_ms + dun_prng_range(&w->prng, 1, w->delay_ms_max);
    if (w->cut[from][to][p->plane]) return;
    if (w->packet_count == w->packet_cap) {
        w->packet_cap = 2 * w->packet_cap + 64;
        w->packets = dun_realloc(w->packets, w->packet_cap * sizeof *w->packets);
    }
    if (at_ms > *last_ms) *last_ms = at_ms;
    struct world_packet *k = &w->packets[w->packet_count++];
    *k = (struct world_packet){*last_ms, h->boot, from, to,
                               p->plane, "",      "",   dun_blob_copy(p->bytes.data, p->bytes.len)};
    (void)snprintf(k->from_name, sizeof k->from_name, "%s", h->file.name);
    (void)snprintf(k->to_name, sizeof k->to_name, "%s", p->to_name);
}

static void perform(struct host *h)
{
    struct world *w = h->world;
    const struct node_out *o = node_out(h->node);
    uint64_t outlived_boot = o->outlived_boot;
    if (o->new_boot != 0) h->boot = o->new_boot;
    for (size_t lane = 0; lane < JOURNAL_LANES; lane++) {
        if (o->batches[lane] == NULL) continue;
        h->batches[lane] = o->batches[lane];
        h->synced_ms[lane] = w->now_ms + h->slower_ms + world_draw(w, 4);
    }
    for (uint32_t i = 0; i < o->packet_count; i++)
        send_packet(h, &o->packets[i]);
    for (uint32_t i = 0; i < o->reply_count; i++)
        if (o->replies[i].cookie == w->cookie) w->reply = o->replies[i];
    h->misses += o->missed != NULL;
    for (uint32_t i = 0; i < o->commit_count; i++) {
        const struct store_msg *m = o->commits[i].msg;
        h->unnumbered += m->seq == 0 && m->kind == STORE_MSG_PUBLISHED;
        h->misses += m->kind == STORE_MSG_MISSED;
    }
    if (w->observe != NULL) w->observe(w->observe_ctx, (uint32_t)(h - w->hosts), o);
    EXPECT(w, o->conflict[0] == '\0');
    node_out_clear(h->node);
    if (outlived_boot != 0) start_again(h, outlived_boot);
}

/* As the seal does, it drops a packet that is for another name. */
static void deliver(struct world *w, const struct world_packet *k, bool *busy)
{
    struct host *h = &w->hosts[k->to];
    if (h->node == NULL || (k->to_name[0] != '\0' && strcmp(k->to_name, h->file.name) != 0)) return;
    struct node_event ev = {
        .type = NODE_EV_PACKET,
        .packet = {k->plane, k->from_name, k->from_boot, dun_blob_slice(k->bytes)}};
    dun_err e = step(h, &ev);
    EXPECT(w, e != DUN_E_MALFORMED && e != DUN_E_VERSION);
    busy[k->to] = true;
}

static void run_one_ms(struct world *w)
{
    bool busy[HOSTS] = {false};
    uint32_t kept = 0;
    w->now_ms++;
    for (uint32_t i = 0; i < w->packet_count; i++) {
        struct world_packet k = w->packets[i];
        if (k.at_ms > w->now_ms || w->hosts[k.to].frozen) {
            w->packets[kept++] = k;
            continue;
        }
        deliver(w, &k, busy);
        dun_blob_unref(k.bytes);
    }
    w->packet_count = kept;
    for (uint32_t i = 0; i < HOSTS; i++) {
        struct host *h = &w->hosts[i];
        if (h->node == NULL || h->frozen) continue;
        for (enum journal_lane lane = 0; lane < JOURNAL_LANES; lane++) {
            if (h->batches[lane] == NULL || h->synced_ms[lane] > w->now_ms) continue;
            write_batch(h, h->batches[lane]);
            h->batches[lane] = NULL;
            busy[i] =
                step(h, &(struct node_event){.type = NODE_EV_SYNCED, .synced = lane}) == DUN_OK;
        }
        bool tick = node_deadline_ms(h->node) <= w->now_ms;
        if (!tick && !busy[i]) continue;
        EXPECT(w, step(h, &(struct node_event){.type = tick ? NODE_EV_TICK : NODE_EV_FLUSH}) ==
                      DUN_OK);
        perform(h);
    }
}

void world_run(struct world *w, uint64_t ms)
{
    for (; ms != 0 && !w->failed; ms--)
        run_one_ms(w);
}

/* ---- what an operator and a client can do ---- */

struct node_status world_status(const struct world *w, uint32_t host)
{
    struct node_status s;
    node_status(w->hosts[host].node, &s);
    return s;
}

struct node_status world_report(struct world *w, uint32_t host)
{
    EXPECT(w, step(&w->hosts[host], &(struct node_event){.type = NODE_EV_REPORT}) == DUN_OK);
    return world_status(w, host);
}

static bool are_ready(const struct world *w, const char *hosts)
{
    for (; *hosts != '\0'; hosts++)
        if (!world_status(w, index_of(*hosts)).ready) return false;
    return true;
}

bool world_until_ready(struct world *w, const char *hosts, uint64_t ms)
{
    for (uint64_t end_ms = w->now_ms + ms; w->now_ms < end_ms && !w->failed; world_run(w, 10))
        if (are_ready(w, hosts)) return true;
    return false;
}

bool world_same_cluster(const struct world *w, const char *hosts)
{
    struct dun_id id = world_status(w, index_of(*hosts)).identity.id;
    for (; *hosts != '\0'; hosts++)
        if (!dun_id_equal(id, world_status(w, index_of(*hosts)).identity.id)) return false;
    return !dun_id_is_none(id);
}

bool world_until_voters(struct world *w, uint32_t host, const char *voters, uint64_t ms)
{
    struct voter_names list = world_names(voters);
    for (uint64_t end_ms = w->now_ms + ms; w->now_ms < end_ms && !w->failed; world_run(w, 10)) {
        struct node_status s = world_status(w, host);
        if (!s.change.changing && voter_names_equal(&s.change.names, &list)) return true;
    }
    return false;
}

void world_close_port(struct world *w, uint32_t host, bool closed)
{
    for (uint32_t i = 0; i < HOSTS; i++)
        w->cut[i][host][NODE_REPLICATION] = closed;
}

uint32_t world_restarts(const struct world *w)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < HOSTS; i++)
        count += w->hosts[i].restarts;
    return count;
}

void world_stop(struct world *w, uint32_t host)
{
    struct host *h = &w->hosts[host];
    EXPECT(w, step(h, &(struct node_event){.type = NODE_EV_DRAIN}) == DUN_OK);
    world_run(w, 1000);
    EXPECT(w, step(h, &(struct node_event){.type = NODE_EV_LEAVE}) == DUN_OK);
    perform(h);
    end_life(h);
}

void world_reserve_stop(struct world *w, uint32_t host)
{
    struct node_event ev = {.type = NODE_EV_RESERVED, .stop_reserved = true};
    EXPECT(w, step(&w->hosts[host], &ev) == DUN_OK);
}

void world_kill(struct world *w, const char *hosts)
{
    world_crash(w, hosts);
    for (; *hosts != '\0'; hosts++) {
        const struct host *dead = &w->hosts[index_of(*hosts)];
        struct node_event gossip = {.type = NODE_EV_LINK_LOST, .link = {NODE_GOSSIP, dead->gossip}};
        struct node_event replication = {.type = NODE_EV_LINK_LOST,
                                         .link = {NODE_REPLICATION, dead->replication}};
        for (struct host *h = w->hosts; h < w->hosts + HOSTS; h++) {
            if (h->node == NULL) continue;
            EXPECT(w, step(h, &gossip) == DUN_OK && step(h, &replication) == DUN_OK);
            EXPECT(w, step(h, &(struct node_event){.type = NODE_EV_FLUSH}) == DUN_OK);
            perform(h);
        }
    }
}

struct voter_names world_names(const char *voters)
{
    struct voter_names list = {0};
    for (; *voters != '\0'; voters++)
        (void)snprintf(list.at[list.count++], sizeof list.at[0], "n%c", *voters);
    return list;
}

struct change_verdict world_ask(struct world *w, uint32_t host, struct change c)
{
    struct change_verdict verdict = {0};
    struct node_event ev = {.type = NODE_EV_CHANGE, .change = {&c, &verdict}};
    for (int ms = 0; !w->failed; ms++) {
        dun_err e = step(&w->hosts[host], &ev);
        if (e == DUN_OK) break;
        EXPECT(w, e == DUN_E_MORE && ms < 3000);
        world_run(w, 1);
    }
    return verdict;
}

struct change_verdict world_force(struct world *w, uint32_t host, const char *voters)
{
    struct change_verdict verdict = {0};
    for (int i = 0; i < 100 && !verdict.done && verdict.code[0] == '\0'; i++) {
        verdict = world_ask(w, host, (struct change){.names = world_names(voters), .force = true});
        world_run(w, 100);
    }
    return verdict;
}

bool world_init(struct world *w, uint32_t host)
{
    for (int ms = 0; ms < 10000 && !w->failed; ms += 100, world_run(w, 100))
        if (world_ask(w, host, (struct change){.type = CHANGE_INIT}).code[0] == '\0') return true;
    return false;
}

struct change_verdict world_forget(struct world *w, uint32_t host, const char *name)
{
    return world_ask(w, host,
                     (struct change){.type = CHANGE_FORGET, .names = world_names(name + 1)});
}

static struct dun_slice channel_name(uint32_t channel)
{
    return dun_slice(&"abcdefgh"[channel], 1);
}

bool world_event(struct world *w, uint32_t host, struct node_event ev)
{
    struct host *h = &w->hosts[host];
    if (step(h, &ev) != DUN_OK) return false;
    EXPECT(w, step(h, &(struct node_event){.type = NODE_EV_FLUSH}) == DUN_OK);
    perform(h);
    return true;
}

void world_reload(struct world *w, uint32_t host)
{
    const struct host_file *file = &w->hosts[host].file;
    struct node_event ev = {
        .type = NODE_EV_NAMESPACES,
        .namespaces = {file->namespaces, file->namespace_count, namespaces_hash(file), NULL}};
    EXPECT(w, file->namespaces == NULL || world_event(w, host, ev));
    ev = (struct node_event){.type = NODE_EV_PRIMARIES, .wants_together = file->together};
    EXPECT(w, step(&w->hosts[host], &ev) == DUN_OK);
}

bool world_submit(struct world *w, uint32_t host, struct node_event ev)
{
    ev.type = NODE_EV_SUBMIT;
    ev.submit.cookie = ++w->cookie;
    w->reply.cookie = 0;
    if (!world_event(w, host, ev)) return false;
    for (int ms = 0; ms < 6000 && w->reply.cookie == 0; ms++)
        world_run(w, 1);
    return w->reply.cookie != 0 && w->reply.err == DUN_OK;
}

bool world_publish(struct world *w, uint32_t host, uint32_t channel, const char *text)
{
    struct node_event ev = {.submit.channel = channel_name(channel)};
    ev.submit.key = ev.submit.data = dun_slice_str(text);
    return world_submit(w, host, ev);
}

bool world_publish_all(struct world *w, uint32_t host, const char *text)
{
    for (uint32_t channel = 0; channel < WORLD_CHANNELS; channel++)
        if (!world_publish(w, host, channel, text)) return false;
    world_run(w, 300); /* until all peers have them, and their files say so */
    return true;
}

struct search {
    const char *text;
    uint32_t count;
};

static void count_message(void *arg, const struct store_msg *m)
{
    struct search *s = arg;
    s->count += dun_slice_is(m->data, s->text);
}

uint32_t world_count(const struct world *w, uint32_t host, const char *text)
{
    struct search s = {text, 0};
    for (uint32_t g = 0; g < WORLD_GROUPS; g++)
        store_each_message(w->hosts[host].store, g, count_message, &s);
    return s.count;
}

int64_t world_age_ms(const struct world *w, uint32_t host, uint32_t channel)
{
    const struct host *h = &w->hosts[host];
    struct dun_slice name = channel_name(channel);
    uint32_t group = store_group_of(name, WORLD_GROUPS);
    struct store_msg *m = nullptr;
    if (store_read_until(h->store, group, name, UINT64_MAX, &m, 1) == 0) return INT64_MAX;
    int64_t age_ms = (int64_t)(wall_ms(h) - m->time_ms) - store_lag_ms(h->store, group);
    store_msg_unref(m);
    return age_ms;
}

void world_open_at_edge(struct world *w, uint32_t host, uint32_t channel)
{
    struct edge_request r = {.type = EDGE_OPEN,
                             .turn = world_status(w, host).edge.turn,
                             .cookie = EDGE_COOKIE_NONE,
                             .channel = channel_name(channel)};
    EXPECT(w, world_event(w, host, (struct node_event){.type = NODE_EV_EDGE, .edge = &r}));
}

uint64_t world_epoch(const struct world *w, uint32_t host, uint32_t channel)
{
    struct dun_slice name = channel_name(channel);
    return store_position(w->hosts[host].store, store_group_of(name, WORLD_GROUPS), name).epoch;
}

bool world_set_aside(const struct world *w, uint32_t host, const char *text)
{
    const struct memory_names *aside = &w->hosts[host].disk.aside;
    for (uint32_t i = 0; i < aside->count; i++) {
        const struct dun_buf *data = &aside->at[i].inode->data;
        if (memmem(data->data, data->len, text, strlen(text)) != NULL) return true;
    }
    return false;
}

/* ---- telling a story ---- */

static bool tell_once(void (*story)(struct world *w), uint64_t seed, bool trace)
{
    struct world *w = dun_calloc(1, sizeof *w);
    w->seed = seed;
    w->now_ms = 1;
    w->trace = trace;
    dun_prng_seed(&w->prng, seed);
    w->delay_ms_max = 1 + world_draw(w, 4) * world_draw(w, 8);
    for (uint32_t i = 0; i < HOSTS; i++) {
        struct host *h = &w->hosts[i];
        h->world = w;
        h->log = (struct dun_log){.write = print_line, .ctx = h, .level_min = DUN_LOG_INFO};
        (void)snprintf(h->gossip, sizeof h->gossip, "10.0.0.%u:7946", i);
        (void)snprintf(h->replication, sizeof h->replication, "10.0.0.%u:7947", i);
    }
    story(w);
    bool held = !w->failed;
    for (struct host *h = w->hosts; h < w->hosts + HOSTS; h++) {
        if (h->node != NULL) node_check(h->node);
        if (h->node != NULL) end_life(h);
        memory_disk_deinit(&h->disk);
    }
    for (uint32_t i = 0; i < w->packet_count; i++)
        dun_blob_unref(w->packets[i].bytes);
    dun_free(w->packets);
    dun_free(w);
    return held;
}

bool world_tell(void (*story)(struct world *w), uint32_t seeds, bool trace)
{
    const char *times = getenv("DUN_SIM_STORIES");
    if (times != NULL) seeds *= (uint32_t)strtoul(times, NULL, 10);
    for (uint64_t seed = 1; seed <= seeds; seed++)
        if (!tell_once(story, seed, false)) return trace && tell_once(story, seed, true);
    return true;
}
