/* transport/protocol/explain.c: see the header. */
#include "transport/protocol/explain.h"

#include "store/pattern.h"
#include "transport/protocol/convert.h"

#include <stdio.h>

enum { NAME_SHOWN_MAX = 64, LABEL_SIZE = NAME_SHOWN_MAX + 32 };

/* A client chooses the name, so only a short and plain one is repeated. */
static bool is_fit_to_show(struct dun_slice name)
{
    for (size_t i = 0; i < name.len; i++)
        if (name.data[i] < ' ' || name.data[i] > '~' || strchr("\"'\\<>&", name.data[i]) != NULL)
            return false;
    return name.len <= NAME_SHOWN_MAX;
}

static const char *namespace_label(struct dun_slice name, char out[LABEL_SIZE])
{
    if (name.len == 0) return "the default namespace";
    if (!is_fit_to_show(name)) return "the channel's namespace";
    (void)snprintf(out, LABEL_SIZE, "the namespace '%.*s'", (int)name.len, (const char *)name.data);
    return out;
}

const char *explain_unknown_channel(const struct hub *h, struct dun_slice channel,
                                    char out[EXPLAIN_SIZE])
{
    char label[LABEL_SIZE];
    bool configured;
    struct dun_slice name = hub_ns_name(h, channel, &configured);
    const char *why =
        dun_slice_starts(name, "$@")
            ? "cannot exist, because a tree has no private channels; remove the '$'"
        : configured    ? "reads from Kafka, and no topic of the configuration gives this channel"
        : name.len == 0 ? "is not configured; add one with an empty name to `namespaces`, or begin "
                          "the channel's name with another namespace and ':'"
                        : "is not configured; the part of a channel's name before ':' is its "
                          "namespace, so add that to `namespaces`, or use a name without ':'";
    (void)snprintf(out, EXPLAIN_SIZE, "%s %s", namespace_label(name, label), why);
    return out;
}

const char *explain_unknown_pattern(const struct hub *h, struct dun_slice channel,
                                    char out[EXPLAIN_SIZE])
{
    bool names_tree = pattern_in_tree(channel) || dun_slice_starts(channel, "$@");
    bool configured;
    (void)hub_ns_name(h, channel, &configured);
    return names_tree || (configured && pattern_kind_in_feed(channel) == PATTERN_VALID)
               ? explain_unknown_channel(h, channel, out)
               : NULL;
}

const char *explain_missing_feature(const struct hub *h, struct dun_slice channel,
                                    enum rights_right right, char out[EXPLAIN_SIZE])
{
    char label[LABEL_SIZE];
    bool configured;
    (void)snprintf(
        out, EXPLAIN_SIZE, "%s %s", namespace_label(hub_ns_name(h, channel, &configured), label),
        right == RIGHTS_HISTORY ? "keeps no history; it needs history_size and history_ttl"
                                : "has no presence; it needs presence: true");
    return out;
}

const char *explain_pattern_refusal(const struct hub *h, struct dun_slice channel,
                                    enum rights_right right, dun_err e)
{
    const struct hub_namespace *ns = e == DUN_OK ? NULL : hub_ns(h, channel);
    if (ns == NULL) return NULL;
    enum pattern_kind kind = hub_pattern_kind(ns, channel);
    bool subscribes = right == RIGHTS_SUBSCRIBE;
    if (e == DUN_E_DENIED && subscribes && hub_source_feeds(ns->source) && !ns->allow_wildcards &&
        pattern_kind_in_feed(channel) == PATTERN_VALID)
        return "+ and # are wildcards only if the namespace has allow_wildcards: true";
    if (e == DUN_E_NAME && kind == PATTERN_VALID && subscribes)
        return "a pattern must name one Kafka topic before its first wildcard, as in /TOPIC/#";
    if (e == DUN_E_NAME && kind > PATTERN_VALID) return pattern_mistake_text(kind);
    if (e == DUN_E_NAME)
        return right == RIGHTS_PUBLISH ? "a publish needs the name of one channel, without + or #"
                                       : "a pattern has no history or presence; name one channel";
    if (kind != PATTERN_VALID) return NULL;
    if (e == DUN_E_CONFIG) return "the pattern's namespace has allow_wildcards: false";
    if (e == DUN_E_DENIED)
        return "a pattern must lie within one entry of the namespace's subscribe_patterns or of "
               "the token's acl, unless the namespace is open to the client";
    if (e == DUN_E_OVERLOADED)
        return "too many new patterns in this minute; wait, or raise new_channels_per_minute";
    return NULL;
}

const char *explain_publish_error(dun_err e)
{
    if (e == DUN_E_UNKNOWN)
        return "the channel's namespace, the part of its name before ':', is not configured, or "
               "its Kafka topic does not exist";
    if (e == DUN_E_DENIED)
        return "the channel is mqtt.events_topic, or the channel's namespace has kafka_direction: "
               "in, or the brokers deny the write";
    if (e == DUN_E_FULL)
        return "the cluster holds as many channels or idempotency keys as it can; use fewer, or "
               "wait until some expire";
    if (e == DUN_E_STATE_FULL)
        return "the last values fill store.state_memory; raise it, or delete "
               "values with values_remove";
    if (e == DUN_E_OVERLOADED)
        return "overloaded, try again; if the channel goes to Kafka, a broker may be down";
    if (e == DUN_E_NAME) return "a publish needs the name of one channel, without + or #";
    if (e == DUN_E_TOO_BIG) return "the message is over a size limit of the server or of Kafka";
    if (e == DUN_E_MALFORMED) return PROTO_NO_JSON_TEXT;
    if (e == DUN_E_CONFIG) return "skip_history needs a channel that is not in Kafka or in a tree";
    if (e == DUN_E_TIMEOUT)
        return "it may be published, or yet be; repeat it with the same idempotency_key";
    return dun_err_text(e);
}

const char *explain_history_error(dun_err e)
{
    if (e == DUN_E_GONE) return "the position in since is from another epoch of the channel";
    if (e == DUN_E_MALFORMED) return "with reverse, since needs an offset above 0";
    return dun_err_text(e);
}
