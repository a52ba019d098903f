/* base/heap.h: where glibc's allocator takes large blocks from.
 * Why: libraries allocate for us. NNG takes a block for each packet that a stranger announces, and
 * librdkafka takes one for each answer of a broker. The first must cost nothing until it is
 * written. The second is written at once, and new pages for it cost as much as parsing it.
 * (1) Outside dun_heap_make_room(), no heap grows for a large block: the block is mapped instead.
 * tests/unit/base/test_heap.c checks that. With another allocator these functions change nothing.
 */
#ifndef DUN_BASE_HEAP_H
#define DUN_BASE_HEAP_H

#include <stddef.h>

enum {
    DUN_HEAP_LARGE = 128 << 10,  /* bytes from which a block is large */
    DUN_HEAP_ROOM_MAX = 16 << 20 /* no room is made for a larger one */
};

/* Maps large blocks from now on: they take memory only where they are written, and return it when
 * they are freed. Heaps return their free ends to the system. Any thread. */
void dun_heap_keep_small(void);

/* Makes room for a block of @size bytes in the heap of the calling thread, where pages are used
 * again. Until dun_heap_keep_small(), each heap may keep a free end of 2 * DUN_HEAP_ROOM_MAX. */
void dun_heap_make_room(size_t size);

#endif
