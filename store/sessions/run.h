/* store/sessions/run.h: one operation with commands, and the wills, events and notices that it publishes. */
#ifndef DUN_STORE_SESSIONS_RUN_H
#define DUN_STORE_SESSIONS_RUN_H

#include "store/old_formats.h"
#include "store/sessions/table.h"
#include "store/state_memory.h"

struct session_run {
    struct session_table *table;
    const struct store_group *group;
    const struct store_op *op;
    const struct store_fence *fence;
    struct dun_slice root;
    uint64_t clock_ms, epoch, head; /* of the group and its trees */
    uint64_t result;                /* SESSION_DONE, or what a command has made of it */
    bool judged, refused;           /* its new subscriptions, which have room either all or none */
    struct dun_buf *publishes;      /* see sessions_apply() */
    struct dun_slice events;        /* of its last ANNOUNCE, or empty */
    /* Notices to one worker gather here, so that they take few messages. */
    struct dun_buf notices;
    char channel[DUN_CHANNEL_MAX];
    size_t channel_len;
};

static inline bool session_has_level_3(const struct session_run *run)
{
    return !old_op_lacks_limit(run->fence->limit.bytes_max);
}

static inline bool session_may_grow(const struct session_run *run, struct dun_slice user,
                                    enum store_growth growth, uint64_t bytes)
{
    return store_state_admits(run->group, &run->op->publish.options, user, growth, bytes);
}

/* Returns true if the window or the share of @sub may grow by @bytes, to @count deliveries. */
static inline bool session_may_add_deliveries(const struct session_run *run,
                                              const struct session_sub *sub, uint32_t count,
                                              uint64_t bytes)
{
    return session_may_grow(run, session_key_of(sub->state->record).user,
                            count <= SESSION_FEW_DELIVERIES ? STORE_GROWTH_FEW_DELIVERIES
                                                            : STORE_GROWTH_SESSION,
                            bytes);
}

/* Sends @notice about the connection of @r to the worker that serves it. */
void session_notify(struct session_run *run, const struct session_record *r,
                    struct session_entry notice);
void session_flush_notices(struct session_run *run);
/* Publishes @data to @channel, for no user. */
void session_publish(struct session_run *run, struct dun_slice channel, struct dun_slice data,
                     struct dun_slice tags);
/* Does nothing if @r has no will. Unless @since_ms is 0, the will spares values from after that time. */
void session_publish_will(struct session_run *run, struct session_record *r, uint64_t since_ms);

#endif
