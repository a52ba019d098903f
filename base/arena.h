/* base/arena.h: one heap for stored messages, whichever thread allocates them.
 * Why: several threads take turns at writing the store, and glibc gives each a heap of its own. What
 * was evicted from one of those would serve no other, and would not return to the system. A single
 * heap for all of glibc would make the workers wait for each other.
 *
 * Free blocks are merged by boundary tags, and found in lists by size, as in TLSF (Masmano et al.,
 * 2004). So no call takes time in proportion to the number of blocks.
 * (1) No two free blocks are neighbours.
 * (2) At most DUN_ARENA_SPARE bytes of the whole pages in free blocks are resident.
 * (3) A small free block rests before it is used again. Its neighbours are usually evicted next, and
 *     a new block among them would keep the space from merging for larger messages.
 * (4) But while frees and allocations alternate, as in a full history, a small block goes straight to
 *     the next allocation of its size. It is still in the processor's cache, and its neighbours are not.
 * tests/unit/base/test_arena.c checks these by the resident memory. Any thread may call these. */
#ifndef DUN_BASE_ARENA_H
#define DUN_BASE_ARENA_H

#include <stdbool.h>
#include <stddef.h>

/* So much is kept for reuse, because getting pages back costs as much as a publish. */
enum { DUN_ARENA_SPARE = 8 << 20 };

/* Between these calls, base/alloc.h serves the calling thread from the arena. They nest. */
void dun_arena_enter(void);
void dun_arena_leave(void);

/* Until it chooses 0 again, this thread's dun_malloc() uses other pages than for another @owner. So the
 * messages of a quiet namespace keep no pages of a flood resident. Owners may share, if there are many. */
void dun_arena_choose(unsigned owner);

/* The rest is for base/alloc.c. */

/* The kinds share no page. A channel outlives its messages, and would keep their pages resident if it
 * lay among them. Tables come from dun_calloc(), and messages from dun_malloc(). */
enum dun_arena_kind { DUN_ARENA_MESSAGES, DUN_ARENA_TABLES };

bool dun_arena_serves(size_t size); /* Does this thread take a block of @size from the arena? */
/* @size is below DUN_HEAP_LARGE. Returns NULL if the system refuses more memory. */
void *dun_arena_alloc(enum dun_arena_kind kind, size_t size);
bool dun_arena_owns(const void *p);
size_t dun_arena_usable(void *p); /* at least the size that was asked for */
void dun_arena_free(void *p);

#endif
