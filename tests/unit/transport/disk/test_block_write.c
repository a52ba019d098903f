/* Claims of transport/disk/block_write.h, on a real file. This file's pwrite() and fcntl() replace
 * those of the C library, so the disk can have other block sizes, lack direct I/O, or be full. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/lib/memory_disk.h"
#include "transport/disk/block_write.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

static const struct journal_file segment = {.kind = JOURNAL_SEGMENT, .number = 1};
static size_t sector_bytes; /* 0: the file system has no direct I/O */
static uint64_t full_at;    /* the offset at which the disk is full */
static uint32_t direct_writes, refusals;

int fcntl(int fd, int cmd, ...)
{
    va_list args;
    va_start(args, cmd);
    long arg = cmd == F_GETFL ? 0 : cmd == F_SETFL ? va_arg(args, int) : va_arg(args, long);
    va_end(args);
    if (cmd != F_SETFL || (arg & O_DIRECT) == 0 || sector_bytes != 0)
        return (int)syscall(SYS_fcntl, fd, cmd, arg);
    refusals++;
    errno = EINVAL;
    return -1;
}

ssize_t pwrite(int fd, const void *buf, size_t n, off_t offset)
{
    bool direct = (fcntl(fd, F_GETFL) & O_DIRECT) != 0;
    bool refused = direct && (n | (size_t)offset) % sector_bytes != 0;
    refusals += refused;
    errno = refused ? EINVAL : ENOSPC;
    if (refused || (uint64_t)offset >= full_at) return -1;
    direct_writes += direct;
    uint64_t room = full_at - (uint64_t)offset;
    return syscall(SYS_pwrite64, fd, buf, n < room ? n : room, offset);
}

/* Every fifth write has no zeros. Some have more bytes or zeros than fit into the writer's buffer. */
static struct journal_io draw_write(struct dun_prng *prng, uint32_t number, uint64_t offset)
{
    size_t len = number == 21 ? 1100000 : dun_prng_range(prng, 1, number % 2 == 0 ? 300 : 9000);
    if (number % 9 == 8) len = JOURNAL_BLOCK_SIZE - offset % JOURNAL_BLOCK_SIZE;
    struct journal_io io = {JOURNAL_IO_WRITE, segment, offset, dun_blob_create(len), NULL, 0};
    for (size_t i = 0; i < len; i++)
        io.bytes->data[i] = (uint8_t)dun_prng_next(prng);
    uint64_t to = offset + len + (number == 12 ? 1100000 : 0) + JOURNAL_BLOCK_SIZE - 1;
    if (number % 5 != 0) io.zeros_to = to - to % JOURNAL_BLOCK_SIZE;
    return io;
}

static void expect_content(int fd, const struct dun_buf *expected)
{
    uint8_t *found = dun_malloc(expected->len + 1);
    assert_int_equal(fcntl(fd, F_SETFL, 0), 0);
    assert_int_equal(pread(fd, found, expected->len + 1, 0), expected->len);
    assert_true(memcmp(found, expected->data, expected->len) == 0);
    dun_free(found);
}

/* Returns false if the real file system has no direct I/O. */
static bool compare_with_simulated_disk(size_t sector, bool fills)
{
    char path[] = "/tmp/dunlin-blocks-XXXXXX";
    int fd = mkstemp(path);
    struct memory_disk model = {0};
    struct block_writer w = {0};
    struct dun_prng prng;
    uint64_t end = 0;
    assert_int_equal(unlink(path), 0);
    dun_prng_seed(&prng, sector);
    sector_bytes = sector;
    direct_writes = refusals = 0;
    memory_disk_perform(&model, &(struct journal_io){.type = JOURNAL_IO_CREATE, .file = segment});
    for (uint32_t i = 0; i < 40; i++) {
        struct journal_io io = draw_write(&prng, i, end);
        end += io.bytes->len;
        full_at = (end - 1) / JOURNAL_BLOCK_SIZE * JOURNAL_BLOCK_SIZE;
        if (fills) assert_true(block_write(&w, fd, &io) == -1 && errno == ENOSPC);
        full_at = UINT64_MAX;
        assert_int_equal(block_write(&w, fd, &io), 0);
        memory_disk_perform(&model, &io);
        dun_blob_unref(io.bytes);
    }
    expect_content(fd, &memory_disk_find(&model, "log-0000000001")->data);
    bool has_direct_io = syscall(SYS_fcntl, fd, F_SETFL, O_DIRECT) == 0;
    block_writer_deinit(&w);
    memory_disk_deinit(&model);
    close(fd);
    return has_direct_io;
}

static void direct_writes_leave_what_the_simulated_disk_has(void **state)
{
    (void)state;
    if (compare_with_simulated_disk(4096, false)) assert_true(direct_writes >= 32);
    assert_int_equal(refusals, 0);
}

static void a_disk_with_larger_sectors_refuses_only_once(void **state)
{
    (void)state;
    if (compare_with_simulated_disk(16384, false)) assert_int_equal(refusals, 1);
}

static void a_file_system_without_direct_io_is_asked_only_once(void **state)
{
    (void)state;
    for (int fills = 0; fills < 2; fills++) {
        (void)compare_with_simulated_disk(0, fills);
        assert_int_equal(refusals, 1);
        assert_int_equal(direct_writes, 0);
    }
}

static void a_write_can_be_repeated_after_the_disk_was_full(void **state)
{
    (void)state;
    (void)compare_with_simulated_disk(512, true);
    assert_int_equal(refusals, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(direct_writes_leave_what_the_simulated_disk_has),
        cmocka_unit_test(a_disk_with_larger_sectors_refuses_only_once),
        cmocka_unit_test(a_file_system_without_direct_io_is_asked_only_once),
        cmocka_unit_test(a_write_can_be_repeated_after_the_disk_was_full),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
