/* tests/sim/identity/restores.c: a restore beside peers that have a newer history (B2). */
#include "tests/sim/identity/stories.h"
#include "tests/sim/identity/world.h"

enum { BACKUP = 9 }; /* the host whose disk holds it */

static void empty_disk(struct host *h)
{
    memory_disk_deinit(&h->disk);
    h->disk = (struct memory_disk){0};
}

static void restore(struct world *w, const char *hosts, bool from_backup)
{
    world_crash(w, hosts);
    for (; *hosts != '\0'; hosts++) {
        struct host *h = &w->hosts[*hosts - '0'];
        empty_disk(h);
        memory_disk_copy(&h->disk, &w->hosts[BACKUP].disk);
        h->restored = true;
        h->from_backup = from_backup;
        world_start(w, (uint32_t)(*hosts - '0'), h->file);
        world_run(w, world_draw(w, 2) * world_draw(w, 2000));
    }
}

static void start_and_back_up(struct world *w, const char *hosts, const char *voters)
{
    world_start_voters(w, hosts,
                       (struct host_file){.voters = voters, .join = hosts, .directory = true});
    EXPECT(w, world_until_ready(w, hosts, 10000) && world_publish_all(w, 0, "saved"));
    memory_disk_copy(&w->hosts[BACKUP].disk, &w->hosts[0].disk);
}

/* The cluster may get another configuration, or another era. Then one group or all get a message. */
static void go_on(struct world *w, const char *hosts)
{
    uint32_t event = world_draw(w, 3);
    if (event == 1) {
        world_crash(w, "1");
        empty_disk(&w->hosts[1]);
        world_restart(w, "1");
    }
    if (event == 2) restore(w, hosts, true);
    world_run(w, 5000);
    EXPECT(w, world_until_ready(w, hosts, 20000));
    EXPECT(w,
           world_draw(w, 2) ? world_publish_all(w, 0, "newer") : world_publish(w, 0, 0, "newer"));
    world_run(w, 500);
}

static void expect_history(struct world *w, const char *hosts, bool with_newer)
{
    world_run(w, 10000);
    EXPECT(w, world_until_ready(w, hosts, 20000) && world_publish_all(w, 0, "last"));
    for (; *hosts != '\0'; hosts++) {
        uint32_t i = (uint32_t)(*hosts - '0');
        EXPECT(w, world_count(w, i, "saved") + world_count(w, i, "last") == 2 * WORLD_CHANNELS);
        EXPECT(w, (world_count(w, i, "newer") != 0) == with_newer);
    }
}

/* n4 does not vote. It runs throughout, or starts at any moment of the restore. */
static void restore_beside_spare(struct world *w)
{
    bool starts_late = world_draw(w, 2);
    uint32_t old_level = world_draw(w, FORMAT_LEVEL_OLDEST); /* that the restore brings back */
    start_and_back_up(w, "0123", "123");
    if (old_level != 0) {
        world_crash(w, "0123");
        for (uint32_t i = 0; i < 4; i++)
            w->hosts[i].files_level = old_level;
        world_restart(w, "0123");
        EXPECT(w, world_until_ready(w, "0123", 20000));
    }
    go_on(w, "0123");
    if (starts_late) world_crash(w, "3");
    restore(w, "012", world_draw(w, 2));
    world_run(w, world_draw(w, 600));
    if (starts_late) world_restart(w, "3");
    expect_history(w, "0123", false);
    EXPECT(w, world_set_aside(w, 3, "newer"));
}

bool sim_restore_beside_spare(bool trace)
{
    return world_tell(restore_beside_spare, 24, trace);
}

/* The others wait for n3, also after a restart, until the operator decides either way. */
static void restore_skips_voter(struct world *w)
{
    start_and_back_up(w, "012", "123");
    go_on(w, "012");
    restore(w, "01", true);
    for (int round = 0; round < 2; round++) {
        world_run(w, 10000);
        struct node_status s = world_status(w, 0);
        EXPECT(w, strcmp(s.code, "not_restored") == 0 && strstr(s.reason, "at n3:") != NULL);
        EXPECT(w, world_count(w, 0, "newer") == 0 && world_count(w, 2, "newer") != 0);
        world_restart(w, "012");
    }
    bool keeps_newer = world_draw(w, 2);
    if (keeps_newer) {
        world_crash(w, "01");
        empty_disk(&w->hosts[0]);
        empty_disk(&w->hosts[1]);
        world_restart(w, "01");
    } else {
        restore(w, "2", true);
    }
    expect_history(w, "012", keeps_newer);
}

bool sim_restore_skips_voter(bool trace)
{
    return world_tell(restore_skips_voter, 16, trace);
}

/* Only n1 is restored. The backup may date from when it was the only voter, and needed no other. */
static void restore_at_minority(struct world *w)
{
    bool was_alone = world_draw(w, 2);
    start_and_back_up(w, "012", was_alone ? "1" : "123");
    if (was_alone)
        EXPECT(w, world_force(w, 0, "123").done && world_publish_all(w, 0, "newer"));
    else
        go_on(w, "012");
    uint64_t epoch = world_epoch(w, 1, 0);
    world_cut(w, "0", "12", true);
    restore(w, "0", true);
    world_run(w, world_draw(w, 2) * 5000);
    world_cut(w, "0", "12", false);
    world_run(w, 10000);
    /* If it has gone on alone, it keeps its files for the operator. */
    if (!world_same_cluster(w, "012")) {
        EXPECT(w, was_alone && strcmp(world_status(w, 0).code, "other_cluster") == 0);
        world_crash(w, "0");
        empty_disk(&w->hosts[0]);
        world_restart(w, "0");
    }
    expect_history(w, "012", true);
    EXPECT(w, world_epoch(w, 0, 0) == epoch && w->hosts[1].restarts == 0);
}

bool sim_restore_at_minority(bool trace)
{
    return world_tell(restore_at_minority, 16, trace);
}

/* A test cluster has production's files and key, and perhaps its names. The two can reach each
 * other, at once or later. */
static void restored_copy_meets_original(struct world *w)
{
    bool renamed = world_draw(w, 2);
    uint32_t how = world_draw(w, renamed ? 2 : 3);
    start_and_back_up(w, "0123", "123");
    if (world_draw(w, 3) == 0) { /* Production has been restored since. */
        restore(w, "012", true);
        expect_history(w, "0123", false);
    }
    uint32_t restarts = world_restarts(w);
    world_start(w, 7, (struct host_file){"e1", .join = "012"});
    EXPECT(w, world_until_ready(w, "7", 10000) && world_publish_all(w, 0, "newer"));
    uint64_t epoch = w->reply.epoch;
    world_cut(w, "456", "01237", world_draw(w, 2));
    for (uint32_t i = 0; i < 3; i++) {
        struct host *h = &w->hosts[4 + i];
        memory_disk_copy(&h->disk, &w->hosts[how == 2 ? i : BACKUP].disk);
        h->restored = how != 2;
        h->from_backup = how == 0;
        h->copied = how == 2;
        const char *name = renamed ? (const char *[]){"n5", "n6", "n7"}[i] : w->hosts[i].file.name;
        world_start(
            w, 4 + i,
            (struct host_file){name, renamed ? "567" : "123", "01234567", .directory = true});
        world_run(w, world_draw(w, 2) * world_draw(w, 5000));
    }
    EXPECT(w, world_until_ready(w, "456", 20000) && world_publish_all(w, 4, "test"));
    world_cut(w, "456", "01237", false);
    for (int i = 0; i < 400; i++, world_run(w, 100))
        EXPECT(w, world_until_ready(w, "01237", 10));
    for (const char *const *host = (const char *[]){"0", "1", NULL}; *host != NULL; host++) {
        /* Its directory has moved, and the test cluster reaches it first. */
        w->hosts[**host - '0'].copied = true;
        world_cut(w, *host, "01237", true);
        world_restart(w, *host);
        world_run(w, 3000);
        world_cut(w, *host, "01237", false);
        EXPECT(w, world_until_ready(w, "01237", 30000) && world_same_cluster(w, "01237"));
    }
    EXPECT(w, world_publish_all(w, 7, "final") && w->reply.epoch == epoch &&
                  world_restarts(w) == restarts);
    for (uint32_t i = 0; i < 4; i++)
        EXPECT(w, world_count(w, i, "newer") + world_count(w, i, "final") == 2 * WORLD_CHANNELS &&
                      world_count(w, i, "test") == 0);
}

bool sim_restored_copy_meets_original(bool trace)
{
    return world_tell(restored_copy_meets_original, 24, trace);
}
