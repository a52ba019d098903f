#include "codec_test.h"

#include "transport/codec/ws.h"

static dun_err check(const char *text, struct http_request *q, struct dun_slice *key)
{
    struct http_reader r = {0};
    size_t used;
    dun_err e = http_read(&r, (uint8_t *)(uintptr_t)text, strlen(text), q, &used);
    assert_int_equal(e, DUN_OK);
    return ws_check_request(q, key);
}

static void the_rfc_s_key_gives_its_accept(void **state)
{
    (void)state;
    char out[WS_ACCEPT_LEN + 1];
    ws_accept_key(S("dGhlIHNhbXBsZSBub25jZQ=="), out);
    assert_string_equal(out, "s3pPLMBiTxaQ9kYGzzhZRbK+xOo=");
    ws_make_key((const uint8_t *)"the sample nonce", out);
    assert_string_equal(out, "dGhlIHNhbXBsZSBub25jZQ==");
}

/* The keys are the example messages of FIPS 180; the accept values are from Python's hashlib. */
static void the_sha1_examples_serve_as_keys(void **state)
{
    (void)state;
    static const struct {
        const char *key, *want;
    } t[] = {
        {"", "Kfh9QIsMVZcl6xEPYxPHzW8SZ8w="},
        {"abc", "zwKd5BnoWxQ6GxTxxSmBSHGHX9M="},
        {"abcdbcdecdefdefgefghfghighijhijkijkljklmklmnlmnomnopnopq",
         "5TDxQBt8sB21y45BB5IRA1LO1yc="},
    };
    static uint8_t million[1000000];
    char out[WS_ACCEPT_LEN + 1];
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        ws_accept_key(S(t[i].key), out);
        assert_string_equal(out, t[i].want);
    }
    memset(million, 'a', sizeof million);
    ws_accept_key(dun_slice(million, sizeof million), out);
    assert_string_equal(out, "xyGSboaqW2r/msKuEQ3u70t2YOc=");
}

#define TOP "GET /w HTTP/1.1\r\nHost: h\r\n"
#define UP "Upgrade: WebSocket\r\nConnection: keep-alive, Upgrade\r\n"
#define V13 "Sec-WebSocket-Version: 13\r\n"
#define KEY "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n"

static void handshakes_are_judged(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        dun_err want;
    } t[] = {
        {TOP UP V13 KEY "\r\n", DUN_OK},
        {TOP "\r\n", DUN_E_UNKNOWN},
        {TOP "Upgrade: h2c\r\nConnection: upgrade\r\n\r\n", DUN_E_UNKNOWN},
        {TOP "Upgrade: websocket\r\n" V13 KEY "\r\n", DUN_E_MALFORMED},
        {TOP UP KEY "\r\n", DUN_E_MALFORMED},
        {TOP UP "Sec-WebSocket-Version: 8\r\n" KEY "\r\n", DUN_E_STALE},
        {TOP UP V13 "\r\n", DUN_E_MALFORMED},
        {TOP UP V13 KEY KEY "\r\n", DUN_E_MALFORMED},
        {TOP UP V13 "Sec-WebSocket-Key: short\r\n\r\n", DUN_E_MALFORMED},
        {TOP UP V13 "Sec-WebSocket-Key: !!!!IHNhbXBsZSBub25jZQ==\r\n\r\n", DUN_E_MALFORMED},
        {TOP UP V13 KEY "Content-Length: 1\r\n\r\nx", DUN_E_MALFORMED},
        {"POST /w HTTP/1.1\r\nHost: h\r\n" UP V13 KEY "\r\n", DUN_E_MALFORMED},
    };
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct http_request q;
        struct dun_slice key;
        ROW(i, check(t[i].text, &q, &key) == t[i].want);
    }
}

static void offers_are_found_and_an_empty_header_offers_none(void **state)
{
    (void)state;
    struct http_request q;
    struct dun_slice key;
    assert_int_equal(check(TOP UP V13 KEY "Sec-WebSocket-Protocol:\r\n\r\n", &q, &key), DUN_OK);
    assert_false(ws_offers(&q, "centrifuge-json"));
    assert_false(ws_offers(&q, ""));
    assert_int_equal(
        check(TOP UP V13 KEY "Sec-WebSocket-Protocol: a, centrifuge-json\r\n\r\n", &q, &key),
        DUN_OK);
    assert_true(ws_offers(&q, "centrifuge-json"));
    assert_false(ws_offers(&q, "centrifuge"));
}

static void compression_is_agreed_to_as_it_is_offered(void **state)
{
    (void)state;
    static const struct {
        const char *offer;
        enum { NO, YES, WITH_WINDOW } answer;
    } t[] = {
        {"permessage-deflate", YES},
        {"permessage-deflate; client_max_window_bits", YES},
        {"Permessage-Deflate ;server_no_context_takeover; client_max_window_bits=10", YES},
        {"permessage-deflate; server_max_window_bits=10", NO},
        {"permessage-deflate; server_max_window_bits=10, permessage-deflate", YES},
        {"permessage-deflate; server_max_window_bits=15", WITH_WINDOW},
        {"permessage-deflate; server_max_window_bits=12; client_max_window_bits=12", WITH_WINDOW},
        {"permessage-deflate; server_max_window_bits", NO},
        {"permessage-deflate; server_max_window_bits=\"15\"", WITH_WINDOW},
        {"permessage-deflate; server_max_window_bits=15; server_max_window_bits=15", NO},
        {"permessage-deflate; client_max_window_bits=7", NO},
        {"permessage-deflate; client_max_window_bits=16", NO},
        {"permessage-deflate; client_max_window_bits=010", NO},
        {"permessage-deflate; client_max_window_bits=", NO},
        {"permessage-deflate; client_no_context_takeover=1", NO},
        {"permessage-deflate; server_no_context_takeover; server_no_context_takeover", NO},
        {"permessage-deflate; unknown", NO},
        {"permessage-deflate; unknown, permessage-deflate", YES},
        {"x-webkit-deflate-frame", NO},
        {"permessage-deflate2", NO},
        {" , ;", NO},
        {"", NO}};
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct http_request q = {.headers = {.count = 1}};
        q.headers.at[0] = (struct http_header){S("Sec-WebSocket-Extensions"), S(t[i].offer)};
        const char *answer = ws_answer_deflate(&q);
        ROW(i, (answer != NULL) == (t[i].answer != NO));
        ROW(i, answer == NULL || (strstr(answer, "; server_max_window_bits=12") != NULL) ==
                                     (t[i].answer == WITH_WINDOW));
    }
}

static void both_ends_agree(void **state)
{
    (void)state;
    struct dun_buf b = {0};
    struct http_request q;
    struct http_response res;
    struct http_reader r = {0};
    struct dun_slice key;
    size_t used;
    char mine[WS_KEY_LEN + 1];
    ws_make_key((const uint8_t *)"0123456789abcdef", mine);
    ws_write_request(&b, S("h:1"), S("/c?x"), mine, "centrifuge-json", "Origin: o\r\n");
    assert_int_equal(http_read(&r, b.data, b.len, &q, &used), DUN_OK);
    assert_int_equal(ws_check_request(&q, &key), DUN_OK);
    assert_true(ws_offers(&q, "centrifuge-json"));
    struct dun_buf answer = {0};
    ws_write_accept(&answer, key, "centrifuge-json", NULL);
    assert_int_equal(http_read_response(&r, answer.data, answer.len, &res, &used), DUN_OK);
    assert_int_equal(used, answer.len);
    assert_int_equal(ws_check_response(&res, mine), DUN_OK);
    ws_make_key((const uint8_t *)"another 16 bytes", mine);
    assert_int_equal(ws_check_response(&res, mine), DUN_E_MALFORMED);
    res.status = 403;
    assert_int_equal(ws_check_response(&res, mine), DUN_E_DENIED);
    dun_buf_deinit(&answer);
    dun_buf_deinit(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_rfc_s_key_gives_its_accept),
        cmocka_unit_test(the_sha1_examples_serve_as_keys),
        cmocka_unit_test(handshakes_are_judged),
        cmocka_unit_test(offers_are_found_and_an_empty_header_offers_none),
        cmocka_unit_test(compression_is_agreed_to_as_it_is_offered),
        cmocka_unit_test(both_ends_agree),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
