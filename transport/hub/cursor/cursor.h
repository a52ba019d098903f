/* transport/hub/cursor/cursor.h: the inside of a subscription. Client protocols see only sub.h. */
#ifndef DUN_TRANSPORT_HUB_CURSOR_CURSOR_H
#define DUN_TRANSPORT_HUB_CURSOR_CURSOR_H

#include "transport/hub/cursor/channel.h"
#include "transport/hub/cursor/conflate.h"
#include "transport/hub/cursor/sub.h"
#include "transport/hub/log/pages.h"

struct parts;

/* The state that a plain subscription does not need. It is allocated while any of it is set. */
struct sub_extra {
    uint64_t expires_s;                  /* wall clock; 0 = never */
    const struct hub_encoding *encoding; /* of its messages; NULL: that of the session */
    struct waiter *parked;               /* sub_start() has not answered yet */
    struct pager *pager;                 /* of its backfill or its round */
    struct parts *parts;        /* of a pattern over a feed, in the whole and in each part */
    struct dun_blob *filter;    /* of messages, see filter.h; NULL: it gets all */
    struct dun_blob *chan_info; /* JSON of its token; NULL = none */
    struct dun_blob *data;      /* JSON for the answer to its subscribe; likewise */
};

/* Where the next message of a subscription comes from. sub.c has the table of legal moves. */
enum cursor_state {
    CURSOR_PLACING, /* its subscribe has no reply yet */
    CURSOR_VALUES,  /* it sends a round (round.h) or a batch (batch.h) */
    CURSOR_PAGES,   /* it sends what the upstream has returned (backfill.h) */
    CURSOR_LOG,     /* it reads the log in memory */
    CURSOR_LIVE,    /* it takes each commit */
    CURSOR_PARTS    /* it reads no log, because its parts do (parts.h) */
};

/* What a subscription is owed. This is settled before its reply. A reload changes only the last two. */
struct sub_owed {
    bool numbers : 1;   /* its messages bear their positions */
    bool gaps : 1;      /* it is told when it misses messages */
    bool dense : 1;     /* the seqs of its log are consecutive, so a jump is a loss */
    bool moves : 1;     /* it is told if its key has been in another partition */
    bool restart : 1;   /* a loss ends it, and its next subscribe brings the values */
    bool conflated : 1; /* only the newest message of each channel; see conflate.h */
    bool batches : 1;   /* it is conflated, and its log may have many channels; see batch.h */
    bool newest : 1;    /* after an absence, the newest message makes up for the others */
    bool value : 1;     /* after a gap, it gets the newest message, which is the channel's state */
};

enum { SUB_ISSUED_BITS = 28 }; /* These cover 8 years, and fit into the padding of struct sub. */

struct sub {
    struct sub *next, *previous; /* in its session, which has room for only one pointer */
    struct session *owner;
    struct hub_channel *channel;
    struct dun_list_node in_channel;
    uint64_t seq, epoch; /* the cursor, with `state` and `based` */
    uint64_t tag;        /* the protocol's own */
    /* Never NULL: subscriptions without their own share an empty one. */
    union {
        const struct sub_extra *extra;
        struct sub_extra *own_extra;
    };
    uint8_t state; /* enum cursor_state; only sub_set_state() writes it */
    struct sub_owed owed;
    bool recoverable : 1, positioned : 1;
    bool based : 1; /* the client has the message at seq, so the next one may be told as a change */
    bool listed : 1,
        announced : 1;  /* others see it in presence; they are told of its join and leave */
    bool had_turn : 1;  /* conflated, and it has caught up in the present rotation; see pump.c */
    bool paused : 1;    /* may_send() has refused a message; see sub_wake() */
    bool polls : 1;     /* as in struct sub_resume */
    bool deletions : 1; /* as in struct sub_options */
    bool joins : 1;     /* it gets joins and leaves of others; see sub_first_with_joins() */
    bool by_options : 1, joins_by_options : 1; /* as in struct sub_options */
    uint32_t issued_s : SUB_ISSUED_BITS;       /* the low bits of sub_issued_s() */
};

/* The client of a plain subscription knows no positions. Its cursor counts all the same, to notice a loss. */
static inline bool sub_is_plain(const struct sub *sub)
{
    return !sub->owed.gaps && !sub->owed.numbers;
}

static inline bool sub_is_ordered(const struct sub *sub)
{
    return sub->owner->proto->order != NULL;
}

static inline bool sub_has_backlog(const struct sub *sub)
{
    return sub->owner->proto->has_backlog != NULL && sub->owner->proto->has_backlog(sub);
}

/* The subscriptions of a channel. @c may be NULL. */
static inline struct sub *sub_first_in(const struct hub_channel *c)
{
    return c == NULL ? NULL : DUN_ITEM(dun_list_first(&c->subs), struct sub, in_channel);
}

static inline struct sub *sub_next_in_channel(const struct sub *sub)
{
    return DUN_ITEM(dun_list_next(&sub->channel->subs, &sub->in_channel), struct sub, in_channel);
}

/* The subscriptions of a channel that get joins and leaves, newest first. They are kept at the end
 * of the channel's list, so this walk skips the others at no cost in memory. @c may be NULL. */
static inline struct sub *sub_first_with_joins(const struct hub_channel *c)
{
    struct sub *sub = c == NULL ? NULL : DUN_ITEM(dun_list_last(&c->subs), struct sub, in_channel);
    return sub != NULL && sub->joins ? sub : NULL;
}

static inline struct sub *sub_next_with_joins(const struct sub *sub)
{
    struct sub *next =
        DUN_ITEM(dun_list_prev(&sub->channel->subs, &sub->in_channel), struct sub, in_channel);
    return next != NULL && next->joins ? next : NULL;
}

/* Where each message is the whole state, the newest one makes up for all that a client has missed.
 * Not with a filter, which the newest may not pass. */
static inline bool sub_needs_only_newest(const struct sub *sub)
{
    return sub->owed.newest && sub->extra->filter == NULL;
}

/* After a change of epoch, the newest message may be older than one that was lost, so a conflated client
 * is told of a gap. force_recovery_mode: cache reports none, unless only kafka_latest implies that mode. */
static inline bool sub_doubts_newest(const struct sub *sub)
{
    const struct hub_namespace *ns = sub->channel->ns;
    return sub->owed.conflated &&
           (ns->force_recovery_mode == 0 || (ns->latest && sub->channel->log.source->fed));
}

/* Returns the seq after which @sub goes on when it has lost its place in the log at @pos. Where the
 * newest message is the channel's state, that is before this message, unless it is known to be gone. */
static inline uint64_t sub_after_gap(const struct sub *sub, const struct store_position *pos)
{
    bool is_state = sub->owed.value && sub->owed.dense;
    return is_state && (pos->first_seq <= pos->seq || pos->partial) ? pos->seq - 1 : log_end(pos);
}

/* Returns true if @s has a subscription to a feed's channel, or without @feed, to any other. */
bool sub_any_in(const struct session *s, bool feed);
bool sub_any_behind(const struct session *s); /* may be true in vain for a protocol with an order */
/* Reads up to @max messages from the log, or until it is caught up or the client has enough to
 * read; returns the work done: messages and HUB_PUMP_UNITs of bytes, at least 1. The
 * subscription may be gone afterwards. */
uint32_t sub_catch_up(struct sub *sub, uint32_t max);

void sub_reload(struct sub *sub);     /* its namespace has new options */
void sub_stop_joins(struct sub *sub); /* it gets no further joins and leaves */
/* Frees the pager, unless @next has one. */
void sub_set_state(struct sub *sub, enum cursor_state next);
void sub_check(const struct sub *sub); /* asserts that its other fields agree with its state */
/* The log may have more for @sub than it was offered. A cursor that is being placed finds that itself. */
void sub_fall_behind(struct sub *sub);

/* ---- for this folder ---- */

struct sub_extra *sub_extra(struct sub *sub); /* sub->extra, for writing */
/* Gives @whole, whose struct parts has room, a cursor in the log @name. Fails as sub_create(). */
bool sub_add_part(struct sub *whole, struct dun_slice name);
void sub_lag(struct sub *sub);        /* as hub_lag(), because @sub can go on */
void sub_unpark(struct sub *sub);     /* frees sub->extra->parked, if it is set */
void sub_drop_pager(struct sub *sub); /* only while it is being placed */
/* Its pager has got a page, or has failed. Lets its subscribe or its cursor go on, which may end it. */
void sub_paged(struct sub *sub);
struct log_query sub_query(const struct sub *sub); /* with the position of the cursor */
/* Moves the cursor to @seq in @epoch, past messages that the client does not get. */
void sub_skip_to(struct sub *sub, uint64_t epoch, uint64_t seq);

#endif
