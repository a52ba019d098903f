/* transport/protocol/route.h: what this peer offers over HTTP. */
#ifndef DUN_TRANSPORT_PROTOCOL_ROUTE_H
#define DUN_TRANSPORT_PROTOCOL_ROUTE_H

#include "transport/hub/client.h"

/* The first protocol of a client connection. WebSockets and event streams take it over. */
extern const struct protocol protocol_http;
/* Of a connection to the admin listener: health, metrics, the status page, and what an operator may
 * have to tell a peer that is not ready. */
extern const struct protocol protocol_admin;

#endif
