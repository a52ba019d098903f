/* transport/protocol/mqtt/acl_file.h: the lines of Mosquitto's acl_file.
 *     user NAME                                  the `topic` lines that follow are this user's
 *     topic [read|write|readwrite|deny] FILTER   before the first `user`, it is for anonymous clients
 *     pattern [read|write|readwrite|deny] FILTER for everybody, with the placeholders %u and %c */
#ifndef DUN_TRANSPORT_PROTOCOL_MQTT_ACL_FILE_H
#define DUN_TRANSPORT_PROTOCOL_MQTT_ACL_FILE_H

#include "transport/protocol/mqtt/acl_table.h"

/* Adds the rule of @line, if it has one. *@user is empty at the start of the file, and borrows from its lines.
 * Returns NULL, or else a static text that says what is wrong and what to do. */
const char *mqtt_acl_read_line(struct mqtt_acl *acl, struct dun_slice line, struct dun_slice *user);
/* Returns NULL, or a static text if the valid @line is unlikely to do what its author wants. */
const char *mqtt_acl_doubt_line(struct dun_slice line);

#endif
