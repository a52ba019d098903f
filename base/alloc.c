/* base/alloc.c: see the header for why failure aborts. */
#include "base/alloc.h"
#include "base/arena.h"
#include "base/log.h"

#include <stdlib.h>
#include <string.h>

static void *checked(void *p, size_t size)
{
    if (p == NULL && size != 0) {
        dun_log_last_words(
            "dunlin: out of memory for %zu bytes; lower store.max_memory or give the host "
            "more memory\n",
            size);
        abort();
    }
    return p;
}

static void *allocate(enum dun_arena_kind kind, size_t size)
{
    void *p = dun_arena_serves(size) ? dun_arena_alloc(kind, size) : NULL;
    return p != NULL ? p : checked(malloc(size), size);
}

void *dun_malloc(size_t size)
{
    return allocate(size < DUN_ARENA_BODY_MIN ? DUN_ARENA_SMALL : DUN_ARENA_BODIES, size);
}

void *dun_malloc_movable(size_t size)
{
    return allocate(DUN_ARENA_MESSAGES, size);
}

void *dun_calloc(size_t count, size_t size)
{
    size_t bytes;
    bool in_arena = !__builtin_mul_overflow(count, size, &bytes) && dun_arena_serves(bytes);
    void *p = in_arena ? dun_arena_alloc(DUN_ARENA_TABLES, bytes) : NULL;
    if (p != NULL) return memset(p, 0, bytes);
    p = calloc(count, size); /* calloc checks the product */
    return checked(p, count != 0 ? size : 0);
}

void *dun_realloc(void *p, size_t size)
{
    if (p == NULL) return dun_malloc(size);
    if (!dun_arena_owns(p)) return checked(realloc(p, size), size);
    size_t usable = dun_arena_usable(p);
    void *moved = memcpy(dun_malloc(size), p, size < usable ? size : usable);
    dun_arena_free(p);
    return moved;
}

char *dun_strdup(const char *s)
{
    size_t n = strlen(s) + 1;
    return memcpy(dun_malloc(n), s, n);
}

void dun_free(void *p)
{
    if (dun_arena_owns(p))
        dun_arena_free(p);
    else
        free(p);
}
