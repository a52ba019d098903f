/* base/utf8_char.h: the length of one character. */
#ifndef DUN_BASE_UTF8_CHAR_H
#define DUN_BASE_UTF8_CHAR_H

#include <unistr.h>

/* Length of the well-formed character at @p, which has @len > 0 bytes behind it; 0 when it is
 * malformed or cut. */
static inline size_t utf8_char(const uint8_t *p, size_t len)
{
    ucs4_t c;
    int n = p[0] < 0x80 ? 1 : u8_mbtoucr(&c, p, len);
    return n < 0 ? 0 : (size_t)n;
}

#endif
