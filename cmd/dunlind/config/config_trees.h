/* cmd/dunlind/config/config_trees.h: the checks and defaults for trees and their patterns. */
#ifndef DUN_CMD_DUNLIND_CONFIG_TREES_H
#define DUN_CMD_DUNLIND_CONFIG_TREES_H

#include "cmd/dunlind/config/config.h"

/* Call it before the other checks of namespaces, which need a tree's defaults. */
void config_finish_trees(struct config *c);

#endif
