/* tests/unit/cluster/test_node_role.c: edges keep their channels whole while voters die, and while
 * they become voters themselves. */
#include "tests/unit/cluster/cluster_net.h"

#include "cluster/edge/stream.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

enum { GROUPS = 4, PATIENCE_MS = 20000, EDGE = 3, OPENED = NET_REPLIES - 1 };

/* Two have no history. The second one's messages have no position either. */
static const char *const channels[] = {"plain:a", "plain:b", "kept"};
enum { PLAIN, UNLOGGED, KEPT, CHANNELS };

/* The clients of one peer, which each get the messages 1, 2, 3, ... of all channels. */
static struct {
    bool on;
    uint64_t turn, got[CHANNELS], got_ms, pause_ms;
} clients[NET_PEERS];
static uint64_t published[CHANNELS], cookies;
static struct log_page last_page;
static uint64_t page_first, page_last, pages;

static struct node_status status(const struct net *t, uint32_t i)
{
    struct node_status s;
    node_status(t->node[i], &s);
    return s;
}

static dun_err request(struct net *t, uint32_t i, const char *channel, struct edge_request r)
{
    r.turn = clients[i].turn;
    r.channel = dun_slice_str(channel);
    return net_event(t, i, (struct node_event){.type = NODE_EV_EDGE, .edge = &r});
}

static void observe(struct net *t, uint32_t i, const struct node_out *o)
{
    for (uint32_t k = 0; k < o->page_count; k++, pages++) {
        last_page = o->pages[k];
        page_first = last_page.count == 0 ? 0 : last_page.msgs[0]->seq;
        page_last = last_page.count == 0 ? 0 : last_page.msgs[last_page.count - 1]->seq;
    }
    if (!clients[i].on) return;
    assert_false(o->resync_any);
    for (uint32_t k = 0; k < o->commit_count; k++) {
        const struct store_msg *m = o->commits[k].msg;
        char text[24] = "";
        assert_false(store_msg_is_notice(m));
        memcpy(text, m->data.data, m->data.len < sizeof text ? m->data.len : sizeof text - 1);
        for (uint32_t c = 0; c < CHANNELS; c++)
            if (strcmp(m->channel, channels[c]) == 0)
                assert_int_equal(strtoull(text, NULL, 10), ++clients[i].got[c]);
        if (t->now_ms - clients[i].got_ms > clients[i].pause_ms)
            clients[i].pause_ms = t->now_ms - clients[i].got_ms;
        clients[i].got_ms = t->now_ms;
    }
}

/* As the workers do. */
static void follow_turn(struct net *t, uint32_t i)
{
    struct node_status s = status(t, i);
    uint64_t turn = s.edge.turn;
    if (clients[i].on) assert_int_equal(s.service, NODE_SERVES);
    if (turn == clients[i].turn) return;
    clients[i].turn = turn;
    for (uint32_t c = 0; turn != 0 && c < CHANNELS; c++) {
        struct edge_request open = {.type = EDGE_OPEN, .cookie = OPENED};
        assert_int_equal(request(t, i, channels[c], open), DUN_OK);
    }
    assert_int_equal(request(t, i, "", (struct edge_request){.type = EDGE_OPENED}), DUN_OK);
}

static void run(struct net *t, uint64_t ms)
{
    for (uint64_t end = t->now_ms + ms; t->now_ms < end; net_run(t, 5))
        for (uint32_t i = 0; i < t->count; i++)
            if (t->node[i] != NULL) follow_turn(t, i);
}

static void publish(struct net *t, uint32_t i, uint32_t c, int size)
{
    static char data[60000];
    (void)snprintf(data, sizeof data, "%-*llu", size, (unsigned long long)++published[c]);
    struct node_event ev = {.type = NODE_EV_SUBMIT};
    ev.submit.cookie = ++cookies;
    ev.submit.channel = dun_slice_str(channels[c]);
    ev.submit.data = dun_slice_str(data);
    ev.submit.options.skip_history = c == UNLOGGED;
    assert_int_equal(net_event(t, i, ev), DUN_OK);
}

static void run_with_load(struct net *t, uint32_t i, uint64_t ms)
{
    for (uint64_t end = t->now_ms + ms; t->now_ms < end; run(t, 20))
        for (uint32_t c = 0; c < CHANNELS; c++)
            publish(t, i, c, 1);
}

static void until_ready(struct net *t, uint32_t i)
{
    for (uint64_t end = t->now_ms + PATIENCE_MS; !net_ready(t, i); run(t, 5))
        assert_true(t->now_ms < end);
}

static struct net *start(uint32_t voters, uint32_t peers)
{
    struct net *t = net_create(peers, GROUPS, 0);
    memset(clients, 0, sizeof clients);
    memset(published, 0, sizeof published);
    cookies = pages = 0;
    t->voters = voters;
    t->observe = observe;
    t->checks_rarely = true;
    for (uint32_t i = 0; i < peers; i++)
        net_up(t, i);
    for (uint32_t i = 0; i < peers; i++)
        until_ready(t, i);
    run(t, 1000);
    return t;
}

static void listen_at(struct net *t, uint32_t i)
{
    clients[i].on = true;
    clients[i].got_ms = t->now_ms;
}

static void finish(struct net *t)
{
    run(t, 1000);
    for (uint64_t cookie = 1; cookie <= cookies; cookie++) {
        assert_true(t->replied[cookie]);
        assert_string_equal(dun_err_text(t->replies[cookie].err), dun_err_text(DUN_OK));
    }
    for (uint32_t i = 0; i < t->count; i++)
        if (clients[i].on) assert_memory_equal(clients[i].got, published, sizeof published);
    net_destroy(t);
}

static uint32_t voter_of(const struct net *t, uint32_t edge)
{
    struct node_status s = status(t, edge);
    assert_true(s.edge.voter[0] == 'n');
    return (uint32_t)(s.edge.voter[1] - '1');
}

static void kill_peer(struct net *t, uint32_t dead, bool noticed)
{
    net_down(t, dead);
    clients[dead].turn = 0;
    for (uint32_t i = 0; noticed && i < t->count; i++) {
        struct node_event ev = {.type = NODE_EV_LINK_LOST,
                                .link = {NODE_REPLICATION, t->addrs[dead][1]}};
        if (t->node[i] != NULL) assert_int_equal(net_event(t, i, ev), DUN_OK);
    }
}

static void clients_miss_nothing_when_voters_die(void **state)
{
    (void)state;
    struct net *t = start(3, 5);
    listen_at(t, EDGE);
    listen_at(t, EDGE + 1);
    for (uint32_t round = 0; round < 6; round++) {
        bool noticed = round % 3 != 0;
        uint32_t dead = voter_of(t, EDGE + round % 2);
        run_with_load(t, EDGE, 200);
        publish(t, EDGE, PLAIN, 1);
        net_run(t, 1 + round); /* the publish is at each stage of its way */
        clients[EDGE].pause_ms = 0;
        kill_peer(t, dead, noticed);
        run_with_load(t, EDGE, 2200);
        assert_in_range(clients[EDGE].pause_ms, 1, noticed ? 100 : 1600);
        net_up(t, dead);
        run_with_load(t, EDGE, 2200);
    }
    finish(t);
}

static void an_edge_returns_to_its_first_choice(void **state)
{
    (void)state;
    struct net *t = start(3, 4);
    run(t, 25000);
    uint32_t first = voter_of(t, EDGE);
    kill_peer(t, first, true);
    run(t, 500);
    net_up(t, first);
    run(t, 10000);
    assert_int_not_equal(voter_of(t, EDGE), first);
    run(t, 17000);
    assert_int_equal(voter_of(t, EDGE), first);
    for (uint32_t i = 0; i < 3; i++)
        assert_int_equal(status(t, i).edge.edges, i == first);
    finish(t);
}

static void until_role(struct net *t, uint32_t i, bool edge)
{
    for (uint64_t end = t->now_ms + PATIENCE_MS;; run_with_load(t, EDGE, 20)) {
        struct node_group g;
        node_group(t->node[i], 0, &g);
        if (status(t, i).edge.cached == edge && (g.status == VSR_RECOVERING) == edge) return;
        assert_true(t->now_ms < end);
    }
}

static void roles_change_under_the_clients(void **state)
{
    (void)state;
    static const char *const sets[] = {"124", "345", "4", "123"};
    struct net *t = start(3, 5);
    for (uint32_t i = 0; i < t->count; i++)
        listen_at(t, i);
    for (uint32_t k = 0; k < DUN_COUNT(sets); k++) {
        assert_string_equal(net_ask(t, EDGE, net_voters(sets[k])).reason, "");
        for (uint32_t i = 0; i < t->count; i++)
            until_role(t, i, strchr(sets[k], '1' + (int)i) == NULL);
        assert_true(net_ask(t, 0, net_voters(sets[k])).done);
    }
    for (uint32_t i = 0; i < t->count; i++)
        assert_in_range(clients[i].pause_ms, 1, 400);
    struct store_stats left;
    store_stats(t->store[EDGE], &left);
    assert_int_equal(left.messages, 0);
    finish(t);
}

/* No other edge makes the voters keep recent messages here. */
static void the_only_edge_misses_nothing_on_its_way(void **state)
{
    (void)state;
    struct net *t = start(3, 3);
    listen_at(t, 2);
    for (uint32_t k = 0; k < 2; k++) {
        assert_string_equal(net_ask(t, 0, net_voters(k == 0 ? "12" : "123")).reason, "");
        uint64_t settled_ms = t->now_ms + 3000;
        for (; t->now_ms < settled_ms; net_run(t, 1)) {
            follow_turn(t, 2);
            publish(t, 0, PLAIN, 1);
        }
        assert_int_equal(status(t, 2).edge.cached, k == 0);
        run(t, 8000);
    }
    finish(t);
}

static void a_leaver_keeps_its_groups_while_the_new_voters_need_them(void **state)
{
    (void)state;
    struct net *t = start(1, 2);
    t->refusal = DUN_E_DENIED; /* of a peer that the gossip has given up */
    publish(t, 0, KEPT, 1);
    assert_string_equal(net_ask(t, 0, net_voters("2")).reason, "");
    while (status(t, 0).voter)
        net_run(t, 1);
    t->cut[0][1] = t->cut[1][0] = true;
    run(t, 8000);
    assert_false(status(t, 0).edge.cached);
    t->cut[0][1] = t->cut[1][0] = false;
    run(t, 12000);
    assert_true(status(t, 0).edge.cached && status(t, 0).ready);
    assert_int_equal(net_position(t, 0, "kept").seq, 1);
    finish(t);
}

static void a_newcomer_that_is_cut_off_keeps_its_groups(void **state)
{
    (void)state;
    struct net *t = start(1, 2);
    struct node_group g;
    t->refusal = DUN_E_DENIED;
    assert_string_equal(net_ask(t, 0, net_voters("2")).reason, "");
    do {
        net_run(t, 1);
        node_group(t->node[1], 0, &g);
    } while (g.status != VSR_NORMAL);
    assert_false(g.member);
    t->cut[0][1] = true; /* it would not hear of a SEAL that names it */
    run(t, 8000);
    node_group(t->node[1], 0, &g);
    assert_int_not_equal(g.status, VSR_RECOVERING);
    finish(t);
}

static void voters_that_are_taken_back_at_once_keep_the_epoch(void **state)
{
    (void)state;
    struct net *t = start(3, 5);
    uint64_t epoch = net_position(t, 2, "kept").epoch;
    assert_string_equal(net_ask(t, 2, net_voters("345")).reason, "");
    for (uint64_t end = t->now_ms + PATIENCE_MS; !status(t, 0).edge.cached; run(t, 5))
        assert_true(t->now_ms < end);
    run(t, 300); /* they have left, but the voters have heard them a moment ago */
    assert_string_equal(net_ask(t, 2, net_voters("123")).reason, "");
    run(t, 3000);
    assert_true(net_ask(t, 2, net_voters("123")).done);
    assert_true(net_position(t, 0, "kept").epoch == epoch);
    finish(t);
}

static void a_stopped_edge_costs_its_voter_one_window(void **state)
{
    (void)state;
    struct net *t = start(1, 3);
    listen_at(t, 2);
    t->cut[0][1] = t->cut[1][0] = true;
    size_t sent = 0;
    for (int n = 0; n < 200; n++) {
        publish(t, 0, KEPT, 50000);
        net_run(t, 1);
        for (uint32_t k = 0; k < t->packet_count; k++)
            sent += t->packets[k].to == 1 ? t->packets[k].bytes->len : 0;
    }
    assert_in_range(sent, EDGE_WINDOW_MIN, 2 * EDGE_WINDOW_MIN);
    run(t, 100);
    assert_int_equal(clients[2].got[KEPT], 200);
    assert_int_equal(status(t, 0).edge.cursors, 2 * CHANNELS);
    run(t, 11000);
    assert_int_equal(status(t, 0).edge.cursors, CHANNELS);
    assert_int_equal(status(t, 0).edge.recent_bytes, 0);
    t->cut[0][1] = t->cut[1][0] = false;
    until_ready(t, 1);
    run(t, 500);
    assert_int_equal(net_position(t, 1, "kept").seq, 200);
    finish(t);
}

static void pages_fill_the_cache_and_equal_reads_share_one(void **state)
{
    (void)state;
    struct net *t = start(3, 3);
    for (int n = 0; n < 100; n++)
        publish(t, 0, KEPT, 100);
    t->count = 4;
    net_up(t, EDGE);
    uint64_t began_ms = t->now_ms;
    until_ready(t, EDGE);
    assert_in_range(t->now_ms - began_ms, 1, 1000);
    struct store_position pos = net_position(t, EDGE, "kept");
    assert_true(pos.partial && pos.seq == 100 && pos.first_seq == 101);

    struct edge_request r = {.type = EDGE_READ,
                             .range = {pos.epoch, 10, 100, .count_max = 1000, .bytes_max = 1950}};
    assert_int_equal(request(t, EDGE, "kept", r), DUN_OK);
    run(t, 10);
    assert_true(page_first == 11 && page_last == 30);
    assert_int_equal(net_position(t, EDGE, "kept").first_seq, 101); /* it does not reach there */

    r.range.newest = r.range.current = true;
    for (int n = 0; n < 50; n++)
        assert_int_equal(request(t, EDGE, "kept", r), DUN_OK);
    run(t, 20);
    assert_true(pages == 51 && status(t, EDGE).edge.reads == 2);
    assert_true(page_first == 81 && page_last == 100);
    assert_int_equal(net_position(t, EDGE, "kept").first_seq, 81);

    for (uint32_t i = 0; i < 3; i++)
        t->cut[i][EDGE] = true;
    assert_int_equal(request(t, EDGE, "kept", r), DUN_OK);
    run(t, EDGE_READ_MS + 200);
    assert_true(pages == 52 && last_page.err == DUN_E_TIMEOUT);
    finish(t);
}

static void an_edge_gives_up_its_clients_only_if_it_hears_no_voter(void **state)
{
    (void)state;
    struct net *t = start(3, 4);
    uint32_t voter = voter_of(t, EDGE), last = (voter + 1) % 3;
    kill_peer(t, voter, true);
    kill_peer(t, (voter + 2) % 3, true);
    run(t, 15000);
    assert_string_equal(status(t, EDGE).code, "no_majority");
    assert_int_equal(status(t, EDGE).service, NODE_KEEPS);
    kill_peer(t, last, true);
    run(t, 4000);
    assert_int_equal(status(t, EDGE).service, NODE_KEEPS);
    run(t, 2000);
    assert_int_equal(status(t, EDGE).service, NODE_SHEDS_SLOWLY);
    uint64_t epoch = net_position(t, EDGE, "kept").epoch;
    for (uint32_t i = 0; i < 3; i++)
        net_up(t, i);
    until_ready(t, EDGE);
    run(t, 100);
    assert_true(net_position(t, EDGE, "kept").epoch != epoch);
    finish(t);
}

static void isolate_edge(struct net *t)
{
    clients[EDGE].on = false;
    for (uint32_t i = 0; i < EDGE; i++)
        t->cut[i][EDGE] = t->cut[EDGE][i] = true;
}

static void a_starved_edge_waits_longer_for_its_voter(void **state)
{
    (void)state;
    struct net *t = start(3, 4);
    uint64_t moves = status(t, EDGE).edge.moves;
    struct node_event starved = {.type = NODE_EV_CPU_SHORT, .starved = true};
    isolate_edge(t);
    assert_int_equal(net_event(t, EDGE, starved), DUN_OK);
    net_run(t, 2000);
    assert_false(status(t, EDGE).ready);
    net_run(t, 2000);
    assert_int_equal(status(t, EDGE).edge.moves, moves);
    finish(t);
}

static void an_edge_with_many_channels_stays_while_all_voters_are_late(void **state)
{
    (void)state;
    struct net *t = start(3, 4);
    uint64_t moves = status(t, EDGE).edge.moves;
    isolate_edge(t);
    for (int i = 0; i < 5000; i++) {
        char name[16];
        (void)snprintf(name, sizeof name, "c%d", i);
        struct edge_request open = {.type = EDGE_OPEN,
                                    .turn = clients[EDGE].turn,
                                    .cookie = OPENED,
                                    .channel = dun_slice_str(name)};
        /* net_event() would check all channels after each. */
        struct node_event ev = {.type = NODE_EV_EDGE, .now_ms = t->now_ms, .edge = &open};
        assert_int_equal(node_step(t->node[EDGE], &ev), DUN_OK);
    }
    net_run(t, 2000);
    assert_int_equal(status(t, EDGE).edge.moves, moves);
    finish(t);
}

static void candidates_that_are_cut_off_found_no_second_cluster(void **state)
{
    (void)state;
    struct net *t = net_create(6, GROUPS, 0);
    t->voters = t->candidates = 3;
    t->checks_rarely = true;
    for (uint32_t i = 0; i < 3; i++)
        net_up(t, i);
    assert_true(net_until_ready(t, PATIENCE_MS));
    for (uint32_t i = 3; i < 6; i++)
        net_up(t, i);
    net_run(t, 3000);
    for (uint32_t i = 0; i < 9; i++)
        t->cut[i / 3][3 + i % 3] = t->cut[3 + i % 3][i / 3] = true;
    net_run(t, 15000);
    for (uint32_t i = 3; i < 6; i++)
        assert_true(status(t, i).edge.cached && !status(t, i).ready);
    memset(t->cut, 0, sizeof t->cut);
    for (uint32_t i = 0; i < 3; i++) {
        net_down(t, i);
        net_up(t, i);
    }
    for (uint32_t i = 0; i < 6; i++)
        until_ready(t, i);
    net_destroy(t);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(clients_miss_nothing_when_voters_die),
        cmocka_unit_test(an_edge_returns_to_its_first_choice),
        cmocka_unit_test(roles_change_under_the_clients),
        cmocka_unit_test(the_only_edge_misses_nothing_on_its_way),
        cmocka_unit_test(a_leaver_keeps_its_groups_while_the_new_voters_need_them),
        cmocka_unit_test(a_newcomer_that_is_cut_off_keeps_its_groups),
        cmocka_unit_test(voters_that_are_taken_back_at_once_keep_the_epoch),
        cmocka_unit_test(a_stopped_edge_costs_its_voter_one_window),
        cmocka_unit_test(pages_fill_the_cache_and_equal_reads_share_one),
        cmocka_unit_test(an_edge_gives_up_its_clients_only_if_it_hears_no_voter),
        cmocka_unit_test(a_starved_edge_waits_longer_for_its_voter),
        cmocka_unit_test(an_edge_with_many_channels_stays_while_all_voters_are_late),
        cmocka_unit_test(candidates_that_are_cut_off_found_no_second_cluster),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
