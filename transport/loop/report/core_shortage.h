/* transport/loop/report/core_shortage.h: finds and logs the namespaces that lose history to a full store.
 * Why: their returning clients may be told of gaps. A namespace that only keeps to its own max_memory
 * does what it was told, so it does not count. */
#ifndef DUN_TRANSPORT_LOOP_REPORT_CORE_SHORTAGE_H
#define DUN_TRANSPORT_LOOP_REPORT_CORE_SHORTAGE_H

#include "transport/status/status.h"

/* Zero-initialise to start. */
struct core_shortage {
    struct namespace_loss {
        uint64_t evicted;  /* messages, at the last look */
        uint64_t until_ms; /* the namespace counts as short before this time */
        uint64_t kept_ms;  /* how far back its history reached at its last loss */
        struct dun_log_throttle log;
    } at[STORE_NAMESPACES_MAX];
    struct hub_shortage now;
};

/* Brings @s->now up to date with the store's figures and limits in @st, which is of the peer @name. */
void core_shortage_look(struct core_shortage *s, const struct hub_status *st, uint64_t now_ms,
                        const char *name, const struct dun_log *log);

#endif
