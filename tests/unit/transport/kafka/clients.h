/* tests/unit/transport/kafka/clients.h: a view of the librdkafka clients that the code under test
 * has made. These functions take the place of the library's, so include this in one file only. */
#ifndef DUN_TESTS_KAFKA_CLIENTS_H
#define DUN_TESTS_KAFKA_CLIENTS_H

#include <dlfcn.h>
#include <librdkafka/rdkafka.h>
#include <pthread.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

enum { CLIENTS_MAX = 16, CLIENTS_NEWEST = CLIENTS_MAX };

typedef void clients_throttle_fn(rd_kafka_t *rk, const char *name, int32_t broker, int ms,
                                 void *opaque);

static struct {
    pthread_mutex_t lock;
    rd_kafka_t *live[CLIENTS_MAX]; /* the oldest first; only those of struct kafka_client */
    uint32_t count, made;
    clients_throttle_fn *_Atomic on_throttle;
} clients = {.lock = PTHREAD_MUTEX_INITIALIZER};

#define CLIENTS_REAL(name)  \
    __typeof__(name) *real; \
    memcpy((void *)&real, (void *)&(void *){dlsym(RTLD_NEXT, #name)}, sizeof real)

rd_kafka_t *rd_kafka_new(rd_kafka_type_t type, rd_kafka_conf_t *conf, char *errstr,
                         size_t errstr_size)
{
    CLIENTS_REAL(rd_kafka_new);
    rd_kafka_t *rk = real(type, conf, errstr, errstr_size);
    if (rk == NULL || rd_kafka_opaque(rk) == NULL) return rk;
    pthread_mutex_lock(&clients.lock);
    if (clients.count == CLIENTS_MAX) abort();
    clients.live[clients.count++] = rk;
    clients.made++;
    pthread_mutex_unlock(&clients.lock);
    return rk;
}

void rd_kafka_destroy(rd_kafka_t *rk)
{
    CLIENTS_REAL(rd_kafka_destroy);
    uint32_t kept = 0;
    pthread_mutex_lock(&clients.lock);
    for (uint32_t i = 0; i < clients.count; i++)
        if (clients.live[i] != rk) clients.live[kept++] = clients.live[i];
    clients.count = kept;
    pthread_mutex_unlock(&clients.lock);
    real(rk);
}

void rd_kafka_conf_set_throttle_cb(rd_kafka_conf_t *conf, clients_throttle_fn *throttle_cb)
{
    CLIENTS_REAL(rd_kafka_conf_set_throttle_cb);
    clients.on_throttle = throttle_cb;
    real(conf, throttle_cb);
}

/* The mock cluster names no controller, to which a newer librdkafka sends the request for topic ids. */
rd_kafka_AdminOptions_t *rd_kafka_AdminOptions_new(rd_kafka_t *rk, rd_kafka_admin_op_t for_api)
{
    CLIENTS_REAL(rd_kafka_AdminOptions_new);
    rd_kafka_AdminOptions_t *options = real(rk, for_api);
    rd_kafka_AdminOptions_set_broker(options, 1, NULL, 0);
    return options;
}

/* The mock cluster has no quotas, so this tells every client what a broker would. */
static inline void clients_throttle(int32_t broker, int ms)
{
    clients_throttle_fn *on_throttle = clients.on_throttle;
    pthread_mutex_lock(&clients.lock);
    for (uint32_t i = 0; on_throttle != NULL && i < clients.count; i++)
        on_throttle(clients.live[i], "mock", broker, ms, rd_kafka_opaque(clients.live[i]));
    pthread_mutex_unlock(&clients.lock);
}

static inline uint32_t clients_made(void)
{
    pthread_mutex_lock(&clients.lock);
    uint32_t made = clients.made;
    pthread_mutex_unlock(&clients.lock);
    return made;
}

static inline uint32_t clients_count(void)
{
    pthread_mutex_lock(&clients.lock);
    uint32_t count = clients.count;
    pthread_mutex_unlock(&clients.lock);
    return count;
}

/* The present value of a number among the settings of the @i-th oldest client, or CLIENTS_NEWEST. */
static inline int64_t clients_setting(uint32_t i, const char *name)
{
    char text[24] = "-1";
    size_t size = sizeof text;
    pthread_mutex_lock(&clients.lock);
    if (i == CLIENTS_NEWEST) i = clients.count - 1;
    if (i < clients.count) rd_kafka_conf_get(rd_kafka_conf(clients.live[i]), name, text, &size);
    pthread_mutex_unlock(&clients.lock);
    return strtoll(text, NULL, 10);
}

#endif
