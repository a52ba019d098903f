/* transport/protocol/api/api.h: the HTTP server API, POST /api/{method}. */
#ifndef DUN_TRANSPORT_PROTOCOL_API_H
#define DUN_TRANSPORT_PROTOCOL_API_H

#include "transport/codec/http.h"
#include "transport/hub/session.h"

/* A proto_http_handler, but for @method. It is empty for POST /api, whose body names methods. */
void proto_api_request(struct session *s, const struct http_request *req, struct dun_slice method);
bool proto_api_has_keys(const struct hub_options *o);
/* May a request without a key call it? */
bool proto_api_is_open(const struct hub_options *o);
/* The methods that the request may call, see api_method_scope(); 0: its key is wrong. */
uint32_t proto_api_scopes(struct session *s, const struct http_request *req);
uint32_t proto_api_key_scopes(const struct hub_options *o, struct dun_slice key); /* likewise */
/* Answers with its OpenAPI description. */
void proto_api_describe(struct session *s);

#endif
