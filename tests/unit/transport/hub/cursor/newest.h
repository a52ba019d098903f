/* tests/unit/transport/hub/cursor/newest.h: a hub whose namespaces have last values and conflation. */
#ifndef DUN_TESTS_UNIT_TRANSPORT_HUB_CURSOR_NEWEST_H
#define DUN_TESTS_UNIT_TRANSPORT_HUB_CURSOR_NEWEST_H

#include "tests/unit/transport/hub_fixture.h"

enum { INTERVAL_MS = 100, HISTORY_MS = 5000 };

#define VALUES .last_value = true, .latest = true
static const struct hub_namespace newest_namespaces[] = {
    {.store = {.name = "", .history_size = 1000, .history_ttl_ms = 300000}, .force_recovery = true},
    {.store = {.name = "value", .history_size = 3, .history_ttl_ms = HISTORY_MS},
     .force_recovery = true,
     VALUES},
    {.store = {.name = "plain", .history_size = 3, .history_ttl_ms = HISTORY_MS},
     .allow_tags_filter = true,
     VALUES},
    {.store = {.name = "slow", .history_size = 1, .history_ttl_ms = HISTORY_MS},
     .force_recovery = true,
     .conflation_ms = HUB_CONFLATION_SLOW},
    {.store = {.name = "timed", .history_size = 1, .history_ttl_ms = HISTORY_MS},
     .force_recovery = true,
     .conflation_ms = INTERVAL_MS,
     VALUES},
    {.store = {.name = "both", .history_size = 2, .history_ttl_ms = HISTORY_MS},
     .force_recovery = true,
     .conflation_ms = HUB_CONFLATION_SLOW,
     VALUES},
};
#undef VALUES

static inline struct fx *newest_create(void)
{
    struct store_namespace kept[DUN_COUNT(newest_namespaces)];
    struct fx *f = fx_create();
    for (size_t i = 0; i < DUN_COUNT(kept); i++)
        kept[i] = newest_namespaces[i].store;
    assert_int_equal(store_set_namespaces(f->store, kept, DUN_COUNT(kept)), DUN_OK);
    f->options.namespaces = newest_namespaces;
    f->options.namespace_count = DUN_COUNT(newest_namespaces);
    return f;
}

/* Into the log only; the caller unrefs the message. */
static inline struct store_msg *newest_log(struct fx *f, const char *channel, const char *data)
{
    struct store_op op = {.type = STORE_OP_PUBLISH};
    struct store_result r;
    op.publish.channel = dun_slice_str(channel);
    op.publish.data = dun_slice_str(data);
    op.publish.options.keep = hub_ns(&f->hub, op.publish.channel)->last_value;
    struct dun_blob *blob = fx_encode(&op);
    struct store_msg *m = fx_apply(f, blob, &r);
    dun_blob_unref(blob);
    return m;
}

static inline void newest_publish(struct fx *f, const char *channel, const char *data)
{
    struct store_msg *m = newest_log(f, channel, data);
    hub_deliver(&f->hub, &m, 1);
    store_msg_unref(m);
}

/* Time passes for the hub and for the history. Returns as hub_conflate(). */
static inline uint64_t newest_wait(struct fx *f, uint64_t ms)
{
    f->now_ms += ms;
    f->wall_ms += ms;
    fx_hub_time(&f->hub, f->now_ms, f->wall_ms);
    for (uint32_t g = 0; g < FX_GROUPS; g++)
        store_trim(f->store, g, f->wall_ms);
    return hub_conflate(&f->hub);
}

/* @more: further members of the command, each with a comma before it. */
static inline void newest_subscribe(struct fx_client *c, const char *channel, const char *more)
{
    char text[256];
    snprintf(text, sizeof text, "{\"id\":2,\"subscribe\":{\"channel\":\"%s\"%s}}", channel, more);
    fx_say(c, text);
}

#endif
