/* transport/hub/access/access.c: see the header. */
#include "transport/hub/access/access.h"

#include "base/assert.h"
#include "store/internal_channels.h"
#include "store/pattern.h"
#include "transport/codec/json.h"
#include "transport/hub/access/acl.h"
#include "transport/hub/access/mistakes.h"
#include "transport/hub/cursor/cursor.h"
#include "transport/hub/log/log.h"
#include "transport/hub/log/quota.h"
#include "transport/hub/options.h"

/* ---- expiry ---- */

bool access_has_ended(const struct hub *h, const struct jwt_claims *terms)
{
    uint64_t expires_s = jwt_expires_at_s(terms);
    return expires_s != 0 && expires_s <= h->wall_ms / 1000;
}

uint32_t access_issued_s(const struct hub *h, const struct jwt_claims *terms)
{
    enum { RECENT_S = 24 * 3600 };
    uint64_t now_s = h->wall_ms / 1000;
    /* If the signer's clock is ahead by more than a rounding, an old token could pass for new. */
    if (terms->issued_s > now_s + 1 || terms->issued_s + RECENT_S < now_s) return 0;
    return (uint32_t)(terms->issued_s < now_s ? terms->issued_s : now_s);
}

/* An insecure peer lets clients stay without a token, so it does not end those that have one. */
static uint64_t end_of_grant(const struct hub *h, const struct jwt_claims *terms)
{
    return h->options->insecure ? 0 : jwt_expires_at_s(terms);
}

dun_err access_connection(const struct hub *h, enum access_term_source source,
                          const struct jwt_claims *terms, uint64_t *expires_s)
{
    uint64_t end_s = source == ACCESS_LOGIN ? end_of_grant(h, terms) : jwt_expires_at_s(terms);
    if (access_has_ended(h, terms)) return DUN_E_EXPIRED;
    if (end_s == 0 && source == ACCESS_BACKEND_REFRESH) return DUN_E_EXPIRED;
    if (end_s != 0 || terms->has_expire_at || source != ACCESS_API_REFRESH) *expires_s = end_s;
    return DUN_OK;
}

/* ---- yes or no ---- */

static bool is_subscribed(const struct access_request *q)
{
    return q->session != NULL && sub_find(q->session, q->channel) != NULL;
}

static bool namespace_allows(const struct hub *h, const struct access_request *q,
                             const struct hub_namespace *ns, enum rights_right right,
                             bool subscribed)
{
    struct rights_user user = {q->user, h->options->insecure};
    return rights_may(&user, right, ns, q->channel, subscribed);
}

static bool is_listed(const struct access_request *q, const struct hub_namespace *ns)
{
    if (q->right != RIGHTS_SUBSCRIBE && q->right != RIGHTS_PUBLISH) return false;
    return acl_grants_in(ns, q->acl, q->right, q->channel) ||
           acl_namespace_grants_to(ns, q->right, q->user, q->device, q->channel);
}

bool access_allows(const struct hub *h, const struct access_request *q, bool subscribed)
{
    const struct hub_namespace *ns = hub_ns(h, q->channel);
    return ns != NULL && (namespace_allows(h, q, ns, q->right, subscribed) || is_listed(q, ns));
}

dun_err access_check_name(const struct hub *h, const struct access_request *q,
                          const struct hub_namespace *ns)
{
    enum pattern_kind kind = hub_pattern_kind(ns, q->channel);
    if (store_is_session_channel(q->channel)) return DUN_E_NAME;
    if (kind > PATTERN_VALID || (kind == PATTERN_VALID && q->right != RIGHTS_SUBSCRIBE))
        return DUN_E_NAME;
    if (kind == PATTERN_VALID && !ns->allow_wildcards) return DUN_E_CONFIG;
    if (kind != PATTERN_VALID || hub_namespace_is_tree(ns)) return DUN_OK;
    return h->ops.feeds->layout(h->ops.feeds->ctx, q->channel, NULL);
}

static dun_err check_subscribe(const struct hub *h, const struct access_request *q,
                               const struct hub_namespace *ns)
{
    if (q->wishes.filter && !ns->allow_tags_filter) return DUN_E_MALFORMED;
    if (q->counted) return DUN_OK;
    if (is_subscribed(q)) return DUN_E_CONFLICT;
    bool full = q->session != NULL && q->session->sub_count >= hub_channel_limit(h->options);
    return full ? DUN_E_FULL : DUN_OK;
}

static dun_err forged(const struct hub *h, const char *claim, const char *why)
{
    hub_token_refused(h->options, claim, why);
    return DUN_E_FORGED;
}

static dun_err check_token(const struct hub *h, const struct access_request *q)
{
    const struct jwt_claims *token = q->terms;
    if (token == NULL) return DUN_E_MORE;
    if (!dun_slice_eq(token->channel, q->channel))
        return forged(h, "channel", "it must be the channel that the client subscribes to");
    if (!dun_slice_eq(token->sub, q->user))
        return forged(h, "sub", "in a subscription token it must be the user of the connection");
    if (token->has_client && !dun_slice_eq(token->client, q->client))
        return forged(h, "client", "it must be the id of the connection");
    return DUN_OK;
}

static dun_err check_namespace(const struct hub *h, const struct access_request *q,
                               const struct hub_namespace *ns)
{
    bool subscribed = is_subscribed(q);
    if (q->right == RIGHTS_PUBLISH && ns->publish_proxy_enabled)
        return subscribed || is_listed(q, ns) ||
                       !rights_is_closed(ns, q->channel, h->options->insecure)
                   ? DUN_E_MORE
                   : DUN_E_DENIED;
    if (namespace_allows(h, q, ns, q->right, subscribed) || is_listed(q, ns)) return DUN_OK;
    return q->right == RIGHTS_SUBSCRIBE && rights_backend_decides(h->options, ns, q->channel)
               ? DUN_E_MORE
               : DUN_E_DENIED;
}

/* A token or a backend that names a pattern does not open it. An application that builds such names from
 * its users' input would hand out wildcards. A call of the server API is judged later, for each client. */
static bool is_closed_pattern(const struct hub *h, const struct access_request *q,
                              const struct hub_namespace *ns)
{
    bool has_client = q->session != NULL || q->basis != ACCESS_BY_SERVER;
    return has_client && hub_is_pattern(ns, q->channel) &&
           !namespace_allows(h, q, ns, q->right, false) && !is_listed(q, ns);
}

static dun_err check_basis(const struct hub *h, const struct access_request *q,
                           const struct hub_namespace *ns)
{
    if (q->ruling != ACCESS_UNRULED) return q->ruling == ACCESS_ALLOWED ? DUN_OK : DUN_E_DENIED;
    if (is_closed_pattern(h, q, ns)) return DUN_E_DENIED;
    switch (q->basis) {
    case ACCESS_BY_NAMESPACE: return check_namespace(h, q, ns);
    case ACCESS_BY_TOKEN:
    case ACCESS_BY_RENEWAL: return check_token(h, q);
    case ACCESS_BY_SERVER: return DUN_OK;
    }
    DUN_UNREACHABLE();
}

/* An odd entry may be the true name of a channel, so only a denial makes it suspect. */
static void report_acl_mistake(const struct hub *h, const struct access_request *q)
{
    const struct hub_token_ops *ops = &h->options->token_ops;
    if (ops->refused == NULL || (q->right != RIGHTS_SUBSCRIBE && q->right != RIGHTS_PUBLISH))
        return;
    const struct jwt_refusal mistake = {
        .claim = "acl", .why = acl_mistake(h, q->acl, q->right), .ignored = true};
    if (mistake.why != NULL) ops->refused(ops->ctx, &mistake);
}

static bool has_feature(const struct hub_namespace *ns, enum rights_right right)
{
    if (right == RIGHTS_HISTORY) return hub_namespace_has_history(ns);
    return right != RIGHTS_PRESENCE || ns->presence;
}

/* ---- the options of a subscription ---- */

/* @usual, unless @terms say {"override":{NAME:{"value":true}}} or the like. */
static bool overridden(const struct jwt_claims *terms, const char *name, bool usual)
{
    struct json_member one;
    struct json_member value;
    bool set = false;
    if (terms->override.len == 0 || !json_find(terms->override, name, &one) ||
        one.type != JSON_OBJECT)
        return usual;
    return json_find(one.value, "value", &value) && json_get_bool(value.value, &set) == DUN_OK &&
           set;
}

static struct sub_options subscription_options(const struct hub *h, const struct access_request *q,
                                               const struct hub_namespace *ns)
{
    static const struct jwt_claims no_terms;
    const struct jwt_claims *terms = q->terms != NULL ? q->terms : &no_terms;
    bool history = hub_log_has_history(h, ns, q->channel);
    struct sub_options o = {.expires_s = end_of_grant(h, terms)};
    /* Without a token or a backend's reply of its own, a subscription relies on the login. */
    bool by_login = q->basis != ACCESS_BY_TOKEN && terms->issued_s == 0 && q->session != NULL;
    o.issued_s = by_login ? q->session->issued_s : access_issued_s(h, terms);
    o.by_options = (q->basis == ACCESS_BY_NAMESPACE || hub_is_pattern(ns, q->channel)) &&
                   !acl_grants_in(ns, q->acl, RIGHTS_SUBSCRIBE, q->channel);
    bool reads = namespace_allows(h, q, ns, RIGHTS_HISTORY, true);
    bool asks = q->wishes.recoverable || q->stream;
    o.recoverable = history && (overridden(terms, "force_recovery", ns->force_recovery) ||
                                (asks && (ns->allow_recovery || reads)));
    if (q->stream) { /* not in presence: a polling client would come and go all the time */
        o.positioned = history; /* without ids it could not be told of a gap */
        return o;
    }
    o.positioned = o.recoverable || overridden(terms, "force_positioning", ns->force_positioning) ||
                   (q->wishes.positioned && (ns->allow_positioning || reads));
    o.data = terms->data;
    if (hub_is_pattern(ns, q->channel)) return o; /* its subscribers are in no channel's presence */
    bool is_forced = overridden(terms, "force_push_join_leave", ns->force_push_join_leave);
    o.joins_by_options = !is_forced && ns->join_leave && q->wishes.join_leave &&
                         namespace_allows(h, q, ns, RIGHTS_PRESENCE, true);
    o.joins = is_forced || o.joins_by_options;
    o.listed = overridden(terms, "presence", true);
    o.announced = overridden(terms, "join_leave", ns->join_leave || ns->force_push_join_leave);
    o.chan_info = terms->info;
    return o;
}

/* A subscription keeps its namespace, even if the channel's source has gone since. */
static const struct hub_namespace *namespace_of(const struct hub *h, const struct access_request *q)
{
    if (q->basis != ACCESS_BY_RENEWAL) return hub_ns(h, q->channel);
    const struct sub *sub = sub_find(q->session, q->channel);
    DUN_ASSERT(sub != NULL);
    return sub->channel->ns;
}

dun_err access_decide(const struct hub *h, const struct access_request *q, struct access_grant *out)
{
    const struct hub_namespace *ns = namespace_of(h, q);
    bool subscribe = q->right == RIGHTS_SUBSCRIBE;
    if (ns == NULL) return DUN_E_UNKNOWN;
    bool begins = subscribe && q->basis != ACCESS_BY_RENEWAL;
    dun_err e = access_check_name(h, q, ns);
    if (e == DUN_OK && begins) e = check_subscribe(h, q, ns);
    if (e == DUN_OK) e = check_basis(h, q, ns);
    if (e == DUN_E_DENIED) report_acl_mistake(h, q);
    if (begins && q->session != NULL && (e == DUN_OK || e == DUN_E_DENIED))
        mistakes_check_wildcards(q->session->hub, ns, q->channel);
    if (e != DUN_OK) return e;
    if (q->session != NULL) mistakes_check_grant(q, ns);
    if (q->terms != NULL && access_has_ended(h, q->terms)) return DUN_E_EXPIRED;
    if (begins && q->session != NULL && hub_is_pattern(ns, q->channel) &&
        !quota_admits_pattern(q->session, q->user, ns, q->channel, q->resumes))
        return DUN_E_OVERLOADED;
    if (!has_feature(ns, q->right)) return DUN_E_CONFIG;
    *out = (struct access_grant){.ns = ns, .signer = q->terms != NULL ? q->terms->signer : 0};
    if (subscribe) out->sub = subscription_options(h, q, ns);
    return DUN_OK;
}

dun_err access_decide_granted(const struct hub *h, struct access_request q, struct dun_slice terms,
                              struct dun_buf *scratch, struct access_grant *out)
{
    struct jwt_claims claims = {0};
    q.basis = ACCESS_BY_SERVER;
    q.terms = &claims;
    dun_err e = terms.len == 0 ? DUN_OK : jwt_read_claims(terms, scratch, &claims);
    return e == DUN_OK ? access_decide(h, &q, out) : e;
}

/* ---- after a reload ---- */

static bool is_still_granted(const struct sub *sub, const struct access_request *q)
{
    const struct hub_namespace *ns = sub->channel->ns;
    if (!ns->allow_wildcards && hub_is_pattern(ns, q->channel)) return false;
    return !sub->by_options || namespace_allows(sub->owner->hub, q, ns, RIGHTS_SUBSCRIBE, false) ||
           is_listed(q, ns);
}

void access_review(struct session *s, struct dun_slice user, struct dun_slice acl)
{
    struct access_request q = {.right = RIGHTS_SUBSCRIBE, .user = user, .acl = acl};
    for (struct sub *sub = sub_first(s), *next; s->phase == SESSION_OPEN && sub != NULL;
         sub = next) {
        next = sub_next(sub);
        q.channel = sub_channel(sub);
        if (!is_still_granted(sub, &q))
            s->proto->unsubscribe(s, sub);
        else if (sub->joins_by_options &&
                 !namespace_allows(s->hub, &q, sub->channel->ns, RIGHTS_PRESENCE, true))
            sub_stop_joins(sub);
    }
}
