/* transport/codec/jwt_keyring.h: reads public keys from PEM and from JSON Web Key Sets (RFC 7517).
 * (1) A key is taken or named, with the reason; none is dropped silently.
 * (2) Encodings are read leniently, because providers pad and trim numbers in many ways. What a key
 *     may be used for is read strictly. */
#ifndef DUN_TRANSPORT_CODEC_JWT_KEYRING_H
#define DUN_TRANSPORT_CODEC_JWT_KEYRING_H

#include "transport/codec/jwt_key.h"

/* Zero-initialise to start. */
struct jwt_keyring {
    struct jwt_key keys[JWT_KEYS_MAX];
    uint32_t count;
    uint32_t overflow; /* keys that found no room */
};

struct jwt_key_report {
    /* @which: "key 3 (kid abc)", without quotes or control characters. @routine: the key was never
     * meant to verify tokens. */
    void (*left_out)(void *ctx, const char *which, const char *why, bool routine);
    void *ctx;
};

void jwt_keyring_deinit(struct jwt_keyring *ring);
/* Adds a copy of @key. */
void jwt_keyring_add(struct jwt_keyring *ring, const struct jwt_key *key);

/* Adds all public keys and certificates of @pem, except the authorities of a chain.
 * Errors: DUN_E_MALFORMED none can be used. */
dun_err jwt_keyring_add_pem(struct jwt_keyring *ring, struct dun_slice pem,
                            struct jwt_key_report report) DUN_MUST_USE;
/* Adds the keys of a set, which may have none. Errors: DUN_E_MALFORMED it is no set, or it has
 * damaged keys and no good one. */
dun_err jwt_keyring_add_set(struct jwt_keyring *ring, struct dun_slice json,
                            struct jwt_key_report report) DUN_MUST_USE;

#endif
