/* store/journal/journal_tail.c: the ring of operations that a journal still needs of a group. */
#include "store/journal/journal_internal.h"

#include "base/alloc.h"
#include "base/assert.h"

enum { CAPACITY_MIN = 16, CAPACITY_KEEP = 1024 };

static struct journal_entry *slot(const struct journal_tail *t, uint64_t op)
{
    return &t->slots[op & (t->capacity - 1)];
}

struct journal_entry journal_tail_at(const struct journal_tail *t, uint64_t op)
{
    DUN_ASSERT(op >= t->first && op <= t->head);
    return *slot(t, op);
}

static void resize(struct journal_tail *t, uint64_t capacity)
{
    struct journal_tail old = *t;
    t->capacity = capacity;
    t->slots = dun_calloc(capacity, sizeof *t->slots);
    for (uint64_t op = t->first; op <= t->head; op++)
        *slot(t, op) = *slot(&old, op);
    dun_free(old.slots);
}

void journal_tail_append(struct journal_tail *t, struct journal_entry e)
{
    if (t->head + 1 - t->first == t->capacity)
        resize(t, t->capacity == 0 ? CAPACITY_MIN : 2 * t->capacity);
    *slot(t, ++t->head) = e;
    t->bytes += e.op->len + JOURNAL_ENTRY_OVERHEAD;
}

static void release(struct journal_tail *t, uint64_t op)
{
    t->bytes -= slot(t, op)->op->len + JOURNAL_ENTRY_OVERHEAD;
    dun_blob_unref(slot(t, op)->op);
}

void journal_tail_truncate(struct journal_tail *t, uint64_t head)
{
    DUN_ASSERT(head + 1 >= t->first);
    for (; t->head > head; t->head--)
        release(t, t->head);
}

void journal_tail_drop_before(struct journal_tail *t, uint64_t first)
{
    DUN_ASSERT(first <= t->head + 1);
    for (; t->first < first; t->first++)
        release(t, t->first);
    if (t->capacity > CAPACITY_KEEP && t->head + 1 - t->first < t->capacity / 8)
        resize(t, t->capacity / 2);
}

void journal_tail_reset(struct journal_tail *t, uint64_t head)
{
    if (t->first != 0) journal_tail_truncate(t, t->first - 1);
    dun_free(t->slots);
    *t = (struct journal_tail){.first = head + 1, .head = head};
}
