/* cmd/dunlind/config/config_hash.h: a fingerprint of the namespaces, which peers compare. */
#ifndef DUN_CMD_DUNLIND_CONFIG_HASH_H
#define DUN_CMD_DUNLIND_CONFIG_HASH_H

#include "cmd/dunlind/config/config.h"

/* Covers the names and options of all namespaces; never 0. It does not depend on their order, on
 * the host's byte order, or on options that are zero, so a release with more options agrees.
 * A release that changes an option's default must gossip its hash in a new field (meta.c). */
uint64_t config_namespaces_hash(const struct config *c);

#endif
