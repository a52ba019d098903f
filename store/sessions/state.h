/* store/sessions/state.h: what a session has besides its record, if it or its will outlives its connection,
 * or if it is in a share. Only the files of store/ may include this.
 * (1) Its subscriptions are in the order of their ids.
 * (2) A share has at least one member, and only a member that is connected holds a slot. The connected
 *     members come first in its list, so absent ones cost no work.
 * (3) A session without a connection is in the heap, by the time of its delayed will or its end. */
#ifndef DUN_STORE_SESSIONS_STATE_H
#define DUN_STORE_SESSIONS_STATE_H

#include "base/map.h"
#include "base/u16_set.h"
#include "store/backlog/claim.h"
#include "store/sessions/command.h"
#include "store/sessions/cost.h"

/* See window.h. */
struct session_window {
    uint64_t sent_to;
    uint32_t count, len;
    uint8_t deliveries[]; /* as in a session_entry; there is at least one */
};

/* See pending.h. */
struct session_pending {
    struct dun_min_node offset; /* in the share's heap */
    struct dun_list_node link;  /* in its member's list for its slot, or in the slot's orphans */
    uint64_t stamp;             /* counts only while it has a member */
    uint16_t packet_id;
};

/* What a member of a share has during one connection. */
struct session_member {
    uint64_t busy;                          /* the counter of SESSION_BUSY */
    struct dun_list pending[SESSION_SLOTS]; /* see pending.h */
};

struct session_sub {
    struct session_state *state;
    struct session_share *share; /* NULL: it is an ordinary subscription */
    struct dun_list_node in_share;
    union {                            /* either may be NULL */
        struct session_window *window; /* without a share; see window.h */
        struct session_member *member; /* with one */
    };
    uint64_t seq;               /* its client has acknowledged all messages up to this offset */
    struct backlog_claim claim; /* local; a member has that of its share instead */
    uint32_t id, identifier;
    uint16_t len;
    uint8_t options;
    bool owes_values : 1;
    bool is_claimant : 1; /* it counts in the claimants of its share */
    uint8_t filter[];
};

struct session_slot {
    struct session_sub *holder; /* NULL: it is free */
    uint64_t seq;               /* its messages up to this offset are acknowledged or pending */
    uint64_t sent_to;           /* an earlier holder may have got the messages up to this offset */
    uint64_t lease;             /* how often it has been lent, or its holder has adopted orphans */
    uint64_t first_lease;       /* with which its holder got it; all leases since then are valid */
    struct dun_list orphans;    /* its pending deliveries without a member */
    bool is_recalled;
};

/* Its key is the tree, user and filter of any member. */
struct session_share {
    struct dun_map_node node;
    struct dun_list_node in_changed;
    struct dun_list members;
    uint32_t member_count;
    uint32_t claimants;          /* its members with QoS 1 */
    struct backlog_claim claim;  /* local */
    struct dun_min_heap pending; /* all its pending deliveries, by offset */
    struct session_slot slots[SESSION_SLOTS];
};

struct session_state {
    struct session_record *record;
    struct session_sub **subs;
    struct dun_u16_set unreleased; /* the packet identifiers of publishes with QoS 2 */
    uint64_t epoch;                /* the tree's, when its last connection began */
    uint64_t sent_to;              /* its client may have got the messages up to this offset */
    uint64_t left_ms;              /* the group's clock, when its last connection ended */
    uint64_t will_since_ms;        /* not 0: its waiting will spares values from after this time */
    struct dun_min_node due;       /* see (3) */
    uint32_t expiry_s, will_delay_s;
    uint32_t
        will_grace_s; /* its will waits at least so long after `left_ms`, even beyond the expiry */
    uint32_t sub_count, sub_cap, sub_bytes; /* the last by session_sub_bytes() */
    uint8_t left_reason;                    /* enum session_reason */
};

/* The states of a group. Zero-initialise to start. */
struct session_states {
    struct dun_min_heap heap;
    struct backlogs *backlogs; /* of the group */
    struct dun_map shares;
    struct dun_list changed; /* shares whose slots are yet to be lent; empty between operations */
    uint64_t bytes;
    uint64_t unreleased_bytes, delivery_bytes; /* these are parts of `bytes` */
};

void session_states_deinit(struct session_states *all); /* no state may be left */
struct session_state *session_state_create(struct session_states *all, struct session_record *r);
void session_state_destroy(struct session_states *all, struct session_state *s);
/* Removes its subscriptions and unreleased identifiers. */
void session_state_clear(struct session_states *all, struct session_state *s);
/* Takes back the slots and deliveries of @s, whose connection has ended or begun, and touches its shares. */
void session_state_leave_slots(struct session_states *all, const struct session_state *s);
void session_state_set_unreleased(struct session_states *all, struct session_state *s, uint16_t id,
                                  bool is_unreleased);
void session_state_release_all(struct session_states *all, struct session_state *s);

/* Returns for how long after `left_ms` the will of @s waits. */
static inline uint32_t session_will_wait_s(const struct session_state *s)
{
    uint32_t delay_s = s->will_delay_s < s->expiry_s ? s->will_delay_s : s->expiry_s;
    return delay_s > s->will_grace_s ? delay_s : s->will_grace_s;
}

/* Returns true if its QoS is above 0. */
static inline bool session_sub_is_owed(const struct session_sub *sub)
{
    enum { OPTION_QOS = 3 };
    return (sub->options & OPTION_QOS) != 0;
}

static inline bool session_sub_has_window(const struct session_sub *sub)
{
    return sub->share == NULL && sub->window != NULL;
}

static inline uint64_t session_sub_window_cost(const struct session_sub *sub)
{
    return session_sub_has_window(sub) ? session_window_cost(sub->window->len) : 0;
}

static inline struct dun_slice session_sub_filter(const struct session_sub *sub)
{
    return dun_slice(sub->filter, sub->len);
}

struct session_sub *session_sub_find(const struct session_state *s, uint64_t id);
/* Adds the subscription of a SUBSCRIBE entry. Returns NULL if @e is invalid, or if @s has no room for it. */
struct session_sub *session_sub_add(struct session_states *all, struct session_state *s,
                                    const struct session_entry *e);
/* Returns the SUBSCRIBE entry that would add @sub. */
struct session_entry session_sub_entry(const struct session_sub *sub);
/* Replaces the window of @sub, which is in no share. With a @count of 0, it has none. */
void session_sub_set_window(struct session_states *all, struct session_sub *sub, uint64_t sent_to,
                            struct dun_slice deliveries, uint32_t count);
void session_sub_remove(struct session_states *all, struct session_sub *sub);

/* Makes @sub a member of @share. With NULL, it creates a share with this @hash at the position of @sub. */
void session_share_join(struct session_states *all, struct session_share *share, uint64_t hash,
                        struct session_sub *sub);
void session_share_touch(struct session_states *all,
                         struct session_share *share); /* it has changed */
/* Returns the `member` of @sub, which is connected, and creates it if there is none. */
struct session_member *session_member_of(struct session_sub *sub);
/* Adds @d to the share of @sub, as a delivery of @sub, or with @is_orphan of nobody. */
void session_pending_add(struct session_states *all, struct session_sub *sub,
                         struct session_delivery d, uint64_t stamp, bool is_orphan);
/* @sub is any member of the share. */
void session_pending_remove(struct session_states *all, const struct session_sub *sub,
                            struct session_pending *p);
uint64_t session_share_lowest_seq(const struct session_share *share); /* of its slots */

#endif
