/* cmd/dunlind/config/config_voters.h: the keys that say who founds a cluster. */
#ifndef DUN_CMD_DUNLIND_CONFIG_VOTERS_H
#define DUN_CMD_DUNLIND_CONFIG_VOTERS_H

#include "cluster/node.h"
#include "cmd/dunlind/config/config.h"

bool config_voters_is_number(const char *text);
/* Part of config_finish(), once the peer has its name. Sets voters_wanted. */
void config_voters_finish(struct config *c);
/* @out borrows the strings of @c. */
void config_voters_apply(const struct config *c, struct node_config *out);

#endif
