/* transport/protocol/admin/browser.h: keeps pages of other origins away from metrics and status, and
 * from the channels of an insecure peer.
 * Why: these have no password, and an operator's browser is inside the network that protects them.
 * A page can ask across origins, and then sends Origin. Or its owner points the page's own name at
 * this peer (DNS rebinding), and then only Host shows it. */
#ifndef DUN_TRANSPORT_PROTOCOL_ADMIN_BROWSER_H
#define DUN_TRANSPORT_PROTOCOL_ADMIN_BROWSER_H

#include "transport/codec/http.h"
#include "transport/hub/hub.h"
#include "transport/hub/options.h"

/* Whether @req, which asks for what only operators may see, must be refused for *cause. */
bool browser_is_refused(const struct hub_options *o, const struct http_request *req,
                        enum hub_page_refusal *cause);
/* Checks the Host of a client's request. It fails only at an insecure peer, and only for requests
 * without Origin; proto_http_origin_ok() judges the others. */
bool browser_client_host_ok(const struct hub_options *o, const struct http_request *req);

#endif
