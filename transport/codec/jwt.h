/* transport/codec/jwt.h: JSON Web Tokens (RFC 7519, RFC 7515).
 * Source of the claims: the tokens of the Centrifuge client protocol, version 2.
 * Why so narrow: the classic holes are `alg: none`, a token choosing its own
 * key type, and lenient base64. Here the caller lists the keys, each with its
 * algorithms, and a token whose `alg` none of them has is refused. */
#ifndef DUN_TRANSPORT_CODEC_JWT_H
#define DUN_TRANSPORT_CODEC_JWT_H

#include "transport/codec/jwt_key.h"

enum jwt_kind { JWT_CONNECTION, JWT_SUBSCRIPTION, JWT_EITHER /* `channel` tells which */ };

enum {
    JWT_ACL_MAX = 64, /* entries in each list of the claim `acl` */
    JWT_TRIES_MAX = 8 /* public keys that a token is compared with, as each costs a ms or so */
};

#define JWT_ACL_UNUSABLE "false" /* stands for an `acl` of another form, which grants nothing */

/* Text is decoded, empty when absent; raw is JSON text, empty when absent. */
struct jwt_claims {
    struct dun_slice sub;
    struct dun_slice channel, client; /* subscription tokens */
    bool has_client;
    uint64_t exp_s, nbf_s; /* 0 = absent */
    uint64_t issued_s;     /* a token's `iat`, or when the backend was asked; 0 = unknown */
    bool has_expire_at;
    uint64_t expire_at_s;      /* 0 = never, when has_expire_at */
    struct dun_slice info;     /* raw; b64info decoded and checked wins over info */
    struct dun_slice data;     /* raw; likewise with b64data */
    struct dun_slice channels; /* raw array of strings, checked; in a token, subs replaces it */
    struct dun_slice subs;     /* raw object of objects, checked */
    struct dun_slice override; /* raw object */
    struct dun_slice acl;      /* raw object, checked; or JWT_ACL_UNUSABLE */
    struct dun_slice meta;     /* raw; never shown to clients */
    struct dun_slice iss;      /* text */
    struct dun_slice aud;      /* raw string or array */
    uint8_t key_index;         /* of a verified token: which of the policy's keys has signed it */
    uint8_t signer;            /* 0, unless the hub sets it; see hub/access/signers.h */
};

/* What a token must satisfy. */
struct jwt_policy {
    enum jwt_kind kind;
    const struct jwt_key *keys; /* tried in this order */
    size_t key_count;
    const char *issuer;   /* NULL: any */
    const char *audience; /* NULL: only a token that is signed with a secret may name one */
    uint64_t now_s;       /* Unix seconds */
    uint32_t leeway_s;    /* by which `nbf` may be ahead, as the signer's clock may be */
};

#define JWT_PASSED "it has passed" /* why a token that has only expired is refused */

struct jwt_refusal {
    const char *claim, *why; /* static texts, for a token that is well signed; else NULL */
    struct dun_slice value;  /* of the claim, if that helps; borrows as the claims do */
    bool needs_key;          /* a public key that we lack may have signed it */
    bool early;              /* it will be valid later */
    bool ignored;            /* the token is good, but the claim grants nothing */
};

/* Verifies @token with any key that its `alg` and `kid` allow, and only then reads the claims. On
 * DUN_OK *out borrows from @scratch only; it is valid until @scratch is next written. Room is
 * reserved first. *refusal is always set.
 * Errors: DUN_E_MALFORMED not a JWT, or claims of the wrong type (also a `sub` that is a number);
 * DUN_E_TOO_BIG over DUN_TOKEN_MAX, or a date in milliseconds; DUN_E_UNKNOWN it has a `kid`, and no
 * key does; DUN_E_DENIED wrong signature, issuer or audience, a `crit` header, or a `channel` claim
 * in a connection token (none in a subscription token); DUN_E_EXPIRED `exp` has come, or `nbf` has
 * not: error 109. */
DUN_MUST_USE dun_err jwt_verify(struct dun_slice token, const struct jwt_policy *policy,
                                struct dun_buf *scratch, struct jwt_claims *out,
                                struct jwt_refusal *refusal);

/* Reads claims that came from a trusted source without a token. *out borrows from @json and from
 * @scratch, where jwt_claims_room() bytes are reserved first. Errors: DUN_E_MALFORMED; also if
 * `info` or `meta` is longer than a token can be. DUN_E_TOO_BIG an expiry is in milliseconds. */
DUN_MUST_USE dun_err jwt_read_claims(struct dun_slice json, struct dun_buf *scratch,
                                     struct jwt_claims *out);
static inline size_t jwt_claims_room(struct dun_slice json)
{
    return 2 * json.len + 8;
}

bool jwt_has_audience(struct dun_slice aud,
                      const char *audience); /* @aud as in struct jwt_claims */

/* When the connection or subscription ends: expire_at if given, else exp;
 * 0 = never. */
uint64_t jwt_expires_at_s(const struct jwt_claims *c);

/* Append a token signed with @key, a secret. @claims: a JSON object as text (asserted). */
void jwt_sign(struct dun_buf *b, const struct jwt_key *key, struct dun_slice claims);

#endif
