/* tests/sim/wan/watermarks.c: stories of an edge with MQTT clients, which gets watermarks. */
#include "tests/sim/wan/stories.h"
#include "tests/sim/wan/wan.h"

#include "store/cache.h"

static void begin_with_tree(struct wan *w, struct wan_link link)
{
    w->has_tree = true;
    wan_begin(w, link);
    wan_open_session_channel(w);
}

static struct wan_channel *tree_channel(struct wan *w, struct wan_channel c)
{
    c.in_tree = true;
    return wan_channel(w, c);
}

/* It gets twice what the link carries. */
static struct wan_channel *flooded_channel(struct wan *w, uint32_t host)
{
    return tree_channel(
        w,
        (struct wan_channel){.host = host, .every_ms = 20, .bytes = 5000 * w->net.link.down_mbit});
}

static bool is_all_covered(const struct wan *w)
{
    for (uint32_t i = 0; i < w->channel_count; i++)
        if (w->channels[i].lags) return false;
    return w->watermark == store_tree_head(w->hosts[0].store, w->channels[0].group);
}

static void settle_watermark(struct wan *w)
{
    wan_settle(w, 30000);
    wan_until(w, "ms until the watermark is the head", is_all_covered, 500 + w->net.link.trip_ms);
}

/* Alone, messages come with their watermark. Beside a flood, they wait until that is excluded. */
static void beside_flood(struct wan *w)
{
    static const struct wan_link links[] = {{10, 10, 0}, {1, 1, 0}, {10, 10, 40}, {50, 50, 10}};
    begin_with_tree(w, WAN_PICK(w, links));
    struct wan_channel *small = tree_channel(w, (struct wan_channel){.every_ms = 30});
    tree_channel(w, (struct wan_channel){.every_ms = 30, .host = WAN_EDGE});
    tree_channel(w, (struct wan_channel){.every_ms = 30, .unopened = true});
    wan_run(w, 2000);
    wan_bound(w, "ms for the watermark on a free link", small->uncovered_ms, 0);
    const struct wan_channel *big = flooded_channel(w, 1);
    wan_run(w, 4000);
    if (!big->lags) wan_fail(w, "the flooded channel does not lag");
    settle_watermark(w);
    /* The watermark may wait behind one turn of the flood, which has 8 KiB and one message more. */
    wan_bound(w, "ms for the watermark beside a flood", small->uncovered_ms,
              150 + 110 / w->net.link.down_mbit);
}

static void cut_edge_from_others(struct wan *w, uint32_t voter, bool on)
{
    for (uint32_t i = 0; i < WAN_VOTERS; i++)
        if (i != voter) w->net.cut[WAN_EDGE][i] = w->net.cut[i][WAN_EDGE] = on;
}

/* The edge moves to a voter that is cut off, and so behind its watermark. There a lagging channel
 * reaches the end of the log, and a new one begins. Both get the rest when that voter has caught up. */
static void voter_behind(struct wan *w)
{
    static const struct wan_link links[] = {{10, 10, 0}, {2, 2, 20}};
    begin_with_tree(w, WAN_PICK(w, links));
    uint32_t first = wan_voter(w), behind = (first + 1 + wan_draw(w, 2)) % WAN_VOTERS;
    struct wan_channel *big = flooded_channel(w, first);
    struct wan_channel *late =
        tree_channel(w, (struct wan_channel){.host = first, .unopened = true});
    tree_channel(w, (struct wan_channel){.host = first, .every_ms = 50});
    wan_run(w, 6000);
    w->edge_stays_ready = false;
    wan_cut(w, behind, true);
    wan_publish(w, late, 3);
    wan_run(w, 500);
    for (uint32_t i = 0; i < w->channel_count; i++)
        w->channels[i].every_ms = 0;
    cut_edge_from_others(w, behind, true);
    wan_run(w, 4000);
    wan_resume(w, late, late->acked_seq);
    late->received = 0; /* this voter has none of its messages yet */
    wan_run(w, 12000);
    uint64_t head = store_tree_head(w->hosts[behind].store, big->group);
    if (wan_voter(w) != behind || head >= w->watermark || late->epoch == 0 || big->seq > head)
        wan_fail(w, "the edge is not at a voter that is behind, so the story shows too little");
    wan_cut(w, behind, false);
    cut_edge_from_others(w, behind, false);
    settle_watermark(w);
}

bool sim_wan_watermark_flood(bool trace)
{
    return wan_tell(beside_flood, 4, trace);
}

bool sim_wan_watermark_move(bool trace)
{
    return wan_tell(voter_behind, 4, trace);
}
