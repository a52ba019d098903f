/* cmd/dunlin/dev/dev_probe.h: finds out whether a peer of `dunlin dev` is ready, and if not, why.
 * The client port decides, because clients use it. An unready peer closes that port, so the reason
 * comes from the admin port. */
#ifndef DUN_CMD_DUNLIN_DEV_DEV_PROBE_H
#define DUN_CMD_DUNLIN_DEV_DEV_PROBE_H

#include "cmd/dunlin/dev/dev.h"
#include "transport/client/client_http.h"

struct dev_probe {
    uv_loop_t *loop;
    struct client_servers client, admin;
    struct client_http *request; /* NULL: none is under way */

    bool ready;                /* the peer has been ready since the last reset */
    char reason[256];          /* otherwise, the last one that it gave */
    uint64_t waiting_since_ms; /* uv_now() since which it waits for absent voters; 0: it does not */
};

void dev_probe_init(struct dev_probe *probe, uv_loop_t *loop, const struct dev_peer_plan *peer);
/* Asks again, unless the peer is ready or a request is under way. */
void dev_probe_ask(struct dev_probe *probe);
/* Cancels the request and forgets the results, when the process has ended. */
void dev_probe_reset(struct dev_probe *probe);

#endif
