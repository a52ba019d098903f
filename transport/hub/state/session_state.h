/* transport/hub/state/session_state.h: the state of one connection (session.h), and its limits. */
#ifndef DUN_TRANSPORT_HUB_STATE_SESSION_STATE_H
#define DUN_TRANSPORT_HUB_STATE_SESSION_STATE_H

#include "transport/hub/state/hub_state.h"

enum {
    SESSION_IOV_MAX = 256,     /* pieces of one gathered write */
    SESSION_OUT_MAX = 1 << 20, /* unsent replies of one client; beyond it we stop reading from it */
    SESSION_OUT_PIECES_MAX = 8192,  /* likewise in pieces, since each costs memory of its own */
    SESSION_POSTED_MAX = 512 << 10, /* see session_post() */
    SESSION_RATE_MIN = 4096,     /* bytes a second; deadlines wait for a link that is no slower */
    SESSION_STRIDE = 32 << 10,   /* see stride() in protocol.h */
    SESSION_EXPIRE_GRACE_S = 25, /* a client refreshes its token exactly when it expires */
    HUB_UNREAD_MAX = 64 << 20,   /* what the sockets of all clients of a worker did not take */
    HUB_UNREAD_SHARE = HUB_UNREAD_MAX / SESSION_OUT_MAX, /* see session_out_room */
    HUB_UNREAD_MIN = 8 << 10 /* what any client may leave unread in any case */
};

/* The work that input causes, in units of about the time that it takes to parse one byte. */
enum {
    WORK_FRAME = 32,       /* a WebSocket frame, besides its bytes */
    WORK_COMMAND = 64,     /* a command, likewise; a batch of a thousand fits into a turn */
    WORK_REQUEST = 512,    /* an HTTP request, likewise */
    WORK_INFLATE = 256,    /* starting zlib for a message */
    WORK_INFLATE_BYTE = 4, /* each compressed byte, besides the bytes that it expands to */
    WORK_TOKEN = 16 << 10, /* verifying a signature */
    WORK_TURN = 128 << 10, /* the budget of one turn of a client */
    WORK_TURN_UNAUTHENTICATED = 16 << 10 /* and of any other connection */
};

enum session_phase {
    SESSION_OPEN,
    SESSION_FINISHING, /* write what is queued, then end our side, wait for the client's end */
    SESSION_ABORTED    /* close at once */
};

/* Which requests of a connection to the client port get /metrics and the status page. */
enum metrics_access {
    METRICS_NONE,
    METRICS_TRUSTED, /* the address is trusted, but not the requests that it relays */
    METRICS_ALL
};

/* A WebSocket message that is still arriving; see protocol/ws.c. */
struct session_message {
    struct deflate_reader *inflater; /* NULL: it is not compressed; the protocol frees it */
    uint32_t inflater_bytes;
    uint32_t received, inflated;  /* its bytes so far, on the wire and after inflating */
    uint32_t frame_at, frame_len; /* the payload of the present frame: read, and in all */
    uint32_t begun_s, heard_s;    /* when its first and its latest bytes came */
    uint8_t mask[4];
    bool open, last_frame;
    bool before_login; /* it began before the client had connected */
};

/* The state that an idle connection does not need. It is allocated on demand, and freed after input
 * or a deadline that leaves it unused. */
struct session_extra {
    struct session *owner;
    struct dun_buf in;        /* half-read input; empty while nothing is */
    struct dun_buf fragments; /* the incomplete end of a batch of commands */
    struct session_message message;
    struct flow *flow;      /* NULL: it is not recovering; see flow.h */
    struct dun_buf backlog; /* whole commands that wait; the protocol changes it in input() only */
    struct backend_request *asking; /* NULL: it does not wait for the backend */
    struct bus_request *request;    /* NULL: it does not wait for another peer */
    struct dun_list_node in_paused; /* see pace.c */
    struct dun_list_node in_chosen; /* see move.h */
    uint32_t paused_s;              /* when its last pause ended */
    uint32_t pending;               /* index + 1 of the first request in flight; 0 = none */
    uint32_t feed_count;            /* its part of pace.feed_count */
    struct dun_rate_window begun;   /* channels that it created, each minute */
};

/* Every byte here is paid by every connection; tests/e2e/overload/idle_memory.mjs has the budget. */
struct session {
    struct hub *hub;
    const struct protocol *proto;
    void *state;                         /* the protocol's own */
    const struct hub_encoding *encoding; /* of messages; NULL: it cannot subscribe */
    /* Never NULL: sessions without their own share an empty one. Write through session_extra(). */
    union {
        const struct session_extra *extra;
        struct session_extra *own_extra;
    };
    struct sub *subs;     /* newest first; see sub_first() */
    struct dun_slist out; /* chunks of unsent output */
    struct dun_list_node in_wheel;
    struct dun_slist_node in_dirty, in_lagging;
    void *user_share;              /* see login_decide() */
    struct dun_ip ip;              /* of the client, also behind a balancer that tells it */
    struct dun_rate_window tokens; /* checked each second; see access/token.c */
    uint32_t out_bytes, out_count; /* unsent, and in how many pieces */
    uint32_t out_saved;            /* by compression, since the last input */
    uint32_t out_recent;           /* added since session_allow_transit(), without overflow */
    uint32_t due_s;
    uint32_t issued_s;      /* access_issued_s() of its login; a renewal does not change it */
    uint32_t half_s;        /* when input of it was complete last; see made_use() */
    uint16_t pending_count; /* leaves out the publishes to feeds */
    uint16_t waiting;       /* questions that wait for a barrier */
    uint16_t deferred;      /* commands that the feature behind the hooks will answer later */
    uint16_t sub_count;
    uint16_t origin; /* of the page that it belongs to, or 0; see access/origins.h */
    uint8_t inputs;  /* reads so far that completed a request or a frame, at most 255 */
    uint8_t phase;
    uint8_t refused_tokens;
    uint8_t signer;         /* of its latest connection token; see access/signers.h */
    uint8_t reloads;        /* hub_sessions.reloads at its beginning, or at its last review */
    uint8_t stuck;          /* heartbeats in a row at which the same write blocked it */
    uint8_t transit_s;      /* see session_allow_transit() */
    uint8_t metrics;        /* enum metrics_access: may it read the metrics at the client port? */
    bool in_input : 1;      /* a protocol works on input; it must not be entered again */
    bool blocked : 1;       /* the worker waits for the socket to become writable */
    bool quiet : 1;         /* it gets no messages yet; its cursors wait */
    bool held : 1;          /* input waits until output is sent; then call session_resume() */
    bool yielded : 1;       /* it is held because its last turn used up the work budget */
    bool certified : 1;     /* the client has shown a certificate that this peer trusts */
    bool unserved : 1;      /* it was refused what another peer may give; see hub_dismiss() */
    bool settled : 1;       /* accepted as a client, with a token or without need of one */
    bool masked : 1;        /* `ip` is a balancer's, whose PROXY header has named no client */
    bool overdue : 1;       /* a deadline waits for its next read; see session_input_waits() */
    uint8_t late_reads : 2; /* the reads for which the present deadline has waited */
};

/* The bytes that one client may leave unread: @max, or a fixed share of what all together still
 * may. So a few slow ones get all they could use, thousands get little each, and the sum is
 * bounded. Source: Choudhury, Hahne, Dynamic Queue Length Thresholds (1998). */
static inline uint32_t session_out_room(const struct session *s, uint32_t max)
{
    uint64_t unread = s->hub->sessions.unread_bytes;
    uint64_t left = unread < HUB_UNREAD_MAX ? HUB_UNREAD_MAX - unread : 0;
    uint64_t share = left / HUB_UNREAD_SHARE;
    if (share < HUB_UNREAD_MIN) share = HUB_UNREAD_MIN;
    return share < max ? (uint32_t)share : max;
}
/* So much is unsent that the client is not listened to. */
static inline bool session_out_full(const struct session *s)
{
    return s->out_bytes > session_out_room(s, SESSION_OUT_MAX) ||
           s->out_count > SESSION_OUT_PIECES_MAX;
}
/* Charges @work to the current turn of @s. A turn is one call of session_receive(). */
static inline void session_charge(struct session *s, size_t work)
{
    size_t sum = s->hub->sessions.input_work + work;
    s->hub->sessions.input_work = sum < WORK_TURN ? (uint32_t)sum : WORK_TURN;
}
/* Whether the turn has used up its budget. A protocol checks this between two frames, commands or
 * requests, and leaves the rest of its input for a later turn, after other connections. */
static inline bool session_must_yield(const struct session *s)
{
    return s->hub->sessions.input_work >= (s->settled ? WORK_TURN : WORK_TURN_UNAUTHENTICATED);
}
/* The same with the budget of a client, for work that a caller has shown its right to. */
static inline bool session_used_whole_turn(const struct session *s)
{
    return s->hub->sessions.input_work >= WORK_TURN;
}
/* Returns false while what @s was granted may date from before the last reload. */
static inline bool session_is_reviewed(const struct session *s)
{
    return s->reloads == s->hub->sessions.reloads;
}
static inline uint64_t session_now_s(const struct hub *h)
{
    return h->now_ms / 1000;
}
/* Seconds until @expires_s (wall clock; 0 = never) is over, and the grace too. 0: it is over. */
static inline uint32_t session_left_s(const struct hub *h, uint64_t expires_s)
{
    uint64_t wall_s = h->wall_ms / 1000, grace_s = SESSION_EXPIRE_GRACE_S + 1;
    if (expires_s == 0 || expires_s > wall_s + UINT32_MAX - grace_s) return UINT32_MAX;
    return expires_s + grace_s > wall_s ? (uint32_t)(expires_s + grace_s - wall_s) : 0;
}
/* A question is short and its answer may be long. With so much unsent, the client has to read
 * before it gets another long one. To write a long one takes time, also if it becomes short. */
static inline bool session_unread(const struct session *s)
{
    return s->hub->replies.len + s->out_bytes + s->out_saved > session_out_room(s, SESSION_OUT_MAX);
}
/* Counts a wrong key or token of the client in COUNTER_BAD_KEYS or COUNTER_BAD_TOKENS. */
static inline void session_bad_secret(struct session *s, enum counter which)
{
    counter_add(&s->hub->counters, which, 1);
    s->hub->bad_from = s->ip;
}
/* Commands without an answer yet. */
static inline uint32_t session_in_flight(const struct session *s)
{
    return (uint32_t)s->pending_count + s->waiting + s->deferred;
}
/* Ends it as its protocol does: with a close frame, a last event, ... */
static inline void session_close(struct session *s, enum hub_close why)
{
    if (s->phase == SESSION_OPEN) s->proto->close(s, why);
}

#endif
