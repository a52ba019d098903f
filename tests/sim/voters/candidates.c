/* tests/sim/voters/candidates.c: voters that look after themselves. Host 0 runs n0, and so on. */
#include "tests/sim/identity/world.h"
#include "tests/sim/voters/stories.h"

enum { REPLACE_AFTER_MS = 6000, CHANGE_MS = 4000 };

/* Its zone is a, b or c, by its host. */
static void start_candidate(struct world *w, uint32_t host, bool directory)
{
    bool is_first =
        w->hosts[host].boot == 0 && host < 3; /* Most join addresses of a founder must answer. */
    static const char *const names[] = {"n0", "n1", "n2", "n3", "n4", "n5", "n6", "n7", "n8", "n9"};
    static const char *const zones[] = {"a", "b", "c"};
    world_start(w, host,
                (struct host_file){names[host], .join = is_first ? "012" : "0123456789",
                                   .voters_wanted = 3, .directory = directory,
                                   .zone = zones[host % 3], .replace_after_ms = REPLACE_AFTER_MS});
}

#define ONLY(host) ((char[]){(char)('0' + (host)), '\0'})

static void start_group(struct world *w, uint32_t count, bool directories)
{
    for (uint32_t i = 0; i < count; i++) {
        start_candidate(w, i, directories);
        w->hosts[i].file.join = "0123456789";
        if (i == 2 && directories) EXPECT(w, world_init(w, i));
        if (i >= 2) EXPECT(w, world_until_ready(w, i == 2 ? "012" : ONLY(i), 15000));
    }
    world_run(w, 1000);
}

static void group_refresh(struct world *w)
{
    uint32_t count = 3 + world_draw(w, 3);
    bool directories = world_draw(w, 2), starts_first = world_draw(w, 2);
    start_group(w, count + starts_first, directories);
    EXPECT(w, world_publish_all(w, 0, "kept"));
    uint64_t epoch = w->reply.epoch;
    for (uint32_t old = 0, next = count + starts_first; next < HOSTS && !w->failed; old++, next++) {
        bool clean = world_draw(w, 2);
        if (clean)
            world_stop(w, old);
        else
            world_crash(w, ONLY(old));
        start_candidate(w, next, directories);
        EXPECT(w, world_until_ready(w, ONLY(next),
                                    CHANGE_MS +
                                        (clean && !directories ? 0 : REPLACE_AFTER_MS + 2000)));
    }
    if (w->failed) return;
    EXPECT(w, world_publish_all(w, HOSTS - 1, "last") && w->reply.epoch == epoch);
    for (uint32_t i = 0; i < HOSTS; i++)
        if (w->hosts[i].node != NULL && world_status(w, i).voter && !world_status(w, i).edge.cached)
            EXPECT(w, world_count(w, i, "kept") == WORLD_CHANNELS);
}

bool sim_group_refresh(bool trace)
{
    return world_tell(group_refresh, 12, trace);
}

static void broken_zone(struct world *w)
{
    start_group(w, HOSTS, false);
    for (uint32_t host = 3; host < HOSTS; host += 3)
        world_close_port(w, host, true);
    world_stop(w, 0);
    EXPECT(w, world_until_voters(w, 1, "124", 2 * 9000 + CHANGE_MS)); /* only two get a turn */
}

static void broken_spare(struct world *w)
{
    start_group(w, 5, world_draw(w, 2));
    world_close_port(w, 3, true); /* the first choice, by its zone and by its name */
    world_crash(w, "0");
    EXPECT(w, world_until_voters(w, 1, "124", REPLACE_AFTER_MS + 10000 + CHANGE_MS));
}

bool sim_broken_spare(bool trace)
{
    return world_tell(broken_spare, 4, trace) && world_tell(broken_zone, 1, trace);
}

static void change_by_hand(struct world *w, const char *voters)
{
    EXPECT(w, world_ask(w, 0, (struct change){.names = world_names(voters)}).code[0] == '\0');
    world_run(w, 3ULL * REPLACE_AFTER_MS);
    EXPECT(w, world_until_voters(w, 0, voters, 10));
}

static void zone_returns(struct world *w)
{
    start_group(w, 4, world_draw(w, 2));
    world_cut(w, "2", "013", true);
    if (world_draw(w, 2)) world_crash(w, "2");
    EXPECT(w, world_until_voters(w, 0, "013", REPLACE_AFTER_MS + 2 * CHANGE_MS));
    world_cut(w, "2", "013", false);
    if (w->hosts[2].node == NULL) world_restart(w, "2");
    EXPECT(w, world_until_voters(w, 0, "012", REPLACE_AFTER_MS + 15000));
    change_by_hand(w, "013");
}

bool sim_zone_returns(bool trace)
{
    return world_tell(zone_returns, 6, trace);
}

static void roll_out_count(struct world *w, uint32_t count)
{
    for (uint32_t i = 0; i < 5; i++) {
        w->hosts[i].file.voters_wanted = count;
        world_restart(w, ONLY(i));
        EXPECT(w, world_until_ready(w, "01234", 10000));
        world_run(w, 500);
    }
}

static void new_count(struct world *w)
{
    start_group(w, 5, world_draw(w, 2));
    roll_out_count(w, 5);
    EXPECT(w, world_until_voters(w, 0, "01234", REPLACE_AFTER_MS + CHANGE_MS));
    roll_out_count(w, 3);
    EXPECT(w, world_until_voters(w, 0, "012", REPLACE_AFTER_MS + CHANGE_MS));
    roll_out_count(w, 7); /* there are too few candidates yet */
    change_by_hand(w, "013");
    start_candidate(w, 5, true);
    start_candidate(w, 6, true);
    EXPECT(w, world_until_voters(w, 0, "0123456", REPLACE_AFTER_MS + 2 * CHANGE_MS));
    change_by_hand(w, "01234");
}

bool sim_new_count(bool trace)
{
    return world_tell(new_count, 4, trace);
}

static void weak_candidate(struct world *w)
{
    start_group(w, 3, true);
    world_stop(w, 0);
    start_candidate(w, 3, false);
    world_run(w, 3ULL * REPLACE_AFTER_MS);
    struct node_status s = world_status(w, 3);
    EXPECT(w, strcmp(s.code, "seat_open") == 0 && strstr(s.reason, "store.dir") != NULL);
    start_candidate(w, 4, true);
    EXPECT(w, world_until_voters(w, 1, "124", CHANGE_MS) && world_until_ready(w, "34", CHANGE_MS));
}

bool sim_weak_candidate(bool trace)
{
    return world_tell(weak_candidate, 2, trace);
}

static void dismissed_voter(struct world *w)
{
    start_group(w, 4, false);
    change_by_hand(w, "013");
    world_stop(w, 1);
    EXPECT(w, !world_until_voters(w, 0, "023", REPLACE_AFTER_MS - 1000));
    EXPECT(w, world_until_voters(w, 0, "023", 2ULL * CHANGE_MS));
}

bool sim_dismissed_voter(bool trace)
{
    return world_tell(dismissed_voter, 2, trace);
}

/* n3 is in the zone that n0 leaves, so only its reservation speaks against it. */
static void reserved_spare(struct world *w)
{
    start_group(w, 5, false);
    world_reserve_stop(w, 3);
    world_run(w, 500);
    world_stop(w, 0);
    EXPECT(w, world_until_voters(w, 1, "124", CHANGE_MS));
}

bool sim_reserved_spare(bool trace)
{
    return world_tell(reserved_spare, 2, trace);
}

/* The balancer sends clients to the new machine, and the old one is stopped in the same moment. */
static void stop_at_first_ready(struct world *w)
{
    start_group(w, 3, true);
    start_candidate(w, 3, true);
    for (uint32_t ms = 0; ms < CHANGE_MS && !world_report(w, 3).ready; ms++)
        world_run(w, 1);
    world_stop(w, 0);
    EXPECT(w, world_report(w, 3).ready);
}

bool sim_stop_at_first_ready(bool trace)
{
    return world_tell(stop_at_first_ready, 6, trace);
}
