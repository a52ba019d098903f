/* transport/hub/access/acl.h: lists of names and patterns (store/pattern.h) that grant channels.
 * They come from a namespace's subscribe_patterns and publish_patterns, and from the claim `acl`.
 * A request is granted if one entry contains it. Two entries never add up to a wider one. */
#ifndef DUN_TRANSPORT_HUB_ACCESS_ACL_H
#define DUN_TRANSPORT_HUB_ACCESS_ACL_H

#include "transport/hub/access/rights.h"

#define ACL_SHAPE \
    "it must be an object with only subscribe and publish, which are arrays of at most 64 strings"

/* @acl is the claim, as jwt.h has checked it, or empty. @right is RIGHTS_SUBSCRIBE or RIGHTS_PUBLISH. */
bool acl_grants(struct dun_slice acl, enum rights_right right, struct dun_slice channel);
/* The same for a @channel of @ns, which may be a Kafka namespace with patterns. */
bool acl_grants_in(const struct hub_namespace *ns, struct dun_slice acl, enum rights_right right,
                   struct dun_slice channel);
/* Returns true if the claim @acl grants every subscription that the claim @before does. */
bool acl_keeps(const struct hub *h, struct dun_slice acl, struct dun_slice before);
/* Returns a static text if @acl, or one of its entries for @right, is probably a mistake. Otherwise NULL. */
const char *acl_mistake(const struct hub *h, struct dun_slice acl, enum rights_right right);
/* The same for one entry, as far as that does not depend on the configuration. */
const char *acl_entry_mistake(struct dun_slice entry);
/* Returns true if the claim @acl, or a member of it, is ignored because of its form. */
bool acl_is_misshapen(struct dun_slice acl);
/* Returns true if @acl lists public channels of @ns for @right, but not the public @channel. */
bool acl_leaves_out(const struct hub_namespace *ns, struct dun_slice acl, enum rights_right right,
                    struct dun_slice channel);
/* Returns true if @name has a wildcard of another system, as in a.*.b or a.> of NATS. */
bool acl_has_foreign_wildcard(struct dun_slice name);
/* The same, or if @name has a + or # that looks like a wildcard but is none in @ns. */
bool acl_has_false_wildcard(const struct hub_namespace *ns, struct dun_slice name);
/* Returns true if a list of @ns, with @user in place of "{user}", grants @channel.
 * The id @device that a client has chosen takes the place of "{client}". */
bool acl_namespace_grants_to(const struct hub_namespace *ns, enum rights_right right,
                             struct dun_slice user, struct dun_slice device,
                             struct dun_slice channel);
/* Returns false if @name would stand for more than one level, or for a level that wildcards leave out. */
bool acl_fills_one_level(struct dun_slice name);
/* Calls @visit with each entry that lets @user subscribe: those of the claim @acl, and those of the list of the
 * tree @ns, as full names. Returns true as soon as a call does. */
bool acl_find_entry(const struct hub_namespace *ns, struct dun_slice acl, struct dun_slice user,
                    struct dun_slice device, bool (*visit)(void *ctx, struct dun_slice entry),
                    void *ctx);

#endif
