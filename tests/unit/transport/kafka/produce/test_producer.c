/* Claims of transport/kafka/produce/producer.h about errors that a real broker does not give on demand.
 * librdkafka's mock cluster injects them. tests/kafka has a real one. */
#include "producer_fixture.h"
#include "tests/unit/transport/kafka/clients.h"
#include "transport/kafka/partitioner.h"

#include <librdkafka/rdkafka_mock.h>
#include <unistd.h>

enum { API_PRODUCE = 0, API_METADATA = 3 };

struct mock {
    rd_kafka_t *rk;
    rd_kafka_mock_cluster_t *cluster;
};

/* Each broker leads one partition of the topic. */
static struct mock mock_with_brokers(int count)
{
    char why[256];
    struct mock m;
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    rd_kafka_conf_set(conf, "client.id", "mock", why, sizeof why);
    m.rk = rd_kafka_new(RD_KAFKA_PRODUCER, conf, why, sizeof why);
    assert_non_null(m.rk);
    m.cluster = rd_kafka_mock_cluster_new(m.rk, count);
    assert_non_null(m.cluster);
    assert_int_equal(rd_kafka_mock_topic_create(m.cluster, "t", count, 1), 0);
    for (int i = 0; i < count; i++)
        rd_kafka_mock_partition_set_leader(m.cluster, "t", i, i + 1);
    return m;
}

static struct mock mock_create(void)
{
    return mock_with_brokers(1);
}

static void mock_destroy(struct mock *m)
{
    rd_kafka_mock_cluster_destroy(m->cluster);
    rd_kafka_destroy(m->rk);
}

static struct fixture *fixture_of(const struct mock *m)
{
    return fixture_create(rd_kafka_mock_cluster_bootstraps(m->cluster), "t");
}

static void set_option(struct fixture *f, const char *name, const char *value)
{
    f->o.settings[f->o.setting_count++] = (struct kafka_setting){name, value};
}

static uint64_t epoch_of_partition(void *ctx, const char *topic, int32_t partition)
{
    assert_string_equal(topic, "t");
    assert_null(ctx);
    return 77 + (uint64_t)partition;
}

static void an_answer_has_the_place_of_its_record(void **state)
{
    (void)state;
    struct mock m = mock_create();
    struct fixture *f = fixture_of(&m);
    f->epoch = epoch_of_partition;
    fixture_start(f);
    enum { N = 100 };
    for (int i = 0; i < N; i++)
        assert_int_equal(fixture_send(f, "k", "1"), DUN_OK);
    fixture_wait(f, N);
    for (uint32_t i = 0; i < N; i++) {
        assert_int_equal(f->r.of[i].err, DUN_OK);
        assert_int_equal(f->r.of[i].seq, i + 1);
        assert_int_equal(f->r.of[i].epoch, 77);
    }
    fixture_end(f);
    mock_destroy(&m);
}

static void a_refusal_says_why(void **state)
{
    (void)state;
    static const struct {
        rd_kafka_resp_err_t code;
        dun_err want;
    } t[] = {
        {RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE, DUN_E_TOO_BIG},
        {RD_KAFKA_RESP_ERR_INVALID_RECORD, DUN_E_MALFORMED},
        {RD_KAFKA_RESP_ERR_POLICY_VIOLATION, DUN_E_DENIED},
        /* The last: librdkafka remembers it. */
        {RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED, DUN_E_DENIED},
    };
    struct mock m = mock_create();
    struct fixture *f = fixture_of(&m);
    fixture_start(f);
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        assert_int_equal(fixture_ask(f, "k", "1").err, DUN_OK);
        rd_kafka_mock_push_request_errors(m.cluster, API_PRODUCE, 1, t[i].code);
        assert_int_equal(fixture_ask(f, "k", "1").err, t[i].want);
    }
    struct kafka_status s = {0};
    producer_status(f->p, &s);
    assert_non_null(strstr(s.why, "t: "));
    fixture_end(f);
    mock_destroy(&m);
}

static dun_err send_once(struct fixture *f, const char *channel, const char *publisher)
{
    return fixture_publish(f, (struct producer_record){.channel = dun_slice_str(channel),
                                                       .publisher = dun_slice_str(publisher),
                                                       .value = dun_slice_str("1")});
}

static void a_repeated_publish_makes_no_other_record(void **state)
{
    (void)state;
    enum { N = 50 };
    struct mock m = mock_create();
    struct fixture *f = fixture_of(&m);
    f->epoch = epoch_of_partition;
    fixture_start(f);
    assert_int_equal(fixture_ask(f, "k", "1").seq, 1);
    rd_kafka_mock_broker_set_rtt(m.cluster, 1, 300);
    for (int i = 0; i < N; i++) /* they wait for the first */
        assert_int_equal(send_once(f, "a", "one"), DUN_OK);
    fixture_wait(f, 1 + N);
    for (int i = 0; i < N; i++) /* it is known */
        assert_int_equal(send_once(f, "a", "one"), DUN_OK);
    assert_int_equal(fixture_answers(f), 1 + 2 * N);
    for (uint32_t i = 1; i < f->next; i++) {
        assert_int_equal(f->r.of[i].err, DUN_OK);
        assert_int_equal(f->r.of[i].seq, 2);
        assert_int_equal(f->r.of[i].epoch, 77);
    }
    assert_int_equal(send_once(f, "a", "two"), DUN_OK);
    assert_int_equal(send_once(f, "b", "one"), DUN_OK);
    fixture_wait(f, 3 + 2 * N);
    assert_int_equal(f->r.of[f->next - 2].seq, 3);
    assert_int_equal(f->r.of[f->next - 1].seq, 4);
    fixture_end(f);
    mock_destroy(&m);
}

static void a_publish_that_failed_can_be_repeated(void **state)
{
    (void)state;
    struct mock m = mock_create();
    struct fixture *f = fixture_of(&m);
    fixture_start(f);
    assert_int_equal(fixture_ask(f, "k", "1").err, DUN_OK);
    rd_kafka_mock_push_request_errors(m.cluster, API_PRODUCE, 1, RD_KAFKA_RESP_ERR_INVALID_RECORD);
    for (int i = 0; i < 3; i++) {
        assert_int_equal(send_once(f, "a", "one"), DUN_OK);
        fixture_wait(f, f->accepted);
        assert_int_equal(f->r.of[f->next - 1].err, i == 0 ? DUN_E_MALFORMED : DUN_OK);
    }
    assert_int_equal(f->r.of[f->next - 1].seq, 2);
    fixture_end(f);
    mock_destroy(&m);
}

static void after_a_fatal_error_another_client_goes_on(void **state)
{
    (void)state;
    enum { BURST = 200 };
    struct mock m = mock_create();
    struct fixture *f = fixture_of(&m);
    fixture_start(f);
    for (int round = 0; round < 2; round++) {
        uint32_t unknown = 0, first = f->next;
        assert_int_equal(fixture_ask(f, "k", "1").err, DUN_OK);
        rd_kafka_mock_push_request_errors(m.cluster, API_PRODUCE, 1,
                                          RD_KAFKA_RESP_ERR_OUT_OF_ORDER_SEQUENCE_NUMBER);
        for (int i = 0; i < BURST; i++) {
            dun_err e = fixture_send(f, "k", "1");
            assert_true(e == DUN_OK || e == DUN_E_OVERLOADED);
        }
        fixture_wait(f, f->accepted);
        for (uint32_t i = first; i < f->next; i++)
            unknown += f->r.of[i].err == DUN_E_TIMEOUT;
        assert_int_not_equal(unknown, 0);
        /* Until the thread has opened the next client, there is none. */
        uint64_t until = dun_clock_mono_ms() + WAIT_S * 1000;
        while (fixture_ask(f, "k", "1").err != DUN_OK) {
            assert_true(dun_clock_mono_ms() < until);
            usleep(1000);
        }
    }
    fixture_end(f);
    mock_destroy(&m);
}

/* A broker accepts any sequence number from a producer that it does not know yet. */
static void a_refused_first_record_is_not_acknowledged_by_the_second(void **state)
{
    (void)state;
    enum { N = 4 };
    struct mock m = mock_create();
    struct fixture *f = fixture_of(&m);
    set_option(f, "batch.num.messages", "1");
    rd_kafka_mock_broker_set_rtt(m.cluster, 1, 100); /* so that several requests are in flight */
    rd_kafka_mock_push_request_errors(m.cluster, API_PRODUCE, 1,
                                      RD_KAFKA_RESP_ERR_NOT_ENOUGH_REPLICAS);
    fixture_start(f);
    for (int i = 0; i < N; i++)
        assert_int_equal(fixture_send(f, "k", "1"), DUN_OK);
    fixture_wait(f, N);
    uint64_t acknowledged = 0;
    for (uint32_t i = 0; i < N; i++) {
        acknowledged += f->r.of[i].err == DUN_OK;
        assert_true(f->r.of[i].err == DUN_OK || f->r.of[i].err == DUN_E_TIMEOUT);
    }
    uint64_t in_topic = fixture_ask(f, "k", "1").seq - 1;
    assert_int_equal(acknowledged, in_topic);
    fixture_end(f);
    mock_destroy(&m);
}

static void what_was_never_sent_is_not_unknown(void **state)
{
    (void)state;
    struct mock m = mock_create();
    struct fixture *f = fixture_of(&m);
    set_option(f, "message.timeout.ms", "1500");
    fixture_start(f);
    assert_int_equal(fixture_ask(f, "k", "1").err, DUN_OK);
    rd_kafka_mock_broker_set_rtt(m.cluster, 1, 20000);
    assert_int_equal(fixture_ask(f, "k", "1").err, DUN_E_TIMEOUT);
    rd_kafka_mock_broker_set_rtt(m.cluster, 1, 0);
    rd_kafka_mock_broker_set_down(m.cluster, 1);
    assert_int_equal(fixture_ask(f, "k", "1").err, DUN_E_OVERLOADED);
    fixture_end(f);
    mock_destroy(&m);
}

static uint64_t bytes_held(struct fixture *f)
{
    static struct kafka_status s;
    producer_status(f->p, &s);
    return s.out_bytes;
}

#define WAIT_UNTIL(condition)                                                               \
    for (uint64_t end_ms = dun_clock_mono_ms() + WAIT_S * 1000; !(condition); usleep(5000)) \
    assert_true(dun_clock_mono_ms() < end_ms)

static void an_overdue_record_is_written_once_when_the_broker_comes(void **state)
{
    (void)state;
    struct mock m = mock_create();
    struct fixture *f = fixture_of(&m);
    f->answer_ms = 100;
    f->purge_ms = PRODUCER_PURGE_MS;
    rd_kafka_mock_broker_set_down(m.cluster, 1);
    fixture_start(f);
    assert_int_equal(clients_setting(CLIENTS_NEWEST, "message.timeout.ms"), 0);
    for (uint32_t i = 0; i < 3; i++) { /* one repeat waits, and one finds the record overdue */
        assert_int_equal(send_once(f, "a", "one"), DUN_OK);
        if (i > 0) fixture_wait(f, i + 1);
    }
    for (uint32_t i = 0; i < 3; i++)
        assert_int_equal(f->r.of[i].err, DUN_E_TIMEOUT);
    assert_int_equal(fixture_send(f, "k", "1"), DUN_E_OVERLOADED);
    rd_kafka_mock_broker_set_up(m.cluster, 1);
    WAIT_UNTIL(send_once(f, "a", "one") == DUN_OK && f->r.of[f->next - 1].err == DUN_OK);
    assert_int_equal(f->r.of[f->next - 1].seq, 1);
    assert_int_equal(fixture_send(f, "k", "1"), DUN_OK);
    fixture_end(f);
    mock_destroy(&m);
}

/* The deadlines are short, so on a busy machine the healthy partition may miss them too. */
static void a_purge_drops_overdue_records_and_keeps_the_order_of_others(void **state)
{
    (void)state;
    char lost[] = "a", healthy[] = "a";
    while (partitioner_pick(KAFKA_MURMUR2, dun_slice_str(lost), 2) != 0)
        lost[0]++;
    while (partitioner_pick(KAFKA_MURMUR2, dun_slice_str(healthy), 2) != 1)
        healthy[0]++;
    struct mock m = mock_with_brokers(2);
    struct fixture *f = fixture_of(&m);
    f->brokers[strcspn(f->brokers, ",")] = '\0'; /* it names only the broker that will fail */
    f->answer_ms = 2500;
    f->purge_ms = 3500;
    fixture_start(f);
    WAIT_UNTIL(fixture_ask(f, healthy, "1").err == DUN_OK);
    rd_kafka_mock_broker_set_down(m.cluster, 1);
    uint32_t made = clients_made();
    assert_int_equal(fixture_ask(f, lost, "1").err, DUN_E_TIMEOUT);
    uint32_t first = f->next;
    WAIT_UNTIL((fixture_send(f, healthy, "1"), clients_made() > made && clients_count() == 1));
    assert_true(f->r.accepted[first]);
    fixture_wait(f, f->accepted);
    WAIT_UNTIL(fixture_ask(f, healthy, "1").err == DUN_OK);
    uint64_t seq = 0;
    for (uint32_t i = first; i < f->next; i++) {
        if (f->r.of[i].seq == 0) continue;
        assert_true(f->r.of[i].seq > seq);
        seq = f->r.of[i].seq;
    }
    assert_int_equal(bytes_held(f), 0);
    assert_int_equal(fixture_send(f, lost, "1"), DUN_OK);
    fixture_end(f);
    mock_destroy(&m);
}

static void an_operators_timeout_replaces_the_deadlines_but_stalls_are_reported(void **state)
{
    (void)state;
    struct fixture *f = fixture_create("127.0.0.1:1", "t");
    set_option(f, "delivery.timeout.ms", "600000");
    f->answer_ms = f->purge_ms = 1;
    fixture_start(f);
    assert_int_equal(fixture_send(f, "k", "1"), DUN_OK);
    WAIT_UNTIL(f->r.stalled == 1);
    assert_int_equal(fixture_send(f, "k", "1"), DUN_OK);
    assert_int_equal(f->r.stalled, 2);
    assert_int_equal(fixture_answers(f), 0);
    fixture_end(f);
}

static void the_end_frees_overdue_records(void **state)
{
    (void)state;
    struct fixture *f = fixture_create("127.0.0.1:1", "t");
    f->answer_ms = 1;
    f->purge_ms = PRODUCER_PURGE_MS;
    fixture_start(f);
    assert_int_equal(fixture_ask(f, "k", "1").err, DUN_E_TIMEOUT);
    assert_int_not_equal(bytes_held(f), 0);
    fixture_end(f);
}

static void records_without_a_key_avoid_a_partition_without_a_leader(void **state)
{
    (void)state;
    struct mock m = mock_with_brokers(3);
    struct fixture *f = fixture_of(&m);
    set_option(f, "sticky.partitioning.linger.ms", "0");
    f->epoch = epoch_of_partition;
    rd_kafka_mock_partition_set_leader(m.cluster, "t", 1, -1);
    fixture_start(f);
    assert_int_equal(fixture_publish(f, (struct producer_record){.has_partition = true}), DUN_OK);
    fixture_wait(f, 1);
    for (int i = 0; i < 100; i++)
        assert_int_equal(send_once(f, "a", ""), DUN_OK);
    fixture_wait(f, f->accepted);
    uint32_t in_last = 0;
    for (uint32_t i = 0; i < f->next; i++) {
        assert_int_equal(f->r.of[i].err, DUN_OK);
        in_last += f->r.of[i].epoch == 77 + 2;
    }
    assert_in_range(in_last, 1, 99);
    fixture_end(f);
    mock_destroy(&m);
}

static void the_end_answers_all(void **state)
{
    (void)state;
    enum { N = 1000 };
    struct mock m = mock_create();
    struct fixture *f = fixture_of(&m);
    fixture_start(f);
    assert_int_equal(fixture_ask(f, "k", "1").err, DUN_OK);
    rd_kafka_mock_broker_set_rtt(m.cluster, 1, 20000);
    for (int i = 0; i < N; i++)
        assert_int_equal(fixture_send(f, "k", "1"), DUN_OK);
    for (int i = 0; i < N; i++)
        assert_int_equal(send_once(f, "a", i % 2 == 0 ? "one" : "two"), DUN_OK);
    fixture_end(f);
    mock_destroy(&m);
}

static void memory_is_bounded(void **state)
{
    (void)state;
    static const char big[DUN_PAYLOAD_DEFAULT];
    struct fixture *f = fixture_create("127.0.0.1:1", "t"); /* nobody is there */
    f->o.max_memory = 8 << 20;
    fixture_start(f);
    uint32_t n = 0;
    while (fixture_publish(f, (struct producer_record){.value = dun_slice(big, sizeof big)}) ==
           DUN_OK)
        n++;
    size_t share = (2 << 20) / sizeof big * 3 / 4; /* the rest is for other partitions */
    assert_in_range(n, share - 2, share);
    struct kafka_status s = {0};
    producer_status(f->p, &s);
    assert_int_equal(s.out_queue, n);
    assert_in_range(s.out_bytes, n * sizeof big, 2 << 20);
    assert_int_not_equal(s.why[0], 0);
    fixture_end(f);
}

static void a_wrong_setting_is_named(void **state)
{
    (void)state;
    static const struct kafka_setting t[] = {
        {"no.such.setting", "1"},        {"linger.ms", "soon"}, {"partitioner", "random"},
        {"ssl.ca.location", "/nowhere"}, {"acks", "1"},
    };
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct fixture *f = fixture_create("127.0.0.1:1", "t");
        char why[256] = "";
        set_option(f, t[i].name, t[i].value);
        if (strcmp(t[i].name, "ssl.ca.location") == 0) set_option(f, "security.protocol", "ssl");
        assert_null(producer_create(&f->o, &f->ops, &dun_log_stderr, why, sizeof why));
        if (strstr(why, t[i].name) == NULL) fail_msg("%s: %s", t[i].name, why);
        free(f);
    }
}

static void under_a_quota_what_would_time_out_is_refused_at_once(void **state)
{
    (void)state;
    static char value[10000];
    memset(value, '1', sizeof value - 1);
    struct mock m = mock_create();
    struct fixture *f = fixture_of(&m);
    fixture_start(f);
    assert_int_equal(fixture_ask(f, "k", "1").err, DUN_OK);
    rd_kafka_mock_broker_set_rtt(m.cluster, 1, 60000);
    clients_throttle(1, 60000);
    for (int i = 0; i < 100; i++)
        (void)fixture_send(f, "k", value);
    assert_int_equal(f->accepted, 2 + PRODUCER_THROTTLED_BYTES_MIN / sizeof value);
    assert_int_equal(fixture_send(f, "k", value), DUN_E_OVERLOADED);
    static struct kafka_status s;
    producer_status(f->p, &s);
    assert_non_null(strstr(s.why, "producer_byte_rate"));
    fixture_end(f);
    mock_destroy(&m);
}

/* The mock cluster tells no limits, as a broker that denies DescribeConfigs. */
static void a_batch_that_is_too_big_is_a_temporary_error_and_batches_shrink(void **state)
{
    (void)state;
    enum { N = 10 };
    struct mock m = mock_create();
    struct fixture *f = fixture_of(&m);
    set_option(f, "batch.num.messages", "10");
    set_option(f, "linger.ms", "60000"); /* so that only full batches leave */
    f->answer_ms = f->purge_ms = UINT64_MAX / 2;
    rd_kafka_mock_push_request_errors(m.cluster, API_PRODUCE, 1,
                                      RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE);
    fixture_start(f);
    for (int i = 0; i < N; i++)
        assert_int_equal(fixture_send(f, "k", "1"), DUN_OK);
    fixture_wait(f, N);
    for (int i = 0; i < N; i++)
        assert_int_equal(f->r.of[i].err, DUN_E_OVERLOADED);
    WAIT_UNTIL(clients_setting(0, "batch.size") < 65536 && clients_count() == 1);
    for (int i = 0; i < N; i++)
        assert_int_equal(fixture_send(f, "k", "1"), DUN_OK);
    fixture_wait(f, 2 * N);
    for (int i = 0; i < N; i++)
        assert_int_equal(f->r.of[N + i].seq, i + 1);
    fixture_end(f);
    mock_destroy(&m);
}

static void a_record_that_was_too_big_alone_is_then_refused_at_once(void **state)
{
    (void)state;
    static char value[2001];
    memset(value, 'x', sizeof value - 1);
    for (int compressed = 0; compressed < 2; compressed++) {
        struct mock m = mock_create();
        struct fixture *f = fixture_of(&m);
        set_option(f, "compression.type", compressed ? "lz4" : "none");
        rd_kafka_mock_push_request_errors(m.cluster, API_PRODUCE, 1,
                                          RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE);
        fixture_start(f);
        assert_int_equal(fixture_ask(f, "k", value).err, DUN_E_TOO_BIG);
        assert_int_equal(fixture_ask(f, "k", value + 1).err, DUN_OK);
        assert_int_equal(fixture_send(f, "k", value), compressed ? DUN_OK : DUN_E_TOO_BIG);
        fixture_end(f);
        mock_destroy(&m);
    }
}

static bool status_has(struct fixture *f, const char *text)
{
    static struct kafka_status s;
    s.why[0] = '\0';
    producer_status(f->p, &s);
    return strstr(s.why, text) != NULL;
}

static void a_missing_topic_is_named_without_a_publish(void **state)
{
    (void)state;
    struct mock m = mock_create();
    struct fixture *f = fixture_of(&m);
    f->o.rules[f->o.rule_count++] = (struct kafka_rule){.topic = "re:none", .out = true};
    f->o.rules[f->o.rule_count++] = (struct kafka_rule){.topic = "typo", .out = true};
    set_option(f, "topic.metadata.propagation.max.ms", "0");
    rd_kafka_mock_topic_set_error(m.cluster, "typo", RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART);
    fixture_start(f);
    WAIT_UNTIL(status_has(f, "topic typo: Kafka has no such topic"));
    rd_kafka_mock_topic_set_error(m.cluster, "typo", RD_KAFKA_RESP_ERR_NO_ERROR);
    WAIT_UNTIL(!status_has(f, "topic"));
    assert_int_equal(fixture_ask(f, "k", "1").seq, 1); /* No probe has been written. */
    fixture_end(f);
    mock_destroy(&m);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_answer_has_the_place_of_its_record),
        cmocka_unit_test(a_refusal_says_why),
        cmocka_unit_test(a_repeated_publish_makes_no_other_record),
        cmocka_unit_test(a_publish_that_failed_can_be_repeated),
        cmocka_unit_test(after_a_fatal_error_another_client_goes_on),
        cmocka_unit_test(a_refused_first_record_is_not_acknowledged_by_the_second),
        cmocka_unit_test(what_was_never_sent_is_not_unknown),
        cmocka_unit_test(an_overdue_record_is_written_once_when_the_broker_comes),
        cmocka_unit_test(a_purge_drops_overdue_records_and_keeps_the_order_of_others),
        cmocka_unit_test(an_operators_timeout_replaces_the_deadlines_but_stalls_are_reported),
        cmocka_unit_test(the_end_frees_overdue_records),
        cmocka_unit_test(records_without_a_key_avoid_a_partition_without_a_leader),
        cmocka_unit_test(the_end_answers_all),
        cmocka_unit_test(memory_is_bounded),
        cmocka_unit_test(under_a_quota_what_would_time_out_is_refused_at_once),
        cmocka_unit_test(a_wrong_setting_is_named),
        cmocka_unit_test(a_batch_that_is_too_big_is_a_temporary_error_and_batches_shrink),
        cmocka_unit_test(a_record_that_was_too_big_alone_is_then_refused_at_once),
        cmocka_unit_test(a_missing_topic_is_named_without_a_publish),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
