/* tests/unit/transport/kafka/produce/producer_fixture.h: a producer, and what it answers.
 * Cookies are the numbers from 0 on. Every test ends with fixture_stop(): each record that was
 * accepted has exactly one answer. */
#ifndef DUN_TESTS_PRODUCER_FIXTURE_H
#define DUN_TESTS_PRODUCER_FIXTURE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/assert.h"
#include "base/clock.h"
#include "transport/kafka/produce/producer.h"

#include <librdkafka/rdkafka.h>
#include <pthread.h>
#include <time.h>

enum { REPLIES_MAX = 1 << 15, WAIT_S = 60 };

struct replies {
    pthread_mutex_t lock;
    pthread_cond_t changed;
    struct kafka_reply of[REPLIES_MAX];
    uint32_t answers[REPLIES_MAX]; /* per cookie */
    bool accepted[REPLIES_MAX];
    uint32_t count; /* of all answers */
    _Atomic uint32_t stalled;
};

struct fixture {
    struct replies r;
    struct kafka_ops ops;
    struct kafka_options o;
    producer_epoch_fn *epoch;
    uint64_t answer_ms, purge_ms; /* 0: the usual deadlines */
    struct producer *p;
    uint32_t next, accepted; /* cookies, and records among them that get an answer */
    char brokers[256];
};

static inline void fixture_replied(void *ctx, const struct kafka_reply *reply)
{
    struct replies *r = ctx;
    pthread_mutex_lock(&r->lock);
    DUN_ASSERT(reply->cookie < REPLIES_MAX);
    r->of[reply->cookie] = *reply;
    r->answers[reply->cookie]++;
    r->count++;
    pthread_cond_broadcast(&r->changed);
    pthread_mutex_unlock(&r->lock);
}

static inline void fixture_stalled(void *ctx, uint64_t cookie)
{
    (void)cookie;
    ((struct replies *)ctx)->stalled++;
}

/* Set the options in f->o, then fixture_start(). */
static inline struct fixture *fixture_create(const char *brokers, const char *topic)
{
    struct fixture *f = calloc(1, sizeof *f);
    assert_non_null(f);
    pthread_mutex_init(&f->r.lock, NULL);
    pthread_cond_init(&f->r.changed, NULL);
    f->ops =
        (struct kafka_ops){.ctx = &f->r, .replied = fixture_replied, .stalled = fixture_stalled};
    snprintf(f->brokers, sizeof f->brokers, "%s", brokers);
    f->o.brokers = f->brokers;
    f->o.max_memory = 256 << 20;
    f->o.rules[0] = (struct kafka_rule){
        .topic = topic, .out = true, .tags = {"region", "city"}, .tag_count = 2};
    f->o.rule_count = 1;
    return f;
}

static inline void fixture_start(struct fixture *f)
{
    char why[256] = "";
    f->p = producer_create(&f->o, &f->ops, &dun_log_stderr, why, sizeof why);
    if (f->p == NULL) fail_msg("%s", why);
    producer_set_epochs(f->p, f->epoch, NULL);
    if (f->answer_ms != 0) producer_set_deadlines(f->p, f->answer_ms, f->purge_ms);
    producer_start(f->p);
}

static inline dun_err fixture_publish(struct fixture *f, struct producer_record r)
{
    assert_true(f->next < REPLIES_MAX);
    if (r.topic == NULL) r.topic = f->o.rules[0].topic;
    uint32_t cookie = f->next++;
    dun_err e = producer_publish(f->p, cookie, &r);
    f->r.accepted[cookie] = e == DUN_OK;
    f->accepted += e == DUN_OK;
    return e;
}

static inline dun_err fixture_send(struct fixture *f, const char *key, const char *value)
{
    return fixture_publish(
        f, (struct producer_record){.key = dun_slice_str(key), .value = dun_slice_str(value)});
}

static inline uint32_t fixture_answers(struct fixture *f)
{
    pthread_mutex_lock(&f->r.lock);
    uint32_t n = f->r.count;
    pthread_mutex_unlock(&f->r.lock);
    return n;
}

/* Waits until there are @count answers in all. */
static inline void fixture_wait(struct fixture *f, uint32_t count)
{
    struct timespec until;
    clock_gettime(CLOCK_REALTIME, &until);
    until.tv_sec += WAIT_S;
    pthread_mutex_lock(&f->r.lock);
    while (f->r.count < count)
        if (pthread_cond_timedwait(&f->r.changed, &f->r.lock, &until) != 0) break;
    uint32_t got = f->r.count;
    pthread_mutex_unlock(&f->r.lock);
    if (got < count) fail_msg("only %u of %u answers", got, count);
}

/* Publishes, waits, and returns the answer. */
static inline struct kafka_reply fixture_ask(struct fixture *f, const char *key, const char *value)
{
    uint32_t count = fixture_answers(f), cookie = f->next;
    dun_err e = fixture_send(f, key, value);
    if (e != DUN_OK) return (struct kafka_reply){.cookie = cookie, .err = e};
    fixture_wait(f, count + 1);
    return f->r.of[cookie];
}

static inline void fixture_stop(struct fixture *f)
{
    producer_stop(f->p);
    assert_int_equal(fixture_send(f, "", "late"), DUN_E_OVERLOADED);
    struct kafka_status s = {0};
    producer_status(f->p, &s);
    assert_int_equal(s.out_queue, 0);
    assert_int_equal(s.out_bytes, 0);
    assert_int_equal(s.out_sent + s.out_failed + s.out_unknown, f->next);
    producer_destroy(f->p);
    for (uint32_t i = 0; i < f->next; i++)
        if (f->r.answers[i] != f->r.accepted[i])
            fail_msg("record %u: %u answers, accepted: %d", i, f->r.answers[i], f->r.accepted[i]);
}

static inline void fixture_end(struct fixture *f)
{
    fixture_stop(f);
    free(f);
}

#endif
