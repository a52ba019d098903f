/* cmd/dunlind/fingerprint.h: computes the fingerprints of cluster/credentials.h. */
#ifndef DUN_CMD_DUNLIND_FINGERPRINT_H
#define DUN_CMD_DUNLIND_FINGERPRINT_H

#include "cluster/credentials.h"
#include "cmd/dunlind/config/config.h"

/* @o was made from @c. Its token keys beyond those of @c come from token.jwks_url. */
void fingerprint_credentials(const struct config *c, const struct hub_options *o,
                             struct credentials *out);

#endif
