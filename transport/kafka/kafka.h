/* transport/kafka/kafka.h: Kafka as a source of messages, and as their destination.
 * Why: every peer reads all partitions of its topics by itself, with the simple consumer: no group,
 * no commits, no state that peers share. Position and epoch come from Kafka, so a client can resume
 * at any peer. Kafka is asked only for a client that is behind the history.
 * (1) seq is the record's offset + 1. A channel's messages are in the order of its partition.
 * (2) epoch names one life of a partition's log (epoch.h). When the log proves to be another one,
 *     all peers change it, by one operation of the cluster.
 * (3) What cannot be delivered is counted, logged, and announced as a gap to its channel.
 * (4) A publish is acknowledged after Kafka's delivery report.
 *
 * Threads: one reads (reader.c) and is the only writer of the feeds' store; one looks after the
 * topics (watch.c); one reads old records again (refill.c); one waits for delivery reports
 * (producer.c); short-lived ones ask for offsets (offsets.c); one writes checkpoints
 * (checkpoint_file.c). The functions below are for any thread, unless they say otherwise. */
#ifndef DUN_TRANSPORT_KAFKA_KAFKA_H
#define DUN_TRANSPORT_KAFKA_KAFKA_H

#include "base/log.h"
#include "store/pattern/part.h"
#include "store/source.h"

enum {
    KAFKA_RULES_MAX = 64,
    KAFKA_TAGS_MAX = 16,
    KAFKA_SETTINGS_MAX = 64,
    KAFKA_KEY_FIELD_MAX = 128,
    KAFKA_FEED_GROUPS = 32 /* of the feeds' store; see store_group_of() */
};

enum kafka_payload {
    KAFKA_JSON,
    KAFKA_TEXT,
    KAFKA_BASE64,
    KAFKA_REGISTRY_JSON, /* this and the next two: behind the framing of a Schema Registry */
    KAFKA_REGISTRY_AVRO,
    KAFKA_REGISTRY_PROTOBUF
};
enum kafka_partitioner {
    KAFKA_MURMUR2, /* Java's default */
    KAFKA_CRC32,   /* librdkafka's default, "consistent" */
    KAFKA_FNV1A    /* Sarama's default */
};

/* How the keys of a topic are written; see key.h. */
struct kafka_key {
    enum kafka_key_kind { KAFKA_KEY_TEXT, KAFKA_KEY_JSON, KAFKA_KEY_INT32, KAFKA_KEY_INT64 } kind;
    const char *field; /* of a JSON key, as "payload.id"; NULL: the whole key */
};

/* One entry of kafka.topics, or one namespace with kafka_topic. Strings are borrowed. */
struct kafka_rule {
    const char *topic;   /* a name, or "re:" and an extended regular expression for names */
    const char *channel; /* the template that names channels; see names.h */
    const char *ns;      /* their namespace */
    bool in, out;        /* records become messages; publishes become records */
    enum kafka_payload payload;
    enum kafka_partitioner partitioner;
    struct kafka_key key;
    bool latest;          /* read from the beginning, for the newest record of every key */
    bool wildcards;       /* clients may subscribe to patterns; see parts.h */
    bool warn_private;    /* nobody has said that a '#' in a key is to make its channel private */
    bool drop_tombstones; /* else published as null, with the tag deleted=true */
    bool encode_keys;     /* a key that cannot be in a channel's name: base64url, else dropped */
    const char *tags[KAFKA_TAGS_MAX]; /* headers that become tags */
    uint32_t tag_count;
    uint32_t max_size;       /* of the data of a message; 0 = DUN_PAYLOAD_DEFAULT */
    uint64_t history_ttl_ms; /* at the start, records are read from so long ago */
};

struct kafka_setting {
    const char *name, *value; /* of librdkafka */
};

struct kafka_options {
    const char *brokers; /* "k1:9092,k2:9092" */
    struct kafka_rule rules[KAFKA_RULES_MAX];
    uint32_t rule_count;
    struct kafka_setting settings[KAFKA_SETTINGS_MAX];
    uint32_t setting_count;
    const char *token_file; /* holds an OAUTHBEARER token; NULL: none */
    const char *dir;        /* the data directory, from kafka_start() on; NULL: none */
    bool reads_later;       /* only from kafka_begin_reading() on; publishes go out in any case */
    bool ignores_ids;       /* epochs leave the topic's id out, as before librdkafka 2.3 */
    bool offline;           /* for kafka_check(): the clients contact nobody */
    bool is_quiet;          /* another client of this peer logs the state of the connection */
    uint32_t linger_ms;     /* a producer's default for linger.ms; 0: the usual one */
    uint64_t max_memory; /* bytes of fetched records that wait, and of records on their way out */
    const struct store_namespace *namespaces; /* what the feeds' store keeps; see store_config */
    uint32_t namespace_count;
    uint64_t store_memory; /* of the feeds' store */
    uint32_t first_group;  /* the feeds' groups are this one and those after it */
};

/* The answer to kafka_publish(). */
struct kafka_reply {
    uint64_t cookie;
    dun_err err; /* DUN_OK; DUN_E_OVERLOADED not sent, nor will it be; DUN_E_TIMEOUT the outcome is
                  * unknown; DUN_E_TOO_BIG, DUN_E_DENIED: refused by the broker */
    uint64_t seq, epoch;
};

/* What Kafka needs of the peer. Called from the threads of this folder. */
struct kafka_ops {
    void *ctx;
    struct store_guard guard; /* around each change of a feed's group */
    /* New messages, in order for each channel. They are in the store already. The callee takes
     * over a reference to each, but not the array. @bytes: the sum of their store_msg_cost(). */
    void (*deliver)(void *ctx, struct store_msg *const *msgs, uint32_t count, size_t bytes);
    /* Epochs have changed, or records expired unread: every subscriber compares its position. */
    void (*resync)(void *ctx);
    /* History has been read, so channels have a place that had none, or an unsure one. */
    void (*filled)(void *ctx);
    void (*replied)(void *ctx, const struct kafka_reply *r);
    /* The publish with @cookie waits for a stalled partition. This comes at most once, on any
     * thread, and may even follow the reply. May be NULL. */
    void (*stalled)(void *ctx, uint64_t cookie);
    /* The response to kafka_refill(), as log_page_of_feed() makes it. DUN_E_UNREADY means that Kafka
     * could not be read in time, so ask again. */
    void (*completed)(void *ctx, const struct log_page *page);
    /* The stream generation of a topic, which all peers agree on; 0 before the first raise. Errors:
     * DUN_E_UNREADY this peer's log is not current. */
    dun_err (*generation)(void *ctx, struct dun_slice topic, uint64_t *out);
    /* Asks the cluster to raise it, if it is still @known. Returns at once; poll generation(), and
     * ask again if it does not change within a second. */
    void (*raise)(void *ctx, struct dun_slice topic, uint64_t known);
};

struct kafka;

/* Errors: DUN_E_CONFIG; @why says which setting is wrong, and what to do. */
dun_err kafka_create(struct kafka **out, const struct kafka_options *o, const struct kafka_ops *ops,
                     const struct dun_log *log, char *why, size_t why_size) DUN_MUST_USE;
/* Finds what kafka_create() would refuse, and logins that cannot work, without a connection.
 * Errors: as kafka_create(). */
dun_err kafka_check(const struct kafka_options *o, char *why, size_t why_size) DUN_MUST_USE;
/* Replaces kafka_ops.ctx. Call it before any other thread uses @k. */
void kafka_attach(struct kafka *k, void *ctx);
void kafka_start(struct kafka *k);
/* With reads_later: call it once, before kafka_stop(). Reading begins when kafka_start() has been called
 * too. If it fails, the log and the status say why. */
void kafka_begin_reading(void *kafka);
/* Ends the threads. Publishes in flight are answered: their outcome is unknown. Blocks for at most
 * 1.5 s, or for one response of a broker that is slow. */
void kafka_stop(struct kafka *k);
void kafka_destroy(struct kafka *k); /* not started, or stopped */

/* The log of the feeds. Its reader functions need the caller's read lock of the group. */
const struct store *kafka_store(const struct kafka *k);

/* The functions with a void *kafka take a struct kafka, and fit into struct hub_feeds. */

/* false: no rule of this configuration makes such a channel. @epoch: of the channel's last message
 * in the store, or 0. If it is the present one of a partition of the topic, the answer is about
 * this partition, else about the one that the partitioner gives. Call it under the lock of the
 * channel's group: then no message of the channel is between the store and the position. */
bool kafka_find(void *kafka, struct dun_slice channel, uint64_t epoch, struct feed_state *out);
/* A client has subscribed to @channel; see advice.h. @force_recovery: of its namespace. */
void kafka_subscribed(void *kafka, struct dun_slice channel, bool force_recovery);
/* For patterns; see struct hub_feeds. */
dun_err kafka_layout(void *kafka, struct dun_slice pattern, struct part_layout *out);
void kafka_open(void *kafka, struct dun_slice name);
void kafka_close(void *kafka, struct dun_slice name);
/* Has the partitions of all topics looked up soon; twice a second at most. Returns a rising number.
 * A place's `confirmed` reaches it once Kafka has answered, and the epoch is up to date. */
uint64_t kafka_confirm(void *kafka);

enum {
    KAFKA_REFILLS_MAX = 1 << 16, /* that wait */
    KAFKA_REFILL_MS = 3500       /* clients wait for the answer for 5 s */
};
/* One step of a backfill: messages of @channel with after < seq <= last, from the oldest on. */
struct kafka_refill {
    uint64_t cookie;
    struct dun_slice channel;
    uint64_t epoch, after, last;
    size_t bytes_max; /* the step ends with the message that exceeds this */
};
/* Reads old messages from Kafka once more, for a client that the feeds' store has left behind.
 * Errors, without an answer then: DUN_E_FULL too many wait; DUN_E_STALE the epoch is another one;
 * DUN_E_UNKNOWN no such channel. */
dun_err kafka_refill(struct kafka *k, const struct kafka_refill *q) DUN_MUST_USE;
/* Frees the place of the step with @cookie. It gets no answer, unless that is under way. */
void kafka_cancel_refill(void *kafka, uint64_t cookie);

/* Sends a record to the topic of @channel's namespace. All is copied.
 * @key   idempotency key of the publish; empty: none
 * @user  of the client that publishes, empty if it is anonymous; NULL: the server API publishes
 * @data  valid JSON, and so is @tags, if it is not empty
 * Errors, without an answer then: DUN_E_OVERLOADED; DUN_E_UNKNOWN no rule sends this channel
 * anywhere, or Kafka has no such topic; DUN_E_DENIED Kafka refuses all records of this topic;
 * DUN_E_MALFORMED @data does not fit the payload of the rule. */
dun_err kafka_publish(struct kafka *k, uint64_t cookie, struct dun_slice channel,
                      struct dun_slice key, struct dun_slice data, struct dun_slice tags,
                      const struct dun_slice *user) DUN_MUST_USE;
/* Returns the bytes that publishes may take while they wait for Kafka. */
uint64_t kafka_publish_room(const struct kafka *k);

/* ---- status ---- */

/* name, text. Why a record was dropped. */
#define KAFKA_DROP_MAP(X)                    \
    X(KAFKA_DROP_NO_JSON, "no_json")         \
    X(KAFKA_DROP_NO_TEXT, "no_text")         \
    X(KAFKA_DROP_NO_SCHEMA, "no_schema")     \
    X(KAFKA_DROP_TOO_BIG, "too_big")         \
    X(KAFKA_DROP_BAD_KEY, "bad_key")         \
    X(KAFKA_DROP_BAD_CHANNEL, "bad_channel") \
    X(KAFKA_DROP_REPEATED, "repeated")       \
    X(KAFKA_DROP_TOMBSTONE, "tombstone")

enum kafka_drop {
#define X(name, text) name,
    KAFKA_DROP_MAP(X)
#undef X
        KAFKA_DROPS
};

const char *kafka_drop_text(enum kafka_drop drop);

/* name, text. Why a partition is not being read. */
#define KAFKA_UNREAD_MAP(X)                    \
    X(KAFKA_UNREAD_MISSING, "missing")         \
    X(KAFKA_UNREAD_NO_EPOCH, "no_epoch")       \
    X(KAFKA_UNREAD_NO_LEADER, "no_leader")     \
    X(KAFKA_UNREAD_NO_OFFSETS, "no_offsets")   \
    X(KAFKA_UNREAD_UNREACHABLE, "unreachable") \
    X(KAFKA_UNREAD_REFUSED, "refused")

enum kafka_unread {
#define X(name, text) name,
    KAFKA_UNREAD_MAP(X)
#undef X
        KAFKA_UNREADS
};

enum { KAFKA_WHY_MAX = 200 };

struct kafka_topic_status {
    char name[250];
    uint32_t partitions;
    uint64_t generation;
    uint64_t records, bytes; /* read so far */
    uint64_t lag;            /* records that the broker has and this peer has not read */
    uint64_t covered;        /* records between from and position, of all partitions */
    uint64_t position;       /* sum over the partitions */
    uint64_t dropped[KAFKA_DROPS];
    uint64_t epoch_changes;
    bool has_id;   /* the topic's id is part of its epochs */
    bool filled;   /* all partitions have reached the end that they had at the start */
    bool in_doubt; /* its log may have been replaced a moment ago, and has no new epoch yet */
    uint32_t unread[KAFKA_UNREADS]; /* partitions; a missing topic counts as one */
    uint64_t silent_subscriptions, unrecoverable_subscriptions; /* see advice.h */
    char why[KAFKA_WHY_MAX]; /* why some partition is not being read; empty: all are */
};

enum { KAFKA_TOPICS_MAX = 256 };

struct kafka_status {
    uint32_t brokers_up, brokers;
    uint64_t requests, reconnects, throttled_ms, round_trip_us;
    uint64_t out_queue, out_bytes; /* records on their way to Kafka */
    uint64_t out_sent, out_failed, out_unknown;
    struct store_stats store;       /* the feeds' */
    uint64_t store_max;             /* bytes */
    uint64_t refills, refills_over; /* steps of backfills; those that were put off */
    char why[512];                  /* what is wrong now, and what to do; empty: nothing */
    uint32_t partitions_read;       /* in topics that have no problem */
    uint32_t topics_failing;        /* one more than all, if no broker is reached */
    uint32_t topics_in_doubt;       /* failing topics that have in_doubt set */
    bool topics_known;              /* false: Kafka has yet to say which there are */
    uint32_t topics_ignored;        /* patterns match them, but KAFKA_TOPICS_MAX are being read */
    uint32_t patterns_unmatched;
    uint32_t topic_count;
    struct kafka_topic_status topics[KAFKA_TOPICS_MAX];
};

/* A copy of what the threads counted, at most a second old. */
void kafka_status(struct kafka *k, struct kafka_status *out);
/* The same for the namespaces of the store. There are none while this peer does not read Kafka. */
void kafka_usage(struct kafka *k, struct store_usage *out);

#endif
