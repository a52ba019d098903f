/* transport/hub/conn/warn.h: log lines about what clients do. A crowd must not flood the log, so each
 * worker writes a kind of warning at most once a minute. */
#ifndef DUN_TRANSPORT_HUB_CONN_WARN_H
#define DUN_TRANSPORT_HUB_CONN_WARN_H

#include "transport/hub/state/session_state.h"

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

/* A request that a client was refused. No field may hold a token. */
struct hub_refusal {
    const char *request;            /* such as "subscribe" */
    unsigned code;                  /* as the client receives it */
    struct dun_slice user, channel; /* empty: none, or not known */
    struct dun_slice why;
    const char *detail; /* is appended to `why`; may be NULL */
};

/* Returns false if hub_log_refusal() would log nothing, so that its caller can skip the work. */
bool hub_logs_refusals(const struct hub *h);
/* Logs every refusal, at the level debug. */
void hub_log_refusal(const struct session *s, const struct hub_refusal *r);

#endif
