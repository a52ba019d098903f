/* tests/kafka/peer.h: what transport/kafka needs of a peer, and a list of what it delivered. */
#ifndef DUN_TESTS_KAFKA_PEER_H
#define DUN_TESTS_KAFKA_PEER_H

#include "base/clock.h"
#include "broker.h"
#include "transport/kafka/kafka.h"

#include <pthread.h>
#include <time.h>
#include <unistd.h>

enum { PEER_WAIT_MS = 60000, PEER_GROUPS = 64, PEER_GOT_MAX = 1 << 20 };

struct got {
    uint64_t seq, prev_seq, epoch;
    int number, key; /* record @number of key "k@key" */
    bool hole;
    char channel[48];
};

struct peer {
    struct kafka *kafka;
    struct kafka_options options;
    struct store_namespace namespaces[2];
    pthread_mutex_t groups[DUN_GROUPS_MAX]; /* the guard of the store */

    pthread_mutex_t lock; /* guards the rest */
    struct got *got;
    uint32_t count, resyncs, raises;
    uint32_t turns; /* of the watch, times its topics: the calls of generation() */
    uint32_t count_at_resync;
    uint64_t generation;
    bool unready, blocked; /* generation() fails; deliver() waits */
    bool outvoted;         /* raise() has no effect */
    bool forgets;          /* what is delivered is not looked at */
    struct kafka_reply reply;
    dun_err refilled;
    uint64_t reached;
    uint32_t replies, refills, refill_count;
    struct dun_log log;
    char events[4096]; /* names of what was logged */
    struct got refill[10000];
};

static inline void peer_guard_begin(void *ctx, uint32_t group)
{
    struct peer *p = ctx;
    pthread_mutex_lock(&p->groups[group]);
}

static inline void peer_guard_end(void *ctx, uint32_t group)
{
    struct peer *p = ctx;
    pthread_mutex_unlock(&p->groups[group]);
}

static inline struct got got_of(const struct store_msg *m)
{
    struct got g = {.seq = m->seq, .prev_seq = m->prev_seq, .epoch = m->epoch, .key = -1};
    g.hole = m->data.len == 0;
    snprintf(g.channel, sizeof g.channel, "%s", m->channel);
    const char *key = strrchr(m->channel, '/');
    if (key != NULL && key[1] == 'k') g.key = atoi(key + 2);
    char text[16] = "";
    if (m->data.len < sizeof text) memcpy(text, m->data.data, m->data.len);
    g.number = atoi(text);
    return g;
}

static inline void peer_deliver(void *ctx, struct store_msg *const *msgs, uint32_t count,
                                size_t bytes)
{
    struct peer *p = ctx;
    pthread_mutex_lock(&p->lock);
    while (p->blocked) {
        pthread_mutex_unlock(&p->lock);
        usleep(10000);
        pthread_mutex_lock(&p->lock);
    }
    for (uint32_t i = 0; i < count && !p->forgets && p->count < PEER_GOT_MAX; i++)
        p->got[p->count++] = got_of(msgs[i]);
    pthread_mutex_unlock(&p->lock);
    for (uint32_t i = 0; i < count; i++) {
        bytes -= store_msg_cost(msgs[i]);
        store_msg_unref(msgs[i]);
    }
    assert_int_equal(bytes, 0);
}

static inline void peer_resync(void *ctx)
{
    struct peer *p = ctx;
    pthread_mutex_lock(&p->lock);
    p->resyncs++;
    p->count_at_resync = p->count;
    pthread_mutex_unlock(&p->lock);
}

static inline void peer_filled(void *ctx)
{
    (void)ctx;
}

static inline void peer_replied(void *ctx, const struct kafka_reply *r)
{
    struct peer *p = ctx;
    pthread_mutex_lock(&p->lock);
    p->reply = *r;
    p->replies++;
    pthread_mutex_unlock(&p->lock);
}

static inline void peer_completed(void *ctx, const struct log_page *page)
{
    struct peer *p = ctx;
    pthread_mutex_lock(&p->lock);
    p->refilled = page->position.first_seq != 0 ? DUN_E_GONE : page->err;
    p->reached = page->position.seq;
    p->refill_count = page->count;
    for (uint32_t i = 0; i < page->count; i++)
        p->refill[i] = got_of(page->msgs[i]);
    p->refills++;
    pthread_mutex_unlock(&p->lock);
}

static inline dun_err peer_generation(void *ctx, struct dun_slice topic, uint64_t *out)
{
    struct peer *p = ctx;
    (void)topic;
    pthread_mutex_lock(&p->lock);
    bool unready = p->unready;
    p->turns++;
    *out = p->generation;
    pthread_mutex_unlock(&p->lock);
    return unready ? DUN_E_UNREADY : DUN_OK;
}

static inline void peer_raise(void *ctx, struct dun_slice topic, uint64_t known)
{
    struct peer *p = ctx;
    (void)topic;
    pthread_mutex_lock(&p->lock);
    p->raises++;
    if (p->generation == known && !p->outvoted) p->generation++;
    pthread_mutex_unlock(&p->lock);
}

static inline void peer_log(void *ctx, enum dun_log_level level, const char *line)
{
    struct peer *p = ctx;
    dun_log_stderr.write(dun_log_stderr.ctx, level, line);
    pthread_mutex_lock(&p->lock);
    size_t len = strlen(p->events), name = strcspn(line, " ");
    if (len + name + 2 < sizeof p->events) {
        memcpy(p->events + len, line, name);
        memcpy(p->events + len + name, " ", 2);
    }
    pthread_mutex_unlock(&p->lock);
}

/* Set the options, then peer_start(). */
static inline struct peer *peer_create(const struct broker *b, const char *topic)
{
    struct peer *p = calloc(1, sizeof *p);
    assert_non_null(p);
    p->got = calloc(PEER_GOT_MAX, sizeof *p->got);
    assert_non_null(p->got);
    pthread_mutex_init(&p->lock, NULL);
    for (uint32_t i = 0; i < DUN_GROUPS_MAX; i++)
        pthread_mutex_init(&p->groups[i], NULL);
    /* What the configuration makes of kafka.topics. */
    p->namespaces[1] = (struct store_namespace){
        .name = STORE_NAMESPACE_SLASH, .history_size = 100, .history_ttl_ms = 3600 * 1000};
    p->options = (struct kafka_options){.brokers = b->addresses,
                                        .rule_count = 1,
                                        .max_memory = 64 << 20,
                                        .store_memory = 64 << 20,
                                        .namespace_count = 2,
                                        .first_group = PEER_GROUPS};
    p->options.rules[0] = (struct kafka_rule){.topic = topic,
                                              .channel = "/{topic}/{key}",
                                              .ns = STORE_NAMESPACE_SLASH,
                                              .in = true,
                                              .history_ttl_ms = 3600 * 1000};
    return p;
}

static inline void peer_start(struct peer *p)
{
    char why[256] = "";
    const struct kafka_ops ops = {.ctx = p,
                                  .guard = {peer_guard_begin, peer_guard_end, p},
                                  .deliver = peer_deliver,
                                  .resync = peer_resync,
                                  .filled = peer_filled,
                                  .replied = peer_replied,
                                  .completed = peer_completed,
                                  .generation = peer_generation,
                                  .raise = peer_raise};
    p->options.namespaces = p->namespaces;
    p->log = (struct dun_log){.write = peer_log, .ctx = p, .level_min = DUN_LOG_INFO};
    if (kafka_create(&p->kafka, &p->options, &ops, &p->log, why, sizeof why) != DUN_OK)
        fail_msg("%s", why);
    kafka_start(p->kafka);
}

static inline void peer_end(struct peer *p)
{
    kafka_stop(p->kafka);
    kafka_destroy(p->kafka);
    free(p->got);
    free(p);
}

/* Evaluates @condition under the lock until it holds. */
#define PEER_WAIT(p, condition)                                               \
    do {                                                                      \
        uint64_t until_ms = dun_clock_mono_ms() + PEER_WAIT_MS;               \
        bool holds = false;                                                   \
        while (!holds) {                                                      \
            pthread_mutex_lock(&(p)->lock);                                   \
            holds = (condition);                                              \
            pthread_mutex_unlock(&(p)->lock);                                 \
            if (!holds && dun_clock_mono_ms() > until_ms)                     \
                fail_msg("not in %d s: %s", PEER_WAIT_MS / 1000, #condition); \
            if (!holds) usleep(10000);                                        \
        }                                                                     \
    } while (0)

static inline struct store_position peer_position(struct peer *p, const char *channel)
{
    struct dun_slice name = dun_slice_str(channel);
    uint32_t group = PEER_GROUPS + store_group_of(name, KAFKA_FEED_GROUPS);
    peer_guard_begin(p, group);
    struct store_position pos = store_position(kafka_store(p->kafka), group, name);
    peer_guard_end(p, group);
    return pos;
}

static inline struct feed_state peer_place(struct peer *p, const char *channel)
{
    struct feed_state place;
    assert_true(kafka_find(p->kafka, dun_slice_str(channel), 0, &place));
    return place;
}

static inline const char *peer_why(struct peer *p, char out[512])
{
    struct kafka_status *s = calloc(1, sizeof *s);
    assert_non_null(s);
    kafka_status(p->kafka, s);
    snprintf(out, 512, "%s", s->why);
    free(s);
    return out;
}

static inline struct kafka_topic_status peer_topic(struct peer *p)
{
    struct kafka_status *s = calloc(1, sizeof *s);
    assert_non_null(s);
    kafka_status(p->kafka, s);
    struct kafka_topic_status t = s->topics[0];
    free(s);
    return t;
}

#endif
