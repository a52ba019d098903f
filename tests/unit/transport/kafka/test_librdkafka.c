/* Provokes the races in librdkafka's statistics that tests/sanitizers/tsan_librdkafka corrects. Without a
 * correction, ThreadSanitizer reports one here in about every other run, and elsewhere rarely. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "transport/kafka/conf.h"

#include <librdkafka/rdkafka_mock.h>

enum { BROKERS = 16, WAIT_MS = 60000 };

struct counts {
    uint32_t rounds, failed;
};

static int on_stats(rd_kafka_t *rk, char *json, size_t len, void *opaque)
{
    (void)rk, (void)json, (void)len;
    ((struct counts *)opaque)->rounds++;
    return 0;
}

static void on_delivery(rd_kafka_t *rk, const rd_kafka_message_t *message, void *opaque)
{
    (void)rk;
    ((struct counts *)opaque)->failed += message->err != RD_KAFKA_RESP_ERR_NO_ERROR;
}

static void send_to_each_broker(rd_kafka_t *rk)
{
    for (int32_t partition = 0; partition < BROKERS; partition++)
        assert_int_equal(rd_kafka_producev(rk, RD_KAFKA_V_TOPIC("t"),
                                           RD_KAFKA_V_PARTITION(partition), RD_KAFKA_V_END),
                         0);
    assert_int_equal(rd_kafka_flush(rk, WAIT_MS), 0);
}

static void statistics_go_on_while_requests_time_out(void **state)
{
    (void)state;
    char why[256];
    rd_kafka_t *host = rd_kafka_new(RD_KAFKA_PRODUCER, NULL, why, sizeof why);
    assert_non_null(host);
    rd_kafka_mock_cluster_t *cluster = rd_kafka_mock_cluster_new(host, BROKERS);
    assert_non_null(cluster);
    rd_kafka_mock_topic_create(cluster, "t", BROKERS, 1);
    for (int32_t broker = 1; broker <= BROKERS; broker++)
        rd_kafka_mock_partition_set_leader(cluster, "t", broker - 1, broker);

    struct counts counts = {0};
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    conf_set(conf, "bootstrap.servers", rd_kafka_mock_cluster_bootstraps(cluster));
    conf_set(conf, "message.timeout.ms", "1500");
    conf_set(conf, "statistics.interval.ms", "10");
    rd_kafka_conf_set_opaque(conf, &counts);
    rd_kafka_conf_set_stats_cb(conf, on_stats);
    rd_kafka_conf_set_dr_msg_cb(conf, on_delivery);
    rd_kafka_t *rk = rd_kafka_new(RD_KAFKA_PRODUCER, conf, why, sizeof why);
    assert_non_null(rk);

    send_to_each_broker(rk); /* to connect */
    for (int32_t broker = 1; broker <= BROKERS; broker++)
        rd_kafka_mock_broker_set_rtt(cluster, broker, WAIT_MS);
    counts = (struct counts){0};
    send_to_each_broker(rk);
    assert_int_equal(counts.failed, BROKERS);
    assert_true(counts.rounds > 0);

    rd_kafka_destroy(rk);
    rd_kafka_mock_cluster_destroy(cluster);
    rd_kafka_destroy(host);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(statistics_go_on_while_requests_time_out),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
