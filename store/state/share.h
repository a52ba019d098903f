/* store/state/share.h: what one namespace has in a group; retention/share.h keeps it up to date. */
#ifndef DUN_STORE_STATE_SHARE_H
#define DUN_STORE_STATE_SHARE_H

#include "store/channel.h"

/* A cut removes the messages beyond each channel's newest few. Cut k leaves 2^k of them, and
 * STORE_CUT_SURPLUS leaves history_size. */
enum { STORE_CUT_SURPLUS = 5, STORE_CUTS };

enum store_kind {
    STORE_KIND_EMPTY,   /* the channel has neither a message nor a value */
    STORE_KIND_EVICTED, /* the same, for lack of memory */
    STORE_KIND_VALUE,   /* it has only a value */
    STORE_KIND_SINGLE,  /* it has one message */
    STORE_KIND_LONG,    /* plus the highest cut that would shorten it */
    STORE_KINDS = STORE_KIND_LONG + STORE_CUT_SURPLUS
};

/* Channels that may be dropped wait in one of these, each in about the order of their last publish. */
enum store_queue {
    STORE_QUEUE_BARE,   /* no peer has a message of them: marks, and removed histories */
    STORE_QUEUE_LAPSED, /* they join late, as when a last value has expired */
    STORE_QUEUE_USED,
    STORE_QUEUES
};

/* What backlogs take beside the history; see backlog/backlog.h. */
struct store_owed {
    uint64_t bytes, messages;
};

struct store_share_use {
    uint64_t bytes; /* of channels, messages, values and backlogs */
    struct store_owed owed;
    uint64_t channels, messages;
    uint64_t by_kind[STORE_KINDS]; /* bytes of the channels of that kind, with their messages */
    uint64_t surplus;              /* the same of those with more messages than history_size */
};

struct store_share {
    struct dun_list msgs; /* in order of publish, and so of age */
    /* Where each cut goes on; NULL: at the end. No channel has more messages before that place than
     * the cut leaves. So a cut passes each message once. */
    struct store_msg *cuts[STORE_CUTS];
    struct dun_list queues[STORE_QUEUES];
    struct store_share_use use;
    uint64_t removed;         /* messages so far, except those that a newer one has replaced */
    uint64_t removed_then[3]; /* that count at the last few trims, oldest first */
    uint32_t history_size;    /* when it last got a message */
};

#endif
