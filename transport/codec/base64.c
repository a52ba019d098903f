/* transport/codec/base64.c: see the header. */
#include "transport/codec/base64.h"

#include "base/assert.h"

#include <limits.h>
#include <openssl/evp.h>
#include <sodium.h>

static bool is_ascii(struct dun_slice text)
{
    uint8_t all = 0;
    for (size_t i = 0; i < text.len; i++)
        all |= text.data[i];
    return all < 0x80;
}

bool base64_read(struct dun_slice text, enum base64_kind kind, uint8_t *to, size_t room,
                 size_t *len)
{
    int variant = kind == BASE64_PADDED ? sodium_base64_VARIANT_ORIGINAL
                                        : sodium_base64_VARIANT_URLSAFE_NO_PADDING;
    *len = 0;
    if (text.len == 0) return true;
    return is_ascii(text) && sodium_base642bin(to, room, (const char *)text.data, text.len, NULL,
                                               len, NULL, variant) == 0;
}

void base64_write(struct dun_buf *b, struct dun_slice bytes)
{
    DUN_ASSERT(bytes.len <= INT_MAX / 2);
    dun_buf_reserve(b, base64_len(bytes.len) + 1); /* OpenSSL adds a NUL. */
    b->len += (size_t)EVP_EncodeBlock(b->data + b->len, bytes.data, (int)bytes.len);
}
