/* transport/codec/http_write.c: writing heads, and decoding chunked bodies.
 * Apart from http.c as none of it needs the parser's state. */
#include "base/assert.h"
#include "transport/codec/http.h"

#include <strings.h>

const char *http_reason(int status)
{
    switch (status) {
    case 200: return "OK";
    case 204: return "No Content";
    case 400: return "Bad Request";
    case 401: return "Unauthorized";
    case 403: return "Forbidden";
    case 404: return "Not Found";
    case 405: return "Method Not Allowed";
    case 408: return "Request Timeout";
    case 409: return "Conflict";
    case 413: return "Payload Too Large";
    case 416: return "Range Not Satisfiable";
    case 417: return "Expectation Failed";
    case 426: return "Upgrade Required";
    case 429: return "Too Many Requests";
    case 431: return "Request Header Fields Too Large";
    case 500: return "Internal Server Error";
    case 501: return "Not Implemented";
    case 503: return "Service Unavailable";
    case 504: return "Gateway Timeout";
    case 505: return "HTTP Version Not Supported";
    default: return "Unknown";
    }
}

static void head_begin(struct dun_buf *b, int status, const char *content_type)
{
    DUN_ASSERT(status >= 100 && status <= 599);
    dun_buf_str(b, "HTTP/1.1 ");
    dun_buf_u64(b, (uint64_t)status);
    dun_buf_byte(b, ' ');
    dun_buf_str(b, http_reason(status));
    dun_buf_str(b, "\r\n");
    if (content_type != NULL) {
        dun_buf_str(b, "Content-Type: ");
        dun_buf_str(b, content_type);
        dun_buf_str(b, "\r\n");
    }
}

void http_write_response(struct dun_buf *b, int status, const char *content_type,
                         struct dun_slice body, const char *extra_headers, bool keep_alive,
                         bool head_only)
{
    bool bodiless = status < 200 || status == 204 || status == 304;
    DUN_ASSERT(!bodiless || body.len == 0);
    dun_buf_reserve(b, body.len + 256);
    head_begin(b, status, content_type);
    if (!bodiless) {
        dun_buf_str(b, "Content-Length: ");
        dun_buf_u64(b, body.len);
        dun_buf_str(b, "\r\n");
    }
    if (status >= 200) {
        dun_buf_str(b, keep_alive ? "Connection: keep-alive\r\n" : "Connection: close\r\n");
    }
    if (extra_headers != NULL) dun_buf_str(b, extra_headers);
    dun_buf_str(b, "\r\n");
    if (!head_only) dun_buf_slice(b, body);
}

void http_write_stream_head(struct dun_buf *b, int status, const char *content_type,
                            const char *extra_headers)
{
    head_begin(b, status, content_type);
    dun_buf_str(b, "Connection: close\r\n");
    if (extra_headers != NULL) dun_buf_str(b, extra_headers);
    dun_buf_str(b, "\r\n");
}

bool http_lines_have(struct dun_slice lines, struct dun_slice name)
{
    while (lines.len > 0) {
        struct dun_slice line = dun_slice_take(&lines, '\n');
        if (line.len > name.len && line.data[name.len] == ':' &&
            strncasecmp((const char *)line.data, (const char *)name.data, name.len) == 0)
            return true;
    }
    return false;
}

static void put_digits(char *to, uint64_t value, size_t digits)
{
    for (; digits > 0; value /= 10)
        to[--digits] = (char)('0' + value % 10);
}

/* RFC 9110, 5.6.7. gmtime_r() would take a lock of the process for each response. */
void http_write_date(struct dun_buf *b, uint64_t wall_s)
{
    enum { DAY_S = 86400, DAYS_400_YEARS = 146097, DAYS_YEAR_0_TO_1970 = 719468 };
    static const char weekdays[] = "ThuFriSatSunMonTueWed";
    static const char months[] = "MarAprMayJunJulAugSepOctNovDecJanFeb";
    char line[] = "Date: Thu, 01 Jan 1970 00:00:00 GMT\r\n";
    /* Years begin in March here, so that a leap day is the last of its year. */
    uint64_t days = wall_s / DAY_S + DAYS_YEAR_0_TO_1970;
    uint64_t century = (4 * days + 3) / DAYS_400_YEARS;
    days -= century * DAYS_400_YEARS / 4;
    uint64_t year = (4 * days + 3) / 1461;
    days -= year * 1461 / 4;
    uint64_t month = (5 * days + 2) / 153;
    days -= (153 * month + 2) / 5;
    memcpy(line + 6, &weekdays[wall_s / DAY_S % 7 * 3], 3);
    put_digits(line + 11, days + 1, 2);
    memcpy(line + 14, &months[month * 3], 3);
    put_digits(line + 18, century * 100 + year + (month >= 10), 4);
    put_digits(line + 23, wall_s / 3600 % 24, 2);
    put_digits(line + 26, wall_s / 60 % 60, 2);
    put_digits(line + 29, wall_s % 60, 2);
    dun_buf_add(b, line, sizeof line - 1);
}

/* ---- chunked bodies ---- */

/* SIZE -> (PAD) -> (EXT) -> SIZE_LF -> DATA -> DATA_CR -> DATA_LF -> SIZE ...
 * last: SIZE_LF -> TRAILER_START -> (TRAILER -> TRAILER_LF -> TRAILER_START) -> END_LF */
enum chunk_state {
    CHUNK_SIZE,
    CHUNK_PAD, /* blanks behind the size, which some servers write */
    CHUNK_EXT,
    CHUNK_SIZE_LF,
    CHUNK_DATA,
    CHUNK_DATA_CR,
    CHUNK_DATA_LF,
    CHUNK_TRAILER_START,
    CHUNK_TRAILER,
    CHUNK_TRAILER_LF,
    CHUNK_END_LF,
};

enum { CHUNK_LINE_MAX = 1024 }; /* a size with its extensions, which nobody uses */

static bool after_size(struct http_body *b, uint8_t c)
{
    if (c != '\r' && c != ';' && c != ' ' && c != '\t') return false;
    b->state = c == '\r' ? CHUNK_SIZE_LF : c == ';' ? CHUNK_EXT : CHUNK_PAD;
    return true;
}

static bool size_byte(struct http_body *b, uint8_t c)
{
    unsigned d;
    if (c >= '0' && c <= '9') {
        d = c - '0';
    } else if ((c | 0x20) >= 'a' && (c | 0x20) <= 'f') {
        d = (unsigned)(c | 0x20) - 'a' + 10;
    } else {
        return b->line > 1 && after_size(b, c); /* a digit at least */
    }
    if (b->left >> 58 != 0) return false;
    b->left = b->left * 16 + d;
    return true;
}

/* One byte of framing; false if it cannot stand here. */
static bool chunk_byte(struct http_body *b, uint8_t c)
{
    b->line++;
    switch ((enum chunk_state)b->state) {
    case CHUNK_SIZE: return size_byte(b, c) && b->line <= CHUNK_LINE_MAX;
    case CHUNK_PAD: return after_size(b, c) && b->line <= CHUNK_LINE_MAX;
    case CHUNK_EXT:
        if (c == '\r') b->state = CHUNK_SIZE_LF;
        return c != '\n' && c != 0 && b->line <= CHUNK_LINE_MAX;
    case CHUNK_SIZE_LF:
        b->line = 0;
        b->state = b->left == 0 ? CHUNK_TRAILER_START : CHUNK_DATA;
        return c == '\n';
    case CHUNK_DATA_CR: b->state = CHUNK_DATA_LF; return c == '\r';
    case CHUNK_DATA_LF:
        b->line = 0;
        b->state = CHUNK_SIZE;
        return c == '\n';
    case CHUNK_TRAILER_START:
        b->state = c == '\r' ? CHUNK_END_LF : CHUNK_TRAILER;
        return c != '\n' && b->line <= DUN_HTTP_HEADER_MAX;
    case CHUNK_TRAILER:
        if (c == '\r') b->state = CHUNK_TRAILER_LF;
        return c != '\n' && c != 0 && b->line <= DUN_HTTP_HEADER_MAX;
    case CHUNK_TRAILER_LF: b->state = CHUNK_TRAILER_START; return c == '\n';
    case CHUNK_END_LF: b->done = true; return c == '\n';
    case CHUNK_DATA: break;
    }
    DUN_UNREACHABLE();
}

/* Give out up to left bytes. */
static void take(struct http_body *b, const uint8_t *buf, size_t len, struct dun_slice *piece)
{
    size_t n = len < b->left ? len : (size_t)b->left;
    *piece = dun_slice(buf, n);
    b->left -= n;
}

dun_err http_body_next(struct http_body *b, const uint8_t *buf, size_t len, struct dun_slice *piece,
                       size_t *used)
{
    DUN_ASSERT(!b->done);
    *used = 0;
    *piece = (struct dun_slice){0};
    for (size_t i = 0; i < len; i++) {
        if (b->state == CHUNK_DATA) {
            take(b, buf + i, len - i, piece);
            if (b->left == 0) b->state = CHUNK_DATA_CR;
            *used = i + piece->len;
            return DUN_OK;
        }
        if (!chunk_byte(b, buf[i])) return DUN_E_MALFORMED;
        *used = i + 1;
        if (b->done) return DUN_OK;
    }
    return DUN_E_MORE;
}
