/* cmd/dunlind/config/config_secret.h: secrets that come from files.
 * Each secret has two forms: its value (api.key) and a file that holds it (api.key_file). The key
 * table marks the pairs. Once they are resolved, the rest of the peer sees only the value.
 * (1) The form from the later source wins. Both forms in one source are an error.
 * (2) No message contains a secret. */
#ifndef DUN_CMD_DUNLIND_CONFIG_SECRET_H
#define DUN_CMD_DUNLIND_CONFIG_SECRET_H

#include "cmd/dunlind/config/config.h"

/* Chooses the form of each secret and reads the files. Call it before config_finish(). */
void config_read_secrets(struct config *c);
/* Reads @path again, for each reloadable secret that came from it. Call it before config_finish(). */
void config_read_secret_again(struct config *c, const char *path);
/* Reads the files of the users of MQTT, and builds their table. Call it after all other sources. */
void config_read_users(struct config *c, char *const *environ_);

#endif
