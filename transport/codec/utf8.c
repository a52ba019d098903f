/* transport/codec/utf8.c: see the header. */
#include "transport/codec/utf8.h"

#include "base/assert.h"
#include "base/text.h"

bool utf8_valid(struct dun_slice text)
{
    for (size_t i = 0; i < text.len;) {
        for (uint64_t eight; text.len - i >= sizeof eight; i += sizeof eight) {
            memcpy(&eight, text.data + i, sizeof eight);
            if ((eight & 0x8080808080808080) != 0) break; /* not ASCII */
        }
        if (i == text.len) break;
        size_t n = utf8_char(text.data + i, text.len - i);
        if (n == 0) return false;
        i += n;
    }
    return true;
}

size_t utf8_encode(uint32_t cp, uint8_t out[4])
{
    DUN_ASSERT(cp <= 0x10ffff);
    DUN_ASSERT(cp < 0xd800 || cp > 0xdfff);
    if (cp < 0x80) {
        out[0] = (uint8_t)cp;
        return 1;
    }
    if (cp < 0x800) {
        out[0] = (uint8_t)(0xc0 | (cp >> 6));
        out[1] = (uint8_t)(0x80 | (cp & 0x3f));
        return 2;
    }
    if (cp < 0x10000) {
        out[0] = (uint8_t)(0xe0 | (cp >> 12));
        out[1] = (uint8_t)(0x80 | ((cp >> 6) & 0x3f));
        out[2] = (uint8_t)(0x80 | (cp & 0x3f));
        return 3;
    }
    out[0] = (uint8_t)(0xf0 | (cp >> 18));
    out[1] = (uint8_t)(0x80 | ((cp >> 12) & 0x3f));
    out[2] = (uint8_t)(0x80 | ((cp >> 6) & 0x3f));
    out[3] = (uint8_t)(0x80 | (cp & 0x3f));
    return 4;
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
