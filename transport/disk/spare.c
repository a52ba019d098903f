/* transport/disk/spare.c: see the header. */
#include "transport/disk/spare.h"

#include "store/journal/journal.h"
#include "transport/disk/files.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/statvfs.h>
#include <unistd.h>

enum { FREE_PART = 8 /* of a small file system */ };

static const char settings[] = FILES_SETTINGS, new_settings[] = FILES_SETTINGS ".new";

bool spare_lacks_room(int dir)
{
    struct statvfs s;
    return fstatvfs(dir, &s) == 0 && s.f_bavail < s.f_blocks / FREE_PART &&
           (uint64_t)s.f_bavail * s.f_frsize < DUN_DISK_EXTRA_BYTES;
}

int spare_create(int dir, bool may_copy, char name[ASIDE_NAME_SIZE])
{
    if (spare_lacks_room(dir)) {
        errno = ENOSPC;
        return -1;
    }
    if (aside_collect(dir, may_copy) != 0) return -1;
    return aside_finish(dir, ASIDE_UNFINISHED, JOURNAL_ASIDE_SETTINGS, name);
}

bool spare_is_set(const char *name)
{
    const char *dash = strrchr(name, '-');
    return dash != NULL && strcmp(dash + 1, JOURNAL_ASIDE_SETTINGS) == 0;
}

struct expiry {
    int dir;
    char first_kept[ASIDE_NAME_SIZE]; /* names sort by their times */
    uint32_t removed;
};

static void expire_set(void *arg, const struct aside *set)
{
    struct expiry *e = arg;
    if (spare_is_set(set->name) && strcmp(set->name, e->first_kept) < 0)
        e->removed += aside_remove(e->dir, set->name) == 0;
}

uint32_t spare_expire(int dir, time_t now)
{
    struct expiry e = {.dir = dir};
    aside_name(now - SPARE_KEEP_S, JOURNAL_ASIDE_SETTINGS, e.first_kept);
    (void)aside_list(dir, expire_set, &e);
    return e.removed;
}

static void note_newest(void *name, const struct aside *set)
{
    if (spare_is_set(set->name) && set->bytes != 0) memcpy(name, set->name, sizeof set->name);
}

bool spare_make_room(int dir)
{
    char newest[ASIDE_NAME_SIZE] = "";
    (void)aside_list(dir, note_newest, newest);
    return aside_remove(dir, newest) == 0 || errno == ENOTEMPTY;
}

void spare_read_settings(int dir, struct dun_buf *out)
{
    int fd = openat(dir, settings, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return;
    dun_buf_reserve(out, SHRINK_SETTINGS_BYTES_MAX);
    ssize_t len = read(fd, out->data + out->len, SHRINK_SETTINGS_BYTES_MAX);
    if (len > 0) out->len += (size_t)len;
    close(fd);
}

int spare_write_settings(int dir, struct dun_slice bytes)
{
    int fd = openat(dir, new_settings, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (fd < 0 || files_close(fd, files_write(fd, bytes) == 0 ? fsync(fd) : -1) != 0) return -1;
    return renameat(dir, new_settings, dir, settings) == 0 ? fsync(dir) : -1;
}
