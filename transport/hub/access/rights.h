/* transport/hub/access/rights.h: the rules of a namespace (namespace.h), origins and secrets.
 * Protocols ask access.h about channels. */
#ifndef DUN_TRANSPORT_HUB_ACCESS_RIGHTS_H
#define DUN_TRANSPORT_HUB_ACCESS_RIGHTS_H

#include "transport/hub/state/hub_state.h"

enum { RIGHTS_ORIGIN_MAX = 300 /* scheme, host name and port; bounds the work for a pattern */ };

struct rights_user {
    struct dun_slice user; /* "" = anonymous */
    bool insecure;
};
enum rights_right { RIGHTS_SUBSCRIBE, RIGHTS_PUBLISH, RIGHTS_HISTORY, RIGHTS_PRESENCE };

/* @subscribed: the client is subscribed to @channel. A token may grant more. */
bool rights_may(const struct rights_user *u, enum rights_right right,
                const struct hub_namespace *ns, struct dun_slice channel, bool subscribed);
bool rights_is_private(const struct hub_namespace *ns, struct dun_slice channel);
/* Is @channel for its subscribers only, whatever the options say? */
bool rights_is_closed(const struct hub_namespace *ns, struct dun_slice channel, bool insecure);
/* Can the backend grant a subscription that rights_may() does not? */
bool rights_backend_decides(const struct hub_options *o, const struct hub_namespace *ns,
                            struct dun_slice channel);
/* May a web page of @origin use this peer? @host: as the browser names this peer. */
bool rights_origin_ok(const struct hub_options *o, struct dun_slice origin, struct dun_slice host);
/* These are its two reasons. */
bool rights_origin_is_listed(const struct hub_options *o, struct dun_slice origin);
bool rights_origin_needs_no_entry(const struct hub_options *o, struct dun_slice origin,
                                  struct dun_slice host);
bool rights_equal_secret(struct dun_slice given, struct dun_slice want); /* constant time */

#endif
