/* Claims of transport/kafka/consume/latest.h and store/tombstones.h. */
#include "store/tombstones.h"
#include "tests/unit/store/fixture.h"
#include "transport/kafka/consume/latest.h"

enum { FEED = 4, OLD = FX_PARTITIONS, HOME, ENDED = 7 /* epochs */ };
enum { MEMORY = 256 << 10, NOW_MS = 1000000, DELETED = -1, NOTHING = -2 };

struct reading {
    struct store *store;
    struct latest latest;
    uint64_t seq;
    bool live;
};

static struct reading begin_reading(size_t table_bytes)
{
    static const struct store_namespace spaces[] = {
        {.name = "", .history_size = 1, .history_ttl_ms = 1ull << 40, .evicted_last = true}};
    struct store_config c = fx_config();
    c.feed_count = 1;
    c.max_memory = MEMORY;
    c.namespaces = spaces;
    c.namespace_count = DUN_COUNT(spaces);
    struct reading r = {.store = fx_create(&c)};
    latest_init(&r.latest, r.store, table_bytes);
    store_trim(r.store, FEED, NOW_MS);
    return r;
}

static void end_reading(struct reading *r)
{
    fx_check(r->store, FEED + 1);
    latest_clear(&r->latest);
    store_destroy(r->store);
}

static const char *channel_of(int key)
{
    static char name[16];
    snprintf(name, sizeof name, "k%d", key);
    return name;
}

static enum latest_verdict read_record(struct reading *r, int key, int value, uint64_t epoch,
                                       uint64_t written_ms)
{
    static const uint8_t stamp[LATEST_STAMP_SIZE];
    struct dun_buf b = {0};
    store_msg_begin(&b, dun_slice_str(channel_of(key)), sizeof value + sizeof stamp);
    dun_buf_add(&b, &value, sizeof value);
    dun_buf_add(&b, stamp, sizeof stamp);
    struct store_msg *m = store_msg_take(&b);
    store_msg_divide(m, sizeof value, 0, 0);
    m->epoch = epoch;
    m->seq = ++r->seq;
    m->time_ms = 1;
    const struct store_source source = {.has_epoch = fx_has_epoch, .deletes = value == DELETED};
    const struct latest_record record = {.msg = m,
                                         .group = FEED,
                                         .written_ms = written_ms,
                                         .home_epoch = r->live ? 0 : HOME,
                                         .deletes = source.deletes,
                                         .history_is_read = r->live,
                                         .source = &source};
    enum latest_verdict verdict = latest_judge(&r->latest, &record);
    if (verdict != LATEST_SUPERSEDED)
        assert_int_equal(store_ingest(r->store, FEED, m, &source), DUN_OK);
    store_msg_unref(m);
    return verdict;
}

static int value_of(const struct reading *r, int key)
{
    struct store_msg *m;
    int value = NOTHING;
    if (store_read_until(r->store, FEED, dun_slice_str(channel_of(key)), UINT64_MAX, &m, 1) == 0)
        return value;
    memcpy(&value, m->data.data, sizeof value);
    store_msg_unref(m);
    return value;
}

static void the_same_record_wins_in_any_order_of_reading(void **state)
{
    (void)state;
    /* The old partition has the values 0 and 1, and the partitioner's has 2 and 3. */
    static const struct {
        uint64_t written_ms[4];
        int want;
    } t[] = {{{1, 2, 3, 4}, 3}, {{3, 4, 1, 2}, 1}, {{1, 4, 2, 3}, 1}, {{2, 3, 4, 1}, 3},
             {{5, 5, 5, 5}, 3}, {{0, 0, 0, 0}, 3}, {{7, 8, 0, 0}, 3}};
    static const int orders[][4] = {{0, 1, 2, 3}, {0, 2, 1, 3}, {0, 2, 3, 1},
                                    {2, 0, 1, 3}, {2, 0, 3, 1}, {2, 3, 0, 1}};
    struct reading r = begin_reading(0);
    int key = 0;
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        for (size_t k = 0; k < DUN_COUNT(orders); k++, key++) {
            for (const int *v = orders[k]; v < orders[k] + 4; v++)
                read_record(&r, key, *v, *v < 2 ? OLD : HOME, t[i].written_ms[*v]);
            if (value_of(&r, key) != t[i].want) fail_msg("row %zu, order %zu", i, k);
        }
    }
    end_reading(&r);
}

static void a_live_record_loses_only_to_a_later_one(void **state)
{
    (void)state;
    struct reading r = begin_reading(0);
    r.live = true;
    read_record(&r, 0, 1, ENDED, 90);
    assert_int_equal(read_record(&r, 0, 2, HOME, 10), LATEST_NEWEST);
    assert_int_equal(read_record(&r, 0, 3, OLD, 9), LATEST_SUPERSEDED);
    assert_int_equal(read_record(&r, 0, 4, OLD, 10), LATEST_NEWEST);
    end_reading(&r);
}

static void deleted_keys_leave_nothing_and_evict_no_value(void **state)
{
    (void)state;
    enum { SESSIONS = 20000 };
    struct reading r = begin_reading(0);
    r.live = true;
    int key = 0;
    while (fx_stats(r.store).bytes < MEMORY - MEMORY / STORE_TOMBSTONES_SHARE / 2)
        read_record(&r, key++, 1, HOME, 1);
    int live = key;
    for (; key < SESSIONS; key++) {
        read_record(&r, key, 1, HOME, 2);
        read_record(&r, key, DELETED, HOME, 3);
    }
    assert_int_equal(fx_stats(r.store).evicted, 0);
    for (key = 0; key < live; key++)
        assert_int_equal(value_of(&r, key), 1);
    assert_int_equal(value_of(&r, SESSIONS - 1), DELETED);
    /* A client from before a forgotten tombstone must not be told that it has missed nothing. */
    assert_int_equal(value_of(&r, live), NOTHING);
    assert_true(store_forgotten(r.store, FEED, HOME) >= (uint64_t)live + 2);
    end_reading(&r);
}

static void a_tombstone_expires_unless_its_key_has_come_back(void **state)
{
    (void)state;
    struct reading r = begin_reading(0);
    read_record(&r, 0, DELETED, HOME, 1);
    read_record(&r, 1, DELETED, HOME, 1);
    read_record(&r, 1, 5, HOME, 2);
    store_trim(r.store, FEED, NOW_MS + STORE_TOMBSTONE_MS - 1);
    assert_int_equal(value_of(&r, 0), DELETED);
    store_trim(r.store, FEED, NOW_MS + STORE_TOMBSTONE_MS);
    assert_int_equal(value_of(&r, 1), 5);
    assert_int_equal(fx_stats(r.store).channels, 1);
    end_reading(&r);
}

static void a_forgotten_tombstone_still_hides_the_value_in_the_old_partition(void **state)
{
    (void)state;
    enum { KEYS = 5000 };
    struct reading r = begin_reading(1 << 20);
    for (int key = 0; key < KEYS; key++)
        read_record(&r, key, DELETED, HOME, 20);
    assert_int_equal(value_of(&r, 0), NOTHING);
    for (int key = 0; key < KEYS; key++)
        assert_int_equal(read_record(&r, key, 1, OLD, 10), LATEST_SUPERSEDED);
    assert_int_equal(read_record(&r, 0, 2, OLD, 30), LATEST_NEWEST);
    assert_int_equal(read_record(&r, 0, 3, OLD, 10), LATEST_NEWEST);
    assert_int_equal(read_record(&r, 1, 2, HOME, 10), LATEST_NEWEST);
    end_reading(&r);
}

static void a_full_table_is_reported_only_where_it_may_matter(void **state)
{
    (void)state;
    enum { KEYS = 5000 };
    struct reading r = begin_reading(0);
    for (int key = 0; key < KEYS; key++)
        read_record(&r, key, DELETED, HOME, 20);
    assert_int_equal(read_record(&r, 0, 1, OLD, 10), LATEST_SUPERSEDED);
    assert_int_equal(read_record(&r, KEYS / 2, 1, OLD, 10), LATEST_UNSURE);
    assert_int_equal(read_record(&r, KEYS, 1, HOME, 10), LATEST_NEWEST);
    assert_int_equal(read_record(&r, KEYS + 1, 1, OLD, 30), LATEST_NEWEST);
    end_reading(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_same_record_wins_in_any_order_of_reading),
        cmocka_unit_test(a_live_record_loses_only_to_a_later_one),
        cmocka_unit_test(deleted_keys_leave_nothing_and_evict_no_value),
        cmocka_unit_test(a_tombstone_expires_unless_its_key_has_come_back),
        cmocka_unit_test(a_forgotten_tombstone_still_hides_the_value_in_the_old_partition),
        cmocka_unit_test(a_full_table_is_reported_only_where_it_may_matter),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
