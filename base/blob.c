/* base/blob.c: see the header. */
#include "base/blob.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "base/blob_pack.h"

#include <sys/mman.h>
#include <unistd.h>

enum {
    LARGE = 8 << 10,      /* such a blob covers a whole page of the smallest size */
    SPARE_MAX = 16 << 20, /* memory of large blobs that is kept for the next ones */
};

_Static_assert((int)DUN_BLOB_PACK_BYTES < LARGE, "freeing a pack makes no system call");

/* In place of a count, a packed blob has this bit and its distance from the start of its pack. */
static const unsigned packed = 1U << 31;

/* Bytes of large blobs: those in use, and those in memory pages that we still hold. */
static atomic_size_t used, backed;

static void large_created(size_t len)
{
    size_t now = atomic_fetch_add(&used, len) + len, before = atomic_load(&backed);
    while (before < now && !atomic_compare_exchange_weak(&backed, &before, now))
        continue;
}

/* The allocator returns memory to the system only from the end of its heap, and after a burst there
 * is always a small block behind the large ones. So we return the pages of a large blob ourselves
 * before it is freed. We keep SPARE_MAX, because getting pages back costs as much as all other work
 * for a message. */
static void large_freed(struct dun_blob *b)
{
    size_t now = atomic_fetch_sub(&used, b->len) - b->len;
    if (atomic_load(&backed) <= now + SPARE_MAX) return;
    uintptr_t page = (uintptr_t)sysconf(_SC_PAGESIZE);
    uintptr_t from = ((uintptr_t)b->data + page - 1) & ~(page - 1);
    uintptr_t to = ((uintptr_t)b->data + b->len) & ~(page - 1);
    if (from >= to) return;
    atomic_fetch_sub(&backed, b->len);
    (void)madvise((void *)from, to - from, MADV_DONTNEED); /* may fail, which does no harm */
}

static struct dun_blob *init(void *memory, size_t len)
{
    struct dun_blob *b = memory;
    DUN_ASSERT(len <= UINT32_MAX);
    atomic_init(&b->refs, 1);
    b->len = (uint32_t)len;
    if (len >= LARGE) large_created(len);
    return b;
}

struct dun_blob *dun_blob_create(size_t len)
{
    return init(dun_malloc(sizeof(struct dun_blob) + len), len);
}

struct dun_blob *dun_blob_create_movable(size_t len)
{
    return init(dun_malloc_movable(sizeof(struct dun_blob) + len), len);
}

/* The buffer starts with room for the head of the blob. */
void dun_blob_begin(struct dun_buf *b, size_t expected)
{
    DUN_ASSERT(b->data == NULL);
    dun_buf_reserve(b, sizeof(struct dun_blob) + expected);
    b->len = sizeof(struct dun_blob);
}

struct dun_blob *dun_blob_take(struct dun_buf *b)
{
    DUN_ASSERT(b->len >= sizeof(struct dun_blob));
    struct dun_blob *blob = init(b->data, b->len - sizeof(struct dun_blob));
    *b = (struct dun_buf){0};
    return blob;
}

struct dun_blob *dun_blob_copy(const void *data, size_t len)
{
    struct dun_blob *b = dun_blob_create(len);
    if (len != 0) memcpy(b->data, data, len);
    return b;
}

struct dun_blob *dun_blob_pack(struct dun_blob_packer *p, struct dun_slice bytes)
{
    enum { HEAD = sizeof(struct dun_blob) };
    DUN_ASSERT(bytes.len != 0 && bytes.len <= DUN_BLOB_PACKED_MAX);
    uint32_t size = HEAD + ((uint32_t)bytes.len + HEAD - 1) / HEAD * HEAD;
    if (p->pack != NULL && p->used + size <= DUN_BLOB_PACK_BYTES)
        dun_blob_ref(p->pack);
    else
        *p = (struct dun_blob_packer){.pack = dun_blob_create(DUN_BLOB_PACK_BYTES)};
    struct dun_blob *b = (void *)(p->pack->data + p->used);
    atomic_init(&b->refs, packed | (HEAD + p->used));
    b->len = (uint32_t)bytes.len;
    memmove(b->data, bytes.data, bytes.len); /* GCC would inline a slower memcpy() here. */
    p->used += size;
    return b;
}

/* Returns the blob that counts the references to @b. */
static struct dun_blob *counted(struct dun_blob *b)
{
    unsigned refs = atomic_load_explicit(&b->refs, memory_order_relaxed);
    return refs < packed ? b : (void *)((char *)b - (refs - packed));
}

struct dun_blob *dun_blob_ref(struct dun_blob *b)
{
    unsigned before = atomic_fetch_add_explicit(&counted(b)->refs, 1, memory_order_relaxed);
    DUN_ASSERT(before != 0);
    return b;
}

void dun_blob_unref(struct dun_blob *b)
{
    if (b == NULL) return;
    b = counted(b);
    /* The last holder needs no locked instruction, which would wait for all earlier writes. */
    unsigned before = atomic_load_explicit(&b->refs, memory_order_acquire);
    if (before == 1)
        atomic_store_explicit(&b->refs, 0, memory_order_relaxed);
    else
        before = atomic_fetch_sub_explicit(&b->refs, 1, memory_order_acq_rel);
    DUN_ASSERT(before != 0);
    if (before != 1) return;
    if (b->len >= LARGE) large_freed(b);
    dun_free(b);
}
