/* tests/sim/identity/levels.c: the rise to the next format level, and files from earlier ones.
 * Hosts 0 to 2 run the voters n1 to n3, and host 3 runs the edge n4. */
#include "tests/sim/identity/stories.h"
#include "tests/sim/identity/world.h"

static const struct host_file voter = {.voters = "123", .join = "012", .directory = true};
static const struct host_file edge = {.name = "n4", .join = "012"};
static const struct change upgrade = {.type = CHANGE_UPGRADE};
static const char *const each[] = {"0", "1", "2", "3"};

enum { PRESENT = FORMAT_LEVEL_NEWEST, NEXT }; /* the levels of this release, and of a later one */

/* The hosts in @older run this release, and the others the next. */
static void start_all(struct world *w, struct host_file voters, const char *older)
{
    for (uint32_t i = 0; i < 4; i++)
        w->hosts[i].level_max = strchr(older, *each[i]) != NULL ? PRESENT : NEXT;
    world_start(w, 3, edge);
    world_start_voters(w, "012", voters);
    EXPECT(w, world_until_ready(w, "0123", 15000) && world_publish_all(w, 0, "before"));
}

static void install(struct world *w, uint32_t host, uint32_t level_max)
{
    world_kill(w, each[host]);
    w->hosts[host].level_max = level_max;
    world_restart(w, each[host]);
}

static bool have_level(const struct world *w, const char *hosts, uint32_t level)
{
    for (const char *p = hosts; *p != '\0'; p++)
        if (world_status(w, (uint32_t)(*p - '0')).change.level != level) return false;
    return true;
}

/* An edge may be ready before the gossip has brought it the level. */
static bool reach_level(struct world *w, uint32_t level)
{
    if (!world_until_ready(w, "0123", 20000) || !have_level(w, "012", level)) return false;
    world_run(w, 2000);
    return have_level(w, "3", level);
}

static bool is_refused(struct world *w, uint32_t host, const char *code)
{
    return strcmp(world_ask(w, host, upgrade).code, code) == 0;
}

/* Repeats the command, as the tool does. */
static bool until_upgraded(struct world *w, uint32_t host)
{
    for (int i = 0; i < 200; i++) {
        if (world_ask(w, host, upgrade).done) return true;
        world_run(w, 100);
    }
    return false;
}

static void upgrade_waits_for_all(struct world *w)
{
    uint32_t first = world_draw(w, 4);
    start_all(w, voter, "0123");
    for (uint32_t i = 0; i < 4; i++) {
        install(w, (first + i) % 4, NEXT);
        EXPECT(w, world_until_ready(w, "0123", 15000));
        world_run(w, 2000);
        EXPECT(w, i == 3 || is_refused(w, first, "old_voter"));
        world_run(w, 2000);
        EXPECT(w, have_level(w, "0123", PRESENT));
    }
    uint32_t down = (first + 1) % 3;
    world_stop(w, down);
    world_run(w, 3000);
    EXPECT(w, is_refused(w, first, "voter_not_ready"));
    world_restart(w, each[down]);
    EXPECT(w, world_until_ready(w, "0123", 15000));
    world_run(w, 2000);
    struct change dry_run = {.type = CHANGE_UPGRADE, .dry_run = true};
    EXPECT(w, world_ask(w, first, dry_run).code[0] == '\0');
    world_run(w, 2000);
    EXPECT(w, have_level(w, "0123", PRESENT) && until_upgraded(w, first));

    world_crash(w, "0123");
    world_restart(w, "0123");
    EXPECT(w, reach_level(w, NEXT));
}

bool sim_upgrade_waits_for_all(bool trace)
{
    return world_tell(upgrade_waits_for_all, 8, trace);
}

/* A voter dies during the upgrade. Later changes of the record and of the era keep the level. */
static void upgrade_outlives_faults(struct world *w)
{
    uint32_t victim = world_draw(w, 3);
    start_all(w, (struct host_file){.voters = "123", .join = "012"}, "2");
    install(w, 2, NEXT);
    EXPECT(w, world_until_ready(w, "0123", 15000));
    world_run(w, 2000);
    EXPECT(w, have_level(w, "0123", PRESENT) && is_refused(w, world_draw(w, 4), ""));
    world_run(w, world_draw(w, 20));
    install(w, victim, NEXT);
    EXPECT(w, until_upgraded(w, 3) && world_until_ready(w, "0123", 15000));

    struct change add = {.add = world_names("4")};
    EXPECT(w, world_ask(w, 0, add).code[0] == '\0' && world_until_voters(w, 0, "1234", 15000));
    world_crash(w, "012");
    world_restart(w, "012");
    EXPECT(w, world_until_ready(w, "0123", 30000));
    for (uint32_t i = 0; i < 4; i++)
        EXPECT(w, world_status(w, i).change.upgraded);
    EXPECT(w, world_count(w, victim, "before") == WORLD_CHANNELS);
}

bool sim_upgrade_outlives_faults(bool trace)
{
    return world_tell(upgrade_outlives_faults, 8, trace);
}

static void founded_beside_older(struct world *w)
{
    static const char *const older[] = {"", "0", "12", "2"};
    uint32_t variant = world_draw(w, DUN_COUNT(older));
    start_all(w, voter, older[variant]);
    EXPECT(w, have_level(w, "0123", variant == 0 ? NEXT : PRESENT));
}

bool sim_founded_beside_older(bool trace)
{
    return world_tell(founded_beside_older, 12, trace);
}

static void older_peer_stays_out(struct world *w)
{
    uint32_t host = 2 + world_draw(w, 2);
    start_all(w, (struct host_file){.voters = "123", .join = "012"}, "");
    install(w, host, PRESENT);
    world_run(w, 15000);
    EXPECT(w, world_until_ready(w, "01", 10) && world_publish_all(w, 0, "after"));
    EXPECT(w, strcmp(world_status(w, host).code, "wire_version") == 0);
    EXPECT(w, world_count(w, host, "before") == 0);
    struct node_status s = world_status(w, 0);
    EXPECT(w,
           host == 3 || (s.missing_count == 1 && strcmp(s.missing[0].cause, "other_version") == 0));
    struct change add = {.add = world_names("4")};
    EXPECT(w, host == 2 || strcmp(world_ask(w, 0, add).code, "unknown_peer") == 0);
    install(w, host, NEXT);
    EXPECT(w, world_until_ready(w, "0123", 15000));
}

bool sim_older_peer_stays_out(bool trace)
{
    return world_tell(older_peer_stays_out, 4, trace);
}

/* Leaves all hosts stopped, with the directories of a cluster without an id. */
static void stop_without_id(struct world *w)
{
    world_crash(w, "01236");
    for (uint32_t i = 0; i < HOSTS; i++)
        w->hosts[i].files_lack_id = true;
}

static void replace_two_disks(struct world *w)
{
    for (uint32_t i = 1; i < 3; i++) {
        struct memory_disk files = w->hosts[i].disk;
        w->hosts[i].disk = w->hosts[i + 3].disk;
        w->hosts[i + 3].disk = files;
    }
}

/* All directories are there, or one voter comes late, or only one directory is left. */
static void files_without_id(struct world *w)
{
    uint32_t variant = world_draw(w, 3);
    start_all(w, voter, "0123");
    stop_without_id(w);
    if (variant == 2) replace_two_disks(w);
    world_restart(w, "013");
    if (variant == 1) EXPECT(w, world_until_ready(w, "013", 15000));
    world_restart(w, "2");
    EXPECT(w, world_until_ready(w, "0123", 20000) && world_same_cluster(w, "0123"));
    for (uint32_t i = 0; i < 3; i++)
        EXPECT(w, world_count(w, i, "before") == WORLD_CHANNELS);
    EXPECT(w, reach_level(w, FORMAT_LEVEL_OLDEST) && world_restarts(w) == 0);

    /* Such a cluster has no record of its earlier voters. */
    struct change repeat = {.remove = world_names("9"), .add = world_names("3")};
    EXPECT(w, world_until_voters(w, 0, "123", 5000) && world_ask(w, 3, repeat).done);
    struct change mistake = {.remove = world_names("9")};
    EXPECT(w, strcmp(world_ask(w, 0, mistake).code, "unknown_voter") == 0);
}

bool sim_files_without_id(bool trace)
{
    return world_tell(files_without_id, 24, trace);
}

/* Two directories are lost, so a new era begins. A spare peer comes back with the era before. */
static void spare_misses_first_id(struct world *w)
{
    world_start(w, 6, (struct host_file){.name = "n5", .join = "012", .directory = true});
    start_all(w, voter, "0123");
    EXPECT(w, world_until_ready(w, "6", 15000));
    world_run(w, 1000);
    stop_without_id(w);
    replace_two_disks(w);
    world_restart(w, "012");
    EXPECT(w, world_until_ready(w, "012", 20000));
    world_restart(w, "6");
    w->hosts[6].files_lack_id = false;
    EXPECT(w, world_until_ready(w, "6", 30000) && world_count(w, 6, "before") == WORLD_CHANNELS);
}

bool sim_spare_misses_first_id(bool trace)
{
    return world_tell(spare_misses_first_id, 4, trace);
}

/* Leaves all hosts stopped, with the directories of a cluster at level 1 or 2, which it returns. */
static uint32_t stop_at_old_level(struct world *w)
{
    uint32_t level = 1 + world_draw(w, FORMAT_LEVEL_OLDEST - 1);
    start_all(w, voter, "0123");
    world_crash(w, "0123");
    for (uint32_t i = 0; i < HOSTS; i++)
        w->hosts[i].files_level = level;
    return level;
}

/* No voter serves below the present level, whenever power fails, and whichever directories are left. */
static void old_level_rises(struct world *w)
{
    uint32_t variant = world_draw(w, 3);
    (void)stop_at_old_level(w);
    if (variant == 2) replace_two_disks(w);
    for (uint32_t start = 0; start < 2; start++) {
        world_restart(w, variant == 1 ? "013" : "0123");
        for (uint32_t ms = start == 0 ? world_draw(w, 2000) : 10000; ms != 0; ms--) {
            world_run(w, 1);
            struct node_status s = world_status(w, 0);
            EXPECT(w, !s.ready || s.change.level == FORMAT_LEVEL_OLDEST);
        }
        if (start == 0) world_crash(w, "0123");
    }
    if (variant == 1) world_restart(w, "2");
    EXPECT(w, reach_level(w, FORMAT_LEVEL_OLDEST));
    for (uint32_t i = 0; i < 3; i++)
        EXPECT(w, world_count(w, i, "before") == WORLD_CHANNELS);
}

bool sim_old_level_rises(bool trace)
{
    return world_tell(old_level_rises, 24, trace);
}

/* The operator has skipped `dunlin cluster upgrade`, and has restarted n1 and the edge with this release. */
static void beside_old_cluster(struct world *w)
{
    uint32_t level = stop_at_old_level(w);
    w->hosts[1].serves_old_levels = w->hosts[2].serves_old_levels = true;
    world_restart(w, "0123");
    world_run(w, 20000);
    for (const char *p = "03"; *p != '\0'; p++)
        EXPECT(w, strcmp(world_status(w, (uint32_t)(*p - '0')).code, "wire_version") == 0);
    EXPECT(w, have_level(w, "012", level));

    /* With a second voter, the old cluster has ended. Its last peer knows the new level, and joins. */
    w->hosts[1].serves_old_levels = false;
    install(w, 1, PRESENT);
    EXPECT(w, reach_level(w, FORMAT_LEVEL_OLDEST));
    EXPECT(w, world_count(w, 2, "before") == WORLD_CHANNELS);
}

bool sim_beside_old_cluster(bool trace)
{
    return world_tell(beside_old_cluster, 8, trace);
}
