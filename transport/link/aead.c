/* transport/link/aead.c: see the header. */
#include "transport/link/aead.h"

#include "base/assert.h"

#include <limits.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <sodium.h>

_Static_assert(AEAD_KEY_BYTES == crypto_aead_xchacha20poly1305_ietf_KEYBYTES, "key");
_Static_assert(AEAD_NONCE_BYTES == crypto_aead_xchacha20poly1305_ietf_NPUBBYTES, "nonce");
_Static_assert(AEAD_TAG_BYTES == crypto_aead_xchacha20poly1305_ietf_ABYTES, "tag");

struct aead *aead_create(void)
{
    EVP_CIPHER_CTX *ctx = EVP_CIPHER_CTX_new();
    if (ctx != NULL && EVP_EncryptInit_ex(ctx, EVP_chacha20_poly1305(), NULL, NULL, NULL) == 1)
        return (struct aead *)ctx;
    EVP_CIPHER_CTX_free(ctx);
    ERR_clear_error(); /* TLS on this thread would take the error for its own */
    return NULL;
}

void aead_destroy(struct aead *a)
{
    EVP_CIPHER_CTX_free((EVP_CIPHER_CTX *)a);
}

/* All but the tag. */
static void run_cipher(EVP_CIPHER_CTX *ctx, const struct aead_params *p, bool encrypt,
                       struct dun_slice in, uint8_t *out)
{
    enum { PREFIX = crypto_core_hchacha20_INPUTBYTES, REST = AEAD_NONCE_BYTES - PREFIX };
    uint8_t subkey[AEAD_KEY_BYTES], iv[crypto_aead_chacha20poly1305_ietf_NPUBBYTES] = {0};
    int len = 0;
    DUN_ASSERT(in.len <= INT_MAX && p->clear.len <= INT_MAX);
    crypto_core_hchacha20(subkey, p->nonce, p->key, NULL);
    memcpy(iv + sizeof iv - REST, p->nonce + PREFIX, REST);
    bool ok = EVP_CipherInit_ex(ctx, NULL, NULL, subkey, iv, encrypt) == 1 &&
              EVP_CipherUpdate(ctx, NULL, &len, p->clear.data, (int)p->clear.len) == 1 &&
              EVP_CipherUpdate(ctx, out, &len, in.data, (int)in.len) == 1;
    sodium_memzero(subkey, sizeof subkey);
    DUN_ASSERT(ok && (size_t)len == in.len);
}

void aead_encrypt(struct aead *a, const struct aead_params *p, struct dun_slice text, uint8_t *out)
{
    if (a == NULL || text.len < AEAD_LARGE_BYTES) {
        int rc = crypto_aead_xchacha20poly1305_ietf_encrypt(
            out, NULL, text.data, text.len, p->clear.data, p->clear.len, NULL, p->nonce, p->key);
        DUN_ASSERT(rc == 0);
        return;
    }
    EVP_CIPHER_CTX *ctx = (EVP_CIPHER_CTX *)a;
    uint8_t *tag = out + text.len;
    int rest;
    run_cipher(ctx, p, true, text, out);
    bool ok = EVP_CipherFinal_ex(ctx, tag, &rest) == 1 &&
              EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_AEAD_GET_TAG, AEAD_TAG_BYTES, tag) == 1;
    DUN_ASSERT(ok);
}

bool aead_decrypt(struct aead *a, const struct aead_params *p, uint8_t *text, size_t len)
{
    uint8_t *tag = text + len;
    if (a == NULL || len < AEAD_LARGE_BYTES)
        return crypto_aead_xchacha20poly1305_ietf_decrypt_detached(
                   text, NULL, text, len, tag, p->clear.data, p->clear.len, p->nonce, p->key) == 0;
    EVP_CIPHER_CTX *ctx = (EVP_CIPHER_CTX *)a;
    int rest;
    run_cipher(ctx, p, false, dun_slice(text, len), text);
    if (EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_AEAD_SET_TAG, AEAD_TAG_BYTES, tag) == 1 &&
        EVP_CipherFinal_ex(ctx, tag, &rest) == 1)
        return true;
    sodium_memzero(text, len);
    ERR_clear_error();
    return false;
}
