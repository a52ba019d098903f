/* tests/sim/voters/disks.c: voters whose disks are slow or hang. */
#include "tests/sim/identity/world.h"
#include "tests/sim/voters/stories.h"

static void start_three(struct world *w)
{
    world_start_voters(w, "012",
                       (struct host_file){.voters = "123", .join = "012", .directory = true});
    EXPECT(w, world_until_ready(w, "012", 15000));
    world_run(w, 5000); /* the groups spread */
}

static bool publishes_at_once(struct world *w, uint32_t host, const char *text)
{
    uint64_t since_ms = w->now_ms;
    return world_publish_all(w, host, text) && w->now_ms - since_ms < 1000;
}

static uint32_t find_a_primary(const struct world *w)
{
    uint32_t host = 0;
    while (world_status(w, host).groups_primary == 0)
        host++;
    return host;
}

static void one_slow_disk(struct world *w)
{
    start_three(w);
    uint32_t slow = find_a_primary(w), other = (slow + 1) % 3;
    bool hangs = w->seed % 2 == 0;
    w->hosts[slow].slower_ms = hangs ? 20000 : 2000;
    EXPECT(w, publishes_at_once(w, other, "first"));
    world_run(w, 2000);
    EXPECT(w, world_status(w, slow).groups_primary == 0 && world_status(w, slow).disk_lags);
    EXPECT(w, publishes_at_once(w, slow, "second") && publishes_at_once(w, other, "third"));
    world_run(w, 4000);
    EXPECT(w, strcmp(world_status(w, slow).code, hangs ? "disk_hung" : "") == 0);
    w->hosts[slow].slower_ms = 0;
    EXPECT(w, publishes_at_once(w, other, "fourth")); /* an idle disk is not measured */
    world_run(w, 30000);
    EXPECT(w, world_status(w, slow).ready && world_status(w, slow).groups_primary > 0);
}

bool sim_one_slow_disk(bool trace)
{
    return world_tell(one_slow_disk, 4, trace);
}

static void all_disks_slow(struct world *w)
{
    start_three(w);
    uint64_t changes = world_status(w, 0).view_changes;
    for (uint32_t i = 0; i < 3; i++)
        w->hosts[i].slower_ms = 1200;
    EXPECT(w, world_publish_all(w, 0, "slowly"));
    world_run(w, 3000);
    EXPECT(w, world_status(w, 0).view_changes == changes);
}

bool sim_all_disks_slow(bool trace)
{
    return world_tell(all_disks_slow, 2, trace);
}

/* Every view needs the slow disk twice or more, and each time a batch may be under way. */
static void slow_disk_and_dead_voter(struct world *w)
{
    start_three(w);
    uint32_t dead = find_a_primary(w), slow = (dead + 1 + world_draw(w, 2)) % 3;
    uint32_t quick = 3 - dead - slow;
    w->hosts[slow].slower_ms = 1000 + world_draw(w, 3000);
    if (w->seed % 2 == 0) EXPECT(w, publishes_at_once(w, quick, "first"));
    world_kill(w, (char[]){(char)('0' + dead), '\0'});
    world_run(w, 8 * w->hosts[slow].slower_ms);
    struct node_status s = world_status(w, quick);
    EXPECT(w, s.ready && s.groups_normal == s.groups && world_status(w, slow).ready);
    EXPECT(w, !world_status(w, slow).disk_lags); /* the cluster needs it */
    if (w->hosts[slow].slower_ms < 2000) EXPECT(w, world_publish_all(w, quick, "second"));
    world_run(w, 20000);
    EXPECT(w, world_status(w, quick).view_changes == s.view_changes);
}

bool sim_slow_disk_and_dead_voter(bool trace)
{
    return world_tell(slow_disk_and_dead_voter, 16, trace);
}

enum { HANG_MS = 60000, NOTICED_MS = JOURNAL_HUNG_MS + 1500 };

/* Three voters, and n4, which has a directory too and does not vote. */
static void start_four(struct world *w)
{
    start_three(w);
    world_start(w, 3, (struct host_file){"n4", .voters = "123", .join = "012", .directory = true});
    EXPECT(w, world_until_ready(w, "0123", 15000));
}

static struct change replace(const char *old, const char *by)
{
    return (struct change){.remove = world_names(old), .add = world_names(by)};
}

static bool is_refused_as_hung(struct world *w, uint32_t host, struct change c)
{
    return strcmp(world_ask(w, host, c).code, "disk_hung") == 0;
}

static bool is_done_within(struct world *w, uint32_t host, struct change c, uint64_t ms)
{
    for (uint64_t waited_ms = 0; waited_ms < ms; waited_ms += 100) {
        struct change_verdict v = world_ask(w, host, c);
        if (v.done) return true;
        if (v.code[0] == '\0') c.id = v.id;
        world_run(w, 100);
    }
    return false;
}

static void change_beside_hung_disk(struct world *w)
{
    start_four(w);
    bool voter_hangs = w->seed % 2 == 0;
    w->hosts[voter_hangs ? 1 : 3].slower_ms = HANG_MS;
    EXPECT(w, publishes_at_once(w, 0, "first"));
    world_run(w, NOTICED_MS);
    EXPECT(w, world_status(w, 0).change.spare == (voter_hangs ? 0 : 1));
    for (uint32_t host = 0; host < 4; host++) {
        EXPECT(w, is_refused_as_hung(w, host, replace("3", "4")));
        EXPECT(w, !voter_hangs || is_refused_as_hung(w, host, replace("3", "")));
    }
    /* A change that does not need the hung peer does not wait for it. */
    EXPECT(w, is_done_within(w, 0, voter_hangs ? replace("2", "4") : replace("2", ""), 3000));
    EXPECT(w, publishes_at_once(w, 0, "second"));
}

bool sim_change_beside_hung_disk(bool trace)
{
    return world_tell(change_beside_hung_disk, 4, trace);
}

/* The cluster is idle, so the change is the first write to meet the hung disk. */
static void change_before_hang_shows(struct world *w)
{
    start_four(w);
    uint32_t hung = (uint32_t)(w->seed % 3 == 2 ? 3 : w->seed % 3);
    struct change c = replace("3", hung == 3 ? "4" : "");
    w->hosts[hung].slower_ms = HANG_MS / 3;
    EXPECT(w, !is_done_within(w, 2, c, NOTICED_MS));
    struct change_status s = world_status(w, 2).change;
    EXPECT(w, s.names.count == 3 && voter_names_has(&s.names, "n3"));
    EXPECT(w, strcmp(s.progress.waits_for, w->hosts[hung].file.name) == 0);
    EXPECT(w, publishes_at_once(w, 2, "first"));
    w->hosts[hung].slower_ms = 0;
    EXPECT(w, is_done_within(w, 2, c, HANG_MS) && publishes_at_once(w, 0, "second"));
}

bool sim_change_before_hang_shows(bool trace)
{
    return world_tell(change_before_hang_shows, 6, trace);
}

/* The first voter to hang has given its groups away, so none of them lags at the healthy one. */
static void hung_majority(struct world *w)
{
    start_four(w);
    w->hosts[1].slower_ms = HANG_MS / 2;
    EXPECT(w, publishes_at_once(w, 0, "first"));
    world_run(w, NOTICED_MS);
    EXPECT(w, world_status(w, 0).ready);
    if (w->seed % 2 == 0)
        w->hosts[2].slower_ms = HANG_MS / 2;
    else
        world_kill(w, "2");
    EXPECT(w, !world_publish(w, 0, 0, "stuck"));
    world_run(w, NOTICED_MS);
    EXPECT(w, strcmp(world_status(w, 0).code, "no_majority") == 0 && !world_status(w, 3).ready);
    EXPECT(w, is_refused_as_hung(w, 0, (struct change){.names = world_names("14"), .force = true}));
    if (w->seed % 4 == 0) { /* a hung voter that dies is in contact for another second */
        world_kill(w, "12");
        for (int i = 0; i < 100; i++, world_run(w, 20))
            EXPECT(w, !world_status(w, 0).ready);
        return;
    }
    w->hosts[1].slower_ms = w->hosts[2].slower_ms = 0;
    EXPECT(w, world_until_ready(w, "013", HANG_MS) && world_publish_all(w, 0, "second"));
}

bool sim_hung_majority(bool trace)
{
    return world_tell(hung_majority, 4, trace);
}

/* A peer whose disk hangs exits only while `disk_lags` says that the others work without it. */
static void second_disk_stalls(struct world *w)
{
    start_three(w);
    w->hosts[1].slower_ms = HANG_MS;
    EXPECT(w, publishes_at_once(w, 0, "first"));
    world_run(w, 2 * NOTICED_MS);
    EXPECT(w, world_status(w, 1).disk_lags);
    w->hosts[2].slower_ms = 2000;
    EXPECT(w, world_publish(w, 0, 0, "slow"));
    EXPECT(w, !world_status(w, 1).disk_lags && world_status(w, 1).groups_primary == 0);
}

bool sim_second_disk_stalls(bool trace)
{
    return world_tell(second_disk_stalls, 2, trace);
}
