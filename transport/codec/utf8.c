/* transport/codec/utf8.c: see the header. */
#include "transport/codec/utf8.h"

#include "base/assert.h"
#include "base/text.h"

/* Returns the end of the run of words from @at on that are all ASCII, or all not. */
static size_t skip_words(struct dun_slice text, size_t at, bool ascii)
{
    for (uint64_t word; text.len - at >= sizeof word; at += sizeof word) {
        memcpy(&word, text.data + at, sizeof word);
        if (((word & 0x8080808080808080) == 0) != ascii) break;
    }
    return at;
}

/* Most texts are mostly ASCII, which the library would check a byte at a time. */
bool utf8_valid(struct dun_slice text)
{
    for (size_t at = 0, end; (at = skip_words(text, at, true)) < text.len; at = end) {
        end = skip_words(text, at, false);
        if (text.len - end < sizeof(uint64_t)) end = text.len;
        if (u8_check(text.data + at, end - at) != NULL) return false;
    }
    return true;
}

size_t utf8_encode(uint32_t cp, uint8_t out[4])
{
    int n = u8_uctomb(out, cp, 4);
    DUN_ASSERT(n > 0);
    return (size_t)n;
}

struct dun_slice utf8_skip_bom(struct dun_slice text)
{
    bool marked = text.len >= 3 && memcmp(text.data, "\xef\xbb\xbf", 3) == 0;
    return marked ? dun_slice(text.data + 3, text.len - 3) : text;
}

void utf8_for_log(struct dun_slice text, char *out, size_t size)
{
    struct dun_slice start = dun_text_start(text, size - 1);
    size_t n = 0;
    for (size_t i = 0; i < start.len; i++) {
        if (start.data[i] != '\0') {
            out[n++] = (char)start.data[i];
        } else if (n + strlen(DUN_TEXT_NUL) < size) {
            n = (size_t)(stpcpy(out + n, DUN_TEXT_NUL) - out);
            start = dun_text_start(start, i + size - n); /* less room is left */
        }
    }
    out[n] = '\0';
}
