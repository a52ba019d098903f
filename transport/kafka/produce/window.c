/* transport/kafka/produce/window.c: see the header. */
#include "transport/kafka/produce/window.h"

#include "base/alloc.h"
#include "transport/kafka/partitioner.h"

enum { PICK_TRIES_MAX = 64 };

struct window_partition {
    struct dun_map_node node;
    const struct window_topic *topic;
    int32_t id;
    uint32_t overdue;
    uint64_t used;
    uint64_t progress_ms;  /* the time of its last acknowledgement, or else of its first record */
    struct dun_list slots; /* those that have not been passed on as stalled */
};

void kafka_window_deinit(struct kafka_window *w)
{
    DUN_ASSERT(w->used == 0 && w->partitions.count == 0);
    DUN_MAP_EACH (t, &w->topics, struct window_topic, node)
        dun_free(t);
    dun_map_deinit(&w->topics);
    dun_map_deinit(&w->partitions);
}

static bool topic_has_name(const struct dun_map_node *node, const void *name)
{
    return strcmp(DUN_CONTAINER(node, struct window_topic, node)->name, name) == 0;
}

struct window_topic *kafka_window_topic(struct kafka_window *w, const char *name)
{
    /* Clients cannot make up topics, so the hash needs no secret key. */
    uint64_t hash = partitioner_pick(KAFKA_MURMUR2, dun_slice_str(name), INT32_MAX);
    struct dun_map_node *node = dun_map_find(&w->topics, hash, topic_has_name, name);
    if (node != NULL) return DUN_CONTAINER(node, struct window_topic, node);
    size_t size = strlen(name) + 1;
    struct window_topic *t = dun_calloc(1, sizeof *t + size);
    memcpy(t->name, name, size);
    dun_map_insert(&w->topics, &t->node, hash);
    return t;
}

static uint64_t partition_hash(const struct window_slot *s)
{
    return s->topic->node.hash + (uint32_t)s->partition;
}

static bool is_partition_of(const struct dun_map_node *node, const void *slot)
{
    const struct window_partition *p = DUN_CONTAINER(node, struct window_partition, node);
    const struct window_slot *s = slot;
    return p->topic == s->topic && p->id == s->partition;
}

static struct window_partition *find_partition(const struct kafka_window *w,
                                               const struct window_slot *s)
{
    return DUN_ITEM(dun_map_find(&w->partitions, partition_hash(s), is_partition_of, s),
                    struct window_partition, node);
}

static uint64_t stall_ms(const struct kafka_window *w, uint64_t now_ms)
{
    return now_ms < w->slow_at_ms + w->slow_stall_ms ? w->slow_stall_ms : WINDOW_STALL_MS;
}

static bool is_stalled(const struct kafka_window *w, const struct window_partition *p,
                       uint64_t now_ms)
{
    return p != NULL && (p->overdue > 0 || now_ms >= p->progress_ms + stall_ms(w, now_ms));
}

int32_t kafka_window_pick(struct kafka_window *w, struct window_topic *t, int32_t count,
                          const rd_kafka_topic_t *handle, uint64_t now_ms)
{
    if (handle == NULL && now_ms >= t->sticky_until_ms) {
        t->sticky = (uint32_t)dun_prng_next(&w->prng);
        t->sticky_until_ms = now_ms + w->sticky_ms;
    }
    t->sticky %= (uint32_t)count;
    for (uint32_t i = 0; i < (uint32_t)count && i < PICK_TRIES_MAX; i++) {
        struct window_slot s = {.topic = t,
                                .partition = (int32_t)((t->sticky + i) % (uint32_t)count)};
        if (is_stalled(w, find_partition(w, &s), now_ms)) continue;
        if (handle != NULL && !rd_kafka_topic_partition_available(handle, s.partition)) continue;
        t->sticky = (uint32_t)s.partition;
        break;
    }
    return (int32_t)t->sticky;
}

/* With a least cost, the limit in bytes also limits the number of records. */
static uint64_t slot_cost(const struct kafka_window *w, const struct window_slot *s)
{
    uint64_t least = w->size / WINDOW_RECORDS_MAX + 1;
    return s->bytes > least ? s->bytes : least;
}

rd_kafka_resp_err_t kafka_window_refusal(const struct kafka_window *w, const struct window_slot *s,
                                         uint64_t now_ms)
{
    const struct window_partition *p = find_partition(w, s);
    if (p != NULL && p->overdue > 0) return RD_KAFKA_RESP_ERR__MSG_TIMED_OUT;
    uint64_t cost = slot_cost(w, s), room = w->size - w->used;
    uint64_t held = cost + (p == NULL ? 0 : p->used);
    bool fits = is_stalled(w, p, now_ms) ? room >= cost + w->size / 2
                                         : room >= cost + w->size / 4 || room >= 2 * held;
    return fits ? RD_KAFKA_RESP_ERR_NO_ERROR : RD_KAFKA_RESP_ERR__QUEUE_FULL;
}

void kafka_window_add(struct kafka_window *w, struct window_slot *s, uint64_t now_ms)
{
    DUN_ASSERT(s->in == NULL && !s->overdue);
    s->in = find_partition(w, s);
    if (s->in == NULL) {
        s->in = dun_malloc(sizeof *s->in);
        *s->in =
            (struct window_partition){.topic = s->topic, .id = s->partition, .progress_ms = now_ms};
        dun_map_insert(&w->partitions, &s->in->node, partition_hash(s));
    }
    dun_list_append(&s->in->slots, &s->node);
    s->in->used += slot_cost(w, s);
    w->used += slot_cost(w, s);
    w->bytes += s->bytes;
    DUN_ASSERT(w->used <= w->size);
}

void kafka_window_set_overdue(struct kafka_window *w, struct window_slot *s)
{
    DUN_ASSERT(!s->overdue);
    s->overdue = true;
    s->in->overdue++;
    w->overdue_bytes += s->bytes;
    dun_list_remove(&s->node);
}

void kafka_window_remove(struct kafka_window *w, struct window_slot *s)
{
    struct window_partition *p = s->in;
    if (p == NULL) return;
    s->in = NULL;
    dun_list_remove(&s->node);
    p->overdue -= s->overdue;
    p->used -= slot_cost(w, s);
    w->used -= slot_cost(w, s);
    w->bytes -= s->bytes;
    if (s->overdue) w->overdue_bytes -= s->bytes;
    if (p->used > 0) return;
    dun_map_remove(&w->partitions, &p->node);
    dun_free(p);
}

void kafka_window_acknowledge(struct kafka_window *w, struct window_slot *s, uint64_t now_ms)
{
    /* A slow broker serves its partitions in turn, so others may have to wait longer than this one. */
    uint64_t twice_ms = 2 * (now_ms - s->in->progress_ms);
    if (twice_ms > WINDOW_STALL_MS && !is_stalled(w, s->in, now_ms)) {
        uint64_t before_ms = stall_ms(w, now_ms);
        w->slow_stall_ms = twice_ms > before_ms ? twice_ms : before_ms;
        w->slow_at_ms = now_ms;
    }
    s->in->progress_ms = now_ms;
    kafka_window_remove(w, s);
}

bool kafka_window_take_if_stalled(const struct kafka_window *w, struct window_slot *s,
                                  uint64_t now_ms)
{
    if (!is_stalled(w, s->in, now_ms)) return false;
    dun_list_remove(&s->node);
    return true;
}

void kafka_window_take_stalled(struct kafka_window *w, uint64_t now_ms, struct dun_list *out)
{
    DUN_MAP_EACH (p, &w->partitions, struct window_partition, node)
        if (is_stalled(w, p, now_ms)) dun_list_splice(out, &p->slots);
}
