/* transport/protocol/admin/admin.h: health, readiness, metrics and the status page. */
#ifndef DUN_TRANSPORT_PROTOCOL_ADMIN_H
#define DUN_TRANSPORT_PROTOCOL_ADMIN_H

#include "transport/codec/http.h"
#include "transport/hub/session.h"

/* Does @req ask for /metrics or the status page, and may the client port serve it? */
bool proto_admin_is_allowed(const struct session *s, const struct http_request *req);
/* Is it a path that clients and balancers may ask too? */
bool proto_admin_is_health(struct dun_slice path);
/* A proto_http_handler for GET, and for OPTIONS on a health path. */
void proto_admin_request(struct session *s, const struct http_request *req);

#endif
