/* transport/presence/delegate.h: the result of a query that a voter has run for an edge.
 * Why an edge does not gather by itself: if each of N edges asked N edges, the voters would carry
 * N * N answers. A voter runs one gather for all edges that have the same question (query.c).
 * The result travels in pieces: [BUS_RESULT, worker, number, kind, subject, length, offset, piece].
 * A length of 0 means that the list is too long. */
#ifndef DUN_TRANSPORT_PRESENCE_DELEGATE_H
#define DUN_TRANSPORT_PRESENCE_DELEGATE_H

#include "transport/presence/query_local.h"

/* The query of an edge's worker. */
struct delegator {
    char edge[DUN_NAME_MAX + 1];
    uint64_t worker, number;
};

/* Results on their way to edges. Zero-initialise to start. */
struct delegate_queue {
    struct dun_slist transfers;
    size_t bytes;
    uint64_t sent_ms;
};

/* A query_encode_fn, for the way to an edge. */
void delegate_encode(const struct query_answer *a, struct dun_buf *out);
/* Turns what that wrote into the format of @encode. false: @result is malformed. */
bool delegate_recode(struct dun_slice result, enum query_kind kind, query_encode_fn encode,
                     struct dun_buf *out);

/* Sends the first piece of @result (NULL: too long), and queues the rest if there is room. */
void delegate_send(struct hub *h, struct delegate_queue *queue, const struct delegator *to,
                   const struct query_subject *q, struct dun_blob *result);
/* Sends further pieces, so slowly that they fit an edge's session. true: call again soon. */
bool delegate_flush(struct hub *h, struct delegate_queue *queue);
void delegate_deinit(struct delegate_queue *queue);

#endif
