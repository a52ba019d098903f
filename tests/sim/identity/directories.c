/* tests/sim/identity/directories.c: starts with empty, wrong and old directories (K2, K3, K5). */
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

/* After a power cut one voter's clock is two hours ahead. After the next, two hours have passed. */
static void wrong_clock(struct world *w)
{
    start_trio(w, "first");
    if (world_draw(w, 2)) { /* n3 stops long before the others */
        world_crash(w, "2");
        world_run(w, 3 * 60000);
    }
    EXPECT(w, world_publish_all(w, 0, "m"));
    world_crash(w, "012");
    uint32_t wrong = world_draw(w, 3), late = world_draw(w, 4);
    w->hosts[wrong].wall_ahead_ms = 2 * WORLD_TTL_MS;
    for (uint32_t i = 0; i < 3; i++)
        if (i != late) world_start(w, i, w->hosts[i].file);
    world_run(w, 5000);
    if (late < 3) world_start(w, late, w->hosts[late].file);
    EXPECT(w, world_until_ready(w, "012", 10000));
    world_run(w, 150000); /* keys last twice as long */
    for (uint32_t i = 0; i < 3; i++)
        EXPECT(w, world_count(w, i, "m") == WORLD_CHANNELS);
    for (uint32_t c = 0; c < WORLD_CHANNELS; c++)
        EXPECT(w, world_publish(w, wrong, c, "m") && w->reply.duplicate);

    world_crash(w, "012");
    for (uint32_t i = 0; i < 3; i++)
        w->hosts[i].wall_ahead_ms += 2 * WORLD_TTL_MS;
    world_restart(w, "0"); /* a start alone must not forget the downtime */
    world_run(w, 3000);
    world_restart(w, "012");
    for (uint32_t i = 0; i < 3; i++)
        EXPECT(w, world_until_ready(w, (char[]){(char)('0' + i), '\0'}, 10000) &&
                      world_count(w, i, "m") == 0);
}

bool sim_wrong_clock(bool trace)
{
    return world_tell(wrong_clock, 12, trace);
}

enum { SHORT_TTL_MS = 20000 };

/* Voters whose messages soon expire, with wall clocks that an operator can set back. */
static void start_short_lived(struct world *w, const char *voters, uint32_t directories)
{
    static const struct store_namespace ns = {
        .name = "", .history_size = 1000, .history_ttl_ms = SHORT_TTL_MS};
    static const char *const names[] = {"n1", "n2", "n3", "n4", "n5"};
    struct host_file file = {
        .voters = voters, .join = "012", .namespaces = &ns, .namespace_count = 1};
    for (uint32_t i = 0; i < strlen(voters); i++) {
        file.name = names[i];
        file.directory = i < directories;
        w->hosts[i].wall_ahead_ms = WORLD_TTL_MS;
        world_start(w, i, file);
    }
    EXPECT(w, world_until_ready(w, "012", 10000) && world_publish_all(w, 0, "old"));
    world_run(w, 3000);
}

static void set_clocks_back(struct world *w)
{
    for (uint32_t i = 0; i < HOSTS; i++)
        w->hosts[i].wall_ahead_ms = 0;
}

/* Two of five voters have files, so the next start is a new era. One of them has outlived the
 * other, and has seen the messages expire. */
static void expired_before_era(struct world *w)
{
    start_short_lived(w, "12345", 2);
    world_crash(w, "0234");
    world_run(w, 2 * SHORT_TTL_MS);
    world_stop(w, 1);
    set_clocks_back(w);
    world_restart(w, "01234");
    EXPECT(w, world_until_ready(w, "01234", 30000));
    for (uint32_t i = 0; i < 5; i++)
        EXPECT(w, world_report(w, i).ready && world_count(w, i, "old") == 0);
}

bool sim_expired_before_era(bool trace)
{
    return world_tell(expired_before_era, 6, trace);
}

/* Publishes to each channel, and lets no time pass. */
static void submit_all(struct world *w, uint32_t host, const char *text)
{
    for (uint32_t c = 0; c < WORLD_CHANNELS; c++) {
        struct node_event ev = {.type = NODE_EV_SUBMIT,
                                .submit = {.cookie = NODE_COOKIE_NONE,
                                           .channel = dun_slice(&"abcdefgh"[c], 1),
                                           .key = dun_slice_str(text),
                                           .data = dun_slice_str(text)}};
        EXPECT(w, world_event(w, host, ev));
    }
}

/* The groups idle ahead of the wall clocks, for as long as turning back by more than the TTL takes.
 * Then a primary dies after it has sent its next message, but before it has sent its clock again. */
static void idle_clock_ahead(struct world *w)
{
    start_short_lived(w, "123", 0);
    set_clocks_back(w);
    world_run(w, 70 * SHORT_TTL_MS);
    submit_all(w, 0, "new");
    world_crash(w, "0");
    EXPECT(w, world_until_ready(w, "12", 10000) && world_publish_all(w, 1, "new"));
    world_run(w, 2000);
    EXPECT(w, world_count(w, 1, "new") == WORLD_CHANNELS);
}

bool sim_idle_clock_ahead(bool trace)
{
    return world_tell(idle_clock_ahead, 2, trace);
}

/* n3 outlives the others, who start again without it. So its clock is ahead of the group's, and it
 * lacks the new messages. It is cut off, and may be stopped. */
static void outlive_and_miss(struct world *w)
{
    start_short_lived(w, "123", 3);
    world_crash(w, "01");
    world_run(w, 2 * SHORT_TTL_MS);
    if (world_draw(w, 2)) world_stop(w, 2);
    world_cut(w, "2", "01", true);
    set_clocks_back(w);
    world_restart(w, "01");
    EXPECT(w, world_until_ready(w, "01", 10000) && world_publish_all(w, 0, "new"));
}

static void expect_new_messages(struct world *w)
{
    EXPECT(w, world_until_ready(w, "012", 10000));
    world_run(w, 2000);
    for (uint32_t i = 0; i < 3; i++)
        EXPECT(w, world_count(w, i, "new") == WORLD_CHANNELS);
}

/* At first, n3 reaches only one of the others. */
static void later_clock_returns(struct world *w)
{
    outlive_and_miss(w);
    world_cut(w, "2", "1", false);
    if (w->hosts[2].node == NULL) world_restart(w, "2");
    world_run(w, 3000);
    world_cut(w, "2", "0", false);
    expect_new_messages(w);
}

bool sim_later_clock_returns(bool trace)
{
    return world_tell(later_clock_returns, 6, trace);
}

/* The files of idle groups have an old time, from which the others start again. Before that, n1 has
 * dated entries that nobody else gets. */
static void later_entry_is_cut(struct world *w)
{
    start_short_lived(w, "123", 3);
    world_run(w, 3 * SHORT_TTL_MS);
    world_cut(w, "0", "12", true);
    submit_all(w, 0, "lost");
    world_crash(w, "12");
    set_clocks_back(w);
    world_restart(w, "12");
    EXPECT(w, world_until_ready(w, "12", 10000) && world_publish_all(w, 1, "new"));
    world_cut(w, "0", "12", false);
    expect_new_messages(w);
}

bool sim_later_entry_is_cut(bool trace)
{
    return world_tell(later_entry_is_cut, 8, trace);
}

/* The others start once more, one or both at first. So no clock of theirs has run on. */
static void later_clock_at_start(struct world *w)
{
    outlive_and_miss(w);
    world_crash(w, "01");
    world_cut(w, "2", "01", false);
    if (w->hosts[2].node == NULL) world_restart(w, "2");
    world_restart(w, world_draw(w, 2) ? "01" : "1");
    world_run(w, 3000);
    if (w->hosts[0].node == NULL) world_restart(w, "0");
    expect_new_messages(w);
}

bool sim_later_clock_at_start(bool trace)
{
    return world_tell(later_clock_at_start, 12, trace);
}

/* As above, but n2's wall clock is corrected, and n3's was right all along. So a majority confirms
 * the downtime that the group had left out, which the new messages have not lived through. */
static void downtime_comes_late(struct world *w)
{
    outlive_and_miss(w);
    world_crash(w, "012");
    world_cut(w, "2", "01", false);
    w->hosts[1].wall_ahead_ms = w->hosts[2].wall_ahead_ms = WORLD_TTL_MS;
    world_restart(w, "012");
    EXPECT(w, world_until_ready(w, "012", 10000));
    world_run(w, 2000);
    EXPECT_NAMED(w, "downtime_comes_late", world_count(w, 0, "new") == WORLD_CHANNELS);
}

bool sim_downtime_comes_late(bool trace)
{
    return world_tell(downtime_comes_late, 4, trace);
}

/* n3 has no files, and its wall clock has long been ahead. That of n1 jumps in a power cut. */
static void empty_voter_confirms(struct world *w)
{
    start_short_lived(w, "123", 2);
    w->hosts[2].wall_ahead_ms += WORLD_TTL_MS;
    EXPECT(w, world_publish_all(w, 0, "new"));
    world_crash(w, "012");
    w->hosts[0].wall_ahead_ms += WORLD_TTL_MS;
    world_restart(w, "012");
    EXPECT(w, world_until_ready(w, "012", 10000));
    world_run(w, 2000);
    EXPECT_NAMED(w, "empty_voter_confirms", world_count(w, 1, "new") == WORLD_CHANNELS);
}

bool sim_empty_voter_confirms(bool trace)
{
    return world_tell(empty_voter_confirms, 4, trace);
}

/* n3 is frozen while it outlives the others. Later, it reaches both at once. */
static void later_clock_trims(struct world *w)
{
    start_short_lived(w, "123", 3);
    world_crash(w, "01");
    w->hosts[2].frozen = true;
    world_run(w, 2 * SHORT_TTL_MS);
    w->hosts[2].frozen = false;
    world_cut(w, "2", "01", true);
    submit_all(w, 2, "lost");
    set_clocks_back(w);
    world_restart(w, "01");
    EXPECT(w, world_until_ready(w, "01", 10000) && world_publish_all(w, 0, "new"));
    world_cut(w, "2", "01", false);
    EXPECT(w, world_until_ready(w, "012", 10000));
    world_run(w, 2000);
    EXPECT_NAMED(w, "later_clock_trims", world_count(w, 2, "new") == WORLD_CHANNELS);
}

bool sim_later_clock_trims(bool trace)
{
    return world_tell(later_clock_trims, 100, trace);
}
