/* tests/sim/voters/primaries.c: one voter leads all groups, and hands all of them to one successor. */
#include "base/assert.h"
#include "tests/sim/identity/world.h"
#include "tests/sim/voters/stories.h"

#include <stdio.h>

enum { SETTLE_MS = 8000, STEP_MS = 4, NOBODY = HOSTS };
enum cause { KILL, SILENCE, STOP, STOP_UNDER_LOAD, SLOW_DISK, LITTLE_MEMORY, REMOVAL, CAUSES };

static const char *const each[] = {"0", "1", "2", "3", "4"};

static const char *start_voters(struct world *w, bool together, bool directory)
{
    bool five = world_draw(w, 3) == 0;
    const char *hosts = five ? "01234" : "012";
    world_start_voters(w, hosts,
                       (struct host_file){.voters = five ? "12345" : "123",
                                          .join = hosts,
                                          .directory = directory,
                                          .together = together,
                                          .max_inflight = 16});
    EXPECT(w, world_until_ready(w, hosts, 15000));
    world_run(w, SETTLE_MS);
    return hosts;
}

static uint32_t find_leader(const struct world *w)
{
    for (uint32_t host = 0; host < HOSTS; host++)
        if (w->hosts[host].node != NULL && world_status(w, host).groups_primary == WORLD_GROUPS)
            return host;
    return NOBODY;
}

/* It does so for longer than a group waits between two handovers. */
static bool rests(struct world *w)
{
    uint64_t changes = world_status(w, 0).view_changes;
    world_run(w, 70000);
    return world_status(w, 0).view_changes == changes;
}

static void publish_until_settled(struct world *w, uint32_t voters)
{
    for (uint64_t end_ms = w->now_ms + SETTLE_MS; w->now_ms < end_ms && !w->failed;) {
        char text[24];
        (void)snprintf(text, sizeof text, "%llu", (unsigned long long)w->now_ms);
        EXPECT(w, world_publish_all(w, world_draw(w, voters), text));
        EXPECT(w, world_count(w, world_draw(w, voters), text) == WORLD_CHANNELS);
    }
}

static void switch_live(struct world *w)
{
    const char *hosts = start_voters(w, false, world_draw(w, 2) == 0);
    uint32_t count = (uint32_t)strlen(hosts);
    for (uint32_t way = 0; way < 2; way++)
        for (uint32_t i = 0, first = world_draw(w, count); i < count && !w->failed; i++) {
            uint32_t host = (first + i) % count;
            w->hosts[host].file.together = way == 0;
            world_reload(w, host);
            publish_until_settled(w, count);
            EXPECT(w, (find_leader(w) != NOBODY) == (way == 0 && i == count - 1));
            EXPECT(w, rests(w));
        }
}

bool sim_primaries_switch_live(bool trace)
{
    return world_tell(switch_live, 6, trace);
}

static void unfit(struct world *w, const char *hosts, uint32_t leader, enum cause cause)
{
    struct change removal = {.remove = world_names((char[]){(char)('1' + leader), '\0'})};
    switch (cause) {
    case KILL: world_kill(w, each[leader]); return;
    case SILENCE: world_crash(w, each[leader]); return;
    case STOP_UNDER_LOAD:
    case STOP:
        EXPECT(w, world_event(w, leader, (struct node_event){.type = NODE_EV_DRAIN}));
        return;
    case SLOW_DISK:
        w->hosts[leader].slower_ms = 20000;
        EXPECT(w, world_publish_all(w, leader == 0, "needs the disk"));
        return;
    case LITTLE_MEMORY:
        w->hosts[leader].file.max_memory = 1 << 20;
        world_stop(w, leader);
        world_restart(w, each[leader]);
        EXPECT(w, world_until_ready(w, hosts, 15000));
        return;
    case REMOVAL: EXPECT(w, world_ask(w, leader, removal).code[0] == '\0'); return;
    case CAUSES: break;
    }
    DUN_UNREACHABLE();
}

/* Under load, one channel gets more publishes between two heartbeats than may be in flight. */
static void run_step(struct world *w, uint32_t publisher, enum cause cause)
{
    struct node_event ev = {.type = NODE_EV_SUBMIT,
                            .submit = {.cookie = NODE_COOKIE_NONE,
                                       .channel = dun_slice_str("a"),
                                       .data = dun_slice_str("1")}};
    if (cause == STOP_UNDER_LOAD) (void)world_event(w, publisher, ev);
    world_run(w, STEP_MS);
}

static void one_successor(struct world *w)
{
    enum cause cause = w->seed % CAUSES;
    const char *hosts = start_voters(w, true, cause == SLOW_DISK || world_draw(w, 2) == 0);
    uint32_t leader = find_leader(w), have_led = 0;
    EXPECT(w, leader != NOBODY);
    if (w->failed) return;
    for (uint32_t i = 100 + world_draw(w, 100); i > 0; i--)
        run_step(w, leader == 0, cause);
    unfit(w, hosts, leader, cause);
    for (uint32_t ms = 0; ms < SETTLE_MS; ms += STEP_MS) {
        run_step(w, leader == 0, cause);
        for (uint32_t host = 0; hosts[host] != '\0'; host++)
            if (host != leader && world_status(w, host).groups_primary != 0) have_led |= 1U << host;
    }
    uint32_t successor = find_leader(w);
    EXPECT(w, successor != NOBODY && have_led == 1U << successor);
    if (w->failed || cause > SILENCE) return;
    world_restart(w, each[leader]);
    EXPECT(w, world_until_ready(w, hosts, 15000));
    world_run(w, SETTLE_MS);
    EXPECT(w, find_leader(w) == leader && rests(w));
}

bool sim_one_successor(bool trace)
{
    return world_tell(one_successor, 10 * CAUSES, trace);
}
