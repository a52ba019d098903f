/* tests/sim/disk/check.c: the claims of world.h. */
#include "world.h"

#include "store/pattern/tree_walk.h"

#include <stdarg.h>
#include <stdio.h>

bool world_in_tree(const struct world *w, uint32_t channel)
{
    return world_has_trees(w) && channel != 0;
}

bool world_keeps(const struct world *w, uint32_t message)
{
    return message != UINT32_MAX && world_in_tree(w, message % CHANNELS) && message % 3 == 0;
}

/* The last letter of a name gives its number. */
struct dun_slice world_channel(const struct world *w, uint32_t channel)
{
    static const char *const names[2][CHANNELS] = {{"a", "b", "c", "d"},
                                                   {"a", "@t:b", "@t:x/c", "@t:x/d"}};
    return dun_slice_str(names[world_has_trees(w)][channel]);
}

void world_fail(struct world *w, const char *fmt, ...)
{
    if (world_failed(w)) return;
    va_list ap;
    va_start(ap, fmt);
    (void)vsnprintf(w->violation, sizeof w->violation, fmt, ap);
    va_end(ap);
}

void world_trace(const struct world *w, const char *fmt, ...)
{
    char line[512];
    if (!w->trace) return;
    va_list ap;
    va_start(ap, fmt);
    (void)vsnprintf(line, sizeof line, fmt, ap);
    va_end(ap);
    printf("[%6" PRIu64 "] %s\n", w->now_ms, line);
}

void check_position(struct world *w, struct position at)
{
    w->cover[COVER_ACKED] += at.acked;
    for (uint32_t i = w->position_count; i-- != 0;) {
        struct position *known = &w->positions[i];
        if (known->channel != at.channel) continue;
        if (w->lossless && known->epoch != at.epoch)
            world_fail(w, "channel %u has a new epoch, though a majority kept its state",
                       at.channel);
        if (known->epoch == at.epoch && known->seq == at.seq) {
            if (known->message != at.message)
                world_fail(w, "offset %" PRIu64 " of channel %u is message %u and %u", at.seq,
                           at.channel, known->message, at.message);
            known->acked |= at.acked;
            return;
        }
        if (w->lossless && known->message == at.message)
            world_fail(w, "message %u is published twice", at.message);
    }
    w->positions = dun_realloc(w->positions, (w->position_count + 1) * sizeof *w->positions);
    w->positions[w->position_count++] = at;
}

static uint32_t number_of(const struct store_msg *m)
{
    uint32_t number = 0;
    for (size_t i = 0; i < m->data.len && m->data.data[i] != ' '; i++)
        number = number * 10 + (uint32_t)(m->data.data[i] - '0');
    return number;
}

void check_message(struct world *w, const struct store_msg *m)
{
    uint32_t channel = (uint32_t)(m->channel[m->channel_len - 1] - 'a');
    if (number_of(m) != UINT32_MAX) /* a delivery binds as an acknowledgement does */
        check_position(w, (struct position){m->epoch, m->seq, channel, number_of(m), false});
}

void check_views(struct world *w, const struct peer *p)
{
    for (uint32_t g = 0; g < w->group_count; g++) {
        struct node_group group;
        node_group(p->node, g, &group);
        if (group.status != VSR_NORMAL) continue;
        struct vsr_view view = {group.log_era, group.log_view};
        struct view_record *own = NULL;
        for (uint32_t i = w->view_counts[g]; i-- != 0 && w->views[g][i].view.era >= view.era;) {
            struct view_record *r = &w->views[g][i];
            if (r->view.era != view.era) continue;
            if (r->view.num == view.num) own = r;
            if (r->view.num < view.num && r->commit > group.op)
                world_fail(w, "%s is in a view of group %u without operation %" PRIu64, p->name, g,
                           r->commit);
        }
        if (own == NULL && w->view_counts[g] < VIEWS_MAX) {
            own = &w->views[g][w->view_counts[g]++];
            own->view = view;
        }
        if (own != NULL && group.commit > own->commit) own->commit = group.commit;
    }
}

void check_report(struct world *w, const struct peer *p, const struct journal_report *r)
{
    w->cover[COVER_TORN] += r->torn;
    w->cover[COVER_DAMAGED] += r->verdict == JOURNAL_DAMAGED;
    w->cover[COVER_SEEDS] += r->verdict == JOURNAL_SHORT;
    if (p->damaged || p->restored) return;
    if (r->verdict == JOURNAL_DAMAGED)
        world_fail(w, "%s reports damage in %s at %" PRIu64 ": %s", p->name, r->file, r->offset,
                   r->why);
    if (p->expect_complete && r->verdict != JOURNAL_COMPLETE)
        world_fail(w, "%s does not find its files complete", p->name);
}

struct store *world_create_store(const struct world *w)
{
    struct store *store = NULL;
    static const struct store_namespace spaces[] = {
        {.name = "",
         .history_size = 100000,
         .history_ttl_ms = 1 << 30,
         .history_meta_ttl_ms = 1 << 30},
        {.name = "@t",
         .history_size = 100000,
         .history_ttl_ms = 1 << 30,
         .history_meta_ttl_ms = 1 << 30},
        {.name = "@brief", .history_size = 2, .history_ttl_ms = 500, .history_meta_ttl_ms = 500},
    };
    struct store_config c = {.group_count = w->group_count,
                             .namespaces = spaces,
                             .namespace_count = DUN_COUNT(spaces),
                             .max_memory = 1 << 30};
    dun_err e = store_create(&store, &c);
    DUN_ASSERT(e == DUN_OK);
    return store;
}

static void note_message(void *by_message, const struct store_msg *m)
{
    if (number_of(m) == UINT32_MAX) return; /* padding */
    DUN_ASSERT(number_of(m) <= MESSAGES_MAX);
    ((bool *)by_message)[number_of(m)] = true;
}

void check_note_messages(const struct world *w, const struct store *s, bool *by_message)
{
    for (uint32_t g = 0; g < w->group_count; g++)
        store_each_message(s, g, note_message, by_message);
}

void check_note_aside(struct world *w, const struct peer *p)
{
    struct memory_disk files = memory_disk_aside(&p->disk);
    struct journal_reader reader = memory_disk_reader(&files);
    struct journal_config c = {.store = world_create_store(w), .id = {1, 1}};
    struct journal *j = NULL;
    struct journal_report report;
    world_trace(w, "%s SETS ITS FILES ASIDE", p->name);
    w->cover[COVER_ASIDE]++;
    dun_err e = journal_open(&j, &c, &reader, &report);
    DUN_ASSERT(e == DUN_OK);
    check_note_messages(w, c.store, w->set_aside);
    journal_destroy(j);
    store_destroy(c.store);
}

/* (7) */
static void check_only_copies(struct world *w, const struct peer *p)
{
    bool kept[MESSAGES_MAX + 1] = {0};
    check_note_messages(w, p->store, kept);
    for (uint32_t m = 0; m <= MESSAGES_MAX; m++)
        if (p->has_read[m] && !kept[m] && !w->set_aside[m])
            world_fail(w, "%s has erased message %u, which the cluster lacks", p->name, m);
}

bool check_converged(const struct world *w)
{
    for (uint32_t i = 0; i < w->peer_count; i++) {
        struct journal_stats stats;
        if (!peer_ready(&w->peers[i])) return false;
        journal_stats(w->peers[i].journal, UINT32_MAX, &stats);
        if (w->healing && !stats.in_use) return false;
        for (uint32_t g = 0; g < w->group_count; g++) {
            struct node_group first, own;
            node_group(w->peers[0].node, g, &first);
            node_group(w->peers[i].node, g, &own);
            if (own.status != VSR_NORMAL || !own.member || own.era != first.era ||
                own.view != first.view || own.commit != first.op || own.op != first.op)
                return false;
        }
    }
    return true;
}

/* Returns the offset of the last value of a channel in a tree, or 0. */
static uint64_t value_of(const struct store *s, uint32_t group, struct dun_slice name)
{
    struct log_range range = {.epoch = store_group_first_epoch(s, group),
                              .last = UINT64_MAX,
                              .count_max = 1,
                              .round = LOG_ROUND_VALUES};
    struct tree_walk *walk = tree_walk_create(name, &range);
    for (uint64_t work = 0; !tree_walk_step(walk, s, group, &work);)
        continue;
    struct log_page page = tree_walk_page(walk);
    uint64_t seq = page.count == 0 ? 0 : page.msgs[0]->seq;
    tree_walk_destroy(walk);
    return seq;
}

static void check_kept(struct world *w, const struct peer *p, const struct position *at)
{
    struct dun_slice name = world_channel(w, at->channel);
    uint32_t group = store_group_of(name, w->group_count), count = 0;
    struct store_msg *m = NULL;
    if (!w->lossless && store_position(p->store, group, name).epoch != at->epoch) return;
    dun_err e = store_read(p->store, group, name, at->seq - 1, &m, 1, &count);
    if (e != DUN_OK || count != 1 || number_of(m) != at->message || m->epoch != at->epoch)
        world_fail(w, "%s has lost message %u, offset %" PRIu64 " of channel %u, in the same epoch",
                   p->name, at->message, at->seq, at->channel);
    store_msg_unref(m);
    if (world_keeps(w, at->message) && value_of(p->store, group, name) < at->seq)
        world_fail(w, "%s has lost the last value of channel %u", p->name, at->channel);
}

void check_stores(struct world *w)
{
    for (uint32_t i = 0; i < w->peer_count; i++) {
        const struct peer *p = &w->peers[i];
        for (uint32_t g = 0; g < w->group_count; g++)
            if (store_digest(p->store, g) != store_digest(w->peers[0].store, g))
                world_fail(w, "%s has another state of group %u", p->name, g);
        for (uint32_t g = 0; g < w->group_count && world_has_trees(w); g++)
            store_check(p->store, g);
        for (uint32_t k = 0; k < w->position_count; k++)
            check_kept(w, p, &w->positions[k]);
        check_only_copies(w, p);
    }
}
