/* tests/kafka/test_reader.c: topics of a real Kafka, and what becomes of them.
 * Usage: test_reader KAFKA DIR BROKERS SASL-BROKERS USER PASSWORD [TEST]
 * KAFKA is scripts/kafka, and in DIR is its cluster of one node. TEST may be a pattern.
 * With DUN_TEST_FULL=1 it also compares its rate with that of a bare consumer. */
#include "peer.h"

static struct broker broker;
static const char *sasl_addresses, *user, *password;

static void name_topic(char out[32])
{
    static int number;
    snprintf(out, 32, "t%d-%d", (int)getpid(), ++number);
}

/* Records @first to @end - 1 have come once each, and those of a key in order, and nothing else,
 * from message @at on. @epoch 0: whatever it is. */
static void expect_range(struct peer *p, uint32_t at, int first, int end, int keys)
{
    int *next = calloc((size_t)keys, sizeof *next);
    assert_non_null(next);
    for (int i = first; i < first + keys; i++)
        next[i % keys] = i;
    pthread_mutex_lock(&p->lock);
    assert_int_equal(p->count - at, end - first);
    for (uint32_t i = at; i < p->count; i++) {
        const struct got *g = &p->got[i];
        assert_false(g->hole);
        assert_true(g->key >= 0 && g->key < keys);
        assert_int_equal(g->number, next[g->key]);
        assert_true(g->prev_seq < g->seq);
        next[g->key] += keys;
    }
    pthread_mutex_unlock(&p->lock);
    free(next);
}

/* ---- reading ---- */

static void records_come_once_and_in_order_while_the_broker_dies(void **state)
{
    (void)state;
    enum { N = 40000, KEYS = 100 };
    char topic[32];
    name_topic(topic);
    broker_create_topic(&broker, topic, 4, NULL);
    broker_send_range(&broker, topic, 0, N / 4, KEYS);
    broker_flush(&broker);
    struct peer *p = peer_create(&broker, topic);
    peer_start(p);
    PEER_WAIT(p, p->count >= N / 4);
    broker_call(&broker, "kill");
    broker_send_range(&broker, topic, N / 4, N / 2, KEYS);
    broker_call(&broker, "restart");
    broker_send_range(&broker, topic, N / 2, N, KEYS);
    broker_flush(&broker);
    PEER_WAIT(p, p->count >= N);
    expect_range(p, 0, 0, N, KEYS);
    assert_int_equal(p->resyncs, 0);
    assert_int_equal(p->raises, 0);
    peer_end(p);
}

static void a_peer_starts_without_a_broker(void **state)
{
    (void)state;
    char topic[32], channel[64];
    name_topic(topic);
    snprintf(channel, sizeof channel, "/%s/k0", topic);
    broker_create_topic(&broker, topic, 1, NULL);
    broker_send_range(&broker, topic, 0, 10, 2);
    broker_flush(&broker);
    broker_call(&broker, "kill");
    struct peer *p = peer_create(&broker, topic);
    peer_start(p);
    assert_int_equal(peer_place(p, channel).epoch, 0);
    broker_call(&broker, "restart");
    PEER_WAIT(p, p->count >= 10);
    expect_range(p, 0, 0, 10, 2);
    peer_end(p);
}

static void nothing_is_read_before_the_generation_is_known(void **state)
{
    (void)state;
    char topic[32], channel[64];
    name_topic(topic);
    snprintf(channel, sizeof channel, "/%s/k0", topic);
    broker_create_topic(&broker, topic, 1, NULL);
    broker_send_range(&broker, topic, 0, 10, 2);
    broker_flush(&broker);
    struct peer *p = peer_create(&broker, topic);
    p->unready = true;
    peer_start(p);
    PEER_WAIT(p, strstr(peer_topic(p).why, "majority") != NULL);
    assert_int_equal(peer_place(p, channel).epoch, 0);
    pthread_mutex_lock(&p->lock);
    assert_int_equal(p->count, 0);
    p->unready = false;
    pthread_mutex_unlock(&p->lock);
    PEER_WAIT(p, p->count == 10);
    assert_int_not_equal(peer_place(p, channel).epoch, 0);
    peer_end(p);
}

static void a_pattern_finds_new_topics(void **state)
{
    (void)state;
    char topic[32], pattern[64];
    name_topic(topic);
    snprintf(pattern, sizeof pattern, "re:^%s", topic);
    struct peer *p = peer_create(&broker, pattern);
    peer_start(p);
    broker_create_topic(&broker, topic, 2, NULL);
    broker_send_range(&broker, topic, 0, 10, 2);
    broker_flush(&broker);
    PEER_WAIT(p, p->count == 10);
    expect_range(p, 0, 0, 10, 2);
    peer_end(p);
}

static struct peer *peer_with_login(const char *topic, const char *mechanism, const char *secret)
{
    struct peer *p = peer_create(&broker, topic);
    p->options.brokers = sasl_addresses;
    p->options.settings[0] = (struct kafka_setting){"security.protocol", "SASL_PLAINTEXT"};
    p->options.settings[1] = (struct kafka_setting){"sasl.mechanisms", mechanism};
    p->options.settings[2] = (struct kafka_setting){"sasl.username", user};
    p->options.settings[3] = (struct kafka_setting){"sasl.password", secret};
    p->options.setting_count = 4;
    peer_start(p);
    return p;
}

static void a_login_that_fails_names_the_remedy(void **state)
{
    (void)state;
    char topic[32], why[512];
    name_topic(topic);
    broker_create_topic(&broker, topic, 1, NULL);
    broker_send_range(&broker, topic, 0, 10, 2);
    broker_flush(&broker);
    struct peer *p = peer_with_login(topic, "PLAIN", "wrong");
    PEER_WAIT(p, strstr(peer_why(p, why), "sasl.password") != NULL);
    peer_end(p);
    p = peer_with_login(topic, "PLAIN", password);
    PEER_WAIT(p, p->count == 10);
    peer_end(p);
    /* Only newer versions of librdkafka speak SCRAM with Kafka 4. */
    p = peer_with_login(topic, "SCRAM-SHA-256", password);
    PEER_WAIT(p, p->count == 10 || strstr(peer_why(p, why), "2.6.1") != NULL);
    assert_int_equal(p->count == 10, rd_kafka_version() >= 0x02060100);
    peer_end(p);
}

/* ---- positions ---- */

static void the_position_passes_what_is_no_record(void **state)
{
    (void)state;
    char topic[32], channel[64];
    name_topic(topic);
    snprintf(channel, sizeof channel, "/%s/k0", topic);
    broker_create_topic(&broker, topic, 1, NULL);
    rd_kafka_t *rk = broker_producer(&broker, topic);
    assert_null(rd_kafka_init_transactions(rk, BROKER_CALL_MS));
    for (int aborted = 0; aborted < 2; aborted++) {
        assert_null(rd_kafka_begin_transaction(rk));
        for (int i = 0; i < 2; i++)
            broker_send_by(rk, topic, "k0", "1", NULL);
        assert_int_equal(rd_kafka_flush(rk, BROKER_CALL_MS), 0);
        assert_null(aborted ? rd_kafka_abort_transaction(rk, BROKER_CALL_MS)
                            : rd_kafka_commit_transaction(rk, BROKER_CALL_MS));
    }
    struct peer *p = peer_create(&broker, topic);
    peer_start(p);
    /* Two records, the end of their transaction, two that were aborted, and the end of these. */
    PEER_WAIT(p, peer_place(p, channel).position == 6 && p->count >= 2);
    pthread_mutex_lock(&p->lock);
    assert_int_equal(p->count, 2);
    assert_int_equal(p->got[1].seq, 2);
    pthread_mutex_unlock(&p->lock);

    /* A transaction that hangs withholds what comes behind it. */
    assert_null(rd_kafka_begin_transaction(rk));
    broker_send_by(rk, topic, "k0", "2", NULL);
    assert_int_equal(rd_kafka_flush(rk, BROKER_CALL_MS), 0);
    broker_send(&broker, topic, "k0", "3");
    broker_flush(&broker);
    PEER_WAIT(p, peer_topic(p).lag == 2);
    assert_int_equal(peer_place(p, channel).position, 6);
    assert_null(rd_kafka_abort_transaction(rk, BROKER_CALL_MS));
    PEER_WAIT(p, p->count == 3);
    assert_int_equal(p->got[2].number, 3);
    assert_int_equal(p->got[2].seq, 8);
    PEER_WAIT(p, peer_topic(p).lag == 0);
    rd_kafka_destroy(rk);
    peer_end(p);
}

static void compaction_is_no_gap(void **state)
{
    (void)state;
    static const char *const settings[] = {
        "cleanup.policy=compact",  "min.cleanable.dirty.ratio=0.001", "segment.ms=200",
        "max.compaction.lag.ms=1", "min.compaction.lag.ms=0",         NULL};
    char topic[32], channel[64];
    name_topic(topic);
    snprintf(channel, sizeof channel, "/%s/k0", topic);
    broker_create_topic(&broker, topic, 1, settings);
    struct peer *first = peer_create(&broker, topic);
    peer_start(first);
    /* A segment is compacted only after another one has begun. */
    uint32_t sent = 0;
    struct peer *later = NULL;
    while (later == NULL) {
        broker_send_range(&broker, topic, (int)sent, (int)sent + 100, 10);
        broker_flush(&broker);
        sent += 100;
        PEER_WAIT(first, first->count == sent);
        usleep(300 * 1000);
        struct peer *p = peer_create(&broker, topic);
        peer_start(p);
        PEER_WAIT(p, peer_place(p, channel).position == sent && p->count > 0 &&
                         p->got[p->count - 1].seq == sent);
        if (p->count < sent || sent > 20000)
            later = p;
        else
            peer_end(p);
    }
    assert_true(later->count < sent);
    assert_int_equal(later->got[later->count - 1].number, sent - 1);
    assert_int_equal(peer_place(first, channel).epoch, peer_place(later, channel).epoch);
    assert_true(peer_topic(later).filled);
    assert_int_equal(first->resyncs, 0);
    peer_end(later);
    peer_end(first);
}

static void expired_records_raise_where_the_log_begins(void **state)
{
    (void)state;
    enum { N = 60000, SIZE = 1000 };
    char topic[32], channel[64];
    name_topic(topic);
    snprintf(channel, sizeof channel, "/%s/k0", topic);
    broker_create_topic(&broker, topic, 1, NULL);
    struct peer *p = peer_create(&broker, topic);
    p->options.max_memory = 1 << 20;
    p->blocked = true; /* so the reader falls behind */
    peer_start(p);
    char value[SIZE];
    for (int i = 0; i < N; i++) {
        memset(value, ' ', sizeof value);
        value[sizeof value - 1] = '\0';
        value[snprintf(value, sizeof value, "%d", i)] = ' ';
        broker_send(&broker, topic, "k0", value);
    }
    broker_flush(&broker);
    broker_delete_records(&broker, topic, N - 10);
    pthread_mutex_lock(&p->lock);
    p->blocked = false;
    pthread_mutex_unlock(&p->lock);
    PEER_WAIT(p, peer_place(p, channel).position == N && p->count > 0 &&
                     p->got[p->count - 1].seq == N);
    assert_int_equal(peer_place(p, channel).from, N - 10);
    assert_true(p->count < N);
    assert_int_equal(p->got[p->count - 10].seq, N - 9);
    assert_int_equal(p->got[p->count - 10].prev_seq, N - 10); /* nobody takes it for the next one */
    assert_int_equal(p->resyncs, 1); /* subscribers of quiet channels learn of the gap too */
    peer_end(p);
}

/* ---- the log is another one ---- */

/* The topic has @before records, then another one of its name has @after.
 * @gone  there is none until that is noticed */
static void replace_topic(int before, int after, int partitions, bool gone)
{
    char topic[32], channel[64];
    name_topic(topic);
    snprintf(channel, sizeof channel, "/%s/k0", topic);
    broker_create_topic(&broker, topic, partitions, NULL);
    broker_send_range(&broker, topic, 0, before, 10);
    broker_flush(&broker);
    struct peer *p = peer_create(&broker, topic);
    peer_start(p);
    PEER_WAIT(p, p->count == (uint32_t)before);
    uint64_t epoch = peer_place(p, channel).epoch;
    broker_delete_topic(&broker, topic);
    if (gone) PEER_WAIT(p, strstr(peer_topic(p).why, "no such topic") != NULL);
    broker_create_topic(&broker, topic, partitions, NULL);
    broker_await_empty(&broker, topic, partitions);
    broker_send_range(&broker, topic, 1000000, 1000000 + after, 10);
    broker_flush(&broker);
    PEER_WAIT(p, p->resyncs == 1);
    assert_int_not_equal(peer_place(p, channel).epoch, epoch);
    epoch = peer_place(p, channel).epoch;
    /* Under the new epoch all records of the new topic come, and only these. */
    uint32_t begin = 0;
    PEER_WAIT(p, p->count - p->count_at_resync >= (uint32_t)after &&
                     p->got[p->count - 1].number >= 1000000 && peer_topic(p).filled &&
                     peer_topic(p).position == (uint64_t)after);
    pthread_mutex_lock(&p->lock);
    begin = p->count - (uint32_t)after;
    pthread_mutex_unlock(&p->lock);
    expect_range(p, begin, 1000000, 1000000 + after, 10);
    struct feed_state place = peer_place(p, channel);
    for (uint32_t i = 0; i < p->count; i++)
        if (p->got[i].key == 0) assert_int_equal(p->got[i].epoch == place.epoch, i >= begin);
    peer_end(p);
}

static void a_shorter_topic_of_the_same_name_is_noticed(void **state)
{
    (void)state;
    replace_topic(1000, 100, 2, false);
}

static void a_longer_topic_of_the_same_name_is_noticed(void **state)
{
    (void)state;
    replace_topic(1000, 3000, 2, false);
    replace_topic(100, 1000, 1, false);
}

/* No record is young enough for the history, so the peer delivers none that it could recognise. */
static void a_quiet_topic_that_is_replaced_is_noticed(void **state)
{
    (void)state;
    char topic[32], channel[64];
    name_topic(topic);
    snprintf(channel, sizeof channel, "/%s/k0", topic);
    broker_create_topic(&broker, topic, 1, NULL);
    for (int i = 0; i < 10; i++)
        broker_send_at(broker.rk, topic, "k0", "1", NULL, dun_clock_wall_ms() - 2 * 3600 * 1000);
    broker_flush(&broker);
    struct peer *p = peer_create(&broker, topic);
    peer_start(p);
    PEER_WAIT(p, peer_topic(p).filled && peer_topic(p).records > 0);
    assert_int_equal(peer_place(p, channel).from, 10);
    broker_delete_topic(&broker, topic);
    broker_create_topic(&broker, topic, 1, NULL);
    broker_await_empty(&broker, topic, 1);
    broker_send_range(&broker, topic, 100, 200, 10);
    broker_flush(&broker);
    PEER_WAIT(p, p->resyncs == 1 && p->count - p->count_at_resync == 100);
    expect_range(p, p->count_at_resync, 100, 200, 10);
    for (uint32_t i = 0; i < p->count; i++)
        assert_true(p->got[i].number >= 100);
    peer_end(p);
}

static void a_topic_may_be_gone_for_a_while(void **state)
{
    (void)state;
    replace_topic(1000, 100, 2, true);
    replace_topic(1000, 3000, 2, true);
}

static void another_peer_may_notice_first(void **state)
{
    (void)state;
    char topic[32], channel[64];
    name_topic(topic);
    snprintf(channel, sizeof channel, "/%s/k0", topic);
    broker_create_topic(&broker, topic, 1, NULL);
    broker_send_range(&broker, topic, 0, 10, 10);
    broker_flush(&broker);
    struct peer *p = peer_create(&broker, topic);
    peer_start(p);
    PEER_WAIT(p, p->count == 10);
    uint64_t epoch = peer_place(p, channel).epoch;
    pthread_mutex_lock(&p->lock);
    p->generation = 7;
    pthread_mutex_unlock(&p->lock);
    PEER_WAIT(p, p->resyncs == 1 && p->count == 20);
    expect_range(p, 10, 0, 10, 10);
    assert_int_not_equal(peer_place(p, channel).epoch, epoch);
    assert_int_equal(peer_topic(p).generation, 7);
    assert_int_equal(p->raises, 0);
    peer_end(p);
}

static void more_partitions_are_a_new_epoch(void **state)
{
    (void)state;
    enum { KEYS = 20 };
    char topic[32], channel[64];
    name_topic(topic);
    snprintf(channel, sizeof channel, "/%s/k0", topic);
    broker_create_topic(&broker, topic, 1, NULL);
    broker_send_range(&broker, topic, 0, 100, KEYS);
    broker_flush(&broker);
    struct peer *p = peer_create(&broker, topic);
    peer_start(p);
    PEER_WAIT(p, p->count == 100);
    uint64_t epoch = peer_place(p, channel).epoch;
    broker_add_partitions(&broker, topic, 5);
    struct broker other = broker; /* a producer of its own: the first one does not know them yet */
    other.rk = broker_producer(&other, NULL);
    broker_await_partitions(&other, topic, 5);
    uint64_t question = kafka_confirm(p->kafka);
    PEER_WAIT(p, peer_place(p, channel).confirmed >= question);
    assert_int_not_equal(peer_place(p, channel).epoch, epoch);
    PEER_WAIT(p, p->resyncs == 1 && p->count == 200);
    assert_int_equal(peer_topic(p).partitions, 5);
    broker_send_range(&other, topic, 100, 200, KEYS);
    broker_flush(&other);
    rd_kafka_destroy(other.rk);
    PEER_WAIT(p, p->count == 300);
    expect_range(p, 200, 100, 200, KEYS);
    for (int key = 0; key < KEYS; key++) { /* the peer looks where the producer has written */
        snprintf(channel, sizeof channel, "/%s/k%d", topic, key);
        struct feed_state place = peer_place(p, channel);
        for (uint32_t i = 200; i < 300; i++)
            if (p->got[i].key == key) assert_int_equal(p->got[i].epoch, place.epoch);
        bool moved = place.epoch != p->got[100].epoch; /* all old records are in partition 0 */
        assert_int_equal(peer_position(p, channel).moved_seq != 0, moved);
    }
    /* A new topic with as many partitions as at first does not get the first epoch again. */
    broker_delete_topic(&broker, topic);
    broker_create_topic(&broker, topic, 1, NULL);
    PEER_WAIT(p, peer_topic(p).partitions == 1);
    assert_int_not_equal(peer_place(p, channel).epoch, epoch);
    peer_end(p);
}

/* librdkafka's own default is not the one of Java. */
static void another_partitioner_is_noticed(void **state)
{
    (void)state;
    enum { KEYS = 40 };
    char topic[32], channel[64];
    name_topic(topic);
    broker_create_topic(&broker, topic, 5, NULL);
    struct peer *p = peer_create(&broker, topic);
    peer_start(p);
    PEER_WAIT(p, peer_topic(p).filled);
    struct broker other = broker;
    other.rk = broker_producer_by(&broker, NULL, "consistent");
    uint32_t sent = 0;
    while (strstr(p->events, "kafka_partitioner_differs") == NULL && sent < 4000) {
        broker_send_range(&other, topic, (int)sent, (int)sent + KEYS, KEYS);
        broker_flush(&other);
        sent += KEYS;
        PEER_WAIT(p, p->count == sent);
    }
    assert_non_null(strstr(p->events, "kafka_partitioner_differs"));
    rd_kafka_destroy(other.rk);
    /* A channel is where its last message was, whatever the partitioner says. */
    for (uint32_t i = 0; i < KEYS; i++) {
        struct feed_state place;
        snprintf(channel, sizeof channel, "/%s/k%d", topic, p->got[i].key);
        assert_true(kafka_find(p->kafka, dun_slice_str(channel), p->got[i].epoch, &place));
        assert_int_equal(place.epoch, p->got[i].epoch);
    }
    peer_end(p);
}

/* ---- records ---- */

static void what_is_no_message_leaves_a_hole(void **state)
{
    (void)state;
    char topic[32];
    name_topic(topic);
    broker_create_topic(&broker, topic, 1, NULL);
    broker_send(&broker, topic, "k0", "1");
    broker_send(&broker, topic, "k0", "{no json");
    broker_send(&broker, topic, "k0", NULL);
    broker_send(&broker, topic, "\xff", "2"); /* no channel has such a name */
    broker_send(&broker, topic, "k0", "3");
    broker_send(&broker, topic, NULL, "4");
    broker_flush(&broker);
    struct peer *p = peer_create(&broker, topic);
    peer_start(p);
    PEER_WAIT(p, peer_topic(p).position == 6 && p->count >= 5);
    assert_int_equal(p->count, 5);
    assert_false(p->got[0].hole);
    assert_true(p->got[1].hole);
    assert_int_equal(p->got[1].seq, 2);
    assert_int_equal(p->got[2].seq, 3); /* null */
    assert_false(p->got[2].hole);
    assert_int_equal(p->got[3].seq, 5);
    assert_int_equal(p->got[3].prev_seq, 3);
    assert_string_equal(p->got[4].channel + 1, topic);
    assert_int_equal(peer_topic(p).dropped[KAFKA_DROP_NO_JSON], 1);
    assert_int_equal(peer_topic(p).dropped[KAFKA_DROP_BAD_KEY], 1);
    peer_end(p);
}

static void a_publish_counts_once(void **state)
{
    (void)state;
    char topic[32], channel[64];
    name_topic(topic);
    snprintf(channel, sizeof channel, "/%s/k0", topic);
    broker_create_topic(&broker, topic, 3, NULL);
    struct peer *p = peer_create(&broker, topic);
    p->options.rules[0].out = true;
    peer_start(p);
    PEER_WAIT(p, peer_topic(p).filled);
    assert_int_equal(kafka_publish(p->kafka, 1, dun_slice_str(channel), dun_slice_str("once"),
                                   dun_slice_str("5"), dun_slice_str(""), NULL),
                     DUN_OK);
    PEER_WAIT(p, p->replies == 1 && p->count == 1);
    assert_int_equal(p->reply.err, DUN_OK);
    assert_int_equal(p->reply.seq, p->got[0].seq);
    assert_int_equal(p->reply.epoch, p->got[0].epoch);
    /* Another peer accepted the repeat, as this one had died before its answer. */
    broker_send_by(broker.rk, topic, "k0", "5", "dunlin-key=once");
    broker_send_by(broker.rk, topic, "k0", "6", "dunlin-key=another");
    broker_flush(&broker);
    PEER_WAIT(p, p->count == 2);
    assert_int_equal(p->got[1].number, 6);
    assert_int_equal(peer_topic(p).dropped[KAFKA_DROP_REPEATED], 1);
    peer_end(p);
}

static void a_tag_cannot_forge_the_user(void **state)
{
    (void)state;
    char topic[32], channel[64];
    name_topic(topic);
    snprintf(channel, sizeof channel, "/%s/k0", topic);
    broker_create_topic(&broker, topic, 1, NULL);
    struct peer *p = peer_create(&broker, topic);
    p->options.rules[0].out = true;
    p->options.rules[0].tags[p->options.rules[0].tag_count++] = "dunlin-user";
    peer_start(p);
    PEER_WAIT(p, peer_topic(p).filled);
    struct dun_slice name = dun_slice_str(channel), alice = dun_slice_str("alice");
    assert_int_equal(kafka_publish(p->kafka, 1, name, dun_slice_str(""), dun_slice_str("5"),
                                   dun_slice_str("{\"dunlin-user\":\"bob\"}"), &alice),
                     DUN_OK);
    PEER_WAIT(p, p->count == 1);
    struct store_msg *m;
    uint32_t group = PEER_GROUPS + store_group_of(name, KAFKA_FEED_GROUPS);
    peer_guard_begin(p, group);
    assert_int_equal(store_read_until(kafka_store(p->kafka), group, name, 1, &m, 1), 1);
    peer_guard_end(p, group);
    assert_true(dun_slice_is(store_msg_tags(m), "{\"dunlin-user\":\"alice\"}"));
    store_msg_unref(m);
    peer_end(p);
}

static void a_repeat_is_dropped_though_its_first_copy_is_older_than_the_history(void **state)
{
    (void)state;
    char topic[32];
    name_topic(topic);
    broker_create_topic(&broker, topic, 1, NULL);
    struct peer *p = peer_create(&broker, topic);
    uint64_t edge_ms = dun_clock_wall_ms() - p->options.rules[0].history_ttl_ms;
    broker_send_at(broker.rk, topic, "k0", "5", "dunlin-key=once", edge_ms - 60000);
    broker_send_at(broker.rk, topic, "k0", "5", "dunlin-key=once", edge_ms + 60000);
    broker_flush(&broker);
    p->options.rules[0].out = true;
    peer_start(p);
    PEER_WAIT(p, peer_topic(p).filled);
    assert_int_equal(peer_topic(p).dropped[KAFKA_DROP_REPEATED], 1);
    assert_int_equal(peer_topic(p).covered, 1); /* the first copy gave only its key */
    peer_end(p);
}

static void keys_are_read_though_the_oldest_records_have_just_expired(void **state)
{
    (void)state;
    char topic[32];
    name_topic(topic);
    broker_create_topic(&broker, topic, 1, NULL);
    struct peer *p = peer_create(&broker, topic);
    uint64_t edge_ms = dun_clock_wall_ms() - p->options.rules[0].history_ttl_ms;
    broker_send_at(broker.rk, topic, "k0", "4", "dunlin-key=older", edge_ms - 120000);
    broker_send_at(broker.rk, topic, "k0", "5", "dunlin-key=once", edge_ms - 60000);
    broker_send_at(broker.rk, topic, "k0", "5", "dunlin-key=once", edge_ms + 120000);
    broker_send_range(&broker, topic, 0, 1, 1);
    broker_flush(&broker);
    p->options.rules[0].out = true;
    p->blocked = true;
    peer_start(p);
    PEER_WAIT(p, peer_topic(p).filled);
    /* While the reader waits to deliver, the watch plans to read all again. */
    pthread_mutex_lock(&p->lock);
    p->generation++;
    uint32_t planned = p->turns + 2;
    pthread_mutex_unlock(&p->lock);
    PEER_WAIT(p, p->turns >= planned);
    broker_delete_records(&broker, topic, 1);
    pthread_mutex_lock(&p->lock);
    p->blocked = false;
    pthread_mutex_unlock(&p->lock);
    PEER_WAIT(p, p->resyncs == 1 && peer_topic(p).filled);
    assert_int_equal(peer_topic(p).dropped[KAFKA_DROP_REPEATED], 2); /* once in each epoch */
    peer_end(p);
}

/* ---- old gaps ---- */

static dun_err refill(struct peer *p, const char *channel, uint64_t after, uint64_t before)
{
    uint32_t refills = p->refills;
    const struct kafka_refill q = {
        1, dun_slice_str(channel), peer_place(p, channel).epoch, after, before - 1, 64 << 10};
    dun_err e = kafka_refill(p->kafka, &q);
    if (e != DUN_OK) return e;
    PEER_WAIT(p, p->refills == refills + 1);
    return p->refilled;
}

static void a_key_counts_once_in_each_channel_also_when_read_again(void **state)
{
    (void)state;
    char topic[32], channel[64];
    name_topic(topic);
    snprintf(channel, sizeof channel, "/%s/k0", topic);
    broker_create_topic(&broker, topic, 1, NULL);
    broker_send_by(broker.rk, topic, "k0", "5", "dunlin-key=once");
    broker_send_by(broker.rk, topic, "k1", "5", "dunlin-key=once");
    broker_send_by(broker.rk, topic, "k0", "5", "dunlin-key=once");
    broker_send_by(broker.rk, topic, "k0", "6", "dunlin-key=another");
    broker_flush(&broker);
    struct peer *p = peer_create(&broker, topic);
    p->options.rules[0].out = true;
    peer_start(p);
    PEER_WAIT(p, p->count == 3);
    assert_int_equal(refill(p, channel, 1, 5), DUN_OK);
    assert_int_equal(p->refill_count, 1);
    assert_int_equal(p->refill[0].number, 6);
    peer_end(p);
}

static void old_messages_are_read_again(void **state)
{
    (void)state;
    char topic[32], channel[64];
    name_topic(topic);
    snprintf(channel, sizeof channel, "/%s/k3", topic);
    broker_create_topic(&broker, topic, 1, NULL);
    broker_send_range(&broker, topic, 0, 30000, 10);
    broker_flush(&broker);
    struct peer *p = peer_create(&broker, topic);
    peer_start(p);
    PEER_WAIT(p, p->count == 30000);
    /* k3 has the offsets 3, 13, 23, ..., thus 4, 14, 24, ... as seq. */
    assert_int_equal(refill(p, channel, 14, 54), DUN_OK);
    assert_int_equal(p->refill_count, 3);
    for (uint32_t i = 0; i < 3; i++) {
        assert_int_equal(p->refill[i].seq, 24 + 10 * i);
        assert_int_equal(p->refill[i].epoch, peer_place(p, channel).epoch);
        assert_int_equal(p->refill[i].number, 23 + 10 * i);
    }
    assert_int_equal(refill(p, channel, 14, 24), DUN_OK);
    assert_int_equal(p->refill_count, 0);
    uint32_t steps = 0, count = 0;
    for (uint64_t at = 4; at < 29993; at = p->reached, steps++) {
        assert_int_equal(refill(p, channel, at, 29994), DUN_OK);
        for (uint32_t i = 0; i < p->refill_count; i++)
            assert_int_equal(p->refill[i].seq, 14 + 10 * count++);
    }
    assert_true(steps > 1 && count == 2998);
    const struct kafka_refill stale = {1, dun_slice_str(channel), 1, 4, 13, 1};
    assert_int_equal(kafka_refill(p->kafka, &stale), DUN_E_STALE);
    broker_delete_records(&broker, topic, 20);
    assert_int_equal(refill(p, channel, 14, 54), DUN_E_GONE);
    assert_int_equal(p->reached, 20);
    assert_int_equal(refill(p, channel, 20, 54), DUN_OK);
    assert_int_equal(p->refill_count, 3);
    peer_end(p);
}

/* ---- rate ---- */

static double bare_rate(const char *topic, int partitions, uint64_t count)
{
    char why[256];
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    broker_set(conf, "bootstrap.servers", broker.addresses);
    rd_kafka_t *rk = rd_kafka_new(RD_KAFKA_CONSUMER, conf, why, sizeof why);
    assert_non_null(rk);
    rd_kafka_topic_t *t = rd_kafka_topic_new(rk, topic, NULL);
    rd_kafka_queue_t *q = rd_kafka_queue_new(rk);
    for (int i = 0; i < partitions; i++)
        assert_int_equal(rd_kafka_consume_start_queue(t, i, 0, q), 0);
    static rd_kafka_message_t *records[1024];
    uint64_t seen = 0, begin_ms = 0;
    while (seen < count) {
        ssize_t n = rd_kafka_consume_batch_queue(q, 100, records, 1024);
        if (begin_ms == 0 && n > 0) begin_ms = dun_clock_mono_ms();
        for (ssize_t i = 0; i < n; i++) {
            assert_int_equal(records[i]->err, 0);
            rd_kafka_message_destroy(records[i]);
        }
        seen += n > 0 ? (uint64_t)n : 0;
    }
    double rate = (double)count * 1000 / (double)(dun_clock_mono_ms() - begin_ms);
    for (int i = 0; i < partitions; i++)
        rd_kafka_consume_stop(t, i);
    rd_kafka_queue_destroy(q);
    rd_kafka_topic_destroy(t);
    rd_kafka_destroy(rk);
    return rate;
}

static void the_rate_is_near_that_of_a_bare_consumer(void **state)
{
    (void)state;
    enum { N = 5000000, PARTITIONS = 4, ROUNDS = 3 };
    const char *full = getenv("DUN_TEST_FULL");
    if (full == NULL || strcmp(full, "1") != 0) skip();
    char topic[32], value[512 + 1], key[16];
    name_topic(topic);
    broker_create_topic(&broker, topic, PARTITIONS, NULL);
    memset(value, 'x', sizeof value);
    value[0] = value[511] = '"';
    value[512] = '\0';
    for (int i = 0; i < N; i++) {
        snprintf(key, sizeof key, "k%d", i % 1000);
        broker_send(&broker, topic, key, value);
    }
    broker_flush(&broker);
    double bare = 0, ours = 0;
    for (int round = 0; round < ROUNDS; round++) { /* in turns: other programs run here, too */
        bare += bare_rate(topic, PARTITIONS, N) / ROUNDS;
        struct peer *p = peer_create(&broker, topic);
        p->options.max_memory = 256 << 20;
        p->options.store_memory = 256 << 20;
        p->forgets = true;
        peer_start(p);
        while (peer_topic(p).records == 0)
            usleep(1000);
        uint64_t begin_ms = dun_clock_mono_ms(), begin = peer_topic(p).records;
        while (peer_topic(p).records < N)
            usleep(10000);
        ours += (double)(N - begin) * 1000 / (double)(dun_clock_mono_ms() - begin_ms) / ROUNDS;
        peer_end(p);
    }
    printf("bare=%.0f/s ours=%.0f/s share=%.2f\n", bare, ours, ours / bare);
    broker_delete_topic(&broker, topic);
}

int main(int argc, char **argv)
{
    if (argc < 7) {
        fprintf(stderr, "Usage: test_reader KAFKA DIR BROKERS SASL-BROKERS USER PASSWORD [TEST]\n");
        return 64;
    }
    broker = (struct broker){.program = argv[1], .dir = argv[2], .addresses = argv[3]};
    sasl_addresses = argv[4];
    user = argv[5];
    password = argv[6];
    broker.rk = broker_producer(&broker, NULL);
    if (argc > 7) cmocka_set_test_filter(argv[7]);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(records_come_once_and_in_order_while_the_broker_dies),
        cmocka_unit_test(a_peer_starts_without_a_broker),
        cmocka_unit_test(nothing_is_read_before_the_generation_is_known),
        cmocka_unit_test(a_pattern_finds_new_topics),
        cmocka_unit_test(a_login_that_fails_names_the_remedy),
        cmocka_unit_test(the_position_passes_what_is_no_record),
        cmocka_unit_test(compaction_is_no_gap),
        cmocka_unit_test(expired_records_raise_where_the_log_begins),
        cmocka_unit_test(a_shorter_topic_of_the_same_name_is_noticed),
        cmocka_unit_test(a_longer_topic_of_the_same_name_is_noticed),
        cmocka_unit_test(a_quiet_topic_that_is_replaced_is_noticed),
        cmocka_unit_test(a_topic_may_be_gone_for_a_while),
        cmocka_unit_test(another_peer_may_notice_first),
        cmocka_unit_test(more_partitions_are_a_new_epoch),
        cmocka_unit_test(another_partitioner_is_noticed),
        cmocka_unit_test(what_is_no_message_leaves_a_hole),
        cmocka_unit_test(a_publish_counts_once),
        cmocka_unit_test(a_tag_cannot_forge_the_user),
        cmocka_unit_test(a_repeat_is_dropped_though_its_first_copy_is_older_than_the_history),
        cmocka_unit_test(keys_are_read_though_the_oldest_records_have_just_expired),
        cmocka_unit_test(old_messages_are_read_again),
        cmocka_unit_test(a_key_counts_once_in_each_channel_also_when_read_again),
        cmocka_unit_test(the_rate_is_near_that_of_a_bare_consumer),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    rd_kafka_destroy(broker.rk);
    return failed;
}
