/* tests/sim/identity/directories.c: starts with empty, wrong and old directories (K2, K3). */
#include "tests/sim/identity/stories.h"
#include "tests/sim/identity/world.h"

#include <stdio.h>

static const struct host_file trio = {.voters = "123", .join = "012", .directory = true};

static void start_trio(struct world *w, const char *text)
{
    world_start_voters(w, "012", trio);
    EXPECT(w, world_until_ready(w, "012", 10000) && world_publish_all(w, 0, text));
}

static void swap_disks(struct world *w, uint32_t a, uint32_t b)
{
    struct memory_disk kept = w->hosts[a].disk;
    w->hosts[a].disk = w->hosts[b].disk;
    w->hosts[b].disk = kept;
}

static void expect_stray(struct world *w, uint32_t host, const char *text)
{
    world_run(w, 10000);
    struct node_status s = world_status(w, host);
    EXPECT(w, strcmp(s.code, "other_cluster") == 0 && s.identity.messages == WORLD_CHANNELS);
    EXPECT(w, world_count(w, host, text) == WORLD_CHANNELS && w->hosts[host].restarts == 0);
}

/* All voters start once on empty directories. Then each gets its volume back. */
static void unmounted_volumes(struct world *w)
{
    bool used = world_draw(w, 2);
    start_trio(w, "precious");
    uint64_t epoch = world_epoch(w, 0, 0);
    world_crash(w, "012");
    for (uint32_t i = 0; i < 3; i++)
        swap_disks(w, i, i + 4);
    world_restart(w, "012");
    EXPECT(w,
           world_until_ready(w, "012", 10000) && (!used || world_publish_all(w, 0, "meanwhile")));

    world_crash(w, "0");
    swap_disks(w, 0, 4);
    world_restart(w, "0");
    expect_stray(w, 0, "precious");
    EXPECT(w, world_until_ready(w, "12", 10) && world_restarts(w) == 0);

    world_crash(w, "1");
    swap_disks(w, 1, 5);
    world_restart(w, "1");
    EXPECT(w, world_until_ready(w, "01", 10000) && world_epoch(w, 1, 0) == epoch);
    if (used) {
        expect_stray(w, 2, "meanwhile");
        return;
    }
    world_run(w, 10000);
    EXPECT(w, world_until_ready(w, "2", 30000) && world_count(w, 2, "precious") == WORLD_CHANNELS);
}

bool sim_unmounted_volumes(bool trace)
{
    return world_tell(unmounted_volumes, 8, trace);
}

/* n3 gets the volume of another installation's n3. */
static void wrong_directory(struct world *w)
{
    world_start_voters(w, "456",
                       (struct host_file){.voters = "123", .join = "456", .directory = true});
    EXPECT(w, world_until_ready(w, "456", 10000) && world_publish_all(w, 4, "theirs"));
    world_crash(w, "456");
    start_trio(w, "ours");
    world_crash(w, "2");
    swap_disks(w, 2, 6);
    world_restart(w, "2");
    expect_stray(w, 2, "theirs");
    EXPECT(w, world_publish_all(w, 0, "more") && world_count(w, 1, "theirs") == 0);
    world_crash(w, "2");
    swap_disks(w, 2, 6);
    world_restart(w, "2");
    EXPECT(w, world_until_ready(w, "012", 10000) && world_count(w, 2, "more") == WORLD_CHANNELS);
    world_run(w, 5000);
    EXPECT(w, world_status(w, 0).identity.other.peer[0] == '\0' && world_restarts(w) == 0);
}

bool sim_wrong_directory(bool trace)
{
    return world_tell(wrong_directory, 4, trace);
}

/* Three machines start once without voters and join. The first @used of them take messages. */
static void started_alone(struct world *w)
{
    uint32_t used = world_draw(w, 3);
    world_start(w, 0, (struct host_file){"n1", .voters = "1", .directory = true});
    world_start(w, 1, (struct host_file){"n2", .voters = "2", .directory = true});
    world_start(w, 2, (struct host_file){"n3", .voters = "3", .directory = true});
    EXPECT(w, world_until_ready(w, "012", 10000));
    for (uint32_t i = 0; i < used; i++)
        EXPECT(w, world_publish_all(w, i, "alone"));
    world_crash(w, "012");
    world_start_voters(w, "012", trio);
    if (used == 2) {
        EXPECT(w, !world_until_ready(w, "0", 5000) && !world_until_ready(w, "1", 5000));
        expect_stray(w, 0, "alone");
        expect_stray(w, 1, "alone");
        return;
    }
    EXPECT(w, world_until_ready(w, "012", 20000) && world_same_cluster(w, "012"));
    EXPECT(w, world_count(w, 2, "alone") == used * WORLD_CHANNELS);
    EXPECT(w, used != 0 || world_status(w, 0).voters == 3);
}

bool sim_started_alone(bool trace)
{
    return world_tell(started_alone, 12, trace);
}

/* Each round gives every channel a message. 60 of them outgrow the logs. */
static void publish_rounds(struct world *w, uint32_t host, uint32_t rounds)
{
    for (uint32_t i = 0; i < rounds * WORLD_CHANNELS; i++) {
        char text[64];
        (void)snprintf(text, sizeof text, "%060u", i);
        EXPECT(w, world_publish(w, host, i % WORLD_CHANNELS, text));
    }
}

/* n1 and n3 acknowledge while n2 is down. n3 is rolled back, and goes on with n2. n1 comes last. */
static void rolled_back(struct world *w)
{
    static const uint32_t rounds[] = {0, 1, 2, 60};
    uint64_t epochs[WORLD_CHANNELS];
    start_trio(w, "first");
    world_crash(w, "1");
    EXPECT(w, world_publish_all(w, 0, "second"));
    world_run(w, 3000);
    memory_disk_copy(&w->hosts[9].disk, &w->hosts[2].disk);
    EXPECT(w, world_publish_all(w, 0, "precious"));
    for (uint32_t c = 0; c < WORLD_CHANNELS; c++)
        epochs[c] = world_epoch(w, 0, c);
    world_crash(w, "02");
    swap_disks(w, 2, 9);
    world_restart(w, "12");
    EXPECT(w, world_until_ready(w, "12", 10000));
    if (world_draw(w, 3) == 0) { /* a SEAL follows */
        world_start(w, 3, (struct host_file){"n4", .join = "012", .directory = true});
        EXPECT(w, world_until_ready(w, "3", 10000) && world_force(w, 1, "234").done);
    }
    publish_rounds(w, 1, rounds[world_draw(w, 4)]);
    world_run(w, world_draw(w, 2) * 40000);
    world_restart(w, "0");
    world_run(w, 10000);
    EXPECT(w, world_until_ready(w, "012", 20000) && world_publish_all(w, 0, "last"));
    uint32_t kept = world_count(w, 1, "precious"), changed = 0;
    for (uint32_t c = 0; c < WORLD_CHANNELS; c++)
        changed += world_epoch(w, 1, c) != epochs[c];
    EXPECT(w, kept + changed >= WORLD_CHANNELS);
    EXPECT(w, kept == WORLD_CHANNELS || world_set_aside(w, 0, "precious"));
    for (uint32_t g = 0; g < WORLD_GROUPS; g++)
        EXPECT(w, store_digest(w->hosts[0].store, g) == store_digest(w->hosts[1].store, g));
}

bool sim_rolled_back(bool trace)
{
    return world_tell(rolled_back, 40, trace);
}

/* The primary is rolled back, and starts its view again, with other operations. A backup of the first
 * start returns last, and may have an operation that it does not know to be committed. */
static void view_starts_twice(struct world *w)
{
    static const char *const all = "01234";
    char text[32];
    world_start_voters(w, all,
                       (struct host_file){.voters = "12345", .join = all, .directory = true});
    EXPECT(w, world_until_ready(w, all, 10000) && world_publish_all(w, 0, "first"));
    world_crash(w, "34");
    memory_disk_copy(&w->hosts[8].disk, &w->hosts[0].disk);
    memory_disk_copy(&w->hosts[9].disk, &w->hosts[1].disk);
    world_run(w, 3000);
    for (uint32_t c = 0; c < WORLD_CHANNELS; c++)
        EXPECT(w, world_publish(w, 0, c, "lost"));
    world_run(w, world_draw(w, 2) * 300);
    world_crash(w, "012");
    swap_disks(w, 0, 8);
    swap_disks(w, 1, 9);
    world_restart(w, "01");
    world_restart(w, world_draw(w, 2) ? "3" : "4");
    for (uint32_t round = 0, rounds = 1 + world_draw(w, 3); round < rounds; round++) {
        (void)snprintf(text, sizeof text, "again %u", round);
        EXPECT(w, world_until_ready(w, "01", 10000) && world_publish_all(w, 0, text));
    }
    world_restart(w, world_draw(w, 2) ? "34" : "0134");
    world_run(w, world_draw(w, 3000));
    world_restart(w, "2");
    world_run(w, 10000);
    EXPECT(w, world_until_ready(w, all, 20000) && world_publish_all(w, 0, "last"));
    EXPECT(w, world_count(w, 0, "lost") == world_count(w, 2, "lost"));
    for (uint32_t g = 0; g < WORLD_GROUPS; g++)
        EXPECT(w, store_digest(w->hosts[0].store, g) == store_digest(w->hosts[2].store, g));
}

bool sim_view_starts_twice(bool trace)
{
    return world_tell(view_starts_twice, 20, trace);
}

/* Clients have read beyond the copy, so its offsets must not be used again in their epoch. */
static void sole_voter_from_copy(struct world *w)
{
    world_start(w, 0, (struct host_file){"n1", .voters = "1", .directory = true});
    EXPECT(w, world_until_ready(w, "0", 10000) && world_publish_all(w, 0, "copied"));
    memory_disk_copy(&w->hosts[1].disk, &w->hosts[0].disk);
    EXPECT(w, world_publish(w, 0, 0, "lost"));
    uint64_t epoch = w->reply.epoch;
    world_crash(w, "0");
    swap_disks(w, 0, 1);
    w->hosts[0].copied = true;
    world_restart(w, "0");
    EXPECT(w, world_until_ready(w, "0", 10000) && world_publish(w, 0, 0, "new"));
    EXPECT(w, w->reply.epoch != epoch && world_count(w, 0, "copied") == WORLD_CHANNELS);
}

bool sim_sole_voter_from_copy(bool trace)
{
    return world_tell(sole_voter_from_copy, 2, trace);
}

/* Each voter in turn moves its directory to a new disk. */
static void directories_move(struct world *w)
{
    static const char *const hosts[] = {"0", "1", "2"};
    struct host_file file = trio;
    if (world_draw(w, 2)) file.join = "0"; /* Then only the others can find the first voter. */
    world_start_voters(w, "012", file);
    EXPECT(w, world_until_ready(w, "012", 10000) && world_publish_all(w, 0, "old"));
    uint64_t epoch = w->reply.epoch;
    struct dun_id id = world_status(w, 0).identity.id;
    for (uint32_t i = 0; i < 3; i++) {
        world_crash(w, hosts[i]);
        world_run(w, world_draw(w, 2) ? 120000 : world_draw(w, 3000));
        EXPECT(w, world_draw(w, 2) || world_publish_all(w, (i + 1) % 3, hosts[i]));
        w->hosts[i].copied = true;
        world_restart(w, hosts[i]);
        EXPECT(w, world_until_ready(w, "012", 20000));
    }
    EXPECT(w, world_publish_all(w, 0, "new") && w->reply.epoch == epoch);
    EXPECT(w, dun_id_equal(id, world_status(w, 0).identity.id) && world_same_cluster(w, "012"));
    for (uint32_t i = 0; i < 3; i++)
        EXPECT(w, world_count(w, i, "old") == WORLD_CHANNELS && !world_set_aside(w, i, "old"));
}

bool sim_directories_move(bool trace)
{
    return world_tell(directories_move, 16, trace);
}
