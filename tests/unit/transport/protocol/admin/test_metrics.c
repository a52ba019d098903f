/* Claims of transport/protocol/admin/metrics.h. */
#include "../../hub_fixture.h"
#include "transport/codec/centrifuge/cmd_codes.h"
#include "transport/protocol/admin/metrics.h"

static struct dun_buf text;

static const char *written(const struct hub_status *st)
{
    text.len = 0;
    proto_metrics_write(st, "c0ffee", &text);
    dun_buf_byte(&text, 0);
    return (const char *)text.data;
}

static int forget(void **state)
{
    (void)state;
    dun_buf_deinit(&text);
    return 0;
}

static bool ends_with(const char *s, const char *end)
{
    size_t n = strlen(s), m = strlen(end);
    return n >= m && strcmp(s + n - m, end) == 0;
}

/* Checks the samples of one family; returns the text after them. */
static const char *check_samples(const char *t, const char *name, const char *type)
{
    uint32_t count = 0;
    for (; *t != '\0' && *t != '#'; count++) {
        assert_memory_equal(t, name, strlen(name));
        const char *end = strchr(t, '\n'), *value = end;
        while (value[-1] != ' ')
            value--;
        char *rest;
        assert_true(strtod(value, &rest) >= 0);
        assert_ptr_equal(rest, end);
        t = end + 1;
    }
    if (strcmp(type, "histogram") == 0) assert_int_equal(count, COUNTER_BOUNDS + 3);
    return t;
}

static void families_have_a_help_a_type_and_a_name_by_the_rules(void **state)
{
    (void)state;
    struct hub_status st = {.peer_count = 1, .peers = {{.name = "n2", .missing = "dead"}}};
    const char *t = written(&st);
    uint32_t count = 0;
    for (; *t != '\0'; count++) {
        char name[64], same[64], type[16], help[160];
        int used = 0;
        assert_int_equal(
            sscanf(t, "# HELP %63s %159[^\n]\n# TYPE %63s %15s\n%n", name, help, same, type, &used),
            4);
        assert_string_equal(name, same);
        assert_true(strncmp(name, "dunlin_", 7) == 0 || strncmp(name, "process_", 8) == 0);
        assert_int_equal(help[strlen(help) - 1], '.');
        assert_int_equal(ends_with(name, "_total"), strcmp(type, "counter") == 0);
        assert_false(ends_with(name, "_ms"));
        t = check_samples(t + used, name, type);
    }
    assert_true(count > 60);
}

static void numbers_are_those_of_the_status(void **state)
{
    (void)state;
    struct hub_status st = {.ready = true,
                            .counters[COUNTER_CLIENTS] = 1ull << 40,
                            .limits.clients = 7,
                            .node = {.voters = 3, .skew_ms = -1250},
                            .store.key_window_ms = 299001,
                            .process.started_ms = 1700000000007,
                            .peer_count = 2,
                            .peers = {{.name = "n2"}, {.name = "n\\3", .missing = "dead"}}};
    st.peers[0].plane[NODE_REPLICATION].silent_ms = 45;
    st.peers[1].plane[NODE_GOSSIP].sent_bytes = 99;
    const char *t = written(&st);
    static const char *const want[] = {
        "\ndunlin_ready 1\n",
        "\ndunlin_clients 1099511627776\n",
        "\ndunlin_clients_max 7\n",
        "\ndunlin_voters 3\n",
        "\ndunlin_clock_skew_seconds 1.250\n",
        "\ndunlin_store_key_window_seconds 299.001\n",
        "\nprocess_start_time_seconds 1700000000.007\n",
        "\ndunlin_build_info{version=\"" DUN_VERSION "\",commit=\"c0ffee\"} 1\n",
        "\ndunlin_peer_in_contact{peer=\"n2\"} 1\n",
        "\ndunlin_peer_in_contact{peer=\"n\\\\3\",cause=\"dead\"} 0\n",
        "\ndunlin_peer_silent_seconds{peer=\"n2\",plane=\"replication\"} 0.045\n",
        "\ndunlin_peer_sent_bytes_total{peer=\"n\\\\3\",plane=\"gossip\"} 99\n",
    };
    for (size_t i = 0; i < DUN_COUNT(want); i++)
        fx_has(t, want[i]);
}

static void a_histogram_adds_up_its_buckets(void **state)
{
    (void)state;
    struct hub_status st = {0};
    st.counters[COUNTER_COMMIT] = 4;
    st.counters[COUNTER_COMMIT + 3] = 2;
    st.counters[COUNTER_COMMIT + COUNTER_BOUNDS] = 1;
    st.counters[COUNTER_COMMIT + COUNTER_SUM_US] = 7000042;
    const char *t = written(&st);
    fx_has(t, "\ndunlin_publish_commit_seconds_bucket{le=\"0.0001\"} 4\n");
    fx_has(t, "\ndunlin_publish_commit_seconds_bucket{le=\"0.0005\"} 4\n");
    fx_has(t, "\ndunlin_publish_commit_seconds_bucket{le=\"0.001\"} 6\n");
    fx_has(t, "\ndunlin_publish_commit_seconds_bucket{le=\"5\"} 6\n");
    fx_has(t, "\ndunlin_publish_commit_seconds_bucket{le=\"+Inf\"} 7\n"
              "dunlin_publish_commit_seconds_sum 7.000042\n"
              "dunlin_publish_commit_seconds_count 7\n");
    fx_has(t, "\ndunlin_publish_deliver_seconds_count 0\n");
}

/* What we end counts; a client that says goodbye does not, whatever code it gives. */
static void closes_are_counted_by_code(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *c = fx_ws(f, true), *leaver = fx_ws(f, true);
    struct dun_buf frame = {0};
    fx_frame(&frame, WS_CLOSE,
             "\x0b\xb9"
             "bye",
             5); /* 3001 */
    fx_feed(leaver, frame.data, frame.len);
    fx_say(c, "no command");
    struct hub_status st = {0};
    counter_sum(&f->hub.counters, st.counters);
    const char *t = written(&st);
    fx_has(t, "\ndunlin_disconnects_total{code=\"3501\",reason=\"bad request\"} 1\n");
    fx_has(t, "\ndunlin_disconnects_total{code=\"3001\",reason=\"shutdown\"} 0\n");
#define X(name, value, reason) proto_metrics_closed(&f->hub, value);
    CMD_CLOSE_MAP(X)
#undef X
    proto_metrics_closed(&f->hub, 4999);
    counter_sum(&f->hub.counters, memset(st.counters, 0, sizeof st.counters));
    /* Only what the table lacks. */
    fx_has(written(&st), "\ndunlin_disconnects_total{code=\"other\",reason=\"other\"} 1\n");
    dun_buf_deinit(&frame);
    fx_client_destroy(leaver);
    fx_client_destroy(c);
    fx_destroy(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(families_have_a_help_a_type_and_a_name_by_the_rules),
        cmocka_unit_test(numbers_are_those_of_the_status),
        cmocka_unit_test(a_histogram_adds_up_its_buckets),
        cmocka_unit_test(closes_are_counted_by_code),
    };
    return cmocka_run_group_tests(tests, NULL, forget);
}
