/* Claims of transport/hub about the end of sessions: why, when, and with which last message. */
#include "../hub_fixture.h"

static void silent_clients_are_found(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *stale = fx_ws(f, false), *c = fx_ws(f, true), *dead = fx_ws(f, true);
    int first = 0;
    for (int i = 1; i <= 25; i++) {
        fx_time(f, 1000);
        if (i == 12) fx_has(fx_text(stale), "close 3502 stale");
        if (strstr(fx_text(c), "{}") != NULL && first == 0) {
            first = i;
            fx_say(c, "{}");
        }
    }
    assert_in_range(first, 12, 25);
    for (int i = 0; i < 10; i++)
        fx_time(f, 1000);
    fx_has(fx_text(dead), "{}\nclose 3012 no pong");
    int pings = 0;
    for (int i = 0; i < 75; i++) {
        fx_time(f, 1000);
        if (strcmp(fx_text(c), "{}") == 0) {
            pings++;
            fx_say(c, "{}");
        }
    }
    assert_int_equal(pings, 3); /* on schedule, whatever else happens */
    assert_int_equal(stale->s.phase, SESSION_ABORTED);
    fx_client_destroy(stale);
    fx_client_destroy(c);
    fx_client_destroy(dead);
    fx_destroy(f);
}

static void unready_peers_send_their_clients_away(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *c = fx_ws(f, true), *d = fx_client(f);
    fx_hub_serving(&f->hub, false);
    fx_has(fx_text(c), "close 3011 force reconnect");
    fx_feed(d, fx_upgrade, sizeof fx_upgrade - 1);
    fx_has(fx_http(d), "HTTP/1.1 503 ");
    fx_client_destroy(c);
    fx_client_destroy(d);
    fx_destroy(f);
}

static void a_short_ping_interval_is_kept(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    f->options.ping_s = 4;
    f->options.pong_s = 2;
    struct fx_client *c = fx_ws(f, false);
    fx_say(c, "{\"id\":1,\"connect\":{}}");
    fx_has(fx_text(c), "\"ping\":4,\"pong\":true");
    int pings = 0, silent_s = 0;
    for (int i = 0; i < 41; i++) {
        fx_time(f, 1000);
        pings += strcmp(fx_text(c), "{}") == 0;
        fx_say(c, "{}");
    }
    assert_in_range(pings, 9, 11);
    while (strstr(fx_text(c), "{}") == NULL)
        fx_time(f, 1000);
    for (; c->s.phase == SESSION_OPEN; silent_s++)
        fx_time(f, 1000);
    assert_int_equal(silent_s, 2);
    fx_has(fx_text(c), "close 3012 no pong");
    fx_client_destroy(c);
    fx_destroy(f);
}

static void draining_is_spread(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *c[5];
    for (size_t i = 0; i < 5; i++)
        c[i] = fx_ws(f, true);
    assert_true(hub_drain(&f->hub, 2));
    uint32_t gone = 0;
    for (size_t i = 0; i < 5; i++)
        gone += strstr(fx_text(c[i]), "close 3001 shutdown") != NULL;
    assert_int_equal(gone, 2);
    assert_true(hub_drain(&f->hub, 2));
    assert_false(hub_drain(&f->hub, 2));
    for (size_t i = 0; i < 5; i++)
        fx_client_destroy(c[i]);
    assert_int_equal(f->hub.clients.count, 0);
    fx_destroy(f);
}

static void a_drain_waits_for_answers(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *busy = fx_ws(f, true), *idle = fx_ws(f, true);
    fx_say(busy, "{\"id\":2,\"publish\":{\"channel\":\"a\",\"data\":1}}");
    f->hub.mode.serving = false;
    assert_true(hub_drain(&f->hub, 10));
    fx_has(fx_text(idle), "close 3001 shutdown");
    assert_string_equal(fx_text(busy), "");
    fx_say(busy, "{\"id\":3,\"publish\":{\"channel\":\"a\",\"data\":1}}");
    fx_has(fx_text(busy), "{\"id\":3,\"error\":{\"code\":100"); /* it is not ready */
    struct node_reply r = {.cookie = f->cookies[0], .seq = 1, .epoch = FX_EPOCH};
    hub_replied(&f->hub, &r);
    assert_false(hub_drain(&f->hub, 10));
    assert_string_equal(fx_text(busy), "{\"id\":2,\"publish\":{}}\nclose 3001 shutdown");
    fx_client_destroy(busy);
    fx_client_destroy(idle);
    fx_destroy(f);
}

static void a_busy_client_is_served_until_the_grace_is_over(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *c = fx_ws(f, true);
    f->hub.mode.stopping = true;
    fx_say(c, "{\"id\":2,\"publish\":{\"channel\":\"a\",\"data\":1}}");
    assert_true(hub_drain(&f->hub, 10));
    assert_true(session_wants_read(&c->s));
    f->hub.mode.closing = true;
    assert_true(hub_drain(&f->hub, 10));
    assert_false(session_wants_read(&c->s));
    hub_replied(&f->hub, &(struct node_reply){.cookie = f->cookies[0], .seq = 1});
    assert_false(hub_drain(&f->hub, 10));
    assert_string_equal(fx_text(c), "{\"id\":2,\"publish\":{}}\nclose 3001 shutdown");
    assert_true(session_wants_read(&c->s)); /* unread input would turn our FIN into a reset */
    fx_client_destroy(c);
    fx_destroy(f);
}

static void a_drain_waits_for_http_connections(void **state)
{
    (void)state;
    static const char head[] =
        "POST /api/publish HTTP/1.1\r\nHost: h\r\nContent-Length: 24\r\n\r\n";
    static const char body[] = "{\"channel\":\"a\",\"data\":1}";
    struct fx *f = fx_create();
    struct fx_client *idle = fx_client(f), *slow = fx_client(f), *newcomer = fx_client(f);
    f->hub.mode.stopping = true;
    assert_true(hub_drain(&f->hub, 10));
    assert_int_equal(idle->s.phase, SESSION_OPEN);
    fx_feed(newcomer, fx_upgrade, strlen(fx_upgrade));
    fx_has(fx_http(newcomer), "HTTP/1.1 503 ");
    fx_feed(slow, head, strlen(head));
    f->hub.mode.closing = true;
    assert_true(hub_drain(&f->hub, 0));
    assert_int_equal(idle->s.phase, SESSION_FINISHING);
    assert_true(session_wants_read(&slow->s));
    fx_feed(slow, body, strlen(body));
    assert_true(hub_drain(&f->hub, 0));
    hub_replied(&f->hub, &(struct node_reply){.cookie = f->cookies[0], .seq = 1});
    const char *response = fx_http(slow);
    fx_has(response, "{\"result\":");
    fx_has(response, "Connection: close\r\n");
    assert_false(hub_drain(&f->hub, 0));
    fx_client_destroy(idle);
    fx_client_destroy(slow);
    fx_client_destroy(newcomer);
    fx_destroy(f);
}

/* The worker goes on with held input as soon as output is sent, until nothing is held. */
static void a_closed_client_holds_no_input(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *c = fx_ws(f, true);
    struct dun_buf pings = {0};
    for (int i = 0; i < 200; i++)
        fx_frame(&pings, WS_PING, "0123456789012345678901234567890123456789012345678901234567", 58);
    f->hub.sessions.unread_bytes += HUB_UNREAD_MAX; /* others' */
    session_receive(&c->s, pings.data, pings.len);
    f->hub.sessions.unread_bytes -= HUB_UNREAD_MAX;
    assert_true(c->s.held);
    fx_hub_serving(&f->hub, false);
    fx_has(fx_text(c), "close 3011 force reconnect");
    assert_false(c->s.held);
    dun_buf_deinit(&pings);
    fx_client_destroy(c);
    fx_destroy(f);
}

/* The end of a session frees its other cursors too, while one of them is served. */
static void a_lost_cursor_ends_all_cursors_of_its_client(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *c = fx_ws(f, true);
    fx_say(c, "{\"id\":2,\"subscribe\":{\"channel\":\"bare:1\"}}\n"
              "{\"id\":3,\"subscribe\":{\"channel\":\"bare:2\"}}\n"
              "{\"id\":4,\"subscribe\":{\"channel\":\"open:a\"}}");
    fx_text(c);
    session_set_blocked(&c->s, true);
    fx_publish_many(f, "open:a", 1, 20); /* its history has room for 10 */
    session_set_blocked(&c->s, false);
    fx_has(fx_text(c), "close 3008 slow");
    assert_int_equal(f->hub.channels.sub_count, 0);
    fx_client_destroy(c);
    fx_destroy(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(silent_clients_are_found),
        cmocka_unit_test(unready_peers_send_their_clients_away),
        cmocka_unit_test(a_short_ping_interval_is_kept),
        cmocka_unit_test(draining_is_spread),
        cmocka_unit_test(a_drain_waits_for_answers),
        cmocka_unit_test(a_busy_client_is_served_until_the_grace_is_over),
        cmocka_unit_test(a_drain_waits_for_http_connections),
        cmocka_unit_test(a_closed_client_holds_no_input),
        cmocka_unit_test(a_lost_cursor_ends_all_cursors_of_its_client),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
