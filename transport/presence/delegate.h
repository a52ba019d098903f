/* transport/presence/delegate.h: the result of a query that a voter has run for an edge.
 * Why an edge does not gather by itself: if each of N edges asked N edges, the voters would carry
 * N * N answers. A voter runs one gather for all edges that have the same question (query.c).
 * The result travels in pieces: [BUS_RESULT, worker, number, kind, subject, length, offset, piece].
 * A length of 0 means that the list is too long. Until the result is ready, the voter responds to
 * each repeat of the query with BUS_PENDING, which has the first four of these fields. */
#ifndef DUN_TRANSPORT_PRESENCE_DELEGATE_H
#define DUN_TRANSPORT_PRESENCE_DELEGATE_H

#include "transport/presence/query_local.h"

/* The query of an edge's worker. */
struct delegator {
    struct dun_map_node node; /* its hash identifies the query, as for reply_send() */
    char edge[DUN_NAME_MAX + 1];
    uint64_t worker, number;
};

/* A query_encode_fn, for the way to an edge. */
void delegate_encode(const struct query_answer *a, struct dun_buf *out);
/* Turns what that wrote into the format of @encode. false: @result is malformed. */
bool delegate_recode(struct dun_slice result, enum query_kind kind, query_encode_fn encode,
                     struct dun_buf *out);

/* Cuts @result (NULL: too long) into the pieces for delegate_send(), which all edges share. */
struct dun_blob *delegate_split(const struct dun_blob *result);
void delegate_send(struct hub *h, const struct delegator *to, const struct query_subject *q,
                   struct dun_blob *pieces);
void delegate_send_pending(struct hub *h, const struct delegator *to,
                           const struct query_subject *q);

#endif
