/* transport/hub/access/token.h: checks the token of a client with the keys that the peer has now.
 * Why: keys may come from an identity provider (token.jwks_url) that was away when the peer
 * started, or that has a new key since. Then nobody can say yet that a token is wrong. */
#ifndef DUN_TRANSPORT_HUB_ACCESS_TOKEN_H
#define DUN_TRANSPORT_HUB_ACCESS_TOKEN_H

#include "transport/codec/jwt.h"
#include "transport/hub/conn/session_io.h"

/* *out borrows from hub->body. Errors: DUN_E_UNREADY its key may be known soon, or the client has
 * sent too many tokens, so it is to try again; DUN_E_EXPIRED, also if a recent reload has withdrawn it;
 * any other: it is refused, and
 * counted. */
dun_err token_verify(struct session *s, struct dun_slice token, enum jwt_kind kind,
                     struct jwt_claims *out) DUN_MUST_USE;
/* The same for a refresh. A token that is not valid yet gives DUN_E_UNREADY, because the client
 * still has its old one. */
dun_err token_verify_renewal(struct session *s, struct dun_slice token, enum jwt_kind kind,
                             struct jwt_claims *out) DUN_MUST_USE;
/* The seconds after which a grant that ends at @expires_s is to be renewed: at least 1, at most a
 * year. It is early by a random time, so that grants with one end do not come due together.
 * @before_s: the end of the grant that this one renews; 0: none. */
uint32_t token_ttl(struct hub *h, uint64_t expires_s, uint64_t before_s);

#endif
