/* transport/hub/access/access.h: decides what a client may do with a channel, and for how long.
 * Why: every protocol has to give the same answer, so a protocol only fills in a request and
 * translates the error. The decision changes nothing but the log, and may be repeated. */
#ifndef DUN_TRANSPORT_HUB_ACCESS_ACCESS_H
#define DUN_TRANSPORT_HUB_ACCESS_ACCESS_H

#include "transport/codec/jwt.h"
#include "transport/hub/access/rights.h"
#include "transport/hub/cursor/sub.h"

/* What a request relies on. */
enum access_basis {
    ACCESS_BY_NAMESPACE, /* the options of the channel's namespace */
    ACCESS_BY_TOKEN,     /* a subscription token */
    ACCESS_BY_RENEWAL,   /* a new subscription token for a subscription that exists */
    /* The application has granted it: by a channel in a connection token, a personal channel, a
     * reply of its backend, or a call of the server API. */
    ACCESS_BY_SERVER
};

/* What the protocol's own rules have decided. A ruling replaces the namespace's options and all lists. */
enum access_ruling { ACCESS_UNRULED, ACCESS_ALLOWED, ACCESS_REFUSED };

/* What a subscriber asks for. It gets as much of it as it may have. */
struct access_wishes {
    bool recoverable, positioned, join_leave;
    bool filter; /* it brings a tags filter */
};

struct access_request {
    enum rights_right right;
    enum access_basis basis;
    enum access_ruling ruling;
    struct dun_slice channel;      /* see access_name_ok() */
    const struct session *session; /* holds the client's subscriptions; NULL for the server API */
    struct dun_slice user;         /* "" = anonymous */
    struct dun_slice client;       /* the connection's id; "" if it has none yet */
    struct dun_slice device;       /* the id that the client has chosen, for {client}; may be "" */
    struct dun_slice acl;          /* the claim of the connection's token; see acl.h */
    /* ---- of a subscribe ---- */
    /* The claims of the verified token, or what the server grants. NULL: none, or not verified yet.
     */
    const struct jwt_claims *terms;
    struct access_wishes wishes;
    bool stream;  /* an event stream or a poll, which cannot send wishes or commands */
    bool resumes; /* the client has a position */
    bool
        counted; /* the protocol limits its subscriptions itself, and may have several in a channel */
};

struct access_grant {
    const struct hub_namespace *ns;
    struct sub_options sub; /* of a subscribe; borrows from the request's terms */
    uint8_t signer;         /* of these terms; see signers.h */
};

static inline bool access_name_ok(struct dun_slice channel)
{
    return channel.len > 0 && channel.len <= DUN_CHANNEL_MAX;
}

/* Errors, in the order of the checks:
 *   DUN_E_UNKNOWN    no namespace has the channel
 *   DUN_E_NAME       it is no valid name in its tree, or a pattern where only a channel will do
 *   DUN_E_CONFIG     it is a pattern, and the namespace allows no wildcards
 *   DUN_E_MALFORMED  the namespace allows no filter
 *   DUN_E_CONFLICT   the client is subscribed already
 *   DUN_E_FULL       it has all the subscriptions that it may have
 *   DUN_E_MORE       verify the token, or else ask the backend; then call again with the terms
 *   DUN_E_FORGED     the token is for another channel, user or connection
 *   DUN_E_DENIED     not permitted
 *   DUN_E_EXPIRED    the terms have ended
 *   DUN_E_OVERLOADED the pattern is over the quota of new channels
 *   DUN_E_CONFIG     the namespace has no history, or no presence */
dun_err access_decide(const struct hub *h, const struct access_request *q,
                      struct access_grant *out) DUN_MUST_USE;
/* The same with ACCESS_BY_SERVER. @terms is JSON with the claims of a subscription token, or empty.
 * *out borrows from it and from @scratch. Errors: also DUN_E_MALFORMED for @terms. */
dun_err access_decide_granted(const struct hub *h, struct access_request q, struct dun_slice terms,
                              struct dun_buf *scratch, struct access_grant *out) DUN_MUST_USE;

/* Only whether the namespace's options or a list allow @q. It has no effect, not even on the log. */
bool access_allows(const struct hub *h, const struct access_request *q, bool subscribed);

/* For a protocol's review(). Calls its unsubscribe() for each subscription that the namespace does not grant any
 * more, and stops the joins and leaves that lack their right. @user and @acl are as in struct access_request. */
void access_review(struct session *s, struct dun_slice user, struct dun_slice acl);

/* Only the checks of the name, for a reader that needs no rights. @ns is the channel's namespace.
 * Errors: DUN_E_NAME and DUN_E_CONFIG, as above. */
dun_err access_check_name(const struct hub *h, const struct access_request *q,
                          const struct hub_namespace *ns) DUN_MUST_USE;

/* Where the terms of a connection come from. This decides what it means if they name no end. */
enum access_term_source {
    ACCESS_LOGIN,           /* a token, or the backend's reply to a connect: it never expires */
    ACCESS_BACKEND_REFRESH, /* the backend was asked because its time is over: it has expired */
    ACCESS_API_REFRESH      /* its expiry stays, unless `expire_at` is 0 */
};

/* Grants a connection, or more time for it: updates *expires_s (since 1970; 0: never).
 * Errors: DUN_E_EXPIRED the terms have ended. */
dun_err access_connection(const struct hub *h, enum access_term_source source,
                          const struct jwt_claims *terms, uint64_t *expires_s) DUN_MUST_USE;

/* The grace period is for grants that a client holds, so it does not count here. */
bool access_has_ended(const struct hub *h, const struct jwt_claims *terms);
/* When @terms were issued, in Unix seconds, and never later than now. Returns 0 if that is unknown,
 * doubtful or long ago. A control command spares what was issued after its call. */
uint32_t access_issued_s(const struct hub *h, const struct jwt_claims *terms);

#endif
