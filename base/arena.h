/* base/arena.h: one heap for stored messages, whichever thread allocates them.
 * Why: several threads take turns at writing the store, and glibc gives each a heap of its own. What
 * was evicted from one of those would serve no other, and would not return to the system. A single
 * heap for all of glibc would make the workers wait for each other.
 *
 * Free blocks are merged by boundary tags, and found in lists by size, as in TLSF (Masmano et al.,
 * 2004). So neither allocating nor freeing takes time in proportion to the number of blocks.
 * (1) No two free blocks are neighbours.
 * (2) At most DUN_ARENA_SPARE bytes of the whole pages in free blocks are resident.
 * (3) A small free block rests before it is used again. Its neighbours are usually evicted next, and
 *     a new block among them would keep the space from merging for larger messages.
 * (4) But while frees and allocations alternate, as in a full history, a small block goes straight to
 *     the next allocation of its size. It is still in the processor's cache, and its neighbours are not.
 * (5) Holes between messages are resident, and of no use to larger ones. While they exceed an eighth of
 *     the bytes in use, the arena closes its sparsest region, and the store moves the messages out.
 * store/README.md compares the arena with other allocators.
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

/* A block of at least this size from dun_malloc() can move too, while it has a holder. */
enum { DUN_ARENA_BODY_MIN = 2048 };

/* Replaces the holder of @p if that is @from. A new block's is NULL. Does nothing for other memory. */
void dun_arena_swap_holder(void *p, const void *from, void *to);

/* Returns whether the caller will move @block. @holder is NULL for one from dun_malloc_movable(). This runs
 * under the arena's lock, so no thread can free either meanwhile, and it must not allocate or free. */
typedef bool dun_arena_claim_fn(void *ctx, void *block, void *holder);

/* Offers the next blocks of (5) until one is claimed, and takes their sizes from *@budget. Returns false if
 * the budget is spent, if nothing has to move, or if this thread is not in the arena. */
bool dun_arena_offer(size_t *budget, dun_arena_claim_fn *claim, void *ctx);
/* Call about once a second, so that blocks which did not move are offered again in time. */
void dun_arena_tick(void);

/* The rest is for base/alloc.c. */

/* The kinds share no page. A channel outlives its messages, and would keep their pages resident if it
 * lay among them. */
enum dun_arena_kind {
    DUN_ARENA_MESSAGES, /* from dun_malloc_movable() */
    DUN_ARENA_BODIES,   /* from dun_malloc(), with at least DUN_ARENA_BODY_MIN bytes */
    DUN_ARENA_SMALL,    /* the others from dun_malloc() */
    DUN_ARENA_TABLES,   /* from dun_calloc() */
    DUN_ARENA_KINDS
};

bool dun_arena_serves(size_t size); /* Does this thread take a block of @size from the arena? */
/* @size is below DUN_HEAP_LARGE. Returns NULL if the system refuses more memory. */
void *dun_arena_alloc(enum dun_arena_kind kind, size_t size);
bool dun_arena_owns(const void *p);
size_t dun_arena_usable(void *p); /* at least the size that was asked for */
void dun_arena_free(void *p);

#endif
