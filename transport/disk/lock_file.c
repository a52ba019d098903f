/* transport/disk/lock_file.c: see the header. */
#include "transport/disk/lock_file.h"

#include "transport/disk/files.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

/* NFS grants an exclusive lock only on a file that is open for writing. */
static void open_or_create(struct lock_file *l, int dir, bool writer)
{
    const int flags = (writer ? O_RDWR : O_RDONLY) | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC;
    *l = (struct lock_file){.fd = openat(dir, LOCK_FILE_NAME, flags)};
    if (l->fd >= 0 || errno != ENOENT || !writer) return;
    l->fd = openat(dir, LOCK_FILE_NAME, flags | O_CREAT | O_EXCL, 0600);
    l->created = l->fd >= 0;
    if (l->created)
        files_copy_owner(dir, l->fd);
    else if (errno == EEXIST)
        l->fd = openat(dir, LOCK_FILE_NAME, flags);
}

int lock_file_take(struct lock_file *l, int dir, bool writer)
{
    open_or_create(l, dir, writer);
    if (l->fd < 0) return errno == ENOENT && !writer ? 0 : errno;
    int error = flock(l->fd, (writer ? LOCK_EX : LOCK_SH) | LOCK_NB) == 0 ? 0 : errno;
    /* Its last holder may have deleted it since it was opened here. */
    if (error == 0 && lock_file_is_lost(l, dir)) error = EWOULDBLOCK;
    if (error == 0) return 0;
    close(l->fd);
    *l = (struct lock_file){.fd = -1};
    return error;
}

bool lock_file_is_lost(const struct lock_file *l, int dir)
{
    struct stat held, named;
    if (l->fd < 0) return false;
    if (fstat(l->fd, &held) != 0 || fstatat(dir, LOCK_FILE_NAME, &named, AT_SYMLINK_NOFOLLOW) != 0)
        return errno == ENOENT || errno == ESTALE;
    return held.st_ino != named.st_ino;
}

void lock_file_release(struct lock_file *l, int dir)
{
    if (l->fd < 0) return;
    if (l->created && faccessat(dir, "head", F_OK, 0) != 0 && !lock_file_is_lost(l, dir))
        (void)unlinkat(dir, LOCK_FILE_NAME, 0);
    close(l->fd);
    *l = (struct lock_file){.fd = -1};
}
