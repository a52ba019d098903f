/* transport/kafka/consume/nudge.c: see the header. */
#include "transport/kafka/consume/nudge.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "base/thread.h"

#include <pthread.h>

enum { NUDGE_WAIT_MS = 500 };

struct nudge {
    rd_kafka_t *rk;
    uint64_t bytes_max, bytes; /* the second: read since the last nudge; the reader's own */
    pthread_t thread;
    pthread_mutex_t lock; /* guards the rest */
    pthread_cond_t wake;
    bool ends, due;
    rd_kafka_topic_partition_list_t *partitions;
};

static void *run(void *arg)
{
    struct nudge *n = arg;
    pthread_mutex_lock(&n->lock);
    while (!n->ends) {
        if (!n->due || n->partitions->cnt == 0) {
            pthread_cond_wait(&n->wake, &n->lock);
            continue;
        }
        n->due = false;
        rd_kafka_topic_partition_list_t *list = rd_kafka_topic_partition_list_copy(n->partitions);
        pthread_mutex_unlock(&n->lock);
        for (int i = 0; i < list->cnt; i++)
            list->elems[i].offset = RD_KAFKA_OFFSET_END;
        rd_kafka_offsets_for_times(n->rk, list, NUDGE_WAIT_MS); /* nobody needs the answer */
        rd_kafka_topic_partition_list_destroy(list);
        pthread_mutex_lock(&n->lock);
    }
    pthread_mutex_unlock(&n->lock);
    return NULL;
}

struct nudge *nudge_create(rd_kafka_t *rk, uint64_t bytes)
{
    struct nudge *n = dun_calloc(1, sizeof *n);
    n->rk = rk;
    n->bytes_max = bytes;
    n->partitions = rd_kafka_topic_partition_list_new(0);
    int no = pthread_mutex_init(&n->lock, NULL);
    if (no == 0) no = pthread_cond_init(&n->wake, NULL);
    DUN_ASSERT(no == 0);
    dun_thread_require(pthread_create(&n->thread, NULL, run, n), "Kafka fetch wake-ups");
    return n;
}

void nudge_destroy(struct nudge *n)
{
    if (n == NULL) return;
    pthread_mutex_lock(&n->lock);
    n->ends = true;
    pthread_cond_signal(&n->wake);
    pthread_mutex_unlock(&n->lock);
    pthread_join(n->thread, NULL);
    rd_kafka_topic_partition_list_destroy(n->partitions);
    pthread_cond_destroy(&n->wake);
    pthread_mutex_destroy(&n->lock);
    dun_free(n);
}

void nudge_set(struct nudge *n, const rd_kafka_topic_partition_list_t *partitions)
{
    rd_kafka_topic_partition_list_t *copy = rd_kafka_topic_partition_list_copy(partitions);
    pthread_mutex_lock(&n->lock);
    rd_kafka_topic_partition_list_t *old = n->partitions;
    n->partitions = copy;
    pthread_mutex_unlock(&n->lock);
    rd_kafka_topic_partition_list_destroy(old);
}

void nudge_read(struct nudge *n, uint64_t bytes)
{
    n->bytes += bytes;
    if (n->bytes < n->bytes_max) return;
    n->bytes = 0;
    pthread_mutex_lock(&n->lock);
    n->due = true;
    pthread_cond_signal(&n->wake);
    pthread_mutex_unlock(&n->lock);
}
