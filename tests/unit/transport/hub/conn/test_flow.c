/* tests/unit/transport/hub/conn/test_flow.c: a backlog leaves as fast as the client confirms it, and
 * deadlines wait for output that is still on its way. */
#include "tests/unit/transport/hub_fixture.h"

#include "transport/hub/conn/flow.h"

enum { SIZE = 4000, RATE = 12500 /* bytes a second */ };

static bool socket_stalled;

static bool stalled(struct session *s, uint32_t ms)
{
    (void)s;
    (void)ms;
    return socket_stalled;
}

static struct fx *create(void)
{
    struct fx *f = fx_create();
    f->hub.first_window = FLOW_FIRST_WINDOW;
    f->hub.ops.stalled = stalled;
    socket_stalled = false;
    return f;
}

/* Messages that double when they are escaped. */
static void publish(struct fx *f, const char *channel, uint32_t count, size_t size)
{
    char *text = dun_calloc(1, size + 1);
    memset(text, '\\', size);
    text[0] = text[size - 1] = '"';
    while (count-- > 0)
        fx_publish(f, channel, text);
    dun_free(text);
}

static void recover(struct fx_client *c, const char *channel, const char *more)
{
    char text[256];
    (void)snprintf(
        text, sizeof text,
        "{\"id\":2,\"subscribe\":{\"channel\":\"%s\",\"recover\":true,\"epoch\":\"abc\"%s}}",
        channel, more);
    fx_say(c, text);
}

static uint32_t count_of(const char *text, const char *part)
{
    uint32_t count = 0;
    for (; (text = strstr(text, part)) != NULL; text++)
        count++;
    return count;
}

struct got {
    uint32_t messages, pings;
    size_t bytes;
};

static struct got take(struct fx_client *c)
{
    const char *text = fx_text(c);
    return (struct got){count_of(text, "\"time\":"), count_of(text, "{}"), strlen(text)};
}

static void confirm(struct fx_client *c, uint32_t pings)
{
    while (pings-- > 0)
        fx_say(c, "{}");
}

static void replies_precede_the_backlog_and_channels_take_turns(void **state)
{
    (void)state;
    struct fx *f = create();
    struct fx_client *c = fx_ws(f, true);
    publish(f, "a", 100, SIZE);
    publish(f, "b", 100, SIZE);
    recover(c, "a", "");
    struct got first = take(c);
    assert_true(first.messages == 3 && first.pings == 1);
    recover(c, "b", "");
    fx_has(fx_text(c), "\"recovered\":true");
    assert_true(c->text.len < 200);
    confirm(c, 1);
    const char *text = fx_text(c);
    bool began_with_a = strstr(text, "\"channel\":\"a\"") != NULL;
    confirm(c, count_of(text, "{}"));
    fx_has(fx_text(c), began_with_a ? "\"channel\":\"b\"" : "\"channel\":\"a\"");
    fx_client_destroy(c);
    fx_destroy(f);
}

static void a_slow_link_never_holds_more_than_two_seconds(void **state)
{
    (void)state;
    struct fx *f = create();
    struct fx_client *c = fx_ws(f, true);
    publish(f, "a", 100, SIZE);
    recover(c, "a", "");
    for (uint32_t all = 0; all < 100;) {
        struct got got = take(c);
        assert_true(got.messages > 0 && got.bytes <= 2 * RATE);
        all += got.messages;
        fx_time(f, 600 + got.bytes * 1000 / RATE);
        confirm(c, got.pings);
    }
    assert_int_equal(c->s.phase, SESSION_OPEN);
    fx_time(f, 3000);
    assert_null(c->s.extra->flow);
    fx_client_destroy(c);
    fx_destroy(f);
}

static void a_fast_link_needs_few_round_trips_for_messages_of_any_size(void **state)
{
    (void)state;
    static const uint32_t sizes[] = {SIZE, 60000};
    for (size_t i = 0; i < DUN_COUNT(sizes); i++) {
        struct fx *f = create();
        struct fx_client *c = fx_ws(f, true);
        uint32_t count = 1200000 / sizes[i], trips = 0;
        publish(f, "a", count, sizes[i]);
        recover(c, "a", "");
        for (uint32_t all = 0; all < count; trips++) {
            assert_true(trips < 7);
            struct got got = take(c);
            all += got.messages;
            fx_time(f, 20);
            confirm(c, got.pings);
        }
        fx_client_destroy(c);
        fx_destroy(f);
    }
}

static void a_client_that_confirms_nothing_gets_all_later(void **state)
{
    (void)state;
    struct fx *f = create();
    struct fx_client *c = fx_ws(f, true);
    publish(f, "a", 20, SIZE);
    recover(c, "a", "");
    assert_int_equal(take(c).messages, 3);
    fx_time(f, FLOW_PATIENCE_MS + 1000);
    assert_int_equal(take(c).messages, 17);
    fx_client_destroy(c);
    fx_destroy(f);
}

static void a_recovery_with_deltas_fits_what_sdks_accept(void **state)
{
    (void)state;
    struct hub_namespace lean[DUN_COUNT(fx_namespaces)];
    struct fx *f = fx_create();
    memcpy(lean, fx_namespaces, sizeof lean);
    lean[0].allowed_delta_types = 1;
    f->options.namespaces = lean;
    struct fx_client *c = fx_ws(f, true);
    publish(f, "a", 10, 65000);
    recover(c, "a", ",\"delta\":\"fossil\"");
    assert_true(c->s.out_bytes <= DUN_CLIENT_REPLY_MAX);
    assert_int_equal(take(c).messages, 10);
    fx_client_destroy(c);
    fx_destroy(f);
}

static void a_client_that_keeps_subscribing_gets_its_messages_in_the_replies(void **state)
{
    (void)state;
    struct fx *f = create();
    struct fx_client *c = fx_ws(f, true);
    publish(f, "a", 1, 1000);
    for (int i = 0; i < 50; i++) {
        recover(c, "a", "");
        const char *text = fx_text(c);
        fx_has(text, "\"publications\":");
        confirm(c, count_of(text, "{}"));
        fx_say(c, "{\"id\":3,\"unsubscribe\":{\"channel\":\"a\"}}");
        (void)fx_text(c);
    }
    fx_client_destroy(c);
    fx_destroy(f);
}

/* An SDK waits for a ping for the interval of 25 s, and 10 s more. */
static void pings_cross_a_slow_link_in_time_whenever_a_burst_begins(void **state)
{
    (void)state;
    for (uint64_t begin_s = 25; begin_s < 50; begin_s++) {
        struct fx *f = create();
        struct fx_client *c = fx_ws(f, true);
        uint64_t free_ms = 0, ping_ms = 0; /* when the link has passed all, and the last ping */
        uint32_t pings = 0;
        fx_say(c, "{\"id\":2,\"subscribe\":{\"channel\":\"a\"}}");
        for (uint64_t s = 0; s < 100; s++, fx_time(f, 1000)) {
            if (free_ms < s * 1000) free_ms = s * 1000;
            for (int i = 0; i < (s == begin_s ? 200 : 1); i++) {
                if (s == begin_s) publish(f, "a", 1, SIZE);
                struct got got = take(c);
                free_ms += got.bytes * 1000 / RATE;
                if (got.pings == 0) continue;
                assert_in_range(free_ms - ping_ms, 0, 30000);
                ping_ms = free_ms;
                pings += got.pings;
                confirm(c, got.pings);
            }
        }
        assert_in_range(pings, 4, 8);
        fx_client_destroy(c);
        fx_destroy(f);
    }
}

static void a_burst_has_pings_at_the_interval_that_the_client_asked_for(void **state)
{
    (void)state;
    static const char upgrade[] =
        "GET /connection/websocket?ping_interval=5 HTTP/1.1\r\nHost: h\r\nUpgrade: websocket\r\n"
        "Connection: Upgrade\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n"
        "Sec-WebSocket-Version: 13\r\n\r\n";
    struct fx *f = create();
    struct fx_client *c = fx_client(f);
    fx_feed(c, upgrade, sizeof upgrade - 1);
    fx_has(fx_http(c), "HTTP/1.1 101");
    fx_say(c, "{\"id\":1,\"connect\":{}}\n{\"id\":2,\"subscribe\":{\"channel\":\"a\"}}");
    fx_has(fx_text(c), "\"ping\":5");
    size_t since_ping = 0;
    for (int i = 0; i < 200; i++) {
        publish(f, "a", 1, SIZE);
        struct got got = take(c);
        since_ping += got.bytes;
        assert_in_range(since_ping, 0, 8 * RATE);
        if (got.pings > 0) since_ping = 0;
    }
    fx_client_destroy(c);
    fx_destroy(f);
}

/* Seconds from the first ping until a client that sends no pong is closed, after @count messages. */
static uint32_t time_for_pong(uint32_t count, bool stalls)
{
    struct fx *f = create();
    struct fx_client *c = fx_ws(f, true);
    uint32_t seconds = 0;
    fx_say(c, "{\"id\":2,\"subscribe\":{\"channel\":\"a\"}}");
    publish(f, "a", count, SIZE);
    while (take(c).pings == 0)
        fx_time(f, 1000);
    socket_stalled = stalls;
    for (; c->s.phase == SESSION_OPEN; seconds++) {
        assert_true(seconds < 300);
        fx_time(f, 1000);
    }
    fx_has(fx_text(c), "close 3012");
    fx_client_destroy(c);
    fx_destroy(f);
    return seconds;
}

static void the_pong_deadline_waits_for_output_that_moves(void **state)
{
    (void)state;
    assert_int_equal(time_for_pong(0, false), 8);
    assert_int_equal(time_for_pong(50, true), 8);
    assert_in_range(time_for_pong(50, false), 8 + 50 * SIZE / SESSION_RATE_MIN, 60);
}

static void a_last_response_may_take_its_time_while_it_moves(void **state)
{
    (void)state;
    static const char request[] =
        "POST /api/history HTTP/1.1\r\nHost: h\r\nConnection: close\r\nContent-Length: 27\r\n\r\n"
        "{\"channel\":\"a\",\"limit\":100}";
    struct fx *f = create();
    struct fx_client *c = fx_client(f);
    publish(f, "a", 100, SIZE);
    fx_feed(c, request, sizeof request - 1);
    for (int i = 0; i < 20; i++) {
        fx_time(f, 1000);
        assert_int_equal(c->s.phase, SESSION_FINISHING);
        session_out_consume(&c->s, RATE);
    }
    socket_stalled = true;
    fx_time(f, 1000);
    assert_int_equal(c->s.phase, SESSION_ABORTED);
    fx_client_destroy(c);
    fx_destroy(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(replies_precede_the_backlog_and_channels_take_turns),
        cmocka_unit_test(a_slow_link_never_holds_more_than_two_seconds),
        cmocka_unit_test(a_fast_link_needs_few_round_trips_for_messages_of_any_size),
        cmocka_unit_test(a_client_that_confirms_nothing_gets_all_later),
        cmocka_unit_test(a_recovery_with_deltas_fits_what_sdks_accept),
        cmocka_unit_test(a_client_that_keeps_subscribing_gets_its_messages_in_the_replies),
        cmocka_unit_test(pings_cross_a_slow_link_in_time_whenever_a_burst_begins),
        cmocka_unit_test(a_burst_has_pings_at_the_interval_that_the_client_asked_for),
        cmocka_unit_test(the_pong_deadline_waits_for_output_that_moves),
        cmocka_unit_test(a_last_response_may_take_its_time_while_it_moves)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
