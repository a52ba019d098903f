/* transport/disk/directory.c: see the header. */
#include "transport/disk/directory.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "base/clock.h"
#include "transport/disk/files.h"
#include "transport/disk/remedy.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

enum {
    RESERVE_BYTES_MAX = 8 << 20, /* several batches of `background` */
    RESERVE_PART = 8,            /* of a small file system */
    ROOM_FACTOR = 4,             /* times max_memory, */
    ROOM_BYTES = 256 << 20,      /* plus this, is the most that the files take */
};

static const char reserve_name[] = "reserve";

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
    int read_error;                   /* errno */
    char (*names)[JOURNAL_NAME_SIZE]; /* of the journal's files that should be there */
    uint32_t name_count;
    struct directory_news news;
    _Atomic uint64_t *progress_ms;
};

static const char *remedy_of_access(int error, bool writable)
{
    if (error == ENOENT && writable)
        return "mount its volume, or create the directory if it is new";
    if (error == EROFS) return "mount it writable; under systemd, name it in ReadWritePaths=";
    if (remedy_is_denied(error))
        return "the user that runs dunlind must own it; run dunlin store as that user or as root";
    return remedy_of(error);
}

/* Without the lock. NULL: @why says why. */
static struct directory *open_unlocked(const char *path, bool writable, char *why, size_t why_size)
{
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0 || (writable && faccessat(fd, ".", W_OK | X_OK, AT_EACCESS) != 0)) {
        (void)snprintf(why, why_size, "%s: %s; %s", path, strerror(errno),
                       remedy_of_access(errno, writable));
        if (fd >= 0) close(fd);
        return NULL;
    }
    struct directory *d = dun_calloc(1, sizeof *d);
    d->path = path;
    d->fd = fd;
    d->mode = writable ? O_RDWR : O_RDONLY;
    return d;
}

dun_err directory_open(struct directory **out, const char *path, bool writable, char *why,
                       size_t why_size)
{
    struct directory *d = open_unlocked(path, writable, why, why_size);
    if (d == NULL) return DUN_E_CONFIG;
    if (flock(d->fd, (writable ? LOCK_EX : LOCK_SH) | LOCK_NB) != 0) {
        (void)snprintf(why, why_size, "%s: %s", path,
                       errno == EWOULDBLOCK
                           ? "another process is using it; stop that one, or use another directory"
                           : "it cannot be locked; use a local file system");
        directory_close(d);
        return DUN_E_IN_USE;
    }
    *out = d;
    return DUN_OK;
}

void directory_report_progress(struct directory *d, _Atomic uint64_t *at_ms)
{
    d->progress_ms = at_ms;
}

static void note_progress(const struct directory *d)
{
    if (d->progress_ms != NULL) atomic_store(d->progress_ms, dun_clock_mono_ms());
}

static void forget_name(struct directory *d, const char *name)
{
    for (uint32_t i = 0; i < d->name_count; i++) {
        if (strcmp(d->names[i], name) != 0) continue;
        memmove(d->names[i], d->names[--d->name_count], JOURNAL_NAME_SIZE);
        return;
    }
}

/* Other files than the journal's, and temporary ones, are left out. */
static void expect_name(struct directory *d, const char *name)
{
    struct journal_file file;
    if (!journal_file_parse(name, &file) || file.temporary) return;
    d->names = dun_realloc(d->names, (d->name_count + 1) * sizeof *d->names);
    journal_file_name(file, d->names[d->name_count++]);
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
    dun_free(d->names);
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
    return remedy_is_bad_medium(errno) ? DUN_E_IO : DUN_E_DENIED;
}

static dun_err list_files(void *ctx, void (*each)(void *arg, const char *name), void *arg)
{
    struct directory *d = ctx;
    struct dirent **entries = NULL;
    int count = scandirat(d->fd, ".", &entries, NULL, alphasort);
    if (count < 0) return read_failed(d);
    d->name_count = 0;
    for (int i = 0; i < count; i++) {
        expect_name(d, entries[i]->d_name);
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
    note_progress(d);
    return DUN_OK;
}

/* Returns @e, the result of reading the files. */
static dun_err explain(const struct directory *d, dun_err e, const struct journal_report *report,
                       char *why, size_t why_size)
{
    if (e == DUN_E_CONFIG)
        (void)snprintf(why, why_size,
                       "%s: a restore was interrupted; run dunlin store restore --replace again",
                       d->path);
    else if (e == DUN_E_VERSION)
        (void)snprintf(why, why_size,
                       "%s/%s has format %u, and this release reads up to %d; run the release that "
                       "wrote it, or move the files away to copy from the other peers",
                       d->path, report->file, report->format, JOURNAL_FORMAT);
    else if (e == DUN_E_CONFLICT)
        (void)snprintf(
            why, why_size,
            "%s: %s (%s, with %u groups); use this peer's own directory, move these files away, "
            "or take them over: dunlin store accept DIR, or one start with --restored",
            d->path, report->why, report->end.name, report->end.group_count);
    else if (e != DUN_OK)
        (void)snprintf(
            why, why_size, "%s/%s: %s; %s", d->path, report->file, strerror(d->read_error),
            remedy_is_denied(d->read_error) ? "the user that runs dunlind must own the files; run "
                                              "dunlin store as that user or as root"
                                            : remedy_of(d->read_error));
    return e;
}

/* Sets @c->restored if the files are marked. Errors: DUN_E_CONFIG. */
static dun_err read_mark(const struct directory *d, struct journal_config *c)
{
    if (faccessat(d->fd, FILES_RESTORED, F_OK, 0) != 0) return DUN_OK;
    c->restored = true;
    return faccessat(d->fd, FILES_RESTORING, F_OK, 0) == 0 ? DUN_E_CONFIG : DUN_OK;
}

dun_err directory_end_restore(struct directory *d)
{
    if (unlinkat(d->fd, FILES_RESTORED, 0) != 0) return errno == ENOENT ? DUN_OK : DUN_E_IO;
    return fsync(d->fd) == 0 ? DUN_OK : DUN_E_IO;
}

int directory_descriptor(const struct directory *d)
{
    return d->fd;
}

dun_err directory_read(struct directory *d, const struct journal_config *c, struct journal **out,
                       struct journal_report *report, char *why, size_t why_size)
{
    struct journal_config marked = *c;
    dun_err e = read_mark(d, &marked);
    if (e == DUN_OK)
        e = journal_open(out, &marked, &(struct journal_reader){d, list_files, read_file}, report);
    for (size_t i = 0; i < DUN_COUNT(d->files); i++)
        close_slot(&d->files[i]);
    return explain(d, e, report, why, why_size);
}

/* ---- checking ---- */

static uint64_t free_bytes(const struct directory *d)
{
    struct statvfs s;
    if (fstatvfs(d->fd, &s) != 0 || s.f_blocks == 0) return UINT64_MAX; /* it does not tell */
    return (uint64_t)s.f_bavail * s.f_frsize;
}

bool directory_is_large_enough(struct directory *d, uint64_t max_memory, char *why, size_t why_size)
{
    uint64_t room = free_bytes(d), needed = ROOM_FACTOR * max_memory + ROOM_BYTES;
    struct stat st;
    for (uint32_t i = 0; i < d->name_count && room < needed; i++)
        if (fstatat(d->fd, d->names[i], &st, 0) == 0) room += (uint64_t)st.st_size;
    (void)snprintf(why, why_size,
                   "the disk has %" PRIu64 " MiB for store.dir, and this store.max_memory may need "
                   "%" PRIu64 " MiB",
                   room >> 20, needed >> 20);
    return room >= needed;
}

/* Root can open any file. So when root checks, the owners of files and directory are compared too. */
static dun_err check_files(struct directory *d, struct journal_report *report,
                           struct dun_buf *notes)
{
    struct stat own, st;
    bool noted = fstat(d->fd, &own) != 0 || own.st_uid == 0 || geteuid() != 0;
    for (uint32_t i = 0; i < d->name_count; i++) {
        const char *name = d->names[i];
        if (faccessat(d->fd, name, R_OK | W_OK, AT_EACCESS) != 0 && errno != ENOENT) {
            memcpy(report->file, name, sizeof report->file);
            return read_failed(d);
        }
        if (noted || fstatat(d->fd, name, &st, 0) != 0 || st.st_uid == own.st_uid) continue;
        dun_buf_printf(notes,
                       "store.dir: %s/%s has another owner than its directory; the user that runs "
                       "dunlind must own the files\n",
                       d->path, name);
        noted = true;
    }
    return DUN_OK;
}

dun_err directory_check(const char *path, const struct journal_config *c, uint64_t max_memory,
                        struct dun_buf *notes, char *why, size_t why_size)
{
    char room[160];
    struct journal_report report = {0};
    struct directory *d = open_unlocked(path, true, why, why_size);
    if (d == NULL) return DUN_E_CONFIG;
    d->mode = O_RDONLY;
    struct journal_config marked = *c;
    dun_err e = read_mark(d, &marked);
    if (e == DUN_OK)
        e = journal_peek(&marked, DUN_GROUPS_DEFAULT,
                         &(struct journal_reader){d, list_files, read_file}, &report);
    if (e == DUN_E_DENIED && d->read_error == ENOENT) e = DUN_OK; /* a peer has just removed it */
    if (e == DUN_OK) e = check_files(d, &report, notes);
    if (e == DUN_OK && !directory_is_large_enough(d, max_memory, room, sizeof room))
        dun_buf_printf(notes, "%s; provide more, or lower store.max_memory\n", room);
    e = explain(d, e, &report, why, why_size);
    directory_close(d);
    return e;
}

/* ---- writing ---- */

/* A write to a deleted file would succeed, and one beyond the end would leave a hole. */
static bool is_intact(int fd, uint64_t offset)
{
    struct stat st;
    if (fstat(fd, &st) != 0 || (st.st_nlink != 0 && (uint64_t)st.st_size >= offset)) return true;
    errno = ENOENT;
    return false;
}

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
    if (renameat(d->fd, name, d->fd, final) != 0) return -1;
    forget_name(d, final);
    expect_name(d, final);
    return 0;
}

static int remove_file(struct directory *d, const char *name)
{
    close_file(d, name);
    forget_name(d, name);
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
        fd = remove_file(d, name) != 0 ? -1 : descriptor(d, name, O_CREAT | O_EXCL);
        if (fd >= 0) expect_name(d, name);
        return fd;
    case JOURNAL_IO_WRITE:
        fd = descriptor(d, name, 0);
        return fd < 0 || !is_intact(fd, io->offset)
                   ? -1
                   : write_all(fd, dun_blob_slice(io->bytes), io->offset);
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

/* Deals with the error in errno. true: the batch can go on. A sync that failed is never repeated. */
static bool recover(struct directory *d, const struct journal_io *io,
                    struct directory_outcome *outcome)
{
    int error = errno;
    bool syncs = io->type == JOURNAL_IO_SYNC || io->type == JOURNAL_IO_SYNC_DIRECTORY;
    if ((error == ENOSPC || error == EDQUOT) && !syncs && unlinkat(d->fd, reserve_name, 0) == 0) {
        d->news.full = true;
        /* Some file systems reuse the blocks only after a sync. */
        if (fsync(d->fd) == 0 && perform(d, io, outcome) >= 0) return true;
        error = errno;
    }
    d->news.lost |= error == ENOENT;
    errno = error;
    return error == ENOENT;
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
        note_progress(d);
        if (perform(d, io, outcome) >= 0 || recover(d, io, outcome)) continue;
        outcome->error = errno;
        outcome->call = calls[io->type];
        outcome->offset = io->offset;
        if (io->type == JOURNAL_IO_SYNC_DIRECTORY || io->type == JOURNAL_IO_SET_ASIDE)
            outcome->file[0] = '\0';
        return DUN_E_IO;
    }
    return DUN_OK;
}

bool directory_make_reserve(struct directory *d)
{
    struct statvfs s;
    uint64_t bytes = RESERVE_BYTES_MAX;
    if (fstatvfs(d->fd, &s) == 0 && s.f_blocks != 0 &&
        s.f_blocks * s.f_frsize / RESERVE_PART < bytes)
        bytes = s.f_blocks * s.f_frsize / RESERVE_PART;
    int fd = openat(d->fd, reserve_name, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    int error = fd < 0 ? errno : posix_fallocate(fd, 0, (off_t)bytes);
    if (fd >= 0) close(fd);
    /* A reserve that leaves no room would be given up by the next write. */
    if (error != ENOSPC && error != EDQUOT && free_bytes(d) >= bytes / RESERVE_PART) return true;
    (void)unlinkat(d->fd, reserve_name, 0);
    return false;
}

/* ---- watching ---- */

/* Continues in a new directory in place of ours, which was deleted. false: another is in the way. */
static bool make_again(struct directory *d)
{
    (void)mkdir(d->path, 0700); /* whoever deleted it may have made it again */
    int fd = open(d->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) return false;
    int parent = openat(fd, "..", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    bool usable = flock(fd, LOCK_EX | LOCK_NB) == 0 && faccessat(fd, "head", F_OK, 0) != 0 &&
                  parent >= 0 && fsync(parent) == 0;
    if (parent >= 0) close(parent);
    close(usable ? d->fd : fd);
    if (usable) d->fd = fd;
    return usable;
}

static void look_for_files(struct directory *d)
{
    struct stat ours, there;
    if (fstat(d->fd, &ours) != 0) return;
    if (ours.st_nlink == 0)
        d->news.moved = !make_again(d);
    else if (stat(d->path, &there) != 0)
        d->news.moved = errno == ENOENT;
    else
        d->news.moved = there.st_dev != ours.st_dev || there.st_ino != ours.st_ino;
    for (uint32_t i = d->name_count; i-- > 0;) {
        if (faccessat(d->fd, d->names[i], F_OK, 0) == 0 || errno != ENOENT) continue;
        d->news.lost = true;
        memmove(d->names[i], d->names[--d->name_count], JOURNAL_NAME_SIZE);
    }
    if (d->news.lost && !d->news.full) (void)directory_make_reserve(d);
}

struct directory_news directory_news(struct directory *d, bool look)
{
    if (look || d->news.lost) look_for_files(d);
    struct directory_news news = d->news;
    news.free_bytes = free_bytes(d);
    d->news = (struct directory_news){0};
    return news;
}

static void count_aside(void *arg, const struct aside *set)
{
    struct directory_aside *all = arg;
    all->count++;
    all->bytes += set->bytes;
}

struct directory_aside directory_aside(const struct directory *d)
{
    struct directory_aside all = {0};
    (void)aside_list(d->fd, count_aside, &all); /* a disk that fails shows in the next write */
    return all;
}
