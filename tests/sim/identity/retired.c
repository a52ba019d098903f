/* tests/sim/identity/retired.c: voters that were replaced, and do not know it (B3). */
#include "cluster/roster.h"
#include "tests/sim/identity/stories.h"
#include "tests/sim/identity/world.h"

static const struct host_file trio = {.voters = "123", .join = "012345", .directory = true};

static void restart_empty(struct world *w, const char *hosts)
{
    world_crash(w, hosts);
    for (const char *p = hosts; *p != '\0'; p++) {
        memory_disk_deinit(&w->hosts[*p - '0'].disk);
        w->hosts[*p - '0'].disk = (struct memory_disk){0};
    }
    world_restart(w, hosts);
}

/* n3 is down while @voters take over. n4 and n5 are among them. */
static void change_without_n3(struct world *w, const char *voters)
{
    world_start_voters(w, "012345", trio);
    EXPECT(w, world_until_ready(w, "012345", 10000) && world_publish_all(w, 0, "first"));
    world_crash(w, "2");
    world_run(w, 3000);
    EXPECT(w, world_force(w, 0, voters).done && world_publish_all(w, 3, "precious"));
}

/* n1 and n2 are emptied, and begin an era with n3. Either side may have had a further era when they
 * meet, and the present voters may be booting one by one. */
static void retired_return(struct world *w)
{
    bool shares_n1 = world_draw(w, 2), boots = world_draw(w, 2);
    change_without_n3(w, shares_n1 ? "145" : "456");
    world_crash(w, "01");
    world_cut(w, "012", "345", true);
    if (!shares_n1 && world_draw(w, 2)) restart_empty(w, "45");
    world_run(w, 8000);
    uint64_t epoch = world_epoch(w, 3, 0);
    world_restart(w, "2");
    for (uint32_t eras = 1 + world_draw(w, 2); eras > 0; eras--) {
        restart_empty(w, "01");
        EXPECT(w, world_until_ready(w, "012", 20000) && world_publish_all(w, 2, "apart"));
    }
    if (world_draw(w, 2)) EXPECT(w, world_force(w, 2, "13").done && world_force(w, 2, "123").done);
    if (world_draw(w, 2)) world_restart(w, "012");
    world_cut(w, "012", "345", false);
    if (boots) {
        world_crash(w, "345");
        world_restart(w, "3");
        world_run(w, 10000);
        world_restart(w, "45");
        EXPECT(w, world_until_ready(w, "345", 10000));
        world_run(w, 2000);
    }
    for (int i = 0; i < 300; i++, world_run(w, 100))
        EXPECT(w, world_until_ready(w, "345", 10));
    EXPECT(w, world_publish_all(w, 3, "last") && world_epoch(w, 3, 0) == epoch);
    for (uint32_t i = 3; i < 6; i++)
        EXPECT(w, world_count(w, i, "precious") == WORLD_CHANNELS && w->hosts[i].restarts == 0);
    for (uint32_t i = 0; i < 3; i++) {
        if (shares_n1)
            EXPECT(w,
                   world_count(w, i, "last") == WORLD_CHANNELS && world_set_aside(w, i, "apart"));
        else
            EXPECT(w, strcmp(world_status(w, i).code, "two_clusters") == 0 &&
                          world_count(w, i, "apart") == WORLD_CHANNELS);
    }
    restart_empty(w, "4");
    EXPECT(w, world_until_ready(w, "4", 20000) && world_count(w, 4, "last") == WORLD_CHANNELS);
}

bool sim_retired_return(bool trace)
{
    return world_tell(retired_return, 16, trace);
}

/* Neither side has the other's addresses, until an edge that has both starts. */
static void edge_finds_retired(struct world *w)
{
    change_without_n3(w, "456");
    world_crash(w, "012345");
    world_run(w, 1000);
    for (uint32_t i = 0; i < 6; i++)
        w->hosts[i].file.join = i < 3 ? "012" : "345";
    world_restart(w, "2345");
    restart_empty(w, "01");
    EXPECT(w, world_until_ready(w, "012345", 20000));
    world_run(w, world_draw(w, 10000));
    const char *name = (const char *[]){"e1", "e2", "e3", "e4"}[world_draw(w, 4)];
    world_start(w, 6, (struct host_file){name, .join = "012345"});
    world_run(w, 5000);
    EXPECT(w, strcmp(world_status(w, 2).code, "two_clusters") == 0);
    EXPECT(w, world_publish_all(w, 6, "last") && world_count(w, 3, "last") == WORLD_CHANNELS);
}

bool sim_edge_finds_retired(bool trace)
{
    return world_tell(edge_finds_retired, 8, trace);
}

static struct node_group first_group(const struct world *w, uint32_t host)
{
    struct node_group g;
    node_group(w->hosts[host].node, 0, &g);
    return g;
}

/* n1, the only voter, commits a change to @voters. All news of that is lost on its way to n2. */
static void change_unknown_to_n2(struct world *w, const char *voters)
{
    for (int ms = 0; ms < 10000 && first_group(w, 0).roster->count == 1; ms++) {
        if (ms % 100 == 0) (void)world_ask(w, 0, (struct change){.names = world_names(voters)});
        world_run(w, 1);
    }
    for (uint32_t i = 0; i < w->packet_count; i++)
        if (w->packets[i].to == 1) w->packets[i].to = HOSTS - 1;
    world_cut(w, "1", "023", true);
    world_run(w, 3000);
    EXPECT(w, first_group(w, 1).roster->count == 1 && first_group(w, 2).roster->count == 3);
}

/* n1 loses its memory, proposes an era from the log of n2, and dies when n2 has voted. The new voters
 * may need n2 for their majority. In any case they keep their epoch, and n2 need not start again. */
static void vote_overtaken(struct world *w)
{
    struct host_file file = {.voters = "1", .join = "0123"};
    for (uint32_t i = 0; i < 4; i++) {
        file.name = (const char *[]){"n1", "n2", "n3", "n4"}[i];
        file.directory = i != 0;
        world_start(w, i, file);
    }
    EXPECT(w, world_until_ready(w, "0123", 10000) && world_publish_all(w, 0, "first"));
    uint64_t era = first_group(w, 0).era;
    change_unknown_to_n2(w, world_draw(w, 2) ? "123" : "134");
    world_cut(w, "0", "23", true);
    world_cut(w, "0", "1", false);
    world_restart(w, "0");
    for (int ms = 0; ms < 20000 && first_group(w, 1).era == era; ms++)
        world_run(w, 1);
    world_crash(w, "0");
    world_run(w, 1000);
    if (world_draw(w, 2)) world_restart(w, "1");
    EXPECT(w, first_group(w, 1).era != era && first_group(w, 1).log_era == era);
    world_cut(w, "1", "23", false);
    EXPECT(w, world_until_ready(w, "123", 20000) && world_publish_all(w, 1, "last"));
    EXPECT(w, first_group(w, 1).era == era && world_restarts(w) == 0);
}

bool sim_vote_overtaken(bool trace)
{
    return world_tell(vote_overtaken, 12, trace);
}

/* The operator chooses n3 after the change that it has missed, so that choice counts. */
static void force_outranks_change(struct world *w)
{
    change_without_n3(w, "456");
    world_crash(w, "01345");
    world_restart(w, "2");
    world_run(w, 8000);
    EXPECT(w, world_force(w, 2, "3").done && world_until_ready(w, "2", 10000));
    world_restart(w, "345");
    world_run(w, 10000);
    EXPECT(w, world_publish_all(w, 2, "last") && w->hosts[2].restarts == 0);
    EXPECT(w, strcmp(world_status(w, 3).code, "later_era") == 0);
}

bool sim_force_outranks_change(bool trace)
{
    return world_tell(force_outranks_change, 4, trace);
}

/* This breaks the second assumption: the only voter freezes, and another machine serves under its
 * name for a while. The first keeps its history, under an epoch that tells the other's clients of a
 * gap. */
static void sole_voter_wakes(struct world *w)
{
    struct host_file file = {
        .name = "n1", .voters = "1", .join = "01", .directory = world_draw(w, 2)};
    world_start(w, 0, file);
    EXPECT(w, world_until_ready(w, "0", 20000) && world_publish(w, 0, 0, "old"));
    uint64_t old_epoch = w->reply.epoch;
    struct node *frozen = w->hosts[0].node;
    w->hosts[0].node = NULL;
    world_start(w, 1, file);
    EXPECT(w, world_until_ready(w, "1", 20000) && world_publish(w, 1, 0, "new"));
    EXPECT(w, w->reply.epoch != old_epoch);
    world_crash(w, "1");
    w->hosts[0].node = frozen;
    EXPECT(w, world_until_ready(w, "0", 20000) && world_publish(w, 0, 0, "last"));
    EXPECT(w, w->reply.epoch == old_epoch && w->reply.seq == 2 && world_count(w, 0, "old") == 1);
}

bool sim_sole_voter_wakes(bool trace)
{
    return world_tell(sole_voter_wakes, 4, trace);
}

/* So does this: empty peers start under the names of two frozen voters, and die. No message is
 * lost. */
static void replaced_voters_wake(struct world *w)
{
    world_start_voters(w, "012", trio);
    EXPECT(w, world_until_ready(w, "012", 10000) && world_publish_all(w, 0, "old"));
    uint64_t era = first_group(w, 0).era;
    w->hosts[1].frozen = w->hosts[2].frozen = true;
    world_run(w, 8000);
    world_start(w, 3, w->hosts[1].file);
    world_start(w, 4, w->hosts[2].file);
    for (int ms = 0; ms < 20000 && first_group(w, 0).era == era; ms++)
        world_run(w, 1);
    EXPECT(w, first_group(w, 0).era != era);
    world_run(w, world_draw(w, 2) * world_draw(w, 2000));
    world_crash(w, "34");
    world_run(w, 8000);
    w->hosts[1].frozen = w->hosts[2].frozen = false;
    world_run(w, 10000);
    if (!world_until_ready(w, "012",
                           40000)) { /* They report two clusters, and the operator ends one. */
        EXPECT(w, strcmp(world_status(w, 1).code, "later_era") == 0);
        restart_empty(w, "12");
    }
    EXPECT(w, world_until_ready(w, "012", 20000) && world_publish_all(w, 1, "new"));
    for (uint32_t i = 0; i < 3; i++)
        EXPECT(w, world_count(w, i, "old") + world_count(w, i, "new") == 2 * WORLD_CHANNELS);
}

bool sim_replaced_voters_wake(bool trace)
{
    return world_tell(replaced_voters_wake, 12, trace);
}

/* n2 replaces the only voter, whose disk is slow. Its power fails as soon as n2 has taken over. */
static void removed_voter_serves(struct world *w)
{
    struct host_file file = {
        .name = "n1", .voters = "1", .join = "01", .directory = true, .background = true};
    world_start(w, 0, file);
    file.name = "n2";
    world_start(w, 1, file);
    EXPECT(w, world_until_ready(w, "01", 20000) && world_publish_all(w, 0, "old"));
    world_run(w, 3000);
    w->hosts[0].slower_ms = world_draw(w, 2) * world_draw(w, 4000);
    struct change swap = {.add = world_names("2"), .remove = world_names("1")};
    EXPECT(w, world_ask(w, 0, swap).code[0] == '\0' && world_until_voters(w, 1, "2", 60000));
    world_crash(w, "0");
    w->hosts[0].slower_ms = 0;
    world_cut(w, "0", "1", true);
    world_restart(w, "0");
    EXPECT(w, world_publish_all(w, 1, "new") && !world_until_ready(w, "0", 20000));
}

bool sim_removed_voter_serves(bool trace)
{
    return world_tell(removed_voter_serves, 12, trace);
}
