# Adds MQTT to the peers of compose.yaml, on ports 1883, 1884 and 1885. Put MQTT_PASSWORD into .env, and run:
#   docker compose -f compose.yaml -f compose.mqtt.yaml up --wait

x-mqtt: &mqtt
  # A `command` here would replace that of compose.yaml.
  entrypoint: [dunlind, --config=/etc/dunlin/mqtt.yaml]
  volumes: ["./deploy/container/mqtt.yaml:/etc/dunlin/mqtt.yaml:ro"]
  environment:
    MQTT_PASSWORD: ${MQTT_PASSWORD:?put it into .env, see docs/start/install.md}

# These ports have no TLS. To admit devices from other hosts, remove "127.0.0.1:".
services:
  n1:
    <<: *mqtt
    ports: ["127.0.0.1:1883:1883"]
  n2:
    <<: *mqtt
    ports: ["127.0.0.1:1884:1883"]
  n3:
    <<: *mqtt
    ports: ["127.0.0.1:1885:1883"]
