/* cmd/dunlind/config/config_token.h: the keys that client tokens are verified with, from all places that
 * the configuration names. */
#ifndef DUN_CMD_DUNLIND_CONFIG_TOKEN_H
#define DUN_CMD_DUNLIND_CONFIG_TOKEN_H

#include "cmd/dunlind/config/config.h"
#include "transport/client/client_servers.h"

/* Fills in token_keys, and adds a fault for each file that is malformed. */
void token_check(struct config *c);
/* Parses an address of a key set. Returns why keys must not be fetched from it, or NULL. */
const char *token_url_fault(const char *url, struct client_servers *out);
/* The audience that every token must name, or NULL. */
const char *token_audience(const struct config *c);

#endif
