/* tests/unit/transport/codec/mqtt_test.h: a notation for MQTT packets in tables.
 * Two hexadecimal digits are a byte. 'text' is a string with its two bytes of length. Parentheses put one
 * byte of length before their contents, as in "30 ('topic' () 68 69)". */
#ifndef DUN_TESTS_MQTT_TEST_H
#define DUN_TESTS_MQTT_TEST_H

#include "codec_test.h"

#include "transport/codec/mqtt.h"

/* The bytes stay valid until the next call. */
static inline struct dun_slice bytes_of(const char *notation)
{
    static uint8_t bytes[256];
    size_t len = 0, starts[2], depth = 0;
    DUN_ASSERT(strlen(notation) <= sizeof bytes);
    for (const char *p = notation; *p != '\0'; p++) {
        if (*p == '(') {
            DUN_ASSERT(depth < DUN_COUNT(starts));
            starts[depth++] = ++len;
        } else if (*p == ')') {
            DUN_ASSERT(depth > 0);
            size_t start = starts[--depth];
            DUN_ASSERT(len - start < 0x80);
            bytes[start - 1] = (uint8_t)(len - start);
        } else if (*p == '\'') {
            bytes[len++] = 0;
            bytes[len++] = (uint8_t)strcspn(++p, "'");
            while (*p != '\'')
                bytes[len++] = (uint8_t)*p++;
        } else if (*p != ' ') {
            bytes[len++] = (uint8_t)strtoul((char[]){p[0], p[1], '\0'}, NULL, 16);
            p++;
        }
    }
    DUN_ASSERT(depth == 0);
    return dun_slice(bytes, len);
}

#endif
