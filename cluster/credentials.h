/* cluster/credentials.h: fingerprints of the tokens and keys that a peer accepts, and how two peers'
 * fingerprints compare.
 * A fingerprint is 16 bits of a hash under a cluster key. That finds all but one mistake in 65,536,
 * and lets all of them fit into the gossip. They are shown nowhere else. */
#ifndef DUN_CLUSTER_CREDENTIALS_H
#define DUN_CLUSTER_CREDENTIALS_H

#include "base/slice.h"

/* The numbers are on the wire. The last three have no value, and are only present or absent. */
enum credential {
    CREDENTIAL_HMAC,
    CREDENTIAL_PUBLIC_KEY,
    CREDENTIAL_JWKS_URL,
    CREDENTIAL_FETCHED_KEY, /* a public key from that address */
    CREDENTIAL_ISSUER,
    CREDENTIAL_AUDIENCE,
    CREDENTIAL_API_KEY,
    CREDENTIAL_BACKEND,
    CREDENTIAL_ANONYMOUS,
    CREDENTIAL_OPEN_API,
    CREDENTIAL_NONE
};

enum {
    FINGERPRINTS_MAX = 90,
    CREDENTIALS_KEYS_MAX = 4,
    CREDENTIALS_BYTES_MAX = 1 + 4 + CREDENTIAL_NONE + 2 * FINGERPRINTS_MAX
};

/* All fingerprints of a peer under one cluster key. Zero-initialise to start. */
struct fingerprints {
    uint8_t key_id[4];
    uint8_t ends[CREDENTIAL_NONE]; /* for each kind, the index after its last fingerprint */
    uint8_t at[FINGERPRINTS_MAX][2];
};

/* A peer gossips only under[0]. Whoever can open its packets has that cluster key too, so peers can
 * compare themselves at every step of a rotation. */
struct credentials {
    uint8_t cluster_keys; /* how many the peer holds */
    uint8_t count;        /* entries of @under; 0: the peer takes no part in comparisons */
    struct fingerprints under[CREDENTIALS_KEYS_MAX];
};

/* Add the kinds in ascending order. */
void fingerprints_add(struct fingerprints *f, enum credential kind, const uint8_t print[2]);
/* The key of the configuration that sets @kind. */
const char *credential_setting(enum credential kind);

/* Returns the length. If @room is too small, it leaves the fingerprints out. */
size_t credentials_encode(const struct credentials *c, size_t room,
                          uint8_t out[CREDENTIALS_BYTES_MAX]);
/* Empty or malformed @bytes give credentials without fingerprints. */
void credentials_decode(struct dun_slice bytes, struct credentials *out);

bool credentials_comparable(const struct credentials *a, const struct credentials *b);

/* The next three return CREDENTIAL_NONE if there is no such kind, or the two are not comparable. */

/* A kind of which @peer accepts nothing that @voter accepts. One common secret is enough, so that
 * every step of a rotation passes. */
enum credential credentials_refused(const struct credentials *peer,
                                    const struct credentials *voter);
/* As before, but only if @peer admits no client at all, or no caller of the API. */
enum credential credentials_absent(const struct credentials *peer, const struct credentials *voter);
/* A kind that @model has, and in which @peer is not exactly the same. */
enum credential credentials_unequal(const struct credentials *peer,
                                    const struct credentials *model);

#endif
