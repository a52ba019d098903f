/* transport/hub/access/mistakes.h: warns of requests that are valid, but hardly what their author means.
 * Nothing is refused, because a channel may have any name, and other servers have a claim `acl` too.
 * A name is no mistake if somebody has published to it, which only Kafka leaves open. */
#ifndef DUN_TRANSPORT_HUB_ACCESS_MISTAKES_H
#define DUN_TRANSPORT_HUB_ACCESS_MISTAKES_H

#include "transport/hub/access/access.h"

/* A client subscribes to @channel, which may have wildcards that are none in @ns. */
void mistakes_check_wildcards(struct hub *h, const struct hub_namespace *ns,
                              struct dun_slice channel);
/* A URL has ended with @channel, so a '#' may have followed. */
void mistakes_check_url_end(struct hub *h, struct dun_slice channel);
/* @channel may come from a URL's query, where a '+' turns into a space. */
void mistakes_check_spaces(struct hub *h, struct dun_slice channel);
/* A connection has logged in with @claims, or has renewed them. */
void mistakes_check_claims(struct hub *h, const struct jwt_claims *claims);
/* A client's request @q was granted, perhaps in spite of an `acl`. */
void mistakes_check_grant(const struct access_request *q, const struct hub_namespace *ns);

#endif
