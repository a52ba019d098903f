/* transport/hub/log/history.c: reads the log of a channel for a client.
 * A reply may be far larger than its request, so its size is bounded. A log in memory is read in
 * pages of at most HUB_PUMP_MAX messages, and the lock is released after each. So the store's
 * writer never waits for a whole reply.
 * (1) The messages of a reply are contiguous and of one epoch. Reading ends at a page that has
 *     another epoch, or whose beginning has been trimmed.
 * (2) The reply's epoch and top (the log's newest seq) come from the first page.
 * (3) This peer's log may lag, so a request may first wait for it to catch up (a sync). It waits if
 *     the log does not know the requested position, or if other peers acknowledge publishes to the
 *     channel, because the reply must include those publishes.
 * (4) If part of the reply is not in memory, all pages are fetched from the edge's voter.
 * (5) In a tree, a last value may have left the log, and newer messages too. No cursor may read it
 *     there, so it is fetched apart, and becomes the reply's oldest message.
 * (6) `gap` is set if the log lacks messages after `since`, or after a tree's last value in the reply.
 *     A feed's messages that were evicted for lack of memory are fetched from the feed afterwards,
 *     and it is a gap too if that fails.
 * (7) A forward search that ends without a message is an error, which has no position to go on
 *     from. So the hub remembers how far it came, and a retry begins there. */
#include "transport/hub/log/history.h"

#include "base/alloc.h"
#include "store/pattern.h"
#include "transport/hub/log/epoch.h"
#include "transport/hub/log/expiry.h"
#include "transport/hub/log/log.h"

enum {
    PUBLICATION_BYTES = 96,   /* estimated overhead of encoding one publication */
    REPLY_BYTES = 128,        /* the size of a reply without publications */
    REFILL_BYTES = 256 << 10, /* of one step of a refill */
    REFILL_MS = 1500 /* no step of a refill begins later, because clients wait for only 5 s */
};

struct reading {
    struct waiter waiter;
    struct session *s;
    uint32_t id, max; /* `id` is passed to done(); the reply holds at most `max` messages */
    struct history_query q;
    history_answer_fn done;
    struct hub_log log;
    struct log_query sync; /* the query for wait_for_sync() */
    bool waited;           /* the request has already waited, for a sync or a page */
    bool repeated;         /* the log is being read for the second time */

    bool started; /* the first page has arrived, so the fields below are valid */
    struct history got;
    uint64_t at;     /* the next page begins after this seq; in reverse, it ends with this seq */
    uint64_t gone;   /* the log lacks the requested messages up to this seq */
    uint64_t left;   /* how many more messages the reply may take */
    uint32_t passed; /* how many messages were read that the client does not see */
    bool capped;     /* `max` allows fewer messages than requested, so a full reply sets got.more */
    size_t bytes;    /* the size of the reply so far */
    uint32_t cap;    /* the capacity of got.msgs */
    bool evicted;    /* the message at `gone` has left the log for lack of memory */
    struct {
        uint64_t after; /* the next step begins after this seq */
        uint64_t until_ms;
        uint32_t held; /* how many of the reply's messages have come from the log */
    } refill;
    char text[]; /* the channel and the epoch that `q` points to */
};

static void drop_messages(struct waiter *w)
{
    struct history *got = &DUN_CONTAINER(w, struct reading, waiter)->got;
    for (uint32_t i = 0; i < got->count; i++)
        store_msg_unref(got->msgs[i]);
    dun_free(got->msgs);
}

static void finish(struct reading *r, dun_err e)
{
    r->got.more = r->got.more || (r->capped && r->left == 0);
    if (r->s->phase == SESSION_OPEN) r->done(r->s, r->id, e, e == DUN_OK ? &r->got : NULL);
    drop_messages(&r->waiter);
    dun_free(r);
}

/* Returns true if @q's position is beyond the end of the log. The log may just be lagging. */
static bool ahead(const struct history_query *q, const struct store_position *pos)
{
    return q->has_since && q->since_seq > pos->seq + (q->reverse ? 1 : 0);
}

static uint32_t limit_of(const struct reading *r)
{
    return r->q.limit < 0 || (uint32_t)r->q.limit > r->max ? r->max : (uint32_t)r->q.limit;
}

/* Returns the seq after which the requested messages begin. */
static uint64_t after_of(const struct history_query *q)
{
    return q->has_since && !q->reverse ? q->since_seq : 0;
}

static void begin(struct reading *r, const struct store_position *pos)
{
    const struct history_query *q = &r->q;
    uint64_t oldest = pos->first_seq - 1; /* the seq before the oldest message */
    uint64_t from = oldest, to = pos->seq;
    if (q->has_since && !q->reverse && q->since_seq > from) from = q->since_seq;
    if (q->has_since && q->reverse && q->since_seq - 1 < to) to = q->since_seq - 1;
    if (ahead(q, pos)) to = from;
    r->at = q->reverse ? to : from;
    r->gone = ahead(q, pos) ? 0 : oldest < to ? oldest : to;
    r->left = from < to ? to - from : 0; /* an upper bound, because seqs may skip */
    uint32_t limit = limit_of(r);
    r->capped = r->left > limit && limit != (uint32_t)q->limit;
    if (r->left > limit) r->left = limit;
    r->got.epoch = pos->epoch;
    r->got.top = pos->seq;
    r->evicted = pos->evicted;
    r->started = true;
    r->refill.after = after_of(q);
    if (pos->moved_seq > r->refill.after + 1) r->refill.after = pos->moved_seq - 1;
}

static size_t bytes_max_of(const struct history_query *q)
{
    return q->bytes_max != 0 ? q->bytes_max : DUN_CLIENT_REPLY_MAX;
}

static size_t bytes_of(const struct store_msg *m)
{
    return PUBLICATION_BYTES + store_msg_payload_bytes(m);
}

/* Opens @count places at @index, which the caller must fill. */
static void make_room(struct reading *r, uint32_t index, uint32_t count)
{
    struct history *o = &r->got;
    if (o->count + count >= r->cap) {
        r->cap = 2 * (o->count + count) + HUB_PUMP_MAX;
        o->msgs = dun_realloc(o->msgs, r->cap * sizeof(struct store_msg *));
    }
    memmove(o->msgs + index + count, o->msgs + index,
            (o->count - index) * sizeof(struct store_msg *));
    o->count += count;
}

static void insert_message(struct reading *r, uint32_t index, struct store_msg *m)
{
    make_room(r, index, 1);
    r->got.msgs[index] = m;
    r->bytes += bytes_of(m);
}

static void remove_messages(struct reading *r, uint32_t index, uint32_t count)
{
    struct history *o = &r->got;
    for (uint32_t i = index; i < index + count; i++) {
        r->bytes -= bytes_of(o->msgs[i]);
        store_msg_unref(o->msgs[i]);
    }
    o->count -= count;
    memmove(o->msgs + index, o->msgs + index + count,
            (o->count - index) * sizeof(struct store_msg *));
}

/* Drops the last messages until the reply is within its limits. Returns how many. */
static uint32_t cut_reply(struct reading *r)
{
    struct history *o = &r->got;
    uint32_t before = o->count;
    while (o->count > limit_of(r) ||
           (o->count > 1 && REPLY_BYTES + r->bytes > bytes_max_of(&r->q))) {
        remove_messages(r, o->count - 1, 1);
        o->more = o->count != (uint32_t)r->q.limit;
    }
    return before - o->count;
}

static bool is_shown(const struct reading *r, const struct store_msg *m)
{
    return !log_is_hole(m) &&
           (m->tags_len == 0 || !hub_hides(r->s->hub, hub_ns(r->s->hub, r->q.channel), m));
}

/* Consumes the caller's reference to @m. Returns false if @m does not fit into the reply. */
static bool take_message(struct reading *r, struct store_msg *m)
{
    struct history *o = &r->got;
    /* Such a message is skipped, and no gap is reported. */
    if (!is_shown(r, m)) {
        r->passed++;
        r->at = r->q.reverse ? m->seq - 1 : m->seq;
        store_msg_unref(m);
        return true;
    }
    if (o->count > 0 && REPLY_BYTES + r->bytes + bytes_of(m) > bytes_max_of(&r->q)) {
        o->more = true;
        store_msg_unref(m);
        return false;
    }
    insert_message(r, o->count, m);
    r->at = r->q.reverse ? m->seq - 1 : m->seq;
    r->left--;
    return true;
}

/* Returns true if the reply needs another page. */
static bool take_page(struct reading *r, const struct log_page *page)
{
    const struct store_position *pos = &page->position;
    bool reverse = r->q.reverse;
    r->got.more = pos->epoch != r->got.epoch || (!reverse && r->at + 1 < pos->first_seq);
    if (r->got.more) return false;
    if (reverse && r->left > 0) {
        r->gone = r->at < pos->first_seq ? r->at : pos->first_seq - 1;
        r->evicted = pos->evicted;
    }
    for (uint32_t i = 0; i < page->count && r->left > 0; i++)
        if (!take_message(r, store_msg_ref(page->msgs[reverse ? page->count - 1 - i : i])))
            return false;
    if (r->left == 0 || (reverse ? r->at < pos->first_seq : r->at >= r->got.top)) return false;
    /* An empty page means that the rest was trimmed, except in a feed, where seqs may skip. */
    r->got.more = page->count == 0 && !r->log.source->sparse;
    return page->count > 0;
}

static struct log_range next_range(const struct reading *r, uint32_t count_max)
{
    const struct history_query *q = &r->q;
    size_t room = bytes_max_of(q) - r->bytes;
    /* Otherwise a small limit would cost an edge one request for each expired message. */
    uint64_t count = r->started ? r->left + r->passed : limit_of(r);
    struct log_range range = {.last = UINT64_MAX,
                              .count_max = count < count_max ? (uint32_t)count : count_max,
                              .bytes_max =
                                  room < EDGE_PAGE_BYTES_MAX ? (uint32_t)room : EDGE_PAGE_BYTES_MAX,
                              .newest = q->reverse};
    if (r->started) {
        range.epoch = r->got.epoch;
        range.after = q->reverse ? 0 : r->at;
        range.last = q->reverse ? r->at : r->got.top;
    } else {
        range.current = !r->log.source->fed;
        if (q->has_since && q->reverse) range.last = q->since_seq - 1;
        if (q->has_since && !q->reverse) range.after = q->since_seq;
        /* The source then says whether that epoch goes on in the channel's present one. */
        if (q->has_since && q->since_seq == 0 && !r->log.source->sparse &&
            !sub_epoch_parse(q->since_epoch, &range.epoch))
            range.epoch = 0;
    }
    return range;
}

/* Returns LOG_HELD if reading has begun, and LOG_SYNC_FIRST if a sync is needed. LOG_RETRY means
 * that the request has failed; *@e is then the error for the reply. */
static enum log_verdict begin_reading(struct reading *r, enum log_verdict verdict,
                                      const struct store_position *pos, bool synced, dun_err *e)
{
    const struct history_query *q = &r->q;
    bool sparse = r->log.source->sparse;
    uint64_t epoch = pos->epoch;
    *e = DUN_E_GONE;
    if (!hub_log_shows_history(r->s->hub, &r->log))
        *e = DUN_E_UNREADY;
    else if (verdict == LOG_RETRY || (pos->epoch == 0 && sparse))
        *e = DUN_E_IO;
    else if (!q->has_since || q->since_epoch.len == 0 || sub_epoch_parse(q->since_epoch, &epoch))
        *e = DUN_OK;
    if (*e != DUN_OK) return LOG_RETRY;
    if (pos->continues) epoch = pos->epoch;
    /* Other peers may have read more of a feed, so even a sync cannot rule out a later position. */
    bool unknown = epoch != pos->epoch ? !synced : ahead(q, pos) && (r->log.source->fed || !synced);
    if (verdict == LOG_SYNC_FIRST || unknown) return LOG_SYNC_FIRST;
    *e = epoch != pos->epoch ? DUN_E_GONE : DUN_OK;
    if (*e == DUN_OK) begin(r, pos);
    return *e == DUN_OK ? LOG_HELD : LOG_RETRY;
}

/* ---- a feed's evicted messages ---- */

static void on_refill(struct waiter *w, bool ok, const struct log_page *page);

/* Any search may have any slot, so two that retry in turn do not erase each other's progress. */
static struct hub_search *find_search(const struct reading *r, uint64_t channel_hash)
{
    struct hub_search *all = r->s->hub->searches;
    for (struct hub_search *s = all; s < all + r->s->hub->search_count; s++)
        if (s->channel_hash == channel_hash && s->epoch == r->got.epoch &&
            s->since == after_of(&r->q))
            return s;
    return NULL;
}

static void remember_search(const struct reading *r)
{
    struct hub *h = r->s->hub;
    uint64_t hash = hub_hash(h, r->q.channel);
    struct hub_search *s = find_search(r, hash);
    if (s == NULL && h->search_count < HUB_SEARCHES_MAX) s = &h->searches[h->search_count++];
    /* If the oldest had to go, too many searches that retry in turn would all lose their slots. */
    if (s == NULL) s = &h->searches[dun_prng_range(&h->prng, 0, HUB_SEARCHES_MAX - 1)];
    *s = (struct hub_search){hash, r->got.epoch, after_of(&r->q), r->refill.after, r->got.gap};
}

static void resume_search(struct reading *r)
{
    const struct hub_search *s = find_search(r, hub_hash(r->s->hub, r->q.channel));
    if (s == NULL || s->reached <= r->refill.after || s->reached >= r->gone) return;
    r->refill.after = s->reached;
    r->got.gap = r->got.gap || s->gap;
}

/* A feed can be read only forwards, so a reverse read needs all steps before it can use any. */
static void end_refill_early(struct reading *r, bool too_far)
{
    struct history *o = &r->got;
    uint32_t older = o->count - r->refill.held;
    bool reverse = r->q.reverse;
    uint32_t kept = reverse ? r->refill.held : older;
    if (older == 0 && after_of(&r->q) != 0) remember_search(r);
    /* Here a retry would get no further, so an error would hide the log's messages for good. */
    bool gives_up = too_far && (reverse || (older == 0 && after_of(&r->q) == 0));
    if (gives_up) kept = r->refill.held;
    if (kept < o->count) remove_messages(r, kept, o->count - kept);
    o->gap = o->gap || gives_up;
    o->more = !gives_up || (o->more && !reverse);
    finish(r, gives_up || kept > 0 ? DUN_OK : DUN_E_IO);
}

static void ask_refill(struct reading *r)
{
    struct log_range range = {.epoch = r->got.epoch,
                              .after = r->refill.after,
                              .last = r->gone,
                              .count_max = EDGE_PAGE_COUNT_MAX,
                              .bytes_max = REFILL_BYTES,
                              .from_source = true};
    r->waiter.done = on_refill;
    if (hub_log_fetch(r->s->hub, r->s, &r->waiter, &r->log, r->q.channel, &range) != DUN_OK)
        end_refill_early(r, false);
}

/* Puts the messages of @page between the log's and those of earlier steps. */
static void take_refill(struct reading *r, const struct log_page *page)
{
    struct history *o = &r->got;
    const struct hub *h = r->s->hub;
    const struct store_namespace *kept = &hub_ns(h, r->q.channel)->store;
    bool reverse = r->q.reverse;
    uint32_t first = 0, count = 0;
    o->gap = o->gap || page->position.first_seq > r->refill.after + 1;
    /* As in the log, a message does not expire before an earlier one. */
    while (o->count == r->refill.held && first < page->count &&
           page->msgs[first]->time_ms + kept->history_ttl_ms <= h->wall_ms)
        first++;
    if (first > 0) o->gap = r->q.has_since && !reverse;
    for (uint32_t i = first; i < page->count; i++)
        count += is_shown(r, page->msgs[i]);
    uint32_t index = reverse ? r->refill.held : o->count - r->refill.held;
    make_room(r, index, count);
    for (uint32_t i = first; i < page->count; i++) {
        if (!is_shown(r, page->msgs[i])) continue;
        o->msgs[reverse ? index + --count : index++] = store_msg_ref(page->msgs[i]);
        r->bytes += bytes_of(page->msgs[i]);
    }
    /* A reply that is the whole history is the same as if memory had sufficed. */
    if (!r->q.has_since && limit_of(r) >= kept->history_size && o->count > kept->history_size) {
        remove_messages(r, reverse ? kept->history_size : 0, o->count - kept->history_size);
        o->gap = false;
    }
}

static void on_refill(struct waiter *w, bool ok, const struct log_page *page)
{
    struct reading *r = DUN_CONTAINER(w, struct reading, waiter);
    struct history *o = &r->got;
    if (!ok || r->s->phase != SESSION_OPEN || page->position.epoch != o->epoch ||
        page->position.seq <= r->refill.after) {
        end_refill_early(r, false);
        return;
    }
    take_refill(r, page);
    r->refill.after = page->position.seq;
    uint32_t cut = cut_reply(r);
    bool full = !r->q.reverse && cut > r->refill.held;
    if (r->q.reverse && cut > 0) o->gap = false; /* what is lost lies beyond this reply */
    if (!r->q.reverse && !full) r->refill.held -= cut;
    if (full || r->refill.after >= r->gone)
        finish(r, DUN_OK);
    else if (r->s->hub->now_ms >= r->refill.until_ms)
        end_refill_early(r, true);
    else
        ask_refill(r);
}

/* The log has been read, and lacks requested messages up to r->gone. */
static void finish_with_refill(struct reading *r)
{
    const struct hub *h = r->s->hub;
    const struct hub_namespace *ns = hub_ns(h, r->q.channel);
    bool promised = r->evicted && r->refill.after < r->gone && ns != NULL &&
                    r->got.count < ns->store.history_size;
    /* With `latest`, an older record may be a value that has been replaced or deleted since. */
    bool refills = promised && !ns->latest && hub_log_has_history(h, ns, r->q.channel);
    bool resumes = r->q.has_since && !r->q.reverse;
    r->got.gap = refills ? resumes && r->refill.after > r->q.since_seq : resumes || promised;
    r->refill.held = r->got.count;
    r->refill.until_ms = h->now_ms + REFILL_MS;
    if (refills) resume_search(r);
    if (refills)
        ask_refill(r);
    else
        finish(r, DUN_OK);
}

/* ---- a tree's last value ---- */

static void try_reading(struct waiter *w, bool synced, const struct log_page *page);

/* Returns true if the channel may have had a message after `since` of a forward request, up to @seq. */
static bool follows_since(const struct reading *r, uint64_t seq)
{
    uint64_t before_all = pattern_in_tree(r->q.channel) ? TREE_FIRST_SEQ : 0;
    return r->q.has_since && !r->q.reverse && seq > r->q.since_seq && seq > before_all;
}

static void add_value(struct reading *r, struct store_msg *value)
{
    struct history *o = &r->got;
    bool precedes_hole = value->seq < r->gone;
    if (!precedes_hole) o->gap = follows_since(r, value->prev_seq);
    if (!is_shown(r, value)) return;
    insert_message(r, r->q.reverse ? o->count : 0, store_msg_ref(value));
    bool is_cut = cut_reply(r) != 0 && r->q.reverse;
    o->gap = o->gap || (precedes_hole && !is_cut);
}

static void on_value(struct waiter *w, bool ok, const struct log_page *page)
{
    struct reading *r = DUN_CONTAINER(w, struct reading, waiter);
    ok = ok && page->position.epoch == r->got.epoch;
    if (ok && page->count != 0) add_value(r, page->msgs[0]);
    /* A publish has just replaced the value. An empty reply would say that there was none. */
    if (ok && r->got.count == 0 && page->position.seq > r->got.top && !r->repeated) {
        r->repeated = true;
        r->started = r->waited = false;
        w->done = try_reading;
        try_reading(w, true, NULL);
        return;
    }
    finish(r, ok ? DUN_OK : DUN_E_STALE);
}

/* The log has been read, with the result @e. */
static void finish_with_older(struct reading *r, dun_err e)
{
    const struct history_query *q = &r->q;
    struct log_range range = {.epoch = r->got.epoch,
                              .after = after_of(q),
                              .last = r->gone,
                              .count_max = 1,
                              .bytes_max = 1, /* a page has one message in any case */
                              .from_source = true,
                              .round = LOG_ROUND_VALUES,
                              .after_name = dun_slice("", 0)};
    bool full =
        q->limit == 0 || (q->reverse && (r->got.more || r->got.count == (uint32_t)q->limit));
    bool lacks = e == DUN_OK && r->started && !full && range.after < range.last;
    if (lacks && r->log.source->fed) {
        finish_with_refill(r);
        return;
    }
    r->got.gap = lacks && follows_since(r, r->gone);
    if (lacks && pattern_in_tree(q->channel)) {
        r->waiter.done = on_value;
        e = hub_log_fetch(r->s->hub, r->s, &r->waiter, &r->log, q->channel, &range);
        if (e == DUN_OK) return;
    }
    finish(r, e);
}

/* ---- reading the log ---- */

static void on_page(struct waiter *w, bool ok, const struct log_page *page);

static dun_err fetch_page(struct reading *r)
{
    struct log_range range = next_range(r, EDGE_PAGE_COUNT_MAX);
    r->waiter.done = on_page;
    return hub_log_fetch(r->s->hub, r->s, &r->waiter, &r->log, r->q.channel, &range);
}

static void on_page(struct waiter *w, bool ok, const struct log_page *page)
{
    struct reading *r = DUN_CONTAINER(w, struct reading, waiter);
    dun_err e = ok && r->s->phase == SESSION_OPEN ? DUN_OK : DUN_E_STALE;
    bool is_first = !r->started;
    if (e == DUN_OK && is_first &&
        begin_reading(r, LOG_HELD, &page->position, true, &e) == LOG_SYNC_FIRST)
        e = DUN_E_STALE;
    /* A page for an earlier epoch has no messages. */
    if (e == DUN_OK && (page->position.continues && is_first ? r->left > 0 : take_page(r, page))) {
        r->got.more = r->bytes >= bytes_max_of(&r->q); /* a full reply needs no further fetch */
        if (!r->got.more) e = fetch_page(r);
        if (!r->got.more && e == DUN_OK) return;
    }
    finish_with_older(r, e);
}

/* Returns LOG_FETCH_FIRST if the pages must come from the upstream, and otherwise the result of
 * begin_reading(). */
static enum log_verdict read_memory(struct reading *r, bool synced, dun_err *e)
{
    struct hub *h = r->s->hub;
    const struct log_source *source = r->log.source;
    const struct hub_channel *c = hub_find(h, r->q.channel);
    struct store_msg *msgs[HUB_PUMP_MAX];
    struct log_page page = {.msgs = msgs};
    struct log_range all = next_range(r, 0);
    all.count_max = r->q.limit < 0 ? UINT32_MAX : (uint32_t)r->q.limit;
    struct log_query q = {.channel = r->q.channel,
                          .group = r->log.group,
                          .epoch = all.epoch,
                          .trust = synced ? LOG_SYNCED : LOG_UNSYNCED,
                          .needs_current = true,
                          .unopened = c == NULL || c->opening,
                          .range = &all};
    for (bool more = true; more; q = hub_log_query(&r->log, r->q.channel)) {
        struct log_span span;
        h->ops.log_lock(h->ops.ctx, q.group);
        enum log_verdict verdict = source->ops->locate(source, &q, &span);
        if (!r->started && verdict != LOG_FETCH_FIRST)
            verdict = begin_reading(r, verdict, &span.pos, synced, e);
        struct log_range range = next_range(r, HUB_PUMP_MAX);
        page.count = r->started && r->left > 0 ? source->ops->read(source, &q, &range, msgs) : 0;
        h->ops.log_unlock(h->ops.ctx, q.group);
        if (!r->started) return verdict;
        /* What this peer has never read was older than history_ttl when it began. */
        if (r->refill.after < span.read_from) r->refill.after = span.read_from;
        page.position = span.pos;
        more = take_page(r, &page);
        while (page.count > 0)
            store_msg_unref(msgs[--page.count]);
    }
    hub_log_count_hit(h, &page.position);
    return LOG_HELD;
}

static void try_reading(struct waiter *w, bool synced, const struct log_page *page)
{
    struct reading *r = DUN_CONTAINER(w, struct reading, waiter);
    struct hub *h = r->s->hub;
    dun_err e = DUN_OK;
    (void)page;
    r->log = hub_log_of(h, hub_ns(h, r->q.channel), r->q.channel);
    r->sync.group = r->log.group;
    enum log_verdict verdict = r->s->phase == SESSION_OPEN ? read_memory(r, synced, &e) : LOG_RETRY;
    if (verdict == LOG_FETCH_FIRST)
        e = hub_log_fetches_history(h, &r->log) ? fetch_page(r) : DUN_E_UNREADY;
    if (verdict == LOG_SYNC_FIRST)
        e = r->waited ? DUN_E_STALE : wait_for_sync(r->s, w, r->log.source, &r->sync);
    bool waits = verdict == LOG_FETCH_FIRST || verdict == LOG_SYNC_FIRST;
    if (waits && e == DUN_OK)
        r->waited = true;
    else
        finish_with_older(r, waits && r->waited ? DUN_E_STALE : e);
}

void history_ask(struct session *s, uint32_t id, const struct history_query *q, uint32_t max,
                 history_answer_fn done)
{
    if (q->reverse && q->has_since && q->since_seq == 0) {
        done(s, id, DUN_E_MALFORMED, NULL);
        return;
    }
    struct reading *r = dun_malloc(sizeof *r + q->channel.len + q->since_epoch.len);
    *r = (struct reading){.waiter = {.done = try_reading, .forgotten = drop_messages},
                          .s = s,
                          .id = id,
                          .max = max,
                          .q = *q,
                          .done = done};
    r->q.channel.data = memcpy(r->text, q->channel.data, q->channel.len);
    if (q->since_epoch.len > 0)
        r->q.since_epoch.data =
            memcpy(r->text + q->channel.len, q->since_epoch.data, q->since_epoch.len);
    r->sync = (struct log_query){.channel = r->q.channel, .needs_current = true};
    (void)sub_epoch_parse(q->since_epoch, &r->sync.epoch);
    struct hub_log log = hub_log_of(s->hub, hub_ns(s->hub, q->channel), q->channel);
    try_reading(&r->waiter,
                q->barrier_min != 0 && hub_log_synced_since(s->hub, &log, q->barrier_min), NULL);
}
