/* transport/codec/jwt_key.c: see the header. */
#include "transport/codec/jwt_key.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "transport/codec/json.h"

#include <openssl/bn.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rsa.h>
#include <openssl/x509.h>
#include <string.h>

enum { HALF_MAX = 66 /* of a signature by P-521 */, DER_MAX = 16 + 2 * HALF_MAX };

static const struct {
    const char *name;
    int bits;
} table[] = {
#define X(name, text, bits) {text, bits},
    JWT_ALG_MAP(X)
#undef X
};

const char *jwt_alg_name(enum jwt_alg alg)
{
    DUN_ASSERT(alg < JWT_ALG_COUNT);
    return table[alg].name;
}

enum jwt_alg jwt_alg_named(struct dun_slice name)
{
    enum jwt_alg alg = 0;
    if (dun_slice_is(name, "Ed25519")) return JWT_EDDSA; /* the name that includes the curve */
    while (alg < JWT_ALG_COUNT && !dun_slice_is(name, table[alg].name))
        alg++;
    return alg;
}

static const EVP_MD *hash_of(enum jwt_alg alg)
{
    switch (table[alg].bits) {
    case 256: return EVP_sha256();
    case 384: return EVP_sha384();
    case 512: return EVP_sha512();
    default: return NULL; /* Ed25519 has its own */
    }
}

/* ---- verifying ---- */

bool jwt_alg_is_secret(enum jwt_alg alg)
{
    return alg == JWT_HS256 || alg == JWT_HS384 || alg == JWT_HS512;
}

size_t jwt_key_sign(const struct jwt_key *key, struct dun_slice text, uint8_t out[JWT_MAC_MAX])
{
    unsigned len = 0;
    DUN_ASSERT(jwt_alg_is_secret(key->alg) && key->secret.len > 0);
    (void)HMAC(hash_of(key->alg), key->secret.data, (int)key->secret.len, text.data, text.len, out,
               &len);
    return len;
}

/* Tokens hold the two numbers of the signature one after the other; OpenSSL wants them in DER. */
static size_t to_der(struct dun_slice given, size_t half, uint8_t out[DER_MAX])
{
    ECDSA_SIG *sig = ECDSA_SIG_new();
    uint8_t *to = out;
    int len = 0;
    if (sig != NULL && given.len == 2 * half &&
        ECDSA_SIG_set0(sig, BN_bin2bn(given.data, (int)half, NULL),
                       BN_bin2bn(given.data + half, (int)half, NULL)) == 1)
        len = i2d_ECDSA_SIG(sig, &to);
    ECDSA_SIG_free(sig);
    return len > 0 ? (size_t)len : 0;
}

static bool is_ec(enum jwt_alg alg)
{
    return alg == JWT_ES256 || alg == JWT_ES384 || alg == JWT_ES512;
}

static bool is_mac(const struct jwt_key *key, struct dun_slice text, struct dun_slice given)
{
    uint8_t want[JWT_MAC_MAX];
    size_t len = jwt_key_sign(key, text, want);
    return len > 0 && given.len == len && CRYPTO_memcmp(given.data, want, len) == 0;
}

/* RFC 7518 wants a salt as long as the hash, but some libraries use the longest. OpenSSL finds the
 * length, unless the key itself may prescribe one. */
static bool set_padding(EVP_PKEY_CTX *ctx, const EVP_PKEY *public, enum jwt_alg alg)
{
    if (alg != JWT_PS256 && alg != JWT_PS384 && alg != JWT_PS512) return true;
    bool plain = EVP_PKEY_get_base_id(public) == EVP_PKEY_RSA;
    int salt = plain ? RSA_PSS_SALTLEN_AUTO : RSA_PSS_SALTLEN_DIGEST;
    return EVP_PKEY_CTX_set_rsa_padding(ctx, RSA_PKCS1_PSS_PADDING) == 1 &&
           EVP_PKEY_CTX_set_rsa_pss_saltlen(ctx, salt) == 1;
}

bool jwt_key_signed(const struct jwt_key *key, enum jwt_alg alg, struct dun_slice text,
                    struct dun_slice signature)
{
    uint8_t der[DER_MAX];
    if (!jwt_key_has(key, alg)) return false;
    if (jwt_alg_is_secret(alg))
        return is_mac(&(struct jwt_key){.alg = alg, .secret = key->secret}, text, signature);
    DUN_ASSERT(key->public != NULL);
    if (is_ec(alg)) {
        size_t half = alg == JWT_ES256 ? 32 : alg == JWT_ES384 ? 48 : HALF_MAX;
        signature = dun_slice(der, to_der(signature, half, der));
    }
    EVP_MD_CTX *ctx = EVP_MD_CTX_new();
    EVP_PKEY_CTX *inner = NULL;
    bool ok = ctx != NULL && signature.len > 0 &&
              EVP_DigestVerifyInit(ctx, &inner, hash_of(alg), NULL, key->public) == 1 &&
              set_padding(inner, key->public, alg) &&
              EVP_DigestVerify(ctx, signature.data, signature.len, text.data, text.len) == 1;
    EVP_MD_CTX_free(ctx);
    ERR_clear_error();
    return ok;
}

/* ---- keys ---- */

dun_err jwt_key_read_id(struct dun_slice value, struct dun_buf *scratch, struct dun_slice *out)
{
    enum json_type type = value.len == 0 ? JSON_NULL : json_type_of(value);
    if (type != JSON_NULL && type != JSON_NUMBER) return json_get_string(value, scratch, out);
    *out = type == JSON_NUMBER ? value : dun_slice("", 0);
    return DUN_OK;
}

void jwt_key_write_public(const struct jwt_key *key, struct dun_buf *out)
{
    uint8_t *der = NULL;
    int len = key->public == NULL ? 0 : i2d_PUBKEY(key->public, &der);
    if (len > 0) dun_buf_add(out, der, (size_t)len);
    OPENSSL_free(der);
}

bool jwt_key_equal(const struct jwt_key *a, const struct jwt_key *b)
{
    if (a->public == NULL || b->public == NULL)
        return a->public == b->public && dun_slice_eq(a->secret, b->secret);
    bool is_equal = EVP_PKEY_eq(a->public, b->public) == 1;
    ERR_clear_error(); /* Keys of different types leave an error, which TLS would find on this thread. */
    return is_equal;
}

struct jwt_key jwt_key_of_secret(struct dun_slice secret)
{
    return (struct jwt_key){
        .alg = JWT_HS256, .other_algs = 1u << JWT_HS384 | 1u << JWT_HS512, .secret = secret};
}

struct jwt_key jwt_key_copy(const struct jwt_key *key)
{
    struct jwt_key copy = *key;
    uint8_t *bytes = dun_malloc(key->secret.len + key->id.len + 1);
    if (key->secret.len > 0) memcpy(bytes, key->secret.data, key->secret.len);
    if (key->id.len > 0) memcpy(bytes + key->secret.len, key->id.data, key->id.len);
    copy.secret.data = bytes;
    copy.id.data = bytes + key->secret.len;
    int counted = key->public == NULL ? 1 : EVP_PKEY_up_ref(key->public);
    DUN_ASSERT(counted == 1);
    return copy;
}

void jwt_key_free(const struct jwt_key *copy)
{
    void *bytes = (void *)(uintptr_t)copy->secret.data;
    OPENSSL_cleanse(bytes, copy->secret.len);
    dun_free(bytes);
    EVP_PKEY_free(copy->public);
}
