/* Claims of timeline.h, console.h and view.h in transport/protocol/admin. */
#include "../../hub_fixture.h"

#include "transport/hub/bus/request.h"
#include "transport/protocol/admin/dashboard.h"

static struct dashboard dashboard;
static struct fx *f;
static struct dun_buf data;
static char report[512];

/* What both other voters say from now on. */
static void others_report(uint64_t at_ms, const char *figures)
{
    (void)snprintf(report, sizeof report,
                   "{\"ready\":true,\"clients\":10,\"figures\":{\"at_ms\":%u,\"spare\":1%s}}",
                   (unsigned)at_ms, figures);
}

static void give_report(void *ctx, const char *name, struct dun_buf *out)
{
    (void)ctx;
    (void)name;
    dun_buf_str(out, report);
}

/* A second passes. Returns the health, and the sample and events that are new. */
static const char *tick(void)
{
    f->hub.now_ms += 1000;
    request_tick(&f->hub);
    view_tick(&f->hub);
    struct json_obj o = {.b = &data, .any = true};
    data.len = 0;
    dun_buf_slice(&data, dun_buf_view(&dashboard.view.head));
    timeline_write(&dashboard.view.timeline, dashboard.view.timeline.sample_count - 1,
                   f->hub.now_ms, &o);
    json_obj_end(&o);
    assert_int_equal(json_check(dun_buf_view(&data)), DUN_OK);
    dun_buf_byte(&data, 0);
    return (const char *)data.data;
}

static int three_voters(void **state)
{
    (void)state;
    f = fx_create();
    for (uint32_t i = 0; i < 3; i++) {
        f->members[i] = (struct hub_member){.voter = true, .state = SWIM_ALIVE, .boot = 1};
        (void)snprintf(f->members[i].name, sizeof f->members[i].name, "n%u", i + 1);
    }
    f->member_count = f->node.voters = 3;
    f->node.voter = true;
    f->node.change.spare = 1;
    f->node.code = "";
    f->node.era_ms = 1;
    f->hub.ops.report = give_report;
    f->hub.ops.dashboard = &dashboard;
    memset(&dashboard, 0, sizeof dashboard);
    for (uint64_t second = 1; second <= 3; second++) {
        others_report(second * 1000, "");
        tick();
    }
    return 0;
}

static int end(void **state)
{
    (void)state;
    view_deinit(&dashboard.view);
    dun_buf_deinit(&data);
    fx_destroy(f);
    return 0;
}

static void lose(uint32_t voter, const char *cause)
{
    struct node_missing *m = &f->node.missing[f->node.missing_count++];
    memcpy(m->name, f->members[voter].name, sizeof m->name);
    m->cause = cause;
    if (strcmp(cause, "dead") == 0) f->members[voter].state = SWIM_DEAD;
}

static void health_says_how_many_can_be_lost_and_what_to_do(void **state)
{
    (void)state;
    fx_has(tick(), "{\"level\":\"ok\",\"spare\":1,\"headline\":\"Can lose 1 more voter\"");
    lose(2, "other_key");
    const char *got = tick();
    fx_has(got, "{\"level\":\"warning\",\"spare\":0,\"headline\":\"Can lose 0 more voters\"");
    fx_has(got, "n3 has another cluster key");
    fx_has(got, "\"remedy\":\"give both the same cluster.key_file");
    lose(1, "other_key");
    got = tick();
    fx_has(got, "{\"level\":\"down\",\"headline\":\"No majority\"");
    fx_has(got, "n2 has another cluster key");
    fx_has(got, "n3 has another cluster key");
}

static void a_voter_that_lacks_a_group_is_not_spare(void **state)
{
    (void)state;
    f->node.change.spare = 0;
    fx_has(tick(),
           "Can lose 0 more voters\",\"reason\":\"a voter is silent, or does not hold all groups");
}

static void files_that_were_set_aside_are_a_warning(void **state)
{
    (void)state;
    (void)snprintf(report, sizeof report, "{\"ready\":true,\"disk\":{\"aside\":2,\"sync_ms\":1}}");
    const char *got = tick();
    fx_has(got, "{\"level\":\"warning\",\"spare\":1,");
    fx_has(got, "n2 has set files aside 2 times, which may hold the only copy");
    lose(1, "dead");
    got = tick();
    fx_has(got, "n3 has set files aside");
    fx_has(got, "see dunlin store list");
}

static void a_peer_that_does_not_vote_goes_by_the_voters(void **state)
{
    (void)state;
    f->node = (struct node_status){.code = ""};
    f->members[3] = f->members[2];
    f->members[3].name[1] = '4';
    f->members[0] = (struct hub_member){.name = "n1", .edge = true, .state = SWIM_ALIVE};
    f->member_count = 4;
    fx_has(tick(), "Can lose 1 more voter");
    f->members[3].state = SWIM_DEAD;
    fx_has(tick(), "Can lose 0 more voters\",\"reason\":\"n4 has stopped responding");
    f->members[2].state = SWIM_DEAD;
    fx_has(tick(), "No majority");
}

static void rates_go_by_the_clock_of_each_report(void **state)
{
    (void)state;
    others_report(5000, ",\"published\":100,\"gaps\":[3,0,1],\"commits\":[0,0,0,100]");
    const char *got = tick();
    fx_has(got, "\"publishes\":100.0,\"deliveries\":0.0,\"clients\":20,\"commit_p50_ms\":0.75");
    fx_has(got, "\"recoveries\":6,\"gaps\":{\"evicted\":2}");
    fx_has(tick(), "\"publishes\":100.0,\"deliveries\":0.0,\"clients\":20,\"recoveries\":0");
    fx_has(tick(), "\"publishes\":0.0,\"deliveries\":0.0,\"clients\":0"); /* they are silent */
    f->members[1].boot = f->members[2].boot = 2;
    others_report(9000, ",\"published\":1");
    fx_has(tick(), "\"publishes\":0.0,\"deliveries\":0.0,\"clients\":20");
}

static void kafka_lag_and_sync_time_are_those_of_the_worst_peer(void **state)
{
    (void)state;
    assert_null(strstr(tick(), "kafka_lag"));
    (void)snprintf(report, sizeof report, "{\"kafka\":{\"lag\":7},\"disk\":{\"sync_ms\":1.25}}");
    fx_has(tick(), "\"kafka_lag\":7,\"sync_ms\":1.25");
}

static void each_change_is_one_event(void **state)
{
    (void)state;
    fx_has(tick(), "\"events\":[]");
    lose(2, "dead");
    fx_has(tick(),
           "[{\"age_ms\":2000,\"type\":\"died\",\"names\":\"n3\",\"count\":1,\"voter\":true}]");
    fx_has(tick(), "\"events\":[]");
    f->node.missing_count = 0;
    f->members[2].state = SWIM_ALIVE;
    f->members[2].boot = 2;
    fx_has(tick(), "\"type\":\"restarted\",\"names\":\"n3\"");
    f->members[3] = (struct hub_member){.name = "n4", .edge = true, .state = SWIM_ALIVE, .boot = 1};
    f->member_count = 4;
    fx_has(tick(), "\"type\":\"joined\",\"names\":\"n4\",\"count\":1}]");
    f->members[2].voter = false;
    f->members[3].voter = true;
    fx_has(tick(), "\"type\":\"voters\",\"names\":\"n1, n2, n4\"}]");
    f->node.era_ms = 2;
    fx_has(tick(), "\"type\":\"era\"}]");
}

static void two_restarts_in_one_second_are_two_events(void **state)
{
    (void)state;
    (void)tick();
    f->members[2].boot += 2;
    f->members[2].restarts += 2;
    fx_has(tick(),
           "[{\"age_ms\":0,\"type\":\"restarted\",\"names\":\"n3\",\"count\":1,\"voter\":true},"
           "{\"age_ms\":0,\"type\":\"restarted\",\"names\":\"n3\",\"count\":1,\"voter\":true}]");
    fx_has(tick(), "\"events\":[]");
}

static void restarts_in_the_first_seconds_are_events(void **state)
{
    (void)state;
    view_deinit(&dashboard.view);
    memset(&dashboard, 0, sizeof dashboard);
    f->members[0].restarts = f->members[1].restarts = 1;
    fx_has(tick(), "\"started\"},{\"age_ms\":0,\"type\":\"restarted\",\"names\":\"n2\",");
    f->members[2].boot++;
    f->members[3] = (struct hub_member){.name = "n4", .edge = true, .state = SWIM_ALIVE, .boot = 1};
    f->member_count = 4;
    fx_has(tick(),
           "[{\"age_ms\":0,\"type\":\"restarted\",\"names\":\"n3\",\"count\":1,\"voter\":true}]");
    fx_has(tick(), "\"events\":[]");
}

static void the_rings_keep_the_newest(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < 2 * TIMELINE_SAMPLES; i++) {
        f->members[2].boot++;
        tick();
    }
    data.len = 0;
    struct json_obj o = json_obj_begin(&data);
    timeline_write(&dashboard.view.timeline, 0, f->hub.now_ms, &o);
    dun_buf_byte(&data, 0);
    fx_has((const char *)data.data, "\"samples\":[{\"age_ms\":299000,");
    fx_has((const char *)data.data, "\"events\":[{\"age_ms\":127000,");
}

static void expect_options(const char *address, const char *want)
{
    static const char request[] =
        "POST /dashboard/api/options HTTP/1.1\r\nHost: h\r\nX-API-Key: k\r\n"
        "Content-Length: 15\r\n\r\n{\"channel\":\"a\"}";
    struct fx_client *c = fx_admin(f);
    bool v6 = strchr(address, ':') != NULL;
    assert_int_equal(dun_ip_parse(dun_slice_str(address), v6, &c->s.ip), DUN_OK);
    fx_feed(c, request, sizeof request - 1);
    fx_has(fx_http(c), want);
    fx_client_destroy(c);
}

static void the_admin_port_opens_no_more_than_the_client_port(void **state)
{
    (void)state;
    expect_options("127.0.0.1", "{\"result\":");
    expect_options("::1", "{\"result\":");
    expect_options("192.0.2.7", "HTTP/1.1 403 ");
    f->options.insecure = false;
    expect_options("127.0.0.1", "HTTP/1.1 403 ");
    f->options.api_key = "k";
    expect_options("192.0.2.7", "{\"result\":");
    f->options.api_needs_certificate = true;
    expect_options("127.0.0.1", "HTTP/1.1 403 ");
}

static struct dun_buf casts[8];
static uint32_t cast_count;

static dun_err keep_cast(void *ctx, const char *to_name, struct dun_slice bytes)
{
    (void)ctx;
    assert_string_equal(to_name, "n2");
    assert_true(cast_count < DUN_COUNT(casts));
    dun_buf_slice(&casts[cast_count++], bytes);
    return DUN_OK;
}

/* The hub plays the edge's voter too. The cast number @lost is dropped. */
static void request_at_edge(struct fx_client *c, uint32_t lost)
{
    static const char request[] = "GET /dashboard/data HTTP/1.1\r\nHost: h\r\n\r\n";
    cast_count = 0;
    fx_feed(c, request, sizeof request - 1);
    for (uint32_t i = 0; i < cast_count; i++) {
        if (i != lost) bus_receive(&f->hub, "n2", dun_buf_view(&casts[i]));
        dun_buf_deinit(&casts[i]);
    }
}

static void an_edge_passes_on_a_long_view_or_else_gives_its_own(void **state)
{
    (void)state;
    f->hub.ops.cast = keep_cast;
    f->node.edge = (struct edge_status){.cached = true, .voter = "n2"};
    view_listen(&f->hub);
    for (uint32_t i = 0; i < TIMELINE_SAMPLES; i++)
        tick();
    struct fx_client *c = fx_admin(f);
    request_at_edge(c, UINT32_MAX);
    assert_true(cast_count >= 3);
    const char *body = strstr(fx_http(c), "\r\n\r\n");
    assert_non_null(body);
    assert_int_equal(json_check(dun_slice_str(body)), DUN_OK);
    assert_non_null(strstr(body, "],\"via\":\"n1\"}"));

    request_at_edge(c, 1);
    assert_string_equal(fx_http(c), "");
    tick();
    assert_null(strstr(fx_http(c), "\"via\""));
    fx_has((const char *)c->text.data, "\"only_here\":true");
    request_at_edge(c, UINT32_MAX);
    assert_int_equal(cast_count, 0);
    fx_client_destroy(c);
}

static void an_edge_passes_on_no_view_that_names_a_device(void **state)
{
    (void)state;
    f->hub.ops.cast = keep_cast;
    f->node.edge = (struct edge_status){.cached = true, .voter = "n2"};
    view_listen(&f->hub);
    (void)snprintf(report, sizeof report, "{\"mqtt\":{\"stuck\":{\"client_id\":\"d7\"}}}");
    tick();
    struct fx_client *c = fx_admin(f);
    request_at_edge(c, UINT32_MAX);
    const char *response = fx_http(c);
    fx_has(response, "\"only_here\":true");
    assert_null(strstr(response, "\"via\""));
    fx_client_destroy(c);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, three_voters, end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(health_says_how_many_can_be_lost_and_what_to_do),
        TEST(a_voter_that_lacks_a_group_is_not_spare),
        TEST(files_that_were_set_aside_are_a_warning),
        TEST(a_peer_that_does_not_vote_goes_by_the_voters),
        TEST(rates_go_by_the_clock_of_each_report),
        TEST(kafka_lag_and_sync_time_are_those_of_the_worst_peer),
        TEST(each_change_is_one_event),
        TEST(two_restarts_in_one_second_are_two_events),
        TEST(restarts_in_the_first_seconds_are_events),
        TEST(the_rings_keep_the_newest),
        TEST(an_edge_passes_on_a_long_view_or_else_gives_its_own),
        TEST(an_edge_passes_on_no_view_that_names_a_device),
        TEST(the_admin_port_opens_no_more_than_the_client_port),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
