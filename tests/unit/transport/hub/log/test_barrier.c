/* Claims of transport/source/replicated.c: what a client is told when it knows more than this
 * peer's log. */
#include "tests/unit/transport/hub_fixture.h"

static const char resume_2[] = "{\"id\":2,\"subscribe\":{\"channel\":\"a\",\"recover\":true,"
                               "\"epoch\":\"abc\",\"offset\":2}}";
/* Of an epoch that this peer's log has not reached. */
static const char resume_abd[] = "{\"id\":2,\"subscribe\":{\"channel\":\"a\",\"recover\":true,"
                                 "\"epoch\":\"abd\",\"offset\":1}}";

static struct fx_client *stream(struct fx *f, const char *last_event_id)
{
    struct fx_client *c = fx_client(f);
    char text[256];
    int n =
        snprintf(text, sizeof text,
                 "GET /events/a HTTP/1.1\r\nHost: h\r\nLast-Event-ID: %s\r\n\r\n", last_event_id);
    fx_feed(c, text, (size_t)n);
    fx_lacks(fx_http(c), "id:");
    return c;
}

static void ask_history(struct fx_client *c, const char *since)
{
    char text[256], body[128];
    int n = snprintf(body, sizeof body, "{\"channel\":\"a\",\"limit\":-1,\"since\":%s}", since);
    n = snprintf(text, sizeof text,
                 "POST /api/history HTTP/1.1\r\nHost: h\r\nContent-Length: %d\r\n\r\n%s", n, body);
    fx_feed(c, text, (size_t)n);
}

static void a_position_ahead_of_the_log_waits_until_the_log_has_it(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *c = fx_ws(f, true);
    fx_publish(f, "a", "1");
    fx_say(c, resume_2);
    hub_barriers(&f->hub);
    struct fx_client *d = stream(f, "abc:2");
    fx_publish(f, "a", "2");
    fx_publish(f, "a", "3");
    assert_string_equal(fx_text(c), "");
    fx_barrier(f, DUN_OK);
    fx_barrier(f, DUN_OK); /* the stream came after the first was sent */
    const char *t = fx_text(c);
    fx_has(t, "\"recovered\":true");
    fx_has(t, "\"data\":3,\"offset\":3");
    fx_lacks(t, "\"data\":2");
    t = fx_http(d);
    fx_has(t, "id: abc:3\ndata: 3\n");
    fx_lacks(t, "data: 2");
    fx_lacks(t, "gap");
    fx_client_destroy(c);
    fx_client_destroy(d);
    fx_destroy(f);
}

static void an_epoch_that_the_log_has_yet_to_reach_has_not_changed(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *c = fx_ws(f, true), *h = fx_client(f);
    fx_publish(f, "a", "1");
    fx_say(c, resume_abd);
    struct fx_client *d = stream(f, "abd:1");
    ask_history(h, "{\"epoch\":\"abd\",\"offset\":1}");
    assert_string_equal(fx_text(c), "");
    assert_string_equal(fx_http(h), "");
    fx_set_epoch(f, 0xabd);
    fx_publish(f, "a", "2");
    fx_barrier(f, DUN_OK);
    fx_has(fx_text(c), "\"recovered\":true");
    const char *t = fx_http(d);
    fx_has(t, "id: abd:2\ndata: 2\n");
    fx_lacks(t, "gap");
    fx_has(fx_http(h), "\"offset\":2");
    fx_client_destroy(c);
    fx_client_destroy(d);
    fx_client_destroy(h);
    fx_destroy(f);
}

static void a_log_not_proven_current_sends_its_clients_on(void **state)
{
    (void)state;
    static const char *const epochs[] = {"abc:2", "abd:1"};
    for (size_t i = 0; i < 4; i++) {
        bool in_time = i < 2; /* a refusal, or no answer at all */
        struct fx *f = fx_create();
        struct fx_client *c = fx_ws(f, true), *h = fx_client(f);
        fx_say(c, i % 2 == 0 ? resume_2 : resume_abd);
        struct fx_client *d = stream(f, epochs[i % 2]);
        ask_history(h, "{\"epoch\":\"abd\",\"offset\":1}");
        if (in_time) {
            fx_barrier(f, DUN_E_TIMEOUT);
        } else {
            hub_barriers(&f->hub);
            fx_time(f, 1000);
            assert_string_equal(fx_text(c), "");
            fx_time(f, 1000);
        }
        assert_string_equal(fx_text(c),
                            "{\"id\":2,\"error\":{\"code\":100,\"message\":\"internal server "
                            "error\",\"temporary\":true}}\nclose 3010 insufficient state");
        assert_string_equal(fx_http(d), ": insufficient state\n\n");
        assert_int_equal(d->s.phase, SESSION_FINISHING); /* EventSource comes back by itself */
        fx_has(fx_http(h), "HTTP/1.1 503 ");
        assert_int_equal(f->hub.waits.of_sessions, 0);
        fx_client_destroy(c);
        fx_client_destroy(d);
        fx_client_destroy(h);
        fx_destroy(f);
    }
}

static void only_a_current_log_calls_a_position_void(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *c = fx_ws(f, true), *h = fx_client(f);
    fx_say(c, resume_2);
    fx_barrier(f, DUN_OK);
    fx_has(fx_text(c), "\"reason\":\"unknown_position\"");
    struct fx_client *d = stream(f, "abd:1");
    fx_barrier(f, DUN_OK);
    fx_has(fx_http(d), "\"reason\":\"epoch_changed\"");
    ask_history(h, "{\"epoch\":\"abd\",\"offset\":1}");
    fx_barrier(f, DUN_E_FULL); /* applied, if without effect */
    fx_has(fx_http(h), "\"code\":112");
    fx_client_destroy(c);
    fx_client_destroy(d);
    fx_client_destroy(h);
    fx_destroy(f);
}

static void a_position_without_an_epoch_waits_too(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *c = fx_ws(f, true);
    fx_publish(f, "a", "1");
    fx_say(c, "{\"id\":2,\"subscribe\":{\"channel\":\"a\",\"recover\":true,\"offset\":9}}");
    assert_string_equal(fx_text(c), "");
    fx_barrier(f, DUN_OK);
    fx_has(fx_text(c), "\"reason\":\"unknown_position\"");
    fx_client_destroy(c);
    fx_destroy(f);
}

static void clients_of_a_group_share_a_barrier(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *c[6];
    for (int i = 0; i < 6; i++) {
        c[i] = fx_ws(f, true);
        fx_say(c[i], resume_2);
        if (i < 2) assert_false(hub_barriers(&f->hub));
    }
    assert_int_equal(f->submit_count, 1);
    assert_int_equal(f->hub.waits.of_sessions, 6);
    fx_client_destroy(c[5]); /* while it waits */
    fx_barrier(f, DUN_OK);
    fx_has(fx_text(c[0]), "\"subscribe\"");
    for (int i = 1; i < 5; i++)
        assert_string_equal(fx_text(c[i]), ""); /* they came after the first was sent */
    fx_barrier(f, DUN_OK);
    assert_int_equal(f->submit_count, 2);
    for (int i = 1; i < 5; i++)
        fx_has(fx_text(c[i]), "\"subscribe\"");
    for (int i = 0; i < 5; i++)
        fx_client_destroy(c[i]);
    fx_destroy(f);
}

/* Each is a write of the cluster, and who causes it need not even have the right to publish. */
static void made_up_positions_cause_few_barriers(void **state)
{
    (void)state;
    enum { SECOND_MS = 1000, PER_SECOND_MAX = 50 };
    struct fx *f = fx_create();
    struct fx_client *c = fx_ws(f, true);
    bool rested = false;
    for (int ms = 0; ms < SECOND_MS; ms++) {
        uint32_t sent = f->submit_count;
        fx_say(c, resume_abd);
        fx_say(c, "{\"id\":3,\"unsubscribe\":{\"channel\":\"a\"}}");
        fx_say(c, resume_abd);
        rested |= hub_barriers(&f->hub);
        if (f->submit_count > sent) {
            struct node_reply r = {.cookie = f->cookies[sent]};
            hub_replied(&f->hub, &r);
        }
        fx_say(c, "{\"id\":4,\"unsubscribe\":{\"channel\":\"a\"}}");
        fx_hub_time(&f->hub, ++f->now_ms, ++f->wall_ms);
    }
    assert_true(rested);
    assert_int_equal(f->submit_count, PER_SECOND_MAX);
    fx_client_destroy(c);
    fx_destroy(f);
}

static void answers_that_waited_together_are_bounded_together(void **state)
{
    (void)state;
    enum { MESSAGES = 10, BYTES = 60000, QUESTIONS = 20 };
    struct fx *f = fx_create();
    struct fx_client *c = fx_ws(f, true);
    char *data = dun_malloc(BYTES + 1);
    memset(data, '1', BYTES);
    data[BYTES] = '\0';
    for (int i = 0; i < MESSAGES; i++)
        fx_publish(f, "a", data);
    for (int i = 0; i < QUESTIONS; i++)
        fx_say(c, "{\"id\":2,\"history\":{\"channel\":\"a\",\"limit\":10,\"reverse\":true,"
                  "\"since\":{\"epoch\":\"abc\",\"offset\":12}}}");
    fx_publish(f, "a", data); /* which the log lacked */
    dun_free(data);
    fx_barrier(f, DUN_OK);
    assert_int_equal(f->hub.waits.of_sessions, 0);
    assert_in_range(c->s.out_bytes, SESSION_OUT_MAX, SESSION_OUT_MAX + MESSAGES * (BYTES + 100));
    fx_has(fx_text(c), "{\"id\":2,\"error\":{\"code\":111,");
    fx_client_destroy(c);
    fx_destroy(f);
}

static void waiting_questions_are_bounded_for_a_client_and_in_all(void **state)
{
    (void)state;
    enum { CLIENTS = DUN_PENDING_MAX / DUN_CLIENT_COMMANDS_MAX };
    static const char question[] =
        "{\"id\":2,\"history\":{\"channel\":\"a\",\"since\":{\"offset\":1}}}";
    struct fx *f = fx_create();
    struct fx_client *c[CLIENTS + 1];
    struct dun_buf all = {0};
    for (int k = 0; k < DUN_CLIENT_COMMANDS_MAX; k++)
        dun_buf_printf(&all, "%s\n", question);
    dun_buf_byte(&all, 0);
    for (int i = 0; i < CLIENTS; i++) {
        c[i] = fx_ws(f, true);
        fx_say(c[i], (const char *)all.data);
        if (i > 0) continue;
        assert_string_equal(fx_text(c[i]), "");
        fx_say(c[i], question);
        fx_has(fx_text(c[i]), "\"code\":111,");
    }
    dun_buf_deinit(&all);
    assert_int_equal(f->hub.waits.of_sessions, DUN_PENDING_MAX);
    c[CLIENTS] = fx_ws(f, true);
    fx_say(c[CLIENTS], question);
    fx_has(fx_text(c[CLIENTS]), "\"code\":111,");
    for (int i = 0; i <= CLIENTS; i++)
        fx_client_destroy(c[i]);
    assert_int_equal(f->hub.waits.of_sessions, 0);
    fx_destroy(f);
}

static void a_subscribe_by_the_api_that_cannot_wait_leaves_the_client_connected(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *c = fx_ws(f, true);
    f->hub.waits.of_sessions = DUN_PENDING_MAX;
    assert_false(c->s.proto->subscribe(
        &c->s, dun_slice_str("a"),
        dun_slice_str("{\"recover_since\":{\"epoch\":\"abc\",\"offset\":2}}")));
    f->hub.waits.of_sessions = 0;
    assert_int_equal(c->s.phase, SESSION_OPEN);
    assert_int_equal(c->s.sub_count, 0);
    fx_client_destroy(c);
    fx_destroy(f);
}

static void unsubscribing_a_waiting_subscribe_answers_both(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *c = fx_ws(f, true);
    fx_say(c, resume_2);
    hub_barriers(&f->hub);
    fx_say(c, "{\"id\":3,\"unsubscribe\":{\"channel\":\"a\"}}\n"
              "{\"id\":4,\"subscribe\":{\"channel\":\"a\"}}");
    const char *t = fx_text(c);
    fx_has(t, "{\"id\":2,\"error\":{\"code\":100,");
    fx_has(t, "{\"id\":3,\"unsubscribe\":{}}");
    fx_has(t, "{\"id\":4,\"subscribe\":");
    fx_barrier(f, DUN_OK);
    assert_string_equal(fx_text(c), "");
    assert_int_equal(f->hub.channels.sub_count, 1);
    fx_client_destroy(c);
    fx_destroy(f);
}

static void nothing_is_said_from_a_log_that_is_not_readable(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *c = fx_ws(f, true), *d = fx_ws(f, true);
    fx_say(d, "{\"id\":2,\"subscribe\":{\"channel\":\"a\"}}");
    fx_has(fx_text(d), "\"subscribe\"");
    f->unreadable = true; /* the peer begins again, and this worker does not know it yet */
    fx_set_epoch(f, 0xabd);
    bool groups[DUN_GROUPS_MAX];
    memset(groups, true, sizeof groups);
    hub_resync(&f->hub, groups);
    assert_string_equal(fx_text(d), "");
    fx_say(c, "{\"id\":2,\"history\":{\"channel\":\"a\",\"limit\":10}}");
    fx_has(fx_text(c), "{\"id\":2,\"error\":{\"code\":100,");
    fx_say(c, "{\"id\":3,\"subscribe\":{\"channel\":\"a\"}}");
    const char *t = fx_text(c);
    fx_has(t, "{\"id\":3,\"error\":{\"code\":100,");
    fx_has(t, "close 3010 ");
    fx_client_destroy(c);
    fx_client_destroy(d);
    fx_destroy(f);
}

static bool always_lags(void *ctx, uint32_t group)
{
    (void)ctx, (void)group;
    return true;
}

static void a_subscription_to_a_lagging_log_begins_after_a_barrier(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *c = fx_ws(f, true);
    f->hub.ops.lags = always_lags;
    fx_say(c, "{\"id\":2,\"subscribe\":{\"channel\":\"a\"}}");
    fx_publish(f, "a", "\"old\"");
    assert_string_equal(fx_text(c), "");
    fx_barrier(f, DUN_OK);
    const char *t = fx_text(c);
    fx_has(t, "{\"id\":2,\"subscribe\"");
    fx_lacks(t, "old");
    fx_client_destroy(c);
    fx_destroy(f);
}

static void an_unready_peer_delivers_and_keeps_a_client_whose_subscribe_fails(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *c = fx_ws(f, true);
    fx_say(c, "{\"id\":2,\"subscribe\":{\"channel\":\"a\"}}");
    fx_has(fx_text(c), "\"subscribe\"");
    f->hub.mode.serving = false;
    f->hub.mode.stale = true;
    fx_say(c, "{\"id\":3,\"subscribe\":{\"channel\":\"b\"}}");
    hub_barriers(&f->hub);
    assert_string_equal(fx_text(c), "");
    fx_hub_time(&f->hub, f->now_ms += BARRIER_MS, f->wall_ms);
    hub_tick(&f->hub);
    fx_publish(f, "a", "\"committed\"");
    const char *t = fx_text(c);
    fx_has(t, "{\"id\":3,\"error\":{\"code\":100,");
    fx_has(t, "committed");
    fx_lacks(t, "close");
    fx_client_destroy(c);
    fx_destroy(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_position_ahead_of_the_log_waits_until_the_log_has_it),
        cmocka_unit_test(an_epoch_that_the_log_has_yet_to_reach_has_not_changed),
        cmocka_unit_test(a_log_not_proven_current_sends_its_clients_on),
        cmocka_unit_test(only_a_current_log_calls_a_position_void),
        cmocka_unit_test(a_position_without_an_epoch_waits_too),
        cmocka_unit_test(clients_of_a_group_share_a_barrier),
        cmocka_unit_test(made_up_positions_cause_few_barriers),
        cmocka_unit_test(answers_that_waited_together_are_bounded_together),
        cmocka_unit_test(waiting_questions_are_bounded_for_a_client_and_in_all),
        cmocka_unit_test(a_subscribe_by_the_api_that_cannot_wait_leaves_the_client_connected),
        cmocka_unit_test(unsubscribing_a_waiting_subscribe_answers_both),
        cmocka_unit_test(a_subscription_to_a_lagging_log_begins_after_a_barrier),
        cmocka_unit_test(an_unready_peer_delivers_and_keeps_a_client_whose_subscribe_fails),
        cmocka_unit_test(nothing_is_said_from_a_log_that_is_not_readable),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
