/* tests/fuzz/fuzz_edge.c: the packets between an edge and its voter.
 * Claims: a frame that decodes, written and decoded again, is the same frame. And whatever frames
 * either end of a working session gets, it takes or refuses them, and node_check holds.
 * The input is a byte that chooses the end, then frames. */
#include "cluster/edge/stream.h"
#include "tests/fuzz/fuzz.h"
#include "tests/unit/cluster/cluster_net.h"

enum { VOTER, EDGE };

static struct edge_header next[2]; /* that each end would send */

static void check_frames(struct dun_slice frames)
{
    struct mp_reader r = mp_reader(frames);
    struct edge_header h;
    struct edge_frame f, again;
    (void)!edge_read_header(&r, &h);
    for (r = mp_reader(frames); edge_read_frame(&r, &f) == DUN_OK;) {
        struct dun_buf once = {0}, twice = {0};
        edge_write_frame(&once, &f);
        struct mp_reader back = mp_reader(dun_buf_view(&once));
        dun_err e = edge_read_frame(&back, &again);
        DUN_ASSERT(e == DUN_OK && mp_at_end(&back));
        edge_write_frame(&twice, &again);
        DUN_ASSERT(dun_slice_eq(dun_buf_view(&once), dun_buf_view(&twice)));
        dun_buf_deinit(&once);
        dun_buf_deinit(&twice);
    }
}

static void note_headers(struct net *t, uint32_t i, const struct node_out *o)
{
    for (uint32_t k = 0; k < o->packet_count; k++) {
        struct mp_reader r = mp_reader(net_body(o->packets[k].bytes));
        struct edge_header h;
        if (o->packets[k].plane != NODE_REPLICATION || edge_read_header(&r, &h) != DUN_OK) continue;
        h.offset += (uint64_t)(r.end - r.p);
        h.addr = dun_slice_str(t->addrs[i][1]);
        next[i] = h;
    }
}

static void ask(struct net *t, enum edge_request_type type)
{
    struct node_status s;
    node_status(t->node[EDGE], &s);
    struct edge_request r = {.type = type,
                             .turn = s.edge.turn,
                             .channel = dun_slice_str("a"),
                             .range = {.last = UINT64_MAX, .count_max = 4, .bytes_max = 100}};
    dun_err e = net_event(t, EDGE, (struct node_event){.type = NODE_EV_EDGE, .edge = &r});
    DUN_ASSERT(e == DUN_OK);
}

/* The edge has cursor 1, and waits for read 2 and for publish 1. The voter has a tree, whose
 * watermarks begin when the input opens a session channel. */
static struct net *start(void)
{
    struct net *t = net_create(2, 1, 0);
    t->voters = 1;
    t->observe = note_headers;
    t->checks_rarely = true;
    t->refusal = DUN_E_MALFORMED;
    net_up(t, VOTER);
    net_up(t, EDGE);
    while (!net_ready(t, EDGE))
        net_run(t, 10);
    dun_err e = net_publish(t, VOTER, 1, "a", "", "1");
    ask(t, EDGE_OPEN);
    net_run(t, 5);
    ask(t, EDGE_READ);
    if (e == DUN_OK) e = net_publish(t, VOTER, 3, "@t:a/b", "", "3");
    if (e == DUN_OK) e = net_publish(t, EDGE, 2, "a", "", "2");
    DUN_ASSERT(e == DUN_OK);
    net_run(t, 1);
    return t;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0) return 0;
    uint32_t from = data[0] & 1;
    struct dun_slice frames = dun_slice(data + 1, size - 1);
    struct dun_buf packet = {0};
    check_frames(frames);
    struct net *t = start();
    if (from == EDGE) net_run(t, 1);
    DUN_ASSERT(next[from].session != 0);
    net_write_label(t, from, &packet);
    edge_write_header(&packet, &next[from]);
    dun_buf_slice(&packet, frames);
    struct node_event ev = {
        .type = NODE_EV_PACKET,
        .packet = {NODE_REPLICATION, t->names[from], t->boot[from], dun_buf_view(&packet)}};
    dun_err e = net_event(t, 1 - from, ev);
    DUN_ASSERT(e == DUN_OK || e == DUN_E_MALFORMED);
    t->checks_rarely = false;
    net_run(t, 20);
    net_destroy(t);
    dun_buf_deinit(&packet);
    return 0;
}
