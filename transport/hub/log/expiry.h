/* transport/hub/log/expiry.h: decides whether a message has outlived its expiry (store/envelope.h).
 * Such a message stays in its log, which has no holes. Every reader passes it by, and reports no loss. */
#ifndef DUN_TRANSPORT_HUB_LOG_EXPIRY_H
#define DUN_TRANSPORT_HUB_LOG_EXPIRY_H

#include "transport/hub/state/hub_state.h"

/* @m is of a tree. Returns 0 if its group's clock is not known. */
uint64_t hub_msg_age_ms(const struct hub *h, const struct store_msg *m);
bool hub_msg_has_expired(const struct hub *h, const struct store_msg *m);
/* Returns true if @m, of the namespace @ns, has expired or is a deletion that is not announced. An
 * announced one does not expire, or a reader would keep the value for ever. */
bool hub_hides(const struct hub *h, const struct hub_namespace *ns, const struct store_msg *m);

#endif
