/* store/backlog/msg_set.c: see the header. */
#include "store/backlog/msg_set.h"

#include "base/alloc.h"

enum {
    RUN_MAX = 128,
    PREFETCHED = 4,
    RUN_COST = 48 /* its share of the array, and of the allocator */
};

struct msg_run {
    struct msg_entry *at;
    uint32_t count, cap;
};

struct place {
    uint32_t run, index;
};

static uint64_t last_of(const struct msg_run *r)
{
    return r->at[r->count - 1].msg->seq;
}

/* Finds the first entry from @seq on. If there is none, `run` is the number of runs. */
static struct place seek(const struct msg_set *set, uint64_t seq)
{
    struct place p = {0};
    if (seq > set->highest) return (struct place){set->run_count, 0};
    if (set->count == 0 || seq <= set->runs[0].at[0].msg->seq) return p;
    if (seq > last_of(&set->runs[set->run_count - 1])) return (struct place){set->run_count, 0};
    for (uint32_t high = set->run_count - 1; p.run < high;) {
        uint32_t middle = (p.run + high) / 2;
        if (last_of(&set->runs[middle]) < seq)
            p.run = middle + 1;
        else
            high = middle;
    }
    for (uint32_t high = set->runs[p.run].count - 1; p.index < high;) {
        uint32_t middle = (p.index + high) / 2;
        if (set->runs[p.run].at[middle].msg->seq < seq)
            p.index = middle + 1;
        else
            high = middle;
    }
    return p;
}

static void resize_run(struct msg_set *set, struct msg_run *r, uint32_t cap)
{
    set->bytes += cap * sizeof *r->at - r->cap * sizeof *r->at;
    r->at = dun_realloc(r->at, cap * sizeof *r->at);
    r->cap = cap;
}

/* The array has room up to the next power of two. */
static void insert_run(struct msg_set *set, uint32_t run)
{
    size_t count = set->run_count++;
    if ((count & (count - 1)) == 0)
        set->runs = dun_realloc(set->runs, (count == 0 ? 1 : 2 * count) * sizeof *set->runs);
    memmove(set->runs + run + 1, set->runs + run, (count - run) * sizeof *set->runs);
    set->runs[run] = (struct msg_run){0};
    set->bytes += RUN_COST;
}

static void remove_run(struct msg_set *set, uint32_t run)
{
    set->bytes -= RUN_COST + set->runs[run].cap * sizeof(struct msg_entry);
    dun_free(set->runs[run].at);
    memmove(set->runs + run, set->runs + run + 1, (--set->run_count - run) * sizeof *set->runs);
    if (set->run_count != 0) return;
    dun_free(set->runs);
    set->runs = NULL;
}

/* Moves the last @count entries of @from to the end of @to. */
static void move_entries(struct msg_set *set, struct msg_run *to, struct msg_run *from,
                         uint32_t count)
{
    if (to->cap < to->count + count) resize_run(set, to, to->count + count);
    from->count -= count;
    memcpy(to->at + to->count, from->at + from->count, count * sizeof *to->at);
    to->count += count;
}

/* Returns a place like @p in a run that is not full. A set that grows at either end leaves full runs behind. */
static struct place make_room(struct msg_set *set, struct place p)
{
    if (p.index == 0 && p.run != 0 && set->runs[p.run - 1].count < RUN_MAX)
        return (struct place){p.run - 1, set->runs[p.run - 1].count};
    if (p.run < set->run_count && set->runs[p.run].count < RUN_MAX) return p;
    insert_run(set, p.index == 0 ? p.run : p.run + 1);
    if (p.index == 0) return p;
    move_entries(set, &set->runs[p.run + 1], &set->runs[p.run], RUN_MAX / 2);
    return p.index <= RUN_MAX / 2 ? p : (struct place){p.run + 1, p.index - RUN_MAX / 2};
}

struct msg_entry *msg_set_add(struct msg_set *set, struct store_msg *m)
{
    struct place p = make_room(set, seek(set, m->seq));
    struct msg_run *r = &set->runs[p.run];
    if (set->highest < m->seq) set->highest = m->seq;
    if (r->count == r->cap) resize_run(set, r, set->count < RUN_MAX / 4 ? 2 * r->cap + 1 : RUN_MAX);
    if (p.index < r->count)
        memmove(r->at + p.index + 1, r->at + p.index, (r->count - p.index) * sizeof *r->at);
    r->count++;
    r->at[p.index] = (struct msg_entry){.msg = m};
    set->count++;
    /* The next publishes would otherwise wait for this part of a new run. */
    if (r->count + PREFETCHED < r->cap) __builtin_prefetch(&r->at[r->count + PREFETCHED], 1);
    return &r->at[p.index];
}

/* Otherwise scattered survivors would each keep a run. */
static void join_with_next(struct msg_set *set, uint32_t run)
{
    if (run + 1 >= set->run_count) return;
    struct msg_run *r = &set->runs[run];
    if (r[0].count + r[1].count > RUN_MAX / 2) return;
    move_entries(set, r, r + 1, r[1].count);
    remove_run(set, run + 1);
}

void msg_set_remove(struct msg_set *set, uint64_t seq)
{
    struct place p = seek(set, seq);
    DUN_ASSERT(p.run < set->run_count && set->runs[p.run].at[p.index].msg->seq == seq);
    struct msg_run *r = &set->runs[p.run];
    memmove(r->at + p.index, r->at + p.index + 1, (--r->count - p.index) * sizeof *r->at);
    set->count--;
    if (r->count == 0)
        remove_run(set, p.run);
    else if (r->count <= r->cap / 8)
        resize_run(set, r, r->count);
    join_with_next(set, p.run);
    if (p.run != 0) join_with_next(set, p.run - 1);
}

struct msg_entry *msg_set_after(const struct msg_set *set, uint64_t seq)
{
    struct place p = seek(set, seq + 1);
    return seq != UINT64_MAX && p.run < set->run_count ? &set->runs[p.run].at[p.index] : NULL;
}

struct msg_entry *msg_set_find(const struct msg_set *set, uint64_t seq)
{
    struct msg_entry *e = msg_set_after(set, seq - 1);
    return e != NULL && e->msg->seq == seq ? e : NULL;
}

struct msg_entry *msg_set_before(const struct msg_set *set, uint64_t seq)
{
    struct place p = seek(set, seq);
    if (p.index != 0) return &set->runs[p.run].at[p.index - 1];
    return p.run == 0 ? NULL : &set->runs[p.run - 1].at[set->runs[p.run - 1].count - 1];
}

uint32_t msg_set_count_after(const struct msg_set *set, uint64_t seq)
{
    struct place p = seek(set, seq + 1);
    uint32_t count = set->count - p.index;
    for (uint32_t run = 0; run < p.run; run++)
        count -= set->runs[run].count;
    return count;
}
