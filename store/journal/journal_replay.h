/* store/journal/journal_replay.h: reads a data directory into the store, after the scan has verified the log:
 * each group's snapshot, then its records after its last BASE.
 * (1) Whatever is damaged, a group ends up with a true start of its log. It ends before the first
 *     record that may depend on a lost one, and the other groups go on. */
#ifndef DUN_STORE_JOURNAL_JOURNAL_REPLAY_H
#define DUN_STORE_JOURNAL_JOURNAL_REPLAY_H

#include "store/journal/journal_scan.h"

/* Reports further damage to @s. Errors: DUN_E_VERSION; those of the reader. */
dun_err journal_replay(struct journal *j, struct journal_scan *s) DUN_MUST_USE;

#endif
