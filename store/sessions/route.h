/* store/sessions/route.h: the replicated state of the routes between a tree and Kafka (transport/routes/).
 * A route has one holder, which is a voter, and which names itself by a random connection id.
 * (1) A claim succeeds only if the route has not changed since the claimant has looked at it.
 * (2) The holder's saves and imports count only in an unbroken run of numbers, within one epoch. Unlike a
 *     session's publish, a refused one does not use up its number, so no later record overtakes it.
 * (3) One operation stores an imported message and the position of its partition.
 * (4) An export is owed all messages after its position, also those with QoS 0 (backlog/README.md).
 * (5) An import is known by its name and its topic, so a voter with another configuration resets no position.
 * Call these functions under the lock of the tree's group. */
#ifndef DUN_STORE_SESSIONS_ROUTE_H
#define DUN_STORE_SESSIONS_ROUTE_H

#include "store/sessions/command.h"
#include "store/store.h"

#define ROUTE_USER "$kafka" /* is charged for the retained messages of imports */

enum {
    ROUTE_NAME_MAX = 32,
    ROUTE_PARTITIONS_MAX = 1024,
    /* An export is dropped once all voters have been in contact for so long, and none has held it. */
    ROUTE_UNUSED_MS = 30000
};

/* The numbers are in logs and files. */
enum route_flag {
    ROUTE_IMPORTS = 1,       /* CLAIM: `filter` is a topic of Kafka */
    ROUTE_OWES_GAP = 1 << 1, /* SAVE: no record tells of the last loss yet. CLAIM: it is a loss. */
    ROUTE_LACKS_KAFKA = 1 << 2, /* SAVE: a voter that reaches Kafka should take the route */
    ROUTE_LETS_GO = 1 << 3      /* SAVE */
};

/* Where an import goes on in a partition, and how it knows that this is still the same log. */
struct route_position {
    uint64_t next;
    /* No record before `anchor` has a time from `anchor_ms` on. An `anchor` of 0 says nothing. */
    uint64_t anchor, anchor_ms;
};

/* Appends a position to the `window` of a SAVE. */
void route_position_write(struct dun_buf *window, uint32_t partition, struct route_position p);

struct route_state {
    char holder[DUN_NAME_MAX + 1]; /* the last one; empty: there is no such route */
    uint64_t conn, number;         /* `conn` is 0 while the route is free */
    uint64_t flags;                /* enum route_flag */
    uint64_t epoch, seq;           /* Kafka has all messages of an export up to this offset */
    uint64_t losses, loss_ms;      /* how many were reported, and the group's clock at the last */
    uint32_t partition_count;      /* 0: an import has yet to save where it begins */
    dun_err refusal;               /* local: why an operation of `conn` has not counted */
};

struct route_view {
    struct route_state state;
    uint64_t epoch, head, clock_ms; /* of the tree */
    int64_t lag_ms;                 /* see store_lag_ms() */
    uint64_t lost_to;               /* this peer may lack messages of an export up to this offset */
};

struct route_lag {
    uint64_t messages, bytes, age_ms;
    uint64_t room_bytes; /* about so many more fit, if nothing else grows */
};

struct route_key {
    uint32_t group;
    struct dun_slice root, name;
    struct dun_slice topic; /* of an import; empty for an export */
};

struct route_view store_route(const struct store *s, struct route_key key);
struct route_lag store_route_lag(const struct store *s, struct route_key key); /* of an export */
/* Returns true if a claim with @filter, which has its root, may drop messages that an export is owed, or if
 * a claim leaves behind the topic that an import has last read. */
bool store_route_would_drop(const struct store *s, struct route_key key, struct dun_slice filter);
/* Fills @out with the messages of an export after @seq, each with a reference. Returns their number. */
uint32_t store_route_read(const struct store *s, struct route_key key, uint64_t seq,
                          struct store_msg **out, uint32_t max);
/* Copies the `partition_count` positions of an import. */
void store_route_positions(const struct store *s, struct route_key key, struct route_position *out);
/* Returns the offset before the tree's messages from the time @since_ms on, which should be few. */
uint64_t store_route_recent(const struct store *s, struct route_key key, uint64_t since_ms);

#endif
