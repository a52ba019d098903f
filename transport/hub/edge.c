/* transport/hub/edge.c: see the header. */
#include "transport/hub/edge.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "transport/hub/backfill.h"
#include "transport/hub/log.h"
#include "transport/hub/resume.h"

enum { OPEN_SHIFT = 17 /* of the id in a cookie */ };
_Static_assert((int)DUN_PENDING_MAX <= (int)EDGE_OPEN_MARK, "a reply names one request");
_Static_assert(OPEN_SHIFT + HUB_OPEN_ID_BITS <= 56, "the upper byte is the worker's");

/* An OPEN or a READ that has no reply yet. */
struct request {
    struct dun_map_node node;       /* in edge.opens or edge.reads; its hash is the cookie */
    struct dun_map_node by_channel; /* in edge.lookups, if `lookup`; its hash is the channel's */
    struct dun_list_node in_requests;
    struct dun_list waiters;
    struct hub_channel *opening; /* NULL: it is a READ */
    uint64_t until_ms;           /* of a READ */
    bool lookup;
};

static bool has_hash(const struct dun_map_node *node, const void *hash)
{
    return node->hash == *(const uint64_t *)hash;
}

static struct request *find_request(const struct dun_map *map, uint64_t cookie)
{
    return DUN_ITEM(dun_map_find(map, cookie, has_hash, &cookie), struct request, node);
}

/* Maps take a slot from the low bits, which in the cookie of an OPEN are all the same. */
static uint64_t open_key(uint64_t cookie)
{
    return cookie >> OPEN_SHIFT;
}

static struct request *add_request(struct hub *h, struct dun_map *map, uint64_t key)
{
    struct request *r = dun_calloc(1, sizeof *r);
    dun_map_insert(map, &r->node, key);
    dun_list_append(&h->edge.requests, &r->in_requests);
    return r;
}

/* Moves its waiters to the end of @waiters. */
static void end_request(struct hub *h, struct request *r, struct dun_list *waiters)
{
    dun_map_remove(r->opening != NULL ? &h->edge.opens : &h->edge.reads, &r->node);
    if (r->lookup) dun_map_remove(&h->edge.lookups, &r->by_channel);
    dun_list_remove(&r->in_requests);
    dun_list_splice(waiters, &r->waiters);
    dun_free(r);
}

/* ---- channels ---- */

static uint64_t cookie_of(const struct hub *h, const struct hub_channel *c)
{
    return (uint64_t)h->worker << 56 | (uint64_t)c->open_id << OPEN_SHIFT | EDGE_OPEN_MARK;
}

static struct request *open_request(const struct hub *h, const struct hub_channel *c)
{
    struct request *r = find_request(&h->edge.opens, open_key(cookie_of(h, c)));
    DUN_ASSERT(r != NULL);
    return r;
}

static void send_for_channel(struct hub *h, enum edge_request_type type,
                             const struct hub_channel *c)
{
    struct edge_request r = {.type = type,
                             .turn = h->edge.turn,
                             .cookie = cookie_of(h, c),
                             .channel = hub_channel_name(c)};
    dun_err e = h->ops.edge(h->ops.ctx, &r);
    (void)e; /* only when the peer is ending */
}

void edge_open(struct hub *h, struct hub_channel *c)
{
    if (h->edge.turn == 0 || c->log.fed) return;
    h->edge.last_open_id = h->edge.last_open_id % ((1ULL << HUB_OPEN_ID_BITS) - 1) + 1;
    c->open_id = h->edge.last_open_id & ((1ULL << HUB_OPEN_ID_BITS) - 1);
    c->opening = true;
    add_request(h, &h->edge.opens, open_key(cookie_of(h, c)))->opening = c;
    send_for_channel(h, EDGE_OPEN, c);
}

/* Those that waited for @c go on in the next turns, a bounded number in each. */
static void end_opening(struct hub *h, struct hub_channel *c)
{
    if (!c->opening) return;
    end_request(h, open_request(h, c), &h->proven);
    c->opening = false;
}

void edge_close(struct hub *h, struct hub_channel *c)
{
    if (c->open_id == 0) return;
    end_opening(h, c);
    send_for_channel(h, EDGE_CLOSE, c);
    c->open_id = 0;
}

dun_err edge_await_open(struct session *s, const struct hub_channel *c, struct barrier_waiter *w)
{
    return barrier_wait_in(s, &open_request(s->hub, c)->waiters, EDGE_READ_MS, w);
}

static void wake_cursors(const struct hub_channel *c)
{
    for (const struct sub *sub = sub_first_in(c); sub != NULL; sub = sub_next_in_channel(sub))
        if (sub->behind) hub_lag(sub->owner);
}

/* The node has no room for @c, so its clients have to go to another peer. */
static void send_away(struct hub *h, const struct hub_channel *c)
{
    char text[DUN_CHANNEL_MAX];
    memcpy(text, c->name, c->name_len);
    struct dun_slice name = dun_slice(text, c->name_len);
    while ((c = hub_find(h, name)) != NULL) { /* it ends with its last subscription */
        struct session *s = sub_first_in(c)->owner;
        if (s->phase == SESSION_OPEN) session_close(s, HUB_CLOSE_UNREADY);
        struct sub *left = sub_find(s, name);
        if (left != NULL) sub_destroy(left);
    }
}

bool edge_replied(struct hub *h, const struct node_reply *r)
{
    if (!edge_is_open_reply(r)) return false;
    struct request *asked = find_request(&h->edge.opens, open_key(r->cookie));
    if (asked == NULL) return true;
    struct hub_channel *c = asked->opening;
    if (r->err != DUN_OK) {
        end_opening(h, c);
        send_away(h, c);
        return true;
    }
    struct dun_list waiters = {0};
    end_request(h, asked, &waiters);
    c->opening = false;
    wake_cursors(c);
    h->edge.opened = r->epoch != 0 ? r : NULL;
    barrier_expire(&waiters, UINT64_MAX, true);
    h->edge.opened = NULL;
    return true;
}

void hub_set_turn(struct hub *h, uint64_t turn)
{
    h->edge.turn = turn;
    for (struct dun_map_node *n = dun_map_next(&h->channels, NULL); n != NULL;
         n = dun_map_next(&h->channels, n)) {
        struct hub_channel *c = DUN_CONTAINER(n, struct hub_channel, node);
        end_opening(h, c);
        c->open_id = 0;
        edge_open(h, c);
        wake_cursors(c);
    }
}

void hub_read_feeds(struct hub *h)
{
    h->edge.relays_feeds = false;
    for (struct dun_map_node *n = dun_map_next(&h->channels, NULL); n != NULL;
         n = dun_map_next(&h->channels, n)) {
        struct hub_channel *c = DUN_CONTAINER(n, struct hub_channel, node);
        if (!c->log.relayed) continue;
        struct hub_log log = hub_log_of(h, c->ns, hub_channel_name(c));
        edge_close(h, c);
        if (h->ops.listen != NULL) {
            h->ops.listen(h->ops.ctx, log.group, true);
            h->ops.listen(h->ops.ctx, c->log.group, false);
        }
        c->log = log;
    }
}

/* ---- pages ---- */

dun_err edge_send_read(struct hub *h, uint64_t id, struct dun_slice channel,
                       const struct log_range *range)
{
    struct edge_request r = {.type = EDGE_READ, .cookie = id, .channel = channel, .range = *range};
    if (h->ops.edge(h->ops.ctx, &r) != DUN_OK) return DUN_E_OVERLOADED;
    counter_add(&h->counters, COUNTER_CACHE_MISSES, 1);
    return DUN_OK;
}

static dun_err begin_read(struct session *s, struct dun_slice channel,
                          const struct log_range *range, struct barrier_waiter *w,
                          struct request **out)
{
    struct hub *h = s->hub;
    uint64_t id = backfill_next_id(h);
    struct request *r = add_request(h, &h->edge.reads, id);
    r->until_ms = h->now_ms + EDGE_WAIT_MS;
    dun_err e = barrier_wait_in(s, &r->waiters, EDGE_WAIT_MS, w);
    if (e == DUN_OK) e = edge_send_read(h, id, channel, range);
    if (e == DUN_OK) {
        *out = r;
        return DUN_OK;
    }
    barrier_leave(w);
    end_request(h, r, &h->proven);
    return e;
}

dun_err edge_read(struct session *s, struct dun_slice channel, const struct log_range *range,
                  struct barrier_waiter *w)
{
    struct request *r;
    return begin_read(s, channel, range, w, &r);
}

static struct request *find_lookup(const struct hub *h, struct dun_slice channel)
{
    if (h->edge.lookups.count == 0) return NULL;
    uint64_t hash = hub_hash(h, channel);
    return DUN_ITEM(dun_map_find(&h->edge.lookups, hash, has_hash, &hash), struct request,
                    by_channel);
}

bool edge_looks_up(const struct hub *h, struct dun_slice channel)
{
    return find_lookup(h, channel) != NULL;
}

dun_err edge_look_up(struct session *s, struct dun_slice channel, struct barrier_waiter *w)
{
    struct hub *h = s->hub;
    struct request *r = find_lookup(h, channel);
    if (r != NULL) return barrier_wait_in(s, &r->waiters, EDGE_WAIT_MS, w);
    dun_err e = begin_read(s, channel, &(struct log_range){.last = UINT64_MAX}, w, &r);
    if (e != DUN_OK) return e;
    r->lookup = true;
    dun_map_insert(&h->edge.lookups, &r->by_channel, hub_hash(h, channel));
    return DUN_OK;
}

/* @page NULL: none has come. */
static void answer_read(struct hub *h, struct request *r, const struct log_page *page)
{
    struct dun_list waiters = {0};
    end_request(h, r, &waiters);
    h->edge.page = page;
    barrier_expire(&waiters, UINT64_MAX, page != NULL);
    h->edge.page = NULL;
}

void hub_paged(struct hub *h, const struct log_page *page)
{
    struct request *r = find_request(&h->edge.reads, page->cookie);
    if (r != NULL) {
        answer_read(h, r, page->err == DUN_OK ? page : NULL);
        return;
    }
    sub_backfill_replied(backfill_page(h, page));
}

/* ---- all requests ---- */

void edge_tick(struct hub *h)
{
    struct dun_list late = {0}; /* an answer may end any request, so all are collected first */
    DUN_LIST_EACH_SAFE (r, &h->edge.requests, struct request, in_requests) {
        if (r->opening != NULL)
            barrier_take_late(&r->waiters, h->now_ms, &late);
        else if (r->until_ms <= h->now_ms)
            end_request(h, r, &late);
    }
    barrier_expire(&late, UINT64_MAX, false);
    for (const struct backfill *b; (b = backfill_next_overdue(h)) != NULL;)
        sub_backfill_replied(b);
}

void edge_forget(struct session *s)
{
    DUN_LIST_EACH (r, &s->hub->edge.requests, struct request, in_requests) {
        if (s->waiting == 0) return;
        barrier_forget_in(&r->waiters, s);
    }
}

uint32_t edge_waiting(const struct hub *h)
{
    uint32_t count = 0;
    DUN_LIST_EACH (r, &h->edge.requests, const struct request, in_requests)
        count += barrier_count(&r->waiters);
    return count;
}

void edge_deinit(struct hub *h)
{
    DUN_LIST_EACH_SAFE (r, &h->edge.requests, struct request, in_requests)
        end_request(h, r, &h->proven);
    dun_map_deinit(&h->edge.opens);
    dun_map_deinit(&h->edge.reads);
    dun_map_deinit(&h->edge.lookups);
}
