/* store/op.h: the operations that replication orders and every peer applies.
 * Why: only operations change a replicated sequence number, epoch, key or request window. So peers
 * that have applied the same operations have the same state.
 * Encoding: one msgpack array, [type, origin, origin_boot, request, ...]. An operation is decoded,
 * and so validated, before it is replicated. Slices borrow from the encoded bytes. */
#ifndef DUN_STORE_OP_H
#define DUN_STORE_OP_H

#include "base/buf.h"
#include "base/err.h"
#include "base/id.h"
#include "base/limits.h"
#include "store/idempotency.h"

enum store_op_type {
    STORE_OP_PUBLISH = 1,
    STORE_OP_DROP = 2,  /* drop idle channels, except for their positions, old keys and values */
    STORE_OP_EPOCH = 3, /* first operation of a new era: every channel gets this epoch */
    STORE_OP_SEAL = 4,  /* last operation of a configuration; the store only validates it */
    STORE_OP_INTENT = 5 /* replaces store_group_intent() */
};

enum { STORE_DROP_MAX = 256 /* channels in one DROP */, STORE_INTENT_MAX = 4096 /* bytes */ };

/* As store_op.origin: the origin is known by a random id. Peers submit nothing else, but the log
 * of an upgraded cluster may still have requests whose origin is a voter's index. */
enum { STORE_ORIGIN_BY_ID = DUN_VOTERS_MAX };

#define STORE_BORN_MS_MAX ((uint64_t)INT64_MAX)

#define STORE_STATE_MAX ((uint64_t)1 << 56) /* of bytes_max and other_bytes below */

/* The limit by which all voters judge an operation; see state_memory.h. */
struct store_state_limit {
    uint64_t bytes_max;    /* state_memory; 0: the flags state_full count instead */
    uint64_t other_bytes;  /* the state of the other groups */
    uint64_t excess_bytes; /* what the common user holds above bytes_max */
    bool is_hard;
};

/* Ties a publish in a tree to the connection of a session; see sessions/apply.h. All zeros: it has none. */
struct store_fence {
    uint64_t conn;
    /* Counts the connection's publishes and commands. It is 0 only with `has_commands`. */
    uint64_t number;
    union {
        uint64_t boot; /* with `has_commands`: of the origin, which sets it */
        uint64_t
            next; /* otherwise, not 0: an import goes on at this offset; see sessions/route.h */
    };
    union {
        uint16_t packet_id; /* not 0: the session keeps it until it is released */
        uint16_t partition; /* with `next` */
    };
    bool has_commands; /* the data is for the table of sessions, and is not published */
    bool state_full;   /* the sessions must not grow; the origin decides */
    struct store_state_limit limit;
};

static inline bool store_fence_is_set(const struct store_fence *f)
{
    return f->number != 0 || f->has_commands;
}

/* Ties a publish to the one before it in its channel, so that both can be under way together. It
 * excludes a fence. */
struct store_chain {
    bool
        is_set; /* its key is remembered even if its version is outdated, so that the next one finds it */
    struct store_key_id
        after; /* it is refused unless this key is known; all zeros: it is the first */
};

struct store_publish_options {
    struct store_fence fence;
    struct store_chain chain;
    bool skip_history; /* it goes to subscribers, but gets no position and is not retained */
    /* The message becomes the channel's last value; see values.h. Outside trees, any other message with
     * a position ends that value. Not with skip_history. */
    bool keep;
    bool
        state_full; /* with `keep`: refuse the message if the values would grow; its origin decides */
    /* Not 0: it is published only if this is above the channel's last version, or if version_epoch
     * is neither 0 nor that of the last version. Not with skip_history. */
    uint64_t version;
    uint64_t version_epoch; /* see store_version_epoch(); 0 without a version */
    uint64_t value_ttl_ms;  /* with `keep`: how long the value lasts; 0: for ever */
};

static inline bool store_publish_is_plain(const struct store_publish_options *o)
{
    return !o->skip_history && o->version == 0 && !o->keep;
}

/* An unkeyed hash, the same on every peer. It finds damage, not forgery. */
uint64_t store_fixed_hash(struct dun_slice bytes);
/* The number that stands for the publisher's name of an epoch; 0 only for the empty one. */
uint64_t store_version_epoch(struct dun_slice name);

struct store_member {
    struct dun_slice name;
    struct dun_id id; /* none: the seat is vacant */
};

struct store_op {
    enum store_op_type type;
    /* The request that a peer submitted, so that a repeat of it is not applied again. request 0: an
     * operation that a primary makes itself, applied each time. */
    uint32_t origin;      /* voter index, or STORE_ORIGIN_BY_ID */
    uint64_t origin_boot; /* or the origin's id */
    uint64_t request;     /* by id, only a PUBLISH has one */
    /* Only in a PUBLISH by id, else 0; see origins.h. */
    uint64_t unanswered; /* the origin's lowest request without an answer; <= request */
    uint64_t born_ms;    /* the group's clock as the origin knew it; the same in each copy */
    union {
        struct {
            struct dun_slice channel; /* 1..DUN_CHANNEL_MAX; no pattern, see pattern.h */
            struct dun_slice key;     /* idempotency key or empty, <= DUN_KEY_MAX */
            struct dun_slice data;    /* a payload, <= DUN_PAYLOAD_MAX */
            struct dun_slice tags;    /* JSON object or empty, <= DUN_TAGS_MAX */
            struct dun_slice info;    /* publisher's ClientInfo JSON or empty, <= DUN_INFO_MAX */
            struct store_publish_options options;
        } publish;
        struct {
            uint64_t until_ms;       /* keep channels with a later publish */
            uint64_t keys_before_ms; /* drop keys from before this time */
            uint32_t count;          /* may be 0 */
            struct dun_slice channels[STORE_DROP_MAX];
        } drop;
        struct {
            uint64_t epoch;
        } epoch;
        struct {
            uint64_t era, num; /* the first view of the next configuration */
            uint32_t count;    /* at least 1 */
            struct store_member members[DUN_VOTERS_MAX]; /* by rising name */
        } seal;
        struct dun_slice intent; /* 1..STORE_INTENT_MAX */
    };
};

/* Appends the encoding of @op to @out. */
void store_op_encode(const struct store_op *op, struct dun_buf *out);
/* Errors: DUN_E_MALFORMED, DUN_E_TOO_BIG; *out is then unspecified. */
dun_err store_op_decode(struct dun_slice bytes, struct store_op *out) DUN_MUST_USE;
/* Returns that field of a valid operation, without decoding the rest. */
uint64_t store_op_origin_boot(struct dun_slice bytes);

#endif
