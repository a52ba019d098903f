/* Claims of transport/disk/aside.h, in a real directory. This file's linkat() and sendfile() replace
 * those of the C library, so the file system can lack hard links, or fill up. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/assert.h"
#include "transport/disk/aside.h"
#include "transport/disk/files.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { LOG_BYTES = (5 << 19) + 7, OTHER_USER = 65534 }; /* a copy of the log takes three steps */

static const struct {
    const char *name;
    size_t size;
} files[] = {{"head", 100}, {"log-0000000001", LOG_BYTES}, {"log-0000000002", 0}};

static uint8_t content[LOG_BYTES];
static char path[64];
static int dir;
static int link_error;    /* 0: links work */
static size_t room_bytes; /* for copies */

int linkat(int fromfd, const char *from, int tofd, const char *to, int flags)
{
    errno = link_error;
    return link_error != 0 ? -1 : (int)syscall(SYS_linkat, fromfd, from, tofd, to, flags);
}

ssize_t sendfile(int out_fd, int in_fd, off_t *offset, size_t count)
{
    errno = ENOSPC;
    if (room_bytes == 0) return -1;
    ssize_t sent =
        syscall(SYS_sendfile, out_fd, in_fd, offset, count < room_bytes ? count : room_bytes);
    if (sent > 0) room_bytes -= (size_t)sent;
    return sent;
}

static int make_directory(void **state)
{
    (void)state;
    link_error = 0;
    room_bytes = SIZE_MAX;
    (void)snprintf(path, sizeof path, "/tmp/dunlin-aside-XXXXXX");
    assert_non_null(mkdtemp(path));
    dir = files_open_folder(AT_FDCWD, path);
    for (size_t i = 0; i < sizeof content; i++)
        content[i] = (uint8_t)(i % 251);
    for (size_t i = 0; i < DUN_COUNT(files); i++) {
        int fd = openat(dir, files[i].name, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
        assert_int_equal(files_write(fd, dun_slice(content, files[i].size)), 0);
        if (geteuid() == 0) assert_int_equal(fchown(fd, OTHER_USER, OTHER_USER), 0);
        close(fd);
    }
    return 0;
}

static int remove_entry(const char *entry, const struct stat *st, int type, struct FTW *at)
{
    (void)st;
    (void)type;
    (void)at;
    return remove(entry);
}

static int remove_directory(void **state)
{
    (void)state;
    close(dir);
    return nftw(path, remove_entry, 4, FTW_DEPTH | FTW_PHYS);
}

/* @folder has all files, as they were written, and each has so many @links. */
static void expect_files(const char *folder, nlink_t links)
{
    static uint8_t got[LOG_BYTES + 1];
    int set = files_open_folder(dir, folder);
    for (size_t i = 0; i < DUN_COUNT(files); i++) {
        struct stat st;
        int fd = openat(set, files[i].name, O_RDONLY | O_CLOEXEC);
        assert_int_equal(fstat(fd, &st), 0);
        assert_int_equal(st.st_nlink, links);
        assert_int_equal(st.st_mode & 0777, 0600);
        assert_int_equal(st.st_uid, geteuid() == 0 ? OTHER_USER : geteuid());
        assert_int_equal(read(fd, got, sizeof got), files[i].size);
        assert_memory_equal(got, content, files[i].size);
        close(fd);
    }
    close(set);
}

static void expect_nothing_aside(void)
{
    struct dirent **entries = NULL;
    int count = scandirat(dir, ".", &entries, NULL, NULL);
    for (int i = 0; i < count; i++)
        free(entries[i]);
    free((void *)entries);
    assert_int_equal(count, DUN_COUNT(files) + 2); /* . and .. */
    expect_files(".", 1);
}

static void a_set_consists_of_links(void **state)
{
    (void)state;
    char name[ASIDE_NAME_SIZE];
    room_bytes = 0;
    assert_int_equal(aside_create(dir, "damaged", name), 0);
    expect_files(name, 2);
}

static void without_links_a_set_consists_of_copies_with_the_same_owner(void **state)
{
    (void)state;
    static const int errors[] = {EPERM, EOPNOTSUPP, EMLINK, ENOSYS};
    for (size_t i = 0; i < DUN_COUNT(errors); i++) {
        char name[ASIDE_NAME_SIZE];
        link_error = errors[i];
        assert_int_equal(aside_create(dir, "restore", name), 0);
        expect_files(name, 1);
        assert_int_equal(aside_remove(dir, name), 0);
        expect_nothing_aside();
    }
}

static void another_error_of_a_link_is_reported(void **state)
{
    (void)state;
    char name[ASIDE_NAME_SIZE];
    link_error = EIO;
    assert_int_equal(aside_create(dir, "damaged", name), -1);
    assert_int_equal(errno, EIO);
    expect_nothing_aside();
}

static void a_copy_that_fills_the_disk_gives_its_room_back(void **state)
{
    (void)state;
    char name[ASIDE_NAME_SIZE];
    link_error = EPERM;
    room_bytes = LOG_BYTES / 2;
    assert_int_equal(aside_create(dir, "damaged", name), -1);
    assert_int_equal(errno, ENOSPC);
    expect_nothing_aside();
}

static void a_copy_that_a_crash_has_cut_is_made_again(void **state)
{
    (void)state;
    char name[ASIDE_NAME_SIZE];
    link_error = EPERM;
    assert_int_equal(mkdirat(dir, "aside.tmp", 0700), 0);
    assert_int_equal(close(openat(dir, "aside.tmp/head", O_WRONLY | O_CREAT | O_CLOEXEC, 0600)), 0);
    assert_int_equal(aside_create(dir, "damaged", name), 0);
    expect_files(name, 1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, make_directory, remove_directory)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_set_consists_of_links),
        TEST(without_links_a_set_consists_of_copies_with_the_same_owner),
        TEST(another_error_of_a_link_is_reported),
        TEST(a_copy_that_fills_the_disk_gives_its_room_back),
        TEST(a_copy_that_a_crash_has_cut_is_made_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
