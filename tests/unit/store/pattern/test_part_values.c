/* Claims of store/pattern/part_values.h. */
#include "base/prng.h"
#include "store/pattern/part.h"
#include "store/pattern/part_values.h"
#include "tests/unit/store/fixture.h"

enum { FEED = 1, FEEDS = 3, EPOCH = FX_PARTITIONS, EPOCHS = 3, NAME_SIZE = 24 };

static struct store *store;
static struct log_source source;
static struct store_msg *msgs[PART_VISITS_MAX];
static uint32_t locked; /* the group; 0: none */

static void lock(void *ctx, uint32_t group)
{
    (void)ctx;
    assert_int_equal(locked, 0);
    locked = group;
}

static void unlock(void *ctx, uint32_t group)
{
    (void)ctx;
    assert_int_equal(locked, group);
    locked = 0;
}

static void create(uint32_t feeds, uint32_t channels_max)
{
    static const struct store_namespace spaces[] = {
        {.name = ""}, {.name = "k", .history_size = 1, .history_ttl_ms = 60000, .indexed = true}};
    static struct log_host host = {.lock = lock, .unlock = unlock};
    store = fx_create(&(struct store_config){.group_count = FEED,
                                             .feed_count = feeds,
                                             .namespaces = spaces,
                                             .namespace_count = DUN_COUNT(spaces),
                                             .max_memory = FX_BIG,
                                             .channels_max = channels_max});
    source = (struct log_source){
        .host = &host, .store = store, .first_group = FEED, .group_count = feeds};
}

static int tear_down(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < source.group_count; i++)
        store_check(store, FEED + i);
    store_destroy(store);
    return 0;
}

static void ingest(const char *channel, uint64_t epoch, uint64_t seq)
{
    uint32_t group = log_group_of(&source, dun_slice_str(channel));
    assert_int_equal(fx_ingest(store, group, channel, epoch, 0, seq, 1000), DUN_OK);
}

static void release(struct log_page *page)
{
    while (page->count != 0)
        store_msg_unref(page->msgs[--page->count]);
}

/* ---- against a plain list ---- */

static const char *const levels[] = {"a", "a!", "ab", "b", "", "+", "#", "a#"};

enum { LEVELS = DUN_COUNT(levels), KEYS = LEVELS + LEVELS * LEVELS };

static struct key {
    char name[NAME_SIZE];
    uint64_t epoch, seq; /* of its newest record */
    uint32_t found;
} keys[KEYS];

static struct key *key_of(struct dun_slice name)
{
    size_t i = 0;
    while (i < KEYS - 1 && !dun_slice_is(name, keys[i].name))
        i++;
    assert_true(dun_slice_is(name, keys[i].name));
    return &keys[i];
}

static void check_round(const char *name, struct log_range range)
{
    struct part part;
    assert_true(part_parse(dun_slice_str(name), &part));
    for (bool more = true; more;) {
        struct log_page page = part_values(&source, dun_slice_str(name), &range, msgs);
        more = page.position.partial;
        assert_true(page.count <= range.count_max && (page.count != 0 || !more));
        for (uint32_t i = 0; i < page.count; i++) {
            struct key *k = key_of(store_msg_origin(msgs[i]));
            assert_string_equal(msgs[i]->channel, name);
            assert_true(msgs[i]->seq == k->seq && k->found++ == 0);
            range.after_name = dun_slice_str(k->name);
        }
        release(&page);
    }
    for (struct key *k = keys; k < keys + KEYS; k->found = 0, k++) {
        bool wanted = k->epoch == range.epoch && k->seq > range.after && k->seq <= range.last &&
                      part_matches(&part, dun_slice_str(k->name));
        if (k->found != wanted) fail_msg("%s finds %s %u times", name, k->name, k->found);
    }
}

static void a_round_has_each_matching_value_of_its_partition_once(void **state)
{
    static const char *const parts[] = {"+:a00k:#",   "+:h00k:#",    "+:a00k:+",
                                        "+:a00k:a/#", "+:h00k:a/+",  "+:a00k:+/b",
                                        "+:a00k:/#",  "+:a00k:a#/#", "+:a00k:b/#"};
    struct dun_prng prng;
    (void)state;
    create(FEEDS, 0);
    dun_prng_seed(&prng, 1);
    for (size_t i = 0; i < KEYS; i++)
        snprintf(keys[i].name, NAME_SIZE, "k:%s%s%s", levels[i % LEVELS], i < LEVELS ? "" : "/",
                 i < LEVELS ? "" : levels[i / LEVELS - 1]);
    for (uint64_t seq = 1; seq <= 2000; seq++) {
        struct key *k = &keys[dun_prng_range(&prng, 0, KEYS - 1)];
        k->epoch =
            EPOCH + dun_prng_range(&prng, 0, EPOCHS - 1); /* so most records move their key */
        k->seq = seq;
        ingest(k->name, k->epoch, seq);
        store_check(store, log_group_of(&source, dun_slice_str(k->name)));
        check_round(parts[seq % DUN_COUNT(parts)],
                    (struct log_range){.epoch = k->epoch,
                                       .after = seq % 4 == 0 ? seq / 2 : 0,
                                       .last = seq - dun_prng_range(&prng, 0, seq < 20 ? 0 : 19),
                                       .count_max = (uint32_t)dun_prng_range(&prng, 1, 8),
                                       .bytes_max = (uint32_t)dun_prng_range(&prng, 1, 60)});
    }
}

/* ---- limits ---- */

static void a_long_search_ends_its_page_with_a_hole(void **state)
{
    struct log_range range = {
        .epoch = EPOCH, .last = UINT32_MAX, .count_max = 10, .bytes_max = 1000};
    char name[NAME_SIZE];
    (void)state;
    create(1, 0);
    for (uint32_t i = 1; i <= PART_VISITS_MAX + 1; i++) {
        snprintf(name, sizeof name, "k:%05u/%s", i, i > PART_VISITS_MAX ? "wanted" : "other");
        ingest(name, EPOCH, i);
    }
    struct log_page page = part_values(&source, dun_slice_str("+:a00k:+/wanted"), &range, msgs);
    assert_true(page.position.partial && page.count == 1 && log_is_hole(msgs[0]));
    snprintf(name, sizeof name, "k:%05u/other", PART_VISITS_MAX);
    range.after_name = dun_slice_str(name);
    assert_true(dun_slice_eq(store_msg_origin(msgs[0]), range.after_name));
    release(&page);
    page = part_values(&source, dun_slice_str("+:a00k:+/wanted"), &range, msgs);
    assert_true(!page.position.partial && page.count == 1 && !log_is_hole(msgs[0]));
    assert_int_equal(msgs[0]->seq, PART_VISITS_MAX + 1);
    release(&page);
}

static void a_dropped_channel_leaves_the_index(void **state)
{
    struct log_range range = {.epoch = EPOCH, .last = 100, .count_max = 100, .bytes_max = 1000};
    char name[NAME_SIZE];
    (void)state;
    create(1, 4);
    for (uint32_t seq = 1; seq <= 30; seq++) {
        snprintf(name, sizeof name, "k:%u", seq % 10);
        ingest(name, EPOCH, seq);
        store_check(store, FEED);
    }
    struct log_page page = part_values(&source, dun_slice_str("+:a00k:+"), &range, msgs);
    assert_int_equal(page.count, 4);
    for (uint32_t i = 0; i < page.count; i++)
        assert_in_range(msgs[i]->seq, 27, 30);
    release(&page);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(a_round_has_each_matching_value_of_its_partition_once, tear_down),
        cmocka_unit_test_teardown(a_long_search_ends_its_page_with_a_hole, tear_down),
        cmocka_unit_test_teardown(a_dropped_channel_leaves_the_index, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
