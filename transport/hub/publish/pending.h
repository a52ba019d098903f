/* transport/hub/publish/pending.h: requests that the cluster has yet to answer. */
#ifndef DUN_TRANSPORT_HUB_PUBLISH_PENDING_H
#define DUN_TRANSPORT_HUB_PUBLISH_PENDING_H

#include "transport/hub/conn/session_io.h"

/* For publish.c, which has checked @p. Publishes for @s, whose protocol gets the answer, with @tag.
 * Errors: DUN_E_OVERLOADED; then there will be no answer. The same holds for all below. */
dun_err pending_publish(struct session *s, uint32_t tag, const struct hub_publish *p) DUN_MUST_USE;
dun_err pending_commands(struct session *s, uint32_t tag, struct dun_slice channel,
                         struct dun_slice commands) DUN_MUST_USE;
/* One publish of a broadcast. @bytes count in hub->pending.bulk_bytes until its answer. @s NULL: nobody
 * waits for the answer. */
dun_err pending_publish_bulk(struct hub *h, struct session *s, uint32_t tag,
                             const struct hub_publish *p, uint32_t bytes) DUN_MUST_USE;
/* The answer goes to replicated_done(). */
dun_err pending_barrier(struct hub *h, uint32_t group) DUN_MUST_USE;
/* Removes the history of a replicated channel at all peers. Its position stays. */
dun_err pending_remove(struct session *s, uint32_t tag, struct dun_slice channel) DUN_MUST_USE;
/* Deletes the last value of @channel (store/deletion.h). @s may be NULL. The reply is a duplicate if there
 * was no value.
 * @partition is empty, or the decimal number of the Kafka partition that holds the value. */
dun_err pending_delete(struct hub *h, struct session *s, struct dun_slice channel,
                       struct dun_slice partition) DUN_MUST_USE;

void pending_replied(struct hub *h, const struct node_reply *r);
void pending_fail(struct hub *h, dun_err e); /* answers all requests */
void pending_drop(struct session *s);        /* nobody waits for its answers any more */
void pending_check(const struct hub *h);

#endif
