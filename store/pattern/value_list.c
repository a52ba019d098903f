/* store/pattern/value_list.c: see the header. */
#include "store/pattern/value_list.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/alloc.h"
#include "base/assert.h"
#include "store/deletion.h"
#include "store/group.h"
#include "store/pattern.h"
#include "store/pattern/tree_index.h"

struct search {
    const struct value_list *list;
    const struct store_group *group;
    struct dun_slice stem;  /* every selected name begins with it, or is `first` */
    struct dun_slice first; /* no selected name comes before it */
    struct log_page page;
    uint32_t visits;
    size_t bytes;
};

static struct dun_slice stem_of(const struct value_list *list)
{
    return list->selector == VALUES_BY_PATTERN ? pattern_stem(list->text) : list->text;
}

static bool is_in_reach(const struct search *s, const struct store_channel *c)
{
    if (c == NULL) return false;
    if (c->name_len < s->stem.len) return dun_slice_eq(store_channel_name(c), s->first);
    return memcmp(c->name, s->stem.data, s->stem.len) == 0;
}

/* A feed's tombstone has the tag of a deletion, and maybe others. */
static bool is_tombstone(const struct store_msg *m)
{
    static const char tag[] = "\"deleted\":\"true\"";
    return dun_slice_is(m->data, STORE_DELETION_DATA) &&
           memmem(store_msg_tags(m).data, m->tags_len, tag, sizeof tag - 1) != NULL;
}

/* Returns NULL if @c, which is in reach, has no value or is not selected. */
static const struct store_msg *selected_value(const struct search *s, const struct store_channel *c)
{
    struct dun_slice name = store_channel_name(c), text = s->list->text;
    if (!dun_slice_eq(store_namespace_of(name, true), store_namespace_of(text, true))) return NULL;
    if (s->list->selector == VALUES_BY_PATTERN && !pattern_matches(text, name)) return NULL;
    if (!s->list->fed) return store_value_shown(s->group, c);
    const struct store_msg *m = c->count == 0 ? NULL : store_channel_at(c, c->count - 1);
    return m == NULL || log_is_hole(m) || is_tombstone(m) ? NULL : m;
}

static void add_item(struct search *s, const struct store_channel *c, const struct store_msg *m)
{
    struct store_msg *alias = store_msg_alias(m, s->list->text);
    alias->epoch = store_group_channel_epoch(s->group, c);
    s->page.msgs[s->page.count++] = alias;
    s->bytes += store_msg_payload_bytes(m);
}

static void add_hole(struct search *s, const struct store_channel *c)
{
    struct dun_buf b = {0};
    store_msg_begin(&b, store_channel_name(c), 0);
    struct store_msg *hole = store_msg_take(&b);
    hole->seq = 1;
    add_item(s, c, hole);
    store_msg_unref(hole);
}

/* Returns false if the page has ended. */
static bool visit(struct search *s, const struct store_channel *c)
{
    s->page.position.partial = s->page.count == s->list->count_max || s->bytes > s->list->bytes_max;
    if (s->page.position.partial) return false;
    const struct store_msg *m = selected_value(s, c);
    s->page.position.partial = ++s->visits >= VALUE_LIST_VISITS_MAX;
    if (m != NULL)
        add_item(s, c, m);
    else if (s->page.position.partial)
        add_hole(s, c);
    return !s->page.position.partial;
}

static void search_plain(struct search *s, struct dun_slice from, bool inclusive)
{
    const struct store_channel *c = store_values_seek(&s->group->values, from, inclusive);
    while (is_in_reach(s, c) && visit(s, c))
        c = store_values_seek(&s->group->values, store_channel_name(c), false);
}

static void search_tree(struct search *s, struct dun_slice from, bool inclusive)
{
    struct dun_slice pattern =
        s->list->selector == VALUES_BY_PATTERN ? s->list->text : dun_slice_str("#");
    struct tree_filter filter = {.measure = TREE_NEWEST,
                                 .traits = tree_traits_wanted(pattern, true)};
    const struct store_channel *c = tree_index_seek(&s->group->tree, from, inclusive, filter);
    while (is_in_reach(s, c) && visit(s, c))
        c = tree_index_next(c, filter);
}

/* Each partition has its own epoch, and so its own part of the index. */
static void search_feed(struct search *s, struct dun_slice from, bool inclusive)
{
    for (uint64_t epoch = s->list->after_epoch;; from = s->first, inclusive = true, s->visits++) {
        const struct store_channel *c = tree_index_seek_in(&s->group->tree, epoch, from, inclusive);
        for (; is_in_reach(s, c) && c->epoch == epoch; c = tree_index_next(c, TREE_FED_FILTER))
            if (!visit(s, c)) return;
        if (c == NULL || epoch == UINT64_MAX) return;
        epoch = c->epoch > epoch ? c->epoch : epoch + 1;
    }
}

static int compare_in_feed(const struct store_channel *c, uint64_t epoch, struct dun_slice name)
{
    if (c->epoch != epoch) return c->epoch < epoch ? -1 : 1;
    return pattern_compare(store_channel_name(c), name);
}

static int by_feed_order(const void *a, const void *b)
{
    const struct store_channel *other = *(const struct store_channel *const *)b;
    return compare_in_feed(*(const struct store_channel *const *)a, other->epoch,
                           store_channel_name(other));
}

/* An index would take the memory of many keys, so only a feed that allows patterns has one. Here a page
 * looks at every channel of its group, and keeps the first ones. */
static void scan_feed(struct search *s)
{
    const struct value_list *list = s->list;
    const size_t size = sizeof(const struct store_channel *), wanted = list->count_max + 1;
    const struct store_channel **found = dun_malloc(2 * wanted * size), *bound = NULL;
    size_t count = 0;
    DUN_LIST_EACH (c, &s->group->order, const struct store_channel, order) {
        if (!is_in_reach(s, c) || compare_in_feed(c, list->after_epoch, list->after_name) <= 0 ||
            (bound != NULL && by_feed_order(&c, &bound) > 0) || selected_value(s, c) == NULL)
            continue;
        found[count++] = c;
        if (count < 2 * wanted) continue;
        qsort(found, count, size, by_feed_order);
        count = wanted;
        bound = found[count - 1];
    }
    qsort(found, count, size, by_feed_order);
    for (size_t i = 0; i < count; i++)
        if (!visit(s, found[i])) break;
    s->visits += (uint32_t)s->group->channels.count;
    dun_free(found);
}

struct log_page value_list_read(const struct store *store, const struct value_list *list,
                                uint32_t *visits)
{
    DUN_ASSERT(list->group < store->group_count && list->count_max != 0);
    struct search s = {.list = list,
                       .group = &store->groups[list->group],
                       .stem = stem_of(list),
                       .first = stem_of(list),
                       .page = {.position = {.seq = VALUE_LIST_SEQ},
                                .msgs = dun_malloc(list->count_max * sizeof(struct store_msg *))},
                       .visits = *visits};
    /* "a/#" matches "a" too, which comes just before the names that begin with "a/". */
    if (list->selector == VALUES_BY_PATTERN && s.stem.len != 0 &&
        s.stem.data[s.stem.len - 1] == '/')
        s.first.len--;
    bool begins = list->after_name.len == 0;
    struct dun_slice from = begins ? s.first : list->after_name;
    const struct store_namespace *ns = store_ns(store, list->text);
    if (list->selector == VALUES_OF_CHANNEL) {
        const struct store_channel *c =
            store_group_find(s.group, store_name_hash(store, list->text), list->text);
        if (c != NULL) (void)visit(&s, c);
    } else if (list->fed && ns != NULL && ns->indexed) {
        search_feed(&s, from, begins);
    } else if (list->fed) {
        scan_feed(&s);
    } else if (pattern_in_tree(list->text)) {
        search_tree(&s, from, begins);
    } else {
        search_plain(&s, from, begins);
    }
    *visits = s.visits;
    return s.page;
}

/* A source knows only channels, so this asks about one that the list could select. */
static bool is_unread(const struct log_source *feed, const struct value_list *list)
{
    uint8_t text[DUN_CHANNEL_MAX];
    struct dun_slice stem = stem_of(list);
    struct log_query q = {.channel = dun_slice(memcpy(text, stem.data, stem.len), stem.len),
                          .trust = LOG_PLACED};
    struct log_span span;
    bool positions;
    if (list->selector != VALUES_OF_CHANNEL && stem.len < sizeof text) text[q.channel.len++] = '0';
    if (!feed->ops->exists(feed, q.channel, &positions)) return false;
    q.group = log_group_of(feed, q.channel);
    feed->host->lock(feed->host->ctx, q.group);
    enum log_verdict verdict = feed->ops->locate(feed, &q, &span);
    feed->host->unlock(feed->host->ctx, q.group);
    return verdict == LOG_RETRY || span.pos.seq < span.pos.end_seq;
}

/* Returns a copy of @m, as (4) says, and releases @m. The caller holds the lock of list->group. */
static struct store_msg *with_partition(const struct log_source *feed,
                                        const struct value_list *list, struct store_msg *m)
{
    struct log_query q = {
        .channel = store_msg_origin(m), .group = list->group, .trust = LOG_PLACED};
    struct log_span span;
    char number[16] = "";
    if (feed->ops->locate(feed, &q, &span) == LOG_HELD && span.pos.epoch == m->epoch)
        (void)snprintf(number, sizeof number, "%u", span.partition);
    struct store_payload payload = {m->data, store_msg_tags(m), dun_slice_str(number)};
    struct store_msg *copy = store_msg_create(q.channel, payload, NULL);
    copy->epoch = m->epoch;
    copy->seq = m->seq;
    copy->time_ms = m->time_ms;
    struct store_msg *alias = store_msg_alias(copy, list->text);
    store_msg_unref(copy);
    store_msg_unref(m);
    return alias;
}

struct log_page value_list_read_feed(const struct log_source *feed, const struct value_list *list,
                                     uint32_t *visits)
{
    if (feed == NULL || list->group >= feed->group_count || is_unread(feed, list))
        return (struct log_page){.err = DUN_E_IO};
    struct value_list in_store = *list;
    in_store.group += feed->first_group;
    feed->host->lock(feed->host->ctx, in_store.group);
    struct log_page page = value_list_read(feed->store, &in_store, visits);
    for (uint32_t i = 0; i < page.count; i++)
        if (!log_is_hole(page.msgs[i]))
            page.msgs[i] = with_partition(feed, &in_store, page.msgs[i]);
    feed->host->unlock(feed->host->ctx, in_store.group);
    return page; /* NOLINT(clang-analyzer-core.StackAddressEscape): a page has no pointer to its list. */
}

void value_list_release(struct log_page *page)
{
    while (page->count != 0)
        store_msg_unref(page->msgs[--page->count]);
    dun_free(page->msgs);
    page->msgs = NULL;
}

/* ---- between an edge and its voter ---- */

enum { SELECTOR_MASK = 3, FED_BIT = 4, GROUP_SHIFT = 3 };

struct log_range value_list_to_range(const struct value_list *list)
{
    return (struct log_range){.epoch = list->after_epoch,
                              .after = VALUE_LIST_SEQ | (uint64_t)list->group << GROUP_SHIFT |
                                       (list->fed ? FED_BIT : 0U) | list->selector,
                              .count_max = list->count_max,
                              .bytes_max = list->bytes_max,
                              .current = true,
                              .round = LOG_ROUND_VALUES,
                              .after_name = list->after_name};
}

bool value_list_from_range(struct dun_slice text, const struct log_range *range,
                           struct value_list *out)
{
    if (range->round != LOG_ROUND_VALUES || range->after < VALUE_LIST_SEQ || range->last != 0 ||
        range->count_max == 0 || (range->after & SELECTOR_MASK) > VALUES_BY_PATTERN)
        return false;
    *out = (struct value_list){.selector = (enum value_selector)(range->after & SELECTOR_MASK),
                               .text = text,
                               .fed = (range->after & FED_BIT) != 0,
                               .group = (uint32_t)(range->after >> GROUP_SHIFT),
                               .after_epoch = range->epoch,
                               .after_name = range->after_name,
                               .count_max = range->count_max,
                               .bytes_max = range->bytes_max};
    return true;
}
