/* cmd/dunlind/jwks.h: fetches the keys for tokens from token.jwks_url, again and again.
 * (1) Fetched keys stay in use until another set comes, since the provider may be down for a while.
 * (2) They may be out of date at any moment. So a token that none of them signed is wrong only if a
 *     fetch has succeeded that began after the token was first seen.
 * Threads: one of its own, which calls found(). */
#ifndef DUN_CMD_DUNLIND_JWKS_H
#define DUN_CMD_DUNLIND_JWKS_H

#include "base/log.h"
#include "base/slice.h"

struct jwks;

struct jwks_config {
    const char *url; /* checked; outlives the rest */
    const struct dun_log *log;
    void *ctx;
    /* The answer has changed. false: it is unusable, and the old keys stay. */
    bool (*found)(void *ctx, struct dun_slice json);
    const char *ca_file; /* NULL: the authorities of this host */
};

struct jwks *jwks_start(const struct jwks_config *c);
/* Any thread. Fetches the keys as soon as no other fetch is under way. */
void jwks_fetch_now(struct jwks *j);
/* Any thread. Has a fetch succeeded, found() included, that began after the first call with this
 * @token? If not, one is begun, at a limited rate. */
bool jwks_fetched_since(struct jwks *j, struct dun_slice token);
void jwks_stop(struct jwks *j); /* NULL is fine */

#endif
