/* transport/hub/publish/publish.h: the one way to publish a message, for every protocol.
 * It checks the namespace, the rights, the limits and the quota, and then submits. */
#ifndef DUN_TRANSPORT_HUB_PUBLISH_PUBLISH_H
#define DUN_TRANSPORT_HUB_PUBLISH_PUBLISH_H

#include "transport/hub/access/access.h"
#include "transport/hub/conn/session_io.h"

struct publish_request {
    struct hub_publish
        message; /* `ns`, `user` are ignored; without `from_client` it is the operator's */
    struct session *session;    /* gets the result; NULL only for a part of a broadcast */
    uint32_t tag;               /* comes back with the result, in the protocol's replied() */
    struct dun_slice user, acl; /* of a client; see struct access_request */
    struct dun_slice device;    /* likewise */
    enum access_ruling ruling;  /* likewise */
    bool approved;              /* the backend has allowed it */
    uint32_t bulk_bytes;        /* not 0: a part of a broadcast, which takes this much memory */
};

/* Errors, in the order of the checks; there will be no result then:
 *   DUN_E_UNKNOWN     no namespace has the channel
 *   DUN_E_NAME        it is a pattern, or no valid name in its tree
 *   DUN_E_DENIED      not permitted
 *   DUN_E_OVERLOADED  the client has too many commands in flight
 *   DUN_E_UNREADY     this peer does not serve clients
 *   DUN_E_FULL        the client or the namespace has created too many channels
 *   DUN_E_TOO_BIG     the info is over DUN_INFO_MAX
 *   DUN_E_MORE        ask the backend, and call again with `approved`
 *   DUN_E_MALFORMED   the data is not JSON, and the namespace takes nothing else
 *   DUN_E_TOO_BIG     the data is over hub_max_message_size()
 *   DUN_E_CONFIG      the operator asks to skip the history in Kafka or in a tree
 * and those of hub_ops.submit. */
dun_err publish_submit(struct hub *h, const struct publish_request *q) DUN_MUST_USE;
/* The same for a publish that is to be made later, such as a will. It skips the limits of the client, and
 * sets *@out to the message as it would be submitted. */
dun_err publish_prepare(struct hub *h, const struct publish_request *q,
                        struct hub_publish *out) DUN_MUST_USE;
/* Submits @commands for the sessions of a tree; see store/sessions/command.h. The result goes to the
 * protocol's replied(). Errors: DUN_E_OVERLOADED. */
dun_err publish_commands(struct session *s, uint32_t tag, struct dun_slice channel,
                         struct dun_slice commands) DUN_MUST_USE;

#endif
