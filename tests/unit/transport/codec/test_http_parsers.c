/* Heads that llhttp and http_parser read differently. These tests must pass with both libraries:
 * Debian 12 has http_parser, and tests/platform/debian13 builds with llhttp. */
#include "codec_test.h"

#include "transport/codec/http.h"

#define HOST "\r\nHost: h\r\n"

/* Returns the status with which the request is refused, or 0. */
static int refusal(const char *text)
{
    struct http_reader r = {0};
    struct http_request q;
    size_t used;
    uint8_t *copy = exact(S(text));
    dun_err e = http_read(&r, copy, strlen(text), &q, &used);
    assert_int_not_equal(e, DUN_E_MORE);
    if (e == DUN_OK) {
        ASSERT_SLICE(q.path, "/a");
        assert_int_equal(used, strlen(text));
    }
    free(copy);
    return r.status;
}

/* Returns the response's status, or 0 if it is malformed. */
static int status_of(const char *text)
{
    struct http_reader r = {0};
    struct http_response res;
    size_t used;
    uint8_t *copy = exact(S(text));
    dun_err e = http_read_response(&r, copy, strlen(text), &res, &used);
    free(copy);
    if (e == DUN_E_MALFORMED) return 0;
    assert_int_equal(e, DUN_OK);
    assert_int_equal(used, strlen(text));
    return res.status;
}

static void requests_have_one_result(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        int status;
    } t[] = {
        {"GET /a Http/1.1" HOST "\r\n", 0},
        {"GET  /a  HTPP\\1.0\r\n\r\n", 0},
        {"GET /a HTTP/1.1" HOST "Connection: upgrade\r\nUpgrade: h2c\r\n\r\n", 0},
        {"GET /a http/1.1" HOST "\r\n", 400},
        {"GET /a RTSP/1.0\r\n\r\n", 400},
        {"FOO /a RTSP/1.0\r\n\r\n", 400},
        {"GET HTTP/1.1\r\n\r\n", 400},
        {"QUERY /a HTTP/1.1" HOST "\r\n", 501},
        {"PLAY /a HTTP/1.1" HOST "\r\n", 501},
        {"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", 501},
    };
    for (size_t i = 0; i < DUN_COUNT(t); i++)
        ROW(i, refusal(t[i].text) == t[i].status);
}

static void responses_have_one_result(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        int status;
    } t[] = {
        {"Http/1.1 200 OK\r\n\r\n", 200}, {"HTTP/1.1   200 OK\r\n\r\n", 200},
        {"HTTP/1.0 00404\r\n\r\n", 404},  {"HTTP/1.1 101\r\n\r\n", 101},
        {"HTTP/1.1 0 200\r\n\r\n", 0},    {"HTTP/1.1 000\r\n\r\n", 0},
        {"HTTP/1.1 \r\n\r\n", 0},         {"HTTP/1.1\r\n\r\n", 0},
    };
    for (size_t i = 0; i < DUN_COUNT(t); i++)
        ROW(i, status_of(t[i].text) == t[i].status);
}

static void the_other_differences_harm_no_client(void **state)
{
    (void)state;
    static const struct {
        int (*read)(const char *text);
        const char *text;
        int http_parser, llhttp;
    } t[] = {
        /* http_parser takes a longer name for Transfer-Encoding. */
        {refusal, "GET /a HTTP/1.1" HOST "Transfer-Encodings: a\r\n\r\n", 400, 0},
        {status_of, "HTTP/1.1 200\r\nContent-Length: 5\r\nTransfer-Encodings: a\r\n\r\n", 0, 200},
        /* Both refuse these, but for different reasons. */
        {refusal, "GET /\x80\r\n\r\n", 505, 400},
        {refusal, "GET /a Hxxx/1.10\r\n\r\n", 505, 400},
        {refusal, "GET /a RTSP/\r\n\r\n", 400, 505},
        {refusal, "GET http://\r\n\r\n", 400, 505},
        {refusal, "CONNECT /\x80 HTTP/1.1" HOST "\r\n", 405, 400},
        {refusal, "POST /a HTTP/1.1" HOST "Transfer-Encoding:\r\n\r\n", 400, 501},
        /* These are not HTTP: Icecast's protocol misspelt, and a line break within "HTTP/". */
        {refusal, "SOURCE /a IXE/1.0\r\n\r\n", 0, 400},
        {refusal, "GET /a HT\r\n/1.0\r\n\r\n", 0, 400},
        {status_of, "HT\r\n/1.1 200\r\n\r\n", 200, 0},
    };
    bool llhttp = t[0].read(t[0].text) == t[0].llhttp;
    for (size_t i = 0; i < DUN_COUNT(t); i++)
        ROW(i, t[i].read(t[i].text) == (llhttp ? t[i].llhttp : t[i].http_parser));
}

/* llhttp has only names such as NOT_FOUND. */
static void reasons_are_phrases(void **state)
{
    (void)state;
    assert_string_equal(http_reason(404), "Not Found");
    assert_string_equal(http_reason(413), "Payload Too Large");
    assert_string_equal(http_reason(416), "Range Not Satisfiable");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(requests_have_one_result),
        cmocka_unit_test(responses_have_one_result),
        cmocka_unit_test(the_other_differences_harm_no_client),
        cmocka_unit_test(reasons_are_phrases),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
