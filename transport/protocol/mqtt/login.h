/* transport/protocol/mqtt/login.h: who an MQTT client is.
 * A name in mqtt.users needs its password. Any other password is tried as a token if it looks like one, and
 * then the backend is asked. */
#ifndef DUN_TRANSPORT_PROTOCOL_MQTT_LOGIN_H
#define DUN_TRANSPORT_PROTOCOL_MQTT_LOGIN_H

#include "transport/protocol/mqtt/conn.h"

/* Returns true once @c has its user and its ACL. Otherwise it is closed, or waits for a slow hash or the
 * backend, and its CONNECT must then run again. */
bool mqtt_login(struct mqtt_conn *c, const struct mqtt_connect *p);
/* Ends the check of a slow hash for @c, if there is one. */
void mqtt_login_cancel(struct mqtt_conn *c);

static inline bool mqtt_login_is_hashing(const struct mqtt_conn *c)
{
    return c->work != NULL && c->work->hashing != NULL;
}

#endif
