/* transport/routes/seam.h: what the hubs ask of the running routes. Any thread may call these. */
#ifndef DUN_TRANSPORT_ROUTES_SEAM_H
#define DUN_TRANSPORT_ROUTES_SEAM_H

#include "transport/routes/table.h"

/* A message of the tree, or one that a direct route takes instead. */
struct route_message {
    struct dun_slice channel, data, tags, info;
};

struct hub_routes {
    void *ctx;
    /* Sends @m by the direct route @r. hub_replied() answers @cookie as it does for a feed: DUN_OK,
     * DUN_E_TOO_BIG, DUN_E_TIMEOUT, or before those DUN_E_MORE if the partition is stalled.
     * Errors, without an answer then: DUN_E_OVERLOADED try again later; DUN_E_TOO_BIG. */
    dun_err (*publish)(void *ctx, uint64_t cookie, const struct route *r,
                       const struct route_message *m);
    uint64_t publish_room; /* bytes that each direct route may hold */
    /* Appends a JSON object for the peer's report; see status.h. */
    void (*report)(void *ctx, size_t room, struct dun_buf *out);
    void (*metrics)(void *ctx, struct dun_buf *out);
};

#endif
