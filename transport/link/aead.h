/* transport/link/aead.h: XChaCha20-Poly1305, by the library that is faster for the size.
 * Why: from about 1 KiB on, OpenSSL's ChaCha20-Poly1305 takes half of libsodium's time. The X
 * variant is that cipher under a subkey (HChaCha20 of the nonce's first 16 bytes), so both
 * libraries make the same bytes. */
#ifndef DUN_TRANSPORT_LINK_AEAD_H
#define DUN_TRANSPORT_LINK_AEAD_H

#include "base/slice.h"

enum { AEAD_KEY_BYTES = 32, AEAD_NONCE_BYTES = 24, AEAD_TAG_BYTES = 16, AEAD_LARGE_BYTES = 1024 };

/* OpenSSL's state, for one thread at a time. NULL stands for libsodium alone. */
struct aead;

struct aead_params {
    const uint8_t *key, *nonce;
    struct dun_slice clear; /* authenticated, not encrypted */
};

struct aead *aead_create(void); /* NULL: this OpenSSL lacks the cipher, as in FIPS mode */
void aead_destroy(struct aead *a);

/* Writes @text.len + AEAD_TAG_BYTES to @out. */
void aead_encrypt(struct aead *a, const struct aead_params *p, struct dun_slice text, uint8_t *out);
/* Decrypts the @len bytes at @text in place; the tag follows them. false: forged; they are zeros. */
bool aead_decrypt(struct aead *a, const struct aead_params *p, uint8_t *text, size_t len);

#endif
