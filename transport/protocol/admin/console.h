/* transport/protocol/admin/console.h: the calls of the dashboard that need an API key.
 * Why at the admin port: a page can only call its own origin. The admin listener has no clients and
 * reads no logs, so it checks the key and then hands the connection to a worker.
 * (1) A call needs all that it needs at the client port: the key, its scope, and the certificate.
 * (2) Where the API is open without a key, only this host gets it here, because the admin port may
 *     be reachable from more networks than the client port. */
#ifndef DUN_TRANSPORT_PROTOCOL_ADMIN_CONSOLE_H
#define DUN_TRANSPORT_PROTOCOL_ADMIN_CONSOLE_H

#include "transport/codec/http.h"
#include "transport/hub/session.h"

/* At the admin listener: a proto_http_handler for the call @method. */
void console_request(struct session *s, const struct http_request *req, struct dun_slice method);
/* At a worker: serves the one request that console_request() has handed over. */
extern const struct protocol protocol_console;

#endif
