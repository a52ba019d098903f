/* base/utf8_char.h: well-formed byte sequences, after table 3-7 of the Unicode Standard. The second
 * byte's range depends on the first. */
#ifndef DUN_BASE_UTF8_CHAR_H
#define DUN_BASE_UTF8_CHAR_H

#include <stddef.h>
#include <stdint.h>

/* Length of the well-formed character at @p, which has @len > 0 bytes behind it; 0 when it is
 * malformed or cut. */
static inline size_t utf8_char(const uint8_t *p, size_t len)
{
    uint8_t c = p[0], lo = 0x80, hi = 0xbf;
    size_t need;
    if (c < 0x80) return 1;
    if (c < 0xc2) return 0; /* a continuation byte, or an overlong form */
    if (c < 0xe0) {
        need = 2;
    } else if (c < 0xf0) {
        need = 3;
        if (c == 0xe0) lo = 0xa0; /* overlong below */
        if (c == 0xed) hi = 0x9f; /* surrogates above */
    } else if (c < 0xf5) {
        need = 4;
        if (c == 0xf0) lo = 0x90; /* overlong below */
        if (c == 0xf4) hi = 0x8f; /* over U+10FFFF above */
    } else {
        return 0;
    }
    if (len < need || p[1] < lo || p[1] > hi) return 0;
    for (size_t i = 2; i < need; i++) {
        if ((p[i] & 0xc0) != 0x80) return 0;
    }
    return need;
}

#endif
