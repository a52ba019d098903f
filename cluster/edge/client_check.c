/* cluster/edge/client_check.c: asserts the invariants of client.h, by their numbers there. */
#include "cluster/edge/client_internal.h"

#include "base/assert.h"

struct channel_sums {
    uint64_t count, bytes, unloaded, unused, lagging;
};

struct read_sums {
    uint64_t count, joinable, waiters, pages, syncs;
};

/* (1), (4) */
static void check_session(const struct edge_client *c)
{
    edge_stream_check(&c->stream);
    if (c->connected) {
        DUN_ASSERT(c->session != 0 && c->source != EDGE_SOURCE_NONE);
        DUN_ASSERT(edge_host_is_self(c->host, &c->voter) == (c->source == EDGE_SOURCE_SELF));
        DUN_ASSERT(!c->resumed || dun_list_empty(&c->unopened));
        DUN_ASSERT(c->echo_ms <= c->host->now_ms);
    } else {
        DUN_ASSERT(dun_list_empty(&c->opened) && dun_list_empty(&c->asked));
        DUN_ASSERT(c->stream.window.sent == 0 && c->stream.received == 0);
        DUN_ASSERT(c->stream.frames.len == 0);
    }
}

/* (5), (6), (10) */
static void check_channel(const struct edge_client *c, const struct edge_channel *ch, bool named,
                          struct channel_sums *sums)
{
    struct dun_slice name = store_channel_name(ch->cached->log);
    bool loaded = ch->cached->log->epoch != 0;
    DUN_ASSERT(ch->cached->user == ch && store_cache_find(c->host->store, name) == ch->cached);
    DUN_ASSERT(ch->node.hash != 0 && ch->node.hash <= c->last_id);
    DUN_ASSERT(named == (c->connected && ch->session == c->session));
    DUN_ASSERT(!loaded || ch->waiters.count == 0);
    DUN_ASSERT(ch->waiters.count <= ch->users);
    DUN_ASSERT(dun_list_linked(&ch->idle) == (ch->users == 0));
    DUN_ASSERT(dun_list_linked(&ch->lag) == ch->cached->lags);
    sums->lagging += ch->cached->lags;
    sums->count++;
    sums->bytes += EDGE_CURSOR_BYTES + name.len;
    sums->unloaded += !loaded;
    sums->unused += ch->users == 0;
}

/* (10) */
static void check_watermark(const struct edge_client *c, uint64_t lagging)
{
    const struct edge_watermark *w = &c->watermark;
    const struct store *store = c->host->store;
    uint64_t listed = 0;
    DUN_LIST_EACH (ch, &w->excluded, const struct edge_channel, lag) {
        DUN_ASSERT(c->connected && ch->session == c->session);
        listed++;
    }
    DUN_LIST_EACH (ch, &w->recovering, const struct edge_channel, lag)
        listed++;
    DUN_ASSERT(listed == lagging);
    for (uint32_t g = 0; g < c->host->group_count; g++)
        DUN_ASSERT(!store_shows_cache(store, g) ||
                   store_watermark(store, g) == (g == w->group ? w->seq : 0));
}

/* (6), (9) */
static void check_channels(const struct edge_client *c)
{
    struct channel_sums sums = {0};
    uint64_t idle_count = 0, idle_ms = 0;
    DUN_LIST_EACH (ch, &c->opened, const struct edge_channel, link)
        check_channel(c, ch, true, &sums);
    DUN_LIST_EACH (ch, &c->opened_own, const struct edge_channel, link)
        check_channel(c, ch, true, &sums);
    DUN_LIST_EACH (ch, &c->wanted, const struct edge_channel, link)
        check_channel(c, ch, false, &sums);
    DUN_LIST_EACH (ch, &c->unopened, const struct edge_channel, link)
        check_channel(c, ch, false, &sums);
    DUN_LIST_EACH (ch, &c->idle, const struct edge_channel, idle) {
        DUN_ASSERT(ch->idle_ms >= idle_ms);
        idle_ms = ch->idle_ms;
        idle_count++;
    }
    check_watermark(c, sums.lagging);
    DUN_ASSERT(idle_count == sums.unused);
    DUN_ASSERT(c->channels.count == sums.count);
    DUN_ASSERT(c->unloaded == sums.unloaded);
    DUN_ASSERT(c->cursor_bytes == sums.bytes);
    DUN_ASSERT(c->cursor_bytes <= EDGE_CURSORS_BYTES_MAX);
}

/* (8) */
static void check_page(const struct edge_question *q)
{
    const struct log_page *p = &q->page;
    uint64_t bytes = 0;
    DUN_ASSERT(p->count == 0 || (q->asked && p->count <= q->range.count_max));
    for (uint32_t i = 0; i < p->count; i++) {
        const struct store_msg *m = p->msgs[i];
        DUN_ASSERT(m->prev_seq < m->seq);
        DUN_ASSERT(i == 0 || q->range.round != LOG_NO_ROUND || m->prev_seq == p->msgs[i - 1]->seq);
        bytes += store_msg_payload_bytes(m);
    }
    DUN_ASSERT(q->page_bytes == bytes);
}

/* (7) */
static void check_read(const struct edge_question *q, bool sent, struct read_sums *sums)
{
    DUN_ASSERT(q->asked == sent);
    DUN_ASSERT(sent || (q->waiters.count != 0 && dun_list_empty(&q->followers)));
    DUN_ASSERT(dun_list_linked(&q->by_age) == (q->waiters.count != 0));
    check_page(q);
    DUN_ASSERT(!q->joinable || q->waiters.count != 0);
    DUN_ASSERT(!(q->joinable && sent && q->range.current));
    DUN_ASSERT(q->range.count_max <= EDGE_PAGE_COUNT_MAX);
    DUN_ASSERT(q->range.bytes_max <= EDGE_PAGE_BYTES_MAX);
    sums->count++;
    sums->joinable += q->joinable;
    sums->waiters += q->waiters.count;
    sums->syncs += q->range.count_max == 0 && q->range.round == LOG_NO_ROUND;
    sums->pages += q->page.count != 0;
}

/* (9) */
static void check_reads(const struct edge_client *c)
{
    struct read_sums sums = {0};
    DUN_LIST_EACH (q, &c->asked, const struct edge_question, link)
        check_read(q, true, &sums);
    DUN_ASSERT(c->requests.count == sums.count);
    DUN_ASSERT(c->requests.count <= EDGE_READS_MAX);
    DUN_ASSERT(c->pages_begun == sums.pages && c->syncs_asked == sums.syncs);
    DUN_LIST_EACH (leader, &c->asked, const struct edge_question, link)
        DUN_LIST_EACH (q, &leader->followers, const struct edge_question, link)
            check_read(q, false, &sums);
    uint64_t since_ms = 0;
    DUN_LIST_EACH (q, &c->questions_by_age, const struct edge_question, by_age) {
        DUN_ASSERT(since_ms <= q->since_ms);
        since_ms = q->since_ms;
    }
    DUN_LIST_EACH (q, &c->unasked_syncs, const struct edge_question, link)
        check_read(q, false, &sums);
    DUN_LIST_EACH (q, &c->unasked, const struct edge_question, link)
        check_read(q, false, &sums);
    DUN_ASSERT(c->questions.count == sums.joinable);
    DUN_ASSERT(c->waiter_count == sums.waiters);
    DUN_ASSERT(c->waiter_count <= DUN_PENDING_MAX);
}

void edge_client_check(const struct edge_client *c)
{
    check_session(c);
    check_channels(c);
    check_reads(c);
}
