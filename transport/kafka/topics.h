/* transport/kafka/topics.h: the topics that are being read, and how far.
 * Why: workers ask where a channel is in its source, for each subscribe, and must not wait for
 * Kafka. So all that they need lies here, under a lock that nobody holds for long.
 * (1) A topic that is removed leaves the list, but its struct stays until the end and is used again
 *     if the name comes back. So a pointer to one stays valid, also in librdkafka.
 * (2) The first rule that matches a topic's name is the only one that reads it.
 * (3) The reader alone changes how far a topic was read, so it may look without the lock. */
#ifndef DUN_TRANSPORT_KAFKA_TOPICS_H
#define DUN_TRANSPORT_KAFKA_TOPICS_H

#include "base/list.h"
#include "base/log.h"
#include "base/map.h"
#include "transport/kafka/advice.h"
#include "transport/kafka/cover.h"
#include "transport/kafka/mark.h"
#include "transport/kafka/names.h"

#include <pthread.h>
#include <regex.h>

enum { TOPICS_NONE = UINT32_MAX };
enum { TOPICS_STALL_MS = 5000 }; /* see topics_end_filling() */

/* Why a partition is no longer being read. */
enum partition_fault {
    PARTITION_OK,
    PARTITION_OUT_OF_RANGE, /* Kafka has no record at our position */
    PARTITION_TRUNCATED,    /* Kafka says that its log lost records that we have read */
    PARTITION_FAILED        /* anything else; reading is tried again */
};

struct partition {
    struct topic *topic;
    uint64_t epoch, past_epoch; /* the second: of its last plan; 0: this is the first */
    struct cover cover;
    bool waits; /* for its offsets: the cover is not known, and nothing is read */
    enum partition_fault fault;
    bool fails;             /* nothing good has come since its last fault */
    struct mark mark;       /* of the last record that was read */
    struct mark first_mark; /* the first of these, in this epoch */
    int64_t low;            /* where the log began when it was last looked at */
    /* The reader's own. */
    struct dun_slist_node moved; /* in the list of those that the present batch has moved */
    uint64_t reached;            /* by the present batch; 0: it is not in that list */
    uint64_t backlog_end;        /* for the cover, by the present batch */
    uint64_t read_to;            /* the next offset; below cover.from while only keys are read */
    rd_kafka_message_t *last;    /* record of the present batch; NULL: none */
    struct mark last_mark;
};

struct topic {
    struct dun_map_node node;
    char name[NAMES_TOPIC_MAX + 1];
    size_t name_len;
    uint32_t rule;

    /* Guarded by the lock of struct topics. */
    struct partition *partitions;
    uint32_t partition_count; /* 0: not being read yet */
    uint64_t generation;
    uint64_t plan; /* number of the last one that the reader has followed */
    bool read; /* false: the log has proved to be another one, and is not read until peers agree */
    uint64_t confirmed; /* see kafka_confirm() */
    bool unsure;        /* see topics_begin_filling() */
    /* Of channels in which partitions mix. */
    uint64_t mixed_epoch, mixed_seq;
    uint64_t records, bytes, dropped[KAFKA_DROPS], epoch_changes, lag;
    bool removed;
    char fault[160]; /* the last one of a partition, as librdkafka has it */
    /* Likewise, and written by health.c. */
    bool starting; /* the reader has yet to get the first plan of its present life */
    bool in_doubt; /* see struct kafka_topic_status */
    uint32_t unread[KAFKA_UNREADS];
    char why[KAFKA_WHY_MAX];

    struct advice advice;

    atomic_bool has_id; /* Kafka says when the topic is another one; watch.c sets it */
    /* Only for the thread of watch.c. */
    uint64_t planned; /* number of the last plan */
    /* The reader's own. */
    uint64_t mixed_next, batch_records, batch_bytes;
    struct dun_list_node in_filling; /* while `unsure` */
    uint64_t filled_ms; /* when some of its history was last read, by the monotonic clock */
    bool reads_history; /* with `latest`: some partition's is unread, or was a moment ago */
    struct dun_log_throttle drop_log;
    bool was_read;      /* in some epoch, so it may have subscribers */
    uint32_t misplaced; /* records in another partition than the partitioner gives */
};

struct topics_rule {
    const struct kafka_rule *options;
    struct names names;
    bool by_key; /* all records of a channel have the same key, or none has one */
    bool has_pattern;
    regex_t pattern;
};

struct topics {
    struct topics_rule rules[KAFKA_RULES_MAX];
    uint32_t rule_count;
    pthread_rwlock_t lock;
    struct topic *list[KAFKA_TOPICS_MAX];
    uint32_t count;
    struct dun_map names;        /* the same topics, and those that were removed */
    bool known;                  /* Kafka has said which there are */
    uint32_t ignored, unmatched; /* see struct kafka_status */
    _Atomic uint64_t questions;  /* calls of kafka_confirm() */
    struct dun_list filling;     /* the topics that are `unsure`; the reader's own */
    /* The open parts of patterns, by their partitions; see parts.h. */
    struct part_set parts[PARTS_MAX];
    pthread_mutex_t parts_lock;
    const struct store *store; /* the feeds', whose key the sets hash with */
};

/* @o must live as long. Errors: DUN_E_CONFIG; @why says what is wrong, and what to do. */
dun_err topics_init(struct topics *t, const struct kafka_options *o, char *why,
                    size_t why_size) DUN_MUST_USE;
void topics_deinit(struct topics *t);

/* The rule that reads a topic; TOPICS_NONE: no rule does. */
uint32_t topics_match(const struct topics *t, const char *name);
/* The topic, which is added if it is new. NULL: the table is full. One thread only. */
struct topic *topics_add(struct topics *t, const char *name, uint32_t rule);
/* Frees its place in the list. The same thread only. */
void topics_remove(struct topics *t, struct topic *topic);

/* These two need the lock. */
struct topic *topics_get(const struct topics *t, struct dun_slice name); /* or NULL */
bool topics_has_unread_history(const struct topic *topic);

/* The topic that has all channels which @pattern can match. It borrows from @pattern or from the
 * configuration. Errors: as hub_feeds.layout. */
dun_err topics_of_pattern(const struct topics *t, struct dun_slice pattern,
                          struct dun_slice *topic) DUN_MUST_USE;

/* Copies what the lock guards of a partition. false: the topic has no such partition now, or is not
 * being read. */
bool topics_look(struct topics *t, const struct topic *topic, uint32_t partition,
                 struct partition *out);

/* Does a partition of @topic, a struct topic, have @epoch now? Only for the reader, which alone
 * changes that and so needs no lock. */
bool topics_has_epoch(const void *topic, uint64_t epoch);

/* The reader begins to read @topic; under the lock. Until the history of all partitions is read, a
 * key's newest record may be in any of them, so the topic is `unsure` if it has several. */
void topics_begin_filling(struct topics *t, struct topic *topic, uint64_t now_ms);
/* Ends that for the topics whose history is read, or has not advanced for TOPICS_STALL_MS: a
 * partition that is out of reach must not hold up the others for good. Only for the reader.
 * true: there was such a topic. */
bool topics_end_filling(struct topics *t, uint64_t now_ms);

/* Brings topic.reads_history up to date. Only for the reader. true: it is set for some topic. */
bool topics_follow_histories(struct topics *t);

/* See kafka_find(). */
bool topics_find(struct topics *t, struct dun_slice channel, uint64_t epoch,
                 struct feed_state *out);

/* See kafka_subscribed(). */
void topics_subscribed(struct topics *t, struct dun_slice channel, bool force_recovery);

/* The partition in which topics_find() looks for a channel that has had no message. Only for the
 * reader. */
uint32_t topics_guess(const struct topics *t, const struct topic *topic, struct dun_slice channel);

struct topics_source {
    struct topic *topic;
    uint32_t partition;
};
/* The partition of @channel with this epoch. Errors: DUN_E_UNKNOWN no rule makes such a channel, or
 * partitions mix in it; DUN_E_STALE it has another epoch. */
dun_err topics_source(struct topics *t, struct dun_slice channel, uint64_t epoch,
                      struct topics_source *out) DUN_MUST_USE;

/* Where a publish into @channel goes. *out borrows from @room, @channel and the configuration.
 * TOPICS_NONE: nowhere; else it is the rule that says so. */
uint32_t topics_target(struct topics *t, struct dun_slice channel, uint8_t room[DUN_CHANNEL_MAX],
                       struct names_source *out);

/* Returns the epoch of a partition that is being read, or else 0. @topics is a struct topics. */
uint64_t topics_epoch(void *topics, const char *topic, int32_t partition);

/* The seq up to which such a partition has been read; else 0. */
uint64_t topics_position(void *topics, const char *topic, int32_t partition);

void topics_status(struct topics *t, struct kafka_status *out);

#endif
