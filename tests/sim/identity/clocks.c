/* tests/sim/identity/clocks.c: outages, and wall clocks that are wrong (K5). */
#include "tests/sim/identity/stories.h"
#include "tests/sim/identity/world.h"

static const struct host_file trio = {.voters = "123", .join = "012", .directory = true};

static void start_trio(struct world *w, const char *text)
{
    world_start_voters(w, "012", trio);
    EXPECT(w, world_until_ready(w, "012", 10000) && world_publish_all(w, 0, text));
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
