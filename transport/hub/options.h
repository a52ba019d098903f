/* transport/hub/options.h: the settings of a hub. A reload replaces them; see hub_set_options(). */
#ifndef DUN_TRANSPORT_HUB_OPTIONS_H
#define DUN_TRANSPORT_HUB_OPTIONS_H

#include "base/limits.h"
#include "transport/codec/jwt.h"
#include "transport/hub/state/namespace.h"
#include "transport/hub/state/ops.h"

#include <stdatomic.h>

enum {
    HUB_ORIGINS_MAX = 64,
    HUB_ADDRESSES_MAX = DUN_JOIN_MAX + 4,
    HUB_SCOPED_KEYS_MAX = 16,
    HUB_CHANNEL_LIMIT_MAX = 10000, /* a command looks through the subscriptions of its client */
    /* A proxy must close an idle connection first, or its next request may meet our close. */
    HUB_IDLE_S_DEFAULT = 16 * 60,
};

struct backend_names { /* of HTTP headers */
    char *const *at;
    uint32_t count;
};

/* Whether the refresh backend is asked for a client that could bring a new token. */
enum backend_refresh_tokens {
    BACKEND_TOKENS_LATE,   /* if it has not brought one in time */
    BACKEND_TOKENS_ALWAYS, /* it is not told to bring one */
    BACKEND_TOKENS_NEVER
};

struct backend_options {
    const char *urls[BACKEND_KINDS]; /* NULL: the backend is not asked for this */
    const char *key;                 /* sent as X-API-Key; NULL: none */
    const char *ca_file;             /* NULL: the authorities of this host */
    const char *static_headers;      /* lines with CR LF; NULL: none */
    uint32_t timeout_ms;
    uint32_t concurrency;     /* subscribes of one client that wait for the backend at once */
    uint32_t refresh_grace_s; /* how long an expired client stays while the backend fails */
    enum backend_refresh_tokens refresh_tokens;
    bool accept_2xx;          /* any such status counts as 200 */
    bool empty_answer_grants; /* a subscribe or publish; see VERDICT_EMPTY */
    uint32_t connections;     /* of each worker to each URL */
    bool disconnect_events;   /* see webhook.h */
    /* What is passed on: of the client's HTTP request, and of `headers` in its connect. */
    struct backend_names headers, emulated_headers;
};

/* What checking tokens needs from outside the hub. Any thread calls these; each may be NULL. */
struct hub_token_ops {
    /* None of the keys of @set_version signed @token. May an identity provider have published its
     * key since? Then they are being fetched, and the client is to try again. */
    bool (*key_may_come)(void *ctx, struct dun_slice token, uint64_t set_version);
    /* A token was well signed, and is refused for one of its claims. */
    void (*refused)(void *ctx, const struct jwt_refusal *refusal);
    void *ctx;
    uint64_t set_version; /* of the fetched keys among token_keys; 0: none yet */
};

/* An API key that is good for some methods only. */
struct hub_scoped_key {
    const char *secret;
    uint32_t scopes; /* a bit for each; the API numbers them */
};

/* The hub carries these for transport/protocol/mqtt/, and guards the topic of events. */
struct route_table;

struct mqtt_options {
    const char *namespace;            /* the name of a tree; NULL: MQTT is off */
    const struct mqtt_users *users;   /* NULL: there are none */
    const char *events_topic;         /* NULL: there are no connection events */
    const struct route_table *routes; /* NULL: there are none; it never changes */
    uint32_t session_expiry_max_s, will_grace_s;
    bool require_certificate, drop_refused;
};

struct hub_options {
    const char *name, *version; /* this peer's */
    const char *commit;         /* of its sources; NULL: unknown */
    bool compression;           /* of WebSocket messages, for clients that offer it */
    bool insecure;              /* anonymous connects, channels of known namespaces are open */
    const char *api_key;        /* "" = none: the API is open with insecure, else closed */
    struct hub_scoped_key scoped_keys[HUB_SCOPED_KEYS_MAX];
    uint32_t scoped_key_count;
    bool edge_required;         /* clients are sent only to edges */
    bool api_needs_certificate; /* see session.certified */
    struct jwt_key token_keys[JWT_KEYS_MAX];
    uint32_t token_key_count;
    uint32_t fetched_key_count; /* the last ones of these come from an identity provider */
    struct hub_token_ops token_ops;
    uint32_t token_leeway_s;              /* see struct jwt_policy */
    const char *issuer, *audience;        /* that a token must name; NULL: any */
    const char *origins[HUB_ORIGINS_MAX]; /* a * stands for any text */
    uint32_t origin_count;
    const char
        *addresses[HUB_ADDRESSES_MAX]; /* HOST:PORT or HOST, by which the operator names peers */
    uint32_t address_count;
    const struct hub_namespace *namespaces;
    uint32_t namespace_count;
    uint32_t group_count, worker_count;
    bool replicated; /* other peers acknowledge publishes too, so this one's logs may lag */
    const atomic_bool *joined; /* likewise: a peer that began alone has met another; may be NULL */
    const char *personal_namespace; /* of the channel that each user is subscribed to; "" = the
                                     * default one, NULL = there are no such channels */
    uint32_t ping_s, pong_s;        /* 0 = DUN_PING_S_DEFAULT, DUN_PONG_S_DEFAULT */
    uint32_t ping_s_min;            /* the shortest interval that a client gets by asking */
    uint32_t max_inflight;          /* of a peer in one group; 0: DUN_INFLIGHT_MAX */
    uint32_t ping_budget;           /* extra pings a second, for the whole peer; 0: any number */
    uint32_t stale_s;               /* 0 = 10 */
    uint32_t idle_s;                /* between two HTTP requests; see hub_idle_s() */
    uint32_t forwarded_header;      /* enum forwarded_header */
    uint32_t new_channels;          /* that a client may create in a minute; 0 = the default */
    uint32_t commands_per_second;   /* of one client; 0: any number */
    uint32_t channel_limit;         /* subscriptions of one client; see hub_channel_limit() */
    const char *path_prefix;        /* "/a/b": all paths are also served below it; NULL: none */
    bool anonymous_without_token;   /* a client needs no token to connect */
    bool no_anonymous_tokens;       /* a connection token has to name a user */
    bool single_connection;         /* see presence/sole.h */
    bool logs_refusals;             /* the log's level is debug */
    bool server_time;               /* the reply to a connect has the time */
    struct backend_options backend;
    struct mqtt_options mqtt;
    bool census; /* something needs census.h: joins and leaves, or events for the backend */
    /* The new channels of all workers; see log/quota.h. NULL: namespaces have no limit. */
    struct quota_ledger *ledger;
    uint32_t max_message_size; /* 0 = DUN_PAYLOAD_DEFAULT */
};

static inline uint32_t hub_max_message_size(const struct hub_options *o)
{
    return o->max_message_size != 0 ? o->max_message_size : DUN_PAYLOAD_DEFAULT;
}

/* A limit on input, raised from @usual if a message needs more: in base64, and with its envelope. */
static inline uint32_t hub_input_max(const struct hub_options *o, uint32_t usual)
{
    uint32_t size = hub_max_message_size(o), needed = size / 3 * 4 + DUN_CLIENT_FRAME_MAX / 4;
    return size > DUN_PAYLOAD_DEFAULT && needed > usual ? needed : usual;
}

static inline uint32_t hub_idle_s(const struct hub_options *o)
{
    return o->idle_s != 0 ? o->idle_s : HUB_IDLE_S_DEFAULT;
}

static inline uint32_t hub_channel_limit(const struct hub_options *o)
{
    return o->channel_limit != 0 ? o->channel_limit : DUN_CLIENT_CHANNELS_MAX;
}

/* The commands that a client sends at once: an SDK resumes all its subscriptions in one batch. A peer
 * never holds a whole batch. */
static inline uint32_t hub_batch_max(const struct hub_options *o)
{
    return hub_channel_limit(o) * DUN_CLIENT_FRAME_MAX + hub_input_max(o, DUN_CLIENT_FRAME_MAX);
}

/* A connect has a position for each subscription that the server made, and the server API can make as
 * many as the limit allows. Any stranger may send one, so its size has a ceiling. */
static inline uint32_t hub_connect_max(const struct hub_options *o)
{
    enum { POSITION_MAX = DUN_CHANNEL_MAX + 96, CEILING = 4 * DUN_CLIENT_FRAME_MAX };
    uint32_t needed = DUN_TOKEN_MAX + hub_channel_limit(o) * POSITION_MAX;
    if (needed > CEILING) return CEILING;
    return needed > DUN_CLIENT_FRAME_MAX ? needed : DUN_CLIENT_FRAME_MAX;
}

/* Reports a well-signed token that is refused for @claim. Both texts are static. */
static inline void hub_token_refused(const struct hub_options *o, const char *claim,
                                     const char *why)
{
    if (o->token_ops.refused != NULL)
        o->token_ops.refused(o->token_ops.ctx, &(struct jwt_refusal){.claim = claim, .why = why});
}

#endif
