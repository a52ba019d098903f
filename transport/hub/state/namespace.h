/* transport/hub/state/namespace.h: what clients may do in the channels of a namespace.
 * The options bear the names that Centrifugo gives them. */
#ifndef DUN_TRANSPORT_HUB_STATE_NAMESPACE_H
#define DUN_TRANSPORT_HUB_STATE_NAMESPACE_H

#include "store/deletion.h"
#include "store/namespace.h"
#include "store/pattern.h"
#include "transport/source/feeds.h"

/* Values of conflation_ms. With SLOW there is no interval: only a client that is behind skips messages. */
enum { HUB_CONFLATION_SLOW = 1, HUB_CONFLATION_MS_MIN = 10, HUB_CONFLATION_MS_MAX = 60000 };

enum { HUB_PATTERNS_MAX = 64 };

#define HUB_USER_MARK "{user}"
#define HUB_DEVICE_MARK "{client}"

/* Names and patterns without their namespace and its ':', and with HUB_USER_MARK for the user's id. */
struct hub_patterns {
    uint32_t count;
    const char *at[HUB_PATTERNS_MAX]; /* borrowed */
};

struct hub_namespace {
    struct store_namespace store;     /* its name, and what the store keeps */
    uint64_t last_value_ttl_ms;       /* 0: for ever */
    uint64_t conflation_ms;           /* 0: off; see conflate.h */
    enum hub_source source;           /* of its messages; cannot change while the peer runs */
    uint32_t new_channels;            /* a minute, for all clients of a peer; 0 = the default */
    uint32_t allowed_delta_types;     /* 1: fossil */
    uint32_t publication_data_format; /* 0: JSON only; 1: any bytes */
    uint32_t force_recovery_mode; /* 0: all that a client has missed; 1: the newest message only */
    bool force_recovery, allow_recovery;
    bool force_positioning, allow_positioning;
    bool allow_tags_filter;
    bool allow_wildcards;
    struct hub_patterns subscribe_patterns, publish_patterns; /* see acl.h */
    bool occupancy_events;                                    /* see webhook.h */
    bool subscribe_proxy_enabled, publish_proxy_enabled; /* the backend decides, not allow_... */
    bool presence, join_leave, force_push_join_leave;
    bool allow_subscribe_for_client, allow_subscribe_for_anonymous;
    bool allow_user_limited_channels; /* "...#USER,USER" is open to these users */
    bool plain_hash; /* '#' makes no channel private: a source's keys may hold one */
    bool last_value; /* see store/values.h; in a feed it is another name for kafka_latest */
    bool latest;     /* a subscriber without a position begins with the newest message */
    bool allow_publish_for_client, allow_publish_for_subscriber, allow_publish_for_anonymous;
    bool allow_history_for_client, allow_history_for_subscriber, allow_history_for_anonymous;
    bool allow_presence_for_client, allow_presence_for_subscriber, allow_presence_for_anonymous;
};

static inline bool hub_namespace_has_history(const struct hub_namespace *ns)
{
    return store_namespace_has_history(&ns->store);
}

/* See store/pattern.h. */
static inline bool hub_namespace_is_tree(const struct hub_namespace *ns)
{
    return ns->store.name[0] == '@';
}

/* What @name is, in its namespace @ns. Outside trees, only a Kafka namespace can allow wildcards. */
static inline enum pattern_kind hub_pattern_kind(const struct hub_namespace *ns,
                                                 struct dun_slice name)
{
    if (hub_namespace_is_tree(ns)) return pattern_kind_of(name);
    return ns->allow_wildcards ? pattern_kind_in_feed(name) : PATTERN_NONE;
}

static inline bool hub_is_pattern(const struct hub_namespace *ns, struct dun_slice name)
{
    return hub_pattern_kind(ns, name) == PATTERN_VALID;
}

/* Are the newest messages of its channels replicated state? */
static inline bool hub_namespace_has_values(const struct hub_namespace *ns)
{
    return ns->last_value && ns->source == HUB_SOURCE_CLUSTER;
}

/* Without announce_deletions, a deletion takes an offset, but no client sees it. */
static inline bool hub_namespace_hides(const struct hub_namespace *ns, const struct store_msg *m)
{
    return store_msg_deletes(m) && !ns->store.announce_deletions;
}

enum { HUB_NAMESPACE_META_TTL_MS = 3600 * 1000 };

/* What the store is to keep. Clients that may publish can create any number of channels, so by
 * default these are dropped sooner when they are idle. */
static inline struct store_namespace hub_namespace_store(const struct hub_namespace *ns)
{
    struct store_namespace kept = ns->store;
    bool clients = ns->allow_publish_for_client || ns->allow_publish_for_subscriber;
    if (kept.history_meta_ttl_ms == 0 && clients)
        kept.history_meta_ttl_ms = HUB_NAMESPACE_META_TTL_MS;
    kept.keeps_values = hub_namespace_has_values(ns);
    kept.value_ttl_ms = ns->last_value_ttl_ms;
    return kept;
}

#endif
