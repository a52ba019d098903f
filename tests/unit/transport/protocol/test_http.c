/* Claims of transport/protocol about HTTP, the server API and event streams. */
#include "../hub_fixture.h"

static void request(struct fx_client *c, const char *head, const char *body, bool bytewise)
{
    struct dun_buf b = {0};
    dun_buf_str(&b, head);
    if (body != NULL) dun_buf_printf(&b, "Content-Length: %zu\r\n", strlen(body));
    dun_buf_str(&b, "Host: h\r\n\r\n");
    if (body != NULL) dun_buf_str(&b, body);
    if (bytewise) {
        fx_feed_bytewise(c, b.data, b.len);
    } else {
        fx_feed(c, b.data, b.len);
    }
    dun_buf_deinit(&b);
}

static void requests_have_their_status(void **state)
{
    (void)state;
    static const struct {
        const char *head, *body, *want;
    } t[] = {
        {"GET /healthz HTTP/1.1\r\n", NULL, "HTTP/1.1 200 "},
        {"GET /readyz HTTP/1.1\r\n", NULL, "{\"ready\":true,\"name\":\"n1\",\"boot\":"},
        {"GET /metrics HTTP/1.1\r\n", NULL, "HTTP/1.1 404 "},
        {"GET / HTTP/1.1\r\n", NULL, "HTTP/1.1 404 "},
        {"GET /nothing HTTP/1.1\r\n", NULL, "HTTP/1.1 404 "},
        {"PUT / HTTP/1.1\r\n", "x", "HTTP/1.1 405 "},
        {"GET /api/publish HTTP/1.1\r\n", NULL, "HTTP/1.1 405 "},
        {"POST /api/nothing HTTP/1.1\r\n", "{}", "HTTP/1.1 404 "},
        {"POST /api/publish HTTP/1.1\r\n", "{", "HTTP/1.1 400 "},
        {"POST /api/publish HTTP/1.1\r\n", "{\"channel\":\"a\"}", "\"code\":107"},
        {"POST /api/publish HTTP/1.1\r\n", "{\"channel\":\"x:a\",\"data\":1}", "\"code\":102"},
        {"POST /api/publish HTTP/1.1\r\nX-Centrifugo-Error-Mode: transport\r\n",
         "{\"channel\":\"x:a\",\"data\":1}", "HTTP/1.1 404 "},
        {"POST /api/history HTTP/1.1\r\n", "{\"channel\":\"a\"}",
         "{\"result\":{\"publications\":[],\"epoch\":\"abc\",\"offset\":0}}"},
        {"POST /api/history HTTP/1.1\r\n", "{\"channel\":\"bare:a\"}", "\"code\":108"},
        {"POST /api/presence HTTP/1.1\r\n", "{\"channel\":\"a\"}", "\"code\":108"},
        {"GET /connection/websocket HTTP/1.1\r\n", NULL, "HTTP/1.1 426 "},
        {"GET /events/x:a HTTP/1.1\r\n", NULL, "HTTP/1.1 404 "},
        {"POST /events/a HTTP/1.1\r\n", "", "HTTP/1.1 405 "},
        {"GET /events/%zz HTTP/1.1\r\n", NULL, "HTTP/1.1 404 "},
        {"GET /events/a%00b HTTP/1.1\r\n", NULL, "HTTP/1.1 404 "},
        {"GET /events/%ff HTTP/1.1\r\n", NULL, "HTTP/1.1 404 "},
        {"GET /events/a%0d%0aX%20y HTTP/1.1\r\n", NULL, "HTTP/1.1 200 "}, /* only a name */
        {"POST /api/publish HTTP/1.1\r\n", "{\"channel\":\"a\\u0000\",\"data\":1}",
         "HTTP/1.1 400 "},
        {"BROKEN\r\n", NULL, "HTTP/1.1 501 "},
        {"POST /api/publish HTTP/1.1\r\nContent-Length: 2000000\r\n", NULL, "HTTP/1.1 413 "},
    };
    struct fx *f = fx_create();
    for (int bytewise = 0; bytewise < 2; bytewise++) {
        for (size_t i = 0; i < DUN_COUNT(t); i++) {
            struct fx_client *c = fx_client(f);
            request(c, t[i].head, t[i].body, bytewise);
            const char *got = fx_http(c);
            if (strstr(got, t[i].want) == NULL) fail_msg("row %zu: got %s", i, got);
            fx_client_destroy(c);
        }
    }
    fx_destroy(f);
}

static void the_admin_listener_serves_pages_and_no_clients(void **state)
{
    (void)state;
    static const struct {
        const char *head, *want;
    } t[] = {
        {"GET /healthz HTTP/1.1\r\n", "HTTP/1.1 200 "},
        {"GET /readyz HTTP/1.1\r\n", "{\"ready\":true,\"name\":\"n1\",\"boot\":"},
        {"HEAD /readyz HTTP/1.1\r\n", "HTTP/1.1 200 "},
        {"GET /metrics HTTP/1.1\r\n", "\ndunlin_ready 1\n"},
        {"GET / HTTP/1.1\r\n", "Dunlin n1"},
        {"GET /events/a HTTP/1.1\r\n", "HTTP/1.1 404 "},
        {"GET /connection/websocket HTTP/1.1\r\n", "HTTP/1.1 404 "},
        {"POST /api/publish HTTP/1.1\r\n", "HTTP/1.1 405 "},
        {"DELETE / HTTP/1.1\r\n", "HTTP/1.1 405 "},
    };
    struct fx *f = fx_create();
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct fx_client *c = fx_admin(f);
        request(c, t[i].head, NULL, false);
        const char *got = fx_http(c);
        if (strstr(got, t[i].want) == NULL) fail_msg("row %zu: got %s", i, got);
        fx_client_destroy(c);
    }
    fx_destroy(f);
}

static void a_head_over_the_limit_is_refused(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *c = fx_client(f);
    char *big = dun_malloc(DUN_HTTP_HEADER_MAX + 1);
    memset(big, 'a', DUN_HTTP_HEADER_MAX);
    fx_feed(c, "GET / HTTP/1.1\r\nX: ", 19);
    fx_feed(c, big, DUN_HTTP_HEADER_MAX);
    fx_has(fx_http(c), "HTTP/1.1 431 ");
    assert_int_equal(c->s.phase, SESSION_FINISHING);
    dun_free(big);
    fx_client_destroy(c);
    fx_destroy(f);
}

static void pipelined_requests_are_answered_in_order(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *c = fx_client(f);
    static const char all[] =
        "POST /api/publish HTTP/1.1\r\nHost: h\r\nContent-Length: 25\r\n\r\n"
        "{\"channel\":\"a\",\"data\":1}\nGET /healthz HTTP/1.1\r\nHost: h\r\n\r\n"
        "POST /api/publish HTTP/1.1\r\nHost: h\r\nConnection: close\r\nContent-Length: 37\r\n\r\n"
        "{\"channel\":\"bare:a\",\"data\":2.50    }\n";
    fx_feed(c, all, sizeof all - 1);
    assert_string_equal(fx_http(c), ""); /* the second waits for the first */
    assert_int_equal(f->submit_count, 1);
    assert_string_equal(f->submitted, "a||1");
    struct node_reply r = {.cookie = f->cookies[0], .seq = 7, .epoch = FX_EPOCH};
    hub_replied(&f->hub, &r);
    const char *t = fx_http(c);
    fx_has(t, "{\"result\":{\"offset\":7,\"epoch\":\"abc\"}}");
    fx_has(t, "{}\n");
    assert_int_equal(f->submit_count, 2);
    r = (struct node_reply){.cookie = f->cookies[1], .seq = 3, .epoch = FX_EPOCH};
    hub_replied(&f->hub, &r);
    fx_has(fx_http(c), "{\"result\":{}}"); /* no history, no position */
    assert_int_equal(c->s.phase, SESSION_FINISHING);
    fx_client_destroy(c);
    fx_destroy(f);
}

static void a_stopping_peer_ends_each_connection_with_its_answer(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *waits = fx_client(f), *late = fx_client(f), *idle = fx_client(f);
    request(waits, "POST /api/publish HTTP/1.1\r\n", "{\"channel\":\"a\",\"data\":1}", false);
    f->hub.mode.serving = false;
    f->hub.mode.stopping = true;
    request(late, "POST /api/publish HTTP/1.1\r\n", "{\"channel\":\"a\",\"data\":2}", false);
    const char *t = fx_http(late);
    fx_has(t, "\"code\":100"); /* temporary, and not published */
    fx_has(t, "Connection: close\r\n");
    assert_int_equal(f->submit_count, 1);
    assert_int_equal(late->s.phase, SESSION_FINISHING);
    struct node_reply r = {.cookie = f->cookies[0], .seq = 7, .epoch = FX_EPOCH};
    hub_replied(&f->hub, &r);
    t = fx_http(waits);
    fx_has(t, "{\"result\":{\"offset\":7,\"epoch\":\"abc\"}}");
    fx_has(t, "Connection: close\r\n");
    assert_int_equal(waits->s.phase, SESSION_FINISHING);
    assert_int_equal(idle->s.phase, SESSION_OPEN); /* it may be asking just now */
    fx_client_destroy(waits);
    fx_client_destroy(late);
    fx_client_destroy(idle);
    fx_destroy(f);
}

static void a_broadcast_answers_for_each_channel(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *c = fx_client(f);
    request(c, "POST /api/broadcast HTTP/1.1\r\n",
            "{\"channels\":[\"a\",\"x:b\",\"c\"],\"data\":{}}", false);
    assert_int_equal(f->submit_count, 2);
    struct node_reply r = {.cookie = f->cookies[1], .err = DUN_E_TIMEOUT};
    hub_replied(&f->hub, &r);
    assert_string_equal(fx_http(c), "");
    r = (struct node_reply){.cookie = f->cookies[0], .seq = 1, .epoch = FX_EPOCH};
    hub_replied(&f->hub, &r);
    const char *t = fx_http(c);
    const char *one = strstr(t, "{\"result\":{\"offset\":1,\"epoch\":\"abc\"}}"),
               *two = strstr(t, "\"code\":102"), *three = strstr(t, "\"code\":1000,");
    assert_true(one != NULL && two > one && three > two);
    fx_client_destroy(c);
    fx_destroy(f);
}

static void the_api_wants_its_key(void **state)
{
    (void)state;
    static const struct {
        const char *header, *want;
    } t[] = {
        {"", "HTTP/1.1 401 "},
        {"X-API-Key: wrong\r\n", "HTTP/1.1 401 "},
        {"X-API-Key: k\r\n", "HTTP/1.1 200 "},
        {"Authorization: apikey k\r\n", "HTTP/1.1 200 "},
        {"X-API-Key: \r\n", "HTTP/1.1 401 "},
    };
    struct fx *f = fx_create();
    f->options.api_key = "k";
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct fx_client *c = fx_client(f);
        char head[128];
        snprintf(head, sizeof head, "POST /api/info HTTP/1.1\r\n%s", t[i].header);
        request(c, head, "{}", false);
        const char *got = fx_http(c);
        if (strstr(got, t[i].want) == NULL) fail_msg("row %zu: got %s", i, got);
        fx_client_destroy(c);
    }
    f->options.api_key = "";
    f->options.insecure = false;
    struct fx_client *c = fx_client(f);
    request(c, "POST /api/info HTTP/1.1\r\n", "{}", false);
    fx_has(fx_http(c), "HTTP/1.1 401 "); /* no key set is no open door */
    fx_client_destroy(c);
    fx_destroy(f);
}

static void an_unready_peer_says_so(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *c = fx_client(f);
    f->node = (struct node_status){.missing = {{"n2", "dead"}, {"n3", "not_found"}},
                                   .missing_count = 2,
                                   .skew_peer = "n2",
                                   .skew_ms = -3000};
    fx_hub_serving(&f->hub, false);
    request(c, "GET /readyz HTTP/1.1\r\n", NULL, false);
    const char *t = fx_http(c);
    fx_has(t, "HTTP/1.1 503 ");
    fx_has(t, "\"code\":\"no_majority\",\"reason\":\"alone\",\"missing\":[\"n2\",\"n3\"],"
              "\"causes\":{\"n2\":\"dead\",\"n3\":\"not_found\"}");
    fx_has(t, "\"skew_ms\":-3000,\"skew_peer\":\"n2\"");
    fx_has(t, "Connection: close\r\n"); /* the next request is for another peer */
    assert_int_equal(c->s.phase, SESSION_FINISHING);
    fx_client_destroy(c);
    c = fx_client(f);
    request(c, "GET /events/a HTTP/1.1\r\n", NULL, false);
    fx_has(fx_http(c), "HTTP/1.1 503 ");
    fx_client_destroy(c);
    c = fx_client(f);
    request(c, "GET /events/a HTTP/1.1\r\nAccept: text/event-stream\r\n", NULL, false);
    t = fx_http(c);
    fx_has(t, "HTTP/1.1 200 "); /* so that EventSource comes back */
    assert_int_equal(c->s.phase, SESSION_FINISHING);
    fx_client_destroy(c);
    assert_int_equal(f->hub.clients.count, 0);
    fx_destroy(f);
}

static void an_unready_peer_answers_no_api_request(void **state)
{
    (void)state;
    static const struct {
        const char *method, *body;
    } t[] = {
        {"publish", "{\"channel\":\"a\",\"data\":1}"},
        {"broadcast", "{\"channels\":[\"a\"],\"data\":1}"},
        {"history", "{\"channel\":\"a\",\"limit\":-1}"},
        {"presence", "{\"channel\":\"who:a\"}"},
        {"presence_stats", "{\"channel\":\"who:a\"}"},
        {"info", "{}"},
    };
    struct fx *f = fx_create();
    f->unreadable = true;
    fx_hub_serving(&f->hub, false);
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        char head[64];
        struct fx_client *c = fx_client(f);
        snprintf(head, sizeof head, "POST /api/%s HTTP/1.1\r\n", t[i].method);
        request(c, head, t[i].body, false);
        const char *got = fx_http(c);
        fx_has(got, "HTTP/1.1 503 ");
        fx_has(got, "Retry-After: 1\r\n");
        fx_has(got, "{\"error\":{\"code\":100,");
        fx_client_destroy(c);
    }
    assert_int_equal(f->submit_count, 0);
    fx_destroy(f);
}

static void a_publish_is_refused_or_its_outcome_unknown(void **state)
{
    (void)state;
    static const struct {
        dun_err e;
        const char *status, *code, *detail;
    } t[] = {
        {DUN_E_TIMEOUT, "HTTP/1.1 200 ", "\"code\":1000,\"message\":\"outcome unknown\"",
         "\"detail\":\"it may be published, or yet be;"},
        {DUN_E_UNREADY, "HTTP/1.1 503 ", "\"code\":100,", "\"detail\":\"refused"},
        {DUN_E_OVERLOADED, "HTTP/1.1 200 ", "\"code\":111,", "\"detail\":\"refused"},
        {DUN_E_FULL, "HTTP/1.1 200 ", "\"code\":106,", "\"detail\":\"refused"},
    };
    struct fx *f = fx_create();
    struct fx_client *c = fx_client(f);
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        request(c, "POST /api/publish HTTP/1.1\r\n", "{\"channel\":\"a\",\"data\":1}", false);
        struct node_reply r = {.cookie = f->cookies[f->submit_count - 1], .err = t[i].e};
        hub_replied(&f->hub, &r);
        const char *got = fx_http(c);
        fx_has(got, t[i].status);
        fx_has(got, t[i].code);
        fx_has(got, t[i].detail);
    }
    fx_client_destroy(c);
    fx_destroy(f);
}

static void a_voter_is_forgotten_through_an_unready_peer(void **state)
{
    (void)state;
    static const struct {
        dun_err e;
        struct change_verdict verdict;
        const char *want;
    } t[] = {
        {DUN_OK, {.code = ""}, "{\"result\":{}}"},
        {DUN_OK, {.code = "voter_alive", .reason = "it is heard"}, "\"detail\":\"it is heard\""},
        {DUN_E_UNREADY, {.code = ""}, "\"code\":100,"},
        {DUN_E_TIMEOUT, {.code = ""}, "\"code\":1000,"},
    };
    struct fx *f = fx_create();
    struct fx_client *c = fx_admin(f);
    f->unreadable = true;
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        f->verdict = t[i].verdict;
        f->change_error = t[i].e;
        request(c, "POST /api/voters_forget HTTP/1.1\r\n", "{\"name\":\"n3\"}", false);
        assert_string_equal(f->submitted, "forget n3");
        fx_has(fx_http(c), t[i].want);
    }
    request(c, "POST /api/voters_forget HTTP/1.1\r\n", "{}", false);
    fx_has(fx_http(c), "\"detail\":\"name is required\"");
    request(c, "POST /api/voters_forget HTTP/1.1\r\n", "{\"name\":\"n2\",\"dry_run\":true}", false);
    fx_has(fx_http(c), "has no dry_run");
    assert_string_equal(f->submitted, "forget n3");
    fx_client_destroy(c);
    fx_destroy(f);
}

static void origins_are_checked(void **state)
{
    (void)state;
    static const struct {
        const char *allowed, *origin, *want;
    } t[] = {
        {NULL, "https://evil.example", "HTTP/1.1 403 "},
        {NULL, "https://h", "HTTP/1.1 200 "},
        {"https://app.example", "https://app.example",
         "Access-Control-Allow-Origin: https://app.example"},
        {"https://app.example", "https://app.example.evil", "HTTP/1.1 403 "},
        {"*", "https://any.example", "HTTP/1.1 200 "},
    };
    struct fx *f = fx_create();
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct fx_client *c = fx_client(f);
        char head[160];
        f->options.origins[0] = t[i].allowed;
        f->options.origin_count = t[i].allowed != NULL;
        f->options.insecure = t[i].allowed != NULL;
        snprintf(head, sizeof head, "GET /events/open:a HTTP/1.1\r\nOrigin: %s\r\n", t[i].origin);
        request(c, head, NULL, false);
        const char *got = fx_http(c);
        bool want_ok = strstr(t[i].want, "403") == NULL;
        if (t[i].allowed == NULL && want_ok) {
            fx_has(got, "HTTP/1.1 401 "); /* the origin passed; a token is needed next */
        } else if (strstr(got, t[i].want) == NULL) {
            fail_msg("row %zu: got %s", i, got);
        }
        fx_client_destroy(c);
    }
    fx_destroy(f);
}

static void an_open_peer_serves_pages_of_its_own_host_only(void **state)
{
    (void)state;
    static const struct {
        const char *origin, *host;
        bool ok;
    } t[] = {
        {NULL, "h:8000", true}, /* no browser */
        {"http://localhost:3000", "localhost:8000", true},
        {"http://127.0.0.1:3000", "localhost:8000", true},
        {"http://[::1]:3000", "[::1]:8000", true},
        {"http://10.0.0.5:3000", "10.0.0.5:8000", true},
        {"http://[fe80::5]", "[fe80::5]:8000", true},
        {"http://10.0.0.6:3000", "10.0.0.5:8000", false},
        {"https://evil.example", "127.0.0.1:8000", false},
        {"http://evil.example:8000", "evil.example:8000", false}, /* its name leads to us */
        {"http://127.evil.example", "127.0.0.1:8000", false},
        {"http://localhost.evil.example", "127.0.0.1:8000", false},
        {"null", "127.0.0.1:8000", false}, /* a frame that hides where it is from */
        {"http://", "", false},
    };
    struct fx *f = fx_create();
    f->options.insecure = true;
    f->options.api_key = "";
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct fx_client *c = fx_client(f);
        char text[300], origin[100] = "";
        uint32_t before = f->submit_count;
        if (t[i].origin != NULL) snprintf(origin, sizeof origin, "Origin: %s\r\n", t[i].origin);
        static const char body[] = "{\"channel\":\"open:a\",\"data\":1}";
        snprintf(text, sizeof text,
                 "POST /api/publish HTTP/1.1\r\nHost: %s\r\n%sContent-Length: %zu\r\n\r\n%s",
                 t[i].host, origin, sizeof body - 1, body);
        fx_feed(c, text, strlen(text));
        if ((f->submit_count != before) != t[i].ok) fail_msg("row %zu: %s", i, fx_http(c));
        if (!t[i].ok) fx_has(fx_http(c), "HTTP/1.1 403 ");
        fx_client_destroy(c);
    }
    /* With a key, the key decides. */
    f->options.api_key = "key";
    struct fx_client *c = fx_client(f);
    request(c, "POST /api/publish HTTP/1.1\r\nOrigin: https://b.example\r\nX-API-Key: key\r\n",
            "{\"channel\":\"open:a\",\"data\":1}", false);
    fx_has(f->submitted, "open:a");
    fx_client_destroy(c);
    fx_destroy(f);
}

/* Rows: what an allowed page gets, errors included, and that another one gets nothing of it. */
static void pages_of_allowed_origins_may_read_every_answer(void **state)
{
    (void)state;
    static const char allow[] = "Access-Control-Allow-Origin: https://app.example\r\n";
    static const struct {
        const char *head, *body, *want;
    } t[] = {
        {"GET /events/open:a HTTP/1.1\r\n", NULL, "HTTP/1.1 401 "},
        {"GET /events/x:a HTTP/1.1\r\n", NULL, "HTTP/1.1 404 "},
        {"GET /events/%zz HTTP/1.1\r\n", NULL, "HTTP/1.1 404 "},
        {"DELETE /events/a HTTP/1.1\r\n", NULL, "HTTP/1.1 405 "},
        {"GET /readyz HTTP/1.1\r\n", NULL, "HTTP/1.1 200 "},
        {"POST /api/info HTTP/1.1\r\n", "{}", "HTTP/1.1 401 "},
        {"OPTIONS /events/open:a HTTP/1.1\r\nAccess-Control-Request-Method: GET\r\n", NULL,
         "HTTP/1.1 204 "},
        {"OPTIONS /events/a HTTP/1.1\r\nAccess-Control-Request-Method: GET\r\n"
         "Access-Control-Request-Headers: authorization,last-event-id\r\n",
         NULL, "Access-Control-Allow-Headers: authorization,last-event-id\r\n"},
        {"OPTIONS /events/a HTTP/1.1\r\nAccess-Control-Request-Method: GET\r\n"
         "Access-Control-Request-Headers: ,a,\r\nAccess-Control-Request-Headers: b\r\n",
         NULL, "Access-Control-Allow-Headers: a,b\r\n"},
        {"OPTIONS /readyz HTTP/1.1\r\n", NULL, "HTTP/1.1 200 "},
        {"OPTIONS /health HTTP/1.1\r\n", NULL, "HTTP/1.1 200 "},
        {"OPTIONS /readyz HTTP/1.1\r\nAccess-Control-Request-Method: GET\r\n", NULL,
         "HTTP/1.1 204 "},
        {"DELETE /readyz HTTP/1.1\r\n", NULL, "Allow: GET, HEAD, OPTIONS\r\n"},
    };
    struct fx *f = fx_create();
    f->options.insecure = false;
    f->options.origins[0] = "https://app.example";
    f->options.origin_count = 1;
    for (size_t i = 0; i < 2 * DUN_COUNT(t); i++) {
        struct fx_client *c = fx_client(f);
        char head[300];
        bool allowed = i < DUN_COUNT(t);
        size_t row = i % DUN_COUNT(t);
        snprintf(head, sizeof head, "%sOrigin: https://%s\r\n", t[row].head,
                 allowed ? "app.example" : "evil.example");
        request(c, head, t[row].body, i % 2 == 0);
        const char *got = fx_http(c);
        if (allowed && (strstr(got, allow) == NULL || strstr(got, t[row].want) == NULL))
            fail_msg("row %zu: got %s", row, got);
        if (!allowed) fx_lacks(got, "Access-Control");
        fx_client_destroy(c);
    }
    fx_destroy(f);
}

static void a_chunked_publish_is_taken(void **state)
{
    (void)state;
    static const char all[] =
        "POST /api/publish HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n"
        "\r\nf\r\n{\"channel\":\"a\",\r\n9\r\n\"data\":1}\r\n0\r\n\r\n";
    static const char bad[] =
        "POST /api/publish HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n"
        "\r\nx\r\n";
    struct fx *f = fx_create();
    for (int bytewise = 0; bytewise < 2; bytewise++) {
        struct fx_client *c = fx_client(f);
        if (bytewise) {
            fx_feed_bytewise(c, all, sizeof all - 1);
        } else {
            fx_feed(c, all, sizeof all - 1);
        }
        assert_int_equal(f->submit_count, bytewise + 1);
        assert_string_equal(f->submitted, "a||1");
        struct node_reply r = {.cookie = f->cookies[bytewise], .seq = 7, .epoch = FX_EPOCH};
        hub_replied(&f->hub, &r);
        fx_has(fx_http(c), "\"offset\":7");
        assert_int_equal(c->s.phase, SESSION_OPEN);
        fx_client_destroy(c);
    }
    f->options.api_key = "k"; /* a missing key is reported first, whatever else is wrong */
    struct fx_client *c = fx_client(f);
    fx_feed(c, bad, sizeof bad - 1);
    fx_has(fx_http(c), "HTTP/1.1 401 ");
    fx_client_destroy(c);
    fx_destroy(f);
}

/* ---- event streams ---- */

static void a_stream_begins_with_a_position_and_goes_on(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *c = fx_client(f);
    fx_publish(f, "a/b", "1");
    request(c, "GET /events/a%2Fb HTTP/1.1\r\n", NULL, true);
    const char *t = fx_http(c);
    fx_has(t, "Content-Type: text/event-stream\r\n");
    fx_has(t, "retry: 500\n");
    fx_has(t, "\n\nid: abc:1\nevent: position\ndata: {}\n\n");
    fx_lacks(t, "data: 1");
    fx_publish(f, "a/b", "{\"x\":\n\r1}");
    assert_string_equal(fx_http(c), "id: abc:2\ndata: {\"x\":1}\n\n");
    for (int i = 0; i < 16; i++)
        fx_time(f, 1000);
    assert_string_equal(fx_http(c), ": ping\n\nevent: ping\ndata: {}\n\n");
    fx_client_destroy(c);
    fx_destroy(f);
}

static void a_stream_resumes_after_the_last_event_id(void **state)
{
    (void)state;
    static const struct {
        const char *head, *has, *lacks;
    } t[] = {
        {"GET /events/a HTTP/1.1\r\nLast-Event-ID: abc:3\r\n",
         "id: abc:4\ndata: 4\n\nid: abc:5\ndata: 5\n\n", "data: 3"},
        {"GET /events/a?last_event_id=abc%3A4 HTTP/1.1\r\n", "id: abc:5\ndata: 5\n\n", "data: 4"},
        {"GET /events/a?last_event_id=abc:0 HTTP/1.1\r\nLast-Event-ID: abc:5\r\n",
         "id: abc:5\nevent: position\ndata: {}\n\n", "data: 5"},
        {"GET /events/a HTTP/1.1\r\nLast-Event-ID: abd:3\r\n",
         "id: abc:5\nevent: gap\ndata: "
         "{\"gap\":{\"from\":1,\"to\":5,\"reason\":\"epoch_changed\"}}",
         "data: 4"},
        {"GET /events/a HTTP/1.1\r\nLast-Event-ID: what\r\n", "event: gap\n", "data: 4"},
        {"GET /events/a?last_event_id=%ff HTTP/1.1\r\n", "\"reason\":\"unknown_position\"",
         "data: 4"},
        {"GET /events/a?last_event_id=abc:3% HTTP/1.1\r\n", "event: gap\n", "data: 4"},
        {"GET /events/a?last_event_id= HTTP/1.1\r\n", "event: position\n", "data: 5"},
        {"GET /events/short:a HTTP/1.1\r\nLast-Event-ID: abc:1\r\n",
         "{\"gap\":{\"from\":2,\"to\":5,\"reason\":\"expired\"}}", "data: 3"},
        {"GET /events/short:a HTTP/1.1\r\nLast-Event-ID: abc:2\r\n", "id: abc:3\ndata: 3\n", "gap"},
    };
    struct fx *f = fx_create();
    fx_publish_many(f, "a", 1, 5);
    fx_publish_many(f, "short:a", 1, 5);
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct fx_client *c = fx_client(f);
        request(c, t[i].head, NULL, false);
        if (f->hub.waits.of_sessions > 0) fx_barrier(f, DUN_OK);
        const char *got = fx_http(c);
        if (strstr(got, t[i].has) == NULL || strstr(got, t[i].lacks) != NULL)
            fail_msg("row %zu: got %s", i, got);
        fx_client_destroy(c);
    }
    fx_destroy(f);
}

static void a_stream_that_nobody_reads_ends(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *idle = fx_client(f), *slow = fx_client(f);
    request(idle, "GET /events/a HTTP/1.1\r\n", NULL, false);
    request(slow, "GET /events/a HTTP/1.1\r\n", NULL, false);
    fx_publish(f, "a", "1");
    session_set_blocked(&idle->s, true);
    for (int i = 0; i < 100; i++) {
        session_set_blocked(&slow->s, false); /* it took something, and is full again */
        session_set_blocked(&slow->s, true);
        fx_time(f, 1000);
        assert_int_equal(idle->s.phase, i < 44 ? SESSION_OPEN : SESSION_ABORTED);
    }
    assert_int_equal(slow->s.phase, SESSION_OPEN);
    fx_client_destroy(idle);
    fx_client_destroy(slow);
    fx_destroy(f);
}

/* After a loss the log goes on in a new epoch, with the messages that are left. Who reads them
 * there gets them all, and positions that are good for coming back. */
static void what_is_left_of_an_older_epoch_belongs_to_the_new_one(void **state)
{
    (void)state;
    enum { LEFT = 2 * HUB_PUMP_MAX };
    struct fx *f = fx_create();
    fx_publish_many(f, "a", 1, LEFT);
    fx_set_epoch(f, 0xabd);
    fx_publish(f, "a", "\"new\"");
    struct fx_client *c = fx_client(f);
    request(c, "GET /events/a HTTP/1.1\r\nLast-Event-ID: abd:0\r\n", NULL, false);
    while (hub_pump(&f->hub))
        continue;
    const char *t = fx_http(c);
    fx_has(t, "id: abd:1\ndata: 1\n");
    fx_has(t, "data: \"new\"\n");
    fx_lacks(t, "id: abc:");
    fx_lacks(t, "event: gap");
    fx_client_destroy(c);
    fx_destroy(f);
}

static void a_stream_that_the_log_left_behind_ends_with_a_gap(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *c = fx_client(f);
    request(c, "GET /events/short:a HTTP/1.1\r\n", NULL, false);
    fx_http(c);
    session_set_blocked(&c->s, true);
    fx_publish_many(f, "short:a", 1, 9);
    session_set_blocked(&c->s, false);
    assert_string_equal(fx_http(c), "id: abc:6\nevent: gap\ndata: "
                                    "{\"gap\":{\"from\":1,\"to\":6,\"reason\":\"expired\"}}\n\n");
    assert_int_equal(c->s.phase, SESSION_FINISHING);
    struct fx_client *back = fx_client(f);
    request(back, "GET /events/short:a HTTP/1.1\r\nLast-Event-ID: abc:6\r\n", NULL, false);
    const char *t = fx_http(back);
    fx_has(t, "id: abc:7\ndata: 7\n\nid: abc:8\ndata: 8\n");
    fx_lacks(t, "gap"); /* it was told once */
    fx_client_destroy(back);
    fx_client_destroy(c);
    fx_destroy(f);
}

static void streams_need_a_token_where_it_is_not_insecure(void **state)
{
    (void)state;
    static const struct {
        const char *channel, *claims, *want;
    } t[] = {
        {"open:a", "{\"sub\":\"u\"}", "HTTP/1.1 200 "},
        {"a", "{\"sub\":\"u\"}", "HTTP/1.1 403 "},
        {"a", "{\"sub\":\"u\",\"channel\":\"a\"}", "HTTP/1.1 200 "},
        {"b", "{\"sub\":\"u\",\"channel\":\"a\"}", "HTTP/1.1 403 "},
        {"a", "{\"sub\":\"u\",\"channel\":\"a\",\"client\":\"1\"}", "HTTP/1.1 403 "},
        {"open:a", "{\"sub\":\"u\",\"exp\":1}", "HTTP/1.1 401 "},
    };
    struct fx *f = fx_create();
    struct jwt_key key = {.alg = JWT_HS256, .secret = dun_slice_str("secret")};
    f->options.insecure = false;
    f->options.token_keys[0] = key;
    f->options.token_key_count = 1;
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct fx_client *c = fx_client(f);
        struct dun_buf b = {0};
        dun_buf_printf(&b, "GET /events/%s?token=", t[i].channel);
        jwt_sign(&b, &key, dun_slice_str(t[i].claims));
        dun_buf_str(&b, " HTTP/1.1\r\n");
        dun_buf_byte(&b, 0);
        request(c, (const char *)b.data, NULL, false);
        const char *got = fx_http(c);
        if (strstr(got, t[i].want) == NULL) fail_msg("row %zu: got %s", i, got);
        dun_buf_deinit(&b);
        fx_client_destroy(c);
    }
    fx_destroy(f);
}

static void absurd_positions_resume_nowhere_and_say_so(void **state)
{
    (void)state;
    static const struct {
        const char *id, *want;
    } t[] = {
        {"abc:18446744073709551615", "event: gap"},
        {"abc:18446744073709551616", "event: gap"},
        {"abc:-1", "event: gap"},
        {"abc:1e3", "event: gap"},
        {"abc:", "event: gap"},
        {":", "event: gap"},
        {":1", "event: gap"},
        {"abc:1:2", "event: gap"},
        {"\xff\xfe:1", "event: gap"},
        {"ffffffffffffffffffffffffffffffffffffffffffffffffffffffff:1", "event: gap"},
        {"abc:0", "data: 1"},
    };
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct fx *f = fx_create();
        struct fx_client *c = fx_client(f);
        char head[160];
        fx_publish_many(f, "a", 1, 3);
        snprintf(head, sizeof head, "GET /events/a HTTP/1.1\r\nLast-Event-ID: %s\r\n", t[i].id);
        request(c, head, NULL, false);
        if (f->hub.waits.of_sessions > 0) fx_barrier(f, DUN_OK);
        const char *got = fx_http(c);
        if (strstr(got, t[i].want) == NULL) fail_msg("row %zu: got %s", i, got);
        fx_publish(f, "a", "4"); /* and the stream goes on */
        fx_has(fx_http(c), "id: abc:4\ndata: 4");
        fx_client_destroy(c);
        fx_destroy(f);
    }
}

static void a_request_that_never_ends_is_cut_off(void **state)
{
    (void)state;
    static const char *const t[] = {"", "GET / HTTP/1.1\r\nX: ",
                                    "POST /api/info HTTP/1.1\r\nHost: h\r\n"
                                    "Content-Length: 1000000\r\n\r\n"};
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct fx *f = fx_create();
        struct fx_client *c = fx_client(f);
        fx_feed(c, t[i], strlen(t[i]));
        for (int k = 0; k < 14; k++) {
            fx_feed(c, "a", 1); /* a byte a second */
            fx_time(f, 1000);
        }
        assert_int_equal(c->s.phase, SESSION_ABORTED);
        fx_client_destroy(c);
        assert_int_equal(f->hub.sessions.held_bytes, 0);
        fx_destroy(f);
    }
}

static void a_request_that_comes_too_slowly_gets_408(void **state)
{
    (void)state;
    static const char head[] =
        "POST /api/info HTTP/1.1\r\nHost: h\r\nContent-Length: 1000000\r\n\r\n";
    static const struct {
        const char *text;
        size_t each_s; /* bytes */
        bool told;
    } t[] = {
        {"", 0, false}, /* it may never have wanted anything */
        {"GET / HTTP/1.1\r\nX: ", 1, true},
        {head, 1, true},
        {head, 8000, false},
    };
    char *spaces = dun_malloc(8000);
    memset(spaces, ' ', 8000);
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct fx *f = fx_create();
        struct fx_client *c = fx_client(f);
        fx_feed(c, t[i].text, strlen(t[i].text));
        for (int k = 0; k < 60 && c->s.phase == SESSION_OPEN; k++) {
            fx_feed(c, spaces, t[i].each_s);
            fx_time(f, 1000);
        }
        const char *got = fx_http(c);
        if ((strstr(got, "HTTP/1.1 408 ") != NULL) != t[i].told) fail_msg("row %zu: %s", i, got);
        assert_int_equal(c->s.phase == SESSION_OPEN, t[i].each_s > 1);
        fx_client_destroy(c);
        fx_destroy(f);
    }
    dun_free(spaces);
}

static void a_head_without_end_is_refused_at_the_limit_byte_by_byte(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *c = fx_client(f);
    uint32_t fed = 0;
    fx_feed(c, "GET / HTTP/1.1\r\nX: ", 19);
    while (c->s.phase == SESSION_OPEN && fed < 10000000) {
        fx_feed(c, "a", 1);
        fed++;
    }
    assert_true(fed <= DUN_HTTP_HEADER_MAX);
    fx_has(fx_http(c), "HTTP/1.1 431 ");
    fx_client_destroy(c);
    fx_destroy(f);
}

static void half_read_bodies_are_bounded_and_the_oldest_pay(void **state)
{
    (void)state;
    enum { CLIENTS = 400, BODY = 1000000 };
    static const char head[] =
        "POST /api/info HTTP/1.1\r\nHost: h\r\nContent-Length: 1000000\r\n\r\n";
    static struct fx_client *c[CLIENTS];
    struct fx *f = fx_create();
    uint8_t *spaces = dun_malloc(BODY);
    uint32_t aborted = 0;
    memset(spaces, ' ', BODY);
    for (int i = 0; i < CLIENTS; i++) {
        c[i] = fx_client(f);
        fx_feed(c[i], head, sizeof head - 1);
        fx_feed(c[i], spaces, BODY - 2);
        assert_true(f->hub.sessions.held_bytes <= HUB_HELD_MAX);
        if (i % 50 == 0) fx_time(f, 1000);
        assert_int_equal(c[i]->s.phase, SESSION_OPEN); /* not whoever sends now */
    }
    fx_feed(c[CLIENTS - 1], "{}", 2);
    fx_has(fx_http(c[CLIENTS - 1]), "HTTP/1.1 200 ");
    for (int i = 0; i < CLIENTS; i++) {
        aborted += c[i]->s.phase == SESSION_ABORTED;
        fx_client_destroy(c[i]);
    }
    assert_true(aborted > 0 && aborted < CLIENTS);
    assert_int_equal(f->hub.sessions.held_bytes, 0);
    dun_free(spaces);
    fx_destroy(f);
}

static void a_body_that_does_not_matter_is_not_waited_for(void **state)
{
    (void)state;
    static const struct {
        const char *head, *want;
    } t[] = {
        {"POST /api/info HTTP/1.1\r\n", "HTTP/1.1 401 "},
        {"POST /api/info HTTP/1.1\r\nX-API-Key: guessed\r\n", "HTTP/1.1 401 "},
        {"POST /api/nothing HTTP/1.1\r\nX-API-Key: k\r\n", "HTTP/1.1 404 "},
        {"PUT /api/info HTTP/1.1\r\nX-API-Key: k\r\n", "HTTP/1.1 405 "},
        {"POST /nothing HTTP/1.1\r\n", "HTTP/1.1 405 "},
        {"GET /nothing HTTP/1.1\r\n", "HTTP/1.1 404 "},
        {"GET /events/a HTTP/1.1\r\n", "HTTP/1.1 200 "},
        {"GET /connection/websocket HTTP/1.1\r\n", "HTTP/1.1 400 "},
        {"POST /api/info HTTP/1.1\r\nX-API-Key: k\r\nExpect: 100-continue\r\n",
         "HTTP/1.1 100 Continue\r\n\r\n"},
    };
    struct fx *f = fx_create();
    f->options.api_key = "k";
    for (int bytewise = 0; bytewise < 2; bytewise++) {
        for (size_t i = 0; i < DUN_COUNT(t); i++) {
            struct fx_client *c = fx_client(f);
            struct dun_buf b = {0};
            dun_buf_printf(&b, "%sContent-Length: 1000000\r\n", t[i].head);
            dun_buf_byte(&b, 0);
            request(c, (const char *)b.data, NULL, bytewise);
            const char *got = fx_http(c);
            if (strncmp(got, t[i].want, strlen(t[i].want)) != 0) fail_msg("row %zu: %s", i, got);
            bool waits = i + 1 == DUN_COUNT(t);
            fx_feed(c, "{} {} {}", 8);
            assert_string_equal(fx_http(c), "");
            assert_int_equal(c->s.extra->in.len > 0, waits);
            dun_buf_deinit(&b);
            fx_client_destroy(c);
        }
    }
    fx_destroy(f);
}

static void idle_connections_are_closed(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *c = fx_client(f), *d = fx_client(f);
    fx_feed(c, "GET / HT", 8);
    request(d, "GET /healthz HTTP/1.1\r\n", NULL, false);
    fx_http(d);
    for (int i = 0; i < 12; i++)
        fx_time(f, 1000);
    assert_int_not_equal(c->s.phase, SESSION_OPEN);
    for (int i = 12; i < 15 * 60 + 10; i++) /* longer than common proxies keep theirs */
        fx_time(f, 1000);
    assert_int_equal(d->s.phase, SESSION_OPEN);
    for (int i = 0; i < 60; i++)
        fx_time(f, 1000);
    assert_int_not_equal(d->s.phase, SESSION_OPEN);
    fx_client_destroy(c);
    fx_client_destroy(d);
    fx_destroy(f);
}

static void the_idle_timeout_holds_at_both_ports(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    f->options.idle_s = 100;
    for (int admin = 0; admin < 2; admin++) {
        struct fx_client *c = admin ? fx_admin(f) : fx_client(f);
        request(c, "GET /healthz HTTP/1.1\r\n", NULL, false);
        fx_http(c);
        for (int i = 0; i < 100; i++) {
            assert_int_equal(c->s.phase, SESSION_OPEN);
            fx_time(f, 1000);
        }
        assert_int_not_equal(c->s.phase, SESSION_OPEN);
        fx_client_destroy(c);
    }
    fx_destroy(f);
}

static bool is_proxy(void *ctx, const struct dun_ip *ip)
{
    (void)ctx;
    return ip->at[12] == 10;
}

static void only_a_proxy_may_open_connections_in_advance(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *proxy = fx_client(f), *other = fx_client(f);
    f->options.idle_s = 100;
    f->hub.ops.is_proxy = is_proxy;
    proxy->s.ip = dun_ip_v4((const uint8_t[]){10, 0, 0, 1});
    other->s.ip = dun_ip_v4((const uint8_t[]){192, 0, 2, 1});
    for (int i = 0; i < 100; i++)
        fx_time(f, 1000);
    assert_int_equal(proxy->s.phase, SESSION_OPEN);
    assert_int_not_equal(other->s.phase, SESSION_OPEN);
    for (int i = 0; i < 12; i++)
        fx_time(f, 1000);
    assert_int_not_equal(proxy->s.phase, SESSION_OPEN);
    fx_client_destroy(proxy);
    fx_client_destroy(other);
    fx_destroy(f);
}

static void no_stream_may_be_transformed(void **state)
{
    (void)state;
    static const char *const heads[] = {"GET /events/a HTTP/1.1\r\n",
                                        "GET /connection/uni_sse HTTP/1.1\r\n",
                                        "POST /connection/uni_http_stream HTTP/1.1\r\n"};
    struct fx *f = fx_create();
    for (size_t i = 0; i < DUN_COUNT(heads); i++) {
        struct fx_client *c = fx_client(f);
        request(c, heads[i], NULL, false);
        assert_non_null(strstr(fx_http(c), "Cache-Control: no-cache, no-store, no-transform\r\n"));
        fx_client_destroy(c);
    }
    fx_destroy(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_request_that_comes_too_slowly_gets_408),
        cmocka_unit_test(a_chunked_publish_is_taken),
        cmocka_unit_test(pages_of_allowed_origins_may_read_every_answer),
        cmocka_unit_test(requests_have_their_status),
        cmocka_unit_test(the_admin_listener_serves_pages_and_no_clients),
        cmocka_unit_test(a_head_over_the_limit_is_refused),
        cmocka_unit_test(pipelined_requests_are_answered_in_order),
        cmocka_unit_test(a_stopping_peer_ends_each_connection_with_its_answer),
        cmocka_unit_test(a_broadcast_answers_for_each_channel),
        cmocka_unit_test(the_api_wants_its_key),
        cmocka_unit_test(an_unready_peer_says_so),
        cmocka_unit_test(an_unready_peer_answers_no_api_request),
        cmocka_unit_test(a_publish_is_refused_or_its_outcome_unknown),
        cmocka_unit_test(a_voter_is_forgotten_through_an_unready_peer),
        cmocka_unit_test(origins_are_checked),
        cmocka_unit_test(an_open_peer_serves_pages_of_its_own_host_only),
        cmocka_unit_test(a_stream_begins_with_a_position_and_goes_on),
        cmocka_unit_test(a_stream_resumes_after_the_last_event_id),
        cmocka_unit_test(a_stream_that_nobody_reads_ends),
        cmocka_unit_test(what_is_left_of_an_older_epoch_belongs_to_the_new_one),
        cmocka_unit_test(a_stream_that_the_log_left_behind_ends_with_a_gap),
        cmocka_unit_test(streams_need_a_token_where_it_is_not_insecure),
        cmocka_unit_test(absurd_positions_resume_nowhere_and_say_so),
        cmocka_unit_test(a_request_that_never_ends_is_cut_off),
        cmocka_unit_test(a_head_without_end_is_refused_at_the_limit_byte_by_byte),
        cmocka_unit_test(half_read_bodies_are_bounded_and_the_oldest_pay),
        cmocka_unit_test(a_body_that_does_not_matter_is_not_waited_for),
        cmocka_unit_test(idle_connections_are_closed),
        cmocka_unit_test(the_idle_timeout_holds_at_both_ports),
        cmocka_unit_test(only_a_proxy_may_open_connections_in_advance),
        cmocka_unit_test(no_stream_may_be_transformed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
