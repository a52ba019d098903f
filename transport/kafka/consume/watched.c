/* transport/kafka/consume/watched.c: see the header. */
#include "transport/kafka/consume/watched.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "transport/kafka/epoch.h"

enum { STALLED_ROUNDS = 3 }; /* of statistics; making a connection may take one or two */

_Static_assert((int)IDS_SIZE == (int)EPOCH_TOPIC_ID_SIZE, "both are Kafka's");

struct watched *watched_by_name(struct watch *w, struct dun_slice name)
{
    for (uint32_t i = 0; i < w->count; i++) {
        const struct topic *t = w->watched[i].topic;
        if (dun_slice_eq(name, dun_slice(t->name, t->name_len))) return &w->watched[i];
    }
    return NULL;
}

struct watched *watched_by_life(struct watch *w, uint64_t life)
{
    DUN_ASSERT(life != 0);
    for (uint32_t i = 0; i < w->count; i++)
        if (w->watched[i].life == life) return &w->watched[i];
    return NULL;
}

bool watched_lasts(const struct watch *w, uint64_t *since_ms, bool true_now, uint64_t ms)
{
    if (!true_now || *since_ms == 0) *since_ms = true_now ? w->now_ms : 0;
    return true_now && w->now_ms - *since_ms >= ms;
}

void watched_submit(struct watch *w, struct watched *d, struct reader_plan *plan)
{
    plan->topic = d->topic;
    plan->handle = d->handle;
    plan->generation = d->generation;
    plan->number = ++d->topic->planned;
    fetch_stir(w->fetch);
    reader_submit(w->reader, plan);
}

bool watched_is_current(struct watch *w, const struct watched *d)
{
    pthread_rwlock_rdlock(&w->topics->lock);
    bool current = d->begun && d->topic->plan == d->topic->planned;
    pthread_rwlock_unlock(&w->topics->lock);
    return current;
}

uint64_t watched_epoch(const struct watch *w, const struct watched *d, uint32_t partition)
{
    const struct epoch_source source = {.cluster = dun_slice_str(w->cluster),
                                        .topic = dun_slice_str(d->topic->name),
                                        .topic_id = d->topic->has_id ? d->id : NULL,
                                        .partition_count = d->read_count,
                                        .partition = partition,
                                        .generation = d->generation};
    return epoch_of(&source);
}

int32_t watched_leader(const struct watched *d, uint32_t partition)
{
    return partition < d->leader_count ? d->leaders[partition] : -1;
}

bool watched_is_stalled(const struct watch *w, const struct watched_partition *p)
{
    return p->stalled_count >= STALLED_ROUNDS && p->stalled_round == w->reading->stats_round;
}

void watched_disprove(struct watch *w, struct watched *d)
{
    d->disproved = true;
    d->raised_ms = 0;
    if (d->deleted_ms != 0) return; /* that has a line of its own */
    dun_log(w->log, DUN_LOG_WARN,
            "kafka_log_replaced topic=%s why=\"%s\" remedy=\"none is needed: its subscribers are "
            "told, and the topic is read anew\"",
            d->topic->name, d->doubt);
}

void watched_doubt(struct watch *w, struct watched *d, const char *why)
{
    if (d->doubt != NULL) return;
    d->doubt = why;
    d->doubt_turn = w->turn;
    w->ids_ms = 0; /* ask now */
    watched_submit(w, d, reader_plan_create(READER_HALT, 0));
    if (!d->topic->has_id) watched_disprove(w, d);
}

void watched_begin_life(struct watch *w, struct watched *d)
{
    DUN_ASSERT(d->life == 0 && d->partition_count != 0);
    d->life = ++w->lives;
    d->born_ms = w->now_ms;
    d->read_count = d->partition_count;
    d->partitions = dun_calloc(d->read_count, sizeof *d->partitions);
}

void watched_end_life(struct watch *w, struct watched *d)
{
    if (d->begun && d->doubt == NULL) watched_submit(w, d, reader_plan_create(READER_HALT, 0));
    /* Another log may have fewer partitions. A peer that began it with the old number would take it
     * for replaced once more, and raise the generation for all. So the next life waits for metadata. */
    if (d->life != 0) w->metadata_ms = 0;
    dun_free(d->partitions);
    dun_free(d->starting);
    d->partitions = NULL;
    d->starting = NULL;
    d->life = d->low_ms = 0;
    d->read_count = d->reader_count = 0;
    d->doubt = NULL;
    d->begun = d->disproved = d->polled = d->unchecked = false;
}
