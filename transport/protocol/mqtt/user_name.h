/* transport/protocol/mqtt/user_name.h: the names by which the tables of users and of rules are indexed. */
#ifndef DUN_TRANSPORT_PROTOCOL_MQTT_USER_NAME_H
#define DUN_TRANSPORT_PROTOCOL_MQTT_USER_NAME_H

#include "base/slice.h"

enum { MQTT_USER_NAME_MAX = 255 /* bytes */ };

/* Whether @name is 1 to MQTT_USER_NAME_MAX bytes of UTF-8 without control characters. */
bool mqtt_users_is_name(struct dun_slice name);
uint64_t mqtt_users_hash(struct dun_slice name); /* for a map of the configured names */

#endif
