/* base/arena.c: see the header. */
#include "base/arena.h"

#include "base/heap.h"
#include "base/list.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

enum {
    REGION_BITS = 22, /* The arena grows by regions, which are aligned to their size. */
    REGION = 1 << REGION_BITS,
    REGIONS_MAX = 1 << (48 - REGION_BITS), /* Linux maps higher addresses only on request. */
    ALIGN = 16,
    TAG = sizeof(size_t),
    BLOCK_MIN = 32,
    STEP_BITS = 5, /* Each doubling of the size has 32 bins. */
    BINS = REGION_BITS << STEP_BITS,
    BIN_WORDS = (BINS + 63) / 64,
    IS_FREE = 1,
    FOLLOWS_FREE = 2,
    RESTS = 4,
    RESTING_SHARE = 16,     /* of the bytes in use */
    RESTING_MAX = 32 << 10, /* A free block of this size is used at once. */
    HOLES_SHARE = 8,        /* of the bytes in use; see (5) */
    HOLES_MIN = 2 << 20,    /* So many bytes of holes are tolerated on top of that. */
    SURVEY_SHARE = 128, /* Holes are added up whenever this part of the bytes in use was freed. */
    RETRY_TICKS = 64,   /* Each tick counts this part of the pinned holes again. */
};

/* A block in use has only the tag. A free one repeats its size in its last bytes. */
struct __attribute__((may_alias)) block {
    size_t tag;                  /* the size including the tag, with the three flags */
    struct dun_list_node in_bin; /* or in arena.resting */
    /* Only a free block that contains a whole page has these. */
    struct dun_list_node by_age; /* linked while @spare is not 0 */
    size_t spare;                /* at most so many bytes of its whole pages are resident */
};

_Static_assert(offsetof(struct block, by_age) + TAG <= BLOCK_MIN, "any block can be freed");

/* The free blocks of one kind. */
struct bins {
    struct block *kept;         /* freed, but still tagged as in use: see (4) */
    bool freed_last;            /* the last call was a free */
    uint64_t filled[BIN_WORDS]; /* a bit for each bin that has a block */
    struct dun_list at[BINS];
};

/* The start of each region. */
struct region {
    struct dun_slist_node link; /* in arena.movable, if its kind can move */
    struct bins *bins;
    enum dun_arena_kind kind;
    size_t used;
    size_t holes;  /* the free bytes outside whole pages */
    size_t pinned; /* the holes that were left when it was last closed */
};

_Static_assert(sizeof(struct region) % ALIGN == 0, "the first block is aligned");

/* Nothing is allocated from closed_bins. */
static struct bins open_bins[DUN_ARENA_KINDS], closed_bins;

static struct {
    pthread_mutex_t lock; /* guards the rest, the regions, the bins and all tags */
    size_t page, spare, used_bytes, resting_bytes;
    struct dun_list by_age, resting;
    struct dun_slist movable;
    struct block *next_offer; /* in the closed region; NULL if none is closed */
    size_t freed_bytes;       /* since the holes were added up */
    atomic_bool may_offer;    /* read without the lock */
} arena = {.lock = PTHREAD_ADAPTIVE_MUTEX_INITIALIZER_NP};

static atomic_uchar regions[REGIONS_MAX / 8]; /* a bit for each address range that is ours */
static _Thread_local unsigned depth;

void dun_arena_enter(void)
{
    depth++;
}

void dun_arena_leave(void)
{
    DUN_ASSERT(depth != 0);
    depth--;
}

/* A sanitizer sees only the blocks of its own allocator. This is NULL unless one is linked. */
extern void sanitizer_allocator(void) __asm__("__sanitizer_get_ownership") __attribute__((weak));

bool dun_arena_serves(size_t size)
{
    return depth != 0 && size < DUN_HEAP_LARGE && sanitizer_allocator == NULL;
}

bool dun_arena_owns(const void *p)
{
    uintptr_t i = (uintptr_t)p >> REGION_BITS;
    return i < REGIONS_MAX &&
           (atomic_load_explicit(&regions[i / 8], memory_order_relaxed) >> i % 8 & 1) != 0;
}

static size_t size_of(const struct block *b)
{
    return b->tag & ~(size_t)(ALIGN - 1);
}

static struct block *block_after(void *start, size_t bytes)
{
    return (void *)((char *)start + bytes);
}

static struct block *block_before(void *end, size_t bytes)
{
    return (void *)((char *)end - bytes);
}

static struct region *region_of(void *p)
{
    return (void *)((char *)p - (uintptr_t)p % REGION);
}

static struct block *first_block(struct region *r)
{
    return block_after(r, sizeof *r + ALIGN - TAG);
}

/* A body in use ends with the pointer to its holder. */
static size_t trailer_bytes(enum dun_arena_kind kind)
{
    return kind == DUN_ARENA_BODIES ? sizeof(void *) : 0;
}

static void **holder_of(struct block *b)
{
    return (void **)(void *)block_after(b, size_of(b)) - 1;
}

static size_t bin_of(size_t size)
{
    size_t units = size / ALIGN;
    size_t shift = (size_t)(63 - STEP_BITS - __builtin_clzll(units | 1U << STEP_BITS));
    return (shift << STEP_BITS) + (units >> shift);
}

/* Returns the distance from @b to the first page that holds none of its fields. */
static size_t pages_offset(const struct block *b)
{
    return sizeof *b + (-(uintptr_t)(b + 1) & (arena.page - 1));
}

/* Returns the bytes that a free block of @size at @b can give back to the system. */
static size_t pages_bytes(const struct block *b, size_t size)
{
    size_t kept = pages_offset(b) + TAG;
    return size > kept ? (size - kept) & ~(arena.page - 1) : 0;
}

static inline void add_to_bin(struct bins *bins, struct block *b)
{
    size_t bin = bin_of(size_of(b));
    dun_list_prepend(&bins->at[bin], &b->in_bin);
    bins->filled[bin / 64] |= (uint64_t)1 << bin % 64;
}

static void begin_rest(struct block *b)
{
    b->tag |= RESTS;
    arena.resting_bytes += size_of(b);
    dun_list_append(&arena.resting, &b->in_bin);
}

static inline void unlist(struct block *b)
{
    dun_list_remove(&b->in_bin);
    if ((b->tag & RESTS) != 0) {
        b->tag &= ~(size_t)RESTS;
        arena.resting_bytes -= size_of(b);
        return;
    }
    size_t bin = bin_of(size_of(b));
    struct bins *bins = region_of(b)->bins;
    if (dun_list_empty(&bins->at[bin])) bins->filled[bin / 64] &= ~((uint64_t)1 << bin % 64);
}

static inline void add_free(struct block *b, size_t size, size_t spare, bool rests)
{
    size_t pages = pages_bytes(b, size);
    b->tag = size | IS_FREE;
    memcpy((char *)b + size - TAG, &size, TAG);
    block_after(b, size)->tag |= FOLLOWS_FREE;
    b->in_bin = (struct dun_list_node){0};
    if (rests)
        begin_rest(b);
    else
        add_to_bin(region_of(b)->bins, b);
    region_of(b)->holes += size - pages;
    if (pages == 0) return;
    b->by_age = (struct dun_list_node){0};
    b->spare = spare < pages ? spare : pages;
    arena.spare += b->spare;
    if (b->spare != 0) dun_list_append(&arena.by_age, &b->by_age);
}

/* Returns how many bytes of @b are known not to be resident. */
static inline size_t remove_free(struct block *b)
{
    DUN_ASSERT((b->tag & (IS_FREE | FOLLOWS_FREE)) == IS_FREE);
    size_t pages = pages_bytes(b, size_of(b));
    unlist(b);
    region_of(b)->holes -= size_of(b) - pages;
    if (pages == 0) return 0;
    dun_list_remove(&b->by_age);
    arena.spare -= b->spare;
    return pages - b->spare;
}

static struct block *first_in_bin(const struct bins *bins, size_t bin)
{
    return DUN_ITEM(dun_list_first(&bins->at[bin]), struct block, in_bin);
}

static struct block *find_free(const struct bins *bins, size_t size)
{
    /* A message usually takes the place of one of its own size. In the later bins, all blocks fit. */
    struct block *b = first_in_bin(bins, bin_of(size));
    if (b != NULL && size_of(b) >= size) return b;
    for (size_t bin = bin_of(size) + 1; bin < BINS; bin = (bin / 64 + 1) * 64) {
        uint64_t later = bins->filled[bin / 64] >> bin % 64;
        if (later != 0) return first_in_bin(bins, bin + (size_t)__builtin_ctzll(later));
    }
    return NULL;
}

static struct block *add_region(enum dun_arena_kind kind)
{
    char *mapped =
        mmap(NULL, 2 * (size_t)REGION, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (mapped == MAP_FAILED) return NULL;
    /* Linux maps downwards, so the upper part adjoins the last region and shares its mapping. */
    size_t skipped = REGION - (uintptr_t)mapped % REGION;
    char *start = mapped + skipped;
    (void)munmap(mapped, skipped);
    if (skipped != REGION) (void)munmap(start + REGION, REGION - skipped);
    /* To make a huge page, the kernel would bring back the pages that we have returned. */
    (void)madvise(start, REGION, MADV_NOHUGEPAGE);
    uintptr_t i = (uintptr_t)start >> REGION_BITS;
    DUN_ASSERT(i < REGIONS_MAX);
    atomic_fetch_or(&regions[i / 8], (unsigned char)(1U << i % 8));
    arena.page = (size_t)sysconf(_SC_PAGESIZE);
    struct region *r = (void *)start;
    *r = (struct region){.bins = &open_bins[kind], .kind = kind};
    if (kind <= DUN_ARENA_BODIES) dun_slist_append(&arena.movable, &r->link);
    /* The region ends with the tag of an empty block that is never free. */
    add_free(first_block(r), REGION - sizeof *r - ALIGN, 0, false);
    return first_block(r);
}

static void use_front(struct block *b, size_t size)
{
    size_t whole = size_of(b), spare = pages_bytes(b, whole) - remove_free(b);
    if (whole - size >= BLOCK_MIN) {
        b->tag = size;
        add_free(block_after(b, size), whole - size, spare, false);
        /* The next block is likely to have the same size, and the unlock would wait for its end. */
        if (whole > 2 * size) __builtin_prefetch(block_after(b, 2 * size), 1);
    } else {
        b->tag = whole;
        block_after(b, whole)->tag &= ~(size_t)FOLLOWS_FREE;
    }
    arena.used_bytes += size_of(b);
    region_of(b)->used += size_of(b);
}

void *dun_arena_alloc(enum dun_arena_kind kind, size_t size)
{
    DUN_ASSERT(size < DUN_HEAP_LARGE);
    size += TAG + trailer_bytes(kind);
    size = size < BLOCK_MIN ? BLOCK_MIN : (size + ALIGN - 1) / ALIGN * ALIGN;
    pthread_mutex_lock(&arena.lock);
    struct bins *bins = &open_bins[kind];
    struct block *b = bins->kept;
    if (b != NULL && size_of(b) >= size && size_of(b) < size + BLOCK_MIN) {
        bins->kept = NULL;
    } else {
        b = find_free(bins, size);
        if (b == NULL) b = add_region(kind);
        if (b != NULL) use_front(b, size);
    }
    if (b != NULL && kind == DUN_ARENA_BODIES) *holder_of(b) = NULL;
    bins->freed_last = false;
    pthread_mutex_unlock(&arena.lock);
    return b == NULL ? NULL : (char *)b + TAG;
}

size_t dun_arena_usable(void *p)
{
    pthread_mutex_lock(&arena.lock);
    size_t size = size_of(block_before(p, TAG));
    pthread_mutex_unlock(&arena.lock);
    return size - TAG - trailer_bytes(region_of(p)->kind);
}

static void return_oldest_pages(void)
{
    struct block *b = DUN_ITEM(dun_list_pop(&arena.by_age), struct block, by_age);
    DUN_ASSERT(b != NULL);
    arena.spare -= b->spare;
    b->spare = 0;
    /* If this fails, the pages only stay resident. */
    (void)madvise((char *)b + pages_offset(b), pages_bytes(b, size_of(b)), MADV_DONTNEED);
}

static void release(struct block *b)
{
    size_t size = size_of(b), returned = 0;
    struct block *next = block_after(b, size);
    DUN_ASSERT(size >= BLOCK_MIN && (b->tag & IS_FREE) == 0 && (next->tag & FOLLOWS_FREE) == 0);
    arena.used_bytes -= size;
    region_of(b)->used -= size;
    arena.freed_bytes += size;
    if (arena.freed_bytes > HOLES_MIN + arena.used_bytes / SURVEY_SHARE)
        atomic_store_explicit(&arena.may_offer, true, memory_order_relaxed);
    b->tag |= IS_FREE; /* A second free is then noticed even after a merge. */
    if ((next->tag & IS_FREE) != 0) {
        size += size_of(next);
        returned += remove_free(next);
    }
    if ((b->tag & FOLLOWS_FREE) != 0) {
        b = block_before(b, block_before(b, TAG)->tag);
        size += size_of(b);
        returned += remove_free(b);
    }
    if ((uintptr_t)arena.next_offer - (uintptr_t)b < size) arena.next_offer = b;
    add_free(b, size, pages_bytes(b, size) - returned, size < RESTING_MAX);
    while (arena.resting_bytes > arena.used_bytes / RESTING_SHARE) {
        struct block *oldest = DUN_ITEM(dun_list_first(&arena.resting), struct block, in_bin);
        unlist(oldest);
        add_to_bin(region_of(oldest)->bins, oldest);
    }
    while (arena.spare > DUN_ARENA_SPARE)
        return_oldest_pages();
}

void dun_arena_free(void *p)
{
    struct block *b = block_before(p, TAG);
    pthread_mutex_lock(&arena.lock);
    struct bins *bins = region_of(b)->bins;
    DUN_ASSERT(b != bins->kept && (b->tag & IS_FREE) == 0);
    if (bins->kept != NULL) release(bins->kept);
    bins->kept = !bins->freed_last && size_of(b) < arena.page && bins != &closed_bins ? b : NULL;
    if (bins->kept == NULL) release(b);
    bins->freed_last = true;
    pthread_mutex_unlock(&arena.lock);
}

/* ---- emptying sparse regions ---- */

void dun_arena_swap_holder(void *p, const void *from, void *to)
{
    if (!dun_arena_owns(p) || region_of(p)->kind != DUN_ARENA_BODIES) return;
    pthread_mutex_lock(&arena.lock);
    void **holder = holder_of(block_before(p, TAG));
    if (*holder == from) *holder = to;
    pthread_mutex_unlock(&arena.lock);
}

static void change_bins(struct region *r, struct bins *to)
{
    if (r->bins->kept != NULL) release(r->bins->kept);
    r->bins->kept = NULL;
    for (struct block *b = first_block(r); size_of(b) != 0; b = block_after(b, size_of(b))) {
        if ((b->tag & (IS_FREE | RESTS)) != IS_FREE) continue;
        unlist(b);
        add_to_bin(to, b);
    }
    r->bins = to;
}

/* Returns false if there are too few holes to close a region. */
static bool close_sparsest_region(void)
{
    struct region *sparsest = NULL;
    size_t holes = 0, best_gain = 0;
    DUN_SLIST_EACH (r, &arena.movable, struct region, link) {
        if (r->pinned > r->holes) r->pinned = r->holes;
        holes += r->holes - r->pinned;
        size_t gain = (r->holes - r->pinned) * REGION / (r->used + DUN_HEAP_LARGE);
        if (gain <= best_gain) continue;
        best_gain = gain;
        sparsest = r;
    }
    arena.freed_bytes = 0;
    bool closes = sparsest != NULL && holes > HOLES_MIN + arena.used_bytes / HOLES_SHARE;
    atomic_store_explicit(&arena.may_offer, closes, memory_order_relaxed);
    if (!closes) return false;
    change_bins(sparsest, &closed_bins);
    arena.next_offer = first_block(sparsest);
    return true;
}

static bool offer_next_block(size_t *budget, dun_arena_claim_fn *claim, void *ctx)
{
    struct block *b = arena.next_offer;
    struct region *r = region_of(b);
    if (size_of(b) == 0) {
        change_bins(r, &open_bins[r->kind]);
        r->pinned = r->holes;
        arena.next_offer = NULL;
        *budget -= *budget < arena.page ? *budget : arena.page;
        return false;
    }
    arena.next_offer = block_after(b, size_of(b));
    if ((b->tag & IS_FREE) != 0) return false;
    *budget -= *budget < size_of(b) ? *budget : size_of(b);
    if (r->kind == DUN_ARENA_MESSAGES) return claim(ctx, (char *)b + TAG, NULL);
    return *holder_of(b) != NULL && claim(ctx, (char *)b + TAG, *holder_of(b));
}

bool dun_arena_offer(size_t *budget, dun_arena_claim_fn *claim, void *ctx)
{
    if (!atomic_load_explicit(&arena.may_offer, memory_order_relaxed) || depth == 0) return false;
    bool claimed = false;
    pthread_mutex_lock(&arena.lock);
    while (!claimed && *budget != 0 && (arena.next_offer != NULL || close_sparsest_region()))
        claimed = offer_next_block(budget, claim, ctx);
    pthread_mutex_unlock(&arena.lock);
    return claimed;
}

void dun_arena_tick(void)
{
    pthread_mutex_lock(&arena.lock);
    DUN_SLIST_EACH (r, &arena.movable, struct region, link)
        r->pinned -= r->pinned / RETRY_TICKS;
    atomic_store_explicit(&arena.may_offer, true, memory_order_relaxed);
    pthread_mutex_unlock(&arena.lock);
}
