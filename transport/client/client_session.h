/* transport/client/client_session.h: the client's protocol machine, sans-I/O.
 * Source: the Centrifuge client protocol, version 2. Bytes and time come in,
 * bytes and calls of the handlers go out; sockets are client.c's business.
 *
 *   IDLE -> UPGRADING -> CONNECTING -> READY
 *     ^________|_____________|__________|   (end: see client_session.end)
 *
 * (1) Subscriptions outlive connections: after each reconnect all of them are
 *     sent again in the same message as connect, with their saved positions.
 * (2) A saved position is (epoch, seq) of the last message handed to the
 *     application; it moves only forward with what was handed over. A message
 *     may bring its own epoch, which is valid only together with its seq.
 * (3) Nothing is deduplicated or sorted: the server promises consecutive
 *     numbers, or rising ones in a sparse channel. What breaks that promise is reported through
 * `gap`, then handed on. (4) Each request gets exactly one answer: reply, error, timeout or closed.
 *
 * Handlers and callbacks may subscribe and publish, but not deinit the session
 * or feed it. Slices they get are borrowed until they return. */
#ifndef DUN_TRANSPORT_CLIENT_CLIENT_SESSION_H
#define DUN_TRANSPORT_CLIENT_CLIENT_SESSION_H

#include "base/limits.h"
#include "base/prng.h"
#include "transport/client/client_backoff.h"
#include "transport/codec/centrifuge/cmd_client.h"
#include "transport/codec/ws.h"

enum {
    CLIENT_EPOCH_MAX = 129 * 17, /* a Kafka pattern's has a number for each of 128 partitions */
    CLIENT_INFLIGHT_MAX = 1024,  /* requests without an answer; a power of two */
    CLIENT_SUBS_MAX = DUN_CLIENT_CHANNELS_MAX, /* the server refuses more */
    CLIENT_BATCH_SOFT_MAX = 32 * 1024, /* commands in one message; the server takes 64 KiB */
    CLIENT_MESSAGE_MAX = 32 << 20,     /* a recovered list: 300 full publications in one reply */
    CLIENT_HANDSHAKE_MS = 5000,        /* upgrade and connect together */
    CLIENT_REQUEST_MS = 5000,          /* as all SDKs */
    CLIENT_PING_GRACE_MS = 10 * 1000,  /* silence beyond the ping interval, or a second one */
    CLIENT_PING_GRACE_MS_MIN = 1200,   /* TCP can repeat a lost ping twice on a good link */
    CLIENT_PING_GRACE_TRIPS = 8,       /* likewise on a slow one, in round trips */
    CLIENT_PING_GRACE_MS_MAX = 34 * 1000,
    CLIENT_LAST_READ_MS = 100, /* after the grace: timers run before the socket is read */
};

struct client_position {
    char epoch[CLIENT_EPOCH_MAX + 1];
    uint64_t seq;
};

enum client_sub_state { CLIENT_SUB_WANTED, CLIENT_SUB_ASKED, CLIENT_SUB_LIVE };

struct client_sub {
    char channel[DUN_CHANNEL_MAX + 1];
    struct client_position at;
    enum client_sub_state state;
    bool has_position; /* recover from `at` at the next subscribe */
    bool sparse;       /* seq leaves holes, as in a channel from Kafka */
    uint64_t retry_ms; /* WANTED: not before this time; 0 = at once */
    struct client_backoff backoff;
    /* Subscription JWT; NULL = none. Set it before the connection is ready; borrowed. */
    const char *token;
};

struct client_message {
    struct dun_slice data;       /* raw JSON */
    struct dun_slice tags, info; /* raw JSON; empty = none */
    uint64_t seq;                /* 0 = channel without history */
    uint64_t time_ms;            /* 0 = not told */
    bool recovered;              /* part of a recovery, not live */
};

struct client_subscribed {
    bool was_recovering, recovered;
    uint64_t recovered_count;
};

enum client_gap_kind {
    CLIENT_GAP_UNRECOVERED, /* the server says it cannot recover */
    CLIENT_GAP_SKIPPED,     /* seq jumped: the server broke its promise */
    CLIENT_GAP_REPEATED,    /* seq did not grow: likewise */
};

struct client_gap {
    enum client_gap_kind kind;
    uint64_t from, to;       /* first and last seq concerned; from > to = unknown */
    struct dun_slice reason; /* the server's word or ours */
};

struct client_handlers {
    void *ctx;
    /* All may be NULL. */
    void (*connected)(void *ctx, struct dun_slice client_id);
    void (*subscribed)(void *ctx, struct client_sub *sub, const struct client_subscribed *how);
    void (*message)(void *ctx, struct client_sub *sub, const struct client_message *m);
    void (*gap)(void *ctx, struct client_sub *sub, const struct client_gap *g);
    /* The subscribe got a temporary error, and will be repeated. */
    void (*postponed)(void *ctx, struct client_sub *sub, uint32_t code, struct dun_slice reason);
    /* Final; @sub is freed when it returns. */
    void (*unsubscribed)(void *ctx, struct client_sub *sub, uint32_t code, struct dun_slice reason);
};

/* e: DUN_OK.
 * DUN_E_DENIED: the server refused, and did nothing. Its error is in code and text; temporary says
 * whether to try again.
 * DUN_E_TIMEOUT, DUN_E_CLOSED: the outcome is unknown. A publish may have been committed, or may
 * still be (code 1000: the server said so). */
struct client_answer {
    dun_err e;
    uint32_t code;
    bool temporary;
    struct dun_slice text;
};
typedef void (*client_answer_cb)(void *ctx, const struct client_answer *a);

enum client_state { CLIENT_IDLE, CLIENT_UPGRADING, CLIENT_CONNECTING, CLIENT_READY };

struct client_end {
    bool ended;       /* this connection is over: write `out`, then close the socket */
    bool terminal;    /* and do not come back */
    int code;         /* WebSocket close code or error code; 0 = none */
    uint32_t away_ms; /* the server asks us to stay away that long; 0 = it does not */
    char text[256];   /* why, for people */
};

struct client_request {
    uint32_t id; /* 0 = free slot */
    enum cmd_type type;
    uint64_t deadline_ms;
    struct client_sub *sub;
    client_answer_cb cb;
    void *ctx;
};

struct client_session {
    /* options: set before client_session_open */
    char *token;            /* JWT or NULL; ours */
    uint32_t wanted_ping_s; /* the interval to ask the server for; 0 = its own */
    struct client_handlers handlers;

    enum client_state state;
    struct client_end end;
    struct dun_buf out; /* bytes for the socket; the adapter drops what it wrote */
    uint64_t now_ms;    /* of the current entry */

    /* private */
    struct dun_prng *prng;
    struct dun_buf batch;   /* command lines of the message being gathered */
    struct dun_buf in;      /* received, not yet a whole frame */
    struct dun_buf message; /* fragments so far */
    struct dun_buf scratch;
    struct http_reader http;
    char key[WS_KEY_LEN + 1];
    bool in_message; /* a fragmented message is open */
    uint32_t next_id, oldest_id;
    uint32_t ping_ms; /* 0 = the server does not ping */
    bool pong;
    uint64_t heard_ms, handshake_ms;
    uint64_t opened_ms;
    uint64_t moved_ms;            /* when a reply, or part of a message, came last */
    uint64_t give_up_ms;          /* 0 = the server is not overdue */
    uint32_t upgrade_ms, trip_ms; /* round trips: of the upgrade, and as TCP measures them */
    struct client_request requests[CLIENT_INFLIGHT_MAX]; /* slot = id mod size */
    struct client_sub *subs[CLIENT_SUBS_MAX];
    uint32_t sub_count;
};

/* @prng borrowed for the session's life; seed it from the system's chance, as
 * it makes the WebSocket masks. */
void client_session_init(struct client_session *s, const struct client_handlers *h,
                         const char *token, struct dun_prng *prng);
void client_session_deinit(struct client_session *s);

/* A socket is connected (state IDLE): starts the upgrade. @host for the Host
 * header, @path the URL's prefix. */
void client_session_open(struct client_session *s, uint64_t now_ms, const char *host,
                         const char *path);
/* Bytes from the socket. Look at s->end afterwards. */
void client_session_recv(struct client_session *s, uint64_t now_ms, const uint8_t *data,
                         size_t len);
/* Bytes came that TLS cannot decrypt yet. */
void client_session_progress(struct client_session *s, uint64_t now_ms);
/* The socket's present round trip, which includes the queues on the way. */
void client_session_round_trip(struct client_session *s, uint32_t trip_ms);
/* Time passes: timeouts, retries. Call at client_session_deadline_ms. */
void client_session_tick(struct client_session *s, uint64_t now_ms);
uint64_t client_session_deadline_ms(const struct client_session *s); /* UINT64_MAX = none */
/* Puts the gathered commands into `out`; call once per loop iteration. */
void client_session_flush(struct client_session *s);
/* The connection ends from our side with this text. */
void client_session_fail(struct client_session *s, const char *text);
/* The socket is gone: answers all requests with DUN_E_CLOSED, state IDLE. */
void client_session_lost(struct client_session *s, uint64_t now_ms);
/* Says goodbye (close 1000) on an open connection; subscriptions stay. */
void client_session_bye(struct client_session *s);

/* In any state; sent as soon as there is a connection. @since NULL: from now on.
 * Errors: DUN_E_TOO_BIG channel name, DUN_E_MALFORMED empty or not UTF-8, DUN_E_CONFLICT
 * already subscribed, DUN_E_FULL. */
dun_err client_session_subscribe(struct client_session *s, const char *channel,
                                 const struct client_position *since,
                                 struct client_sub **out) DUN_MUST_USE;

/* READY only. @data: JSON that json_check accepts (asserted in the codec's way: not checked here).
 * Errors, @cb not called then: DUN_E_CLOSED not READY, DUN_E_FULL, DUN_E_TOO_BIG. */
dun_err client_session_publish(struct client_session *s, uint64_t now_ms, struct dun_slice channel,
                               struct dun_slice data, client_answer_cb cb, void *ctx) DUN_MUST_USE;

/* Advice to append to the message about a connect that the server has closed with @code; or "". */
const char *client_connect_hint(uint32_t code, bool has_token);

/* ---- between client_session.c and client_session_reply.c ---- */
void client_session_message(struct client_session *s, struct dun_slice text);
void client_session_end(struct client_session *s, bool terminal, int code, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));
void client_session_closed(struct client_session *s, uint32_t code, struct dun_slice reason);
void client_session_ask(struct client_session *s, struct client_sub *sub);
/* The request with that id, taken out of the table into *out. */
bool client_session_take(struct client_session *s, uint32_t id, struct client_request *out);
void client_session_drop_sub(struct client_session *s, struct client_sub *sub); /* frees it */

#endif
