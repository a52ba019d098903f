/* cmd/dunlind/token_log.h: logs why well-signed tokens or their claims are refused, each reason once a minute.
 * Why: a client learns only "invalid token" or "permission denied", and the mistake is the backend's.
 * Threads: any. */
#ifndef DUN_CMD_DUNLIND_TOKEN_LOG_H
#define DUN_CMD_DUNLIND_TOKEN_LOG_H

#include "base/log.h"
#include "transport/codec/jwt.h"

#include <pthread.h>

enum { TOKEN_LOG_REASONS_MAX = 32 }; /* further ones share the last throttle */

struct token_log {
    pthread_mutex_t lock;
    uint32_t count;
    struct token_log_reason {
        const char *claim, *why;
        struct dun_log_throttle throttle;
        uint64_t tokens; /* since the last line */
    } reasons[TOKEN_LOG_REASONS_MAX];
};

void token_log_init(struct token_log *t);
void token_log_deinit(struct token_log *t);
void token_log_refusal(struct token_log *t, const struct jwt_refusal *refusal,
                       const struct dun_log *log);

#endif
