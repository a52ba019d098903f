/* cmd/dunlind/config/config_pattern.h: checks one entry of a list that grants channels. */
#ifndef DUN_CMD_DUNLIND_CONFIG_PATTERN_H
#define DUN_CMD_DUNLIND_CONFIG_PATTERN_H

#include "cmd/dunlind/config/config.h"

/* Returns NULL if @entry, which lacks its namespace, is a name or a pattern in @ns. */
const char *config_pattern_mistake(const struct config *c, const struct hub_namespace *ns,
                                   const char *entry);

#endif
