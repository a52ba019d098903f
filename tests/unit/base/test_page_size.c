/* Memory goes back to the system in whole pages, which have 16 or 64 KiB on some arm64 kernels.
 * This program replaces sysconf() and madvise() by those of such a kernel. */
#include "base/arena.h"
#include "base/blob.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cmocka.h>

static size_t page, returned;

/* NOLINTBEGIN(misc-use-internal-linkage): the linker finds them by these names. */
long test_sysconf(int name) __asm__("__wrap_sysconf");
int test_madvise(void *at, size_t len, int advice) __asm__("__wrap_madvise");
/* NOLINTEND(misc-use-internal-linkage) */

long test_sysconf(int name)
{
    assert_int_equal(name, _SC_PAGESIZE);
    return (long)page;
}

int test_madvise(void *at, size_t len, int advice)
{
    assert_int_equal((uintptr_t)at % page, 0);
    assert_int_equal(len % page, 0); /* The kernel would round it up. */
    if (advice != MADV_DONTNEED) return 0;
    memset(at, 0, len);
    returned += len;
    return 0;
}

static void free_most_and_check_the_rest(void)
{
    enum { COUNT = 800, KEPT_EACH = 5 };
    static struct dun_blob *blobs[COUNT];
    returned = 0;
    for (size_t i = 0; i < COUNT; i++) {
        blobs[i] = dun_blob_create(8000 + i * 7919 % 120000);
        memset(blobs[i]->data, 1, blobs[i]->len);
    }
    for (size_t i = 0; i < COUNT; i++)
        if (i % KEPT_EACH != 0) dun_blob_unref(blobs[i]);
    assert_true(returned > 0);
    for (size_t i = 0; i < COUNT; i += KEPT_EACH) {
        assert_null(memchr(blobs[i]->data, 0, blobs[i]->len));
        dun_blob_unref(blobs[i]);
    }
}

static void a_freed_blob_leaves_its_neighbours_whole(void **state)
{
    (void)state;
    for (page = 4 << 10; page <= 64 << 10; page *= 4)
        free_most_and_check_the_rest();
}

static void so_does_one_in_the_arena(void **state)
{
    (void)state;
    page = 64 << 10;
    dun_arena_enter();
    free_most_and_check_the_rest();
    dun_arena_leave();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_freed_blob_leaves_its_neighbours_whole),
        cmocka_unit_test(so_does_one_in_the_arena),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
