/* Claims of transport/kafka/consume/watch.h, with brokers that lie. Real ones are in tests/kafka. */
#include "tests/kafka/peer.h"
#include "tests/unit/transport/kafka/clients.h"
#include "transport/kafka/consume/checkpoint_file.h"
#include "transport/kafka/consume/refill.h"
#include "transport/kafka/partitioner.h"

#include <librdkafka/rdkafka_mock.h>

enum { FETCH = 1, LIST_OFFSETS = 2 }; /* Kafka's numbers of the requests */

static struct broker broker;
static rd_kafka_mock_cluster_t *cluster;

/* A broker that hung says so while it still believes that it leads the partition. */
static void a_log_that_is_too_short_for_a_moment_is_the_same_one(void **state)
{
    (void)state;
    rd_kafka_mock_topic_create(cluster, "t", 1, 1);
    struct peer *p = peer_create(&broker, "t");
    peer_start(p);
    PEER_WAIT(p, peer_topic(p).filled);
    uint64_t epoch = peer_place(p, "/t/k0").epoch;
    broker_send_range(&broker, "t", 0, 10, 1);
    PEER_WAIT(p, p->count == 10);
    rd_kafka_mock_push_request_errors(cluster, FETCH, 2, RD_KAFKA_RESP_ERR_OFFSET_OUT_OF_RANGE,
                                      RD_KAFKA_RESP_ERR_OFFSET_OUT_OF_RANGE);
    PEER_WAIT(p, peer_topic(p).why[0] != '\0');
    broker_send_range(&broker, "t", 10, 20, 1);
    PEER_WAIT(p, p->count == 20);
    assert_int_equal(p->raises, 0);
    assert_int_equal(p->resyncs, 0);
    assert_true(peer_place(p, "/t/k0").epoch == epoch);
    PEER_WAIT(p, peer_topic(p).why[0] == '\0');
    peer_end(p);
}

/* Partition 0 at the first broker, and partition 1 at @leader. */
static void create_pair(const char *topic, int32_t leader)
{
    rd_kafka_mock_topic_create(cluster, topic, 2, 1);
    rd_kafka_mock_partition_set_leader(cluster, topic, 0, 1);
    rd_kafka_mock_partition_set_leader(cluster, topic, 1, leader);
}

/* murmur2 puts the key "a" into the first of two partitions, and "abc" into the second. */
static void a_partition_without_a_leader_holds_up_no_other(void **state)
{
    (void)state;
    create_pair("u", -1);
    struct peer *p = peer_create(&broker, "u");
    peer_start(p);
    PEER_WAIT(p, peer_place(p, "/u/a").epoch != 0);
    PEER_WAIT(p, peer_topic(p).unread[KAFKA_UNREAD_NO_LEADER] == 1);
    assert_non_null(strstr(peer_topic(p).why, "partition 1 has no leader"));
    assert_true(peer_place(p, "/u/abc").epoch == 0 && !peer_topic(p).filled);
    rd_kafka_mock_partition_set_leader(cluster, "u", 1, 2);
    PEER_WAIT(p, peer_topic(p).filled && peer_topic(p).why[0] == '\0');
    broker_send(&broker, "u", "abc", "1");
    PEER_WAIT(p, p->count == 1);

    rd_kafka_mock_partition_set_leader(cluster, "u", 1, -1); /* and while the peer runs */
    PEER_WAIT(p, strstr(p->events, "kafka_partitions_unread") != NULL &&
                     peer_topic(p).unread[KAFKA_UNREAD_NO_LEADER] == 1);
    assert_int_equal(p->resyncs, 0);
    peer_end(p);
}

static void send_to(const char *topic, int32_t partition, const char *key, const char *value,
                    int64_t time_ms)
{
    assert_int_equal(rd_kafka_producev(
                         broker.rk, RD_KAFKA_V_TOPIC(topic), RD_KAFKA_V_PARTITION(partition),
                         RD_KAFKA_V_KEY(key, strlen(key)), RD_KAFKA_V_MSGFLAGS(RD_KAFKA_MSG_F_COPY),
                         RD_KAFKA_V_VALUE((void *)(uintptr_t)value, strlen(value)),
                         RD_KAFKA_V_TIMESTAMP(time_ms), RD_KAFKA_V_END),
                     0);
    broker_flush(&broker);
}

/* Each key has its old value in the other's partition, and the second partition comes late. */
static void latest_values_hold_however_late_a_partition_is_read(void **state)
{
    (void)state;
    create_pair("late", 1);
    send_to("late", 0, "abc", "1", 1000);
    send_to("late", 1, "a", "1", 1000);
    send_to("late", 0, "a", "2", 2000);
    send_to("late", 1, "abc", "2", 2000);
    rd_kafka_mock_partition_set_leader(cluster, "late", 1, -1);
    struct peer *p = peer_create(&broker, "late");
    p->options.rules[0].latest = true;
    p->namespaces[1].history_ttl_ms = 1ull << 40;
    peer_start(p);
    PEER_WAIT(p, peer_place(p, "/late/a").epoch != 0 && !peer_place(p, "/late/a").unsure);
    uint64_t first = peer_place(p, "/late/a").epoch;
    struct feed_state place;
    assert_true(kafka_find(p->kafka, dun_slice_str("/late/abc"), first, &place));
    assert_int_equal(place.epoch, 0);

    rd_kafka_mock_partition_set_leader(cluster, "late", 1, 1);
    PEER_WAIT(p, peer_topic(p).filled);
    assert_true(peer_position(p, "/late/a").epoch == first);
    assert_true(peer_position(p, "/late/abc").epoch == peer_place(p, "/late/abc").epoch);
    peer_end(p);
}

static uint32_t brokers_up(struct peer *p)
{
    static struct kafka_status s;
    kafka_status(p->kafka, &s);
    return s.brokers_up;
}

/* The metadata still names it as the leader. The third broker is as silent, but has said why. */
static void a_broker_that_does_not_respond_is_named(void **state)
{
    (void)state;
    rd_kafka_mock_topic_create(cluster, "v", 3, 1);
    rd_kafka_mock_partition_set_leader(cluster, "v", 0, 3);
    rd_kafka_mock_partition_set_leader(cluster, "v", 1, 2);
    rd_kafka_mock_partition_set_leader(cluster, "v", 2, 1);
    struct peer *p = peer_create(&broker, "v");
    peer_start(p);
    PEER_WAIT(p, peer_topic(p).filled);
    PEER_WAIT(p, brokers_up(p) == 3); /* a quota holds up no new connection */
    clients_throttle(3, PEER_WAIT_MS);
    rd_kafka_mock_broker_set_rtt(cluster, 3, 8000);
    rd_kafka_mock_broker_set_rtt(cluster, 2, 8000);
    PEER_WAIT(p, peer_topic(p).unread[KAFKA_UNREAD_UNREACHABLE] > 0);
    assert_int_equal(peer_topic(p).unread[KAFKA_UNREAD_UNREACHABLE], 1);
    assert_non_null(strstr(peer_topic(p).why, "broker 2 does not respond for partition 1"));
    rd_kafka_mock_broker_set_rtt(cluster, 2, 0);
    PEER_WAIT(p, peer_topic(p).why[0] == '\0' && strstr(p->events, "kafka_throttled") != NULL);
    assert_null(strstr(p->events, "kafka_silent"));
    rd_kafka_mock_broker_set_rtt(cluster, 3, 0);
    peer_end(p);
}

static void a_request_for_offsets_that_fails_is_halved(void **state)
{
    (void)state;
    create_pair("w", 1);
    /* For both partitions, and then for the first alone. */
    rd_kafka_mock_push_request_errors(cluster, LIST_OFFSETS, 2,
                                      RD_KAFKA_RESP_ERR_KAFKA_STORAGE_ERROR,
                                      RD_KAFKA_RESP_ERR_KAFKA_STORAGE_ERROR);
    struct peer *p = peer_create(&broker, "w");
    peer_start(p);
    PEER_WAIT(p, peer_topic(p).filled);
    broker_send(&broker, "w", "a", "1");
    broker_send(&broker, "w", "abc", "2");
    PEER_WAIT(p, p->count == 2);
    peer_end(p);
}

static void key_in(uint32_t partition, uint32_t count, char key[16])
{
    int i = 0;
    do
        snprintf(key, 16, "k%d", i++);
    while (partitioner_pick(KAFKA_MURMUR2, dun_slice_str(key), count) != partition);
}

/* Asks for the first record of each partition of "x". true: one has come. */
static bool backfill_each(struct peer *p, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        char key[16], channel[32];
        key_in(i, count, key);
        snprintf(channel, sizeof channel, "/x/%s", key);
        const struct kafka_refill q = {.channel = dun_slice_str(channel),
                                       .epoch = peer_place(p, channel).epoch,
                                       .last = 1,
                                       .bytes_max = 1000};
        assert_int_equal(kafka_refill(p->kafka, &q), DUN_OK);
    }
    return p->refill[0].seq == 1;
}

static void backfills_without_a_leader_hold_up_no_other(void **state)
{
    (void)state;
    enum { DEAD = REFILL_READS_MAX };
    char key[16];
    rd_kafka_mock_topic_create(cluster, "x", DEAD + 1, 1);
    struct peer *p = peer_create(&broker, "x");
    peer_start(p);
    PEER_WAIT(p, peer_topic(p).filled);
    key_in(DEAD, DEAD + 1, key);
    broker_send(&broker, "x", key, "1");
    PEER_WAIT(p, p->count == 1);
    for (int32_t i = 0; i < DEAD; i++)
        rd_kafka_mock_partition_set_leader(cluster, "x", i, -1);
    PEER_WAIT(p, backfill_each(p, DEAD + 1));
    peer_end(p);
}

/* A peer that has read the one record of @topic. @q asks for it again. */
static void start_with_record(struct peer *p, const char *topic, const char *channel,
                              struct kafka_refill *q)
{
    rd_kafka_mock_topic_create(cluster, topic, 1, 1);
    peer_start(p);
    PEER_WAIT(p, peer_topic(p).filled);
    broker_send(&broker, topic, "a", "1");
    PEER_WAIT(p, p->count == 1);
    *q = (struct kafka_refill){.channel = dun_slice_str(channel),
                               .epoch = peer_place(p, channel).epoch,
                               .last = 1,
                               .bytes_max = 1000};
}

static void cancelled_backfills_take_no_place(void **state)
{
    (void)state;
    struct kafka_refill q;
    struct peer *p = peer_create(&broker, "gone");
    start_with_record(p, "gone", "/gone/a", &q);
    rd_kafka_mock_partition_set_leader(cluster, "gone", 0, -1);
    for (q.cookie = 1; q.cookie <= (uint64_t)2 * KAFKA_REFILLS_MAX; q.cookie++) {
        assert_int_equal(kafka_refill(p->kafka, &q), DUN_OK);
        kafka_cancel_refill(p->kafka, q.cookie - 1);
    }
    PEER_WAIT(p, p->refills > 0);
    assert_int_equal(p->refills, 1); /* the last one */
    peer_end(p);
}

static void a_consumer_for_backfills_that_cannot_be_made_is_logged(void **state)
{
    (void)state;
    char number[] = "1000";
    struct kafka_refill q;
    struct peer *p = peer_create(&broker, "made");
    p->options.settings[p->options.setting_count++] =
        (struct kafka_setting){.name = "reconnect.backoff.max.ms", .value = number};
    start_with_record(p, "made", "/made/a", &q);
    number[0] = 'x'; /* as if a certificate had been removed since the start */
    for (uint32_t i = 1; i <= 2; i++) {
        assert_int_equal(kafka_refill(p->kafka, &q), DUN_OK);
        PEER_WAIT(p, p->refills == i && p->refilled == DUN_E_UNREADY);
    }
    number[0] = '1';
    assert_int_equal(kafka_refill(p->kafka, &q), DUN_OK);
    PEER_WAIT(p, p->refills == 3);
    const char *first = strstr(p->events, "kafka_backfill_failed");
    assert_non_null(first);
    assert_null(strstr(first + 1, "kafka_backfill_failed"));
    PEER_WAIT(p, p->refill[0].seq == 1 || kafka_refill(p->kafka, &q) != DUN_OK);
    assert_int_equal(p->refill[0].seq, 1);
    peer_end(p);
}

/* Runs a peer on @dir until it has read @topic in the generation @want. Returns the epoch. */
static uint64_t run_on_directory(const char *dir, const char *topic, uint64_t generation,
                                 uint64_t want)
{
    char channel[32];
    snprintf(channel, sizeof channel, "/%s/k0", topic);
    struct peer *p = peer_create(&broker, topic);
    p->options.dir = dir;
    p->generation = generation;
    peer_start(p);
    PEER_WAIT(p, peer_topic(p).filled && peer_topic(p).generation == want);
    uint64_t epoch = peer_place(p, channel).epoch;
    assert_null(strstr(p->events, "kafka_checkpoint_failed"));
    peer_end(p);
    return epoch;
}

/* The mock cannot truncate a log, so the checkpoint is changed instead. */
static void a_log_that_changed_while_the_peer_was_stopped_gets_a_new_epoch(void **state)
{
    (void)state;
    enum { OTHER_RECORD, OTHER_EARLIER_RECORD, SHORTER, CASES };
    char dir[] = "/tmp/dunlin-checkpoints-XXXXXX", path[128];
    assert_non_null(mkdtemp(dir));
    rd_kafka_mock_topic_create(cluster, "cut", 1, 1);
    broker_send_range(&broker, "cut", 0, 10, 1);
    broker_flush(&broker);
    uint64_t epoch = run_on_directory(dir, "cut", 0, 0);
    assert_true(run_on_directory(dir, "cut", 0, 0) == epoch);
    for (uint64_t i = 0; i < CASES; i++) {
        struct checkpoints all = {0};
        struct checkpoint_file *file = checkpoint_file_open(dir, &dun_log_stderr, &all);
        struct checkpoint *saved = checkpoints_get(&all, "cut", epoch, 1);
        assert_true(saved->last.set && saved->last.offset == 9);
        if (i == OTHER_RECORD) saved->last.hash++;
        if (i == OTHER_EARLIER_RECORD) saved->before = (struct mark){.offset = 3, .set = true};
        if (i == SHORTER) saved->last.offset++;
        checkpoint_file_save(file, &all);
        checkpoint_file_close(file);
        checkpoints_deinit(&all);
        epoch = run_on_directory(dir, "cut", i, i + 1);
    }
    snprintf(path, sizeof path, "%s/" CHECKPOINT_FILE, dir);
    assert_int_equal(truncate(path, 20), 0);
    struct peer *p = peer_create(&broker, "cut");
    p->options.dir = dir;
    peer_start(p);
    PEER_WAIT(p, peer_topic(p).filled && strstr(p->events, "kafka_checkpoint_failed") != NULL);
    peer_end(p);
    assert_int_equal(unlink(path), 0);
    assert_int_equal(rmdir(dir), 0);
}

static bool fails_with_doubts(struct peer *p, uint32_t count)
{
    static struct kafka_status s;
    kafka_status(p->kafka, &s);
    return s.topics_failing == 1 && s.topics_in_doubt == count;
}

/* Otherwise a peer that never gets the new epoch would keep its subscribers for ever. */
static void a_replaced_log_is_in_doubt_only_for_a_moment(void **state)
{
    (void)state;
    char dir[] = "/tmp/dunlin-checkpoints-XXXXXX", path[128];
    assert_non_null(mkdtemp(dir));
    rd_kafka_mock_topic_create(cluster, "doubted", 1, 1);
    broker_send_range(&broker, "doubted", 0, 10, 1);
    broker_flush(&broker);
    uint64_t epoch = run_on_directory(dir, "doubted", 0, 0);
    struct checkpoints all = {0};
    struct checkpoint_file *file = checkpoint_file_open(dir, &dun_log_stderr, &all);
    checkpoints_get(&all, "doubted", epoch, 1)->last.hash++;
    checkpoint_file_save(file, &all);
    checkpoint_file_close(file);
    checkpoints_deinit(&all);

    struct peer *p = peer_create(&broker, "doubted");
    p->options.dir = dir;
    p->outvoted = true;
    peer_start(p);
    PEER_WAIT(p, fails_with_doubts(p, 1));
    PEER_WAIT(p, fails_with_doubts(p, 0));
    peer_end(p);
    snprintf(path, sizeof path, "%s/" CHECKPOINT_FILE, dir);
    assert_int_equal(unlink(path), 0);
    assert_int_equal(rmdir(dir), 0);
}

int main(void)
{
    char why[256];
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_log_that_is_too_short_for_a_moment_is_the_same_one),
        cmocka_unit_test(a_partition_without_a_leader_holds_up_no_other),
        cmocka_unit_test(latest_values_hold_however_late_a_partition_is_read),
        cmocka_unit_test(backfills_without_a_leader_hold_up_no_other),
        cmocka_unit_test(cancelled_backfills_take_no_place),
        cmocka_unit_test(a_consumer_for_backfills_that_cannot_be_made_is_logged),
        cmocka_unit_test(a_log_that_changed_while_the_peer_was_stopped_gets_a_new_epoch),
        cmocka_unit_test(a_replaced_log_is_in_doubt_only_for_a_moment),
        cmocka_unit_test(a_request_for_offsets_that_fails_is_halved),
        cmocka_unit_test(a_broker_that_does_not_respond_is_named),
    };
    rd_kafka_t *rk = rd_kafka_new(RD_KAFKA_PRODUCER, rd_kafka_conf_new(), why, sizeof why);
    cluster = rd_kafka_mock_cluster_new(rk, 3);
    /* From version 12 on, the mock of librdkafka 2.8 crashes at a fetch from a partition without a leader. */
    rd_kafka_mock_set_apiversion(cluster, FETCH, 0, 11);
    broker.addresses = rd_kafka_mock_cluster_bootstraps(cluster);
    broker.rk = broker_producer(&broker, NULL);
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    rd_kafka_destroy(broker.rk);
    rd_kafka_mock_cluster_destroy(cluster);
    rd_kafka_destroy(rk);
    return failed;
}
