/* transport/disk/backup_restore.h: fills a data directory from a backup (store/journal/backup.h).
 * (1) Nothing changes until all of the backup has been read and found intact.
 * (2) The files are marked, so the next start takes a new id and claims no promise of the old one.
 * (3) Files that were there are set aside. */
#ifndef DUN_TRANSPORT_DISK_BACKUP_RESTORE_H
#define DUN_TRANSPORT_DISK_BACKUP_RESTORE_H

#include "store/journal/backup.h"
#include "transport/disk/directory.h"

/* @d is writable, and has @path. @in is the backup, and messages call it @in_name.
 * @aside gets the name of the files that were there, or "". @summary is set if the backup has one.
 * Errors: DUN_E_CONFLICT it has files, without @replace; DUN_E_MALFORMED; DUN_E_IO. @why has the
 * remedy. */
dun_err backup_restore(struct directory *d, const char *path, int in, const char *in_name,
                       bool replace, struct backup_summary *summary, char aside[ASIDE_NAME_SIZE],
                       char *why, size_t why_size) DUN_MUST_USE;

/* Syncs and marks the files of @d as they are, as a restore does. Fails with -1 and errno. */
int backup_mark_restored(struct directory *d);
/* Sets the files of @d aside, and leaves it empty. Fails likewise; ENOENT: it has none. */
int backup_reset(struct directory *d, char aside[ASIDE_NAME_SIZE]);

#endif
