/* transport/disk/aside.c: see the header. */
#include "transport/disk/aside.h"

#include "transport/disk/files.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

enum { COPY_BYTES = 1 << 20 };

static const char prefix[] = "aside-";

/* Few bytes are allowed, so that a name can be printed as it is, and leads nowhere else. */
static bool is_set_name(const char *name)
{
    size_t len = strspn(name, "abcdefghijklmnopqrstuvwxyzTZ0123456789-");
    return strncmp(name, prefix, strlen(prefix)) == 0 && name[len] == '\0' && len < ASIDE_NAME_SIZE;
}

static int is_set(const struct dirent *entry)
{
    return is_set_name(entry->d_name);
}

/* ---- removing ---- */

int aside_remove(int dir, const char *name)
{
    errno = ENOENT;
    return is_set_name(name) && files_remove_folder(dir, name) == 0 ? fsync(dir) : -1;
}

/* ---- creating ---- */

static int copy_file(int dir, const char *name, int folder)
{
    int from = openat(dir, name, O_RDONLY | O_CLOEXEC);
    int to = from < 0 ? -1 : openat(folder, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (to >= 0) files_copy_owner(from, to);
    ssize_t sent = to < 0 ? -1 : 1;
    while (sent > 0)
        sent = sendfile(to, from, NULL, COPY_BYTES);
    return files_close(from, files_close(to, sent < 0 ? -1 : fsync(to)));
}

/* The journal's other lane may be removing a file that the head no longer needs. */
static int link_file(int dir, const char *name, void *folder)
{
    return linkat(dir, name, *(int *)folder, name, 0) == 0 || errno == ENOENT ? 0 : -1;
}

static int keep_file(int dir, const char *name, void *folder)
{
    if (link_file(dir, name, folder) == 0) return 0;
    bool no_links = errno == EPERM || errno == EOPNOTSUPP || errno == EMLINK || errno == ENOSYS;
    return no_links ? copy_file(dir, name, *(int *)folder) : -1;
}

void aside_name(time_t at, const char *reason, char name[ASIDE_NAME_SIZE])
{
    char stamp[20] = "";
    struct tm utc;
    if (gmtime_r(&at, &utc) != NULL) (void)strftime(stamp, sizeof stamp, "%Y%m%dT%H%M%SZ", &utc);
    (void)snprintf(name, ASIDE_NAME_SIZE, "%s%s-%s", prefix, stamp, reason);
}

int aside_collect(int dir, bool may_copy)
{
    if (files_remove_folder(dir, ASIDE_UNFINISHED) != 0 && errno != ENOENT) return -1;
    if (mkdirat(dir, ASIDE_UNFINISHED, 0700) != 0) return -1;
    int folder = files_open_folder(dir, ASIDE_UNFINISHED);
    if (folder < 0) return -1;
    files_copy_owner(dir, folder);
    int result = files_visit_journal(dir, may_copy ? keep_file : link_file, &folder);
    if (files_close(folder, result == 0 ? fsync(folder) : -1) == 0) return 0;
    int error = errno;
    (void)files_remove_folder(dir, ASIDE_UNFINISHED); /* copies may be what has filled the disk */
    errno = error;
    return -1;
}

int aside_finish(int dir, const char *folder, const char *reason, char name[ASIDE_NAME_SIZE])
{
    time_t at = time(NULL);
    do {
        aside_name(at++, reason, name);
    } while (faccessat(dir, name, F_OK, 0) == 0);
    return renameat(dir, folder, dir, name) == 0 ? fsync(dir) : -1;
}

int aside_create(int dir, const char *reason, char name[ASIDE_NAME_SIZE])
{
    return aside_collect(dir, true) == 0 ? aside_finish(dir, ASIDE_UNFINISHED, reason, name) : -1;
}

/* ---- listing ---- */

struct listing {
    void (*each)(void *arg, const struct aside *set);
    void *arg;
};

static int add_size(int dir, const char *name, void *bytes)
{
    struct stat st;
    if (fstatat(dir, name, &st, 0) == 0) *(uint64_t *)bytes += (uint64_t)st.st_size;
    return 0;
}

static int describe_set(int dir, const char *name, void *arg)
{
    const struct listing *listing = arg;
    struct aside set = {0};
    int folder = files_open_folder(dir, name);
    if (folder < 0 && (errno == ENOTDIR || errno == ENOENT)) return 0;
    if (folder < 0 || files_close(folder, files_visit_journal(folder, add_size, &set.bytes)) != 0)
        set.error = errno;
    memcpy(set.name, name, strlen(name));
    listing->each(listing->arg, &set);
    return 0;
}

int aside_list(int dir, void (*each)(void *arg, const struct aside *set), void *arg)
{
    return files_visit(dir, is_set, describe_set, &(struct listing){each, arg});
}
