/* cluster/local.h: what this peer is: its configuration, and the state that it gossips. */
#ifndef DUN_CLUSTER_LOCAL_H
#define DUN_CLUSTER_LOCAL_H

#include "cluster/format.h"
#include "cluster/node.h"
#include "cluster/roster.h"

/* How a peer keeps its state, from weak to strong. The numbers are on the wire. */
enum storage_mode {
    STORAGE_UNKNOWN, /* the gossip has not shown the peer */
    STORAGE_MEMORY,
    STORAGE_BACKGROUND,
    STORAGE_ALWAYS
};

/* What a peer gossips about itself. Call members_announce() after changing local.state. */
struct peer_state {
    uint64_t namespaces; /* a hash of its namespaces; 0 if not known */
    uint64_t choice;     /* a hash of the names that it would found a cluster with; 0 if none */
    bool ready;          /* the peer takes clients and publishes */
    bool replicates;     /* the peer holds the groups, or is trying to get them */
    bool has_history;    /* the peer has the state of at least one group */
    bool candidate;      /* the peer may be chosen as a voter */
    bool edge;           /* the peer's clients read its cache */
    bool serves_edges;   /* the peer is a voter whose logs may be read */
    bool feeds_behind;   /* the peer serves edges, but lags in reading its Kafka feeds */
    bool stopping;       /* the peer is about to leave */
    bool drained;        /* the operator has moved the peer's clients away */
    bool stop_reserved;  /* the peer was told that it may stop, and probably will */
    bool copying;        /* the peer is to be a voter, and has lately received some of the state */
    bool initiates;      /* the peer has just accepted `dunlin cluster init` */
    bool holds_less;     /* the peer retains less history than most voters */
    bool
        serves_old_levels; /* its release does not raise a level below FORMAT_LEVEL_OLDEST by itself */
    uint64_t memory_kib; /* its store.max_memory; 0 if not known */
    enum storage_mode storage;
    uint32_t level_max;     /* the highest format level that the peer knows */
    uint32_t level;         /* the level of the peer's history; 0 if it has no history */
    uint32_t voters_wanted; /* the number in `voters`; 0 if the peer changes no voters by itself */
};

struct local {
    struct node_config config; /* with defaults filled in; its boot id and addresses may change */
    char name[DUN_NAME_MAX + 1];
    uint64_t origin_id;         /* random and never 0; it marks the publishes of this peer */
    struct roster file_voters;  /* the voters that the configuration file lists */
    uint64_t file_hash;         /* a hash of that list; 0 if it is empty */
    uint64_t cluster_name_hash; /* a hash of cluster.name; 0 if that is not set */
    bool listed;                /* file_voters has our name; cleared when we drop the groups */
    bool was_ready;             /* this peer has been ready at some time; service.c sets it */
    bool kept_out;              /* see peers/releases.c, which sets it */
    struct peer_state state;
    struct dun_buf scratch; /* a temporary buffer that any part of the node may overwrite */
};

/* Errors: DUN_E_CONFIG; @why names the invalid setting. */
dun_err local_init(struct local *local, const struct node_config *c, char *why,
                   size_t why_size) DUN_MUST_USE;
void local_check(const struct local *local);
/* Returns a new blob of exactly the size of the encoded @op. */
struct dun_blob *local_encode(struct local *local, const struct store_op *op);

static inline struct dun_buf *local_scratch(struct local *local) /* returns the buffer empty */
{
    local->scratch.len = 0;
    return &local->scratch;
}

static inline bool local_expects_others(const struct local *local)
{
    return local->config.voters_wanted != 1 && !(local->file_voters.count == 1 && local->listed);
}

#endif
