/* transport/hub/log/names.c: finds a channel or its namespace by name. The declarations are in log.h. */
#include "transport/hub/log/log.h"
#include "transport/hub/options.h"

static const struct hub_namespace *ns_of(const struct hub *h, struct dun_slice name)
{
    for (uint32_t i = 0; i < h->options->namespace_count; i++)
        if (dun_slice_is(name, h->options->namespaces[i].store.name))
            return &h->options->namespaces[i];
    return NULL;
}

struct dun_slice hub_ns_name(const struct hub *h, struct dun_slice channel, bool *configured)
{
    const struct hub_namespace *slash = ns_of(h, dun_slice_str(STORE_NAMESPACE_SLASH));
    struct dun_slice name = store_namespace_of(channel, slash != NULL);
    *configured = ns_of(h, name) != NULL;
    return name;
}

const struct hub_namespace *hub_ns(const struct hub *h, struct dun_slice channel)
{
    const struct hub_namespace *slash = ns_of(h, dun_slice_str(STORE_NAMESPACE_SLASH));
    const struct hub_namespace *ns = ns_of(h, store_namespace_of(channel, slash != NULL));
    if (ns == NULL || ns->source == HUB_SOURCE_CLUSTER) return ns;
    if (hub_pattern_kind(ns, channel) != PATTERN_NONE && h->ops.feeds != NULL) {
        const struct hub_feeds *f = h->ops.feeds; /* access_decide() explains other mistakes */
        bool unknown =
            hub_is_pattern(ns, channel) && f->layout(f->ctx, channel, NULL) == DUN_E_UNKNOWN;
        return unknown ? NULL : ns;
    }
    const struct log_source *source = hub_log_of(h, ns, channel).source;
    bool positions;
    return source->ops->exists(source, channel, &positions) ? ns : NULL;
}

uint64_t hub_msg_time_ms(const struct hub *h, const struct store_msg *m)
{
    struct dun_slice channel = store_msg_origin(m);
    int64_t lag_ms = store_lag_ms(h->store, store_group_of(channel, h->options->group_count));
    if (lag_ms == 0) return m->time_ms;
    bool configured;
    const struct hub_namespace *ns = ns_of(h, hub_ns_name(h, channel, &configured));
    bool has_stamp =
        !configured || ns->source == HUB_SOURCE_CLUSTER; /* Kafka's has a time of day */
    return m->time_ms + (has_stamp ? (uint64_t)lag_ms : 0);
}

static bool channel_eq(const struct dun_map_node *node, const void *key)
{
    const struct hub_channel *c = DUN_CONTAINER(node, struct hub_channel, node);
    return dun_slice_eq(hub_channel_name(c), *(const struct dun_slice *)key);
}

struct hub_channel *hub_find(const struct hub *h, struct dun_slice channel)
{
    if (h->channels.by_name.count == 0) return NULL;
    struct dun_map_node *n =
        dun_map_find(&h->channels.by_name, hub_hash(h, channel), channel_eq, &channel);
    return DUN_ITEM(n, struct hub_channel, node);
}

struct hub_channel *hub_next(const struct hub *h, const struct hub_channel *after)
{
    struct dun_map_node *n =
        dun_map_next(&h->channels.by_name, after == NULL ? NULL : &after->node);
    return DUN_ITEM(n, struct hub_channel, node);
}
