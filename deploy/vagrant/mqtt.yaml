  # From mqtt.yaml, which continues the list of namespaces at the end of each peer's file, and turns on MQTT at port 1883.
  # It is a separate file because benchmarks run the peers' files without MQTT.
  - {name: "@mqtt", history_size: 20000, history_ttl: 1h}
mqtt: {namespace: "@mqtt"}
