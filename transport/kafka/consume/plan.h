/* transport/kafka/consume/plan.h: the commands by which watch.c has the reader start and stop
 * partitions.
 * Why commands: only the reader's thread may change how far a topic was read, so it carries them
 * out between two batches. */
#ifndef DUN_TRANSPORT_KAFKA_PLAN_H
#define DUN_TRANSPORT_KAFKA_PLAN_H

#include "transport/kafka/topics.h"

struct reader_start {
    uint64_t epoch;
    bool known;         /* the offsets below; else the partition does not start yet */
    uint64_t from, end; /* see struct cover */
    uint64_t first;     /* reading begins here; records before `from` are not delivered */
};

enum reader_action {
    READER_BEGIN,  /* read the topic anew, by `generation` and `starts` */
    READER_START,  /* start more partitions of it, by `starts` */
    READER_HALT,   /* stop reading it */
    READER_RESUME, /* one partition goes on where it was, or at `low` if that is later */
    READER_FORGET  /* it was deleted: free its partitions, and destroy `handle` */
};

struct reader_plan {
    struct dun_slist_node node;
    struct topic *topic;
    rd_kafka_topic_t *handle; /* of the reader's client; its opaque is @topic */
    enum reader_action what;
    uint64_t number; /* of the topic's plans; appears as topic->plan once this one is followed */
    uint64_t generation;
    uint64_t low;             /* RESUME: the records before it were deleted */
    uint32_t partition;       /* RESUME */
    uint32_t partition_count; /* of `starts` */
    struct reader_start starts[];
};

struct reader_plan *reader_plan_create(enum reader_action what, uint32_t partition_count);

struct plan_context {
    struct topics *topics;
    const struct kafka_ops *ops;
    rd_kafka_queue_t *queue; /* where the records are to arrive */
};

/* These are for the reader's thread, or for any while that one is stopped. */
void plan_follow(const struct plan_context *c, const struct reader_plan *plan);
/* Ends the fetches for @t, and keeps its positions. */
void plan_stop_topic(struct topic *t, rd_kafka_topic_t *handle);
/* Fetches again from these positions, perhaps with the handle of another client. */
void plan_continue_topic(const struct plan_context *c, struct topic *t, rd_kafka_topic_t *handle);

#endif
