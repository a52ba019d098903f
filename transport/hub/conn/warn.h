/* transport/hub/conn/warn.h: log lines about what clients do. A crowd must not flood the log, so each
 * worker writes a kind of warning at most once a minute. */
#ifndef DUN_TRANSPORT_HUB_CONN_WARN_H
#define DUN_TRANSPORT_HUB_CONN_WARN_H

#include "transport/hub/state/hub_state.h"

/* Each is a static object. Its address tells it from the others. */
struct hub_warning {
    const char *event, *key; /* `key` names the subject, such as "channel" */
    const char *why, *remedy;
};

/* @subject may be a client's text. */
void hub_warn(struct hub *h, const struct hub_warning *w, struct dun_slice subject);
/* The same once a day, for a warning that a correct setup may cause too. */
void hub_warn_daily(struct hub *h, const struct hub_warning *w, struct dun_slice subject);
/* Returns false if hub_warn() would log nothing now. */
bool hub_warning_is_due(const struct hub *h, const struct hub_warning *w);

#endif
