/* docs/model/v5/world.h: the state of the modelled group, and how Spin sees it.
 * Why in C: the rules (rules.h) then read like those of cluster/vsr/, and a
 * state is three numbers to Spin, so that five voters fit into memory.
 * Each number stands for one part of the state (what the voters are, what is in the
 * network, what is on record for the properties); pack() gives equal parts equal
 * numbers and different ones different numbers, so nothing is lost by it. */
#ifndef DUN_MODEL_WORLD_H
#define DUN_MODEL_WORLD_H

#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    QUORUM = VOTERS / 2 + 1,
    ANSWERS = VOTERS - QUORUM + 1, /* normal voters that a recovering one must hear */
    /* Room, not bounds: the search fails if it does not suffice. */
    BOOT_MAX = 15,
    LOG_MAX = 6,
    LINES_MAX = 4,
    NET_MAX = VOTERS <= 3 ? 16 : 40,
    STEPS_MAX = VOTERS <= 3 ? 32 : 96, /* as many as vsr.pml lists */
};

/* What a voter tells: its standing, which is also the only kind of message.
 * No memory: log_view 0, and view is the promise. In a view: log_view == view. */
union standing {
    struct {
        uint64_t from : 3, view : 3, log_view : 3, commit : 3;
        uint64_t log : 4 * LOG_MAX; /* an entry is 4 bits, the first one lowest */
        uint64_t boots : 4 * 5;     /* newest life known of each voter, 4 bits each */
        uint64_t whole : 1;         /* of a primary: its view started with the votes of all */
    };
    uint64_t bits;
};

/* Entries: operations 1 .. 7 as they are submitted; 8 + v is the EPOCH that view v began with. */
enum { EPOCH = 8 };

/* A recovery under way: what its answers chose. */
struct fetch {
    uint16_t source; /* 1 + voter; 0: none */
    uint16_t view;
    uint32_t head;
};

struct voters {
    union standing now[VOTERS];
    struct fetch fetch[VOTERS];
};

/* Earlier standings that somebody may still act on, descending, then 0. */
struct net {
    uint64_t old[NET_MAX];
};

/* What no voter knows: it bounds the search and serves the properties. */
struct record {
    uint32_t committed[LINES_MAX]; /* logs that were committed and are part of no other, then 0 */
    uint8_t proposer[VIEWS + 1];   /* by view: 1 + boot of the primary that proposed it */
    uint8_t known;                 /* bit per view: somebody was in it */
    uint8_t gone[VOTERS];          /* highest life declared gone */
    uint8_t submitted, crashes, forgotten;
#ifdef PART_LOG
    uint8_t base[VIEWS + 1], base_op[VIEWS + 1]; /* by view: which log it began with, up to where */
#endif
};

struct world {
    struct voters v;
    struct net net;
    struct record r;
};

/* The state for Spin. */
struct parts {
    uint32_t voters, net, record;
};

/* ---- parts <-> numbers ---- */

struct part_table {
    size_t size;
    uint32_t count, room;
    uint8_t *all; /* number n is at (n - 1) * size */
    uint32_t *slots, slot_bits;
};

static struct part_table tables[3];

static uint64_t part_hash(const void *part, size_t size)
{
    const uint32_t *words = part;
    uint64_t h = size;
    for (size_t i = 0; i < size / 4; i++) {
        h = (h ^ words[i]) * 0x9e3779b97f4a7c15u;
        h ^= h >> 29;
    }
    return h;
}

static void *part_alloc(void *old, size_t size)
{
    void *p = realloc(old, size);
    if (p == NULL) {
        printf("pan: out of memory\n");
        exit(1);
    }
    return p;
}

static void part_rehash(struct part_table *t)
{
    t->slot_bits = t->slot_bits == 0 ? 12 : t->slot_bits + 1;
    size_t slots = (size_t)1 << t->slot_bits;
    t->slots = part_alloc(t->slots, slots * sizeof *t->slots);
    memset(t->slots, 0, slots * sizeof *t->slots);
    for (uint32_t n = 1; n <= t->count; n++) {
        size_t at = part_hash(t->all + (n - 1) * t->size, t->size) & (slots - 1);
        while (t->slots[at] != 0)
            at = (at + 1) & (slots - 1);
        t->slots[at] = n;
    }
}

static uint32_t part_number(struct part_table *t, const void *part, size_t size)
{
    t->size = size;
    if (t->slots == NULL || t->count >= (uint32_t)1 << (t->slot_bits - 1)) part_rehash(t);
    size_t mask = ((size_t)1 << t->slot_bits) - 1, at = part_hash(part, size) & mask;
    for (; t->slots[at] != 0; at = (at + 1) & mask)
        if (memcmp(t->all + (t->slots[at] - 1) * size, part, size) == 0) return t->slots[at];
    if (t->count == t->room) {
        t->room = t->room == 0 ? 1024 : t->room + t->room / 2;
        t->all = part_alloc(t->all, t->room * size);
    }
    memcpy(t->all + t->count * size, part, size);
    t->slots[at] = ++t->count;
    return t->count;
}

static struct parts pack(const struct world *w)
{
    return (struct parts){part_number(&tables[0], &w->v, sizeof w->v),
                          part_number(&tables[1], &w->net, sizeof w->net),
                          part_number(&tables[2], &w->r, sizeof w->r)};
}

static void unpack(const struct parts *p, struct world *w)
{
    memcpy(&w->v, tables[0].all + (p->voters - 1) * sizeof w->v, sizeof w->v);
    memcpy(&w->net, tables[1].all + (p->net - 1) * sizeof w->net, sizeof w->net);
    memcpy(&w->r, tables[2].all + (p->record - 1) * sizeof w->r, sizeof w->r);
}

/* ---- logs ---- */

static uint32_t log_head(uint32_t log)
{
    uint32_t n = 0;
    for (; log != 0; log >>= 4)
        n++;
    return n;
}

static uint32_t log_prefix(uint32_t log, uint32_t n)
{
    return log & ((1u << 4 * n) - 1);
}

static uint32_t log_at(uint32_t log, uint32_t at)
{
    return log >> 4 * at & 15;
}

static uint32_t log_insert(uint32_t log, uint32_t at, uint32_t entry)
{
    return log_prefix(log, at) | entry << 4 * at | log >> 4 * at << 4 * (at + 1);
}

/* ---- standings ---- */

static uint32_t boot(union standing m, uint32_t voter)
{
    return m.boots >> 4 * voter & 15;
}

static void boot_set(union standing *m, uint32_t voter, uint32_t life)
{
    m->boots = (m->boots & ~((uint64_t)15 << 4 * voter)) | (uint64_t)life << 4 * voter;
}

static void boots_merge(union standing *m, union standing other)
{
    for (uint32_t i = 0; i < VOTERS; i++)
        if (boot(other, i) > boot(*m, i)) boot_set(m, i, boot(other, i));
}

static int has_memory(union standing m)
{
    return m.log_view != 0;
}

static int is_normal(union standing m)
{
    return m.log_view != 0 && m.log_view == m.view;
}

static uint32_t primary(uint32_t view)
{
    return view % VOTERS;
}

#endif
