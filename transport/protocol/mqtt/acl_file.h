/* transport/protocol/mqtt/acl_file.h: the lines of Mosquitto's acl_file.
 *     user NAME                                  the `topic` lines that follow are this user's
 *     topic [read|write|readwrite|deny] FILTER   before the first `user`, it is for anonymous clients
 *     pattern [read|write|readwrite|deny] FILTER for everybody, with the placeholders %u and %c */
#ifndef DUN_TRANSPORT_PROTOCOL_MQTT_ACL_FILE_H
#define DUN_TRANSPORT_PROTOCOL_MQTT_ACL_FILE_H

#include "transport/protocol/mqtt/acl_table.h"

/* Returns NULL, or else a static text if @text, a topic or a user's name, has quotes, a comment or an invisible
 * character that its author cannot have meant as a part of it. A denial with such a text denies nothing. */
const char *mqtt_acl_find_flaw(struct dun_slice text);
/* Adds the rule of @line, if it has one. *@user is empty at the start of the file, and borrows from its lines.
 * Returns NULL, or else a static text that says what is wrong and what to do. */
const char *mqtt_acl_read_line(struct mqtt_acl *acl, struct dun_slice line, struct dun_slice *user);
/* Returns true if the valid @line denies a topic to the present user. */
bool mqtt_acl_line_denies_user(struct dun_slice line);
/* Returns NULL, or a static text if the valid @line is unlikely to do what its author wants. */
const char *mqtt_acl_doubt_line(struct dun_slice line);

#endif
