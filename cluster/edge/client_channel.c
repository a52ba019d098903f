/* cluster/edge/client_channel.c: the channels that an edge has open. */
#include "cluster/edge/client_internal.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "cluster/rules.h"
#include "store/internal_channels.h"
#include "store/pattern.h"

enum {
    LINGER_MS = 30000,    /* a client that reconnects finds its channel as it left it */
    LINGER_LAG_MS = 1000, /* with more lag than this, an unused channel must not load the link */
    CROWD_MIN = 256,      /* channels that wait for their position */
    CLOSES_MAX = 2048     /* in one tick */
};

void edge_cookies_add(struct edge_cookies *list, uint64_t cookie)
{
    DUN_ASSERT(list->count <= list->cap);
    if (list->count == list->cap) {
        list->cap = list->cap == 0 ? 2 : 2 * list->cap;
        list->at = dun_realloc(list->at, list->cap * sizeof *list->at);
    }
    list->at[list->count++] = cookie;
}

struct edge_channel *edge_channel_find(const struct edge_client *c, uint64_t id)
{
    return DUN_ITEM(dun_map_get(&c->channels, id), struct edge_channel, node);
}

struct edge_channel *edge_channel_named(const struct edge_client *c, struct dun_slice name)
{
    const struct store_cached *cached = store_cache_find(c->host->store, name);
    return cached != NULL ? cached->user : NULL;
}

static bool is_named(const struct edge_client *c, const struct edge_channel *ch)
{
    return c->connected && ch->session == c->session;
}

/* All clients may depend on one of the peers' own channels, so those go first after a move. */
static struct dun_list *opened_list(struct edge_client *c, const struct edge_channel *ch)
{
    struct dun_slice name = store_channel_name(ch->cached->log);
    return name.data[0] == '~' || store_is_session_channel(name) ? &c->opened_own : &c->opened;
}

/* After a move, @ch is then among the first to be named. */
static void note_use(struct edge_client *c, struct edge_channel *ch)
{
    dun_list_remove(&ch->link);
    dun_list_prepend(opened_list(c, ch), &ch->link);
}

static struct dun_slice name_of(const struct edge_channel *ch)
{
    return store_channel_name(ch->cached->log);
}

static bool is_loaded(const struct edge_channel *ch)
{
    return ch->cached->log->epoch != 0;
}

static void reply(struct edge_client *c, const struct edge_channel *ch, uint64_t cookie)
{
    c->host->ops->reply(c->host, cookie, ch->cached->log->epoch, ch->cached->log->seq);
}

static void answer_waiters(struct edge_client *c, struct edge_channel *ch)
{
    for (uint32_t i = 0; i < ch->waiters.count; i++)
        reply(c, ch, ch->waiters.at[i]);
    dun_free(ch->waiters.at);
    ch->waiters = (struct edge_cookies){0};
}

static void destroy(struct edge_client *c, struct edge_channel *ch)
{
    DUN_ASSERT(ch->cached->user == ch);
    DUN_ASSERT(c->cursor_bytes >= EDGE_CURSOR_BYTES + name_of(ch).len);
    DUN_ASSERT(is_loaded(ch) || c->unloaded != 0);
    c->host->work++;
    if (is_named(c, ch))
        edge_client_write(c, &(struct edge_frame){.type = EDGE_F_CLOSE, .id = ch->node.hash});
    c->unloaded -= !is_loaded(ch);
    c->cursor_bytes -= EDGE_CURSOR_BYTES + name_of(ch).len;
    dun_map_remove(&c->channels, &ch->node);
    dun_list_remove(&ch->link);
    dun_list_remove(&ch->idle);
    dun_list_remove(&ch->lag);
    store_cache_close(c->host->store, ch->cached);
    dun_free(ch->waiters.at);
    dun_free(ch);
}

static struct edge_channel *longest_idle(const struct edge_client *c)
{
    return DUN_ITEM(dun_list_first(&c->idle), struct edge_channel, idle);
}

/* NULL: the budget is used up. */
static struct edge_channel *create(struct edge_client *c, struct dun_slice name)
{
    uint64_t cost = EDGE_CURSOR_BYTES + name.len;
    /* The budget may have fallen below what is open. Then a new channel can only replace others. */
    uint64_t bytes_max =
        c->cursor_bytes > c->cursor_bytes_max ? c->cursor_bytes : c->cursor_bytes_max;
    while (c->cursor_bytes + cost > bytes_max) {
        if (longest_idle(c) == NULL) return NULL;
        destroy(c, longest_idle(c));
    }
    struct edge_channel *ch = dun_calloc(1, sizeof *ch);
    ch->cached = store_cache_open(c->host->store, name);
    ch->cached->user = ch;
    dun_map_insert(&c->channels, &ch->node, ++c->last_id);
    c->cursor_bytes += cost;
    c->unloaded++;
    return ch;
}

dun_err edge_client_open(struct edge_client *c, struct dun_slice channel, uint64_t cookie)
{
    DUN_ASSERT(channel.len != 0 && channel.len <= DUN_CHANNEL_MAX);
    struct edge_channel *ch = edge_channel_named(c, channel);
    if (ch == NULL) ch = create(c, channel);
    if (ch == NULL) return DUN_E_FULL;
    if (!is_named(c, ch)) {
        dun_list_remove(&ch->link);
        dun_list_append(&c->wanted, &ch->link);
    }
    ch->users++;
    dun_list_remove(&ch->idle);
    if (cookie != EDGE_COOKIE_NONE && is_loaded(ch)) reply(c, ch, cookie);
    if (cookie != EDGE_COOKIE_NONE && !is_loaded(ch)) edge_cookies_add(&ch->waiters, cookie);
    return DUN_OK;
}

void edge_client_close(struct edge_client *c, struct dun_slice channel, uint64_t cookie)
{
    struct edge_channel *ch = edge_channel_named(c, channel);
    if (ch == NULL || ch->users == 0) return;
    for (uint32_t i = 0; i < ch->waiters.count; i++) {
        if (ch->waiters.at[i] != cookie) continue;
        ch->waiters.at[i] = ch->waiters.at[--ch->waiters.count];
        break;
    }
    if (--ch->users != 0) return;
    if (!is_loaded(ch) && !is_named(c, ch)) { /* opening it now would only delay others */
        destroy(c, ch);
        return;
    }
    ch->idle_ms = c->host->now_ms;
    dun_list_append(&c->idle, &ch->idle);
}

void edge_client_close_all(struct edge_client *c)
{
    dun_list_splice(&c->opened, &c->opened_own);
    dun_list_splice(&c->opened, &c->wanted);
    dun_list_splice(&c->opened, &c->unopened);
    DUN_LIST_EACH (ch, &c->opened, struct edge_channel, link)
        answer_waiters(c, ch);
    edge_channels_destroy(c);
    edge_watermark_end(c);
}

void edge_channels_destroy(struct edge_client *c)
{
    dun_list_splice(&c->opened, &c->opened_own);
    dun_list_splice(&c->opened, &c->wanted);
    dun_list_splice(&c->opened, &c->unopened);
    DUN_LIST_EACH_SAFE (ch, &c->opened, struct edge_channel, link)
        destroy(c, ch);
    DUN_ASSERT(c->channels.count == 0 && c->cursor_bytes == 0 && c->unloaded == 0);
    dun_map_deinit(&c->channels);
}

void edge_channels_tick(struct edge_client *c)
{
    for (uint32_t n = 0; n < CLOSES_MAX && longest_idle(c) != NULL; n++) {
        DUN_ASSERT(longest_idle(c)->users == 0);
        if (c->host->now_ms - longest_idle(c)->idle_ms < LINGER_MS) break;
        if (!edge_stream_room(&c->stream, 0) && n != 0) break;
        destroy(c, longest_idle(c));
    }
}

static void send_open(struct edge_client *c, struct edge_channel *ch)
{
    struct edge_frame f = {.type = EDGE_F_OPEN,
                           .id = ch->node.hash,
                           .epoch = rules_edge_resumes_in(ch->cached->log->epoch),
                           .seq = ch->cached->log->seq,
                           .op = ch->op,
                           .channel = name_of(ch)};
    DUN_ASSERT(ch->session < c->session); /* the voter refuses a second OPEN of an id */
    ch->session = c->session;
    edge_client_write(c, &f);
}

void edge_channel_send(struct edge_client *c, struct edge_channel *ch)
{
    if (ch == NULL || is_named(c, ch)) return;
    send_open(c, ch);
    note_use(c, ch);
}

void edge_channels_send_wanted(struct edge_client *c)
{
    DUN_ASSERT(!dun_list_empty(&c->wanted));
    /* A long queue is served from both ends, so a subscribe need not wait for a burst before it. */
    c->wanted_last = c->unloaded > CROWD_MIN && !c->wanted_last;
    struct dun_list_node *next =
        c->wanted_last ? dun_list_last(&c->wanted) : dun_list_first(&c->wanted);
    edge_channel_send(c, DUN_ITEM(next, struct edge_channel, link));
}

void edge_channels_resume(struct edge_client *c)
{
    DUN_ASSERT(!c->resumed);
    struct edge_channel *ch = DUN_ITEM(dun_list_pop(&c->unopened), struct edge_channel, link);
    if (ch != NULL) {
        send_open(c, ch);
        dun_list_append(opened_list(c, ch), &ch->link);
    } else if (!dun_list_empty(&c->wanted)) {
        edge_channels_send_wanted(c);
    } else {
        c->resumed = true;
        edge_client_write(c, &(struct edge_frame){.type = EDGE_F_RESUMED});
    }
}

/* ---- what the voter says ---- */

struct store_msg *edge_frame_message(struct dun_slice channel, const struct edge_frame *f)
{
    struct store_msg *m = store_msg_create(f->channel.len != 0 ? f->channel : channel,
                                           (struct store_payload){f->data, f->tags, f->info}, NULL);
    m->epoch = f->epoch;
    m->seq = f->seq;
    m->prev_seq = f->after;
    m->time_ms = f->time_ms;
    if (f->channel.len == 0) return m;
    struct store_msg *alias = store_msg_alias(m, channel);
    store_msg_unref(m);
    return alias;
}

/* Before a jump in a tree, tells the subscribers which part of it is known to have nothing for them. */
static void note_passed(struct edge_client *c, const struct edge_channel *ch,
                        const struct edge_frame *to)
{
    const struct store_channel *log = ch->cached->log;
    struct edge_progress *passed = &c->passed[ch->cached->group];
    if (!pattern_in_tree(name_of(ch)) || passed->epoch != to->epoch) return;
    uint64_t seq = passed->seq < to->seq ? passed->seq : to->seq;
    if (log->epoch != to->epoch) {
        passed->seq = seq; /* the channel begins at a voter that may lag behind the last one */
    } else if (seq > log->seq) {
        struct store_msg *notice =
            store_cache_notice(c->host->store, name_of(ch), STORE_MSG_PASSED);
        notice->passed_seq = seq;
        c->host->ops->commit(c->host, ch->cached->group, 0, notice);
    }
}

static dun_err take_position(struct edge_client *c, struct edge_channel *ch,
                             const struct edge_frame *f)
{
    if (f->epoch == 0) return DUN_E_MALFORMED;
    DUN_ASSERT(is_loaded(ch) || c->unloaded != 0);
    bool jumps = is_loaded(ch);
    bool unread = (f->flags & EDGE_FLAG_UNREAD) != 0;
    struct store_position at = {.epoch = f->epoch,
                                .seq = f->seq,
                                .moved_seq = f->era == 0 ? f->last : 0,
                                .stray_seq = f->era != 0 ? f->last : 0,
                                .guess_epoch = f->era,
                                .guess_from = f->after,
                                .end_seq = unread ? f->op : 0};
    edge_watermark_before_position(c, ch, f);
    note_passed(c, ch, f);
    store_cache_begin(c->host->store, ch->cached, &at);
    store_cache_gone(c->host->store, ch->cached, f->floor, (f->flags & EDGE_FLAG_EVICTED) != 0);
    ch->op = unread ? 0 : f->op;
    ch->fetched_after = 0;
    if (!jumps) { /* nobody waits for it any more, and it has had no message */
        dun_list_remove(&ch->link);
        dun_list_append(opened_list(c, ch), &ch->link);
    }
    c->unloaded -= !jumps;
    if (jumps) c->host->ops->resync(c->host, ch->cached->group, name_of(ch));
    answer_waiters(c, ch);
    return DUN_OK;
}

static dun_err take_message(struct edge_client *c, struct edge_channel *ch,
                            const struct edge_frame *f)
{
    const struct store_channel *log = ch->cached->log;
    bool follows = f->epoch == log->epoch && f->after == log->seq && f->seq > f->after;
    if (!is_loaded(ch) || (f->seq != 0 && !follows)) return DUN_E_MALFORMED;
    struct store_msg *m = edge_frame_message(name_of(ch), f);
    if (f->op > ch->op) ch->op = f->op;
    note_use(c, ch);
    edge_note_stamp(c, ch->cached->group, m);
    if (m->seq != 0) store_cache_append(c->host->store, ch->cached, m);
    c->host->ops->commit(c->host, ch->cached->group, f->op, m);
    if (ch->users == 0 && c->lag_ms > LINGER_LAG_MS) destroy(c, ch);
    return DUN_OK;
}

dun_err edge_channels_take(struct edge_client *c, const struct edge_frame *f)
{
    struct edge_channel *ch = edge_channel_find(c, f->id);
    if (f->type == EDGE_F_POSITION && f->id == EDGE_ALL_CURSORS && f->last < c->host->group_count)
        c->passed[f->last] = (struct edge_progress){f->epoch, f->seq};
    if (ch == NULL) return DUN_OK; /* we have closed it since */
    if (!is_named(c, ch)) return DUN_E_MALFORMED;
    if (f->type == EDGE_F_MISSED) {
        if (f->op > ch->op) ch->op = f->op; /* so that the next voter does not report it again */
        c->host->ops->missed(c->host, ch->cached->group, name_of(ch));
        return DUN_OK;
    }
    if (f->type == EDGE_F_LAG) {
        edge_watermark_take_lag(c, ch, f);
        return DUN_OK;
    }
    if (f->type == EDGE_F_MESSAGE) return take_message(c, ch, f);
    if (f->type == EDGE_F_POSITION) return take_position(c, ch, f);
    DUN_ASSERT(f->type == EDGE_F_GONE);
    store_cache_gone(c->host->store, ch->cached, f->floor, (f->flags & EDGE_FLAG_EVICTED) != 0);
    return DUN_OK;
}
