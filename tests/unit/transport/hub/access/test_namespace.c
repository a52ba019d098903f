/* Claims of transport/hub/state/namespace.h. */
#include "tests/unit/transport/hub_fixture.h"

static void channels_that_clients_create_are_idle_sooner(void **state)
{
    (void)state;
    static const struct {
        struct hub_namespace ns;
        uint64_t want_ms;
    } t[] = {
        {{.presence = true}, STORE_META_TTL_MS},
        {{.allow_publish_for_client = true}, 3600000},
        {{.allow_publish_for_subscriber = true}, 3600000},
        {{.store.history_meta_ttl_ms = 7200000, .allow_publish_for_client = true}, 7200000},
    };
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct store_namespace kept = hub_namespace_store(&t[i].ns);
        if (store_namespace_meta_ttl_ms(&kept) != t[i].want_ms) fail_msg("row %zu", i);
    }
}

static void a_channel_belongs_to_the_namespace_before_its_colon(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    assert_ptr_equal(hub_ns(&f->hub, dun_slice_str("x")), &fx_namespaces[0]);
    assert_ptr_equal(hub_ns(&f->hub, dun_slice_str("$short:x")), &fx_namespaces[1]);
    assert_null(hub_ns(&f->hub, dun_slice_str("other:x")));
    fx_destroy(f);
}

static void subscriptions_move_to_new_options(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *c = fx_ws(f, true);
    struct hub_namespace next[DUN_COUNT(fx_namespaces)];
    struct hub_options options = f->options;
    fx_say(c, "{\"id\":2,\"subscribe\":{\"channel\":\"short:x\"}}");
    fx_has(fx_text(c), "\"subscribe\":");
    memcpy(next, fx_namespaces, sizeof next);
    next[1].new_channels = 7;
    options.namespaces = next;
    hub_set_options(&f->hub, &options);
    memset(&f->options, 0xff, sizeof f->options); /* nothing may use them any more */
    hub_check(&f->hub);
    assert_ptr_equal(hub_find(&f->hub, dun_slice_str("short:x"))->ns, &next[1]);
    fx_publish(f, "short:x", "41");
    fx_has(fx_text(c), "\"data\":41");
    fx_client_destroy(c);
    fx_destroy(f);
}

static void a_review_reaches_all_clients_in_several_turns(void **state)
{
    enum { CLIENTS = 1500, OPEN = 5 };
    static struct fx_client *clients[CLIENTS];
    (void)state;
    struct fx *f = fx_create();
    struct hub_namespace next[DUN_COUNT(fx_namespaces)];
    for (int i = 0; i < CLIENTS; i++) {
        clients[i] = fx_ws(f, true);
        fx_say(clients[i], "{\"id\":2,\"subscribe\":{\"channel\":\"bare:x\"}}");
        fx_say(clients[i], "{\"id\":3,\"subscribe\":{\"channel\":\"open:x\"}}");
    }
    struct hub_options options = f->options;
    memcpy(next, fx_namespaces, sizeof next);
    next[OPEN].allow_subscribe_for_anonymous = true;
    options.namespaces = next;
    options.insecure = false;
    hub_set_options(&f->hub, &options);
    assert_in_range(f->hub.channels.sub_count, CLIENTS + 1, 2 * CLIENTS - 1);
    do { /* Deadlines move the sessions meanwhile, also into slots that are done. */
        for (int i = 0; i < CLIENTS; i++)
            session_arm(&clients[i]->s,
                        session_now_s(&f->hub) + dun_prng_range(&f->hub.prng, 1, HUB_WHEEL_SLOTS));
        hub_check(&f->hub);
    } while (session_review_some(&f->hub));
    assert_null(hub_find(&f->hub, dun_slice_str("bare:x")));
    assert_int_equal(f->hub.channels.sub_count, CLIENTS);
    for (int i = 0; i < CLIENTS; i++)
        fx_client_destroy(clients[i]);
    fx_destroy(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(channels_that_clients_create_are_idle_sooner),
        cmocka_unit_test(a_channel_belongs_to_the_namespace_before_its_colon),
        cmocka_unit_test(subscriptions_move_to_new_options),
        cmocka_unit_test(a_review_reaches_all_clients_in_several_turns),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
