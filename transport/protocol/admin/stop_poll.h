/* transport/protocol/admin/stop_poll.h: /can-stop. Asks the peers concerned for a fresh report,
 * and responds with the verdict of can_stop.h.
 * Two peers that ask at the same moment would both get a yes, so a peer can reserve its stop:
 * (1) Its report shows the reservation before it asks the others. So of two that ask at once, at
 *     least one sees the other, and gets a no.
 * (2) A no withdraws the reservation. After a yes it lasts for the time that the caller has named. */
#ifndef DUN_TRANSPORT_PROTOCOL_ADMIN_STOP_POLL_H
#define DUN_TRANSPORT_PROTOCOL_ADMIN_STOP_POLL_H

#include "transport/codec/http.h"
#include "transport/hub/session.h"

/* Zero-initialise to start. */
struct stop_polls {
    uint32_t reserving;           /* polls that are to reserve a stop, and still wait */
    struct dun_rate_window begun; /* each second */
    uint64_t reserved_ms;         /* when the last reservation that got a yes ends */
};

/* Makes @h reply to other peers. Call it for one worker, since a peer may have no admin listener. */
void stop_poll_serve(struct hub *h);

/* These take the admin listener's hub. */
void stop_poll_listen(struct hub *h);
/* GET and POST. Both respond within 3 s. */
void stop_poll_request(struct session *s, const struct http_request *req);
void stop_poll_reserve(struct session *s, const struct http_request *req);

#endif
