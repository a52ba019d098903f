/* transport/protocol/events/events_request.h: GET /events and GET /poll: what a client asks for, and
 * whether it may have that. */
#ifndef DUN_TRANSPORT_PROTOCOL_EVENTS_REQUEST_H
#define DUN_TRANSPORT_PROTOCOL_EVENTS_REQUEST_H

#include "transport/codec/http.h"
#include "transport/hub/client.h"

/* A proto_http_handler. @rest: of the path, "/CHANNEL" or empty. */
void events_request(struct session *s, const struct http_request *req, struct dun_slice rest,
                    bool poll);

#endif
