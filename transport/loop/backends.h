/* transport/loop/backends.h: carries the requests of a worker's hub to the backend.
 * Each kind of request has its own connections, so slow calls do not keep clients from connecting.
 * Threads: the worker's own. */
#ifndef DUN_TRANSPORT_LOOP_BACKENDS_H
#define DUN_TRANSPORT_LOOP_BACKENDS_H

#include "base/log.h"
#include "transport/client/client_pool.h"
#include "transport/hub/options.h"
#include "transport/net/conn.h"

struct backends {
    struct conns *conns;
    const struct dun_log *log;
    struct client_pool *pools[BACKEND_KINDS]; /* NULL: there is no URL */
    struct tls_trust *trust;                  /* NULL: no URL needs one */
    bool accept_2xx;
    struct dun_log_throttle failure_log;
};

/* The files that one worker needs for them. */
uint32_t backends_files(const struct backend_options *o);
/* The caller has set conns and log, and zeroed the rest. */
struct hub_backend backends_init(struct backends *b, uv_loop_t *uv,
                                 const struct backend_options *o);
void backends_close(struct backends *b);
void backends_deinit(struct backends *b); /* after the hub */

#endif
