/* transport/routes/table.h: the configured routes between the tree of MQTT and Kafka. */
#ifndef DUN_TRANSPORT_ROUTES_TABLE_H
#define DUN_TRANSPORT_ROUTES_TABLE_H

#include "store/sessions/route.h"

enum { ROUTES_MAX = 16, ROUTE_TOPIC_MAX = 249, ROUTE_TEMPLATE_MAX = 255 };

struct route {
    char name[ROUTE_NAME_MAX + 1];
    char topic[ROUTE_TOPIC_MAX + 1]; /* of Kafka */
    /* With the tree's root. That of an import matches all channels that its template can make. */
    char filter[DUN_CHANNEL_MAX + 1];
    /* See template.h. It is `to` for an import, and otherwise `key`, which may be empty. */
    char template[ROUTE_TEMPLATE_MAX + 1];
    bool imports, is_direct, retains, starts_oldest;
    uint64_t expiry_ms; /* 0: imported messages have none */
};

struct route_table {
    char root[DUN_NAME_MAX + 2]; /* "@NAME:" */
    uint32_t count;
    struct route at[ROUTES_MAX];
};

/* In these two, @t may be NULL. */
bool route_table_exports(const struct route_table *t, struct dun_slice channel);
/* Returns the direct route whose filter contains @name, which is a channel or a pattern, or NULL. */
const struct route *route_table_find_direct(const struct route_table *t, struct dun_slice name);

/* Is the same at all peers that have the same routes, in any order. */
uint64_t route_table_hash(const struct route_table *t);
/* Returns true if some channel matches both. They have the same root. */
bool route_filters_overlap(struct dun_slice a, struct dun_slice b);

#endif
