/* transport/codec/centrifuge/api.h: bodies of the HTTP server API.
 * Source: the shape of Centrifugo's server API. Slices borrow from the body and the
 * scratch buffer, as in cmd.h; results are one JSON object without a newline. */
#ifndef DUN_TRANSPORT_CODEC_CENTRIFUGE_API_H
#define DUN_TRANSPORT_CODEC_CENTRIFUGE_API_H

#include "transport/codec/centrifuge/cmd.h"
#include "transport/codec/json_obj.h"

/* What publish and broadcast share. */
struct api_publish {
    struct dun_slice channel;         /* decoded, 1..DUN_CHANNEL_MAX bytes; empty for broadcast */
    struct dun_slice data;            /* raw JSON; the caller checks its size */
    struct dun_slice tags;            /* raw JSON object of strings; empty = none */
    struct dun_slice idempotency_key; /* up to DUN_KEY_MAX bytes; empty = none */
    bool skip_history;
    bool has_retain, retain;
    bool bad_option;  /* one was left out, because its value is not valid */
    uint64_t version; /* 0 = none */
    struct dun_slice version_epoch;
    bool reads_as_json; /* see struct hub_publish */
};

struct api_broadcast {
    struct api_publish publish;
    struct dun_slice channels; /* the decoded names, each behind a byte with its length */
    uint32_t channel_count;    /* 1..DUN_API_CHANNELS_MAX */
};

/* Why a body was refused. */
struct api_refusal {
    enum cmd_error code;      /* CMD_ERR_BAD_REQUEST, CMD_ERR_NOT_AVAILABLE, ... */
    const char *detail;       /* static text: which field, what is wrong */
    struct dun_slice invalid; /* the body, if it is no JSON object; for json_error_place() */
    size_t invalid_from;      /* where that object should begin */
};

/* Decode a body.
 * DUN_E_MALFORMED: not one JSON object (or nested too deep), or a member of the
 *   wrong type: answer HTTP 400 "Bad Request"; why->detail says what.
 * DUN_E_DENIED: readable but refused: answer api_write_error(why).
 * @scratch: room is reserved first, so all slices stay valid until it is next
 * written. `b64data` wins over `data`. An empty body counts as {}. */
DUN_MUST_USE dun_err api_decode_publish(struct dun_slice body, struct dun_buf *scratch,
                                        struct api_publish *out, struct api_refusal *why);
DUN_MUST_USE dun_err api_decode_broadcast(struct dun_slice body, struct dun_buf *scratch,
                                          struct api_broadcast *out, struct api_refusal *why);
/* A limit of 0 asks for the position only, and a negative one for all messages. */
DUN_MUST_USE dun_err api_decode_history(struct dun_slice body, struct dun_buf *scratch,
                                        struct cmd_history *out, struct api_refusal *why);
/* What the `result` of a publish backend says beside the data. It is a valid JSON object. */
void api_read_publish_options(struct dun_slice result, struct dun_buf *scratch,
                              struct api_publish *out);
/* presence, presence_stats, history_remove */
DUN_MUST_USE dun_err api_decode_channel(struct dun_slice body, struct dun_buf *scratch,
                                        struct cmd_channel *out, struct api_refusal *why);
/* Returns the channel that @body names, even if another member is wrong. It is empty if there is none. */
struct dun_slice api_channel_of(struct dun_slice body, struct dun_buf *scratch);
/* disconnect, subscribe, unsubscribe, refresh: whose connections, by user, client or session. */
struct api_order {
    struct dun_slice user, client, session; /* not all are empty */
    struct dun_slice whitelist; /* clients that stay, each behind a byte with its length */
    struct dun_slice channel;   /* not of disconnect */
    uint16_t code;              /* disconnect: 3000..4999 */
    struct dun_slice reason;    /* 1 to 123 bytes, and no JSON */
    struct dun_slice terms;     /* subscribe, refresh: the body, which jwt_read_claims() can read */
    bool expired;               /* refresh: it is a disconnect, so code and reason are set */
};
DUN_MUST_USE dun_err api_decode_disconnect(struct dun_slice body, struct dun_buf *scratch,
                                           struct api_order *out, struct api_refusal *why);
/* subscribe, unsubscribe */
DUN_MUST_USE dun_err api_decode_subscribe(struct dun_slice body, struct dun_buf *scratch,
                                          struct api_order *out, struct api_refusal *why);
DUN_MUST_USE dun_err api_decode_refresh(struct dun_slice body, struct dun_buf *scratch,
                                        struct api_order *out, struct api_refusal *why);
/* The position in the terms of a subscribe. Errors: DUN_E_UNKNOWN there is none; DUN_E_MALFORMED.
 */
DUN_MUST_USE dun_err api_recover_since(struct dun_slice terms, struct dun_buf *scratch,
                                       struct dun_slice *epoch, uint64_t *offset);
/* channels, connections: each is empty for any. */
struct api_search {
    struct dun_slice pattern, channel, user, client_id;
};
DUN_MUST_USE dun_err api_decode_search(struct dun_slice body, struct dun_buf *scratch,
                                       struct api_search *out, struct api_refusal *why);
DUN_MUST_USE dun_err api_decode_rpc(struct dun_slice body, struct dun_buf *scratch,
                                    struct cmd_rpc *out, struct api_refusal *why);
/* *out: the method of one command of a batch, and its body. false: it is no object, or has two. */
bool api_batch_command(struct dun_slice command, struct json_member *out);
struct api_batch {
    struct dun_slice commands; /* a JSON array; api_batch_command() accepts each item */
    bool pipeline;             /* `pipeline`, or Centrifugo's `parallel` */
    bool halt;
};
DUN_MUST_USE dun_err api_decode_batch(struct dun_slice body, struct dun_buf *scratch,
                                      struct api_batch *out, struct api_refusal *why);
/* voters_forget: @name has 1..DUN_NAME_MAX bytes. */
DUN_MUST_USE dun_err api_decode_name(struct dun_slice body, struct dun_buf *scratch,
                                     struct dun_slice *name, struct api_refusal *why);
/* info: any JSON object. */
DUN_MUST_USE dun_err api_decode_empty(struct dun_slice body, struct api_refusal *why);

/* ---- answers: HTTP 200 with {"result":{...}} or {"error":{...}} ---- */

/* @offset 0: channel without history, both left out. */
void api_write_publish(struct dun_buf *b, uint64_t offset, struct dun_slice epoch);

/* {"result":{"responses":[...]}}: begin, one item or failure a channel, end. */
struct api_responses {
    struct json_obj reply, result;
    struct json_arr items;
};
void api_responses_begin(struct dun_buf *b, struct api_responses *w);
void api_responses_item(struct dun_buf *b, struct api_responses *w, uint64_t offset,
                        struct dun_slice epoch);
void api_responses_error(struct dun_buf *b, struct api_responses *w, enum cmd_error code,
                         const char *detail);
void api_responses_end(struct dun_buf *b, struct api_responses *w);

void api_write_history(struct dun_buf *b, const struct cmd_history_result *r);
void api_write_empty(struct dun_buf *b);

struct api_node {
    struct dun_slice uid, name, version;
    uint64_t num_clients, num_users, num_channels, num_subs, uptime_s;
};
void api_write_node(struct dun_buf *b, const struct api_node *n); /* one of `nodes` of info */

/* {"error":{"code","message"}}; with @detail also "detail", an extra field that
 * says what to correct. @transport: X-Centrifugo-Error-Mode: transport was asked,
 * so the error object alone is the body and api_status the HTTP status. */
void api_write_error(struct dun_buf *b, enum cmd_error code, const char *detail, bool transport);
/* The HTTP status of an error in that mode. Overload and limits keep 500, at which callers retry. */
int api_status(enum cmd_error code);

#endif
