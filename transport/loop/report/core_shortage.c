/* transport/loop/report/core_shortage.c: see the header. */
#include "transport/loop/report/core_shortage.h"

#include <inttypes.h>

enum {
    OVER_MS = 10000, /* history counts as whole after this time without an eviction */
    LOG_AGAIN_MS = 600000
};

void core_shortage_look(struct core_shortage *s, const struct hub_status *st, uint64_t now_ms,
                        const char *name, const struct dun_log *log)
{
    struct hub_shortage next = {.kept_ms = s->now.kept_ms};
    for (uint32_t ns = 0; ns < st->usage.count; ns++) {
        const struct store_namespace_usage *u = &st->usage.at[ns];
        struct namespace_loss *loss = &s->at[ns];
        if (store_namespace_is_internal(u->name)) continue;
        if (u->evicted - u->limited > loss->evicted) {
            loss->until_ms = now_ms + OVER_MS;
            loss->kept_ms = u->reach_ms;
        }
        loss->evicted = u->evicted - u->limited;
        if (s->now.count == 0) loss->log = (struct dun_log_throttle){0};
        if (now_ms >= loss->until_ms) continue;
        next.of[ns] = true;
        if (next.count++ == 0 || loss->kept_ms < next.kept_ms) {
            next.worst = ns;
            next.kept_ms = loss->kept_ms;
        }
        if (!dun_log_due(&loss->log, now_ms, LOG_AGAIN_MS)) continue;
        dun_log(log, DUN_LOG_WARN,
                "history_short name=%s kept_s=%" PRIu64 " channels=%" PRIu64 " messages=%" PRIu64
                " namespace=\"%s\" why=\"messages are dropped sooner than configured, for want of "
                "memory\" remedy=\"raise store.max_memory, or limit this namespace with "
                "history_size, history_ttl or max_memory%s\"",
                name, loss->kept_ms / 1000, st->store.channels, st->store.messages, u->name,
                st->backlogs.messages != 0 && u->name[0] == '@'
                    ? ", which also drop what waits for MQTT sessions"
                    : "");
    }
    if (next.count == 0 && s->now.count != 0)
        dun_log(log, DUN_LOG_INFO, "history_whole name=%s", name);
    s->now = next;
}
