/* transport/disk/directory.c: opens and locks a data directory, and keeps track of its files. */
#include "transport/disk/directory_internal.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "base/clock.h"
#include "transport/disk/remedy.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/statvfs.h>
#include <unistd.h>

static const char *remedy_of_access(int error, bool writable)
{
    if (error == ENOENT && writable)
        return "mount its volume, or create the directory if it is new, or correct the path";
    if (error == EROFS) return "mount it writable; under systemd, name it in ReadWritePaths=";
    if (remedy_is_denied(error))
        return "the user that runs dunlind must own it; run dunlin store as that user or as root";
    return remedy_of(error);
}

struct directory *directory_open_unlocked(const char *path, bool writable, char *why,
                                          size_t why_size)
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
    d->lock_file.fd = -1;
    pthread_mutex_init(&d->lock, NULL);
    pthread_mutex_init(&d->spare_lock, NULL);
    d->mode = writable ? O_RDWR : O_RDONLY;
    return d;
}

static dun_err refuse_lock(struct directory *d, int error, char *why, size_t why_size)
{
    (void)snprintf(why, why_size, "%s: %s", d->path,
                   error == EWOULDBLOCK
                       ? "another process is using it; stop that one, or use another directory"
                       : "it cannot be locked; use a local file system");
    directory_close(d);
    return DUN_E_IN_USE;
}

static const char *remedy_of_lock_file(int error)
{
    if (error == ENOLCK || error == EOPNOTSUPP) return "turn on the locks of its file system";
    if (remedy_is_denied(error) || error == EISDIR || error == ELOOP)
        return "remove it while no peer uses the directory";
    return remedy_of(error);
}

dun_err directory_open(struct directory **out, const char *path, bool writable, char *why,
                       size_t why_size)
{
    struct directory *d = directory_open_unlocked(path, writable, why, why_size);
    if (d == NULL) return DUN_E_CONFIG;
    if (flock(d->fd, (writable ? LOCK_EX : LOCK_SH) | LOCK_NB) != 0)
        return refuse_lock(d, errno, why, why_size);
    int error = lock_file_take(&d->lock_file, d->fd, writable);
    if (error == EWOULDBLOCK) return refuse_lock(d, error, why, why_size);
    /* The directory's lock is enough on a local disk, so a full one must not prevent a start. */
    why[0] = '\0';
    if (error != 0 && writable)
        (void)snprintf(why, why_size,
                       "%s/" LOCK_FILE_NAME
                       ": %s, so the directory is locked on this host only; %s",
                       path, strerror(error), remedy_of_lock_file(error));
    *out = d;
    return DUN_OK;
}

void directory_report_progress(struct directory *d, _Atomic uint64_t *at_ms)
{
    d->progress_ms = at_ms;
}

uint64_t directory_operations(const struct directory *d)
{
    return atomic_load(&d->operations);
}

void directory_note_progress(struct directory *d)
{
    atomic_fetch_add(&d->operations, 1);
    if (d->progress_ms != NULL) atomic_store(d->progress_ms, dun_clock_mono_ms());
}

void directory_forget_name(struct directory *d, const char *name)
{
    pthread_mutex_lock(&d->lock);
    for (uint32_t i = 0; i < d->name_count; i++) {
        if (strcmp(d->names[i], name) != 0) continue;
        memmove(d->names[i], d->names[--d->name_count], JOURNAL_NAME_SIZE);
        break;
    }
    pthread_mutex_unlock(&d->lock);
}

void directory_expect_name(struct directory *d, const char *name)
{
    struct journal_file file;
    if (!journal_file_parse(name, &file) || file.temporary) return;
    pthread_mutex_lock(&d->lock);
    d->names = dun_realloc(d->names, (d->name_count + 1) * sizeof *d->names);
    journal_file_name(file, d->names[d->name_count++]);
    pthread_mutex_unlock(&d->lock);
}

static void close_slot(struct open_file *f)
{
    if (f->name[0] != '\0') close(f->fd);
    block_writer_deinit(&f->writer);
    *f = (struct open_file){0};
}

void directory_close_files(struct directory *d, enum journal_lane lane, const char *prefix)
{
    for (struct open_file *f = d->files[lane].at; f < d->files[lane].at + DIRECTORY_FILES_MAX; f++)
        if (strncmp(f->name, prefix, strlen(prefix)) == 0) close_slot(f);
}

void directory_close(struct directory *d)
{
    if (d == NULL) return;
    for (enum journal_lane lane = 0; lane < JOURNAL_LANES; lane++)
        directory_close_files(d, lane, "");
    lock_file_release(&d->lock_file, d->fd);
    close(d->fd);
    pthread_mutex_destroy(&d->lock);
    pthread_mutex_destroy(&d->spare_lock);
    dun_free(d->names);
    dun_free(d);
}

struct open_file *directory_open_slot(struct directory *d, enum journal_lane lane, const char *name,
                                      int flags)
{
    struct open_files *files = &d->files[lane];
    struct open_file *slot = files->at;
    for (struct open_file *f = files->at; f < files->at + DIRECTORY_FILES_MAX; f++) {
        if (strcmp(f->name, name) == 0) {
            f->used = ++files->uses;
            return f;
        }
        if (f->used < slot->used) slot = f;
    }
    close_slot(slot);
    int fd = openat(d->fd, name, d->mode | flags | O_CLOEXEC, 0600);
    if (fd < 0) return NULL;
    *slot = (struct open_file){.fd = fd, .used = ++files->uses};
    (void)snprintf(slot->name, sizeof slot->name, "%s", name);
    return slot;
}

int directory_open_file(struct directory *d, enum journal_lane lane, const char *name, int flags)
{
    const struct open_file *f = directory_open_slot(d, lane, name, flags);
    return f != NULL ? f->fd : -1;
}

int directory_descriptor(const struct directory *d)
{
    return d->fd;
}

uint64_t directory_free_bytes(const struct directory *d)
{
    struct statvfs s;
    if (fstatvfs(d->fd, &s) != 0 || s.f_blocks == 0) return UINT64_MAX; /* it does not tell */
    return (uint64_t)s.f_bavail * s.f_frsize;
}
