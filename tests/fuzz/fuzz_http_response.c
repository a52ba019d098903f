/* tests/fuzz/fuzz_http_response.c: the response to a WebSocket upgrade.
 * Claim: the head is the same whatever the pieces it comes in. */
#include "tests/fuzz/fuzz.h"
#include "transport/codec/ws.h"

/* The head as it comes byte by byte, against what was said of the whole. */
static void check_grown(struct dun_slice s, dun_err want, const struct http_response *want_res,
                        size_t want_used)
{
    struct http_response *res = dun_malloc(sizeof *res);
    struct http_reader r = {0};
    struct dun_slice buf = fuzz_copy(s);
    dun_err e = DUN_E_MORE;
    size_t used = 0;
    for (size_t n = 1; e == DUN_E_MORE && n <= s.len; n++) {
        fuzz_arrived(buf, n);
        e = http_read_response(&r, buf.data, n, res, &used);
    }
    DUN_ASSERT(e == want);
    if (e == DUN_OK) {
        DUN_ASSERT(used == want_used && res->status == want_res->status);
        DUN_ASSERT(res->headers.count == want_res->headers.count);
    }
    fuzz_copy_free(buf);
    dun_free(res);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct dun_slice s = fuzz_copy(dun_slice(data, size));
    struct http_response *res = dun_malloc(sizeof *res);
    struct http_reader r = {0};
    size_t used = 0;
    dun_err e = http_read_response(&r, s.data, s.len, res, &used);
    check_grown(s, e, res, used);
    if (e == DUN_OK) {
        DUN_ASSERT(used <= s.len && res->status >= 100 && res->status <= 999);
        for (size_t i = 0; i < res->headers.count; i++) {
            DUN_ASSERT(fuzz_within(res->headers.at[i].name, s));
            DUN_ASSERT(fuzz_within(res->headers.at[i].value, s));
        }
        (void)!ws_check_response(res, "dGhlIHNhbXBsZSBub25jZQ==");
    }
    dun_free(res);
    fuzz_copy_free(s);
    return 0;
}
