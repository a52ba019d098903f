/* transport/disk/durable.c: see the header. */
#include "transport/disk/durable.h"

#include "transport/disk/files.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

/* Opens the directory in which the file @fd has its name. Only the kernel knows that directory if a
 * shell has opened the file. Returns -1 if it is unreadable, or outside this mount namespace. */
static int open_folder_of(int fd, const struct stat *file)
{
    char link[32], path[PATH_MAX];
    struct stat named;
    (void)snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    ssize_t len = readlink(link, path, sizeof path - 1);
    if (len <= 0 || path[0] != '/') return -1;
    path[len] = '\0';
    if (stat(path, &named) != 0 || named.st_dev != file->st_dev || named.st_ino != file->st_ino)
        return -1;
    strrchr(path, '/')[1] = '\0';
    return open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

int durable_sync(int fd)
{
    struct stat st;
    if (fstat(fd, &st) != 0) return -1;
    if (!S_ISREG(st.st_mode) && !S_ISDIR(st.st_mode)) return 0;
    if (fsync(fd) != 0) return errno == EINVAL ? 0 : -1;
    int folder = S_ISDIR(st.st_mode) ? files_open_folder(fd, "..") : open_folder_of(fd, &st);
    if (folder < 0) return syncfs(fd); /* slower, but it needs no access to the directory */
    /* Above a mount point, the directory may be on a file system that is read-only. */
    return files_close(folder, fsync(folder) == 0 || errno == EINVAL || errno == EROFS ? 0 : -1);
}
