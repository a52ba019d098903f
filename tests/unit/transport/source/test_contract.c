/* tests/unit/transport/source/test_contract.c: what store/source.h promises, for every source.
 * Each has one channel with the messages 1 to 10, of which it keeps the last three in memory. */
#include "store/cache.h"
#include "transport/source/cache.h"
#include "transport/source/feed.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { EPOCH = 0xabc, LAST = 10, KEPT = 3, ID = 77 };
enum kind { REPLICATED, FEED, CACHE, FEED_CACHE };

static struct {
    enum kind kind;
    struct store *store;
    struct store_cached *cached;
    struct log_host host;
    struct hub_feeds feeds;
    struct replicated_source replicated;
    struct feed_source feed;
    struct cache_source cache;
    struct log_source *source; /* the one under test */
    bool locked;
    uint64_t fetched_id, fetched_after; /* what has reached the upstream */
} t;

static struct dun_slice channel(void)
{
    return dun_slice_str("a");
}

static void toggle_lock(void *ctx, uint32_t group)
{
    (void)ctx, (void)group;
    t.locked = !t.locked;
}

static struct log_health health(void *ctx, uint32_t group)
{
    (void)ctx, (void)group;
    return (struct log_health){.shared = true};
}

static bool find(void *ctx, struct dun_slice name, uint64_t epoch, struct feed_state *out)
{
    (void)ctx, (void)name, (void)epoch;
    *out = (struct feed_state){.epoch = EPOCH, .position = LAST, .confirmed = 1, .positions = true};
    return true;
}

static uint64_t confirm(void *ctx)
{
    (void)ctx;
    return 1;
}

static dun_err refill(void *ctx, uint64_t id, struct dun_slice name, uint64_t epoch, uint64_t after,
                      uint64_t last, size_t bytes_max)
{
    (void)ctx, (void)name, (void)epoch, (void)last, (void)bytes_max;
    t.fetched_id = id;
    t.fetched_after = after;
    return DUN_OK;
}

static dun_err request(void *ctx, const struct edge_request *r)
{
    return refill(ctx, r->cookie, r->channel, 0, r->range.after, 0, 0);
}

static void apply(const struct store_op *op)
{
    struct dun_buf b = {0};
    struct store_result r;
    store_op_encode(op, &b);
    struct dun_blob *blob = dun_blob_copy(b.data, b.len);
    store_apply(t.store, 0, 1, blob, &r);
    dun_blob_unref(blob);
    dun_buf_deinit(&b);
}

static void add_message(uint64_t seq)
{
    struct dun_blob *body = dun_blob_copy("1", 1);
    struct store_msg *m =
        store_msg_create(channel(), (struct store_payload){.data = dun_blob_slice(body)}, body);
    m->epoch = EPOCH;
    m->seq = seq;
    m->prev_seq = seq - 1;
    if (t.kind == REPLICATED)
        apply(&(struct store_op){.type = STORE_OP_PUBLISH,
                                 .publish = {.channel = channel(), .data = m->data}});
    else if (t.kind == FEED)
        assert_int_equal(store_ingest(t.store, 1, m, NULL), DUN_OK);
    else if (seq > LAST - KEPT)
        store_cache_append(t.store, t.cached, m);
    store_msg_unref(m);
    dun_blob_unref(body);
}

static enum kind next_kind;

static int setup(void **state)
{
    (void)state;
    static const struct store_namespace kept = {.history_size = KEPT, .history_ttl_ms = 300000};
    struct store_config sc = {.group_count = 1,
                              .feed_count = 1,
                              .namespaces = &kept,
                              .namespace_count = 1,
                              .max_memory = 1 << 20};
    memset(&t, 0, sizeof t);
    t.kind = next_kind;
    assert_int_equal(store_create(&t.store, &sc), DUN_OK);
    apply(&(struct store_op){.type = STORE_OP_EPOCH, .epoch.epoch = EPOCH});
    t.host = (struct log_host){.lock = toggle_lock, .unlock = toggle_lock, .health = health};
    t.feeds = (struct hub_feeds){.store = t.store,
                                 .first_group = 1,
                                 .group_count = 1,
                                 .find = find,
                                 .confirm = confirm,
                                 .refill = refill};
    replicated_init(&t.replicated, &t.host, t.store, 1);
    feed_source_init(&t.feed, &t.host, &t.feeds);
    cache_source_init(&t.cache, &t.replicated, t.kind == FEED_CACHE ? &t.feed.log : NULL, request);
    t.source = t.kind == REPLICATED ? &t.replicated.log
               : t.kind == FEED     ? &t.feed.log
                                    : &t.cache.log;
    if (t.source == &t.cache.log) {
        store_cache_create(t.store, 0);
        store_cache_show(t.store, true);
        t.cached = store_cache_open(t.store, channel());
        store_cache_begin(t.store, t.cached,
                          &(struct store_position){.epoch = EPOCH, .seq = LAST - KEPT});
    }
    for (uint64_t seq = 1; seq <= LAST; seq++)
        add_message(seq);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    if (t.cached != NULL) {
        store_cache_close(t.store, t.cached);
        store_cache_destroy(t.store);
    }
    store_destroy(t.store);
    return t.locked;
}

static struct log_query query(uint64_t epoch, uint64_t seq, enum log_trust trust)
{
    return (struct log_query){.channel = channel(),
                              .group = log_group_of(t.source, channel()),
                              .has_position = true,
                              .epoch = epoch,
                              .seq = seq,
                              .trust = trust};
}

static enum log_verdict locate(struct log_query q, struct log_span *span)
{
    return t.source->ops->locate(t.source, &q, span);
}

static void expect_read(struct log_range range, uint64_t first, uint32_t count)
{
    struct store_msg *msgs[LAST];
    struct log_query q = query(EPOCH, range.after, LOG_PLACED);
    range.epoch = EPOCH;
    assert_int_equal(t.source->ops->read(t.source, &q, &range, msgs), count);
    for (uint32_t i = 0; i < count; i++) {
        assert_int_equal(msgs[i]->seq, first + i);
        store_msg_unref(msgs[i]);
    }
}

static void a_reader_without_a_position_learns_where_the_log_is(void **state)
{
    (void)state;
    struct log_query q = query(0, 0, LOG_UNSYNCED);
    struct log_span span;
    bool positions = false;
    q.has_position = false;
    assert_true(t.source->ops->exists(t.source, channel(), &positions) && positions);
    assert_int_equal(locate(q, &span), LOG_HELD);
    assert_int_equal(span.pos.epoch, EPOCH);
    assert_int_equal(span.pos.first_seq, LAST - KEPT + 1);
    assert_int_equal(log_end(&span.pos), LAST);
}

static void what_is_held_is_read_in_order_and_within_the_range(void **state)
{
    (void)state;
    struct log_span span;
    for (uint64_t seq = LAST - KEPT; seq <= LAST; seq++) {
        assert_int_equal(locate(query(EPOCH, seq, LOG_UNSYNCED), &span), LOG_HELD);
        assert_int_equal(span.next, seq);
        expect_read((struct log_range){.after = seq, .last = UINT64_MAX, .count_max = LAST},
                    seq + 1, (uint32_t)(LAST - seq));
    }
    expect_read((struct log_range){.after = 7, .last = 9, .count_max = LAST}, 8, 2);
    expect_read((struct log_range){.after = 7, .last = LAST, .count_max = 1}, 8, 1);
    expect_read((struct log_range){.last = LAST, .count_max = 2, .newest = true}, 9, 2);
    /* No skipping. */
    expect_read((struct log_range){.after = 2, .last = LAST, .count_max = LAST}, 0, 0);
}

static void only_a_synced_log_calls_an_epoch_another(void **state)
{
    (void)state;
    struct log_span span;
    struct log_page page = {.position = {.epoch = EPOCH, .seq = LAST, .first_seq = 1}};
    struct log_query q = query(EPOCH + 1, 9, LOG_SYNCED);
    assert_int_equal(locate(query(EPOCH + 1, 9, LOG_UNSYNCED), &span), LOG_SYNC_FIRST);
    if (locate(q, &span) == LOG_FETCH_FIRST) q.page = &page;
    assert_int_equal(locate(q, &span), LOG_GAP);
    assert_int_equal(span.loss, LOG_OTHER_EPOCH);
}

static void a_reader_that_is_ahead_gets_no_gap_from_a_log_that_may_lag(void **state)
{
    (void)state;
    struct log_span span;
    enum log_verdict verdict = locate(query(EPOCH, LAST + 1, LOG_UNSYNCED), &span);
    assert_true(verdict == LOG_SYNC_FIRST || verdict == LOG_FETCH_FIRST);
    assert_int_equal(span.loss, LOG_NO_LOSS);
    assert_int_equal(locate(query(EPOCH, LAST + 1, LOG_PLACED), &span), LOG_HELD);
}

static void old_messages_are_a_gap_only_without_an_upstream(void **state)
{
    (void)state;
    struct log_span span;
    struct log_range range = {.epoch = EPOCH,
                              .after = 2,
                              .last = 7,
                              .count_max = 9,
                              .bytes_max = 1 << 20,
                              .from_source = true};
    bool upstream = t.kind != REPLICATED;
    assert_int_equal(locate(query(EPOCH, 2, LOG_UNSYNCED), &span),
                     upstream ? LOG_FETCH_FIRST : LOG_GAP);
    assert_int_equal(span.loss, LOG_TRIMMED);
    assert_int_equal(span.next, 2);
    assert_int_equal(t.source->ops->fetch(t.source, channel(), &range, ID) == DUN_OK, upstream);
    assert_int_equal(t.fetched_id, upstream ? ID : 0);
    assert_int_equal(t.fetched_after, upstream ? 2 : 0);
}

static void a_sync_completes_the_readers_that_still_wait(void **state)
{
    (void)state;
    struct log_query q = query(EPOCH + 1, 9, LOG_UNSYNCED);
    struct log_waiter stays = {.query = &q}, leaves = {.query = &q};
    t.source->ops->sync(t.source, &stays, 1000000);
    t.source->ops->sync(t.source, &leaves, 1000000);
    dun_list_remove(&leaves.node);
    bool sent = replicated_begin(&t.replicated, 0, 1000);
    (void)feed_source_poll(&t.feed, 1000);
    assert_true(dun_list_empty(&t.host.synced));
    if (sent) replicated_done(&t.replicated, 0, DUN_OK, 0);
    feed_source_tick(&t.feed, 1000 + t.source->sync_ms);
    assert_ptr_equal(dun_list_pop(&t.host.synced), &stays.node);
    assert_true(stays.synced && !leaves.synced);
    assert_true(dun_list_empty(&t.host.synced) && dun_list_empty(&t.host.unsynced));
}

#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    static const char *const names[] = {"replicated", "feed", "cache", "cache of a feed"};
    const struct CMUnitTest tests[] = {
        T(a_reader_without_a_position_learns_where_the_log_is),
        T(what_is_held_is_read_in_order_and_within_the_range),
        T(only_a_synced_log_calls_an_epoch_another),
        T(a_reader_that_is_ahead_gets_no_gap_from_a_log_that_may_lag),
        T(old_messages_are_a_gap_only_without_an_upstream),
        T(a_sync_completes_the_readers_that_still_wait),
    };
    int failed = 0;
    for (next_kind = REPLICATED; next_kind <= FEED_CACHE; next_kind++)
        failed += cmocka_run_group_tests_name(names[next_kind], tests, NULL, NULL);
    return failed;
}
