/* transport/codec/utf8.h: is this text UTF-8?
 * Why: JSON text, WebSocket text and close reasons, and decoded URLs all end
 * up inside JSON that is sent to others; one bad byte would make a subscriber
 * drop its connection. */
#ifndef DUN_TRANSPORT_CODEC_UTF8_H
#define DUN_TRANSPORT_CODEC_UTF8_H

#include "base/slice.h"
#include "base/utf8_char.h"

/* True for well-formed UTF-8 (RFC 3629): no overlong forms, no surrogates,
 * nothing above U+10FFFF, no cut character at the end. Empty is valid. */
bool utf8_valid(struct dun_slice text);

/* Write code point @cp (not a surrogate, at most U+10FFFF); returns 1..4. */
size_t utf8_encode(uint32_t cp, uint8_t out[4]);

/* @text without the byte order mark that some editors put first. */
struct dun_slice utf8_skip_bom(struct dun_slice text);
/* Copies the start of @text as a C string for dun_log(), which escapes it. A NUL becomes
 * DUN_TEXT_NUL, so the copy may be invalid UTF-8. */
void utf8_for_log(struct dun_slice text, char *out, size_t size);

#endif
