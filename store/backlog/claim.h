/* store/backlog/claim.h: how a stored subscription says which messages it is owed; see README.md.
 * Only the files of store/ may include this. */
#ifndef DUN_STORE_BACKLOG_CLAIM_H
#define DUN_STORE_BACKLOG_CLAIM_H

#include "base/min_heap.h"
#include "base/slice.h"

struct backlogs;
struct store_msg;

/* Zero-initialise to start, and set `owner`. */
struct backlog_claim {
    const void *owner;            /* the same for all claims of a session */
    struct backlog *backlog;      /* NULL: it claims nothing */
    struct dun_min_node position; /* it is owed the messages after this key */
};

/* Claims the messages after @seq that match @filter in the tree @root. A claim keeps its filter until it is
 * dropped or moved. An invalid filter is owed nothing. Only an export is owed the messages with QoS 0. */
void backlog_claim_set(struct backlogs *all, struct backlog_claim *claim, struct dun_slice root,
                       struct dun_slice filter, uint64_t seq, bool is_export);
void backlog_claim_drop(struct backlogs *all, struct backlog_claim *claim); /* if it has any */
/* Gives @claim another filter at the same position. It keeps the messages that match both filters. */
void backlog_claim_move(struct backlogs *all, struct backlog_claim *claim, struct dun_slice root,
                        struct dun_slice filter);

struct backlog_lag {
    uint64_t messages;  /* that this peer keeps for the claim */
    uint64_t oldest_ms; /* the group's clock at the first of them; 0: there is none */
    uint64_t bytes;     /* of its whole backlog */
};

/* Reader. Of the messages up to @sent_to, it counts no more than @unacknowledged. */
struct backlog_lag backlog_claim_lag(const struct backlog_claim *claim, uint64_t sent_to,
                                     uint64_t unacknowledged);
/* Reader. Returns the highest offset of a message that the backlog of @claim may lack. */
uint64_t backlog_claim_lost(const struct backlog_claim *claim);
/* Reader. Returns its first message after @seq, or NULL. */
struct store_msg *backlog_claim_next(const struct backlog_claim *claim, uint64_t seq);

#endif
