/* transport/loop/feed_relay.h: a voter's feeds, for edges that do not read the sources themselves.
 * Why: the node serves edges, and a feed's messages go to the workers past it.
 * (1) From when the node first looks at a feed's channel until it has no edges, it is told of each
 *     batch, or else that the logs have changed. Other voters pay for one load in each batch.
 * (2) The batches that wait for the core take at most FEED_RELAY_BYTES_MAX and one batch. */
#ifndef DUN_TRANSPORT_LOOP_FEED_RELAY_H
#define DUN_TRANSPORT_LOOP_FEED_RELAY_H

#include "cluster/node.h"
#include "transport/source/feed.h"

#include <stdatomic.h>

enum { FEED_RELAY_BYTES_MAX = 16 << 20 };

struct loop;
struct loop_batch;

struct feed_relay {
    struct log_host host;
    struct feed_source source; /* for node_config.feeds */
    atomic_bool wanted;
    atomic_bool changed; /* an item that says so waits for the core */
    atomic_size_t bytes;
};

/* NULL: the peer has no feeds. */
struct log_source *feed_relay_init(struct loop *l);
/* A feed's thread. Takes a reference of its own. @b NULL: the logs have changed. */
void feed_relay_send(struct loop *l, struct loop_batch *b);
/* The core: an item of CORE_FED. */
void feed_relay_take(struct loop *l, struct node *node, struct loop_batch *b);
/* The core: an item of CORE_COMPLETED. */
void feed_relay_completed(struct node *node, const struct log_page *page);

#endif
