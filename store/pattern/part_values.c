/* store/pattern/part_values.c: see the header. */
#include "store/pattern/part_values.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "store/pattern/part.h"
#include "store/pattern/tree_index.h"
#include "store/state/store_state.h"

enum { STEP_WORK = 256, SEEK_WORK = 8, COUNT_MAX = 4096 /* messages in a page */ };

struct part_walk {
    const struct log_source *feed;
    struct dun_slice name; /* of the part */
    struct part part;
    struct dun_slice stem; /* see pattern_stem() */
    struct tree_filter filter;
    struct log_range range;
    struct log_page page;
    size_t bytes;
    /* The walk goes on in this group, at the first name that is not before the key. */
    uint32_t group;
    size_t key_len;
    uint8_t key[2 * DUN_CHANNEL_MAX];
};

/* ---- the order of names ---- */

static struct dun_slice key_of(const struct part_walk *w)
{
    return dun_slice(w->key, w->key_len);
}

static void set_key(struct part_walk *w, struct dun_slice prefix, struct dun_slice rest)
{
    DUN_ASSERT(prefix.len + rest.len <= sizeof w->key);
    memcpy(w->key, prefix.data, prefix.len);
    memcpy(w->key + prefix.len, rest.data, rest.len);
    w->key_len = prefix.len + rest.len;
}

/* In pattern_compare(), '/' is the lowest byte, and 0 is the next. */
static void skip_name(struct part_walk *w, struct dun_slice name, bool with_levels_below)
{
    set_key(w, name, dun_slice(with_levels_below ? "" : "/", 1));
}

/* Moves the key to the first name after @name that may match. */
static void advance_key(struct part_walk *w, struct dun_slice name)
{
    struct pattern_levels wanted = {w->part.pattern, w->stem.len}, given = {name, w->stem.len};
    for (struct dun_slice want, level; pattern_next_level(&given, &level);) {
        size_t before = (size_t)(level.data - name.data);
        bool has_want = pattern_next_level(&wanted, &want);
        if (has_want && pattern_level_is(want, '#')) break;
        if (has_want && (pattern_level_is(want, '+') || dun_slice_eq(want, level))) continue;
        if (has_want && pattern_compare(level, want) < 0)
            set_key(w, dun_slice(name.data, before), want);
        else
            skip_name(w, dun_slice(name.data, before - 1), true);
        return;
    }
    skip_name(w, name, false);
}

/* "a/#" matches "a" too, which comes just before the names that begin with "a/". */
static struct dun_slice first_name(struct dun_slice stem)
{
    return dun_slice(stem.data, stem.len - (stem.data[stem.len - 1] == '/'));
}

static void begin_group(struct part_walk *w, uint32_t group)
{
    w->group = group;
    set_key(w, first_name(w->stem), dun_slice("", 0));
}

static bool is_in_reach(const struct part_walk *w, const struct store_channel *c)
{
    if (c == NULL || c->epoch != w->range.epoch) return false;
    struct dun_slice name = store_channel_name(c);
    if (name.len < w->stem.len) return dun_slice_eq(name, first_name(w->stem));
    return memcmp(name.data, w->stem.data, w->stem.len) == 0;
}

/* ---- steps ---- */

static void visit_channel(struct part_walk *w, const struct store_channel *c)
{
    struct log_page *p = &w->page;
    if (c->count == 0 || c->seq <= w->range.after || !part_matches(&w->part, store_channel_name(c)))
        return;
    if (p->position.seq < c->seq) p->position.seq = c->seq;
    if (c->seq > w->range.last) return;
    p->position.partial = p->count == w->range.count_max || w->bytes > w->range.bytes_max;
    if (p->position.partial) return;
    const struct store_msg *m = store_channel_at(c, c->count - 1);
    if ((p->count & (p->count - 1)) == 0)
        p->msgs = dun_realloc(p->msgs, (2 * (size_t)p->count + 1) * sizeof(struct store_msg *));
    p->msgs[p->count++] = store_msg_alias(m, w->name);
    w->bytes += store_msg_payload_bytes(m);
}

static void search_group(struct part_walk *w, uint64_t *work, uint64_t work_max)
{
    const struct tree_index *index = &w->feed->store->groups[w->group].tree;
    for (const struct store_channel *c = NULL; *work < work_max && !w->page.position.partial;
         ++*work) {
        bool seeks = c == NULL;
        if (!seeks) c = tree_index_next(c, w->filter);
        if (seeks || (is_in_reach(w, c) && pattern_compare(store_channel_name(c), key_of(w)) < 0)) {
            c = tree_index_seek_in(index, w->range.epoch, key_of(w), true);
            *work += SEEK_WORK;
        }
        if (!is_in_reach(w, c)) {
            begin_group(w, w->group + 1);
            return;
        }
        visit_channel(w, c);
        advance_key(w, store_channel_name(c));
    }
}

static bool is_done(const struct part_walk *w)
{
    const struct store_position *pos = &w->page.position;
    return pos->partial || pos->epoch == 0 || pos->epoch != w->range.epoch ||
           w->group == w->feed->first_group + w->feed->group_count;
}

bool part_walk_step(struct part_walk *w, uint64_t *work)
{
    const struct log_host *host = w->feed->host;
    for (uint64_t work_max = *work + STEP_WORK; *work < work_max && !is_done(w);) {
        uint32_t group = w->group;
        host->lock(host->ctx, group);
        search_group(w, work, work_max);
        host->unlock(host->ctx, group);
    }
    return is_done(w);
}

/* ---- life ---- */

static struct store_position first_position(const struct part_walk *w)
{
    const struct log_source *s = w->feed;
    struct log_query q = {
        .channel = w->name, .group = log_group_of(s, w->name), .trust = LOG_PLACED};
    struct log_span span;
    s->host->lock(s->host->ctx, q.group);
    enum log_verdict verdict = s->ops->locate(s, &q, &span);
    s->host->unlock(s->host->ctx, q.group);
    /* An edge may come from a voter that had read further, and knew newer values. */
    if (verdict != LOG_HELD || (span.pos.epoch == w->range.epoch && span.pos.seq < w->range.last))
        return (struct store_position){0};
    return (struct store_position){.epoch = span.pos.epoch, .seq = w->range.last};
}

struct part_walk *part_walk_create(const struct log_source *feed, struct dun_slice name,
                                   const struct log_range *range)
{
    struct part_walk *w = dun_malloc(sizeof *w);
    *w = (struct part_walk){.feed = feed, .name = name, .filter = TREE_FED_FILTER, .range = *range};
    bool parsed = part_parse(name, &w->part), goes_on = range->after_name.len != 0;
    DUN_ASSERT(parsed && !w->part.is_layout);
    if (w->range.count_max > COUNT_MAX) w->range.count_max = COUNT_MAX;
    w->stem = pattern_stem(w->part.pattern);
    w->filter.traits = tree_traits_wanted(w->part.pattern, false);
    w->page.position = first_position(w);
    begin_group(w, goes_on ? log_group_of(feed, range->after_name) : feed->first_group);
    if (goes_on) skip_name(w, range->after_name, false);
    return w;
}

void part_walk_destroy(struct part_walk *w)
{
    while (w->page.count != 0)
        store_msg_unref(w->page.msgs[--w->page.count]);
    dun_free(w->page.msgs);
    dun_free(w);
}

struct log_page part_walk_page(const struct part_walk *w)
{
    DUN_ASSERT(is_done(w));
    return w->page;
}
