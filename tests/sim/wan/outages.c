/* tests/sim/wan/outages.c: stories in which the edge, its link or its voter fails. */
#include "tests/sim/wan/stories.h"
#include "tests/sim/wan/wan.h"

static const struct wan_link links[] = {{0, 0, 0}, {10, 10, 0}, {0, 0, 300}, {0, 0, 600}};

/* The news takes half a round trip, each side dials in two, and the first response takes one. A
 * publish may have been on its way for half a round trip, or wait for one more. */
static uint64_t move_ms(const struct wan *w)
{
    return 7 * (uint64_t)w->net.link.trip_ms;
}

static void run_until_whole(struct wan *w)
{
    wan_until(w, "ms until the cluster is whole", wan_is_whole, 5000 + 2 * move_ms(w));
}

/* The edge is frozen or cut off: first briefly, and then for longer than voters keep messages. */
static void absence(struct wan *w)
{
    void (*suspend)(struct wan *, uint32_t, bool) = w->seed % 3 == 0 ? wan_cut : wan_freeze;
    wan_begin(w, WAN_PICK(w, links));
    struct wan_channel *bare =
        wan_channel(w, (struct wan_channel){.every_ms = 50, .no_history = true});
    struct wan_channel *skipped =
        wan_channel(w, (struct wan_channel){.every_ms = 50, .skip_history = true});
    struct wan_channel *bare_once = wan_channel(w, (struct wan_channel){.no_history = true});
    struct wan_channel *skipped_once = wan_channel(w, (struct wan_channel){.skip_history = true});
    wan_channel(w, (struct wan_channel){.every_ms = 50});     /* its history saves it */
    wan_channel(w, (struct wan_channel){.no_history = true}); /* it has nothing to lose */
    wan_run(w, 2000);
    w->edge_stays_ready = false;
    suspend(w, WAN_EDGE, true);
    wan_run(w, 1000 + wan_draw(w, 2000));
    suspend(w, WAN_EDGE, false);
    wan_run(w, 10000);

    bare->may_lose = skipped->may_lose = bare_once->may_lose = skipped_once->may_lose = true;
    suspend(w, WAN_EDGE, true);
    wan_run(w, 12000);
    wan_publish(w, bare_once, 1); /* no later message shows that these are missing */
    wan_publish(w, skipped_once, 1);
    wan_run(w, 11000 + wan_draw(w, 2) * 80000);
    suspend(w, WAN_EDGE, false);
    wan_run(w, 5000);
    wan_settle(w, 10000);
    run_until_whole(w);
}

/* The edge misses three times as many messages as a step may visit. Later they all expire. */
static void backlog(struct wan *w)
{
    wan_begin(w, links[0]);
    struct wan_channel *c =
        wan_channel(w, (struct wan_channel){.skip_history = w->seed % 2 == 1, .no_history = true});
    wan_publish(w, c, 1);
    w->edge_stays_ready = false;
    wan_cut(w, WAN_EDGE, true);
    wan_publish(w, c, 3 * WAN_WORK_MAX);
    const struct wan_channel *at_voter =
        wan_channel(w, (struct wan_channel){.every_ms = 20, .unopened = true});
    wan_run(w, 3000);
    wan_cut(w, WAN_EDGE, false);
    wan_run(w, 9000);
    wan_settle(w, 100);
    wan_bound(w, "ms for a publish at a voter", at_voter->delay_ms, 100);
}

/* The voter loses the other two, after the edge has had many outages or has seen each voter crash. */
static void useless_voter(struct wan *w)
{
    wan_begin(w, WAN_PICK(w, links));
    w->edge_stays_ready = false;
    for (uint32_t i = 0; i < 8; i++) {
        if (w->seed % 3 != 2) {
            wan_cut(w, WAN_EDGE, true);
            wan_run(w, 2500 + wan_draw(w, 1000));
            wan_cut(w, WAN_EDGE, false);
        } else {
            run_until_whole(w);
            uint32_t voter = wan_voter(w);
            wan_kill(w, voter);
            wan_run(w, 500);
            wan_start(w, voter);
        }
        wan_run(w, 2000);
    }
    run_until_whole(w);
    wan_run(w, 2000);
    uint32_t voter = wan_voter(w);
    const struct wan_channel *c =
        wan_channel(w, (struct wan_channel){.host = (voter + 1) % WAN_VOTERS, .every_ms = 100});
    wan_run(w, 1000);
    wan_cut(w, voter, true);
    wan_run(w, 6000);
    wan_settle(w, 5000);
    wan_bound(w, "ms for a message", c->delay_ms, 5000 + move_ms(w) / 2);
}

/* The edge's voter is stopped and started again, each time as soon as the cluster is whole. */
static void rolling_restart(struct wan *w)
{
    wan_begin(w, WAN_PICK(w, links));
    const struct wan_channel *c = wan_channel(
        w, (struct wan_channel){.host = WAN_EDGE, .every_ms = w->net.link.trip_ms == 0 ? 2 : 20});
    wan_channel(w, (struct wan_channel){.host = WAN_EDGE, .every_ms = 300, .skip_history = true});
    wan_channel(w, (struct wan_channel){.host = WAN_EDGE, .every_ms = 300, .no_history = true});
    wan_open_idle(w, 0, 10);
    wan_run(w, 1000);
    for (uint32_t i = 0; i < 9; i++) {
        uint32_t voter = wan_voter(w);
        wan_stop(w, voter);
        wan_run(w, 300 + wan_draw(w, 200) + move_ms(w));
        wan_start(w, voter);
        run_until_whole(w);
    }
    wan_settle(w, 5000);
    wan_bound(w, "ms for a publish", c->delay_ms, 50 + move_ms(w));
}

/* The voter is killed, and later the next one falls silent. */
static void failover(struct wan *w)
{
    static const struct wan_link usual[] = {{0, 0, 0}, {10, 10, 0}, {0, 0, 300}};
    wan_begin(w, WAN_PICK(w, usual));
    struct wan_channel *c =
        wan_channel(w, (struct wan_channel){.host = WAN_EDGE, .every_ms = 20, .no_history = true});
    wan_channel(w, (struct wan_channel){.host = WAN_EDGE, .every_ms = 200, .skip_history = true});
    wan_run(w, 2000);
    uint32_t voter = wan_voter(w);
    wan_kill(w, voter);
    wan_run(w, 6000);
    wan_bound(w, "ms for a publish at a kill", c->delay_ms, 200 + move_ms(w));
    wan_start(w, voter);
    wan_run(w, 30000); /* the edge returns to that voter */
    wan_freeze(w, wan_voter(w), true);
    wan_run(w, 6000);
    wan_settle(w, 5000);
    wan_bound(w, "ms for a publish at a silence", c->delay_ms, 2000 + move_ms(w));
}

/* A firewall forgets the connections of the edge, of its voter or of all. Later a voter stops. */
static void firewall(struct wan *w)
{
    wan_begin(w, WAN_PICK(w, links));
    uint32_t voter = wan_voter(w), behind[] = {WAN_EDGE, voter, WAN_HOSTS};
    w->edge_stays_ready = false;
    w->voters_disturbed = WAN_PICK(w, behind) != WAN_EDGE;
    for (uint32_t i = 0; i < WAN_HOSTS; i++)
        if (WAN_PICK(w, behind) == i || WAN_PICK(w, behind) == WAN_HOSTS)
            wan_net_forget(&w->net, i);
    wan_run(w, 4000);
    for (uint32_t i = 0; i < WAN_VOTERS; i++) /* they do not wait for the kernel's timeout */
        wan_bound(w, "voters out of contact", WAN_VOTERS - wan_status(w, i).voters_heard, 0);
    run_until_whole(w);
    wan_run(w, 10000); /* gossip notices a dead connection only when it uses that */
    w->edge_stays_ready = true;
    wan_channel(w, (struct wan_channel){.host = WAN_EDGE, .every_ms = 50});
    wan_run(w, 1000);
    wan_stop(w, wan_draw(w, WAN_VOTERS));
    wan_run(w, 3000);
    wan_settle(w, 5000);
}

/* The voter of an edge with many idle channels is killed. */
static void many_channels(struct wan *w)
{
    enum { HALF = 3 * WAN_WORK_MAX / 2 };
    static const struct wan_link near[] = {{10, 10, 0}, {0, 0, 0}};
    wan_begin(w, WAN_PICK(w, near));
    uint32_t voter = wan_voter(w), other = (voter + 1) % WAN_VOTERS;
    wan_open_idle(w, 0, HALF);
    struct wan_channel *busy = wan_channel(w, (struct wan_channel){.host = other, .every_ms = 20});
    struct wan_channel *own =
        wan_channel(w, (struct wan_channel){.host = WAN_EDGE, .every_ms = 20});
    struct wan_channel *woken = wan_channel(w, (struct wan_channel){.host = WAN_EDGE});
    struct wan_channel *late =
        wan_channel(w, (struct wan_channel){.host = other, .no_history = true});
    wan_open_idle(w, HALF, HALF);
    wan_run(w, 1000);
    busy->delay_ms = own->delay_ms = 0;
    wan_kill(w, voter);
    wan_publish(w, woken, 1);
    wan_publish(w, late, 1); /* it may wait for its batch, but must not be lost */
    wan_run(w, 6000);
    wan_settle(w, 1000);
    uint64_t ms_max = 200;
    wan_bound(w, "ms for a message of a busy channel", busy->delay_ms, ms_max);
    wan_bound(w, "ms for a publish", own->delay_ms, ms_max);
    wan_bound(w, "ms for a publish to an idle channel", woken->delay_ms, ms_max);
    w->edge_stays_ready = false;
    wan_kill(w, WAN_EDGE); /* its voter must not drop all cursors in one step */
    wan_run(w, 15000);
}

bool sim_wan_absence(bool trace)
{
    return wan_tell(absence, 6, trace);
}

bool sim_wan_backlog(bool trace)
{
    return wan_tell(backlog, 2, trace);
}

bool sim_wan_useless_voter(bool trace)
{
    return wan_tell(useless_voter, 5, trace);
}

bool sim_wan_rolling_restart(bool trace)
{
    return wan_tell(rolling_restart, 6, trace);
}

bool sim_wan_failover(bool trace)
{
    return wan_tell(failover, 3, trace);
}

bool sim_wan_many_channels(bool trace)
{
    return wan_tell(many_channels, 2, trace);
}

bool sim_wan_firewall(bool trace)
{
    return wan_tell(firewall, 6, trace);
}
