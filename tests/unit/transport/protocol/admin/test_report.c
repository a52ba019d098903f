/* What status_write_report() writes, transport/health/report.h reads back. A name that is misspelt on
 * either side reads as zero. The test of Kafka's report does the same for that part. */
#include "../../hub_fixture.h"

#include "transport/protocol/admin/status.h"

static struct hub_status st;
static struct dun_buf text;

#define assert_text(slice, want) assert_true(dun_slice_is(slice, want))

static struct peer_report write_and_read(struct fx *f)
{
    struct peer_report r;
    text.len = 0;
    status_write_report(&f->hub, &st, &text);
    assert_int_equal(json_check(dun_buf_view(&text)), DUN_OK);
    report_read(dun_buf_view(&text), &r);
    return r;
}

static void the_state_and_the_settings_come_back(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    st = (struct hub_status){.reason = "why",
                             .node = {.voter = true,
                                      .code = "behind",
                                      .missing_count = 1,
                                      .missing = {{.name = "n3", .cause = "dead"}},
                                      .credentials.unfit = true,
                                      .change = {.file_differs = true,
                                                 .file_lacks_voters = true,
                                                 .voters_wanted = 3,
                                                 .spare = -1,
                                                 .other_cluster = "x1",
                                                 .level = 1,
                                                 .progress.to = {.count = 1, .at = {"n4"}}},
                                      .identity.other = {.peer = "x2", .notice.name = "blue"}},
                             .reload_refused = true,
                             .renewal_failed = true,
                             .restart_needed = true,
                             .stop_reserved_s = 60,
                             .drain = {.drained = true, .moved = 7},
                             .counters[COUNTER_CLIENTS] = 8,
                             .store.sessions = 9,
                             .store.state_bytes_max = 1,
                             .limits.store_bytes = 10};
    memset(&st.node.identity.other.label.cluster, 1, sizeof(struct dun_id));
    f->options.edge_required = true;
    f->options.mqtt.namespace = "@mqtt";
    struct peer_report r = write_and_read(f);
    assert_true(r.ready.is_present && !r.ready.value);
    assert_text(r.role, "voter");
    assert_text(r.code, "behind");
    assert_text(r.reason, "why");
    assert_text(report_missing(&r, dun_slice_str("n3")), "dead");
    assert_text(report_missing(&r, dun_slice_str("n2")), "");
    assert_true(r.drained && r.edge_required && r.credentials_differ && r.file_differs &&
                r.file_lacks_voters);
    assert_true(r.reload_refused && r.renewal_failed && r.restart_needed && !r.spare_candidate);
    assert_true(r.voters_wanted == 3 && r.stop_reserved_s == 60 && r.clients_moved == 7 &&
                r.clients == 8);
    assert_true(r.mqtt.sessions == 9 && r.figures.store_max == 10);
    assert_true(r.figures.spare.is_present && r.figures.spare.value == -1);
    assert_text(field(r.change, "to"), "[\"n4\"]");
    assert_text(r.two_clusters, "x1");
    assert_text(r.other_cluster.peer, "x2");
    assert_text(r.other_cluster.name, "blue");
    assert_true(r.other_cluster.id.len > 0 && r.other_cluster.description.len > 0 &&
                r.other_cluster.remedy.len > 0);
    f->options.mqtt.namespace = NULL;
    fx_destroy(f);
}

static void the_symptoms_come_back(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    st = (struct hub_status){.ready = true,
                             .node = {.voter = true,
                                      .skew_peer = "n2",
                                      .skew_ms = -1500,
                                      .retention = {.setting = "history_ttl",
                                                    .in_namespace = true,
                                                    .own = "1m",
                                                    .usual = "1h",
                                                    .larger_memory = 11}},
                             .cpu_short = {"core", 30},
                             .history_short = true,
                             .shortage = {.count = 3, .kept_ms = 4000},
                             .store = {.values = 1,
                                       .state_bytes = 120,
                                       .state_bytes_max = 100,
                                       .tree_channels = 5,
                                       .tree = "t"},
                             .owed_lost = {[STORE_LOSS_MEMORY] = 1, [STORE_LOSS_TTL] = 3},
                             .tls = {.expires_s = f->wall_ms / 1000 - 6,
                                     .state = "expired",
                                     .setting = "api.client_ca",
                                     .problem = "old"},
                             .disk = {.sync = "always",
                                      .unused = "not yet",
                                      .bytes = 1,
                                      .free_bytes = 2,
                                      .aside_count = 3,
                                      .spare_count = 4,
                                      .spare = "set",
                                      .hung_s = 5,
                                      .recent_us = 2500}};
    strcpy(st.usage.at[0].name, "chat");
    struct peer_report r = write_and_read(f);
    assert_true(r.ready.value && r.skew_ms == -1500 && r.cpu_waiting_percent == 30);
    assert_text(r.skew_peer, "n2");
    assert_text(r.cpu_short, "core");
    assert_true(r.history_kept_s.value == 4 && r.history_short.more == 2 &&
                r.history_short.larger_memory == 11);
    assert_text(r.history_short.namespace, "chat");
    assert_text(r.keeps_less.setting, "history_ttl");
    assert_text(r.keeps_less.value, "1m");
    assert_text(r.keeps_less.usual, "1h");
    assert_non_null(r.keeps_less.namespace.data);
    assert_true(r.state_percent == 120 && r.tree_channels == 5);
    assert_text(r.tree, "t");
    assert_true(r.owed.lost.max_memory == 1 && r.owed.lost.history_ttl == 3);
    assert_text(r.certificate.state, "expired");
    assert_text(r.certificate.setting, "api.client_ca");
    assert_text(r.certificate.problem, "old");
    assert_text(r.disk.sync, "always");
    assert_text(r.disk.unused, "not yet");
    assert_text(r.disk.history_set_aside, "set");
    assert_true(r.disk.bytes == 1 && r.disk.free_bytes == 2 && r.disk.aside == 3 &&
                r.disk.history_sets == 4);
    assert_true(r.disk.hung_s == 5 && r.disk.sync_ms > 2.49 && r.disk.sync_ms < 2.51);
    fx_destroy(f);
}

static void the_figures_of_an_edge_come_back(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    st = (struct hub_status){.ready = true,
                             .node.change.voters_wanted = 3,
                             .node.edge = {.cached = true,
                                           .voter = "n2",
                                           .behind_ms = 1,
                                           .channels_lagging = 2,
                                           .channel_bytes = 3,
                                           .channel_bytes_max = 4}};
    struct peer_report r = write_and_read(f);
    assert_text(r.edge.voter, "n2");
    assert_true(r.edge.behind_ms == 1 && r.edge.channels_lagging == 2 && r.spare_candidate);
    assert_true(r.edge.channel_bytes == 3 && r.edge.channel_bytes_max == 4);
    assert_false(r.figures.spare.is_present || r.state_refuses || r.history_kept_s.is_present);
    assert_null(r.keeps_less.namespace.data);
    fx_destroy(f);
}

static uint64_t seen_with_other_key(void *ctx, const char *name)
{
    (void)name;
    return ((const struct edge_watch *)ctx)->now_ms;
}

static void what_a_voter_knows_of_edges_comes_back(void **state)
{
    (void)state;
    struct edge_watch w = {.other_key_ms = seen_with_other_key, .ctx = &w};
    struct hub_member edge = {.name = "e1", .edge = true, .ready = true, .state = SWIM_ALIVE};
    struct peer_report r;
    edge_watch_update(&w, &edge, 1, true, 1000);
    edge.state = SWIM_DEAD;
    edge_watch_update(&w, &edge, 1, true, 2000);
    edge.state = SWIM_ALIVE;
    edge.ready = false;
    edge.name[1] = '2';
    for (uint64_t now_ms = 3000; now_ms < 9000; now_ms += 1000)
        edge_watch_update(&w, &edge, 1, true, now_ms);
    text.len = 0;
    dun_buf_str(&text, "{\"of_edges\":");
    status_write_edges(&w, &(struct health){0}, &text);
    dun_buf_byte(&text, '}');
    report_read(dun_buf_view(&text), &r);
    assert_true(r.of_edges.dead == 1 && r.of_edges.other_key == 1 && r.of_edges.unserved_s > 0);
    assert_text(r.of_edges.dead_names, "e1");
    edge_watch_deinit(&w);
}

static void what_another_release_adds_or_changes_hides_nothing_else(void **state)
{
    (void)state;
    struct peer_report r;
    report_read(
        dun_slice_str("{\"later\":{\"clients\":1},\"code\":7,\"disk\":[1],\"kafka\":{\"lag\":\"2\","
                      "\"state\":\"ok\"},\"clients\":-1,\"ready\":true}"),
        &r);
    assert_true(r.ready.value && r.code.len == 0 && r.clients == 0 && r.disk.bytes == 0 &&
                r.kafka.lag == 0);
    assert_text(r.kafka.state, "ok");
    report_read(dun_slice("", 0), &r);
    assert_false(r.ready.is_present);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_state_and_the_settings_come_back),
        cmocka_unit_test(the_symptoms_come_back),
        cmocka_unit_test(the_figures_of_an_edge_come_back),
        cmocka_unit_test(what_a_voter_knows_of_edges_comes_back),
        cmocka_unit_test(what_another_release_adds_or_changes_hides_nothing_else),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    dun_buf_deinit(&text);
    return failed;
}
