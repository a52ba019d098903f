/* Claims of transport/hub about many clients at once: what they cost, and which of them wait. */
#include "../hub_fixture.h"

#include <malloc.h>

enum { CROWD = 600, BIG = 60000, BIG_MESSAGES = 10 };

static char *big_text(void)
{
    char *big = dun_malloc(BIG + 1);
    memset(big, '7', BIG);
    big[BIG] = '\0';
    return big;
}

/* As a worker does when the socket takes nothing: what the cursor wrote stays, unread. */
static void catch_up_unread(struct fx_client *c)
{
    session_set_blocked(&c->s, false);
    (void)hub_pump(&c->f->hub);
    session_set_blocked(&c->s, true);
}

static void what_slow_clients_leave_unread_is_bounded_together(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *c[CROWD], *alone = fx_ws(f, true);
    char *big = big_text();
    fx_say(alone, "{\"id\":2,\"subscribe\":{\"channel\":\"a\"}}");
    fx_text(alone);
    for (int i = 0; i < CROWD; i++) {
        c[i] = fx_ws(f, true);
        fx_say(c[i], "{\"id\":2,\"subscribe\":{\"channel\":\"a\"}}");
        fx_text(c[i]);
        session_set_blocked(&c[i]->s, true);
    }
    session_set_blocked(&alone->s, true);
    for (int i = 0; i < BIG_MESSAGES; i++)
        fx_publish(f, "a", big);
    catch_up_unread(alone);
    assert_true(alone->s.out_bytes > 4 * BIG); /* there is plenty for one */
    for (int i = 0; i < CROWD; i++)
        catch_up_unread(c[i]);
    assert_int_equal(f->hub.sessions.blocked_count, CROWD + 1);
    assert_true(f->hub.sessions.unread_bytes >
                HUB_UNREAD_MAX / 2); /* else the test would show nothing */
    assert_true(f->hub.sessions.unread_bytes <
                HUB_UNREAD_MAX + CROWD * (uint64_t)(HUB_UNREAD_MIN + BIG + 100));
    fx_time(f, 1000); /* the largest make room */
    assert_true(counter_get(&f->hub.counters, COUNTER_SHED) > 0);
    uint64_t kept = 0;
    int aborted = 0, least = -1;
    for (int i = 0; i < CROWD; i++) {
        if (c[i]->s.phase == SESSION_OPEN) kept += c[i]->s.out_bytes;
        if (c[i]->s.phase != SESSION_ABORTED) least = i;
        if (c[i]->s.phase == SESSION_ABORTED) aborted++;
        fx_client_destroy(c[i]);
    }
    if (alone->s.phase == SESSION_OPEN) kept += alone->s.out_bytes;
    if (alone->s.phase == SESSION_ABORTED) aborted++;
    assert_int_equal(counter_get(&f->hub.counters, COUNTER_SHED), aborted);
    assert_true(kept <= HUB_UNREAD_MAX);
    assert_true(least >= 0); /* not all, only those with the most */
    fx_client_destroy(alone);
    assert_int_equal(f->hub.sessions.unread_bytes, 0);
    assert_int_equal(f->hub.sessions.blocked_count, 0);
    dun_free(big);
    fx_destroy(f);
}

/* The bytes of the distinct pieces with which the output of the clients ends. */
static size_t last_pieces_bytes(struct fx_client *const *c, int count)
{
    const uint8_t *seen[CROWD];
    size_t bytes = 0;
    for (int i = 0; i < count; i++) {
        struct dun_slice out[2];
        uint32_t pieces = session_out_peek(&c[i]->s, out, DUN_COUNT(out));
        struct dun_slice last = out[pieces - 1];
        bool known = false;
        for (int k = 0; k < i; k++)
            known |= seen[k] == last.data;
        seen[i] = last.data;
        bytes += known ? 0 : last.len;
    }
    return bytes;
}

/* No socket takes such a message at once, so every client is blocked for a while. */
static void a_crowd_shares_a_large_message_and_is_not_closed_for_it(void **state)
{
    (void)state;
    enum { READERS = 100, SIZE = 1000000 };
    enum { LIVE, CATCHING_UP, RESUMING };
    char *large = memset(dun_calloc(1, SIZE + 1), '7', SIZE);
    for (int way = LIVE; way <= RESUMING; way++) {
        struct fx *f = fx_create();
        struct fx_client *c[READERS];
        for (int i = 0; i < READERS; i++) {
            c[i] = fx_ws(f, true);
            if (way != RESUMING) fx_say(c[i], "{\"id\":2,\"subscribe\":{\"channel\":\"a\"}}");
            fx_text(c[i]);
            session_set_blocked(&c[i]->s, way == CATCHING_UP);
        }
        fx_publish(f, "a", large);
        for (int i = 0; i < READERS; i++) {
            if (way == RESUMING)
                fx_say(c[i], "{\"id\":2,\"subscribe\":{\"channel\":\"a\",\"recover\":true,"
                             "\"epoch\":\"abc\",\"offset\":0}}");
            catch_up_unread(c[i]);
            assert_true(c[i]->s.out_bytes > SIZE);
        }
        assert_true(last_pieces_bytes(c, READERS) < 2 * SIZE);
        fx_time(f, 1000);
        assert_int_equal(counter_get(&f->hub.counters, COUNTER_SHED), 0);
        for (int i = 0; i < READERS; i++)
            fx_client_destroy(c[i]);
        fx_destroy(f);
    }
    dun_free(large);
}

static void slow_clients_get_everything_when_they_read(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *c = fx_ws(f, true);
    fx_say(c, "{\"id\":2,\"subscribe\":{\"channel\":\"a\"}}");
    fx_text(c);
    session_set_blocked(&c->s, true);
    f->hub.sessions.unread_bytes += HUB_UNREAD_MAX; /* others' */
    fx_publish_many(f, "a", 1, 500);
    session_set_blocked(&c->s, false);
    const char *got = fx_text(c);
    for (int i = 1; i <= 500; i++) {
        char want[64];
        snprintf(want, sizeof want, "\"data\":%d,\"offset\":%d", i, i);
        got = strstr(got, want);
        assert_non_null(got);
    }
    f->hub.sessions.unread_bytes -= HUB_UNREAD_MAX;
    assert_int_equal(f->hub.sessions.unread_bytes, 0);
    fx_client_destroy(c);
    fx_destroy(f);
}

/* How much output is too much depends on the others. So it may be less than that when it is sent,
 * though it was more when it stopped the input. */
static void input_goes_on_when_others_have_read_meanwhile(void **state)
{
    (void)state;
    enum { REQUESTS = 5 };
    struct fx *f = fx_create();
    struct fx_client *c = fx_admin(f);
    struct dun_buf ask = {0};
    for (int i = 0; i < REQUESTS; i++)
        dun_buf_str(&ask, "GET /metrics HTTP/1.1\r\nHost: h\r\n\r\n");
    f->hub.sessions.unread_bytes += HUB_UNREAD_MAX;
    session_receive(&c->s, ask.data, ask.len);
    f->hub.sessions.unread_bytes -= HUB_UNREAD_MAX;
    int answers = 0;
    assert_true(c->s.held && !session_out_full(&c->s));
    for (int turns = 0; turns < REQUESTS; turns++) {
        for (const char *at = fx_http(c); (at = strstr(at, "HTTP/1.1 200")) != NULL; at++)
            answers++;
        if (c->s.held) session_resume(&c->s);
    }
    assert_int_equal(answers, REQUESTS);
    assert_false(c->s.held);
    dun_buf_deinit(&ask);
    fx_client_destroy(c);
    fx_destroy(f);
}

/* Only its bytes count as unread, so it must not take more memory than that. */
static void an_encoded_message_takes_no_spare_room(void **state)
{
    (void)state;
    static const char *const channels[] = {"a", "bare:a"};
    struct fx *f = fx_create();
    struct fx_client *ws = fx_ws(f, true), *sse = fx_client(f);
    char *big = big_text();
    fx_say(ws, "{\"id\":2,\"subscribe\":{\"channel\":\"a\"}}\n"
               "{\"id\":3,\"subscribe\":{\"channel\":\"bare:a\"}}");
    static const char get[] = "GET /events/a HTTP/1.1\r\nHost: h\r\n\r\n";
    fx_feed(sse, get, sizeof get - 1);
    for (size_t i = 0; i < DUN_COUNT(channels); i++) {
        struct fx_client *const clients[] = {ws, sse};
        fx_text(ws);
        fx_http(sse);
        fx_publish(f, channels[i], big);
        for (size_t k = 0; k < DUN_COUNT(clients); k++) {
            struct dun_slice out;
            if (session_out_peek(&clients[k]->s, &out, 1) == 0) continue; /* not subscribed */
            void *blob = (void *)(uintptr_t)(out.data - offsetof(struct dun_blob, data));
            assert_in_range(malloc_usable_size(blob), BIG, BIG + 512);
        }
    }
    dun_free(big);
    fx_client_destroy(ws);
    fx_client_destroy(sse);
    fx_destroy(f);
}

static void healthy_clients_are_not_closed_for_the_slowness_of_others(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *c = fx_ws(f, true);
    char *big = big_text();
    fx_say(c, "{\"id\":2,\"subscribe\":{\"channel\":\"bare:a\"}}");
    fx_text(c);
    f->hub.sessions.unread_bytes += HUB_UNREAD_MAX;
    for (int i = 0; i < BIG_MESSAGES; i++)
        fx_publish(f, "bare:a", big); /* all in one turn: not its fault */
    assert_int_equal(c->s.phase, SESSION_OPEN);
    fx_has(fx_text(c), "777");
    f->hub.sessions.unread_bytes -= HUB_UNREAD_MAX;
    dun_free(big);
    fx_client_destroy(c);
    fx_destroy(f);
}

static void a_crowd_that_resumes_shares_the_turn(void **state)
{
    (void)state;
    enum { COMERS = 30, BEHIND = 100 };
    struct fx *f = fx_create();
    struct fx_client *c[COMERS];
    uint32_t begun = 0;
    for (int i = 0; i < COMERS; i++)
        c[i] = fx_ws(f, true);
    fx_publish_many(f, "a", 1, BEHIND);
    (void)hub_pump(&f->hub);
    uint32_t whole = f->hub.inline_left;
    assert_in_range(whole, 1, COMERS * BEHIND - 1);
    for (int i = 0; i < COMERS; i++) {
        fx_say(c[i], "{\"id\":2,\"subscribe\":{\"channel\":\"a\",\"recover\":true,\"epoch\":"
                     "\"abc\",\"offset\":0}}");
        begun += c[i]->s.out_bytes > 500; /* messages in the answer */
    }
    assert_int_equal(f->hub.inline_left, 0);
    assert_in_range(begun, 1, whole / BEHIND + 1); /* the others' cursors are behind */
    for (int i = 0; i < COMERS; i++) {
        const char *got = fx_text(c[i]);
        fx_has(got, "\"recovered\":true");
        for (int k = 1; k <= BEHIND; k++) {
            char want[64];
            snprintf(want, sizeof want, "\"data\":%d,\"offset\":%d", k, k);
            got = strstr(got, want);
            if (got == NULL) fail_msg("client %d: %s is missing or out of order", i, want);
        }
        fx_client_destroy(c[i]);
    }
    fx_destroy(f);
}

static void a_pump_is_short_however_large_the_messages(void **state)
{
    (void)state;
    enum { READERS = 40 };
    struct fx *f = fx_create();
    struct fx_client *c[READERS];
    char *big = big_text();
    uint64_t bytes = 0;
    for (int i = 0; i < READERS; i++) {
        c[i] = fx_ws(f, true);
        fx_say(c[i], "{\"id\":2,\"subscribe\":{\"channel\":\"a\"}}");
        fx_text(c[i]);
        session_set_blocked(&c[i]->s, true);
    }
    for (int i = 0; i < BIG_MESSAGES; i++)
        fx_publish(f, "a", big);
    for (int i = 0; i < READERS; i++)
        session_set_blocked(&c[i]->s, false);
    assert_true(hub_pump(&f->hub)); /* there is more */
    for (int i = 0; i < READERS; i++)
        bytes += c[i]->s.out_bytes;
    assert_in_range(bytes, 1 << 17, 1 << 20);
    for (int i = 0; i < READERS; i++)
        fx_client_destroy(c[i]);
    dun_free(big);
    fx_destroy(f);
}

static void a_full_peer_says_that_it_is_full(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    static const char events[] = "GET /events/a HTTP/1.1\r\nHost: h\r\n\r\n";
    static const char source[] =
        "GET /events/a HTTP/1.1\r\nHost: h\r\nAccept: text/event-stream\r\n\r\n";
    static const char ready[] = "GET /readyz HTTP/1.1\r\nHost: h\r\n\r\n";
    static const struct {
        const char *request, *status, *text;
        enum session_phase phase;
    } t[] = {
        {fx_upgrade, "HTTP/1.1 503", "all the connections it may have; try another", SESSION_OPEN},
        {events, "HTTP/1.1 503", "Retry-After: ", SESSION_OPEN},
        {source, "HTTP/1.1 200", "\nretry: ", SESSION_FINISHING}, /* else it never comes back */
        {ready, "HTTP/1.1 200", "\"name\"", SESSION_OPEN},
    };
    struct fx_client *inside = fx_ws(f, true);
    f->hub.clients.max = 1;
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct fx_client *c = fx_client(f);
        fx_feed(c, t[i].request, strlen(t[i].request));
        const char *got = fx_http(c);
        fx_has(got, t[i].status);
        fx_has(got, t[i].text);
        assert_int_equal(c->s.phase, t[i].phase);
        fx_client_destroy(c);
    }
    assert_int_equal(f->hub.clients.refused, 3);
    fx_client_destroy(inside);
    struct fx_client *next = fx_ws(f, true);
    fx_client_destroy(next);
    fx_destroy(f);
}

static void a_peer_that_fills_up_meanwhile_sends_on_who_shakes_hands(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    f->hub.clients.max = 1;
    struct fx_client *slow = fx_ws(f, false), *quick = fx_ws(f, true);
    fx_say(slow, "{\"id\":1,\"connect\":{}}");
    fx_has(fx_text(slow), "close 3011");
    assert_int_equal(f->hub.clients.count, 1);
    fx_client_destroy(slow);
    fx_client_destroy(quick);
    assert_int_equal(f->hub.clients.count, 0);
    fx_destroy(f);
}

static void input_counts_when_something_of_it_is_whole(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *c = fx_client(f);
    struct dun_buf b = {0};
    size_t head = sizeof fx_upgrade - 1;
    fx_feed_bytewise(c, fx_upgrade, head - 1);
    assert_int_equal(c->s.inputs, 0); /* in however many pieces */
    fx_feed(c, fx_upgrade + head - 1, 1);
    assert_int_equal(c->s.inputs, 1);
    static const char connect[] = "{\"id\":1,\"connect\":{}}";
    fx_frame(&b, WS_TEXT, connect, sizeof connect - 1);
    fx_feed_bytewise(c, b.data, b.len - 1);
    assert_int_equal(c->s.inputs, 1);
    fx_feed(c, b.data + b.len - 1, 1);
    assert_int_equal(c->s.inputs, 2);
    for (int i = 0; i < 2 * UINT8_MAX; i++)
        fx_say(c, "{}");
    assert_int_equal(c->s.inputs, UINT8_MAX);
    dun_buf_deinit(&b);
    fx_client_destroy(c);
    fx_destroy(f);
}

/* A token that no key signed, whose header takes much room. */
static void forged_token(struct dun_buf *out)
{
    struct jwt_key key = {.alg = JWT_HS256, .secret = dun_slice_str("guessed")};
    struct dun_buf header = {0}, token = {0};
    dun_buf_printf(&header, "{\"alg\":\"HS256\",\"x\":\"%08000d\"}", 0);
    jwt_sign(&token, &key, dun_buf_view(&header)); /* for its encoding only */
    dun_buf_byte(&token, 0);
    const char *middle = strchr((const char *)token.data, '.') + 1;
    dun_buf_printf(out, "%.*s.e30.e30", (int)strcspn(middle, "."), middle);
    dun_buf_byte(out, 0);
    dun_buf_deinit(&header);
    dun_buf_deinit(&token);
}

/* The fixture checks the hub's buffers whenever somebody said something. */
static void refused_tokens_take_no_room(void **state)
{
    (void)state;
    enum { TOKENS = 200 };
    struct jwt_key key = {.alg = JWT_HS256, .secret = dun_slice_str("secret")};
    struct fx *f = fx_create();
    struct dun_buf token = {0}, connect = {0}, get = {0}, subscribe = {0};
    f->options.insecure = false;
    f->options.token_keys[0] = key;
    f->options.token_key_count = 1;
    forged_token(&token);
    dun_buf_str(&connect, "{\"id\":1,\"connect\":{\"token\":\"");
    jwt_sign(&connect, &key, dun_slice_str("{\"sub\":\"u\"}"));
    dun_buf_printf(&connect, "\"}}");
    dun_buf_printf(&get, "GET /events/a?token=%s HTTP/1.1\r\nHost: h\r\n\r\n",
                   (const char *)token.data);
    dun_buf_printf(&subscribe, "{\"id\":2,\"subscribe\":{\"channel\":\"a\",\"token\":\"%s\"}}",
                   (const char *)token.data);
    struct fx_client *ws = fx_ws(f, false);
    fx_say(ws, (const char *)connect.data);
    fx_has(fx_text(ws), "\"connect\":{\"client\"");
    for (int i = 0; i < TOKENS; i++) {
        struct fx_client *http = fx_client(f);
        fx_feed(http, get.data, get.len);
        fx_has(fx_http(http), "HTTP/1.1 401 ");
        assert_int_equal(http->s.phase, SESSION_FINISHING); /* one try a connection */
        fx_client_destroy(http);
    }
    for (int i = 0; i < 7; i++) {
        fx_say(ws, (const char *)subscribe.data);
        fx_has(fx_text(ws), "\"code\":103");
    }
    fx_say(ws, (const char *)subscribe.data);
    fx_has(fx_text(ws), "close 3509");
    fx_client_destroy(ws);
    fx_destroy(f);
    dun_buf_deinit(&token);
    dun_buf_deinit(&connect);
    dun_buf_deinit(&get);
    dun_buf_deinit(&subscribe);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(refused_tokens_take_no_room),
        cmocka_unit_test(what_slow_clients_leave_unread_is_bounded_together),
        cmocka_unit_test(a_crowd_shares_a_large_message_and_is_not_closed_for_it),
        cmocka_unit_test(slow_clients_get_everything_when_they_read),
        cmocka_unit_test(input_goes_on_when_others_have_read_meanwhile),
        cmocka_unit_test(an_encoded_message_takes_no_spare_room),
        cmocka_unit_test(healthy_clients_are_not_closed_for_the_slowness_of_others),
        cmocka_unit_test(a_crowd_that_resumes_shares_the_turn),
        cmocka_unit_test(a_pump_is_short_however_large_the_messages),
        cmocka_unit_test(a_full_peer_says_that_it_is_full),
        cmocka_unit_test(a_peer_that_fills_up_meanwhile_sends_on_who_shakes_hands),
        cmocka_unit_test(input_counts_when_something_of_it_is_whole),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
