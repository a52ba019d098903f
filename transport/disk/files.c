/* transport/disk/files.c: see the header. */
#include "transport/disk/files.h"

#include "base/alloc.h"
#include "store/journal/journal_format.h"
#include "transport/disk/lock_file.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

int files_close(int fd, int result)
{
    int error = errno;
    if (fd >= 0) close(fd);
    errno = error;
    return result;
}

int files_open_folder(int dir, const char *name)
{
    return openat(dir, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
}

int files_visit(int dir, int (*wanted)(const struct dirent *), files_visit_fn visit, void *arg)
{
    struct dirent **entries = NULL;
    int count = scandirat(dir, ".", &entries, wanted, alphasort), result = count < 0 ? -1 : 0;
    for (int i = 0; i < count; i++) {
        if (result == 0) result = visit(dir, entries[i]->d_name, arg);
        dun_free(entries[i]);
    }
    dun_free((void *)entries);
    return result;
}

static int is_journal_file(const struct dirent *entry)
{
    struct journal_file file;
    return journal_file_parse(entry->d_name, &file) && !file.temporary;
}

int files_visit_journal(int dir, files_visit_fn visit, void *arg)
{
    return files_visit(dir, is_journal_file, visit, arg);
}

static int unlink_file(int dir, const char *name, void *arg)
{
    (void)arg;
    return unlinkat(dir, name, 0);
}

int files_remove_journal(int dir)
{
    return files_visit_journal(dir, unlink_file, NULL);
}

int files_remove_folder(int dir, const char *name)
{
    int folder = files_open_folder(dir, name);
    if (folder < 0) return -1;
    (void)unlinkat(folder, LOCK_FILE_NAME, 0); /* a set is a data directory too */
    if (files_close(folder, files_remove_journal(folder)) != 0) return -1;
    return unlinkat(dir, name, AT_REMOVEDIR);
}

void files_copy_owner(int from, int to)
{
    struct stat st;
    if (geteuid() != 0 || fstat(from, &st) != 0) return;
    int refused = fchown(to, st.st_uid, st.st_gid);
    (void)refused;
}

int files_write(int fd, struct dun_slice bytes)
{
    for (size_t done = 0; done < bytes.len;) {
        ssize_t n = write(fd, bytes.data + done, bytes.len - done);
        if (n < 0 && errno != EINTR) return -1;
        if (n > 0) done += (size_t)n;
    }
    return 0;
}
