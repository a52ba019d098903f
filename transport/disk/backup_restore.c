/* transport/disk/backup_restore.c: see the header. */
#include "transport/disk/backup_restore.h"

#include "transport/disk/backup_scan.h"
#include "transport/disk/durable.h"
#include "transport/disk/files.h"
#include "transport/disk/remedy.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

struct restore {
    struct backup_summary *summary;
    int dir, staging;
    int file;            /* being written; -1: none */
    const char *refusal; /* why the backup is of no use; static */
    bool unreadable;     /* an error concerns the backup, and not the directory */
};

/* Root restores for the user that owns the directory. */
static int give_to_owner(const struct restore *r, int dir, const char *name)
{
    struct stat st;
    if (geteuid() != 0) return 0;
    if (fstat(r->dir, &st) != 0) return -1;
    return fchownat(dir, name, st.st_uid, st.st_gid, AT_SYMLINK_NOFOLLOW);
}

static int end_file(struct restore *r)
{
    int fd = r->file;
    r->file = -1;
    return fd < 0 ? 0 : files_close(fd, fsync(fd));
}

static int stage_item(void *arg, struct backup_item item)
{
    struct restore *r = arg;
    char name[JOURNAL_NAME_SIZE] = "";
    if (item.type == BACKUP_BYTES) return files_write(r->file, item.bytes);
    if (item.type == BACKUP_SUMMARY) *r->summary = item.summary;
    if (end_file(r) != 0) return -1;
    if (item.type != BACKUP_FILE) return 0;
    memcpy(name, item.bytes.data, item.bytes.len);
    r->file = openat(r->staging, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    return r->file < 0 ? -1 : give_to_owner(r, r->staging, name);
}

static int move_into_place(int staging, const char *name, void *arg)
{
    return renameat(staging, name, ((const struct restore *)arg)->dir, name);
}

/* A mark with any @text says that the files come from a backup. */
static int mark_restored(const struct restore *r, const char *text)
{
    int mark = openat(r->dir, FILES_RESTORED, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (mark < 0) return -1;
    bool written = files_write(mark, dun_slice_str(text)) == 0 &&
                   give_to_owner(r, r->dir, FILES_RESTORED) == 0;
    if (files_close(mark, written ? fsync(mark) : -1) != 0) return -1;
    return durable_sync(r->dir); /* the operator may have just made the directory */
}

/* From the mark until the folder is gone, a peer refuses to start. */
static int install(struct restore *r, bool has_files, char aside[ASIDE_NAME_SIZE])
{
    if (has_files && aside_create(r->dir, "restore", aside) != 0) return -1;
    if (mark_restored(r, "backup\n") != 0 || files_remove_journal(r->dir) != 0 ||
        files_visit_journal(r->staging, move_into_place, r) != 0 || fsync(r->dir) != 0)
        return -1;
    return unlinkat(r->dir, FILES_RESTORING, AT_REMOVEDIR) == 0 ? fsync(r->dir) : -1;
}

static int note_file(int dir, const char *name, void *found)
{
    (void)dir;
    (void)name;
    *(bool *)found = true;
    return 0;
}

/* The operator may have just copied the file here. One that cannot be opened counts as damaged. */
static int sync_file(int dir, const char *name, void *found)
{
    int fd = openat(dir, name, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    *(bool *)found = true;
    return fd < 0 ? 0 : files_close(fd, fsync(fd) == 0 || errno == EINVAL ? 0 : -1);
}

int backup_mark_restored(struct directory *d)
{
    struct restore r = {.dir = directory_descriptor(d)};
    bool has_files = false;
    if (files_visit_journal(r.dir, sync_file, &has_files) != 0 ||
        sync_file(r.dir, FILES_SETTINGS, &(bool){false}) != 0 ||
        sync_file(r.dir, FILES_BIRTH, &(bool){false}) != 0)
        return -1;
    errno = ENOENT;
    return has_files ? mark_restored(&r, "") : -1;
}

int backup_reset(struct directory *d, char aside[ASIDE_NAME_SIZE])
{
    struct restore r = {.dir = directory_descriptor(d)};
    bool has_files = false;
    if (files_visit_journal(r.dir, note_file, &has_files) != 0) return -1;
    errno = ENOENT;
    if (!has_files || aside_create(r.dir, "reset", aside) != 0) return -1;
    return files_remove_journal(r.dir) == 0 ? fsync(r.dir) : -1;
}

static dun_err restore_files(struct restore *r, int in, bool replace, char aside[ASIDE_NAME_SIZE])
{
    bool has_files = false;
    if (files_visit_journal(r->dir, note_file, &has_files) != 0) return DUN_E_IO;
    if (has_files && !replace) return DUN_E_CONFLICT;
    bool was_interrupted = mkdirat(r->dir, FILES_RESTORING, 0700) != 0;
    if (was_interrupted && errno != EEXIST) return DUN_E_IO;
    r->staging = files_open_folder(r->dir, FILES_RESTORING);
    if (r->staging < 0 || files_remove_journal(r->staging) != 0) return DUN_E_IO;
    dun_err e = backup_scan(in, stage_item, r, &r->refusal);
    r->unreadable = e == DUN_E_IO;
    if (e == DUN_E_CLOSED) e = DUN_E_IO;
    if (e == DUN_OK) return install(r, has_files, aside) == 0 ? DUN_OK : DUN_E_IO;
    int error = errno;
    (void)files_remove_journal(r->staging);
    if (!was_interrupted) (void)unlinkat(r->dir, FILES_RESTORING, AT_REMOVEDIR);
    errno = error;
    return e;
}

dun_err backup_restore(struct directory *d, const char *path, int in, const char *in_name,
                       bool replace, struct backup_summary *summary, char aside[ASIDE_NAME_SIZE],
                       char *why, size_t why_size)
{
    struct restore r = {
        .dir = directory_descriptor(d), .summary = summary, .staging = -1, .file = -1};
    aside[0] = '\0';
    dun_err e = restore_files(&r, in, replace, aside);
    (void)files_close(r.staging, files_close(r.file, 0));
    if (e == DUN_E_IO)
        (void)snprintf(why, why_size, "%s: %s; %s; then restore again",
                       r.unreadable ? in_name : path, strerror(errno), remedy_of(errno));
    else if (e == DUN_E_CONFLICT)
        (void)snprintf(why, why_size, "%s has the files of a peer; --replace sets them aside",
                       path);
    else if (e == DUN_E_MALFORMED)
        (void)snprintf(why, why_size, "%s: %s; nothing was changed", in_name, r.refusal);
    return e;
}
