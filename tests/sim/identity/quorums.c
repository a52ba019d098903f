/* tests/sim/identity/quorums.c: which candidates may found a cluster, on their defaults. Host 0
 * runs n1. */
#include "tests/sim/identity/stories.h"
#include "tests/sim/identity/world.h"

static const struct change init = {.type = CHANGE_INIT};

static void start_candidates(struct world *w, const char *hosts, const char *join, bool directory)
{
    static const char *const names[] = {"n1", "n2", "n3", "n4", "n5", "n6", "n7"};
    for (; *hosts != '\0'; hosts++) {
        uint32_t host = (uint32_t)(*hosts - '0');
        world_start(w, host,
                    (struct host_file){names[host], .voters_wanted = 3, .join = join,
                                       .directory = directory});
        world_run(w, world_draw(w, 300));
    }
}

static void expect_no_cluster(struct world *w, const char *hosts, uint64_t ms)
{
    world_run(w, ms);
    for (; *hosts != '\0'; hosts++)
        EXPECT(w, dun_id_is_none(world_status(w, (uint32_t)(*hosts - '0')).identity.id));
}

/* Three machines with files lose power, and three new ones start. A name in join may no longer lead
 * to the old. */
static void new_machines_wait(struct world *w)
{
    const char *all = "012345";
    start_candidates(w, "012", world_draw(w, 2) ? all : "012", true);
    expect_no_cluster(w, "012", 10000);
    EXPECT(w, strstr(world_status(w, 1).reason, "dunlin cluster init") != NULL);
    EXPECT(w,
           world_ask(w, 0, (struct change){.type = CHANGE_INIT, .dry_run = true}).code[0] == '\0');
    expect_no_cluster(w, "012", 5000);
    EXPECT(w, world_init(w, world_draw(w, 3)) && world_until_ready(w, "012", 10000));
    world_run(w, 2000);
    world_crash(w,
                "012"); /* A majority is enough from now on, although nothing has been published. */
    world_restart(w, "12");
    EXPECT(w, world_until_ready(w, "12", 10000));
    world_restart(w, "0");
    EXPECT(w, world_until_ready(w, "012", 10000));
    EXPECT(w, world_publish_all(w, 0, "old") && world_ask(w, 2, init).done);
    world_crash(w, "012");
    bool knows_old = world_draw(w, 2);
    start_candidates(w, "345", knows_old ? all : "345", true);
    expect_no_cluster(w, "345", 30000);
    for (uint32_t i = 0; i < 6; i++)
        w->hosts[i].file.join = all;
    world_restart(w, knows_old ? "012" : all);
    EXPECT(w, world_until_ready(w, all, 60000) && world_ask(w, 4, init).done);
    for (uint32_t i = 0; i < 6; i++)
        EXPECT(w, world_count(w, i, "old") == WORLD_CHANNELS);
}

bool sim_new_machines_wait(bool trace)
{
    return world_tell(new_machines_wait, 12, trace);
}

/* The link fails before the start, or at any moment before the founding. */
static void split_at_start(struct world *w)
{
    bool at_once = w->seed % 2 != 0;
    world_cut(w, "012", "345", at_once);
    start_candidates(w, "031425", "012345", false);
    world_cut(w, "012", "345", true);
    world_run(w, 40000);
    EXPECT(w, !world_status(w, 0).ready || !world_status(w, 3).ready);
    if (at_once) expect_no_cluster(w, "012345", 0);
    world_cut(w, "012", "345", false);
    EXPECT(w, world_until_ready(w, "012345", 60000) && world_same_cluster(w, "012345"));
}

bool sim_split_at_start(bool trace)
{
    return world_tell(split_at_start, 24, trace);
}

static void init_at_both_sides(struct world *w)
{
    static const char *const sides[][2] = {{"012", "345"}, {"135", "024"}, {"012", "3456"}};
    const char *const *side = sides[w->seed % 3], *all = w->seed % 3 == 2 ? "0123456" : "012345";
    bool splits_late = world_draw(w, 2);
    world_cut(w, side[0], side[1], !splits_late);
    start_candidates(w, all, all, true);
    world_run(w, 3000);
    world_cut(w, side[0], side[1], true);
    world_run(w, 15000);
    bool first = world_init(w, (uint32_t)(side[0][world_draw(w, 3)] - '0'));
    EXPECT(w, first != world_init(w, (uint32_t)(side[1][world_draw(w, 3)] - '0')));
    EXPECT(w, world_until_ready(w, side[!first], 20000));
    expect_no_cluster(w, side[first], 20000);
    world_cut(w, side[0], side[1], false);
    EXPECT(w, world_until_ready(w, all, 60000) && world_same_cluster(w, all));
}

bool sim_init_at_both_sides(bool trace)
{
    return world_tell(init_at_both_sides, 12, trace);
}

/* Edges at the join addresses do not raise the number of candidates that is needed. */
static void candidates_come_back(struct world *w)
{
    const char *all = "0123456", *candidates = all + world_draw(w, 5);
    for (uint32_t i = 0; all + i < candidates; i++)
        world_start(w, i,
                    (struct host_file){(const char *[]){"e1", "e2", "e3", "e4"}[i], .join = all});
    start_candidates(w, candidates, all, false);
    EXPECT(w, world_until_ready(w, all, 30000) && world_publish_all(w, 0, "old"));
    uint64_t epoch = w->reply.epoch;
    world_crash(w, candidates);
    world_run(w, world_draw(w, 2) * 10000);
    start_candidates(w, candidates, all, false);
    world_run(w, 3000);
    EXPECT(w, world_until_ready(w, all, 60000) && world_publish_all(w, 0, "new") &&
                  w->reply.epoch != epoch);
}

bool sim_candidates_come_back(bool trace)
{
    return world_tell(candidates_come_back, 20, trace);
}

/* This breaks the fourth assumption: most join addresses have peers without directories, which
 * remember nothing and reach nobody who does. They found a second cluster, but the first loses
 * nothing, and both report it. */
static void strangers_found_again(struct world *w)
{
    const char *all = "0123456";
    start_candidates(w, "012", "012", true);
    EXPECT(w, world_init(w, 0) && world_until_ready(w, "012", 10000) &&
                  world_publish_all(w, 0, "old"));
    uint64_t epoch = w->reply.epoch;
    world_crash(w, "012");
    start_candidates(w, "3456", all, false);
    EXPECT(w, world_until_ready(w, "3456", 20000) && world_publish_all(w, 3, "new") &&
                  w->reply.epoch != epoch);
    for (uint32_t i = 0; i < 3; i++)
        w->hosts[i].file.join = all;
    world_restart(w, "012");
    world_run(w, 40000);
    uint32_t reports = 0;
    for (uint32_t i = 0; i < 7; i++) {
        reports |= (world_status(w, i).change.other_cluster[0] != '\0' ? 1U : 0U) << (i >= 3);
        EXPECT(w, world_count(w, i, "old") == (i < 3 ? WORLD_CHANNELS : 0));
    }
    EXPECT(w, reports == 3 && world_restarts(w) == 0);
}

bool sim_strangers_found_again(bool trace)
{
    return world_tell(strangers_found_again, 4, trace);
}
