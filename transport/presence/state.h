/* transport/presence/state.h: the presence state of one worker, for the files of this folder.
 * State about a session, subscription or channel lives in side tables, keyed by the address of that
 * object. So an object that presence has nothing to remember about costs no memory here. */
#ifndef DUN_TRANSPORT_PRESENCE_STATE_H
#define DUN_TRANSPORT_PRESENCE_STATE_H

#include "base/assert.h"
#include "base/list.h"
#include "transport/hub/hub.h"
#include "transport/presence/client_index.h"
#include "transport/presence/directory.h"
#include "transport/presence/reply.h"
#include "transport/presence/sole.h"

struct presence {
    struct query_table *queries; /* each of these three is NULL until it is needed */
    struct census *census;
    struct webhook *webhook;
    struct client_index clients;
    struct reply_queues replies;
    struct dun_map windows;   /* all that are open; see window.c */
    struct dun_map members;   /* side table of subscriptions; see member.c */
    struct dun_list joining;  /* members whose join is not announced yet */
    struct dun_map freshness; /* side table of subscriptions; see freshness.c */
    size_t held_push_bytes;   /* of all subscriptions; see freshness_hold() */
    struct dun_map facts;     /* side table of channels and sessions that are in the census */
    struct dun_map commands;  /* control commands carried out lately; see control.c */
    struct dun_slist commands_by_age;
    struct sole sole;
    struct directory directory;
};

static inline struct presence *presence_of(const struct hub *h)
{
    DUN_ASSERT(h->hooks_ctx != NULL);
    return h->hooks_ctx;
}

/* A one-to-one hash of an address, so the entries of a side table need no copy of their key. */
static inline uint64_t side_hash(const void *object)
{
    uint64_t x = (uint64_t)(uintptr_t)object * 0x9e3779b97f4a7c15U;
    return x ^ (x >> 32U);
}

static inline bool side_matches(const struct dun_map_node *node, const void *object)
{
    return node->hash == side_hash(object);
}

/* An entry of @object, or NULL if it has none. */
static inline struct dun_map_node *side_find(const struct dun_map *table, const void *object)
{
    return table->count == 0 ? NULL : dun_map_find(table, side_hash(object), side_matches, object);
}

static inline void side_insert(struct dun_map *table, struct dun_map_node *node, const void *object)
{
    dun_map_insert(table, node, side_hash(object));
}

#endif
