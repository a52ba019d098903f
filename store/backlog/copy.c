/* store/backlog/copy.c: see the header. */
#include "store/backlog/copy.h"

#include "store/backlog/internal.h"
#include "store/envelope.h"
#include "store/group.h"
#include "store/pattern/tree.h"
#include "store/pattern/tree_index.h"

enum { LACK_ELEMENTS = 2 };

/* Returns the message of @c at @seq, or NULL. @c may be NULL. */
static struct store_msg *find_in_history(const struct store_channel *c, uint64_t seq)
{
    uint32_t i = c != NULL ? store_channel_after(c, seq - 1) : 0;
    bool has_it = c != NULL && i < c->count && store_channel_at(c, i)->seq == seq;
    return has_it ? store_channel_at(c, i) : NULL;
}

bool backlogs_take_old(struct backlogs *all, const struct store_old_msg *old, bool keeps)
{
    if (all == NULL || !old->in_tree) return false;
    bool is_reliable = store_tags_are_reliable(old->payload.tags);
    if (!is_reliable && all->export_count == 0) return false;
    uint32_t count = old->seq <= tree_head(all->group) ? backlog_match(all, old->channel) : 0;
    if (count == 0) return false;
    const struct store_namespace *ns = store_ns(all->store, old->channel);
    uint8_t index = ns == NULL ? STORE_NS_NONE : (uint8_t)(ns - all->store->namespaces);
    uint64_t hash = store_name_hash(all->store, old->channel);
    const struct store_channel *c = store_group_find(all->group, hash, old->channel);
    const struct msg_entry *known = msg_set_find(&all->trees[index].msgs, old->seq);
    struct store_msg *m = known != NULL ? known->msg : find_in_history(c, old->seq), *copy = NULL;
    keeps = keeps && ns != NULL && store_namespace_has_history(ns) &&
            (m == NULL || store_old_msg_is(old, m));
    for (uint32_t i = 0; i < count; i++) {
        struct backlog *b = all->matches[i];
        if (!backlog_takes(b, is_reliable) || old->seq <= backlog_low(b) ||
            backlog_has(b, old->seq))
            continue;
        if (keeps && m == NULL) m = copy = store_old_msg_copy(old);
        if (keeps)
            backlog_add(all, b, index, m);
        else
            backlog_lacks(all, b, old->seq);
    }
    if (copy == NULL) return false;
    store_msg_unref(copy);
    return true;
}

static void write_lack(struct dun_buf *out, const struct backlog *b)
{
    uint8_t name[DUN_CHANNEL_MAX + 1] = {0};
    memcpy(name, b->name, b->len);
    mp_write_array(out, LACK_ELEMENTS);
    mp_write_bytes(out, dun_slice(name, (size_t)b->len + b->is_export));
    mp_write_uint(out, b->lost);
}

void backlogs_write_lacks(const struct store_walk *walk, struct dun_buf *(*next)(void *ctx),
                          void *ctx)
{
    const struct backlogs *all = walk->group->backlogs;
    /* A refill may have closed a gap at offsets that the walk had passed. */
    if (all == NULL || walk->refills != walk->group->refills) return;
    DUN_MAP_EACH (b, &all->filters, const struct backlog, node)
        if (b->lost > backlog_low(b)) write_lack(next(ctx), b);
    mp_write_array(next(ctx), 0);
}

/* Reads the elements of a LACK. Returns NULL if this peer has no such backlog. */
static struct backlog *read_lack(const struct backlogs *all, struct mp_reader *in, uint64_t *seq)
{
    struct dun_slice name = mp_read_bytes(in, DUN_CHANNEL_MAX + 1);
    *seq = mp_read_uint(in);
    bool is_export = name.len != 0 && name.data[name.len - 1] == '\0';
    name.len -= is_export;
    return all != NULL && mp_ok(in) ? backlog_find(all, name, is_export) : NULL;
}

/* ---- streams ---- */

void backlogs_set_loading(struct backlogs *all, bool is_loading)
{
    if (all != NULL) all->is_loading = is_loading;
}

bool backlogs_read_lack(struct backlogs *all, struct mp_reader *in)
{
    uint32_t count = mp_read_array(in, LACK_ELEMENTS);
    uint64_t seq = 0;
    struct backlog *b = count == LACK_ELEMENTS ? read_lack(all, in, &seq) : NULL;
    if (b != NULL) backlog_lacks(all, b, seq);
    if (count == 0 && all != NULL) all->knows_losses = true;
    return mp_ok(in) && (count == 0 || count == LACK_ELEMENTS);
}

void backlogs_end_stream(struct backlogs *all)
{
    if (all == NULL || all->knows_losses) return;
    DUN_MAP_EACH (b, &all->filters, struct backlog, node)
        backlog_lacks(all, b, tree_index_highest(&all->group->tree, TREE_LOST));
}

/* ---- refills ---- */

uint32_t backlogs_begin_refill(struct backlogs *all)
{
    return all != NULL ? ++all->refills : 0;
}

/* The donor has sent all of @b after @seq. Only the first such word in a refill counts. */
static void trust_donor(const struct backlogs *all, struct backlog *b, uint64_t seq,
                        uint32_t refill, const bool wanted[STORE_NAMESPACES_MAX])
{
    if (b->lost == 0 || b->lost_in >= refill) return;
    const struct store_namespace *ns = store_ns(all->store, backlog_name(b));
    if (ns != NULL && wanted[ns - all->store->namespaces] && seq < b->lost) b->lost = seq;
    b->lost_in = refill;
}

bool backlogs_read_refilled(struct backlogs *all, struct mp_reader *in, uint32_t refill,
                            const bool wanted[STORE_NAMESPACES_MAX])
{
    struct mp_reader rest = *in;
    uint32_t count = mp_read_array(&rest, LACK_ELEMENTS);
    uint64_t seq = 0;
    struct backlog *named = count == LACK_ELEMENTS ? read_lack(all, &rest, &seq) : NULL;
    if (!mp_ok(&rest) || (count != 0 && count != LACK_ELEMENTS)) return false;
    *in = rest;
    if (named != NULL) trust_donor(all, named, seq, refill, wanted);
    if (count != 0 || all == NULL) return true;
    DUN_MAP_EACH (b, &all->filters, struct backlog, node)
        trust_donor(all, b, 0, refill, wanted);
    return true;
}
