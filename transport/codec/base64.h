/* transport/codec/base64.h: bytes as text (RFC 4648).
 * Why not libsodium alone: Debian 12's decoder takes every byte above 0x7f for a digit, and its
 * encoder takes equally long for all bytes, because they may be secrets: several times as long as
 * OpenSSL's, which is for payloads. */
#ifndef DUN_TRANSPORT_CODEC_BASE64_H
#define DUN_TRANSPORT_CODEC_BASE64_H

#include "base/buf.h"

enum base64_kind {
    BASE64_PADDED, /* section 4 */
    BASE64_URL     /* section 5, without padding */
};

/* Strict: nothing but digits, and the padding of its kind. false: @text is no base64, or @room is
 * too small. */
bool base64_read(struct dun_slice text, enum base64_kind kind, uint8_t *to, size_t room,
                 size_t *len) __attribute__((warn_unused_result));
/* Appends BASE64_PADDED. */
void base64_write(struct dun_buf *b, struct dun_slice bytes);
static inline size_t base64_len(size_t len)
{
    return (len + 2) / 3 * 4;
}

#endif
