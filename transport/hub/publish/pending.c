/* transport/hub/publish/pending.c: requests that the cluster has yet to answer: publishes, read
 * barriers, and declarations that a voter is gone.
 * Why: the answer comes later, from another thread, maybe after the client has disconnected. A
 * cookie names a slot and its generation, so a late answer can never reach another client.
 * (1) A used slot is in the list of its session, or its session has ended.
 * (2) pending.count is the number of used slots. bulk_pending and bulk_bytes are the number and
 *     the bytes of those that belong to broadcasts, and pace.bytes the bytes of the others.
 *     Publishes to feeds are counted apart from both, and have their own limit of slots.
 * pending_check() asserts both.
 *
 * Latency: a publish begins when it comes here, so without the time that a paused client waits. It
 * is committed when the worker learns of it, and delivered when the worker has written it to its
 * subscribers' sockets. All three are times of one clock. That is why subscribers of other workers
 * and peers do not count. The core hands out commits before answers, so at the answer the message
 * is in the subscribers' output. */
#include "transport/hub/publish/pending.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "store/internal_channels.h"
#include "transport/hub/log/log.h"
#include "transport/hub/log/quota.h"
#include "transport/hub/log/wait.h"
#include "transport/hub/options.h"
#include "transport/hub/publish/pace.h"

#include <stdio.h>

enum kind { PUBLISH, BARRIER, REMOVE, COMMANDS };

struct pending {
    struct session *s; /* NULL: free, or its session has gone */
    uint64_t begun_us; /* when the publish came */
    uint64_t payer;    /* if `from_client`; the client may be gone when the reply comes */
    uint32_t gen;      /* 24 bits */
    uint32_t tag;
    uint32_t group;
    uint32_t bulk;       /* bytes, if it is one of a broadcast */
    uint32_t bytes;      /* of a client's publish; see pace.c */
    uint32_t feed_bytes; /* what it takes of the feeds' window; 0 once it is stalled */
    uint32_t prev, next; /* index + 1 in the session's list; next also in the free list */
    uint8_t kind;
    uint8_t ns;       /* of a publish; NO_NS: none */
    bool from_client; /* its new channel counts for quota.c */
    bool heard;       /* its channel has subscribers at this worker */
    bool numbered;    /* it has a running number; see pace.c */
    bool to_feed;
    bool feed_bulk; /* it goes to a feed for a broadcast */
    bool used;
};

enum { NO_NS = 0xff };
_Static_assert((int)DUN_NAMESPACES_MAX <= (int)NO_NS, "a namespace's index is a byte");

enum { PENDING_START = 64, PENDING_GEN_MASK = 0xffffff };
enum {
    FEED_PENDING_MAX = 3 * DUN_PENDING_MAX, /* is more than a feed takes */
    FEED_OVERHEAD = 512 /* a feed's memory for each publish, besides its bytes */
};

static void grow(struct hub *h)
{
    uint32_t cap = h->pending.cap == 0 ? PENDING_START : h->pending.cap * 2;
    h->pending.slots = dun_realloc(h->pending.slots, cap * sizeof *h->pending.slots);
    for (uint32_t i = cap; i-- > h->pending.cap;) {
        h->pending.slots[i] = (struct pending){.next = h->pending.free};
        h->pending.free = i + 1;
    }
    h->pending.cap = cap;
}

static void unlink_slot(struct hub *h, struct pending *p)
{
    struct session *s = p->s;
    if (p->prev != 0) {
        h->pending.slots[p->prev - 1].next = p->next;
    } else {
        session_extra(s)->pending = p->next;
    }
    if (p->next != 0) h->pending.slots[p->next - 1].prev = p->prev;
    if (!p->to_feed) s->pending_count--;
    p->s = NULL;
}

/* Makes @p count in the feeds' window instead of the cluster's. */
static void enter_feed_window(struct hub *h, struct pending *p, const struct hub_publish *pub)
{
    p->feed_bytes = (uint32_t)(FEED_OVERHEAD + pub->channel.len + pub->key.len + pub->data.len +
                               pub->tags.len + pub->user.len);
    p->feed_bulk = p->bulk != 0;
    p->bulk = 0;
    *(p->feed_bulk ? &h->pace.feed_bulk_bytes : &h->pace.feed_bytes) += p->feed_bytes;
    h->pace.feed_count += !p->feed_bulk;
    if (!p->feed_bulk && p->s != NULL) session_extra(p->s)->feed_count++;
}

static void leave_feed_window(struct hub *h, struct pending *p)
{
    if (p->feed_bytes == 0) return;
    *(p->feed_bulk ? &h->pace.feed_bulk_bytes : &h->pace.feed_bytes) -= p->feed_bytes;
    h->pace.feed_count -= !p->feed_bulk;
    if (!p->feed_bulk && p->s != NULL) pace_feed_released(p->s);
    p->feed_bytes = 0;
}

static void free_slot(struct hub *h, uint32_t index)
{
    struct pending *p = &h->pending.slots[index];
    h->pending.bulk_bytes -= p->bulk;
    h->pending.bulk_count[p->group] -= p->bulk != 0;
    h->pending.bulk_pending -= p->bulk != 0;
    if (p->bulk != 0 && h->ops.bulk != NULL) {
        atomic_fetch_sub(&h->ops.bulk[p->group].count, 1);
        atomic_fetch_sub(&h->ops.bulk[p->group].bytes, p->bulk);
    }
    h->pace.numbered_count -= p->numbered;
    *(p->numbered ? &h->pace.numbered_bytes : &h->pace.bytes) -= p->bytes;
    p->used = false;
    p->gen = (p->gen + 1) & PENDING_GEN_MASK;
    p->next = h->pending.free;
    h->pending.free = index + 1;
    h->pending.count--;
    h->pending.feed_count -= p->to_feed;
}

/* Errors: DUN_E_OVERLOADED. */
static dun_err next_cookie(struct hub *h, bool to_feed, uint64_t *cookie)
{
    if (to_feed ? h->pending.feed_count >= FEED_PENDING_MAX
                : h->pending.count - h->pending.feed_count >= DUN_PENDING_MAX)
        return DUN_E_OVERLOADED;
    if (h->pending.free == 0) grow(h);
    uint32_t index = h->pending.free - 1;
    /* The index skips the bit CACHE_OPEN_MARK. */
    uint32_t low = index / CACHE_OPEN_MARK << CACHE_ID_SHIFT | index % CACHE_OPEN_MARK;
    *cookie = (uint64_t)h->worker << 56 | (uint64_t)h->pending.slots[index].gen << 32 | low;
    return DUN_OK;
}

/* Records @request, which is on its way with next_cookie(). If request.s is NULL, nobody waits for
 * the answer. */
static void take_slot(struct hub *h, struct pending request)
{
    uint32_t index = h->pending.free - 1;
    struct pending *p = &h->pending.slots[index];
    struct session *s = request.s;
    h->pending.free = p->next;
    h->pending.count++;
    h->pending.feed_count += request.to_feed;
    h->pending.bulk_bytes += request.bulk;
    h->pending.bulk_count[request.group] += request.bulk != 0;
    h->pending.bulk_pending += request.bulk != 0;
    if (request.bulk != 0 && h->ops.bulk != NULL) {
        atomic_fetch_add(&h->ops.bulk[request.group].count, 1);
        atomic_fetch_add(&h->ops.bulk[request.group].bytes, request.bulk);
    }
    request.gen = p->gen;
    request.used = true;
    *p = request;
    if (s == NULL) return;
    p->next = s->extra->pending;
    if (s->extra->pending != 0) h->pending.slots[s->extra->pending - 1].prev = index + 1;
    session_extra(s)->pending = index + 1;
    if (!p->to_feed) s->pending_count++;
}

/* A direct route has the window of the feeds. */
static bool goes_to_feed(const struct hub_publish *pub)
{
    return pub->direct != NULL || hub_publishes_to_feed(pub->ns);
}

/* Submits @pub, and records it as the request @p. Errors: DUN_E_OVERLOADED. */
static dun_err submit(struct hub *h, const struct hub_publish *pub, struct pending p)
{
    uint64_t cookie;
    p.to_feed = goes_to_feed(pub);
    dun_err e = next_cookie(h, p.to_feed, &cookie);
    if (e == DUN_OK) e = h->ops.submit(h->ops.ctx, cookie, pub);
    if (e != DUN_OK) return e;
    p.group = store_group_of(pub->channel, h->options->group_count);
    p.ns = pub->ns == NULL ? NO_NS : (uint8_t)(pub->ns - h->options->namespaces);
    p.from_client = pub->from_client;
    if (p.from_client) p.payer = quota_payer(p.s, pub->user);
    p.begun_us = h->now_us;
    p.heard = p.kind == PUBLISH && pub->direct == NULL && hub_find(h, pub->channel) != NULL;
    if (p.to_feed) enter_feed_window(h, &p, pub);
    take_slot(h, p);
    return DUN_OK;
}

static dun_err submit_paced(struct session *s, enum kind kind, uint32_t tag,
                            struct hub_publish *pub)
{
    bool numbered = s->proto->number != NULL && pub->direct == NULL;
    if (numbered) s->proto->number(s, &pub->options.fence);
    uint32_t bytes = (uint32_t)(pub->data.len + pub->tags.len + pub->info.len);
    if (goes_to_feed(pub)) bytes = 0;
    dun_err e = submit(
        s->hub, pub,
        (struct pending){
            .kind = (uint8_t)kind, .s = s, .tag = tag, .bytes = bytes, .numbered = numbered});
    if (e == DUN_OK) pace_published(s, bytes, numbered);
    return e;
}

dun_err pending_publish(struct session *s, uint32_t tag, const struct hub_publish *pub)
{
    struct hub_publish copy = *pub;
    return submit_paced(s, PUBLISH, tag, &copy);
}

dun_err pending_commands(struct session *s, uint32_t tag, struct dun_slice channel,
                         struct dun_slice commands)
{
    struct hub_publish pub = {.channel = channel,
                              .data = commands,
                              .ns = hub_ns(s->hub, channel),
                              .options.fence.has_commands = true};
    return submit_paced(s, COMMANDS, tag, &pub);
}

dun_err pending_publish_bulk(struct hub *h, struct session *s, uint32_t tag,
                             const struct hub_publish *pub, uint32_t bytes)
{
    DUN_ASSERT(bytes > 0);
    return submit(h, pub, (struct pending){.kind = PUBLISH, .s = s, .tag = tag, .bulk = bytes});
}

dun_err pending_barrier(struct hub *h, uint32_t group)
{
    char name[STORE_INTERNAL_NAME_MAX];
    const struct dun_buf *holds = &h->sources.replicated.barriers[group].holds;
    struct hub_publish pub = {
        .channel = store_internal_name(STORE_BARRIER_PREFIX, group, h->options->group_count, name),
        .data = holds->len != 0 ? dun_buf_view(holds) : dun_slice_str("0")};
    return submit(h, &pub, (struct pending){.kind = BARRIER});
}

dun_err pending_delete(struct hub *h, struct session *s, struct dun_slice channel,
                       struct dun_slice partition)
{
    char tags[80] = STORE_DELETION_TAGS;
    if (partition.len != 0)
        snprintf(tags, sizeof tags, "{\"deleted\":\"true\",\"%s\":%.*s}",
                 STORE_DELETION_PARTITION_TAG, (int)partition.len, (const char *)partition.data);
    struct hub_publish pub = {.channel = channel,
                              .data = dun_slice_str(STORE_DELETION_DATA),
                              .tags = dun_slice_str(tags),
                              .ns = hub_ns(h, channel)};
    return submit(h, &pub, (struct pending){.kind = REMOVE, .s = s});
}

dun_err pending_remove(struct session *s, uint32_t tag, struct dun_slice channel)
{
    char name[STORE_INTERNAL_NAME_MAX];
    uint32_t groups = s->hub->options->group_count, group = store_group_of(channel, groups);
    struct hub_publish pub = {
        .channel = store_internal_name(STORE_REMOVE_PREFIX, group, groups, name), .data = channel};
    const struct hub_namespace *ns = hub_ns(s->hub, channel);
    /* The value goes with the history, and only a deletion tells the subscribers. */
    dun_err e = ns != NULL && ns->store.announce_deletions
                    ? pending_delete(s->hub, NULL, channel, dun_slice("", 0))
                    : DUN_OK;
    return e != DUN_OK ? e
                       : submit(s->hub, &pub, (struct pending){.kind = REMOVE, .s = s, .tag = tag});
}

void pending_drop(struct session *s)
{
    if (s->extra->feed_count != 0) session_extra(s)->feed_count = 0;
    while (s->extra->pending != 0)
        unlink_slot(s->hub, &s->hub->pending.slots[s->extra->pending - 1]);
    DUN_ASSERT(s->pending_count == 0);
}

static void count_publish(struct hub *h, const struct pending *p, const struct node_reply *r)
{
    if (r->err != DUN_OK) {
        counter_add(&h->counters, COUNTER_PUBLISH_ERRORS, 1);
        return;
    }
    counter_add(&h->counters, COUNTER_PUBLISHED, 1);
    counter_time(&h->counters, COUNTER_COMMIT, h->now_us - p->begun_us);
    if (p->heard && !r->duplicate && h->pending.timed_count < HUB_TIMED_MAX)
        h->pending.timed_us[h->pending.timed_count++] = p->begun_us;
    if (p->from_client && r->created && !r->duplicate)
        quota_charge(h, p->s, p->payer, &h->options->namespaces[p->ns]);
}

static void answer(struct hub *h, uint32_t index, const struct node_reply *reply)
{
    const struct pending p = h->pending.slots[index]; /* an answer may lead to new requests */
    struct node_reply r = *reply;
    leave_feed_window(h, &h->pending.slots[index]);
    if (p.s != NULL) unlink_slot(h, &h->pending.slots[index]);
    free_slot(h, index);
    if (p.s != NULL && !p.to_feed) pace_answered(p.s);
    if (p.kind == BARRIER) {
        replicated_done(&h->sources.replicated, p.group, r.err, r.tree_head);
        (void)wait_complete_synced(h); /* hub_barriers() completes the rest */
    }
    if (p.kind == PUBLISH) count_publish(h, &p, &r);
    if (p.ns == NO_NS || !hub_namespace_has_history(&h->options->namespaces[p.ns])) r.seq = 0;
    if (p.s != NULL && p.s->phase == SESSION_OPEN) p.s->proto->replied(p.s, p.tag, &r);
}

void pending_replied(struct hub *h, const struct node_reply *r)
{
    uint32_t low = (uint32_t)r->cookie;
    uint32_t index = (low >> CACHE_ID_SHIFT) * CACHE_OPEN_MARK + low % CACHE_OPEN_MARK;
    uint32_t gen = (uint32_t)(r->cookie >> 32) & PENDING_GEN_MASK;
    if ((uint8_t)(r->cookie >> 56) != h->worker || index >= h->pending.cap) return;
    if (!h->pending.slots[index].used || h->pending.slots[index].gen != gen)
        return; /* answered before */
    if (h->pending.slots[index].to_feed && r->err == DUN_E_MORE)
        leave_feed_window(h, &h->pending.slots[index]);
    else
        answer(h, index, r);
}

void pending_fail(struct hub *h, dun_err e)
{
    struct node_reply r = {.err = e};
    for (uint32_t i = 0; i < h->pending.cap; i++)
        if (h->pending.slots[i].used) answer(h, i, &r);
}

void pending_check(const struct hub *h)
{
    uint32_t used = 0, bulk = 0, to_feed = 0;
    uint64_t bytes = 0, paced = 0, feed_bytes = 0;
    DUN_ASSERT(h->pending.cap <= DUN_PENDING_MAX + FEED_PENDING_MAX);
    for (uint32_t i = 0; i < h->pending.cap; i++) {
        const struct pending *p = &h->pending.slots[i];
        if (!p->used) continue;
        used++;
        bulk += p->bulk != 0;
        bytes += p->bulk;
        paced += p->bytes;
        to_feed += p->to_feed;
        feed_bytes += p->feed_bytes;
        if (p->s != NULL) DUN_ASSERT(p->prev != 0 || p->s->extra->pending == i + 1);
    }
    DUN_ASSERT(used == h->pending.count && bulk == h->pending.bulk_pending &&
               bytes == h->pending.bulk_bytes);
    DUN_ASSERT(paced == h->pace.bytes + h->pace.numbered_bytes);
    DUN_ASSERT(to_feed == h->pending.feed_count);
    DUN_ASSERT(feed_bytes == h->pace.feed_bytes + h->pace.feed_bulk_bytes);
}
