/* base/min_heap.h: an intrusive binary heap, with the lowest key on top.
 * Why: an item can change its key or leave at any time, since its node knows its place. A heap of one node
 * allocates nothing, because there may be very many of those. */
#ifndef DUN_BASE_MIN_HEAP_H
#define DUN_BASE_MIN_HEAP_H

#include <stddef.h>
#include <stdint.h>

struct dun_min_node {
    uint64_t key;
    uint32_t place; /* 1 is the top; 0: it is in no heap */
};

/* Zero-initialise to start. An empty heap has no memory to free. */
struct dun_min_heap {
    union {
        struct dun_min_node *only; /* while `cap` is 0 */
        struct dun_min_node **nodes;
    };
    uint32_t count, cap;
};

/* Adds @n with @key, or moves it if it is in @h already. */
void dun_min_heap_set(struct dun_min_heap *h, struct dun_min_node *n, uint64_t key);
void dun_min_heap_remove(struct dun_min_heap *h, struct dun_min_node *n); /* if it is in @h */

/* Returns NULL beyond the last node. The first 2^k - 1 nodes include the k lowest. */
static inline struct dun_min_node *dun_min_heap_at(const struct dun_min_heap *h, uint32_t index)
{
    if (index >= h->count) return NULL;
    return h->cap == 0 ? h->only : h->nodes[index];
}

#endif
