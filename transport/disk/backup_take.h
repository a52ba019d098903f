/* transport/disk/backup_take.h: takes a backup (store/journal/backup.h) of a data directory, also while its peer
 * runs. The peer takes no part, so it never waits.
 * Why that is consistent: only the head is ever overwritten, and a file that is open outlasts its
 * removal. So a copy of the head, with all files held open, is what a power cut would have left. */
#ifndef DUN_TRANSPORT_DISK_BACKUP_TAKE_H
#define DUN_TRANSPORT_DISK_BACKUP_TAKE_H

#include "store/journal/backup.h"
#include "store/journal/journal.h"

/* Verifies the files, and then writes them to @out. @report and @summary describe them.
 * Errors: DUN_E_MALFORMED they are damaged, or there are none, or they lack a group and there is no
 * @force; DUN_E_IO. @why has the remedy. */
dun_err backup_take(const char *path, int out, bool force, struct journal_report *report,
                    struct backup_summary *summary, char *why, size_t why_size) DUN_MUST_USE;

#endif
