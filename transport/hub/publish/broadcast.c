/* transport/hub/publish/broadcast.c: publishes one message to many channels, a few at a time.
 * Why: a request of 1 MiB may ask for 4,096 messages of 64 KiB. All at once, they would take that
 * memory several times over on every peer, and all other publishes would wait behind them.
 * (1) The message is stored once, here, until it was published to the last channel.
 * (2) All broadcasts of a hub together have at most BULK_BYTES_MAX bytes (plus one message) in
 *     flight. All hubs together leave half of a group's room to other publishes.
 * (3) Each channel has its own result: a publish that was never submitted is refused, not unknown.
 * (4) A broadcast continues even if its client has disconnected.
 * (5) Every other turn is the oldest broadcast's. If all only took turns, they would end together,
 *     after their callers had given up. The other turns go round, so a short one need not wait.
 * (6) Publishes to feeds have their own window (pace.c). Broadcasts that wait for it form a second
 *     line, so they hold up no others. */
#include "transport/hub/publish/broadcast.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "transport/hub/log/log.h"
#include "transport/hub/options.h"
#include "transport/hub/publish/pace.h"
#include "transport/hub/publish/publish.h"

enum {
    BULK_BYTES_MAX = 1 << 20,
    BULK_OVERHEAD = 256,       /* memory for each publish in flight, besides its bytes */
    BROADCASTS_MAX = 64 << 20, /* bytes of all broadcasts in a hub */
};

struct broadcast {
    struct dun_list_node node, in_turns;
    struct session *s; /* the client that waits for the answer; NULL: it has disconnected */
    struct hub_publish publish;
    struct dun_slice channels; /* the remaining ones */
    uint32_t tag, count;       /* index of the next channel; number of all */
    uint32_t size;             /* of bytes */
    uint8_t bytes[];           /* the slices above point in here */
};

static struct dun_slice keep(uint8_t **at, struct dun_slice s)
{
    uint8_t *to = *at;
    if (s.len > 0) memcpy(to, s.data, s.len);
    *at += s.len;
    return dun_slice(to, s.len);
}

static void join_line(struct broadcast_line *line, struct broadcast *b)
{
    dun_list_remove(&b->node);
    dun_list_remove(&b->in_turns);
    dun_list_append(&line->queue, &b->node);
    dun_list_append(&line->turns, &b->in_turns);
}

static void serve_line(struct hub *h, struct broadcast_line *line);

dun_err broadcast_begin(struct session *s, const struct hub_publish *p, struct dun_slice channels,
                        uint32_t count)
{
    struct hub *h = s->hub;
    size_t size = p->key.len + p->data.len + p->tags.len + channels.len;
    DUN_ASSERT(count > 0 && p->info.len == 0);
    if (h->broadcasts.bytes + size > BROADCASTS_MAX) return DUN_E_OVERLOADED;
    struct broadcast *b = dun_malloc(sizeof *b + size);
    uint8_t *at = b->bytes;
    *b = (struct broadcast){.s = s, .count = count, .size = (uint32_t)size};
    b->publish.key = keep(&at, p->key);
    b->publish.data = keep(&at, p->data);
    b->publish.reads_as_json = p->reads_as_json;
    b->publish.options = p->options;
    b->publish.retain = p->retain;
    b->publish.tags = keep(&at, p->tags);
    b->channels = keep(&at, channels);
    h->broadcasts.bytes += size;
    struct broadcast_line *line = &h->broadcasts.usual;
    join_line(line, b);
    /* If others wait, they are continued at the end of the turn. Not here: that could complete one,
     * and its client's next broadcast would begin inside this call, and so on. */
    if (dun_list_first(&line->queue) == &b->node) serve_line(h, line);
    return DUN_OK;
}

static struct broadcast *oldest_of(const struct broadcast_line *all)
{
    return DUN_CONTAINER(dun_list_first(&all->queue), struct broadcast, node);
}

static struct broadcast *next_of(struct broadcast_line *all)
{
    all->oldest_is_next = !all->oldest_is_next;
    if (!all->oldest_is_next) return oldest_of(all);
    struct dun_list_node *next = dun_list_pop(&all->turns);
    dun_list_append(&all->turns, next);
    return DUN_CONTAINER(next, struct broadcast, in_turns);
}

static void destroy(struct hub *h, struct broadcast *b)
{
    h->broadcasts.bytes -= b->size;
    dun_list_remove(&b->node);
    dun_list_remove(&b->in_turns);
    dun_free(b);
}

/* Reports that channel @tag was not published to. */
static void refuse(struct broadcast *b, uint32_t tag, dun_err e)
{
    struct node_reply r = {.err = e};
    if (b->s != NULL && b->s->phase == SESSION_OPEN) b->s->proto->replied(b->s, tag, &r);
}

/* A hub may always have one publish in a group, because only its own replies wake it. */
static bool group_has_room(const struct hub *h, struct dun_slice channel)
{
    uint32_t group = store_group_of(channel, h->options->group_count);
    uint32_t own = h->pending.bulk_count[group], limit = h->options->max_inflight;
    uint32_t room = (limit != 0 ? limit : DUN_INFLIGHT_MAX) / 2;
    if (own == 0) return true;
    if (h->ops.bulk == NULL) return own < room;
    return atomic_load(&h->ops.bulk[group].count) < room &&
           atomic_load(&h->ops.bulk[group].bytes) < BULK_BYTES_MAX;
}

static bool goes_to_feed(const struct hub *h, struct dun_slice channel)
{
    return h->ops.feeds != NULL && hub_publishes_to_feed(hub_ns(h, channel));
}

static bool has_room(const struct hub *h, struct dun_slice channel, bool to_feed)
{
    if (to_feed) return h->pace.feed_bulk_bytes < pace_feed_bytes_max(h);
    return h->pending.bulk_bytes < BULK_BYTES_MAX && group_has_room(h, channel);
}

static dun_err submit(struct hub *h, struct session *s, uint32_t tag, const struct hub_publish *p)
{
    size_t bytes = p->channel.len + p->key.len + p->data.len + p->tags.len + BULK_OVERHEAD;
    return publish_submit(
        h, &(struct publish_request){
               .message = *p, .session = s, .tag = tag, .bulk_bytes = (uint32_t)bytes});
}

bool broadcast_submit_one(struct session *s, uint32_t tag, const struct hub_publish *p)
{
    struct hub *h = s->hub;
    bool to_feed = goes_to_feed(h, p->channel);
    return dun_list_empty(to_feed ? &h->broadcasts.feed.queue : &h->broadcasts.usual.queue) &&
           has_room(h, p->channel, to_feed) && submit(h, s, tag, p) == DUN_OK;
}

/* false: @line has to wait. */
static bool send_next(struct hub *h, const struct broadcast_line *line, struct broadcast *b)
{
    struct hub_publish *p = &b->publish;
    if (b->s != NULL && b->s->phase != SESSION_OPEN) b->s = NULL;
    p->channel = dun_slice(b->channels.data + 1, b->channels.data[0]);
    bool to_feed = goes_to_feed(h, p->channel);
    if (!has_room(h, p->channel, to_feed)) {
        bool moves = to_feed && line != &h->broadcasts.feed;
        if (moves) join_line(&h->broadcasts.feed, b);
        return moves;
    }
    size_t used = 1 + p->channel.len;
    b->channels = dun_slice(b->channels.data + used, b->channels.len - used);
    uint32_t tag = b->tag++;
    dun_err e = submit(h, b->s, tag, p);
    if (e != DUN_OK) refuse(b, tag, e);
    return true;
}

static void serve_line(struct hub *h, struct broadcast_line *line)
{
    /* A full window ends the loop before next_of(), which would use up a broadcast's turn. */
    bool room = true, is_feed = line == &h->broadcasts.feed;
    while (room && !dun_list_empty(&line->queue) &&
           (is_feed ? h->pace.feed_bulk_bytes < pace_feed_bytes_max(h)
                    : h->pending.bulk_bytes < BULK_BYTES_MAX)) {
        struct broadcast *b = next_of(line);
        room = send_next(h, line, b);
        if (b->tag == b->count) destroy(h, b);
    }
}

void broadcast_feed(struct hub *h)
{
    serve_line(h, &h->broadcasts.feed);
    serve_line(h, &h->broadcasts.usual);
}

void broadcast_stop(struct hub *h, dun_err e)
{
    const struct broadcast_line *usual = &h->broadcasts.usual, *feed = &h->broadcasts.feed;
    while (!dun_list_empty(&usual->queue) || !dun_list_empty(&feed->queue)) {
        struct broadcast *b = oldest_of(dun_list_empty(&usual->queue) ? feed : usual);
        while (b->tag < b->count)
            refuse(b, b->tag++, e);
        destroy(h, b);
    }
}

void broadcast_forget(struct session *s)
{
    DUN_LIST_EACH (b, &s->hub->broadcasts.usual.queue, struct broadcast, node)
        if (b->s == s) b->s = NULL;
    DUN_LIST_EACH (b, &s->hub->broadcasts.feed.queue, struct broadcast, node)
        if (b->s == s) b->s = NULL;
}
