/* transport/presence/client_index.h: finds the clients of a worker by id, by user and by device.
 * Why: the server API names a user or a client, and its cost must not depend on the other clients.
 * The index holds every settled session that has an identity. Its names must not change. */
#ifndef DUN_TRANSPORT_PRESENCE_CLIENT_INDEX_H
#define DUN_TRANSPORT_PRESENCE_CLIENT_INDEX_H

#include "transport/hub/session.h"

/* The names that several clients may share. A device's name is its MQTT client id. */
enum client_name { CLIENT_USER, CLIENT_DEVICE, CLIENT_NAME_COUNT };

/* Both arrays are NULL until there is a client with such a name. */
struct name_chains {
    struct name_link *links; /* one for each entry */
    uint32_t *first;         /* the buckets */
};

/* Zero-initialise to start. */
struct client_index {
    /* An entry is the same position in these arrays. It is from 1 up, so that 0 ends a chain. */
    struct session **sessions;
    uint32_t *next_by_id;  /* or the next free entry */
    uint32_t *first_by_id; /* the buckets */
    struct name_chains by_name[CLIENT_NAME_COUNT];
    uint32_t capacity;   /* of entries; 0 or a power of two */
    uint32_t last_used;  /* entries after it have never been touched */
    uint32_t first_free; /* chain of entries that were used and released */
    uint32_t count;
};

/* Both ignore a session that is not settled or has no identity. */
void client_index_add(struct session *s);
void client_index_remove(struct session *s);
void client_index_deinit(struct client_index *index);

/* NULL: this worker has no such client. */
struct session *client_index_find(const struct hub *h, struct dun_slice id);

uint32_t client_index_size(const struct hub *h);
/* Returns the client of the first entry after *entry, and moves *entry there. Begin with 0, and call
 * it at most client_index_size() times. */
struct session *client_index_after(const struct hub *h, uint32_t *entry);

/* A walk over the clients that share a name. No client may be added or removed meanwhile. */
struct client_walk {
    const struct client_index *index;
    enum client_name kind;
    struct dun_slice name;
    uint32_t hash, next;
};

/* Borrows @name. An empty name, such as the user of an anonymous client, is never found. */
struct client_walk client_index_walk(const struct hub *h, enum client_name kind,
                                     struct dun_slice name);
struct session *client_index_next(struct client_walk *walk); /* NULL: no more */
uint32_t client_index_count(const struct hub *h, enum client_name kind, struct dun_slice name);

#endif
