/* No reader of a tree gets a message after its expiry, and none is told of a loss for it. */
#include "tests/unit/transport/hub_fixture.h"

enum {
    EXPIRY_S = 3,
    VALUES = 200,
    VALUE_BYTES = 2000 /* together more than a client may have unread */
};

#define HISTORY .history_size = 1000, .history_ttl_ms = 300000
static const struct hub_namespace namespaces[] = {
    {.store = {.name = "", HISTORY}},
    {.store = {.name = "@t", HISTORY, .announce_deletions = true},
     .force_recovery = true,
     .allow_wildcards = true},
    {.store = {.name = "@quiet", HISTORY}, .force_recovery = true, .allow_wildcards = true},
    {.store = {.name = "@slow", HISTORY, .announce_deletions = true},
     .force_recovery = true,
     .allow_wildcards = true,
     .conflation_ms = HUB_CONFLATION_SLOW}};

static struct fx *f;
static struct fx_client *client;
static uint64_t
    ahead_ms; /* of the groups' clock; the store is not told, as between two of its trims */

static uint64_t read_clock(void *ctx, uint32_t group, uint64_t now_ms)
{
    (void)ctx, (void)group, (void)now_ms;
    return f->wall_ms + ahead_ms;
}

static int start(void **state)
{
    struct store_namespace kept[DUN_COUNT(namespaces)];
    (void)state;
    f = fx_create();
    for (size_t i = 0; i < DUN_COUNT(kept); i++)
        kept[i] = namespaces[i].store;
    assert_int_equal(store_set_namespaces(f->store, kept, DUN_COUNT(kept)), DUN_OK);
    f->options.namespaces = namespaces;
    f->options.namespace_count = DUN_COUNT(namespaces);
    f->hub.ops.clock = read_clock;
    ahead_ms = 0;
    return 0;
}

static int stop(void **state)
{
    (void)state;
    fx_client_destroy(client);
    fx_destroy(f);
    return 0;
}

static void publish(const char *channel, const char *data, uint8_t flags)
{
    struct store_op op = {.type = STORE_OP_PUBLISH};
    struct store_result result;
    struct dun_buf tags = {0};
    store_envelope_write(&tags, &(struct store_envelope){.flags = flags, .expiry_s = EXPIRY_S});
    op.publish.channel = dun_slice_str(channel);
    op.publish.data = dun_slice_str(data);
    op.publish.tags = dun_buf_view(&tags);
    op.publish.options.keep = (flags & STORE_ENVELOPE_RETAIN) != 0;
    struct dun_blob *blob = fx_encode(&op);
    struct store_msg *m = fx_apply(f, blob, &result);
    hub_deliver(&f->hub, &m, 1);
    store_msg_unref(m);
    dun_blob_unref(blob);
    dun_buf_deinit(&tags);
}

static void expire(void)
{
    ahead_ms = EXPIRY_S * 1000ULL;
}

static const char *ask(const char *command)
{
    fx_say(client, command);
    return fx_text(client);
}

static void expect_only_lasting(const char *text)
{
    fx_has(text, "lasting");
    fx_lacks(text, "brief");
    fx_lacks(text, "gap");
}

static void recovery_and_history_pass_it_by(void **state)
{
    static const char *const commands[] = {
        "{\"id\":2,\"subscribe\":{\"channel\":\"@t:a\",\"recover\":true,\"offset\":1}}",
        "{\"id\":3,\"subscribe\":{\"channel\":\"@t:+\",\"recover\":true,\"offset\":1}}",
        "{\"id\":4,\"history\":{\"channel\":\"@t:a\",\"limit\":1,\"since\":{\"offset\":1}}}",
        "{\"id\":5,\"history\":{\"channel\":\"@t:a\",\"limit\":1,\"reverse\":true}}",
        "{\"id\":6,\"subscribe\":{\"channel\":\"@slow:+\",\"recover\":true,\"offset\":1}}"};
    (void)state;
    for (int i = 0; i < 2 * VALUES; i++) {
        if (i == VALUES) publish("@t:a", "\"lasting\"", 0);
        publish("@t:a", "\"brief\"", STORE_ENVELOPE_EXPIRY);
    }
    publish("@slow:a", "\"lasting\"", 0);
    publish("@slow:b", "\"brief\"", STORE_ENVELOPE_EXPIRY);
    client = fx_ws(f, true);
    ahead_ms = EXPIRY_S * 1000ULL - 1;
    fx_has(ask(commands[2]), "brief");
    expire();
    for (size_t i = 0; i < DUN_COUNT(commands); i++)
        expect_only_lasting(ask(commands[i]));
    for (const struct sub *sub = sub_first(&client->s); sub != NULL; sub = sub_next(sub))
        assert_false(sub_is_behind(sub));
}

static void a_round_leaves_it_out(void **state)
{
    (void)state;
    publish("@t:a", "\"lasting\"", STORE_ENVELOPE_RETAIN);
    publish("@t:b", "\"brief\"", STORE_ENVELOPE_RETAIN | STORE_ENVELOPE_EXPIRY);
    expire();
    client = fx_ws(f, true);
    const char *text = ask("{\"id\":2,\"subscribe\":{\"channel\":\"@t:+\"}}");
    expect_only_lasting(text);
    fx_has(text, "\"offset\":3");
}

static void open_stream(const char *tree)
{
    char request[128];
    int len = snprintf(request, sizeof request,
                       "GET /events?channel=%s:%%2B HTTP/1.1\r\nHost: h\r\n\r\n", tree);
    client = fx_client(f);
    fx_feed(client, request, (size_t)len);
}

static void publish_large(const char *tree, uint8_t flags)
{
    char channel[32], data[VALUE_BYTES + 1];
    (void)snprintf(data, sizeof data, "%-*s", VALUE_BYTES, "\"brief\"");
    for (int i = 0; i < VALUES; i++) {
        (void)snprintf(channel, sizeof channel, "%s:%03d", tree, i);
        publish(channel, data, flags | STORE_ENVELOPE_EXPIRY);
    }
}

/* The client reads nothing until the messages have expired. Returns what was added to its output then. */
static const char *read_late(void)
{
    for (int i = 0; i < VALUES; i++)
        (void)hub_pump(&f->hub);
    assert_true(sub_is_behind(sub_first(&client->s)));
    size_t written = client->s.out_bytes;
    expire();
    const char *text = fx_http(client) + written;
    fx_lacks(text, "brief");
    return text;
}

static void a_slow_client_does_not_get_what_has_waited_for_it(void **state)
{
    (void)state;
    open_stream("@t");
    fx_has(fx_http(client), "event: position");
    publish_large("@t", 0);
    publish("@t:last", "\"lasting\"", 0);
    expect_only_lasting(read_late());
}

static void a_deletion_ends_the_round_whose_last_values_have_expired(void **state)
{
    (void)state;
    publish_large("@t", STORE_ENVELOPE_RETAIN);
    open_stream("@t");
    fx_has(read_late(), "\"offset\":201,\"data\":null");
    assert_false(sub_is_behind(sub_first(&client->s)));
}

static void without_deletions_that_round_begins_again(void **state)
{
    (void)state;
    publish_large("@quiet", STORE_ENVELOPE_RETAIN);
    open_stream("@quiet");
    fx_lacks(read_late(), "null");
    assert_int_not_equal(client->s.phase, SESSION_OPEN);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, start, stop)
    const struct CMUnitTest tests[] = {
        TEST(recovery_and_history_pass_it_by),
        TEST(a_round_leaves_it_out),
        TEST(a_slow_client_does_not_get_what_has_waited_for_it),
        TEST(a_deletion_ends_the_round_whose_last_values_have_expired),
        TEST(without_deletions_that_round_begins_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
