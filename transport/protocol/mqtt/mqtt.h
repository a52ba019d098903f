/* transport/protocol/mqtt/mqtt.h: MQTT as a client protocol; README.md is the map of this folder. */
#ifndef DUN_TRANSPORT_PROTOCOL_MQTT_MQTT_H
#define DUN_TRANSPORT_PROTOCOL_MQTT_MQTT_H

#include "transport/codec/http.h"
#include "transport/hub/client.h"

/* A small device on a slow radio link may need so long for its handshake, and again for its CONNECT. */
enum { MQTT_LOGIN_WAIT_S = 60 };

/* For a listener whose clients speak MQTT from their first byte. */
extern const struct protocol protocol_mqtt;

/* Handles a request for /mqtt, which is to open a WebSocket. */
void mqtt_upgrade(struct session *s, const struct http_request *req);

/* Returns true, after logging and closing, if an HTTP connection begins with a CONNECT. */
bool mqtt_refuse_at_client_port(struct session *s, struct dun_slice first_bytes);

#endif
