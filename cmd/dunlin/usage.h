/* cmd/dunlin/usage.h: prints a result of the method sessions_usage, for `sessions usage` and `status`. */
#ifndef DUN_CMD_DUNLIN_USAGE_H
#define DUN_CMD_DUNLIN_USAGE_H

#include "base/slice.h"

/* Each line has a prefix, because a script would take the rows of a table in `status` for peers. */
void usage_print_backlogs(struct dun_slice usage);
void usage_print_users(struct dun_slice usage);

#endif
