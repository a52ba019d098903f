/* cmd/dunlind/config/config_merge.h: the configuration that a reload would leave in use: the new
 * values of reloadable keys, and the old values of all others. */
#ifndef DUN_CMD_DUNLIND_CONFIG_MERGE_H
#define DUN_CMD_DUNLIND_CONFIG_MERGE_H

#include "cmd/dunlind/config/config_keys.h"

/* Does a reload from @used to @next apply the key or option @k? */
bool config_merge_applies(const struct key *k, const struct config *used,
                          const struct config *next);

/* Fills @out, fresh from config_init(), with values and their sources; config_check() derives the
 * rest. It gets the namespaces of @used, in their places, because the workers know them by these.
 * With @reshape the new ones of @next follow, and KEY_HISTORY options apply; neither for Kafka. */
void config_merge(const struct config *used, const struct config *next, bool reshape,
                  struct config *out);
/* Adds a fault to @merged where it would admit or lock out callers although neither @used nor
 * @next does. Such a state may be valid by itself, so config_check() does not find it. */
void config_merge_check(const struct config *used, const struct config *next,
                        struct config *merged);

#endif
