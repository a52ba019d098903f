/* tests/lib/tls_sender.h: the client's half of TLS 1.3 records with ChaCha20-Poly1305, sealed by libsodium.
 * Why: OpenSSL would never send the records that a test of ours needs. */
#ifndef DUN_TESTS_LIB_TLS_SENDER_H
#define DUN_TESTS_LIB_TLS_SENDER_H

#include "base/buf.h"
#include "transport/tls/tls_records.h"

#include <sodium.h>

static inline struct tls_records tls_test_records(void)
{
    return (struct tls_records){.keys = {.cipher = TLS_CHACHA20_POLY1305,
                                         .in = {{1}, {2}, {3}, 255},
                                         .out = {{4}, {5}, {6}, 0}}};
}

/* Appends a record to @wire. @inner is its content, its type and its padding. */
static inline void tls_test_send(struct tls_direction *d, struct dun_slice inner,
                                 struct dun_buf *wire)
{
    size_t size = inner.len + crypto_aead_chacha20poly1305_ietf_ABYTES;
    uint8_t header[] = {23, 3, 3, (uint8_t)(size >> 8), (uint8_t)size}, nonce[TLS_IV_BYTES];
    memcpy(nonce, d->iv, sizeof nonce);
    uint64_t number = d->records++;
    for (size_t i = sizeof nonce; number != 0; number >>= 8)
        nonce[--i] ^= (uint8_t)number;
    dun_buf_add(wire, header, sizeof header);
    dun_buf_reserve(wire, size);
    crypto_aead_chacha20poly1305_ietf_encrypt(wire->data + wire->len, NULL, inner.data, inner.len,
                                              header, sizeof header, NULL, nonce, d->key);
    wire->len += size;
}

#endif
