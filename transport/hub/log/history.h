/* transport/hub/log/history.h: reads the log of a channel for a client. */
#ifndef DUN_TRANSPORT_HUB_LOG_HISTORY_H
#define DUN_TRANSPORT_HUB_LOG_HISTORY_H

#include "transport/hub/conn/session_io.h"

struct history_query {
    struct dun_slice channel;
    int32_t limit; /* 0 = position only; negative = all */
    bool reverse;  /* the newest first */
    bool has_since;
    uint64_t since_seq;           /* forward: after this message; reverse: before it */
    struct dun_slice since_epoch; /* empty = not checked */
    uint32_t bytes_max;           /* of the reply; 0: DUN_CLIENT_REPLY_MAX */
    uint64_t barrier_min;         /* hub_log_next_sync() when the request came; 0: it comes now */
};

struct history {
    struct store_msg **msgs;
    uint32_t count;
    uint64_t epoch, top;
    bool more; /* it ends before all that was asked for: ask again from its last message */
    bool gap;  /* messages may be missing; see (6) of history.c */
};

/* DUN_OK: @got is the answer, borrowed. Errors: DUN_E_GONE the position is of another epoch;
 * DUN_E_MALFORMED; else temporary: this peer cannot tell, another one may. Of these, DUN_E_STALE:
 * no read barrier came in time; DUN_E_IO: the source of the channel cannot be read now. */
typedef void (*history_answer_fn)(struct session *s, uint32_t id, dun_err e,
                                  const struct history *got);
/* Reads up to @max publications, so that the reply fits into q->bytes_max, but at
 * least one if there is any. They are contiguous in the log, except for a tree's last value.
 * Calls @done before this returns, or
 * later if the query has to wait for a read barrier. The answer for a replicated channel reflects
 * every publish that any peer acknowledged before the request came. */
void history_ask(struct session *s, uint32_t id, const struct history_query *q, uint32_t max,
                 history_answer_fn done);

#endif
