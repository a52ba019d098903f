/* cmd/dunlin/store/store_salvage.h: prints every intact message of a data directory as a line of JSON.
 * Those with a known position come first, and each channel's are in order. */
#ifndef DUN_CMD_DUNLIN_STORE_STORE_SALVAGE_H
#define DUN_CMD_DUNLIN_STORE_STORE_SALVAGE_H

#include "transport/disk/directory.h"

/* @store is empty, and retains everything. Returns the exit status. */
int store_salvage(struct directory *d, const char *path, struct store *store);

#endif
