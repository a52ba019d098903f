/* tests/sim/identity/foundings.c: how a cluster begins, and how a second one must not (C5, C6). */
#include "cluster/roster.h"
#include "tests/sim/identity/stories.h"
#include "tests/sim/identity/world.h"

static const struct host_file trio = {.voters = "123", .join = "012"};

/* The first of the hosts below @count that has a cluster id. */
static uint32_t until_founded(struct world *w, uint32_t count)
{
    for (uint64_t end_ms = w->now_ms + 10000; !w->failed; world_run(w, 1)) {
        for (uint32_t i = 0; i < count; i++)
            if (!dun_id_is_none(world_status(w, i).identity.id)) return i;
        EXPECT(w, w->now_ms < end_ms);
    }
    return 0;
}

static void founder_dies(struct world *w)
{
    static const char *const others[] = {"123", "023", "013", "012"};
    struct host_file file = {.voters_wanted = 3, .join = "0123", .directory = world_draw(w, 2)};
    world_start_voters(w, "0123", file);
    EXPECT(w, !file.directory || world_init(w, world_draw(w, 4)));
    uint32_t victim = (until_founded(w, 4) + world_draw(w, 2) * world_draw(w, 4)) % 4;
    world_run(w, world_draw(w, 3 * (uint32_t)w->delay_ms_max));
    world_crash(w, (char[]){(char)('0' + victim), '\0'});
    EXPECT(w, world_until_ready(w, others[victim], 40000) && world_same_cluster(w, others[victim]));
    world_restart(w, (char[]){(char)('0' + victim), '\0'});
    EXPECT(w, world_until_ready(w, "0123", 20000) && world_same_cluster(w, "0123"));
}

bool sim_founder_dies(bool trace)
{
    return world_tell(founder_dies, 40, trace);
}

/* The founder is cut off, alone or with a second founder, before the others have heard of its
 * cluster. */
static void founder_cut_off(struct world *w)
{
    struct host_file file = {.voters_wanted = 3, .join = "01234", .directory = world_draw(w, 2)};
    world_start_voters(w, "01234", file);
    EXPECT(w, !file.directory || world_init(w, world_draw(w, 5)));
    uint32_t founder = until_founded(w, 5), second = founder;
    struct node_group first;
    node_group(w->hosts[founder].node, 0, &first);
    for (uint32_t tries = world_draw(w, 4) == 0 ? 0 : 100; tries > 0 && second == founder; tries--)
        second = (uint32_t)(first.roster->names[world_draw(w, 3)][1] - '1');
    char cut[3] = {(char)('0' + founder), (char)('0' + second)}, others[5] = "";
    for (uint32_t i = 0; i < 5; i++)
        if (i != founder && i != second) others[strlen(others)] = (char)('0' + i);
    world_cut(w, cut, others, true);
    for (struct world_packet *k = w->packets; k < w->packets + w->packet_count; k++)
        if (k->from == founder && k->to != second) k->to = HOSTS - 1;
    EXPECT(w, world_until_ready(w, others, 40000) &&
                  world_publish_all(w, (uint32_t)(others[0] - '0'), "m"));
    if (file.directory && world_draw(w, 2)) world_restart(w, cut);
    EXPECT(w, !world_until_ready(w, cut + 1, 5000) && !world_publish(w, founder, 0, "apart"));
    world_cut(w, cut, others, false);
    EXPECT(w, world_until_ready(w, "01234", 40000) && world_same_cluster(w, "01234"));
    EXPECT(w, world_publish_all(w, founder, "last"));
}

bool sim_founder_cut_off(bool trace)
{
    return world_tell(founder_cut_off, 24, trace);
}

/* The same cut comes a little later, when some of the others have seen the cluster. */
static void founders_cut_off_later(struct world *w)
{
    world_start_voters(w, "01234", (struct host_file){.voters_wanted = 3, .join = "01234"});
    uint32_t founder = until_founded(w, 5), second = founder, third = 0;
    struct node_group first;
    node_group(w->hosts[founder].node, 0, &first);
    for (uint32_t k = 0; k < 3; k++) {
        uint32_t host = (uint32_t)(first.roster->names[k][1] - '1');
        if (host != founder) *(second == founder ? &second : &third) = host;
    }
    char cut[3] = {(char)('0' + founder), (char)('0' + second)}, others[4] = "";
    for (uint32_t i = 0; i < 5; i++)
        if (i != founder && i != second) others[strlen(others)] = (char)('0' + i);
    world_cut(w, (char[]){(char)('0' + third), '\0'}, "01234", true);
    for (struct world_packet *k = w->packets; k < w->packets + w->packet_count; k++)
        if (k->to == third) k->to = HOSTS - 1;
    for (uint32_t i = 0; i < 5; i++) /* No spare gets a session. */
        if (i != founder && i != second) world_close_port(w, i, true);
    world_run(w, world_draw(w, 1000));
    world_cut(w, cut, others, true);
    world_run(w, 5000);
    world_cut(w, others, others, false);
    for (int i = 0; i < 400; i++, world_run(w, 100))
        EXPECT(w, !world_status(w, founder).ready || !world_status(w, third).ready);
    world_cut(w, cut, others, false);
    EXPECT(w, world_until_ready(w, "01234", 60000) && world_same_cluster(w, "01234"));
}

bool sim_founders_cut_off_later(bool trace)
{
    return world_tell(founders_cut_off_later, 24, trace);
}

/* A first primary's wall clock is far ahead, but it is deposed before the others hear of that. Its
 * files still have that time when all crash, just after a group's first message. */
static void deposed_founder(struct world *w)
{
    static const char *const hosts[] = {"0", "1", "2"};
    uint32_t ahead = world_draw(w, 3), other = (ahead + 1) % 3;
    w->hosts[ahead].wall_ahead_ms = 2 * WORLD_TTL_MS;
    world_start_voters(w, "012",
                       (struct host_file){.voters = "123", .join = "012", .directory = true});
    if (until_founded(w, 3) == ahead) return; /* the cluster begins at its time */
    for (uint32_t i = 0; i < 3; i++)
        w->cut[ahead][i][NODE_REPLICATION] = true;
    world_run(w, 300);
    world_cut(w, hosts[ahead], "012", true);
    world_run(w, 5000);
    world_cut(w, hosts[ahead], "012", false);
    EXPECT(w, world_until_ready(w, "012", 10000));
    EXPECT(w, world_publish(w, other, world_draw(w, WORLD_CHANNELS), "m"));
    world_crash(w, "012");
    world_restart(w, "012");
    EXPECT(w, world_until_ready(w, "012", 10000));
    world_run(w, 2000);
    for (uint32_t i = 0; i < 3; i++)
        EXPECT(w, world_count(w, i, "m") == 1);
}

bool sim_deposed_founder(bool trace)
{
    return world_tell(deposed_founder, 300, trace);
}

static uint64_t era_of(const struct world *w, uint32_t host)
{
    struct node_group g;
    node_group(w->hosts[host].node, 0, &g);
    return g.era;
}

static void hold_back(struct world *w, uint32_t from, uint32_t to)
{
    for (struct world_packet *k = w->packets; k < w->packets + w->packet_count; k++)
        if (k->from == from && k->to == to && k->plane == NODE_REPLICATION)
            k->at_ms = w->now_ms + 2;
    w->last_ms[from][to][NODE_REPLICATION] = w->now_ms + 2;
    world_run(w, 1);
}

/* One vote for the first founding is late, and arrives when both others have voted for a second. */
static void foundings_race(struct world *w)
{
    uint32_t founder = 0;
    for (uint32_t i = 0; i < 3; i++)
        world_start(w, i,
                    (struct host_file){(const char *[]){"n1", "n2", "n3"}[i], .voters = "123",
                                       .join = "012", .directory = w->seed % 2});
    for (; era_of(w, founder) == 0 && !w->failed; founder = (founder + 1) % 3) {
        if (founder == 2) world_run(w, 1);
        EXPECT(w, w->now_ms < 10000);
    }
    uint64_t first = era_of(w, founder);
    uint32_t late = (founder + 1 + world_draw(w, 2)) % 3, other = 3 - founder - late;
    while (era_of(w, other) <= first && !w->failed) {
        hold_back(w, late, founder);
        EXPECT(w, w->now_ms < 20000);
    }
    for (int ms = 0; ms < 200; ms++)
        hold_back(w, other, founder);
    struct dun_id id = world_status(w, founder).identity.id;
    EXPECT(w, id.hi == first);
    EXPECT(w, world_until_ready(w, "012", 20000) && world_same_cluster(w, "012"));
    EXPECT(w, dun_id_equal(id, world_status(w, 0).identity.id) && world_restarts(w) == 0);
    for (uint32_t i = 0; i < 3; i++)
        EXPECT(w, world_status(w, i).reforms == 0);
}

bool sim_foundings_race(bool trace)
{
    return world_tell(foundings_race, 20, trace);
}

/* Three new machines cannot reach the three old ones. */
static void existing(struct world *w)
{
    struct host_file file = {.voters_wanted = 3, .join = "012345", .directory = true};
    world_start_voters(w, "012", file);
    EXPECT(w, world_init(w, 0));
    EXPECT(w, world_until_ready(w, "012", 10000) && world_publish_all(w, 0, "old"));
    world_cut(w, "012", "345", true);
    file = (struct host_file){.join = file.join, .existing = true, .directory = true};
    if (world_draw(w, 2))
        file.voters = "456";
    else
        file.voters_wanted = 3;
    for (uint32_t i = 3; i < 6; i++) {
        file.name = (const char *[]){"n4", "n5", "n6"}[i - 3];
        world_start(w, i, file);
    }
    EXPECT(w, !world_until_ready(w, "3", 20000) &&
                  strstr(world_status(w, 3).reason, "existing") != NULL);
    EXPECT(w, strcmp(world_ask(w, 3, (struct change){.type = CHANGE_INIT}).code,
                     "not_a_candidate") == 0);
    world_cut(w, "012", "345", false);
    EXPECT(w, world_until_ready(w, "012345", 30000) && world_count(w, 5, "old") == WORLD_CHANNELS);
}

bool sim_existing(bool trace)
{
    return world_tell(existing, 6, trace);
}

/* n1 began alone, and its file still says so. It restarts while the others cannot reach it. */
static void single_founder_returns(struct world *w)
{
    world_start(w, 0, (struct host_file){"n1", .voters = "1"});
    world_start(w, 1, (struct host_file){"n2", .join = "0"});
    world_start(w, 2, (struct host_file){"n3", .join = "0"});
    EXPECT(w, world_until_ready(w, "012", 10000) && world_force(w, 0, "123").done);
    EXPECT(w, world_publish_all(w, 0, "old"));
    world_cut(w, "0", "12", true);
    world_restart(w, "0");
    world_run(w, world_draw(w, 5000));
    world_cut(w, "0", "12", false);
    world_run(w, 3000);
    EXPECT(w, world_until_ready(w, "012", 10000) && world_same_cluster(w, "012"));
    EXPECT(w, world_count(w, 0, "old") == WORLD_CHANNELS);
}

bool sim_single_founder_returns(bool trace)
{
    return world_tell(single_founder_returns, 12, trace);
}

/* n2 and n3 were given up, come back, and find each other first. */
static void given_up_returns(struct world *w)
{
    struct host_file file = {.voters = "123", .join = "01234", .directory = true};
    world_start_voters(w, "012", file);
    EXPECT(w, world_until_ready(w, "012", 10000) && world_publish_all(w, 0, "first"));
    world_crash(w, "12");
    world_start(w, 3, (struct host_file){"n4", .join = file.join, .directory = true});
    world_start(w, 4, (struct host_file){"n5", .join = file.join, .directory = true});
    world_run(w, 8000);
    EXPECT(w, world_force(w, 0, "145").done && world_publish_all(w, 0, "later"));
    world_cut(w, "12", "034", true);
    world_restart(w, "12");
    EXPECT(w, world_until_ready(w, "12", 10000) && world_publish_all(w, 1, "apart"));
    world_cut(w, "12", "034", false);
    for (int ms = 0; ms < 30000 && world_status(w, 1).ready; ms++)
        world_run(w, 1);
    EXPECT(w,
           strcmp(world_status(w, 1).code, "later_era") == 0 && !world_publish(w, 1, 0, "fenced"));
    world_run(w, 10000);
    EXPECT(w, world_until_ready(w, "01234", 30000) && world_publish_all(w, 2, "last"));
    for (uint32_t i = 0; i < 5; i++)
        EXPECT(w, world_count(w, i, "later") + world_count(w, i, "last") == 2 * WORLD_CHANNELS);
    EXPECT(w, world_set_aside(w, 1, "apart") && world_set_aside(w, 2, "apart"));
    EXPECT(w, world_restarts(w) == 2);
}

bool sim_given_up_returns(bool trace)
{
    return world_tell(given_up_returns, 8, trace);
}

static void force_beside_living(struct world *w)
{
    world_start_voters(w, "012", trio);
    EXPECT(w, world_until_ready(w, "012", 10000));
    for (uint32_t i = 1; i < 3; i++)
        w->cut[0][i][NODE_REPLICATION] = w->cut[i][0][NODE_REPLICATION] = true;
    world_run(w, 8000);
    EXPECT(w, strcmp(world_force(w, 0, "1").code, "voter_alive") == 0);
    world_crash(w, "12");
    world_run(w, 5000);
    EXPECT(w, world_force(w, 0, "1").done);
}

bool sim_force_beside_living(bool trace)
{
    return world_tell(force_beside_living, 4, trace);
}
