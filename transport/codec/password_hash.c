/* transport/codec/password_hash.c: see the header. */
#include "transport/codec/password_hash.h"

#include "transport/codec/base64.h"

#include <limits.h>
#include <openssl/evp.h>
#include <sodium.h>
#include <stdio.h>

_Static_assert(PASSWORD_DIGEST_BYTES == crypto_hash_sha512_BYTES, "two forms use SHA-512");

enum {
    QUICK_ITERATIONS_MAX = 200, /* They cost about as much as the signature of a token. */
    ARGON2_SALT_MIN = 8,
    ARGON2_DIGEST_MIN = 16,
    ARGON2_KIB_PER_LANE_MIN = 8,
    UNPADDED = sodium_base64_VARIANT_ORIGINAL_NO_PADDING
};

#define ARGON2_START "$argon2id$v=19$"

static const char malformed[] = "is no hash of mosquitto_passwd; write $7$ITERATIONS$SALT$DIGEST, "
                                "$6$SALT$DIGEST or " ARGON2_START "...";

/* Takes @label, a number and @end. Returns 0 if they are not there, and UINT32_MAX for a larger number. */
static uint32_t take_number(struct dun_slice *rest, const char *label, char end)
{
    struct dun_slice field = dun_slice_take(rest, end);
    uint64_t n = 0;
    if (!dun_slice_starts(field, label)) return 0;
    for (size_t i = strlen(label); i < field.len; i++) {
        if (field.data[i] < '0' || field.data[i] > '9') return 0;
        n = n * 10 + (uint64_t)(field.data[i] - '0');
        if (n > UINT32_MAX) n = UINT32_MAX;
    }
    return (uint32_t)n;
}

/* Returns the number of bytes, or 0 if @text is no base64 or too long. */
static uint32_t read_bytes(struct dun_slice text, bool is_padded, uint8_t *out, size_t room)
{
    struct dun_buf padded = {0};
    size_t len = 0;
    dun_buf_slice(&padded, text);
    while (!is_padded && padded.len % 4 != 0)
        dun_buf_byte(&padded, '=');
    if (text.len == 0 || !base64_read(dun_buf_view(&padded), BASE64_PADDED, out, room, &len))
        len = 0;
    dun_buf_deinit(&padded);
    return (uint32_t)len;
}

static const char *parse_argon2(struct dun_slice rest, struct password_hash *out)
{
    out->memory_kib = take_number(&rest, "m=", ',');
    out->iterations = take_number(&rest, "t=", ',');
    out->lanes = take_number(&rest, "p=", '$');
    out->salt_len = read_bytes(dun_slice_take(&rest, '$'), false, out->salt, sizeof out->salt);
    out->digest_len = read_bytes(rest, false, out->digest, sizeof out->digest);
    if (out->memory_kib > PASSWORD_ARGON2_KIB_MAX || out->iterations > PASSWORD_ARGON2_PASSES_MAX ||
        out->lanes > PASSWORD_ARGON2_LANES_MAX)
        return "costs too much for each login; make it again with at most m=131072, t=10 and p=16";
    bool is_valid = out->iterations != 0 && out->lanes != 0 &&
                    out->memory_kib >= out->lanes * ARGON2_KIB_PER_LANE_MIN &&
                    out->salt_len >= ARGON2_SALT_MIN && out->digest_len >= ARGON2_DIGEST_MIN;
    return is_valid ? NULL : malformed;
}

const char *password_hash_parse(struct dun_slice text, struct password_hash *out)
{
    const size_t start = strlen(ARGON2_START);
    *out = (struct password_hash){0};
    if (dun_slice_starts(text, ARGON2_START))
        return parse_argon2(dun_slice(text.data + start, text.len - start), out);
    bool iterated = dun_slice_starts(text, "$7$");
    if (!iterated && !dun_slice_starts(text, "$6$")) return malformed;
    struct dun_slice rest = dun_slice(text.data + 3, text.len - 3);
    if (iterated) out->iterations = take_number(&rest, "", '$');
    if (out->iterations > PASSWORD_ITERATIONS_MAX)
        return "has over 1,000,000 iterations, so each login would take seconds; make it again "
               "with "
               "fewer";
    out->salt_len = read_bytes(dun_slice_take(&rest, '$'), true, out->salt, sizeof out->salt);
    out->digest_len = read_bytes(rest, true, out->digest, sizeof out->digest);
    bool is_valid = (!iterated || out->iterations != 0) && out->salt_len != 0 &&
                    out->digest_len == sizeof out->digest;
    return is_valid ? NULL : malformed;
}

bool password_hash_is_slow(const struct password_hash *hash)
{
    return hash->memory_kib != 0 || hash->iterations > QUICK_ITERATIONS_MAX;
}

/* Only libsodium's function for the encoded form takes any length of salt, and several lanes. */
static bool matches_argon2(const struct password_hash *hash, struct dun_slice password)
{
    char salt[2 * PASSWORD_SALT_MAX], digest[2 * PASSWORD_DIGEST_BYTES];
    char text[sizeof salt + sizeof digest + 64];
    sodium_bin2base64(salt, sizeof salt, hash->salt, hash->salt_len, UNPADDED);
    sodium_bin2base64(digest, sizeof digest, hash->digest, hash->digest_len, UNPADDED);
    (void)snprintf(text, sizeof text, ARGON2_START "m=%u,t=%u,p=%u$%s$%s", hash->memory_kib,
                   hash->iterations, hash->lanes, salt, digest);
    return crypto_pwhash_argon2id_str_verify(
               text, password.len == 0 ? "" : (const char *)password.data, password.len) == 0;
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
    struct password_hash hash = {.digest_len = PASSWORD_DIGEST_BYTES};
    (void)derive_digest(&hash, password, hash.digest); /* only PBKDF2 can fail */
    return hash;
}

bool password_hash_matches(const struct password_hash *hash, struct dun_slice password)
{
    uint8_t digest[PASSWORD_DIGEST_BYTES];
    if (hash->memory_kib != 0) return matches_argon2(hash, password);
    bool matches = derive_digest(hash, password, digest) &&
                   sodium_memcmp(digest, hash->digest, sizeof digest) == 0;
    sodium_memzero(digest, sizeof digest);
    return matches;
}
