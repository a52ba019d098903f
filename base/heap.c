/* base/heap.c: see the header, and mallopt(3). */
#include "base/heap.h"

#include "base/alloc.h"

#include <malloc.h>

/* By default, glibc raises both limits when a mapped block is freed. Then a minute of connections
 * that announced large packets and sent none left 430 MiB behind. */
void dun_heap_keep_small(void)
{
    mallopt(M_MMAP_THRESHOLD, DUN_HEAP_LARGE);
    mallopt(M_TRIM_THRESHOLD, DUN_HEAP_LARGE);
}

/* glibc maps a large block only if the heap has no room for it. The limits hold for all threads, so
 * the one on mapping is lifted for a single allocation. */
void dun_heap_make_room(size_t size)
{
    if (size > DUN_HEAP_ROOM_MAX) return;
    mallopt(M_TRIM_THRESHOLD, 2 * DUN_HEAP_ROOM_MAX);
    mallopt(M_MMAP_THRESHOLD, 2 * DUN_HEAP_ROOM_MAX);
    void *volatile room = dun_malloc(size); /* volatile, or the compiler leaves it out */
    mallopt(M_MMAP_THRESHOLD, DUN_HEAP_LARGE);
    dun_free(room);
}
