/* cluster/publish/admit.h: which publishes a primary appends to its log, and how other peers
 * forward publishes to the primary.
 * A request is one publish. Its origin is the peer that accepted it from a client.
 * Why: an origin sends a request again after a loss, a refusal or a view change. The store applies
 * a request only once, but in the order of the log. So the order of publishes is decided here.
 * (1) A request is appended only if the log has no later request of the same origin. Every primary
 *     checks the log that it leads, so this holds across view changes.
 * (2) A request is not appended before an earlier request that its origin still waits for. By (1),
 *     the earlier request could never follow.
 * (3) The payload of a request that has been applied is not replicated again.
 * (4) While the group has a backlog, new requests wait at their origins. A backlog means that the
 *     oldest uncommitted operation is older than admit_backlog_ms(). */
#ifndef DUN_CLUSTER_PUBLISH_ADMIT_H
#define DUN_CLUSTER_PUBLISH_ADMIT_H

#include "base/map.h"
#include "cluster/identity/identity.h"
#include "cluster/retention/retention.h"

struct request_id {
    uint64_t origin_id;
    uint64_t number;     /* counts from 1, for each origin and group */
    uint64_t unanswered; /* the lowest number for which the origin still waits */
    uint64_t born_ms;    /* the group's clock when the origin accepted the publish */
    uint64_t after;      /* the highest number below `number` that is still unanswered, or 0 */
};

struct admit {
    struct local *local;
    struct groups *groups;
    struct vsr_shared *shared;
    const struct peers *peers;
    const struct cluster_identity *identity;
    struct retention *retention;
    struct dun_map origins[DUN_GROUPS_MAX]; /* the highest admitted request of each origin */
};

/* Appends the request @r, encoded in @op, to the log of @group. Also returns DUN_OK if the log
 * already has @r, or if the origin no longer waits for @r. After an error the log is unchanged.
 * Errors: DUN_E_NOTPRIMARY; DUN_E_OVERLOADED; DUN_E_MORE if an earlier request is missing. */
dun_err admit_request(struct admit *admit, uint32_t group, const struct request_id *r,
                      struct dun_blob *op) DUN_MUST_USE;
/* Sends @op to the primary of @group. @after is request_id.after. Sets *@written to the number of
 * bytes ever written to that peer, including @op, so the caller can check later if @op has arrived.
 * Errors: DUN_E_NOTPRIMARY if no primary is known; DUN_E_FULL if flow control has no room. */
dun_err admit_forward(struct admit *admit, uint32_t group, uint64_t after, struct dun_slice op,
                      uint64_t *written) DUN_MUST_USE;
/* Admits the publish in the FORWARD frame @f. If that fails, sends a REFUSE frame to @from. */
void admit_forwarded(struct admit *admit, uint32_t from, const struct wire_frame *f);
/* Admits an edge's publish if this peer is the primary, and otherwise forwards it to the primary.
 * @op is the decoded @bytes. After an error, the caller must send the edge a REFUSE frame. */
dun_err admit_for_edge(struct admit *admit, uint32_t group, const struct store_op *op,
                       uint64_t after, struct dun_slice bytes) DUN_MUST_USE;
/* Frees the entries in origins[@group]: those of idle origins or, with @all, every one. */
void admit_forget(struct admit *admit, uint32_t group, bool all);
/* Returns the age above which an uncommitted operation holds up new requests; see (4). */
uint64_t admit_backlog_ms(const struct groups *groups);
void admit_check(const struct admit *admit);

#endif
