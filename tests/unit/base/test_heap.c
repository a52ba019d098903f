/* The heap: large blocks are mapped, except where a thread has made room for one. */
#include "base/heap.h"

#include "base/alloc.h"

#include <malloc.h>
#include <pthread.h>
#include <stdbool.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

enum { SIZE = 4 << 20 };

static bool is_mapped(size_t size)
{
    size_t before = mallinfo2().hblks;
    void *volatile block = dun_malloc(size);
    bool mapped = mallinfo2().hblks > before;
    dun_free(block);
    return mapped;
}

static void *ask_on_a_thread(void *mapped)
{
    *(bool *)mapped = is_mapped(SIZE);
    return NULL;
}

static void room_is_for_one_thread_and_size_until_it_is_taken_back(void **state)
{
    (void)state;
    dun_heap_keep_small();
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
    dun_heap_make_room(SIZE); /* they have their own allocator, which this must not harm */
    return;
#endif
    assert_true(is_mapped(SIZE));
    assert_true(is_mapped(SIZE)); /* glibc has not raised its limit */

    dun_heap_make_room(DUN_HEAP_ROOM_MAX + 1);
    assert_true(is_mapped(SIZE));

    dun_heap_make_room(SIZE);
    assert_false(is_mapped(SIZE));
    assert_true(is_mapped(2 * SIZE));
    pthread_t other;
    bool mapped_there = false;
    assert_int_equal(pthread_create(&other, NULL, ask_on_a_thread, &mapped_there), 0);
    assert_int_equal(pthread_join(other, NULL), 0);
    assert_true(mapped_there);

    dun_heap_keep_small();
    assert_false(is_mapped(SIZE)); /* the room goes when this block is freed */
    assert_true(is_mapped(SIZE));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(room_is_for_one_thread_and_size_until_it_is_taken_back),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
