/* cluster/peers/meta.h: the metadata that each peer gossips about itself, and the formats that it may write. */
#ifndef DUN_CLUSTER_PEERS_META_H
#define DUN_CLUSTER_PEERS_META_H

#include "cluster/groups.h"

/* The slices borrow from the encoded metadata. */
struct meta {
    struct dun_slice replication, client; /* the peer's addresses */
    struct dun_slice version, zone;
    struct dun_slice voters; /* the list in the peer's file, for people to read; it may be cut */
    uint64_t cluster_hash;   /* a hash of that list; 0 if it is empty */
    uint64_t cluster_name_hash;
    struct peer_state state;
};

void meta_write(const struct groups *groups, struct dun_buf *out); /* that of this peer */
/* Returns false if @bytes have another format. */
bool meta_read(struct dun_slice bytes, struct meta *m);

/* The formats (enum wire_feature) that every peer of the cluster reads, and that may be written. */
uint64_t features_agreed(const struct groups *groups);
/* The id that a cluster of release 0.2.0 gets at its upgrade. It needs the state of group 0. */
struct dun_id features_upgraded_id(const struct groups *groups);

#endif
