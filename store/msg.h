/* store/msg.h: one published message, immutable and reference-counted.
 * Why: the channel log, commit batches and slow readers on several threads share it. Memory is what
 * limits history, so a message lies in one allocation with its payload: at the start of its body.
 * Only an alias, and a message with a large payload, share the body of something else. */
#ifndef DUN_STORE_MSG_H
#define DUN_STORE_MSG_H

#include "base/blob.h"
#include "base/list.h"

/* At an edge, a notice stands among a channel's messages where some are missing, so its subscribers
 * learn of that before they get a later one. A notice has no payload, and its seq is 0. */
enum store_msg_kind {
    STORE_MSG_PUBLISHED,
    STORE_MSG_JUMPED,    /* the channel goes on after prev_seq in epoch */
    STORE_MSG_PASSED,    /* in a tree, it had no message after prev_seq, up to passed_seq */
    STORE_MSG_MISSED,    /* messages with skip_history may be missing */
    STORE_MSG_WATERMARK, /* the channel's tree has the watermark passed_seq in epoch; see cache.h */
    STORE_MSG_LAG        /* store_position.lags of the channel has changed */
};

struct store_msg {
    atomic_uint refs;
    uint16_t tags_len, info_len;
    uint64_t seq;      /* rises within a channel; may leave holes. 0: it is in no log */
    uint64_t prev_seq; /* of the message before it in the channel; 0 = it is the first */
    uint64_t epoch;
    union {
        uint64_t time_ms; /* the group's clock when it was published */
        uint64_t passed_seq;
    };
    struct dun_slice data; /* the tags and the info follow it in the body */
    /* For retention; only the store's writer may touch these two. */
    struct dun_list_node fifo;   /* older messages come first */
    struct store_channel *owner; /* whose ring holds it; NULL when not retained */
    uint16_t channel_len;
    unsigned kind : 3; /* enum store_msg_kind */
    bool skipped : 1;  /* a copy that ends a round in which the subscriber has missed messages */
    /* The store had forgotten the channel, or never known it, so prev_seq may be too high. */
    bool prev_guessed : 1;
    bool is_alias : 1; /* `channel` is a pattern; see store_msg_alias() */
    bool retained : 1; /* a copy that hands a last value of a tree to a new subscriber */
    bool shares_body : 1;
    unsigned tags_gap : 2, info_gap : 2; /* an operation has so many bytes before these parts */
    char channel[];                      /* channel_len bytes, NUL-terminated */
};

struct store_payload {
    struct dun_slice data, tags, info;
};

/* The message has one reference, and the caller sets its numbers. @body is NULL, or holds the parts of
 * @p in their order. Then a large payload is not copied. */
struct store_msg *store_msg_create(struct dun_slice channel, struct store_payload p,
                                   struct dun_blob *body);
/* For a body that is yet to be written: message and body share one allocation. Begin with an empty
 * @b, append about @expected bytes, and take the message, which leaves @b empty. It has one
 * reference, and its data is all that was appended. */
void store_msg_begin(struct dun_buf *b, struct dun_slice channel, size_t expected);
struct store_msg *store_msg_take(struct dun_buf *b);
/* Divides the data of a message that was just taken into these three parts. */
void store_msg_divide(struct store_msg *m, size_t data_len, size_t tags_len, size_t info_len);
struct dun_blob *store_msg_body(const struct store_msg *m);
/* A message like @m, with which it shares the payload, but in the log of @name. That is a pattern which
 * matches store_msg_origin(@m), or that channel itself. It has one reference. */
struct store_msg *store_msg_alias(const struct store_msg *m, struct dun_slice name);
/* A copy of @m and its body, with the same cost and one reference. No other thread may use @m meanwhile. */
struct store_msg *store_msg_clone(const struct store_msg *m);
struct store_msg *store_msg_ref(struct store_msg *m);
void store_msg_unref(struct store_msg *m); /* NULL is fine; any thread */

/* What malloc takes for @size bytes: a word more, in steps of STORE_HEAP_STEP. */
enum { STORE_HEAP_STEP = 16 };
static inline size_t store_heap_cost(size_t size)
{
    return (size + sizeof(size_t) + STORE_HEAP_STEP - 1) / STORE_HEAP_STEP * STORE_HEAP_STEP;
}

/* Bytes it accounts for in the memory budget. */
size_t store_msg_cost(const struct store_msg *m);

/* The channel that @m was published to. An alias has it after its own name: a length, and the bytes. */
static inline struct dun_slice store_msg_origin(const struct store_msg *m)
{
    const uint8_t *origin = (const uint8_t *)m->channel + m->channel_len + 1;
    return m->is_alias ? dun_slice(origin + 1, origin[0]) : dun_slice(m->channel, m->channel_len);
}

static inline bool store_msg_is_notice(const struct store_msg *m)
{
    return m->kind != STORE_MSG_PUBLISHED;
}

static inline struct dun_slice store_msg_tags(const struct store_msg *m)
{
    return dun_slice(m->data.data + m->data.len + m->tags_gap, m->tags_len);
}

static inline struct dun_slice store_msg_info(const struct store_msg *m)
{
    return dun_slice(store_msg_tags(m).data + m->tags_len + m->info_gap, m->info_len);
}

static inline size_t store_msg_payload_bytes(const struct store_msg *m)
{
    return m->data.len + m->tags_len + m->info_len;
}

#endif
