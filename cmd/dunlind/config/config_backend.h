/* cmd/dunlind/config/config_backend.h: the keys of the section `backend`. */
#ifndef DUN_CMD_DUNLIND_CONFIG_BACKEND_H
#define DUN_CMD_DUNLIND_CONFIG_BACKEND_H

#include "cmd/dunlind/config/config.h"

/* Adds a fault for each value that cannot work. Call it after config_finish(). */
void config_backend_check(struct config *c);
/* Adds a fault unless @file, the value of @key, is NULL or holds certificates, and a warning
 * if their dates are wrong. */
void config_backend_check_authority(struct config *c, const char *key, const char *file);
/* Borrows from @c. */
struct backend_options config_backend(const struct config *c);

#endif
