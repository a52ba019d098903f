/* transport/disk/lock_file.h: the file "lock" of a data directory, which keeps out other hosts.
 * Why a file: NFS passes the lock of a file on to its server, but that of a directory holds only on
 * one host. The directory is locked as well (directory.c), which holds where the file
 * cannot be made.
 * (1) The file is empty, and only its lock has a meaning. So it is never stale, and never synced.
 * (2) A reader creates nothing. If there is no file, no writer holds it. */
#ifndef DUN_TRANSPORT_DISK_LOCK_FILE_H
#define DUN_TRANSPORT_DISK_LOCK_FILE_H

#include <stdbool.h>

#define LOCK_FILE_NAME "lock"

struct lock_file {
    int fd;       /* -1: it is not held */
    bool created; /* by this process */
};

/* Returns 0 or an errno; EWOULDBLOCK means that another process holds it. Sets *@l in any case. */
int lock_file_take(struct lock_file *l, int dir, bool writer);
/* Returns true if the file that is held was deleted or replaced, and so keeps nobody out. */
bool lock_file_is_lost(const struct lock_file *l, int dir);
/* Deletes a file that this process has created, unless the directory has a peer's files by now. So
 * a command that was given the wrong directory leaves nothing there. */
void lock_file_release(struct lock_file *l, int dir);

#endif
