/* transport/protocol/centrifuge/centrifuge_http.h: the HTTP requests of Centrifuge clients.
 * One opens a connection and chooses its framing. If that is no WebSocket, others bring commands.
 */
#ifndef DUN_TRANSPORT_PROTOCOL_CENTRIFUGE_HTTP_H
#define DUN_TRANSPORT_PROTOCOL_CENTRIFUGE_HTTP_H

#include "transport/codec/http.h"
#include "transport/hub/client.h"

/* Both are a proto_http_handler. */
void centrifuge_http_connection(struct session *s, const struct http_request *req);
void centrifuge_http_emulation(struct session *s, const struct http_request *req);

#endif
