/* transport/kafka/trouble.h: what is wrong with Kafka now, and a log that says so without repeating
 * itself.
 * Why: librdkafka reports a broker that is down with every attempt to reach it. An operator wants
 * to read once that it is down, why, and what to do; then that it is back. */
#ifndef DUN_TRANSPORT_KAFKA_TROUBLE_H
#define DUN_TRANSPORT_KAFKA_TROUBLE_H

#include "base/log.h"

#include <pthread.h>
#include <stdint.h>

enum { TROUBLE_TEXT_MAX = 512, TROUBLE_REPEAT_MS = 60 * 1000 };

struct trouble {
    const struct dun_log *log;
    pthread_mutex_t lock; /* guards all below */
    const char *event;    /* the present trouble; NULL: none */
    char why[TROUBLE_TEXT_MAX];
    struct dun_log_throttle throttle;
};

void trouble_init(struct trouble *t, const struct dun_log *log);
void trouble_deinit(struct trouble *t);

/* Logs "@event why=... remedy=..." if it is another trouble than the present one, or that was last
 * logged a minute ago. @event and @remedy are constant texts. */
void trouble_set(struct trouble *t, uint64_t now_ms, const char *event, const char *why,
                 const char *remedy);
/* All is well. Logs @event if something was wrong. */
void trouble_clear(struct trouble *t, const char *event);
/* Empty: all is well. */
void trouble_text(struct trouble *t, char out[TROUBLE_TEXT_MAX]);

/* Copies @text without what would end a quoted value in the log. */
void trouble_quote(char *out, size_t size, const char *text);

#endif
