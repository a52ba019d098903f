/* store/source.h: what the readers of a log and its source exchange. */
#ifndef DUN_STORE_SOURCE_H
#define DUN_STORE_SOURCE_H

#include "store/store.h"

/* Messages of a channel from the voter's log: those with after < seq <= last. */
struct log_range {
    uint64_t epoch;       /* 0: any. If the log has another, the page has no messages. */
    uint64_t after, last; /* last: UINT64_MAX for the end of the log */
    uint32_t count_max;   /* may be 0, for the position alone */
    uint32_t bytes_max;   /* the message that exceeds it is the last one taken */
    bool newest;          /* if not all fit, the newest; else the oldest */
    bool current;         /* the log must hold all that was committed before the question */
    /* In a feed, and not with `newest`: what the log has dropped is read from the source. The page
     * then has all up to its position, which may be short of `last`; epoch 0: ask again. */
    bool from_source;
};

struct log_page {
    uint64_t cookie;
    dun_err err;                    /* DUN_E_TIMEOUT: no voter has answered */
    struct store_position position; /* of the voter's log; what is below first_seq is gone */
    struct store_msg **msgs;        /* ascending, unbroken; node_out_clear() drops them */
    uint32_t count;
};

struct feed_state {
    uint64_t epoch;          /* of the source; 0: not known yet, so nobody can subscribe */
    uint64_t past_epoch;     /* the one before, if this peer knew it; else 0 */
    uint64_t from, position; /* see (1) */
    uint64_t end;            /* messages up to this seq are not new, though they may be unread */
    uint64_t confirmed;      /* the last confirm() after which the source still had this epoch */
    bool unsure;    /* unread history may put the channel in another log; a resync ends this */
    bool positions; /* clients may resume. false: sources mix in it, each with its own seq */
};

#endif
