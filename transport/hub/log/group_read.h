/* transport/hub/log/group_read.h: one read of a replicated group's state, after a read barrier.
 * So the reader sees every change that was acknowledged before it asked. An edge has no such state. */
#ifndef DUN_TRANSPORT_HUB_LOG_GROUP_READ_H
#define DUN_TRANSPORT_HUB_LOG_GROUP_READ_H

#include "transport/hub/log/wait.h"

/* It must be the first member of an allocated struct. The caller sets the two functions, and zeroes the rest. */
struct group_read {
    struct waiter waiter;
    struct log_query sync;
    struct session *s;
    /* Runs under the group's lock, so its work must be bounded. */
    void (*read)(struct group_read *r, const struct store *store, uint32_t group);
    /* Follows read(), or comes without it after an error, which is temporary. */
    void (*done)(struct group_read *r, dun_err e);
};

static inline bool group_read_is_possible(const struct hub *h)
{
    return h->sources.cache.turn == 0;
}

/* Reads the group of @channel now or later, unless the session ends first, and then frees @r. @channel must
 * stay valid until then. */
void group_read_ask(struct session *s, struct group_read *r, struct dun_slice channel);

#endif
