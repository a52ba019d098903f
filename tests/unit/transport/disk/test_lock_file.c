/* Claims of transport/disk/lock_file.h, through directory_open(). This file's flock() replaces that of
 * the C library, so the file system can behave as NFS does between two hosts. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "transport/disk/directory.h"
#include "transport/disk/files.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { OTHER_USER = 65534 };

static enum { LOCAL, NFS, NFS_WITHOUT_LOCKS } file_system;
static char path[64], why[512];
static int dir;

int flock(int fd, int operation)
{
    struct stat st;
    assert_int_equal(fstat(fd, &st), 0);
    if (file_system != LOCAL && S_ISDIR(st.st_mode)) return 0; /* no other host sees this lock */
    bool may_write = (fcntl(fd, F_GETFL) & O_ACCMODE) != O_RDONLY;
    errno = file_system == NFS_WITHOUT_LOCKS ? ENOLCK : EBADF;
    if (file_system == NFS_WITHOUT_LOCKS) return -1;
    if (file_system == NFS && (operation & LOCK_EX) != 0 && !may_write) return -1;
    return (int)syscall(SYS_flock, fd, operation);
}

static int make_directory(void **state)
{
    (void)state;
    file_system = NFS;
    (void)snprintf(path, sizeof path, "/tmp/dunlin-lock-XXXXXX");
    assert_non_null(mkdtemp(path));
    dir = files_open_folder(AT_FDCWD, path);
    return mknodat(dir, "head", S_IFREG | 0600, 0);
}

static int remove_directory(void **state)
{
    (void)state;
    close(dir);
    return files_remove_folder(AT_FDCWD, path); /* as for a set that has been locked */
}

static struct directory *open_as(bool writer)
{
    struct directory *d = NULL;
    assert_int_equal(directory_open(&d, path, writer, why, sizeof why), DUN_OK);
    return d;
}

static void expect_in_use(bool writer)
{
    struct directory *d = NULL;
    assert_int_equal(directory_open(&d, path, writer, why, sizeof why), DUN_E_IN_USE);
    assert_non_null(strstr(why, "another process is using it"));
}

static bool has_lock_file(void)
{
    return faccessat(dir, "lock", F_OK, 0) == 0;
}

static void a_writer_keeps_out_other_hosts_and_readers_keep_out_only_writers(void **state)
{
    (void)state;
    struct directory *d = open_as(true);
    assert_string_equal(why, "");
    expect_in_use(true);
    expect_in_use(false);
    directory_close(d);
    d = open_as(false);
    directory_close(open_as(false));
    expect_in_use(true);
    directory_close(d);
    directory_close(open_as(true));
}

static void a_release_that_locks_only_the_directory_is_kept_out_and_keeps_us_out(void **state)
{
    (void)state;
    file_system = LOCAL;
    struct directory *d = open_as(true);
    assert_int_equal(flock(dir, LOCK_SH | LOCK_NB), -1);
    directory_close(d);
    assert_int_equal(flock(dir, LOCK_EX | LOCK_NB), 0);
    expect_in_use(true);
    expect_in_use(false);
}

static void neither_a_reader_nor_a_writer_without_files_leaves_a_lock_file(void **state)
{
    (void)state;
    directory_close(open_as(false));
    assert_false(has_lock_file());
    assert_int_equal(unlinkat(dir, "head", 0), 0);
    struct directory *d = open_as(true);
    expect_in_use(true);
    directory_close(d);
    assert_false(has_lock_file());
}

static void the_lock_file_belongs_to_the_owner_of_the_directory(void **state)
{
    (void)state;
    struct stat st;
    uid_t owner = geteuid() == 0 ? OTHER_USER : geteuid();
    assert_int_equal(fchown(dir, owner, (gid_t)-1), 0);
    directory_close(open_as(true));
    assert_int_equal(fstatat(dir, "lock", &st, 0), 0);
    assert_int_equal(st.st_uid, owner);
}

static void a_lock_file_that_cannot_be_used_is_only_a_warning(void **state)
{
    (void)state;
    file_system = NFS_WITHOUT_LOCKS;
    directory_close(open_as(true));
    assert_non_null(strstr(why, "locked on this host only; turn on the locks"));
    file_system = LOCAL;
    assert_int_equal(unlinkat(dir, "lock", 0), 0);
    assert_int_equal(symlinkat("head", dir, "lock"), 0);
    struct directory *d = open_as(true);
    assert_non_null(strstr(why, "locked on this host only; remove it"));
    expect_in_use(true);
    directory_close(d);
}

static void a_deleted_lock_file_is_made_again_unless_another_host_was_quicker(void **state)
{
    (void)state;
    struct directory *d = open_as(true);
    assert_int_equal(unlinkat(dir, "lock", 0), 0);
    assert_false(directory_news(d, true).moved);
    expect_in_use(true);
    assert_int_equal(unlinkat(dir, "lock", 0), 0);
    struct directory *other = open_as(true);
    assert_true(directory_news(d, true).moved);
    directory_close(d);
    expect_in_use(true);
    directory_close(other);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, make_directory, remove_directory)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_writer_keeps_out_other_hosts_and_readers_keep_out_only_writers),
        TEST(a_release_that_locks_only_the_directory_is_kept_out_and_keeps_us_out),
        TEST(neither_a_reader_nor_a_writer_without_files_leaves_a_lock_file),
        TEST(the_lock_file_belongs_to_the_owner_of_the_directory),
        TEST(a_lock_file_that_cannot_be_used_is_only_a_warning),
        TEST(a_deleted_lock_file_is_made_again_unless_another_host_was_quicker),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
