/* transport/codec/password_hash.c: see the header. */
#include "transport/codec/password_hash.h"

#include "transport/codec/base64.h"

#include <limits.h>
#include <openssl/evp.h>
#include <sodium.h>

_Static_assert(PASSWORD_DIGEST_BYTES == crypto_hash_sha512_BYTES, "both forms use SHA-512");

static const char malformed[] =
    "is no hash of mosquitto_passwd; write $7$ITERATIONS$SALT$DIGEST or $6$SALT$DIGEST";

static const char *parse_iterations(struct dun_slice digits, uint32_t *out)
{
    *out = 0;
    for (size_t i = 0; i < digits.len; i++) {
        if (digits.data[i] < '0' || digits.data[i] > '9') return malformed;
        *out = *out * 10 + (uint32_t)(digits.data[i] - '0');
        if (*out > PASSWORD_ITERATIONS_MAX)
            return "has over 10,000 iterations, so each login would delay other clients; make it "
                   "again with fewer";
    }
    return *out == 0 ? malformed : NULL;
}

const char *password_hash_parse(struct dun_slice text, struct password_hash *out)
{
    size_t salt_len, digest_len;
    *out = (struct password_hash){0};
    if (dun_slice_starts(text, "$argon2"))
        return "uses Argon2, which is not supported; make it again with `mosquitto_passwd -H "
               "sha512-pbkdf2`";
    bool iterated = dun_slice_starts(text, "$7$");
    if (!iterated && !dun_slice_starts(text, "$6$")) return malformed;
    struct dun_slice rest = dun_slice(text.data + 3, text.len - 3);
    if (iterated) {
        const char *why = parse_iterations(dun_slice_take(&rest, '$'), &out->iterations);
        if (why != NULL) return why;
    }
    struct dun_slice salt = dun_slice_take(&rest, '$');
    if (!base64_read(salt, BASE64_PADDED, out->salt, sizeof out->salt, &salt_len) ||
        !base64_read(rest, BASE64_PADDED, out->digest, sizeof out->digest, &digest_len) ||
        salt_len == 0 || digest_len != sizeof out->digest)
        return malformed;
    out->salt_len = (uint32_t)salt_len;
    return NULL;
}

static bool derive_digest(const struct password_hash *hash, struct dun_slice password,
                          uint8_t out[PASSWORD_DIGEST_BYTES])
{
    if (password.len == 0) password = dun_slice_str(""); /* its data may be NULL */
    if (hash->iterations != 0)
        return password.len <= INT_MAX &&
               PKCS5_PBKDF2_HMAC((const char *)password.data, (int)password.len, hash->salt,
                                 (int)hash->salt_len, (int)hash->iterations, EVP_sha512(),
                                 PASSWORD_DIGEST_BYTES, out) == 1;
    crypto_hash_sha512_state state;
    crypto_hash_sha512_init(&state);
    crypto_hash_sha512_update(&state, password.data, password.len);
    crypto_hash_sha512_update(&state, hash->salt, hash->salt_len);
    return crypto_hash_sha512_final(&state, out) == 0;
}

struct password_hash password_hash_of(struct dun_slice password)
{
    struct password_hash hash = {0};
    (void)derive_digest(&hash, password, hash.digest); /* only PBKDF2 can fail */
    return hash;
}

bool password_hash_matches(const struct password_hash *hash, struct dun_slice password)
{
    uint8_t digest[PASSWORD_DIGEST_BYTES];
    bool matches = derive_digest(hash, password, digest) &&
                   sodium_memcmp(digest, hash->digest, sizeof digest) == 0;
    sodium_memzero(digest, sizeof digest);
    return matches;
}
