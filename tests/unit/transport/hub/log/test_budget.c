/* Claims of transport/hub/log/budget.c, and of how channel.c and the protocols act on its decisions. */
#include "cluster/edge/stream.h"
#include "tests/unit/transport/hub_fixture.h"
#include "transport/hub/log/budget.h"

_Static_assert((int)BUDGET_CHANNEL_BYTES == (int)EDGE_CURSOR_BYTES, "hub and node count alike");

enum {
    COST = BUDGET_CHANNEL_BYTES + 4 /* with a name of four bytes */,
    ROOM = 128,
    OPEN_TO_ALL = ROOM / 4 * 3
};

static struct budget budget;
static bool locked;
static char logged[512];
static uint32_t log_count, open_count;
static uint64_t opens[2 * ROOM];

static void toggle_lock(void *ctx)
{
    (void)ctx;
    locked = !locked;
}

static void keep_line(void *ctx, enum dun_log_level level, const char *line)
{
    (void)ctx;
    (void)level;
    (void)snprintf(logged, sizeof logged, "%s", line);
    log_count++;
}

static int create_budget(void **state)
{
    static const struct dun_log log = {.write = keep_line};
    (void)state;
    log_count = open_count = 0;
    budget = (struct budget){
        .lock = toggle_lock, .unlock = toggle_lock, .log = &log, .max = (uint64_t)ROOM * COST};
    return 0;
}

static int destroy_budget(void **state)
{
    (void)state;
    budget_deinit(&budget);
    return locked;
}

static struct dun_slice name_of(uint32_t n)
{
    static char name[16];
    (void)snprintf(name, sizeof name, "%04u", n);
    return dun_slice_str(name);
}

static struct budget_payer user(const char *id)
{
    return (struct budget_payer){.user = dun_slice_str(id)};
}

/* Opens channels from number @first on until one is refused, and releases them. Returns the count. */
static uint32_t fill(struct budget_payer payer, uint32_t first, uint64_t now_ms)
{
    uint32_t count = 0;
    while (budget_hold(&budget, name_of(first + count), &payer, now_ms))
        count++;
    for (uint32_t i = 0; i < count; i++)
        budget_release(&budget, name_of(first + i), now_ms);
    return count;
}

static void a_user_pays_while_its_channels_linger(void **state)
{
    (void)state;
    assert_int_equal(fill(user("a\"\nb"), 0, 0), OPEN_TO_ALL);
    assert_int_equal(fill(user("a\"\nb"), 0, 0), OPEN_TO_ALL); /* it may come back to them */
    fx_has(logged, "edge_channels_full user=\"a\\\"\\u000ab\"");
    assert_int_equal(log_count, 1);
    budget_tick(&budget, BUDGET_LINGER_MS - 1);
    assert_int_equal(fill(user("a\"\nb"), 1000, BUDGET_LINGER_MS - 1), 0);
    assert_int_equal(fill(user("a\"\nb"), 1000, BUDGET_LINGER_MS), OPEN_TO_ALL);
}

static void lingering_channels_make_way_for_other_users(void **state)
{
    (void)state;
    for (uint8_t i = 0; i < 90; i++) {
        assert_true(fill((struct budget_payer){.ip.at = {i}}, 100U * i, 0) >= ROOM / 16);
        assert_true(budget.channels.count <= ROOM);
    }
}

static void anonymous_clients_of_one_network_pay_together(void **state)
{
    (void)state;
    assert_int_equal(fill((struct budget_payer){.ip.at = {0x20, [15] = 1}}, 0, 0), OPEN_TO_ALL);
    struct budget_payer neighbour = {.ip.at = {0x20, [15] = 2}};
    assert_int_equal(fill(neighbour, 1000, 0), 0);
    neighbour.user = dun_slice_str("ann");
    assert_int_not_equal(fill(neighbour, 1000, 0), 0);
}

static void small_users_fill_it_all_and_a_second_worker_adds_nothing(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < 2 * (ROOM + 1); i++) {
        struct budget_payer payer = {.ip.at = {(uint8_t)(i / 2)}};
        assert_int_equal(budget_hold(&budget, name_of(i / 2), &payer, 0), i / 2 < ROOM);
    }
    for (uint32_t i = 0; i < ROOM; i++)
        budget_release(&budget, name_of(i), 0);
    assert_true(budget_tick(&budget, BUDGET_LINGER_MS));
    assert_false(budget_reclaims(&budget, name_of(0), &(struct budget_payer){0}, 0));
    for (uint32_t i = 0; i < ROOM; i++)
        budget_release(&budget, name_of(i), 0);
}

/* ---- with clients ---- */

static dun_err take_request(void *ctx, const struct edge_request *r)
{
    (void)ctx;
    if (r->type == EDGE_OPEN) opens[open_count++] = r->cookie;
    return DUN_OK;
}

static const char *subscribe(struct fx_client *c, uint32_t n)
{
    char text[64];
    (void)snprintf(text, sizeof text, "{\"id\":2,\"subscribe\":{\"channel\":\"%04u\"}}", n);
    fx_say(c, text);
    while (open_count > 0)
        hub_replied(&c->f->hub, &(struct node_reply){.cookie = opens[--open_count]});
    return fx_text(c);
}

static struct fx_client *heavy, *light;

/* The heavy client has @count channels, and the light one shares some of them. */
static struct fx *create_peer(bool edge, uint32_t count)
{
    struct fx *f = fx_create();
    f->hub.ops.edge = take_request;
    f->hub.ops.budget = &budget;
    hub_set_turn(&f->hub, edge);
    heavy = fx_ws(f, true);
    light = fx_ws(f, true);
    light->s.ip.at[0] = 1;
    for (uint32_t i = 0; i < count; i++)
        fx_has(subscribe(heavy, i), "\"subscribe\":{");
    for (uint32_t i = 0; i < (edge ? 10U : 1U); i++)
        fx_has(subscribe(light, i), "\"subscribe\":{");
    return f;
}

/* Whatever has happened, the light client has noticed nothing, and can open a channel. */
static void check_and_destroy_peer(struct fx *f)
{
    assert_string_equal(fx_text(light), "");
    fx_has(subscribe(light, 2000), "\"subscribe\":{");
    assert_int_equal(heavy->s.phase, SESSION_OPEN);
    hub_check(&f->hub);
    fx_client_destroy(heavy);
    fx_client_destroy(light);
    fx_destroy(f);
}

static void every_way_to_subscribe_refuses_the_heavy_user(void **state)
{
    (void)state;
    static const char *const paths[] = {
        "/events/more", "/events?channel=0001&channel=more", "/poll/more",
        ("/connection/"
         "uni_sse?cf_connect=%7B%22subs%22:%7B%220001%22:%7B%7D,%22more%22:%7B%7D%7D%7D")};
    struct fx *f = create_peer(true, OPEN_TO_ALL);
    fx_has(subscribe(heavy, 1000), "111,\"message\":\"" BUDGET_REFUSAL "\",\"temporary\":true");
    assert_false(heavy->s.proto->subscribe(&heavy->s, name_of(1000), dun_slice_str("")));
    for (size_t i = 0; i < DUN_COUNT(paths); i++) {
        char get[256];
        struct fx_client *c = fx_client(f);
        (void)snprintf(get, sizeof get, "GET %s HTTP/1.1\r\nHost: h\r\n\r\n", paths[i]);
        fx_feed(c, get, strlen(get));
        fx_has(fx_http(c), BUDGET_REFUSAL);
        fx_client_destroy(c);
    }
    assert_int_equal(counter_get(&f->hub.counters, COUNTER_BUDGET_REFUSED), 2 + DUN_COUNT(paths));
    check_and_destroy_peer(f);
}

static void a_budget_that_shrinks_takes_from_the_heavy_user(void **state)
{
    (void)state;
    struct fx *f = create_peer(true, OPEN_TO_ALL);
    fx_time(f, 1000);
    assert_string_equal(fx_text(heavy), "");
    budget.max = budget.max / 4;
    fx_time(f, 1000);
    fx_has(fx_text(heavy), "\"unsubscribe\":{\"code\":2500");
    for (uint32_t i = 0; i < OPEN_TO_ALL; i++)
        fx_has(subscribe(heavy, i), "error");
    assert_int_equal(heavy->s.sub_count, ROOM / 4 / 16 * 15);
    check_and_destroy_peer(f);
}

static void a_voter_charges_its_clients_only_when_it_becomes_an_edge(void **state)
{
    (void)state;
    struct fx *f = create_peer(false, ROOM);
    assert_int_equal(budget.open_bytes, 0);
    hub_set_turn(&f->hub, 1);
    assert_in_range(heavy->s.sub_count, OPEN_TO_ALL, OPEN_TO_ALL + 1);
    check_and_destroy_peer(f);
}

#define WITH_BUDGET(test) cmocka_unit_test_setup_teardown(test, create_budget, destroy_budget)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_BUDGET(a_user_pays_while_its_channels_linger),
        WITH_BUDGET(lingering_channels_make_way_for_other_users),
        WITH_BUDGET(anonymous_clients_of_one_network_pay_together),
        WITH_BUDGET(small_users_fill_it_all_and_a_second_worker_adds_nothing),
        WITH_BUDGET(every_way_to_subscribe_refuses_the_heavy_user),
        WITH_BUDGET(a_budget_that_shrinks_takes_from_the_heavy_user),
        WITH_BUDGET(a_voter_charges_its_clients_only_when_it_becomes_an_edge),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
