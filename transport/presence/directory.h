/* transport/presence/directory.h: where each user is connected, for single_connection (sole.h).
 * Why: a new connection must close the user's others without a message to every edge. The keeper
 * of the census fills the directory, so it is repaired like the census after a lost message.
 * (1) Of a user's connections, all but the latest are surplus. Their peers get a BUS_EVICT, again
 *     and again until the census reports that they have ended.
 * (2) The entries take at most DIRECTORY_BYTES_MAX. */
#ifndef DUN_TRANSPORT_PRESENCE_DIRECTORY_H
#define DUN_TRANSPORT_PRESENCE_DIRECTORY_H

#include "transport/hub/hub.h"

enum { DIRECTORY_BYTES_MAX = 256 << 20 };

struct user_connection {
    struct dun_slice user, client;
    uint64_t since_ms; /* by the clock of sole.c */
};

/* Zero-initialise to start. */
struct directory {
    struct dun_map latest;            /* by user */
    struct dun_list surplus, evicted; /* before and after their BUS_EVICT */
    size_t bytes;
    bool incomplete; /* a connection may be missing because of (2); the census sets it */
};

struct directory_entry;

/* The order of a user's connections, which is the same at all peers. */
bool directory_is_later(const struct user_connection *a, const struct user_connection *b);
/* Borrows @peer until directory_remove(). NULL: the directory is full. */
struct directory_entry *directory_add(struct hub *h, const char *peer,
                                      const struct user_connection *c);
void directory_remove(struct hub *h, struct directory_entry *e);
/* Evicts, after all input was processed. true: call again soon. */
bool directory_flush(struct hub *h);
void directory_tick(struct hub *h);

#endif
