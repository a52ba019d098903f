/* transport/hub/log/wait.c: see the header. */
#include "transport/hub/log/wait.h"

#include "base/assert.h"

/* Limits the waiters that one turn completes after a sync. Thousands may share one read barrier,
 * and each of them then reads a log. */
enum { SYNCED_MAX = 128 };

static dun_err begin_wait(struct hub *h, struct session *s, struct waiter *w, uint32_t wait_ms)
{
    DUN_ASSERT(!wait_is_pending(w) && w->done != NULL);
    if (s != NULL && !h->mode.serving && !h->mode.stale) return DUN_E_UNREADY;
    if (w->uncharged) s = NULL;
    if (s != NULL && (session_in_flight(s) >= DUN_CLIENT_COMMANDS_MAX ||
                      h->waits.of_sessions >= DUN_PENDING_MAX))
        return DUN_E_OVERLOADED;
    w->log = (struct log_waiter){0};
    w->asks_node = false;
    w->hub = h;
    w->s = s;
    w->until_ms = wait_ms == 0 ? UINT64_MAX : h->now_ms + wait_ms;
    dun_list_append(&h->waits.all, &w->in_hub);
    if (s != NULL) s->waiting++;
    h->waits.of_sessions += s != NULL;
    return DUN_OK;
}

static void end_wait(struct waiter *w)
{
    dun_list_remove(&w->log.node);
    dun_list_remove(&w->in_hub);
    if (w->source != NULL) dun_map_remove(&w->hub->waits.requests, &w->by_id);
    w->source = NULL;
    if (w->s != NULL) w->s->waiting--;
    w->hub->waits.of_sessions -= w->s != NULL;
}

static void complete(struct waiter *w, bool ok, const struct log_page *page)
{
    end_wait(w);
    w->done(w, ok, page);
}

static void expect_page(struct waiter *w, struct log_source *source, uint64_t id)
{
    w->source = source;
    dun_map_insert(&w->hub->waits.requests, &w->by_id, id);
}

uint64_t wait_next_id(struct hub *h)
{
    h->waits.last_request = h->waits.last_request % (((uint64_t)1 << CACHE_ID_BITS) - 1) + 1;
    return (uint64_t)h->worker << 56 | h->waits.last_request;
}

static dun_err fetch_page(struct waiter *w, struct log_source *source, struct dun_slice channel,
                          const struct log_range *range)
{
    uint64_t id = wait_next_id(w->hub);
    dun_err e = source->ops->fetch(source, channel, range, id);
    w->asks_node = !source->standalone;
    if (e == DUN_OK)
        expect_page(w, source, id);
    else
        end_wait(w);
    return e;
}

dun_err wait_for_sync(struct session *s, struct waiter *w, struct log_source *source,
                      const struct log_query *q)
{
    static const struct log_range current = {.last = UINT64_MAX, .current = true};
    dun_err e = begin_wait(s->hub, s, w, source->sync_ms);
    if (e != DUN_OK) return e;
    w->log.query = q;
    w->log.unlimited = !s->proto->client;
    if (source->syncs_by_fetch) return fetch_page(w, source, q->channel, &current);
    source->ops->sync(source, &w->log, s->hub->now_us);
    return DUN_OK;
}

/* A page has no deadline here, because only its source sees whether it makes progress. */
dun_err wait_for_page(struct hub *h, struct session *s, struct waiter *w, struct log_source *source,
                      struct dun_slice channel, const struct log_range *range)
{
    dun_err e = begin_wait(h, s, w, 0);
    return e == DUN_OK ? fetch_page(w, source, channel, range) : e;
}

dun_err wait_in_queue(struct session *s, struct waiter *w, struct dun_list *queue, uint32_t wait_ms)
{
    dun_err e = begin_wait(s->hub, s, w, wait_ms);
    if (e == DUN_OK) dun_list_append(queue, &w->log.node);
    return e;
}

void wait_for_id(struct hub *h, struct waiter *w, struct log_source *source, uint64_t id)
{
    dun_err e = begin_wait(h, NULL, w, 0);
    DUN_ASSERT(e == DUN_OK);
    expect_page(w, source, id);
}

void wait_leave(struct waiter *w)
{
    if (!wait_is_pending(w)) return;
    if (w->source != NULL && w->source->ops->cancel != NULL)
        w->source->ops->cancel(w->source, w->by_id.hash);
    end_wait(w);
}

struct waiter *wait_find(const struct hub *h, uint64_t id)
{
    return DUN_ITEM(dun_map_get(&h->waits.requests, id), struct waiter, by_id);
}

void hub_completed(struct hub *h, const struct log_page *page)
{
    struct waiter *w = wait_find(h, page->cookie);
    if (w == NULL) return;
    if (w->log.query == NULL || page->err != DUN_OK) {
        complete(w, page->err == DUN_OK, page);
        return;
    }
    /* The page ends a sync, which thousands may share. */
    dun_map_remove(&h->waits.requests, &w->by_id);
    w->source = NULL;
    w->log.synced = true;
    dun_list_append(&h->sources.host.synced, &w->log.node);
}

void wait_expire_fetches(struct hub *h)
{
    DUN_LIST_EACH (w, &h->waits.all, struct waiter, in_hub)
        if (w->asks_node) w->until_ms = h->now_ms;
}

static struct waiter *first_in(const struct dun_list *queue)
{
    return DUN_ITEM(dun_list_first(queue), struct waiter, log.node);
}

void wait_complete_all(struct dun_list *queue, bool ok, const struct log_page *page)
{
    while (first_in(queue) != NULL)
        complete(first_in(queue), ok, page);
}

void wait_complete_later(struct hub *h, struct dun_list *queue)
{
    DUN_LIST_EACH (w, queue, struct log_waiter, node)
        w->synced = true;
    dun_list_splice(&h->sources.host.synced, queue);
}

bool wait_complete_synced(struct hub *h)
{
    struct log_host *host = &h->sources.host;
    wait_complete_all(&host->unsynced, false, NULL);
    for (uint32_t i = 0; i < SYNCED_MAX && first_in(&host->synced) != NULL; i++)
        complete(first_in(&host->synced), true, NULL);
    return !dun_list_empty(&host->synced);
}

void wait_tick(struct hub *h)
{
    /* Collect the expired waiters first, because completing one may end any other wait. */
    struct dun_list late = {0};
    DUN_LIST_EACH_SAFE (w, &h->waits.all, struct waiter, in_hub) {
        if (w->until_ms > h->now_ms || w->log.synced) continue;
        dun_list_remove(&w->in_hub);
        dun_list_append(&late, &w->in_hub);
    }
    while (!dun_list_empty(&late))
        complete(DUN_CONTAINER(dun_list_first(&late), struct waiter, in_hub), false, NULL);
}

void wait_forget(struct hub *h, const struct session *s)
{
    DUN_LIST_EACH_SAFE (w, &h->waits.all, struct waiter, in_hub) {
        if (s != NULL && s->waiting == 0) return;
        if (w->s != s) continue;
        wait_leave(w);
        if (w->forgotten != NULL) w->forgotten(w);
        dun_free(w);
    }
}

void wait_check(const struct hub *h)
{
    size_t sessions = 0, requests = 0;
    DUN_LIST_EACH (w, &h->waits.all, const struct waiter, in_hub) {
        DUN_ASSERT((w->source != NULL) != dun_list_linked(&w->log.node));
        sessions += w->s != NULL;
        requests += w->source != NULL;
    }
    DUN_ASSERT(sessions == h->waits.of_sessions && requests == h->waits.requests.count);
}
