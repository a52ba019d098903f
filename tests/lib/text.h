/* Searches in long texts. Under AddressSanitizer each call of strstr() measures the whole rest of
 * the text, so a loop around it takes quadratic time. */
#ifndef DUN_TESTS_LIB_TEXT_H
#define DUN_TESTS_LIB_TEXT_H

#include <stdint.h>
#include <string.h>

static inline uint32_t text_count(const char *text, const char *part)
{
    size_t text_len = strlen(text), part_len = strlen(part);
    uint32_t count = 0;
    for (size_t at = 0; at + part_len <= text_len; at++)
        count += text[at] == part[0] && memcmp(text + at, part, part_len) == 0;
    return count;
}

#endif
