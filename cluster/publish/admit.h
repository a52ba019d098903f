/* cluster/publish/admit.h: which publishes a primary admits to its log, and how they get to it.
 * Why: an origin sends a request again after a loss, a refusal or a view change. The store applies it
 * once, but in the order of the log. So the order of publishes is decided here.
 * (1) A request is appended only if the log has no later one of its origin. Every primary looks at
 *     the log that it leads, so this holds across view changes.
 * (2) A request is not appended before one that its origin still waits for. By (1), that one could
 *     never follow.
 * (3) The payload of a request that has been applied is not replicated again.
 * (4) While the group's oldest uncommitted operation is old, new requests wait at their origins. */
#ifndef DUN_CLUSTER_PUBLISH_ADMIT_H
#define DUN_CLUSTER_PUBLISH_ADMIT_H

#include "base/map.h"
#include "cluster/identity/identity.h"

/* Names one publish, and its place among those of its origin. */
struct request_id {
    uint64_t origin_id;
    uint64_t number;     /* counts from 1, for each origin and group */
    uint64_t unanswered; /* the lowest number for which the origin still waits */
    uint64_t born_ms;    /* the group's clock when the origin accepted the publish */
    uint64_t after;      /* the last earlier number for which the origin still waits; 0 if none */
};

struct admit {
    struct local *local;
    struct groups *groups;
    struct vsr_shared *shared;
    const struct peers *peers;
    const struct cluster_identity *identity;
    struct dun_map origins[DUN_GROUPS_MAX]; /* the highest admitted request of each origin */
};

/* DUN_OK: the request is in the log now, or needs no further copy there.
 * Errors, without effect: DUN_E_NOTPRIMARY; DUN_E_OVERLOADED; DUN_E_MORE an earlier one is missing. */
dun_err admit_request(struct admit *admit, uint32_t group, const struct request_id *r,
                      struct dun_blob *op) DUN_MUST_USE;
/* Sends @op to the primary of @group. *@written is the link's byte count after it.
 * Errors: DUN_E_NOTPRIMARY none is known; DUN_E_FULL flow control has no room. */
dun_err admit_forward(struct admit *admit, uint32_t group, uint64_t after, struct dun_slice op,
                      uint64_t *written) DUN_MUST_USE;
/* Admits the publish in a FORWARD frame, or replies with a REFUSE. */
void admit_forwarded(struct admit *admit, uint32_t from, const struct wire_frame *f);
/* Admits an edge's publish, or forwards it to the primary. The caller sends an error back in a
 * REFUSE frame. */
dun_err admit_for_edge(struct admit *admit, uint32_t group, const struct request_id *r,
                       struct dun_slice op) DUN_MUST_USE;
/* Forgets the idle origins, or all if @all is set. */
void admit_forget(struct admit *admit, uint32_t group, bool all);
/* The age at which an uncommitted operation holds up new requests; see (4). */
uint64_t admit_backlog_ms(const struct groups *groups);
void admit_check(const struct admit *admit);

#endif
