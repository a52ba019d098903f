/* transport/protocol/mqtt/permit.h: what denials, mqtt.acl_file and mqtt.narrow_filters add to the hub's access.
 * With one of those keys a connection is narrowed: it gets any filter, and each message is checked instead.
 * (1) A denial wins over all that another source grants.
 * (2) No decision is kept, so a reload applies to the next message. */
#ifndef DUN_TRANSPORT_PROTOCOL_MQTT_PERMIT_H
#define DUN_TRANSPORT_PROTOCOL_MQTT_PERMIT_H

#include "transport/protocol/mqtt/conn.h"

bool mqtt_permit_narrows(const struct mqtt_conn *c);

/* In these, @channel is a topic or a filter with the tree's root. */

enum access_ruling mqtt_permit_publish(const struct mqtt_conn *c, struct dun_slice channel);
enum access_ruling mqtt_permit_subscribe(const struct mqtt_conn *c, struct dun_slice channel);
/* Returns true if @c must not get the messages of @channel, though a granted filter matches it. */
bool mqtt_permit_hides(const struct mqtt_conn *c, struct dun_slice channel);
/* Returns false if a share of @channel could hide from @c what another client of its user may read. */
bool mqtt_permit_shares(const struct mqtt_conn *c, struct dun_slice channel);

enum mqtt_act { MQTT_ACT_SUBSCRIBE, MQTT_ACT_PUBLISH, MQTT_ACT_WILL };

/* Explains why @c has no right to @act. It blames an ACL only if one can apply to @c. */
struct mqtt_problem mqtt_permit_refusal(const struct mqtt_conn *c, enum mqtt_act act);

#endif
