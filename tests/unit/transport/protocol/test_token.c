/* tests/unit/transport/protocol/test_token.c: who may connect and subscribe with a token,
 * and until when. */
#include "../hub_fixture.h"
#include "transport/hub/access/rights.h"

/* A command up to its token, and the claims of that. */
static void say_signed(struct fx_client *c, const char *command, const char *claims)
{
    struct jwt_key key = {.alg = JWT_HS256, .secret = dun_slice_str("secret")};
    struct dun_buf b = {0};
    dun_buf_str(&b, command);
    dun_buf_str(&b, "\"token\":\"");
    jwt_sign(&b, &key, dun_slice_str(claims));
    dun_buf_str(&b, "\"}}");
    dun_buf_byte(&b, 0);
    fx_say(c, (const char *)b.data);
    dun_buf_deinit(&b);
}

static struct fx_client *with_token(struct fx *f, const char *claims)
{
    struct fx_client *c = fx_ws(f, false);
    say_signed(c, "{\"id\":1,\"connect\":{", claims);
    return c;
}

static long ttl_of(struct fx_client *c)
{
    const char *text = fx_text(c);
    fx_has(text, "\"ttl\":");
    return strtol(strstr(text, "\"ttl\":") + strlen("\"ttl\":"), NULL, 10);
}

static void tokens_decide_who_connects(void **state)
{
    (void)state;
    static const struct {
        const char *claims, *want;
    } t[] = {
        {"{\"sub\":\"u\"}", "\"connect\":{\"client\""},
        {"{\"sub\":\"u\",\"info\":\"cut \\ud83d\"}", "\"connect\":{\"client\""},
        {"{\"sub\":\"u\",\"exp\":1700000009}", "\"ttl\":9,"},
        {"{\"sub\":\"u\",\"exp\":1600000000}", "\"code\":109"},
        {"{\"sub\":\"u\",\"exp\":9999999999}", "\"ttl\":31536000"},
        {"{\"sub\":null}", "\"connect\":{\"client\""},
        {"{\"sub\":7}", "close 3500 invalid token"},
        {"{\"sub\":\"u\",\"channel\":\"a\"}", "close 3500 invalid token"},
    };
    struct fx *f = fx_create();
    f->options.insecure = false;
    f->options.token_keys[0] =
        (struct jwt_key){.alg = JWT_HS256, .secret = dun_slice_str("secret")};
    f->options.token_key_count = 1;
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct fx_client *c = with_token(f, t[i].claims);
        const char *got = fx_text(c);
        if (strstr(got, t[i].want) == NULL) fail_msg("row %zu: got %s", i, got);
        fx_client_destroy(c);
    }
    struct fx_client *c = fx_ws(f, false);
    fx_say(c, "{\"id\":1,\"connect\":{}}");
    fx_has(fx_text(c), "close 3501");
    fx_client_destroy(c);
    fx_destroy(f);
}

static struct fx *with_key(void)
{
    struct fx *f = fx_create();
    f->options.insecure = false;
    f->options.token_keys[0] =
        (struct jwt_key){.alg = JWT_HS256, .secret = dun_slice_str("secret")};
    f->options.token_key_count = 1;
    return f;
}

/* Seconds until @wanted comes, with all pings answered; @max if it does not. */
static int seconds_until(struct fx_client *c, const char *wanted, int max)
{
    for (int i = 1; i < max; i++) {
        fx_time(c->f, 1000);
        const char *got = fx_text(c);
        if (strstr(got, wanted) != NULL) return i;
        if (strstr(got, "{}") != NULL) fx_say(c, "{}");
    }
    return max;
}

static void a_token_ends_at_its_time_however_rare_the_pings(void **state)
{
    (void)state;
    struct fx *f = with_key();
    f->options.ping_s = 3600;
    struct fx_client *c = with_token(f, "{\"sub\":\"u\",\"exp\":1700000060}");
    assert_in_range(ttl_of(c), 54, 60);
    assert_in_range(seconds_until(c, "close 3005", 200), 85, 88); /* with the grace */
    fx_client_destroy(c);
    fx_destroy(f);
}

static void an_insecure_peer_keeps_a_client_whose_token_ends(void **state)
{
    (void)state;
    struct fx *f = with_key();
    f->options.insecure = true;
    struct fx_client *c = with_token(f, "{\"sub\":\"u\",\"exp\":1700000060}");
    assert_in_range(seconds_until(c, "close 3005", 200), 200, 201);
    fx_client_destroy(c);
    fx_destroy(f);
}

static void an_api_refresh_moves_the_expiry_only_if_it_names_one(void **state)
{
    (void)state;
    static const struct {
        const char *terms;
        int end_s;
    } t[] = {{"{}", 86},
             {"{\"info\":1}", 86},
             {"{\"expire_at\":1700000100}", 126},
             {"{\"expire_at\":0}", 200}};
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct fx *f = with_key();
        struct fx_client *c = with_token(f, "{\"sub\":\"u\",\"exp\":1700000060}");
        assert_true(c->s.proto->refresh(&c->s, dun_slice_str(t[i].terms)));
        assert_in_range(seconds_until(c, "close 3005", 200), t[i].end_s - 1, t[i].end_s + 2);
        fx_client_destroy(c);
        fx_destroy(f);
    }
}

static void an_api_refresh_does_not_extend_the_channel_of_a_stream(void **state)
{
    (void)state;
    struct fx *f = with_key();
    struct fx_client *c = fx_client(f);
    struct dun_buf b = {0};
    dun_buf_str(&b, "GET /events/a?token=");
    jwt_sign(&b, &f->options.token_keys[0],
             dun_slice_str("{\"sub\":\"u\",\"subs\":{\"a\":{\"expire_at\":1700000060}}}"));
    dun_buf_str(&b, " HTTP/1.1\r\nHost: h\r\n\r\n");
    fx_feed(c, b.data, b.len);
    fx_has(fx_http(c), "HTTP/1.1 200");
    assert_true(c->s.proto->refresh(&c->s, dun_slice_str("{\"expire_at\":1800000000}")));
    int seconds = 0;
    for (; seconds < 200 && strstr(fx_http(c), "connection expired") == NULL; seconds++)
        fx_time(f, 1000);
    assert_in_range(seconds, 85, 88);
    dun_buf_deinit(&b);
    fx_client_destroy(c);
    fx_destroy(f);
}

static void subscribe_with_token(struct fx_client *c, const char *claims)
{
    say_signed(c, "{\"id\":2,\"subscribe\":{\"channel\":\"a\",", claims);
    fx_has(fx_text(c), "\"subscribe\":{");
}

static void a_subscription_ends_at_its_time_and_the_connection_stays(void **state)
{
    (void)state;
    struct fx *f = with_key();
    f->options.ping_s = 3600;
    struct fx_client *c = with_token(f, "{\"sub\":\"u\"}");
    subscribe_with_token(c, "{\"sub\":\"u\",\"channel\":\"a\",\"exp\":1700000060}");
    assert_in_range(seconds_until(c, "\"unsubscribe\":{\"code\":2501", 200), 85, 88);
    assert_int_equal(c->s.phase, SESSION_OPEN);
    fx_client_destroy(c);
    fx_destroy(f);
}

static void a_token_for_the_far_future_does_not_expire(void **state)
{
    (void)state;
    static const char *const exp[] = {"4294967271", "4294967295",   "4294967296",
                                      "9999999999", "253402300799", "999999999999"};
    struct fx *f = with_key();
    for (size_t i = 0; i < DUN_COUNT(exp); i++) {
        char claims[96];
        snprintf(claims, sizeof claims, "{\"sub\":\"u\",\"exp\":%s}", exp[i]);
        struct fx_client *c = with_token(f, claims);
        fx_text(c);
        snprintf(claims, sizeof claims, "{\"sub\":\"u\",\"channel\":\"a\",\"exp\":%s}", exp[i]);
        subscribe_with_token(c, claims);
        assert_int_equal(seconds_until(c, "unsubscribe", 60), 60);
        assert_int_equal(c->s.phase, SESSION_OPEN);
        fx_client_destroy(c);
    }
    fx_destroy(f);
}

static void others_see_what_the_latest_tokens_say(void **state)
{
    (void)state;
    static const char publish[] = "{\"id\":9,\"publish\":{\"channel\":\"open:a\",\"data\":1}}";
    enum { LONG = 5000 };
    struct fx *f = with_key();
    struct fx_client *c = with_token(f, "{\"sub\":\"u\",\"info\":{\"n\":1}}");
    say_signed(c, "{\"id\":2,\"subscribe\":{\"channel\":\"open:a\",",
               "{\"sub\":\"u\",\"channel\":\"open:a\",\"info\":{\"c\":1}}");
    fx_say(c, publish);
    fx_has(f->submitted_info, "\"conn_info\":{\"n\":1},\"chan_info\":{\"c\":1}}");

    say_signed(c, "{\"id\":3,\"refresh\":{", "{\"sub\":\"u\",\"info\":{\"n\":2}}");
    say_signed(c, "{\"id\":4,\"sub_refresh\":{\"channel\":\"open:a\",",
               "{\"sub\":\"u\",\"channel\":\"open:a\",\"info\":{\"c\":2}}");
    fx_say(c, publish);
    fx_has(f->submitted_info, "\"conn_info\":{\"n\":2},\"chan_info\":{\"c\":2}}");

    char *claims = dun_malloc(LONG + 64);
    snprintf(claims, LONG + 64, "{\"sub\":\"u\",\"info\":\"%0*d\"}", LONG, 7);
    say_signed(c, "{\"id\":5,\"refresh\":{", claims);
    fx_text(c);
    fx_say(c, publish);
    fx_has(fx_text(c), "too long to publish with"); /* all else goes on */
    assert_int_equal(f->submit_count, 2);
    dun_free(claims);
    fx_client_destroy(c);
    fx_destroy(f);
}

static void permissions_follow_the_namespace(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    f->options.insecure = false;
    f->options.token_keys[0] =
        (struct jwt_key){.alg = JWT_HS256, .secret = dun_slice_str("secret")};
    f->options.token_key_count = 1;
    struct fx_client *c = with_token(f, "{\"sub\":\"u\",\"exp\":1700000060}");
    fx_text(c);
    fx_say(c, "{\"id\":2,\"publish\":{\"channel\":\"open:a\",\"data\":1}}");
    fx_has(fx_text(c), "\"code\":103"); /* not yet a subscriber */
    fx_say(c, "{\"id\":3,\"subscribe\":{\"channel\":\"open:a\"}}");
    fx_has(fx_text(c), "{\"id\":3,\"subscribe\":{");
    fx_say(c, "{\"id\":4,\"publish\":{\"channel\":\"open:a\",\"data\":1}}");
    assert_int_equal(f->submit_count, 1);
    fx_say(c, "{\"id\":5,\"subscribe\":{\"channel\":\"a\"}}");
    fx_has(fx_text(c), "{\"id\":5,\"error\":{\"code\":103");
    fx_say(c, "{\"id\":6,\"subscribe\":{\"channel\":\"open:a#7\"}}");
    fx_has(fx_text(c), "{\"id\":6,\"error\":{\"code\":103");
    hub_fail_pending(&f->hub, DUN_E_TIMEOUT);
    fx_text(c);
    for (int i = 0; i < 120; i++) { /* expires after 60 s and the grace */
        fx_time(f, 1000);
        if (strstr(fx_text(c), "{}") != NULL) fx_say(c, "{}");
        if (c->s.phase != SESSION_OPEN) break;
    }
    assert_int_not_equal(c->s.phase, SESSION_OPEN);
    fx_client_destroy(c);
    fx_destroy(f);
}

/* Rows: the namespace's options, the client, and its rights to publish, history and presence. */
static void without_the_right_to_subscribe_nothing_else_is_allowed(void **state)
{
    (void)state;
    static const struct {
        bool client, subscriber, anonymous;
        const char *user, *channel;
        bool subscribed, may;
    } t[] = {
        {true, false, false, "u", "a", false, true},
        {true, false, false, "", "a", false, false},
        {true, false, true, "", "a", false, true},
        {false, true, false, "u", "a", false, false},
        {false, true, false, "u", "a", true, true},
        {false, true, false, "", "a", true, false}, /* it came in with a token for the channel */
        {false, true, true, "", "a", true, true},
        {true, false, true, "u", "$a", false, false},
        {true, false, true, "u", "$a", true, true},
        {true, false, true, "u", "a#v", false, false},
        {true, false, true, "u", "a#u", true, true},
    };
    static const enum rights_right rights[] = {RIGHTS_PUBLISH, RIGHTS_HISTORY, RIGHTS_PRESENCE};
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        const struct hub_namespace ns = {.allow_publish_for_client = t[i].client,
                                         .allow_publish_for_subscriber = t[i].subscriber,
                                         .allow_publish_for_anonymous = t[i].anonymous,
                                         .allow_history_for_client = t[i].client,
                                         .allow_history_for_subscriber = t[i].subscriber,
                                         .allow_history_for_anonymous = t[i].anonymous,
                                         .allow_presence_for_client = t[i].client,
                                         .allow_presence_for_subscriber = t[i].subscriber,
                                         .allow_presence_for_anonymous = t[i].anonymous};
        const struct rights_user u = {.user = dun_slice_str(t[i].user)};
        for (size_t r = 0; r < DUN_COUNT(rights); r++)
            if (rights_may(&u, rights[r], &ns, dun_slice_str(t[i].channel), t[i].subscribed) !=
                t[i].may)
                fail_msg("row %zu, right %zu", i, r);
    }
}

static bool may_come(void *answer, struct dun_slice token, uint64_t set_version)
{
    (void)token;
    assert_int_equal(set_version, 7);
    return *(bool *)answer;
}

static void only_a_token_that_needs_a_public_key_waits_for_one(void **state)
{
    (void)state;
    static const struct {
        const char *header;
        bool may_come;
        const char *want;
    } t[] = {{"eyJhbGciOiJSUzI1NiJ9", true, "\"temporary\":true"}, /* RS256 */
             {"eyJhbGciOiJSUzI1NiJ9", false, "close 3500"},
             {"eyJhbGciOiJIUzI1NiJ9", true, "close 3500"}, /* HS256 */
             {"eyJhbGciOiJub25lIn0", true, "close 3500"}}; /* none */
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        char command[128];
        bool answer = t[i].may_come;
        struct fx *f = with_key();
        f->options.token_ops =
            (struct hub_token_ops){.key_may_come = may_come, .ctx = &answer, .set_version = 7};
        struct fx_client *c = fx_ws(f, false);
        snprintf(command, sizeof command, "{\"id\":1,\"connect\":{\"token\":\"%s.e30.AAAA\"}}",
                 t[i].header);
        fx_say(c, command);
        fx_has(fx_text(c), t[i].want);
        fx_client_destroy(c);
        fx_destroy(f);
    }
}

static bool count_waiting(void *count, struct dun_slice token, uint64_t set_version)
{
    (void)token;
    (void)set_version;
    ++*(int *)count;
    return true;
}

static void few_tokens_of_a_client_wait_for_a_key_in_a_second(void **state)
{
    (void)state;
    int checked = 0;
    struct fx *f = with_key();
    f->options.token_ops = (struct hub_token_ops){.key_may_come = count_waiting, .ctx = &checked};
    struct fx_client *c = with_token(f, "{\"sub\":\"u\"}");
    for (int i = 0; i < 50; i++) {
        fx_say(c, "{\"id\":2,\"subscribe\":{\"channel\":\"a\","
                  "\"token\":\"eyJhbGciOiJSUzI1NiJ9.e30.AAAA\"}}");
        fx_has(fx_text(c), "\"temporary\":true");
    }
    assert_in_range(checked, 1, 8);
    fx_time(f, 1000);
    subscribe_with_token(c, "{\"sub\":\"u\",\"channel\":\"a\"}");
    fx_client_destroy(c);
    fx_destroy(f);
}

static void a_stream_without_a_token_does_not_get_round_the_backend(void **state)
{
    (void)state;
    static const char get[] = "GET /events/a HTTP/1.1\r\nHost: h\r\n\r\n";
    for (int decides = 0; decides < 2; decides++) {
        struct fx *f = with_key();
        f->options.anonymous_without_token = true;
        f->options.backend.urls[BACKEND_CONNECT] = decides ? "http://app/connect" : NULL;
        struct fx_client *c = fx_client(f);
        fx_feed(c, get, sizeof get - 1);
        fx_has(fx_http(c), decides ? "HTTP/1.1 401" : "HTTP/1.1 403"); /* 403: only the channel */
        fx_client_destroy(c);
        fx_destroy(f);
    }
}

static void a_refresh_that_is_not_valid_yet_keeps_the_connection(void **state)
{
    (void)state;
    struct fx *f = with_key();
    f->options.token_leeway_s = 5;
    struct fx_client *c = with_token(f, "{\"sub\":\"u\",\"nbf\":1700000002,\"exp\":1700000060}");
    assert_in_range(ttl_of(c), 54, 60);
    say_signed(c, "{\"id\":2,\"refresh\":{", "{\"sub\":\"u\",\"nbf\":1700000009}");
    fx_has(fx_text(c), "\"temporary\":true");
    fx_time(f, 4000);
    say_signed(c, "{\"id\":3,\"refresh\":{", "{\"sub\":\"u\",\"nbf\":1700000009}");
    fx_has(fx_text(c), "{\"id\":3,\"refresh\":{");
    fx_client_destroy(c);
    fx_destroy(f);
}

static void only_subs_with_an_entry_replace_the_channels_of_a_token(void **state)
{
    (void)state;
    static const struct {
        const char *claims;
        bool granted;
    } t[] = {{"{\"channels\":[\"$a\"],\"subs\":{ }}", true},
             {"{\"channels\":[\"$a\"],\"subs\":{\"$b\":{}}}", false}};
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct fx *f = with_key();
        struct fx_client *ws = with_token(f, t[i].claims), *stream = fx_client(f);
        struct dun_buf get = {0};
        assert_int_equal(strstr(fx_text(ws), "\"$a\"") != NULL, t[i].granted);
        dun_buf_str(&get, "GET /events/$a?token=");
        jwt_sign(&get, &f->options.token_keys[0], dun_slice_str(t[i].claims));
        dun_buf_str(&get, " HTTP/1.1\r\nHost: h\r\n\r\n");
        fx_feed(stream, get.data, get.len);
        fx_has(fx_http(stream), t[i].granted ? "HTTP/1.1 200" : "HTTP/1.1 403");
        dun_buf_deinit(&get);
        fx_client_destroy(stream);
        fx_client_destroy(ws);
        fx_destroy(f);
    }
}

static void tokens_with_one_expiry_come_due_at_different_times(void **state)
{
    (void)state;
    static const char subscribe[] = "{\"id\":2,\"subscribe\":{\"channel\":\"a\",",
                      sub_refresh[] = "{\"id\":3,\"sub_refresh\":{\"channel\":\"a\",",
                      refresh[] = "{\"id\":4,\"refresh\":{";
    static const struct {
        const char *command, *claims;
        long ttl_min, ttl_max;
    } t[] = {{"{\"id\":1,\"connect\":{", "{\"exp\":1700001000}", 900, 1000},
             {refresh, "{\"exp\":1700086400}", 85800, 86400},
             {refresh, "{\"exp\":1700086400}", 86400, 86400}, /* no later end, so no loop */
             {subscribe, "{\"channel\":\"a\",\"exp\":1700001000}", 900, 1000},
             {sub_refresh, "{\"channel\":\"a\",\"exp\":1700002000}", 1800, 2000},
             {sub_refresh, "{\"channel\":\"a\",\"exp\":1700002000}", 2000, 2000}};
    enum { CLIENTS = 40 };
    struct fx *f = with_key();
    int early[DUN_COUNT(t)] = {0};
    for (int n = 0; n < CLIENTS; n++) {
        struct fx_client *c = fx_ws(f, false);
        for (size_t i = 0; i < DUN_COUNT(t); i++) {
            say_signed(c, t[i].command, t[i].claims);
            long ttl = ttl_of(c);
            assert_in_range(ttl, t[i].ttl_min, t[i].ttl_max);
            early[i] += ttl < (t[i].ttl_min + t[i].ttl_max) / 2;
        }
        fx_client_destroy(c);
    }
    for (size_t i = 0; i < DUN_COUNT(t); i++)
        if (t[i].ttl_min < t[i].ttl_max) assert_in_range(early[i], CLIENTS / 5, CLIENTS * 4 / 5);
    fx_destroy(f);
}

static void *keep_request(void *ctx, enum backend_kind kind, struct dun_slice headers,
                          struct dun_slice body, struct backend_request *r)
{
    (void)kind, (void)headers, (void)body;
    *(struct backend_request **)ctx = r;
    return r;
}

static void the_refresh_backend_is_asked_early_but_cannot_shorten_a_grant(void **state)
{
    (void)state;
    static const char *const replies[] = {"{\"result\":{\"expired\":true}}",
                                          "{\"result\":{\"expire_at\":1700001000}}"};
    struct backend_request *asked = NULL;
    int first_s[2] = {0};
    for (size_t i = 0; i < DUN_COUNT(replies); i++) {
        struct fx *f = with_key();
        dun_prng_seed(&f->hub.prng, i);
        f->options.ping_s = 3600;
        f->options.backend.urls[BACKEND_REFRESH] = "http://app/refresh";
        f->options.backend.refresh_tokens = BACKEND_TOKENS_ALWAYS;
        f->hub.ops.backend = (struct hub_backend){.ctx = &asked, .post = keep_request};
        struct fx_client *c = with_token(f, "{\"exp\":1700001000}");
        int count = 0;
        for (int s = 1; s <= 1000; s++) {
            fx_lacks(fx_text(c), "close");
            fx_time(f, 1000);
            if (asked == NULL) continue;
            if (count++ == 0) first_s[i] = s;
            assert_null(backend_answered(asked, DUN_OK, dun_slice_str(replies[i])));
            asked = NULL;
        }
        assert_in_range(first_s[i], 900, 999);
        assert_int_equal(count, 2);
        fx_has(fx_text(c), "close 3005");
        fx_client_destroy(c);
        fx_destroy(f);
    }
    assert_int_not_equal(first_s[0], first_s[1]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(tokens_decide_who_connects),
        cmocka_unit_test(tokens_with_one_expiry_come_due_at_different_times),
        cmocka_unit_test(the_refresh_backend_is_asked_early_but_cannot_shorten_a_grant),
        cmocka_unit_test(only_subs_with_an_entry_replace_the_channels_of_a_token),
        cmocka_unit_test(only_a_token_that_needs_a_public_key_waits_for_one),
        cmocka_unit_test(few_tokens_of_a_client_wait_for_a_key_in_a_second),
        cmocka_unit_test(a_stream_without_a_token_does_not_get_round_the_backend),
        cmocka_unit_test(a_refresh_that_is_not_valid_yet_keeps_the_connection),
        cmocka_unit_test(a_token_ends_at_its_time_however_rare_the_pings),
        cmocka_unit_test(an_insecure_peer_keeps_a_client_whose_token_ends),
        cmocka_unit_test(an_api_refresh_moves_the_expiry_only_if_it_names_one),
        cmocka_unit_test(an_api_refresh_does_not_extend_the_channel_of_a_stream),
        cmocka_unit_test(a_subscription_ends_at_its_time_and_the_connection_stays),
        cmocka_unit_test(a_token_for_the_far_future_does_not_expire),
        cmocka_unit_test(others_see_what_the_latest_tokens_say),
        cmocka_unit_test(permissions_follow_the_namespace),
        cmocka_unit_test(without_the_right_to_subscribe_nothing_else_is_allowed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
