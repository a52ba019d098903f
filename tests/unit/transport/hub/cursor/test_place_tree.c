/* A subscriber of one channel of a tree, when a mark lies above that channel. tests/sim/hub/tree has the rest. */
#include "tests/unit/transport/hub_fixture.h"

static const struct hub_namespace namespaces[] = {
    {.store = {.name = "", .history_size = 1000, .history_ttl_ms = 300000}},
    {.store = {.name = "@t", .history_size = 1000, .history_ttl_ms = 300000},
     .force_recovery = true}};

static uint32_t tree_group(void)
{
    return store_group_of(dun_slice_str("@t:"), FX_GROUPS);
}

static void drop(struct fx *f, const char *channel)
{
    struct store_op op = {
        .type = STORE_OP_DROP,
        .drop = {.until_ms = f->wall_ms, .count = 1, .channels = {dun_slice_str(channel)}}};
    struct store_result r;
    struct dun_blob *blob = fx_encode(&op);
    store_apply(f->store, tree_group(), f->wall_ms, blob, &r);
    dun_blob_unref(blob);
}

/* The worker is not told. Nothing has been published yet, so only the group's generation changes. */
static void replace_group(struct fx *f)
{
    store_reset(f->store, tree_group());
    fx_set_epoch(f, FX_EPOCH);
}

static struct fx *create_with_tree(void)
{
    const struct store_namespace kept[] = {namespaces[0].store, namespaces[1].store};
    struct fx *f = fx_create();
    assert_int_equal(store_set_namespaces(f->store, kept, DUN_COUNT(kept)), DUN_OK);
    f->options.namespaces = namespaces;
    f->options.namespace_count = DUN_COUNT(namespaces);
    return f;
}

static struct fx_client *subscriber_of_a(struct fx *f)
{
    struct fx_client *c = fx_ws(f, true);
    fx_say(c, "{\"id\":2,\"subscribe\":{\"channel\":\"@t:a\"}}");
    fx_has(fx_text(c), "\"offset\":1");
    return c;
}

static void a_live_subscriber_gets_no_gap_for_the_drop_of_another_channel(void **state)
{
    struct fx *f = create_with_tree();
    (void)state;
    replace_group(f); /* as by a start from the disk */
    struct fx_client *c = subscriber_of_a(f);
    fx_publish(f, "@t:b", "1");
    drop(f, "@t:b");
    fx_publish(f, "@t:a", "2");
    fx_has(fx_text(c), "\"data\":2");
    fx_client_destroy(c);
    fx_destroy(f);
}

static void a_commit_that_overtakes_the_resync_of_a_snapshot_hides_no_loss(void **state)
{
    struct fx *f = create_with_tree();
    struct fx_client *c = subscriber_of_a(f);
    (void)state;
    replace_group(f);
    store_msg_unref(fx_log(f, "@t:a", "1"));
    drop(f, "@t:a");
    fx_publish(f, "@t:a", "2");
    const char *text = fx_text(c);
    fx_lacks(text, "\"data\":2");
    fx_has(text, "\"code\":2500");
    fx_client_destroy(c);
    fx_destroy(f);
}

static void a_server_side_subscribe_that_fails_at_once_keeps_the_client(void **state)
{
    struct fx *f = create_with_tree();
    struct fx_client *c = fx_ws(f, true);
    (void)state;
    f->unreadable = true;
    assert_false(c->s.proto->subscribe(&c->s, dun_slice_str("@t:a"), dun_slice_str("{}")));
    assert_int_equal(c->s.phase, SESSION_OPEN);
    fx_client_destroy(c);
    fx_destroy(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_server_side_subscribe_that_fails_at_once_keeps_the_client),
        cmocka_unit_test(a_live_subscriber_gets_no_gap_for_the_drop_of_another_channel),
        cmocka_unit_test(a_commit_that_overtakes_the_resync_of_a_snapshot_hides_no_loss)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
