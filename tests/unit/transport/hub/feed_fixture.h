/* A hub with channels that are fed by a source, which the test plays. */
#ifndef DUN_TESTS_UNIT_TRANSPORT_HUB_FEED_FIXTURE_H
#define DUN_TESTS_UNIT_TRANSPORT_HUB_FEED_FIXTURE_H

#include "tests/unit/transport/hub_fixture.h"

enum {
    FED = FX_GROUPS - 1,    /* the only group of the feeds */
    OTHER_PARTITION = 0xbbb /* an epoch that the source has beside FX_EPOCH */
};

static struct {
    struct feed_state at;
    struct hub_feeds feeds;
    struct hub_namespace namespaces[2];
    bool exists;
    uint64_t questions;
} source;

static inline bool find(void *ctx, struct dun_slice channel, uint64_t epoch, struct feed_state *out)
{
    (void)ctx, (void)channel;
    *out = source.at;
    if (epoch == OTHER_PARTITION) out->epoch = epoch;
    return source.exists;
}

static inline bool has_epoch(const void *ctx, uint64_t epoch)
{
    (void)ctx;
    return epoch == FX_EPOCH || epoch == OTHER_PARTITION;
}

static inline uint64_t confirm(void *ctx)
{
    (void)ctx;
    return ++source.questions;
}

/* Channels that begin with '/' are fed, from a source that was read from seq 101 to 200. */
static inline struct fx *create(void)
{
    struct fx *f = fx_create();
    const struct store_namespace kept = {.history_size = 3, .history_ttl_ms = 300000};
    struct store_config sc = {.group_count = FED,
                              .feed_count = 1,
                              .namespaces = &kept,
                              .namespace_count = 1,
                              .max_memory = 64 << 20,
                              .channels_max = 10};
    source.namespaces[0] = fx_namespaces[0];
    source.namespaces[1] =
        (struct hub_namespace){.store = {.name = "/", .history_size = 3, .history_ttl_ms = 300000},
                               .source = HUB_SOURCE_IN,
                               .force_recovery = true,
                               .allow_tags_filter = true,
                               .allow_history_for_client = true};
    f->options.namespaces = source.namespaces;
    f->options.namespace_count = 2;
    f->options.group_count = FED;
    struct store *feeds;
    assert_int_equal(store_create(&feeds, &sc), DUN_OK);
    source.feeds = (struct hub_feeds){
        .store = feeds, .first_group = FED, .group_count = 1, .find = find, .confirm = confirm};
    source.at =
        (struct feed_state){.epoch = FX_EPOCH, .from = 100, .position = 200, .positions = true};
    source.exists = true;
    source.questions = 0;
    hub_log_init(&f->hub, &source.feeds);
    return f;
}

static inline void destroy(struct fx *f)
{
    fx_destroy(f);
    store_destroy((struct store *)source.feeds.store);
}

/* A record at @seq - 1. @data NULL: one that cannot be delivered. */
static inline void arrive_in(struct fx *f, const char *channel, uint64_t seq, const char *data)
{
    struct dun_blob *body = dun_blob_copy(data, data == NULL ? 0 : strlen(data));
    struct store_msg *m = store_msg_create(
        dun_slice_str(channel), (struct store_payload){.data = dun_blob_slice(body)}, body);
    m->epoch = source.at.epoch;
    m->seq = seq;
    m->prev_seq = source.at.from;
    m->time_ms = f->wall_ms;
    const struct store_source partitions = {.has_epoch = has_epoch};
    assert_int_equal(store_ingest((struct store *)source.feeds.store, FED, m, &partitions), DUN_OK);
    source.at.position = seq;
    hub_deliver(&f->hub, &m, 1);
    store_msg_unref(m);
    dun_blob_unref(body);
}

static inline void arrive(struct fx *f, uint64_t seq, const char *data)
{
    arrive_in(f, "/t/k", seq, data);
}

static inline void pass(struct fx *f, uint64_t ms)
{
    fx_time(f, ms);
    hub_barriers(&f->hub);
}

static inline const char *history_since(struct fx_client *c, const char *epoch, int offset)
{
    char say[160];
    snprintf(say, sizeof say,
             "{\"id\":2,\"history\":{\"channel\":\"/t/k\",\"limit\":9,\"since\":{\"epoch\":\"%s\","
             "\"offset\":%d}}}",
             epoch, offset);
    fx_say(c, say);
    return fx_text(c);
}

static struct {
    uint64_t id, after, last, cancelled;
    uint32_t count;
    bool full;
} asked;

static inline void respond(struct fx *f, dun_err e, uint64_t reached, struct store_msg **msgs,
                           uint32_t count)
{
    struct log_page page = log_page_of_feed(asked.id, FX_EPOCH, e, reached, msgs, count);
    hub_completed(&f->hub, &page);
}

static inline dun_err refill(void *ctx, uint64_t id, struct dun_slice channel, uint64_t epoch,
                             uint64_t after, uint64_t last, size_t bytes_max)
{
    (void)ctx, (void)bytes_max;
    assert_true(dun_slice_is(channel, "/t/k"));
    assert_true(epoch == FX_EPOCH);
    if (asked.full) return DUN_E_FULL;
    asked.id = id;
    asked.after = after;
    asked.last = last;
    asked.count++;
    return DUN_OK;
}

static inline struct store_msg *old_message(uint64_t seq, const char *data)
{
    struct dun_blob *body = dun_blob_copy(data, strlen(data));
    struct store_msg *m = store_msg_create(
        dun_slice_str("/t/k"), (struct store_payload){.data = dun_blob_slice(body)}, body);
    m->epoch = FX_EPOCH;
    m->seq = seq;
    dun_blob_unref(body);
    return m;
}

#endif
