/* tests/fuzz/fuzz_forwarded.c: X-Forwarded-For and Forwarded. Each line of the input is a header,
 * and its first byte says which.
 * Claims: a client is no proxy. Whatever a client has sent, the entry that a proxy appends decides,
 * and the other header can at most cause a conflict. */
#include "tests/fuzz/fuzz.h"
#include "transport/codec/forwarded.h"

enum { LINES_MAX = 8 };

static const char *const names[] = {"X-Forwarded-For", "Forwarded"};
static const char *const entries[] = {"203.0.113.7, 10.0.0.1",
                                      "for=\"203.0.113.7:1\";host=\"a,\\\"b\", for=10.0.0.1"};

static bool is_proxy(void *ctx, const struct dun_ip *ip)
{
    (void)ctx;
    return dun_ip_is_v4(ip) && ip->at[12] == 10;
}

static enum forwarded_result find(const struct http_headers *h, enum forwarded_header header,
                                  struct dun_ip *ip)
{
    return forwarded_client(h, &(struct forwarded_trust){header, is_proxy, NULL}, ip);
}

/* @before: what the client has sent in the line that the proxy appends to. */
static void check_appended(struct http_headers h, size_t which, struct dun_slice before)
{
    struct dun_ip want = dun_ip_v4((const uint8_t[]){203, 0, 113, 7}), ip = {{0}};
    struct dun_buf line = {0};
    dun_buf_slice(&line, before);
    dun_buf_printf(&line, "%s%s", before.len > 0 ? ", " : "", entries[which]);
    if (before.len % 2 == 1) dun_buf_str(&line, ", ,"); /* empty elements change nothing */
    h.at[h.count++] = (struct http_header){dun_slice_str(names[which]), dun_buf_view(&line)};
    DUN_ASSERT(find(&h, which == 0 ? FORWARDED_X : FORWARDED_STANDARD, &ip) == FORWARDED_CLIENT);
    DUN_ASSERT(memcmp(&ip, &want, sizeof ip) == 0);
    enum forwarded_result either = find(&h, FORWARDED_AUTO, &ip);
    DUN_ASSERT(either == FORWARDED_CLIENT || either == FORWARDED_CONFLICT);
    DUN_ASSERT(memcmp(&ip, &want, sizeof ip) == 0);
    dun_buf_deinit(&line);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct http_headers h = {0};
    struct dun_ip ip;
    for (struct dun_slice rest = dun_slice(data, size); rest.len > 0 && h.count < LINES_MAX;) {
        struct dun_slice line = dun_slice_take(&rest, '\n');
        if (line.len == 0) continue;
        h.at[h.count++] = (struct http_header){dun_slice_str(names[line.data[0] == 'F']),
                                               fuzz_copy(dun_slice(line.data + 1, line.len - 1))};
    }
    DUN_ASSERT(find(&h, FORWARDED_NONE, &ip) == FORWARDED_ABSENT);
    enum forwarded_result result = find(&h, FORWARDED_AUTO, &ip);
    if (result == FORWARDED_CLIENT || result == FORWARDED_PROXY)
        DUN_ASSERT(is_proxy(NULL, &ip) == (result == FORWARDED_PROXY));
    for (size_t which = 0; which < DUN_COUNT(names); which++) {
        check_appended(h, which, dun_slice("", 0));
        if (h.count > 0) check_appended(h, which, h.at[0].value);
    }
    for (size_t i = 0; i < h.count; i++)
        fuzz_copy_free(h.at[i].value);
    return 0;
}
