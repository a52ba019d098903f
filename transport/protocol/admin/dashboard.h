/* transport/protocol/admin/dashboard.h: the dashboard of the admin port: its files and routes.
 * Threads: the admin listener's. */
#ifndef DUN_TRANSPORT_PROTOCOL_ADMIN_DASHBOARD_H
#define DUN_TRANSPORT_PROTOCOL_ADMIN_DASHBOARD_H

#include "transport/codec/http.h"
#include "transport/hub/session.h"
#include "transport/protocol/admin/stop_poll.h"
#include "transport/protocol/admin/view.h"
#include "transport/status/busiest.h"

#define DASHBOARD_PREFIX "/dashboard/"

/* Set the first four members, and zero the rest. */
struct dashboard {
    void *ctx;
    void (*busiest)(void *ctx, struct busiest_list *out);
    /* Moves the connection of @s to a worker, where protocol_console reads @request. @s ends.
     * Errors: DUN_E_OVERLOADED, nothing has changed. */
    dun_err (*hand_over)(void *ctx, struct session *s, struct dun_slice request);
    /* Sets hub_status.stop_reserved_s for all threads, from now until @until_ms. */
    void (*reserve_stop)(void *ctx, uint64_t until_ms);
    struct view view;
    struct stop_polls stop_polls;
};

/* Is @path the page, or below DASHBOARD_PREFIX? */
bool dashboard_has_path(struct dun_slice path);
/* A proto_http_handler for these paths. The hub has ops.dashboard. */
void dashboard_request(struct session *s, const struct http_request *req);

#endif
