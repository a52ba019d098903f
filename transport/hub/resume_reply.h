/* transport/hub/resume_reply.h: the messages that the reply to a subscribe holds, for resume.c.
 * The functions that take a query need the lock of its group. */
#ifndef DUN_TRANSPORT_HUB_RESUME_REPLY_H
#define DUN_TRANSPORT_HUB_RESUME_REPLY_H

#include "transport/hub/sub.h"

enum { REPLY_BYTES_MAX = 512 * 1024 /* of recovered messages in one reply */ };

/* Reads the first messages after st->from into @st, as far as the worker's budget allows. */
void reply_read_first(const struct sub *sub, const struct log_query *q, uint64_t epoch,
                      struct sub_start *st);
/* Moves st->from past the first of @msgs that the client does not get: those that its filter rejects,
 * and then holes, which become a gap. Returns their number. */
uint32_t reply_skip_first(const struct sub *sub, struct store_msg *const *msgs, uint32_t count,
                          struct sub_start *st);
void reply_keep_first(struct sub_start *st, uint32_t keep); /* drops the other messages */
void reply_limit_bytes(struct sub_start *st);

/* How many of the last messages reply_newest() looks at. */
uint32_t reply_newest_depth(const struct sub *sub);
/* The seq of the newest message that the client would get, or 0 if there is none among the last. */
uint64_t reply_newest(const struct sub *sub, const struct log_query *q,
                      const struct store_position *pos);

#endif
