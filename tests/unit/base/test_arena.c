/* The arena: blocks keep their bytes, and resident memory follows those in use. */
#include "base/arena.h"

#include "base/alloc.h"
#include "base/heap.h"
#include "base/prng.h"

#include <pthread.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

enum { SMALL = 504, COUNT = 48 << 10, BYTES = COUNT * SMALL, SLOTS = 512, THREADS = 3 };

static char *blocks[COUNT];

static char *new_block(enum dun_arena_kind kind, size_t size)
{
    return memset(dun_arena_alloc(kind, size), 1, size);
}

static void *fill_blocks(void *unused)
{
    for (size_t i = 0; i < COUNT; i++)
        blocks[i] = new_block(DUN_ARENA_MESSAGES, SMALL);
    return unused;
}

/* Returns how much of the memory at which the blocks lie, or once lay, is resident. */
static size_t resident_bytes(void)
{
    size_t page = (size_t)sysconf(_SC_PAGESIZE), bytes = 0;
    for (size_t i = 0; i < COUNT; i++) {
        unsigned char resident = 0;
        assert_int_equal(mincore(blocks[i] - (uintptr_t)blocks[i] % page, 1, &resident), 0);
        bytes += (resident & 1) != 0 ? SMALL : 0;
    }
    return bytes;
}

static void one_thread_reuses_the_holes_that_another_left(void **state)
{
    (void)state;
    pthread_t other;
    assert_int_equal(pthread_create(&other, NULL, fill_blocks, NULL), 0);
    assert_int_equal(pthread_join(other, NULL), 0);
    size_t elsewhere = 0;
    for (size_t i = 0; i < COUNT; i += 2) {
        uintptr_t hole = (uintptr_t)blocks[i];
        dun_arena_free(blocks[i]);
        blocks[i] = new_block(DUN_ARENA_MESSAGES, SMALL);
        elsewhere += (uintptr_t)blocks[i] != hole;
    }
    assert_in_range(elsewhere, 0, COUNT / 10);
    for (size_t i = 0; i < COUNT; i++)
        dun_arena_free(blocks[i]);
}

static void other_kinds_keep_no_pages_resident(void **state)
{
    (void)state;
    static char *tables[COUNT];
    for (size_t i = 0; i < COUNT; i++) {
        blocks[i] = new_block(DUN_ARENA_MESSAGES, SMALL);
        tables[i] = new_block(i % 2 == 0 ? DUN_ARENA_TABLES : DUN_ARENA_SMALL, 1);
    }
    for (size_t i = 0; i < COUNT; i++)
        dun_arena_free(blocks[i * 7919 % COUNT]);
    assert_in_range(resident_bytes(), 0, DUN_ARENA_SPARE + BYTES / 50);
    for (size_t i = 0; i < COUNT; i++)
        dun_arena_free(tables[i]);
}

static void new_blocks_do_not_scatter_among_evicted_ones(void **state)
{
    (void)state;
    enum { EVERY = 8 };
    static char *later[COUNT / EVERY];
    fill_blocks(NULL);
    for (size_t i = 0; i < COUNT; i++) {
        dun_arena_free(blocks[i ^ 3]);
        if (i % EVERY == 0) later[i / EVERY] = new_block(DUN_ARENA_MESSAGES, SMALL);
    }
    assert_in_range(resident_bytes(), 0, DUN_ARENA_SPARE + 2 * BYTES / EVERY);
    for (size_t i = 0; i < COUNT / EVERY; i++)
        dun_arena_free(later[i]);
}

static bool is_filled(const uint8_t *p, size_t size, uint8_t byte)
{
    return size == 0 || (p[0] == byte && memcmp(p, p + 1, size - 1) == 0);
}

/* Returns NULL if a block was wrong. */
static void *churn_blocks(void *prng)
{
    uint8_t *at[SLOTS] = {0};
    size_t sizes[SLOTS] = {0};
    bool ok = true;
    for (int n = 0; n < 20000; n++) {
        size_t i = dun_prng_range(prng, 0, SLOTS - 1);
        size_t size =
            dun_prng_range(prng, 1, (size_t)2 * DUN_HEAP_LARGE >> dun_prng_next(prng) % 15);
        ok &= is_filled(at[i], sizes[i], (uint8_t)i);
        if (n % 7 != 0) dun_arena_enter();
        if (n % 3 == 0) {
            dun_free(at[i]);
            at[i] = dun_calloc(1, size);
            ok &= is_filled(at[i], size, 0);
        } else {
            at[i] = dun_realloc(at[i], size);
            ok &= is_filled(at[i], size < sizes[i] ? size : sizes[i], (uint8_t)i);
        }
        if (n % 7 != 0) dun_arena_leave();
        ok &= size < 16 || (uintptr_t)at[i] % 16 == 0;
        memset(at[i], (uint8_t)i, sizes[i] = size);
    }
    for (size_t i = 0; i < SLOTS; i++)
        dun_free(at[i]);
    return ok ? prng : NULL;
}

static void blocks_keep_their_bytes_in_and_out_of_the_arena(void **state)
{
    (void)state;
    pthread_t threads[THREADS];
    struct dun_prng prngs[THREADS];
    for (size_t i = 0; i < THREADS; i++) {
        dun_prng_seed(&prngs[i], i);
        assert_int_equal(pthread_create(&threads[i], NULL, churn_blocks, &prngs[i]), 0);
    }
    for (size_t i = 0; i < THREADS; i++) {
        void *result = NULL;
        assert_int_equal(pthread_join(threads[i], &result), 0);
        assert_non_null(result);
    }
}

static void it_serves_only_after_entering_and_never_under_a_sanitizer(void **state)
{
    (void)state;
    assert_false(dun_arena_serves(1));
    dun_arena_enter();
    assert_false(dun_arena_serves(DUN_HEAP_LARGE));
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
    assert_false(dun_arena_serves(1));
#endif
    dun_arena_leave();
}

static void a_lone_freed_block_serves_the_next_of_its_size(void **state)
{
    (void)state;
    void *at[100];
    for (size_t i = 0; i < 100; i++)
        at[i] = dun_arena_alloc(DUN_ARENA_MESSAGES, 300);
    dun_arena_free(at[50]);
    assert_ptr_equal(dun_arena_alloc(DUN_ARENA_MESSAGES, 300), at[50]);
    for (size_t i = 0; i < 100; i++)
        dun_arena_free(at[i]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_thread_reuses_the_holes_that_another_left),
        cmocka_unit_test(other_kinds_keep_no_pages_resident),
        cmocka_unit_test(new_blocks_do_not_scatter_among_evicted_ones),
        cmocka_unit_test(a_lone_freed_block_serves_the_next_of_its_size),
        cmocka_unit_test(blocks_keep_their_bytes_in_and_out_of_the_arena),
        cmocka_unit_test(it_serves_only_after_entering_and_never_under_a_sanitizer),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
