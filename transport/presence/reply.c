/* transport/presence/reply.c: see the header. */
#include "transport/presence/reply.h"

#include "base/alloc.h"
#include "base/name.h"
#include "transport/hub/options.h"
#include "transport/presence/state.h"
#include "transport/presence/window.h"

enum {
    BYTES_MAX = 64 << 20,
    PEER_BYTES_MAX = 48 << 20, /* so one slow peer leaves room for the others */
    FLUSH_MESSAGES_MAX = 32,
    ROUND = 4 /* of so many messages, all but one are for the oldest reply */
};

struct reply {
    struct dun_map_node node;
    struct dun_list_node in_age;   /* in `unsent`, and then in `in_flight` */
    struct dun_list_node in_turns; /* while it is in `unsent` */
    struct dun_blob *tails;
    struct mp_reader rest;
    uint64_t until_ms;
    uint64_t end; /* the position in the window after its last message */
    size_t head_len;
    uint8_t head[];
};

/* The replies for one peer. */
struct queue {
    struct dun_map_node node;
    struct dun_list_node in_turns;
    struct dun_list unsent, in_flight, turns;
    struct window window;
    size_t bytes;
    uint32_t messages; /* sent so far; wraps */
};

static size_t size_of(size_t head_len, const struct dun_blob *tails)
{
    return sizeof(struct reply) + head_len + tails->len;
}

static struct reply *oldest_in(const struct dun_list *list)
{
    return DUN_ITEM(dun_list_first(list), struct reply, in_age);
}

static void end_reply(struct hub *h, struct queue *q, struct reply *r)
{
    struct reply_queues *all = &presence_of(h)->replies;
    if (!mp_at_end(&r->rest)) counter_add(&h->counters, COUNTER_BUS_DROPPED, 1);
    q->bytes -= size_of(r->head_len, r->tails);
    all->bytes -= size_of(r->head_len, r->tails);
    dun_map_remove(&all->by_id, &r->node);
    dun_list_remove(&r->in_age);
    dun_list_remove(&r->in_turns);
    dun_blob_unref(r->tails);
    dun_free(r);
}

static void end_queue(struct hub *h, struct queue *q)
{
    DUN_LIST_EACH_SAFE (r, &q->unsent, struct reply, in_age)
        end_reply(h, q, r);
    DUN_LIST_EACH_SAFE (r, &q->in_flight, struct reply, in_age)
        end_reply(h, q, r);
    window_close(h, &q->window);
    dun_map_remove(&presence_of(h)->replies.by_peer, &q->node);
    dun_list_remove(&q->in_turns);
    dun_free(q);
}

static bool is_for_peer(const struct dun_map_node *node, const void *name)
{
    return strcmp(DUN_CONTAINER(node, struct queue, node)->window.peer, name) == 0;
}

static struct queue *queue_for(struct hub *h, const struct hub_member *to)
{
    struct reply_queues *all = &presence_of(h)->replies;
    uint64_t hash = dun_name_hash(to->name);
    struct queue *q =
        DUN_ITEM(dun_map_find(&all->by_peer, hash, is_for_peer, to->name), struct queue, node);
    if (q != NULL) return q;
    q = dun_calloc(1, sizeof *q);
    window_open(h, &q->window, to->name);
    dun_map_insert(&all->by_peer, &q->node, hash);
    dun_list_append(&all->turns, &q->in_turns);
    return q;
}

/* Returns the size of the message. */
static size_t send_message(struct hub *h, const char *to, struct dun_slice head,
                           struct mp_reader *rest)
{
    struct dun_buf b = {0};
    struct dun_slice tail = mp_read_bytes(rest, DUN_PACKET_SOFT_MAX);
    DUN_ASSERT(mp_ok(rest));
    dun_buf_slice(&b, head);
    dun_buf_slice(&b, tail);
    bus_cast(h, to, &b);
    dun_buf_deinit(&b);
    return head.len + tail.len;
}

/* NULL: the reply needs no queue. */
static const struct hub_member *find_receiver(const struct hub *h, const char *name,
                                              struct mp_reader tails)
{
    struct hub_status st;
    (void)mp_read_bytes(&tails, DUN_PACKET_SOFT_MAX);
    if (mp_at_end(&tails) || strcmp(name, h->options->name) == 0) return NULL;
    h->ops.status(h->ops.ctx, &st);
    return hub_member_find(st.members, st.member_count, dun_slice_str(name));
}

void reply_send(struct hub *h, const char *to, uint64_t id, struct dun_slice head,
                struct dun_blob *tails)
{
    struct reply_queues *all = &presence_of(h)->replies;
    struct mp_reader rest = mp_reader(dun_blob_slice(tails));
    const struct hub_member *receiver = find_receiver(h, to, rest);
    if (receiver == NULL) {
        while (!mp_at_end(&rest))
            (void)send_message(h, to, head, &rest);
        return;
    }
    struct queue *q = queue_for(h, receiver);
    size_t size = size_of(head.len, tails);
    if (all->bytes + size > BYTES_MAX || q->bytes + size > PEER_BYTES_MAX) {
        counter_add(&h->counters, COUNTER_BUS_DROPPED, 1);
        return;
    }
    struct reply *r = dun_malloc(sizeof *r + head.len);
    *r = (struct reply){.tails = dun_blob_ref(tails),
                        .rest = rest,
                        .until_ms = h->now_ms + REPLY_MS_MAX,
                        .head_len = head.len};
    memcpy(r->head, head.data, head.len);
    dun_map_insert(&all->by_id, &r->node, id);
    dun_list_append(&q->unsent, &r->in_age);
    dun_list_append(&q->turns, &r->in_turns);
    q->bytes += size;
    all->bytes += size;
}

bool reply_is_under_way(const struct hub *h, uint64_t id)
{
    return dun_map_get(&presence_of(h)->replies.by_id, id) != NULL;
}

/* false: nothing can be sent now. */
static bool send_next(struct hub *h, struct queue *q)
{
    struct reply *r = q->messages % ROUND != 0
                          ? oldest_in(&q->unsent)
                          : DUN_ITEM(dun_list_first(&q->turns), struct reply, in_turns);
    if (r == NULL || !window_has_room(&q->window)) return false;
    size_t bytes = send_message(h, q->window.peer, dun_slice(r->head, r->head_len), &r->rest);
    q->messages++;
    window_add(h, &q->window, bytes);
    dun_list_remove(&r->in_turns);
    if (!mp_at_end(&r->rest)) {
        dun_list_append(&q->turns, &r->in_turns);
        return true;
    }
    window_probe(h, &q->window);
    r->end = q->window.sent;
    dun_list_remove(&r->in_age);
    dun_list_append(&q->in_flight, &r->in_age);
    return true;
}

/* Forgets the replies that have arrived, or that nobody waits for any more. May free @q. */
static void prune_queue(struct hub *h, struct queue *q)
{
    DUN_LIST_EACH_SAFE (r, &q->in_flight, struct reply, in_age) {
        if (r->end > q->window.arrived) break;
        end_reply(h, q, r);
    }
    DUN_LIST_EACH_SAFE (r, &q->unsent, struct reply, in_age) {
        if (h->now_ms < r->until_ms) break;
        end_reply(h, q, r);
    }
    if (q->bytes == 0 || window_stalled_ms(h, &q->window) >= WINDOW_GIVE_UP_MS) end_queue(h, q);
}

bool reply_flush(struct hub *h)
{
    struct reply_queues *all = &presence_of(h)->replies;
    uint32_t budget = FLUSH_MESSAGES_MAX;
    for (size_t left = all->by_peer.count; left > 0 && budget > 0; left--) {
        struct queue *q = DUN_CONTAINER(dun_list_pop(&all->turns), struct queue, in_turns);
        dun_list_append(&all->turns, &q->in_turns);
        while (budget > 0 && send_next(h, q))
            budget--;
        prune_queue(h, q);
    }
    return budget == 0;
}

void reply_deinit(struct hub *h)
{
    struct reply_queues *all = &presence_of(h)->replies;
    DUN_MAP_EACH (q, &all->by_peer, struct queue, node)
        end_queue(h, q);
    DUN_ASSERT(all->bytes == 0);
    dun_map_deinit(&all->by_peer);
    dun_map_deinit(&all->by_id);
}
