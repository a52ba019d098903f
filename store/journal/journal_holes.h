/* store/journal/journal_holes.h: reads a damaged log again, and goes on behind each damage.
 * Why: all groups share the log, and a bad record must cost only its own group.
 * (1) A run begins only at a record that is chained to an END with one of the peer's ids. Clients do
 *     not know these, so no message's data can pass for records.
 * (2) Each hole says which groups may have lost records in it. journal_replay.c decides which of
 *     those can go on. */
#ifndef DUN_STORE_JOURNAL_JOURNAL_HOLES_H
#define DUN_STORE_JOURNAL_JOURNAL_HOLES_H

#include "store/journal/journal_scan.h"

/* After a journal_scan() that found damage: replaces its runs and its last point.
 * Errors: as journal_scan(). */
dun_err journal_scan_past_holes(struct journal_scan *s) DUN_MUST_USE;

#endif
