/* transport/kafka/produce/window.h: the memory for records that Kafka has yet to acknowledge, by
 * partition.
 * Why: librdkafka has one limit for all partitions, so one that hangs would fill it.
 * (1) A partition is stalled if it has had records, but no acknowledgement, for WINDOW_STALL_MS. It
 *     then takes records only while half of the window is free.
 * (2) A burst can come before a stall shows. So the last quarter of the window is for partitions
 *     that hold at most half as much as is still free.
 * (3) A partition with an overdue record takes no more.
 * No I/O happens here, and the caller provides the lock. */
#ifndef DUN_TRANSPORT_KAFKA_WINDOW_H
#define DUN_TRANSPORT_KAFKA_WINDOW_H

#include "base/map.h"
#include "base/prng.h"

#include <librdkafka/rdkafka.h>
#include <stdatomic.h>

enum {
    WINDOW_RECORDS_MAX = 1 << 17,
    /* This is more than a new connection needs, and less than the 5 s for which an SDK waits. */
    WINDOW_STALL_MS = 2000
};

struct window_topic {
    struct dun_map_node node;
    atomic_int partitions; /* 0 until librdkafka names their number; needs no lock */
    uint32_t sticky;       /* the partition for records without a key, until sticky_until_ms */
    uint64_t sticky_until_ms;
    /* The rest is for look.h. Sizes are bytes of a batch, and 0 if they are unknown. */
    uint32_t limit; /* a larger one is refused, until trusted_until_ms */
    uint64_t trusted_until_ms;
    /* These belong to the producer's thread, and need no lock. */
    uint32_t described; /* max.message.bytes, as a broker last told it */
    uint32_t batch_max; /* that, or a guess after a refusal */
    uint32_t tries;     /* to learn its limit; see look_fits() */
    uint64_t ask_ms;
    char name[];
};

/* A record's share of the window. The caller sets the first three members. */
struct window_slot {
    struct window_topic *topic;
    int32_t partition; /* RD_KAFKA_PARTITION_UA if it is unknown, which counts as one partition */
    uint32_t bytes;
    bool overdue;
    struct window_partition *in; /* NULL if the slot is not in the window */
    struct dun_list_node
        node; /* is linked until kafka_window_take_stalled() has passed the slot on */
};

/* Zero-initialise, and set the first three members. */
struct kafka_window {
    uint64_t size;      /* in bytes */
    uint64_t sticky_ms; /* librdkafka's sticky.partitioning.linger.ms */
    struct dun_prng prng;
    uint64_t used; /* is at least `bytes`, since a small record counts as a larger one */
    uint64_t bytes, overdue_bytes;
    /* A slow acknowledgement at slow_at_ms has raised WINDOW_STALL_MS to this, for as long. */
    uint64_t slow_stall_ms, slow_at_ms;
    struct dun_map topics;
    struct dun_map partitions; /* only those that have slots */
};

void kafka_window_deinit(struct kafka_window *w); /* It must be empty. */
/* Finds or adds a topic, which stays until kafka_window_deinit(). */
struct window_topic *kafka_window_topic(struct kafka_window *w, const char *name);
/* Chooses one of @count partitions for a record without a key, and avoids stalled ones. Inside a
 * partitioner, pass @handle to also avoid those without a leader. Elsewhere, pass NULL. */
int32_t kafka_window_pick(struct kafka_window *w, struct window_topic *t, int32_t count,
                          const rd_kafka_topic_t *handle, uint64_t now_ms);

/* Returns why @s may not be added, or RD_KAFKA_RESP_ERR_NO_ERROR. */
rd_kafka_resp_err_t kafka_window_refusal(const struct kafka_window *w, const struct window_slot *s,
                                         uint64_t now_ms);
void kafka_window_add(struct kafka_window *w, struct window_slot *s, uint64_t now_ms);
void kafka_window_set_overdue(struct kafka_window *w, struct window_slot *s);
/* Does nothing if @s is not in the window. */
void kafka_window_remove(struct kafka_window *w, struct window_slot *s);
/* Removes @s because Kafka has its record. */
void kafka_window_acknowledge(struct kafka_window *w, struct window_slot *s, uint64_t now_ms);

/* Returns true if the partition of @s is stalled. Then kafka_window_take_stalled() leaves @s out. */
bool kafka_window_take_if_stalled(const struct kafka_window *w, struct window_slot *s,
                                  uint64_t now_ms);
/* Appends the slots of stalled partitions to @out, each only once. */
void kafka_window_take_stalled(struct kafka_window *w, uint64_t now_ms, struct dun_list *out);

#endif
