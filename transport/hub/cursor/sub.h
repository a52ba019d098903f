/* transport/hub/cursor/sub.h: a subscription is a cursor in the log of its channel; see sub.c. */
#ifndef DUN_TRANSPORT_HUB_CURSOR_SUB_H
#define DUN_TRANSPORT_HUB_CURSOR_SUB_H

#include "transport/hub/conn/session_io.h"
#include "transport/hub/log/epoch.h"
#include "transport/hub/log/gap.h"

/* Bytes in all subscriptions of a session. Any client can choose filters, but chan_info comes from
 * the operator's backend, so each subscription may have as much as a publisher can show. */
enum { SUB_FILTERS_MAX = 64 * 1024, SUB_INFOS_MAX = DUN_CLIENT_CHANNELS_MAX * DUN_INFO_MAX };

/* Where a client wants to begin. */
struct sub_resume {
    bool recover;           /* after this position; else at the end of the log */
    struct dun_slice epoch; /* as sub_epoch_text() gave it out; empty: any */
    uint64_t seq;
    bool wants_messages; /* with the answer, as far as they fit; else the cursor sends them all */
    bool skips_values;   /* in a tree, without `recover`: it wants only new messages */
    /* Messages count as new from the read barrier's place in the log, not from its reply. */
    bool begins_early;
    bool polls;     /* the client comes back with its position after every response */
    bool by_server; /* the server subscribes, so the namespace's quota is not charged */
};

/* The answer to sub_start(). */
struct sub_start {
    /* After an error, the protocol ends the subscription. With DUN_E_IO the channel's log is late, and
     * the client tries again here. With DUN_E_FULL this edge has no room for the channel. With most
     * others, only another peer can serve it. */
    dun_err err;
    /* May explain DUN_E_IO to the client. It does explain DUN_E_CONFIG, which no retry cures. */
    const char *why;
    bool delayed; /* sub_start() has returned before this answer */
    uint64_t epoch, top;
    uint64_t from;           /* the client continues after this message */
    bool recovered;          /* nothing after the position it came with is lost */
    struct sub_gap gap;      /* if something is; else the reason is NONE */
    struct store_msg **msgs; /* the first ones after @from; borrowed */
    uint32_t count;
};

/* What a subscriber is granted; see access.h and struct sub. */
struct sub_options {
    bool recoverable, positioned;
    bool listed, announced, joins;
    /* Only its namespace's options or lists grant it, or its joins, so a reload can take that away. */
    bool by_options, joins_by_options;
    bool deletions; /* its protocol gets every deletion and expired message, and skips for itself */
    uint32_t issued_s; /* see access_issued_s() */
    uint64_t expires_s;
    struct dun_slice chan_info, data;
};

/* ---- what a protocol may know of a subscription ---- */

struct sub_terms {
    bool recoverable, positioned; /* as in sub_options */
    bool numbered;                /* its messages bear their positions */
    bool gets_gaps;               /* it is told when it misses messages */
    bool sparse;                  /* its offsets may skip although nothing is lost */
    bool has_parts;               /* only sub_write_position() can tell its epoch; see parts.h */
    bool has_encoding;            /* of its own; see sub_set_delivery() */
    bool has_offset;              /* its last message has told the client the cursor's position */
    struct dun_slice data;        /* until sub_drop_data() */
};

/* The last message that was added to the client's output. */
struct sub_position {
    uint64_t epoch, seq;
};

/* The subscriptions of a session, newest first. NULL: there is none, or no further one. */
struct sub *sub_first(const struct session *s);
struct sub *sub_next(const struct sub *sub);
struct session *sub_session(const struct sub *sub);
struct dun_slice sub_channel(const struct sub *sub);
const struct hub_namespace *sub_namespace(const struct sub *sub);
struct sub_terms sub_terms(const struct sub *sub);
uint64_t sub_expires_s(const struct sub *sub); /* wall clock; 0 = never */
uint64_t sub_tag(const struct sub *sub);       /* the protocol's own bits */
void sub_add_tag(struct sub *sub, uint64_t bits);
void sub_remove_tag(struct sub *sub, uint64_t bits);
/* When its first grant was issued; see access_issued_s(). */
uint64_t sub_issued_s(const struct sub *sub);
void sub_set_issued_s(struct sub *sub, uint64_t issued_s);
struct sub_position sub_position(const struct sub *sub);
/* Appends the epoch by which the client can resume, and returns the offset. */
uint64_t sub_write_position(const struct sub *sub, struct dun_buf *out);
/* The most bytes by which that epoch is longer than a plain one. */
size_t sub_position_excess(const struct sub *sub);
bool sub_is_placing(const struct sub *sub); /* its subscribe has not succeeded yet */
bool sub_is_behind(const struct sub *sub);  /* it has messages to catch up on */
/* Whether its client is in the middle of a round of values, and so has no position that it could keep. */
bool sub_is_in_round(const struct sub *sub);
/* For may_send() and begin_message(): the offset that @m has in its log, which a round does not show. */
uint64_t sub_offset_of(const struct sub *sub, const struct store_msg *m);

/* ---- what it may do ---- */

/* NULL: @s is not subscribed to it. */
struct sub *sub_find(const struct session *s, struct dun_slice channel);
/* Whether @s stays within SUB_FILTERS_MAX and SUB_INFOS_MAX with so many more bytes.
 * @renewed: the subscription whose chan_info is replaced, or NULL. */
bool sub_state_fits(const struct session *s, size_t filter, size_t info, const struct sub *renewed);
/* Registers the subscription for delivery. The caller then calls sub_start().
 * Returns NULL if this edge has no room for another channel of the client (budget.h). */
struct sub *sub_create(struct session *s, struct dun_slice channel, const struct hub_namespace *ns,
                       const struct sub_options *o);
void sub_destroy(struct sub *sub);
/* Before sub_start(). @filter is copied, and may be empty; @encoding may be NULL. */
void sub_set_delivery(struct sub *sub, struct dun_slice filter,
                      const struct hub_encoding *encoding);
/* Takes the basis, the expiry and the chan_info of a new grant. */
void sub_renew(struct sub *sub, const struct sub_options *o);
void sub_drop_data(struct sub *sub); /* the client has got it */
/* Who the subscriber is in its channel. Its protocol has identify(). @out may borrow from @id. */
void sub_identify(const struct sub *sub, char id[HUB_CLIENT_ID_MAX], struct hub_client *out);
/* Places the cursor by this peer's own log. The answer goes to the protocol's started(): before
 * this returns, or later if the position has to wait for a read barrier (wait.h).
 * A subscription that is not recoverable gets a gap in place of the messages that it missed. That
 * holds without a history too: the position may be from a peer that keeps one. */
void sub_start(struct sub *sub, const struct sub_resume *r);
/* Returns true if a peer has given out @r as the position of the Kafka pattern @channel. If @ns lacks
 * allow_wildcards, the name would be a silent key here, so sub_start() refuses it. */
bool sub_resumes_pattern(const struct hub_namespace *ns, struct dun_slice channel,
                         const struct sub_resume *r);
/* For started(): the reply holds @st's messages. Else the cursor goes back and sends them later. */
void sub_reply_holds(struct sub *sub, const struct sub_start *st, bool holds);
/* For lost(): moves the cursor to the end of @gap. */
void sub_skip_gap(struct sub *sub, const struct sub_gap *gap);
/* Returns true if @m passes the subscriber's filter. */
bool sub_wants(const struct sub *sub, const struct store_msg *m);
/* Moves the cursors of @s that have all messages of a sparse log to where that was read.
 * false: it has no cursor in such a log whose position a client could be told. */
bool sub_advance_idle(struct session *s);
/* The same for one cursor. Returns false if this peer cannot know how far that is. */
bool sub_advance(struct sub *sub);
/* A tree may drop the channels that lie after an offset, once that is so old. Returns 0 unless @sub
 * is live in a tree, and its client can recover. */
uint64_t sub_offset_lifetime_ms(const struct sub *sub);
/* The protocol's may_send() has refused a message, and may take it now. */
void sub_wake(struct sub *sub);

#endif
