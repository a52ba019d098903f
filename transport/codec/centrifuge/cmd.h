/* transport/codec/centrifuge/cmd.h: the Centrifuge client protocol, version 2: commands and replies.
 * Why structs and a codec: the protocol has two framings, JSON and Protobuf, and what a command
 * does depends on neither. cmd_json.h is the codec for JSON; cmd_client.h is the client's side.
 * (1) A decoded command borrows from the message and from the scratch buffer.
 * (2) `info` and `tags` are JSON text, validated once and never printed anew. So is `data`, unless
 * it is marked as something else (payload.h). */
#ifndef DUN_TRANSPORT_CODEC_CENTRIFUGE_CMD_H
#define DUN_TRANSPORT_CODEC_CENTRIFUGE_CMD_H

#include "transport/codec/centrifuge/cmd_codes.h"
#include "transport/codec/filter.h"
#include "transport/codec/json.h"

/* ---- requests ---- */

struct cmd_connect {
    struct dun_slice token, name, version; /* decoded; empty = absent */
    struct dun_slice data;                 /* raw JSON; empty = absent */
    struct dun_slice subs;                 /* encoded, for read_subs of the codec */
    struct dun_slice headers;              /* likewise, for find_header */
};

struct cmd_subscribe {
    struct dun_slice channel, token;
    struct dun_slice data; /* raw JSON; empty = absent */
    struct dun_slice epoch;
    uint64_t offset;
    bool recover, positioned, recoverable, join_leave;
    int64_t flag; /* CMD_FLAG_* */
    int32_t type; /* 0 = stream; others are not for us (error 108) */
    struct dun_slice delta;
    struct dun_slice tf; /* encoded, for read_filter of the codec; empty = absent */
};

enum { CMD_FLAG_CHANNEL_IDS = 1, CMD_FLAG_ERROR_UNRECOVERED = 2 };

struct cmd_publish {
    struct dun_slice channel;
    struct dun_slice data; /* a payload; empty = absent (error 107) */
    bool reads_as_json;    /* see struct hub_publish */
};

struct cmd_history {
    struct dun_slice channel;
    int32_t limit; /* 0 = position only; negative = all */
    bool has_since, reverse;
    uint64_t since_offset;
    struct dun_slice since_epoch; /* empty = not checked */
};

struct cmd_channel { /* unsubscribe, presence, presence_stats */
    struct dun_slice channel;
};

struct cmd_send {
    struct dun_slice data; /* raw JSON; empty = absent */
};

struct cmd_rpc {
    struct dun_slice method;
    struct dun_slice data; /* raw JSON; empty = absent */
};

struct cmd_refresh { /* refresh has no channel */
    struct dun_slice channel, token;
};

struct cmd {
    uint32_t id; /* 0 for PONG, and allowed for SEND */
    enum cmd_type type;
    bool bad_value; /* a member is not what it must be (error 107); the request is empty */
    union {
        struct cmd_connect connect;
        struct cmd_subscribe subscribe;
        struct cmd_channel unsubscribe, presence, presence_stats;
        struct cmd_publish publish;
        struct cmd_history history;
        struct cmd_send send;
        struct cmd_rpc rpc;
        struct cmd_refresh refresh, sub_refresh;
    };
};

/* Commands of a client that reads an HTTP stream, and so has to send them by other requests. */
struct cmd_post {
    struct dun_slice node, session; /* as the result of its connect had them */
    struct dun_slice commands;      /* still encoded */
};

/* ---- results and pushes ---- */

struct cmd_publication {
    struct dun_slice data;  /* a payload, not empty */
    struct dun_slice tags;  /* raw JSON object of strings; empty = none */
    struct dun_slice info;  /* raw JSON ClientInfo; empty = none */
    uint64_t offset;        /* 0 = channel without history */
    uint64_t time_ms;       /* 0 = left out */
    struct dun_slice epoch; /* left out when empty; the reference sends it with offset 1 */
    bool
        as_text; /* in JSON `data` is a string that holds the payload: see `delta` of a subscribe */
    bool delta;  /* as_text too: `data` is what has changed (fossil.h) */
};

struct cmd_client_info {
    struct dun_slice user, client;         /* text, always written */
    struct dun_slice conn_info, chan_info; /* raw JSON; empty = none */
};

struct cmd_subscribe_result {
    bool recoverable, positioned, was_recovering, recovered, expires, delta;
    bool sparse; /* offsets leave holes. In JSON only; SDKs ignore the field */
    struct dun_slice epoch;
    uint64_t offset;
    uint32_t ttl_s; /* written whenever expires is set */
    const struct cmd_publication *publications;
    size_t publication_count;  /* only when recovered (asserted with was_recovering) */
    struct dun_slice gap;      /* why messages are lost; empty = none are. SDKs ignore the field */
    uint64_t gap_from, gap_to; /* first and last offset that is missing */
    struct dun_slice data;     /* raw JSON; empty = none */
};

struct cmd_connect_result {
    struct dun_slice client, version; /* client must not be empty */
    bool expires, pong;
    uint32_t ttl_s;                 /* written whenever expires is set */
    uint32_t ping_s;                /* whole seconds */
    struct dun_slice subs;          /* what write_sub of the codec wrote */
    struct dun_slice data;          /* raw JSON; empty = none */
    struct dun_slice session, node; /* see struct cmd_post; empty = the client does not post */
    uint64_t time_ms;               /* the peer's wall clock; 0 = not told */
};

struct cmd_refresh_result {
    bool expires;
    uint32_t ttl_s; /* written whenever expires is set */
};

struct cmd_history_result {
    const struct cmd_publication *publications;
    size_t publication_count;
    struct dun_slice epoch;
    uint64_t offset;
    bool more; /* ours: there is more of what was asked for */
    bool gap;  /* ours: older messages that were asked for may be missing */
};

/* The reply to a command: an error, or the result of its type. */
struct cmd_result {
    uint32_t id; /* > 0 */
    enum cmd_type type;
    enum cmd_error error;   /* 0: none */
    const char *error_text; /* NULL: as in cmd_codes.h; else the code may be an application's */
    bool temporary;         /* with error_text */
    union {
        struct cmd_connect_result connect;
        struct cmd_subscribe_result subscribe;
        struct cmd_history_result history;
        struct cmd_refresh_result refresh; /* also of sub_refresh */
        struct dun_slice rpc;              /* a payload; may be empty */
    }; /* the others have an empty result */
};

enum cmd_push_type {
    CMD_PUSH_PING,
    CMD_PUSH_PUBLICATION,
    CMD_PUSH_JOIN,
    CMD_PUSH_LEAVE,
    CMD_PUSH_SUBSCRIBE, /* by the server, later than at connect */
    CMD_PUSH_UNSUBSCRIBE,
    CMD_PUSH_DISCONNECT /* where there is no close frame */
};

/* What a server sends without a command. */
struct cmd_push {
    enum cmd_push_type type;
    bool light;               /* a ping that needs no pong; it decodes like any other */
    struct dun_slice channel; /* not of a ping */
    union {
        struct cmd_publication publication;
        struct cmd_client_info info; /* JOIN, LEAVE */
        enum cmd_unsub unsubscribe;
        struct {
            uint16_t code;
            const char *reason;
        } disconnect;
        const struct cmd_subscribe_result *subscribe; /* its position */
    };
};

/* ---- framing ---- */

/* How commands, replies and pushes are written. A session holds one. */
struct cmd_codec {
    const char *name;    /* as a subprotocol of WebSocket */
    const char *between; /* stands between two replies or pushes in one message */
    bool binary;         /* it carries any payload; else only JSON */
    bool one_way;        /* the client sends a connect and nothing else, not even pongs */
    /* Takes the next command off *rest, still encoded. false: there is none. */
    bool (*next)(struct dun_slice *rest, struct dun_slice *one);
    /* Decodes one command. The slices in *out stay valid until @scratch is next written; empty it
     * (len = 0) between commands. A request with a value that is not what it must be gives DUN_OK
     * and bad_value: its sender gets an answer, and the connection goes on. Errors: DUN_E_MALFORMED
     * it is no command: close 3501. Limits on names, payloads and permissions are the caller's, as
     * each has its own error code. */
    dun_err (*decode)(struct dun_slice one, struct dun_buf *scratch, struct cmd *out);
    /* Decodes the positions in @subs of a connect: `recover`, `epoch` and `offset` by channel, at
     * most @max. Returns how many; what cannot be read is left out. They borrow from @subs and
     * @scratch, which is reserved first. */
    uint32_t (*read_subs)(struct dun_slice subs, struct dun_buf *scratch, struct cmd_subscribe *out,
                          uint32_t max);
    /* Finds @name, in any case, in @headers of a connect: browsers cannot set real ones for a
     * WebSocket. *value may borrow from @scratch. */
    bool (*find_header)(struct dun_slice headers, const char *name, struct dun_buf *scratch,
                        struct dun_slice *value);
    /* Decodes `tf` of a subscribe. Errors: DUN_E_MALFORMED. */
    dun_err (*read_filter)(struct dun_slice tf, struct filter_writer *out);
    /* *out borrows from @body and @scratch. Errors: DUN_E_MALFORMED. */
    dun_err (*read_post)(struct dun_slice body, struct dun_buf *scratch, struct cmd_post *out);
    void (*write_result)(struct dun_buf *b, const struct cmd_result *r);
    /* Appends a subscription that the server made, for the result of a connect. */
    void (*write_sub)(struct dun_buf *b, struct dun_slice channel,
                      const struct cmd_subscribe_result *r);
    /* What precedes a result of @len bytes, which several callers share. */
    void (*write_head)(struct dun_buf *b, uint32_t id, enum cmd_type type, size_t len);
    void (*write_push)(struct dun_buf *b, const struct cmd_push *p);
};

#endif
