/* transport/hub/publish/publish.c: see the header. */
#include "transport/hub/publish/publish.h"

#include "transport/codec/payload.h"
#include "transport/hub/access/access.h"
#include "transport/hub/log/log.h"
#include "transport/hub/options.h"
#include "transport/hub/publish/lookup.h"
#include "transport/hub/publish/pending.h"

/* A source takes publishes without a majority, but not from a peer that has lost it. */
static bool is_out_of_reach(const struct hub *h, const struct hub_publish *p)
{
    return p->ns->source == HUB_SOURCE_CLUSTER ? h->mode.feeds_only : h->mode.starved;
}

/* *unsure: the quota depends on what an edge's voter knows. */
static dun_err check_client_limits(struct session *s, const struct hub_publish *p, bool *unsure)
{
    if (session_in_flight(s) >= DUN_CLIENT_COMMANDS_MAX && s->proto->number == NULL)
        return DUN_E_OVERLOADED;
    if (!s->hub->mode.serving && !s->hub->mode.feeds_only) return DUN_E_UNREADY;
    enum quota_verdict quota = quota_check(s, p);
    *unsure = quota == QUOTA_HOLD;
    if (quota == QUOTA_REFUSE) return DUN_E_FULL;
    return p->info.len > DUN_INFO_MAX ? DUN_E_TOO_BIG : DUN_OK;
}

/* Brings the payload into the form that the namespace stores. */
static dun_err choose_data(const struct hub *h, struct hub_publish *pub)
{
    bool tree = hub_namespace_is_tree(pub->ns), binary = pub->ns->publication_data_format != 0;
    if (pub->reads_as_json && (tree || !binary)) pub->data = payload_bytes(pub->data);
    if (payload_is_binary(pub->data) && !binary && !tree) return DUN_E_MALFORMED;
    return pub->data.len > hub_max_message_size(h->options) ? DUN_E_TOO_BIG : DUN_OK;
}

/* Keeps the options that apply. Only a message that is stored has a version. Where skip_history is
 * impossible, the operator gets an error. A backend's wish is ignored. */
static dun_err choose_options(struct hub *h, struct hub_publish *pub)
{
    struct store_publish_options *o = &pub->options;
    bool tree = hub_namespace_is_tree(pub->ns);
    bool replicated = pub->ns->source == HUB_SOURCE_CLUSTER;
    bool stored = replicated && hub_namespace_has_history(pub->ns);
    bool cannot_skip = o->skip_history && (tree || !replicated);
    bool cannot_retain = pub->retain != HUB_RETAIN_USUAL && !tree;
    if (cannot_skip && !pub->from_client) return DUN_E_CONFIG;
    if (cannot_skip) o->skip_history = false;
    bool loses_version = o->version != 0 && (!stored || o->skip_history);
    if (loses_version || cannot_skip || cannot_retain)
        counter_add(&h->counters, COUNTER_OPTIONS_IGNORED, 1);
    if (loses_version || o->version == 0) o->version = o->version_epoch = 0;
    o->skip_history = o->skip_history && stored;
    o->keep = tree && pub->retain != HUB_RETAIN_USUAL
                  ? pub->retain == HUB_RETAIN_YES
                  : hub_namespace_has_values(pub->ns) && !o->skip_history;
    uint64_t usual_ms = pub->ns->last_value_ttl_ms;
    bool shorter = o->value_ttl_ms != 0 && (usual_ms == 0 || o->value_ttl_ms < usual_ms);
    if (!o->keep || !shorter) o->value_ttl_ms = o->keep ? usual_ms : 0;
    if (o->value_ttl_ms != 0 && pub->ns->store.announce_deletions)
        o->value_ttl_ms += STORE_TTL_ANNOUNCED;
    return DUN_OK;
}

/* Only the store publishes there, so that nobody can forge a connection event. */
static bool is_events_channel(const struct mqtt_options *o, struct dun_slice channel)
{
    return o->events_topic != NULL && dun_slice_is(dun_slice_take(&channel, ':'), o->namespace) &&
           dun_slice_is(channel, o->events_topic);
}

/* Sets *@p to the message of @q with its namespace, unless the error is a refusal. */
static dun_err check_access(const struct hub *h, const struct publish_request *q,
                            struct hub_publish *p)
{
    *p = q->message;
    p->user = q->user;
    struct access_grant grant;
    struct access_request request = {.right = RIGHTS_PUBLISH,
                                     .basis = p->from_client && !q->approved ? ACCESS_BY_NAMESPACE
                                                                             : ACCESS_BY_SERVER,
                                     .channel = p->channel,
                                     .session = q->session,
                                     .user = q->user,
                                     .acl = q->acl,
                                     .ruling = q->ruling,
                                     .device = q->device};
    if (is_events_channel(&h->options->mqtt, p->channel)) return DUN_E_DENIED;
    dun_err e = access_decide(h, &request, &grant);
    if (e == DUN_OK || e == DUN_E_MORE) p->ns = e == DUN_OK ? grant.ns : hub_ns(h, p->channel);
    return e;
}

dun_err publish_prepare(struct hub *h, const struct publish_request *q, struct hub_publish *out)
{
    dun_err e = check_access(h, q, out);
    if (e == DUN_OK) e = choose_data(h, out);
    return e == DUN_OK ? choose_options(h, out) : e;
}

dun_err publish_commands(struct session *s, uint32_t tag, struct dun_slice channel,
                         struct dun_slice commands)
{
    return pending_commands(s, tag, channel, commands);
}

dun_err publish_submit(struct hub *h, const struct publish_request *q)
{
    struct hub_publish p;
    dun_err access = check_access(h, q, &p);
    if (access != DUN_OK && access != DUN_E_MORE) return access;
    if (p.direct != NULL) {
        /* It needs no majority, and makes no channel. */
        if (access == DUN_OK) access = choose_data(h, &p);
        return access == DUN_OK ? pending_publish(q->session, q->tag, &p) : access;
    }
    if (is_out_of_reach(h, &p)) {
        if (p.from_client) q->session->unserved = true;
        return DUN_E_UNREADY;
    }
    /* The limits come before the backend, which is not asked about what would be refused anyway. */
    bool unsure = false;
    dun_err e = p.from_client ? check_client_limits(q->session, &p, &unsure) : DUN_OK;
    if (e == DUN_OK) e = access;
    if (e == DUN_OK) e = choose_data(h, &p);
    if (e == DUN_OK) e = choose_options(h, &p);
    if (e != DUN_OK) return e;
    if (q->bulk_bytes > 0) return pending_publish_bulk(h, q->session, q->tag, &p, q->bulk_bytes);
    if (unsure) return quota_hold(q->session, q->tag, &p);
    return pending_publish(q->session, q->tag, &p);
}
