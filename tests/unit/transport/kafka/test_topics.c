/* Claims of transport/kafka/topics.h. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/alloc.h"
#include "transport/kafka/partitioner.h"
#include "transport/kafka/topics.h"

static struct kafka_options options;

static void add_rule(const char *topic, const char *channel, const char *ns, bool in, bool out)
{
    options.rules[options.rule_count++] =
        (struct kafka_rule){.topic = topic, .channel = channel, .ns = ns, .in = in, .out = out};
}

static struct topics *create(void)
{
    char why[256] = "";
    struct topics *t = dun_malloc(sizeof *t);
    if (topics_init(t, &options, why, sizeof why) != DUN_OK) fail_msg("%s", why);
    return t;
}

static void destroy(struct topics *t)
{
    topics_deinit(t);
    dun_free(t);
    options.rule_count = 0;
}

/* As if the reader had read @count partitions: partition i has epoch 100 + i, and was read from
 * 10 * i to 1000 * (i + 1). */
static struct topic *read_topic(struct topics *t, const char *name, uint32_t count)
{
    struct topic *topic = topics_add(t, name, topics_match(t, name));
    assert_non_null(topic);
    topic->partitions = dun_calloc(count, sizeof *topic->partitions);
    for (uint32_t i = 0; i < count; i++) {
        topic->partitions[i].epoch = 100 + i;
        cover_begin(&topic->partitions[i].cover, 10ull * i, 2000);
        cover_reach(&topic->partitions[i].cover, 1000ull * (i + 1));
    }
    topic->partition_count = count;
    topic->mixed_epoch = 7;
    topic->mixed_seq = 70;
    topic->read = true;
    return topic;
}

static void the_first_rule_that_matches_reads_a_topic(void **state)
{
    (void)state;
    add_rule("orders", "orders:{key}", "orders", false, true); /* reads nothing */
    add_rule("orders", "{topic}:{key}", "orders", true, true);
    add_rule("re:^ord|^__", NAMES_DEFAULT, STORE_NAMESPACE_SLASH, true, false);
    struct topics *t = create();
    assert_int_equal(topics_match(t, "orders"), 1);
    assert_int_equal(topics_match(t, "ordinary"), 2);
    assert_int_equal(topics_match(t, "prices"), TOPICS_NONE);
    assert_int_equal(topics_match(t, "__consumer_offsets"), TOPICS_NONE);
    /* So the other rule makes no channels of it. */
    struct feed_state place;
    assert_true(topics_find(t, dun_slice_str("orders:a"), 0, &place));
    assert_false(topics_find(t, dun_slice_str("/orders/a"), 0, &place));
    assert_true(topics_find(t, dun_slice_str("/ordinary/a"), 0, &place));
    assert_int_equal(place.epoch, 0); /* nobody has read it */
    assert_false(topics_find(t, dun_slice_str("/prices/a"), 0, &place));
    destroy(t);
}

static void a_bad_pattern_is_refused(void **state)
{
    (void)state;
    char why[256] = "";
    struct topics t;
    add_rule("re:^(a", NAMES_DEFAULT, STORE_NAMESPACE_SLASH, true, false);
    assert_int_equal(topics_init(&t, &options, why, sizeof why), DUN_E_CONFIG);
    assert_non_null(strstr(why, "re:^(a"));
    options.rule_count = 0;
}

static void a_channel_is_where_its_key_is(void **state)
{
    (void)state;
    add_rule("prices", NAMES_DEFAULT, STORE_NAMESPACE_SLASH, true, false);
    struct topics *t = create();
    read_topic(t, "prices", 3);
    struct feed_state place;
    uint32_t p = partitioner_pick(KAFKA_MURMUR2, dun_slice_str("EUR"), 3);
    assert_true(topics_find(t, dun_slice_str("/prices/EUR"), 0, &place));
    assert_true(place.positions);
    assert_int_equal(place.epoch, 100 + p);
    assert_int_equal(place.from, 10 * p);
    assert_int_equal(place.position, 1000 * (p + 1));
    /* Its last message knows better than the partitioner. */
    uint32_t real = (p + 1) % 3;
    assert_true(topics_find(t, dun_slice_str("/prices/EUR"), 100 + real, &place));
    assert_int_equal(place.epoch, 100 + real);
    /* But an epoch of the past does not. */
    assert_true(topics_find(t, dun_slice_str("/prices/EUR"), 55, &place));
    assert_int_equal(place.epoch, 100 + p);
    destroy(t);
}

static void partitions_mix_where_no_key_tells_them_apart(void **state)
{
    (void)state;
    add_rule("prices", NAMES_DEFAULT, STORE_NAMESPACE_SLASH, true, false);
    add_rule("news", "n:{header:region}", "n", true, false);
    struct topics *t = create();
    read_topic(t, "prices", 3);
    read_topic(t, "news", 1);
    struct feed_state place;
    assert_true(topics_find(t, dun_slice_str("/prices"), 0, &place));
    assert_false(place.positions);
    assert_int_equal(place.epoch, 7);
    assert_int_equal(place.position, 70);
    /* With one partition there is nothing to mix. */
    assert_true(topics_find(t, dun_slice_str("n:eu"), 0, &place));
    assert_true(place.positions);
    assert_int_equal(place.epoch, 100);
    destroy(t);
}

static void old_messages_are_in_the_partition_of_their_epoch(void **state)
{
    (void)state;
    add_rule("prices", NAMES_DEFAULT, STORE_NAMESPACE_SLASH, true, false);
    struct topics *t = create();
    struct topic *topic = read_topic(t, "prices", 3);
    struct topics_source s;
    assert_int_equal(topics_source(t, dun_slice_str("/prices/EUR"), 102, &s), DUN_OK);
    assert_ptr_equal(s.topic, topic);
    assert_int_equal(s.partition, 2);
    assert_int_equal(topics_source(t, dun_slice_str("/prices/EUR"), 99, &s), DUN_E_STALE);
    assert_int_equal(topics_source(t, dun_slice_str("/prices"), 102, &s), DUN_E_UNKNOWN);
    assert_int_equal(topics_source(t, dun_slice_str("/x/EUR"), 102, &s), DUN_E_UNKNOWN);
    destroy(t);
}

static void publishes_go_to_topics_that_exist(void **state)
{
    (void)state;
    add_rule("orders", "{topic}:{key}", "orders", true, true);
    add_rule("re:^live", NAMES_DEFAULT, STORE_NAMESPACE_SLASH, true, true);
    struct topics *t = create();
    uint8_t room[DUN_CHANNEL_MAX];
    struct names_source s;
    assert_int_equal(topics_target(t, dun_slice_str("orders:a"), room, &s), 0);
    assert_true(dun_slice_is(s.topic, "orders"));
    assert_true(dun_slice_is(s.key, "a"));
    assert_int_equal(topics_target(t, dun_slice_str("/live.x/a"), room, &s), TOPICS_NONE);
    read_topic(t, "live.x", 1);
    assert_int_equal(topics_target(t, dun_slice_str("/live.x/a"), room, &s), 1);
    assert_int_equal(topics_target(t, dun_slice_str("/prices/a"), room, &s), TOPICS_NONE);
    assert_int_equal(topics_epoch(t, "live.x", 0), 100);
    assert_int_equal(topics_epoch(t, "live.x", 1), 0);
    assert_int_equal(topics_epoch(t, "prices", 0), 0);
    destroy(t);
}

static void the_status_sums_the_partitions(void **state)
{
    (void)state;
    add_rule("prices", NAMES_DEFAULT, STORE_NAMESPACE_SLASH, true, false);
    struct topics *t = create();
    struct topic *topic = read_topic(t, "prices", 2);
    struct kafka_status *s = dun_calloc(1, sizeof *s);
    topics_status(t, s);
    assert_int_equal(s->topic_count, 1);
    assert_string_equal(s->topics[0].name, "prices");
    assert_int_equal(s->topics[0].position, 3000);
    assert_int_equal(s->topics[0].covered, 2990);
    assert_false(s->topics[0].filled); /* partition 0 has yet to reach 2000 */
    cover_reach(&topic->partitions[0].cover, 2000);
    topics_status(t, s);
    assert_true(s->topics[0].filled);
    dun_free(s);
    destroy(t);
}

static bool is_unsure(struct topics *t, const char *channel)
{
    struct feed_state place;
    assert_true(topics_find(t, dun_slice_str(channel), 0, &place));
    return place.unsure;
}

static void a_key_has_no_sure_partition_until_all_are_read_or_one_stalls(void **state)
{
    (void)state;
    add_rule("re:.", NAMES_DEFAULT, STORE_NAMESPACE_SLASH, true, false);
    struct topics *t = create();
    struct topic *one = read_topic(t, "one", 1), *read = read_topic(t, "read", 2);
    struct topic *stalled = read_topic(t, "stalled", 2);
    cover_reach(&stalled->partitions[0].cover, 2000);
    stalled->partitions[0].waits = true;
    topics_begin_filling(t, one, 100);
    topics_begin_filling(t, read, 100);
    topics_begin_filling(t, stalled, 100);
    assert_false(topics_end_filling(t, 200));
    assert_false(is_unsure(t, "/one/k") || is_unsure(t, "/read"));
    assert_true(is_unsure(t, "/read/k") && stalled->unsure);

    cover_reach(&read->partitions[0].cover, 2000);
    assert_true(topics_end_filling(t, 200));
    assert_false(is_unsure(t, "/read/k"));
    assert_false(topics_end_filling(t, 100 + TOPICS_STALL_MS - 1));
    assert_true(topics_end_filling(t, 100 + TOPICS_STALL_MS));
    assert_false(stalled->unsure);
    destroy(t);
}

static void a_pattern_names_one_topic_that_allows_it(void **state)
{
    (void)state;
    static const struct {
        const char *pattern, *topic;
        dun_err err;
    } rows[] = {{"o:+", "orders", DUN_OK},       {"/px1/a/#", "px1", DUN_OK},
                {"/+/a", "", DUN_E_NAME},        {"/#", "", DUN_E_NAME},
                {"/other/#", "", DUN_E_UNKNOWN}, {"/pxo/#", "", DUN_E_UNKNOWN},
                {"closed:#", "", DUN_E_UNKNOWN}, {"out:#", "", DUN_E_UNKNOWN}};
    add_rule("orders", "o:{key}", "o", true, false);
    add_rule("written", "out:{key}", "out", false, true);
    add_rule("pxo", "closed:{key}", "closed", true, false);
    add_rule("re:^px", NAMES_DEFAULT, STORE_NAMESPACE_SLASH, true, false);
    options.rules[0].wildcards = options.rules[1].wildcards = options.rules[3].wildcards = true;
    struct topics *t = create();
    for (size_t i = 0; i < DUN_COUNT(rows); i++) {
        struct dun_slice topic;
        dun_err e = topics_of_pattern(t, dun_slice_str(rows[i].pattern), &topic);
        if (e != rows[i].err || (e == DUN_OK && !dun_slice_is(topic, rows[i].topic)))
            fail_msg("%s: %d", rows[i].pattern, e);
    }
    destroy(t);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_first_rule_that_matches_reads_a_topic),
        cmocka_unit_test(a_bad_pattern_is_refused),
        cmocka_unit_test(a_channel_is_where_its_key_is),
        cmocka_unit_test(partitions_mix_where_no_key_tells_them_apart),
        cmocka_unit_test(old_messages_are_in_the_partition_of_their_epoch),
        cmocka_unit_test(publishes_go_to_topics_that_exist),
        cmocka_unit_test(the_status_sums_the_partitions),
        cmocka_unit_test(a_key_has_no_sure_partition_until_all_are_read_or_one_stalls),
        cmocka_unit_test(a_pattern_names_one_topic_that_allows_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
