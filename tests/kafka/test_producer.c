/* tests/kafka/test_producer.c: publishes while the leaders of a real cluster die and hang.
 * Usage: test_producer SCRIPT DIR BROKERS
 * SCRIPT is scripts/kafka, and DIR the folder of a cluster of three nodes. tests/kafka/producer
 * starts it.
 *
 * Each record's value is its number. Afterwards the topic is read from start to end. What was
 * acknowledged must be there once, where the answer said. What was refused must not be there. */
#include "../unit/transport/kafka/produce/producer_fixture.h"

#include <unistd.h>

enum {
    RECORDS = 20000,
    WINDOW = 400, /* on their way at a time */
    PARTITIONS = 3,
    KEYS = 1000,
    PACE_US = 500, /* between two publishes */
    CALL_MS = 60000
};

static const char *script, *dir, *brokers;
static char topic[64];

/* ---- the cluster ---- */

static rd_kafka_t *connect_as(rd_kafka_type_t type)
{
    static const char *const settings[][2] = {{"enable.partition.eof", "true"}, {"log_level", "0"}};
    char why[256];
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    bool ok = rd_kafka_conf_set(conf, "bootstrap.servers", brokers, why, sizeof why) == 0;
    for (size_t i = 0; i < DUN_COUNT(settings); i++)
        ok &= rd_kafka_conf_set(conf, settings[i][0], settings[i][1], why, sizeof why) == 0;
    DUN_ASSERT(ok);
    rd_kafka_t *rk = rd_kafka_new(type, conf, why, sizeof why);
    DUN_ASSERT(rk != NULL);
    return rk;
}

static void create_topic(const char *name, const char *setting, const char *value)
{
    char why[256];
    rd_kafka_t *rk = connect_as(RD_KAFKA_PRODUCER);
    rd_kafka_queue_t *q = rd_kafka_queue_new(rk);
    rd_kafka_NewTopic_t *t = rd_kafka_NewTopic_new(name, PARTITIONS, 3, why, sizeof why);
    assert_non_null(t);
    assert_int_equal(rd_kafka_NewTopic_set_config(t, setting, value), 0);
    rd_kafka_CreateTopics(rk, &t, 1, NULL, q);
    rd_kafka_event_t *ev = rd_kafka_queue_poll(q, CALL_MS);
    assert_non_null(ev);
    assert_int_equal(rd_kafka_event_error(ev), 0);
    size_t n;
    const rd_kafka_topic_result_t **r =
        rd_kafka_CreateTopics_result_topics(rd_kafka_event_CreateTopics_result(ev), &n);
    assert_int_equal(n, 1);
    if (rd_kafka_topic_result_error(r[0]) != 0)
        fail_msg("%s", rd_kafka_topic_result_error_string(r[0]));
    rd_kafka_event_destroy(ev);
    rd_kafka_NewTopic_destroy(t);
    rd_kafka_queue_destroy(q);
    rd_kafka_destroy(rk);
}

/* The broker that leads @partition, as soon as there is one. For any thread, so cmocka must not
 * fail in it. */
static int leader_of(int partition)
{
    rd_kafka_t *rk = connect_as(RD_KAFKA_PRODUCER);
    rd_kafka_topic_t *t = rd_kafka_topic_new(rk, topic, NULL);
    uint64_t until = dun_clock_mono_ms() + CALL_MS;
    int leader = -1;
    while (leader < 0) {
        const struct rd_kafka_metadata *m;
        DUN_ASSERT(dun_clock_mono_ms() < until);
        if (rd_kafka_metadata(rk, 0, t, &m, 1000) == 0) {
            if (m->topic_cnt == 1 && m->topics[0].partition_cnt == PARTITIONS)
                leader = m->topics[0].partitions[partition].leader;
            rd_kafka_metadata_destroy(m);
        }
        if (leader < 0) usleep(PACE_US);
    }
    rd_kafka_topic_destroy(t);
    rd_kafka_destroy(rk);
    return leader;
}

static void tell(const char *verb, int node)
{
    char command[1024];
    snprintf(command, sizeof command, "'%s' %s --dir '%s' --node %d >&2", script, verb, dir, node);
    fprintf(stderr, "kafka %s --node %d\n", verb, node);
    DUN_ASSERT(system(command) == 0);
}

/* ---- what the topic has ---- */

struct found {
    uint32_t count, partition;
    uint64_t seq;
};

static void note(struct found *found, const rd_kafka_message_t *m, int64_t last_of_key[KEYS])
{
    const void *header;
    size_t size;
    rd_kafka_headers_t *headers;
    char text[16];
    snprintf(text, sizeof text, "%.*s", (int)m->len, (const char *)m->payload);
    int n = atoi(text);
    assert_in_range(n, 0, RECORDS - 1);
    found[n].count++;
    found[n].partition = (uint32_t)m->partition;
    found[n].seq = (uint64_t)m->offset + 1;
    assert_int_equal(rd_kafka_message_headers(m, &headers), 0);
    assert_int_equal(rd_kafka_header_get_last(headers, "dunlin-key", &header, &size), 0);
    assert_true(dun_slice_is(dun_slice(header, size), text));
    assert_int_equal(rd_kafka_header_get_last(headers, "city", &header, &size), 0);
    assert_true(dun_slice_is(dun_slice(header, size), "K\xc3\xb6ln"));
    assert_int_not_equal(rd_kafka_header_get_last(headers, "secret", &header, &size), 0);
    if (n <= last_of_key[n % KEYS]) fail_msg("%d after %d", n, (int)last_of_key[n % KEYS]);
    last_of_key[n % KEYS] = n;
}

static void read_topic(struct found *found)
{
    static int64_t last_of_key[KEYS];
    memset(last_of_key, -1, sizeof last_of_key);
    rd_kafka_t *rk = connect_as(RD_KAFKA_CONSUMER);
    rd_kafka_topic_t *t = rd_kafka_topic_new(rk, topic, NULL);
    for (int p = 0; p < PARTITIONS; p++) {
        assert_int_equal(rd_kafka_consume_start(t, p, RD_KAFKA_OFFSET_BEGINNING), 0);
        for (bool end = false; !end;) {
            rd_kafka_message_t *m = rd_kafka_consume(t, p, CALL_MS);
            assert_non_null(m);
            end = m->err == RD_KAFKA_RESP_ERR__PARTITION_EOF;
            if (m->err == 0) note(found, m, last_of_key);
            rd_kafka_message_destroy(m);
        }
        rd_kafka_consume_stop(t, p);
    }
    rd_kafka_topic_destroy(t);
    rd_kafka_destroy(rk);
}

/* ---- the test ---- */

static uint64_t epoch_names_partition(void *ctx, const char *name, int32_t partition)
{
    (void)ctx;
    assert_string_equal(name, topic);
    return (uint64_t)partition + 1;
}

static void publish(struct fixture *f, uint32_t n)
{
    static const char tags[] = "{\"secret\":\"x\",\"city\":\"K\\u00f6ln\"}";
    char key[16], value[16];
    snprintf(key, sizeof key, "key-%u", n % KEYS);
    snprintf(value, sizeof value, "%u", n);
    dun_err e = fixture_publish(f, (struct producer_record){.key = dun_slice_str(key),
                                                            .value = dun_slice_str(value),
                                                            .publisher = dun_slice_str(value),
                                                            .tags = dun_slice_str(tags)});
    assert_true(e == DUN_OK || e == DUN_E_OVERLOADED);
}

static void compare(const struct fixture *f, const struct found *found)
{
    uint32_t ok = 0, placeless = 0, unknown = 0, unknown_found = 0, refused = 0;
    for (uint32_t i = 0; i < RECORDS; i++) {
        const struct kafka_reply *r = &f->r.of[i];
        if (found[i].count > 1) fail_msg("record %u is there %u times", i, found[i].count);
        if (f->r.accepted[i] && r->err == DUN_OK) {
            if (found[i].count == 0) fail_msg("record %u was acknowledged and is lost", i);
            ok++;
            placeless += r->seq == 0;
            if (r->seq == 0) continue;
            assert_int_equal(r->seq, found[i].seq);
            assert_int_equal(r->epoch, found[i].partition + 1);
        } else if (f->r.accepted[i] && r->err == DUN_E_TIMEOUT) {
            unknown++;
            unknown_found += found[i].count;
        } else {
            if (found[i].count != 0) fail_msg("record %u was refused and is there", i);
            refused++;
        }
    }
    fprintf(stderr, "%u acknowledged (%u without a place), %u unknown (%u written), %u refused\n",
            ok, placeless, unknown, unknown_found, refused);
    assert_true(ok > RECORDS / 2);
}

/* Each time until the others have taken over. */
static void *disturb(void *arg)
{
    static const char *const verbs[][2] = {{"kill", "restart"}, {"freeze", "thaw"}};
    (void)arg;
    for (int partition = 0; partition < 2; partition++) {
        int leader = leader_of(partition);
        tell(verbs[partition][0], leader);
        while (leader_of(partition) == leader)
            usleep(PACE_US);
        tell(verbs[partition][1], leader);
    }
    return NULL;
}

static void no_answer_is_wrong_when_leaders_fail(void **state)
{
    (void)state;
    static struct found found[RECORDS];
    pthread_t disturber;
    snprintf(topic, sizeof topic, "producer-%d", getpid());
    create_topic(topic, "min.insync.replicas", "2");
    struct fixture *f = fixture_create(brokers, topic);
    f->epoch = epoch_names_partition;
    fixture_start(f);
    for (uint32_t n = 0; n < RECORDS; n++) {
        if (n == RECORDS / 10) assert_int_equal(pthread_create(&disturber, NULL, disturb, NULL), 0);
        if (n == RECORDS - RECORDS / 10) pthread_join(disturber, NULL);
        publish(f, n);
        if (f->accepted > WINDOW) fixture_wait(f, f->accepted - WINDOW);
        usleep(PACE_US);
    }
    fixture_stop(f);
    read_topic(found);
    compare(f, found);
    free(f);
}

static void a_topic_that_is_missing_can_be_created(void **state)
{
    (void)state;
    char name[64];
    snprintf(name, sizeof name, "missing-%d", getpid());
    struct fixture *f = fixture_create(brokers, name);
    fixture_start(f);
    assert_int_equal(fixture_ask(f, "k", "1").err, DUN_E_UNKNOWN);
    assert_int_equal(fixture_ask(f, "k", "1").err, DUN_E_UNKNOWN);
    create_topic(name, "min.insync.replicas", "2");
    uint64_t until = dun_clock_mono_ms() + CALL_MS;
    while (fixture_ask(f, "k", "1").err != DUN_OK) {
        assert_true(dun_clock_mono_ms() < until);
        usleep(100000);
    }
    fixture_end(f);
}

static void a_record_too_big_does_not_harm_its_neighbours(void **state)
{
    (void)state;
    enum { SIZE_MAX_OF_TOPIC = 10000, N = 100 };
    static const char big[SIZE_MAX_OF_TOPIC];
    char name[64];
    snprintf(name, sizeof name, "small-%d", getpid());
    create_topic(name, "max.message.bytes", "10000");
    struct fixture *f = fixture_create(brokers, name);
    /* Else a batch of small records could be too big, until the limit is known. */
    f->o.settings[f->o.setting_count++] = (struct kafka_setting){"batch.size", "5000"};
    fixture_start(f);
    for (int i = 0; i < N; i++) {
        size_t len = i % 10 == 5 ? sizeof big : 10;
        struct producer_record r = {.key = dun_slice_str("k"), .value = dun_slice(big, len)};
        dun_err e = fixture_publish(f, r);
        if (e != DUN_OK) f->r.of[i].err = e;
    }
    fixture_wait(f, f->accepted);
    for (int i = 0; i < N; i++)
        assert_int_equal(f->r.of[i].err, i % 10 == 5 ? DUN_E_TOO_BIG : DUN_OK);
    fixture_end(f);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_topic_that_is_missing_can_be_created),
        cmocka_unit_test(a_record_too_big_does_not_harm_its_neighbours),
        cmocka_unit_test(no_answer_is_wrong_when_leaders_fail),
    };
    if (argc != 4) return 64;
    script = argv[1];
    dir = argv[2];
    brokers = argv[3];
    return cmocka_run_group_tests(tests, NULL, NULL);
}
