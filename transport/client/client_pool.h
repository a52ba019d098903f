/* transport/client/client_pool.h: many POSTs to one URL over a few connections.
 * Why: when thousands of clients connect at once, a backend must not get thousands of connections.
 * (1) A request ends within timeout_ms, its time in the queue included.
 * (2) Requests are sent in the order of arrival, but in a long queue the newest goes first.
 *     Otherwise each would be sent just before its deadline, and none would succeed.
 * (3) Waiting requests take at most CLIENT_POOL_BYTES_MAX. Long ones are refused first.
 * (4) A request that is not `repeatable` is sent at most once. It would fail on a connection that
 *     the server is closing, so such a pool reuses connections only after it has seen one stay open.
 * Threads: that of the loop. */
#ifndef DUN_TRANSPORT_CLIENT_CLIENT_POOL_H
#define DUN_TRANSPORT_CLIENT_CLIENT_POOL_H

#include "transport/client/client_http.h"

enum {
    CLIENT_POOL_BYTES_MAX = 16 << 20,
    CLIENT_POOL_FILES = 2 /* libcurl opens these beside the connections */
};

struct client_pool_options {
    const char *url;               /* one that client_servers_url() takes */
    const char *api_key;           /* borrowed until the end; NULL: none */
    const struct tls_trust *trust; /* likewise */
    struct dun_slice headers; /* likewise: lines for each request that has none of their name */
    bool repeatable;          /* the server may get a request twice */
    uint32_t connections;     /* at most; one more that is idle, for (4) */
    uint32_t timeout_ms;
    uint32_t body_max; /* of an answer */
    /* Once for each request that is not cancelled, from the loop. */
    void (*done)(void *ctx, void *tag, const struct client_http_result *r);
    void *ctx;
};

struct client_pool;
struct client_pool_request;

struct client_pool *client_pool_create(uv_loop_t *loop, const struct client_pool_options *o);
/* No callback follows. Requests may be cancelled until client_pool_destroy(). */
void client_pool_close(struct client_pool *p);
void client_pool_destroy(struct client_pool *p); /* after the loop has ended */
/* Copies @headers and @body. @tag is not NULL. Returns NULL if there is no room. */
struct client_pool_request *client_pool_post(struct client_pool *p, struct dun_slice headers,
                                             struct dun_slice body, void *tag);
/* Its callback has not run, and now will not. The server may get it all the same. */
void client_pool_cancel(struct client_pool_request *r);

#endif
