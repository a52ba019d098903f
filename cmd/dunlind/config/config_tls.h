/* cmd/dunlind/config/config_tls.h: the certificates that the configuration names. */
#ifndef DUN_CMD_DUNLIND_CONFIG_TLS_H
#define DUN_CMD_DUNLIND_CONFIG_TLS_H

#include "cmd/dunlind/config/config.h"
#include "transport/tls/tls_server.h"

/* Adds a fault for files that do not belong together or cannot be used, and a warning for each
 * chain that is not valid now or is expiring (tls_chain.h), at the earliest two weeks before its end. */
void tls_check(struct config *c);
/* Adds such a warning for the file of authorities at @path, the value of @key. */
void tls_check_authorities(struct config *c, const char *key, const char *path);
enum { TLS_CLIENT, TLS_MQTT, TLS_PROFILES };
extern const struct tls_profile tls_profiles[TLS_PROFILES];

/* Loads the files of client.tls, as tls_server_load() does. They may have changed since their check. */
dun_err tls_load(const struct config *c, struct tls_server *t, bool waits, char *why,
                 size_t why_size) DUN_MUST_USE;

#endif
