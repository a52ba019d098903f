/* Claims of transport/source/replicated.c: history and cache recovery see every acknowledged publish. */
#include "tests/unit/transport/hub_fixture.h"

static const char history_of_a[] = "{\"id\":2,\"history\":{\"channel\":\"a\",\"limit\":-1}}";

static struct fx *replicated_peer(void)
{
    struct fx *f = fx_create();
    f->options.replicated = true;
    return f;
}

static void post(struct fx_client *c, const char *method, const char *body)
{
    char text[512];
    int n = snprintf(text, sizeof text,
                     "POST /api/%s HTTP/1.1\r\nHost: h\r\nContent-Length: %zu\r\n\r\n%s", method,
                     strlen(body), body);
    fx_feed(c, text, (size_t)n);
}

/* Applies the barrier that was sent last. No time passes. */
static void apply_barrier(struct fx *f)
{
    hub_replied(&f->hub, &(struct node_reply){.cookie = f->cookies[f->submit_count - 1]});
}

static void history_waits_for_a_barrier_that_began_after_it(void **state)
{
    (void)state;
    struct fx *f = replicated_peer();
    struct fx_client *early = fx_ws(f, true), *late = fx_ws(f, true), *api = fx_client(f);
    fx_say(early, history_of_a);
    hub_barriers(&f->hub);
    fx_say(late, history_of_a);
    post(api, "history", "{\"channel\":\"a\"}");
    fx_publish(f, "a", "1");
    apply_barrier(f);
    fx_has(fx_text(early), "\"data\":1");
    assert_string_equal(fx_text(late), "");
    assert_string_equal(fx_http(api), "");
    fx_publish(f, "a", "2");
    hub_barriers(&f->hub);
    apply_barrier(f);
    fx_has(fx_text(late), "\"data\":2");
    fx_has(fx_http(api), "\"offset\":2");
    assert_int_equal(f->submit_count, 2);
    fx_client_destroy(early);
    fx_client_destroy(late);
    fx_client_destroy(api);
    fx_destroy(f);
}

static void a_lone_peer_needs_no_barrier(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *c = fx_ws(f, true);
    fx_say(c, history_of_a);
    fx_has(fx_text(c), "\"history\"");
    hub_barriers(&f->hub);
    assert_int_equal(f->submit_count, 0);
    fx_client_destroy(c);
    fx_destroy(f);
}

static void without_a_barrier_the_error_is_temporary(void **state)
{
    (void)state;
    struct fx *f = replicated_peer();
    struct fx_client *c = fx_ws(f, true), *api = fx_client(f);
    fx_say(c, history_of_a);
    post(api, "history", "{\"channel\":\"a\"}");
    hub_barriers(&f->hub);
    fx_time(f, BARRIER_MS);
    fx_has(fx_text(c), "\"temporary\":true");
    assert_int_equal(c->s.phase, SESSION_OPEN);
    const char *text = fx_http(api);
    fx_has(text, "HTTP/1.1 503 ");
    fx_has(text, "could not confirm that its history is current");
    fx_client_destroy(c);
    fx_client_destroy(api);
    fx_destroy(f);
}

static void a_barrier_that_a_busy_group_refuses_is_sent_again(void **state)
{
    (void)state;
    struct fx *f = replicated_peer();
    struct fx_client *c = fx_ws(f, true);
    fx_say(c, history_of_a);
    fx_barrier(f, DUN_E_OVERLOADED);
    assert_string_equal(fx_text(c), "");
    fx_barrier(f, DUN_OK);
    fx_has(fx_text(c), "\"history\"");
    fx_client_destroy(c);
    fx_destroy(f);
}

static void a_batch_needs_one_barrier_for_a_group(void **state)
{
    (void)state;
    struct fx *f = replicated_peer();
    struct fx_client *api = fx_client(f);
    for (uint32_t round = 1; round <= 2; round++) {
        post(
            api, "batch",
            "{\"commands\":[{\"history\":{\"channel\":\"a\"}},{\"history\":{\"channel\":\"a\"}}]}");
        assert_string_equal(fx_http(api), "");
        fx_barrier(f, DUN_OK);
        fx_has(fx_http(api), "}},{\"history\":");
        assert_int_equal(f->submit_count, round);
    }
    fx_client_destroy(api);
    fx_destroy(f);
}

static void only_clients_have_a_limit_on_barriers_without_a_rest(void **state)
{
    (void)state;
    enum { READS = 300, BURST = 200 };
    struct fx *f = replicated_peer();
    struct fx_client *c = fx_ws(f, true), *api = fx_client(f);
    for (uint32_t i = 0; i < READS; i++) {
        post(api, "history", "{\"channel\":\"a\"}");
        hub_barriers(&f->hub);
        apply_barrier(f);
        fx_has(fx_http(api), "HTTP/1.1 200 ");
    }
    for (uint32_t i = 0; i < READS; i++) {
        fx_say(c, history_of_a);
        hub_barriers(&f->hub);
        apply_barrier(f);
    }
    assert_int_equal(f->submit_count, READS + BURST);
    assert_int_equal(f->hub.waits.of_sessions, READS - BURST);
    fx_client_destroy(c);
    fx_client_destroy(api);
    fx_destroy(f);
}

static void many_readers_of_one_barrier_are_answered_over_several_turns(void **state)
{
    (void)state;
    enum { READS = 500 };
    struct fx *f = replicated_peer();
    struct fx_client *c = fx_ws(f, true), *gone = fx_ws(f, true);
    for (uint32_t i = 0; i < READS; i++)
        fx_say(c, history_of_a);
    fx_say(gone, history_of_a);
    fx_barrier(f, DUN_OK);
    fx_client_destroy(gone);
    assert_in_range(f->hub.waits.of_sessions, READS / 2, READS - 1);
    while (hub_barriers(&f->hub))
        hub_check(&f->hub);
    assert_int_equal(f->hub.waits.of_sessions, 0);
    assert_int_equal(f->submit_count, 1);
    fx_lacks(fx_text(c), "error");
    fx_client_destroy(c);
    fx_destroy(f);
}

static void cache_recovery_waits_whatever_the_position(void **state)
{
    (void)state;
    static const char *const epochs[] = {"", "abc", "no epoch, and too long to be one"};
    for (size_t i = 0; i < DUN_COUNT(epochs); i++) {
        struct fx *f = replicated_peer();
        struct fx_client *c = fx_ws(f, true);
        struct hub_namespace ns = fx_namespaces[0];
        char command[160];
        ns.force_recovery_mode = 1;
        f->options.namespaces = &ns;
        f->options.namespace_count = 1;
        fx_publish(f, "a", "\"old\"");
        (void)snprintf(
            command, sizeof command,
            "{\"id\":2,\"subscribe\":{\"channel\":\"a\",\"recover\":true,\"epoch\":\"%s\"}}",
            epochs[i]);
        fx_say(c, command);
        fx_publish(f, "a", "\"new\"");
        fx_barrier(f, DUN_OK);
        const char *text = fx_text(c);
        fx_has(text, "\"publications\":[{\"data\":\"new\"");
        fx_lacks(text, "old");
        fx_client_destroy(c);
        fx_destroy(f);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(history_waits_for_a_barrier_that_began_after_it),
        cmocka_unit_test(a_lone_peer_needs_no_barrier),
        cmocka_unit_test(without_a_barrier_the_error_is_temporary),
        cmocka_unit_test(a_barrier_that_a_busy_group_refuses_is_sent_again),
        cmocka_unit_test(a_batch_needs_one_barrier_for_a_group),
        cmocka_unit_test(only_clients_have_a_limit_on_barriers_without_a_rest),
        cmocka_unit_test(many_readers_of_one_barrier_are_answered_over_several_turns),
        cmocka_unit_test(cache_recovery_waits_whatever_the_position),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
