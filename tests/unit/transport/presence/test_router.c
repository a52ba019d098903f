/* Claims of transport/hub/bus/router.h, and of presence over it: real hubs and routers, with one worker
 * each, on a network that is a queue. What a peer receives may pass a narrow or long link. */
#include "../hub_fixture.h"

#include "tests/lib/text.h"
#include "transport/hub/bus/router.h"
#include "transport/presence/census.h"
#include "transport/presence/state.h"

enum { EDGES = 30, VOTERS = 3, PEERS = EDGES + VOTERS, V0 = EDGES, NOBODY = PEERS, CLIENTS = 2000 };

enum { LINK_BYTES_MAX = 1 << 20, LINGER_MS = 10000 };

struct peer {
    struct fx *f;
    struct router router;
    char name[8];
    uint32_t voter; /* of an edge */
    bool dead;
    uint64_t received; /* messages from other peers */
    uint64_t received_bytes;
    uint32_t bytes_per_ms, delay_ms; /* of the link to it; 0: perfect */
    uint64_t busy_until_us;
    struct dun_slist link;
};

struct packet {
    struct dun_slist_node node;
    uint32_t to;
    uint64_t due_ms;
    bool for_worker;
    enum edge_hop hop;
    char from[DUN_NAME_MAX + 1];
    size_t len;
    uint8_t bytes[];
};

static struct {
    struct peer peers[PEERS];
    struct dun_slist queue;
    struct fx_client *clients[CLIENTS];
    uint32_t client_count;
    uint64_t now_ms;
    uint32_t overflows; /* messages that a full link has dropped */
} w;

static uint32_t index_of(const struct peer *p)
{
    return (uint32_t)(p - w.peers);
}

static void enter_link(struct peer *to, struct packet *p)
{
    if (to->busy_until_us < w.now_ms * 1000) to->busy_until_us = w.now_ms * 1000;
    if ((to->busy_until_us / 1000 - w.now_ms) * to->bytes_per_ms > LINK_BYTES_MAX) {
        w.overflows++;
        dun_free(p);
        return;
    }
    to->busy_until_us += p->len * 1000 / to->bytes_per_ms;
    p->due_ms = to->busy_until_us / 1000 + to->delay_ms;
    dun_slist_append(&to->link, &p->node);
}

static void leave_link(struct peer *to)
{
    for (struct packet *p;
         (p = DUN_ITEM(dun_slist_first(&to->link), struct packet, node)) != NULL &&
         p->due_ms <= w.now_ms;)
        dun_slist_append(&w.queue, dun_slist_pop(&to->link));
}

static void lose_link(uint32_t to)
{
    for (struct dun_slist_node *n; (n = dun_slist_pop(&w.peers[to].link)) != NULL;)
        dun_free(DUN_CONTAINER(n, struct packet, node));
}

/* 2 Mbit/s. Two such peers have round trips of 600 ms. */
static void make_slow(uint32_t peer)
{
    w.peers[peer].bytes_per_ms = 250;
    w.peers[peer].delay_ms = 300;
}

static void post(struct packet head, const char *from, struct dun_slice bytes)
{
    struct packet *p = dun_malloc(sizeof *p + bytes.len);
    assert_true(bytes.len <= EDGE_CAST_MAX);
    *p = head;
    p->len = bytes.len;
    snprintf(p->from, sizeof p->from, "%s", from);
    memcpy(p->bytes, bytes.data, bytes.len);
    if (p->for_worker || w.peers[p->to].bytes_per_ms == 0)
        dun_slist_append(&w.queue, &p->node);
    else
        enter_link(&w.peers[p->to], p);
}

static void to_replicas(void *ctx, const char *name, struct dun_slice bytes)
{
    const struct peer *from = ctx;
    for (uint32_t i = V0; i < PEERS; i++)
        if (i != index_of(from) && (name == NULL || strcmp(name, w.peers[i].name) == 0))
            post((struct packet){.to = i}, from->name, bytes);
}

static void to_session(void *ctx, const char *edge, struct dun_slice bytes)
{
    const struct peer *from = ctx;
    if (edge == NULL && from->voter != NOBODY)
        post((struct packet){.to = from->voter, .hop = EDGE_HOP_FROM_EDGE}, from->name, bytes);
    for (uint32_t i = 0; edge != NULL && i < EDGES; i++)
        if (w.peers[i].voter == index_of(from) && strcmp(edge, w.peers[i].name) == 0)
            post((struct packet){.to = i, .hop = EDGE_HOP_FROM_VOTER}, from->name, bytes);
}

static void to_workers(void *ctx, const char *from, struct dun_slice bytes, uint32_t except_worker)
{
    if (except_worker == ROUTER_NO_WORKER)
        post((struct packet){.to = index_of(ctx), .for_worker = true}, from, bytes);
}

static bool is_fed(void *ctx, struct dun_slice channel)
{
    (void)ctx;
    return dun_slice_is(channel, "who:fed");
}

static uint32_t edges(void *ctx, struct dun_slice channel, struct edge_attached *out, uint32_t max)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < EDGES && count < max; i++) {
        const struct peer *e = &w.peers[i];
        bool open = !is_fed(ctx, channel) && hub_find(&e->f->hub, channel) != NULL;
        if (e->voter == index_of(ctx) && (channel.len == 0 || open))
            out[count++] = (struct edge_attached){.name = e->name};
    }
    return count;
}

static void on_cast(struct fx *f, struct dun_slice bytes)
{
    for (struct peer *p = w.peers; p < w.peers + PEERS; p++)
        if (p->f == f && !p->dead)
            router_send(&p->router, strcmp(f->cast_to, "*") == 0 ? NULL : f->cast_to, bytes, 0);
}

static void attach(uint32_t edge, uint32_t voter)
{
    struct edge_status *st = &w.peers[edge].f->node.edge;
    w.peers[edge].voter = voter;
    st->moves++;
    snprintf(st->voter, sizeof st->voter, "%s", voter == NOBODY ? "" : w.peers[voter].name);
}

static void gossip(uint32_t peer, enum swim_state state, bool ready)
{
    for (uint32_t i = 0; i < PEERS; i++) {
        struct fx *f = w.peers[i].f;
        struct hub_member *m = &f->members[peer], before = *m;
        m->state = state;
        m->ready = ready;
        m->lingers_until_ms = hub_member_lingers(m, &before, true, f->now_ms + LINGER_MS);
    }
}

static void declare_dead(uint32_t peer)
{
    gossip(peer, SWIM_DEAD, true);
}

/* Every peer ticks at each whole second. */
static void run(uint32_t ms)
{
    for (uint32_t step = ms > 100 ? 100 : 1; ms >= step; ms -= step) {
        w.now_ms += step;
        for (struct peer *p = w.peers; p < w.peers + PEERS; p++) {
            fx_hub_time(&p->f->hub, p->f->now_ms += step, p->f->wall_ms += step);
            leave_link(p);
            if (p->dead) continue;
            if (p->f->now_ms % 1000 < step) hub_tick(&p->f->hub);
            hub_barriers(&p->f->hub);
        }
        for (struct dun_slist_node *n; (n = dun_slist_pop(&w.queue)) != NULL;) {
            struct packet *m = DUN_CONTAINER(n, struct packet, node);
            struct peer *p = &w.peers[m->to];
            struct dun_slice bytes = dun_slice(m->bytes, m->len);
            p->received += !m->for_worker;
            if (!m->for_worker) p->received_bytes += m->len;
            if (!p->dead && m->for_worker) bus_receive(&p->f->hub, m->from, bytes);
            if (!p->dead && !m->for_worker) router_receive(&p->router, m->from, m->hop, bytes);
            dun_free(m);
        }
    }
    for (struct peer *p = w.peers; p < w.peers + PEERS; p++)
        hub_check(&p->f->hub);
}

static int setup(void **state)
{
    (void)state;
    memset(&w, 0, sizeof w);
    for (uint32_t i = 0; i < PEERS; i++)
        snprintf(w.peers[i].name, sizeof w.peers[i].name, "%c%02u", i < V0 ? 'e' : 'v', i % EDGES);
    for (uint32_t i = 0; i < PEERS; i++) {
        struct peer *p = &w.peers[i];
        struct fx *f = p->f = fx_create();
        f->options.name = p->name;
        f->options.census = true;
        f->options.ping_s = 3600; /* the clients here send no pongs */
        f->hub.worker = 0;
        dun_prng_seed(&f->hub.prng, i + 1);
        f->on_cast = on_cast;
        f->node.edge.cached = i < V0;
        for (uint32_t k = 0; k < PEERS; k++) {
            f->members[k] = (struct hub_member){.voter = k >= V0, .edge = k < V0, .ready = true};
            memcpy(f->members[k].name, w.peers[k].name, sizeof p->name);
        }
        f->member_count = PEERS;
        p->router.ops = (struct router_ops){p, to_replicas, to_session, to_workers, edges, is_fed};
        p->router.name = p->name;
        p->router.is_edge = i < V0;
        p->router.knows_edges = true;
        p->router.members = f->members;
        p->router.member_count = PEERS;
        if (i < V0) attach(i, V0 + i % VOTERS);
    }
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    while (w.client_count > 0)
        fx_client_destroy(w.clients[--w.client_count]);
    run(10);
    for (struct peer *p = w.peers; p < w.peers + PEERS; p++) {
        lose_link(index_of(p));
        fx_destroy(p->f);
        router_deinit(&p->router);
    }
    return 0;
}

static struct fx_client *subscriber(uint32_t peer, const char *channel)
{
    char text[128];
    struct fx_client *c = w.clients[w.client_count++] = fx_ws(w.peers[peer].f, true);
    snprintf(text, sizeof text, "{\"id\":2,\"subscribe\":{\"channel\":\"%s\"}}", channel);
    fx_say(c, text);
    fx_text(c);
    return c;
}

static struct fx_client *api_send(uint32_t peer, const char *method, const char *body)
{
    struct dun_buf b = {0};
    struct fx_client *c = w.clients[w.client_count++] = fx_client(w.peers[peer].f);
    dun_buf_printf(&b, "POST /api/%s HTTP/1.1\r\nHost: h\r\nContent-Length: %zu\r\n\r\n%s", method,
                   strlen(body), body);
    fx_feed(c, b.data, b.len);
    dun_buf_deinit(&b);
    return c;
}

static const char *api(uint32_t peer, const char *method, const char *body)
{
    struct fx_client *c = api_send(peer, method, body);
    run(50);
    const char *reply = fx_http(c);
    fx_has(reply, "{\"result\":");
    fx_lacks(reply, "partial");
    return reply;
}

/* What @peer has received since the last call. */
static uint64_t received(uint32_t peer)
{
    uint64_t count = w.peers[peer].received;
    w.peers[peer].received = 0;
    return count;
}

static void every_peer_gets_the_answers_of_all(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < PEERS; i++)
        subscriber(i, i % 2 == 0 ? "who:x" : "who:fed");
    for (uint32_t at = 0; at < PEERS; at += V0) {
        fx_has(api(at, "presence_stats", "{\"channel\":\"who:x\"}"), "{\"num_clients\":17,");
        fx_has(api(at, "presence_stats", "{\"channel\":\"who:fed\"}"), "{\"num_clients\":16,");
        assert_int_equal(text_count(api(at, "presence", "{\"channel\":\"who:x\"}"), "\"client\":"),
                         17);
        fx_has(api(at, "channels", "{}"), "\"who:fed\":{\"num_clients\":16},\"who:x\":{\"num_c");
        assert_int_equal(text_count(api(at, "info", "{}"), "\"num_clients\":1,"), PEERS);
    }
}

static void an_edge_without_the_channel_hears_nothing_of_it(void **state)
{
    (void)state;
    struct fx_client *a = subscriber(0, "who:x"), *b = subscriber(V0 + 2, "who:x");
    run(1);
    fx_text(a);
    fx_text(b);
    subscriber(1, "who:x");
    subscriber(3, "who:x"); /* at the voter of the first */
    fx_has(api(1, "presence_stats", "{\"channel\":\"who:x\"}"), "{\"num_clients\":4,");
    assert_int_equal(text_count(fx_text(a), "\"join\""), 2);
    assert_int_equal(text_count(fx_text(b), "\"join\""), 2);
    run(5000); /* nor of the census */
    for (uint32_t i = 4; i < EDGES; i++)
        assert_int_equal(received(i), 0);
}

static void edges_with_the_same_question_share_a_gather(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < EDGES; i++)
        subscriber(i, "seen:x");
    run(1);
    received(V0);
    for (uint32_t i = 0; i < EDGES; i++)
        fx_say(w.clients[i], "{\"id\":3,\"presence_stats\":{\"channel\":\"seen:x\"}}");
    run(10);
    for (uint32_t i = 0; i < EDGES; i++)
        fx_has(fx_text(w.clients[i]), "{\"num_clients\":30,\"num_users\":1}");
    assert_in_range(received(V0), EDGES, 3 * EDGES); /* apart, they would cost 500 */
}

static void a_long_list_reaches_an_edge_in_pieces(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < 900; i++)
        subscriber(i % PEERS, "seen:x");
    assert_int_equal(text_count(api(7, "connections", "{}"), "\"num_channels\":1"), 900);
}

static void an_edge_between_two_voters_is_waited_for(void **state)
{
    (void)state;
    subscriber(4, "seen:x");
    attach(4, NOBODY);
    struct fx_client *c = api_send(V0, "presence_stats", "{\"channel\":\"seen:x\"}");
    run(200);
    assert_string_equal(fx_http(c), "");
    attach(4, V0 + 2);
    run(1500);
    fx_has(fx_http(c), "{\"result\":{\"num_clients\":1,\"num_users\":1}}");
    attach(4, NOBODY);
    c = api_send(5, "presence_stats", "{\"channel\":\"seen:x\"}");
    run(5000);
    fx_has(fx_http(c), "{\"num_clients\":0,\"num_users\":0,\"partial\":true}");
    declare_dead(4);
    run(LINGER_MS);
    fx_has(api(6, "presence_stats", "{\"channel\":\"seen:x\"}"), "{\"num_clients\":0,");
}

/* The command reaches v01 and its edges twice, and the edges of v00 only the second time. */
static void a_command_outlasts_the_voter_of_its_edge_and_counts_once(void **state)
{
    (void)state;
    char body[128];
    for (uint32_t target = 3; target <= 4; target++) {
        struct fx_client *c = w.clients[w.client_count++] = fx_ws(w.peers[target].f, false);
        fx_say(c, "{\"id\":1,\"connect\":{}}");
        const char *id = strstr(fx_text(c), "\"client\":\"") + strlen("\"client\":\"");
        snprintf(body, sizeof body, "{\"client\":\"%.*s\"}", (int)strcspn(id, "\""), id);
        uint32_t lost = target == 3 ? V0 : V0 + 2;
        attach(0, lost);
        struct fx_client *call = api_send(0, "disconnect", body);
        run(1);
        hub_barriers(&w.peers[lost].f->hub); /* it asks the others, and dies */
        w.peers[lost].dead = true;
        run(200);
        for (uint32_t i = 0; i < EDGES; i++)
            if (w.peers[i].voter == lost) attach(i, V0 + 1);
        run(2000);
        declare_dead(lost);
        run(1500);
        fx_has(fx_http(call), "{\"result\":{\"num_clients\":1,\"partial\":true}}");
        assert_int_not_equal(c->s.phase, SESSION_OPEN);
    }
}

/* While v00 waits for a silent edge, e00 moves and asks again, so a second gather follows. */
static void a_repeated_command_spares_a_client_that_came_later(void **state)
{
    (void)state;
    struct fx_client *c = subscriber(1, "who:other");
    char body[128], id[HUB_CLIENT_ID_MAX];
    struct hub_client who;
    c->s.proto->identify(&c->s, id, &who);
    snprintf(body, sizeof body, "{\"client\":\"%.*s\",\"channel\":\"seen:x\"}", (int)who.id.len,
             (const char *)who.id.data);
    w.peers[5].dead = true;
    struct fx_client *call = api_send(0, "unsubscribe", body);
    run(1000);
    fx_say(c, "{\"id\":3,\"subscribe\":{\"channel\":\"seen:x\"}}");
    attach(0, V0 + 1);
    run(1000);
    attach(5, NOBODY);
    gossip(5, SWIM_LEFT, false);
    run(3000);
    fx_has(fx_http(call), "{\"result\":{\"num_clients\":0}}");
    assert_non_null(hub_find(&w.peers[1].f->hub, dun_slice_str("seen:x")));
}

static void clients_leave_when_their_edge_dies_not_when_it_moves(void **state)
{
    (void)state;
    struct fx_client *at_edge = subscriber(1, "who:x"), *at_voter = subscriber(V0 + 2, "who:x");
    subscriber(0, "who:x");
    run(5000);
    fx_text(at_edge);
    fx_text(at_voter);
    attach(0, NOBODY);
    run(4000);
    attach(0, V0 + 1);
    run(15000);
    assert_int_equal(text_count(fx_text(at_edge), "who:x") + text_count(fx_text(at_voter), "who:x"),
                     0);
    w.peers[0].dead = true;
    declare_dead(0);
    run(4000);
    assert_int_equal(text_count(fx_text(at_edge), "\"leave\""), 1);
    assert_int_equal(text_count(fx_text(at_voter), "\"leave\""), 1);
}

static void a_new_keeper_repeats_no_joins(void **state)
{
    (void)state;
    w.peers[V0].dead = true;
    attach(0, V0 + 1);
    struct fx_client *c = subscriber(0, "who:x");
    subscriber(1, "who:x");
    run(5000);
    fx_text(c);
    w.peers[V0].dead = false;
    attach(0, V0);
    run(6000);
    assert_int_equal(text_count(fx_text(c), "who:x"), 0);
    w.peers[1].dead = true;
    declare_dead(1);
    run(4000);
    assert_int_equal(text_count(fx_text(c), "\"leave\""), 1);
}

static void messages_by_name_and_reports_reach_whom_they_should(void **state)
{
    (void)state;
    static const uint8_t report[] = {0x92, BUS_REPORT, 0xa2, '{', '}'};
    static uint8_t longest[DUN_PACKET_SOFT_MAX] = {0x93, BUS_RELAY};
    for (uint32_t from = 0; from < PEERS; from++) {
        if (from != 8)
            router_send(&w.peers[from].router, "e08", dun_slice(longest, sizeof longest), 0);
        router_send(&w.peers[from].router, NULL, dun_slice(report, sizeof report), 0);
    }
    run(1);
    for (uint32_t i = 0; i < EDGES; i++)
        assert_int_equal(received(i), VOTERS + (i == 8 ? PEERS - 1 : 0));
}

/* ---- slow links ---- */

static void login(uint32_t peer, const char *claims)
{
    const struct jwt_key key = {.alg = JWT_HS256, .secret = dun_slice_str("secret")};
    struct fx *f = w.peers[peer].f;
    struct fx_client *c = w.clients[w.client_count++] = fx_ws(f, false);
    struct dun_buf b = {0};
    f->options.token_keys[0] = key;
    f->options.token_key_count = 1;
    dun_buf_str(&b, "{\"id\":1,\"connect\":{\"token\":\"");
    jwt_sign(&b, &key, dun_slice_str(claims));
    dun_buf_add(&b, "\"}}", 4);
    fx_say(c, (const char *)b.data);
    dun_buf_deinit(&b);
}

enum { BULKY = 200, INFO_BYTES = 8000, LIST_BYTES = BULKY * INFO_BYTES, LISTS = 3, CHANNELS = 12 };

static void add_bulky_clients(uint32_t peer)
{
    struct dun_buf claims = {0};
    dun_buf_printf(&claims, "{\"sub\":\"u\",\"info\":\"%*s\",\"channels\":[", INFO_BYTES, "");
    for (uint32_t i = 0; i < CHANNELS; i++)
        dun_buf_printf(&claims, "\"seen:%u\"%s", i, i + 1 < CHANNELS ? "," : "]}");
    dun_buf_byte(&claims, 0);
    for (uint32_t i = 0; i < BULKY; i++)
        login(peer, (const char *)claims.data);
    dun_buf_deinit(&claims);
}

static void ask_for_lists(uint32_t peer, struct fx_client **calls, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        char body[32];
        snprintf(body, sizeof body, "{\"channel\":\"seen:%u\"}", i);
        calls[i] = api_send(peer, "presence", body);
    }
}

static const char *await_reply(struct fx_client *call)
{
    for (uint32_t ms = 0; call->s.deferred > 0; ms += 500) {
        assert_true(ms < 70000);
        run(500);
    }
    return fx_http(call);
}

static void assert_whole_list(struct fx_client *call)
{
    const char *reply = await_reply(call);
    assert_int_equal(text_count(reply, "\"client\":"), BULKY);
    assert_null(strstr(reply, "partial"));
}

/* Each of them takes 271 bytes in a reply. */
static void subscribe_to_many(uint32_t peer, uint32_t first, uint32_t count)
{
    enum { EACH = 100 };
    for (uint32_t from = first; from < first + count; from += EACH) {
        struct dun_buf b = {0};
        struct fx_client *c = w.clients[w.client_count++] = fx_ws(w.peers[peer].f, true);
        for (uint32_t i = from; i < from + EACH; i++)
            dun_buf_printf(&b, "{\"id\":2,\"subscribe\":{\"channel\":\"%0250u\"}}\n", i);
        dun_buf_byte(&b, 0);
        fx_say(c, (const char *)b.data);
        fx_lacks(fx_text(c), "error");
        dun_buf_deinit(&b);
    }
}

static void a_list_of_channels_is_refused_only_beyond_its_limit(void **state)
{
    (void)state;
    enum { FITTING = 15000, MORE = 1000 };
    subscribe_to_many(V0, 0, FITTING);
    subscribe_to_many(V0 + 1, 0, MORE);
    assert_int_equal(text_count(await_reply(api_send(0, "channels", "{}")), "num_clients"),
                     FITTING);
    assert_int_equal(text_count(await_reply(api_send(V0, "channels", "{}")), "num_clients"),
                     FITTING);
    subscribe_to_many(V0 + 1, FITTING, MORE);
    run(2000);
    fx_has(await_reply(api_send(V0, "channels", "{}")), "the list is over 4 MiB");
}

static void long_lists_arrive_whole_and_once_and_let_commands_pass(void **state)
{
    (void)state;
    static const uint32_t askers[] = {V0, 0};
    add_bulky_clients(1);
    make_slow(0);
    make_slow(1);
    make_slow(V0);
    for (size_t k = 0; k < DUN_COUNT(askers); k++) {
        struct fx_client *calls[LISTS];
        w.peers[askers[k]].received_bytes = 0;
        ask_for_lists(askers[k], calls, LISTS);
        run(10000);
        fx_has(await_reply(api_send(askers[k], "disconnect", "{\"user\":\"x\"}")),
               "{\"num_clients\":0}");
        assert_int_equal(calls[LISTS - 1]->s.deferred, 1);
        for (uint32_t i = 0; i < LISTS; i++)
            assert_whole_list(calls[i]);
        run(10000);
        assert_true(w.peers[askers[k]].received_bytes < LISTS * LIST_BYTES + LIST_BYTES / 2);
    }
    assert_int_equal(w.overflows, 0);
}

static void a_command_waits_under_a_second_for_a_list_at_one_megabit(void **state)
{
    (void)state;
    struct fx_client *list;
    add_bulky_clients(V0);
    w.peers[0].bytes_per_ms = 125;
    ask_for_lists(0, &list, 1);
    for (uint32_t i = 0; i < 5; i++) {
        run(500);
        struct fx_client *call = api_send(0, "disconnect", "{\"user\":\"x\"}");
        run(900);
        fx_has(fx_http(call), "{\"num_clients\":0}");
    }
    assert_whole_list(list);
}

static void lists_that_do_not_fit_together_take_turns(void **state)
{
    (void)state;
    struct fx_client *calls[CHANNELS];
    add_bulky_clients(1);
    make_slow(V0 + 2); /* so that no gather ends before all lists have arrived */
    ask_for_lists(V0, calls, CHANNELS);
    for (uint32_t ms = 0; ms < 1000; ms += 100)
        run(100);
    for (uint32_t i = 0; i < CHANNELS; i++)
        assert_whole_list(calls[i]);
}

static void an_edge_that_moves_in_the_middle_of_a_result_gets_another(void **state)
{
    (void)state;
    add_bulky_clients(V0 + 2);
    make_slow(0);
    for (uint32_t next = V0; next <= V0 + 1; next++) {
        struct fx_client *call = api_send(0, "presence", "{\"channel\":\"seen:0\"}");
        run(3000);
        lose_link(0);
        attach(0, next);
        assert_whole_list(call);
        run(3000);
    }
}

static void a_list_that_stops_is_partial_and_counted(void **state)
{
    (void)state;
    add_bulky_clients(1);
    make_slow(V0);
    struct fx_client *call = api_send(V0, "presence", "{\"channel\":\"seen:0\"}");
    run(2000);
    attach(1, NOBODY);
    run(12000);
    assert_non_null(strstr(fx_http(call), "\"partial\":true"));
    assert_int_equal(counter_get(&w.peers[1].f->hub.counters, COUNTER_BUS_DROPPED), 1);
}

static void a_census_larger_than_the_queues_is_repaired(void **state)
{
    (void)state;
    enum { FACTS = 3000 };
    static struct census_fact *facts[FACTS];
    char user[1000];
    memset(user, 'u', sizeof user);
    struct hub *h = &w.peers[1].f->hub;
    struct hub_client who = {.user = dun_slice(user, sizeof user), .id = dun_slice_str("id")};
    struct fx_client *watcher = subscriber(V0, "who:x");
    run(5000);
    fx_text(watcher);
    attach(1, NOBODY);
    for (uint32_t i = 0; i < FACTS; i++)
        facts[i] = census_add(h, CENSUS_MEMBER, dun_slice_str(i % 100 ? "who:y" : "who:x"), &who);
    run(1);
    w.peers[V0].bytes_per_ms = 700;
    w.peers[V0 + 2].dead = true; /* a silent keeper must not hold up the others */
    attach(1, V0 + 1);
    for (uint32_t ms = 0; ms < 12000; ms += 100)
        run(100);
    assert_int_equal(text_count(fx_text(watcher), "\"join\""), FACTS / 100);
    assert_int_equal(w.overflows, 0);
    for (uint32_t i = 0; i < FACTS; i++)
        census_remove(h, &facts[i]);
}

/* ---- peers that fail ---- */

/* A command and a query about a channel, each at a voter and at an edge. */
static void assert_partial(bool want)
{
    struct fx_client *calls[] = {api_send(V0, "disconnect", "{\"user\":\"x\"}"),
                                 api_send(0, "disconnect", "{\"user\":\"x\"}"),
                                 api_send(V0, "presence", "{\"channel\":\"seen:x\"}"),
                                 api_send(0, "presence", "{\"channel\":\"seen:x\"}")};
    for (size_t i = 0; i < DUN_COUNT(calls); i++)
        assert_int_equal(text_count(await_reply(calls[i]), "\"partial\":true"), want);
    run(LINGER_MS);
}

static void a_result_is_partial_while_a_missing_peer_may_have_clients(void **state)
{
    (void)state;
    static const uint32_t victims[] = {4, V0 + 2};
    for (uint32_t i = 0; i < EDGES; i++)
        attach(i, i == 4 ? NOBODY : V0);
    for (size_t k = 0; k < DUN_COUNT(victims); k++) {
        w.peers[victims[k]].dead = true;
        gossip(victims[k], SWIM_SUSPECT, true);
        assert_partial(true);
        gossip(victims[k], SWIM_ALIVE, false); /* only its gossip gets through */
        assert_partial(true);
        declare_dead(victims[k]);
        assert_partial(true);
        assert_partial(false);
    }
    gossip(5, SWIM_ALIVE, false); /* it drains, and still responds */
    assert_partial(false);
    attach(6, NOBODY);
    gossip(6, SWIM_LEFT, true);
    assert_partial(false);
    w.peers[V0].f->node.voters = VOTERS; /* and it has no contact with them */
    assert_partial(true);
}

/* ---- single_connection ---- */

static void allow_one_connection(void)
{
    for (struct peer *p = w.peers; p < w.peers + PEERS; p++)
        p->f->options.single_connection = true;
    run(3000);
}

static void ann_at(uint32_t peer)
{
    login(peer, "{\"sub\":\"ann\"}");
    run(3);
}

/* Of all clients, only the one that connected last is open. */
static void assert_latest_stays(void)
{
    for (uint32_t i = 0; i < w.client_count; i++)
        assert_int_equal(w.clients[i]->s.phase == SESSION_OPEN, i + 1 == w.client_count);
}

static void a_new_connection_reaches_only_the_edges_of_its_user(void **state)
{
    (void)state;
    static const uint32_t route[] = {0, 1, 1, V0, 3, 0, V0 + 1, V0};
    allow_one_connection();
    for (uint32_t i = 4; i < EDGES; i++)
        received(i);
    for (size_t i = 0; i < DUN_COUNT(route); i++) {
        ann_at(route[i]);
        assert_latest_stays();
    }
    for (uint32_t i = 4; i < EDGES; i++)
        assert_int_equal(received(i), 0);
}

static void one_connection_stays_when_edges_move_or_lag(void **state)
{
    (void)state;
    allow_one_connection();
    for (uint32_t moving = 0; moving <= 1; moving++) { /* the earlier one's edge, then the other */
        attach(moving, NOBODY);
        ann_at(0);
        ann_at(1);
        run(3000);
        attach(moving, V0 + 2);
        run(4000);
        assert_latest_stays();
    }
    make_slow(V0);
    w.peers[V0].delay_ms = 2500; /* so the news of the two cross */
    ann_at(3);
    ann_at(4);
    run(8000);
    assert_latest_stays();
}

static void the_later_connection_stays_whatever_the_clocks_say(void **state)
{
    (void)state;
    w.peers[0].f->wall_ms += 3600000;
    allow_one_connection();
    ann_at(0);
    run(1000);
    ann_at(1);
    assert_latest_stays();
    for (struct peer *p = w.peers; p < w.peers + PEERS; p++)
        p->f->wall_ms -= 7200000;
    run(1000);
    ann_at(2);
    assert_latest_stays();
}

static void all_edges_hear_of_connections_that_the_directory_lacks(void **state)
{
    (void)state;
    allow_one_connection();
    for (uint32_t i = V0; i < PEERS; i++)
        presence_of(&w.peers[i].f->hub)->directory.bytes = DIRECTORY_BYTES_MAX;
    ann_at(0);
    for (uint32_t i = V0; i < PEERS; i++)
        presence_of(&w.peers[i].f->hub)->directory.bytes = 0;
    run(2000);
    ann_at(1);
    assert_latest_stays();
}

static void the_option_also_works_if_only_the_edges_have_it(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < PEERS; i++)
        w.peers[i].f->options.single_connection = w.peers[i].f->options.census = i < EDGES;
    run(3000);
    for (uint32_t i = 0; i < 4; i++) {
        ann_at(i);
        assert_latest_stays();
    }
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(every_peer_gets_the_answers_of_all),
        TEST(an_edge_without_the_channel_hears_nothing_of_it),
        TEST(edges_with_the_same_question_share_a_gather),
        TEST(a_long_list_reaches_an_edge_in_pieces),
        TEST(an_edge_between_two_voters_is_waited_for),
        TEST(a_command_outlasts_the_voter_of_its_edge_and_counts_once),
        TEST(a_repeated_command_spares_a_client_that_came_later),
        TEST(clients_leave_when_their_edge_dies_not_when_it_moves),
        TEST(a_new_keeper_repeats_no_joins),
        TEST(messages_by_name_and_reports_reach_whom_they_should),
        TEST(a_list_of_channels_is_refused_only_beyond_its_limit),
        TEST(a_command_waits_under_a_second_for_a_list_at_one_megabit),
        TEST(long_lists_arrive_whole_and_once_and_let_commands_pass),
        TEST(a_command_waits_under_a_second_for_a_list_at_one_megabit),
        TEST(lists_that_do_not_fit_together_take_turns),
        TEST(an_edge_that_moves_in_the_middle_of_a_result_gets_another),
        TEST(a_list_that_stops_is_partial_and_counted),
        TEST(a_census_larger_than_the_queues_is_repaired),
        TEST(a_result_is_partial_while_a_missing_peer_may_have_clients),
        TEST(a_new_connection_reaches_only_the_edges_of_its_user),
        TEST(one_connection_stays_when_edges_move_or_lag),
        TEST(the_later_connection_stays_whatever_the_clocks_say),
        TEST(all_edges_hear_of_connections_that_the_directory_lacks),
        TEST(the_option_also_works_if_only_the_edges_have_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
