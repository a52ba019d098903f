# The configuration that compose.mqtt.yaml mounts. docs/build/mqtt.md shows how to add users, and to limit their rights.
mqtt:
  namespace: "@mqtt"
  users:
    device:
      password: "${MQTT_PASSWORD}"
      acl: {subscribe: ["#"], publish: ["#"]}
namespaces:
  - name: "@mqtt"
