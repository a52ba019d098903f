/* transport/presence/gather.h: the answers to one query so far, and the peers that still owe one.
 * (1) All live voters and learners owe an answer. Which edges do, their voters say in a receipt
 *     (hub/bus/router.h), so an edge without the channel costs nothing.
 * (2) The receipts also sum up all edges of their voters. If the total is not that of the ready edges
 *     in the gossip, one may be between two voters. Then all ready edges owe an answer.
 * (3) A silent edge is asked again. Of each peer only the attempt that it answered first counts.
 * (4) Gossip cannot tell a dead peer from one that is cut off and keeps its clients for a while
 *     (hub_member.lingers_until_ms). Nobody waits for it, but without it the result is partial.
 *     Only a peer that has left is known to have no clients. */
#ifndef DUN_TRANSPORT_PRESENCE_GATHER_H
#define DUN_TRANSPORT_PRESENCE_GATHER_H

#include "transport/presence/distinct.h"
#include "transport/presence/query_local.h"

struct gather {
    enum query_kind kind;
    bool over;           /* the answer would be too long */
    bool awaits_receipt; /* of this peer; another one's comes before the answers of its workers */
    bool widened;        /* see (2) */
    bool isolated;       /* this peer has no majority, so it cannot know who else has clients */
    uint8_t attempt;     /* the last one, from 0 */
    uint64_t asked_ms;   /* when that began */
    uint64_t began_ms;
    uint64_t result_from; /* at an edge: dun_name_hash() of the voter whose result is in `rows` */
    uint64_t moves;       /* at an edge: edge_status.moves then */
    uint64_t ready_sum, covered_sum;
    size_t reserved;       /* gather_size() */
    struct dun_buf rows;   /* at an edge: its voter's result so far */
    size_t rows_size;      /* what they take in a reply, at least */
    size_t merged_size;    /* rows_size after equal channels were last merged */
    size_t users_bytes;    /* of the sources */
    struct distinct users; /* for STATS */
    uint64_t clients;
    uint64_t omitted; /* see query_answer */
    uint32_t tellers; /* workers that have finished */
    uint32_t edge_count, open_edges, open_replicas;
    struct dun_map by_name;
    struct dun_slist sources;
};

/* The bytes that a gather needs in the cluster of @st, without the answers. */
size_t gather_size(const struct hub_status *st);
struct gather *gather_create(enum query_kind kind, const struct hub_status *st, uint64_t now_ms);
void gather_destroy(struct gather *g);
/* The bytes of the answers, and how to free them: the gather is `over` then. */
size_t gather_content(const struct gather *g);
void gather_drop_content(struct gather *g);

/* (1) @self is the first source. */
void gather_expect_replicas(struct gather *g, const struct hub_status *st, const char *self);
/* @names: msgpack strings. */
void gather_take_receipt(struct gather *g, struct dun_slice names, uint64_t sum);
/* A part from one of the @workers of the peer @from. */
void gather_take(struct gather *g, const char *from, uint8_t attempt, uint32_t workers,
                 const struct query_part *part);
void gather_append(struct gather *g, struct dun_slice rows); /* to `rows` */
/* (2) Do the receipts so far leave out an edge? */
bool gather_lacks_edges(const struct gather *g);
void gather_widen(struct gather *g, const struct hub_status *st);
/* Stops waiting for the peers that gossip holds for dead. */
void gather_note_gone(struct gather *g, const struct hub_status *st);
/* Writes the names of up to @max edges that have sent nothing. Returns how many there are. */
uint32_t gather_silent_edges(const struct gather *g, const char **out, uint32_t max);
/* Is there nobody left to wait for? */
bool gather_whole(const struct gather *g);
/* @g must not be `over`. false: the list is too long. */
bool gather_encode(struct gather *g, query_encode_fn encode, struct dun_buf *out);

#endif
