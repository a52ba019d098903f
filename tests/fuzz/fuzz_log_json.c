/* tests/fuzz/fuzz_log_json.c: any text as a value in a JSON log line. The first two bytes say how
 * much padding comes before it, so that the end of the line falls anywhere.
 * Claims: the line is one valid object; the text adds no member; the text can be recovered. */
#include "base/text.h"
#include "tests/fuzz/fuzz.h"
#include "transport/codec/json.h"
#include "transport/codec/log_json.h"

#include <stdlib.h>

__attribute__((format(printf, 2, 3))) static void encode_line(char *out, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    log_json_encode(out, "now", DUN_LOG_INFO, fmt, args);
    va_end(args);
}

static void check_text(struct dun_slice value, struct dun_slice text)
{
    struct dun_buf scratch = {0};
    struct dun_slice decoded;
    /* Our own reader of JSON refuses \u0000. */
    if (memmem(text.data, text.len, DUN_TEXT_NUL, strlen(DUN_TEXT_NUL)) != NULL) return;
    dun_err e = json_get_string(value, &scratch, &decoded);
    DUN_ASSERT(e == DUN_OK);
    struct dun_buf bytes = {0};
    for (size_t i = 0; i < decoded.len; i++) {
        if (dun_slice_starts(dun_slice(decoded.data + i, decoded.len - i), "\\x")) {
            DUN_ASSERT(i + 3 < decoded.len);
            const char digits[] = {(char)decoded.data[i + 2], (char)decoded.data[i + 3], '\0'};
            dun_buf_byte(&bytes, (uint8_t)strtoul(digits, NULL, 16));
            i += 3;
        } else {
            dun_buf_byte(&bytes, decoded.data[i]);
        }
    }
    DUN_ASSERT(dun_slice_eq(dun_buf_view(&bytes), text));
    dun_buf_deinit(&bytes);
    dun_buf_deinit(&scratch);
}

static void check_line(int padding, struct dun_slice text)
{
    static const char *const names[] = {"time", "level",       "event", "pad",
                                        "user", "field_level", "why"};
    char out[DUN_LOG_ENCODED_MAX];
    struct json_iter it;
    struct json_member m;
    encode_line(out, "test pad=%*s user=%.*s level=%d why=\"%.*s\"", padding, "", (int)text.len,
                (const char *)text.data, -123, (int)text.len, (const char *)text.data);
    struct dun_slice line = dun_slice_str(out);
    DUN_ASSERT(strpbrk(out, "\n\r\033\177") == NULL);
    dun_err e = json_check(line);
    if (e == DUN_OK) e = json_object(line, &it);
    DUN_ASSERT(e == DUN_OK);
    bool truncated = json_find(line, "truncated", &m);
    size_t count = 0;
    for (; json_next_member(&it, &m) && !dun_slice_is(m.key, "truncated"); count++) {
        DUN_ASSERT(count < DUN_COUNT(names) && dun_slice_is(m.key, names[count]));
        if (dun_slice_is(m.key, "field_level")) DUN_ASSERT(dun_slice_is(m.value, "-123"));
        if (!truncated && (dun_slice_is(m.key, "user") || dun_slice_is(m.key, "why")))
            check_text(m.value, text);
    }
    DUN_ASSERT(truncated || count == DUN_COUNT(names));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size < 2) return 0;
    struct dun_slice text = dun_slice(data + 2, strnlen((const char *)data + 2, size - 2));
    check_line(0, text);
    check_line((data[0] << 8 | data[1]) % DUN_LOG_ENCODED_MAX, text);
    return 0;
}
