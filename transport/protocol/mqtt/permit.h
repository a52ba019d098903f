/* transport/protocol/mqtt/permit.h: what the listed users and mqtt.acl_file add to the hub's access.
 * A subscription proves no right: each message is checked when it is sent, so a reload applies to the next one.
 * (1) A denial wins over all that another source grants. */
#ifndef DUN_TRANSPORT_PROTOCOL_MQTT_PERMIT_H
#define DUN_TRANSPORT_PROTOCOL_MQTT_PERMIT_H

#include "transport/protocol/mqtt/conn.h"

/* In these, @channel is a topic or a filter with the tree's root. */

enum access_ruling mqtt_permit_publish(const struct mqtt_conn *c, struct dun_slice channel);
/* Refuses a filter only if it matches nothing that @c may read. With mqtt.acl_file it refuses none, as Mosquitto. */
enum access_ruling mqtt_permit_subscribe(const struct mqtt_conn *c, struct dun_slice channel);
/* Returns true if @c must not get the messages of @channel, though a granted filter matches it. */
bool mqtt_permit_hides(const struct mqtt_conn *c, struct dun_slice channel);
/* Returns true if that holds for no topic of the filter. It may return false in vain. */
bool mqtt_permit_hides_nothing(const struct mqtt_conn *c, struct dun_slice channel);
/* Returns false if a share of @channel could hide from @c what another client of its user may read. */
bool mqtt_permit_shares(const struct mqtt_conn *c, struct dun_slice channel);

enum mqtt_act { MQTT_ACT_SUBSCRIBE, MQTT_ACT_PUBLISH, MQTT_ACT_WILL };

/* Explains why @c has no right to @act. It blames an ACL only if one can apply to @c. */
struct mqtt_problem mqtt_permit_refusal(const struct mqtt_conn *c, enum mqtt_act act);

#endif
