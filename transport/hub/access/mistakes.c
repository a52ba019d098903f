/* transport/hub/access/mistakes.c: see the header. */
#include "transport/hub/access/mistakes.h"

#include "base/alloc.h"
#include "transport/hub/access/acl.h"
#include "transport/hub/conn/warn.h"
#include "transport/hub/log/log.h"
#include "transport/hub/log/wait.h"
#include "transport/hub/options.h"

/* ---- names ---- */

/* An edge asks its voter whether a suspect name is in use. */
struct inquiry {
    struct waiter waiter;
    const struct hub_warning *warning;
    size_t len;
    uint8_t channel[];
};

static bool is_in_use(const struct store_position *pos)
{
    return pos->seq != 0 && !pos->absent;
}

static void on_position(struct waiter *w, bool ok, const struct log_page *page)
{
    struct inquiry *q = DUN_CONTAINER(w, struct inquiry, waiter);
    if (ok && !is_in_use(&page->position))
        hub_warn(w->hub, q->warning, dun_slice(q->channel, q->len));
    dun_free(q);
}

static void ask_voter(struct hub *h, const struct hub_warning *w, struct log_source *source,
                      struct dun_slice channel)
{
    static const struct log_range position = {.last = UINT64_MAX};
    struct inquiry *q = dun_malloc(sizeof *q + channel.len);
    *q = (struct inquiry){.waiter.done = on_position, .warning = w, .len = channel.len};
    memcpy(q->channel, channel.data, channel.len);
    if (wait_for_page(h, NULL, &q->waiter, source, channel, &position) != DUN_OK) dun_free(q);
}

static void warn_of_name(struct hub *h, const struct hub_warning *w, struct dun_slice channel)
{
    const struct hub_namespace *ns = hub_ns(h, channel);
    if (ns == NULL || !hub_warning_is_due(h, w)) return;
    struct hub_log log = hub_log_of(h, NULL, channel);
    struct log_query q = hub_log_query(&log, channel);
    struct log_span span = {0};
    /* A position in Kafka says nothing about one channel. */
    bool can_tell =
        ns->source == HUB_SOURCE_CLUSTER && hub_pattern_kind(ns, channel) == PATTERN_NONE;
    if (can_tell && log.source->syncs_by_fetch)
        ask_voter(h, w, log.source, channel);
    else if (!can_tell || hub_log_locate(h, &log, &q, &span) == LOG_RETRY || !is_in_use(&span.pos))
        hub_warn(h, w, channel);
}

void mistakes_check_wildcards(struct hub *h, const struct hub_namespace *ns,
                              struct dun_slice channel)
{
    static const struct hub_warning foreign = {
        .event = "wildcard_ignored",
        .key = "channel",
        .why = "* and > are no wildcards, and only / separates levels, so this is taken literally",
        .remedy = "if a pattern is meant, write + for one level and # for the rest, as in a/+/b/#"};
    static const struct hub_warning unavailable = {
        .event = "wildcard_ignored",
        .key = "channel",
        .why = "this namespace has no wildcards, so this names one plain channel",
        .remedy = "if a pattern is meant, write + and # in a tree or a Kafka namespace with "
                  "allow_wildcards"};
    if (acl_has_false_wildcard(ns, channel))
        warn_of_name(h, ns->allow_wildcards ? &foreign : &unavailable, channel);
}

void mistakes_check_url_end(struct hub *h, struct dun_slice channel)
{
    static const struct hub_warning cut = {
        .event = "wildcard_lost",
        .key = "channel",
        .why = "the URL ends in an empty level; clients do not send a # or what follows it",
        .remedy = "if the name has a #, write it as %23"};
    uint8_t last = channel.data[channel.len - 1];
    if (last == '/' || last == ':') warn_of_name(h, &cut, channel);
}

void mistakes_check_spaces(struct hub *h, struct dun_slice channel)
{
    static const struct hub_warning space = {
        .event = "wildcard_lost",
        .key = "channel",
        .why = "a level is one space, which is what a + means in a URL's query",
        .remedy = "if a pattern is meant, write + as %2B, in a namespace that has wildcards"};
    struct pattern_levels levels = pattern_levels_of(channel);
    bool found = false;
    for (struct dun_slice level; !found && pattern_next_level(&levels, &level);)
        found = pattern_level_is(level, ' ');
    if (found) warn_of_name(h, &space, channel);
}

/* ---- claims ---- */

void mistakes_check_claims(struct hub *h, const struct jwt_claims *claims)
{
    static const struct hub_warning misshapen = {
        .event = "acl_ignored",
        .key = "user",
        .why = "all or part of the claim acl has the wrong shape, and grants nothing: " ACL_SHAPE,
        .remedy = "correct the claim in the backend, unless it is meant for another server"};
    if (acl_is_misshapen(claims->acl)) hub_warn_daily(h, &misshapen, claims->sub);
}

static bool is_open_to_all(const struct hub_namespace *ns, enum rights_right right)
{
    if (right == RIGHTS_PUBLISH) return ns->allow_publish_for_client;
    return right == RIGHTS_SUBSCRIBE && ns->allow_subscribe_for_client &&
           !ns->subscribe_proxy_enabled;
}

void mistakes_check_grant(const struct access_request *q, const struct hub_namespace *ns)
{
    static const struct hub_warning misplaced = {
        .event = "acl_ignored",
        .key = "user",
        .why = "the claim acl has no effect in a subscription token",
        .remedy = "put it into the connection token, unless it is meant for another server"};
    static const struct hub_warning bypassed = {
        .event = "acl_restricts_nothing",
        .key = "channel",
        .why = "a client's acl lists only other channels of this namespace, but the namespace is "
               "open to every user",
        .remedy = "if the acl is meant as a limit, turn off allow_subscribe_for_client or "
                  "allow_publish_for_client"};
    struct hub *h = q->session->hub;
    if (q->acl.len == 0) {
        if (q->basis == ACCESS_BY_TOKEN && q->terms->acl.len != 0)
            hub_warn_daily(h, &misplaced, q->user);
    } else if (q->basis == ACCESS_BY_NAMESPACE && is_open_to_all(ns, q->right) &&
               acl_leaves_out(ns, q->acl, q->right, q->channel)) {
        hub_warn_daily(h, &bypassed, q->channel);
    }
}
