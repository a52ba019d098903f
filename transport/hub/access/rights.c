/* transport/hub/access/rights.c: what a client may do in a channel. */
#include "transport/hub/access/rights.h"

#include "base/assert.h"
#include "base/ip.h"
#include "transport/hub/options.h"

#include <ctype.h>

/* Channels that need a subscription token. Only their subscribers may publish or read there. */
bool rights_is_private(const struct hub_namespace *ns, struct dun_slice channel)
{
    if (channel.len == 0 || hub_namespace_is_tree(ns)) return false;
    if (channel.data[channel.len - 1] == '#' && hub_is_pattern(ns, channel)) channel.len--;
    /* '$' needs a token; '#' limits it to users, if an option allows these to come without one. */
    return channel.data[0] == '$' ||
           (!ns->plain_hash && memchr(channel.data, '#', channel.len) != NULL);
}

bool rights_is_closed(const struct hub_namespace *ns, struct dun_slice channel, bool insecure)
{
    return rights_is_private(ns, channel) && (!insecure || channel.data[0] == '$');
}

/* Is @user one of those that the channel's name ends with, as 7 and 8 of "chat#7,8"? */
static bool is_listed(struct dun_slice user, struct dun_slice channel)
{
    size_t end = channel.len, at = end;
    if (user.len == 0 || memchr(channel.data, '#', channel.len) == NULL) return false;
    for (;;) {
        while (channel.data[at - 1] != ',' && channel.data[at - 1] != '#')
            at--;
        if (dun_slice_eq(dun_slice(channel.data + at, end - at), user)) return true;
        if (channel.data[at - 1] == '#') return false;
        end = --at;
    }
}

static bool granted(const struct rights_user *u, bool client, bool anonymous, bool subscriber,
                    bool subscribed)
{
    if (u->user.len == 0 && !anonymous) return false;
    return client || (subscriber && subscribed);
}

bool rights_may(const struct rights_user *u, enum rights_right right,
                const struct hub_namespace *ns, struct dun_slice channel, bool subscribed)
{
    if (right == RIGHTS_SUBSCRIBE && channel.len > 0 && channel.data[0] == '$') return false;
    if (right == RIGHTS_SUBSCRIBE && ns->allow_user_limited_channels && is_listed(u->user, channel))
        return true;
    if (right == RIGHTS_SUBSCRIBE && ns->subscribe_proxy_enabled) return false;
    if (!subscribed && rights_is_closed(ns, channel, u->insecure)) return false;
    if (u->insecure) return true;
    switch (right) {
    case RIGHTS_SUBSCRIBE:
        return granted(u, ns->allow_subscribe_for_client, ns->allow_subscribe_for_anonymous, false,
                       subscribed);
    case RIGHTS_PUBLISH:
        return granted(u, ns->allow_publish_for_client, ns->allow_publish_for_anonymous,
                       ns->allow_publish_for_subscriber, subscribed);
    case RIGHTS_HISTORY:
        return granted(u, ns->allow_history_for_client, ns->allow_history_for_anonymous,
                       ns->allow_history_for_subscriber, subscribed);
    case RIGHTS_PRESENCE:
        return granted(u, ns->allow_presence_for_client, ns->allow_presence_for_anonymous,
                       ns->allow_presence_for_subscriber, subscribed);
    }
    DUN_UNREACHABLE();
}

/* "#USER" or "NAMESPACE:#USER", which the peer gives to that user without asking. */
static bool is_personal(const struct hub_options *o, struct dun_slice channel)
{
    const char *ns = o->personal_namespace;
    if (ns == NULL || (ns[0] != '\0' && !dun_slice_is(dun_slice_take(&channel, ':'), ns)))
        return false;
    return channel.len > 0 && channel.data[0] == '#';
}

bool rights_backend_decides(const struct hub_options *o, const struct hub_namespace *ns,
                            struct dun_slice channel)
{
    if (!ns->subscribe_proxy_enabled) return false;
    if (!rights_is_private(ns, channel)) return true;
    return channel.data[0] != '$' && !ns->allow_user_limited_channels && !is_personal(o, channel);
}

/* "https://app.example:8443" without its scheme; empty: not the origin of a web page. */
static struct dun_slice authority_of(struct dun_slice origin)
{
    static const char *const schemes[] = {"http://", "https://"};
    for (size_t i = 0; i < DUN_COUNT(schemes); i++) {
        size_t n = strlen(schemes[i]);
        if (origin.len > n && memcmp(origin.data, schemes[i], n) == 0)
            return dun_slice(origin.data + n, origin.len - n);
    }
    return dun_slice("", 0);
}

static struct dun_slice without_port(struct dun_slice authority)
{
    char end = authority.len > 0 && authority.data[0] == '[' ? ']' : ':';
    const uint8_t *at = authority.len == 0 ? NULL : memchr(authority.data, end, authority.len);
    return at == NULL ? authority
                      : dun_slice(authority.data, (size_t)(at - authority.data) + (end == ']'));
}

/* false: @host is a name. */
static bool parse_address(struct dun_slice host, struct dun_ip *ip)
{
    bool v6 = host.len > 2 && host.data[0] == '[' && host.data[host.len - 1] == ']';
    return dun_ip_parse(v6 ? dun_slice(host.data + 1, host.len - 2) : host, v6, ip) == DUN_OK;
}

/* An insecure peer serves only web pages of its own host. Otherwise any page could use it through
 * the browser of a user who can reach it. Host names prove nothing here: the owner of a name can
 * point it to our address. */
static bool insecure_origin_ok(struct dun_slice origin, struct dun_slice host)
{
    struct dun_slice page = without_port(authority_of(origin));
    struct dun_ip ip;
    if (!parse_address(page, &ip)) return dun_slice_is(page, "localhost");
    return dun_ip_is_loopback(&ip) || dun_slice_eq(page, without_port(host));
}

static bool origin_matches(const char *pattern, struct dun_slice origin)
{
    const char *after_star = NULL;
    size_t at = 0, star_end = 0; /* the last * stands for the text up to star_end */
    while (at < origin.len) {
        if (*pattern == '*') {
            after_star = ++pattern;
            star_end = at;
        } else if (*pattern != '\0' && *pattern == tolower(origin.data[at])) {
            pattern++;
            at++;
        } else if (after_star != NULL) {
            pattern = after_star;
            at = ++star_end;
        } else {
            return false;
        }
    }
    return pattern[strspn(pattern, "*")] == '\0';
}

bool rights_origin_is_listed(const struct hub_options *o, struct dun_slice origin)
{
    for (uint32_t i = 0; i < o->origin_count; i++)
        if (strcmp(o->origins[i], "*") == 0 ||
            (origin.len <= RIGHTS_ORIGIN_MAX && origin_matches(o->origins[i], origin)))
            return true;
    return false;
}

bool rights_origin_needs_no_entry(const struct hub_options *o, struct dun_slice origin,
                                  struct dun_slice host)
{
    if (origin.len == 0) return true;
    if (o->insecure) return insecure_origin_ok(origin, host);
    /* A page served by this very address. */
    return host.len > 0 && dun_slice_eq(authority_of(origin), host);
}

bool rights_origin_ok(const struct hub_options *o, struct dun_slice origin, struct dun_slice host)
{
    return rights_origin_needs_no_entry(o, origin, host) || rights_origin_is_listed(o, origin);
}

bool rights_equal_secret(struct dun_slice given, struct dun_slice want)
{
    /* The number of steps depends only on the length of @given, which its sender knows. */
    if (want.len == 0) return given.len == 0;
    volatile size_t differs = given.len ^ want.len;
    for (size_t i = 0, k = 0; i < given.len; i++) {
        differs |= given.data[i] ^ want.data[k];
        k = (k + 1) * (k + 1 < want.len);
    }
    return differs == 0;
}
