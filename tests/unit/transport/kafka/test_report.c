/* Claims of transport/kafka/report.h. */
#include "tests/unit/transport/codec/codec_test.h"
#include "transport/codec/json.h"
#include "transport/health/report.h"
#include "transport/kafka/report.h"

static struct kafka_status *status; /* too large for the stack */
static struct dun_buf text;

static int begin(void **state)
{
    (void)state;
    status = calloc(1, sizeof *status);
    assert_non_null(status);
    status->topics_known = true;
    status->topic_count = 2;
    for (uint32_t i = 0; i < status->topic_count; i++) {
        snprintf(status->topics[i].name, sizeof status->topics[i].name, "topic%u", i);
        status->topics[i].filled = true;
    }
    return 0;
}

static int end(void **state)
{
    (void)state;
    free(status);
    dun_buf_deinit(&text);
    return 0;
}

static const char *written(void (*write)(const struct kafka_status *, struct dun_buf *))
{
    text.len = 0;
    write(status, &text);
    dun_buf_byte(&text, '\0');
    return (const char *)text.data;
}

static void has(const char *where, const char *what)
{
    if (strstr(where, what) == NULL) fail_msg("no %s in %s", what, where);
}

static void what_fails_counts_more_than_what_is_late(void **state)
{
    (void)state;
    assert_string_equal(report_state(status), "ok");
    status->topics_known = false;
    assert_string_equal(report_state(status), "filling");
    status->topics_known = true;
    status->topics[1].filled = false;
    assert_string_equal(report_state(status), "filling");
    has(written(report_metrics), "\ndunlin_kafka_failing 0\n");
    strcpy(status->topics[1].why, "it is gone");
    assert_string_equal(report_state(status), "failing");
    has(written(report_metrics), "\ndunlin_kafka_failing 1\n");
    has(written(report_short), "\"why\":\"topic topic1: it is gone\"");
    strcpy(status->topics[0].why, "so is this");
    has(written(report_short), "\"why\":\"topic topic0: so is this (2 topics are not read)\"");
    strcpy(status->why, "no broker");
    has(written(report_short), "\"why\":\"no broker (2 topics are not read)\"");
    has(written(report_long), "\"why\":\"it is gone\"");
}

/* Peers send it to each other, and would drop a longer one. */
static void a_report_is_json_of_bounded_size_whatever_a_broker_says(void **state)
{
    (void)state;
    static const char *const said[] = {"\\", "\x01", "\xff", "\xc3\xa9"};
    memset(status->topics, 0xff, sizeof status->topics);
    status->topic_count = KAFKA_TOPICS_MAX;
    for (uint32_t i = 0; i < KAFKA_TOPICS_MAX; i++) {
        memset(status->topics[i].name, 'n', sizeof status->topics[i].name);
        status->topics[i].name[sizeof status->topics[i].name - 1] = '\0';
        status->topics[i].why[sizeof status->topics[i].why - 1] = '\0';
        status->topics[i].filled = status->topics[i].has_id = false; /* a bool has no other bits */
    }
    for (size_t i = 0; i < DUN_COUNT(said); i++) {
        for (size_t n = 0; n + 1 < sizeof status->why; n++) /* cuts é in two */
            status->why[n] = said[i][n % strlen(said[i])];
        written(report_short);
        assert_true(text.len - 1 <= REPORT_SHORT_MAX);
        assert_int_equal(json_check_type(dun_slice(text.data, text.len - 1), JSON_OBJECT), DUN_OK);
        written(report_long);
        assert_int_equal(json_check_type(dun_slice(text.data, text.len - 1), JSON_OBJECT), DUN_OK);
    }
}

static void drops_are_counted_by_topic_and_reason(void **state)
{
    (void)state;
    status->topics[1].dropped[KAFKA_DROP_TOO_BIG] = 3;
    status->round_trip_us = 1200042;
    const char *t = written(report_metrics);
    has(t, "\ndunlin_kafka_dropped_total{topic=\"topic1\",reason=\"too_big\"} 3\n");
    has(t, "\ndunlin_kafka_dropped_total{topic=\"topic0\",reason=\"no_json\"} 0\n");
    has(t, "\ndunlin_kafka_round_trip_seconds 1.200042\n");
    has(t, "# TYPE dunlin_kafka_dropped_total counter\n");
    has(t, "# TYPE dunlin_kafka_lag_records gauge\n");
    has(written(report_long), "\"dropped\":{\"too_big\":3}");
}

static void other_peers_read_it_back(void **state)
{
    (void)state;
    struct peer_report r;
    status->topics[0].lag = 7;
    status->topics[0].has_id = true;
    status->partitions_read = 4;
    status->topics_failing = 1;
    strcpy(status->why, "no broker");
    dun_buf_str(&text, "{\"kafka\":");
    report_short(status, &text);
    dun_buf_byte(&text, '}');
    report_read(dun_buf_view(&text), &r);
    assert_true(dun_slice_is(r.kafka.state, "failing") &&
                dun_slice_starts(r.kafka.why, "no broker"));
    assert_true(r.kafka.lag == 7 && r.kafka.topic_ids.value);
    assert_true(r.kafka.reading.partitions == 4 && r.kafka.reading.failing == 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(what_fails_counts_more_than_what_is_late, begin, end),
        cmocka_unit_test_setup_teardown(a_report_is_json_of_bounded_size_whatever_a_broker_says,
                                        begin, end),
        cmocka_unit_test_setup_teardown(drops_are_counted_by_topic_and_reason, begin, end),
        cmocka_unit_test_setup_teardown(other_peers_read_it_back, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
