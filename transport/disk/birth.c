/* transport/disk/birth.c: see the header. */
#include "transport/disk/birth.h"

#include "transport/disk/files.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

enum { TEXT_SIZE = 80 };

static const char record[] = FILES_BIRTH, new_record[] = FILES_BIRTH ".new";

/* Writes what the file @name should hold. Returns false if a birth time is not known. After a
 * power cut, btrfs may report 0. */
static bool describe(int dir, const char *name, char text[TEXT_SIZE])
{
    struct statx head, own;
    if (statx(dir, "head", 0, STATX_BTIME, &head) != 0 ||
        statx(dir, name, 0, STATX_BTIME, &own) != 0 ||
        (head.stx_mask & own.stx_mask & STATX_BTIME) == 0 || head.stx_btime.tv_sec == 0 ||
        own.stx_btime.tv_sec == 0)
        return false;
    (void)snprintf(text, TEXT_SIZE, "%lld.%09u %lld.%09u\n", (long long)head.stx_btime.tv_sec,
                   head.stx_btime.tv_nsec, (long long)own.stx_btime.tv_sec, own.stx_btime.tv_nsec);
    return true;
}

bool birth_shows_copy(int dir)
{
    char expected[TEXT_SIZE], found[TEXT_SIZE] = "";
    int fd = openat(dir, record, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    bool differs = fd >= 0 && read(fd, found, sizeof found - 1) > 0 &&
                   describe(dir, record, expected) && strcmp(found, expected) != 0;
    return files_close(fd, differs) != 0;
}

void birth_forget(int dir)
{
    (void)unlinkat(dir, record, 0);
}

void birth_record(int dir)
{
    char text[TEXT_SIZE];
    (void)unlinkat(dir, new_record, 0);
    int fd = openat(dir, new_record, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    bool written = fd >= 0 && describe(dir, new_record, text) &&
                   files_write(fd, dun_slice_str(text)) == 0 && fsync(fd) == 0;
    if (files_close(fd, written) == 0 || renameat(dir, new_record, dir, record) != 0) {
        (void)unlinkat(dir, new_record, 0);
        birth_forget(dir);
    }
    (void)fsync(dir); /* A disk that fails shows in the next write of the log. */
}
