/* store/backlog/copy.h: backlogs in streams (stream.h) and refills (retention/refill.h).
 * The donor sends each owed message once, and the receiver matches it against its own filters. A LACK record,
 * [filter, offset], says up to where a backlog of the donor may lack messages. The filter of an export
 * ends with a NUL there.
 * (1) The donor writes one for each backlog that lacks any, and then an empty one. They follow the messages,
 *     because it may lose one before its turn.
 * (2) After a stream without them, a backlog is complete only as far as the history is.
 * (3) After a refill, a backlog is as complete as the donor's, unless it has lost a message meanwhile.
 * Each function accepts NULL for @all. Only the files of store/ may include this. */
#ifndef DUN_STORE_BACKLOG_COPY_H
#define DUN_STORE_BACKLOG_COPY_H

#include "base/mp.h"
#include "store/retention/retention.h"

/* Gives @old to the backlogs that are owed it, after the history has had its turn. Without @keeps, they note
 * that they lack it. Returns true if this peer did not have it. */
bool backlogs_take_old(struct backlogs *all, const struct store_old_msg *old, bool keeps);
/* Call it at the end of the @walk that was sent. @next returns the buffer for one more record. */
void backlogs_write_lacks(const struct store_walk *walk, struct dun_buf *(*next)(void *ctx),
                          void *ctx);

/* ---- streams ---- */

/* While the sessions of a stream are read, new claims wait for their messages and do not miss them. */
void backlogs_set_loading(struct backlogs *all, bool is_loading);
bool backlogs_read_lack(struct backlogs *all, struct mp_reader *in); /* false: it is malformed */
void backlogs_end_stream(struct backlogs *all);

/* ---- refills ---- */

uint32_t backlogs_begin_refill(struct backlogs *all); /* returns its number */
/* Returns false, and reads nothing, unless the next record is a LACK. */
bool backlogs_read_refilled(struct backlogs *all, struct mp_reader *in, uint32_t refill,
                            const bool wanted[STORE_NAMESPACES_MAX]);

#endif
