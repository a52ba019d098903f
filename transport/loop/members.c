/* transport/loop/members.c: see the header. */
#include "transport/loop/members.h"

#include "base/alloc.h"
#include "base/clock.h"
#include "transport/status/voters.h"

#include <stdio.h>
#include <stdlib.h>

/* Beyond client.unready_grace, a peer needs this long to notice a cut and to close all clients. */
enum { SHEDDING_MS = 5000 };

static void copy_text(char *to, size_t size, struct dun_slice from)
{
    (void)snprintf(to, size, "%.*s", (int)from.len, from.len == 0 ? "" : (const char *)from.data);
}

static void describe(const struct swim_member *m, const struct voter_names *voters,
                     struct hub_member *out)
{
    copy_text(out->name, sizeof out->name, dun_slice_str(m->name));
    copy_text(out->client_addr, sizeof out->client_addr, node_meta_client_addr(m->meta));
    copy_text(out->gossip_addr, sizeof out->gossip_addr, dun_slice_str(m->addr));
    copy_text(out->zone, sizeof out->zone, node_meta_zone(m->meta));
    copy_text(out->version, sizeof out->version, node_meta_version(m->meta));
    out->level_max = node_meta_level_max(m->meta);
    out->state = m->state;
    out->voter = voter_names_has(voters, m->name);
    out->edge = !out->voter && node_meta_is_edge(m->meta);
    out->learner = !out->voter && !out->edge && node_meta_replicates(m->meta);
    out->ready = node_meta_is_ready(m->meta);
    out->drained = node_meta_is_drained(m->meta);
    out->stopping = node_meta_is_stopping(m->meta);
    out->boot = m->boot;
    out->namespaces = node_meta_namespaces(m->meta);
}

static int by_name(const void *a, const void *b)
{
    return strcmp(((const struct hub_member *)a)->name, ((const struct hub_member *)b)->name);
}

static const struct hub_member *find_in(const struct loop_members *table, const char *name)
{
    return table == NULL ? NULL : hub_member_find(table->at, table->count, dun_slice_str(name));
}

static void note_lingering(struct loop_members *table, const struct loop_members *last,
                           const struct node_config *nc)
{
    const struct hub_member *self = find_in(last, nc->name);
    uint64_t until_ms = dun_clock_mono_ms() + nc->unready_grace_ms + SHEDDING_MS;
    for (struct hub_member *m = table->at; m < table->at + table->count; m++)
        m->lingers_until_ms =
            hub_member_lingers(m, find_in(last, m->name), self != NULL && self->ready, until_ms);
}

static void note_restarts(struct loop_members *table, const struct loop_members *last)
{
    for (struct hub_member *m = table->at; m < table->at + table->count; m++) {
        const struct hub_member *before = find_in(last, m->name);
        m->restarts = before == NULL ? 0 : before->restarts + (before->boot != m->boot);
    }
}

struct loop_members *loop_members_update(const struct loop_members *last,
                                         const struct node_config *nc, const struct node *node,
                                         const struct voter_names *voters)
{
    const struct swim *swim = node_swim(node);
    if (last != NULL && last->boot == nc->boot && last->changes == swim_changes(swim) &&
        voter_names_equal(&last->voters, voters))
        return NULL;
    uint32_t count = swim_count(swim);
    struct loop_members *m = dun_calloc(1, sizeof *m + count * sizeof m->at[0]);
    atomic_init(&m->refs, 1);
    m->boot = nc->boot;
    m->changes = swim_changes(swim);
    m->voters = *voters;
    m->count = count;
    for (uint32_t i = 0; i < count; i++) {
        struct swim_member member = swim_member_at(swim, i);
        describe(&member, voters, &m->at[i]);
    }
    qsort(m->at, count, sizeof m->at[0], by_name);
    note_lingering(m, last, nc);
    note_restarts(m, last);
    m->totals = hub_member_totals(m->at, count);
    return m;
}

struct loop_members *loop_members_ref(struct loop_members *m)
{
    if (m != NULL) atomic_fetch_add_explicit(&m->refs, 1, memory_order_relaxed);
    return m;
}

void loop_members_unref(struct loop_members *m)
{
    if (m != NULL && atomic_fetch_sub_explicit(&m->refs, 1, memory_order_acq_rel) == 1) dun_free(m);
}
