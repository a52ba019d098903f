/* transport/kafka/consume/watched.h: the state of the thread of watch.c, which only that thread and
 * the files that it calls may touch.
 * A topic's way: named by a rule or found by a pattern -> Kafka has it -> its generation is known
 * -> a life begins, in which each partition starts once its offsets are known. Another number of
 * partitions, id or generation ends that life, and begins the next. */
#ifndef DUN_TRANSPORT_KAFKA_WATCHED_H
#define DUN_TRANSPORT_KAFKA_WATCHED_H

#include "transport/kafka/consume/checkpoint.h"
#include "transport/kafka/consume/ids.h"
#include "transport/kafka/consume/offsets.h"
#include "transport/kafka/consume/watch.h"

/* See probe.h. */
struct probe_marks {
    struct mark known;  /* the next comparison is with this record; it is of the log that we know */
    struct mark before; /* the one that was compared last */
    int64_t odd[2];     /* offsets by time that made the log seem another one, */
    bool odd_explained; /* though it proved to be the same */
};

/* In one life of its topic. */
struct watched_partition {
    bool started; /* it is in a plan for the reader */
    bool asked;   /* for its offsets, and the answer is outstanding */
    rd_kafka_resp_err_t offsets_err;
    uint64_t retry_ms;
    uint64_t short_ms; /* since when it seems to end too early; 0: it does not */
    uint32_t failures; /* in a row, and the last one: */
    uint64_t failed_ms;
    int32_t stalled_broker; /* which did not respond in so many statistics in a row, up to this: */
    uint32_t stalled_count;
    uint64_t stalled_round;
    struct probe_marks probe;
    struct checkpoint unchecked; /* see recheck.h */
    uint64_t recheck_ms;         /* its next record is not read before */
};

struct watched {
    struct topic *topic;
    rd_kafka_topic_t *handle, *known; /* of the client that reads, and of the one that asks */

    /* What the metadata says. */
    uint32_t partition_count; /* 0: there is no such topic */
    int32_t *leaders;         /* of these partitions; negative: none */
    uint32_t leader_count;
    bool listed;                 /* in the present response */
    bool missing;                /* Kafka has said that it has no such topic for us, */
    rd_kafka_resp_err_t refusal; /* with this error */
    uint64_t found_ms;           /* when it appeared, or came back */
    uint64_t deleted_ms;         /* since when a pattern's topic is unknown; 0: it is not */
    uint64_t fewer_ms;           /* since when it seems to have fewer partitions; likewise */
    uint32_t reader_count;       /* partitions that the reader's client knows */
    uint32_t past_count;         /* partitions in the last life that began */
    bool id_told;                /* Kafka has said what id the topic has, or that it has none */
    uint8_t id[IDS_SIZE];

    /* The present life. */
    uint64_t life;       /* unique among all topics; 0: there is none */
    uint32_t read_count; /* of `partitions`; 0 without a life */
    struct watched_partition *partitions;
    uint64_t generation, born_ms;
    bool no_majority;             /* so the generation is not known */
    bool begun;                   /* the reader has been sent the first plan of this life */
    struct reader_plan *starting; /* collects partitions that can start; NULL: none */
    uint64_t starting_ms;
    uint64_t low_ms; /* since when a partition seems to begin too early; 0: none does */
    bool polled;     /* probe.c waits for offsets of it */
    bool unchecked;  /* some partition may have such a checkpoint */

    /* The log is not the one that was read. First its id is asked for: another one is known to all
     * peers by itself. Else they agree on the next generation. */
    const char *doubt;   /* why; NULL: none */
    uint64_t doubt_turn; /* only a later question for the id counts */
    bool disproved;
    uint64_t raised_ms;
    uint64_t checking_ms; /* since when there are signs that the log was replaced; 0: none */

    uint64_t unread_ms; /* since when some partition is not being read; 0: all are */
    bool unread_logged, missing_logged;
    struct dun_log_throttle unread_log, failed_log;
};

struct watch {
    struct kafka_client *asking, *reading;
    struct fetch *fetch; /* of `reading` */
    struct topics *topics;
    struct reader *reader;
    const struct kafka_ops *ops;
    const struct dun_log *log;
    pthread_t thread;
    atomic_bool ends;

    struct watched watched[KAFKA_TOPICS_MAX];
    uint32_t count;
    char *cluster;   /* Kafka's id of the cluster; NULL: not known yet */
    struct ids *ids; /* NULL: this librdkafka cannot ask for them */
    struct offsets *offsets;
    struct probe *probe;
    bool id_changed; /* since `asking` was made */
    bool probe_all;  /* every topic is to be compared at once */
    uint64_t turn, lives, now_ms, turn_ms, metadata_ms, lag_ms, tell_ms;
    uint64_t answered;                      /* topics->questions before the last metadata */
    uint64_t ids_ms, ids_turn;              /* of the last question */
    bool leaders_only;                      /* see follower.h */
    uint64_t follower_ms, dead_follower_ms; /* nothing changes before; since when there is one */
    bool unmatched[KAFKA_RULES_MAX]; /* the log has said that this pattern matches no topic */
    uint64_t throttled_ms;           /* since when a quota holds up the reader; 0: none does */
    struct dun_log_throttle ignored_log, quota_log;
    struct checkpoints checkpoints;
    struct checkpoint_file *checkpoint_file; /* NULL: there is no data directory */
    uint64_t saved_ms;
};

/* NULL: there is none. */
struct watched *watched_by_name(struct watch *w, struct dun_slice name);
struct watched *watched_by_life(struct watch *w, uint64_t life);

/* Has a condition, which is @true_now or not, held for @ms? *since_ms is its state. */
bool watched_lasts(const struct watch *w, uint64_t *since_ms, bool true_now, uint64_t ms);

/* Hands @plan, which is about @d, to the reader. */
void watched_submit(struct watch *w, struct watched *d, struct reader_plan *plan);
/* Has the reader followed all plans of the present life? */
bool watched_is_current(struct watch *w, const struct watched *d);

/* Of the present life. */
uint64_t watched_epoch(const struct watch *w, const struct watched *d, uint32_t partition);
/* Negative: it has none. */
int32_t watched_leader(const struct watched *d, uint32_t partition);
/* Does the broker from which the reader fetches the partition not respond? */
bool watched_is_stalled(const struct watch *w, const struct watched_partition *p);

/* The log cannot be the one that was read. Nothing more of it is delivered under the old epoch.
 * @why is a constant text. */
void watched_doubt(struct watch *w, struct watched *d, const char *why);
/* No id tells the two logs apart, so the peers have to agree on the next generation. */
void watched_disprove(struct watch *w, struct watched *d);

void watched_begin_life(struct watch *w, struct watched *d);
/* Halts the reader, which would deliver another log under the old epoch until the next life has
 * begun. That may take long, as it needs a majority. */
void watched_end_life(struct watch *w, struct watched *d);

#endif
