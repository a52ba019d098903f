/* tests/sim/identity/clocks.c: outages, and wall clocks that are wrong (K5). */
#include "tests/sim/identity/stories.h"
#include "tests/sim/identity/world.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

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
    world_run(w, world_draw(w, 2) ? 5000 : 15000); /* the others may have given up on it */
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

enum { SHORT_TTL_MS = 20000, TEN_MINUTES_MS = 600000 };

/* A new message of each channel has the time of day at @host, whose wall clock is right. */
static void expect_right_time(struct world *w, uint32_t host)
{
    for (uint32_t c = 0; c < WORLD_CHANNELS; c++) {
        char text[32];
        (void)snprintf(text, sizeof text, "at %" PRIu64, w->now_ms);
        EXPECT(w, world_publish(w, host, c, text));
        EXPECT(w, llabs(world_age_ms(w, host, c)) < 2000);
    }
}

/* Voters whose messages soon expire, with wall clocks that an operator can set back. */
static void start_short_lived(struct world *w, const char *voters, uint32_t directories)
{
    static const struct store_namespace ns[] = {
        {.name = "", .history_size = 1000, .history_ttl_ms = SHORT_TTL_MS},
        {.name = "@t", .history_size = 1, .history_ttl_ms = SHORT_TTL_MS}};
    static const char *const names[] = {"n1", "n2", "n3", "n4", "n5"};
    struct host_file file = {
        .voters = voters, .join = "012", .namespaces = ns, .namespace_count = DUN_COUNT(ns)};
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

/* All wall clocks are set back while the groups idle. Then a primary dies after it has sent its next
 * message, but before it has sent its clock again. */
static void idle_clock_ahead(struct world *w)
{
    start_short_lived(w, "123", 0);
    set_clocks_back(w);
    world_run(w, 2 * SHORT_TTL_MS);
    submit_all(w, 0, "new");
    world_crash(w, "0");
    EXPECT(w, world_until_ready(w, "12", 10000) && world_publish_all(w, 1, "new"));
    world_run(w, 2000);
    EXPECT(w, world_count(w, 1, "new") == WORLD_CHANNELS);
    expect_right_time(w, 1);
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

/* At first, n3 reaches only one of the others. A tree keeps its young messages beyond its size. */
static void later_clock_returns(struct world *w)
{
    struct node_event young = {
        .type = NODE_EV_SUBMIT,
        .submit = {.channel = dun_slice_str("@t:a"), .data = dun_slice_str("young")}};
    outlive_and_miss(w);
    EXPECT(w, world_submit(w, 0, young) && world_submit(w, 0, young));
    world_cut(w, "2", "1", false);
    if (w->hosts[2].node == NULL) world_restart(w, "2");
    uint32_t group = store_group_of(young.submit.channel, WORLD_GROUPS);
    for (int ms = 0; ms < 3000; ms++, world_run(w, 1)) /* A refill would soon hide a loss. */
        EXPECT(w, world_count(w, 2, "young") + 1 == store_tree_head(w->hosts[2].store, group));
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
    EXPECT(w, world_count(w, 2, "new") == WORLD_CHANNELS);
}

bool sim_later_clock_trims(bool trace)
{
    return world_tell(later_clock_trims, 100, trace);
}

/* An edge stays with the voter that outlives the others, and so has its later clock. */
static void later_clock_at_edge(struct world *w)
{
    start_short_lived(w, "123", 3);
    struct host_file file = w->hosts[0].file;
    world_start(w, 3,
                (struct host_file){.name = "n4",
                                   .join = "2",
                                   .namespaces = file.namespaces,
                                   .namespace_count = file.namespace_count});
    w->cut[3][0][NODE_REPLICATION] = w->cut[3][1][NODE_REPLICATION] = true;
    EXPECT(w, world_until_ready(w, "3", 15000));
    for (uint32_t c = 0; c < WORLD_CHANNELS; c++)
        world_open_at_edge(w, 3, c);
    world_crash(w, "01");
    world_run(w, 2 * SHORT_TTL_MS + world_draw(w, 200));
    world_cut(w, "2", "01", true);
    set_clocks_back(w);
    world_restart(w, "01");
    EXPECT(w, world_until_ready(w, "01", 10000) && world_publish_all(w, 0, "new"));
    world_cut(w, "2", "01", false);
    EXPECT(w, world_until_ready(w, "0123", 15000));
    world_run(w, 2000);
    for (uint32_t c = 0; c < WORLD_CHANNELS; c++)
        EXPECT(w, world_age_ms(w, 3, c) < SHORT_TTL_MS);
    expect_right_time(w, 3);
}

bool sim_later_clock_at_edge(bool trace)
{
    return world_tell(later_clock_at_edge, 12, trace);
}

/* ---- within the assumption that most wall clocks are right at a stop and at a start ---- */

static void step_clocks(struct world *w, const char *hosts, int64_t by_ms)
{
    for (; *hosts != '\0'; hosts++)
        w->hosts[*hosts - '0'].wall_ahead_ms += (uint64_t)by_ms;
}

/* After an outage, n1 boots with the time at which it stopped, while n3 is absent. So the outage is left
 * out. The clock is corrected, and all restart. */
static void slow_clock_is_corrected(struct world *w)
{
    bool while_running = world_draw(w, 2);
    start_short_lived(w, "123", 3);
    world_crash(w, "012");
    step_clocks(w, "12", TEN_MINUTES_MS);
    world_restart(w, "01");
    EXPECT(w, world_until_ready(w, "01", 15000) && world_publish_all(w, 0, "new"));
    if (while_running) step_clocks(w, "0", TEN_MINUTES_MS);
    world_run(w, 1000);
    if (while_running) expect_right_time(w, 0);
    world_crash(w, "01");
    if (!while_running) step_clocks(w, "0", TEN_MINUTES_MS);
    world_restart(w, "02");
    EXPECT(w, world_until_ready(w, "02", 10000));
    world_restart(w, "1");
    expect_new_messages(w);
    expect_right_time(w, world_draw(w, 3));
}

bool sim_slow_clock_is_corrected(bool trace)
{
    return world_tell(slow_clock_is_corrected, 8, trace);
}

/* NTP steps the clock of a single voter while its groups idle. Then it restarts. */
static void single_clock_steps(struct world *w)
{
    int64_t step_ms = world_draw(w, 2) ? TEN_MINUTES_MS : -TEN_MINUTES_MS;
    w->hosts[0].wall_ahead_ms = TEN_MINUTES_MS;
    world_start(w, 0, (struct host_file){.name = "n1", .voters = "1", .directory = true});
    EXPECT(w, world_until_ready(w, "0", 10000) && world_publish_all(w, 0, "m"));
    world_run(w, 2000);
    step_clocks(w, "0", step_ms);
    world_run(w, 2000);
    world_restart(w, "0");
    EXPECT(w, world_until_ready(w, "0", 10000) && world_count(w, 0, "m") == WORLD_CHANNELS);
    for (uint32_t c = 0; c < WORLD_CHANNELS; c++)
        EXPECT(w, world_publish(w, 0, c, "m") && w->reply.duplicate);
    expect_right_time(w, 0);

    world_crash(w, "0");
    step_clocks(w, "0", WORLD_TTL_MS);
    world_restart(w, "0");
    EXPECT(w, world_until_ready(w, "0", 10000) && world_count(w, 0, "m") == 0);
}

bool sim_single_clock_steps(bool trace)
{
    return world_tell(single_clock_steps, 6, trace);
}

/* All clocks are slow. NTP corrects them after n3 has stopped, so its files have the old lag. */
static void stopped_before_step(struct world *w)
{
    start_trio(w, "m");
    world_run(w, 2000);
    world_crash(w, "2");
    step_clocks(w, "012", 2 * WORLD_TTL_MS);
    EXPECT(w, world_until_ready(w, "01", 15000));
    world_run(w, 5000);
    world_restart(w, "012");
    EXPECT(w, world_until_ready(w, "012", 10000));
    for (uint32_t i = 0; i < 3; i++)
        EXPECT(w, world_count(w, i, "m") == WORLD_CHANNELS);
}

bool sim_stopped_before_step(bool trace)
{
    return world_tell(stopped_before_step, 8, trace);
}

/* One wall clock has always been a day wrong, which may be the founder's. n3 has no files. */
static void one_clock_is_a_day_wrong(struct world *w)
{
    enum { DAY_MS = 24 * WORLD_TTL_MS };
    uint32_t wrong = world_draw(w, 3), right = (wrong + 1) % 3;
    step_clocks(w, "012", DAY_MS);
    w->hosts[wrong].wall_ahead_ms = world_draw(w, 2) * 2 * DAY_MS;
    for (uint32_t i = 0; i < 3; i++)
        world_start(w, i,
                    (struct host_file){.name = (const char *[]){"n1", "n2", "n3"}[i],
                                       .voters = "123",
                                       .join = "012",
                                       .directory = i < 2});
    EXPECT(w, world_until_ready(w, "012", 10000) && world_publish_all(w, 0, "new"));
    expect_right_time(w, right);
    world_run(w, 1000);
    world_restart(w, "012");
    expect_new_messages(w);
    expect_right_time(w, right);
}

bool sim_one_clock_is_a_day_wrong(bool trace)
{
    return world_tell(one_clock_is_a_day_wrong, 24, trace);
}

/* The voters stop one by one, and are down for two hours. One clock may be fast at the stop, or slow at
 * the start. They start within seconds. */
static void outage_counts(struct world *w)
{
    static const char *const hosts[] = {"0", "1", "2"};
    uint32_t wrong = world_draw(w, 3), error = world_draw(w, 3), first = world_draw(w, 3);
    start_trio(w, "m");
    if (error == 1) step_clocks(w, hosts[wrong], 2 * WORLD_TTL_MS);
    for (uint32_t i = 0; i < 3; i++) {
        world_run(w, 3000);
        world_crash(w, hosts[(first + i) % 3]);
    }
    step_clocks(w, "012", 2 * WORLD_TTL_MS);
    if (error != 0) step_clocks(w, hosts[wrong], -2 * WORLD_TTL_MS);
    first = world_draw(w, 3);
    for (uint32_t ms = 0; ms < 10000 && !w->failed; ms++, world_run(w, 1)) {
        if (ms % 3000 == 0 && ms < 9000) world_restart(w, hosts[(first + ms / 3000) % 3]);
        for (uint32_t i = 0; i < 3 && ms % 10 == 0; i++)
            if (w->hosts[i].node != NULL && world_report(w, i).ready)
                EXPECT(w, world_count(w, i, "m") == 0);
    }
    EXPECT(w, world_until_ready(w, "012", 10));
}

bool sim_outage_counts(bool trace)
{
    return world_tell(outage_counts, 30, trace);
}

/* ---- beyond that assumption ---- */

/* Most clocks are set ahead while all voters are down. Messages age by that step, and no more. A voter
 * without files, or one that was absent before, changes nothing. */
static void most_clocks_jump(struct world *w)
{
    enum { STEP_MS = SHORT_TTL_MS / 2 };
    start_short_lived(w, "123", 2 + world_draw(w, 2));
    if (world_draw(w, 2)) world_crash(w, "2");
    EXPECT(w, world_until_ready(w, "01", 10000) && world_publish_all(w, 0, "new"));
    uint64_t published_ms = w->now_ms;
    world_run(w, 500);
    world_crash(w, "012");
    step_clocks(w, (const char *[]){"01", "02", "12", "012"}[world_draw(w, 4)], STEP_MS);
    world_restart(w, "012");
    EXPECT(w, world_until_ready(w, "012", 5000));
    world_run(w, published_ms + SHORT_TTL_MS - STEP_MS - 2000 - w->now_ms);
    for (uint32_t i = 0; i < 3; i++)
        EXPECT(w, world_count(w, i, "new") == WORLD_CHANNELS);
    world_run(w, 4000);
    for (uint32_t i = 0; i < 3; i++)
        EXPECT(w, world_count(w, i, "new") == 0);
}

bool sim_most_clocks_jump(bool trace)
{
    return world_tell(most_clocks_jump, 12, trace);
}
