/* cmd/dunlind/config/config_mqtt.h: the keys for MQTT, and the defaults that they raise elsewhere. */
#ifndef DUN_CMD_DUNLIND_CONFIG_MQTT_H
#define DUN_CMD_DUNLIND_CONFIG_MQTT_H

#include "cmd/dunlind/config/config.h"

/* The address of the listener without TLS; NULL: there is none. */
const char *config_mqtt_listen(const struct config *c);
/* A part of config_finish(), which precedes all checks that use store.max_message_size. */
void config_finish_mqtt(struct config *c);
/* The result borrows from @c. */
struct mqtt_options config_mqtt(const struct config *c);

#endif
