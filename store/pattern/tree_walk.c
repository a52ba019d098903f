/* store/pattern/tree_walk.c: see the header. */
#include "store/pattern/tree_walk.h"

#include <stdlib.h>

#include "base/alloc.h"
#include "base/assert.h"
#include "store/backlog/backlog.h"
#include "store/deletion.h"
#include "store/group.h"
#include "store/pattern.h"
#include "store/pattern/tree.h"
#include "store/pattern/tree_blocks.h"
#include "store/pattern/tree_index.h"
#include "store/pattern/tree_rules.h"
#include "store/retention/share.h"

enum {
    STEP_WORK = 256,
    SEEK_WORK = 8,                /* a search from the root of the index */
    KEY_MAX = 2 * DUN_CHANNEL_MAX /* a part of a name, and a level of the pattern */
};

/* Where a search in the order of names goes on. */
struct key {
    uint8_t text[KEY_MAX];
    size_t len;
    bool inclusive;
};

/* Messages, each with a reference. */
struct found {
    struct store_msg **msgs;
    uint32_t count, cap;
    size_t bytes;
};

enum phase { PHASE_BEGIN, PHASE_BY_NAME, PHASE_BY_OFFSET, PHASE_LOSSES, PHASE_ROUND, PHASE_DONE };

struct tree_walk {
    struct log_range range;
    struct dun_slice name;
    bool is_pattern;
    struct tree_traits traits;
    enum phase phase;
    uint64_t generation, refills; /* of the group when the walk began */
    uint64_t last;                /* range.last, but no higher than the tree's head */
    uint64_t begun_ms;            /* the group's clock then */
    struct key key;
    /* By name: a heap with the newest message on top. It has all that the visited channels hold up
     * to `bound`. In a round: the messages in the order of their names. */
    struct found page;
    uint64_t bound;
    struct found scanned; /* by offset: all matches up to `scanned_to`, in order */
    uint64_t scanned_to;
    struct found owed;      /* from the reader's backlog, in order */
    uint64_t loss_max;      /* the reader's backlog has made up for all losses after this offset */
    struct store_msg *made; /* the last result of make_deletion(), or NULL */
    struct store_position result;
    uint8_t texts[]; /* of `name` and range.after_name */
};

/* ---- lists of messages ---- */

static void add_found(struct found *f, struct store_msg *m)
{
    if (f->count == f->cap) {
        f->cap = 2 * f->cap + 8;
        f->msgs = dun_realloc(f->msgs, f->cap * sizeof(struct store_msg *));
    }
    f->msgs[f->count++] = store_msg_ref(m);
    f->bytes += store_msg_payload_bytes(m);
}

static void clear_found(struct found *f)
{
    for (uint32_t i = 0; i < f->count; i++)
        store_msg_unref(f->msgs[i]);
    dun_free(f->msgs);
    *f = (struct found){0};
}

static bool is_full(const struct tree_walk *w, const struct found *f)
{
    return f->count >= w->range.count_max || f->bytes > w->range.bytes_max;
}

static void push_heap(struct found *heap, struct store_msg *m)
{
    add_found(heap, m);
    uint32_t at = heap->count - 1;
    for (; at != 0 && heap->msgs[(at - 1) / 2]->seq < m->seq; at = (at - 1) / 2)
        heap->msgs[at] = heap->msgs[(at - 1) / 2];
    heap->msgs[at] = m;
}

static void pop_heap(struct found *heap)
{
    struct store_msg *top = heap->msgs[0], *m = heap->msgs[--heap->count];
    uint32_t at = 0;
    for (uint32_t child = 1; child < heap->count; at = child, child = 2 * at + 1) {
        if (child + 1 < heap->count && heap->msgs[child + 1]->seq > heap->msgs[child]->seq) child++;
        if (heap->msgs[child]->seq < m->seq) break;
        heap->msgs[at] = heap->msgs[child];
    }
    heap->msgs[at] = m;
    heap->bytes -= store_msg_payload_bytes(top);
    store_msg_unref(top);
}

static int by_seq(const void *a, const void *b)
{
    uint64_t x = (*(struct store_msg *const *)a)->seq, y = (*(struct store_msg *const *)b)->seq;
    return x < y ? -1 : x > y;
}

/* ---- the order of names ---- */

static void set_key(struct key *k, struct dun_slice prefix, struct dun_slice rest, bool inclusive)
{
    DUN_ASSERT(prefix.len + rest.len <= sizeof k->text);
    memcpy(k->text, prefix.data, prefix.len);
    if (rest.len != 0) memcpy(k->text + prefix.len, rest.data, rest.len);
    k->len = prefix.len + rest.len;
    k->inclusive = inclusive;
}

static struct dun_slice root_of(const struct tree_walk *w)
{
    return dun_slice(w->name.data, pattern_root_len(w->name));
}

enum fit {
    FIT_MATCH, /* for a mark: it may hide a match */
    FIT_NONE,
    FIT_SKIP /* nothing matches before the new key */
};

static enum fit skip_to(struct key *k, struct dun_slice prefix, struct dun_slice rest,
                        bool inclusive)
{
    set_key(k, prefix, rest, inclusive);
    return FIT_SKIP;
}

static enum fit fit_of(struct dun_slice pattern, struct dun_slice name, struct key *next)
{
    struct pattern_levels wanted = pattern_levels_of(pattern), given = pattern_levels_of(name);
    for (bool first = true;; first = false) {
        struct dun_slice w, g, before = dun_slice(name.data, given.at);
        bool has_w = pattern_next_level(&wanted, &w);
        if (!pattern_next_level(&given, &g))
            return !has_w || pattern_level_is(w, '#') ? FIT_MATCH : FIT_NONE;
        if (!has_w) return skip_to(next, before, dun_slice_str("#"), false);
        if (pattern_level_is(g, '#')) return FIT_MATCH;
        if (pattern_level_is(w, '#') || pattern_level_is(w, '+')) {
            if (!pattern_wildcard_takes(g, first))
                return skip_to(next, before, dun_slice_str("%"), true); /* which follows '$' */
            if (pattern_level_is(w, '#')) return FIT_MATCH;
        } else if (!dun_slice_eq(w, g)) {
            return skip_to(next, before, pattern_compare(g, w) < 0 ? w : dun_slice_str("#"), true);
        }
    }
}

static bool is_in_tree_of(const struct tree_walk *w, const struct store_channel *c)
{
    struct dun_slice root = root_of(w);
    return c != NULL && c->name_len > root.len && memcmp(c->name, root.data, root.len) == 0;
}

/* One step of a search in the order of names. */
struct search {
    struct tree_walk *walk;
    const struct store *store;
    const struct store_group *group;
    uint64_t work;
    const struct store_channel *at; /* the last one visited; NULL: go on at the key */
    bool ended;
};

/* Returns the next match whose @measure is above @seq, or NULL if the search or its step has ended. */
static const struct store_channel *next_match(struct search *s, enum tree_measure measure,
                                              uint64_t seq)
{
    struct tree_walk *w = s->walk;
    const struct tree_filter filter = {measure, seq, w->traits};
    /* The search for one channel visits a few entries for each level, and is done in one step. Otherwise
     * the channel could return between two steps, and concerns_reader() would hide its mark. */
    while (s->work < STEP_WORK || !w->is_pattern) {
        const struct store_channel *c =
            s->at != NULL ? tree_index_next(s->at, filter)
                          : tree_index_seek(&s->group->tree, dun_slice(w->key.text, w->key.len),
                                            w->key.inclusive, filter);
        s->work += s->at != NULL ? 1 : SEEK_WORK;
        s->ended = !is_in_tree_of(w, c);
        if (s->ended) return NULL;
        enum fit fit = fit_of(w->name, store_channel_name(c), &w->key);
        s->at = fit == FIT_SKIP ? NULL : c;
        if (fit != FIT_SKIP) set_key(&w->key, store_channel_name(c), dun_slice("", 0), false);
        if (fit == FIT_MATCH) return c;
    }
    return NULL;
}

/* ---- losses ---- */

/* NULL: it is gone. */
static struct store_msg *newest_of(const struct store_group *g, const struct store_channel *c)
{
    if (c->count != 0) return store_channel_at(c, c->count - 1);
    struct store_msg *value = store_value_shown(g, c);
    return value != NULL && value->seq == c->seq ? value : NULL;
}

/* The marks above a channel that exists say nothing about that channel. */
static bool concerns_reader(const struct search *s, const struct store_channel *c)
{
    struct dun_slice name = s->walk->name;
    return s->walk->is_pattern || !tree_is_mark(c) ||
           store_group_find(s->group, store_name_hash(s->store, name), name) == NULL;
}

static void note_loss(struct tree_walk *w, const struct store_channel *c)
{
    uint64_t floor = store_channel_floor(c);
    w->result.first_seq = (floor < w->loss_max ? floor : w->loss_max) + 1;
    w->result.evicted = c->evicted;
    /* A channel that has all its own messages can only have the loss of a mark above it. */
    w->result.forgotten =
        tree_is_mark(c) || (c->count != 0 && store_channel_at(c, 0)->prev_guessed);
    if (!w->range.survivors) clear_found(&w->page);
}

static void begin_losses(struct tree_walk *w)
{
    set_key(&w->key, root_of(w), dun_slice("", 0), true);
    w->phase = PHASE_LOSSES;
}

/* Once a loss is found, only later ones matter. */
static void search_losses(struct search *s)
{
    struct tree_walk *w = s->walk;
    for (const struct store_channel *c;
         w->result.first_seq <= w->loss_max &&
         (c = next_match(s, TREE_LOST, w->result.first_seq - 1)) != NULL;) {
        bool made_up = w->range.round == LOG_ROUND_NEWEST && newest_of(s->group, c) != NULL;
        if (made_up || !concerns_reader(s, c)) continue;
        if (!RULE(WALK_SEES_DROP) && tree_is_mark(c) && c->active_ms > w->begun_ms) continue;
        if (RULE(GAP_COMES_FIRST) || store_channel_floor(c) <= w->result.seq) note_loss(w, c);
    }
    if (s->ended || w->result.first_seq > w->loss_max) w->phase = PHASE_DONE;
}

/* ---- backlogs ---- */

/* Takes a page of the reader's backlog. The history need not be searched beyond that. */
static void read_backlog(struct search *s)
{
    struct tree_walk *w = s->walk;
    struct backlog_view backlog = backlogs_view(s->group->backlogs, w->name);
    uint64_t seq = w->range.after;
    w->loss_max = backlog.complete_after;
    for (const struct msg_entry *e;
         (e = msg_set_after(backlog.msgs, seq)) != NULL && e->msg->seq <= w->last; s->work++) {
        seq = e->msg->seq;
        add_found(&w->owed, e->msg);
        if (is_full(w, &w->owed)) w->last = w->bound = seq;
    }
}

/* The page has the history's messages up to result.seq, in order. This adds those of the backlog. */
static void merge_backlog(struct tree_walk *w)
{
    struct found merged = {0};
    if (w->owed.count == 0) return;
    for (uint32_t i = 0, k = 0; i < w->page.count || k < w->owed.count;) {
        bool is_owed = i == w->page.count ||
                       (k < w->owed.count && w->owed.msgs[k]->seq < w->page.msgs[i]->seq);
        struct store_msg *m = is_owed ? w->owed.msgs[k++] : w->page.msgs[i++];
        if (m->seq > w->result.seq) break;
        if (merged.count != 0 && merged.msgs[merged.count - 1]->seq == m->seq) continue;
        add_found(&merged, m);
        if (is_full(w, &merged)) w->result.seq = m->seq;
    }
    clear_found(&w->page);
    clear_found(&w->owed);
    w->page = merged;
}

/* ---- messages ---- */

static void collect_channel(struct search *s, const struct store_channel *c)
{
    struct tree_walk *w = s->walk;
    struct found *heap = &w->page;
    for (uint32_t i = store_channel_after(c, w->range.after);
         i < c->count && store_channel_at(c, i)->seq <= w->bound; i++, s->work++) {
        push_heap(heap, store_channel_at(c, i));
        while (heap->count > w->range.count_max ||
               heap->bytes - store_msg_payload_bytes(heap->msgs[0]) > w->range.bytes_max) {
            w->bound = heap->msgs[0]->seq - 1;
            pop_heap(heap);
        }
    }
}

static void search_by_name(struct search *s)
{
    struct tree_walk *w = s->walk;
    for (const struct store_channel *c; (c = next_match(s, TREE_NEWEST, w->range.after)) != NULL;)
        collect_channel(s, c);
    w->phase = PHASE_BY_OFFSET;
    if (!s->ended) return;
    if (w->page.count > 1) qsort(w->page.msgs, w->page.count, sizeof(struct store_msg *), by_seq);
    w->result.seq = w->bound;
    merge_backlog(w);
    begin_losses(w);
}

static void search_by_offset(struct search *s)
{
    struct tree_walk *w = s->walk;
    const struct store_namespace *ns = store_ns(s->store, w->name);
    uint8_t index = ns == NULL ? 0 : (uint8_t)(ns - s->store->namespaces);
    struct store_msg *m = NULL;
    if (ns == NULL) w->scanned_to = w->last; /* this peer retains nothing of the tree */
    for (; s->work < STEP_WORK && w->scanned_to < w->last && !is_full(w, &w->scanned); s->work++) {
        if (m == NULL) m = tree_blocks_find(&s->group->blocks, index, &w->scanned_to);
        if (m == NULL) continue;
        if (m->seq > w->scanned_to) {
            w->scanned_to = m->seq;
            if (m->seq <= w->last && pattern_contains(w->name, store_msg_origin(m)))
                add_found(&w->scanned, m);
        }
        m = store_share_newer(&s->group->shares[index], m);
        if (m == NULL) w->scanned_to = w->last;
    }
    w->phase = PHASE_BY_NAME;
    if (w->scanned_to < w->last && !is_full(w, &w->scanned)) return;
    clear_found(&w->page);
    w->page = w->scanned;
    w->scanned = (struct found){0};
    w->result.seq = w->scanned_to < w->last ? w->scanned_to : w->last;
    merge_backlog(w);
    begin_losses(w);
}

/* ---- rounds ---- */

/* The deletion of @c is gone, so this makes another. The round must then reach all that @c has lost. */
static struct store_msg *make_deletion(struct tree_walk *w, const struct store_channel *c)
{
    struct store_payload payload = {.data = dun_slice_str(STORE_DELETION_DATA),
                                    .tags = dun_slice_str(STORE_DELETION_TAGS)};
    uint64_t seq = store_channel_floor(c);
    if (w->result.seq < seq) w->result.seq = seq;
    store_msg_unref(w->made);
    w->made = store_msg_create(store_channel_name(c), payload, NULL);
    w->made->seq = seq < w->range.last ? seq : w->range.last;
    w->made->epoch = w->range.epoch;
    w->made->time_ms = c->active_ms;
    return w->made;
}

/* @c has no value after range.after. Returns what tells the reader most about it, or NULL. */
static struct store_msg *change_of(struct search *s, const struct store_channel *c, bool *lost)
{
    const struct log_range *r = &s->walk->range;
    uint32_t first = store_channel_after(c, r->after), end = store_channel_after(c, r->last);
    if (!c->valued && c->ns != STORE_NS_NONE && s->store->namespaces[c->ns].announce_deletions) {
        for (uint32_t i = end; i-- > first; s->work++)
            if (store_msg_deletes(store_channel_at(c, i))) return store_channel_at(c, i);
        if (c->deleted && store_channel_floor(c) > r->after) return make_deletion(s->walk, c);
        *lost = store_channel_floor(c) > r->after && s->group->lost_deletion > r->after;
    }
    return first < end ? store_channel_at(c, end - 1) : NULL;
}

/* Returns the message that @c adds to the round, or NULL. */
static struct store_msg *choose_for_round(struct search *s, const struct store_channel *c,
                                          bool *lost)
{
    struct tree_walk *w = s->walk;
    if (w->range.round == LOG_ROUND_NEWEST) {
        struct store_msg *newest = newest_of(s->group, c);
        *lost = newest == NULL;
        return newest;
    }
    struct store_msg *value = store_value_shown(s->group, c);
    if (value == NULL || value->seq <= w->range.after)
        return w->range.round == LOG_ROUND_CHANGES ? change_of(s, c, lost) : NULL;
    if (!RULE_IF(VALUE_IS_TOO_NEW, value->seq > w->range.last)) return value;
    const struct store_msg *oldest = c->count != 0 ? store_channel_at(c, 0) : value;
    bool is_new =
        oldest->prev_guessed && oldest->seq > w->range.last; /* so it has replaced nothing */
    if (!is_new && w->result.seq < value->seq) w->result.seq = value->seq;
    return NULL;
}

static void search_round(struct search *s)
{
    struct tree_walk *w = s->walk;
    for (const struct store_channel *c; (c = next_match(s, TREE_NEWEST, w->range.after)) != NULL;) {
        bool lost = false;
        struct store_msg *m = concerns_reader(s, c) ? choose_for_round(s, c, &lost) : NULL;
        if (lost)
            note_loss(w, c);
        else if (m != NULL && is_full(w, &w->page))
            w->result.partial = true;
        else if (m != NULL)
            add_found(&w->page, m);
        s->ended = lost || w->result.partial;
        if (s->ended) break;
    }
    if (s->ended) w->phase = PHASE_DONE;
}

/* ---- life ---- */

struct tree_walk *tree_walk_create(struct dun_slice name, const struct log_range *range)
{
    struct dun_slice after = range->after_name;
    DUN_ASSERT(pattern_in_tree(name) && pattern_kind_of(name) <= PATTERN_VALID);
    DUN_ASSERT(name.len <= DUN_CHANNEL_MAX && after.len <= DUN_CHANNEL_MAX);
    struct tree_walk *w = dun_calloc(1, sizeof *w + name.len + after.len);
    w->range = *range;
    if (w->range.count_max > TREE_WALK_COUNT_MAX) w->range.count_max = TREE_WALK_COUNT_MAX;
    w->name = dun_slice(memcpy(w->texts, name.data, name.len), name.len);
    if (after.len != 0)
        w->range.after_name.data = memcpy(w->texts + name.len, after.data, after.len);
    w->is_pattern = pattern_is(name);
    w->traits = tree_traits_wanted(name, range->round == LOG_ROUND_VALUES && range->count_max != 0);
    return w;
}

void tree_walk_destroy(struct tree_walk *w)
{
    clear_found(&w->page);
    clear_found(&w->scanned);
    clear_found(&w->owed);
    store_msg_unref(w->made);
    dun_free(w);
}

static void begin(struct tree_walk *w, const struct store_group *g)
{
    const struct log_range *r = &w->range;
    uint64_t head = tree_head(g);
    clear_found(&w->page);
    clear_found(&w->scanned);
    clear_found(&w->owed);
    w->generation = g->generation;
    w->refills = g->refills;
    w->last = w->bound = r->last < head ? r->last : head;
    w->begun_ms = g->clock_ms;
    w->scanned_to = r->after;
    w->loss_max = UINT64_MAX;
    w->result =
        (struct store_position){.epoch = g->epoch_floor, .seq = w->last, .first_seq = r->after + 1};
    set_key(&w->key, r->after_name.len != 0 ? r->after_name : root_of(w), dun_slice("", 0), false);
    w->phase = r->round != LOG_NO_ROUND ? PHASE_ROUND : PHASE_BY_NAME;
    if (r->count_max == 0) begin_losses(w);
    if (r->epoch == g->epoch_floor && r->last != UINT64_MAX && r->last > head) {
        w->result.epoch = 0; /* this peer lags behind the reader */
        w->phase = PHASE_DONE;
    }
}

bool tree_walk_step(struct tree_walk *w, const struct store *s, uint32_t group, uint64_t *work)
{
    DUN_ASSERT(group < s->replicated_count);
    const struct store_group *g = &s->groups[group];
    struct search search = {.walk = w, .store = s, .group = g};
    /* What came from another peer may fill a loss that the walk has passed. */
    if (w->phase == PHASE_BEGIN || w->generation != g->generation || w->refills != g->refills) {
        begin(w, g);
        if (w->range.owed && w->phase == PHASE_BY_NAME) read_backlog(&search);
    }
    if (w->range.epoch != g->epoch_floor) {
        clear_found(&w->page);
        w->result = (struct store_position){.epoch = g->epoch_floor};
        w->phase = PHASE_DONE;
    }
    switch (w->phase) {
    case PHASE_BY_NAME: search_by_name(&search); break;
    case PHASE_BY_OFFSET: search_by_offset(&search); break;
    case PHASE_LOSSES: search_losses(&search); break;
    case PHASE_ROUND: search_round(&search); break;
    case PHASE_BEGIN:
    case PHASE_DONE: break;
    }
    *work += search.work + 1;
    return w->phase == PHASE_DONE;
}

struct log_page tree_walk_page(struct tree_walk *w)
{
    struct found *page = &w->page;
    DUN_ASSERT(w->phase == PHASE_DONE);
    for (uint32_t i = 0; w->is_pattern && i < page->count; i++) {
        struct store_msg *alias = store_msg_alias(page->msgs[i], w->name);
        alias->prev_seq = i == 0 ? w->range.after : page->msgs[i - 1]->seq;
        store_msg_unref(page->msgs[i]);
        page->msgs[i] = alias;
    }
    return (struct log_page){.position = w->result, .msgs = page->msgs, .count = page->count};
}
