/* transport/protocol/identity.h: who a client is, in whatever protocol. */
#ifndef DUN_TRANSPORT_PROTOCOL_IDENTITY_H
#define DUN_TRANSPORT_PROTOCOL_IDENTITY_H

#include "transport/hub/client.h"

enum { IDENTITY_UUID_BYTES = 16 };

struct identity {
    uint8_t id[IDENTITY_UUID_BYTES]; /* of this connection */
    struct dun_blob *user, *info;    /* NULL: anonymous; none */
    uint64_t expires_s;              /* wall clock; 0 = never */
};

/* An anonymous client with a random id. */
void identity_init(struct identity *who);
void identity_deinit(struct identity *who);
void identity_grant(struct identity *who, const struct login_grant *grant);
/* Takes `expire_at` and `info` of @terms, the body of a refresh of the server API.
 * Errors: DUN_E_MALFORMED; DUN_E_EXPIRED the terms have ended, so the caller closes the client. */
dun_err identity_refresh(const struct hub *h, struct identity *who,
                         struct dun_slice terms) DUN_MUST_USE;
/* For identify() of struct protocol. */
void identity_tell(const struct identity *who, char id[HUB_CLIENT_ID_MAX], struct hub_client *out);

#endif
