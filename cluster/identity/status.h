/* cluster/identity/status.h: what a peer reports of its cluster's identity, and of other clusters.
 * A cluster id is the era of its founding, which holds the time, and random bits. Later eras and
 * changes of voters keep it, and a restore changes it. Files of disk format 1 have none
 * (migrate/first_id.c). */
#ifndef DUN_CLUSTER_IDENTITY_STATUS_H
#define DUN_CLUSTER_IDENTITY_STATUS_H

#include "cluster/label.h"

struct other_cluster {
    char peer[DUN_NAME_MAX + 1]; /* one of its peers; "": none is heard */
    struct label label;
    struct label_notice notice; /* zero until it has sent one */
};

struct identity_status {
    struct dun_id id;
    char name[DUN_NAME_MAX + 1]; /* cluster.name */
    struct other_cluster other;
    bool stray; /* this peer has a history, and finds only another at its join addresses */
    /* The rest is set only beside another cluster. */
    uint64_t messages;             /* that this peer retains */
    uint64_t age_ms, other_age_ms; /* of both ids, by its wall clock */
};

#endif
