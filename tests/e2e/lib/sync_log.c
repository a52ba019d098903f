/* tests/e2e/lib/sync_log.c: preloaded into a program, it records what a power cut would leave.
 * Each sync appends a line to the file $SYNC_LOG: the inode, its owner, and then the size of a file or
 * the names in a directory, separated by slashes. With $SYNC_FAILS, syncs of directories fail. */
#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

static void print_names(FILE *log, int dir)
{
    struct dirent **entries = NULL;
    int count = scandirat(dir, ".", &entries, NULL, NULL);
    for (int i = 0; i < count; i++) {
        (void)fprintf(log, "/%s", entries[i]->d_name);
        free(entries[i]);
    }
    free((void *)entries);
}

int fsync(int fd)
{
    struct stat st;
    const char *path = getenv("SYNC_LOG");
    if (path == NULL || fstat(fd, &st) != 0) return -1;
    errno = S_ISREG(st.st_mode) || S_ISDIR(st.st_mode) ? EIO : EINVAL;
    if (errno == EINVAL || (S_ISDIR(st.st_mode) && getenv("SYNC_FAILS") != NULL)) return -1;
    FILE *log = fopen(path, "ae");
    if (log == NULL) return -1;
    (void)fprintf(log, "%llu/%u", (unsigned long long)st.st_ino, st.st_uid);
    if (S_ISDIR(st.st_mode))
        print_names(log, fd);
    else
        (void)fprintf(log, "/%lld", (long long)st.st_size);
    (void)fputc('\n', log);
    return fclose(log);
}

int fdatasync(int fildes)
{
    return fsync(fildes);
}
