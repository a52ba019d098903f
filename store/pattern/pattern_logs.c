/* store/pattern/pattern_logs.c: see the header. */
#include "store/pattern/pattern_logs.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "store/pattern.h"
#include "store/pattern/pattern_trie.h"
#include "store/pattern/tree.h"
#include "store/pattern/tree_rules.h"

/* Less than STORE_YOUNG_MS, so that a reader who falls off a log finds the rest in the tree. */
enum { KEEP_MS = 4000, SLOT_MS = 1000, SLOTS = KEEP_MS / SLOT_MS + 1 };

/* How far the commits of a group with open patterns have been matched. */
struct progress {
    uint64_t epoch;
    uint64_t from, position; /* every message with from < seq <= position */
    uint64_t restarts;
    uint32_t open;
};

struct pattern_log {
    /* Its seq is that of its newest alias, or where it began. */
    struct store_channel *log;
    uint64_t restarts; /* of its group, when that seq was set */
    uint32_t group;
    uint32_t fresh;                /* aliases that were not taken yet */
    struct dun_list_node in_fresh; /* while there are some */
};

struct pattern_logs {
    const struct store *store;
    struct pattern_trie trie;
    struct progress groups[DUN_GROUPS_MAX];
    /* All aliases by the second of their arrival, oldest first. `newest` gets the next ones. */
    struct dun_list by_age[SLOTS];
    uint64_t newest, newest_ms;
    struct dun_list fresh;
    struct store_msg **taken; /* each with a reference */
    uint32_t taken_count, taken_cap;
    uint64_t bytes_max;
    struct pattern_logs_stats stats;
};

static uint32_t group_of(const struct pattern_logs *p, struct dun_slice name)
{
    return store_group_of(name, p->store->replicated_count);
}

struct pattern_logs *pattern_logs_create(const struct store *s, uint64_t bytes_max)
{
    struct pattern_logs *p = dun_calloc(1, sizeof *p);
    p->store = p->trie.store = s;
    p->bytes_max = bytes_max;
    return p;
}

static void release_taken(struct pattern_logs *p)
{
    while (p->taken_count != 0)
        store_msg_unref(p->taken[--p->taken_count]);
}

void pattern_logs_destroy(struct pattern_logs *p)
{
    DUN_ASSERT(p->stats.open == 0 && p->stats.bytes == 0);
    release_taken(p);
    dun_free(p->taken);
    pattern_trie_deinit(&p->trie);
    dun_free(p);
}

/* ---- dropping aliases ---- */

static void pop_alias(struct pattern_logs *p, struct store_channel *log)
{
    struct store_msg *m = store_channel_pop(log);
    store_channel_fit(log);
    dun_list_remove(&m->fifo);
    m->owner = NULL;
    p->stats.bytes -= store_msg_cost(m);
    store_msg_unref(m);
}

static void empty_log(struct pattern_logs *p, struct pattern_log *l)
{
    while (l->log->count != 0)
        pop_alias(p, l->log);
}

static struct store_msg *first_in(const struct dun_list *slot)
{
    return DUN_ITEM(dun_list_first(slot), struct store_msg, fifo);
}

static void keep_within_budget(struct pattern_logs *p)
{
    for (uint64_t slot = p->newest + 1; p->stats.bytes > p->bytes_max;) {
        const struct store_msg *m = first_in(&p->by_age[slot % SLOTS]);
        if (m != NULL)
            pop_alias(p, m->owner);
        else
            slot++;
    }
}

void pattern_logs_trim(struct pattern_logs *p, uint64_t now_ms)
{
    if (now_ms - p->newest_ms < SLOT_MS) return;
    p->newest_ms = now_ms;
    const struct dun_list *oldest = &p->by_age[++p->newest % SLOTS];
    while (first_in(oldest) != NULL)
        pop_alias(p, first_in(oldest)->owner);
    release_taken(p);
}

/* ---- beginning anew ---- */

/* The logs follow in catch_up_with_group(), so this takes no time however many there are. */
static void begin_anew(struct progress *at, uint64_t epoch, uint64_t seq)
{
    at->epoch = epoch;
    at->from = at->position = seq;
    at->restarts++;
}

static bool is_outdated(const struct pattern_logs *p, const struct pattern_log *l)
{
    return l->restarts != p->groups[l->group].restarts;
}

static void catch_up_with_group(struct pattern_logs *p, struct pattern_log *l)
{
    if (!is_outdated(p, l)) return;
    empty_log(p, l);
    l->log->seq = p->groups[l->group].from;
    l->restarts = p->groups[l->group].restarts;
}

void pattern_logs_resync(struct pattern_logs *p, uint32_t group)
{
    struct progress *at = &p->groups[group];
    const struct store_group *g = &p->store->groups[group];
    if (at->epoch != g->epoch_floor || RULE_IF(PATTERNS_BEGIN_ANEW, at->position != tree_head(g)))
        begin_anew(at, g->epoch_floor, tree_head(g));
    at->position = tree_head(g);
}

/* ---- opening ---- */

void pattern_logs_open(struct pattern_logs *p, struct dun_slice pattern)
{
    DUN_ASSERT(pattern_is(pattern));
    struct pattern_log *l = dun_calloc(1, sizeof *l);
    l->group = group_of(p, pattern);
    struct progress *at = &p->groups[l->group];
    if (at->open++ == 0) pattern_logs_resync(p, l->group);
    l->log = store_channel_create(pattern, STORE_NS_NONE, false);
    l->log->seq = at->position;
    l->restarts = at->restarts;
    pattern_trie_add(&p->trie, pattern, l);
    p->stats.open++;
}

void pattern_logs_close(struct pattern_logs *p, struct dun_slice pattern)
{
    struct pattern_log *l = pattern_trie_find(&p->trie, pattern);
    DUN_ASSERT(l != NULL);
    pattern_trie_remove(&p->trie, pattern);
    empty_log(p, l);
    p->groups[l->group].open--;
    p->stats.open--;
    dun_list_remove(&l->in_fresh);
    store_channel_destroy(l->log);
    dun_free(l);
}

/* ---- commits ---- */

struct commit {
    struct pattern_logs *logs;
    const struct store_msg *msg;
};

static void append_alias(void *commit, void *log)
{
    struct pattern_logs *p = ((struct commit *)commit)->logs;
    struct pattern_log *l = log;
    struct store_msg *alias =
        store_msg_alias(((struct commit *)commit)->msg, store_channel_name(l->log));
    catch_up_with_group(p, l);
    if (l->log->count == DUN_HISTORY_SIZE_MAX) pop_alias(p, l->log);
    alias->prev_seq = l->log->seq;
    alias->owner = l->log;
    l->log->seq = alias->seq;
    store_channel_push(l->log, alias);
    dun_list_append(&p->by_age[p->newest % SLOTS], &alias->fifo);
    if (l->fresh++ == 0) dun_list_append(&p->fresh, &l->in_fresh);
    p->stats.bytes += store_msg_cost(alias);
    p->stats.matches++;
}

void pattern_logs_add(struct pattern_logs *p, const struct store_msg *m)
{
    struct dun_slice channel = dun_slice(m->channel, m->channel_len);
    if (p->stats.open == 0 || m->seq == 0 || m->is_alias || !pattern_in_tree(channel)) return;
    struct progress *at = &p->groups[group_of(p, channel)];
    /* A resync reads the store, which may be ahead of the commits that this thread has had. */
    bool is_past = m->epoch == at->epoch ? m->seq <= at->position : m->epoch < at->epoch;
    if (at->open == 0 || is_past) return;
    if (m->epoch != at->epoch || RULE_IF(PATTERNS_BEGIN_ANEW, m->seq != at->position + 1))
        begin_anew(at, m->epoch, m->seq - 1);
    at->position = m->seq;
    pattern_trie_match(&p->trie, channel, append_alias, &(struct commit){p, m});
}

uint32_t pattern_logs_take(struct pattern_logs *p, struct store_msg *const **out)
{
    release_taken(p);
    for (struct pattern_log *l;
         (l = DUN_ITEM(dun_list_pop(&p->fresh), struct pattern_log, in_fresh)) != NULL;) {
        uint32_t count = l->log->count, fresh = l->fresh < count ? l->fresh : count;
        if (p->taken_count + fresh > p->taken_cap) {
            p->taken_cap = 2 * p->taken_count + fresh;
            p->taken = dun_realloc(p->taken, p->taken_cap * sizeof(struct store_msg *));
        }
        for (uint32_t i = count - fresh; i < count; i++)
            p->taken[p->taken_count++] = store_msg_ref(store_channel_at(l->log, i));
        l->fresh = 0;
    }
    keep_within_budget(p);
    *out = p->taken;
    return p->taken_count;
}

struct removal {
    struct pattern_logs *logs;
    void (*each)(void *arg, struct dun_slice pattern);
    void *arg;
};

static void forget_in_log(void *removal, void *log)
{
    const struct removal *r = removal;
    struct pattern_log *l = log;
    DUN_ASSERT(l->fresh == 0);
    catch_up_with_group(r->logs, l);
    empty_log(r->logs, l);
    if (r->each != NULL) r->each(r->arg, store_channel_name(l->log));
}

void pattern_logs_forget(struct pattern_logs *p, struct dun_slice channel,
                         void (*each)(void *arg, struct dun_slice pattern), void *arg)
{
    if (p->stats.open == 0 || !pattern_in_tree(channel) || pattern_kind_of(channel) != PATTERN_NONE)
        return;
    pattern_trie_match(&p->trie, channel, forget_in_log, &(struct removal){p, each, arg});
}

/* ---- reading ---- */

struct store_position pattern_logs_position(const struct pattern_logs *p, struct dun_slice pattern)
{
    uint32_t group = group_of(p, pattern);
    const struct store_group *g = &p->store->groups[group];
    const struct progress *at = &p->groups[group];
    const struct pattern_log *l = pattern_trie_find(&p->trie, pattern);
    uint64_t head = tree_head(g);
    if (l == NULL || at->epoch != g->epoch_floor || at->position > head)
        return (struct store_position){.epoch = g->epoch_floor, .seq = head, .first_seq = head + 1};
    uint64_t floor = is_outdated(p, l) ? at->from : store_channel_floor(l->log);
    return (struct store_position){
        .epoch = at->epoch, .seq = at->position, .first_seq = floor + 1, .end_seq = head};
}

uint32_t pattern_logs_read(const struct pattern_logs *p, struct dun_slice pattern, uint64_t epoch,
                           uint64_t after_seq, struct store_msg **out, uint32_t max)
{
    const struct pattern_log *l = pattern_trie_find(&p->trie, pattern);
    uint32_t count = 0;
    if (l == NULL || is_outdated(p, l) || p->groups[l->group].epoch != epoch) return 0;
    return store_channel_read(l->log, after_seq, out, max, &count) == DUN_OK ? count : 0;
}

struct pattern_logs_stats pattern_logs_stats(const struct pattern_logs *p)
{
    return p->stats;
}
