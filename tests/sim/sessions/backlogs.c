/* tests/sim/sessions/backlogs.c: absent sessions and a share are owed far more than the history keeps.
 * (1) While there is memory, every voter has each acknowledged message for them, and tells of no gap. That
 *     holds after restarts, copies, refills and the restore of a backup.
 * (2) In a full store only the largest backlog loses, and says so. The history keeps its quarter. */
#include "tests/sim/sessions/stories.h"

#include "base/alloc.h"
#include "store/pattern.h"
#include "store/sessions/command.h"
#include "tests/lib/owed.h"
#include "tests/sim/identity/world.h"

#include <stdio.h>

#define ROOT "@t:"

enum { VOTERS = 3, BACKUP = 9 /* the host whose disk holds it */, TOPIC_MAX = 24 };
enum {
    PAYLOAD = 2000,
    MEMORY = 1 << 20,
    AGED_MS = 12000 /* history_size spares younger messages */
};
enum reader { EXACT, BRANCH, SHARE, EVERYTHING, READERS };
enum fault { RESTART, COPY, REFILL, RESTORE, FAULTS };

static const struct {
    const char *filter, *pattern;
} readers[READERS] = {{"cmd/0", ROOT "cmd/0"},
                      {"cmd/#", ROOT "cmd/#"},
                      {"$share/g/+/1", ROOT "+/1"},
                      {"#", ROOT "#"}};

struct ledger {
    struct world *w;
    struct store_namespace spaces[2];
    uint64_t positions[READERS];
    char topics[OWED_OFFSETS][TOPIC_MAX]; /* of the acknowledged messages above QoS 0 */
    struct owed_read read;
};

static uint32_t group_of_tree(void)
{
    return store_group_of(dun_slice_str(ROOT), WORLD_GROUPS);
}

static void command(struct ledger *l, enum reader reader, struct session_entry e)
{
    char name[DUN_CHANNEL_MAX];
    struct dun_buf data = {0};
    e.conn = reader + 1ULL;
    session_entry_write(&data, &e);
    struct node_event ev = {.submit = {.channel = session_channel(dun_slice_str(ROOT), 0, name),
                                       .data = dun_buf_view(&data),
                                       .options.fence = {.conn = e.conn,
                                                         .number = e.type == SESSION_SUBSCRIBE,
                                                         .has_commands = true}}};
    EXPECT(l->w, world_submit(l->w, 0, ev));
    dun_buf_deinit(&data);
}

static struct ledger *start(struct world *w, uint32_t history_size, uint64_t max_memory)
{
    struct ledger *l = dun_calloc(1, sizeof *l);
    l->w = w;
    l->spaces[1] = (struct store_namespace){
        .name = "@t", .history_size = history_size, .history_ttl_ms = WORLD_TTL_MS};
    world_start_voters(w, "012",
                       (struct host_file){.voters = "123",
                                          .join = "012",
                                          .directory = true,
                                          .namespaces = l->spaces,
                                          .namespace_count = DUN_COUNT(l->spaces),
                                          .max_memory = max_memory,
                                          .segment_bytes = 32 << 10});
    EXPECT(w, world_until_ready(w, "012", 10000));
    for (enum reader r = 0; r < READERS; r++) {
        l->positions[r] = 1;
        command(l, r,
                (struct session_entry){.type = SESSION_ATTACH,
                                       .worker = 1,
                                       .expiry_s = 3600,
                                       .peer = dun_slice_str("n1"),
                                       .client = dun_slice_str(readers[r].filter)});
        command(l, r,
                (struct session_entry){.type = SESSION_SUBSCRIBE,
                                       .id = 1,
                                       .seq = 1,
                                       .options = 1,
                                       .filter = dun_slice_str(readers[r].filter)});
        command(l, r, (struct session_entry){.type = SESSION_DETACH});
    }
    return l;
}

/* Publishes @count messages at @host, each to @stem and one of @topics numbers. */
static void publish(struct ledger *l, uint32_t host, const char *stem, uint32_t topics,
                    uint32_t count, bool is_reliable)
{
    static const char data[PAYLOAD] = "1";
    for (char topic[TOPIC_MAX] = ""; count != 0 && !l->w->failed; count--) {
        snprintf(topic, sizeof topic, ROOT "%s%u", stem, world_draw(l->w, topics));
        struct node_event ev = {
            .submit = {.channel = dun_slice_str(topic), .data = dun_slice(data, sizeof data)}};
        if (!is_reliable) ev.submit.tags = OWED_QOS_0;
        EXPECT(l->w, world_submit(l->w, host, ev));
        if (is_reliable) memcpy(l->topics[l->w->reply.seq], topic, sizeof topic);
    }
}

/* Checks that @host has all that @reader is owed after its gap, and returns the end of that gap, or 0. */
static uint64_t read_owed(struct ledger *l, uint32_t host, enum reader reader)
{
    const char *pattern = readers[reader].pattern;
    owed_read(l->w->hosts[host].store, group_of_tree(), pattern, l->positions[reader], true,
              &l->read);
    for (uint64_t seq = l->positions[reader] + 1; seq < OWED_OFFSETS; seq++)
        if (seq > l->read.gap_to && l->topics[seq][0] != '\0' &&
            pattern_matches(dun_slice_str(pattern), dun_slice_str(l->topics[seq])))
            EXPECT(l->w, l->read.has[seq]);
    return l->read.gap_to;
}

/* The readers before @end have lost nothing, at any voter. */
static void expect_whole(struct ledger *l, enum reader end)
{
    for (uint32_t host = 0; host < VOTERS && !l->w->failed; host++) {
        store_check(l->w->hosts[host].store, group_of_tree());
        for (enum reader r = 0; r < end; r++)
            EXPECT(l->w, read_owed(l, host, r) == 0);
    }
}

static void empty_disk(struct host *h)
{
    memory_disk_deinit(&h->disk);
    h->disk = (struct memory_disk){0};
}

static void restore_all(struct world *w, uint32_t from)
{
    memory_disk_copy(&w->hosts[BACKUP].disk, &w->hosts[from].disk);
    world_crash(w, "012");
    for (struct host *h = w->hosts; h < w->hosts + VOTERS; h++) {
        empty_disk(h);
        memory_disk_copy(&h->disk, &w->hosts[BACKUP].disk);
        h->restored = h->from_backup = true;
    }
    world_restart(w, "012");
}

/* One voter runs with too little memory for a while. */
static void starve(struct ledger *l, uint32_t host)
{
    struct store_namespace less[2] = {l->spaces[0], l->spaces[1]};
    less[1].max_memory = 10ULL * PAYLOAD;
    l->w->hosts[host].file.namespaces = less;
    world_reload(l->w, host);
    world_run(l->w, 2000);
    EXPECT(l->w, read_owed(l, host, EVERYTHING) != 0);
    l->w->hosts[host].file.namespaces = l->spaces;
    world_reload(l->w, host);
}

static void disturb(struct ledger *l, enum fault fault)
{
    struct world *w = l->w;
    uint32_t host = world_draw(w, VOTERS);
    const char one[] = {(char)('0' + host), '\0'};
    if (fault == REFILL) starve(l, host);
    if (fault == RESTORE) restore_all(w, host);
    if (fault == RESTART || fault == COPY) {
        world_crash(w, fault == COPY ? one : "012");
        if (fault == COPY) empty_disk(&w->hosts[host]);
        world_restart(w, fault == COPY ? one : "012");
    }
    EXPECT(w, world_until_ready(w, "012", 30000));
}

static void owed_survives(struct world *w)
{
    struct ledger *l = start(w, 3, 0);
    publish(l, 0, "cmd/", 3, 40, true);
    l->positions[BRANCH] = w->reply.seq - world_draw(w, 20);
    command(l, BRANCH,
            (struct session_entry){.type = SESSION_SAVE, .id = 1, .seq = l->positions[BRANCH]});
    world_run(w, AGED_MS);
    for (uint32_t i = 0; i < FAULTS && !w->failed; i++) {
        enum fault fault = (i + w->seed) % FAULTS;
        publish(l, world_draw(w, VOTERS), "cmd/", 3, 150,
                false); /* the log makes way for a snapshot */
        world_run(w, 1000);
        disturb(l, fault);
        if (fault != REFILL) expect_whole(l, READERS);
        publish(l, world_draw(w, VOTERS), "cmd/", 3, 10, true);
        world_run(w, fault == REFILL ? 2 * AGED_MS : AGED_MS);
        expect_whole(l, READERS);
    }
    dun_free(l);
}

static void owed_in_full_store(struct world *w)
{
    enum { FITTING = MEMORY / PAYLOAD };
    struct ledger *l = start(w, 1000, MEMORY);
    publish(l, 0, "cmd/", 3, 30, true);
    publish(l, 1, w->seed % 2 == 0 ? "cmd/" : "reply/r", w->seed % 2 == 0 ? 3 : 100000, 2 * FITTING,
            false);
    world_run(w, AGED_MS);
    expect_whole(l, READERS);
    publish(l, 2, "meter/m", 5, 2 * FITTING, true);
    world_run(w, 1000);
    for (enum fault fault = RESTART; fault <= REFILL && !w->failed; fault++) {
        expect_whole(l, EVERYTHING);
        for (uint32_t host = 0; host < VOTERS; host++) {
            EXPECT(w, read_owed(l, host, EVERYTHING) != 0 && l->read.count > FITTING / 2);
            owed_read(w->hosts[host].store, group_of_tree(), ROOT "#", 1, false, &l->read);
            EXPECT(w, l->read.count > FITTING / 6);
        }
        if (fault != REFILL) disturb(l, fault);
    }
    dun_free(l);
}

bool sim_owed_survives(bool trace)
{
    return world_tell(owed_survives, 4, trace);
}

bool sim_owed_in_full_store(bool trace)
{
    return world_tell(owed_in_full_store, 2, trace);
}
