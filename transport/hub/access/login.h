/* transport/hub/access/login.h: decides who a new client is, and whether it may stay.
 * Why: every protocol has to make the same checks in the same order. So a protocol only fills in a
 * request, and translates the result. */
#ifndef DUN_TRANSPORT_HUB_ACCESS_LOGIN_H
#define DUN_TRANSPORT_HUB_ACCESS_LOGIN_H

#include "transport/hub/access/access.h"

struct login_request {
    const struct jwt_claims *known; /* not NULL: the protocol has checked a password of this user */
    struct dun_slice token;         /* empty: the client has none */
    const struct verdict *verdict;  /* the backend's answer, after LOGIN_WAIT */
    /* A stream (access.h) names its channels at once, and gets all or none. It may bring a
     * subscription token, and the backend is never asked about it. Other clients have no channels here. */
    const struct dun_slice *channels;
    struct access_grant *grants; /* room for the grant of each channel */
    uint32_t channel_count;
    bool resumes;
};

/* The refusals are in the order of the checks. */
enum login_result {
    LOGIN_GRANTED,
    LOGIN_WAIT,          /* ask the backend (BACKEND_CONNECT), and call again with its verdict */
    LOGIN_TOKEN_UNREADY, /* the token cannot be verified yet, so the client tries again */
    LOGIN_TOKEN_EXPIRED,
    LOGIN_TOKEN_INVALID,
    LOGIN_TOKEN_ANONYMOUS, /* the token names no user, and this peer requires one */
    LOGIN_BACKEND_REFUSED, /* the verdict says why, and whether that is temporary */
    LOGIN_NO_CREDENTIALS,
    LOGIN_TERMS_ENDED,
    LOGIN_CHANNEL_REFUSED,
    LOGIN_PEER_UNREADY,
    LOGIN_PEER_FULL,
    LOGIN_USER_FULL, /* the user has too many connections */
    LOGIN_USER_RATE  /* the user connects too often */
};

struct login_grant {
    /* The user, its ACL and its channels. They borrow from hub->body, or from the verdict. */
    struct jwt_claims claims;
    uint64_t expires_s;               /* wall clock; 0 = never */
    struct dun_slice refused_channel; /* with LOGIN_CHANNEL_REFUSED */
    dun_err channel_error;            /* likewise; see access_decide() */
};

/* After LOGIN_GRANTED the client counts among its user's connections. The protocol then stores its
 * identity, and calls session_settle(). Its timer must close the client once session_left_s() is 0. */
enum login_result login_decide(struct session *s, const struct login_request *q,
                               struct login_grant *out) DUN_MUST_USE;
/* Only the two checks of the peer, so that a handshake can refuse early. */
enum login_result login_check_peer(struct hub *h) DUN_MUST_USE;

/* ---- the channels that a grant names ---- */

struct login_channels {
    struct login_channel {
        struct dun_slice channel;
        struct dun_slice terms; /* for access_decide_granted() */
    } at[DUN_CLIENT_CHANNELS_MAX];
    uint32_t count;
    struct dun_buf texts; /* the entries borrow from it */
};

/* Lists the `subs` and `channels` of @claims, and the user's personal channel. Free out->texts in any
 * case. Errors: as login_add_channel(). */
dun_err login_list_channels(const struct hub *h, const struct jwt_claims *claims,
                            struct login_channels *out) DUN_MUST_USE;
/* Adds @entry, unless its channel is listed. Errors: DUN_E_MALFORMED its name is invalid; DUN_E_FULL. */
dun_err login_add_channel(struct login_channels *list, struct login_channel entry) DUN_MUST_USE;

#endif
