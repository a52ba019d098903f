/* cluster/peers/meta.h: what a peer gossips about itself. */
#ifndef DUN_CLUSTER_PEERS_META_H
#define DUN_CLUSTER_PEERS_META_H

#include "cluster/groups.h"

/* The slices borrow from the encoded metadata. */
struct meta {
    struct dun_slice replication, client; /* the peer's addresses */
    struct dun_slice version;
    struct dun_slice zone;      /* to compare; a long name is shortened */
    struct dun_slice zone_name; /* to show; it is whole if there was room */
    /* The voters in the peer's configuration file, as text for people; may be truncated. */
    struct dun_slice voters;
    /* A hash of the untruncated voter list and the number of groups; 0 if the list is empty. */
    uint64_t cluster_hash;
    uint64_t cluster_name_hash;
    struct dun_slice credentials; /* for credentials_decode() */
    struct peer_state state;
};

void meta_write(const struct groups *groups, struct dun_buf *out); /* encodes our own metadata */
/* Returns false if @bytes are malformed or have an unknown format. */
bool meta_read(struct dun_slice bytes, struct meta *m);

#endif
