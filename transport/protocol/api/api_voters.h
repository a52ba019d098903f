/* transport/protocol/api/api_voters.h: the methods that change the voters; see api_method.c. */
#ifndef DUN_TRANSPORT_PROTOCOL_API_VOTERS_H
#define DUN_TRANSPORT_PROTOCOL_API_VOTERS_H

#include "transport/protocol/api/api_call.h"

dun_err api_voters_change(struct session *s, struct dun_slice body, struct api_refusal *why);
dun_err api_voters_forget(struct session *s, struct dun_slice body, struct api_refusal *why);
dun_err api_cluster_init(struct session *s, struct dun_slice body, struct api_refusal *why);
dun_err api_cluster_upgrade(struct session *s, struct dun_slice body, struct api_refusal *why);

#endif
