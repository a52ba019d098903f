/* store/journal/journal_salvage.h: the messages in the intact chunks of a damaged snapshot.
 * Why: a group cannot be built from a part of its stream, but its operator may have no other copy. */
#ifndef DUN_STORE_JOURNAL_JOURNAL_SALVAGE_H
#define DUN_STORE_JOURNAL_JOURNAL_SALVAGE_H

#include "store/journal/journal_cursor.h"

/* Gives them to @config->left_out. It goes on behind a bad record only if the length of that is intact:
 * a search for the next one could take a message's data for a record. */
void journal_salvage_snapshot(const struct journal_config *config, struct journal_cursor *c,
                              struct journal_file file);

#endif
