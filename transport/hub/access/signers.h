/* transport/hub/access/signers.h: finds the grants whose tokens a reload would refuse, without keeping tokens.
 * A signer is a key, with the issuer and the audience that a token names. A grant keeps its number, in one byte.
 * (1) Only a key of the configuration can be withdrawn. A provider's keys change as a routine, while the tokens
 *     that they have signed are still good.
 * (2) A number is reused only after the review that has ended its grants.
 * (3) The signers for which the table has no room share one number, which any withdrawal ends. */
#ifndef DUN_TRANSPORT_HUB_ACCESS_SIGNERS_H
#define DUN_TRANSPORT_HUB_ACCESS_SIGNERS_H

#include "transport/hub/options.h"
#include "transport/hub/state/hub_state.h"

/* Returns the number for a token that the present options have verified. It is never 0. */
uint8_t signers_add(struct hub *h, const struct jwt_claims *claims);
/* For a protocol's review(). @number is 0 for a grant without a token. */
bool signers_is_withdrawn(const struct hub *h, uint8_t number);
/* Puts the keys, issuer and audience from before the last withdrawal into @policy. Returns false if there was
 * none in the last minutes. */
bool signers_former_policy(const struct hub *h, struct jwt_policy *policy);

void signers_reload(struct hub *h,
                    const struct hub_options *next); /* before h->options is replaced */
void signers_deinit(struct hub *h);

#endif
