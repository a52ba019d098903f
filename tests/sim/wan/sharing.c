/* tests/sim/wan/sharing.c: stories in which no peer fails, but the edge's link is narrow or far. */
#include "tests/sim/wan/stories.h"
#include "tests/sim/wan/wan.h"

static const struct wan_link narrow_links[] = {{1, 1, 0}, {10, 10, 0}, {1, 10, 40}, {10, 1, 300}};

static uint32_t bytes_a_second(uint32_t mbit)
{
    return mbit * 125000;
}

/* Clients whose small messages must go on, whatever else the link carries. */
struct bystanders {
    const struct wan_channel *from_voter, *from_edge;
    uint64_t moves;
};

static struct bystanders begin_with_bystanders(struct wan *w, struct wan_link link)
{
    struct bystanders b;
    wan_begin(w, link);
    b.from_voter = wan_channel(w, (struct wan_channel){.every_ms = 200, .no_history = true});
    b.from_edge = wan_channel(w, (struct wan_channel){.every_ms = 200, .host = WAN_EDGE});
    b.moves = wan_status(w, WAN_EDGE).edge.moves;
    wan_run(w, 1000);
    return b;
}

static void check_bystanders(struct wan *w, const struct bystanders *b)
{
    uint64_t ms_max = 1500 + 2 * w->net.link.trip_ms;
    wan_settle(w, 30000);
    wan_bound(w, "ms for a small message", b->from_voter->delay_ms, ms_max);
    wan_bound(w, "ms for a publish at the edge", b->from_edge->delay_ms, ms_max);
    wan_bound(w, "sessions given up", wan_status(w, WAN_EDGE).edge.moves - b->moves, 0);
}

/* One channel gets twice what the link carries, until the voter no longer has what it lacks. */
static void flood(struct wan *w)
{
    struct bystanders b = begin_with_bystanders(w, WAN_PICK(w, narrow_links));
    const struct wan_channel *big =
        wan_channel(w, (struct wan_channel){.every_ms = 20,
                                            .bytes = bytes_a_second(w->net.link.down_mbit) / 25,
                                            .no_history = true,
                                            .skip_history = w->seed % 3 == 0,
                                            .may_lose = true});
    wan_run(w, 24000);
    check_bystanders(w, &b);
    if (big->notices == 0) wan_fail(w, "the flood has lost nothing, so it shows too little");
}

/* A burst takes the link for 8 s, in messages of 10 kB or of the largest size. */
static void burst(struct wan *w)
{
    struct bystanders b = begin_with_bystanders(w, WAN_PICK(w, narrow_links));
    uint32_t mbit = w->net.link.down_mbit;
    wan_publish(w, wan_channel(w, (struct wan_channel){.bytes = 10000}), 100 * mbit);
    wan_run(w, 12000);
    wan_publish(w, wan_channel(w, (struct wan_channel){.bytes = DUN_PAYLOAD_MAX}), mbit);
    wan_run(w, 12000);
    check_bystanders(w, &b);
}

/* Publishes take the link from the edge for 3 s. They are in a group of their own, because a group
 * takes the publishes of a peer in order. */
static void upload(struct wan *w)
{
    struct bystanders b = begin_with_bystanders(w, WAN_PICK(w, narrow_links));
    struct wan_channel large = {
        .host = WAN_EDGE, .bytes = 3 * bytes_a_second(1), .unopened = true, .group = 1};
    wan_publish(w, wan_channel(w, large), w->net.link.up_mbit);
    check_bystanders(w, &b);
}

/* A busy link turns narrow, so the voter's packets wait for seconds, but keep arriving. */
static void squeeze(struct wan *w)
{
    static const struct wan_link links[] = {{20, 20, 0}, {10, 10, 300}, {100, 100, 40}};
    wan_begin(w, WAN_PICK(w, links));
    uint64_t moves = wan_status(w, WAN_EDGE).edge.moves;
    wan_open_idle(w, 0, 2); /* so most channels do not lag */
    struct wan_link wide = w->net.link;
    wan_publish(w, wan_channel(w, (struct wan_channel){.bytes = 50000}), 8 * wide.down_mbit);
    wan_run(w, 2000);
    w->net.link.down_mbit = 1;
    wan_run(w, 6000);
    w->net.link = wide;
    wan_settle(w, 10000);
    wan_bound(w, "sessions given up", wan_status(w, WAN_EDGE).edge.moves - moves, 0);
}

/* Clients resume in a channel each, and their pages take the link for 8 s. */
static void pages(struct wan *w)
{
    enum { CLIENTS = 50 };
    struct bystanders b = begin_with_bystanders(w, WAN_PICK(w, narrow_links));
    struct wan_channel *channels[CLIENTS];
    for (uint32_t i = 0; i < CLIENTS; i++) {
        channels[i] = wan_channel(w, (struct wan_channel){.bytes = 10000, .unopened = true});
        wan_publish(w, channels[i], 2 * w->net.link.down_mbit);
    }
    wan_run(w, 100);
    for (uint32_t i = 0; i < CLIENTS; i++)
        wan_resume(w, channels[i], 0);
    wan_until(w, "ms until all have resumed", wan_has_resumed, 16000);
    check_bystanders(w, &b);
}

/* Clients resume at random positions of one channel. */
static void one_history(struct wan *w)
{
    enum { CLIENTS = 100, MESSAGES = 3000, BYTES = 1000 };
    static const struct wan_link links[] = {{0, 0, 0}, {10, 10, 0}, {0, 0, 300}, {1, 1, 0}};
    struct bystanders b = begin_with_bystanders(w, WAN_PICK(w, links));
    struct wan_channel *c = wan_channel(w, (struct wan_channel){.bytes = BYTES, .unopened = true});
    wan_publish(w, c, MESSAGES);
    wan_run(w, 100);
    uint64_t before = w->net.down_bytes;
    for (uint32_t i = 0; i < CLIENTS; i++) {
        wan_resume(w, c, wan_draw(w, MESSAGES));
        wan_run(w, wan_draw(w, 2));
    }
    wan_until(w, "ms until all have resumed", wan_has_resumed, 60000);
    wan_bound(w, "percent of the history sent",
              (w->net.down_bytes - before) * 100 / MESSAGES / BYTES, 150);
    check_bystanders(w, &b);
}

/* A read barrier and a publish come while their channel is 2 s behind. */
static void barrier(struct wan *w)
{
    wan_begin(w, WAN_PICK(w, narrow_links));
    struct wan_channel *c = wan_channel(w, (struct wan_channel){.bytes = 5000});
    wan_publish(w, c, 50 * w->net.link.down_mbit);
    wan_barrier(w, c);
    c->host = WAN_EDGE;
    wan_publish(w, c, 1);
    wan_settle(w, 5000);
}

static bool edge_is_unready(const struct wan *w)
{
    return !wan_status(w, WAN_EDGE).ready;
}

/* All channels together get four times what the link carries. */
static void lag(struct wan *w)
{
    static const struct wan_link links[] = {{1, 1, 0}, {1, 10, 300}};
    wan_begin(w, WAN_PICK(w, links));
    for (uint32_t i = 0; i < 10; i++)
        wan_channel(w, (struct wan_channel){
                           .every_ms = 100, .bytes = 5000, .no_history = true, .may_lose = true});
    wan_run(w, 2000);
    w->edge_stays_ready = false;
    wan_until(w, "ms until the edge is unready", edge_is_unready, 15000);
    for (uint32_t i = 0; i < 100; i++) {
        wan_run(w, 100);
        if (!edge_is_unready(w)) wan_fail(w, "the edge is ready again while it lags");
    }
    wan_settle(w, 15000);
    wan_until(w, "ms until it is ready again", wan_is_whole, 5000);
}

/* An edge starts in another continent, and gets 8 Mbit/s. */
static void far(struct wan *w)
{
    static const struct wan_link links[] = {{0, 0, 300}, {0, 0, 600}, {10, 10, 600}};
    struct bystanders b = begin_with_bystanders(w, WAN_PICK(w, links));
    wan_run(w, 25000);
    wan_bound(w, "ms for a publish on the idle link", b.from_edge->delay_ms,
              w->net.link.trip_ms + 50);
    const struct wan_channel *busy =
        wan_channel(w, (struct wan_channel){.every_ms = 20, .bytes = 20000, .no_history = true});
    wan_run(w, 15000);
    check_bystanders(w, &b);
    wan_bound(w, "ms for a message of the busy channel", busy->delay_ms, 5000);
}

bool sim_wan_flood(bool trace)
{
    return wan_tell(flood, 4, trace);
}

bool sim_wan_burst(bool trace)
{
    return wan_tell(burst, 4, trace);
}

bool sim_wan_upload(bool trace)
{
    return wan_tell(upload, 4, trace);
}

bool sim_wan_pages(bool trace)
{
    return wan_tell(pages, 4, trace);
}

bool sim_wan_one_history(bool trace)
{
    return wan_tell(one_history, 4, trace);
}

bool sim_wan_barrier(bool trace)
{
    return wan_tell(barrier, 4, trace);
}

bool sim_wan_lag(bool trace)
{
    return wan_tell(lag, 2, trace);
}

bool sim_wan_far(bool trace)
{
    return wan_tell(far, 3, trace);
}

bool sim_wan_squeeze(bool trace)
{
    return wan_tell(squeeze, 3, trace);
}
