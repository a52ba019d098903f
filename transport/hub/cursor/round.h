/* transport/hub/cursor/round.h: how the cursor of a tree gets one message of each channel that it matches.
 *
 * A new subscriber's round consists of passes, each of which covers a range of offsets, in pages (log/pages.h).
 * - The first pass has the last values up to the tree's newest offset, in the order of their names. It
 *   leaves out those that were replaced before their turn, so that no channel goes backwards.
 * - A stretch then has the messages that followed, in their order, up to the last such replacement. A
 *   pattern's stretches go on until its log in memory reaches back to them.
 * - If the history has lost a part of a pattern's stretch, a pass of the changed channels takes its place.
 * A pattern over a feed (parts.h) does all this part by part. An ordered cursor (order.h) has only the first pass.
 *
 * A conflated cursor that is far behind gets a pass of the newest messages in the tree. Those may be
 * newer than its range, and are then repeated later. They too go out by name. In the order of offsets, a
 * busy channel would keep moving to the end, and never be sent.
 *
 * (1) Only the last message of a round has an offset, the end of the last pass. So a client that leaves
 *     earlier has its old position, or offset 0, and gets the whole round again.
 * (2) If a round has left out messages that its client was owed, that last message says so. A gap would
 *     make the client drop its state.
 * (3) A round adds passes only while its client gains on the live traffic. */
#ifndef DUN_TRANSPORT_HUB_CURSOR_ROUND_H
#define DUN_TRANSPORT_HUB_CURSOR_ROUND_H

#include "transport/hub/cursor/cursor.h"

/* Fetches the values up to @top, until it is known whether @sub gets any. Then it completes the
 * subscribe that is parked. Returns false if they cannot be asked for now. */
bool round_begin_values(struct sub *sub, uint64_t epoch, uint64_t top);

enum round_start { ROUND_FAILED, ROUND_EMPTY, ROUND_HAS_VALUES };

enum round_start round_start_of(const struct sub *sub);
/* The client of the conflated @sub may have had messages up to @seq, although its cursor is lower. */
void round_set_floor(struct sub *sub, uint64_t seq);
/* As sub_catch_up(), for a cursor that is in a round. */
uint32_t round_catch_up(struct sub *sub, uint32_t max);

/* ---- for batch.c ---- */

struct round {
    struct pager pager;
    struct sub *sub;
    /* With LOG_NO_ROUND, the pass is a stretch if `is_first`. Otherwise the pages, if any, are a batch. */
    enum log_round kind;
    uint64_t epoch, after, top; /* the range of the pass */
    uint64_t floor;             /* the highest seq that the client may have had */
    uint64_t owed;              /* the highest seq of a value that a pass has left out */
    uint64_t lag, lag_at; /* the offsets by which the client was last behind, and its seq then */
    uint32_t setbacks;    /* how often that lag has not shrunk */
    uint32_t at;          /* the next message of the pages */
    uint32_t part;        /* of a pattern over a feed */
    bool is_first;        /* the client has no position yet */
    bool more;            /* another page follows */
    bool holds_value;     /* pager.held is from the first pass */
    bool skipped;         /* see (2) */
    bool is_early;        /* the batch is the early messages of a window, and may still grow */
    bool narrowed;        /* the socket takes little output */
    enum hub_gap loss;
};

struct round *round_of(const struct sub *sub); /* NULL: it has none */
struct round *round_get(struct sub *sub);      /* creates one in that case */
struct round *round_begin(struct sub *sub, enum log_round kind, uint64_t epoch, uint64_t after,
                          uint64_t top);

#endif
