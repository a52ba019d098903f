/* transport/kafka/parts.c: see the header. */
#include "transport/kafka/parts.h"

#include "base/alloc.h"
#include "base/assert.h"

struct open_part {
    uint32_t readers;
    /* How far its partition had been read when it was opened; epoch 0: reading had not begun. */
    uint64_t epoch, opened_seq;
    size_t name_len;
    char name[];
};

/* Returns false if @name is no part or layout of a topic that allows patterns. */
static bool read_name(const struct topics *t, struct dun_slice name, struct part *part,
                      struct dun_slice *topic)
{
    return part_parse(name, part) && topics_of_pattern(t, part->pattern, topic) == DUN_OK;
}

/* Under the lock. NULL: it is not being read. */
static struct partition *partition_of(const struct topics *t, struct dun_slice topic_name,
                                      const struct part *part)
{
    const struct topic *topic = topics_get(t, topic_name);
    return topic != NULL && part->index < topic->partition_count ? &topic->partitions[part->index]
                                                                 : NULL;
}

dun_err parts_layout(struct topics *t, struct dun_slice pattern, struct part_layout *out)
{
    struct dun_slice name;
    dun_err e = topics_of_pattern(t, pattern, &name);
    if (e != DUN_OK || out == NULL) return e;
    pthread_rwlock_rdlock(&t->lock);
    const struct topic *topic = topics_get(t, name);
    uint32_t count = topic == NULL ? 0 : topic->partition_count;
    for (out->count = 0; out->count < count && out->count < DUN_COUNT(out->epochs); out->count++)
        out->epochs[out->count] = topic->partitions[out->count].epoch;
    pthread_rwlock_unlock(&t->lock);
    return DUN_OK;
}

/* ---- opening ---- */

static void lock_both(struct topics *t)
{
    pthread_mutex_lock(&t->parts_lock);
    pthread_rwlock_wrlock(&t->lock);
}

static void unlock_both(struct topics *t)
{
    pthread_rwlock_unlock(&t->lock);
    pthread_mutex_unlock(&t->parts_lock);
}

static struct open_part *create_part(struct dun_slice name, const struct partition *p)
{
    struct open_part *o = dun_calloc(1, sizeof *o + name.len);
    o->name_len = name.len;
    memcpy(o->name, name.data, name.len);
    if (p == NULL) return o;
    o->epoch = p->epoch;
    /* The reader may be in the middle of a batch. */
    o->opened_seq = p->reached > p->cover.position ? p->reached : p->cover.position;
    return o;
}

void parts_open(struct topics *t, struct dun_slice name)
{
    struct part part;
    struct dun_slice topic;
    if (!read_name(t, name, &part, &topic) || part.is_layout) return;
    lock_both(t);
    struct open_part *o = part_set_find(&t->parts[part.index], &part);
    if (o == NULL) {
        o = create_part(name, partition_of(t, topic, &part));
        part_set_add(&t->parts[part.index], t->store, &part, o);
    }
    o->readers++;
    unlock_both(t);
}

void parts_close(struct topics *t, struct dun_slice name)
{
    struct part part;
    struct dun_slice topic;
    if (!read_name(t, name, &part, &topic) || part.is_layout) return;
    lock_both(t);
    struct open_part *o = part_set_find(&t->parts[part.index], &part);
    DUN_ASSERT(o != NULL && o->readers != 0);
    if (--o->readers == 0) {
        part_set_remove(&t->parts[part.index], &part);
        dun_free(o);
    }
    unlock_both(t);
}

/* ---- finding ---- */

/* The seq after which the log of @o is complete. In a later epoch it was open from the start. */
static uint64_t floor_of(const struct open_part *o, const struct partition *p)
{
    return o->epoch == p->epoch && o->opened_seq > p->cover.from ? o->opened_seq : p->cover.from;
}

static struct feed_state state_of(const struct topics *t, const struct part *part,
                                  const struct partition *p)
{
    const struct open_part *o = part_set_find(&t->parts[part->index], part);
    bool latest = t->rules[p->topic->rule].options->latest;
    uint64_t from = o != NULL ? floor_of(o, p) : p->cover.position;
    struct feed_state at = {.confirmed = p->topic->confirmed, .positions = true};
    /* A key's newest record may be in any partition. */
    if (latest ? topics_has_unread_history(p->topic) : p->waits) return at;
    at.epoch = p->epoch;
    at.past_epoch = p->past_epoch;
    at.from = from;
    at.position = from > p->cover.position ? from : p->cover.position;
    /* A subscriber that gets the values cannot skip a backlog, since that has newer ones. */
    at.end = latest ? 0 : cover_end(&p->cover);
    return at;
}

bool parts_find(struct topics *t, struct dun_slice name, struct feed_state *out)
{
    struct part part;
    struct dun_slice topic;
    if (!read_name(t, name, &part, &topic)) return false;
    pthread_rwlock_rdlock(&t->lock);
    const struct partition *p = partition_of(t, topic, &part);
    *out = p != NULL ? state_of(t, &part, p) : (struct feed_state){.positions = true};
    pthread_rwlock_unlock(&t->lock);
    return true;
}

dun_err parts_source(struct topics *t, struct dun_slice name, uint64_t epoch,
                     struct topics_source *out)
{
    struct part part;
    struct dun_slice topic;
    if (!read_name(t, name, &part, &topic) || part.is_layout) return DUN_E_UNKNOWN;
    pthread_rwlock_rdlock(&t->lock);
    const struct partition *p = partition_of(t, topic, &part);
    bool current = p != NULL && p->epoch == epoch;
    if (current) *out = (struct topics_source){p->topic, part.index};
    pthread_rwlock_unlock(&t->lock);
    return current ? DUN_OK : DUN_E_STALE;
}

/* ---- matching ---- */

struct record {
    const struct partition *partition;
    uint64_t seq;
    const struct store_msg *msg;
    struct store *store;
    uint32_t first_group;
    struct parts_batch *batch;
};

static void add_alias(void *record, void *part)
{
    const struct record *r = record;
    const struct open_part *o = part;
    struct parts_batch *b = r->batch;
    struct dun_slice name = dun_slice(o->name, o->name_len);
    uint64_t floor = floor_of(o, r->partition);
    if (r->seq <= floor) return;
    struct store_msg *alias = store_msg_alias(r->msg, name);
    /* A channel in which partitions mix numbers its messages by itself. */
    alias->epoch = r->partition->epoch;
    alias->seq = r->seq;
    alias->prev_seq = floor;
    uint32_t group = r->first_group + store_group_of(name, KAFKA_FEED_GROUPS);
    if (store_ingest(r->store, group, alias, NULL) != DUN_OK) {
        store_msg_unref(alias); /* the record was read before */
        return;
    }
    if (b->count == b->cap) {
        b->cap = b->cap == 0 ? 64 : 2 * b->cap;
        b->msgs = dun_realloc(b->msgs, b->cap * sizeof(struct store_msg *));
    }
    b->msgs[b->count++] = alias;
    b->bytes += store_msg_cost(alias);
}

void parts_match(struct topics *t, const struct partition *p, uint64_t seq,
                 const struct store_msg *m, struct store *store, uint32_t first_group,
                 struct parts_batch *batch)
{
    size_t index = (size_t)(p - p->topic->partitions);
    if (index >= PARTS_MAX) return;
    part_set_match(&t->parts[index], store_msg_origin(m), add_alias,
                   &(struct record){p, seq, m, store, first_group, batch});
}
