/* store/sessions/command.h: what workers and primaries ask of the table of sessions, and its notices.
 * Commands are the data of a publish to the tree's command channel, so ordering, retries and edges need
 * nothing new. Notices are messages in one channel of the tree for each worker, which reads them with a
 * cursor. Both are a run of entries in msgpack: a type, and the fields that command.c lists for it. */
#ifndef DUN_STORE_SESSIONS_COMMAND_H
#define DUN_STORE_SESSIONS_COMMAND_H

#include "base/limits.h"
#include "base/mp.h"

#define SESSION_SHARE_PREFIX "$share/" /* of the filters of shares */

enum {
    SESSION_CLIENT_MAX = 1024, /* bytes of a client id */
    SESSION_FILTER_MAX = 2 * DUN_CHANNEL_MAX,
    SESSION_SUBS_BYTES_MAX = 960 << 10, /* of a session, so that one command can name them all */
    SESSION_WINDOW_MAX = 1024,          /* deliveries in one entry, except for SAVE_OFFERED */
    SESSION_SLOTS = 32,                 /* of a share */
    SESSION_MEMBERS_MAX = 1024 /* a share with so many connected members takes no new one */
};

/* The seq in the result of commands. It may also be the id of a connection; see (4) of apply.h. */
enum {
    SESSION_DONE = 1,
    SESSION_FOUND, /* an ATTACH has resumed a session, or a REMOVE has ended one */
    SESSION_IN_USE /* an ATTACH with SESSION_IF_FREE has done nothing, below format level 3 */
};

/* The numbers are in logs and files. */
enum session_entry_type {
    /* Gives the session of `user` and `client` to the connection in the publish's fence. */
    SESSION_ATTACH = 1,
    SESSION_DETACH, /* ends `conn` */
    SESSION_RETIRE, /* lets the primary end all connections of `worker` */
    SESSION_REMOVE, /* ends the session of `user` and `client` */
    SESSION_DUE,    /* publishes the delayed will of `conn`, or ends its session, if it is time */
    SESSION_SAVE,   /* the position of the subscription `id` of `conn` */
    SESSION_SAVE_SLOT, /* the position of a slot that this subscription holds */
    /* These four need a running number. The worker chooses the ids of a session's subscriptions. */
    SESSION_SUBSCRIBE, /* also a notice, before RESUMED */
    SESSION_UNSUBSCRIBE,
    SESSION_RELEASE, /* the packet identifier `id` */
    SESSION_CLEAR,   /* makes the session as good as new */
    /* notices */
    SESSION_TAKEN_OVER, /* `conn` has lost its session to another connection */
    SESSION_REMOVED,
    SESSION_RETIRED,    /* all connections of the worker have ended, or soon will */
    SESSION_UNRELEASED, /* before RESUMED */
    SESSION_RESUMED,    /* `conn` has got all of its session; `seq` is the tree's head */
    SESSION_LENT,
    SESSION_RECALLED, /* the holder is to return the slot */
    SESSION_PRUNE,    /* a command; see list.h */
    SESSION_SAVE_WINDOW, /* as SAVE; up to `sent_to`, only the messages in `window` are unacknowledged */
    SESSION_WINDOW,      /* a notice with what that has saved, right after its SUBSCRIBE */
    /* As SAVE_SLOT. The slot's messages up to `seq` were offered, and this member still has `window`. */
    SESSION_SAVE_OFFERED,
    SESSION_ADOPTED, /* a notice: the slot's holder is to send `window`, which another member has left */
    SESSION_BUSY, /* the member `id` has changed `options` times; while that is odd, it wants no slots */
    SESSION_REPLACE, /* as ATTACH, if the session's last connection is `conn`; see apply.h */
    /* As DETACH, for `reason`. With `delay_s`, the will waits so long for the client to return. Unless
     * `ago_ms` is 0, the connection may have ended so long ago, and its will spares newer values. */
    SESSION_LEAVE,
    SESSION_ANNOUNCE, /* the operation's next ATTACH or REPLACE has events in the channel `filter` */
    /* These are for routes; see route.h. In them, `client` is the name of a route. */
    SESSION_ROUTE_CLAIM, /* gives it to the fence's connection, if it is still at `conn` and the number `id` */
    SESSION_ROUTE_SAVE, /* has a running number; adds `id` losses, and saves `seq` or the positions in `window` */
    SESSION_ROUTE_DROP, /* removes it, with the same condition as a CLAIM */
    SESSION_ENTRY_TYPES
};

/* Why a connection has ended. The numbers are in logs and files, and events.c has the words. */
enum session_reason {
    SESSION_END_UNKNOWN,
    SESSION_END_DISCONNECT,
    SESSION_END_CONNECTION_LOST,
    SESSION_END_KEEP_ALIVE,
    SESSION_END_TAKEN_OVER,
    SESSION_END_OPERATOR,
    SESSION_END_REFUSED,
    SESSION_END_LOGIN_EXPIRED,
    SESSION_END_PEER_STOPPED,
    SESSION_END_PEER_UNAVAILABLE,
    SESSION_END_PEER_DIED,
    SESSION_REASONS
};

enum session_flag {
    SESSION_WITH_WILL = 1,       /* DETACH: the will is published, and not discarded */
    SESSION_NEW_EXPIRY = 1 << 1, /* DETACH: `expiry_s` counts */
    SESSION_CLEAN = 1 << 2,      /* ATTACH: an earlier session ends */
    SESSION_OWES_VALUES =
        1 << 3,                 /* SUBSCRIBE, SAVE: retained messages are yet to be acknowledged */
    SESSION_RETURNS = 1 << 4,   /* SAVE_SLOT: its holder gives it back */
    SESSION_NEW_EPOCH = 1 << 5, /* RESUMED: messages may be lost since its last connection began */
    SESSION_IF_FREE = 1 << 6,   /* ATTACH: it takes over no connection; see (4) of apply.h */
    SESSION_CANCELS_WILL = 1 << 7 /* ATTACH: a takeover drops the old will */
};

/* The fields mean the same as those of state.h. */
struct session_entry {
    enum session_entry_type type;
    uint64_t conn, worker; /* random ids, never 0 */
    uint64_t flags, expiry_s, delay_s, reason, ago_ms;
    uint64_t id, options, identifier, slot, lease;
    uint64_t seq, sent_to; /* offsets; the store lowers them to the tree's head */
    struct dun_slice peer, user, client, filter;
    struct dun_slice will;   /* an encoded publish (store/op.h) to the same tree, or empty */
    struct dun_slice window; /* deliveries in the order of their sending; see below */
};

/* A message that a client has not acknowledged. */
struct session_delivery {
    uint64_t offset;
    uint16_t packet_id; /* 0: it was not sent yet */
    bool is_value;      /* it was sent as a retained message */
};

void session_delivery_write(struct dun_buf *window, struct session_delivery d);
/* Returns as session_entry_read(). */
bool session_delivery_read(struct mp_reader *window, struct session_delivery *out);

/* What a subscription counts towards SESSION_SUBS_BYTES_MAX. No entry about it or a slot is longer. */
static inline uint32_t session_sub_bytes(struct dun_slice filter)
{
    return (uint32_t)filter.len + 40 +
           (dun_slice_starts(filter, SESSION_SHARE_PREFIX) ? 56 * SESSION_SLOTS : 0);
}

/* Returns the slot of the message at @offset. The golden ratio spreads any regular run of offsets evenly. */
static inline uint32_t session_slot_of(uint64_t offset)
{
    return (uint32_t)((offset * 0x9E3779B97F4A7C15U >> 32) * SESSION_SLOTS >> 32);
}

void session_entry_write(struct dun_buf *b, const struct session_entry *e);
/* Returns false at the end, or if the entry is malformed; mp_at_end() tells which. */
bool session_entry_read(struct mp_reader *r, struct session_entry *out);

/* Returns the channel for the notices of @worker, or with 0 the command channel. @root is "@NAME:". */
struct dun_slice session_channel(struct dun_slice root, uint64_t worker, char out[DUN_CHANNEL_MAX]);

#endif
