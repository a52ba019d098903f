/* transport/codec/jwt_key.h: the keys that tokens are verified with (RFC 7518).
 * Why each key knows its algorithms: if the token chose, one signed with HMAC and a public key as
 * the secret would pass. */
#ifndef DUN_TRANSPORT_CODEC_JWT_KEY_H
#define DUN_TRANSPORT_CODEC_JWT_KEY_H

#include "base/buf.h"
#include "base/err.h"

/* name, text, bits of its hash */
#define JWT_ALG_MAP(X)         \
    X(JWT_HS256, "HS256", 256) \
    X(JWT_HS384, "HS384", 384) \
    X(JWT_HS512, "HS512", 512) \
    X(JWT_RS256, "RS256", 256) \
    X(JWT_RS384, "RS384", 384) \
    X(JWT_RS512, "RS512", 512) \
    X(JWT_PS256, "PS256", 256) \
    X(JWT_PS384, "PS384", 384) \
    X(JWT_PS512, "PS512", 512) \
    X(JWT_ES256, "ES256", 256) \
    X(JWT_ES384, "ES384", 384) \
    X(JWT_ES512, "ES512", 512) \
    X(JWT_EDDSA, "EdDSA", 0)

enum { JWT_MAC_MAX = 64, JWT_KEYS_MAX = 64 };

enum jwt_alg {
#define X(name, text, bits) name,
    JWT_ALG_MAP(X)
#undef X
        JWT_ALG_COUNT
};

struct evp_pkey_st;

struct jwt_key {
    enum jwt_alg alg;           /* a secret signs with this one */
    uint32_t other_algs;        /* that it verifies too; a bit for each */
    struct dun_slice secret;    /* for HMAC; empty if it is a public key */
    struct evp_pkey_st *public; /* decoded once, as that takes ten times as long as verifying */
    struct dun_slice id;        /* its `kid`; empty: none, so it is tried for every token */
};

const char *jwt_alg_name(enum jwt_alg alg);
/* JWT_ALG_COUNT: none of ours has this name. */
enum jwt_alg jwt_alg_named(struct dun_slice name);
bool jwt_alg_is_secret(enum jwt_alg alg); /* HMAC: cheap to verify */

static inline bool jwt_key_has(const struct jwt_key *key, enum jwt_alg alg)
{
    return key->alg == alg || (key->other_algs >> alg & 1) != 0;
}

/* Did @key sign @text with @alg? Any thread may use the same key. */
bool jwt_key_signed(const struct jwt_key *key, enum jwt_alg alg, struct dun_slice text,
                    struct dun_slice signature);
/* The signature of a HMAC key; returns its length. */
size_t jwt_key_sign(const struct jwt_key *key, struct dun_slice text, uint8_t out[JWT_MAC_MAX]);

/* Reads a `kid`, a JSON string or number; absent or null is empty. @scratch as in json_get_string.
 * Errors: DUN_E_MALFORMED. */
dun_err jwt_key_read_id(struct dun_slice value, struct dun_buf *scratch,
                        struct dun_slice *out) DUN_MUST_USE;

/* Appends the public key in DER, whatever form it was read from. A secret appends nothing. */
void jwt_key_write_public(const struct jwt_key *key, struct dun_buf *out);

/* Compares only the secrets or the public keys, and not their ids or algorithms. */
bool jwt_key_equal(const struct jwt_key *a, const struct jwt_key *b);

/* Good for all three HMAC algorithms. It borrows @secret. */
struct jwt_key jwt_key_of_secret(struct dun_slice secret);
/* A copy that borrows nothing, for jwt_key_free(). */
struct jwt_key jwt_key_copy(const struct jwt_key *key);
void jwt_key_free(const struct jwt_key *copy);

#endif
