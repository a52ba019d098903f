/* transport/disk/directory.c: see the header. */
#include "transport/disk/directory.h"

#include "base/alloc.h"
#include "base/assert.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/statvfs.h>
#include <unistd.h>

struct open_file {
    char name[JOURNAL_NAME_SIZE]; /* "": the slot is free */
    int fd;
    uint64_t used; /* directory.uses at the time */
};

struct directory {
    const char *path;
    int fd, mode;
    struct open_file files[DIRECTORY_FILES_MAX];
    uint64_t uses;
    int read_error; /* errno */
};

dun_err directory_open(struct directory **out, const char *path, bool writable, char *why,
                       size_t why_size)
{
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0 || (writable && faccessat(fd, ".", W_OK | X_OK, AT_EACCESS) != 0)) {
        (void)snprintf(why, why_size, "%s: %s; %s", path, strerror(errno),
                       errno == ENOENT ? "mount its volume, or create the directory if it is new"
                                       : "it must be a directory that this user owns");
        if (fd >= 0) close(fd);
        return DUN_E_CONFIG;
    }
    if (flock(fd, (writable ? LOCK_EX : LOCK_SH) | LOCK_NB) != 0) {
        (void)snprintf(why, why_size, "%s: %s", path,
                       errno == EWOULDBLOCK
                           ? "another process is using it; stop that one, or use another directory"
                           : "it cannot be locked; use a local file system");
        close(fd);
        return DUN_E_IN_USE;
    }
    struct directory *d = dun_calloc(1, sizeof *d);
    d->path = path;
    d->fd = fd;
    d->mode = writable ? O_RDWR : O_RDONLY;
    *out = d;
    return DUN_OK;
}

static void close_slot(struct open_file *f)
{
    if (f->name[0] != '\0') close(f->fd);
    *f = (struct open_file){0};
}

static void close_file(struct directory *d, const char *name)
{
    for (size_t i = 0; i < DUN_COUNT(d->files); i++)
        if (strcmp(d->files[i].name, name) == 0) close_slot(&d->files[i]);
}

void directory_close(struct directory *d)
{
    if (d == NULL) return;
    for (size_t i = 0; i < DUN_COUNT(d->files); i++)
        close_slot(&d->files[i]);
    close(d->fd);
    dun_free(d);
}

/* A descriptor of the file, or -1. A journal writes to four files at a time at most, so none is
 * closed between a write and the sync that would report its failure. */
static int descriptor(struct directory *d, const char *name, int flags)
{
    struct open_file *slot = &d->files[0];
    for (size_t i = 0; i < DUN_COUNT(d->files); i++) {
        struct open_file *f = &d->files[i];
        if (strcmp(f->name, name) == 0) {
            f->used = ++d->uses;
            return f->fd;
        }
        if (f->used < slot->used) slot = f;
    }
    close_slot(slot);
    int fd = openat(d->fd, name, d->mode | flags | O_CLOEXEC, 0600);
    if (fd < 0) return -1;
    *slot = (struct open_file){.fd = fd, .used = ++d->uses};
    (void)snprintf(slot->name, sizeof slot->name, "%s", name);
    return fd;
}

/* ---- reading ---- */

static dun_err read_failed(struct directory *d)
{
    d->read_error = errno;
    /* File systems report a wrong checksum of their own with the last two. */
    return errno == EIO || errno == EBADMSG || errno == EUCLEAN ? DUN_E_IO : DUN_E_DENIED;
}

static dun_err list_files(void *ctx, void (*each)(void *arg, const char *name), void *arg)
{
    struct directory *d = ctx;
    struct dirent **entries = NULL;
    int count = scandirat(d->fd, ".", &entries, NULL, alphasort);
    if (count < 0) return read_failed(d);
    for (int i = 0; i < count; i++) {
        each(arg, entries[i]->d_name);
        dun_free(entries[i]);
    }
    dun_free((void *)entries);
    return DUN_OK;
}

static dun_err read_file(void *ctx, const char *name, uint64_t offset, void *to, size_t size,
                         size_t *got)
{
    struct directory *d = ctx;
    int fd = descriptor(d, name, 0);
    if (fd < 0) return read_failed(d);
    for (*got = 0; *got < size;) {
        ssize_t n = pread(fd, (char *)to + *got, size - *got, (off_t)(offset + *got));
        if (n == 0) break;
        if (n < 0 && errno != EINTR) return read_failed(d);
        if (n > 0) *got += (size_t)n;
    }
    return DUN_OK;
}

dun_err directory_read(struct directory *d, const struct journal_config *c, struct journal **out,
                       struct journal_report *report, char *why, size_t why_size)
{
    dun_err e = journal_open(out, c, &(struct journal_reader){d, list_files, read_file}, report);
    for (size_t i = 0; i < DUN_COUNT(d->files); i++)
        close_slot(&d->files[i]);
    if (e == DUN_E_VERSION)
        (void)snprintf(why, why_size,
                       "%s/%s has format %u, and this release reads up to %d; run the release that "
                       "wrote it, or move the files away to copy from the other peers",
                       d->path, report->file, report->format, JOURNAL_FORMAT);
    else if (e == DUN_E_CONFLICT)
        (void)snprintf(
            why, why_size,
            "%s: %s (%s, with %u groups); use this peer's own directory, move these files away, "
            "or start once with --restored if it is a backup",
            d->path, report->why, report->end.name, report->end.group_count);
    else if (e != DUN_OK)
        (void)snprintf(why, why_size, "%s/%s: %s; the user that runs dunlind must own the files",
                       d->path, report->file, strerror(d->read_error));
    return e;
}

/* ---- writing ---- */

static int write_all(int fd, struct dun_slice bytes, uint64_t offset)
{
    for (size_t done = 0; done < bytes.len;) {
        ssize_t n = pwrite(fd, bytes.data + done, bytes.len - done, (off_t)(offset + done));
        if (n < 0 && errno != EINTR) return -1;
        if (n > 0) done += (size_t)n;
    }
    return 0;
}

static int rename_file(struct directory *d, struct journal_file file, const char *name)
{
    char final[JOURNAL_NAME_SIZE];
    file.temporary = false;
    journal_file_name(file, final);
    close_file(d, name);
    close_file(d, final);
    return renameat(d->fd, name, d->fd, final);
}

static int remove_file(struct directory *d, const char *name)
{
    close_file(d, name);
    return unlinkat(d->fd, name, 0) == 0 || errno == ENOENT ? 0 : -1;
}

/* Negative: it failed, see errno. */
static int perform(struct directory *d, const struct journal_io *io,
                   struct directory_outcome *outcome)
{
    const char *name = outcome->file;
    int fd = -1;
    switch (io->type) {
    case JOURNAL_IO_CREATE:
        return remove_file(d, name) != 0 ? -1 : descriptor(d, name, O_CREAT | O_EXCL);
    case JOURNAL_IO_WRITE:
        fd = descriptor(d, name, 0);
        return fd < 0 ? -1 : write_all(fd, dun_blob_slice(io->bytes), io->offset);
    case JOURNAL_IO_TRUNCATE:
        fd = descriptor(d, name, 0);
        return fd < 0 ? -1 : ftruncate(fd, (off_t)io->offset);
    case JOURNAL_IO_SYNC: fd = descriptor(d, name, 0); return fd < 0 ? -1 : fdatasync(fd);
    case JOURNAL_IO_RENAME: return rename_file(d, io->file, name);
    case JOURNAL_IO_REMOVE: return remove_file(d, name);
    case JOURNAL_IO_SYNC_DIRECTORY: return fsync(d->fd);
    case JOURNAL_IO_SET_ASIDE: return aside_create(d->fd, io->reason, outcome->aside);
    }
    DUN_UNREACHABLE();
}

dun_err directory_perform(struct directory *d, const struct journal_batch *batch,
                          struct directory_outcome *outcome)
{
    static const char *const calls[] = {
        [JOURNAL_IO_CREATE] = "create",       [JOURNAL_IO_WRITE] = "write",
        [JOURNAL_IO_TRUNCATE] = "truncate",   [JOURNAL_IO_SYNC] = "sync",
        [JOURNAL_IO_RENAME] = "rename",       [JOURNAL_IO_REMOVE] = "remove",
        [JOURNAL_IO_SYNC_DIRECTORY] = "sync", [JOURNAL_IO_SET_ASIDE] = "set aside"};
    outcome->aside[0] = '\0';
    for (uint32_t i = 0; i < batch->count; i++) {
        const struct journal_io *io = &batch->at[i];
        journal_file_name(io->file, outcome->file);
        if (perform(d, io, outcome) >= 0) continue;
        outcome->error = errno;
        outcome->call = calls[io->type];
        outcome->offset = io->offset;
        if (io->type == JOURNAL_IO_SYNC_DIRECTORY || io->type == JOURNAL_IO_SET_ASIDE)
            outcome->file[0] = '\0';
        return DUN_E_IO;
    }
    return DUN_OK;
}

static void count_aside(void *arg, const struct aside *set)
{
    struct directory_space *space = arg;
    space->aside_count++;
    space->aside_bytes += set->bytes;
}

struct directory_space directory_space(const struct directory *d)
{
    struct directory_space space = {0};
    struct statvfs s;
    if (fstatvfs(d->fd, &s) == 0) space.free_bytes = (uint64_t)s.f_bavail * s.f_frsize;
    (void)aside_list(d->fd, count_aside, &space); /* a disk that fails shows in the next write */
    return space;
}
