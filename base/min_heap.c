/* base/min_heap.c: see the header. */
#include "base/min_heap.h"

#include "base/alloc.h"

static struct dun_min_node **cell(struct dun_min_heap *h, uint32_t place)
{
    return h->cap == 0 ? &h->only : &h->nodes[place - 1];
}

static void put(struct dun_min_heap *h, uint32_t place, struct dun_min_node *n)
{
    *cell(h, place) = n;
    n->place = place;
}

/* Puts @n at the free @place, or as far above or below it as its key demands. */
static void sift(struct dun_min_heap *h, uint32_t place, struct dun_min_node *n)
{
    for (; place > 1 && (*cell(h, place / 2))->key > n->key; place /= 2)
        put(h, place, *cell(h, place / 2));
    while (2 * place <= h->count) {
        uint32_t child = 2 * place;
        child += child < h->count && (*cell(h, child + 1))->key < (*cell(h, child))->key;
        if ((*cell(h, child))->key >= n->key) break;
        put(h, place, *cell(h, child));
        place = child;
    }
    put(h, place, n);
}

/* Leaves room for as many nodes again. */
static void resize(struct dun_min_heap *h)
{
    struct dun_min_node *top = *cell(h, 1), **nodes = h->cap != 0 ? h->nodes : NULL;
    h->cap = 2 * h->count;
    if (h->cap == 0)
        dun_free(nodes);
    else
        h->nodes = dun_realloc(nodes, h->cap * sizeof(struct dun_min_node *));
    *cell(h, 1) = top;
}

void dun_min_heap_set(struct dun_min_heap *h, struct dun_min_node *n, uint64_t key)
{
    n->key = key;
    if (n->place == 0 && h->count != 0 && h->count >= h->cap) resize(h);
    sift(h, n->place != 0 ? n->place : ++h->count, n);
}

void dun_min_heap_remove(struct dun_min_heap *h, struct dun_min_node *n)
{
    if (n->place == 0) return;
    struct dun_min_node *last = *cell(h, h->count--);
    if (last != n) sift(h, n->place, last);
    n->place = 0;
    if (h->count <= h->cap / 4) resize(h);
}
