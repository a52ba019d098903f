/* transport/codec/password_hash.h: password hashes as mosquitto_passwd writes them.
 *     $6$SALT$DIGEST               SHA-512 of the password and then the salt
 *     $7$ITERATIONS$SALT$DIGEST    PBKDF2 with HMAC-SHA-512
 * SALT and DIGEST are in base64. The first form is not the $6$ of crypt(3). */
#ifndef DUN_TRANSPORT_CODEC_PASSWORD_HASH_H
#define DUN_TRANSPORT_CODEC_PASSWORD_HASH_H

#include "base/slice.h"

enum {
    PASSWORD_SALT_MAX = 64,
    PASSWORD_DIGEST_BYTES = 64,
    /* A worker serves no other client while it checks a password, and this many take about 10 ms. */
    PASSWORD_ITERATIONS_MAX = 10000
};

/* It has no padding, and its unused bytes are zero. So equal hashes have equal bytes. */
struct password_hash {
    uint32_t iterations; /* 0: a single SHA-512 */
    uint32_t salt_len;
    uint8_t salt[PASSWORD_SALT_MAX], digest[PASSWORD_DIGEST_BYTES];
};

/* Returns NULL, or a static text that says what is wrong with @text and what to write. */
const char *password_hash_parse(struct dun_slice text, struct password_hash *out);
/* For a password that was given as it is. The hash has no salt, and only serves to compare. */
struct password_hash password_hash_of(struct dun_slice password);
/* The time that this takes does not depend on how much of the password is right. */
bool password_hash_matches(const struct password_hash *hash, struct dun_slice password);

#endif
