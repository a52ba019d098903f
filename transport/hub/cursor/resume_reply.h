/* transport/hub/cursor/resume_reply.h: chooses the messages that go into the reply to a subscribe.
 * The caller (resume.c) must hold the group's lock for the functions that take a log_query. */
#ifndef DUN_TRANSPORT_HUB_CURSOR_RESUME_REPLY_H
#define DUN_TRANSPORT_HUB_CURSOR_RESUME_REPLY_H

#include "transport/hub/cursor/cursor.h"

/* Reads the first messages after st->from into @st, as far as the worker's budget allows. */
void reply_read_first(const struct sub *sub, const struct log_query *q, uint64_t epoch,
                      struct sub_start *st);
/* Moves st->from past the leading @msgs that the client will not get: first those that its filter
 * rejects, then any holes (log_is_hole()). The holes become the gap in @st. Returns the number of
 * messages skipped. */
uint32_t reply_skip_first(const struct sub *sub, struct store_msg *const *msgs, uint32_t count,
                          struct sub_start *st);
void reply_keep_first(struct sub_start *st, uint32_t keep);
/* Drops the messages of @st that do not fit into the reply. The cursor sends them later.
 * Returns the bytes of those that stay. */
size_t reply_limit_bytes(const struct session *s, struct sub_start *st);

/* Returns how many of the log's last messages reply_newest() examines. */
uint32_t reply_newest_depth(const struct sub *sub);
/* Returns the seq of the newest message that the client would get, or 0 if there is none among the
 * last reply_newest_depth() messages. */
uint64_t reply_newest(const struct sub *sub, const struct log_query *q,
                      const struct store_position *pos);
/* Hands the answer to the protocol. Unless it is an error, the subscription has started then.
 * @recover: the client came with a position. */
void sub_reply(struct sub *sub, bool recover, struct sub_start *st);

#endif
