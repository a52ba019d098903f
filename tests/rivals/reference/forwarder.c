/* tests/rivals/reference/forwarder.c: the program that users of Mosquitto put between it and Kafka, for W18.
 * Usage: forwarder export|import MQTT_PORT BROKER
 * It is the cheapest of its kind. It acknowledges a reading before Kafka has it, and saves no
 * position, so its death loses messages. */
#include <librdkafka/rdkafka.h>
#include <mosquitto.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { PARTITIONS = 16, IN_FLIGHT = 1000, KEEP_ALIVE_S = 600, BATCH = 1000, POLL_MS = 10 };

static void require(bool holds, const char *what)
{
    if (holds) return;
    (void)fprintf(stderr, "forwarder: cannot %s\n", what);
    exit(1);
}

static rd_kafka_t *open_kafka(rd_kafka_type_t type, const char *broker, const char *name,
                              const char *value)
{
    char why[256];
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    require(rd_kafka_conf_set(conf, "bootstrap.servers", broker, why, sizeof why) == 0 &&
                rd_kafka_conf_set(conf, name, value, why, sizeof why) == 0,
            "configure librdkafka");
    rd_kafka_t *kafka = rd_kafka_new(type, conf, why, sizeof why);
    require(kafka != NULL, "start librdkafka");
    return kafka;
}

static void say_ready(void)
{
    require(puts("ready") >= 0 && fflush(stdout) == 0, "write");
}

static void on_subscribed(struct mosquitto *mqtt, void *kafka, int id, int count, const int *qos)
{
    (void)mqtt, (void)kafka, (void)id;
    require(count == 1 && qos[0] == 1, "subscribe");
    say_ready();
}

static void on_reading(struct mosquitto *mqtt, void *kafka, const struct mosquitto_message *m)
{
    const char *device = m->topic + strlen("cars/");
    (void)mqtt;
    require(rd_kafka_producev(kafka, RD_KAFKA_V_TOPIC("gps"),
                              RD_KAFKA_V_MSGFLAGS(RD_KAFKA_MSG_F_COPY | RD_KAFKA_MSG_F_BLOCK),
                              RD_KAFKA_V_KEY(device, strcspn(device, "/")),
                              RD_KAFKA_V_VALUE(m->payload, (size_t)m->payloadlen),
                              RD_KAFKA_V_HEADER("topic", m->topic, -1), RD_KAFKA_V_END) == 0,
            "produce");
}

static void export_readings(struct mosquitto *mqtt, const char *broker)
{
    mosquitto_user_data_set(mqtt,
                            open_kafka(RD_KAFKA_PRODUCER, broker, "enable.idempotence", "true"));
    mosquitto_subscribe_callback_set(mqtt, on_subscribed);
    mosquitto_message_callback_set(mqtt, on_reading);
    require(mosquitto_subscribe(mqtt, NULL, "cars/+/gps", 1) == 0, "subscribe");
    mosquitto_loop_forever(mqtt, -1, 1);
}

static int unacknowledged;

static void on_acknowledged(struct mosquitto *mqtt, void *ctx, int id)
{
    (void)mqtt, (void)ctx, (void)id;
    unacknowledged--;
}

static void publish_command(struct mosquitto *mqtt, const rd_kafka_message_t *r)
{
    char topic[64];
    (void)snprintf(topic, sizeof topic, "cars/%.*s/command", (int)r->key_len, (const char *)r->key);
    require(mosquitto_publish(mqtt, NULL, topic, (int)r->len, r->payload, 1, false) == 0,
            "publish");
    unacknowledged++;
}

static void import_commands(struct mosquitto *mqtt, const char *broker)
{
    rd_kafka_t *kafka = open_kafka(RD_KAFKA_CONSUMER, broker, "fetch.wait.max.ms", "100");
    rd_kafka_topic_t *topic = rd_kafka_topic_new(kafka, "commands", NULL);
    rd_kafka_queue_t *queue = rd_kafka_queue_new(kafka);
    for (int32_t i = 0; i < PARTITIONS; i++)
        require(rd_kafka_consume_start_queue(topic, i, RD_KAFKA_OFFSET_BEGINNING, queue) == 0,
                "consume");
    mosquitto_publish_callback_set(mqtt, on_acknowledged);
    say_ready();
    for (;;) {
        rd_kafka_message_t *records[BATCH];
        ssize_t count = rd_kafka_consume_batch_queue(queue, POLL_MS, records, BATCH);
        for (ssize_t i = 0; i < count; i++) {
            if (records[i]->err == 0) publish_command(mqtt, records[i]);
            rd_kafka_message_destroy(records[i]);
        }
        while (unacknowledged > 0)
            require(mosquitto_loop(mqtt, -1, 1) == 0, "reach Mosquitto");
    }
}

int main(int argc, char **argv)
{
    require(argc == 4, "run without: export|import MQTT_PORT BROKER");
    mosquitto_lib_init();
    struct mosquitto *mqtt = mosquitto_new("forwarder", true, NULL);
    mosquitto_int_option(mqtt, MOSQ_OPT_SEND_MAXIMUM, IN_FLIGHT);
    require(mosquitto_connect(mqtt, "127.0.0.1", (int)strtol(argv[2], NULL, 10), KEEP_ALIVE_S) == 0,
            "connect to Mosquitto");
    if (strcmp(argv[1], "export") == 0)
        export_readings(mqtt, argv[3]);
    else
        import_commands(mqtt, argv[3]);
    return 1;
}
