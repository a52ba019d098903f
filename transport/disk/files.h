/* transport/disk/files.h: small operations on the files of a folder, shared by transport/disk only.
 * They take descriptors of folders, and fail with -1 and errno. */
#ifndef DUN_TRANSPORT_DISK_FILES_H
#define DUN_TRANSPORT_DISK_FILES_H

#include "base/slice.h"

#include <dirent.h>

/* In a data directory. The first marks files that a restore has put there, until a peer has started
 * from them. The second is the folder in which a restore collects them. */
#define FILES_RESTORED "restored"
#define FILES_RESTORING "restore.tmp"
#define FILES_SETTINGS "retention" /* see spare.h */
#define FILES_BIRTH "birth"        /* see birth.h */

typedef int (*files_visit_fn)(int dir, const char *name, void *arg);

/* Closes @fd unless it is -1, and returns @result with errno as it was. */
int files_close(int fd, int result);
int files_open_folder(int dir, const char *name);
/* Visits the names that @wanted accepts, in order, until a visit fails. */
int files_visit(int dir, int (*wanted)(const struct dirent *), files_visit_fn visit, void *arg);
/* The same for the journal's files that have their final names. */
int files_visit_journal(int dir, files_visit_fn visit, void *arg);
int files_remove_journal(int dir);
int files_remove_folder(int dir, const char *name); /* that holds only a journal's files */
/* Root works for the peer's user, who must be able to use what root creates. Some file systems have
 * no owners, so a refusal is no error. */
void files_copy_owner(int from, int to);
int files_write(int fd, struct dun_slice bytes);

#endif
