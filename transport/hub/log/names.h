/* transport/hub/log/names.h: finds a channel, or its namespace, by its name. */
#ifndef DUN_TRANSPORT_HUB_LOG_NAMES_H
#define DUN_TRANSPORT_HUB_LOG_NAMES_H

#include "transport/hub/state/hub_state.h"

/* The configured namespace of @channel; NULL: there is none, or its source has no such channel. */
const struct hub_namespace *hub_ns(const struct hub *h, struct dun_slice channel);
/* The part of @channel that names its namespace, for error messages. */
struct dun_slice hub_ns_name(const struct hub *h, struct dun_slice channel, bool *configured);

static inline bool hub_publishes_to_feed(const struct hub_namespace *ns) /* @ns may be NULL */
{
    return ns != NULL && hub_source_takes(ns->source);
}

/* NULL: it has no subscriber here. */
struct hub_channel *hub_find(const struct hub *h, struct dun_slice channel);
/* Returns the next channel of the table, or the first if @after is NULL; see dun_map_next(). */
struct hub_channel *hub_next(const struct hub *h, const struct hub_channel *after);

#endif
