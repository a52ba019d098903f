/* transport/codec/password_hash.h: password hashes as mosquitto_passwd writes them.
 *     $6$SALT$DIGEST                                     SHA-512 of the password and then the salt
 *     $7$ITERATIONS$SALT$DIGEST                          PBKDF2 with HMAC-SHA-512
 *     $argon2id$v=19$m=KIB,t=PASSES,p=LANES$SALT$DIGEST  Argon2id
 * SALT and DIGEST are in base64, which Argon2id does not pad. The first form is not the $6$ of crypt(3). */
#ifndef DUN_TRANSPORT_CODEC_PASSWORD_HASH_H
#define DUN_TRANSPORT_CODEC_PASSWORD_HASH_H

#include "base/slice.h"

enum {
    PASSWORD_SALT_MAX = 64,
    PASSWORD_DIGEST_BYTES = 64,
    /* At these bounds, one check takes about a second. */
    PASSWORD_ITERATIONS_MAX = 1000000,
    PASSWORD_ARGON2_PASSES_MAX = 10,
    PASSWORD_ARGON2_KIB_MAX = 128 << 10,
    PASSWORD_ARGON2_LANES_MAX = 16
};

/* It has no padding, and its unused bytes are zero. So equal hashes have equal bytes. */
struct password_hash {
    uint32_t iterations;        /* or the passes of Argon2id; 0: a single SHA-512 */
    uint32_t memory_kib, lanes; /* 0 unless it is Argon2id */
    uint32_t salt_len, digest_len;
    uint8_t salt[PASSWORD_SALT_MAX], digest[PASSWORD_DIGEST_BYTES];
};

/* Returns NULL, or a static text that says what is wrong with @text and what to write. */
const char *password_hash_parse(struct dun_slice text, struct password_hash *out);
/* For a password that was given as it is. The hash has no salt, and only serves to compare. */
struct password_hash password_hash_of(struct dun_slice password);
/* Returns true if a check takes longer than a worker may pause its other clients. */
bool password_hash_is_slow(const struct password_hash *hash);
/* The time that this takes does not depend on how much of the password is right. */
bool password_hash_matches(const struct password_hash *hash, struct dun_slice password);

#endif
