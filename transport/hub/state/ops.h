/* transport/hub/state/ops.h: what a hub asks of the rest of the peer. */
#ifndef DUN_TRANSPORT_HUB_STATE_OPS_H
#define DUN_TRANSPORT_HUB_STATE_OPS_H

#include "base/ip.h"
#include "base/log.h"
#include "transport/hub/state/namespace.h"
#include "transport/routes/seam.h"
#include "transport/source/cache.h"
#include "transport/status/status.h"

struct budget;
struct hasher_job;
struct hub_change;
struct password_hash;
struct session;

enum backend_kind {
    BACKEND_CONNECT,
    BACKEND_REFRESH,
    BACKEND_SUBSCRIBE,
    BACKEND_PUBLISH,
    BACKEND_RPC,
    BACKEND_EVENTS,
    BACKEND_KINDS
};

struct backend_request;

struct hub_backend {
    void *ctx;
    /* Calls backend_answered() later. Returns a handle for cancel(); NULL: too many wait. */
    void *(*post)(void *ctx, enum backend_kind kind, struct dun_slice headers,
                  struct dun_slice body, struct backend_request *r);
    void (*cancel)(void *handle);
};

struct hub_publish {
    struct dun_slice channel, key, data, tags, info;
    struct dun_slice user;          /* of that client, if `from_client` */
    const struct hub_namespace *ns; /* of the channel; NULL: none of the configured ones */
    bool from_client;               /* a client that may create only so many channels */
    /* @data came as bytes and has the mark (payload.h), but it would do as JSON. */
    bool reads_as_json;
    enum hub_retain { HUB_RETAIN_USUAL, HUB_RETAIN_YES, HUB_RETAIN_NO } retain; /* in a tree */
    struct store_publish_options options;
    const struct route
        *direct; /* not NULL: it goes to Kafka by this route, and not into the tree */
};

/* Why the request of a web page is refused. */
enum hub_page_refusal {
    HUB_PAGE_ORIGIN,    /* its origin is not allowed */
    HUB_PAGE_NO_ORIGIN, /* the browser does not name its origin */
    HUB_PAGE_OPERATOR,  /* it has another origin, and asks for what only operators may see */
    HUB_PAGE_HOST,      /* the browser has an unknown name for this peer */
    HUB_PAGE_REFUSALS
};

struct hub_ops {
    void *ctx;
    void (*log_lock)(void *ctx, uint32_t group);
    void (*log_unlock)(void *ctx, uint32_t group);
    /* A channel of @group got its first subscriber here, or lost its last. Only groups with such
     * channels need hub_deliver(). May be NULL. */
    void (*listen)(void *ctx, uint32_t group, bool opened);
    /* Hands a publish on; hub_replied() gives the answer for @cookie. All borrowed.
     * Errors: DUN_E_OVERLOADED. */
    dun_err (*submit)(void *ctx, uint64_t cookie, const struct hub_publish *p);
    void (*status)(void *ctx, struct hub_status *out);
    /* As hub_live_member() of that status, at a fraction of its cost. */
    const struct hub_member *(*member)(void *ctx, struct dun_slice name);
    /* Appends what the peer @name has said of itself, a JSON object; nothing if it is silent. */
    void (*report)(void *ctx, const char *name, struct dun_buf *out);
    /* May clients see the logs? Then all in them is committed. False while the peer starts. Ask
     * under log_lock: then the answer is true of what you read. */
    bool (*readable)(void *ctx);
    /* May the log of a replicated group lack what was committed a moment ago? NULL: never. */
    bool (*lags)(void *ctx, uint32_t group);
    /* Returns what a replicated group's clock shows at the monotonic time @now_ms, or 0 if that is not
     * known. The group's messages have their times from it. NULL: it is never known. */
    uint64_t (*clock)(void *ctx, uint32_t group, uint64_t now_ms);
    /* Begins a change of voters, and fills in its result at once.
     * Errors: DUN_E_UNREADY; DUN_E_TIMEOUT if an edge's voter has not responded. */
    dun_err (*change_voters)(void *ctx, struct hub_change *c);
    /* Applies @order to this peer; the next status shows it. May be NULL. */
    void (*drain)(void *ctx, const struct drain_order *order);
    /* Counts a connection of @user at this peer, until user_give(). NULL: users have no limits.
     * Errors: DUN_E_FULL too many connections; DUN_E_OVERLOADED too many new ones a second. */
    dun_err (*user_take)(void *ctx, struct dun_slice user, void **share);
    void (*user_give)(void *ctx, void *share);
    /* May @ip name the clients whose requests it relays? NULL: nobody may. */
    bool (*is_proxy)(void *ctx, const struct dun_ip *ip);
    /* Reports a refused request with its headers Origin and Host, if any. May be NULL. */
    void (*page_refused)(void *ctx, enum hub_page_refusal cause, struct dun_slice origin,
                         struct dun_slice host);
    /* Counts @s, a proxy's connection, as one of the address in s->ip, until address_give() or its
     * end. @connects: also as a new one. NULL: addresses have no limits. Errors: as user_take. */
    dun_err (*address_take)(void *ctx, struct session *s, bool connects);
    void (*address_give)(void *ctx, struct session *s);
    /* Whether output waits in the socket of @s, and the other end has taken none for @ms.
     * NULL: unknown. */
    bool (*stalled)(struct session *s, uint32_t ms);
    /* Whether the client of @s has sent input that the worker has yet to read. May be NULL. */
    bool (*input_waits)(struct session *s);
    /* Whether the client of @s has closed or reset its connection. May be NULL. */
    bool (*has_hung_up)(struct session *s);
    /* Returns true if the socket of @s has unread input, or its end. The worker then reads once more, even
     * if the protocol wants no input, and resumes @s. NULL only if has_hung_up is. */
    bool (*read_ahead)(struct session *s);
    /* Checks a password on another thread, and wakes @s when that is done. The results and *@job are as for
     * hasher_check() in loop/hasher.h. NULL: the hub's own thread checks every hash. */
    dun_err (*check_password)(void *ctx, struct session *s, const struct password_hash *hash,
                              struct dun_slice password, struct hasher_job **job);
    void (*cancel_check)(void *ctx, struct hasher_job *job);
    /* Appends the name in the verified certificate of an MQTT client, or nothing if it has no name.
     * Returns false if there is no such certificate, or if it was taken before. May be NULL. */
    bool (*take_certificate)(struct session *s, struct dun_buf *name);
    /* Returns a static text if the certificate that was taken from @s is revoked now, or its authority removed.
     * Otherwise it returns NULL. May be NULL. */
    const char *(*find_revoked)(struct session *s);
    /* From now on, the socket of @s takes no output while it has @bytes unsent. 0 lifts that
     * limit. May be NULL. */
    void (*limit_unsent)(struct session *s, uint32_t bytes);
    /* Keeps the socket of @s open although its other end acknowledges nothing for @ms. May be NULL. */
    void (*allow_silence)(struct session *s, uint32_t ms);
    /* For an edge's node; see source/cache.h. hub_replied() and hub_completed() give the answers. Only a READ
     * may be refused. */
    dun_err (*edge)(void *ctx, const struct edge_request *r);
    const struct dun_log *log;       /* may be NULL */
    struct budget *budget;           /* for an edge's channels; NULL: nobody is charged */
    struct hub_bulk *bulk;           /* of all workers, by group; NULL: this hub is alone */
    _Atomic uint64_t *ping_load;     /* of all workers; needed if the options have a ping_budget */
    const struct hub_feeds *feeds;   /* NULL: there are none */
    const struct hub_routes *routes; /* likewise */
    struct dashboard *dashboard;     /* only the admin listener has one */
    struct hub_backend backend;      /* for the URLs in the options */
    /* Sends opaque bytes to all other workers of the peer @to_name; NULL: of all peers.
     * May be lost. Errors: DUN_E_OVERLOADED. */
    dun_err (*cast)(void *ctx, const char *to_name, struct dun_slice bytes);
};

#endif
