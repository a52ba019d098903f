/* transport/loop/report/reports.h: what each peer says of itself, at every other peer.
 * Why: an operator who reaches one peer wants to see all. SWIM knows who lives, but not their
 * clients, groups or troubles. So each peer sends a short JSON object to all others once a second,
 * and the last one of each is kept. Anybody at the admin port can read it, so it must name no user,
 * client or channel. Any thread. The caller passes the time. */
#ifndef DUN_TRANSPORT_LOOP_REPORT_REPORTS_H
#define DUN_TRANSPORT_LOOP_REPORT_REPORTS_H

#include "base/buf.h"
#include "base/limits.h"
#include "base/list.h"
#include "base/map.h"

#include <pthread.h>
#include <stdbool.h>

enum {
    REPORTS_TEXT_MAX = 4096,    /* bytes; a longer one is ignored */
    REPORTS_FRESH_MS = 5 * 1000 /* an older one tells nothing of now */
};

struct reports {
    pthread_mutex_t lock;   /* guards all below */
    struct dun_map by_name; /* at most DUN_PEERS_MAX */
    struct dun_list by_age; /* the oldest first */
};

void reports_init(struct reports *r); /* zeroed before */
void reports_deinit(struct reports *r);
/* The message that carries @text to the other peers. */
void reports_write(struct dun_buf *b, struct dun_slice text);
/* Keeps @text, a JSON object, as the report of @name. */
void reports_put(struct reports *r, const char *name, struct dun_slice text, uint64_t now_ms);
/* Keeps the report in @message. false: it is another kind of message. */
bool reports_take(struct reports *r, const char *from_name, struct dun_slice message,
                  uint64_t now_ms);
/* Appends the last report of the peer @name to @out. Appends nothing if there is none, or it is
 * old. */
void reports_get(struct reports *r, const char *name, uint64_t now_ms, struct dun_buf *out);

#endif
