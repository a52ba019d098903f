/* cmd/dunlind/feed.h: joins the Kafka module and the routes to the rest of the peer.
 * Why: neither knows the other. Without Kafka in the configuration, or in the build, there are no
 * feeds, and all of this does nothing. */
#ifndef DUN_CMD_DUNLIND_FEED_H
#define DUN_CMD_DUNLIND_FEED_H

#include "cmd/dunlind/config/config.h"
#include "transport/loop/loop.h"

struct kafka;
struct routes;

struct feed {
    struct kafka *kafka; /* NULL: none is configured */
    struct loop *loop;
    struct hub_feeds feeds;
    struct routes *routes;                /* NULL: there are none */
    const struct hub_routes *routes_seam; /* likewise */
    struct route_host host;
};

/* Before loop_create(), which gets feed_hub(). Errors: DUN_E_CONFIG. */
dun_err feed_create(struct feed *f, const struct config *c, const struct dun_log *log, char *why,
                    size_t why_size) DUN_MUST_USE;
/* For --check: would it start, and could it log in? Errors: DUN_E_CONFIG. */
dun_err feed_check(const struct config *c, char *why, size_t why_size) DUN_MUST_USE;
const struct hub_feeds *feed_hub(const struct feed *f); /* NULL: there are none */
void feed_attach(struct feed *f, struct loop *loop);    /* after loop_create() */
void feed_start(struct feed *f);                        /* after loop_start() */
/* Before loop_stop(), as the cluster must learn that the routes are free. */
void feed_release(struct feed *f);
/* After loop_stop(), as the last clients wait for Kafka's answers. */
void feed_stop(struct feed *f);
void feed_destroy(struct feed *f); /* after loop_destroy(); also if it was not started */

#endif
