/* transport/disk/directory_write.c: writes to a data directory, and copes with a full disk and with
 * files that disappear. */
#include "transport/disk/directory_internal.h"

#include "base/assert.h"
#include "base/clock.h"
#include "transport/disk/birth.h"
#include "transport/disk/durable.h"
#include "transport/disk/spare.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

enum {
    RESERVE_BYTES_MAX = 8 << 20, /* several batches of `background` */
    RESERVE_PART = 8,            /* of a small file system */
    ROOMY_BYTES = 1 << 30,       /* no disk takes so much in ROOMY_MS */
    ROOMY_MS = 20,
};

static const char reserve_name[] = "reserve";

/* ---- writing ---- */

/* A write to a deleted file would succeed, and one beyond the end would leave a hole.
 * fstat() would also read the file's times. From Linux 6.13 on, the next write must then give the file
 * a new time, which some file systems write to the disk in the sync. */
static bool is_intact(int fd, uint64_t offset)
{
    const unsigned wanted = STATX_NLINK | STATX_SIZE;
    struct statx x;
    struct stat st;
    if (statx(fd, "", AT_EMPTY_PATH, wanted, &x) == 0 && (x.stx_mask & wanted) == wanted) {
        if (x.stx_nlink != 0 && x.stx_size >= offset) return true;
    } else if (fstat(fd, &st) != 0 || (st.st_nlink != 0 && (uint64_t)st.st_size >= offset)) {
        return true;
    }
    errno = ENOENT;
    return false;
}

static int write_file(struct directory *d, enum journal_lane lane, const struct journal_io *io,
                      const char *name)
{
    struct open_file *f = directory_open_slot(d, lane, name, 0);
    return f == NULL || !is_intact(f->fd, io->offset) ? -1 : block_write(&f->writer, f->fd, io);
}

static int rename_file(struct directory *d, enum journal_lane lane, struct journal_file file,
                       const char *name)
{
    char final[JOURNAL_NAME_SIZE];
    file.temporary = false;
    journal_file_name(file, final);
    directory_close_files(d, lane, final); /* which is how the temporary name begins too */
    if (file.kind == JOURNAL_HEAD) birth_forget(d->fd);
    if (renameat(d->fd, name, d->fd, final) != 0) return -1;
    directory_forget_name(d, final);
    directory_expect_name(d, final);
    if (file.kind == JOURNAL_HEAD) atomic_store(&d->may_be_new, true);
    return 0;
}

static int remove_file(struct directory *d, enum journal_lane lane, const char *name)
{
    directory_close_files(d, lane, name);
    directory_forget_name(d, name);
    return unlinkat(d->fd, name, 0) == 0 || errno == ENOENT ? 0 : -1;
}

static int create_file(struct directory *d, enum journal_lane lane, struct journal_file file,
                       const char *name)
{
    /* The other lane will remove the earlier ones, which frees no space while they are open here. */
    if (file.kind == JOURNAL_SEGMENT) directory_close_files(d, lane, "log-");
    int fd =
        remove_file(d, lane, name) != 0 ? -1 : directory_open_file(d, lane, name, O_CREAT | O_EXCL);
    if (fd >= 0) directory_expect_name(d, name);
    return fd;
}

/* A power cut must not take a directory that was made just before the peer's first start. */
static int sync_directory(struct directory *d)
{
    if (!atomic_exchange(&d->may_be_new, false)) return fsync(d->fd);
    if (durable_sync(d->fd) != 0) return -1;
    birth_record(d->fd);
    return 0;
}

static int set_aside(struct directory *d, const char *reason, struct directory_outcome *outcome)
{
    if (strcmp(reason, JOURNAL_ASIDE_SETTINGS) != 0)
        return aside_create(d->fd, reason, outcome->aside);
    /* Only a start has the time to copy. A running peer would count as hung. */
    if (spare_create(d->fd, d->progress_ms != NULL, outcome->spare) == 0) return 0;
    outcome->spare[0] = '\0';
    outcome->spare_error = errno;
    return 0;
}

/* Negative: it failed, see errno. */
static int perform(struct directory *d, enum journal_lane lane, const struct journal_io *io,
                   struct directory_outcome *outcome)
{
    const char *name = outcome->file;
    int fd = -1;
    switch (io->type) {
    case JOURNAL_IO_CREATE: return create_file(d, lane, io->file, name);
    case JOURNAL_IO_WRITE: return write_file(d, lane, io, name);
    case JOURNAL_IO_TRUNCATE:
        fd = directory_open_file(d, lane, name, 0);
        return fd < 0 ? -1 : ftruncate(fd, (off_t)io->offset);
    case JOURNAL_IO_SYNC:
        fd = directory_open_file(d, lane, name, 0);
        return fd < 0 ? -1 : fdatasync(fd);
    case JOURNAL_IO_RENAME: return rename_file(d, lane, io->file, name);
    case JOURNAL_IO_REMOVE: return remove_file(d, lane, name);
    case JOURNAL_IO_SYNC_DIRECTORY: return sync_directory(d);
    case JOURNAL_IO_SET_ASIDE: return set_aside(d, io->reason, outcome);
    }
    DUN_UNREACHABLE();
}

/* Returns true if the disk has more room now, also if the other lane has just given up the reserve. */
static bool give_up_reserve(struct directory *d)
{
    pthread_mutex_lock(&d->lock);
    d->reserve_is_gone |= unlinkat(d->fd, reserve_name, 0) == 0;
    bool gone = d->reserve_is_gone;
    d->news.full |= gone;
    pthread_mutex_unlock(&d->lock);
    return gone;
}

bool directory_give_up_spare(struct directory *d, struct directory_outcome *outcome)
{
    pthread_mutex_lock(&d->spare_lock);
    bool gone = spare_make_room(d->fd);
    if (gone) atomic_store(&d->gave_up_spare, true);
    pthread_mutex_unlock(&d->spare_lock);
    if (gone) outcome->spare_error = ENOSPC;
    return gone;
}

/* Deals with the error in errno. true: the batch can go on. A sync that failed is never repeated. */
static bool recover(struct directory *d, enum journal_lane lane, const struct journal_io *io,
                    struct directory_outcome *outcome)
{
    int error = errno;
    bool syncs = io->type == JOURNAL_IO_SYNC || io->type == JOURNAL_IO_SYNC_DIRECTORY;
    for (bool more = !syncs; more && (error == ENOSPC || error == EDQUOT);) {
        more = directory_give_up_spare(d, outcome);
        if (!atomic_load(&d->gave_up_spare)) break; /* Else the other lane may just have done it. */
        if (perform(d, lane, io, outcome) >= 0) return true;
        error = errno;
    }
    if ((error == ENOSPC || error == EDQUOT) && !syncs && give_up_reserve(d)) {
        /* Some file systems reuse the blocks only after a sync. */
        if (fsync(d->fd) == 0 && perform(d, lane, io, outcome) >= 0) return true;
        error = errno;
    }
    pthread_mutex_lock(&d->lock);
    d->news.lost |= error == ENOENT;
    pthread_mutex_unlock(&d->lock);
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
    outcome->aside[0] = outcome->spare[0] = '\0';
    outcome->spare_error = 0;
    for (uint32_t i = 0; i < batch->count; i++) {
        const struct journal_io *io = &batch->at[i];
        journal_file_name(io->file, outcome->file);
        directory_note_progress(d);
        if (perform(d, batch->lane, io, outcome) >= 0 || recover(d, batch->lane, io, outcome))
            continue;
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
    d->reserve_is_gone = false;
    if (fstatvfs(d->fd, &s) == 0 && s.f_blocks != 0 &&
        s.f_blocks * s.f_frsize / RESERVE_PART < bytes)
        bytes = s.f_blocks * s.f_frsize / RESERVE_PART;
    int fd = openat(d->fd, reserve_name, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    int error = fd < 0 ? errno : posix_fallocate(fd, 0, (off_t)bytes);
    if (fd >= 0) close(fd);
    /* A reserve that leaves no room would be given up by the next write. */
    if (error != ENOSPC && error != EDQUOT && directory_free_bytes(d) >= bytes / RESERVE_PART)
        return true;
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
    usable = usable && dup3(fd, d->fd, O_CLOEXEC) >= 0; /* the other lane may be using the number */
    close(fd);
    return usable;
}

/* Replaces a lock file that was deleted. false: another process has been quicker. */
static bool keep_lock(struct directory *d)
{
    if (!lock_file_is_lost(&d->lock_file, d->fd)) return true;
    lock_file_release(&d->lock_file, d->fd);
    return lock_file_take(&d->lock_file, d->fd, true) != EWOULDBLOCK;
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
    if (!d->news.moved) d->news.moved = !keep_lock(d);
    for (uint32_t i = d->name_count; i-- > 0;) {
        if (faccessat(d->fd, d->names[i], F_OK, 0) == 0 || errno != ENOENT) continue;
        d->news.lost = true;
        memmove(d->names[i], d->names[--d->name_count], JOURNAL_NAME_SIZE);
    }
    if (d->news.lost && !d->news.full) (void)directory_make_reserve(d);
}

/* A disk with much room is not asked after every batch. */
static uint64_t recent_free_bytes(struct directory *d, bool must_ask)
{
    uint64_t now_ms = dun_clock_mono_ms(), bytes = atomic_load(&d->free_bytes);
    if (!must_ask && bytes >= ROOMY_BYTES && now_ms < atomic_load(&d->free_until_ms)) return bytes;
    bytes = directory_free_bytes(d);
    atomic_store(&d->free_bytes, bytes);
    atomic_store(&d->free_until_ms, now_ms + ROOMY_MS);
    return bytes;
}

struct directory_news directory_news(struct directory *d, bool look)
{
    pthread_mutex_lock(&d->lock);
    if (look || d->news.lost) look_for_files(d);
    struct directory_news news = d->news;
    d->news = (struct directory_news){0};
    pthread_mutex_unlock(&d->lock);
    news.free_bytes = recent_free_bytes(d, look || news.full);
    return news;
}

static void count_aside(void *arg, const struct aside *set)
{
    struct directory_aside *all = arg;
    if (!spare_is_set(set->name))
        all->count++;
    else if (all->spare_count++ == 0)
        memcpy(all->oldest_spare, set->name, sizeof set->name);
    all->bytes += set->bytes;
}

struct directory_aside directory_aside(const struct directory *d)
{
    struct directory_aside all = {};
    (void)aside_list(d->fd, count_aside, &all); /* a disk that fails shows in the next write */
    return all;
}
