/* tests/sim/sessions/routes.c: three voters run an export and an import against a model of Kafka.
 * (1) Each committed message that matches reaches Kafka, or a loss is reported and a later record tells of it.
 * (2) No loss is reported without a cause, and no imported message is exported.
 * (3) Each record enters the tree exactly once, in its partition's order.
 * (4) An export that nobody holds is dropped after ROUTE_UNUSED_MS, and an import is kept.
 * (5) An export with a new filter keeps the backlog that matches it, and an import has a position in each topic.
 * (6) A log that is replaced just after its first records is read from its beginning. */
#include "tests/sim/sessions/stories.h"

#include "base/alloc.h"
#include "store/envelope.h"
#include "tests/lib/owed.h"
#include "tests/sim/identity/world.h"
#include "transport/codec/payload.h"
#include "transport/routes/export.h"
#include "transport/routes/import.h"

#include <stdio.h>

#define ROOT "@t:"

enum { VOTERS = 3, PARTITIONS = 3, OFFSETS = 1 << 13, FLIGHTS = 64, TICK_MS = 10, ROUNDS = 8 };
enum { LAST = PARTITIONS - 1 }; /* The topic begins without this partition. */
enum { AGED_MS = 12000 /* history_size spares younger messages */, PAYLOAD = 200 };
enum way { EXPORT, IMPORT, WAYS };
enum edition { USUAL, OTHER, EDITIONS };                     /* of the voters' file */
enum cause { NO_CAUSE, BAD_RECORDS, LITTLE_MEMORY, CAUSES }; /* of losses */
enum fault { KILL, FREEZE, STALL, LET_GO, LOSE_OPERATIONS, FAIL_RECORDS, OUTAGE, FAULTS };
/* The first byte of a payload. Kafka refuses POISON with its batch, and the producer refuses HUGE. */
enum kind { PLAIN = 'a', POISON, HUGE, UNMATCHED, RECORD };

#define IMPORT_FROM(source)            \
    {.name = "in",                     \
     .topic = (source),                \
     .filter = ROOT "cars/+/command",  \
     .template = "cars/{key}/command", \
     .imports = true}

/* The usual export's filter matches the imported messages too. */
static const struct route routes[EDITIONS][WAYS] = {
    {{.name = "out", .topic = "out", .filter = ROOT "cars/#"}, IMPORT_FROM("in")},
    {{.name = "out", .topic = "out", .filter = ROOT "cars/+/gps"}, IMPORT_FROM("other")}};

struct payload {
    uint8_t kind, partition; /* The other topic's partitions follow those of the usual one. */
    uint16_t number;         /* of a device's publish, or the offset of a record */
};

struct flight {
    uint64_t cookie, seq, due_ms;
    bool has_gap, is_poison, is_refused;
};

struct voter {
    struct bridge *bridge;
    uint32_t index;
    enum edition edition;
    struct route_host host;
    struct route_holder holders[WAYS];
    struct route_export export;
    struct route_import import;
    struct flight flights[FLIGHTS];
    uint32_t flight_count;
    struct route_moment now;
    bool runs, has_looked, is_stalled;
};

struct bridge {
    struct world *w;
    enum cause cause;
    struct store_namespace spaces[2];
    struct voter voters[VOTERS];
    bool has_load, has_export, loses_operations, fails_records, is_down;
    enum edition edition,
        exported_edition; /* of a voter that starts, and of the export's last holder */
    bool has_changed, has_narrowed;
    bool checks_logs,
        is_stale;     /* A stale broker still answers as the leader, and lacks some records. */
    bool is_replaced; /* The other topic's last partition has taken the place of the usual one's. */
    uint64_t written_ms; /* the time of all records of the last partition; 0: they have none */
    uint16_t published, ends[EDITIONS * PARTITIONS];
    uint32_t partition_count;
    struct {
        struct payload committed, written;
        bool has_gap;
    } tree[OFFSETS];
};

static bool one_in(struct bridge *b, uint32_t count)
{
    return world_draw(b->w, count) == 0;
}

static struct payload payload_of(struct dun_slice data)
{
    struct payload p;
    DUN_ASSERT(data.len >= sizeof p);
    memcpy(&p, data.data, sizeof p);
    return p;
}

static void note_commits(void *ctx, uint32_t host, const struct node_out *out)
{
    struct bridge *b = ctx;
    (void)host;
    for (uint32_t i = 0; i < out->commit_count; i++) {
        const struct store_msg *m = out->commits[i].msg;
        if (m->kind != STORE_MSG_PUBLISHED) continue;
        DUN_ASSERT(m->seq < OFFSETS);
        b->tree[m->seq].committed = payload_of(payload_bytes(m->data));
    }
}

/* ---- the model of Kafka ---- */

static dun_err send_record(void *ctx, uint64_t cookie, struct route_record *record)
{
    struct voter *v = ctx;
    struct bridge *b = v->bridge;
    struct payload p = payload_of(record->value);
    struct dun_slice position = route_record_find(record, dun_slice_str(ROUTE_HEADER_POSITION));
    struct flight f = {.cookie = cookie,
                       .due_ms = b->w->now_ms + world_draw(b->w, b->fails_records ? 600 : 60),
                       .is_poison = p.kind == POISON,
                       .is_refused = p.kind == POISON};
    f.has_gap = route_record_find(record, dun_slice_str(ROUTE_HEADER_GAP)).data != NULL;
    (void)dun_slice_take(&position, ':');
    for (size_t i = 0; i < position.len; i++)
        f.seq = 10 * f.seq + (uint64_t)(position.data[i] - '0');
    EXPECT(b->w, p.kind != RECORD && p.kind != UNMATCHED);
    EXPECT(b->w, memcmp(&p, &b->tree[f.seq].committed, sizeof p) == 0);
    if (p.kind == HUGE) return DUN_E_TOO_BIG;
    if (v->flight_count == FLIGHTS || (b->fails_records && one_in(b, 8))) return DUN_E_OVERLOADED;
    for (struct flight *other = v->flights; other < v->flights + v->flight_count; other++)
        if ((f.is_poison || other->is_poison) && one_in(b, 2))
            f.is_refused = other->is_refused = true;
    v->flights[v->flight_count++] = f;
    return DUN_OK;
}

static void write_record(struct bridge *b, const struct flight *f)
{
    if (f->is_refused || b->is_down) return;
    b->tree[f->seq].written = b->tree[f->seq].committed;
    b->tree[f->seq].has_gap |= f->has_gap;
}

/* A record that has failed may be in Kafka all the same. */
static void answer_records(struct voter *v)
{
    struct bridge *b = v->bridge;
    for (uint32_t i = v->flight_count; i-- > 0;) {
        struct flight f = v->flights[i];
        if (f.due_ms > b->w->now_ms || (b->is_down && !one_in(b, 100))) continue;
        bool fails = b->is_down || (b->fails_records && one_in(b, 4));
        if (!fails || one_in(b, 2)) write_record(b, &f);
        export_answer(&v->export, f.cookie,
                      fails          ? DUN_E_TIMEOUT
                      : f.is_refused ? DUN_E_MALFORMED
                                     : DUN_OK);
        v->flights[i] = v->flights[--v->flight_count];
    }
}

static void purge_records(struct voter *v)
{
    for (; v->flight_count != 0; v->flight_count--)
        if (one_in(v->bridge, 2)) write_record(v->bridge, &v->flights[v->flight_count - 1]);
}

static bool lacks_key(const struct bridge *b, uint32_t offset)
{
    return b->cause == BAD_RECORDS && offset % 11 == 7;
}

static uint8_t log_of(const struct voter *v, uint32_t partition)
{
    enum edition edition = v->bridge->is_replaced && partition == LAST ? OTHER : v->edition;
    return (uint8_t)(edition * PARTITIONS + partition);
}

static uint64_t time_of(const struct bridge *b, uint32_t partition)
{
    return partition == LAST ? b->written_ms : 0;
}

static void check_log(struct voter *v, uint32_t partition)
{
    struct bridge *b = v->bridge;
    struct import_check check = import_ask(&v->import, &v->now, partition);
    check.end = b->ends[log_of(v, partition)];
    if (b->is_stale) check.end /= 2;
    uint64_t ms = time_of(b, partition);
    check.at_anchor = ms != 0 && ms >= check.before.anchor_ms ? 0 : -1;
    check.at_new_anchor = ms != 0 && ms >= check.new_anchor_ms ? 0 : -1;
    check.at_newest = ms != 0 && ms >= check.newest_ms ? 0 : -1;
    (void)import_apply_check(&v->import, &v->now, partition, &check);
}

static void fetch_records(struct voter *v)
{
    struct bridge *b = v->bridge;
    struct route_import *in = &v->import;
    while (in->count < b->partition_count)
        import_place(in, in->count, 0);
    for (uint32_t tries = 0; tries < 8 && import_has_room(in); tries++) {
        uint8_t partition = (uint8_t)world_draw(b->w, b->partition_count);
        if (b->checks_logs) check_log(v, partition);
        if (in->partitions[partition].doubt_ms != 0) continue;
        if (b->checks_logs && import_awaits_anchor(in, partition)) continue;
        struct payload p = {RECORD, log_of(v, partition),
                            (uint16_t)in->partitions[partition].position.next};
        struct route_record record = {.value = dun_slice(&p, sizeof p),
                                      .time_ms = time_of(b, partition)};
        if (!lacks_key(b, p.number)) record.key = dun_slice(&"xyz"[partition], 1);
        if (p.number < b->ends[p.partition])
            import_record(in, &v->now, partition, p.number, &record);
    }
}

/* ---- what transport/kafka/routes/ does at a voter ---- */

static const struct store *lock_store(void *ctx, uint32_t group)
{
    const struct voter *v = ctx;
    (void)group;
    return v->bridge->w->hosts[v->index].store;
}

static void unlock_store(void *ctx, uint32_t group)
{
    (void)ctx, (void)group;
}

static void submit(void *ctx, const struct route_message *m, const struct store_publish_options *o)
{
    const struct voter *v = ctx;
    struct world *w = v->bridge->w;
    if (v->bridge->loses_operations && one_in(v->bridge, 6)) return;
    struct node_event ev = {.type = NODE_EV_SUBMIT,
                            .submit = {.cookie = ++w->cookie,
                                       .channel = m->channel,
                                       .data = m->data,
                                       .tags = m->tags,
                                       .options = *o}};
    (void)world_event(w, v->index, ev);
}

static uint64_t wall_ms(const struct world *w)
{
    return UINT64_C(1800000000000) + w->now_ms;
}

static void stop_routes(struct voter *v)
{
    purge_records(v);
    route_record_deinit(&v->export.record);
    dun_buf_deinit(&v->import.buffer);
    v->runs = false;
}

static void start_routes(struct bridge *b, uint32_t index)
{
    struct voter *v = &b->voters[index];
    memset(v, 0, sizeof *v);
    v->bridge = b;
    v->index = index;
    v->edition = b->edition;
    v->runs = true;
    v->host = (struct route_host){.ctx = v,
                                  .lock = lock_store,
                                  .unlock = unlock_store,
                                  .submit = submit,
                                  .name = b->w->hosts[index].file.name,
                                  .group_count = WORLD_GROUPS,
                                  .import_window = 16,
                                  .message_max = PAYLOAD,
                                  .log = b->w->trace ? &b->w->hosts[index].log : NULL};
    for (enum way way = 0; way < WAYS; way++)
        holder_init(&v->holders[way], &routes[v->edition][way], &v->host,
                    dun_prng_next(&b->w->prng), wall_ms(b->w));
    v->export.holder = &v->holders[EXPORT];
    v->export.send = send_record;
    v->export.ctx = v;
    v->import.holder = &v->holders[IMPORT];
}

static void look(struct voter *v)
{
    struct bridge *b = v->bridge;
    v->now = (struct route_moment){.now_ms = b->w->now_ms,
                                   .wall_ms = wall_ms(b->w),
                                   .may_hold = world_status(b->w, v->index).service == NODE_SERVES,
                                   .reaches_kafka = !b->is_down};
    enum holder_change change =
        b->has_export ? holder_look(&v->holders[EXPORT], &v->now) : HOLDER_SAME;
    if (change == HOLDER_LOST) purge_records(v);
    if (change == HOLDER_TOOK) {
        b->has_narrowed |= v->edition == OTHER && b->exported_edition == USUAL;
        b->exported_edition = v->edition;
        export_begin(&v->export);
    }
    if (holder_look(&v->holders[IMPORT], &v->now) == HOLDER_TOOK) import_begin(&v->import);
}

static void work(struct voter *v)
{
    answer_records(v);
    if (v->bridge->has_export && v->holders[EXPORT].holds) (void)export_turn(&v->export, &v->now);
    import_turn(&v->import, &v->now);
    if (v->holders[IMPORT].holds && !v->bridge->is_down) fetch_records(v);
}

static void let_go(struct voter *v)
{
    purge_records(v);
    if (v->holders[EXPORT].holds) export_let_go(&v->export, &v->now);
    if (v->holders[IMPORT].holds) import_let_go(&v->import, &v->now);
}

/* ---- load and time ---- */

static void publish(struct voter *v, enum kind kind)
{
    struct bridge *b = v->bridge;
    uint8_t data[PAYLOAD] = {PAYLOAD_MARK};
    memcpy(data + 1, &(struct payload){.kind = (uint8_t)kind, .number = ++b->published},
           sizeof(struct payload));
    struct route_message m = {
        .channel = dun_slice_str(kind == UNMATCHED ? ROOT "bikes/1" : ROOT "cars/1/gps"),
        .data = dun_slice(data, sizeof data)};
    if (one_in(b, 2)) m.tags = OWED_QOS_0;
    submit(v, &m, &(struct store_publish_options){0});
}

/* A voter looks in one tick and works in the next, so a fault can make its view stale. */
static void run(struct bridge *b, uint64_t ms)
{
    struct world *w = b->w;
    for (uint64_t end_ms = w->now_ms + ms; w->now_ms < end_ms && !w->failed;) {
        world_run(w, TICK_MS);
        if (b->has_load && one_in(b, 12))
            b->ends[b->edition * PARTITIONS + world_draw(w, b->partition_count)]++;
        for (struct voter *v = b->voters; v < b->voters + VOTERS; v++) {
            if (!v->runs || w->hosts[v->index].frozen) continue;
            if (b->has_load && one_in(b, 24))
                publish(v, one_in(b, 8)                                ? UNMATCHED
                           : b->cause != BAD_RECORDS || !one_in(b, 12) ? PLAIN
                           : one_in(b, 3)                              ? HUGE
                                                                       : POISON);
            if (v->has_looked && v->is_stalled) continue;
            (v->has_looked ? work : look)(v);
            v->has_looked = !v->has_looked;
        }
    }
}

static struct route_view view_at(const struct bridge *b, uint32_t host, enum way way)
{
    return store_route(b->w->hosts[host].store, b->voters[host].holders[way].key);
}

static void run_until_ready(struct bridge *b)
{
    for (uint32_t host = 0, ms = 0; host < VOTERS && !b->w->failed; ms += 100) {
        run(b, 100);
        host += world_status(b->w, host).ready;
        EXPECT(b->w, ms < 30000);
    }
}

/* ---- faults ---- */

/* Without its files, the voter gets the routes and the backlog by a stream. */
static void kill_voter(struct bridge *b, struct voter *v, uint64_t down_ms, bool loses_files)
{
    const char one[] = {(char)('0' + v->index), '\0'};
    struct memory_disk *disk = &b->w->hosts[v->index].disk;
    stop_routes(v);
    world_kill(b->w, one);
    if (loses_files) {
        memory_disk_deinit(disk);
        *disk = (struct memory_disk){0};
    }
    run(b, down_ms);
    world_restart(b->w, one);
    start_routes(b, v->index);
    run_until_ready(b);
}

/* Afterwards only streams have brought the backlog, whose older messages are in no history. */
static void replace_all_in_outage(struct bridge *b)
{
    b->is_down = true;
    run(b, AGED_MS + 2000);
    for (struct voter *v = b->voters; v < b->voters + VOTERS; v++)
        kill_voter(b, v, 0, true);
    b->is_down = false;
}

static void disturb(struct bridge *b, enum fault fault)
{
    struct world *w = b->w;
    struct voter *v = &b->voters[world_draw(w, VOTERS)];
    enum way way = world_draw(w, WAYS);
    uint64_t ms = world_draw(w, 6000);
    for (struct voter *other = b->voters; other < b->voters + VOTERS; other++)
        if (other->holders[way].holds && !one_in(b, 4)) v = other;
    b->loses_operations = fault == LOSE_OPERATIONS || one_in(b, 5);
    b->fails_records = fault == FAIL_RECORDS || one_in(b, 3);
    run(b, world_draw(w, 1000));
    if (fault == LET_GO) let_go(v);
    if (fault == KILL || fault == LET_GO) kill_voter(b, v, ms, one_in(b, 2));
    w->hosts[v->index].frozen = fault == FREEZE;
    v->is_stalled = fault == STALL;
    b->is_down = fault == OUTAGE;
    run(b, ms);
    w->hosts[v->index].frozen = v->is_stalled = b->is_down = false;
    run_until_ready(b);
    b->loses_operations = b->fails_records = false;
}

/* ---- checks ---- */

static bool has_caught_up(const struct bridge *b, uint32_t host)
{
    struct route_position at[PARTITIONS] = {0};
    struct route_view out = view_at(b, host, EXPORT);
    store_route_positions(b->w->hosts[host].store, b->voters[host].holders[IMPORT].key, at);
    for (uint32_t i = 0; i < PARTITIONS; i++)
        if (at[i].next != b->ends[b->edition * PARTITIONS + i]) return false;
    return out.state.seq == out.head;
}

static void catch_up(struct bridge *b)
{
    run(b, 2000);
    for (uint32_t host = 0, ms = 0; host < VOTERS && !b->w->failed; ms += 100) {
        run(b, 100);
        host += has_caught_up(b, host);
        EXPECT(b->w, ms < 60000);
    }
}

static void check_export(struct bridge *b)
{
    uint64_t losses = view_at(b, 0, EXPORT).state.losses, refused = 0, written = 0;
    bool is_told = false;
    for (uint32_t seq = OFFSETS; seq-- > 0;) {
        uint8_t kind = b->tree[seq].committed.kind;
        if (kind == 0 || kind == UNMATCHED || kind == RECORD) continue;
        refused += kind != PLAIN;
        if (b->tree[seq].written.kind == 0) {
            EXPECT(b->w, kind != PLAIN || b->cause == LITTLE_MEMORY);
            EXPECT(b->w, losses != 0 && is_told);
            continue;
        }
        /* Records that were under way at an eviction may lie between the loss and its header. */
        is_told = b->tree[seq].has_gap || (is_told && b->cause == LITTLE_MEMORY);
        EXPECT(b->w, !is_told || losses != 0);
        written++;
    }
    EXPECT(b->w, written != 0 && losses >= refused);
    EXPECT(b->w, losses == 0 || refused != 0 || b->cause == LITTLE_MEMORY || b->has_narrowed);
}

static void check_import(struct bridge *b)
{
    uint32_t next[EDITIONS * PARTITIONS] = {0}, skipped = 0;
    for (uint32_t seq = 0; seq < OFFSETS; seq++) {
        struct payload p = b->tree[seq].committed;
        if (p.kind != RECORD) continue;
        next[p.partition] += lacks_key(b, next[p.partition]);
        EXPECT(b->w, p.number == next[p.partition]);
        next[p.partition]++;
    }
    for (uint32_t i = b->edition * PARTITIONS; i < (b->edition + 1) * PARTITIONS; i++) {
        EXPECT(b->w, next[i] == b->ends[i] || (lacks_key(b, next[i]) && next[i] + 1 == b->ends[i]));
        for (uint32_t offset = 0; offset < b->ends[i]; offset++)
            skipped += lacks_key(b, offset);
    }
    uint64_t losses = view_at(b, 0, IMPORT).state.losses;
    EXPECT(b->w, b->has_changed ? losses > skipped : losses == skipped);
}

/* ---- stories ---- */

static struct bridge *start(struct world *w, enum cause cause, enum edition edition)
{
    struct bridge *b = dun_calloc(1, sizeof *b);
    b->w = w;
    b->cause = cause;
    b->edition = b->exported_edition = edition;
    b->partition_count = PARTITIONS - 1;
    b->spaces[1] = (struct store_namespace){.name = "@t",
                                            .history_size = 2,
                                            .history_ttl_ms = WORLD_TTL_MS,
                                            .max_memory = cause == LITTLE_MEMORY ? 32 << 10 : 0};
    w->observe = note_commits;
    w->observe_ctx = b;
    world_start_voters(w, "012",
                       (struct host_file){.voters = "123",
                                          .join = "012",
                                          .directory = true,
                                          .namespaces = b->spaces,
                                          .namespace_count = DUN_COUNT(b->spaces),
                                          .segment_bytes = 32 << 10});
    for (uint32_t host = 0; host < VOTERS; host++)
        start_routes(b, host);
    b->has_export = true;
    run_until_ready(b);
    b->has_load = true;
    run(b, 1000);
    return b;
}

static void finish(struct bridge *b)
{
    for (struct voter *v = b->voters; v < b->voters + VOTERS; v++)
        stop_routes(v);
    b->w->observe = NULL;
    dun_free(b);
}

static void settle_and_check(struct bridge *b)
{
    b->has_load = false;
    catch_up(b);
    publish(&b->voters[0], PLAIN); /* tells of the last loss */
    catch_up(b);
    check_export(b);
    check_import(b);
}

static void routes_outlive_faults(struct world *w)
{
    struct bridge *b = start(w, w->seed % CAUSES, USUAL);
    for (uint32_t round = 0; round < ROUNDS && !w->failed; round++) {
        if (round == ROUNDS / 2) b->partition_count++;
        if (round == w->seed % ROUNDS) replace_all_in_outage(b);
        disturb(b, world_draw(w, FAULTS));
    }
    settle_and_check(b);
    finish(b);
}

/* The voters restart in turn with another file, and then with the first. Kafka is down for so long before that
 * only the backlog has the older messages. */
static void changed_routes(struct world *w)
{
    struct bridge *b = start(w, NO_CAUSE, w->seed % EDITIONS);
    for (uint32_t change = 0; change < 2 && !w->failed; change++) {
        b->has_load = b->is_down = b->has_changed = true;
        run(b, AGED_MS + 2000);
        b->edition = b->edition == USUAL ? OTHER : USUAL;
        b->loses_operations = one_in(b, 2);
        for (uint32_t i = 0, first = world_draw(w, VOTERS); i < VOTERS; i++) {
            struct voter *v = &b->voters[(first + i) % VOTERS];
            if (one_in(b, 2)) let_go(v);
            kill_voter(b, v, world_draw(w, 6000), one_in(b, 2));
            if (one_in(b, 4)) b->is_down = false;
        }
        b->is_down = false;
        disturb(b, world_draw(w, FAULTS));
        settle_and_check(b);
    }
    finish(b);
}

static void stale_leaders(struct world *w)
{
    struct bridge *b = start(w, NO_CAUSE, USUAL);
    b->checks_logs = true;
    for (uint32_t round = 0; round < ROUNDS && !w->failed; round++) {
        b->is_stale = true;
        run(b, world_draw(w, IMPORT_SURE_MS - 2 * TICK_MS));
        b->is_stale = false;
        run(b, 500);
    }
    settle_and_check(b);
    finish(b);
}

static uint32_t count_imported(struct bridge *b, uint8_t log)
{
    uint32_t count = 0;
    for (uint32_t seq = 0; seq < OFFSETS; seq++) {
        struct payload p = b->tree[seq].committed;
        if (p.kind != RECORD || p.partition != log) continue;
        EXPECT(b->w, p.number == count);
        count++;
    }
    return count;
}

static void replaced_log(struct world *w)
{
    enum { NEW_LOG = OTHER * PARTITIONS + LAST };
    struct bridge *b = start(w, NO_CAUSE, USUAL);
    b->has_load = false;
    b->checks_logs = true;
    b->partition_count++;
    run(b, 1000 + world_draw(w, 1000));
    b->ends[LAST] = 5;
    b->written_ms = wall_ms(w) - TICK_MS; /* A voter works with the time of its last look. */
    for (uint32_t ms = 0; count_imported(b, LAST) == 0 && !w->failed; ms += TICK_MS) {
        run(b, TICK_MS);
        EXPECT(w, ms < 10000);
    }
    b->is_replaced = true;
    b->ends[NEW_LOG] = 10;
    b->written_ms = wall_ms(w);
    for (struct voter *v = b->voters; v < b->voters + VOTERS; v++)
        if (v->holders[IMPORT].holds) {
            kill_voter(b, v, 0, false);
            break;
        }
    run(b, 15000);
    EXPECT(w, count_imported(b, NEW_LOG) == b->ends[NEW_LOG]);
    EXPECT(w, view_at(b, 0, IMPORT).state.losses == 1);
    finish(b);
}

/* The log that a backup lacks may have had messages for the export. */
static void restored_routes(struct world *w)
{
    struct bridge *b = start(w, NO_CAUSE, USUAL);
    b->has_load = false;
    catch_up(b);
    world_crash(w, "012");
    for (uint32_t host = 0; host < VOTERS; host++) {
        stop_routes(&b->voters[host]);
        w->hosts[host].restored = w->hosts[host].from_backup = true;
    }
    world_restart(w, "012");
    for (uint32_t host = 0; host < VOTERS; host++)
        start_routes(b, host);
    run_until_ready(b);
    b->ends[0]++;
    catch_up(b);
    publish(&b->voters[0], PLAIN);
    catch_up(b);
    struct route_view out = view_at(b, 0, EXPORT);
    EXPECT(w, out.state.losses == 1 && b->tree[out.head].has_gap);
    check_import(b);
    finish(b);
}

static void expect_routes(struct bridge *b, bool has_export)
{
    for (uint32_t host = 0; host < VOTERS; host++) {
        EXPECT(b->w, (view_at(b, host, EXPORT).state.holder[0] != '\0') == has_export);
        EXPECT(b->w, view_at(b, host, IMPORT).state.partition_count != 0);
    }
}

static void unused_export(struct world *w)
{
    struct bridge *b = start(w, NO_CAUSE, USUAL);
    b->has_load = b->has_export = false;
    if (w->seed % 2 == 0) {
        /* The voter that is away may be the only one that has the route in its file. */
        stop_routes(&b->voters[2]);
        world_kill(w, "2");
        run(b, ROUTE_UNUSED_MS + 5000);
        world_restart(w, "2");
        start_routes(b, 2);
        run_until_ready(b);
    }
    world_run(w, ROUTE_UNUSED_MS - 5000);
    expect_routes(b, true);
    world_run(w, 15000);
    expect_routes(b, false);
    finish(b);
}

bool sim_routes(bool trace)
{
    /* The short stories come first, so that their mutations are found soon. */
    return world_tell(stale_leaders, 4, trace) && world_tell(replaced_log, 8, trace) &&
           world_tell(routes_outlive_faults, 100, trace) && world_tell(restored_routes, 4, trace);
}

bool sim_changed_routes(bool trace)
{
    return world_tell(changed_routes, 40, trace);
}

bool sim_unused_export(bool trace)
{
    return world_tell(unused_export, 4, trace);
}
